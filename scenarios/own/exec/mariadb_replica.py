"""Remembers packet ids in a shared MariaDB. Usage: mariadb_replica.py PORT. mariadb_image.sh creates the table."""

import json
import sys

import pymysql

port = int(sys.argv[1])


def decide(key: str) -> dict[str, str]:
    try:
        with pymysql.connect(host="127.0.0.1", port=port, database="replay", autocommit=True) as connection:
            is_new = connection.cursor().execute("INSERT IGNORE INTO seen VALUES (%s)", [key]) == 1
    except pymysql.Error:
        return {"verdict": "refuse", "reason": "unavailable"}
    return {"verdict": "accept"} if is_new else {"verdict": "refuse", "reason": "replay"}


for request in map(json.loads, sys.stdin):
    answer = {"ready": True} if request["do"] == "open" else decide(request["id"])
    print(json.dumps(answer), flush=True)
