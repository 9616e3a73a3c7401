# SPDX-License-Identifier: MIT
"""A profile function raises where a signal handler can: at each call and return inside the package."""

import contextvars
import gc
import inspect
import itertools
import signal
import sqlite3
import sys
import threading
import time
from contextlib import closing

import pytest

import holdfast
from support import PATIENCE, forget


def interruptions(action, stride=1):
    """Interrupt the action at its first step, then at its second, and so on. Yield while the exception is alive."""

    def profile(frame, event, function):
        nonlocal steps_left
        if event == "c_return" and function.__qualname__ == "RLock.__enter__":
            return  # no handler runs between a native __enter__ and its block
        if event == "return" and frame.f_code is holdfast.lock_in.__code__:
            return  # nor between the return of a function in Python and its with statement
        if event == "c_call" and function.__qualname__ == "RLock.__exit__":
            return  # nor between a block and the release of its mutex, which would stay locked for all later tests
        # Python ignores an exception in a generator that is being collected.
        if frame.f_globals["__name__"].startswith("holdfast.") and not frame.f_code.co_flags & inspect.CO_GENERATOR:
            steps_left -= 1
            if steps_left == 0:
                raise KeyboardInterrupt

    for step in itertools.count(1, stride):
        steps_left = step
        sys.setprofile(profile)
        try:
            contextvars.copy_context().run(action)  # what an interrupted run leaves in its context would add steps
        except KeyboardInterrupt:
            yield step
        else:
            assert step > 10 and steps_left > 0
            return
        finally:
            sys.setprofile(None)


def enter_and_leave(lock):
    with lock:
        pass


@pytest.fixture
def memory():
    with holdfast.Store("memory:") as store:
        yield store


@pytest.mark.parametrize("kind", ["lock", "all", "once"])
def test_an_interrupted_with_statement_holds_nothing(memory, name, kind):
    lock = {"lock": memory.lock(name), "all": memory.all(name + "b", name), "once": memory.once(name, keep=3600)}[kind]
    for step in interruptions(lambda: enter_and_leave(lock)):
        assert not memory.holder(name) and not memory.holder(name + "b"), step
        forget(memory, name)


@pytest.mark.parametrize("kind", ["lock", "mutex"])
def test_a_real_signal_does_not_come_between_the_entry_and_the_block(memory, name, kind):
    """The interpreter decides where handlers run, so the profile function cannot show this."""
    lock = memory.lock(name) if kind == "lock" else threading.RLock()
    gc.collect()  # a signal in a finalizer of an earlier test's objects would be reported as an error
    previous = signal.signal(signal.SIGALRM, signal.default_int_handler)
    try:
        for turn in range(2000):
            try:
                signal.setitimer(signal.ITIMER_REAL, (20 + turn % 200) / 1e6)
                while signal.getitimer(signal.ITIMER_REAL)[0]:  # a finalizer may swallow the exception
                    enter_and_leave(lock)
                time.sleep(0.01)
            except KeyboardInterrupt:
                assert not lock.locked(), turn
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, previous)


@pytest.fixture
def late_collection():
    """A finalizer would swallow an interruption. Those of the coroutines that one has abandoned give warnings."""
    gc.disable()
    yield
    gc.enable()
    gc.collect()


@pytest.mark.usefixtures("late_collection")
@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
def test_an_interrupted_join_holds_nothing_after_its_transaction(memory, name):
    sqlalchemy, orm = map(pytest.importorskip, ["sqlalchemy", "sqlalchemy.orm"])  # the Python on musl has no frameworks

    def join():
        with orm.Session(engine) as session, session.begin():
            memory.lock(name).join(session, within=1)

    engine = sqlalchemy.create_engine("sqlite:///bank.db")
    with engine.connect() as connection:
        holdfast.install_guards(connection)
    for step in interruptions(join):
        assert not memory.holder(name), step
    engine.dispose()


@pytest.mark.usefixtures("late_collection")
@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
def test_an_interrupted_transaction_holds_nothing(memory, name):
    with closing(sqlite3.connect(":memory:")) as db:
        holdfast.install_guards(db)
        transaction = memory.lock(name).transaction(db)
        for step in interruptions(lambda: enter_and_leave(transaction)):
            assert not memory.holder(name) and not db.in_transaction, step


@pytest.mark.usefixtures("late_collection")
@pytest.mark.filterwarnings("ignore")
def test_other_threads_can_read_the_metrics_after_an_interruption(name):
    with closing(sqlite3.connect(":memory:")) as db:
        holdfast.install_guards(db)
        for step in interruptions(lambda: holdfast.lock_in(db, name)):
            db.rollback()
            reader = threading.Thread(target=holdfast.metrics, daemon=True)
            reader.start()
            reader.join(PATIENCE)
            assert not reader.is_alive(), step


def test_an_interrupted_inner_block_leaves_only_its_level(memory, name):
    lock = memory.lock(name, reentrant=True)
    lock.acquire()
    for step in interruptions(lambda: enter_and_leave(lock)):
        lock.release()
        assert not lock.locked(), step
        lock.acquire()


def test_an_interrupted_release_releases(memory, name):
    lock = memory.lock(name)
    lock.acquire()
    for step in interruptions(lock.release):
        assert lock.acquire(False), step


def test_a_release_with_wrong_arguments_releases_nothing(memory, name):
    with memory.lock(name) as lock:
        with pytest.raises(TypeError):
            lock.release(2)
        assert lock.owned()


def test_the_collection_of_a_store_runs_no_code_that_could_swallow_an_interrupt():
    gc.collect()
    files, store = [], holdfast.Store("memory:")
    meter = store._connection.meter()
    sys.setprofile(lambda frame, *_: files.append(frame.f_code.co_filename))
    del store
    sys.setprofile(None)
    assert set(files) == {__file__} and meter.client is None


@pytest.mark.usefixtures("late_collection")
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("lease", [None, 60])
def test_an_interrupted_plain_lock_holds_nothing_after_its_transaction(memory, name, lease):
    sqlalchemy = pytest.importorskip("sqlalchemy")

    def write_twice():
        with engine.connect() as connection:
            for _ in range(2):
                with memory.lock(name, lease=lease, timeout=0):
                    connection.exec_driver_sql("INSERT INTO log VALUES(1)")

    engine = sqlalchemy.create_engine("sqlite:///log.db")
    with engine.begin() as connection:
        connection.exec_driver_sql("CREATE TABLE log(n)")
    for step in interruptions(write_twice):
        assert not memory.holder(name), step
    engine.dispose()
