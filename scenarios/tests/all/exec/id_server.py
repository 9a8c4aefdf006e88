"""A server that remembers ids in files. Usage: id_server.py PORT|SOCKET [MODE].

Each line is an id, and the reply is `new` or `old`.
"""

import os
import socket
import sys
import threading

address = sys.argv[1]
mode = sys.argv[2] if len(sys.argv) > 2 else ""
directory = os.open(".", os.O_RDONLY)


def serve(connection: socket.socket) -> None:
    with connection, connection.makefile() as lines:
        if mode == "greets":
            connection.sendall(b"hello\n")
        for line in lines:
            if mode == "hangs":
                continue
            try:
                os.mkdir(line.strip())
                reply = b"new\n"
            except FileExistsError:
                reply = b"old\n"
            if mode != "replies-early":
                os.fsync(directory)
            connection.sendall(reply)
            if mode == "replies-early":
                os.fsync(directory)


if address.isdigit():
    listener = socket.create_server(("127.0.0.1", int(address)))
else:
    listener = socket.create_server(address, family=socket.AF_UNIX)
while True:
    threading.Thread(target=serve, args=[listener.accept()[0]]).start()
