"""Remembers packet ids in a shared Redis. Usage: redis_replica.py PORT [OPTIONS].

Without options it is safe for replays within 300 s. Each option adds a common bug.
"""

import argparse
import json
import random
import sys

import redis

parser = argparse.ArgumentParser()
parser.add_argument("port", type=int)
parser.add_argument("--get-then-set", action="store_true", help="check and record in two calls")
parser.add_argument("--accept-on-error", action="store_true", help="accept if Redis is down")
parser.add_argument("--ttl", type=int, default=310, help="seconds for which an id is kept")
parser.add_argument("--value-bytes", type=int, default=1, help="size of each stored value")
options = parser.parse_args()
client = redis.Redis("127.0.0.1", options.port)


def is_new(key: str) -> bool:
    value = "1" * options.value_bytes
    if not options.get_then_set:
        return bool(client.set(key, value, nx=True, ex=options.ttl))
    if client.get(key) is not None:
        return False
    client.set(key, value, ex=options.ttl)
    return True


def decide(key: str) -> dict[str, str]:
    try:
        if not is_new(key):
            return {"verdict": "refuse", "reason": "replay"}
    except redis.RedisError:
        if not options.accept_on_error:
            return {"verdict": "refuse", "reason": "unavailable"}
    return {"verdict": "accept"}


for request in map(json.loads, sys.stdin):
    if request["do"] == "open":
        # Recent clients retry after random delays, which must repeat with the seed.
        random.seed(request["seed"])
        print(json.dumps({"ready": True}), flush=True)
    else:
        print(json.dumps(decide(request["id"])), flush=True)
