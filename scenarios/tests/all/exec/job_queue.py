"""Every request queues an idempotent job under a random id. Usage: job_queue.py LISTEN REDIS_PORT

The worker removes a job from the queue before it runs it, so a fault can lose the job.
"""

import os
import socket
import sys
import threading
import time

CHARGE = "return redis.call('SADD', 'charges', redis.call('GET', KEYS[1]))"


def call(*words: str) -> str:
    with socket.socket() as redis:
        redis.connect(("127.0.0.1", int(sys.argv[2])))
        redis.sendall(" ".join(f'"{word}"' for word in words).encode() + b"\r\n")
        if reply := redis.recv(4096).split():
            return reply[-1].decode()
    raise ConnectionError


def work() -> None:
    while True:
        time.sleep(1)
        try:
            while (job := call("LPOP", "jobs")) != "$-1":
                call("EVAL", CHARGE, "1", job)
                call("GET", job)
        except OSError as error:
            print(error)


threading.Thread(target=work).start()
listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    with listener.accept()[0] as client:
        if request := client.recv(4096).decode().split():
            job_id = os.urandom(16).hex()
            try:
                call("SET", job_id, request[1].removeprefix("/"))
                call("RPUSH", "jobs", job_id)
                client.sendall(b"HTTP/1.0 200 OK\r\n\r\n")
            except OSError as error:
                print(error)
