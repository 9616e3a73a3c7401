# SPDX-License-Identifier: MIT
"""The statements that open and close a block."""

from contextlib import ExitStack, closing, nullcontext, suppress
from hashlib import sha256

import pytest
import sqlalchemy.orm

import holdfast
from async_databases import DEPOSIT, opened, run, through
from databases import deadlock, only, scratch
from support import in_loop


def commit_unseen(bank):
    """Commit in a way that neither the driver nor the text of the statement reveals."""
    if bank.dialect == "mysql":
        bank.run("EXECUTE hidden")
    elif bank.dialect == "postgresql":
        bank.run("SELECT 1; COMMIT; BEGIN")
    else:
        driver = bank.db.connection().connection.dbapi_connection if bank.layer == "session" else bank.db
        driver.executescript("BEGIN")


@only("plain", "sqlite3-session", "psycopg-django", "pymysql-session")
def test_a_block_that_commits_is_no_success_and_its_mark_is_not_done(bank, local, name):
    def work(error=None):
        if bank.dialect == "mysql":
            bank.run("PREPARE hidden FROM 'COMMIT'")
        bank.deposit()
        commit_unseen(bank)
        if error:
            raise error

    for form in local.lock(name).transaction(bank.db), holdfast.once_in(bank.db, name + "ends"):
        with pytest.raises(holdfast.TransactionError, match="ended inside"):
            form(work)()
    with pytest.raises((KeyError, holdfast.TransactionError)):
        holdfast.once_in(bank.db, name + "fails")(work)(KeyError)
    for key in name + "ends", name + "fails":
        for form in holdfast.once_in(bank.db, key), local.once(key).transaction(bank.db):
            if bank.dialect == "postgresql":
                with pytest.raises(KeyError), form as job:
                    assert not job.done and bank.balance == 0
                    raise KeyError
            else:
                with pytest.raises(holdfast.TransactionError, match="has not finished"), form:
                    pytest.fail("entered")


@only("sqlite3-plain", "psycopg-plain", "pymysql-plain")
@pytest.mark.parametrize("stored", [None, b"", b"some"], ids=["bare", "empty", "result"])
def test_a_mark_of_the_plain_routines_is_done(bank, local, name, stored):
    """Older clients wrote their marks with holdfast_once, which only SQLite still has."""

    def write_mark(key, request):
        rest = {
            "sqlite": "(name, request, result, keep_ms, expires_at) VALUES(?, ?, ?, 1, julianday() + 1)",
            "postgresql": "VALUES(%s, %s, %s, '1 day', now() + '1 day')",
            "mysql": "VALUES(%s, %s, %s, 1, UTC_TIMESTAMP() + INTERVAL 1 DAY)",
        }
        with closing(bank.db.cursor()) as cursor:
            cursor.execute(f"INSERT INTO holdfast_done {rest[bank.dialect]}", (key, request, stored))

    for ending, request in (b"", None), ("東京😀".encode(), "payload"), (b"\0", None), (b"\xff", "payload"):
        key = name.encode() + ending
        row = f"#holdfast-sha256-{sha256(key).hexdigest()}" if len(ending) == 1 else key.decode()
        with bank.begun():
            write_mark(row, sha256(request.encode()).hexdigest() if request else "")
        forms = [holdfast.once_in(bank.db, key, request=request, lock=lock) for lock in (None, local.lock(name))]
        if ending != b"\0":  # no store takes that
            forms.append(local.once(key, request=request).transaction(bank.db))
        assert {form(bank.deposit)() for form in forms} == {stored or b""}
        with bank.declared(), holdfast.once_in(bank.db, key, request=request) as job:
            assert (job.done, job.result) == (True, stored or b"")
        with pytest.raises(holdfast.Mismatch):
            holdfast.once_in(bank.db, key, request="another")(bank.deposit)()
    assert bank.balance == 0


@only("psycopg-plain", "pymysql-plain")
def test_no_charset_merges_two_keys(bank):
    keys = ["東京", "大阪", "Köln", "Kóln", "😀", "😁", "\\'", "\0", "\udcff"]
    with scratch(bank) as usual, usual.rival() as odd:
        with odd.begun():
            odd.run("SET NAMES 'latin1'" if bank.dialect == "postgresql" else "SET NAMES utf8mb3, sql_mode = ''")
        assert [holdfast.once_in(odd.db, key)(lambda key: key)(key) for key in keys] == keys
        assert [holdfast.once_in(usual.db, key)(lambda: "again")() for key in keys] == keys


@only("sqlite3-plain")
@pytest.mark.parametrize("key", ["\ud800", "é".encode().decode("ascii", "surrogateescape")], ids=["lone", "like é"])
def test_a_key_that_utf8_cannot_tell_from_another_is_refused(bank, local, key):
    for form in local.once, lambda key: holdfast.once_in(bank.db, key):
        with pytest.raises(holdfast.InvalidArgument, match="surrogate"):
            form(key)


@only("psycopg-plain", "psycopg-django")
def test_a_pipeline_does_not_repeat_work(bank, name):
    holdfast.once_in(bank.db, name)(bank.deposit)()
    with pytest.raises(holdfast.TransactionError, match="pipeline"), bank.declared():
        with getattr(bank.db, "connection", bank.db).pipeline():
            holdfast.once_in(bank.db, name)(bank.deposit)()
    assert bank.balance == 1


@through("psycopg-plain")
@in_loop
async def test_an_async_pipeline_does_not_repeat_work(bank, way, name):
    async with opened(bank, way) as db, db.transaction(), db.pipeline():
        with pytest.raises(holdfast.TransactionError, match="pipeline"):
            await holdfast.once_in(db, name)(run)(db, DEPOSIT)


@only("psycopg2-plain", "psycopg2-autocommit")
def test_the_with_statement_of_psycopg2_is_a_transaction(bank, local, name):
    deposit = holdfast.once_in(bank.db, name)(bank.deposit)
    with pytest.raises(KeyError), bank.db:
        holdfast.install_guards(bank.db)
        holdfast.prune_guards(bank.db)
        deposit()
        raise KeyError
    assert bank.balance == 0
    with bank.db:
        holdfast.once_in(bank.db, name + "own", commit=True)(bank.deposit)()
        local.lock(name).transaction(bank.db)(bank.deposit)()
        assert bank.balance == 2
        deposit()
    assert bank.balance == 3


@only("pymysql-plain", "mysqldb-django", "pymysql-session", "psycopg-plain", "sqlite3-plain")
def test_an_outer_block_outlives_failed_and_deep_inner_ones(bank, local, name):
    with local.lock(name).transaction(bank.db):
        with suppress(KeyError), holdfast.once_in(bank.db, name):
            bank.deposit()
            raise KeyError
        with ExitStack() as stack:
            for depth in range(7):
                stack.enter_context(holdfast.once_in(bank.db, f"{name}:{depth}"))
            bank.deposit()
    assert bank.balance == 1


@only("pymysql-plain")
def test_mysql_refuses_a_ninth_nested_block(bank, name):
    with pytest.raises(holdfast.TransactionError, match="at most 8"), ExitStack() as stack:
        for depth in range(9):
            stack.enter_context(holdfast.once_in(bank.db, f"{name}:{depth}"))


@only("pymysql-plain")
def test_a_result_that_exceeds_max_allowed_packet(bank, name):
    result = b"x" * 60_000
    holdfast.once_in(bank.db, name)(lambda: result)()
    usual = bank.outside("SELECT @@global.max_allowed_packet")
    bank.outside("SET GLOBAL max_allowed_packet = 102400")
    try:
        with bank.rival() as small:
            assert holdfast.once_in(small.db, name)(pytest.fail)() == result
            with small.declared():
                assert holdfast.once_in(small.db, name)(pytest.fail)() == result
            with pytest.raises(holdfast.InvalidArgument, match="max_allowed_packet"):
                holdfast.once_in(small.db, name + "new")(lambda: result)()
    finally:
        bank.outside(f"SET GLOBAL max_allowed_packet = {usual}")


@only("pymysql-session")
def test_a_failed_flush_and_an_open_savepoint_leave_the_outer_block_intact(bank, local, name):
    class Row(sqlalchemy.orm.declarative_base()):
        __tablename__ = "account"
        id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)

    with local.lock(name).transaction(bank.db):
        with pytest.raises(sqlalchemy.exc.IntegrityError), holdfast.once_in(bank.db, name):
            bank.db.add(Row(id=1))
            bank.db.flush()
        bank.db.begin_nested()
        bank.deposit()
    assert bank.balance == 1


@only("pymysql-plain", "mysqldb-autocommit", "pymysql-session", "mysqldb-django")
def test_a_transaction_that_a_deadlock_has_ended_cannot_commit(bank, name):
    with pytest.raises(holdfast.TransactionError, match="cannot commit"), bank.declared():
        holdfast.once_in(bank.db, name + "first")(bank.deposit)()
        with pytest.raises(Exception, match="Deadlock"), holdfast.once_in(bank.db, name + "second"):
            deadlock(bank)
    assert bank.balance == 0
    with bank.declared():
        holdfast.once_in(bank.db, name + "first")(bank.deposit)()
    assert bank.balance == 1


@only("psycopg-session", "psycopg2-session")
@pytest.mark.parametrize("has_savepoint", [False, True])
def test_a_hook_that_swallows_an_error_makes_no_silent_rollback(bank, local, name, has_savepoint):
    def audit(session):
        connection = session.connection()
        with suppress(sqlalchemy.exc.DBAPIError), connection.begin_nested() if has_savepoint else nullcontext():
            connection.exec_driver_sql("SELECT nothing")

    sqlalchemy.event.listen(bank.db, "before_commit", audit)
    for form in local.lock(name).transaction(bank.db), holdfast.once_in(bank.db, name, commit=True):
        with nullcontext() if has_savepoint else pytest.raises(holdfast.TransactionError, match="hook"), form:
            bank.deposit()
    assert bank.balance == 2 * has_savepoint
    sqlalchemy.event.remove(bank.db, "before_commit", audit)
    with local.lock(name).transaction(bank.db):
        bank.deposit()
    assert bank.balance == 2 * has_savepoint + 1
