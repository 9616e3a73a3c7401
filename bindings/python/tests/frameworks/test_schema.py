# SPDX-License-Identifier: MIT
"""The guards' tables under Alembic and in Django's tests."""

import gzip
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
from django.db.migrations import Migration
from django.db.migrations.loader import MigrationLoader
from django.db.migrations.recorder import MigrationRecorder
from django.db.migrations.state import ModelState, ProjectState
from django.db.models import IntegerField
from servers import TIMEOUT, environment, write_recipes

import holdfast
import holdfast.alembic
from databases import Bank, connect, only, silence
from holdfast.django.operations import Protect
from manual import example_with
from support import ROOT, variants


def new_database(bank):
    name = f"db_{uuid.uuid4().hex}"
    if bank.dialect == "sqlite":
        return str(Path(name).resolve())
    bank.outside(f"CREATE DATABASE {name}")
    return f"{bank.url.rpartition('/')[0]}/{name}"


@only("-plain")
def test_the_first_lock_commits_with_each_driver(bank):
    url, code = new_database(bank), example_with("hotel.db", "docs/guide/python.md")
    for _ in range(2):
        exec(code.replace('sqlite3.connect("hotel.db")', "connection"), {"connection": connect(bank.driver, url)})
    with closing(Bank(f"{bank.driver}-plain", url)) as new:
        assert new.outside("SELECT count(*) FROM booking") == 1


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


RELEASED_MIGRATIONS = """
    0001_guards 0002_join 0003_open_and_close 0004_protected_tables 0005_take_over 0006_lasting_rules 0007_short_turns
    0008_transaction_lock 0009_bound_rules 0010_enter_leave 0011_restore_message 0012_begin_work 0013_safe_defaults
""".split()  # noqa: SIM905


@only("psycopg-django")
def test_a_database_that_any_release_has_migrated_is_upgraded(bank):
    with closing(Bank("psycopg-django", new_database(bank))) as old:
        holdfast.install_guards(old.db)
        recorder = MigrationRecorder(old.db)
        for count in 1, 2, 3, 4, 6, 8, 10, 13:  # the releases from 0.2.0 to 0.10.0
            for migration in RELEASED_MIGRATIONS[:count]:
                recorder.record_applied("holdfast", migration)
            old.outside("DROP FUNCTION holdfast_protect")
            call_command("migrate", database=old.db.alias, verbosity=0)
            assert old.outside("SELECT to_regproc('holdfast_protect')")
            call_command("migrate", "holdfast", database=old.db.alias, check_unapplied=True, verbosity=0)
            recorder.migration_qs.filter(app="holdfast").delete()


@only("sqlite3-django")
def test_a_migration_may_depend_on_one_of_the_last_release(bank, monkeypatch):
    load = MigrationLoader.load_disk

    def load_with_own(loader):
        load(loader)
        own = loader.disk_migrations["shop", "0001"] = Migration("0001", "shop")
        own.dependencies = [("holdfast", "0013_safe_defaults")]

    monkeypatch.setattr(MigrationLoader, "load_disk", load_with_own)
    with closing(Bank("sqlite3-django", new_database(bank))) as old:
        for migration in [*(("holdfast", each) for each in RELEASED_MIGRATIONS), ("shop", "0001")]:
            MigrationRecorder(old.db).record_applied(*migration)
        call_command("migrate", database=old.db.alias, verbosity=0)
        assert old.outside("SELECT count(*) FROM holdfast_done") == 0


def offline_script(dialect):
    script = io.StringIO()
    options = {"as_sql": True, "output_buffer": script}
    with Operations.context(
        MigrationContext.configure(dialect_name=dialect, dialect_opts={"paramstyle": "named"}, opts=options)
    ):
        holdfast.alembic.install_guards()
    return script.getvalue()


def test_alembic_prints_the_schema():
    assert "holdfast_close" in offline_script("postgresql") and offline_script("mysql").startswith("DELIMITER")


def run_mysql_script(bank, script):
    bank.outside(*filter(str.strip, script.partition("DELIMITER //")[2].partition("DELIMITER ;")[0].split("//\n")))


def by_alembic(bank):
    with bank.db.begin(), Operations.context(MigrationContext.configure(bank.db)):
        holdfast.alembic.install_guards()


def by_protect(bank):
    state = ProjectState()
    state.add_model(ModelState("bank", "Vault", [("id", IntegerField(primary_key=True))]))
    bank.outside("CREATE TABLE bank_vault(id INT PRIMARY KEY)")
    with bank.db.schema_editor() as editor:
        Protect("Vault").database_forwards("bank", editor, state, state)


@pytest.mark.parametrize(
    ("bank", "install"),
    [
        ("pymysql-plain", lambda bank: holdfast.install_guards(bank.db)),
        ("pymysql-session", lambda bank: holdfast.install_guards(bank.db)),
        ("mysqldb-django", lambda bank: call_command("migrate", database=bank.db.alias, verbosity=0)),
        ("mysqldb-django", by_protect),
        ("mysqldb-core", by_alembic),
        ("pymysql-plain", lambda bank: run_mysql_script(bank, offline_script("mysql"))),
    ],
    indirect=["bank"],
    ids=["driver", "session", "migration", "Protect", "alembic", "alembic --sql"],
)
def test_each_installer_replaces_the_procedures_of_an_earlier_release(bank, install, name):
    earlier = gzip.decompress((ROOT / "tests/compat/stored/schemas/guards-mysql-0.9.0.gz").read_bytes()).decode()
    with closing(Bank(f"{bank.driver}-{bank.layer}", new_database(bank))) as old:
        run_mysql_script(old, earlier)
        install(old)
        assert "(" not in old.outside(holdfast._native.guard_statement("mysql", "existing"))
        with holdfast.once_in(old.db, name, commit=True), holdfast.lock_in(old.db, name):
            pass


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
