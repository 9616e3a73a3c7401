# SPDX-License-Identifier: MIT
"""One call of the judge: its words, its work, and the two forms in which Holdfast guards that work."""

import sys
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack, suppress
from typing import Any

import holdfast
from library import Library

STEPS = ("lock", "read", "write", "sql", "try", "outside", "second", "late", "pause", "nested", "fail")


class Failure(Exception):
    """The application's own error."""


class Call:
    def __init__(self, library: Library, words: list[str]) -> None:
        pairs = [(name, value) for name, _, value in (word.partition("=") for word in words)]
        self._library = library
        self._names = [value for name, value in pairs if name == "name"]
        self._steps = [(name, value) for name, value in pairs if name in STEPS]
        self._options = dict(pairs)
        self._accounts: dict[str, Any] = {}
        if "earlier" in self._options:
            with library.transaction():
                self._earlier = library.read(self._options["earlier"])

    def transact(self) -> object:
        """Holdfast takes the lock, and then runs the library's transaction."""
        if "peek" in self._options:
            with self._library.transaction():
                self._peek()
        with ExitStack() as stack:
            if "inside" in self._options:
                stack.enter_context(self._library.transaction())
            return self._form()(self._work)()

    def joined(self) -> object:
        """The application runs the transaction, and Holdfast joins it. A bare driver's lock needs transaction()."""
        library, lock, within = self._library, self._lock(), self._seconds("wait")
        work = self._work
        if "key" in self._options:
            work = holdfast.once_in(library.db, self._options["key"], within=within, **self._of_job())(work)
        if lock and not library.can_join:
            with library.transaction():
                self._peek()
            return lock.transaction(library.db, within=within)(work)()
        with library.transaction():
            self._peek()
            if lock:
                lock.join(library.db, within=within)
            return work()

    def unguarded(self) -> object:
        with self._library.transaction():
            return self._work()

    def _form(self) -> Callable[[Callable[[], object]], Callable[[], object]]:
        db, key, lock = self._library.db, self._options.get("key"), self._lock()
        limits: dict[str, Any] = {
            "within": self._seconds("wait"),
            "retries": int(self._options.get("retries", 0)),
        }
        if key is None:
            return (lock or holdfast.all()).transaction(db, **limits, **self._of_job())
        if "every" in self._options:
            job = holdfast.once(key, every=self._options["every"], timeout=self._seconds("wait"), **self._of_job())
            return job.transaction(db, lock, **limits)
        return holdfast.once_in(db, key, lock=lock, **limits, **self._of_job())

    def _lock(self) -> holdfast.Lock | None:
        locks = [holdfast.lock(name, lease=self._seconds("lease")) for name in self._names]
        return holdfast.all(locks, timeout=self._seconds("wait")) if locks else None

    def _of_job(self) -> dict[str, Any]:
        options = {"request": self._options.get("request"), "keep": self._seconds("keep")}
        return {name: value for name, value in options.items() if value is not None}

    def _seconds(self, option: str) -> float | None:
        return int(self._options[option]) / 1000 if option in self._options else None

    def _peek(self) -> None:
        """The request keeps the object, so a session's identity map does too."""
        if "peek" in self._options:
            self._peeked = self._library.read(self._options["peek"])

    def _work(self) -> object:
        print("began", flush=True)
        self._take_all(self._steps)
        return self._options.get("result")

    def _take_all(self, steps: list[tuple[str, str]]) -> None:
        """The steps after a lock are its block."""
        for index, (step, value) in enumerate(steps):
            if step == "lock":
                with self._lock_in(value.split(",")):
                    return self._take_all(steps[index + 1 :])
            self._take(step, value)

    def _lock_in(self, names: list[str]) -> AbstractContextManager[None]:
        connect = getattr(self._library, "connect", None) if "spare" in self._options else None
        shared = [name[1:] for name in names if name.startswith("~")]
        exclusive = [name for name in names if not name.startswith("~")]
        within = self._seconds("wait")
        return holdfast.lock_in(self._library.db, *exclusive, shared=shared, within=within, connect=connect)

    def _take(self, step: str, value: str) -> None:
        library = self._library
        if step == "read":
            self._accounts[value] = library.read(value)
        elif step == "write":
            self._accounts[value].balance += 1
            library.save(self._accounts[value])
        elif step == "sql":
            library.execute(value)
        elif step == "try":
            with suppress(Exception):
                library.execute(value)
        elif step in ("outside", "second"):
            library.execute_elsewhere(value, "_second" if step == "second" else "")
        elif step == "late":
            library.execute_late(value)
        elif step == "pause":
            print("paused", flush=True)
            sys.stdin.buffer.readline()
        elif step == "nested":
            self._form()(lambda: None)()
        else:
            raise Failure
