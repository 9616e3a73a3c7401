# SPDX-License-Identifier: MIT
"""The tests of a Django project, which test_schema.py runs."""

import runpy
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from bank.models import Account
from django.contrib import admin
from django.core.management import BaseCommand, call_command
from django.db import connection, transaction
from django.test import TestCase
from django.urls import path

import holdfast

pytestmark = pytest.mark.usefixtures("holdfast_store")

if not admin.site.is_registered(Account):
    runpy.run_path("admin.py")  # of examples/python/README.md


@transaction.non_atomic_requests
def without_atomic(request):
    holdfast.lock("account:1").join(connection)


class WithoutAtomic(BaseCommand):
    def handle(self, **options):
        without_atomic(None)


urlpatterns = [path("admin/", admin.site.urls), path("without-atomic", without_atomic)]


@pytest.mark.django_db(transaction=True)
@pytest.mark.parametrize("number", range(2))
def test_a_flush_forgets_the_marks(number):
    with holdfast.once("cart:1").transaction(connection, holdfast.lock("account:1")) as job:
        Account.objects.create(id=1, balance=0)
    with holdfast.once_in(connection, "cart:2") as other:
        pass
    assert not job.done and not other.done and Account.objects.count() == 1


def test_an_old_form_of_the_admin_keeps_a_debit(admin_client):
    form = {"id": 1, "balance": 100}
    assert admin_client.post("/admin/bank/account/add/", form).status_code == 302
    with holdfast.lock("account:1").transaction(connection):
        Account.objects.update(balance=70)
    assert admin_client.post("/admin/bank/account/1/change/", form).status_code == 302
    assert Account.objects.get().balance == 70


@pytest.mark.django_db(transaction=True)
def test_the_admin_waits_for_a_debit(admin_client):
    def save():
        with closing(connection):  # "01" names the same row as "1", so it needs the same lock
            return admin_client.post("/admin/bank/account/01/change/", {"id": 1, "balance": 100})

    Account.objects.create(id=1, balance=100)
    with ThreadPoolExecutor() as pool, transaction.atomic(), connection.cursor() as cursor:
        holdfast.lock_in(connection, "account:1")
        reply = pool.submit(save)
        while not reply.done() and not cursor.execute("SELECT 1 FROM pg_locks WHERE NOT granted").fetchall():
            time.sleep(0.01)
        assert not reply.done()
        Account.objects.update(balance=70)
    assert reply.result().status_code == 302 and Account.objects.get().balance == 70


class InTestCase(TestCase):
    def test_the_outermost_block_of_the_application_ends_a_join(self):
        for fails in False, True:
            with transaction.atomic():
                with transaction.atomic():
                    lock = holdfast.lock("account:1").join(connection)
                assert lock.locked()
                transaction.set_rollback(fails)
            assert not lock.locked()

    def test_several_transactions(self):
        for number in range(3):
            with holdfast.lock("account:1").transaction(connection):
                Account.objects.create(id=number, balance=0)
            with holdfast.once_in(connection, "cart:3", commit=True) as job:
                assert job.done == bool(number)
        assert Account.objects.count() == 3

    def test_a_join_that_production_would_refuse(self):
        with pytest.raises(holdfast.TransactionError, match="atomic"):
            holdfast.lock("account:1").join(connection)
        with pytest.raises(holdfast.TransactionError, match="atomic"):
            self.client.get("/without-atomic")
        with pytest.raises(holdfast.TransactionError, match="atomic"):
            call_command(WithoutAtomic())
