"""An in-memory cache that reads the system's clocks. Usage: expiring.py time|monotonic TTL_SECONDS [sleeps|clears]."""

import json
import sys
import time

now = time.time if sys.argv[1] == "time" else time.monotonic
ttl = int(sys.argv[2])
sleeps = "sleeps" in sys.argv
seen: dict[str, float] = {}
cleared_at = now()

for request in map(json.loads, sys.stdin):
    if sleeps:
        time.sleep(0.002)
    elif round(time.time() * 1000) != request["at_ms"]:
        sys.exit("the wall clock differs from at_ms")
    if "clears" in sys.argv and now() >= cleared_at + ttl:
        seen.clear()
        cleared_at = now()
    if request["do"] == "open":
        print(json.dumps({"ready": True}), flush=True)
    elif request["id"] in seen and now() < seen[request["id"]] + ttl:
        print(json.dumps({"verdict": "refuse"}), flush=True)
    else:
        seen[request["id"]] = now()
        print(json.dumps({"verdict": "accept"}), flush=True)
