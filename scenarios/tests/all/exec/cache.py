"""An in-memory replay cache. Its arguments select the design, and exec.parameter is its window (0 is unlimited)."""

import json
import sys
from typing import Any

TTL_MS = 60_000 if "expires" in sys.argv else float("inf")

boot: dict[str, Any] = json.loads(sys.stdin.readline())
seen_at_ms: dict[str, int] = {}
highest: dict[int, int] = {}
# The number of each sender's first packet that echoed this boot's token.
floors: dict[int, int] = {}


def decide(packet: dict[str, Any]) -> dict[str, Any]:
    sender = packet["from"]
    number = packet["number"]
    key = packet["id"]
    highest[sender] = max(highest.get(sender, 0), number)
    if 0 < boot["parameter"] <= highest[sender] - number or number < floors.get(sender, 0):
        return {"verdict": "refuse", "reason": "too-old"}
    if key in seen_at_ms and packet["at_ms"] < seen_at_ms[key] + TTL_MS:
        if "renews" in sys.argv:
            seen_at_ms[key] = packet["at_ms"]
        return {"verdict": "refuse", "reason": "replay"}
    seen_at_ms[key] = packet["at_ms"]
    if "challenges" in sys.argv and sender not in floors:
        if packet.get("token") != boot["seed"]:
            return {"verdict": "challenge", "token": boot["seed"]}
        floors[sender] = number
    return {"verdict": "accept"}


print(json.dumps({"ready": True}), flush=True)
for line in sys.stdin:
    print(json.dumps(decide(json.loads(line))), flush=True)
