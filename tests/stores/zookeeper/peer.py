# SPDX-License-Identifier: MIT
"""Kazoo on the names that Holdfast uses; the same lines and answers as Peer.java."""
import logging
import os
import sys
import threading

from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError
from kazoo.recipe.lock import Lock, ReadLock, Semaphore, WriteLock

logging.disable(logging.CRITICAL)


class CuratorLock(Lock):
    """Kazoo's lock by the name that Curator honours."""

    _NODE_NAME = "-lock-"
    _EXCLUDE_NAMES = ["-lock-"]


LIMIT = 3


def inside(folder, name, limit):
    mine = os.path.join(folder, "in", ("w-" if limit == 1 else "r-") + name)
    open(mine, "x").close()
    others = os.listdir(os.path.join(folder, "in"))
    if len(others) > limit:
        raise RuntimeError("beside others: " + " ".join(others))
    if limit == 1:
        count(folder)
    os.unlink(mine)


def count(folder):
    counter = os.path.join(folder, "counter")
    with open(counter) as f:
        value = int(f.read())
    with open(counter, "w") as f:
        f.write("%d\n" % (value + 1))


def play_one(client, kind, path, rounds, folder, name, broken):
    try:
        done = 0
        while done < rounds:
            if kind == "writer":
                lock = WriteLock(client, path, name)
            elif kind == "curator":
                lock = CuratorLock(client, path, name)
            elif kind == "semaphore":
                lock = Semaphore(client, path, name, max_leases=LIMIT)
            else:
                lock = Lock(client, path, name)
            try:
                lock.acquire()
            except NoNodeError:
                if kind != "curator":
                    raise
                continue  # the folder is a container there, and may go before the node is made
            inside(folder, name, LIMIT if kind == "semaphore" else 1)
            lock.release()
            done += 1
    except Exception as e:  # told to the test
        broken.append(repr(e))


def play(client, kind, path, rounds, threads, folder):
    broken = []
    all_threads = [
        threading.Thread(
            target=play_one,
            args=(client, kind, path, int(rounds), folder, "python-%d" % t, broken),
        )
        for t in range(int(threads))
    ]
    for thread in all_threads:
        thread.start()
    for thread in all_threads:
        thread.join()
    return "broken: " + broken[0] if broken else "done"


held = None


def take_permit(client, path, limit):
    global held
    semaphore = Semaphore(client, path, "python", max_leases=limit)
    try:
        if not semaphore.acquire(blocking=False):
            return "busy"
    except ValueError as e:
        return "refused: %s" % e
    held = semaphore
    return "done"


def main():
    global held
    client = KazooClient(hosts="127.0.0.1:" + sys.argv[1], timeout=20)
    client.start()
    print("ready", flush=True)
    for line in sys.stdin:
        words = line.split()
        if words[0] == "read":  # Kazoo 2.8's readers wait for later writers too: they only hold here
            held = ReadLock(client, words[1], "python")
            answer = "done" if held.acquire(timeout=20) else "broken: no read lock"
        elif words[0] == "permit":
            answer = take_permit(client, words[1], int(words[2]))
        elif words[0] in ("unread", "unpermit"):
            held.release()
            answer = "done"
        else:
            answer = play(client, *words)
        print(answer, flush=True)


main()
