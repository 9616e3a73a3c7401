# SPDX-License-Identifier: MIT
"""The routines by which a transaction passes a guard or writes a mark, behind one interface."""

import secrets
from contextlib import contextmanager

from protection import IS_MYSQL

HOUR_MS = 3_600_000
SCOPES = ["open", "open_v2", "begin", "begin_v2"] if IS_MYSQL else ["open"]
GUARDS = ["guard", "join", *["join_v2"] * IS_MYSQL, *SCOPES]
MARKS = ["once", "try_once", *SCOPES]
WITHOUT_A_WAIT = ["guard", "once"]


class Entry:
    """One use of a routine. A routine that takes only stamps, or only a key, ignores the other."""

    def __init__(self, routine, session, stamps, key="", request="", keep_ms=HOUR_MS, wait_ms=60_000):
        self.routine, self.session, self.stamps, self.nonce = routine, session, stamps, secrets.token_hex(16)
        self.key, self.request, self.keep_ms, self.wait_ms = key, request, keep_ms, wait_ms
        self.hex_key = key.encode().hex() or "-"

    def call(self, routine, *arguments):
        verb, marks = "CALL" if IS_MYSQL else "SELECT * FROM", ", ".join("?" * len(arguments))
        return self.session(f"{verb} holdfast_{routine}({marks})", *arguments)

    def enter(self):
        """Returns the state as holdfast_open words it."""
        if self.routine in SCOPES:
            return self.open_scope()
        if self.routine == "once":
            return self.once()
        if self.routine == "try_once":
            ((state, result),) = self.call("try_once", self.key, self.request, self.keep_ms, self.wait_ms)
            return f"done:{result.hex()}" if state == "done" else state
        rest = {"guard": [], "join": [self.wait_ms], "join_v2": [self.wait_ms, False]}[self.routine]
        for stamp in self.stamps:
            self.call(self.routine, stamp, *rest)
        return "run"

    def open_scope(self):
        terms = ",".join(self.stamps), self.hex_key, self.request or "-", self.keep_ms, self.wait_ms
        rows = self.call(self.routine, self.nonce, *terms, *[False] * self.routine.startswith("begin"))
        return (self.session("answer") if IS_MYSQL else rows)[0][0].removeprefix(f"hf1:{self.nonce}:")

    def once(self):
        try:
            self.call("once", self.key, self.request, self.keep_ms)
            return "run"
        except Exception as error:
            if "LK006" not in str(error) and "LK007" not in str(error):
                raise
            self.session.rollback()
            return "mismatch" if "LK007" in str(error) else f"done:{self.session('result', self.key)[0][1].hex()}"

    def leave(self):
        if self.routine.startswith("begin"):
            self.call("end", self.nonce, b"paid".hex(), False)
        elif self.routine in SCOPES:
            self.call("close", self.nonce, self.hex_key, b"paid".hex())
        elif self.routine in MARKS:
            self.call("complete", self.key, b"paid")

    @contextmanager
    def transaction(self):
        self.session.begin()
        try:
            yield (state := self.enter())
            if state == "run":
                self.leave()
            self.session("COMMIT")
        finally:
            self.session.rollback()

    def pay(self):
        with self.transaction() as state:
            if state == "run":
                self.session.deposit()
        return state
