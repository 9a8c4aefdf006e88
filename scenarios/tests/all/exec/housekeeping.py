"""Accepts each id once, does one chore for each packet, and exits if that fails. Usage: housekeeping.py CHORE TARGET."""

import contextlib
import fcntl
import json
import os
import shutil
import signal
import socket
import sqlite3
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

chore, target = sys.argv[1:3]


def archive() -> None:
    """The copy is beside the log, unless a third argument names it."""
    if Path(target).stat().st_size:
        shutil.copyfile(target, sys.argv[3] if sys.argv[3:] else target + ".1")
        os.truncate(target, 0)


def rotate() -> None:
    Path(target).touch()
    Path(target).replace(target + ".1")


def recreate() -> None:
    if Path(target).exists():
        shutil.rmtree(target)
    Path(target).mkdir()


def insert() -> None:
    database = sqlite3.connect(target, isolation_level=None)
    database.executescript("CREATE TABLE IF NOT EXISTS more(a); INSERT INTO rows VALUES (zeroblob(50000))")
    database.execute("PRAGMA wal_checkpoint")
    database.close()


def lock() -> None:
    """Takes a lock on a file of its own in the directory."""
    with tempfile.NamedTemporaryFile(dir=target) as file:
        fcntl.flock(file, fcntl.LOCK_EX)


def probe() -> None:
    """Asks whether the process of a pid file still runs."""
    with contextlib.suppress(ProcessLookupError):
        os.kill(int(target), 0)


CHORES: dict[str, Callable[[], object]] = {
    "archive": archive,
    "rotate": rotate,
    "recreate": recreate,
    "insert": insert,
    "lock": lock,
    "publish": lambda: os.replace(tempfile.mkstemp()[1], target),
    "chmod": lambda: Path(target).chmod(0o600),
    "take": lambda: os.read(os.open(target, os.O_RDONLY | os.O_NONBLOCK), 100),
    "stop": lambda: os.kill(int(target), signal.SIGTERM),
    "probe": probe,
    "unix": lambda: socket.socket(socket.AF_UNIX).connect(target),
}

for request in map(json.loads, sys.stdin):
    if request["do"] == "open":
        print(json.dumps({"ready": True}), flush=True)
    else:
        CHORES[chore]()
        is_new = not Path(request["id"]).exists()
        Path(request["id"]).touch()
        print(json.dumps({"verdict": "accept" if is_new else "refuse"}), flush=True)
