# SPDX-License-Identifier: MIT
"""One service method with a transaction lock serves each caller of a Django project, on a protected table."""

import shutil
import subprocess
import sys
from pathlib import Path

from servers import TIMEOUT, environment, write_recipes
from test_protect_guide import APPS, DJANGO
from test_schema import new_database

from databases import only
from support import variants

SETTINGS = """
from bank.settings import *
ROOT_URLCONF = "cases"
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
DATABASES["default"].update(ATOMIC_REQUESTS=True, CONN_MAX_AGE=None)
"""


@only(*variants("mysqldb-plain", "psycopg-plain", "sqlite3-plain"))
def test_one_service_for_each_caller(bank):
    def manage(*words):
        command = [sys.executable, "-m", "django", *words]
        subprocess.run(command, env=env, check=True, timeout=2 * TIMEOUT, start_new_session=True)

    is_server = bank.dialect != "sqlite"
    url = new_database(bank) if is_server else "sqlite3:///project.db"
    env = environment(DATABASE_URL=url, HOLDFAST_STORE="memory:", DJANGO_SETTINGS_MODULE="settings")
    write_recipes()
    shutil.copytree(APPS / "bank", "bank")
    for part in "protected", "locking":
        shutil.copytree(APPS / part, ".", dirs_exist_ok=True)
    Path("bank/__init__.py").touch()
    Path("settings.py").write_text(SETTINGS)
    manage("makemigrations", "bank")
    Path("bank/migrations/0002_protect.py").write_text(DJANGO)
    manage("test", "cases.InTestCase", "cases.WithCommits", *["cases.OnServer"] * is_server)
