"""A webhook receiver whose bugs follow from its arguments. `http_verdicts.py` runs it.

Usage: webhook_service.py LISTEN STORE ORDER inline|worker SUCCESS DUPLICATE [REDIS_PORT]

STORE is memory, sqlite or redis. Its charges are durable in any case, and each is logged after its commit. ORDER is:
atomic         Commits the claim and the charge together, and then answers.
claims-first   Commits the claim, and then the charge.
charges-first  Commits the charge, and then the claim.
answers-first  Answers, and then goes on like `atomic`.

With `worker`, a request only queues its event, and the worker does the rest a little later.
"""

import os
import socket
import sys
import time
from typing import Protocol

WORKER_DELAY_S = 0.02
REDIS_TIMEOUT_S = 2


class Store(Protocol):
    def is_claimed(self, event: str) -> bool: ...
    def claim(self, event: str) -> bool: ...
    def charge(self, event: str) -> None: ...
    def claim_and_charge(self, event: str) -> bool: ...
    def enqueue(self, event: str) -> None: ...
    def next_job(self) -> str | None: ...
    def dequeue(self, event: str) -> None: ...


class Memory:
    def __init__(self) -> None:
        self.claims: set[str] = set()
        self.queue: list[str] = []
        self.charges = os.open("charges", os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_SYNC)
        os.fsync(os.open(".", os.O_RDONLY))

    def is_claimed(self, event: str) -> bool:
        return event in self.claims

    def claim(self, event: str) -> bool:
        is_new = event not in self.claims
        self.claims.add(event)
        return is_new

    def charge(self, event: str) -> None:
        os.write(self.charges, f"\n{event}\n".encode())

    def claim_and_charge(self, event: str) -> bool:
        is_new = self.claim(event)
        if is_new:
            self.charge(event)
        return is_new

    def enqueue(self, event: str) -> None:
        self.queue.append(event)

    def next_job(self) -> str | None:
        return self.queue[0] if self.queue else None

    def dequeue(self, event: str) -> None:
        self.queue.remove(event)


class Sqlite:
    def __init__(self) -> None:
        # The other stores start faster without it.
        import sqlite3

        self.database = sqlite3.connect("shop.db", isolation_level=None)
        self.database.executescript(
            "PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;"
            "BEGIN; CREATE TABLE IF NOT EXISTS claims (event UNIQUE);"
            "CREATE TABLE IF NOT EXISTS charges (event); CREATE TABLE IF NOT EXISTS queue (event); COMMIT"
        )
        # A process crash may have left a commit that is visible but not durable.
        os.sync()

    def is_claimed(self, event: str) -> bool:
        return bool(self.database.execute("SELECT 1 FROM claims WHERE event = ?", [event]).fetchall())

    def claim(self, event: str) -> bool:
        return self.database.execute("INSERT OR IGNORE INTO claims VALUES (?)", [event]).rowcount == 1

    def charge(self, event: str) -> None:
        self.database.execute("INSERT INTO charges VALUES (?)", [event])

    def claim_and_charge(self, event: str) -> bool:
        self.database.execute("BEGIN")
        is_new = self.claim(event)
        if is_new:
            self.charge(event)
        self.database.execute("COMMIT")
        return is_new

    def enqueue(self, event: str) -> None:
        self.database.execute("INSERT INTO queue VALUES (?)", [event])

    def next_job(self) -> str | None:
        rows = self.database.execute("SELECT event FROM queue LIMIT 1").fetchall()
        return str(rows[0][0]) if rows else None

    def dequeue(self, event: str) -> None:
        self.database.execute("DELETE FROM queue WHERE event = ?", [event])


class Redis:
    def __init__(self, port: int) -> None:
        self.port = port
        self.connection: socket.socket | None = None

    def call(self, *words: str) -> str | None:
        """Returns the last line of the reply, or None for nil."""
        command = f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
        try:
            if self.connection is None:
                self.connection = socket.socket()
                self.connection.settimeout(REDIS_TIMEOUT_S)
                self.connection.connect(("127.0.0.1", self.port))
            self.connection.sendall(command.encode())
            reply = self.connection.recv(4096).decode()
            if not reply or reply.startswith("-"):
                raise ConnectionError(reply)
        except OSError:
            self.connection = None
            raise
        return None if reply.startswith("$-1") else reply.split()[-1]

    def is_claimed(self, event: str) -> bool:
        return self.call("GET", event) is not None

    def claim(self, event: str) -> bool:
        return self.call("SET", event, "1", "NX") is not None

    def charge(self, event: str) -> None:
        self.call("RPUSH", "charges", event)

    def claim_and_charge(self, event: str) -> bool:
        script = "return redis.call('SET', KEYS[1], 1, 'NX') and redis.call('RPUSH', 'charges', KEYS[1])"
        return self.call("EVAL", script, "1", event) is not None

    def enqueue(self, event: str) -> None:
        self.call("RPUSH", "queue", event)

    def next_job(self) -> str | None:
        return self.call("LINDEX", "queue", "0")

    def dequeue(self, event: str) -> None:
        self.call("LREM", "queue", "1", event)


class Service:
    def __init__(self, store: Store, order: str, has_worker: bool, success: str, duplicate: str) -> None:
        self.store = store
        self.order = order
        self.has_worker = has_worker
        self.statuses = {True: success, False: duplicate}
        # An earlier boot may have left jobs.
        self.work_at = time.monotonic() if has_worker else None

    def process(self, event: str) -> bool:
        """Returns whether the event was new."""
        if self.order == "claims-first":
            is_new = self.store.claim(event)
        elif self.order == "charges-first":
            is_new = not self.store.is_claimed(event)
        else:
            is_new = self.store.claim_and_charge(event)
        if not is_new:
            return False
        if self.order in ("claims-first", "charges-first"):
            self.store.charge(event)
        print("charged", event)
        if self.order == "charges-first":
            self.store.claim(event)
        return True

    def take(self, event: str) -> bool:
        if not self.has_worker:
            return self.process(event)
        if self.store.is_claimed(event):
            return False
        self.work_at = self.work_at or time.monotonic() + WORKER_DELAY_S
        self.store.enqueue(event)
        return True

    def handle(self, client: socket.socket, event: str) -> None:
        answers_first = self.order == "answers-first"
        try:
            is_new = not self.store.is_claimed(event) if answers_first else self.take(event)
            status = self.statuses[is_new]
        except OSError:
            is_new = False
            status = "503"
        client.sendall(f"HTTP/1.0 {status} Done\r\nContent-Length: 0\r\n\r\n".encode())
        if answers_first and is_new:
            try:
                self.take(event)
            except OSError as error:
                print("dropped an event:", error)

    def work(self) -> None:
        try:
            while event := self.store.next_job():
                self.process(event)
                self.store.dequeue(event)
            self.work_at = None
        except OSError:
            self.work_at = time.monotonic() + WORKER_DELAY_S

    def serve(self, port: int) -> None:
        listener = socket.create_server(("127.0.0.1", port))
        while True:
            if self.work_at is not None and self.work_at <= time.monotonic():
                self.work()
            listener.settimeout(None if self.work_at is None else max(self.work_at - time.monotonic(), 0.001))
            try:
                client = listener.accept()[0]
            except TimeoutError:
                continue
            with client:
                if words := client.recv(4096).decode().split():
                    self.handle(client, words[1].removeprefix("/"))


def main() -> None:
    listen, store_name, order, runner, success, duplicate = sys.argv[1:7]
    store: Store = Redis(int(sys.argv[7])) if store_name == "redis" else Sqlite() if store_name == "sqlite" else Memory()
    Service(store, order, runner == "worker", success, duplicate).serve(int(listen))


if __name__ == "__main__":
    main()
