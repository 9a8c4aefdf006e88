"""A service for `exec --http` that checks signatures. Usage: service.py PORT fsync|no-fsync.

It appends the id of each new event to the file `effects`, and prints it.
"""

import base64
import hmac
import json
import os
import sys
from http.server import BaseHTTPRequestHandler
from socketserver import TCPServer

effects = os.open("effects", os.O_RDWR | os.O_CREAT | os.O_APPEND)
os.fsync(os.open(".", os.O_RDONLY))
seen = set(os.read(effects, 1 << 20).decode(errors="replace").split("\n"))
os.fsync(effects)


def signatures(text: bytes) -> list[str]:
    return [hmac.digest(b"test", text, "sha256").hex(), base64.b64encode(hmac.digest(b"test", text, "sha512")).decode()]


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.send_response_only(self.receive(self.rfile.read(int(self.headers["Content-Length"]))))
        self.end_headers()

    def receive(self, body: bytes) -> int:
        if self.headers["Signature"] not in signatures(f"{self.headers['Stamp']}.".encode() + body):
            return 401
        event = json.loads(body)["id"]
        if event in seen:
            return 200
        seen.add(event)
        os.write(effects, f"\n{event}\n".encode())
        if sys.argv[2] == "fsync":
            os.fsync(effects)
        print("acted on", event, flush=True)
        return 201


TCPServer.allow_reuse_address = True
TCPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
