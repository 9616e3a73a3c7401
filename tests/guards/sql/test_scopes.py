# SPDX-License-Identifier: MIT
"""holdfast_open and holdfast_close, on PostgreSQL and MySQL."""

import secrets
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress

import pytest
from database import DIALECT, LEVELS, Session, blocked
from support import refused, stamp

HOUR_MS = 3_600_000
NO_RESULT = b"\x1eholdfast:bytes\n"


class Scope:
    def __init__(self, session, *stamps, key=b"job", request="-", keep_ms=HOUR_MS, wait_ms=60_000):
        self.session, self.nonce, self.key = session, secrets.token_hex(16), key.hex() or "-"
        self.state = self.call("open", ",".join(stamps) or "-", self.key, request, keep_ms, wait_ms)

    def call(self, statement, *arguments):
        rows = self.session(statement, self.nonce, *arguments)
        answer = (self.session("answer") if DIALECT == "mysql" else rows)[0][0]
        assert answer.startswith(f"hf1:{self.nonce}:")
        return answer.split(":", 2)[2]

    def close(self, result=b"paid"):
        assert self.call("close", self.key, result.hex() or "-") == "closed"


def done(result=b"paid"):
    return f"done:{result.hex()}"


def pay(session, *stamps, level="", result=b"paid", **options):
    """Runs a whole transaction, and returns the state of its opening."""
    session.begin(level)
    try:
        scope = Scope(session, *stamps, **options)
        if scope.state == "run":
            session.deposit()
            scope.close(result)
        session("COMMIT")
        return scope.state
    finally:
        session.rollback()


def test_a_repeat_gets_the_result_until_the_mark_expires(new):
    assert [pay(new, request=request) for request in ("ab", "ab", "cd", "-")] == ["run", done(), "mismatch", "mismatch"]
    assert [pay(new, key=b"empty", result=b"") for _ in range(2)] == ["run", done(NO_RESULT)]
    assert pay(new, key=b"short", keep_ms=1) == "run"
    time.sleep(0.02)
    assert pay(new, key=b"short") == "run"
    assert new.balance() == 40


@pytest.mark.parametrize("level", LEVELS[1:])
def test_duplicates_at_once_have_one_effect(new, url, level):
    def call(_):
        session = Session(url)
        with closing(session.connection):
            for _ in range(10):
                try:
                    return pay(session, level=level)
                except Exception as error:
                    assert any(text in str(error) for text in ("serialize", "Deadlock", "Record has changed"))

    with ThreadPoolExecutor(6) as pool:
        assert sorted(pool.map(call, range(6))) == [done()] * 5 + ["run"]
    assert new.balance() == 10


def test_a_duplicate_waits_and_runs_after_a_rollback(old, new):
    old.begin()
    Scope(old)
    with refused("lock timeout|Lock wait timeout"):
        pay(new, wait_ms=0)
    duplicate = blocked(lambda: pay(new))
    old.rollback()
    assert duplicate.result() == "run"


def test_two_keys_are_never_one(new, url):
    texts = ("a", "A", "a ", "a\0", "a\0b", "é", "e\u0301", "東京", "大阪", "??", "😀", "'", "\\")
    keys = [text.encode() for text in texts]
    keys += [b"\xe9", b"\xff", b"\xed\xa0\x80", b"-", b"x" * 2048, b"x" * 2047 + b"y"]
    odd = Session(url) if DIALECT == "postgresql" else Session(url, charset="latin1", sql_mode="")
    with closing(odd.connection):
        assert [pay(odd, key=key, result=key) for key in keys] == ["run"] * len(keys)
    assert [pay(new, key=key) for key in keys] == [done(key) for key in keys]


@pytest.mark.parametrize("key", [b"job", b""])
@pytest.mark.parametrize("ending", [["COMMIT"], ["ROLLBACK"], ["COMMIT", "BEGIN"], ["ROLLBACK", "BEGIN"]], ids=" ".join)
def test_the_close_notices_an_ending_inside_the_work(old, new, key, ending):
    old.begin()
    scope = Scope(old, stamp(1), key=key)
    old.deposit()
    for statement in ending:
        with suppress(Exception):
            old(statement)
    with refused("LK010"):
        scope.close()
    old("COMMIT")
    half_stays = DIALECT == "mysql" and ending[0] == "COMMIT"
    assert new.balance() == 10 * half_stays
    assert pay(new) == ("unfinished" if half_stays and key else "run")


def test_a_mark_that_was_not_closed_never_reads_as_done(old, new):
    old.begin()
    Scope(old)
    if DIALECT == "postgresql":
        with refused("LK011"):
            old("COMMIT")
        old.begin()
        Scope(old)
        old("SET CONSTRAINTS ALL IMMEDIATE")  # it spends the check at the commit
    old("COMMIT")
    assert pay(new) == "unfinished"
    assert (new("result", "job"), len(new("mark", "job"))) == ([], 1)


def test_a_repeat_that_takes_done_for_run_cannot_commit(old, new):
    pay(new)
    old.begin()
    scope = Scope(old)
    old.deposit()
    with refused("LK010"):
        scope.close()
    old("COMMIT")
    assert new.balance() == 10


def test_scopes_nest_like_brackets(new):
    new.begin()
    outer, inner = Scope(new, stamp(1), key=b""), Scope(new)
    assert Scope(new).state == "unfinished"
    inner.close()
    outer.close()
    new("COMMIT")
    assert pay(new) == done()

    new.begin()
    first, _ = Scope(new, key=b"first"), Scope(new, key=b"second")
    with refused("LK010"):
        first.close()
    new("COMMIT")
    assert new.count("holdfast_done") == 1


def test_failed_work_can_be_undone_in_a_transaction_that_goes_on(new):
    new.begin()
    new.deposit()
    new("SAVEPOINT before_open")
    scope = Scope(new)
    new.deposit()
    if DIALECT == "mysql":
        new("undo", scope.nonce, scope.key)
    else:
        new("ROLLBACK TO before_open")
    new("COMMIT")
    assert (new.balance(), new.count("holdfast_done")) == (10, 0)


def test_autocommit_and_bad_arguments_are_refused(new):
    for stamps, key in ([stamp(1)], b""), ([], b"job"):
        with refused("LK004"):
            Scope(new, *stamps, key=key)
    for options in {"key": b""}, {"key": b"x" * 2049}, {"request": "text"}, {"keep_ms": 0}, {"wait_ms": -1}:
        with refused("LK003"):
            pay(new, **options)
    assert new.count("holdfast_guards") == new.count("holdfast_done") == 0


def test_documented_rights_are_enough_for_a_scope(new, url):
    new("CREATE USER clerk")
    new("GRANT SELECT, UPDATE ON account TO clerk")
    if DIALECT == "postgresql":
        new("GRANT SELECT, INSERT, UPDATE ON holdfast_guards, holdfast_done TO clerk")
    else:
        for name in ("open", "close", "undo"):
            new(f"GRANT EXECUTE ON PROCEDURE holdfast_{name} TO clerk")
    clerk = Session(url.replace("app@", "clerk@"))
    assert [pay(clerk, stamp(fence)) for fence in (1, 2)] == ["run", done()]


def test_an_outer_scope_closes_after_a_rollback_over_an_inner_one(new):
    new.begin()
    outer = Scope(new)
    new("SAVEPOINT before_inner")
    Scope(new, key=b"inner")
    new("ROLLBACK TO before_inner")
    if DIALECT == "mysql":
        new("forget")
    outer.close()
    new("COMMIT")
    assert [pay(new, key=key) for key in (b"job", b"inner")] == [done(), "run"]


if DIALECT == "postgresql":

    def test_a_swallowed_error_fails_the_close(new):
        new.begin()
        scope = Scope(new, stamp(1), key=b"")
        with refused("nothing"):
            new("SELECT nothing")
        with refused("aborted"):
            scope.close()

    def test_unrelated_scopes_do_not_conflict_at_serializable(old, new):
        pay(new, stamp(1))
        new("ANALYZE")
        scopes = []
        for name, session in ("a", old), ("b", new):
            session.begin("SERIALIZABLE")
            scopes.append(Scope(session, stamp(1, name=name), key=name.encode()))
        for scope in scopes:
            scope.close()
        old("COMMIT")
        new("COMMIT")
        assert new.count("holdfast_done") == 3


def test_a_mark_expires_after_its_close(new):
    new.transact("once", "job", "aa", 1)
    time.sleep(0.02)
    assert new("result", "job") == []
    new.transact("once", "job", "bb", HOUR_MS)
    assert new("result", "job")[0][0] == "bb"
