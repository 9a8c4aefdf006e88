"""Appends each id to a file. Its argument says what it does if that fails: accepts, refuses, exits or retries."""

import json
import os
import sys

log = os.open("seen", os.O_RDWR | os.O_CREAT | os.O_APPEND)
os.fsync(log)
os.fsync(os.open(".", os.O_RDONLY))
with open("seen") as stored:
    seen = set(stored.read().split())


def is_new(key: str) -> bool:
    if key in seen:
        return False
    try:
        os.write(log, f"\n{key}\n".encode())
        os.fsync(log)
    except OSError:
        if sys.argv[1] == "exits":
            raise
        if sys.argv[1] == "refuses":
            return False
        if sys.argv[1] == "retries":
            os.fsync(log)
    seen.add(key)
    return True


for request in map(json.loads, sys.stdin):
    if request["do"] == "open":
        print(json.dumps({"ready": True}), flush=True)
    else:
        print(json.dumps({"verdict": "accept" if is_new(request["id"]) else "refuse"}), flush=True)
