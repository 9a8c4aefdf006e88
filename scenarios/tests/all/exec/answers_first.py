"""An HTTP service that responds first, and then calls id_server.py until it replies. Usage: LISTEN PORT"""

import socket
import sys
import time

server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
address = ("127.0.0.1", int(sys.argv[2]))
link: socket.socket | None = socket.create_connection(address)
seen: set[str] = set()
while True:
    with server.accept()[0] as client:
        words = client.recv(4096).decode().split()
        if not words:
            continue
        client.sendall(b"HTTP/1.0 200 OK\r\n\r\n")
    event = words[1].strip("/")
    while event not in seen:
        try:
            link = link or socket.create_connection(address)
            link.sendall(f"{event}\n".encode())
            if not link.recv(64):
                raise ConnectionError
            seen.add(event)
            print("charged", event)
        except OSError:
            link = None
            time.sleep(0.01)
