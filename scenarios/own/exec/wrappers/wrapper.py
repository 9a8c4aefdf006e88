import json
import sqlite3
import sys

db = sqlite3.connect("seen.db", isolation_level=None)
db.executescript("PRAGMA synchronous = EXTRA; CREATE TABLE IF NOT EXISTS seen (id TEXT PRIMARY KEY)")


def is_new(key: str) -> bool:  # Call your own code here.
    return db.execute("INSERT OR IGNORE INTO seen VALUES (?)", [key]).rowcount == 1


for request in map(json.loads, sys.stdin):
    if request["do"] == "open":
        print(json.dumps({"ready": True}), flush=True)
    else:
        print(json.dumps({"verdict": "accept" if is_new(request["id"]) else "refuse"}), flush=True)
