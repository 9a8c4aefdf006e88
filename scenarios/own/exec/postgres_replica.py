"""Remembers packet ids in a shared PostgreSQL. Usage: postgres_replica.py PORT TABLE.

postgres_image.sh creates the tables. `seen` is safe, `seen_without_key` has a race, and `seen_unlogged` is emptied by a crash.
"""

import json
import sys

import psycopg2
from psycopg2 import sql
from psycopg2.extensions import connection as Connection

port, table = sys.argv[1:]
SELECT = sql.SQL("SELECT FROM {} WHERE id = %s").format(sql.Identifier(table))
INSERT = sql.SQL("INSERT INTO {} VALUES (%s) ON CONFLICT DO NOTHING").format(sql.Identifier(table))
connection: Connection | None = None


def is_new(connection: Connection, key: str) -> bool:
    # The block is one transaction, so an insert waits for another replica's insert of the same key.
    with connection, connection.cursor() as cursor:
        if table == "seen_without_key":
            cursor.execute(SELECT, [key])
            if cursor.rowcount > 0:
                return False
        cursor.execute(INSERT, [key])
        return cursor.rowcount == 1


def decide(key: str) -> dict[str, str]:
    global connection
    try:
        if connection is None or connection.closed:
            connection = psycopg2.connect(host="127.0.0.1", port=port, user="postgres", sslmode="disable")
        if is_new(connection, key):
            return {"verdict": "accept"}
        return {"verdict": "refuse", "reason": "replay"}
    except psycopg2.Error:
        return {"verdict": "refuse", "reason": "unavailable"}


for request in map(json.loads, sys.stdin):
    answer = {"ready": True} if request["do"] == "open" else decide(request["id"])
    print(json.dumps(answer), flush=True)
