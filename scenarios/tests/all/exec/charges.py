"""An HTTP service whose effects are the lines of the file `charges`. Usage: charges.py PORT [MODE]

It charges the last word of the path, and logs that before its commit. GET lists the charges. The modes are:
claims-first     Commits the id before the charge.
orphans          The same, and answers 409 for an id that has no charge.
charges-first    Commits the charge before the id.
keeps-highest    Takes every number below the highest that it has charged for a duplicate.
forgets          Does not read its charges when it starts.
refuses          Answers 409 to a duplicate.
silent           Closes the connection of a duplicate.
recharges        Logs its last charge again when it starts.
later            Charges five seconds after its response.
late             Charges 90 seconds after its response.
later-unchecked  The same, but it charges every request.
odd-status       Answers 418, and charges every request.
broken           Answers 500, and says why.
loses-worker     Charges nothing after its first event, which ends its worker.
slow             Takes 12 seconds, and keeps its ids in memory.
slow-unchecked   Takes 12 seconds, and charges every request.
trusts-early     Claims an id before it checks the signature.
trusts           Never checks the signature.
"""

import hmac
import os
import socket
import sys
import time

mode = sys.argv[2] if len(sys.argv) > 2 else ""


def load(name: str) -> list[str]:
    with open(name, "a+", errors="replace") as file:
        # A process crash may have left lines that are not durable yet.
        os.fsync(file.fileno())
        file.seek(0)
        return [line[1:-1] for line in file.read().split() if line[0] + line[-1] == "<>"]


def commit(name: str, event: str) -> None:
    with open(name, "a") as file:
        file.write(f"\n<{event}>\n")
        file.flush()
        os.fsync(file.fileno())
    stored[name].append(event)


def charge(event: str) -> None:
    print("charged", event)
    commit("charges", event)


def number(event: str) -> int:
    return int(event.split("-")[1])


def decide(event: str, signature: str) -> int:
    is_authentic = signature in ("unsigned", hmac.new(b"key", event.encode(), "sha256").hexdigest())
    claims_first = mode in ("claims-first", "orphans", "trusts-early")
    if not is_authentic and not mode.startswith("trusts"):
        return 401
    if mode.startswith("slow"):
        time.sleep(12)
    if mode == "broken":
        print("no such table")
        return 500
    if mode == "odd-status":
        charge(event)
        return 418
    if mode == "loses-worker" and stored["charges"]:
        return 200
    if mode == "later-unchecked":
        queue.append(event)
        return 200
    if mode == "keeps-highest" and any(number(event) < number(other) for other in stored["charges"]):
        return 200
    if event in stored["claims" if claims_first or mode == "charges-first" else "charges"] + queue:
        is_orphan = mode == "orphans" and event not in stored["charges"]
        return 409 if is_orphan or mode == "refuses" else 200
    if claims_first:
        commit("claims", event)
    if not is_authentic and mode != "trusts":
        return 401
    if mode in ("late", "later"):
        queue.append(event)
    elif mode.startswith("slow"):
        print("charged", event)
        stored["charges"] += [event] if mode == "slow" else []
    else:
        charge(event)
    if mode == "charges-first":
        commit("claims", event)
    if mode == "loses-worker":
        worker.communicate(b"last words\n")
    return 200


stored = {name: load(name) for name in ("claims", "charges")}
os.fsync(os.open(".", os.O_RDONLY))
queue: list[str] = []
if mode == "forgets":
    stored["charges"].clear()
if mode == "recharges":
    print("charged", *stored["charges"][-1:])
if mode == "loses-worker":
    import subprocess

    worker = subprocess.Popen(["cat"], stdin=subprocess.PIPE)
server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    server.settimeout((90 if mode == "late" else 5) if queue else None)
    try:
        client = server.accept()[0]
    except TimeoutError:
        while queue:
            charge(queue.pop())
        continue
    with client:
        words = client.recv(4096).decode().split()
        if words and words[0] == "GET":
            client.sendall(b"HTTP/1.0 200 OK\r\n\r\n" + "\n".join(stored["charges"]).encode())
        elif words:
            _, signature, event = words[1].split("/")
            if mode == "silent" and event in stored["charges"]:
                continue
            client.sendall(f"HTTP/1.0 {decide(event, signature)} Done\r\n\r\n".encode())
