# SPDX-License-Identifier: MIT
"""Counts what the scripts of fair locks read in a short and in a long queue, and checks their shortcuts.

long_queue.py redis://HOST:PORT FOLDER-OF-SCRIPTS
"""

import sys
from urllib.parse import urlsplit

import scripts
from scripts import NAME, QUEUE, SCORES, WAKE

WAIT_MS = 200000  # no entry expires during the test
LEASE_MS = 2 * WAIT_MS
FOREIGN_WAIT_MS = 300000
REDISSON = "00000000-0000-4000-8000-000000000000:1"
POSITION, SUBSCRIPTION = 4, 5

COUNTING = """
local cost, server = 0, redis
local function counted(call)
  return function(...)
    local reply = call(...)
    cost = cost + 1 + (type(reply) == 'table' and #reply or 0)
    return reply
  end
end
local redis = setmetatable({call = counted(server.call), pcall = counted(server.pcall)}, {__index = server})
local reply = (function() %s end)()
return {reply, cost}
"""


class Server(scripts.Connection):
    """`cost` is the number of the last script's commands, plus the elements of their replies."""

    def run(self, name, keys, args):
        if name not in self.loaded:
            self.loaded[name] = self("SCRIPT", "LOAD", COUNTING % scripts.script(name)).decode()
        reply, self.cost = super().run(name, keys, [WAIT_MS if arg == 5000 else arg for arg in args])
        return reply

    def attempt(self, number):
        return scripts.attempt(self, "fair", owner(number), LEASE_MS, "")

    def refresh(self, number):
        return scripts.refresh_entries(self, "fair", owner(number))

    def release(self, number):
        return scripts.release(self, "fair", owner(number))

    def fill(self, waiters):
        self("FLUSHALL")
        self.attempt(0)
        for number in range(1, waiters + 1):
            assert self.attempt(number)[POSITION] == number

    def now_ms(self):
        return int(self("TIME")[0]) * 1000

    def left_ms(self, number):
        return float(self("ZSCORE", SCORES, owner(number))) - self.now_ms()


def owner(number):
    return f"{scripts.CLIENTS[0]}:{number:040d}"


def costs(server, waiters):
    server.fill(waiters)
    steps = {
        "join": (server.attempt, waiters + 1),
        "repeat": (server.attempt, waiters),
        "refresh": (server.refresh, waiters),
        "give up": (server.release, waiters // 2),
        "release": (server.release, 0),
        "grant": (server.attempt, 1),
    }
    found = {}
    for name, (step, number) in steps.items():
        assert step(number)
        found[name] = server.cost
    assert server("HEXISTS", NAME, owner(1))
    return found


def no_step_grows_with_the_queue(server):
    short, long = costs(server, 100), costs(server, 1000)
    print(f"100 waiters: {short}\n1,000 waiters: {long}")
    assert all(long[step] <= short[step] + 2 for step in short)  # a score is written only if the clock has moved


def a_repeated_attempt_keeps_its_place(server):
    server.fill(100)
    before = server("LRANGE", QUEUE, 0, -1)
    assert [server.attempt(number)[POSITION] for number in (1, 64, 65, 100)] == [1, 64, -1, -1]
    assert server("LRANGE", QUEUE, 0, -1) == before


def a_redisson_waiter_far_back_is_accounted_for(server):
    server.fill(100)
    server("RPUSH", QUEUE, REDISSON)
    server("ZADD", SCORES, server.now_ms() + FOREIGN_WAIT_MS, REDISSON)
    for number in (101, 102, 102):
        assert server.attempt(number)[SUBSCRIPTION] == 2
        assert server.left_ms(number) > FOREIGN_WAIT_MS
    assert server.attempt(100)[SUBSCRIPTION] == 0
    for subtractions in (0, 1, 2):
        server("ZINCRBY", SCORES, -subtractions * FOREIGN_WAIT_MS, owner(102))
        server.refresh(102)
        assert server.left_ms(102) > FOREIGN_WAIT_MS
    server("LREM", QUEUE, 1, REDISSON)
    server("ZREM", SCORES, REDISSON)
    server.refresh(102)
    assert 0 < server.left_ms(102) < FOREIGN_WAIT_MS


def waiters_restore_an_evicted_key(server):
    for key in (QUEUE, SCORES):
        server.fill(100)
        before = server("LRANGE", QUEUE, 0, -1)
        server("DEL", key)
        for number in range(1, 101):
            server.attempt(number)
        assert server("LRANGE", QUEUE, 0, -1) == before
        assert server("ZCARD", SCORES) == 100


def line_up(server: Server, kind: str, waiters: int) -> None:
    server("FLUSHALL")
    scripts.attempt(server, kind, owner(0)[:-1] + "h", LEASE_MS)  # the last character makes the id of a permit
    for number in range(1, waiters + 1):
        assert scripts.attempt_fairly(server, kind, owner(number))[POSITION] == number


def a_refresh_costs_less_than_an_attempt(server: Server, kind: str) -> None:
    found = []
    for waiters in (100, 1000):
        line_up(server, kind, waiters)
        attempt = server.cost
        assert scripts.refresh_places(server, kind, owner(waiters)) == 1
        found.append((attempt, server.cost))
        assert server.cost < attempt / 2
    print(f"{kind}, attempt and refresh among 100 and 1,000: {found}")
    assert found[0][1] == found[1][1]


def a_refresh_wakes_only_who_must_attempt(server: Server, kind: str) -> None:
    def wakes(number: int) -> bool:
        server("CONFIG", "RESETSTAT")
        scripts.refresh_places(server, kind, owner(number))
        return b"cmdstat_publish" in server("INFO", "commandstats")

    for evicted in (WAKE, SCORES):
        line_up(server, kind, 3)
        assert [wakes(number) for number in (1, 2, 3)] == [True, False, False]
        server("DEL", evicted)
        assert wakes(3)
        assert not server("EXISTS", evicted)


def a_reader_does_not_read_the_other_readers(server: Server) -> None:
    def attempt(kind: str, number: int) -> None:
        scripts.attempt(server, kind, owner(number), LEASE_MS, "")

    server("FLUSHALL")
    found = []
    for number in range(1000):
        attempt("reader", number)
        found.append(server.cost)
    print(f"a reader among 100 and 1,000: {found[99]}, {found[999]}")
    assert found[999] <= found[99] + 1  # the lock is extended only if the clock has moved
    attempt("writer", 1000)
    assert server("HLEN", NAME) == 1001
    server("DEL", *(scripts.reader(owner(number)) for number in range(1000)))
    attempt("writer", 1000)
    assert server("HGET", NAME, "mode") == b"write"


def main():
    url = urlsplit(sys.argv[1])
    server, listener = Server(url.hostname, url.port), Server(url.hostname, url.port)
    listener("SUBSCRIBE", f"holdfast_news:{scripts.CLIENTS[0]}")
    no_step_grows_with_the_queue(server)
    a_repeated_attempt_keeps_its_place(server)
    a_redisson_waiter_far_back_is_accounted_for(server)
    waiters_restore_an_evicted_key(server)
    a_reader_does_not_read_the_other_readers(server)
    for kind in ("writer", "permits"):
        a_refresh_costs_less_than_an_attempt(server, kind)
        a_refresh_wakes_only_who_must_attempt(server, kind)


if __name__ == "__main__":
    main()
