# SPDX-License-Identifier: MIT
"""Work that is done once by the database's row alone."""

import subprocess
import sys
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, nullcontext, suppress
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from functools import partial

import psycopg
import pytest
import sqlalchemy.orm
from django.utils.datastructures import MultiValueDict

import holdfast
from async_databases import DEPOSIT, opened, run, through
from databases import Bank, only, pgbouncer
from holdfast._guards.frameworks import second_databases
from support import PATIENCE, in_loop

pytestmark = pytest.mark.usefixtures("no_store")


class Row(sqlalchemy.orm.declarative_base()):
    __tablename__ = "account"
    id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
    balance = sqlalchemy.Column(sqlalchemy.Integer)


@pytest.fixture
def no_store(monkeypatch):
    monkeypatch.setattr(holdfast, "default_store", None)


@only("")
def test_the_row_is_the_only_truth(bank, name):
    for done in False, True:
        with holdfast.once_in(bank.db, name, request="a") as job:
            bank.deposit()  # a repeat is rolled back
            if not job.done:
                job.result = {"order": 1}
        assert (job.done, job.result, bank.balance) == (done, {"order": 1}, 1)
    with pytest.raises(holdfast.Mismatch), holdfast.once_in(bank.db, name, request="b"):
        pytest.fail("entered")
    bank.outside("DELETE FROM holdfast_done", "UPDATE account SET balance = 0")  # a restore
    assert holdfast.once_in(bank.db, name)(bank.deposit)() == b"" and bank.balance == 1


@only("")
def test_in_an_open_transaction_it_keeps_the_earlier_writes(bank, name):
    deposit = holdfast.once_in(bank.db, name)(bank.deposit)
    with pytest.raises(KeyError), bank.declared():
        deposit()
        raise KeyError
    with bank.declared():
        bank.deposit()
        with pytest.raises(KeyError), holdfast.once_in(bank.db, name):
            bank.deposit()
            raise KeyError
        deposit(), deposit()
        with pytest.raises(holdfast.Mismatch), holdfast.once_in(bank.db, name, request="other"):
            pytest.fail("entered")
        assert bank.balance == 0
    assert bank.balance == 2


@only("plain", "session", "django")
def test_a_wait_ends_with_busy(bank, name):
    with bank.rival() as rival, holdfast.once_in(rival.db, name):
        with pytest.raises(holdfast.Busy, match=name), holdfast.once_in(bank.db, name, timeout=0):
            pytest.fail("entered")
        with bank.declared(), pytest.raises(holdfast.Busy), holdfast.once_in(bank.db, name, timeout=0):
            pytest.fail("entered")


@only("sqlite3-plain", "psycopg-plain", "pymysql-plain")
def test_a_crowd_whose_first_callers_fail(bank, name):
    failures, start = iter(range(12)), threading.Barrier(40)

    def call(number):
        with bank.rival() as own, suppress(KeyError):
            start.wait(PATIENCE)
            with holdfast.once_in(own.db, name, timeout=3 * PATIENCE) as job:
                if not job.done:
                    own.deposit()
                    if next(failures, None) is not None:
                        raise KeyError
                    job.result = number
            return job.result

    with ThreadPoolExecutor(40) as pool:
        answers = [answer for answer in pool.map(call, range(40)) if answer is not None]
    assert (len(answers), len(set(answers)), bank.balance) == (28, 1, 1)


@only("psycopg-plain")
def test_results(bank, name):
    now = datetime.now(UTC)
    value = {"id": uuid.uuid4(), "sum": [Decimal("1.50")], "times": [now, date(2026, 3, 1), time(12)], "a": {"b": 1}}
    assert [repr(holdfast.once_in(bank.db, name)(lambda: value)()) for _ in range(2)] == [repr(value)] * 2
    for result in object(), "x" * 70_000:
        with pytest.raises(holdfast.InvalidArgument, match="rolled back"), holdfast.once_in(bank.db, name + "b") as job:
            bank.deposit()
            job.result = result
    assert bank.balance == 0


@only("psycopg-plain", "mysqldb-plain")
def test_periods_do_not_overlap(bank, name):
    def run(db, **options):
        with holdfast.once_in(db, name, every="month", zone="Europe/Berlin", **options) as job:
            return job.period, job.done

    with bank.rival() as rival, ThreadPoolExecutor() as pool:
        with holdfast.once_in(rival.db, name, every="month", zone="Europe/Berlin") as current:
            earlier = pool.submit(run, bank.db, period="2026-03")
            assert not wait([earlier], 0.2).done
        assert earlier.result() == ("2026-03", False)
    assert [run(bank.db, period="2026-03"), run(bank.db)] == [("2026-03", True), (current.period, True)]
    with pytest.raises(holdfast.InvalidArgument), holdfast.once_in(bank.db, name, every="fortnite"):
        pytest.fail("entered")


@only("sqlite3-session", "psycopg-django")
def test_a_wait_behind_a_hung_run_ends_with_the_period(bank, local, name):
    lock = local.lock(name)
    calls = [
        local.once(name, every="1s"),
        local.once(name, every="1s").transaction(bank.db),
        local.once(name + "b", every="1s").transaction(bank.db, lock=lock),
        holdfast.once_in(bank.db, name + "c", every="1s", lock=lock),
    ]
    with ThreadPoolExecutor(1) as hung:
        assert hung.submit(lock.acquire).result()
        try:
            for call in calls:
                with pytest.raises(holdfast.Busy), call:
                    pytest.fail("entered")
        finally:
            hung.submit(lock.release).result()


@only("")
@pytest.mark.parametrize("shift", [-1, 1])
def test_an_edited_time_repeats_nothing(bank, name, shift):
    def run(at, result, **options):
        every = f"0 {at.hour} * * {at.isoweekday()}"
        return holdfast.once_in(bank.db, name + "ü%", every=every, zone="UTC", **options)(lambda: result)()

    old = datetime.now(UTC) - timedelta(days=3)
    new = old + timedelta(hours=shift)
    assert [run(old, 1), run(new, 2), run(new, 3, period=f"{new:%FT%H}:00")] == [1, 1, 3]
    assert run(old + timedelta(days=2), 4) == 4


@only("")
@pytest.mark.parametrize("yesterday, runs", [([3, 2], True), ([3], False), ([2], False)])
def test_a_late_call_runs_if_two_expressions_take_turns(bank, name, yesterday, runs):
    def run(hours, days=0):
        at = now - timedelta(days=days, hours=hours)
        options = {"period": f"{at:%FT%H}:00"} if days else {}
        return holdfast.once_in(bank.db, name, every=f"0 {at.hour} * * *", zone="UTC", **options)(lambda: hours)()

    now = datetime.now(UTC)
    assert [run(hours, days=1) for hours in yesterday] == yesterday
    assert [run(2), run(3)] == [2, 3 if runs else 2]


@only("plain")
def test_an_edited_time_repeats_nothing_under_a_lock(bank, local, name):
    for hours in 2, 3:
        schedule = {"every": f"0 {(datetime.now(UTC).hour - hours) % 24} * * *", "zone": "UTC"}
        local.once(name, **schedule).transaction(bank.db)(bank.deposit)()
        holdfast.once_in(bank.db, name + "b", lock=local.lock(name + "c"), **schedule)(bank.deposit)()
    assert bank.balance == 2


@only("plain")
@pytest.mark.parametrize("every", [None, "year"])
def test_it_shares_marks_with_the_form_that_has_a_store(bank, local, name, every):
    assert local.once(name, every=every, request="r").transaction(bank.db)(lambda: 1)() == 1
    assert holdfast.once_in(bank.db, name, every=every, request="r")(lambda: 2)() == 1
    assert holdfast.once_in(bank.db, name + "b", every=every)(lambda: 3)() == 3
    assert local.once(name + "b", every=every).transaction(bank.db)(lambda: 4)() == 3


@only("sqlite3-session", "psycopg-django")
def test_a_decorator_inside_a_lock(bank, local, name):
    @holdfast.once_in(lambda: bank.db, lambda key: name + key, request=lambda cents: str(cents))
    def deposit(key, cents):
        bank.deposit()
        return key

    with local.lock(name).transaction(bank.db):
        assert [deposit(key, 1) for key in "aba"] == ["a", "b", "a"]
    assert bank.balance == 2


@only("psycopg2-plain")
def test_behind_pgbouncer(bank, name):
    with pgbouncer(bank.url) as url, closing(Bank("psycopg2-plain", url)) as pooled:
        test_in_an_open_transaction_it_keeps_the_earlier_writes(pooled, name)


@only("psycopg-plain", "psycopg2-plain", "session", "core")
def test_it_commits_after_a_read(bank, name):
    for key, balance in ("a", 1), ("a", 1), ("b", 2):
        bank.value("SELECT count(*) FROM account")
        holdfast.once_in(bank.db, name + key)(bank.deposit)()
        bank.db.rollback()
        assert bank.balance == balance
    bank.value("SELECT balance FROM account")
    with pytest.raises(KeyError), holdfast.once_in(bank.db, name):
        bank.deposit()
        raise KeyError
    bank.db.commit()
    assert bank.balance == 2


@only("session", "core")
def test_it_commits_with_a_lock_and_retries_after_a_read(bank, local, name):
    bank.value("SELECT balance FROM account")
    holdfast.once_in(bank.db, name, lock=local.lock(name), retries=1)(bank.deposit)()
    assert bank.balance == 1


@only("session")
def test_a_login_keeps_its_object(bank, name):
    bank.db.expire_on_commit = True
    row = bank.db.get(Row, 1)
    with holdfast.once_in(bank.db, name):
        assert "balance" in vars(row) and bank.db.expire_on_commit


@only("plain", "session", "core", "django")
@pytest.mark.parametrize("earlier", ["write", "row lock", "lock_in"])
def test_it_refuses_an_implicit_transaction_that_has_written_or_locked(bank, name, earlier):
    if bank.layer == "django":
        bank.db.set_autocommit(False)
    if earlier == "lock_in":
        holdfast.lock_in(bank.db, name)
    elif earlier == "write" or bank.dialect == "sqlite":
        bank.deposit()
    else:
        bank.value("SELECT balance FROM account FOR UPDATE")
    with pytest.raises(holdfast.TransactionError, match="neither commit nor join"), holdfast.once_in(bank.db, name):
        pytest.fail("entered")
    bank.db.rollback()
    assert bank.balance == 0


@only("session", "core")
@pytest.mark.parametrize("earlier", ["write", "write before the read", "lock_in"])
def test_nothing_commits_what_has_gone_past_sqlalchemy(bank, name, earlier):
    driver = (bank.db.connection() if bank.layer == "session" else bank.db).connection.dbapi_connection
    cursor = driver.cursor()
    if earlier == "write before the read":
        cursor.execute(DEPOSIT)
    bank.value("SELECT balance FROM account")
    if earlier == "write":
        cursor.execute(DEPOSIT)
    elif earlier == "lock_in":
        holdfast.lock_in(driver, name)
    with pytest.raises(holdfast.TransactionError, match="neither commit nor join"), holdfast.once_in(bank.db, name):
        pytest.fail("entered")
    bank.db.rollback()
    bank.value("SELECT balance FROM account")
    holdfast.once_in(bank.db, name)(bank.deposit)()
    assert bank.balance == 1


@through("session")
@in_loop
async def test_nothing_commits_what_has_gone_past_an_async_session(bank, way, name):
    async with opened(bank, way) as db:
        await run(db, "SELECT balance FROM account")
        await db.run_sync(lambda session: session.connection().connection.cursor().execute(DEPOSIT))
        with pytest.raises(holdfast.TransactionError, match="neither commit nor join"):
            async with holdfast.once_in(db, name):
                pytest.fail("entered")
        await db.rollback()
        await run(db, "SELECT balance FROM account")
        async with holdfast.once_in(db, name):
            await run(db, DEPOSIT)
    assert bank.balance == 1


@only("sqlite3-session", "psycopg-session")
@pytest.mark.parametrize("earlier", ["change", "savepoint", "function", "connection"])
def test_it_refuses_a_session_that_may_have_done_more_than_read(bank, name, earlier):
    row = bank.db.get(Row, 1)
    if earlier == "change":
        row.balance = 5
    elif earlier == "savepoint":
        bank.db.begin_nested()
    elif earlier == "function":
        bank.value("SELECT random()")
    with pytest.raises(holdfast.TransactionError, match="neither commit nor join"):
        holdfast.once_in(bank.db.connection() if earlier == "connection" else bank.db, name)(bank.deposit)()


@only("sqlite3-session", "psycopg-session", "pymysql-session")
def test_a_savepoint_is_joined_only_in_a_transaction_that_the_program_has_opened(bank, name):
    with pytest.raises(holdfast.TransactionError, match="neither commit nor join"), bank.db.begin_nested():
        holdfast.once_in(bank.db, name)(bank.deposit)()
    bank.db.rollback()
    with bank.db.begin(), bank.db.begin_nested():
        holdfast.once_in(bank.db, name)(bank.deposit)()
    assert bank.balance == 1


@only("pymysql-plain", "mysqldb-plain")
def test_mysql_does_not_tell_what_a_driver_has_done(bank, name):
    bank.value("SELECT balance FROM account")
    with pytest.raises(holdfast.TransactionError, match="autocommit on"):
        holdfast.once_in(bank.db, name)(bank.deposit)()


@only("psycopg-plain", "psycopg2-plain")
def test_a_read_keeps_its_local_settings(bank, name):
    bank.run("SET LOCAL app.tenant = 'north'")
    assert holdfast.once_in(bank.db, name)(lambda: bank.value("SHOW app.tenant"))() == "north"
    with bank.declared():  # psycopg2 would refuse that if Holdfast had not left its own with statement
        assert bank.outside(f"SELECT count(*) FROM holdfast_done WHERE name = '{name}'") == 1


@only("psycopg-core", "sqlite3-core")
def test_the_session_of_a_test_behaves_as_in_production(bank, name):
    with bank.db.begin() as outer:
        bank.deposit()
        with sqlalchemy.orm.Session(bank.db, join_transaction_mode="create_savepoint") as session:
            row = session.get(Row, 1)
            with holdfast.once_in(session, name):
                row.balance += 1
        assert bank.value("SELECT balance FROM account") == 2
        outer.rollback()
    assert bank.balance == 0


@only("sqlite3-plain")
@pytest.mark.parametrize("imports", ["holdfast, sqlalchemy.orm", "sqlalchemy.orm, holdfast"])
def test_the_first_request_of_a_process_commits(bank, imports):
    code = f"""
import {imports}
holdfast.setup_sqlalchemy()
session = sqlalchemy.orm.Session(sqlalchemy.create_engine("sqlite:///bank.db"))
session.scalar(sqlalchemy.select(1))
with holdfast.once_in(session, "first"):
    session.execute(sqlalchemy.text("UPDATE account SET balance = 1"))
"""
    subprocess.run([sys.executable, "-c", code], check=True, timeout=3 * PATIENCE)
    assert bank.balance == 1


@only("sqlite3-plain", "psycopg-plain", "pymysql-plain")
def test_a_mark_is_kept_for_ever(bank, name):
    holdfast.once_in(bank.db, name)(bank.deposit)()
    far = "julianday('4000-01-01')" if bank.dialect == "sqlite" else "'4000-01-01'"
    assert bank.outside(f"SELECT count(*) FROM holdfast_done WHERE name = '{name}' AND expires_at > {far}") == 1


def test_wrong_arguments_are_refused_before_anything_is_sent():
    for key in "", "k" * 100_000:
        with pytest.raises(holdfast.InvalidArgument, match="1 to 2048 bytes") as refusal:
            holdfast.once_in(None, key)
        assert len(str(refusal.value)) < 200
    with pytest.raises(holdfast.InvalidArgument, match="reserved"):
        holdfast.once_in(None, "#holdfast-tenant-shop#order:1")
    with pytest.raises(holdfast.InvalidArgument, match="commit must be True"):
        holdfast.once_in(None, "key", commit=False)


@only("plain", "psycopg-session", "psycopg-django")
def test_a_block_that_must_commit(bank, name):
    deposit = holdfast.once_in(bank.db, name, commit=True)(bank.deposit)
    with bank.declared(), pytest.raises(holdfast.TransactionError, match="commit=True"):
        deposit()
    deposit(), deposit()
    assert bank.balance == 1


@only("sqlite3-plain")
def test_a_dict_or_list_as_the_request(bank, local, name):
    for form in partial(holdfast.once_in, bank.db), partial(local.once, keep=3600):
        assert form(name, request={"b": [1, {"x": Decimal(1), "y": "ü"}], "a": None})(lambda: 1)() == 1
        stored = r'{"a":null,"b":[1,{"x":{"holdfast:decimal":"1"},"y":"\u00fc"}]}'
        for same in stored, {"a": None, "b": (1, {"y": "ü", "x": Decimal(1)})}:
            assert form(name, request=same)(lambda: 2)() == 1
        form(name + "form", request=MultiValueDict({"item": [1, 3]}))(lambda: 1)()
        for other in MultiValueDict({"item": [2, 3]}), {"item": [3, 1]}, []:
            with pytest.raises(holdfast.Mismatch):
                form(name + "form", request=other)(lambda: 2)()
        with pytest.raises(TypeError, match="JSON values"):
            form(name, request=[{1, 2}])


@pytest.fixture
def second(bank, monkeypatch):
    """The database in which the bank's session keeps its objects."""
    with closing(Bank("sqlite3-core", "second.db")) as second:
        second.outside("CREATE TABLE account AS SELECT 1 AS id, 0 AS balance")
        bank.db.bind_mapper(Row, second.engine)
        monkeypatch.setattr(second_databases, "_allowed", {second.engine.url})
        yield second


@only("sqlite3-session")
def test_a_second_bind_ends_with_the_session(bank, second, name):
    for end in bank.db.rollback, bank.db.commit:
        bank.db.begin()
        with holdfast.once_in(bank.db, name):
            bank.db.get(Row, 1).balance += 1
        end()
    assert second.balance == 1
    with bank.declared():
        with holdfast.once_in(bank.db, name + "read"):
            bank.db.query(Row).all()
        second.outside("DELETE FROM account")  # the read has left no lock


@only("sqlite3-session")
@pytest.mark.parametrize("form", ["own", "session", "connection"])
@pytest.mark.filterwarnings("ignore:transaction already deassociated")  # as after any partial commit
def test_the_mark_commits_after_a_second_bind(bank, second, name, caplog, form):
    def deposit():
        with closing(bank.db), nullcontext() if form == "own" else bank.declared():
            with holdfast.once_in(bank.db.connection() if form == "connection" else bank.db, name) as job:
                assert not job.done
                bank.db.get(Row, 1).balance += 1

    def fail(connection):
        if connection.engine is failing:
            connection.connection.rollback()
            raise OSError

    for each in bank, second:
        sqlalchemy.event.listen(each.engine, "commit", fail)
    for failing in [second.engine] * 20 + [bank.engine]:  # the session's own order is that of a set
        with pytest.raises(holdfast.InDoubt if form == "own" else OSError):
            deposit()
        assert second.balance == ("may repeat" in caplog.text) == (failing is bank.engine)
    failing = None
    deposit()
    assert second.balance == 2 and bank.outside("SELECT count(*) FROM holdfast_done") == 1


@only("sqlite3-session")
@pytest.mark.parametrize("bind", ["engine", "db"])
def test_a_second_bind_is_refused(bank, second, name, bind):
    second_databases._allowed.clear()
    second.run("SELECT 1")
    bank.db.bind_mapper(Row, getattr(second, bind))
    with pytest.raises(holdfast.TransactionError, match="another bind"), holdfast.once_in(bank.db, name):
        bank.db.add(Row(id=2, balance=1))
    assert second.outside("SELECT sum(balance) FROM account") == bank.outside("SELECT count(*) FROM holdfast_done") == 0


@only("sqlite3-session")
@pytest.mark.parametrize("change", ["update", "insert", "delete"])
def test_a_rollback_on_the_connection_of_a_session_discards_its_changes(bank, name, change):
    holdfast.once_in(bank.db, name + "done")(bank.deposit)()
    for key in "done", "failing":
        with bank.declared(), suppress(KeyError), holdfast.once_in(bank.db.connection(), name + key) as job:
            if change == "update":
                bank.db.get(Row, 1).balance += 1
            else:
                bank.db.add(Row(id=2, balance=1)) if change == "insert" else bank.db.delete(bank.db.get(Row, 1))
            if not job.done:
                raise KeyError
        assert bank.outside("SELECT sum(balance) FROM account") == 1


@only("sqlite3-session")
def test_a_rollback_on_the_connection_of_a_session_undoes_what_it_has_flushed(bank, name):
    with bank.begun():
        row, new = bank.db.get(Row, 1), Row(id=2, balance=1)
        with suppress(KeyError), holdfast.once_in(bank.db.connection(), name):
            row.balance += 1
            bank.db.add(new)
            bank.db.flush()
            raise KeyError
        assert row.balance == 0 and bank.db.get(Row, 2) is None


@only("psycopg-django")
def test_no_tenant_gets_the_mark_of_another(bank, local, name):
    def run(tenant, key=name):
        bank.db.schema_name = tenant  # as in the backend of django-tenants
        return holdfast.once_in(bank.db, key)(lambda: tenant)()

    assert [run(tenant) for tenant in ("north", "south", "north")] == ["north", "south", "north"]
    assert run("public", name + "shared") == "public"
    with pytest.raises(holdfast.Mismatch, match="unknown tenant"):
        run("north", name + "shared")
    assert local.once(name + "job").transaction(bank.db)(lambda: 1)() == 1
    bank.db.schema_name = "south"
    with pytest.raises(holdfast.Mismatch, match="no mark"):
        local.once(name + "job").transaction(bank.db)(lambda: 2)()


@only("sqlite3-session")
def test_a_session_cannot_commit_after_its_connection_has_lost_a_change(bank, name):
    def deposit_before(block):
        with bank.declared():
            bank.db.get(Row, 1).balance += 1
            with holdfast.once_in(bank.db.connection(), name):
                block()

    deposit_before(bank.db.flush)
    with pytest.raises(holdfast.TransactionError, match="instead of its connection"):
        deposit_before(bank.db.flush)
    deposit_before(lambda: None)
    assert bank.balance == 2


@pytest.mark.parametrize("nested", [False, True])
@only("psycopg-plain", "psycopg-autocommit")
def test_a_replay_keeps_the_prepared_statements(bank, name, nested):
    with holdfast.once_in(bank.db, name):
        bank.db.execute("SELECT 'mine'", prepare=True)
    with bank.declared() if nested else nullcontext(), holdfast.once_in(bank.db, name) as job:
        assert job.done
    assert bank.value("SELECT count(*) FROM pg_prepared_statements WHERE statement = 'SELECT ''mine'''") == 1


@only("psycopg-plain")
def test_a_statement_that_a_replay_prepares_ends_with_its_table(bank, name):
    with holdfast.once_in(bank.db, name):
        pass
    for kind in "integer", "text":
        with holdfast.once_in(bank.db, name):
            bank.run(f"CREATE TEMPORARY TABLE scratch (a {kind})")
            assert bank.db.execute("SELECT a FROM scratch", prepare=True).fetchall() == []


@only("psycopg-plain")
def test_a_replay_in_which_a_statement_fails_drops_them_all(bank, name):
    with holdfast.once_in(bank.db, name):
        bank.db.execute("SELECT 'mine'", prepare=True)
    with holdfast.once_in(bank.db, name), pytest.raises(psycopg.errors.DivisionByZero):
        bank.run("SELECT 1 / 0")
    assert bank.value("SELECT count(*) FROM pg_prepared_statements") == 0


@pytest.mark.parametrize("setting", ["standard_conforming_strings = off", "client_encoding = 'LATIN1'"])
@only("psycopg-plain")
def test_a_key_in_a_script_is_the_key_of_a_parameter(bank, name, setting):
    with bank.declared():
        bank.run(f"SET {setting}")
    for key in name, name + "'; COMMIT; --", name + "\\' %s é\n":
        assert holdfast.once_in(bank.db, key)(lambda: b"\\'\0")() == b"\\'\0"
        with bank.declared(), holdfast.once_in(bank.db, key) as job:
            assert (job.done, job.result) == (True, b"\\'\0")


@only("psycopg-session", "psycopg2-session")
def test_the_routines_take_a_script_without_standard_strings(bank, local, name):
    with bank.declared():
        bank.run("SET standard_conforming_strings = off")
        local.lock(name).join(bank.db)
        holdfast.lock_in(bank.db, name + "other")
        bank.deposit()
    assert bank.balance == 1


@pytest.mark.parametrize("result", [b"", b"some"])
@only("psycopg-plain", "psycopg-autocommit")
def test_a_script_does_not_commit_a_block_that_went_wrong(bank, name, result):
    def swallow_error():
        with suppress(psycopg.Error):
            bank.run("SELECT 1 / 0")

    def raise_rollback():
        raise psycopg.Rollback

    for mistake in swallow_error, raise_rollback, bank.db.commit, partial(bank.db.execute, "ROLLBACK"):
        with pytest.raises((holdfast.TransactionError, psycopg.Error)), holdfast.once_in(bank.db, name) as job:
            bank.deposit()
            job.result = result
            mistake()
    assert bank.balance == 0
    with holdfast.once_in(bank.db, name), bank.db.transaction():
        bank.deposit()
    assert bank.balance == 1


@only("psycopg-plain")
def test_a_savepoint_that_outlasts_the_block_leaves_the_connection_usable(bank, name):
    savepoint = bank.db.transaction()
    with pytest.raises(holdfast.TransactionError), holdfast.once_in(bank.db, name):
        bank.deposit()
        savepoint.__enter__()
    with suppress(psycopg.Error):
        savepoint.__exit__(None, None, None)
    bank.db.commit()
    assert bank.balance == 0


@only("psycopg-plain")
def test_a_script_keeps_the_isolation_level_and_reports_a_failed_commit(bank, name):
    bank.db.isolation_level = psycopg.IsolationLevel.SERIALIZABLE
    with pytest.raises(psycopg.errors.UniqueViolation), holdfast.once_in(bank.db, name) as job:
        assert bank.value("SHOW transaction_isolation") == "serializable"
        bank.run("CREATE TEMPORARY TABLE twice (a integer UNIQUE DEFERRABLE INITIALLY DEFERRED)")
        bank.run("INSERT INTO twice VALUES (1), (1)")
        job.result = 1
    with holdfast.once_in(bank.db, name) as job:
        assert not job.done


@only("mysqldb-plain", "mysqldb-autocommit", "pymysql-plain")
def test_a_read_only_session_gets_no_mark(bank, name):
    """Each new session is read-only after SET GLOBAL transaction_read_only, as before a switchover."""
    bank.run("SET SESSION TRANSACTION READ ONLY")
    bank.value("SELECT 1")
    with pytest.raises(Exception, match=r"(?i)read.only"), holdfast.once_in(bank.db, name):
        pytest.fail("entered")


@only("sqlite3-plain")
def test_the_refusal_of_a_result_names_its_field(bank, name):
    result = {"order": {"id": [1]}, "lines": [1, {"tags": {"new"}}]}
    with pytest.raises(holdfast.InvalidArgument, match=r"set .* at result\['lines'\]\[1\]\['tags'\].*asdict"):
        holdfast.once_in(bank.db, name, commit=True)(lambda: result)()
