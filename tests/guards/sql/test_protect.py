# SPDX-License-Identifier: MIT
"""Protected tables, on PostgreSQL and MySQL."""

import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, nullcontext

import pytest
from database import Session, apply_schema, blocked
from protection import DEPOSIT, IS_MYSQL, OWN_LOCK, bypass, guarded, protect, quoted
from support import HOLDFAST, refused, run, stamp

INSERT, DELETE = "INSERT INTO account VALUES (2, 0)", "DELETE FROM account WHERE id = 2"


@pytest.fixture(autouse=True)
def remove_protection(new):
    yield
    new.rollback()
    new("DROP TABLE IF EXISTS other")
    protect(new, mode="off")
    if not IS_MYSQL:
        new("SELECT holdfast_note_passes(false)")


def test_any_lock_or_key_admits_writes_until_the_transaction_ends(new):
    protect(new)
    for names, key in (["any"], "-"), ([], "6a6f62"):
        for write in INSERT, DEPOSIT, DELETE:
            with refused(rf"LK012: {write[:6]} of \S*account .*needs a lock or a key; write in.* Holdfast transaction"):
                new(write)
            with guarded(new, *names, key=key):
                new(write)
            new("DELETE FROM holdfast_done")
    assert new("SELECT * FROM account") == [(1, 20)]


def test_a_row_needs_its_own_lock_except_for_its_insert(new):
    protect(new, lock=OWN_LOCK)
    with guarded(new, "account:1"):
        new(INSERT)
        new(DEPOSIT)
    conflict = "ON DUPLICATE KEY UPDATE" if IS_MYSQL else "ON CONFLICT (id) DO UPDATE SET"
    for write in DELETE, "UPDATE account SET balance = 5", f"{INSERT} {conflict} balance = 5":
        with refused("needs the lock 'account:2'"), guarded(new, "account:1"):
            new(write)
    with refused("LK012"), guarded(new, key="6a6f62"):
        new(DEPOSIT)
    for held, missing in ("account:2", "account:3"), ("account:3", "account:2"):
        with refused(f"the lock '{missing}'"), guarded(new, held):
            new("UPDATE account SET id = 3 WHERE id = 2")
    with guarded(new, *(f"account:{number}" for number in range(200))):
        new("UPDATE account SET id = 3 WHERE id = 2")
    assert new("SELECT * FROM account ORDER BY id") == [(1, 10), (3, 0)]


@pytest.mark.parametrize("operations", [["locked_insert"], ["insert", "locked_insert", "update"]])
def test_a_locked_insert_needs_the_rows_own_lock(new, operations):
    protect(new, lock=OWN_LOCK, operations=operations)
    with refused("INSERT .* needs the lock 'account:2'"), guarded(new, "account:1", key="6a6f62"):
        new(INSERT)
    with guarded(new, "account:2"):
        new(INSERT)
    assert new.count("account") == 2


# The changes, the column that has the money afterwards, and whether the rule then holds on PostgreSQL and on MySQL.
CHANGES = [
    ("ADD more INT; DROP note CASCADE", "total", True, True),
    ("RENAME COLUMN total TO cents", "cents", True, False),
    ("RENAME COLUMN id TO number", "total", True, False),
    ("DROP total CASCADE; ADD total INT DEFAULT 0", "total", False, True),
    ("RENAME COLUMN total TO former; ADD total INT DEFAULT 0", "total", False, True),
    ("ADD cents INT DEFAULT 0; DROP total CASCADE", "cents", False, False),
    ("DROP id CASCADE", "total", False, False),
    ("DROP id CASCADE; ADD id INT DEFAULT 1", "total", False, True),
]


@pytest.mark.parametrize("changes, column, on_postgresql, on_mysql", CHANGES)
def test_after_a_change_of_columns_the_rule_holds_or_names_its_repair(new, changes, column, on_postgresql, on_mysql):
    new("CREATE TABLE other AS SELECT 1 AS id, 0 AS note, 0 AS total")
    protect(new, "other", lock=OWN_LOCK, operations=["update"], columns=["total"])
    new("UPDATE other SET note = 1")  # the session now has its plans
    for change in changes.split(";"):
        new(f"ALTER TABLE other {change}")
    write, holds = f"UPDATE other SET {column} = {column} + 1", on_mysql if IS_MYSQL else on_postgresql
    with refused("LK012"), guarded(new, "account:2"):
        new(write)
    with nullcontext() if holds else refused("LK012.*broken.*protect the table again"), guarded(new, "account:1"):
        new(write)
    with bypass(new):
        new(write)
    protect(new, "other", columns=[column])
    with guarded(new, "account:1"):
        new(write)
    assert new(f"SELECT {column} FROM other") == [(2 + holds,)]


def test_a_broken_rule_that_warns_refuses_nothing(new):
    new("CREATE TABLE other AS SELECT 1 AS id, 0 AS total")
    protect(new, "other", lock=OWN_LOCK, mode="warn")
    new("ALTER TABLE other DROP id CASCADE")
    new("DELETE FROM other")
    assert "is broken" in str(new("SELECT needed FROM holdfast_warnings") if IS_MYSQL else new.connection.notices)
    assert new.count("other") == 0
    new("DROP TABLE IF EXISTS holdfast_warnings")


def test_a_row_whose_lock_is_null_needs_the_bypass(new):
    protect(new, lock="NULLIF(ROW.id, 1)")
    with refused("the lock NULL"), guarded(new, "1", "NULL"):
        new(DEPOSIT)
    with bypass(new):
        new(DEPOSIT)
    with refused("LK012"):
        new(DEPOSIT)


def test_only_the_chosen_operations_and_columns_are_checked(new):
    new("CREATE TABLE other (id INT, status VARCHAR(9), note TEXT)")
    protect(new, "other", lock="row.id", operations=["UPDATE"], columns=["status"])
    new("INSERT INTO other VALUES (1, 'paid', '')")
    new("UPDATE other SET id = 1, status = 'paid', note = 'as an ORM writes it'")
    for change in "status = 'PAID'", "status = 'paid '", "status = NULL", "id = 2":
        with refused("LK012"):
            new(f"UPDATE other SET {change}")
    new("DELETE FROM other")


def test_a_warning_lets_the_write_pass(new):
    protect(new, lock=OWN_LOCK, mode="warn")
    with guarded(new, "account:1"):
        new(DEPOSIT)
    new(DEPOSIT)
    warnings = new("SELECT needed FROM holdfast_warnings") if IS_MYSQL else new.connection.notices
    assert new.balance() == 20 and len(warnings) == 1 and "the lock 'account:1'" in str(warnings[0])


@pytest.mark.parametrize("table", ["Order", "a'b\"c`d\\ e; -- $$ //", "größe" * 9, "x" * 63])
def test_odd_names_are_quoted(new, table):
    column, text = "ROW. 'a\"`", "VARCHAR(200)" + " CHARACTER SET utf8mb4" * IS_MYSQL
    value, deletion = "東京😀" * 60, f"DELETE FROM {quoted(table)}"
    new(f"CREATE TABLE {quoted(table)} ({quoted(column)} {text})")
    new(f"INSERT INTO {quoted(table)} VALUES (?)", value)
    protect(new, table, lock=f"CONCAT('ROW.ä''', ROW.{quoted(column)})", columns=[column])
    with refused("LK012.*東京.* Holdfast transaction"):
        new(deletion)
    with guarded(new, f"ROW.ä'{value}"):
        new(deletion)
    new(f"DROP TABLE {quoted(table)}")


def test_a_wrong_rule_leaves_the_old_one(new):
    protect(new)
    wrong = [({"lock": "account:7"}, "SQL expression"), ({"lock": ""}, "SQL expression"), ({"lock": "id"}, "id"),
             ({"lock": "ROW.nothing"}, "nothing"), ({"columns": ["nothing"]}, "nothing"), ({"mode": "of"}, "warn"),
             ({"operations": ["locked_insert"]}, "needs the lock"),
             ({"operations": ["select"]}, "insert"), ({"operations": ["insert"], "columns": ["id"]}, "update")]
    for options, cause in wrong:
        with refused(cause):
            protect(new, **options)
        with refused("a lock or a key"):
            new(DEPOSIT)


def test_wrong_writers_do_not_disturb_correct_ones(new, url):
    def write(_):
        session = Session(url)
        with closing(session.connection):
            for _ in range(20):
                with guarded(session, "account:1"):
                    session.deposit()
                with refused("LK012"):
                    session.deposit()

    protect(new, lock=OWN_LOCK)
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(write, range(6)))
    assert new.balance() == 1200


def test_no_write_passes_while_a_rule_is_replaced(old, new):
    protect(new)
    with ThreadPoolExecutor(1) as pool:
        migrations = pool.submit(lambda: [protect(new) for _ in range(5)])
        while not migrations.done():
            with refused("LK012"):
                old(DEPOSIT)
        migrations.result()


def test_the_documented_rights_are_enough(new, url):
    protect(new, lock=OWN_LOCK)
    new("CREATE USER teller")
    rights = ["SELECT, INSERT, UPDATE ON holdfast_guards, holdfast_done"]
    if IS_MYSQL:
        routines = "begin", "join", "write_mark", "end"
        rights = [f"EXECUTE ON PROCEDURE holdfast_{name}" for name in routines]
    for right in "SELECT, UPDATE ON account", *rights:
        new(f"GRANT {right} TO teller")
    teller = Session(url.replace("app@", "teller@"))
    with guarded(teller, "account:1", key="6a6f62"):
        teller(DEPOSIT)
    with refused("the lock 'account:1'"):
        teller(DEPOSIT)


if IS_MYSQL:

    def test_the_bypass_ends_by_itself(new):
        protect(new)
        new("CALL holdfast_bypass(600)")
        new(DEPOSIT)
        new("SET timestamp = ?", int(time.time()) + 602)
        with refused("LK012"):
            new(DEPOSIT)

    def test_a_table_without_transactions_or_with_a_new_name_is_refused(new):
        new("CREATE TABLE earlier (id INT) ENGINE = MyISAM")
        with refused("InnoDB"):
            protect(new, "earlier")
        new("ALTER TABLE earlier ENGINE = InnoDB")
        protect(new, "earlier")
        new("RENAME TABLE earlier TO other")
        for table in "earlier", "other":
            with refused("renamed; drop its trigger holdfast_delete_earlier"):
                protect(new, table, mode="off")

    def test_ignore_and_replace_do_not_hide_a_refusal(new):
        protect(new, lock=OWN_LOCK)
        for write in "UPDATE IGNORE account SET balance = 5", "REPLACE INTO account VALUES (1, 5)":
            with refused("LK012"), guarded(new, "another"):
                new(write)
        assert new.balance() == 0

    @pytest.mark.parametrize("words, cause", [
        ("--protect account postgres", "SELECT holdfast_protect"), ("--protect account sqlite", "mysql and mariadb"),
        ("--protect a --protect b mysql", "only once"), ("--protect account --lock 'a'||ROW.id mysql", "CONCAT"),
        ("--mode warn mysql", "need --protect"), ("--protect account", "its dialect")])
    def test_the_command_names_a_mistake(words, cause):
        result = run(HOLDFAST, "schema", *words.split())
        assert (result.returncode, result.stdout) == (64, "") and re.search(cause, result.stderr)

else:

    def test_each_routine_admits_writes_until_its_rollback(new):
        protect(new)
        calls = ("guard", stamp(1)), ("join", stamp(1), 100), ("once", "a", "", 100)
        new.guard(stamp(1))
        for call in calls:
            new.begin()
            new("SAVEPOINT before_guard")
            new(*call)
            new(DEPOSIT)
            new("ROLLBACK TO before_guard")
            with refused("LK012"):
                new(DEPOSIT)
            new.rollback()

    def test_a_key_that_is_done_admits_nothing(new):
        protect(new)
        new.transact("once", "job", "", 60_000, deposit=True)
        with refused("LK012"):
            new.transact("open", "0" * 32, "-", b"job".hex(), "-", 60_000, 100, deposit=True)

    def test_the_list_and_the_removal(new):
        new("CREATE TABLE other (id INT)")
        protect(new, "other", mode="warn", operations=["update"], columns=["id"])
        protect(new, lock=OWN_LOCK)
        assert new("SELECT * FROM holdfast_protected()") == [
            ("account", OWN_LOCK, ["delete", "insert", "truncate", "update"], None, "refuse"),
            ("other", None, ["update"], ["id"], "warn")]
        protect(new, "other", mode="off")
        new.transact("guard", stamp(1), deposit=True)
        protect(new, mode="off")
        assert new("SELECT tgname FROM pg_trigger WHERE tgname ~ 'holdfast_protect'") == []

    def test_removing_the_last_rule_blocks_no_call(old, new):
        protect(new)
        new.begin()
        protect(new, mode="off")
        old("BEGIN; SET LOCAL lock_timeout = '5s'; SELECT holdfast_guard(?)", stamp(1))
        old("once", "a", "", 9)
        old("COMMIT")
        assert old.count("holdfast_done") == 1

    def test_calls_pass_while_the_first_rule_waits_for_a_long_one(old, new, url):
        with guarded(old, "nightly"):
            with refused("lock timeout"):
                new.transact("SET LOCAL lock_timeout = 300; SELECT holdfast_protect('account')")
            migration = blocked(lambda: protect(new))
            Session(url).transact("join", stamp(1), 20_000, deposit=True)
        migration.result(60)
        assert new.balance() == 10

    def test_a_refused_change_of_a_type_names_the_remedy(new):
        protect(new, lock=OWN_LOCK, columns=["balance"])
        for column in "id", "balance":
            with refused("turn the rule off first"):
                new(f"ALTER TABLE account ALTER {column} TYPE numeric")

    def test_each_write_names_the_repair_after_the_locks_column_is_replaced(new):
        new("CREATE TABLE other AS SELECT 1 AS id")
        protect(new, "other", lock="ROW.id", operations=["locked_insert", "update", "delete"])
        new("ALTER TABLE other RENAME id TO former; ALTER TABLE other ADD id INT DEFAULT 2")
        for write in "INSERT INTO other (id) VALUES (2)", "UPDATE other SET id = 2", "DELETE FROM other":
            with refused("is broken"), guarded(new, "2"):
                new(write)

    def test_a_partition_notices_a_lost_column(new):
        new("CREATE TABLE other (gone INT, id INT, region INT) PARTITION BY LIST (region); ALTER TABLE other DROP gone")
        new("CREATE TABLE other_1 PARTITION OF other DEFAULT; INSERT INTO other VALUES (7, 1)")
        protect(new, "other", lock="ROW.id")
        new("ALTER TABLE other DROP id CASCADE")
        with refused("is broken"):
            new("SET LOCAL search_path = ''; DELETE FROM public.other_1")
        with bypass(new):
            new("DELETE FROM other")
        assert new.count("other") == 0

    def test_a_transaction_that_is_open_during_the_migration_is_not_refused(old, new):
        with guarded(old, "account:1"):
            migration = blocked(lambda: protect(new, lock=OWN_LOCK))
            old(DEPOSIT)
        migration.result(60)

    def test_later_partitions_and_moves_between_them_are_checked(new):
        new("CREATE TABLE other (id INT, region INT) PARTITION BY LIST (region)")
        protect(new, "other", lock="ROW.id", operations=["update"])
        for region in 1, 2:
            new(f"CREATE TABLE other_{region} PARTITION OF other FOR VALUES IN ({region})")
        new("INSERT INTO other VALUES (7, 1)")
        for write in "UPDATE other_1 SET region = 1", "UPDATE other SET region = 2":
            with refused("the lock '7'"):
                new(write)
            with guarded(new, "7"):
                new(write)
        assert new("SELECT target FROM holdfast_protected()") == [("other",)]
        protect(new, "other", mode="warn")
        new("UPDATE other SET region = 1")
        assert new.count("other_1") == 1

    def test_cascades_truncation_and_a_renamed_column(new):
        new("CREATE TABLE other (id INT REFERENCES account ON DELETE CASCADE); INSERT INTO other VALUES (1)")
        protect(new, "other", lock="ROW.id")
        new("ALTER TABLE other RENAME id TO account_id")
        for write in "DELETE FROM account", "TRUNCATE other", "SET LOCAL search_path = ''; DELETE FROM public.other":
            with refused("LK012"), guarded(new, "2"):
                new(write)
        with guarded(new, "1"):
            new("DELETE FROM account")

    def test_a_dropped_column_leaves_the_others_protected(new):
        new("CREATE TABLE other AS SELECT 1 AS total, 1 AS status")
        protect(new, "other", columns=["total", "status"])
        new("ALTER TABLE other DROP status CASCADE")
        with refused("LK012"):
            new("UPDATE other SET total = 2")
        assert new("SELECT columns, mode FROM holdfast_protected()") == [(["total", "status"], "broken")]

    def test_a_removal_with_an_old_snapshot_spares_a_newer_rule(old, new):
        new("CREATE TABLE other (id INT)")
        protect(new, "other")
        old.begin("REPEATABLE READ")
        old("SELECT 1")
        protect(new)
        protect(old, "other", mode="off")
        old("COMMIT")
        new.transact("guard", stamp(1), deposit=True)
        assert new.balance() == 10

    def test_an_install_restores_the_triggers_of_holdfasts_tables(new, url):
        protect(new)
        new("DROP TRIGGER holdfast_note_pass ON holdfast_guards; DROP TRIGGER holdfast_note_pass ON holdfast_done")
        with refused("LK012.*install the schema"):
            new.transact("guard", stamp(1), deposit=True)
        apply_schema(url)
        new.transact("guard", stamp(1), deposit=True)
        assert new.balance() == 10
