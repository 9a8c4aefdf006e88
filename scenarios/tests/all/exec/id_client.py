"""A replica for `groundhog exec` that accepts a packet if id_server.py replies that its id is new.

Usage: id_client.py PORT|SOCKET [MODE...]

greeted           Reads a greeting from the server after connecting.
per-call          Opens a connection for each call.
retries           Repeats a failed call until it gets a reply, instead of refusing the packet.
gives-up          With `retries`, accepts the packet after 40 failed calls.
times-out         Accepts a packet if the reply takes more than 30 s.
impatient         Refuses a packet if the reply takes more than 5 ms.
checks-health     Also calls the server from another thread, with a timeout, as a connection pool does.
backs-off         After a failed call, refuses for a second without calling.
never-reconnects  Keeps a broken connection, so all later packets are refused.
declares          Declares that its refusals are expected.
ignores-reply     Accepts a packet whatever the server replies.
own-keys          Adds its node's number to the packet's id, so that no other replica finds the record.
starts-server     Starts the server itself, and passes it the later modes. It must be the first mode.
"""

import json
import os
import socket
import subprocess
import sys
import threading
import time
from contextlib import suppress
from typing import TextIO

address = sys.argv[1]
modes = sys.argv[2:]
connection: TextIO | None = None
next_call_at = 0.0


def connect() -> TextIO:
    if address.isdigit():
        client = socket.create_connection(("127.0.0.1", int(address)))
    else:
        client = socket.socket(socket.AF_UNIX)
        client.connect(address)
    if "times-out" in modes:
        client.settimeout(30)
    if "impatient" in modes:
        client.settimeout(0.005)
    with client:
        lines = client.makefile("rw")
    if "greeted" in modes and not lines.readline():
        raise ConnectionError
    return lines


def ask(packet_id: str) -> str:
    """Returns the server's reply, or an empty string after an error."""
    global connection, next_call_at
    if time.monotonic() < next_call_at:
        return ""
    try:
        connection = connection or connect()
        connection.write(packet_id + "\n")
        connection.flush()
        reply = connection.readline().strip()
    except TimeoutError:
        connection = None
        return "" if "impatient" in modes else "new"
    except OSError:
        reply = ""
    if not reply and "backs-off" in modes:
        next_call_at = time.monotonic() + 1
    must_reconnect = not reply and "never-reconnects" not in modes
    if "per-call" in modes or must_reconnect:
        connection = None
    return reply


def is_new(packet_id: str) -> bool:
    failures = 0
    while not (reply := ask(packet_id)) and "retries" in modes:
        failures += 1
        if failures == 40 and "gives-up" in modes:
            return True
        time.sleep(0.05)
    return reply == "new" or (reply == "old" and "ignores-reply" in modes)


def check_health() -> None:
    while True:
        time.sleep(10)
        with suppress(OSError), socket.create_connection(("127.0.0.1", int(address)), timeout=5) as client:
            client.sendall(b"health\n")
            client.recv(1)


if "checks-health" in modes:
    threading.Thread(target=check_health, daemon=True).start()

if "starts-server" in modes:
    script = os.path.join(os.path.dirname(__file__), "id_server.py")
    subprocess.Popen([sys.executable, "-S", script, address, *modes[1:]])
    # Wait until the server answers.
    while not ask("probe"):
        time.sleep(0.01)

key_suffix = ""
for request in map(json.loads, sys.stdin):
    if request["do"] == "open":
        if "own-keys" in modes:
            key_suffix = f"-{request['node']}"
        expected = ["unspecified"] if "declares" in modes else []
        print(json.dumps({"ready": True, "expected_refusals": expected}), flush=True)
    else:
        verdict = "accept" if is_new(request["id"] + key_suffix) else "refuse"
        print(json.dumps({"verdict": verdict}), flush=True)
