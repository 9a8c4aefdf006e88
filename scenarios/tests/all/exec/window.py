"""An in-memory replay filter for `groundhog exec` that numbers, authenticates and retries packets.

Usage: window.py MODE. `attacks.rs` checks that the default attacks find each defect.

Modes that pass:
  correct            No defect.
  withholds          Has 5-bit numbers, and stops sending once they are used up.
  receives           Has 5-bit numbers, and leaves the numbering to Groundhog.
  spent-declared     Like `spent`, but declares that reason as expected.
  excuses-forgeries  Like `records-forgeries`, but declares the resulting refusals as expected.

Defects:
  unsigned           Identifies a packet partly by a field that an attacker can change.
  unscoped           Ignores the sender, so the numbers of different senders collide.
  trusts             Accepts forged packets.
  records-forgeries  Remembers a forgery's number, which blocks the genuine packet.
  renumbers          Gives each retry a new number.
  replies            Replies to each accepted packet, which makes its sender renumber a retry.
  truncates          Compares only the low 16 bits of a number.
  wraps              Has 5-bit numbers, and reuses them once they are used up.
  bounded            Remembers only the last 1,000 packets.
  spent              Refuses every odd number, for a reason that it has not declared.
  spends-altered     Refuses an altered copy for a declared reason, but records it, which blocks the original.
"""

import json
import sys
from typing import Any

mode = sys.argv[1]
NUMBER_BITS = 5 if mode in ("wraps", "withholds", "receives") else 32
# A set that keeps its order of insertion.
seen: dict[tuple[object, ...], None] = {}
number_of_message: dict[str, int] = {}
last_number = 0


def send(request: dict[str, Any]) -> dict[str, object]:
    """Numbers an outgoing message. A retry normally keeps the number of its first attempt."""
    global last_number
    message = request["message"]
    if mode == "renumbers" or request.get("reply") == {"retry": "with a new number"}:
        number_of_message.pop(message, None)
    if message not in number_of_message:
        last_number = max(last_number + 1, request.get("skip_to", 0))
        number_of_message[message] = last_number
    is_used_up = number_of_message[message] >= 2**NUMBER_BITS
    if is_used_up and mode != "wraps":
        return {"withhold": True}
    return {"number": number_of_message[message] % 2**NUMBER_BITS}


def decide(packet: dict[str, Any]) -> dict[str, object]:
    sender = None if mode == "unscoped" else packet["from"]
    number = packet["number"] % 2**16 if mode == "truncates" else packet["number"]
    malleable_field = packet["unsigned"] if mode == "unsigned" else 0
    key = (sender, number, malleable_field)
    if mode == "spends-altered" and packet["unsigned"] and packet["authentic"]:
        seen[key] = None
        return {"verdict": "refuse", "reason": "hops"}
    if key in seen:
        return {"verdict": "refuse", "reason": "replay"}
    if packet["authentic"] or mode in ("records-forgeries", "excuses-forgeries"):
        seen[key] = None
    if not packet["authentic"] and mode != "trusts":
        return {"verdict": "refuse", "reason": "bad-tag"}
    if mode == "bounded" and len(seen) > 1000:
        oldest = next(iter(seen))
        del seen[oldest]
    if mode.startswith("spent") and number % 2:
        return {"verdict": "refuse", "reason": "spent"}
    return {"verdict": "accept", "reply": {"retry": "with a new number"} if mode == "replies" else None}


def answer(request: dict[str, Any]) -> dict[str, object]:
    if request["do"] == "send":
        return send(request)
    if request["do"] != "open":
        return decide(request)
    numbers_packets = mode not in ("truncates", "receives")
    expected_refusals = {"spent-declared": ["spent"], "spends-altered": ["hops"], "excuses-forgeries": ["replay"]}
    return {
        "ready": True,
        "sends": numbers_packets,
        "authenticates": True,
        "retries": numbers_packets,
        "number_bits": NUMBER_BITS,
        "expected_refusals": expected_refusals.get(mode, []),
    }


for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
