# SPDX-License-Identifier: MIT
"""Today's installer migrates each release's schema of the guards, with the rows that the release's routines wrote."""

import hashlib
import re
import secrets
import threading
from concurrent.futures import ThreadPoolExecutor
from itertools import count

import pytest
from database import DIALECT, Session, apply_schema
from protection import DEPOSIT, IS_MYSQL, OWN_LOCK, doctor, guarded, protect
from releases import has, number, releases, script
from support import HOLDFAST, eventually, output, refused, stamp
from test_bound_rules import DEPOSIT_OF_OWN, check_binding, tenant
from test_install import new_database, only, start_afresh
from test_lock import locked
from test_scopes import Scope, done
from test_shared import RETRY, read, use_once
from test_take_over import TIMEOUT, enter, take_over

NAME = f"guards-{DIALECT}"
# Of the releases that have the same script, only the first runs.
RELEASES = list({script(NAME, each): each for each in reversed(releases(since="0.2.0"))}.values())[::-1]
WITH_RULES = [each for each in RELEASES if has(each, DIALECT, "rules")]
WITH_UNBOUND_RULES = [each for each in WITH_RULES if number(each) < number("0.10.0")]
UPGRADE = output(HOLDFAST, "schema", "--guards", *["--replace"] * IS_MYSQL, DIALECT)
REQUEST, KEEP_MS, WAIT_MS = hashlib.sha256(b"19.90").hexdigest(), 10**9, 60_000


def call(session, routine, *arguments):
    """Calls a routine that today's schema may lack."""
    form = {"sqlite": "INSERT INTO {} VALUES ({})", "mysql": "CALL {}({})", "postgresql": "SELECT {}({})"}[DIALECT]
    session(form.format(f"holdfast_{routine}", ", ".join("?" * len(arguments))), *arguments)


def released_database(release, folder):
    session = new_database(folder)
    apply_schema(session.url, script(NAME, release))
    return session


def has_bare_marks(release):
    """On a server, the later releases write a mark only with holdfast_open, and always with a result."""
    return DIALECT == "sqlite" or number(release) < number("0.10.0")


def write_mark(session, release, key, request="", result=b""):
    if has_bare_marks(release):
        call(session, "once", key, request, KEEP_MS)
        if result:
            call(session, "complete", key, result)
    else:
        nonce, hex_key = secrets.token_hex(16), key.encode().hex()
        call(session, "open", nonce, "-", hex_key, request or "-", KEEP_MS, WAIT_MS)
        call(session, "close", nonce, hex_key, result.hex() or "-")


def fill(session, release):
    session.begin()
    call(session, "guard", stamp(2))
    write_mark(session, release, "paid é", REQUEST, b"paid\0\xff")
    write_mark(session, release, "bare")
    session("COMMIT")
    if has(release, DIALECT, "scopes"):
        nonce, key = secrets.token_hex(16), b"closed".hex()
        session.begin()
        call(session, "open", nonce, "-", key, REQUEST, KEEP_MS, WAIT_MS)
        call(session, "close", nonce, key, b"paid".hex())
        session("COMMIT")
    if has(release, DIALECT, "transaction locks"):
        session.begin()
        call(session, "guard", stamp(2, name="locked"))
        session("COMMIT")
        session.begin()
        call(session, "lock", '["locked", "new"]' if IS_MYSQL else ["locked", "new"], WAIT_MS)
        session("COMMIT")


def add_rule(session, release):
    session("CREATE TABLE account AS SELECT 1 AS id, 0 AS balance")
    if IS_MYSQL:
        apply_schema(session.url, script("rule-mysql", release))
    else:
        session("SELECT holdfast_protect('account', lock => ?)", OWN_LOCK)


def rows_of(session):
    tables = [session(f"SELECT * FROM holdfast_{table} ORDER BY name") for table in ("guards", "done")]
    return [[bytes(value) if isinstance(value, memoryview) else value for value in row] for row in sum(tables, [])]


def check_stamps(session, release):
    with refused("LK001"):
        session.guard(stamp(1))
    session.guard(stamp(2))
    if has(release, DIALECT, "transaction locks"):
        with refused("LK001"):
            session.guard(stamp(2, name="locked"))
        session.guard(stamp(3, name="locked"))
        session.guard(stamp(1, name="new"))


def check_marks(session, release):
    no_result = b"" if has_bare_marks(release) else b"\x1eholdfast:bytes\n"
    for key, request, result in ("paid é", REQUEST, b"paid\0\xff"), ("bare", "", no_result):
        assert [(found, bytes(stored)) for found, stored in session("result", key)] == [(request, result)]
        with refused("LK006"):
            session.transact("once", key, request, KEEP_MS)
    with refused("LK007"):
        session.transact("once", "paid é", "0" * 64, KEEP_MS)
    if DIALECT == "sqlite":
        return
    session.begin()
    assert Scope(session, key="paid é".encode(), request=REQUEST).state == done(b"paid\0\xff")
    if has(release, DIALECT, "scopes"):
        assert Scope(session, key=b"closed", request=REQUEST).state == done()
    if DIALECT == "postgresql":  # the table has got today's check at the commit
        Scope(session, key=b"other")
        with refused("LK011"):
            session("COMMIT")
    session.rollback()


def check_rule(session):
    with refused("needs the lock 'account:1'"):
        session(DEPOSIT)
    session("DELETE FROM holdfast_guards")  # guarded() has the first fence
    with guarded(session, "account:1"):
        session(DEPOSIT)
    assert session.balance() == 10
    if IS_MYSQL:  # an old rule knows nothing of the index that so many locks have
        many = [f"account:{each}" for each in range(2, 200)]
        with guarded(session, "account:1", *many):
            session(DEPOSIT)
        with refused("needs the lock 'account:1'"), guarded(session, *many):
            session(DEPOSIT)


@pytest.mark.parametrize("release", RELEASES)
def test_the_installer_keeps_all_rows_and_settings(release, tmp_path):
    old = released_database(release, tmp_path)
    fill(old, release)
    if has(release, DIALECT, "rules"):
        add_rule(old, release)
    if has(release, DIALECT, "take-over"):
        call(old, "take_over", 17)
    rows = rows_of(old)
    apply_schema(old.url, UPGRADE)
    new = Session(old.url)
    assert rows_of(new) == rows
    findings = doctor(new.url)
    assert "danger" not in findings
    check_stamps(new, release)
    check_marks(new, release)
    if has(release, DIALECT, "take-over"):
        assert re.search(r"take-over.* 17 ?s", findings), findings
    if has(release, DIALECT, "rules"):
        assert "account: the rule is in force" in findings
        check_rule(new)
        new("ALTER TABLE account DROP id CASCADE")
        assert "danger rules: account: the rule is broken" in doctor(new.url)
        protect(new)
        assert "danger" not in doctor(new.url)


@pytest.mark.parametrize("release", RELEASES)
def test_an_old_schema_and_the_loss_of_its_table_are_noticed(release, tmp_path):
    session = released_database(release, tmp_path)
    if DIALECT != "sqlite":
        assert "danger schema: the schema is old" in doctor(session.url)
    if IS_MYSQL:
        with refused("LK017"):
            apply_schema(session.url)
        apply_schema(session.url, UPGRADE)
    session("DROP TABLE holdfast_done")
    start_afresh(session, "was dropped")


if DIALECT != "sqlite":

    def test_take_over_works_in_the_oldest_tables(tmp_path):
        session = released_database(RELEASES[0], tmp_path)
        fill(session, RELEASES[0])
        apply_schema(session.url, UPGRADE)
        take_over(session, 1)
        silent, later = Session(session.url), Session(session.url)
        enter(silent, stamp(3))
        assert "take-over has ended" in enter(later, stamp(4))

    def test_the_last_releases_names_can_be_shared_beside_its_clients(tmp_path):
        old = released_database("0.10.0", tmp_path)
        fill(old, "0.10.0")
        apply_schema(old.url, UPGRADE)
        first, second = Session(old.url), Session(old.url)
        use_once(first, "locked")
        lock = "lock", "#holdfast-digests:" + hashlib.sha256(b"locked").hexdigest()[:32], 0
        for writer in lock, ("join", stamp(3, name="locked"), 0):
            readers = [read(each, "locked", wait_ms=0) for each in (first, second)]
            old.begin("REPEATABLE READ")
            old.count("holdfast_done")
            old("SAVEPOINT trying")
            with refused(TIMEOUT):
                call(old, *writer)
            old("ROLLBACK TO trying")
            for reader in readers:
                reader("COMMIT")
            with refused(RETRY):
                call(old, *writer)
            old.rollback()
        check_stamps(old, "0.10.0")


@only("postgresql")
@pytest.mark.parametrize("release", WITH_RULES)
def test_the_doctor_finds_a_replaced_column_of_an_old_rule(release, tmp_path):
    session = released_database(release, tmp_path)
    session("CREATE TABLE account (id INT, balance INT)")
    protect(session, lock=OWN_LOCK, operations=["update"], columns=["balance"])
    apply_schema(session.url)
    for column in "id", "balance":
        session(f"ALTER TABLE account RENAME {column} TO former")
        assert "note rules: account: the rule checks a column that is now named former" in doctor(session.url)
        session(f"ALTER TABLE account ADD {column} INT")
        assert "danger rules: account: the rule is broken" in doctor(session.url)
        session(f"ALTER TABLE account DROP {column}; ALTER TABLE account RENAME former TO {column}")


@only("postgresql")
@pytest.mark.parametrize("release", WITH_UNBOUND_RULES)
def test_the_installer_binds_a_rule_where_no_other_schema_can_be_meant(release, tmp_path):
    url = new_database(tmp_path).url
    own, other = tenant(url, "own", script(NAME, release)), tenant(url, "other")
    own("CREATE TABLE public.shared AS TABLE account; CREATE TABLE paused AS TABLE account")
    own("CREATE TABLE entry (id INT) PARTITION BY LIST (id); CREATE TABLE rest PARTITION OF entry DEFAULT")
    for table in "account", "public.shared", "paused", "entry":
        own("SELECT holdfast_protect(?, lock => ?)", table, OWN_LOCK)
    protect(other)
    own("ALTER TABLE paused DISABLE TRIGGER USER; ALTER TABLE account RENAME id TO number")
    apply_schema(own.url)
    check_binding(own, other, DEPOSIT_OF_OWN.replace("id =", "number ="))
    check_binding(own, other, "INSERT INTO own.entry VALUES (1)")
    own("DELETE FROM paused")
    for session in own, other:
        with guarded(session, "account:1"):
            session("UPDATE public.shared SET balance = 1")
    with refused("LK012"):
        own("UPDATE public.shared SET balance = 2")
    assert re.search("note rules: public.shared: the rule is in force, but .*protect the table again", doctor(own.url))


@only("postgresql")
@pytest.mark.parametrize("release", WITH_UNBOUND_RULES)
@pytest.mark.parametrize("obstacle", ["SELECT FROM account", "SELECT holdfast_guard(?)"])
def test_an_open_transaction_leaves_the_rule_as_it_was(release, obstacle, tmp_path):
    old = released_database(release, tmp_path)
    add_rule(old, release)
    old.begin()
    old(obstacle, *[stamp(1)] * obstacle.count("?"))
    apply_schema(old.url)
    if "guard" in obstacle:
        old("UPDATE account SET balance = 0")
    old("COMMIT")
    check_rule(old)
    assert "note rules: account: the rule is in force, but" in doctor(old.url)


@only("postgresql")
def test_a_rule_that_stays_unbound_sees_each_of_many_locks(tmp_path):
    session = released_database(WITH_UNBOUND_RULES[-1], tmp_path)
    session("CREATE TABLE account AS SELECT id, 0 AS balance FROM generate_series(1, 300) id")
    protect(session, lock=OWN_LOCK)
    session("BEGIN; SELECT FROM account")  # so that the installer leaves the rule
    apply_schema(session.url)
    session("COMMIT")
    assert session("SELECT holdfast_has_older_checks()") == [(True,)]
    with locked(session, *(f"account:{each}" for each in range(1, 301))):
        session("UPDATE account SET balance = 10")


@only("postgresql")
def test_a_rule_that_was_bound_by_its_own_routine_stays_bound(tmp_path):
    url = new_database(tmp_path).url
    own, other = tenant(url, "own", script(NAME, "0.9.0")), tenant(url, "other")
    own("SELECT holdfast_protect_bound('account', lock => ?)", OWN_LOCK)
    apply_schema(own.url)
    check_binding(own, other)
    assert "fine rules: account" in doctor(own.url)


@pytest.mark.parametrize("release", RELEASES)
def test_the_releases_clients_work_during_the_upgrade(release, tmp_path):
    """Their stamps race, so only the guard keeps their deposits apart."""
    session, fences, paid, stop = released_database(release, tmp_path), count(1), [], threading.Event()
    session("CREATE TABLE account AS SELECT 1 AS id, 0 AS balance")
    fill(session, release)

    def work():
        own = Session(session.url)
        while not stop.wait(0.005):
            fence = next(fences)
            own.begin("IMMEDIATE" if DIALECT == "sqlite" else "")
            try:
                call(own, "guard", stamp(fence, name="busy"))
                write_mark(own, release, f"order {fence}")
                own.deposit()
                own("COMMIT")
                paid.append(fence)
            except Exception as error:
                own.rollback()
                if not re.search("LK001|PROCEDURE .* does not exist", str(error)):  # MySQL drops what it replaces
                    raise

    def await_deposits():
        wanted = len(paid) + 10
        eventually(lambda: len(paid) >= wanted or any(worker.done() for worker in workers))

    with ThreadPoolExecutor(3) as pool:
        workers = [pool.submit(work) for _ in range(3)]
        try:
            await_deposits()
            apply_schema(session.url, UPGRADE)
            await_deposits()
        finally:
            stop.set()
    assert [worker.result() for worker in workers] == [None] * 3
    assert (session.balance(), session.count("holdfast_done WHERE name LIKE 'order %'")) == (10 * len(paid), len(paid))
    assert "fine schema: the schema is current" in doctor(session.url)
    check_stamps(session, release)
    check_marks(session, release)


@pytest.mark.parametrize("release", RELEASES)
def test_uninstalling_removes_the_releases_routines_too(release, tmp_path):
    if DIALECT == "sqlite":
        return
    session = released_database(release, tmp_path)
    apply_schema(session.url, UPGRADE)
    apply_schema(session.url, output(HOLDFAST, "schema", "--guards", "--uninstall", DIALECT))
    here = "DATABASE()" if IS_MYSQL else "current_schema()"
    assert session(f"SELECT routine_name FROM information_schema.routines WHERE routine_schema = {here}") == []
