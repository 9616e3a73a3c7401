# SPDX-License-Identifier: MIT
"""Cells that check that each term of a call reaches the database, and that a call leaves nothing behind."""
import functools
import hashlib
import re
import time

from mistakes import COMMITTING, STAMP
from proxy import PATIENCE
from trial import Wrong

DAY_MS, FOR_EVER_MS = 86_400_000, 10**14


def digest_of(text):
    return hashlib.sha256(text.encode()).hexdigest()


def stamp_of(database, name):
    rows = database(f"SELECT stamp FROM holdfast_guards WHERE name = '{digest_of(name)[:32]}'")
    if not rows:
        raise Wrong(f"a call has succeeded without the guard of {name}")
    return text_of(rows[0][0])


def text_of(value):
    return value.decode() if isinstance(value, bytes) else value


def overtake(database, name, time_ms=10**13 - 1):
    """The guard of this name then refuses every grant, as if a later holder had been there."""
    stamp = stamp_of(database, name)
    later = f"hs1-{digest_of(name)[:32]}-{10**18}-{time_ms:013}-{'0' * 16}"
    database(f"UPDATE holdfast_guards SET stamp = '{later}' WHERE stamp = '{stamp}'")


def three_names(trial):
    """They are in the reverse order of their stamps."""
    names = sorted([trial.name, f"{trial.name}-2", f"{trial.name}-3"], key=digest_of, reverse=True)
    return names, [f"name={name}" for name in names]


def terms_arrive(trial, keep_ms):
    worker, (names, locks) = trial.bench.worker(0), three_names(trial)
    words = [*locks, trial.key, *[f"keep={keep_ms}"] * (keep_ms != FOR_EVER_MS), *trial.payment]
    trial.expect(worker(*words, "request=10 EUR", "result=paid"), "ok paid", runs=1, effects=1)
    for name in names:
        stamp_of(trial.database, name)
    keep = "extract(epoch FROM keep) * 1000" if trial.database.dialect == "postgresql" else "keep_ms"
    marks = trial.database(f"SELECT request, {keep} FROM holdfast_done WHERE name = '{trial.key.removeprefix('key=')}'")
    if [(text_of(request), kept) for request, kept in marks] != [(digest_of("10 EUR"), keep_ms)]:
        raise Wrong(f"the mark has another request or keep than the call: {marks}")
    trial.expect(worker(*words, "request=10 EUR", "result=again"), "ok paid", runs=0, effects=1)
    trial.expect(worker(*words, "request=50 EUR"), "HF_MISMATCH", runs=0, effects=1)
    trial.require_nothing_held()


def key_alone(trial):
    worker, words = trial.bench.worker(0), [trial.key, *trial.payment]
    trial.expect(worker(*words, "result=paid"), "ok paid", runs=1, effects=1)
    trial.expect(worker(*words, "result=again"), "ok paid", runs=0, effects=1)


def stale_stamp(trial, position, **arguments):
    worker, (names, locks) = trial.bench.worker(0), three_names(trial)
    worker(*locks).require_ok()
    overtake(trial.database, names[-position], **arguments)
    for key in [], [trial.key]:
        trial.expect(worker(*locks, *key, *trial.payment), "HF_STALE", runs=0, effects=0)
    trial.require_nothing_held()


def failure_is_undone(trial, step, code):
    """On MySQL, the next BEGIN would commit what is left."""
    worker, words = trial.bench.worker(0), [trial.lock, trial.key, *trial.increments]
    trial.expect(worker(*words, step), code, runs=1, effects=0)
    trial.require_nothing_held()
    trial.expect(worker(*words, "result=paid"), "ok paid", runs=1, effects=1)


def rollback_is_noticed(trial):
    worker = trial.bench.worker(0)
    for terms in [trial.lock], [trial.key]:
        outcome = worker(*terms, *trial.increments, "sql=ROLLBACK")
        trial.expect(outcome, trial.bench.after_raw_rollback(trial.bench.form), runs=1, effects=0)
    trial.require_nothing_held()


def sent_by(worker, *words):
    """Returns a call's outcome, and its requests."""
    worker.proxy.round_trips.clear()
    return worker(*words), b"".join(worker.proxy.round_trips)


def stamps_are_sorted(trial):
    """Two transactions that lock the guards' rows in different orders could deadlock."""
    outcome, sent = sent_by(trial.bench.worker(0), *three_names(trial)[1])
    outcome.require_ok()
    stamps = list(dict.fromkeys(re.findall(STAMP, sent)))
    if len(stamps) != 3 or stamps != sorted(stamps):
        raise Wrong(f"the stamps were sent as {stamps}")


def wait_arrives(trial):
    """A client may send what is left of it."""
    outcome, sent = sent_by(trial.bench.worker(0), trial.lock, trial.key, "wait=7999000")
    outcome.require_ok()
    if not re.search(rb"\b7[89]\d{5}\b", sent):
        raise Wrong(f"the wait is not among the arguments: {sent}")


def one_limit(trial):
    """The database gets only what the wait for the store's lock has left."""
    worker = trial.bench.worker(0)
    worker(trial.lock).require_ok()
    worker.proxy.round_trips.clear()
    with trial.bench.options.locks.lock(trial.name, timeout=PATIENCE):
        worker.start(trial.lock, trial.key, "wait=7999000")
        time.sleep(3)
    worker.finish().require_ok()
    waits = [int(each) for each in re.findall(rb"\b7[89]\d{5}\b", b"".join(worker.proxy.round_trips))]
    if not waits or max(waits) > 7_998_500:
        raise Wrong(f"after 3 of its 7,999 seconds, the call has given the database {waits} ms")


def work_is_no_wait(trial):
    """A retry gets the rest of the limit, from which the first work's time is not taken."""
    worker = trial.bench.worker(0)
    worker.proxy.round_trips.clear()
    worker.start(trial.lock, "wait=7999000", "retries=1", "pause", "sql=SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213")
    worker.await_pause()
    time.sleep(3)
    worker.resume()
    outcome = worker.finish()
    waits = [int(each) for each in re.findall(rb"\b7[89]\d{5}\b", b"".join(worker.proxy.round_trips))]
    if outcome.runs != 2 or len(waits) != 2 or not 0 <= waits[0] - waits[1] < 3000:
        raise Wrong(f"the attempts have given the database {waits} ms, and the outcome is {outcome}")


def stale_retries(trial):
    """Each retry needs a new grant."""
    worker = trial.bench.worker(0)
    worker(trial.lock).require_ok()
    overtake(trial.database, trial.name)
    for option, attempts in ([], 1), (["retries=2"], 3):
        outcome, sent = sent_by(worker, trial.lock, *option, *trial.payment)
        trial.expect(outcome, "HF_STALE", runs=0, effects=0)
        if len(stamps := set(re.findall(STAMP + rb"-\d{19}", sent))) != attempts:
            raise Wrong(f"{attempts} attempts were due, but the stamps were {stamps}")


def stale_in_a_period(trial, is_job):
    """Both the job's own lock and the names have a guard."""
    worker, name = trial.bench.worker(0), trial.key.removeprefix("key=") if is_job else trial.name
    worker(f"name={name}").require_ok()
    overtake(trial.database, name)
    trial.expect(worker(trial.lock, trial.key, "every=360d", *trial.payment), "HF_STALE", runs=0, effects=0)


def failure_in_a_period(trial):
    worker, words = trial.bench.worker(0), [trial.lock, trial.key, "every=360d", *trial.increments]
    trial.expect(worker(*words, "fail"), "failed", runs=1, effects=0)
    trial.expect(worker(*words, "sql=ROLLBACK"), trial.bench.after_raw_rollback("transact"), runs=1, effects=0)
    trial.expect(worker(*words, "result=paid"), "ok paid", runs=1, effects=1)
    trial.expect(worker(*words, "result=again"), "ok paid", runs=0, effects=1)
    trial.require_nothing_held()


def mark_of_a_period(trial):
    """It names its period, and lasts as long. Without it, the store's mark alone is no success."""
    worker, words = trial.bench.worker(0), [trial.key, "every=360d", "result=paid", *trial.payment]
    worker(*words).require_ok()
    is_long = "keep > interval '359 days'" if trial.database.dialect == "postgresql" else f"keep_ms > {359 * DAY_MS}"
    mark = f"holdfast_done WHERE name LIKE '{trial.key.removeprefix('key=')}_%'"
    if [bool(row[0]) for row in trial.database(f"SELECT {is_long} FROM {mark}")] != [True]:
        raise Wrong(f"the period has the marks {trial.database(f'SELECT * FROM {mark}')}")
    trial.database(f"DELETE FROM {mark}")
    trial.expect(worker(*words), "HF_MISMATCH", runs=0, effects=1)
    trial.require_nothing_held()


def lock_outlasts_the_commit(trial):
    worker = trial.bench.worker(0)
    trap = worker.proxy.set_trap(COMMITTING, holds_reply=False, after=STAMP)
    worker.start(trial.lock, trial.key, *trial.payment)
    worker.await_state(trap.sprung.is_set)
    if trial.is_lock_free(within_s=0.2):
        raise Wrong("the lock was released before the commit")
    trap.opened.set()
    trial.expect(worker.finish(), "ok", runs=1, effects=1)
    trial.require_nothing_held()


IN_BOTH_FORMS = {
    "terms-arrive": functools.partial(terms_arrive, keep_ms=3 * DAY_MS),
    "default-keep": functools.partial(terms_arrive, keep_ms=FOR_EVER_MS),
    "key-alone": key_alone,
    **{f"stale-{position}-of-3": functools.partial(stale_stamp, position=position) for position in (1, 2, 3)},
    "failed-work": functools.partial(failure_is_undone, step="fail", code="failed"),
    "failed-statement": functools.partial(failure_is_undone, step="sql=SELECT nothing", code="other"),
    "fences-fell": functools.partial(stale_stamp, position=1, time_ms=1),
    "sorted-stamps": stamps_are_sorted,
    "lock-outlasts-commit": lock_outlasts_the_commit,
}
IN_AN_OWN_TRANSACTION = {
    "rollback": rollback_is_noticed,
    "stale-retries": stale_retries,
    "stale-job": functools.partial(stale_in_a_period, is_job=True),
    "stale-name-of-a-job": functools.partial(stale_in_a_period, is_job=False),
    "failed-period": failure_in_a_period,
    "mark-of-a-period": mark_of_a_period,
}


def cells_of(bench):
    """Yields the name, the form and the function of each cell."""
    cells, own = IN_BOTH_FORMS, IN_AN_OWN_TRANSACTION
    if bench.database.dialect == "mysql":  # PostgreSQL's drivers may send numbers in binary
        cells = cells | {"wait-arrives": wait_arrives}
        own = own | {"one-limit": one_limit}
        if bench.library != "druid":  # its wall refuses the work's SIGNAL
            own["work-is-no-wait"] = work_is_no_wait
    yield from ((name, "transact", function) for name, function in (cells | own).items())
    if bench.language != "c":
        yield from ((f"joined-{name}", "joined", function) for name, function in cells.items())
