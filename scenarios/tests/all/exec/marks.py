"""Creates a file for each accepted packet, and never flushes it. Usage: marks.py [concurrent]

It creates the file after its answer. With `concurrent`, it takes several requests at once, and creates it first.
"""

import json
import sys
from pathlib import Path

is_concurrent = "concurrent" in sys.argv
sys.stdin.readline()
print(json.dumps({"ready": True, "concurrent": is_concurrent}), flush=True)
for packet in map(json.loads, sys.stdin):
    mark = Path(f"seen-{packet['id']}")
    answer = {"verdict": "refuse" if mark.exists() else "accept"}
    if is_concurrent:
        answer["request"] = packet["request"]
        mark.open("a").close()
    print(json.dumps(answer), flush=True)
    mark.open("a").close()
