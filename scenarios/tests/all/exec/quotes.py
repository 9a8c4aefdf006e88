"""An HTTP service that refuses every request, and quotes it with two secrets. Usage: quotes.py PORT"""

import socket
import sys

listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    with listener.accept()[0] as client:
        if request := client.recv(4096):
            print(request, "signed with planted-key", "unknown-in-output", file=sys.stderr)
            client.sendall(b"HTTP/1.0 401 No\r\n\r\nunknown-in-body planted-key")
