# SPDX-License-Identifier: MIT
"""The routines by which a transaction passes a guard or writes a mark, behind one interface."""

import secrets
from contextlib import contextmanager

from protection import IS_MYSQL

HOUR_MS = 3_600_000
SCOPES = MARKS = ["open", "begin"] if IS_MYSQL else ["open"]
GUARDS = ["guard", "join", *SCOPES]
WITHOUT_A_WAIT = ["guard"]


class Entry:
    """One use of a routine. A routine that takes only stamps ignores the key."""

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
        rest = [self.wait_ms] * (self.routine == "join")
        for stamp in self.stamps:
            self.call(self.routine, stamp, *rest)
        return "run"

    def open_scope(self):
        terms = ",".join(self.stamps), self.hex_key, self.request or "-", self.keep_ms, self.wait_ms
        rows = self.call(self.routine, self.nonce, *terms, *[False] * self.routine.startswith("begin"))
        return (self.session("answer") if IS_MYSQL else rows)[0][0].removeprefix(f"hf1:{self.nonce}:")

    def leave(self):
        if self.routine.startswith("begin"):
            self.call("end", self.nonce, b"paid".hex(), False)
        elif self.routine in SCOPES:
            self.call("close", self.nonce, self.hex_key, b"paid".hex())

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
