# SPDX-License-Identifier: MIT
"""The code of examples/python/README.md, the traps that it avoids, and the Python of README.md."""

import asyncio
import os
import runpy
import signal
import subprocess
import sys
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial
from glob import glob
from pathlib import Path

import httpx
import psycopg
import pytest
from django.db.transaction import atomic
from servers import TIMEOUT, celery, concurrently, environment, gunicorn, result_of, uvicorn, write_recipes

import holdfast
from databases import django_connection
from manual import RECIPES, example_with, examples_of
from support import in_loop, server, until, until_async, variants, waiting


@pytest.fixture(autouse=True)
def recipes(private_default_store):
    write_recipes()


@pytest.fixture(scope="module")
def postgres():
    with server("postgresql") as url:
        yield url.partition("?")[0]


@pytest.fixture
def db(postgres, monkeypatch):
    name = f"db_{uuid.uuid4().hex}"
    with psycopg.connect(postgres, autocommit=True) as admin:
        admin.execute(f"CREATE DATABASE {name}")
    url = f"{postgres.rpartition('/')[0]}/{name}"
    monkeypatch.setenv("DATABASE_URL", url)
    with psycopg.connect(url, autocommit=True) as db:
        db.execute(example_with("CREATE TABLE", RECIPES, "sql"))
        yield db


def column(db, query):
    return [value for (value,) in db.execute(query)]


def post(http, account, key, **body):
    """Repeat a request, as the status 503 asks."""
    for _ in range(TIMEOUT):
        reply = http.post(f"/accounts/{account}/orders", **body, headers={"Idempotency-Key": str(key)})
        if reply.status_code != 503:
            break
    return reply


def check_orders(db, http, encoding):
    def order(key, cents=1):
        return post(http, 1, key, **{encoding: {"cents": cents}})

    keys = iter(2 * list(range(30)))
    replies = concurrently(lambda: order(next(keys)).raise_for_status(), 60, clients=60)
    assert sorted(reply.json()["order"] for reply in replies) == sorted(2 * list(range(1, 31)))
    assert column(db, "SELECT balance FROM account") == [-30] and order(0, cents=2).status_code == 422
    db.execute("TRUNCATE orders RESTART IDENTITY")


def edit(file, old, new):
    code = Path(file).read_text()
    assert old in code
    Path(file).write_text(code.replace(old, new))


@pytest.mark.parametrize("atomic_requests", variants("1", ""))
def test_django(db, monkeypatch, atomic_requests):
    monkeypatch.setenv("ATOMIC_REQUESTS", atomic_requests)
    monkeypatch.setenv("DJANGO_SETTINGS_MODULE", "bank.settings")
    subprocess.run([sys.executable, "-m", "django", "migrate"], env=environment(), check=True, timeout=TIMEOUT)
    with gunicorn("django.core.wsgi:get_wsgi_application() --preload --workers 2 --threads 4") as http:
        check_orders(db, http, "data")


def test_fastapi(db, monkeypatch):
    def order(key, account=1, cents=5):
        return post(http, account, key, json={"cents": cents})

    holdfast.install_guards(db)
    monkeypatch.setenv("DATABASE_URL", os.environ["DATABASE_URL"].replace("postgresql:", "postgresql+asyncpg:"))
    edit("api.py", "within=10", "within=1")
    with uvicorn("api:app") as http:
        check_orders(db, http, "json")

        replies = concurrently(lambda: order("a"), 24)
        assert {reply.text for reply in replies} == {order("a").text} == {'{"order":1}'}
        assert order("a", cents=6).status_code == order("").status_code == 422
        send = partial(http.post, "/accounts/1/orders", json={"cents": 5}, headers={"Idempotency-Key": "b"})
        with holdfast.lock("account:1"):
            assert send().status_code == 503
        with holdfast.once_in(db, "order:1:b", request={"cents": 5}) as in_progress:
            assert send().status_code == 503
            in_progress.result = {"order": "the first"}
        assert order("b").json() == in_progress.result

        db.execute("INSERT INTO account VALUES(2, 0); ALTER TABLE orders ADD CONSTRAINT once CHECK (account < 2)")
        assert order("a", account=2).status_code == 500
        db.execute("ALTER TABLE orders DROP CONSTRAINT once")
        db.execute("ALTER TABLE orders ADD CONSTRAINT late UNIQUE (cents) DEFERRABLE INITIALLY DEFERRED")
        assert order("a", account=2).status_code == 500  # the insert succeeds, and the commit fails
        db.execute("ALTER TABLE orders DROP CONSTRAINT late")
        assert order("a", account=2).status_code == 200
    assert column(db, "SELECT account FROM orders ORDER BY id") == [1, 2]


@in_loop
async def test_fastapi_serves_another_account_while_a_crowd_waits(db, monkeypatch, holdfast_store):
    def order(account, key):
        return http.post(f"/accounts/{account}/orders", json={"cents": 1}, headers={"Idempotency-Key": str(key)})

    holdfast.install_guards(db)
    db.execute("INSERT INTO account VALUES(2, 0)")
    monkeypatch.setenv("DATABASE_URL", os.environ["DATABASE_URL"].replace("postgresql:", "postgresql+asyncpg:"))
    edit("api.py", "within=10", f"within={TIMEOUT}")
    api = runpy.run_path("api.py")
    async with httpx.AsyncClient(transport=httpx.ASGITransport(api["app"]), base_url="http://localhost") as http:
        async with holdfast.lock("account:1"):
            crowd = asyncio.gather(*(order(1, key) for key in range(20)))  # the pool has 15 connections
            await until_async(lambda: waiting(holdfast_store) == 20)
            assert api["engine"].pool.checkedout() == 0 and (await order(2, 0)).is_success
        await crowd
    await api["engine"].dispose()
    assert column(db, "SELECT balance FROM account ORDER BY id") == [-20, -1]


BOOKING = """
from datetime import date
from fastapi import BackgroundTasks
from sqlalchemy import func, select

class Booking(Base):
    __tablename__ = "booking"
    day: Mapped[date]
    guest: Mapped[str] = mapped_column(primary_key=True)

"""


def book_19_guests(db):
    db.execute(
        "CREATE TABLE booking AS SELECT date '2030-05-01' AS day, n::text AS guest FROM generate_series(1, 19) n"
    )


@in_loop
async def test_fastapi_commits_before_it_answers(db, monkeypatch, holdfast_store):
    async def watched_app(scope, receive, send):
        async def note_the_rows(message):
            if "status" in message:
                counts = db.execute("SELECT (SELECT count(*) FROM orders), (SELECT count(*) FROM booking)").fetchone()
                answers.append((message["status"], *counts))
            await send(message)

        await api["app"](scope, receive, note_the_rows)

    def book(guest):
        return http.post("/days/2030-05-01/bookings", params={"guest": guest})

    async def mail_confirmation(guest):
        await book("a guest who asks during the mail")

    holdfast.install_guards(db, take_over=1)
    book_19_guests(db)
    monkeypatch.setenv("DATABASE_URL", os.environ["DATABASE_URL"].replace("postgresql:", "postgresql+asyncpg:"))
    Path("api.py").write_text(Path("api.py").read_text() + BOOKING + example_with("# in api.py", RECIPES))
    api, answers = runpy.run_path("api.py", {"mail_confirmation": mail_confirmation}), []
    async with httpx.AsyncClient(transport=httpx.ASGITransport(watched_app), base_url="http://localhost") as http:
        await http.post("/accounts/1/orders", json={"cents": 1}, headers={"Idempotency-Key": "a"})
        await book("Ada")
    await api["engine"].dispose()
    assert answers == [(200, 1, 19), (200, 1, 20), (409, 1, 20)]


def run_two_callers(db, table, call, other_waiters=lambda: 0):
    """Hold back all writes to the table until both callers wait. Without a lock, both would have read it by then."""

    def both_wait():
        blocked = column(db, "SELECT DISTINCT pid FROM pg_locks WHERE NOT granted")
        return len(blocked) + other_waiters() == 2 or any(caller.done() for caller in callers)

    with ThreadPoolExecutor() as pool:
        with db.transaction():
            db.execute(f"LOCK TABLE {table} IN SHARE MODE")
            callers = [pool.submit(call) for _ in range(2)]
            until(both_wait)
        for caller in callers:
            caller.result(TIMEOUT)


def test_the_deposits_of_the_readme_add_up(db, holdfast_store):
    def deposit():
        with closing(psycopg.connect(os.environ["DATABASE_URL"])) as connection:
            exec(code, {"holdfast": holdfast, "db": connection})

    ((_, code),) = examples_of("README.md")
    holdfast.install_guards(db)
    db.execute("INSERT INTO account VALUES(7, 100)")
    run_two_callers(db, "account", deposit, lambda: waiting(holdfast_store))
    assert column(db, "SELECT balance FROM account WHERE id = 7") == [150]


def process_at(port):
    """Return the process of this test's worker that has connected from that port."""
    sockets = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
    links = {f"socket:[{fields[9]}]" for fields in sockets if fields[1].endswith(f":{port:04X}")}
    for descriptor in map(Path, glob("/proc/[0-9]*/fd/*")):
        with suppress(OSError):
            if os.readlink(descriptor) in links and os.readlink(descriptor.parents[1] / "cwd") == os.getcwd():
                return int(descriptor.parts[2])
    pytest.fail("no worker has that connection")


def test_celery_with_duplicates_and_a_killed_worker(db, redis_url, monkeypatch):
    monkeypatch.setenv("DATABASE_URL", os.environ["DATABASE_URL"].replace("postgresql:", "postgresql+psycopg:"))
    holdfast.install_guards(db)
    with celery("tasks", "--concurrency 2", redis_url) as send:
        tasks = [send("place_order", "a", 1, 5) for _ in range(6)]
        assert [result_of(task) for task in tasks] == [{"order": 1}] * 6

        with db.transaction():
            db.execute("LOCK TABLE orders")
            task = send("place_order", "b", 1, 7)
            until(lambda: column(db, "SELECT pid FROM pg_locks WHERE NOT granted"))
            (port,) = column(db, "SELECT client_port FROM pg_stat_activity JOIN pg_locks USING (pid) WHERE NOT granted")
            os.kill(process_at(port), signal.SIGKILL)
        second = result_of(task)["order"]
    assert column(db, "SELECT id FROM orders ORDER BY id") == [1, second]


def test_trap_of_a_lock_inside_a_transaction(db, local):
    with psycopg.connect(os.environ["DATABASE_URL"]) as successor, db.transaction():
        with local.lock("account:1"):
            db.execute("UPDATE account SET balance = 1")
        with local.lock("account:1"):
            assert column(successor, "SELECT balance FROM account") == [0]
        with pytest.raises(holdfast.TransactionError, match="open"), local.lock("account:1").transaction(db):
            pass


def test_trap_of_once_inside_a_transaction(db, local):
    with db.transaction(force_rollback=True), local.once("order", keep=3600):
        db.execute("INSERT INTO orders(account) VALUES(1)")
    with local.once("order", keep=3600) as job:
        assert job.done
    assert column(db, "SELECT id FROM orders") == []


def test_both_traps_in_the_atomic_of_django(db, local):
    with closing(django_connection("postgresql", os.environ["DATABASE_URL"])) as django, atomic(django.alias):
        with local.lock("account:1"), local.once("deposit", keep=3600), django.cursor() as cursor:
            cursor.execute("UPDATE account SET balance = 1")
        with local.lock("account:1"):
            assert column(db, "SELECT balance FROM account") == [0]
        for guard in local.lock("account:1"), local.once("order", keep=3600):
            with pytest.raises(holdfast.TransactionError, match="open"), guard.transaction(django):
                pytest.fail("entered")
        django.set_rollback(True)
    with local.once("deposit", keep=3600) as job:
        assert job.done and column(db, "SELECT balance FROM account") == [0]
