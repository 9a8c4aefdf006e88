"""Forgets and refuses what is a minute older than the newest stamp. Usage: newest_stamp.py MODE

trusts   Any stamp can be the newest.
doubts   A stamp that is a minute ahead is accepted, but does not count.
refuses  Such a stamp is refused.
"""

import json
import sys

MINUTE_MS = 60_000
newest_ms = 0
stamps: dict[str, int] = {}


def is_accepted(key: str, stamp_ms: int, now_ms: int) -> bool:
    global newest_ms
    is_ahead = stamp_ms > now_ms + MINUTE_MS
    if key in stamps or stamp_ms < newest_ms - MINUTE_MS or (is_ahead and sys.argv[1] == "refuses"):
        return False
    stamps[key] = stamp_ms
    if not is_ahead or sys.argv[1] == "trusts":
        newest_ms = max(newest_ms, stamp_ms)
    return True


input()
print(json.dumps({"ready": True}), flush=True)
for packet in map(json.loads, sys.stdin):
    verdict = "accept" if is_accepted(packet["id"], packet["stamp_ms"], packet["at_ms"]) else "refuse"
    print(json.dumps({"verdict": verdict}), flush=True)
