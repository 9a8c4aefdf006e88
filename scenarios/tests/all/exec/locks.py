"""An HTTP service that charges each event under a lock in Redis. Usage: locks.py LISTEN PORT LOCK_S WORK_S [DEFENCE]

Its commit trusts the lock. The defences are:
renews     Another thread renews the lock twice a second.
times-out  A call fails after a second.
"""

import socket
import sys
import threading
import time

listen, port, lock_s, work_s = map(int, sys.argv[1:5])
timeout_s = 1 if "times-out" in sys.argv else None


def is_nil(command: str) -> bool:
    with socket.create_connection(("127.0.0.1", port), timeout=timeout_s) as server:
        server.sendall(f"{command}\r\n".encode())
        return server.recv(4096).startswith(b"$-1")


def renew(event: str, is_done: threading.Event) -> None:
    while not is_done.wait(0.5):
        is_nil(f"EXPIRE lock:{event} {lock_s}")


def handle(event: str) -> int:
    is_done = threading.Event()
    try:
        if is_nil(f"SET lock:{event} 1 NX EX {lock_s}"):
            return 409
        if "renews" in sys.argv:
            threading.Thread(target=renew, args=[event, is_done]).start()
        if is_nil(f"LPOS charges {event}"):
            time.sleep(work_s)
            is_nil(f"RPUSH charges {event}")
        is_nil(f"DEL lock:{event}")
        return 200
    except TimeoutError:
        return 503
    finally:
        is_done.set()


def serve(client: socket.socket) -> None:
    with client:
        if words := client.recv(4096).decode().split():
            client.sendall(f"HTTP/1.0 {handle(words[1][1:])} Done\r\n\r\n".encode())


listener = socket.create_server(("127.0.0.1", listen))
while True:
    threading.Thread(target=serve, args=[listener.accept()[0]]).start()
