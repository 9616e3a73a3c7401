#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Measures the server time of an uncontended acquire and release: by hand, at the floor, and with Holdfast's scripts.

"Commands" runs those that Holdfast's guarantees need, with only their keys and without any logic. The floor adds what
no script can do without: it declares the keys of a contended lock, checks the deadline, and returns the time as the
fence. Neither is a lock, since neither looks at a reply.

The server must have no other clients. Pin both processes to one processor for steady figures:

    taskset -c 0 build/tests/lib/with_store redis bench/peers/floor.py @URL@
"""

import argparse
import re
import secrets
import socket
import statistics
from pathlib import Path
from urllib.parse import urlsplit

Command = list[str]

PAIRS = 300  # in one pipeline
ROUNDS = 60  # the contenders take turns, so a change in the machine's speed affects all of them
LUA = Path(__file__).resolve().parents[2] / "src/stores/redis/lua"
NAME, LEASE_MS, CLIENT = "bench/floor", "30000", "11111111-1111-8111-8111-111111111111"

COMPARE_AND_DELETE = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0"
ATTEMPT_COMMANDS = """
redis.call('TIME')                                     -- the request's deadline, and the fence
redis.call('EXISTS', KEYS[1], KEYS[3], KEYS[4])        -- a holder, a tombstone, or a fair waiter
redis.call('SET', KEYS[2], ARGV[3], 'KEEPTTL', 'GET')  -- the fence rises even if the clock falls
redis.call('HSET', KEYS[1], ARGV[1], '1')              -- Redisson's layout
return redis.call('PEXPIRE', KEYS[1], ARGV[2])         -- the lease
"""
RELEASE_COMMANDS = """
redis.call('HDEL', KEYS[1], ARGV[1])                   -- only the owner releases
redis.call('PUBLISH', ARGV[2], '0')                    -- Redisson's waiters
return redis.call('EXISTS', KEYS[2], KEYS[3])          -- the wake list and the fair queue
"""
FLOOR_ATTEMPT = """
local KEYS, ARGV, redis = KEYS, ARGV, redis
local time = redis.call('TIME')
local now = time[1] .. (#time[2] == 6 and time[2] or string.sub('00000' .. time[2], -6))
if now > ARGV[3] then return {3, now} end
redis.call('EXISTS', KEYS[1], KEYS[3], KEYS[4], KEYS[5])
redis.call('SET', KEYS[2], now, 'KEEPTTL', 'GET')
redis.call('HSET', KEYS[1], ARGV[1], '1')
redis.call('PEXPIRE', KEYS[1], ARGV[2])
return now
"""
FLOOR_RELEASE = "local KEYS, ARGV, redis = KEYS, ARGV, redis" + RELEASE_COMMANDS
PLAIN_ATTEMPT_COMMANDS = """
redis.call('TIME')
redis.call('EXISTS', KEYS[1], KEYS[3])
redis.call('SET', KEYS[2], ARGV[3], 'KEEPTTL', 'GET')
redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
return 1
"""
PLAIN_RELEASE_COMMANDS = """
redis.call('GET', KEYS[1])
redis.call('DEL', KEYS[1])
return redis.call('EXISTS', KEYS[2])
"""


class Server:
    def __init__(self, host: str, port: int) -> None:
        self.socket = socket.create_connection((host, port), timeout=10)
        self.replies = self.socket.makefile("rb")
        self.digests: dict[str, str] = {}

    def reply(self) -> str:
        """Any error ends the run. So does an array, which is an attempt that was not granted."""
        line = self.replies.readline().decode().rstrip()
        if not line.startswith(("$", ":", "+")) or line == "$-1":
            raise SystemExit(f"floor.py: unexpected reply {line!r}; use an idle server, version 6.2 or later")
        return self.replies.read(int(line[1:]) + 2)[:-2].decode() if line[0] == "$" else line[1:]

    def call(self, *words: str) -> str:
        self.socket.sendall(encode(list(words)))
        return self.reply()

    def evalsha(self, script: str, keys: list[str], args: list[str]) -> Command:
        """Loads the script, which is Lua text or a file of the store. Returns the command that runs it."""
        if script not in self.digests:
            self.digests[script] = self.call("SCRIPT", "LOAD", source(script) if script.endswith(".lua") else script)
        return ["EVALSHA", self.digests[script], str(len(keys)), *keys, *args]

    def spent_us(self, commands: set[str]) -> int:
        stats = re.findall(r"cmdstat_(\w+):calls=\d+,usec=(\d+)", self.call("INFO", "commandstats"))
        return sum(int(usec) for command, usec in stats if command.upper() in commands)


def encode(command: Command) -> bytes:
    return (f"*{len(command)}\r\n" + "".join(f"${len(word.encode())}\r\n{word}\r\n" for word in command)).encode()


def source(file: str) -> str:
    return re.sub(r"--#include (\S+)\n", lambda found: source(found[1]), (LUA / file).read_text(encoding="utf-8"))


def key(prefix: str) -> str:
    return f"{prefix}:{{{NAME}}}"


def new_pairs(server: Server) -> dict[str, list[Command]]:
    """Returns each contender's acquire and release for a new claim."""
    claim, deadline = secrets.token_hex(16), str(8 * 10**15 + secrets.randbelow(10**9))
    owner, token = f"{CLIENT}:{int(claim, 16):040d}", f"holdfast:{CLIENT}:{claim}"
    fence, queue, scores, channel = (key("redisson_lock_" + end) for end in ("token", "queue", "timeout", "_channel"))
    wake, notes, tombstone = key("holdfast_wake"), key("holdfast_holders"), f"{key('holdfast_dead')}:{claim}"
    permits, run = f"{{{NAME}}}:timeout", server.evalsha
    request = [LEASE_MS, deadline, "0"]
    attempt = [NAME, fence, tombstone, wake, queue, scores, permits, notes], [owner, *request]
    release = [NAME, wake, queue, scores], [owner, channel]
    return {
        "by hand": [["SET", NAME, claim, "NX", "PX", LEASE_MS], run(COMPARE_AND_DELETE, [NAME], [claim])],
        "commands": [
            run(ATTEMPT_COMMANDS, [NAME, fence, tombstone, queue], [owner, LEASE_MS, deadline]),
            run(RELEASE_COMMANDS, [NAME, wake, queue], [owner, channel]),
        ],
        "floor": [run(FLOOR_ATTEMPT, *attempt), run(FLOOR_RELEASE, *release)],
        "holdfast": [run("attempt_mutex.lua", *attempt), run("release_mutex.lua", *release)],
        "commands, plain": [
            run(PLAIN_ATTEMPT_COMMANDS, [NAME, fence, tombstone], [token, LEASE_MS, deadline]),
            run(PLAIN_RELEASE_COMMANDS, [NAME, wake], [token]),
        ],
        "holdfast, plain": [
            run("attempt_plain.lua", [NAME, fence, tombstone, wake, notes, permits], [token, *request, owner]),
            run("release_plain.lua", [NAME, wake], [token, owner]),
        ],
    }


def pair_us(server: Server, commands: list[Command]) -> float:
    sent = {command[0] for command in commands}  # a script's time includes the commands that it runs
    before = server.spent_us(sent)
    server.socket.sendall(b"".join(map(encode, commands)))
    for _ in commands:
        server.reply()
    server.call("DEL", key("redisson_lock_token"))
    return (server.spent_us(sent) - before) / PAIRS


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("url", type=urlsplit, help="redis://HOST:PORT")
    url = parser.parse_args().url
    if url.scheme != "redis" or not url.hostname or not url.port:
        parser.error("the URL must be redis://HOST:PORT")
    server = Server(url.hostname, url.port)
    claims = [new_pairs(server) for _ in range(PAIRS)]
    times: dict[str, list[float]] = {name: [] for name in claims[0]}
    for _ in range(ROUNDS):
        for name, samples in times.items():
            samples.append(pair_us(server, [command for pairs in claims for command in pairs[name]]))
    print(f"{'server us per pair':20}{'best':>8}{'median':>8}{'best / by hand':>16}{'median / floor':>16}")
    for name, samples in times.items():
        best = min(samples)
        to_floor = statistics.median(each / floor for each, floor in zip(samples, times["floor"]))
        print(f"{name:20}{best:8.1f}{statistics.median(samples):8.1f}{best / min(times['by hand']):16.2f}"
              f"{to_floor:16.2f}")


if __name__ == "__main__":
    main()
