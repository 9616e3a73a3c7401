# SPDX-License-Identifier: MIT
"""A Kazoo client that competes with Holdfast. It speaks the same line protocol as Peer.java."""
import logging
import os
import sys
import threading

from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError
from kazoo.recipe.lock import Lock, ReadLock, Semaphore, WriteLock

logging.disable(logging.CRITICAL)


class CuratorLock(Lock):
    """Kazoo's lock with the node name that Curator recognizes."""

    _NODE_NAME = "-lock-"
    _EXCLUDE_NAMES = ["-lock-"]


LIMIT = 3


def critical_section(folder, name, limit):
    mine = os.path.join(folder, "in", ("w-" if limit == 1 else "r-") + name)
    open(mine, "x").close()
    others = os.listdir(os.path.join(folder, "in"))
    if len(others) > limit:
        raise RuntimeError("too many holders: " + " ".join(others))
    if limit == 1:
        count(folder)
    os.unlink(mine)


def count(folder):
    counter = os.path.join(folder, "counter")
    with open(counter) as f:
        value = int(f.read())
    with open(counter, "w") as f:
        f.write("%d\n" % (value + 1))


def run_rounds(client, kind, path, rounds, folder, name, broken):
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
                continue  # the server may remove the empty container before the create
            critical_section(folder, name, LIMIT if kind == "semaphore" else 1)
            lock.release()
            done += 1
    except Exception as e:  # reported to the test
        broken.append(repr(e))


def compete(client, kind, path, rounds, threads, folder):
    broken = []
    all_threads = [
        threading.Thread(
            target=run_rounds,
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
    client.start(timeout=60)
    print("ready", flush=True)
    for line in sys.stdin:
        words = line.split()
        if words[0] == "read":  # Kazoo 2.8's readers deadlock with later writers, so they do not compete
            held = ReadLock(client, words[1], "python")
            answer = "done" if held.acquire(timeout=20) else "broken: no read lock"
        elif words[0] == "permit":
            answer = take_permit(client, words[1], int(words[2]))
        elif words[0] in ("unread", "unpermit"):
            held.release()
            answer = "done"
        else:
            answer = compete(client, *words)
        print(answer, flush=True)


main()
