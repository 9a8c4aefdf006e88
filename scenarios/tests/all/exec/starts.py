"""Accepts every packet, after doing something as it starts. Usage: starts.py MODE [ARGUMENT...].

naps [COMMAND...]  sleeps 1,000 times for a millisecond, and then becomes the command if there is one
alarms             forks more children than the clock table has entries, each of which sets an alarm
lock DIRECTORY     creates a file with a random name there, sleeps and removes it, and also does so for each packet
keep DIRECTORY     the same, but does not remove the file of a packet
random LOG         appends its seed and random bytes from each source to the log, also in two children of each kind
"""

import ctypes
import json
import os
import signal
import subprocess
import sys
import tempfile
import time

mode, *arguments = sys.argv[1:]


def nap() -> None:
    began = time.monotonic()
    for _ in range(1_000):
        time.sleep(0.001)
    assert time.monotonic() - began < 1.1
    if arguments:
        os.execvp(arguments[0], arguments)


def fork_with_alarms() -> None:
    for _ in range(4_200):
        child = os.fork()
        if child == 0:
            signal.alarm(0)
            os._exit(0)
        assert os.waitpid(child, 0)[1] == 0


def random_bytes() -> dict[str, bytes]:
    libc = ctypes.CDLL(None)
    libc.fopen.restype = ctypes.c_void_p
    buffers = {source: ctypes.create_string_buffer(16) for source in ["syscall", "arc4random", "stream"]}
    libc.syscall(318 if os.uname().machine == "x86_64" else 278, buffers["syscall"], ctypes.c_size_t(16), 0)
    libc.arc4random_buf(buffers["arc4random"], 16)
    stream = ctypes.c_void_p(libc.fopen(b"/dev/urandom", b"r"))
    libc.fread(buffers["stream"], 1, 16, stream)
    sources = {source: buffer.raw for source, buffer in buffers.items()}
    return sources | {"getrandom": os.urandom(16), "device": os.read(libc.fileno(stream), 16)}


def log_random_bytes(process: str) -> None:
    with open(arguments[0], "a") as log:
        log.write("".join(f"{process}-{source} {value.hex()}\n" for source, value in random_bytes().items()))


def log_random_bytes_of_all_processes(seed: object) -> None:
    for child in ["first", "second"]:
        if os.fork() == 0:
            log_random_bytes(f"{seed}-{child}-fork")
            os._exit(0)
    log_random_bytes(str(seed))
    for child in ["first", "second"]:
        value = subprocess.check_output(["head", "-c16", "/dev/urandom"])
        with open(arguments[0], "a") as log:
            log.write(f"{seed}-{child}-program {value.hex()}\n")


if mode == "naps":
    nap()
for request in map(json.loads, sys.stdin):
    is_open = request["do"] == "open"
    if mode in ["lock", "keep"]:
        with tempfile.NamedTemporaryFile(dir=arguments[0], delete=is_open or mode == "lock"):
            time.sleep(0.01 if is_open else 0)
    elif mode == "alarms" and is_open and request["node"] == 1:
        fork_with_alarms()
    elif mode == "random" and is_open:
        log_random_bytes_of_all_processes(request["seed"])
    print(json.dumps({"ready": True} if is_open else {"verdict": "accept"}), flush=True)
