"""A correct program for `groundhog exec`. In each boot, it writes a buffer that another process keeps changing."""

import ctypes
import errno
import itertools
import json
import mmap
import os
import signal
import sys
from pathlib import Path

BLOCK_BYTES = 4096


def write_while_changing() -> None:
    """Makes each kind of write to a file of its own, so that no later write hides a difference."""
    block = mmap.mmap(-1, BLOCK_BYTES)
    child = os.fork()
    if child == 0:
        for number in itertools.count(1):
            block[:8] = number.to_bytes(8)
    while not any(block[:8]):
        pass
    flags = os.O_WRONLY | os.O_CREAT
    os.write(os.open("write", flags), block)
    os.pwrite(os.open("pwrite", flags), block, 0)
    os.writev(os.open("writev", flags), [b"head", b"", block])
    os.pwritev(os.open("pwritev", flags), [block, b"tail"], 0)
    os.kill(child, signal.SIGKILL)
    os.waitpid(child, 0)
    assert Path("writev").read_bytes().startswith(b"head")
    assert Path("pwritev").read_bytes()[BLOCK_BYTES:] == b"tail"


def write_from_bad_address() -> None:
    """The write must fail as it does without Groundhog."""
    libc = ctypes.CDLL(None, use_errno=True)
    assert libc.write(os.open("bad", os.O_WRONLY | os.O_CREAT), ctypes.c_void_p(1), 1) == -1
    assert ctypes.get_errno() == errno.EFAULT


write_while_changing()
write_from_bad_address()
journal = os.open("journal", os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_DSYNC)
os.fsync(os.open(".", os.O_RDONLY))
seen = set(Path("journal").read_bytes().split(b"\n"))
for line in sys.stdin:
    request = json.loads(line)
    if request["do"] == "open":
        print(json.dumps({"ready": True}), flush=True)
        continue
    packet_id = f"{request['id']};".encode()
    is_new = packet_id not in seen
    if is_new:
        os.write(journal, b"\n" + packet_id + b"\n")
        seen.add(packet_id)
    print(json.dumps({"verdict": "accept" if is_new else "refuse"}), flush=True)
