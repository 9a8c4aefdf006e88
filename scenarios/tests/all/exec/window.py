"""An in-memory replay window that declares every ability. The argument selects a defect or a variation."""

import json
import sys
from typing import Any

mode = sys.argv[1]
BITS = 5 if mode in ("wraps", "withholds", "receives") else 32
seen: dict[tuple[object, ...], None] = {}
numbers: dict[str, int] = {}
last_number = 0


def send(request: dict[str, Any]) -> dict[str, object]:
    global last_number
    message = request["message"]
    if mode == "renumbers" or request.get("reply") == {"retry": "with a new number"}:
        numbers.pop(message, None)
    if message not in numbers:
        last_number = max(last_number + 1, request.get("skip_to", 0))
        numbers[message] = last_number
    if numbers[message] >> BITS and mode != "wraps":
        return {"withhold": True}
    return {"number": numbers[message] % 2**BITS}


def decide(packet: dict[str, Any]) -> dict[str, object]:
    sender = None if mode == "unscoped" else packet["from"]
    number = packet["number"] % 2**16 if mode == "truncates" else packet["number"]
    key = (sender, number, packet["unsigned"] if mode == "unsigned" else 0)
    if key in seen:
        return {"verdict": "refuse", "reason": "replay"}
    if packet["authentic"] or mode in ("records-forgeries", "excuses-forgeries"):
        seen[key] = None
    if not packet["authentic"] and mode != "trusts":
        return {"verdict": "refuse", "reason": "bad-tag"}
    if mode == "bounded" and len(seen) > 1000:
        del seen[next(iter(seen))]
    if mode.startswith("spent") and number % 2:
        return {"verdict": "refuse", "reason": "spent"}
    return {"verdict": "accept", "reply": {"retry": "with a new number"} if mode == "replies" else None}


def answer(request: dict[str, Any]) -> dict[str, object]:
    if request["do"] != "open":
        return send(request) if request["do"] == "send" else decide(request)
    return {
        "ready": True,
        "sends": mode not in ("truncates", "receives"),
        "authenticates": True,
        "retries": mode not in ("truncates", "receives"),
        "number_bits": BITS,
        "expected_refusals": {"spent-declared": ["spent"], "excuses-forgeries": ["replay"]}.get(mode, []),
    }


for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
