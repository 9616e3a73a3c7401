# SPDX-License-Identifier: MIT
"""Holdfast's fences and RFencedLock's tokens form one increasing sequence."""
import pytest

from agents import LOOP_TIMEOUT, ROUNDS
from test_kinds import LEASE_MS, pairs


def token_key(case):
    return f"redisson_lock_token:{{{case.name}}}"


def grant(case, actor):
    fence = actor.lock(case.name, "fenced", 10000, LEASE_MS)
    actor.unlock(case.name, "fenced")
    return fence


@pairs
def test_redisson_fences_count_from_one(case, first, second):
    """With ?fence=redisson the tokens are 1, 2, 3, ..., and the counter is kept for ever."""
    a, b = (case.actor(library, url="?fence=redisson") for library in (first, second))
    assert [grant(case, actor) for actor in (a, b, b, a, b, a)] == [1, 2, 3, 4, 5, 6]
    assert case.redis.get(token_key(case)) == b"6"
    assert case.redis.ttl(token_key(case)) == -1


@pairs
def test_clock_fences_increase(case, first, second):
    """By default, Holdfast's fences come from the server's clock, and Redisson increments from there."""
    a, b = (case.actor(library) for library in (first, second))
    fences = [grant(case, actor) for actor in (a, b, b, a, b, a)]
    assert fences == sorted(set(fences)), fences
    case.note(f"{fences[0]} ... {fences[-1]}")


def test_unfenced_holder_does_not_change_the_fence(case):
    """Redisson's RLock draws no token. Holdfast's fences before and after it still differ."""
    ours, theirs = case.actor("holdfast", url="?fence=redisson"), case.actor("redisson")
    fences = []
    for _ in range(3):
        fences.append(grant(case, ours))
        theirs.lock(case.name, "mutex", 0, LEASE_MS)
        theirs.unlock(case.name, "mutex")
    assert fences == [1, 2, 3]


@pairs
def test_refused_acquire_does_not_change_the_fence(case, first, second):
    a, b = (case.actor(library, url="?fence=redisson") for library in (first, second))
    a.lock(case.name, "fenced", 0, LEASE_MS)
    for _ in range(3):
        assert b.acquire(case.name, "fenced", 0, LEASE_MS) == "busy"
    assert case.redis.get(token_key(case)) == b"1"
    a.unlock(case.name, "fenced")


@pytest.mark.parametrize("url", ["?fence=redisson", ""], ids=["counted", "clock"])
@pairs
def test_fences_increase_under_contention(case, first, second, url):
    """Eight owners from both libraries check the fence inside the critical section."""
    one, other = (case.client(library, url=url) for library in (first, second))
    folder = case.folder()
    loops = [client.actor(f"t{i}").loop(case.name, "fenced", -1, LEASE_MS, ROUNDS, 2, folder)
             for i in range(4) for client in (one, other)]
    for loop in loops:
        assert loop.wait(LOOP_TIMEOUT) == ["ok", str(ROUNDS), "0", "0"]
