"""Remembers packet ids in SQLite. Usage: nonces.py [JOURNAL_MODE SYNCHRONOUS].

The default, WAL FULL, is safe. WAL NORMAL forgets ids in a power failure.
"""

import json
import sqlite3
import sys

journal_mode, synchronous = sys.argv[1:] or ["WAL", "FULL"]
db = sqlite3.connect("nonces.db", isolation_level=None)
db.execute(f"PRAGMA synchronous = {synchronous}")
db.execute(f"PRAGMA journal_mode = {journal_mode}")
db.execute("CREATE TABLE IF NOT EXISTS seen (id TEXT PRIMARY KEY) WITHOUT ROWID")


def answer(request: dict[str, object]) -> dict[str, object]:
    if request["do"] == "open":
        return {"ready": True}
    if db.execute("INSERT OR IGNORE INTO seen VALUES (?)", [request["id"]]).rowcount:
        return {"verdict": "accept"}
    return {"verdict": "refuse", "reason": "replay"}


for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
