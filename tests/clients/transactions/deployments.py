# SPDX-License-Identifier: MIT
"""Cells for a database that stands behind a proxy, has servers that lag, or is upgraded under a running client."""
import re
from types import SimpleNamespace

from database import Database
from transaction_lock import lock
from trial import Wrong
from worker import Refused

# A standby cancels a query with this state when it conflicts with the recovery.
CONFLICTING_QUESTION = """CREATE OR REPLACE FUNCTION public.pg_is_in_recovery() RETURNS bool LANGUAGE plpgsql
AS $$BEGIN RAISE serialization_failure; END$$"""
# Each call needs one of these.
DROP_OPENINGS = {
    "mysql": [f"DROP PROCEDURE holdfast_{name}" for name in ("begin", "join", "open", "begin_work")],
    "postgresql": [
        "DROP FUNCTION holdfast_open, holdfast_begin_work",
        "DROP FUNCTION holdfast_lock(text, bigint), holdfast_lock(text[], bigint)",
    ],
}


def imitate_lag(database):
    """On MySQL, the routine itself deals with a lag, which tests/guards/sql/test_lagging.py tries on real servers."""
    database("CREATE FUNCTION public.pg_is_in_recovery() RETURNS bool LANGUAGE sql AS 'SELECT true'",
             "CREATE FUNCTION public.txid_status(bigint) RETURNS text LANGUAGE sql AS $$SELECT 'in progress'$$",
             f"ALTER DATABASE {database.name} SET search_path = public, pg_catalog")


def lagging_server(trial):
    database = Database(trial.database.url)
    database.install()
    account = database.new_account(trial.accounts[0])
    imitate_lag(database)
    worker, words = trial.bench.new_worker(database), [trial.lock, "retries=2", f"sql={trial.increment(0)}"]
    outcome = worker(*words, "late=SELECT 1")
    if database.balance(account) != 1 or not (outcome.ok or "replica" in outcome.text):
        raise Wrong(f"the balance is {database.balance(account)}, and the outcome is {outcome}")
    outcomes = [worker(*words, "late=ROLLBACK")]
    database(CONFLICTING_QUESTION)
    outcomes.append(worker(*words, "late=SELECT 1"))
    if database.balance(account) != 2 + outcomes[0].ok or outcomes[1].invites_retry:
        raise Wrong(f"the balance is {database.balance(account)}, and the outcomes are {outcomes}")


def behind_proxysql(trial):
    """After the SET of a user's variable, ProxySQL refuses each query that its rules send to another server."""
    worker = trial.bench.worker(0)
    worker.proxy.round_trips.clear()
    for words in [], [], ["fail"]:
        worker(trial.lock, trial.key + "".join(words), *words)
    if found := re.search(rb"SET @\w+", b"".join(worker.proxy.round_trips)):
        raise Refused(f"{found[0]} ties the connection to the writer")


def missing_routines(trial):
    """Each call fails before its work, and names the remedy. After the installation, the same client goes on."""
    database = Database(trial.database.url)
    database.install()
    database(*DROP_OPENINGS[database.dialect])
    account, worker = database.new_account(trial.accounts[0]), trial.bench.new_worker(database)
    calls = {"transact": [trial.lock, trial.key], "unguarded": [lock(trial.name)]}
    if trial.bench.language != "c":
        calls["joined"] = [trial.lock, f"{trial.key}-joined"]
    for form, terms in calls.items():
        outcome = worker(*terms, *trial.first_half, command=form)
        if database.balance(account) != 0:
            raise Wrong(f"{form} has committed without its routine: {outcome}")
        if outcome.code != "HF_ETRANSACTION" or "holdfast schema --guards" not in outcome.text:
            raise Refused(f"{form} does not name the remedy: {outcome}")
    worker(command="install").require_ok()
    for form, terms in calls.items():
        worker(*terms, *trial.first_half, command=form).require_ok()
    if database.balance(account) != len(calls):
        raise Wrong(f"the balance is {database.balance(account)} after {len(calls)} payments")


def second_service(trial):
    """Its account may use the schema, but not change it. So only a current schema lets its installation succeed."""
    database, user = Database(trial.database.url), f"billing_{trial.name[:16]}"
    account = database.new_account(trial.accounts[0])
    if database.dialect == "mysql":
        database(f"CREATE USER {user}", f"GRANT SELECT, INSERT, UPDATE, DELETE, EXECUTE ON {database.name}.* TO {user}")
    else:
        database(f"CREATE USER {user}", f"GRANT pg_read_all_data, pg_write_all_data TO {user}")
    worker = trial.bench.new_worker(SimpleNamespace(url=database.url.replace("app@", f"{user}@")))
    if worker(command="install").ok:
        raise Wrong("an installation that has created nothing reports a success")
    database.install()
    database(*DROP_OPENINGS[database.dialect])
    if (outcome := worker(command="install")).ok:
        raise Wrong("an installation that has left routines missing reports a success")
    if outcome.code != "HF_ETRANSACTION" or "owner" not in outcome.text:
        raise Refused(f"the refused installation does not name the remedy: {outcome}")
    database.install()
    worker(command="install").require_ok()
    worker(trial.lock, trial.key, *trial.first_half).require_ok()
    if database.balance(account) != 1:
        raise Wrong(f"the balance is {database.balance(account)}")


DEPLOYMENTS = {
    "mysql": {"behind-proxysql": behind_proxysql, "missing-routines": missing_routines,
              "upgrade-denied": second_service},
    "postgresql": {"lagging-server": lagging_server, "missing-routines": missing_routines,
                   "upgrade-denied": second_service},
    "sqlite": {},
}
