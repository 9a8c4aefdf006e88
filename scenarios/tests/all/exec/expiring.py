"""An in-memory replay cache for `groundhog exec` that expires ids by the system's clocks.

Usage: expiring.py time|monotonic TTL_SECONDS [sleeps|works|blocks|clears|evicts|fresh]

sleeps  Sleeps before each answer. Without it, the program checks that the wall clock equals `at_ms`.
works   Computes for 2.2 real seconds before it decides a packet.
blocks  Waits for half a real second before it decides a packet, in a send with a timeout.
clears  Also forgets all ids once per TTL, however recent they are.
evicts  Also forgets all ids after a minute, in a background thread.
fresh   Also refuses a packet whose stamp is older than the TTL.
"""

import json
import socket
import struct
import sys
import threading
import time

now = time.time if sys.argv[1] == "time" else time.monotonic
ttl_seconds = int(sys.argv[2])
sleeps = "sleeps" in sys.argv
accepted_at: dict[str, float] = {}
cleared_at = now()
if "evicts" in sys.argv:
    threading.Timer(60, accepted_at.clear).start()

for request in map(json.loads, sys.stdin):
    if "works" in sys.argv and request["do"] == "packet":
        while time.process_time() < 2.2:
            pass
    if "blocks" in sys.argv and request["do"] == "packet":
        sender, receiver = socket.socketpair()
        sender.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, struct.pack("ll", 0, 500_000))
        sender.send(bytes(1 << 20))
    if sleeps:
        time.sleep(0.002)
    elif round(time.time() * 1000) != request["at_ms"]:
        sys.exit("the wall clock differs from at_ms")
    if "clears" in sys.argv and now() >= cleared_at + ttl_seconds:
        accepted_at.clear()
        cleared_at = now()
    if request["do"] == "open":
        print(json.dumps({"ready": True}), flush=True)
    elif "fresh" in sys.argv and request["at_ms"] - request["stamp_ms"] > 1000 * ttl_seconds:
        print(json.dumps({"verdict": "refuse", "reason": "stale"}), flush=True)
    elif request["id"] in accepted_at and now() < accepted_at[request["id"]] + ttl_seconds:
        print(json.dumps({"verdict": "refuse"}), flush=True)
    else:
        accepted_at[request["id"]] = now()
        print(json.dumps({"verdict": "accept"}), flush=True)
