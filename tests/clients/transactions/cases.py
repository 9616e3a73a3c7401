# SPDX-License-Identifier: MIT
"""The one table of cases and their outcomes, for the clients of all languages.

`transact` is the outcome if Holdfast runs the transaction, and `joined` that of guard, join and onceIn.
None means that the form has no such case. Where a client must keep its own behaviour, `unless` has its outcome, under
"FORM LANGUAGE", which a library or a dialect may follow.
A call that succeeds must commit `effects` payments, and any other none.
"""
import contextlib
from typing import Callable, NamedTuple, Optional

import mistakes
from trial import Wrong
from worker import Refused

TAG = b"\x1eholdfast:"
OPEN_REQUEST = "#holdfast-open-" + "0" * 32


def plainly(trial, words):
    return trial.bench.worker(0)(*words)


def with_mark(result, request=""):
    """An earlier caller has left this row."""

    def call(trial, words):
        key = trial.key.removeprefix("key=")
        if trial.database.dialect == "postgresql":
            value = "NULL" if result is None else f"decode('{result.hex()}', 'hex')"
            rest, columns = "interval '1 day', now() + interval '1 day'", ""
        else:
            value = "NULL" if result is None else f"X'{result.hex()}'"
            tomorrow = "julianday() + 1" if trial.database.dialect == "sqlite" else "UTC_TIMESTAMP() + INTERVAL 1 DAY"
            rest, columns = f"86400000, {tomorrow}", "(name, request, result, keep_ms, expires_at)"
        trial.database(f"INSERT INTO holdfast_done {columns} VALUES ('{key}', '{request}', {value}, {rest})")
        return plainly(trial, words)

    return call


@contextlib.contextmanager
def paused_rival(trial, word):
    rival = trial.bench.worker(1)
    rival.start(word, "pause", "fail")
    rival.await_pause()
    yield
    rival.resume()
    rival.finish()


def while_locked(trial, words):
    with paused_rival(trial, trial.lock):
        return plainly(trial, words)


def while_running(trial, words):
    with paused_rival(trial, trial.key):
        return plainly(trial, words)


def as_stale_holder(trial, words):
    stale = trial.bench.worker(0)
    trap = stale.proxy.set_trap(mistakes.STAMP, holds_reply=False)
    stale.start(*words)
    stale.await_state(trap.sprung.is_set)
    trial.take_lock_away()
    trial.bench.worker(1)(trial.lock).require_ok()
    trap.opened.set()
    return stale.finish()


def in_deadlock(trial, words):
    return mistakes.call_into_deadlock(trial, *words)


def after_half_a_work(trial, words):
    """PostgreSQL refuses this commit. On MySQL it leaves a mark, which must not pass for done."""
    trial.bench.worker(0)(trial.key, "sql=COMMIT", "fail")
    return plainly(trial, words)


def on_mysql(outcome):
    languages = ("c", "go", "java", "node")  # Python refuses the COMMIT before it is sent
    return {f"{form} {language} mysql": outcome for form in ("transact", "joined") for language in languages}


class Case(NamedTuple):
    words: str  # LOCK, KEY, PAY and CROSS stand for the trial's name, key, payment, and a payment with a pause
    transact: Optional[str]
    joined: Optional[str]
    call: Callable = plainly
    effects: int = 1
    unless: dict = {}
    runs_max: int = 1


CASES = {
    "a-name": Case("LOCK result=Größe PAY", "ok Größe", "ok Größe"),
    "two-names": Case("LOCK LOCK-other PAY", "ok", "ok"),
    "a-name-twice": Case("LOCK LOCK PAY", "ok", None, unless={"transact python": "HF_EINVALID"}),  # as in its all()
    "a-key": Case("KEY result=Größe PAY", "ok Größe", "ok Größe"),
    "a-name-and-a-key": Case("LOCK KEY request=a keep=60000 PAY", "ok", "ok"),
    "a-period": Case("LOCK KEY every=day result=paid PAY", "ok paid", None),
    "the-work-fails": Case("LOCK KEY PAY fail", "failed", "failed"),
    "the-work-fails-with-retries": Case("LOCK retries=2 PAY fail", "failed", None),
    "a-statement-fails": Case("LOCK KEY PAY sql=SELECT~nothing", "other", "other"),
    # Arguments
    "nothing-to-guard": Case("PAY", "HF_EINVALID", None),
    "an-empty-name": Case("name= PAY", "HF_EINVALID", "HF_EINVALID"),
    "an-empty-key": Case("key= PAY", "HF_EINVALID", "HF_EINVALID"),
    "a-reserved-key": Case("KEY#holdfast-sweep PAY", "HF_EINVALID", "HF_EINVALID"),
    "a-long-key": Case(f"KEY{'k' * 2048} PAY", "HF_EINVALID", "HF_EINVALID"),
    "a-request-without-a-key": Case("LOCK request=a PAY", "HF_EINVALID", None),
    "an-unknown-period": Case("KEY every=often PAY", "HF_EINVALID", None),
    # Marks
    "done": Case("KEY result=again PAY", "ok paid", "ok paid", with_mark(b"paid"), effects=0),
    "done-without-a-result": Case("KEY result=again PAY", "ok", "ok", with_mark(TAG + b"bytes\n"), effects=0),
    "another-request": Case("KEY request=a PAY", "HF_MISMATCH", "HF_MISMATCH", with_mark(b"paid", "00")),
    "a-missing-request": Case("KEY PAY", "HF_MISMATCH", "HF_MISMATCH", with_mark(b"paid", "00")),
    "a-lost-result": Case("KEY PAY", "HF_RESULT_LOST", "HF_RESULT_LOST", with_mark(TAG + b"lost\ntoo large")),
    "an-unknown-tag": Case("KEY PAY", "HF_RESULT_LOST", "HF_RESULT_LOST", with_mark(TAG + b"cbor\n1")),
    "an-unfinished-mark": Case("KEY PAY", "HF_ETRANSACTION", "HF_ETRANSACTION", with_mark(b"", OPEN_REQUEST)),
    # holdfast_once leaves such a row after work without a result.
    "a-bare-mark": Case("KEY PAY", "ok", "ok", with_mark(None), effects=0),
    "after-a-commit-in-the-work": Case("KEY result=again", "ok again", "ok again", after_half_a_work, effects=0,
                                       unless=on_mysql("HF_ETRANSACTION") | {"transact c sqlite": "HF_ETRANSACTION"}),
    # Other callers
    "a-busy-name": Case("LOCK wait=100 PAY", "HF_BUSY", None, while_locked),
    "a-busy-key": Case("KEY wait=100 PAY", "HF_BUSY", "HF_BUSY", while_running),
    "a-stale-holder": Case("LOCK PAY", "HF_STALE", "HF_STALE", as_stale_holder),
    "a-stale-holder-with-retries": Case("LOCK retries=1 PAY", "ok", None, as_stale_holder),
    "a-deadlock": Case("LOCK KEY CROSS", "HF_RETRY", None, in_deadlock),
    "a-deadlock-with-retries": Case("LOCK KEY retries=1 CROSS", "ok", None, in_deadlock, runs_max=2),
    # Transactions
    # These three take only a pool, so the call commits on a connection of its own.
    "inside-a-transaction": Case("LOCK inside PAY", "HF_ETRANSACTION", None,
                                 unless={f"transact {row}": "ok" for row in ("go sql", "go sqlx", "java datasource")}),
    "inside-its-own-work": Case("LOCK PAY nested", "HF_ETRANSACTION", None),
    "a-rollback-in-the-work": Case("LOCK KEY sql=ROLLBACK", "HF_ETRANSACTION", "HF_ETRANSACTION"),
}


def expand(trial, text):
    """A tilde stands for a space inside a word."""
    cross = [f"sql={trial.increment(0)}", "pause", f"sql={trial.increment(1)}"]
    for word in text.split():
        plain = word.replace("LOCK", trial.lock).replace("KEY", trial.key).replace("~", " ")
        yield from {"PAY": trial.payment, "CROSS": cross}.get(word, [plain])


def expectation(case, form, bench):
    """Returns the outcome that is due, or None."""
    if (bench.language, form) == ("c", "joined"):
        return None
    if "sql=ROLLBACK" in case.words:
        return bench.after_raw_rollback(form)
    prefix = f"{form} {bench.language}"
    keys = [f"{prefix} {bench.library}", f"{prefix} {bench.database.dialect}", prefix]
    return next((case.unless[key] for key in keys if key in case.unless), getattr(case, form))


def check(case, expected, trial):
    outcome = case.call(trial, list(expand(trial, case.words)))
    effects = case.effects if outcome.ok else 0
    if trial.balances() != [effects] * 2:
        raise Wrong(f"after {outcome.code}, the balances are {trial.balances()}")
    if outcome.summary != expected:
        raise Refused(f"expected {expected}, but got {outcome.code} {outcome.text}")
    if outcome.runs > case.runs_max:
        raise Wrong(f"the work has run {outcome.runs} times")
