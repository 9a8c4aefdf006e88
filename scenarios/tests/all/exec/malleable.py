"""Appends each id with its unsigned field to a file, and flushes only the first."""

import json
import os
import sys

log = os.open("ids", os.O_RDWR | os.O_CREAT | os.O_APPEND)
os.fsync(os.open(".", os.O_RDONLY))
seen = set(os.read(log, 1 << 20).split())
input()
print(json.dumps({"ready": True}), flush=True)
for packet in map(json.loads, sys.stdin):
    key = f"{packet['id']}/{packet['unsigned']}".encode()
    os.write(log, key + b"\n")
    if not seen:
        os.fsync(log)
    print(json.dumps({"verdict": "refuse" if key in seen else "accept"}), flush=True)
    seen.add(key)
