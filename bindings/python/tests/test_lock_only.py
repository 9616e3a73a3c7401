# SPDX-License-Identifier: MIT
"""With lock_only, a call does what redis-py's lock or an advisory lock would do."""

import pickle
import shutil
from contextlib import closing, contextmanager

import pytest

import holdfast
from databases import Bank, only
from test_django_saves import items  # noqa: F401
from test_plain_locks import FRAMEWORKS, Row

FORMS = pytest.mark.parametrize(
    "form", ["transaction", "lock's transaction", "join", "lock's join", "lock_in", "once_in", "once", "decorator"]
)


def run(form, bank, store, name, work, lock_only, **options):
    own = {} if form.startswith("lock's") else {"lock_only": lock_only}
    lock = store.lock(name, lock_only=lock_only and not own)

    @contextmanager
    def inside(take):
        with bank.begun():
            take()
            yield

    if form == "decorator":
        return store.lock(lambda: name).transaction(bank.db, **own, **options)(work)()
    blocks = {
        "transaction": lambda: lock.transaction(bank.db, **own, **options),
        "join": lambda: inside(lambda: lock.join(bank.db, **own, **options)),
        "lock_in": lambda: inside(lambda: holdfast.lock_in(bank.db, name, **own, **options)),
        "once_in": lambda: holdfast.once_in(bank.db, name, **own, **options),
        "once": lambda: store.once(name).transaction(bank.db, **own, **options),
    }
    with blocks[form.removeprefix("lock's ")]():
        work()


@only(*FRAMEWORKS)
def test_a_plain_lock_ends_at_its_release(bank, local, name):
    with bank.begun():
        for lock in (
            local.lock(name, lock_only=True),
            local.writer(name + "rw", lock_only=True),
            local.all(name, name + "b", lock_only=True),
        ):
            with lock:
                bank.deposit()
            assert not any(local.holder(name + end) for end in ("", "rw", "b"))
    assert bank.balance == 3


@only("sqlite3-django")
def test_a_copy_has_the_option_too(bank, name):
    for lock in holdfast.lock(name, lock_only=True), holdfast.all(name, lock_only=True):
        with bank.begun():
            with pickle.loads(pickle.dumps(lock)):
                bank.deposit()
            assert not holdfast.default_store.holder(name)


@FORMS
@only("psycopg-session")
def test_only_the_named_objects_are_loaded_again(bank, local, name, form):
    bank.outside("INSERT INTO account VALUES(2, 0), (3, 0)")
    named, other, deleted = (bank.db.get(Row, key) for key in (1, 2, 3))
    bank.db.commit()
    bank.outside("UPDATE account SET balance = 5", "DELETE FROM account WHERE id = 3")
    seen = []
    work = lambda: seen.extend([named.balance, other.balance, deleted.balance])  # noqa: E731
    run(form, bank, local, name, work, lock_only=True, refresh=[named])
    assert seen == [5, 0, 0]


@FORMS
@only("sqlite3-django")
def test_no_save_is_checked(bank, items, local, name, form):  # noqa: F811
    item = items.create()
    items.update(balance=5)
    with pytest.raises(holdfast.OutdatedObject, match="lock_only"):
        run(form, bank, local, name, item.save, lock_only=False)
    run(form, bank, local, name, item.save, lock_only=True)
    assert items.get().balance == 100


@FORMS
@only("sqlite3-django")
def test_a_second_database_is_not_checked(bank, local, name, form):
    with closing(Bank("sqlite3-django", shutil.copy(bank.url, "second.db"))) as second:
        with pytest.raises(holdfast.TransactionError, match="lock_only"):
            run(form, bank, local, name, second.deposit, lock_only=False)
        run(form, bank, local, name, second.deposit, lock_only=True)
        assert second.balance == 1


@only("psycopg-plain", "pymysql-plain")
def test_a_transaction_lock_keeps_its_proof(bank, name):
    with pytest.raises(holdfast.TransactionError), holdfast.lock_in(bank.db, name, lock_only=True):
        bank.run("ROLLBACK")
