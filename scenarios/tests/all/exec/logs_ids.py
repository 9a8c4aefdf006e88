"""A consumer that appends each id to a file, and asks for a retry if that fails. Usage: logs_ids.py MODE

After a failure, `forgets-id` takes the retry as new, and `keeps-id` takes it as a duplicate. `stops` refuses every
later message with the reason that it gives to duplicates.
"""

import json
import os
import sys

mode = sys.argv[1]
log = os.open("ids", os.O_WRONLY | os.O_APPEND | os.O_CREAT)
seen: set[str] = set()
failed: set[str] = set()


def decide(message: str) -> dict[str, object]:
    if message in seen or (mode == "keeps-id" and message in failed) or (mode == "stops" and failed):
        return {"verdict": "refuse", "reason": "no"}
    try:
        os.write(log, f"{message}\n".encode())
        os.fsync(log)
    except OSError:
        failed.add(message)
        return {"verdict": "refuse", "reason": "disk-error", "reply": "nack"}
    seen.add(message)
    return {"verdict": "accept"}


for request in map(json.loads, sys.stdin):
    opened = {"ready": True, "retries": True}
    print(json.dumps(opened if request["do"] == "open" else decide(request["message"])), flush=True)
