"""A program for `groundhog exec` that appends packet ids to a journal file. Usage: journal.py MODE [FILE].

dsync  Correct: opens the journal with O_DSYNC instead of flushing it.
late   Flushes the journal only after it has answered.
reuse  Also numbers outgoing packets, but starts from 0 in every boot.

The other modes, in `misbehave`, break the protocol or do something that Groundhog cannot model.
"""

import json
import mmap
import os
import sys
import time
from pathlib import Path

mode = sys.argv[1]
flags = os.O_RDWR | os.O_CREAT | os.O_APPEND
journal = os.open("journal", flags | (os.O_DSYNC if mode == "dsync" else 0))
os.fsync(os.open(".", os.O_RDONLY))
seen = set(Path("journal").read_bytes().split(b"\n"))
outgoing_numbers = iter(range(2**32))


def write_without_trace() -> None:
    """Changes a file through a mapping that is made writable later, so that the trace shows no write."""
    import ctypes

    Path("hidden").write_bytes(b"0")
    libc = ctypes.CDLL(None)
    libc.mmap.restype = ctypes.c_void_p
    descriptor = os.open("hidden", os.O_RDWR)
    address = ctypes.c_void_p(libc.mmap(None, 1, mmap.PROT_READ, mmap.MAP_SHARED, descriptor, ctypes.c_long(0)))
    libc.mprotect(address, 1, mmap.PROT_WRITE)
    ctypes.memset(address, 1, 1)


def misbehave() -> None:
    """Misbehaves as the mode specifies. It first writes to stderr, which Groundhog's report must quote."""
    print("handling a packet", file=sys.stderr, flush=True)
    if mode == "hang":
        # The child leaves the process group, so it is harder to kill. FILE signals that the hang has begun.
        if os.fork() == 0:
            os.setsid()
        Path(sys.argv[2]).touch()
        time.sleep(600)
    elif mode == "exit":
        sys.exit("out of cheese")
    elif mode == "chatter":
        print("hello")
    elif mode == "twice":
        print('{"verdict":"refuse"}')
    elif mode == "oversized":
        print("x" * 100_000)
    elif mode == "log":
        # FILE is outside the working directory.
        Path(sys.argv[2]).write_text("a packet arrived")
    elif mode == "symlink":
        os.symlink("journal", "backup")
    elif mode == "random":
        # The size of this write differs between runs, because the kernel's UUIDs are not seeded.
        Path("noise").write_bytes(bytes(1 + int(Path("/proc/sys/kernel/random/uuid").read_text()[:2], 16)))
    elif mode == "mmap":
        with mmap.mmap(journal, 1) as mapping:
            mapping[0] = 1
            mapping.flush()
    elif mode == "untraced":
        write_without_trace()


def answer(request: dict[str, object]) -> dict[str, object]:
    if request["do"] == "open":
        return {"ready": True, "sends": mode == "reuse"}
    if request["do"] == "send":
        return {"number": next(outgoing_numbers)}
    packet_id = f"{request['id']};".encode()
    if packet_id in seen:
        return {"verdict": "refuse"}
    seen.add(packet_id)
    os.write(journal, b"\n" + packet_id + b"\n")
    if mode not in ("dsync", "late"):
        os.fdatasync(journal)
    misbehave()
    return {"verdict": "accept"}


for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
    if mode == "late":
        os.fsync(journal)
