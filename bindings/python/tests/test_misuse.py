# SPDX-License-Identifier: MIT
"""Calls that are refused for their arguments, or for the state of their lock."""

import pickle
import sqlite3
from contextlib import closing

import pytest

import holdfast
from holdfast import InvalidArgument, NotHeld, Unsupported
from holdfast.django.operations import Protect


def generator():
    yield


# By a part of the message: the class of the error, and the call with a store and a database.
CALLS = {
    "unknown option 'tmeout'": (TypeError, lambda store, _: store.lock("a", tmeout=1)),
    "unknown option 'lease'": (TypeError, lambda store, _: store.wait("a", lease=1)),
    "must be a number of seconds": (TypeError, lambda store, _: store.lock("a", timeout="1")),
    "must be above 0": (InvalidArgument, lambda store, _: store.lock("a", lease=0)),
    "must be an int": (TypeError, lambda store, _: store.semaphore("a", 1.5)),
    "must be at least 1": (InvalidArgument, lambda store, _: store.semaphore("a", 0)),
    "always fair": (InvalidArgument, lambda store, _: store.fair("a", fair=False)),
    "zone must be a name": (TypeError, lambda store, _: store.once("a", every="day", zone=2)),
    "a request must be": (TypeError, lambda store, _: store.once("a", keep=60, request=7)),
    "only a function": (TypeError, lambda store, _: store.lock("a")(7)),
    "a generator": (TypeError, lambda store, _: store.lock("a")(generator)),
    "given as the name": (TypeError, lambda store, _: store.lock(generator)(7)),
    "at least one lock": (InvalidArgument, lambda store, _: store.all()),
    "listed twice": (InvalidArgument, lambda store, _: store.all(store.lock("a"), store.lock("a"))),
    "cannot be reentrant": (Unsupported, lambda store, _: store.all(store.lock("a", reentrant=True))),
    "one fence per member": (Unsupported, lambda store, _: store.all(store.lock("a"), store.lock("b")).fence),
    "one stamp per member": (Unsupported, lambda store, _: store.all(store.lock("a"), store.lock("b")).stamp),
    "force=True cannot undo": (Unsupported, lambda store, db: store.once("a", keep=60, force=True).transaction(db)),
    "lock must be a lock": (TypeError, lambda store, db: store.once("a", keep=60).transaction(db, lock="b")),
    "retries must be an int": (TypeError, lambda store, db: store.lock("a").transaction(db, retries="1")),
    "takes a list of objects": (TypeError, lambda store, db: store.lock("a").transaction(db, refresh=7)(list)()),
    "cannot guard through": (TypeError, lambda store, _: store.lock("a").transaction(object())(list)()),
    "columns must be a list": (TypeError, lambda *_: Protect("Account", "ROW.id", columns="balance")),
    "operations is empty": (ValueError, lambda *_: Protect("Account", "ROW.id", operations=[])),
}


@pytest.mark.parametrize("message", CALLS)
def test_a_bad_argument_is_refused(local, message):
    kind, call = CALLS[message]
    with closing(sqlite3.connect(":memory:")) as db, pytest.raises(kind, match=message):
        call(local, db)
    assert not local.holder("a")


def test_a_url_is_no_default_store(monkeypatch):
    monkeypatch.setattr(holdfast, "default_store", "memory:")
    with pytest.raises(TypeError, match="configure"):
        holdfast.lock("a").acquire()


def test_a_result_cannot_be_set_after_its_block(local):
    with local.once("a", keep=60) as job:
        job.result = 1
    with pytest.raises(NotHeld, match="only in the block"):
        job.result = 2


def test_a_token_stands_for_one_grant(local):
    with local.lock("a", reentrant=True) as lock, lock, pytest.raises(Unsupported, match="re-entered"):
        lock.detach()
    lock = local.lock("b")
    lock.acquire()
    with local.attach(lock.detach(60)) as attached, pytest.raises(TypeError, match="pass its token"):
        pickle.dumps(attached)
    with pytest.raises(Unsupported, match="cannot be acquired"):
        attached.acquire()
