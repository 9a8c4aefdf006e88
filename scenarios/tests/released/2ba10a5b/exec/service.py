"""A service for `exec --http`. Usage: service.py PORT fsync|no-fsync.

It acts once on each combination of path, `Key` header and body, and prints the body when it does.
"""

import json
import os
import sys
from http.server import BaseHTTPRequestHandler
from socketserver import TCPServer

log = os.open("seen", os.O_RDWR | os.O_CREAT | os.O_APPEND)
os.fsync(os.open(".", os.O_RDONLY))
seen = set(os.read(log, 1 << 20).split(b"\n"))
os.fsync(log)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        if body:
            assert self.headers["Content-Type"] == "application/json"
            json.loads(body)
        key = f"{self.path} {self.headers['Key']} {body};".encode()
        status = 409
        if key not in seen:
            seen.add(key)
            os.write(log, b"\n" + key + b"\n")
            if sys.argv[2] == "fsync":
                os.fsync(log)
            print("acted on", body, flush=True)
            status = 201
        self.send_response_only(status)
        self.end_headers()


TCPServer.allow_reuse_address = True
TCPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
