# SPDX-License-Identifier: MIT
"""The recipes of docs/guide/protect.md for Django and Alembic, each on a new database."""

import io
import json
import re
import shutil
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest
from alembic.migration import MigrationContext
from alembic.operations import Operations
from servers import TIMEOUT, environment
from test_schema import new_database

import holdfast.alembic
from databases import Bank, only
from support import ROOT

APPS = Path(__file__).with_name("apps")
PAGE = (ROOT / "docs/guide/protect.md").read_text("utf-8")
DJANGO, ALEMBIC, CHANGE, SETTINGS, BYPASS = re.findall(r"^```python\n(.*?)^```", PAGE, re.M | re.S)
MORE_SETTINGS = """
from bank.admin_settings import *
ROOT_URLCONF = "cases"
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
SILENCED_SYSTEM_CHECKS = ["admin.E403"]
"""


@only("psycopg-plain", "mysqldb-plain")
def test_a_django_project(bank):
    def manage(*words):
        command = [sys.executable, "-m", "django", *words, "--settings=settings"]
        subprocess.run(command, env=env, check=True, timeout=2 * TIMEOUT, start_new_session=True)

    env = environment(DATABASE_URL=new_database(bank), HOLDFAST_STORE="memory:")
    shutil.copytree(APPS / "bank", "bank")
    shutil.copytree(APPS / "protected", ".", dirs_exist_ok=True)
    files = {"settings": MORE_SETTINGS, "bank/__init__": ""}
    files.update(change_recipe=CHANGE, settings_recipe=SETTINGS, bypass_recipe=BYPASS)
    for name, code in files.items():
        Path(f"{name}.py").write_text(code)
    for pk, name in enumerate(["accounts.json", "second.json"], 1):
        Path(name).write_text(json.dumps([{"model": "bank.account", "pk": pk, "fields": {"balance": 10}}]))
    manage("makemigrations", "bank")
    Path("bank/migrations/0002_protect.py").write_text(DJANGO)
    manage("test", "cases")


def revise(context, step):
    revision = {}
    exec(ALEMBIC, revision)
    with Operations.context(context):
        revision[step]()


@only("psycopg-core", "mysqldb-core")
def test_an_alembic_revision(bank, local):
    deposit = "UPDATE account SET balance = balance + 1"
    with closing(Bank(f"{bank.driver}-core", new_database(bank))) as new:
        new.outside("CREATE TABLE account AS SELECT 1 AS id, 0 AS balance")
        with new.db.begin():
            revise(MigrationContext.configure(new.db), "upgrade")
        with pytest.raises(Exception, match="needs the lock 'account:1'"):
            new.outside(deposit)
        with local.lock("account:1").transaction(new.db):
            new.run(deposit)
        with new.db.begin():
            revise(MigrationContext.configure(new.db), "downgrade")
        new.outside(deposit)
        assert new.balance == 2


def test_alembic_keeps_each_table_that_its_steps_can_create():
    script = io.StringIO()
    context = MigrationContext.configure(dialect_name="mysql", opts={"as_sql": True, "output_buffer": script})
    with Operations.context(context):
        holdfast.alembic.install_guards()
        holdfast.alembic.protect("account", mode="warn")
        for wrong in {"columns": "balance"}, {"columns": [1]}, {"operations": []}, {"mode": "of"}, {"lock": "a:{id}"}:
            with pytest.raises((TypeError, ValueError)):
                holdfast.alembic.protect("account", **wrong)
    tables = re.findall(r"CREATE TABLE IF NOT EXISTS (\w+)", script.getvalue())
    assert "holdfast_warnings" in tables
    assert not any(holdfast.alembic.include_name(table, "table", {}) for table in tables)
