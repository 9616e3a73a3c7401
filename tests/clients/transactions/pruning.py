# SPDX-License-Identifier: MIT
"""On MySQL, a client prunes as often as its calls add rows and bytes."""
import functools
import time
import uuid

from proxy import PATIENCE
from trial import Wrong

HIDE_THE_END = ("dbapi", "mikroorm")  # after their own transactions, the client has neither a connection nor a pool


def new_names(count):
    return [uuid.uuid4().hex[:12] for _ in range(count)]


def many_stamps():
    return [f"name={name}" for name in new_names(60)]


def many_locks():
    return [f"lock={','.join(new_names(64))}"]


def many_locks_in_a_transaction():
    return [f"name={uuid.uuid4().hex}", *many_locks()]


def many_locks_with_a_spare():
    return ["spare", *many_locks()]


def large_result():
    return [f"key={uuid.uuid4().hex}", "result=" + "x" * 60_000]


def add_old_row(trial):
    """The tables are emptied, so that one sweep sees all rows."""
    trial.database("DELETE FROM holdfast_guards", "DELETE FROM holdfast_done",
                   "INSERT INTO holdfast_done VALUES ('old', '', '-', 0, '2001-01-01')")


def has_old_row(trial):
    return trial.database("SELECT 1 FROM holdfast_done WHERE name = 'old'")


def await_pruning(trial):
    """Some clients prune in the background."""
    deadline = time.monotonic() + PATIENCE
    while has_old_row(trial):
        if time.monotonic() > deadline:
            raise Wrong("an old row is left")
        time.sleep(0.01)


def prunes(words, calls, trial):
    """A sweep is all but certain within so many calls. It would be rare if it followed one call in 64."""
    for _ in range(4):
        add_old_row(trial)
        for _ in range(calls):
            trial.bench.worker(0)(*words()).require_ok()
            if not has_old_row(trial):
                break
        await_pruning(trial)


def prunes_before_its_exit(trial):
    add_old_row(trial)
    worker = trial.bench.new_worker()
    worker(*many_locks_in_a_transaction()).require_ok()
    worker.kill()
    await_pruning(trial)


def cells_of(bench):
    if bench.database.dialect != "mysql":
        return
    yield "prunes-for-stamps", "transact", functools.partial(prunes, many_stamps, 6)
    yield "prunes-for-locks", "transact", functools.partial(prunes, many_locks_in_a_transaction, 1)
    yield "prunes-for-bytes", "transact", functools.partial(prunes, large_result, 60)
    yield "kill-after-the-first-call", "transact", prunes_before_its_exit
    if bench.library not in HIDE_THE_END:
        yield "prunes-for-joined-locks", "unguarded", functools.partial(prunes, many_locks_with_a_spare, 1)
