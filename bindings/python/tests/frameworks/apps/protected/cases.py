# SPDX-License-Identifier: MIT
"""The tests of a project that follows docs/guide/protect.md. test_protect_guide.py completes and runs the project."""

import runpy
from contextlib import nullcontext
from io import StringIO
from pathlib import Path

import django
import pytest
from bank.models import Account
from django.conf import settings
from django.contrib import admin
from django.contrib.auth.models import User
from django.core.management import call_command
from django.db import Error, connection, migrations, models
from django.db.migrations import AddField, AlterField, RemoveField, RenameField
from django.db.migrations.loader import MigrationLoader
from django.test import TestCase, TransactionTestCase
from django.urls import path

import holdfast
from holdfast.django.bypass import bypass
from holdfast.django.operations import Protect

admin.site.register(Account, readonly_fields=["balance"])
urlpatterns = [path("admin/", admin.site.urls)]
LOCK = "CONCAT('account:', ROW.id)"
IS_MYSQL = connection.vendor == "mysql"


def refused(words="LK012"):
    return pytest.raises(Error, match=words)


def deposit(column="balance"):
    with connection.cursor() as cursor:
        cursor.execute(f"UPDATE bank_account SET {column} = {column} + 1")
        assert cursor.rowcount == 1


def check_rule(column="balance", holds=True):
    with refused():
        deposit(column)
    with nullcontext() if holds else refused("protect the table again"):
        with holdfast.lock("account:1").transaction(connection):
            deposit(column)


class Everyday(TestCase):
    fixtures = ("accounts.json",)

    def test_the_admin(self):
        self.client.force_login(User.objects.create_superuser("admin"))
        for page in "add", "1/change":
            assert self.client.post(f"/admin/bank/account/{page}/", {"note": page}).status_code == 302
        assert set(Account.objects.values_list("balance", "note")) == {(0, "add"), (10, "1/change")}
        self.client.post("/admin/bank/account/1/delete/", {"post": "yes"})
        assert Account.objects.get().note == "add"

    def test_a_bypass_ends_with_its_block(self):
        with bypass():
            runpy.run_path("bypass_recipe.py", globals())
            deposit()
        with pytest.raises(KeyError), bypass():
            deposit()
            raise KeyError
        assert Account.objects.get().balance == 101
        with refused():
            deposit()


class Migrations(TransactionTestCase):
    fixtures = ("accounts.json",)

    def setUp(self):
        self.state = MigrationLoader(connection).project_state()

    def migrate(self, *operations):
        """The test's clean-up reverses the migration."""
        migration = migrations.Migration("step", "bank")
        migration.operations, before = operations, self.state
        self.state = self.run_step(migration.apply, before)
        self.addCleanup(self.run_step, migration.unapply, before)

    def run_step(self, step, state):
        with connection.schema_editor() as editor:
            return step(state.clone(), editor)

    def change(self, *operations, column, holds):
        self.migrate(*operations)
        check_rule(column, holds)
        self.migrate(Protect("Account", LOCK, operations=["update"], columns=[column]))
        check_rule(column)

    def test_the_guides_migration_is_reversed(self):
        call_command("migrate", "bank", "0001", verbosity=0)
        assert "holdfast_" in call_command("sqlmigrate", "bank", "0002", stdout=StringIO())
        deposit()
        call_command("migrate", verbosity=0)
        check_rule()
        assert Account.objects.get().balance == 12
        call_command("makemigrations", "--check", verbosity=0)

    def test_the_guides_change_of_a_column(self):
        self.migrate(*runpy.run_path("change_recipe.py", globals())["operations"])
        check_rule()
        assert self.doCleanups()
        check_rule()

    def test_columns_change_while_the_rule_is_on(self):
        self.migrate(Protect("Account", LOCK, operations=["update"], columns=["balance"]))
        self.change(AddField("Account", "spare", models.IntegerField(default=0)), column="balance", holds=True)
        self.change(RenameField("Account", "balance", "cents"), column="cents", holds=not IS_MYSQL)
        with nullcontext() if IS_MYSQL else refused("turn the rule off first"):
            self.migrate(AlterField("Account", "cents", models.BigIntegerField(default=0)))
        check_rule("cents")
        replacement = RemoveField("Account", "cents"), RenameField("Account", "spare", "cents")
        if django.VERSION >= (6,) and not IS_MYSQL:  # it drops a column without CASCADE
            with refused("turn the rule off first"):
                self.migrate(*replacement)
            check_rule("cents")
            return
        self.change(*replacement, column="cents", holds=IS_MYSQL)
        self.migrate(AddField("Account", "points", models.IntegerField(default=0)))
        self.change(RemoveField("Account", "cents"), column="points", holds=False)

    def test_a_strict_rule_passes_flush_and_fixtures_only_with_the_app(self):
        self.migrate(
            Protect("Account", LOCK, operations=["locked_insert", "update", "delete"] + ["truncate"] * (not IS_MYSQL))
        )
        with refused():
            call_command("loaddata", "second.json", verbosity=0)
        apps = {"INSTALLED_APPS": [*settings.INSTALLED_APPS]}
        exec(Path("settings_recipe.py").read_text(), {}, apps)
        with self.settings(**apps):
            for resets in True, False:  # as the command does it, and as a TransactionTestCase does
                call_command("flush", interactive=False, reset_sequences=resets, verbosity=0)
                call_command("loaddata", "second.json", verbosity=0)
        with refused():
            Account.objects.all().delete()
        assert Account.objects.get().pk == 2
