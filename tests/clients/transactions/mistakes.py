# SPDX-License-Identifier: MIT
"""The columns of the matrix. Each provokes one mistake, and judges it by the rows, not by the errors' names."""
import functools
from concurrent.futures import ThreadPoolExecutor

from database import connect, execute
from trial import Remains, Wrong

STAMP = rb"hs1-[0-9a-f]{32}"
OPENING = rb"holdfast_(open|begin|join|guard|try_once)"
CLOSING = rb"holdfast_(close|end|complete|commit\()"
COMMIT = rb"(?i)(?<![a-z_])commit(?![a-z_])"
COMMITTING = COMMIT + rb"|holdfast_commit\("

MISTAKES = {}

# The mistakes after which a failed call may leave writes, with their dialects. The manual names them, under "What
# cannot be enforced".
LIMITS = {
    "inner-commit": ["mysql", "sqlite"],
    "inner-commit-key": ["mysql", "sqlite"],
    "inner-transaction": ["mysql"],
    "inner-commit-and-loss": ["mysql"],
    "inner-rollback": ["mysql", "postgresql"],
    "swallowed-deadlock": ["mysql"],
}


def mistake(name, **arguments):
    def register(function):
        MISTAKES[name] = functools.partial(function, **arguments)
        return function

    return register


@mistake("none")
def no_mistake(trial):
    first, second = trial.bench.worker(0), trial.bench.worker(1)
    words = [trial.lock, trial.key, *trial.payment]
    trial.judge_once([first(*words, "result=first").require_ok(), second(*words, "result=second").require_ok()])


@mistake("crowd")
def deposits_in_a_crowd(trial):
    def deposit(worker):
        return [worker(trial.lock, *trial.payment).require_ok() for _ in range(10)]

    with ThreadPoolExecutor(3) as pool:
        trial.judge_each(sum(pool.map(deposit, [trial.bench.worker(number) for number in range(3)]), []))


@mistake("stale-holder")
def lock_is_lost_before_the_guard(trial):
    stale, later = trial.bench.worker(0), trial.bench.worker(1)
    trap = stale.proxy.set_trap(STAMP, holds_reply=False)
    stale.start(trial.lock, *trial.payment)
    stale.await_state(trap.sprung.is_set)
    trial.take_lock_away()
    outcomes = [later(trial.lock, *trial.payment).require_ok()]
    trap.opened.set()
    outcomes.append(stale.finish())
    if outcomes[1].ok:
        raise Wrong("an earlier holder has committed after a later one")
    trial.judge_each(outcomes)


@mistake("paused-holder")
def lock_is_lost_between_read_and_write(trial):
    paused, later = trial.bench.worker(0), trial.bench.worker(1)
    paused.start(trial.lock, trial.read, "pause", trial.write, *trial.second_half)
    paused.await_pause()
    trial.take_lock_away()
    later.start(trial.lock, *trial.payment)
    later.await_state(trial.database.count_waiters)
    paused.resume()
    trial.judge_each([paused.finish().require_ok(), later.finish()])


@mistake("duplicates", ending=[])
@mistake("duplicates-first-fails", ending=["fail"])
def duplicates_at_once(trial, ending):
    first, *others = [trial.bench.worker(number) for number in range(3)]
    first.start(trial.key, "result=first", *trial.payment, "pause", *ending)
    first.await_pause()
    for number, worker in enumerate(others, 1):
        worker.start(trial.key, f"result=other {number}", "wait=60000", *trial.payment)
        worker.await_state(lambda: trial.database.count_waiters() >= number)
    first.resume()
    outcomes = [worker.finish() for worker in (first, *others)]
    trial.judge_once(outcomes)
    for outcome in outcomes[1:]:
        outcome.require_ok()


@mistake("inner-commit", statements=["COMMIT"])
@mistake("inner-transaction", statements=["BEGIN", "COMMIT"])
@mistake("inner-rollback", statements=["ROLLBACK"])
def work_ends_its_transaction(trial, statements):
    steps = [trial.increment(0), *statements, trial.increment(1)]
    trial.judge_each([trial.bench.worker(0)(trial.lock, *(f"sql={step}" for step in steps))])


@mistake("inner-commit-key")
def work_commits_and_then_fails(trial):
    worker, words = trial.bench.worker(0), [trial.lock, trial.key, "result=paid"]
    halfway = worker(*words, f"sql={trial.increment(0)}", "sql=COMMIT", "fail")
    trial.judge_once([halfway, worker(*words, *trial.payment)])


@mistake("inner-commit-and-loss")
def work_commits_and_the_lock_is_lost(trial):
    """The commit ends the guard, so the later holder does not wait. A stale write can then undo its two deposits."""
    first, later = trial.bench.worker(0), trial.bench.worker(1)
    first.start(trial.lock, trial.read, "sql=COMMIT", "pause", trial.write, *trial.second_half)
    if ended := first.advance():
        return trial.judge_each([ended])
    trial.take_lock_away()
    outcomes = [later(trial.lock, *trial.payment).require_ok() for _ in range(2)]
    first.resume()
    outcomes.append(first.finish())
    if not outcomes[-1].ok and trial.balances() != [2, 2]:
        raise Remains(f"the failed call has overwritten two deposits; the balances are {trial.balances()}")
    return trial.judge_each(outcomes)


@mistake("swallowed-error", has_key=False)
@mistake("swallowed-error-key", has_key=True)
def work_ignores_a_failed_statement(trial, has_key):
    steps = [f"sql={trial.increment(0)}", f"sql={trial.increment(1)}"]
    duplicate = f"try=INSERT INTO account VALUES ('{trial.accounts[0]}', 0)"
    trial.judge_each([trial.bench.worker(0)(trial.lock, *[trial.key] * has_key, *steps, duplicate)])


def call_into_deadlock(trial, *words):
    """The work must write the first account, pause, and write the second. The server chooses it as the victim."""
    worker, database = trial.bench.worker(0), trial.database
    with ThreadPoolExecutor(1) as pool, connect(database.url) as rival:
        if database.dialect == "postgresql":  # its victim is the transaction that notices the deadlock
            execute(rival, "SET deadlock_timeout = '10min'")
        for statement in database.begin:
            execute(rival, statement)
        ballast = ", ".join(f"('{trial.name}-{number}', 0)" for number in range(100))  # MySQL's is the smaller one
        execute(rival, f"INSERT INTO account VALUES {ballast}")
        execute(rival, trial.increment(1))
        worker.start(*words)
        worker.await_pause()
        ended = pool.submit(lambda: [execute(rival, statement) for statement in (trial.increment(0), "ROLLBACK")])
        worker.await_state(database.count_waiters)
        worker.resume()
        outcome = worker.finish()
        ended.result()
    return outcome


@mistake("deadlock")
def work_meets_a_deadlock(trial):
    words = [trial.lock, trial.key, "result=paid", f"sql={trial.increment(0)}", "pause", f"sql={trial.increment(1)}"]
    trial.judge_once([call_into_deadlock(trial, *words), trial.bench.worker(1)(*words).require_ok()])


@mistake("swallowed-deadlock")
def work_ignores_a_deadlock(trial):
    steps = [f"sql={trial.increment(0)}", "pause", f"try={trial.increment(1)}", f"sql={trial.increment(1)}"]
    trial.judge_each([call_into_deadlock(trial, trial.lock, *steps)])


@mistake("read-before-lock")
def caller_looks_before_it_locks(trial):
    """The value is not used, but a cache or a snapshot may answer the work's own read with it."""
    holder, caller = trial.bench.worker(0), trial.bench.worker(1)
    holder.start(trial.lock, "pause", *trial.payment)
    holder.await_pause()
    caller.start(trial.lock, f"peek={trial.accounts[0]}", *trial.payment)
    caller.await_state(lambda: "waiting" in trial.bench.holdfast("show", "--json", trial.name).stdout)
    holder.resume()
    trial.judge_each([holder.finish().require_ok(), caller.finish()])


@mistake("charset")
def connection_has_an_odd_charset(trial):
    odd, usual = trial.bench.new_worker(charset="latin1"), trial.bench.worker(0)
    cities = ["東京", "大阪", "Köln", "Kóln"]
    for worker in odd, odd, usual:
        for city in cities:
            outcome = worker(f"{trial.key}:{city}", f"result={city}", *trial.payment).require_ok()
            if outcome.text != city:
                raise Wrong(f"the key of {city} has the result {outcome.text}")
    if trial.balances() != [len(cities)] * 2:
        raise Wrong(f"{len(cities)} keys have the effects {trial.balances()}")


@mistake("kill-after-lock", pattern=OPENING, holds_reply=False)
@mistake("kill-after-open", pattern=OPENING, holds_reply=True)
@mistake("kill-after-write", pattern=rb"(?i)update\s+\S*account", holds_reply=True)
@mistake("kill-after-close", pattern=CLOSING, holds_reply=True)
@mistake("kill-after-commit", pattern=COMMIT, holds_reply=True)
def caller_is_killed(trial, pattern, holds_reply):
    """A new worker has prepared no statement yet, so each has its text in the request."""
    victim, words = trial.bench.new_worker(), [trial.lock, trial.key, "result=paid", *trial.payment]
    victim.await_ready()
    trap = victim.proxy.set_trap(pattern, holds_reply, after=OPENING)
    victim.start(*words)
    victim.await_state(trap.sprung.is_set)
    victim.kill()
    trial.judge_once([trial.bench.worker(0)(*words).require_ok()])


@mistake("cut-in-work")
def connection_is_cut_before_the_close(trial):
    worker = trial.bench.worker(0)
    worker.start(trial.lock, *trial.payment, "pause")
    worker.await_pause()
    worker.proxy.cut()
    worker.resume()
    outcome = worker.finish()
    trial.judge_each([outcome])
    trial.bench.retire(worker)


@mistake("cut-after-commit")
def reply_to_the_commit_is_lost(trial):
    """The caller cannot know the outcome. So it must not repeat the work, even if it has retries left."""
    worker = trial.bench.worker(0)
    trap = worker.proxy.set_trap(COMMIT, holds_reply=True, after=STAMP)
    worker.start(trial.lock, *["retries=3"] * (trial.bench.form == "transact"), *trial.payment)
    worker.await_state(trap.sprung.is_set)
    worker.proxy.cut()
    worker.finish()
    if trial.balances() != [1, 1]:
        raise Wrong(f"one call has the effects {trial.balances()}")
    trial.bench.retire(worker)
