# SPDX-License-Identifier: MIT
"""Cells in which a call with a transaction lock meets an error, in a statement of Holdfast or in its own work."""
from __future__ import annotations

import functools
import hashlib
import re
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from database import Database
from mistakes import call_into_deadlock
from proxy import PATIENCE
from transaction_lock import lock, lock_in_sql, locking
from trial import Bench, Remains, Trial, Wrong
from wire import WIRES, Fault, Wire
from worker import Outcome, Refused

Words = Callable[[Trial], list[str]]
Cell = tuple[str, str, Callable[[Trial], None]]

# The work's statements, and those with which a library begins and ends a transaction or checks a connection.
FOREIGN = re.compile(rb"(?i)\s*(UPDATE account|BEGIN|START TRANSACTION|COMMIT|ROLLBACK$|DEALLOCATE|--|/\* ping|$|"
                     rb"SET (autocommit|SESSION|TRANSACTION))")
IN_DOUBT = "may or may not have succeeded"
AUTOCOMMITTED = re.compile(r"may have (been )?committed")
BARE = ("datasource", "pg", "mysql2", "mariadb", "dbapi")  # nothing but the proof notices an end in their work
JOIN_SEES_THE_COMMIT = ("spring-jdbc", "mybatis", "jpa", "jpa-in-view", "sqlalchemy", "django")
POOL_SIZE = 4  # of each worker
LATE_S = 2.5
CLEAN_UP_S = 5  # a library may give its connection back after the call has returned


class Statements:
    """Records Holdfast's statements in one call, and fails the one at `position`."""

    def __init__(self, fault: Fault | None = None, position: int = -1) -> None:
        self.texts: list[str] = []
        self._fault, self._position, self._wires = fault, position, set[Wire]()

    def __call__(self, wire: Wire, text: bytes) -> Fault | None:
        if b"holdfast" in text.lower():
            self._wires.add(wire)
        elif wire not in self._wires or FOREIGN.match(text):
            return None
        self.texts.append(re.sub(r"[0-9a-f]{16,}", "_", text.decode(errors="replace"))[:50])
        return self._fault if len(self.texts) - 1 == self._position else None


def judge_rows(trial: Trial, outcome: Outcome) -> None:
    """The work makes one deposit into each account."""
    if outcome.ok:
        possible = [[1, 1]]
    elif outcome.invites_retry:
        possible = [[0, 0]]
    elif AUTOCOMMITTED.search(outcome.text):
        possible = [[0, 0], [0, 1], [1, 0], [1, 1]]
    else:
        possible = [[0, 0], [1, 1]] if IN_DOUBT in outcome.text else [[0, 0]]
    if (balances := trial.balances()) not in possible:
        raise (Wrong if outcome.ok else Remains)(f"the balances are {balances} after {outcome.code} {outcome.text}")


def leftovers(trial: Trial) -> set[str]:
    if trial.database.dialect == "mysql":
        return {link.wire.leftover(PATIENCE) for link in list(trial.bench.worker(0).proxy.connections)} - {""}
    idle = "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND state LIKE 'idle in transaction%'"
    return {"a transaction" for _ in trial.database(idle)}


def require_clean_connections(trial: Trial, outcome: Outcome) -> None:
    deadline = time.monotonic() + CLEAN_UP_S
    while found := leftovers(trial):
        if time.monotonic() > deadline:
            raise Wrong(f"a connection keeps {' and '.join(sorted(found))} after {outcome.code} {outcome.text}")
        time.sleep(0.02)


def judge(trial: Trial, outcome: Outcome) -> None:
    try:
        require_clean_connections(trial, outcome)
        trial.database.await_idle()  # after a cut, the server may still be running the last statement
    finally:
        judge_rows(trial, outcome)  # wrong rows are the graver finding


def call(trial: Trial, words: Words, statements: Statements) -> Outcome:
    with (worker := trial.bench.worker(0)).proxy.watching(statements):
        return worker(*words(trial))


def recover(bench: Bench) -> None:
    """A pool may fail a call for each closed connection. A single connection needs a new worker."""
    if not any(bench.worker(0)("sql=SELECT 1", command="unguarded").ok for _ in range(POOL_SIZE + 1)):
        bench.retire(bench.worker(0))


def record(trial: Trial, words: Words) -> list[str]:
    """Returns the statements of a correct call. The first call on each connection of a pool may have more."""
    recordings = [Statements() for _ in range(POOL_SIZE + 1)]
    for statements in recordings:
        call(trial, words, statements).require_ok()
    shortest = min((statements.texts for statements in recordings), key=len)
    assert shortest, "the call has sent no statement of Holdfast"
    return shortest


def fail_one(bench: Bench, words: Words, fault: Fault, position: int) -> None:
    trial, statements = Trial(bench), Statements(fault, position)
    outcome = call(trial, words, statements)
    assert len(statements.texts) > position, f"the call has sent only {statements.texts}: {outcome}"
    try:
        judge(trial, outcome)
    except (Wrong, Remains) as error:
        raise type(error)(f"at statement {position + 1}, {statements.texts[position]!r}: {error}") from None


def fail_each_statement(words: Words, fault: Fault, trial: Trial) -> None:
    """After each fault, the next call must succeed."""
    bench = trial.bench
    for position in range(len(record(trial, words))):
        fail_one(bench, words, fault, position)
        recover(bench)
        bench.worker(0)(*words(trial)).require_ok()


def with_retries(trial: Trial) -> list[str]:
    return ["retries=2"] * (trial.bench.form == "transact")


def one_lock(trial: Trial) -> list[str]:
    return [*with_retries(trial), *locking(trial), *trial.increments]


def nested_locks(trial: Trial) -> list[str]:
    """The first deposit comes before the locks, so a client that starts over would lose it."""
    first, second = trial.increments
    return [*with_retries(trial), first, *locking(trial), lock(trial.name, f"{trial.name}-other"), second]


def require_failure(trial: Trial, outcome: Outcome) -> None:
    if outcome.ok:
        raise Wrong(f"a transaction that was rolled back is a success; the balances are {trial.balances()}")
    judge(trial, outcome)


def work_catches_a_deadlock(terms: Words, ending: Words, trial: Trial) -> None:
    steps = [trial.increments[0], "pause", f"try={trial.increment(1)}", *ending(trial)]
    require_failure(trial, call_into_deadlock(trial, *terms(trial), *steps))


def work_catches_an_error(terms: Words, ending: Words, trial: Trial) -> None:
    outcome = trial.bench.worker(0)(*terms(trial), *trial.increments, "try=SELECT nothing", *ending(trial))
    require_failure(trial, outcome)


def proof_is_late(trial: Trial) -> None:
    """The reply to the proof of a failed transaction takes longer than a client might care to wait."""
    def delay(_: Wire, text: bytes) -> None:
        if has_failed.is_set():
            has_failed.clear()
            time.sleep(LATE_S)
        elif b"SELECT nothing" in text:
            has_failed.set()

    has_failed = threading.Event()
    with (worker := trial.bench.worker(0)).proxy.watching(delay):
        outcome = worker(*locking(trial), *trial.increments, "try=SELECT nothing")
    require_failure(trial, outcome)


def work_ends_its_transaction(statement: str, trial: Trial) -> None:
    """A rival waits for the lock. A client that sees the statement may refuse it."""
    worker, database = trial.bench.worker(0), trial.database
    ending = [f"try={each}" for each in statement.split(" and ")]
    worker.start(*locking(trial), *trial.increments, "pause", *ending, "pause")
    worker.await_pause()
    steps = ["BEGIN", lock_in_sql(database, trial.name, 1000 * PATIENCE), *map(trial.increment, range(2)), "COMMIT"]
    with ThreadPoolExecutor(1) as pool:
        rival = pool.submit(database.on_a_new_connection, *steps)
        worker.await_state(database.count_waiters)
        worker.resume()
        worker.await_pause()
        was_refused = "COMMIT" in statement and trial.balances() == [0, 0]
        worker.resume()
        outcome = worker.finish()
        rival.result()
    has_committed = outcome.ok if was_refused else "COMMIT" in statement
    codes = ["HF_ETRANSACTION", "ok"] if was_refused else ["HF_ETRANSACTION"]
    if outcome.code not in codes or trial.balances() != [1 + has_committed] * 2:
        raise Wrong(f"the balances are {trial.balances()} after {outcome}")
    require_clean_connections(trial, outcome)


def work_chooses_another_database(trial: Trial) -> None:
    """Work that switches back has its proof. `tenant` has Holdfast's schema too, and `plain` has none."""
    home, plain, tenant = trial.database, Database(trial.database.url), Database(trial.database.url)
    tenant.install()
    for database in plain, tenant:
        database.install_once(WIRES["mysql"].ROUTINES)
    worker = trial.bench.worker(0)

    def pay(*steps: str) -> Outcome:
        """The second deposit needs the permission of the first lock."""
        new = Trial(trial.bench)
        is_permitted = f"LOCATE('{hashlib.sha256(new.name.encode()).hexdigest()[:32]}', @holdfast_passed) > 0"
        deposit = f"sql={new.increment(1).replace('account', f'{home.name}.account')} AND {is_permitted}"
        outcome = worker(to_home, *locking(new), new.increments[0], *steps, deposit)
        judge_rows(new, outcome)
        require_clean_connections(trial, outcome)
        return outcome

    to_home, to_plain, to_tenant = (f"sql=USE {database.name}" for database in (home, plain, tenant))
    pay(to_plain, to_home).require_ok()
    pay(to_tenant, lock("inner")).require_ok()
    outcome = pay(to_plain)  # Java can go back for the proof, and JPA wraps an error of its commit
    if outcome.code not in ("ok", "HF_ETRANSACTION") and "must switch back" not in outcome.text:
        raise Refused(f"the outcome in a database without the routines is {outcome}")
    trial.bench.retire(worker)


def count_requests(trial: Trial) -> None:
    """Compares the library's transaction with and without the lock. A pool may add a request to any single call."""
    def fewest(*words: str) -> int:
        counts = []
        for _ in range(4):
            worker.proxy.round_trips.clear()
            worker(*words, *trial.increments).require_ok()
            counts.append(len(worker.proxy.round_trips))
        return min(counts)

    worker = trial.bench.worker(0)
    without = fewest()
    most = 3 if trial.bench.library == "druid" else 2  # its wall lets no savepoint share a request with the lock
    if (own := fewest(*locking(trial)) - without) > most:
        raise Refused(f"the lock has cost {own} requests: {[bytes(trip[5:45]) for trip in worker.proxy.round_trips]}")


def faults_of_holdfast(bench: Bench) -> Iterator[Cell]:
    for fault in WIRES[bench.database.dialect].FAULTS:
        for shape, words in ("", one_lock), ("-nested", nested_locks):
            function = functools.partial(fail_each_statement, words, fault)
            # Version 3 of postgres.js ends its process with its own ROLLBACK on a closed connection.
            if not (bench.library == "postgres.js" and fault in (Fault.LOST_REQUEST, Fault.LOST_REPLY)):
                yield f"fault-{fault.value}{shape}", "unguarded", function
            yield f"fault-{fault.value}{shape}-with-key", "transact", function


# What the work does after it has caught an error.
ENDINGS: dict[str, Words] = {
    "return": lambda trial: [],
    "write": lambda trial: trial.increments[1:],
    "change-no-row": lambda trial: ["try=DELETE FROM account WHERE FALSE"],
    "lock": lambda trial: [lock(trial.name)],
}


def faults_of_the_work(bench: Bench) -> Iterator[Cell]:
    """A join is judged only if it sees the end of the work or of the transaction."""
    calls: list[tuple[str, str, Words]] = [("", "unguarded", locking)]
    if bench.language != "c":
        calls.append(("-joined-key", "joined", lambda trial: [trial.lock, trial.key]))
    if bench.library in JOIN_SEES_THE_COMMIT:
        calls.append(("-joined", "joined", lambda trial: [trial.lock]))
    for suffix, form, terms in calls:
        if bench.database.dialect == "postgresql":
            yield f"caught-error{suffix}", form, functools.partial(work_catches_an_error, terms, ENDINGS["return"])
            continue
        for name, ending in ENDINGS.items():
            yield f"caught-deadlock-and-{name}{suffix}", form, functools.partial(work_catches_a_deadlock, terms, ending)
    if bench.database.dialect == "postgresql":
        yield "caught-error-and-lock", "unguarded", functools.partial(work_catches_an_error, locking, ENDINGS["lock"])
        yield "caught-error-and-late-proof", "unguarded", proof_is_late
    if bench.library in BARE:
        for statement in "COMMIT", "ROLLBACK", "COMMIT and BEGIN", "ROLLBACK and BEGIN":
            name = f"last-step-{statement.lower().replace(' ', '-')}"
            yield name, "unguarded", functools.partial(work_ends_its_transaction, statement)


def with_routines(function: Callable[[Trial], None], trial: Trial) -> None:
    trial.database.install_once(WIRES[trial.database.dialect].ROUTINES)
    try:
        function(trial)
    except Exception:
        trial.bench.retire(trial.bench.worker(0))  # what it has left must not count against the next cell
        raise


def cells_of(bench: Bench) -> Iterator[Cell]:
    """Yields the name, the form and the function of each cell."""
    if bench.database.dialect == "sqlite":
        return
    for name, form, function in *faults_of_holdfast(bench), *faults_of_the_work(bench):
        yield f"lock-in-{name}", form, functools.partial(with_routines, function)
    if bench.database.dialect == "mysql":
        yield "lock-in-other-database", "unguarded", functools.partial(with_routines, work_chooses_another_database)
    yield "lock-in-requests", "unguarded", count_requests
