# SPDX-License-Identifier: MIT
"""The callers of the service of examples/python/README.md. test_service.py completes and runs this project."""

import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from threading import Barrier

import pytest
from bank.models import Account
from django.core.management import call_command
from django.db import Error, connection, transaction
from django.http import HttpResponse
from django.test import Client, TestCase, TransactionTestCase
from django.urls import path
from services import transfer

import holdfast

NAMES = "account:1", "account:2"
both = Barrier(2)


def pay():
    transfer(*Account.objects.order_by("pk"), 1)


def view(request):
    assert connection.in_atomic_block
    pay()
    if "fails" in request.GET:
        raise KeyError
    return HttpResponse()


def crossing(request, first):
    holdfast.lock_in(connection, f"account:{first}")
    both.wait(20)
    try:
        return view(request)
    except holdfast.SerializationFailure:
        transaction.set_rollback(True)
        return HttpResponse(status=503)


urlpatterns = [path("pay", view), path("cross/<int:first>", crossing)]


def post(url):
    with closing(connection):
        return Client().post(url).status_code


def assert_paid(cents):
    assert [account.balance for account in Account.objects.order_by("pk")] == [100 - cents, cents]


def assert_refused():
    """SQLite has no protected tables."""
    if connection.vendor != "sqlite":
        with pytest.raises(Error, match="LK012"), transaction.atomic():
            Account.objects.filter(pk=1).update(balance=-1)


class Callers:
    def setUp(self):
        Account.objects.bulk_create([Account(pk=1, balance=100), Account(pk=2, balance=0)])
        assert_refused()

    def test_a_command(self):
        call_command("transfer")
        assert_paid(1)

    def test_a_request(self):
        with pytest.raises(KeyError):
            self.client.post("/pay?fails")
        assert_refused()
        self.client.post("/pay")
        assert_paid(1)

    def test_under_its_own_lock(self):
        with transaction.atomic():
            holdfast.lock_in(connection, *NAMES)
            pay()
            pay()
        assert_paid(2)

    def test_under_a_stores_lock(self):
        with holdfast.all(*NAMES) as lock:
            for _ in range(2):
                lock.transaction(connection)(pay)()
                holdfast.once_in(connection, "order:1", lock=lock)(pay)()
        with transaction.atomic():
            holdfast.all(*NAMES).join(connection)
            pay()
        with holdfast.all(*NAMES):
            pay()
        assert_paid(5)

    def test_with_a_key(self):
        for _ in range(2):
            holdfast.once_in(connection, "order:2", commit=True)(pay)()
        assert_paid(1)

    def test_a_savepoints_rollback_ends_the_permission(self):
        with transaction.atomic():
            savepoint = transaction.savepoint()
            pay()
            transaction.savepoint_rollback(savepoint)
            assert_refused()
            pay()
        assert_paid(1)

    def test_a_missing_atomic(self):
        with pytest.raises(holdfast.TransactionError, match="inside atomic"):
            holdfast.lock_in(connection, *NAMES)


class InTestCase(Callers, TestCase):
    pass


class WithCommits(Callers, TransactionTestCase):
    pass


class OnServer(TransactionTestCase):
    setUp = Callers.setUp

    def test_a_commit_ends_the_permission(self):
        persistent = connection.connection
        with transaction.atomic():
            for callback in assert_refused, pay, assert_refused:
                transaction.on_commit(callback)
            pay()
        self.client.post("/pay")
        assert_refused()
        assert_paid(3)
        assert connection.connection is persistent

    def test_one_of_two_crossed_requests_commits(self):
        with ThreadPoolExecutor(2) as pool:
            assert set(pool.map(post, ["/cross/1", "/cross/2"])) == {200, 503}
        assert_paid(1)

    def test_a_crowd(self):
        with ThreadPoolExecutor(12) as pool:
            assert set(pool.map(post, ["/pay"] * 36)) == {200}
        assert_paid(36)

    def test_a_killed_worker_frees_its_names(self):
        url = f"{os.environ['DATABASE_URL'].rpartition('/')[0]}/{connection.settings_dict['NAME']}"
        command, env = [sys.executable, "-m", "django", "transfer", "--hang"], {**os.environ, "DATABASE_URL": url}
        with subprocess.Popen(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as worker:
            assert worker.stdout.readline() == b"holding\n"
            with pytest.raises(holdfast.Busy), transaction.atomic():
                holdfast.lock_in(connection, *NAMES, within=0)
            worker.kill()
            killed = time.monotonic()
            pay()
            print(f"{connection.vendor}: the next transfer ended {time.monotonic() - killed:.2f} s after the kill")
        assert_paid(1)
