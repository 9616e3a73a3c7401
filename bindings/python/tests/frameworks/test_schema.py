# SPDX-License-Identifier: MIT
"""The guards' tables under Alembic and in Django's tests."""

import io
import subprocess
import sys
import uuid
from contextlib import closing
from pathlib import Path

import pytest
import sqlalchemy
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext
from alembic.operations import Operations
from django.core.management import call_command
from servers import TIMEOUT, environment, write_recipes

import holdfast
import holdfast.alembic
from databases import Bank, only, silence
from support import variants


def new_database(bank):
    name = f"db_{uuid.uuid4().hex}"
    if bank.dialect == "sqlite":
        return str(Path(name).resolve())
    bank.outside(f"CREATE DATABASE {name}")
    return f"{bank.url.rpartition('/')[0]}/{name}"


@only("sqlite3-core", "psycopg-core", "mysqldb-core")
def test_alembic_installs_the_guards_and_keeps_all_tables(bank, name):
    url = new_database(bank)
    with (
        closing(Bank(f"{bank.driver}-core", url)) as new,
        holdfast.Store(url if "://" in url else f"sqlite:{url}") as store,
    ):
        context = MigrationContext.configure(new.db, opts={"include_name": holdfast.alembic.include_name})
        with new.db.begin(), Operations.context(context):
            new.run("CREATE TABLE holdfast_of_the_user(id int)")
            holdfast.alembic.install_guards(take_over=30 if "://" in url else None)
        assert "://" not in url or silence(new) == 30
        assert store.once(name).transaction(new.db, timeout=5)(lambda: 1)() == 1
        changes = compare_metadata(context, sqlalchemy.MetaData())
        assert [change[1].name for change in changes] == ["holdfast_of_the_user"]


@only("psycopg-django")
def test_the_last_migration_upgrades_the_schema(bank):
    with closing(Bank("psycopg-django", new_database(bank))) as new:
        call_command("migrate", "holdfast", "0010", database=new.db.alias, verbosity=0)
        new.outside("DROP FUNCTION holdfast_protect")
        call_command("migrate", database=new.db.alias, verbosity=0)
        assert new.outside("SELECT to_regproc('holdfast_protect')")


@pytest.mark.parametrize("dialect", ["postgresql", "mysql"])
def test_alembic_prints_the_schema(dialect):
    script = io.StringIO()
    options = {"as_sql": True, "output_buffer": script}
    with Operations.context(
        MigrationContext.configure(dialect_name=dialect, dialect_opts={"paramstyle": "named"}, opts=options)
    ):
        holdfast.alembic.install_guards()
    assert "holdfast_close" in script.getvalue()
    assert script.getvalue().startswith("DELIMITER") == (dialect == "mysql")
    assert ("CALL holdfast_await_table" in script.getvalue()) == (dialect == "mysql")


@only("psycopg-plain")
@pytest.mark.parametrize("options", variants([], ["--nomigrations"]))
def test_the_tests_of_a_django_project(bank, options):
    write_recipes()
    cases = Path(__file__).with_name("apps") / "bank/cases.py"
    Path("empty.ini").touch()
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "-c", "empty.ini", "--rootdir", "."]
    env = environment(DATABASE_URL=bank.url, DJANGO_SETTINGS_MODULE="bank.admin_settings")
    # A session has its own share of the processors. This test needs many seconds of them.
    subprocess.run([*command, *options, cases], env=env, check=True, timeout=2 * TIMEOUT, start_new_session=True)
