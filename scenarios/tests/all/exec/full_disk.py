"""Appends each id to a file. Its argument says what it does if that fails: accepts, refuses, stops, exits or retries.

With `tires`, it stops after three ids whatever the disk does.
"""

import json
import os
import sys

log = os.open("seen", os.O_RDWR | os.O_CREAT | os.O_APPEND)
os.fsync(log)
os.fsync(os.open(".", os.O_RDONLY))
with open("seen") as stored:
    seen = set(stored.read().split())
has_failed = False


def refusal(key: str) -> str | None:
    global has_failed
    if key in seen:
        return "replay"
    if (sys.argv[1] == "stops" and has_failed) or (sys.argv[1] == "tires" and len(seen) >= 3):
        return "stopped"
    try:
        os.write(log, f"\n{key}\n".encode())
        os.fsync(log)
    except OSError:
        has_failed = True
        if sys.argv[1] == "exits":
            raise
        if sys.argv[1] in ("refuses", "stops", "tires"):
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
