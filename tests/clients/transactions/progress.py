# SPDX-License-Identifier: MIT
"""Cells that ask whether the work gets done: past a holder that is gone, and beside busy neighbours."""
import functools
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from mistakes import CLOSING, COMMIT, OPENING
from trial import Wrong
from worker import Refused, Stuck

LEASE_S, SILENCE_S = 3, 1
BOUND_S = 45  # for a correct call, from the start of the fault
LEASE, WAIT = f"lease={1000 * LEASE_S}", f"wait={1000 * BOUND_S}"
SHORT_WAIT = f"wait={1000 * (LEASE_S + SILENCE_S + 5)}"
WRITE = rb"(?i)update\s+\S*account"
ENDED = "may have ended this transaction"


def with_take_over(function, **arguments):
    def cell(trial):
        trial.database.take_over(SILENCE_S)
        try:
            function(trial, **arguments)
        finally:
            trial.database.take_over(trial.bench.options.take_over)

    return cell


def finish_in_time(worker, *words, tries=1):
    """With several tries, each but the last may wait in vain before it looks for the holder."""
    began = time.monotonic()
    for left in reversed(range(tries)):
        if (outcome := worker(SHORT_WAIT if left else WAIT, *words)).code != "HF_BUSY":
            break
    if outcome.code == "HF_BUSY" or time.monotonic() - began > BOUND_S:
        raise Stuck(f"after {time.monotonic() - began:.0f} s: {outcome.code} {outcome.text}")
    return outcome.require_ok()


def workers_for_a_fault(trial):
    """A new worker has prepared no statement yet, so each has its text in the request."""
    victim, later = trial.bench.new_worker(), trial.bench.worker(0)
    later.await_ready()
    victim.await_ready()
    return victim, later


def machine_dies(trial, pattern, terms):
    """It drops all packets, and never returns."""
    (victim, later), words = workers_for_a_fault(trial), [*terms(trial), *trial.payment]
    trap = victim.proxy.set_trap(pattern, holds_reply=True, after=OPENING)
    victim.start(*words, "result=dead")
    victim.await_state(trap.sprung.is_set)
    victim.signal(signal.SIGSTOP)
    victim.proxy.drop_packets()
    trial.judge_once([finish_in_time(later, *words, "result=paid")])


def holder_freezes(trial, form=None):
    """It wakes after the next holder's payment. Returns how many seconds the name was blocked."""
    victim, later = workers_for_a_fault(trial)
    victim.start(trial.lock, LEASE, *trial.first_half, "pause", *trial.second_half, command=form)
    victim.await_pause()
    victim.signal(signal.SIGSTOP)
    if form == "joined":  # Spring's join takes no lease
        trial.take_lock_away()
    began, logged = time.monotonic(), len(later.log())
    outcome = finish_in_time(later, trial.lock, *trial.payment, tries=1 if trial.bench.form == "transact" else 2)
    blocked_s = time.monotonic() - began
    victim.signal(signal.SIGCONT)
    victim.resume()
    if (woken := victim.finish()).ok:
        raise Wrong("a holder reports a success after its transaction was ended")
    trial.judge_each([outcome])
    if trial.database.dialect == "mysql" and "take-over has ended" not in later.log()[logged:]:
        raise Refused("no warning says what was ended")
    if form != "joined":  # there, the application sends its statements and its commit without Holdfast
        require_note(woken, victim.log() if trial.bench.language == "go" else "")
    return blocked_s


def require_note(outcome, log=""):
    """Go returns the work's very error, and logs the note."""
    if ENDED not in outcome.text + log:
        raise Refused(f"the ended holder does not mention take-over: {outcome.code} {outcome.text}")


def request_never_arrives(trial, pattern):
    """The holder is ended while its close or its commit is on the way."""
    victim, later = workers_for_a_fault(trial)
    trap = victim.proxy.set_trap(pattern, holds_reply=False, after=WRITE)
    victim.start(trial.lock, *trial.payment)
    victim.await_state(trap.sprung.is_set)
    trial.take_lock_away()
    outcome = finish_in_time(later, trial.lock, *trial.payment)
    trap.opened.set()
    require_note(victim.finish())
    trial.judge_each([outcome])


def cut_without_a_lock(trial):
    """Only on PostgreSQL can take-over end a transaction that has just a key."""
    victim = trial.bench.new_worker()
    victim.start(trial.key, *trial.payment, "pause")
    victim.await_pause()
    time.sleep(SILENCE_S + 0.1)
    victim.proxy.cut()
    victim.resume()
    outcome = victim.finish()
    if outcome.ok or (ENDED in outcome.text) != (trial.database.dialect == "postgresql"):
        raise Refused(f"{outcome.code} {outcome.text}")


def busy_error_advises(trial):
    """Until the silence has passed, the earlier holder can commit."""
    paused, later = trial.bench.worker(0), trial.bench.worker(1)
    trial.database.take_over(3600)
    paused.start(trial.lock, *trial.payment, "pause")
    paused.await_pause()
    trial.take_lock_away()
    outcome = later(trial.lock, "wait=500", *trial.payment)
    if outcome.code != "HF_BUSY" or "not yet been silent" not in outcome.text:
        raise Refused(f"{outcome.code} {outcome.text}")
    paused.resume()
    paused.finish().require_ok()


def transfer_beside_deposits(trial):
    """Each account always has a holder and a waiter."""
    is_over, counts = threading.Event(), [0] * 4
    *depositors, transferrer = [trial.bench.worker(number) for number in range(5)]

    def deposit(number, worker):
        while not is_over.is_set():
            worker.start(trial.own_locks[number % 2], WAIT, "pause", f"sql={trial.increment(number % 2)}")
            worker.await_pause()
            time.sleep(0.02)
            worker.resume()
            counts[number] += worker.finish().require_ok().ok

    for worker in *depositors, transferrer:
        worker.await_ready()
    with ThreadPoolExecutor(len(depositors)) as pool:
        deposits = pool.map(deposit, range(len(depositors)), depositors)
        try:
            for _ in range(3):
                finish_in_time(transferrer, *trial.own_locks, *trial.payment)
        finally:
            is_over.set()
        list(deposits)
    if trial.balances() != [3 + sum(counts[index::2]) for index in range(2)]:
        raise Wrong(f"3 transfers and the deposits {counts} have left {trial.balances()}")


def can_take_over_in_a_join(bench):
    """On MySQL, the client must see the end of the transaction, or be able to open a connection."""
    is_bare = bench.language == "node" or bench.library == "datasource"
    return bench.database.dialect == "postgresql" or not is_bare


def cells_of(bench):
    """Yields the name, the form and the function of each cell."""
    if bench.database.dialect == "sqlite":
        return
    dies = functools.partial(with_take_over, machine_dies, pattern=WRITE)
    for step, pattern in ("open", OPENING), ("write", WRITE), ("close", CLOSING):
        yield f"dead-after-{step}", "transact", dies(pattern=pattern, terms=lambda t: [t.lock, t.key, LEASE])
    yield "dead-in-a-period", "transact", dies(terms=lambda t: [t.lock, t.key, LEASE, "every=360d"])
    if bench.database.dialect == "postgresql":
        yield "dead-without-a-lock", "transact", dies(terms=lambda t: [t.key])
    yield "frozen-holder", "transact", holder_freezes
    for step, pattern in ("close", CLOSING), ("commit", COMMIT + rb"|holdfast_commit\("):
        yield f"ended-in-the-{step}", "transact", with_take_over(request_never_arrives, pattern=pattern)
    yield "ended-without-a-lock", "transact", with_take_over(cut_without_a_lock)
    if bench.language != "c":
        form = "joined" if can_take_over_in_a_join(bench) else "transact"
        yield "frozen-in-a-join", form, with_take_over(holder_freezes, form="joined")
    yield "busy-advice", "transact", with_take_over(busy_error_advises)
    yield "transfer-beside-deposits", "transact", transfer_beside_deposits
