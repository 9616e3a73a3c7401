# SPDX-License-Identifier: MIT
"""A routine that is missing or denied is an error which says what to do. No other routine takes its place."""

import uuid
from contextlib import closing, contextmanager

import pytest
from django.core.management import call_command
from django.db.migrations.recorder import MigrationRecorder

import holdfast
from async_databases import DEPOSIT, opened, run, through
from databases import Bank, connect, only, scratch
from support import in_loop

LOCK = "lock(text, bigint), holdfast_lock(text[], bigint)"  # PostgreSQL has two routines of that name
# By dialect: the routine that each form calls first.
ROUTINES = {
    "postgresql": {"transaction": "open", "once_in": "open", "nested": "open", "join": "join", "lock_in": LOCK},
    "mysql": {"transaction": "begin", "once_in": "begin", "nested": "open", "join": "join", "lock_in": "begin_work"},
}


def use(form, bank, lock):
    if form == "transaction":
        lock.transaction(bank.db)(bank.deposit)()
    elif form == "once_in":
        holdfast.once_in(bank.db, lock.name + form)(bank.deposit)()
    else:
        with bank.declared():
            if form == "nested":
                holdfast.once_in(bank.db, lock.name + form)(bank.deposit)()
            else:
                lock.join(bank.db) if form == "join" else holdfast.lock_in(bank.db, lock.name)
                bank.deposit()


def forms_of(bank):
    return [(form, each) for form, each in ROUTINES[bank.dialect].items() if form != "join" or bank.layer != "plain"]


def drop(bank, routine):
    bank.outside(f"DROP {'PROCEDURE' if bank.dialect == 'mysql' else 'FUNCTION'} holdfast_{routine}")


def asks_for_installation(bank):
    advice = f"owner must install it.*install_guards.*holdfast schema --guards {bank.dialect}"
    return pytest.raises(holdfast.TransactionError, match=advice)


def assert_nothing_is_left(bank, lock):
    holdfast.prune_guards(bank.db)  # it refuses an open transaction
    assert not lock.locked()
    with bank.begun():
        assert bank.dialect != "mysql" or bank.value("SELECT @holdfast_passed") is None


@contextmanager
def as_application(admin, mysql_rights):
    """Yield the same database with an account that may create nothing."""
    user = f"u{uuid.uuid4().hex[:16]}"
    if admin.dialect == "postgresql":
        admin.outside(
            f"CREATE USER {user}",
            f"GRANT ALL ON ALL TABLES IN SCHEMA public TO {user}",
            "REVOKE CREATE ON SCHEMA public FROM PUBLIC",
        )
    else:
        admin.outside(f"CREATE USER {user}@'127.0.0.1'", f"GRANT {mysql_rights} ON * TO {user}@'127.0.0.1'")
    with closing(Bank(f"{admin.driver}-{admin.layer}", admin.url.replace("//app", f"//{user}"))) as application:
        yield application


@only("psycopg-plain", "psycopg2-session", "psycopg-django", "pymysql-plain", "pymysql-session", "mysqldb-django")
def test_a_missing_routine_stops_the_call_until_it_is_installed(bank, local, name):
    with scratch(bank) as new:
        for done, (form, routine) in enumerate(forms_of(new)):
            drop(new, routine)
            with asks_for_installation(new):
                use(form, new, local.lock(name))
            assert_nothing_is_left(new, local.lock(name))
            assert new.balance == done
            holdfast.install_guards(new.db)
            use(form, new, local.lock(name))


@through("asyncpg-plain", "aiomysql-plain", "asyncmy-session")
@in_loop
async def test_an_async_call_misses_a_routine(bank, way, local, name):
    with scratch(bank) as new:
        drop(new, ROUTINES[new.dialect]["transaction"])
        async with opened(new, way) as db:
            with asks_for_installation(new):
                await local.lock(name).transaction(db)(run)(db, DEPOSIT)
            await holdfast.prune_guards_async(db)
        assert new.balance == 0 and not local.holder(name)


@only("psycopg-plain", "psycopg-session", "pymysql-plain", "pymysql-session")
def test_a_lock_ends_the_transaction_that_it_has_begun(bank, local, name):
    with scratch(bank) as new:
        drop(new, ROUTINES[new.dialect]["lock_in"])
        with asks_for_installation(new):
            holdfast.lock_in(new.db, name)
        assert_nothing_is_left(new, local.lock(name))


@only("mysqldb-django")
def test_a_join_needs_the_routine_of_its_permission(bank, local, name):
    with scratch(bank) as new:
        drop(new, "begin_work")
        with asks_for_installation(new):
            use("join", new, local.lock(name))
        assert_nothing_is_left(new, local.lock(name))


@only("pymysql-session")
def test_take_over_misses_its_routine(bank, local, name, caplog):
    with scratch(bank) as new, closing(connect(new.driver, new.url)) as frozen:
        holdfast.install_guards(new.db, take_over=60)
        drop(new, "end_silent")
        with local.lock(name).transaction(frozen):
            with asks_for_installation(new):
                holdfast.lock_in(new.db, name, within=1)
            with pytest.raises(holdfast.Busy), new.begun():
                holdfast.lock_in(new.db, name, within=1)
    assert "owner must install it" in caplog.text


@only("psycopg-plain", "pymysql-plain")
def test_pruning_misses_its_routine(bank):
    with scratch(bank) as new:
        new.outside("DROP PROCEDURE holdfast_prune")
        with asks_for_installation(new):
            holdfast.prune_guards(new.db)


@only("psycopg-session", "mysqldb-django")
def test_a_denied_routine_names_the_rights(bank, local, name):
    with scratch(bank) as admin, as_application(admin, "SELECT, UPDATE") as application:
        if admin.dialect == "postgresql":
            admin.outside(f"REVOKE ALL ON FUNCTION holdfast_open, holdfast_join, holdfast_{LOCK} FROM PUBLIC")
        for form, _ in forms_of(application):
            with pytest.raises(holdfast.TransactionError, match="grant it EXECUTE"):
                use(form, application, local.lock(name))
        assert admin.balance == 0 and not local.holder(name)


@only("psycopg-plain", "pymysql-plain", "pymysql-session")
def test_only_the_owner_can_complete_the_schema(bank):
    with scratch(bank) as admin, as_application(admin, "SELECT, EXECUTE") as application:
        holdfast.install_guards(application.db)
        drop(admin, ROUTINES[admin.dialect]["lock_in"])
        with pytest.raises(holdfast.TransactionError, match="owner must install it on the primary"):
            holdfast.install_guards(application.db)
        holdfast.install_guards(admin.db)
        holdfast.install_guards(application.db)


@only("psycopg-django", "mysqldb-django")
def test_a_migration_counts_only_when_the_schema_is_current(bank):
    with scratch(bank) as admin:
        call_command("migrate", "holdfast", "0001", database=admin.db.alias, verbosity=0)
        drop(admin, ROUTINES[admin.dialect]["lock_in"])
        with as_application(admin, "SELECT, INSERT, EXECUTE") as application:
            with asks_for_installation(application):
                call_command("migrate", database=application.db.alias, verbosity=0)
            assert ("holdfast", "0014_snapshots") not in MigrationRecorder(application.db).applied_migrations()
            holdfast.install_guards(admin.db)
            call_command("migrate", database=application.db.alias, verbosity=0)
