# SPDX-License-Identifier: MIT
"""Guarded work that writes through another alias of Django, or another bind of its session."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import flask
import flask_sqlalchemy
import pytest
from django.db import connections

import holdfast
from databases import Bank, only
from test_interruption import interruptions

FORMS = pytest.mark.parametrize("form", ["transaction", "once_in", "join"])


@contextmanager
def guarded(form, db, begin, lock):
    if form == "join":
        with begin():
            lock.join(db)
            yield
    else:
        with lock.transaction(db) if form == "transaction" else holdfast.once_in(db, lock.name):
            yield


@pytest.fixture
def second(bank):
    with closing(Bank("sqlite3-django", shutil.copy(bank.url, "second.db"))) as second:
        yield second


@pytest.fixture
def shop(tmp_path):
    """Yield Flask-SQLAlchemy's `db`, and a model in its second bind."""
    app = flask.Flask(__name__, instance_path=str(tmp_path))
    app.config.update(SQLALCHEMY_DATABASE_URI="sqlite:///shop.db", SQLALCHEMY_BINDS={"logs": "sqlite:///logs.db"})
    db = flask_sqlalchemy.SQLAlchemy(app)

    class Entry(db.Model):
        __bind_key__ = "logs"
        id = db.Column(db.Integer, primary_key=True)

    with app.app_context():
        db.create_all()
        holdfast.install_guards(db.session)
        yield db, Entry
        db.session.remove()
        for engine in db.engines.values():
            engine.dispose()


@FORMS
@only("sqlite3-django")
def test_another_alias_is_refused(bank, second, local, name, form):
    with guarded(form, bank.db, bank.begun, local.lock(name + "right")):
        bank.deposit()
        second.value("SELECT balance FROM account")
        with guarded(form, second.db, second.begun, local.lock(name + "inner")):
            second.deposit()
        bank.db.on_commit(second.deposit)
    second.deposit()
    with pytest.raises(holdfast.TransactionError, match=rf"allow_second_database\({second.db.alias!r}"):
        with guarded(form, bank.db, bank.begun, local.lock(name)):
            second.deposit()
    assert second.balance == 3


@only("sqlite3-django")
@pytest.mark.filterwarnings("ignore")
def test_no_interruption_leaves_an_alias_guarded(bank, second, name):
    def lock():
        with bank.begun():
            holdfast.lock_in(bank.db, name)

    for _ in interruptions(lock):
        bank.db.rollback()
        bank.db.set_autocommit(True)  # Django leaves it off if the end of atomic() is interrupted
        second.deposit()


@only("sqlite3-django")
@pytest.mark.parametrize("is_allowed", [False, True])
def test_an_alias_that_connects_inside_the_block(bank, second, local, name, is_allowed):
    def work():
        with closing(connections[bank.db.alias]) as db, local.lock(name).transaction(db):
            with closing(connections[second.db.alias]) as other, other.cursor() as cursor:
                cursor.execute("/* a tag */ WITH one AS (SELECT 1) UPDATE account SET balance = 1")

    if is_allowed:
        holdfast.allow_second_database(second.db.alias)
    with ThreadPoolExecutor() as pool:
        error = pool.submit(work).exception()
    assert isinstance(error, type(None) if is_allowed else holdfast.TransactionError) and second.balance == is_allowed


@FORMS
def test_another_bind_is_refused(shop, local, name, form):
    db, Entry = shop
    with guarded(form, db.session, db.session.begin, local.lock(name + "reads")):
        Entry.query.count()
    with db.session.begin():
        db.session.add(Entry())
    with pytest.raises(holdfast.TransactionError, match=r"logs\.db"), local.lock(name + "outer"):
        with guarded(form, db.session, db.session.begin, local.lock(name)):
            db.session.add(Entry())
    assert Entry.query.count() == 1


def test_a_declared_bind_commits_with_the_work(shop, name):
    db, Entry = shop
    with pytest.raises(TypeError, match="engine"):
        holdfast.allow_second_database(db.session)
    holdfast.allow_second_database(db.engines["logs"])
    for _ in range(2):
        holdfast.once_in(db.session, name, commit=True)(db.session.add)(Entry())
    assert Entry.query.count() == 1
