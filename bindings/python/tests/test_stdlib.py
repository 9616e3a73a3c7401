# SPDX-License-Identifier: MIT
"""CPython's own tests of its locks, from Debian's libpython3.X-testsuite. Many builds of Python leave them out.

Holdfast has no event, barrier or unbounded semaphore. Each difference runs too, and must fail.
"""

import runpy
import threading
import uuid
from pathlib import Path
from types import SimpleNamespace

import pytest

import holdfast

SOURCE = next(Path("/usr/lib").glob("python3.*/test/lock_tests.py"), None)
if not SOURCE:
    pytest.skip("libpython3.X-testsuite is not installed", allow_module_level=True)
lock_tests = SimpleNamespace(**runpy.run_path(str(SOURCE)))

DIFFERENCES = {
    "test_at_fork_reinit": "a private hook; a forked child holds nothing, and must not free its parent's lock",
    **dict.fromkeys(
        ["TestLock.test_timeout", "TestRLock.test_timeout", "TestConditionAsRLock.test_timeout"],
        "a huge timeout means no limit, and is no OverflowError",
    ),
    "TestConditionAsRLock.test_recursion_count": "threading.Condition does not pass this private method on",
    "TestSemaphore.test_release_unacquired": "NotHeld is a RuntimeError for each kind of lock, and no ValueError",
    "TestSemaphore.test_repr": "repr() sends no request, so it cannot count the free permits",
}


@pytest.fixture(autouse=True)
def adapt(request, monkeypatch):
    name = request.node.name
    if reason := DIFFERENCES.get(f"{request.cls.__name__}.{name}", DIFFERENCES.get(name)):
        request.applymarker(pytest.mark.xfail(reason=reason, strict=True))
    with holdfast.Store("memory:") as store:
        monkeypatch.setattr(holdfast, "default_store", store)
        lock = new_lock(reentrant=True)
        lock.acquire()  # starts the package's thread, which the tests would take for a leak
        lock.release()
        yield


def new_lock(reentrant=False):
    return holdfast.lock(uuid.uuid4().hex, reentrant=reentrant)


class TestLock(lock_tests.LockTests):
    locktype = staticmethod(lambda: new_lock())


class TestRLock(lock_tests.RLockTests):
    locktype = staticmethod(lambda: new_lock(reentrant=True))


class TestConditionAsRLock(lock_tests.RLockTests):
    locktype = staticmethod(lambda: threading.Condition(new_lock(reentrant=True)))


class TestCondition(lock_tests.ConditionTests):
    condtype = staticmethod(lambda lock=None: threading.Condition(lock or new_lock(reentrant=True)))


class TestSemaphore(lock_tests.BoundedSemaphoreTests):
    semtype = staticmethod(lambda value=1: holdfast.semaphore(uuid.uuid4().hex, value))

    @pytest.mark.xfail(reason="release() takes no count, because each grant has its own lease", strict=True)
    def test_multirelease(self):
        """The original would leave ten threads waiting when it fails."""
        semaphore = self.semtype(2)
        assert semaphore.acquire() and semaphore.acquire()
        semaphore.release(2)
