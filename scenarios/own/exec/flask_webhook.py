"""A webhook receiver that records its charges in Redis. Its request file is webhook.toml.

Usage: env REDIS_URL=redis://127.0.0.1:PORT [GET_THEN_SET=1 | CLAIM_FIRST=1] gunicorn flask_webhook:app
"""

import os

import flask
import redis

app = flask.Flask(__name__)
client = redis.Redis.from_url(os.environ["REDIS_URL"])

CHARGE_ONCE = "if redis.call('SET', KEYS[1], 1, 'NX') then redis.call('RPUSH', KEYS[2], KEYS[1]) end"


def charge(event: str) -> None:
    if "GET_THEN_SET" in os.environ:
        # Another copy of the service can run between the check and the transaction.
        if not client.get(event):
            transaction = client.pipeline()
            transaction.set(event, 1)
            transaction.rpush("charges", event)
            transaction.execute()
    elif "CLAIM_FIRST" in os.environ:
        # After a failure between these two calls, the retry looks like a duplicate.
        if client.set(event, 1, nx=True):
            client.rpush("charges", event)
    else:
        client.eval(CHARGE_ONCE, 2, event, "charges")


@app.post("/webhook")
def receive() -> str:
    charge(flask.request.headers["Webhook-Id"])
    return "ok"
