# SPDX-License-Identifier: MIT
"""The protocol of all drivers, and its loop for the two in Python. A driver reads one command from each line.

    open STORE DATABASE     connects to these URLs; DATABASE may be "-"
    close
    run OPERATION NAME SIZE CALLERS MS SQL
                            each caller repeats the operation for MS, at least once. If NAME ends with "+", each call
                            appends a new number. Replies: ok CALLS SUM-OF-YIELDS NANOSECONDS
    hold OPERATION NAME     takes a mutex, and replies with the time at which it has got it
    release                 releases that mutex, and replies with the time at which it began to

A reply begins with "ok". After an error, the driver replies "failed TEXT" and exits. A call yields 1 if its work has
run, unless the list says otherwise. Several locks have the names NAME:0, NAME:1 and so on.

    mutex, fair, reader, writer, semaphore      take and release that lock
    async                   take and release a mutex through futures (only in Java)
    set, reenter            take SIZE locks at once, or take a mutex SIZE more times
    once, period            do work once, with a result of SIZE bytes, which is checked, or once a day
    lock-in, guard          commit SQL under SIZE transaction locks, or under SIZE locks of the store with their guard
    share-in                commit SQL under SIZE shared transaction locks
    key                     commit SQL under an idempotency key, with a result of SIZE bytes
    holders, list-locks, list-marks, list-jobs, top, metrics
                            yield the number of entries or held locks
    fill                    leave SIZE held locks, SIZE marks, and a tenth as many jobs in the store (only in C)
    peer-OPERATION          the same with the language's usual library, which has its default settings
    sql                     send the statements in SQL, which ";" separates; yields the sum of the selected numbers
"""

import itertools
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

serial = itertools.count()


class Call(NamedTuple):
    name: str
    size: int = 1
    sql: str = ""
    work: Callable[[], int] = lambda: 1


def run(operation: Callable[[Call], int], call: Call, callers: int, ms: int) -> str:
    def repeat(_: int) -> list[int]:
        yields: list[int] = []
        while not yields or time.monotonic_ns() < began + ms * 1_000_000:
            yields.append(operation(call._replace(name=f"{call.name}{next(serial)}") if is_new else call))
        return yields

    is_new, began = call.name.endswith("+"), time.monotonic_ns()
    with ThreadPoolExecutor(callers) as pool:  # a lone caller stays on the main thread, as in most programs
        yields = repeat(0) if callers == 1 else [each for own in pool.map(repeat, range(callers)) for each in own]
    return f"{len(yields)} {sum(yields)} {time.monotonic_ns() - began}"


def await_release() -> int:
    print("ok", time.monotonic_ns(), flush=True)
    sys.stdin.readline()
    return time.monotonic_ns()


def serve(connect: Callable[[str, str], Any]) -> None:
    """`connect` returns an object with a method for each operation, and with close()."""
    try:
        for line in sys.stdin:
            command, *words = line.strip().split(" ", 6)
            reply: object = ""
            if command == "open":
                operations = connect(*words)
            elif command == "close":
                operations.close()
            elif command == "hold":
                reply = getattr(operations, words[0].replace("-", "_"))(Call(words[1], work=await_release))
            else:
                call = Call(words[1], int(words[2]), words[5])
                reply = run(getattr(operations, words[0].replace("-", "_")), call, int(words[3]), int(words[4]))
            print("ok", reply, flush=True)
    except Exception as error:
        print("failed", repr(error), flush=True)
        raise
