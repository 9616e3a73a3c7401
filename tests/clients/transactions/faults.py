# SPDX-License-Identifier: MIT
"""Cells in which one step of a correct call fails: a trigger raises an error there, or the connection is cut."""
import contextlib
import functools
from typing import NamedTuple

from mistakes import COMMITTING, STAMP
from trial import Wrong

ALWAYS = 10**6
QUESTION = rb"holdfast_confirm|txid_status"

# The event that belongs to each step, and a condition on its row.
STEPS = {
    "guard": ("INSERT ON holdfast_guards", "TRUE"),
    "mark": ("INSERT ON holdfast_done", "TRUE"),
    "work": ("UPDATE ON account", "TRUE"),
    "close": ("UPDATE ON holdfast_done", "NEW.result LIKE '%paid%'"),
    "commit": ("UPDATE ON account", "TRUE"),  # only PostgreSQL can defer a trigger
    "question": ("DELETE ON holdfast_done", "TRUE"),  # only MySQL has a witness
}
# PostgreSQL's state, and MySQL's state and number.
ERRORS = {
    "deadlock": ("40P01", "40001", 1213),
    "conflict": ("40001", "HY000", 1020),
    "violation": ("23503", "23000", 1452),  # of a foreign key, because Hibernate repeats after a duplicate
}


def trigger_of_postgresql(step, error, times):
    event, condition = STEPS[step]
    kind, timing = ("CONSTRAINT TRIGGER", "INITIALLY DEFERRED") if step == "commit" else ("TRIGGER", "")
    body = f"IF nextval('faults') <= {times} THEN RAISE 'a {error}' USING ERRCODE = '{ERRORS[error][0]}'; END IF"
    return ["CREATE SEQUENCE faults",
            f"CREATE FUNCTION fault() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN {body}; RETURN NULL; END$$",
            f"CREATE {kind} fault AFTER {event} {timing} FOR EACH ROW WHEN ({condition}) EXECUTE FUNCTION fault()"]


def trigger_of_mysql(step, error, times):
    (event, condition), (_, state, number) = STEPS[step], ERRORS[error]
    return ["CREATE TABLE faults (id INT AUTO_INCREMENT PRIMARY KEY)",
            f"""CREATE TRIGGER fault BEFORE {event} FOR EACH ROW IF {condition} THEN
                INSERT INTO faults VALUES (NULL);
                IF LAST_INSERT_ID() <= {times} THEN
                    SIGNAL SQLSTATE '{state}' SET MYSQL_ERRNO = {number}, MESSAGE_TEXT = 'a {error}';
                END IF;
            END IF"""]


@contextlib.contextmanager
def failing(database, step, error, times):
    """The step fails this many times. No rollback resets the counter."""
    is_mysql = database.dialect == "mysql"
    database(*(trigger_of_mysql if is_mysql else trigger_of_postgresql)(step, error, times))
    try:
        yield
    finally:
        if is_mysql:
            database("DROP TRIGGER fault", "DROP TABLE faults")
        else:
            database("DROP FUNCTION fault CASCADE", "DROP SEQUENCE faults")


class Fault(NamedTuple):
    step: str
    error: str
    times: int
    retries: int
    outcome: str
    runs: int


FAULTS = [
    # Before the work, a conflict costs no retry.
    Fault("guard", "deadlock", times=2, retries=0, outcome="ok paid", runs=1),
    Fault("mark", "conflict", times=2, retries=0, outcome="ok paid", runs=1),
    Fault("guard", "deadlock", times=ALWAYS, retries=0, outcome="HF_RETRY", runs=0),
    Fault("work", "deadlock", times=1, retries=0, outcome="HF_RETRY", runs=1),
    Fault("work", "conflict", times=2, retries=2, outcome="ok paid", runs=3),
    Fault("work", "deadlock", times=3, retries=2, outcome="HF_RETRY", runs=3),
    Fault("close", "deadlock", times=1, retries=0, outcome="HF_RETRY", runs=1),
    Fault("close", "conflict", times=1, retries=3, outcome="ok paid", runs=2),
    Fault("commit", "conflict", times=1, retries=0, outcome="HF_RETRY", runs=1),
    Fault("commit", "deadlock", times=1, retries=3, outcome="ok paid", runs=2),
]


def step_conflicts(fault, trial):
    """Python begins again until its wait is over."""
    words = [trial.lock, trial.key, "result=paid", *["wait=300"] * (fault.times == ALWAYS), *trial.payment]
    with failing(trial.database, fault.step, fault.error, fault.times):
        outcome = trial.bench.worker(0)(*words, *[f"retries={fault.retries}"] * bool(fault.retries))
    trial.expect(outcome, fault.outcome, fault.runs, effects=int(outcome.ok))
    trial.require_nothing_held()


def step_is_refused(step, trial):
    """The error comes only once, so a client that ignores it, falls back or retries would succeed."""
    worker, words = trial.bench.worker(0), [trial.lock, trial.key, "result=paid", *trial.payment]
    with failing(trial.database, step, "violation", times=1):
        outcome = worker(*words, *["retries=2"] * (trial.bench.form == "transact"))
    if outcome.ok or outcome.invites_retry or any(trial.balances()) or outcome.runs != (step not in ("guard", "mark")):
        raise Wrong(f"the balances are {trial.balances()}, and the outcome is {outcome}")
    trial.require_nothing_held()
    trial.expect(worker(*words), "ok paid", runs=1, effects=1)


def period_stays_due(step, trial):
    """Neither the first conflict nor that of a retry may mark the period as done in the store."""
    worker, words = trial.bench.worker(0), [trial.lock, trial.key, "every=360d", "result=paid", *trial.payment]
    with failing(trial.database, step, "deadlock", times=2):
        trial.expect(worker(*words, "retries=1"), "HF_RETRY", runs=2, effects=0)
    trial.expect(worker(*words), "ok paid", runs=1, effects=1)


def question_conflicts(trial):
    with failing(trial.database, "question", "deadlock", times=1):
        outcome = trial.bench.worker(0)(trial.lock, "retries=2", *trial.increments, "late=SELECT 1")
    trial.judge_unknown(outcome)


def message_is_lost(trial, pattern, is_reply, late=None):
    """A client that sees the outcome of its commit asks no question, and so loses none."""
    worker = trial.bench.worker(0)
    with worker.proxy.losing(pattern, is_reply, after=STAMP) as trap:
        outcome = worker(trial.lock, "retries=2", *trial.increments, *[f"late={late}"] * bool(late))
    assert trap.has_caught or pattern == QUESTION, f"the call has sent no commit: {outcome}"
    if not worker(trial.key).ok:  # a single connection does not come back
        trial.bench.retire(worker)
    trial.judge_unknown(outcome)


LOSSES = {
    "lost-commit": functools.partial(message_is_lost, pattern=COMMITTING, is_reply=False),
    "lost-reply": functools.partial(message_is_lost, pattern=COMMITTING, is_reply=True),
    "lost-yes": functools.partial(message_is_lost, pattern=QUESTION, is_reply=True, late="SELECT 1"),
    "lost-no": functools.partial(message_is_lost, pattern=QUESTION, is_reply=True, late="ROLLBACK"),
}


def cells_of(bench):
    """Yields the name, the form and the function of each cell."""
    dialect = bench.database.dialect
    if dialect == "sqlite":
        return
    steps = ["guard", "mark", "work", "close", *["commit"] * (dialect == "postgresql")]
    for fault in FAULTS:
        if fault.step in steps:
            times = "always" if fault.times == ALWAYS else fault.times
            yield f"{fault.error}-at-{fault.step}-{times}", "transact", functools.partial(step_conflicts, fault)
    for step in steps:
        yield f"refused-{step}", "transact", functools.partial(step_is_refused, step)
        if bench.language != "c":
            yield f"joined-refused-{step}", "joined", functools.partial(step_is_refused, step)
    for step in "work", steps[-1]:
        yield f"deadlock-at-{step}-of-a-period", "transact", functools.partial(period_stays_due, step)
    if dialect == "mysql":
        yield "deadlock-at-question", "transact", question_conflicts
    yield from ((name, "transact", function) for name, function in LOSSES.items())
