"""An HTTP service that responds first, and then calls id_server.py until it replies. Usage: LISTEN PORT [waits]

With `waits`, it responds last, and has no timeout.
"""

import socket
import sys
import time


def respond(client: socket.socket) -> None:
    with client:
        client.sendall(b"HTTP/1.0 200 OK\r\n\r\n")


server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
address = ("127.0.0.1", int(sys.argv[2]))
link: socket.socket | None = socket.create_connection(address)
seen: set[str] = set()
while True:
    client = server.accept()[0]
    words = client.recv(4096).decode().split()
    if not words:
        continue
    if "waits" not in sys.argv:
        respond(client)
    event = words[1].split("/")[-1]
    while event not in seen:
        try:
            link = link or socket.create_connection(address)
            link.sendall(f"{event}\n".encode())
            reply = link.recv(64)
            if not reply:
                raise ConnectionError
            seen.add(event)
            if reply.startswith(b"new"):
                print("charged", event)
        except OSError:
            link = None
            time.sleep(0.01)
    if "waits" in sys.argv:
        respond(client)
