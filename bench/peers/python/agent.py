# SPDX-License-Identifier: MIT
"""The agent for redis-py and Kazoo. ../agents.py describes the protocol.

    agent.py redis-py|kazoo
"""
import sys
import threading
import time


class RedisPy:
    """redis-py's Lock with a 30 s lease. It does not renew, and polls every 0.1 s."""

    def open(self, url):
        import redis
        self.client = redis.Redis.from_url(url)
        self.client.ping()
        return redis.__version__

    def owner(self, name):
        lock = self.client.lock(name, timeout=30)
        return lock.acquire, lock.release


class Kazoo:
    def open(self, url):
        import kazoo.version
        from kazoo.client import KazooClient
        self.client = KazooClient(url.removeprefix("zookeeper://"))
        self.client.start()
        return kazoo.version.__version__

    def owner(self, name):
        lock = self.client.Lock("/" + name)
        return lock.acquire, lock.release


lib = {"redis-py": RedisPy, "kazoo": Kazoo}[sys.argv[1]]()
held = []


def pairs(name, ms, *_):
    acquire, release = lib.owner(name)
    began = time.time_ns()
    count = 0
    while True:
        acquire()
        release()
        count += 1
        now = time.time_ns()
        if now >= began + ms * 1000000:
            return f"ok {count} {now - began}"


def hold(prefix, count, *_):
    began = time.time_ns()
    for i in range(count):
        owner = lib.owner(f"{prefix}/{i}")
        owner[0]()
        held.append(owner)
    return f"ok {count} {time.time_ns() - began}"


def release_all(*_):
    began = time.time_ns()
    for _, release in held:
        release()
    count = len(held)
    held.clear()
    return f"ok {count} {time.time_ns() - began}"


def turns(name, threads, count, hold_us, pause_us):
    done = []

    def contend():
        acquire, release = lib.owner(name)
        for _ in range(count):
            acquire()
            began = time.time_ns()
            if hold_us:
                time.sleep(hold_us / 1e6)
            ended = time.time_ns()
            release()
            done.append(f"{began}:{ended}")
            if pause_us:
                time.sleep(pause_us / 1e6)

    workers = [threading.Thread(target=contend) for _ in range(threads)]
    for player in workers:
        player.start()
    for player in workers:
        player.join()
    return " ".join(["ok", *done])


COMMANDS = {
    "open": lambda url, *_: f"ok {lib.open(url)}",
    "pairs": pairs,
    "reenter": lambda *_: "none",  # neither lock is re-entrant
    "hold": hold,
    "free": release_all,
    "turns": turns,
}

for line in sys.stdin:
    command, name, *numbers = line.split()
    numbers = [int(number) for number in numbers] + [0] * (4 - len(numbers))
    try:
        print(COMMANDS[command](name, *numbers), flush=True)
    except Exception as error:  # the driver shows it in the table
        print("failed", type(error).__name__, str(error).replace("\n", " "), flush=True)
        sys.exit(1)
