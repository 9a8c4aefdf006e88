"""An in-memory replay cache for `groundhog exec`. Usage: cache.py [expires] [renews] [challenges] [saves-last] [locks].

expires     An id is forgotten after 60 s.
renews      A duplicate restarts those 60 s.
challenges  After each boot, a sender must echo a token before its packets are accepted.
saves-last  Writes a file after each answer.
locks       Refuses everything if a file that it never fsyncs is damaged.

The setting exec.parameter is the window: packets that far behind a sender's highest number are refused.
0 is unlimited.
"""

import json
import sys
from pathlib import Path
from typing import Any

TTL_MS = 60_000 if "expires" in sys.argv else float("inf")

# The first request describes this boot. Its seed serves as the token.
boot: dict[str, Any] = json.loads(sys.stdin.readline())
seen_at_ms: dict[str, int] = {}
highest_numbers: dict[int, int] = {}
# The number of each sender's first packet that echoed this boot's token. Older packets may be replays.
floors: dict[int, int] = {}

state = Path("state")
if "locks" in sys.argv and boot["boot"] == 0:
    state.write_bytes(b"intact")


def decide(packet: dict[str, Any]) -> dict[str, Any]:
    if "locks" in sys.argv and not (state.exists() and state.read_bytes() == b"intact"):
        return {"verdict": "refuse", "reason": "locked"}
    sender = packet["from"]
    number = packet["number"]
    packet_id = packet["id"]
    highest_numbers[sender] = max(highest_numbers.get(sender, 0), number)
    window = boot["parameter"]
    is_behind_window = window > 0 and highest_numbers[sender] - number >= window
    if is_behind_window or number < floors.get(sender, 0):
        return {"verdict": "refuse", "reason": "too-old"}
    if packet_id in seen_at_ms and packet["at_ms"] < seen_at_ms[packet_id] + TTL_MS:
        if "renews" in sys.argv:
            seen_at_ms[packet_id] = packet["at_ms"]
        return {"verdict": "refuse", "reason": "replay"}
    if "challenges" in sys.argv and sender not in floors:
        if packet.get("token") != boot["seed"]:
            return {"verdict": "challenge", "token": boot["seed"]}
        floors[sender] = number
    seen_at_ms[packet_id] = packet["at_ms"]
    return {"verdict": "accept"}


print(json.dumps({"ready": True}), flush=True)
for line in sys.stdin:
    print(json.dumps(decide(json.loads(line))), flush=True)
    if "saves-last" in sys.argv:
        state.write_text(json.dumps(seen_at_ms))
