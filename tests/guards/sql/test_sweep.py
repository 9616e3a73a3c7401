# SPDX-License-Identifier: MIT
"""Old rows go without a cron job, and no transaction notices that."""

import secrets
from concurrent.futures import ThreadPoolExecutor
from itertools import cycle, islice

import pytest
from database import LEVELS, Session, apply_schema, blocked, dump
from entries import Entry
from protection import IS_MYSQL
from support import eventually, refused, stamp
from test_install import new_database, only, with_path
from test_lock import digest, lock
from test_take_over import new_account, without_pooler

EXPIRED, KEPT = "2020-01-01", "5000-01-01"
OLD_MARKS = f"holdfast_done WHERE expires_at <= '{EXPIRED}'"
DIGITS = " UNION ALL ".join(f"SELECT {digit} AS d" for digit in range(10))
NUMBERS = "(SELECT {} AS n FROM {}) numbers".format(
    " + ".join(f"{10**place} * t{place}.d" for place in range(5)),
    ", ".join(f"({DIGITS}) t{place}" for place in range(5)),
)


def insert(session, table, values, count):
    """These rows come from no commit that would prune."""
    session.begin()
    session(f"INSERT INTO holdfast_{table} SELECT {values} FROM {NUMBERS} WHERE n < {count}")
    session("COMMIT" if IS_MYSQL else "SET CONSTRAINTS ALL IMMEDIATE; COMMIT")


def add_marks(session, suffix, count, expires_at):
    insert(session, "done", f"CONCAT(n, ' {suffix}'), '', '', '0', '{expires_at}'", count)


def add_old_guards(session, count):
    values = "LEFT(SHA2(n, 256), 32), '', 1, 1" if IS_MYSQL else f"MD5(CONCAT(n)), '', '{EXPIRED}'"
    insert(session, "guards", values, count)
    if not IS_MYSQL:  # the trigger of the commit has renewed them
        session(f"UPDATE holdfast_guards SET used_at = '{EXPIRED}' WHERE stamp = ''")


def use_many_names(session, count=4000):
    """With 4000, the commit is all but certain to prune."""
    lock(session, *(secrets.token_hex(8) for _ in range(count)))


def sweep(session, level="", names=4000):
    if IS_MYSQL:
        session("CALL holdfast_sweep()")
    else:
        session.begin(level)
        use_many_names(session, names)
        session("COMMIT")


def sweep_until(condition, *sessions):
    """The sessions take turns. On PostgreSQL a sweep begins at a page chosen by chance, so the limit is a count."""
    for session in islice(cycle(sessions), 1000):
        sweep(session, names=300)
        if condition():
            return
    pytest.fail("old rows are left after 1000 sweeps")


@pytest.fixture(autouse=True)
def no_empty_pages(new):
    new("TRUNCATE holdfast_guards")
    new("TRUNCATE holdfast_done")


def test_it_reaches_each_old_row_among_many_that_are_kept(old, new):
    add_marks(new, "kept", 20_000, KEPT)
    add_marks(new, "old", 3000, EXPIRED)
    add_old_guards(new, 3000)
    new.guard(stamp(2))
    new.age_guards(0 if IS_MYSQL else 7.9)
    old_guards = "holdfast_guards WHERE " + ("used_s = 1" if IS_MYSQL else f"used_at <= '{EXPIRED}'")
    sweep_until(lambda: new.count(OLD_MARKS) + new.count(old_guards) == 0, new, old)
    assert new.count(f"holdfast_done WHERE expires_at = '{KEPT}'") == 20_000
    with refused("LK001"):
        new.guard(stamp(1))


def test_it_passes_over_rows_that_are_in_use(old, new):
    add_marks(new, "old", 50, EXPIRED)
    with Entry("open", old, ["-"], key="7 old").transaction():
        sweep_until(lambda: new.count(OLD_MARKS) == 1, new)
    assert new("result", "7 old")


@only("mysql")
@pytest.mark.parametrize("table", ["guards", "done"])
def test_a_sweep_frees_more_than_was_added(new, table):
    add_old_guards(new, 8000) if table == "guards" else add_marks(new, "old", 8000, EXPIRED)
    new("CALL holdfast_sweep_for(5000)")
    assert new.count(f"holdfast_{table}") < 3000


@only("mysql")
def test_a_sweep_looks_at_more_than_was_added(new):
    add_marks(new, "kept", 10_000, KEPT)
    new(f"INSERT INTO holdfast_done VALUES ('old, and the last', '', '', 0, '{EXPIRED}')")
    new("CALL holdfast_sweep_for(4000)")
    assert new.count(OLD_MARKS) == 0


@only("postgresql")
@pytest.mark.parametrize("key_bytes, result_bytes, calls", [(16, 1800, 1500), (1800, 16, 1500), (16, 600_000, 20)])
def test_it_keeps_up_with_large_marks(new, key_bytes, result_bytes, calls):
    for _ in range(calls):
        nonce, key = secrets.token_hex(16), secrets.token_hex(key_bytes // 2).encode().hex()
        new.begin()
        new("open", nonce, "-", key, "-", 1, 60_000)
        new("close", nonce, key, secrets.token_hex(result_bytes))
        new("COMMIT")
    assert new.count("holdfast_done") < calls / 3


def test_a_small_call_does_not_pay_for_all_large_results(new):
    """No server reads 100 MB in the time of one sweep."""
    if not IS_MYSQL:
        new("ALTER TABLE holdfast_done ALTER result SET STORAGE EXTERNAL")
    result = "REPEAT('x', 1000000)" + ("" if IS_MYSQL else "::bytea")
    insert(new, "done", f"CONCAT(n, ' old'), '', {result}, '0', '{EXPIRED}'", 100)
    while new.count(OLD_MARKS) == 100:
        if IS_MYSQL:
            sweep(new)
        else:
            new.transact("once", secrets.token_hex(8), "", 10**9)
    assert new.count(OLD_MARKS) > 0


@only("mysql")
@pytest.mark.parametrize("count", [2, 20, 300])
def test_a_sweep_locks_no_gap_and_no_other_row(old, new, count):
    """In a small table of mostly old rows, the server would rather scan than look each row up.

    The lookup of a page's first row also locks the gap before it. These fixed names lie in no such gap.
    """
    new.guard(stamp(1))
    add_old_guards(new, count)
    new("CREATE TRIGGER slow AFTER DELETE ON holdfast_guards FOR EACH ROW DO GET_LOCK('go_on', 60)")
    new("DO GET_LOCK('go_on', 60)")
    try:
        sweeping = ThreadPoolExecutor(1).submit(sweep, old)
        eventually(lambda: new.count("information_schema.processlist WHERE state = 'User lock'"))
        new.begin()
        lock(new, "account:1", *(f"0:{number}" for number in range(100)))
        new("COMMIT")
    finally:
        new("DO RELEASE_LOCK('go_on')")
        sweeping.result(60)
        new("DROP TRIGGER slow")
    assert new.count("holdfast_guards") == 101


@without_pooler
def test_it_needs_no_right_to_delete(new):
    url = new_account(new)
    if IS_MYSQL:
        new(f"GRANT EXECUTE ON PROCEDURE holdfast_sweep TO {url.split('//')[1].split('@')[0]}")
    add_marks(new, "old", 50, EXPIRED)
    sweep_until(lambda: new.count(OLD_MARKS) == 0, Session(url))


@pytest.mark.parametrize("call", ["guard", "lock", "key"])
def test_a_free_name_is_not_busy_while_its_row_is_pruned(url, old, new, call):
    """A trigger keeps the row locked for longer than the caller wants to wait."""
    table = "holdfast_done" if call == "key" else "holdfast_guards"
    if call == "key":
        add_marks(new, "old", 1, EXPIRED)
    else:
        new.guard(stamp(1))
        new.age_guards(9)
    if IS_MYSQL:
        new(f"CREATE TRIGGER slow BEFORE DELETE ON {table} FOR EACH ROW DO SLEEP(0.3)")
    else:
        body = "BEGIN PERFORM pg_sleep(0.3); RETURN OLD; END"
        new(f"CREATE OR REPLACE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS '{body}'")
        new(f"CREATE TRIGGER slow BEFORE DELETE ON {table} FOR EACH ROW EXECUTE FUNCTION slow()")
    sleepers = "information_schema.processlist WHERE state = 'User sleep'"
    sleepers = sleepers if IS_MYSQL else "pg_stat_activity WHERE wait_event = 'PgSleep'"
    try:
        sweeping = ThreadPoolExecutor(1).submit(sweep, old)
        eventually(lambda: sweeping.done() or new.count(sleepers))
        if call == "lock":
            new.transact("lock", f"#holdfast-digests:{digest('account:1')}", 0)
        else:
            Entry("open", new, [stamp(2) if call == "guard" else "-"], "0 old" * (call == "key"), wait_ms=0).pay()
        sweeping.result(60)
    finally:
        new("DROP TRIGGER slow" + ("" if IS_MYSQL else f" ON {table}"))


@only("mysql")
def test_a_sweep_is_bounded_and_leaves_the_session_as_it_was(new):
    add_marks(new, "old", 20_000, EXPIRED)
    turn = "CONCAT('holdfast_prune_', CRC32(DATABASE()))"
    settings = f"SELECT @@innodb_lock_wait_timeout, @@lock_wait_timeout, @@group_concat_max_len, IS_FREE_LOCK({turn})"
    before = new(settings)
    new("SET autocommit = 0, sql_safe_updates = 1, completion_type = 2")
    sweep(new)
    new("SET TRANSACTION READ WRITE")  # the server refuses this inside a transaction
    assert new(settings) == before and 0 < new.count(OLD_MARKS) < 20_000
    new.deposit()
    with refused("LK003.*outside a transaction"):
        sweep(new)
    assert new.balance() == 10


@only("mysql")
def test_an_installation_sweeps(new):
    add_marks(new, "old", 1, EXPIRED)
    apply_schema(new.url)
    assert new.count("holdfast_done") == 0


@only("postgresql")
@pytest.mark.parametrize("level", LEVELS[1:])
def test_no_level_fails_and_only_serializable_does_not_prune(old, new, level):
    add_marks(new, "old", 50, EXPIRED)
    new.begin(level)
    use_many_names(new)
    old("DELETE FROM holdfast_done WHERE name = '7 old'")
    new("COMMIT")
    sweep(new, level)
    assert new.count(OLD_MARKS) == (49 if level == "SERIALIZABLE" else 0)


@only("postgresql")
@pytest.mark.parametrize("statement", ["SET CONSTRAINTS ALL IMMEDIATE", "SELECT check_now()"])
def test_an_early_check_of_constraints_does_not_prune(new, statement):
    new("CREATE OR REPLACE FUNCTION check_now() RETURNS void LANGUAGE sql AS 'SET CONSTRAINTS ALL IMMEDIATE'")
    add_marks(new, "old", 50, EXPIRED)
    new.begin()
    use_many_names(new)
    new(statement)
    assert new.count(OLD_MARKS) == 50
    new("COMMIT")


@only("postgresql")
def test_it_comes_after_a_deferred_check_that_waits(url, old, new):
    new("CREATE TABLE entry (account INT REFERENCES account INITIALLY DEFERRED)")
    add_marks(new, "old", 50, EXPIRED)
    old("BEGIN; SELECT FROM account FOR UPDATE")
    new.begin()
    use_many_names(new)
    new("INSERT INTO entry VALUES (1)")
    committing = blocked(lambda: new("COMMIT"))
    observer = Session(url)
    eventually(lambda: observer.count("pg_locks WHERE NOT granted"))
    old("SELECT FROM holdfast_done FOR UPDATE NOWAIT; COMMIT")
    committing.result(60)
    assert new.count(OLD_MARKS) == 0
    new("DROP TABLE entry")


@only("postgresql")
def test_a_locked_table_and_another_search_path_do_not_stop_a_commit(old, new):
    old("BEGIN; LOCK holdfast_done")
    sweep(new)
    old("ROLLBACK")
    new.begin()
    for number in range(2000):
        new("once", str(number), "", 10**9)
    new("SET LOCAL search_path = information_schema")
    new("COMMIT")
    assert new.count("holdfast_done") == 2000


@only("postgresql")
@without_pooler
def test_it_touches_only_its_owners_tables_and_only_at_a_commit(tmp_path):
    owner = new_database(tmp_path)
    tenant = with_path(owner, "tenant")
    for session in owner, tenant:
        apply_schema(session.url)
        add_marks(session, "old", 50, EXPIRED)
    tenant("SELECT holdfast_sweep('tenant')")
    sweep(owner)
    assert (owner.count(OLD_MARKS), tenant.count(OLD_MARKS)) == (0, 50)
    tenant("CREATE ROLE keeper; GRANT ALL ON SCHEMA tenant TO keeper; ALTER TABLE holdfast_done OWNER TO keeper")
    sweep(tenant)
    assert tenant.count(OLD_MARKS) == 50
    tenant("COMMENT ON FUNCTION holdfast_schema_digest IS NULL")
    apply_schema(tenant.url)
    sweep(tenant)
    assert tenant.count(OLD_MARKS) == 0


@only("postgresql")
@without_pooler
def test_a_dump_is_restored_whole(new, tmp_path):
    add_marks(new, "old", 5000, EXPIRED)
    copy = new_database(tmp_path)
    apply_schema(copy.url)
    apply_schema(copy.url, f"BEGIN; {dump(new, '--data-only', '--table=holdfast_*')} COMMIT;")
    assert copy.count(OLD_MARKS) == 5000
