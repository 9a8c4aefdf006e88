"""A sender that resends until it gets an acknowledgement, and an in-memory receiver. Usage: acks.py MODE [declares]

The mode says what the sender does at a retry without a reply. With `declares`, it declares `lossy_replies`.

repeats    Repeats the number.
renumbers  Takes a new number.
silent     Repeats the number, and the receiver does not reply to a duplicate.
thrifty    The same, but the receiver replies to every third duplicate of a packet.
stale      Takes a new number, and waits for a reply with that. The reply to a duplicate has the first number.
fresh      The same, but that reply has the new number.
exits      Exits.
babbles    Gives a malformed answer.
restarts   Has an exchange of two steps, and starts it again if the reply to the second is missing.
echoes     Takes a new number too, but never stops for a reply, which only tells it the number to repeat.
"""

import json
import sys
from collections import Counter

RELEASE = 2**19
mode = sys.argv[1]
number = json.loads(input())["boot"] * 2**20
numbers: dict[str, int] = {}
releasing: set[str] = set()
seen: Counter[str] = Counter()
first_numbers: dict[str, int] = {}


def send(message: str, reply: int | None) -> dict[str, object]:
    global number
    is_stale = mode in ("stale", "fresh") and reply != numbers.get(message)
    if reply is not None and not is_stale:
        if mode == "restarts" and message not in releasing:
            releasing.add(message)
            return {"number": reply + RELEASE}
        return {"number": reply} if mode == "echoes" else {"withhold": True}
    if message in numbers and mode == "exits":
        sys.exit(1)
    if message in numbers and mode == "babbles":
        return {}
    if message not in numbers or message in releasing or mode in ("renumbers", "echoes", "stale", "fresh"):
        number += 1
        numbers[message] = number
    return {"number": numbers[message]}


def decide(packet_id: str, packet_number: int) -> dict[str, object]:
    is_new = packet_id not in seen and not packet_number & RELEASE
    duplicates = seen[packet_id]
    seen[packet_id] += 1
    if (mode == "silent" and duplicates > 0) or (mode == "thrifty" and duplicates % 3 > 0):
        return {"verdict": "refuse"}
    return {"verdict": "accept" if is_new else "refuse", "reply": packet_number}


def decide_by_message(message: str, packet_number: int) -> dict[str, object]:
    verdict = "refuse" if message in first_numbers else "accept"
    first_number = first_numbers.setdefault(message, packet_number)
    return {"verdict": verdict, "reply": first_number if mode == "stale" else packet_number}


print(json.dumps({"ready": True, "sends": True, "retries": True, "lossy_replies": "declares" in sys.argv}), flush=True)
for request in map(json.loads, sys.stdin):
    if request["do"] == "send":
        print(json.dumps(send(request["message"], request.get("reply"))), flush=True)
    elif mode in ("stale", "fresh"):
        print(json.dumps(decide_by_message(request["message"], request["number"])), flush=True)
    else:
        print(json.dumps(decide(request["id"], request["number"])), flush=True)
