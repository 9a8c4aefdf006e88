"""A webhook receiver whose bugs follow from its arguments. `http_verdicts.py` runs it.

Usage: webhook_service.py LISTEN STORE ORDER RUNNER POLL_S TTL_S SUCCESS DUPLICATE [REDIS_PORT]

STORE is memory, sqlite or redis. Its charges are durable in any case, and each is logged after its commit. ORDER is:
atomic         Commits the claim and the charge together, and then answers.
claims-first   Commits the claim, and then the charge.
charges-first  Commits the charge, and then the claim.
answers-first  Answers, and then goes on like `atomic`.
queues-once    Commits the claim together with a job, which only charges. It needs a worker.

A claim expires after TTL_S. RUNNER is `inline`, or else a request only queues a job, and a worker polls every POLL_S:
finishes-last  Removes a job from the queue after its work.
takes-first    Removes it before.
"""

import os
import socket
import sys
import time
from dataclasses import dataclass
from typing import Protocol

REDIS_TIMEOUT_S = 2


class Store(Protocol):
    def is_claimed(self, event: str) -> bool: ...
    def claim(self, event: str) -> bool: ...
    def charge(self, event: str) -> None: ...
    def claim_and_charge(self, event: str) -> bool: ...
    def enqueue(self, event: str) -> None: ...
    def claim_and_enqueue(self, event: str) -> bool: ...
    def next_job(self) -> str | None: ...
    def dequeue(self, event: str) -> bool: ...


class Memory:
    def __init__(self, ttl_s: int) -> None:
        self.ttl_s = ttl_s
        self.expiries: dict[str, float] = {}
        self.queue: list[str] = []
        self.charges = os.open("charges", os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_SYNC)
        os.fsync(os.open(".", os.O_RDONLY))

    def is_claimed(self, event: str) -> bool:
        return self.expiries.get(event, 0) > time.time()

    def claim(self, event: str) -> bool:
        is_new = not self.is_claimed(event)
        if is_new:
            self.expiries[event] = time.time() + self.ttl_s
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

    def claim_and_enqueue(self, event: str) -> bool:
        is_new = self.claim(event)
        if is_new:
            self.enqueue(event)
        return is_new

    def next_job(self) -> str | None:
        return self.queue[0] if self.queue else None

    def dequeue(self, event: str) -> bool:
        self.queue.remove(event)
        return True


class Sqlite:
    def __init__(self, ttl_s: int) -> None:
        # The other stores start faster without it.
        import sqlite3

        self.ttl_s = ttl_s
        self.database = sqlite3.connect("shop.db", isolation_level=None)
        self.database.executescript(
            "PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;"
            "BEGIN; CREATE TABLE IF NOT EXISTS claims (event UNIQUE, expiry);"
            "CREATE TABLE IF NOT EXISTS charges (event); CREATE TABLE IF NOT EXISTS queue (event); COMMIT"
        )
        # A process crash may have left a commit that is visible but not durable.
        os.sync()

    def is_claimed(self, event: str) -> bool:
        query = "SELECT 1 FROM claims WHERE event = ? AND expiry > ?"
        return bool(self.database.execute(query, [event, time.time()]).fetchall())

    def claim(self, event: str) -> bool:
        is_new = not self.is_claimed(event)
        if is_new:
            self.database.execute("REPLACE INTO claims VALUES (?, ?)", [event, time.time() + self.ttl_s])
        return is_new

    def charge(self, event: str) -> None:
        self.database.execute("INSERT INTO charges VALUES (?)", [event])

    def claim_and_insert(self, table: str, event: str) -> bool:
        self.database.execute("BEGIN")
        is_new = self.claim(event)
        if is_new:
            self.database.execute(f"INSERT INTO {table} VALUES (?)", [event])
        self.database.execute("COMMIT")
        return is_new

    def claim_and_charge(self, event: str) -> bool:
        return self.claim_and_insert("charges", event)

    def claim_and_enqueue(self, event: str) -> bool:
        return self.claim_and_insert("queue", event)

    def enqueue(self, event: str) -> None:
        self.database.execute("INSERT INTO queue VALUES (?)", [event])

    def next_job(self) -> str | None:
        rows = self.database.execute("SELECT event FROM queue LIMIT 1").fetchall()
        return str(rows[0][0]) if rows else None

    def dequeue(self, event: str) -> bool:
        return self.database.execute("DELETE FROM queue WHERE event = ?", [event]).rowcount > 0


class Redis:
    def __init__(self, port: int, ttl_s: int) -> None:
        self.port = port
        self.ttl_s = str(ttl_s)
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
        return self.call("SET", event, "1", "NX", "EX", self.ttl_s) is not None

    def charge(self, event: str) -> None:
        self.call("RPUSH", "charges", event)

    def claim_and_push(self, name: str, event: str) -> bool:
        script = "return redis.call('SET', KEYS[1], 1, 'NX', 'EX', ARGV[1]) and redis.call('RPUSH', KEYS[2], KEYS[1])"
        return self.call("EVAL", script, "2", event, name, self.ttl_s) is not None

    def claim_and_charge(self, event: str) -> bool:
        return self.claim_and_push("charges", event)

    def claim_and_enqueue(self, event: str) -> bool:
        return self.claim_and_push("queue", event)

    def enqueue(self, event: str) -> None:
        self.call("RPUSH", "queue", event)

    def next_job(self) -> str | None:
        return self.call("LINDEX", "queue", "0")

    def dequeue(self, event: str) -> bool:
        return self.call("LREM", "queue", "1", event) != ":0"


@dataclass
class Service:
    store: Store
    order: str
    runner: str
    poll_s: float
    # By whether the event is new.
    statuses: dict[bool, str]

    def process(self, event: str) -> bool:
        """Returns whether the event was new."""
        if self.order == "queues-once":
            is_new = True
        elif self.order == "claims-first":
            is_new = self.store.claim(event)
        elif self.order == "charges-first":
            is_new = not self.store.is_claimed(event)
        else:
            is_new = self.store.claim_and_charge(event)
        if not is_new:
            return False
        if self.order in ("claims-first", "charges-first", "queues-once"):
            self.store.charge(event)
        print("charged", event)
        if self.order == "charges-first":
            self.store.claim(event)
        return True

    def take(self, event: str) -> bool:
        if self.runner == "inline":
            return self.process(event)
        if self.order == "queues-once":
            return self.store.claim_and_enqueue(event)
        if self.store.is_claimed(event):
            return False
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
                if self.runner == "finishes-last":
                    self.process(event)
                    self.store.dequeue(event)
                elif self.store.dequeue(event):
                    self.process(event)
        except OSError as error:
            print("the worker waits for its next poll:", error)

    def serve(self, port: int) -> None:
        listener = socket.create_server(("127.0.0.1", port))
        work_at = time.monotonic() + self.poll_s
        while True:
            if self.runner != "inline":
                if work_at <= time.monotonic():
                    self.work()
                    work_at = time.monotonic() + self.poll_s
                listener.settimeout(max(work_at - time.monotonic(), 0.001))
            try:
                client = listener.accept()[0]
            except TimeoutError:
                continue
            with client:
                if words := client.recv(4096).decode().split():
                    self.handle(client, words[1].removeprefix("/"))


def main() -> None:
    listen, store_name, order, runner, poll_s, ttl_s, success, duplicate = sys.argv[1:9]
    store: Store
    if store_name == "redis":
        store = Redis(int(sys.argv[9]), int(ttl_s))
    else:
        store = Sqlite(int(ttl_s)) if store_name == "sqlite" else Memory(int(ttl_s))
    Service(store, order, runner, float(poll_s), {True: success, False: duplicate}).serve(int(listen))


if __name__ == "__main__":
    main()
