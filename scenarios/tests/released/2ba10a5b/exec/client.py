"""A client of exec protocol 1. Usage: client.py fsync|no-fsync.

It numbers its own packets, challenges nothing, and asserts the type of every field of the protocol.
"""

import json
import os
import sys

FIELDS: dict[str, dict[str, type]] = {
    "open": {"protocol": int, "node": int, "boot": int, "at_ms": int, "seed": int, "parameter": int},
    "send": {"at_ms": int, "to": int},
    "packet": {"at_ms": int, "from": int, "to": int, "number": int, "id": str, "stamp_ms": int},
}

log = os.open("seen", os.O_RDWR | os.O_CREAT | os.O_APPEND)
os.fsync(os.open(".", os.O_RDONLY))
seen = set(os.read(log, 1 << 20).split(b"\n"))
os.fsync(log)
number = 0

for line in sys.stdin:
    request = json.loads(line)
    for field, kind in FIELDS[request["do"]].items():
        assert isinstance(request[field], kind), field
    answer: dict[str, object]
    if request["do"] == "open":
        assert request["protocol"] == 1
        number = request["boot"] * 1_000_000
        answer = {"ready": True, "sends": True}
    elif request["do"] == "send":
        number += 1
        answer = {"number": number}
    elif (key := request["id"].encode() + b";") in seen:
        answer = {"verdict": "refuse", "reason": "replay"}
    else:
        seen.add(key)
        os.write(log, b"\n" + key + b"\n")
        if sys.argv[1] == "fsync":
            os.fsync(log)
        answer = {"verdict": "accept"}
    print(json.dumps(answer), flush=True)
