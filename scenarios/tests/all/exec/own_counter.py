"""A 5-bit counter that wraps, in a program that numbers its own packets. Usage: own_counter.py STEP [goes-back]

With `goes-back`, its fifth number is its first again.
"""

import json
import sys

RANGE = 32
step = int(sys.argv[1])
sent = 0
newest: int | None = None
input()
print(json.dumps({"ready": True, "sends": True, "number_bits": 5, "numbers_wrap": True}), flush=True)
for request in map(json.loads, sys.stdin):
    if request["do"] == "send":
        sent = 1 if sent == 4 and "goes-back" in sys.argv else sent + 1
        print(json.dumps({"number": (sent - 3) * step % RANGE}), flush=True)
    elif newest is None or 0 < (request["number"] - newest) % RANGE < RANGE // 2:
        newest = request["number"]
        print(json.dumps({"verdict": "accept"}), flush=True)
    else:
        print(json.dumps({"verdict": "refuse"}), flush=True)
