# SPDX-License-Identifier: MIT
"""Django's reads under a lock, in projects that have a query cache or a replica."""

import subprocess
import sys
import uuid
from pathlib import Path

from servers import TIMEOUT, environment

from databases import only
from support import variants

APPS = Path(__file__).with_name("apps")
DATABASES = variants("psycopg-plain", "mysqldb-plain", "sqlite3-plain")
REPLICA = """
DATABASES["replica"] = DATABASES["default"].copy()
DATABASES["orders"] = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
"""


def play(bank, settings, *scenes):
    url = f"sqlite3:///{bank.url}" if bank.dialect == "sqlite" else bank.url
    Path("settings.py").write_text(f"from bank.settings import *\n{settings}")
    command = [sys.executable, "-m", "locked_reads", *scenes]
    env = environment(DATABASE_URL=url, DJANGO_SETTINGS_MODULE="settings")
    done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=2 * TIMEOUT, check=False)
    assert done.returncode == 0, done.stderr


@only(*DATABASES)
def test_cachalot_answers_no_read_under_a_lock(bank):
    play(bank, "INSTALLED_APPS.insert(0, 'cachalot')", "cache", "own_cachalot_disabled")


@only(DATABASES[0])
def test_cachalot_without_holdfasts_application(bank):
    play(bank, "INSTALLED_APPS = ['bank', 'cachalot']", "cachalot_without_the_application")


@only(*DATABASES)
def test_cacheops_answers_no_read_under_a_lock(bank, redis_url):
    settings = f"""
INSTALLED_APPS += ["cacheops"]
CACHEOPS_REDIS = {redis_url.partition("?")[0]!r}
CACHEOPS_PREFIX = lambda _: {uuid.uuid4().hex!r}
CACHEOPS = {{"bank.*": {{"ops": "all", "timeout": 900}}}}
"""
    play(bank, settings, "cache", "cacheops_without_atomic", "cacheops_under_a_wrapper")


@only(*DATABASES)
def test_a_replica_answers_no_read_under_a_lock(bank):
    play(bank, REPLICA + "DATABASE_ROUTERS = ['__main__.Router']", "replica")
