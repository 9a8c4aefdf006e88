"""Stores all packet ids again for each new one. The argument selects how; only `rename` is safe."""

import json
import os
import sys
from pathlib import Path

mode = sys.argv[1]
table = os.open("table", os.O_RDWR | os.O_CREAT)
other = os.open("other", os.O_RDWR | os.O_CREAT)
directory = os.open(".", os.O_RDONLY)
os.fsync(directory)
seen = Path("table").read_bytes().replace(b"\0", b" ").split()


def store(content: bytes) -> None:
    if mode == "unflushed":
        for _ in range(48):
            os.pwrite(table, content.ljust(512), 0)
    elif mode == "truncate":
        os.ftruncate(table, 0)
        os.pwrite(table, content, 0)
        os.fsync(table)
    else:
        with open("new", "wb", buffering=0) as file:
            file.write(content)
            os.fsync(file.fileno())
        os.rename("new", "table")
        os.fsync(other if mode == "fsync-other" else directory)


def answer(request: dict[str, object]) -> dict[str, object]:
    if request["do"] == "open":
        return {"ready": True}
    packet = str(request["id"]).encode()
    if packet in seen:
        return {"verdict": "refuse"}
    seen.append(packet)
    store(b" ".join(seen))
    return {"verdict": "accept"}


for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
