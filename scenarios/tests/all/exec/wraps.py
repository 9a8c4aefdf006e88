"""A window of 64 over 16-bit numbers that wrap. Usage: wraps.py [forgets-late] [undeclared] [without-bits]

With `forgets-late`, it does not mark a late packet from before the wrap.
"""

import json
import sys

RANGE = 2**16
WINDOW = 64
newest: dict[int, int] = {}
seen: set[tuple[int, int]] = set()


def is_new(sender: int, number: int) -> bool:
    age = (newest.setdefault(sender, number) - number) % RANGE
    if age > RANGE // 2:
        newest[sender] = number
    elif age >= WINDOW or (sender, number) in seen:
        return False
    if number <= newest[sender] or "forgets-late" not in sys.argv:
        seen.add((sender, number))
    return True


sys.stdin.readline()
bits = None if "without-bits" in sys.argv else 16
print(json.dumps({"ready": True, "number_bits": bits, "numbers_wrap": "undeclared" not in sys.argv}), flush=True)
for packet in map(json.loads, sys.stdin):
    print(json.dumps({"verdict": "accept" if is_new(packet["from"], packet["number"]) else "refuse"}), flush=True)
