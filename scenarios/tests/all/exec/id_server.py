"""A server for `groundhog exec` that remembers each id as a directory.

Usage: id_server.py PORT|SOCKET [MODE]

Each line from a client is an id, and the reply is `new` or `old`. The modes are:

greets         Sends a line to each new connection.
hangs          Never replies.
replies-early  Replies before the fsync, so a power failure can lose an id.
random         Writes random amounts of data at its start, so its runs repeat only if Groundhog seeds them.
"""

import os
import socket
import sys
import threading

address = sys.argv[1]
mode = sys.argv[2] if len(sys.argv) > 2 else ""
directory = os.open(".", os.O_RDONLY)


def random_bytes() -> bytes:
    """Two bytes from each of the C library's sources."""
    import ctypes  # Slow to load under strace, so only this mode does.

    libc = ctypes.CDLL(None)
    libc.fopen.restype = ctypes.c_void_p
    from_device = ctypes.create_string_buffer(2)
    libc.fread(from_device, 1, 2, ctypes.c_void_p(libc.fopen(b"/dev/urandom", b"r")))
    from_getentropy = ctypes.create_string_buffer(2)
    libc.getentropy(from_getentropy, 2)
    return os.urandom(2) + from_device.raw + from_getentropy.raw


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


if mode == "random":
    # The sizes of writes are part of the fingerprint. The file is unbuffered, so each item is one write.
    with open("noise", "wb", buffering=0) as noise:
        noise.writelines(bytes(1 + size) for size in random_bytes())
if address.isdigit():
    listener = socket.create_server(("127.0.0.1", int(address)))
else:
    listener = socket.create_server(address, family=socket.AF_UNIX)
while True:
    threading.Thread(target=serve, args=[listener.accept()[0]]).start()
