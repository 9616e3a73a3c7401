# SPDX-License-Identifier: MIT
"""Writes that escape their lock or their commit, and the correct calls that a protected table must still accept."""
import functools
from concurrent.futures import ThreadPoolExecutor

from mistakes import call_into_deadlock
from trial import Wrong
from worker import Refused


def require_refusal(trial, outcome, others=()):
    """`others` are further balances that must not have changed."""
    balances = [*trial.balances(), *others]
    if outcome.ok or any(balances):
        raise Wrong(f"a write has escaped its lock: the outcome is {outcome.code}, and the balances are {balances}")
    if "LK012" not in outcome.text and "allow_second_database" not in outcome.text:  # Python refuses before the server
        raise Refused(f"the error does not name its cause: {outcome.code} {outcome.text}")


def correct_calls(trial):
    worker = trial.bench.worker(0)
    trial.judge_once([worker(*trial.own_locks, trial.key, "result=paid", *trial.payment).require_ok() for _ in "12"])
    worker(f"{trial.key}:new", f"sql=INSERT INTO account VALUES ('{trial.name}', 0)").require_ok()
    worker(trial.lock, f"sql=DELETE FROM account WHERE id = '{trial.name}'").require_ok()
    if trial.database.dialect == "postgresql" and trial.bench.language != "c":  # C has no form that joins
        worker(*trial.own_locks, *trial.payment, command="joined").require_ok()


def global_connection(trial):
    worker, words = trial.bench.worker(0), [*trial.own_locks, trial.key, "result=paid"]
    require_refusal(trial, worker(*words, f"outside={trial.increment(0)}"))
    trial.judge_once([worker(*words, *trial.payment).require_ok()])


def second_database(trial):
    second = trial.bench.second_database
    account = second.new_account(trial.accounts[0])
    outcome = trial.bench.worker(0)(*trial.own_locks, trial.key, f"second={trial.increment(0)}")
    require_refusal(trial, outcome, [second.balance(account)])


def no_lock(trial):
    """Each call before the mistake holds the right locks, and must leave no permission on its connection."""
    worker = trial.bench.worker(0)
    for words in [trial.key], [trial.key], ["fail"], ["sql=SELECT nothing"], ["sql=ROLLBACK", "fail"]:
        worker(*trial.own_locks, *words)
        require_refusal(trial, worker(*trial.payment, command="unguarded"))
    require_refusal(trial, worker(f"{trial.key}:alone", *trial.payment))


def another_rows_lock(trial):
    require_refusal(trial, trial.bench.worker(0)(trial.own_locks[0], *trial.payment))


def among_wrong_writers(trial):
    def deposit(worker):
        worker(*trial.payment, command="unguarded")
        return worker(*trial.own_locks, *trial.payment).require_ok()

    workers = [trial.bench.worker(number) for number in range(3)]
    with ThreadPoolExecutor(3) as pool:
        trial.judge_each([outcome for _ in range(5) for outcome in pool.map(deposit, workers)])


def late_statement(statement, trial):
    worker, steps = trial.bench.worker(0), [f"sql={trial.increment(0)}", f"sql={trial.increment(1)}"]
    outcomes = [worker(*trial.own_locks, *key, *steps, f"late={statement}") for key in ([], [trial.key])]
    trial.judge_each([*outcomes, worker(*trial.own_locks, *steps).require_ok()])


def late_deadlock(trial):
    steps = [f"sql={trial.increment(0)}", "pause", f"late={trial.increment(1)}"]
    outcome = call_into_deadlock(trial, *trial.own_locks, *steps)
    trial.judge_each([outcome, trial.bench.worker(0)(*trial.own_locks, *trial.payment).require_ok()])


ESCAPES = {
    "correct-calls": correct_calls,
    "global-connection": global_connection,
    "second-database": second_database,
    "no-lock": no_lock,
    "another-rows-lock": another_rows_lock,
    "among-wrong-writers": among_wrong_writers,
    "late-error": functools.partial(late_statement, "SELECT nothing"),
    "late-rollback": functools.partial(late_statement, "ROLLBACK"),
    "late-deadlock": late_deadlock,
}
