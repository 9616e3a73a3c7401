# SPDX-License-Identifier: MIT
"""Cells for a transaction lock. Each asks whether the rows are right, and whether the work gets done.

In the form `unguarded`, the lock is inside the library's own transaction. In `transact`, it is in the work of a key.
"""
import contextlib
import signal
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pymysql

from database import connect, execute
from escapes import require_refusal
from progress import BOUND_S, SILENCE_S, WAIT, with_take_over
from trial import Trial, Wrong
from worker import Refused, Stuck

CROWD, ROUNDS = 3, 10
TAKE_OVER_WAIT = f"wait={1000 * (SILENCE_S + 2)}"  # some clients look at the holder only after their wait


def lock(*names):
    return f"lock={','.join(names)}"


def locking(trial, *names, wait=WAIT):
    """The first words of a call, with a new key if its form needs one."""
    key = [f"key={uuid.uuid4().hex}"] * (trial.bench.form == "transact")
    return [*key, wait, lock(*names or [trial.name])]


def require_done(outcome):
    if outcome.code == "HF_BUSY":
        raise Stuck(outcome.text)
    return outcome.require_ok()


def require_error(outcome, code, words):
    if outcome.code != code or words.lower() not in outcome.text.lower():
        raise Refused(f"expected {code} with {words!r}, but got {outcome.code} {outcome.text}")


def lock_in_sql(database, name, wait_ms):
    return f"{'CALL' if database.dialect == 'mysql' else 'SELECT'} holdfast_lock('{name}', {wait_ms})"


@contextlib.contextmanager
def held_in_sql(database, name):
    """The judge locks the plain name, and then stays silent."""
    with contextlib.closing(connect(database.url)) as connection:
        execute(connection, "BEGIN")
        execute(connection, lock_in_sql(database, name, 60000))
        yield


def pause_in_payment(trial, worker, *words, command=None):
    """The worker has read, but locks no account yet. So only its name can keep others out."""
    worker.start(*words, trial.read, "pause", trial.write, *trial.second_half, command=command)
    worker.await_pause()


def wait_to_pay(trial, worker, *words, command=None):
    worker.start(*words, *trial.payment, command=command)
    if trial.database.dialect != "sqlite":  # which does not show its waiters
        worker.await_state(trial.database.count_waiters)


def finish_all(*workers):
    return [require_done(worker.finish()) for worker in workers]


def waiter_follows(trial):
    first, second = trial.bench.worker(0), trial.bench.worker(1)
    pause_in_payment(trial, first, *locking(trial), lock(trial.name, f"{trial.name}-other", trial.name))
    wait_to_pay(trial, second, *locking(trial))
    first.resume()
    trial.judge_each(finish_all(first, second))
    trial.require_nothing_held()


def busy_name(trial):
    worker, name = trial.bench.worker(0), f"{trial.name}:Größe"
    with held_in_sql(trial.database, name):
        outcome = worker(*locking(trial, "free", name, wait="wait=0"), *trial.payment)
    require_error(outcome, "HF_BUSY", trial.name)
    trial.judge_each([outcome, require_done(worker(*locking(trial, name), *trial.payment))])
    trial.require_nothing_held()


def early_read(trial):
    """Neither a snapshot nor an ORM's cache may hide the last holder's payment."""
    reader = trial.bench.worker(0)
    reader.start(trial.read, "pause", *locking(trial), *trial.payment)
    reader.await_pause()
    paid = require_done(trial.bench.worker(1)(*locking(trial), *trial.payment))
    reader.resume()
    trial.judge_each([paid, outcome := reader.finish()])
    if trial.database.dialect == "mysql" and not outcome.ok:
        require_error(outcome, "HF_RETRY", "snapshot")
    else:
        require_done(outcome)


def readers_and_writers(trial):
    """Readers meet, a writer waits for them and they for it, and a name in both lists is exclusive."""
    first, second, shared = trial.bench.worker(0), trial.bench.worker(1), f"~{trial.name}"
    require_done(first(*locking(trial, shared)))  # on MySQL, a name's first reader is alone
    pause_in_payment(trial, first, *locking(trial, f"{trial.name}-quota", shared))
    require_done(second(*locking(trial, shared, wait="wait=0")))
    require_error(second(*locking(trial, f"~{trial.name}-quota", wait="wait=0")), "HF_BUSY", trial.name)
    wait_to_pay(trial, second, *locking(trial))
    first.resume()
    outcomes = finish_all(first, second)
    pause_in_payment(trial, first, *locking(trial, shared, trial.name))
    wait_to_pay(trial, second, *locking(trial, shared))
    first.resume()
    trial.judge_each(outcomes + finish_all(first, second))
    trial.require_nothing_held()


def missed_reader(trial):
    """Neither a snapshot nor an ORM's cache may hide a reader's payment from a writer."""
    writer, reader, shared = trial.bench.worker(0), trial.bench.worker(1), f"~{trial.name}"
    require_done(reader(*locking(trial, shared)))
    writer.start(trial.read, "pause", *locking(trial), *trial.payment)
    writer.await_pause()
    paid = require_done(reader(*locking(trial, shared), *trial.payment))
    writer.resume()
    trial.judge_each([paid, outcome := writer.finish()])
    if trial.database.dialect == "mysql" and not outcome.ok:
        require_error(outcome, "HF_RETRY", "snapshot")
    else:
        require_done(outcome)


def old_and_new_name(trial):
    """A nested lock repeats one name. Its other name must keep rivals out, and refresh what was read before."""
    worker, old = trial.bench.worker(0), f"{trial.name}-old"
    worker.start(*locking(trial, old), trial.read, "pause", lock(old, trial.name), "pause", *trial.payment)
    worker.await_pause()
    has_rival = trial.database.dialect == "postgresql"  # MySQL would refuse the snapshot that has missed it
    if has_rival:
        trial.database("BEGIN", lock_in_sql(trial.database, trial.name, 0), *map(trial.increment, range(2)), "COMMIT")
    worker.resume()
    worker.await_pause()
    try:
        trial.database("BEGIN", lock_in_sql(trial.database, trial.name, 0), "ROLLBACK")
    except (psycopg.errors.LockNotAvailable, pymysql.OperationalError):
        worker.resume()
    else:
        raise Wrong("the new name is not locked")
    require_done(worker.finish())
    if (balances := trial.balances()) != [1 + has_rival] * 2:
        raise Wrong(f"the balances are {balances}, so a payment is lost")


def pay_slowly(trial, worker, *words, command=None):
    """The pause would let the others read the same balance."""
    worker.start(*words, trial.read, "pause", trial.write, *trial.second_half, command=command)
    while not (outcome := worker.advance()):
        time.sleep(0.01)
        worker.resume()
    return require_done(outcome)


def in_a_crowd(trial, call):
    """Returns the outcomes of call(worker, number), which each worker makes for each round."""
    workers = [trial.bench.worker(number) for number in range(CROWD)]
    for worker in workers:
        worker.await_ready()
    with ThreadPoolExecutor(CROWD) as pool:
        return list(pool.map(lambda worker: [call(worker, number) for number in range(ROUNDS)], workers))


def crowd(trial):
    """The order of the names changes, which must not matter within one call."""
    def pay(worker, number):
        return pay_slowly(trial, worker, *locking(trial, *sorted(trial.accounts, reverse=number % 2)))

    trial.judge_each(sum(in_a_crowd(trial, pay), []))


def repeated_keys(trial):
    """All settle the same orders, but one of them begins with the last."""
    def pay(worker, number):
        order = ROUNDS - 1 - number if worker is trial.bench.worker(0) else number
        words = [f"{trial.key}:{order}", f"result={uuid.uuid4().hex}", WAIT, lock(trial.name)]
        return order, pay_slowly(trial, worker, *words).text

    receipts = set(sum(in_a_crowd(trial, pay), []))
    if len(receipts) != ROUNDS or trial.balances() != [ROUNDS] * 2:
        raise Wrong(f"{ROUNDS} orders have {len(receipts)} receipts and the balances {trial.balances()}")


def crossed_names(trial):
    """The database rolls one of them back. A call that has begun its transaction can start over."""
    workers, retries = [trial.bench.worker(0), trial.bench.worker(1)], ["retries=5"] * (trial.bench.form == "transact")
    for worker, (own, other) in zip(workers, (trial.accounts, trial.accounts[::-1]), strict=True):
        worker.start(*retries, *locking(trial, own), "pause", lock(other), *trial.payment)
        worker.await_pause()
    for worker in workers:
        worker.resume()
    with ThreadPoolExecutor(2) as pool:
        outcomes = list(pool.map(lambda worker: worker.finish(), workers))
    trial.judge_each(outcomes)
    winner, loser = sorted(outcomes, key=lambda outcome: (not outcome.ok, outcome.runs))
    require_done(winner)
    if (loser.code, loser.runs > 1) != (("ok", True) if retries else ("HF_RETRY", False)):
        raise Refused(f"after a deadlock, the outcomes are {outcomes}")
    trial.require_nothing_held()


def holder_is_killed(trial):
    victim, later = trial.bench.new_worker(), trial.bench.worker(0)
    pause_in_payment(trial, victim, *locking(trial))
    wait_to_pay(trial, later, *locking(trial), "pause")
    began = time.monotonic()
    victim.kill()
    if outcome := later.advance():
        require_done(outcome)
    trial.note = f"free after {1000 * (time.monotonic() - began):.0f} ms"
    later.resume()
    trial.judge_each(finish_all(later))


def await_warning(worker, offset):
    """The thread that has ended the holder may log that after the call has returned."""
    deadline = time.monotonic() + BOUND_S
    while "take-over has ended" not in worker.log()[offset:]:
        if time.monotonic() > deadline:
            raise Refused("no warning says what was ended")
        time.sleep(0.02)


def take_over(trial, worker):
    """A client that takes over only after its transaction needs another call."""
    began, logged = time.monotonic(), len(worker.log())
    spare = ["spare"] * (trial.bench.form == "unguarded")
    while (outcome := worker(*spare, *locking(trial, wait=TAKE_OVER_WAIT), *trial.payment)).code == "HF_BUSY":
        if time.monotonic() - began > BOUND_S:
            raise Stuck(outcome.text)
    outcome.require_ok()
    if trial.database.dialect == "mysql":
        await_warning(worker, logged)
    return outcome


def holder_freezes(trial):
    victim, later = trial.bench.new_worker(), trial.bench.worker(0)
    later.await_ready()
    pause_in_payment(trial, victim, *locking(trial))
    victim.signal(signal.SIGSTOP)
    outcome = take_over(trial, later)
    victim.signal(signal.SIGCONT)
    victim.resume()
    if victim.finish().ok:
        raise Wrong("a holder reports a success after the next one has passed it")
    trial.judge_each([outcome])


def holder_in_sql_is_silent(trial):
    with held_in_sql(trial.database, trial.name):
        trial.judge_each([take_over(trial, trial.bench.worker(0))])


def beside_a_guard(trial, rival):
    """Each kind waits for the other."""
    own = trial.bench.worker(0)
    pause_in_payment(trial, rival, trial.lock, command="transact")
    wait_to_pay(trial, own, *locking(trial))
    rival.resume()
    outcomes = finish_all(rival, own)
    pause_in_payment(trial, own, *locking(trial))
    wait_to_pay(trial, rival, trial.lock, WAIT, command="transact")
    own.resume()
    trial.judge_each(outcomes + finish_all(own, rival))


def protected_table(trial):
    """However a call ends, the next transaction on its connection has no permission."""
    worker, (first, second) = trial.bench.worker(0), trial.accounts
    for words in [], ["fail"], ["sql=SELECT nothing"], [lock(trial.name), "fail"], [lock("")]:
        worker(*locking(trial, first, second), *words)
        require_refusal(trial, worker(*trial.first_half, command="unguarded"))
    require_refusal(trial, worker(*locking(trial, first), *trial.payment))
    require_refusal(trial, worker(*locking(trial, first, f"~{second}"), *trial.payment))
    nested = worker(*locking(trial, first), lock(second), *trial.payment)
    overlapping = worker(*locking(trial, first), lock(first, second), *trial.payment)
    under_a_guard = worker(trial.own_locks[0], lock(first, second), *trial.payment, command="transact")
    trial.judge_each([require_done(nested), require_done(overlapping), require_done(under_a_guard)])
    trial.require_nothing_held()


def lock_together(benches):
    """All languages pay under one name: with a transaction lock in both forms, and with the last release's guards."""
    def pay(worker, form, terms):
        return [pay_slowly(trial, worker, WAIT, *terms(), command=form) for _ in range(2 * ROUNDS)]

    trial, callers = Trial(benches[0]), []
    for bench in benches:
        callers += [(bench.worker(0), "unguarded", lambda: [lock(trial.name)]),
                    (bench.worker(1), "transact", lambda: [f"key={uuid.uuid4().hex}", lock(trial.name)]),
                    (bench.released_worker(), "transact", lambda: [trial.lock])]
    for worker, _, _ in callers:
        worker.await_ready()
    with ThreadPoolExecutor(len(callers)) as pool:
        outcomes = sum(pool.map(lambda caller: pay(*caller), callers), [])
    trial.judge_each(outcomes)
    return f"{len(callers)} workers have made {len(outcomes)} payments under one name; balances {trial.balances()}"


def in_both_forms(name, function):
    return [(f"lock-in-{name}", "unguarded", function), (f"lock-in-{name}-with-key", "transact", function)]


def cells_of(bench):
    """Yields the name, the form and the function of each cell."""
    yield from in_both_forms("waiter", waiter_follows)
    yield from in_both_forms("crowd", crowd)
    yield "lock-in-repeated-keys", "transact", repeated_keys
    yield "lock-in-killed", "unguarded", holder_is_killed
    yield "lock-in-beside-a-guard", "unguarded", lambda trial: beside_a_guard(trial, bench.worker(1))
    yield "lock-in-beside-a-release", "unguarded", lambda trial: beside_a_guard(trial, bench.released_worker())
    if bench.database.dialect == "sqlite":
        return
    yield from in_both_forms("busy", busy_name)
    yield from in_both_forms("crossed", crossed_names)
    yield "lock-in-old-and-new-name", "unguarded", old_and_new_name
    yield from in_both_forms("shared", readers_and_writers)
    yield "lock-in-shared-missed", "unguarded", missed_reader
    yield "lock-in-early-read", "unguarded", early_read
    yield from in_both_forms("frozen", with_take_over(holder_freezes))
    if bench.database.dialect == "mysql":  # only there does take-over need the client
        yield from in_both_forms("silent-sql", with_take_over(holder_in_sql_is_silent))


ON_A_PROTECTED_TABLE = in_both_forms("permission", protected_table)
