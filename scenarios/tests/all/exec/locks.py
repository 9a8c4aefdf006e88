"""An HTTP service that charges each event under a lock in Redis. Usage: locks.py LISTEN PORT LOCK_S WORK_S

Its commit trusts the lock, and its calls time out after a second.
"""

import socket
import sys
import threading
import time

listen, port, lock_s, work_s = map(int, sys.argv[1:])


def is_nil(command: str) -> bool:
    with socket.create_connection(("127.0.0.1", port), timeout=1) as server:
        server.sendall(f"{command}\r\n".encode())
        return server.recv(4096).startswith(b"$-1")


def handle(event: str) -> int:
    if is_nil(f"SET lock:{event} 1 NX EX {lock_s}"):
        return 409
    if is_nil(f"LPOS charges {event}"):
        time.sleep(work_s)
        is_nil(f"RPUSH charges {event}")
    is_nil(f"DEL lock:{event}")
    return 200


def serve(client: socket.socket) -> None:
    with client:
        if words := client.recv(4096).decode().split():
            client.sendall(f"HTTP/1.0 {handle(words[1][1:])} Done\r\n\r\n".encode())


listener = socket.create_server(("127.0.0.1", listen))
while True:
    threading.Thread(target=serve, args=[listener.accept()[0]]).start()
