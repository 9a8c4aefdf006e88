"""Appends each id to a file. Its argument says what it does if that fails: accepts, refuses, exits or retries."""

import json
import os
import sys

log = os.open("seen", os.O_RDWR | os.O_CREAT | os.O_APPEND)
os.fsync(log)
os.fsync(os.open(".", os.O_RDONLY))
with open("seen") as stored:
    seen = set(stored.read().split())


def refusal(key: str) -> str | None:
    if key in seen:
        return "replay"
    try:
        os.write(log, f"\n{key}\n".encode())
        os.fsync(log)
    except OSError:
        if sys.argv[1] == "exits":
            raise
        if sys.argv[1] == "refuses":
            return "disk-error"
        if sys.argv[1] == "retries":
            os.fsync(log)
    seen.add(key)
    return None


for request in map(json.loads, sys.stdin):
    if request["do"] == "open":
        print(json.dumps({"ready": True}), flush=True)
    else:
        reason = refusal(request["id"])
        print(json.dumps({"verdict": "refuse", "reason": reason} if reason else {"verdict": "accept"}), flush=True)
