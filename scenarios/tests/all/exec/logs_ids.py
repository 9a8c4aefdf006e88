"""A consumer that appends each id to a file, and asks for a retry if that fails. Usage: logs_ids.py MODE [logs] [acks]

The mode says what it does after a failure. With `logs`, every packet changes another file, and no refusal has a reason.
With `acks`, each refusal of a duplicate has a reply.

forgets-id  Takes the retry as new.
keeps-id    Takes the retry as a duplicate.
stops       Refuses every later message with the reason that it gives to duplicates.
stops-half  The same, but only for every second message, as if one of two shards had stopped.
pauses      The same for every message, but only for 10 ms.
leases      Takes the retry as a duplicate for a minute.
backs-off   Refuses the retry for a minute, with a reply that no duplicate gets.
parks       The same until its restart.
"""

import json
import os
import sys
import time
from contextlib import suppress

mode = sys.argv[1]
logs = "logs" in sys.argv
acks = "acks" in sys.argv
ids = os.open("ids", os.O_WRONLY | os.O_APPEND | os.O_CREAT)
with open("ids") as stored:
    seen = set(stored.read().split())
failed_at: dict[str, float] = {}


def is_blocked(message: str, failed: str) -> bool:
    return {
        "keeps-id": message == failed,
        "stops": True,
        "stops-half": int(message[-1]) % 2 == int(failed[-1]) % 2,
        "pauses": time.monotonic() < failed_at[failed] + 0.01,
        "leases": message == failed and time.monotonic() < failed_at[failed] + 60,
    }.get(mode, False)


def decide(message: str) -> dict[str, object]:
    if message in seen or any(is_blocked(message, failed) for failed in failed_at):
        return {"verdict": "refuse", "reason": "no", "reply": {"status": 200, "id": message} if acks else None}
    wait_s = {"backs-off": 60, "parks": float("inf")}.get(mode, 0)
    if message in failed_at and time.monotonic() < failed_at[message] + wait_s:
        return {"verdict": "refuse", "reason": "no", "reply": {"status": 503, "id": message}}
    try:
        os.write(ids, f"{message}\n".encode())
        os.fsync(ids)
    except OSError:
        failed_at[message] = time.monotonic()
        return {"verdict": "refuse", "reason": "disk-error", "reply": "nack"}
    seen.add(message)
    return {"verdict": "accept"}


for request in map(json.loads, sys.stdin):
    answer = {"ready": True, "retries": True} if request["do"] == "open" else decide(request["message"])
    if logs and request["do"] == "packet":
        answer.pop("reason", None)
        with suppress(OSError), open("access.log", "a") as log:
            log.write("packet\n")
    print(json.dumps(answer), flush=True)
