"""A program for `groundhog exec` that rewrites its whole table of packet ids for each new one.

Usage: table.py MODE. Only the first mode is safe:

rename       Writes and flushes a new file, renames it over the table, and flushes the directory.
fsync-other  The same, but flushes an unrelated file instead of the directory.
truncate     Empties the table before it writes, so a crash in between loses every id.
unflushed    Overwrites the table many times and never flushes it.
"""

import json
import os
import sys
from pathlib import Path

SECTOR_BYTES = 512
UNFLUSHED_WRITES = 48

mode = sys.argv[1]
table = os.open("table", os.O_RDWR | os.O_CREAT)
unrelated_file = os.open("other", os.O_RDWR | os.O_CREAT)
directory = os.open(".", os.O_RDONLY)
os.fsync(directory)
seen = Path("table").read_bytes().replace(b"\0", b" ").split()


def store(content: bytes) -> None:
    if mode == "unflushed":
        for _ in range(UNFLUSHED_WRITES):
            os.pwrite(table, content.ljust(SECTOR_BYTES), 0)
    elif mode == "truncate":
        os.ftruncate(table, 0)
        os.pwrite(table, content, 0)
        os.fsync(table)
    else:
        with open("new", "wb", buffering=0) as file:
            file.write(content)
            os.fsync(file.fileno())
        os.rename("new", "table")
        os.fsync(unrelated_file if mode == "fsync-other" else directory)


def answer(request: dict[str, object]) -> dict[str, object]:
    if request["do"] == "open":
        return {"ready": True}
    packet_id = str(request["id"]).encode()
    if packet_id in seen:
        return {"verdict": "refuse"}
    seen.append(packet_id)
    store(b" ".join(seen))
    return {"verdict": "accept"}


for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
