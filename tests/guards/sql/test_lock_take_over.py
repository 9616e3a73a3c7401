# SPDX-License-Identifier: MIT
"""A waiter ends the silent holder of a transaction lock, and no other transaction."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from database import Session
from entries import Entry
from protection import IS_MYSQL
from support import refused, stamp
from test_install import only
from test_lock import NAME, check_one_of_two_commits, deposit, digest, hold, lock
from test_take_over import LONG_MS, PAST_SILENCE_MS, TIMEOUT, check_ended, enter, new_account, take_over, without_pooler


def wait_for(session, wait_ms=LONG_MS):
    """On MySQL, a second connection looks at the holder meanwhile."""
    waiter, outside = ThreadPoolExecutor(1).submit(hold, session, NAME, wait_ms=wait_ms), Session(session.url)
    while IS_MYSQL and not waiter.done():
        outside("end_silent", digest(NAME))
        time.sleep(0.2)
    waiter.result(90)


@pytest.fixture(autouse=True)
def turned_on(new):
    take_over(new, 1)


@pytest.mark.parametrize("was_guarded", [False, True])
def test_a_silent_holder_is_ended(old, new, was_guarded):
    if was_guarded:
        new.guard(stamp(5))
    hold(old, NAME)
    for _ in range(30):  # MySQL counts 31 signatures
        lock(old, NAME)
    old.deposit()
    wait_for(new)
    check_ended(old, new)


def test_a_stores_holder_ends_it_too(old, new):
    new.guard(stamp(5))
    hold(old, NAME)
    assert "take-over has ended" in enter(new, stamp(6))
    check_ended(old, new)


def test_by_default_no_waiter_ends_it(url, new):
    take_over(new, 0)
    new.guard(stamp(5, name="guarded"))
    holders = {name: Session(url) for name in ("guarded", "fresh")}
    for name, holder in holders.items():
        hold(holder, name)
    time.sleep(7)
    for name, holder in holders.items():
        with refused(f"{TIMEOUT}.*no earlier holder of a"):
            enter(new, stamp(6, name=name), wait_ms=0)
        if IS_MYSQL:
            new("end_silent", digest(name))
        with refused(TIMEOUT):
            hold(new, name, wait_ms=100)
        new.rollback()
        holder("COMMIT")


@without_pooler
def test_the_manuals_rights_are_enough(new):
    url = new_account(new)
    for routine in ["lock"] * IS_MYSQL:
        new(f"GRANT EXECUTE ON PROCEDURE holdfast_{routine} TO {url.split('//')[1].split('@')[0]}")
    silent, later = Session(url), Session(url)
    hold(silent, NAME)
    wait_for(later)
    check_ended(silent, later)


@pytest.mark.parametrize("locks_too", [False, True])
def test_it_spares_a_stores_holder_an_unwanted_holder_and_a_former_one(url, old, new, locks_too):
    unwanted, former = Session(url), Session(url)
    deposit(former, NAME)
    hold(unwanted, "other")
    enter(old, stamp(1))
    if locks_too:
        lock(old, NAME)
    with refused(f"{TIMEOUT}.*take-over is on"):
        wait_for(new, PAST_SILENCE_MS)
    for session in old, unwanted, former:
        session.deposit()
        session("COMMIT")
    assert old.balance() == 40


@pytest.mark.parametrize("silence", [0, 3600])
def test_the_whole_silence_must_pass(old, new, silence):
    take_over(new, silence)
    hold(old, NAME)
    with refused(TIMEOUT) as refusal:
        wait_for(new, PAST_SILENCE_MS)
    assert ("take-over" in str(refusal.value)) == (silence > 0)
    old("COMMIT")


def test_a_long_statement_is_no_silence(old, new):
    take_over(new, 3)
    hold(old, NAME)
    waiter = ThreadPoolExecutor(1).submit(wait_for, new)
    old("DO SLEEP(5)" if IS_MYSQL else "SELECT pg_sleep(5)")
    time.sleep(0.5)
    old("COMMIT")
    waiter.result(60)


def test_the_database_still_finds_a_deadlock(old, new):
    take_over(new, 30)
    check_one_of_two_commits(old, new)


@only("postgresql")
def test_tcp_still_watches_a_key_because_a_repeated_call_waits_there(new):
    with Entry("open", new, ["-"], key="order").transaction():
        lock(new, NAME)
        assert new("SHOW tcp_keepalives_idle") == [("1",)]
