# SPDX-License-Identifier: MIT
"""The guide's settings in a Django project that protects the model of an installed package."""

import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest
from servers import TIMEOUT, environment
from test_schema import new_database

import holdfast
from databases import Bank, only, silence
from manual import RECIPES, example_with

SETTINGS = """
DEBUG = False
ROOT_URLCONF = None
INSTALLED_APPS = ["django.contrib.contenttypes", "site_app"]
"""
MIGRATION = """
from django.db import migrations
from holdfast.django.operations import Protect

class Migration(migrations.Migration):
    dependencies = [("contenttypes", "0002_remove_content_type_name")]
    operations = [Protect("contenttypes.ContentType", "CONCAT('type:', ROW.id)", operations=["update"])]
"""
UPDATE = "UPDATE django_content_type SET model = 'other'"


@pytest.fixture
def project(bank):
    Path("site_app/migrations").mkdir(parents=True)
    Path("site_app/__init__.py").touch()
    Path("site_app/migrations/__init__.py").touch()
    Path("site_app/migrations/0001_protect.py").write_text(MIGRATION)
    with closing(Bank(f"{bank.driver}-plain", new_database(bank))) as new:
        yield new


def manage(project, *words, settings="", status=0):
    """Return what the command has written to its standard error."""
    base = Path(__file__).with_name("apps").joinpath("bank/settings.py").read_text()
    recipe = example_with('INSTALLED_APPS += ["holdfast.django"]', RECIPES)
    Path("settings.py").write_text("\n".join([base, SETTINGS, recipe, settings]))
    command = [sys.executable, "-B", "-m", "django", *words, "--settings=settings"]
    env = environment(DATABASE_URL=project.url, HOLDFAST_STORE="memory:")
    done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=2 * TIMEOUT, check=False)
    assert done.returncode == status, done.stderr
    return done.stderr


@only("psycopg-plain", "mysqldb-plain")
def test_a_deployment(project):
    assert "lacks the rules" not in manage(project, "migrate")
    manage(project, "migrate", settings="HOLDFAST_TAKE_OVER = 30")
    assert silence(project) == 30
    with pytest.raises(Exception, match="needs the lock 'type:1'"):
        project.outside(UPDATE)
    manage(project, "migrate", "site_app", "zero")
    project.outside(UPDATE)

    with holdfast.once_in(project.db, "old", commit=True):
        pass
    project.outside("UPDATE holdfast_done SET expires_at = '2001-01-01'")
    manage(project, "holdfast_prune")
    assert project.outside("SELECT count(*) FROM holdfast_done") == 0


@only("psycopg-plain")
def test_mistakes_are_reported(project):
    use, shared = "import holdfast; holdfast.default_store.url", "HOLDFAST_DEFAULT_STORE = {'require_shared': True}"
    assert "no other machine" in manage(project, "shell", "-c", use, settings=shared, status=1)
    for setting in "HOLDFAST_TAKE_OVER", "HOLDFAST_DEFAULT_STORE":
        assert f"ImproperlyConfigured: {setting}" in manage(project, "check", settings=f"{setting} = 'on'", status=1)
    skipping = "DATABASES['default']['TEST'] = {'MIGRATE': False}"
    Path("site_app/tests.py").write_text("import django.test\nclass T(django.test.TestCase):\n def test(self): pass")
    assert "rules of Protect in site_app.0001_protect" in manage(project, "test", "site_app", settings=skipping)
