"""An HTTP service whose duplicates wait for a lock in Redis. Usage: waits.py LISTEN PORT MODE

Once the lock is gone, a duplicate takes it. With `trusts`, it charges at once, and with `checks` it first looks again.
"""

import socket
import sys
import time

server = socket.create_connection(("127.0.0.1", int(sys.argv[2])))


def is_nil(command: str) -> bool:
    server.sendall(f"{command}\r\n".encode())
    return server.recv(4096).startswith(b"$-1")


def handle(event: str) -> int:
    has_waited = False
    while is_nil(f"SET lock:{event} 1 NX"):
        has_waited = True
        time.sleep(0.1)
        if not is_nil(f"LPOS charges {event}"):
            return 200
    if (has_waited and sys.argv[3] == "trusts") or is_nil(f"LPOS charges {event}"):
        is_nil(f"RPUSH charges {event}")
    is_nil(f"DEL lock:{event}")
    return 200


listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    with listener.accept()[0] as client:
        if words := client.recv(4096).decode().split():
            client.sendall(f"HTTP/1.0 {handle(words[1][1:])} Done\r\n\r\n".encode())
