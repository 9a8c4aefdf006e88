"""A durable receiver for each recipe of the manual. Usage: receiver.py PORT RECIPE [BUG]

forgets       keeps an id for ten minutes
header-id     recognises a duplicate by a header that is not signed
slow          answers after five seconds
optional      accepts a request without a signature
any-caller    stores an idempotency key without its caller
latest-only   compares an event only with the latest one about its object
joins-lines   joins repeated header lines, and so gets a new key
never-spent   does not check whether a link has been used
takes-25s     answers after 25 seconds, which is no bug
hangs-once    never answers the first attempt, which is no bug
"""

import base64
import hmac
import json
import os
import socket
import sys
import threading
import time
from typing import NamedTuple

PORT, RECIPE, BUG = [*sys.argv[1:], ""][:3]
FORGET_AFTER_S = 600
MAX_AGE_S = 300


class Request(NamedTuple):
    path: str
    headers: dict[str, str]
    body: str


class Effect(NamedTuple):
    event: str
    # What a duplicate has in common with its original. It is stored in hex, so that it names no event.
    key: str
    time: float


def mac(key: str, text: str) -> bytes:
    return hmac.digest(key.encode(), text.encode(), "sha256")


def is_authentic(request: Request) -> bool:
    def header(name: str) -> str:
        return request.headers.get(name, "")

    match RECIPE:
        case "stripe":
            stamp = header("stripe-signature").split(",")[0].removeprefix("t=")
            return header("stripe-signature") == f"t={stamp},v1={mac('whsec_test', f'{stamp}.{request.body}').hex()}"
        case "github":
            return header("x-hub-signature-256") == "sha256=" + mac("test", request.body).hex()
        case "slack":
            text = f"v0:{header('x-slack-request-timestamp')}:{request.body}"
            return header("x-slack-signature") == "v0=" + mac("test", text).hex()
        case "shopify":
            return header("x-shopify-hmac-sha256") == base64.b64encode(mac("test", request.body)).decode()
        case "standard":
            if BUG == "optional" and not header("webhook-signature"):
                return True
            text = f"{header('webhook-id')}.{header('webhook-timestamp')}.{request.body}"
            return header("webhook-signature") == "v1," + base64.b64encode(mac("test" * 6, text)).decode()
    return True


def event_and_key(request: Request) -> tuple[str, str]:
    headers = request.headers
    match RECIPE:
        case "idempotency":
            caller = "" if BUG == "any-caller" else headers["user"]
            return headers["order"], caller + headers["idempotency-key"]
        case "object":
            return headers["track"], f"{headers['txn']} {headers['status']}"
        case "link":
            return request.path.split("=")[1], request.path
    body = json.loads(request.body)
    event = body.get("id") or body.get("after") or body.get("event_id") or body.get("name") or body["data"]["id"]
    if BUG == "header-id":
        return event, headers.get("x-github-delivery") or headers["x-shopify-webhook-id"]
    return event, event


def remembered(request: Request) -> list[Effect]:
    match BUG:
        case "forgets":
            return [effect for effect in effects if time.time() - effect.time < FORGET_AFTER_S]
        case "latest-only":
            prefix = f"{request.headers['txn']} ".encode().hex()
            return [effect for effect in effects if effect.key.startswith(prefix)][-1:]
        case "never-spent":
            return []
    return effects


def status_for(request: Request) -> int:
    if not is_authentic(request):
        return 401
    if RECIPE == "stripe" and time.time() - int(request.headers["stripe-signature"].split(",")[0][2:]) > MAX_AGE_S:
        return 400
    if BUG == "takes-25s":
        time.sleep(25)
    if BUG == "slow":
        time.sleep(5)
    if BUG == "hangs-once" and request.headers["x-slack-retry-num"] == "0":
        threading.Event().wait()
    event, key = event_and_key(request)
    effect = Effect(event, key.encode().hex(), time.time())
    with lock:
        if all(earlier.key != effect.key for earlier in remembered(request)):
            os.write(log, f"\n{effect.event} {effect.key} {effect.time} .\n".encode())
            effects.append(effect)
    return 200


def serve(connection: socket.socket) -> None:
    with connection:
        head, _, body = connection.recv(65536).decode().partition("\r\n\r\n")
        if head:
            first, *lines = head.split("\r\n")
            headers = {name.lower(): value.strip() for name, _, value in (line.partition(":") for line in lines)}
            if BUG == "joins-lines":
                headers["idempotency-key"] = ", ".join(line for line in lines if line.startswith("Idempotency-Key"))
            status = status_for(Request(first.split()[1], headers, body))
            connection.sendall(f"HTTP/1.0 {status} X\r\n\r\n".encode())


lock = threading.Lock()
log = os.open("charges", os.O_RDWR | os.O_CREAT | os.O_APPEND | os.O_SYNC)
os.fsync(log)
os.fsync(os.open(".", os.O_RDONLY))
with open("charges") as stored:
    rows = [line.split() for line in stored if line.endswith(" .\n")]
effects = [Effect(row[0], row[1], float(row[2])) for row in rows if len(row) == 4]
listener = socket.create_server(("127.0.0.1", int(PORT)))
while True:
    threading.Thread(target=serve, args=[listener.accept()[0]]).start()
