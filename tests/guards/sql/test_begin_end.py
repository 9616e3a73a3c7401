# SPDX-License-Identifier: MIT
"""MySQL's routines for a caller that owns its transaction."""

import re
import secrets

import pytest
from database import Session
from support import ROOT, refused, stamp
from test_scopes import HOUR_MS, Scope, done, pay


def begin(session, stamps="-", key=b"job", request="-", raises=True):
    nonce = secrets.token_hex(16)
    session.begin()
    session("begin", nonce, stamps, key.hex() or "-", request, HOUR_MS, 60_000, raises)
    return nonce


def commit(session, nonce, leaves_witness=False):
    session("end", nonce, b"paid".hex(), leaves_witness)
    session("COMMIT")


def state(session):
    return session("answer")[0][0].split(":", 2)[2]


def test_marks_are_shared_with_open_and_close(new, url):
    odd = Session(url, charset="latin1", sql_mode="")
    for key in b"a", b"A", b"a ", b"a\0", b"\xff", "東京".encode(), b"x" * 2048:
        commit(odd, begin(odd, key=key, request="AB"))
        assert pay(new, key=key, request="ab") == done()
    pay(new)
    with refused("LK006"):
        begin(new, stamp(1))
    assert (state(new), new.count("holdfast_guards"), new("SELECT @holdfast_passed")) == (done(), 1, [(None,)])
    begin(new, request="cd", raises=False)
    assert state(new) == "mismatch"


@pytest.mark.parametrize("ending", ["COMMIT", "ROLLBACK", "BEGIN"])
def test_the_end_notices_an_ending_inside_the_work(old, new, ending):
    nonce = begin(old)
    old(ending)
    with refused("LK010"):
        commit(old, nonce)
    assert old("SELECT @holdfast_passed") == [(None,)]
    assert pay(new) == ("run" if ending == "ROLLBACK" else "unfinished")


def test_inner_scopes_must_be_closed_but_those_of_earlier_transactions_need_not(new):
    nonce = begin(new)
    Scope(new, key=b"inner")
    with refused("LK010"):
        commit(new, nonce)
    new.rollback()
    nonce = begin(new)
    Scope(new, key=b"inner").close()
    commit(new, nonce)
    assert [pay(new, key=key) for key in (b"job", b"inner")] == [done(), done()]


def test_the_guides_repair_frees_an_unfinished_key(new):
    (repair,) = re.findall(r"```sql\n(DELETE.*?)```", (ROOT / "docs/guide/mysql.md").read_text(), re.S)
    for expected in "run", "unfinished":
        begin(new, key=b"order:1001", raises=False)
        assert state(new) == expected
        new("COMMIT")
    new(repair)
    pay(new, key=b"order:1001")
    balance = new.balance()
    assert pay(new, key=b"order:1001") == done()
    assert new.balance() == balance > 0


def test_autocommit_is_refused(new):
    for stamps, key in (stamp(1), "-"), ("-", "6a"):
        with refused("LK004"):
            new("begin", "0" * 32, stamps, key, "-", 1, 1, True)


def test_only_a_committed_witness_confirms(old, new):
    nonce = begin(old, stamp(1), key=b"")
    commit(old, nonce, leaves_witness=True)
    new.transact("confirm", nonce)
    assert (state(new), new.count("holdfast_done")) == ("committed", 0)

    nonce = begin(old)
    old("end", nonce, "-", True)
    with refused("LK013"):
        old("confirm", nonce)
    old("COMMIT")
    assert new.count("holdfast_done") == 0


def test_nothing_comes_between_the_end_and_the_routines_own_commit(old, new):
    nonce = begin(old)
    old.deposit()
    old("CALL holdfast_commit(?, ?)", nonce, b"paid".hex())
    with refused("READ ONLY"):
        old.deposit()
    old.rollback()
    assert (pay(new), new.balance()) == (done(), 10)
