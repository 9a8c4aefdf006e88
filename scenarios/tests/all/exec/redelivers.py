"""A consumer whose handler fails once for each message, and asks for a redelivery. Usage: redelivers.py [keeps-id]

With `keeps-id`, the failure leaves the id marked as seen.
"""

import json
import sys

seen: set[str] = set()
failed: set[str] = set()


def decide(message: str) -> dict[str, object]:
    if message in seen:
        return {"verdict": "refuse", "reason": "duplicate"}
    if message in failed or "keeps-id" in sys.argv:
        seen.add(message)
    if message in failed:
        return {"verdict": "accept"}
    failed.add(message)
    return {"verdict": "refuse", "reason": "handler-failed", "reply": "nack"}


for request in map(json.loads, sys.stdin):
    opened = {"ready": True, "retries": True, "expected_refusals": ["handler-failed"]}
    print(json.dumps(opened if request["do"] == "open" else decide(request["message"])), flush=True)
