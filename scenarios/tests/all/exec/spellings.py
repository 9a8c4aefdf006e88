"""An HTTP service that decodes signatures leniently. Usage: spellings.py PORT ENCODING KEPT

It remembers the `text` or the `bytes` of each signature. With `strict`, it accepts only the usual text.
"""

import base64
import hmac
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

port, encoding, kept = sys.argv[1:]
seen: set[object] = set()


def handle(text: str, body: bytes) -> int:
    expected = hmac.digest(b"test", body, "sha256")
    usual = expected.hex() if encoding == "hex" else base64.b64encode(expected).decode()
    decoded = bytes.fromhex(text) if encoding == "hex" else base64.urlsafe_b64decode(text + "==")
    if decoded != expected or (kept == "strict" and text != usual):
        return 401
    key = decoded if kept == "bytes" else text
    if key not in seen:
        seen.add(key)
        with Path("done").open("ab") as done:
            done.write(body + b"\n")
    return 200


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(handle(self.headers.get("Signature", ""), body))
        self.end_headers()


Path("done").touch()
HTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()
