# SPDX-License-Identifier: MIT
"""The scenarios of bench/peers. Each uses the agents of one library and returns its results by name. All except
`memory` run in rounds in which the libraries alternate. A result is the median of the rounds."""
import itertools
import random
import statistics
import time

from agents import Failed

numbers = itertools.count(1)
CLOCKS_NS = 2000000  # tolerated difference between the clocks of two runtimes


def new_name():
    return f"peers-{next(numbers)}"


def per_item(answer, unit_ns):
    return int(answer[1]) / int(answer[0]) / unit_ns


def turns_of(answer):
    return [tuple(map(int, word.split(":"))) for word in answer]


class Player:
    """One library on one store, with two agent processes."""

    def __init__(self, name, agents, server, options):
        self.name = name
        self.agents = agents
        self.server = server
        self.options = options

    def requests(self, game):
        """Returns the scenario's result and the number of server requests during it (None if unknown)."""
        if self.server is None:
            return game(), None
        before = self.server.requests()
        result = game()
        return result, self.server.requests() - before - self.server.OWN_REQUESTS


def warm(player):
    """Warms up the JIT compilers."""
    for agent in player.agents:
        agent.tell("pairs", new_name(), player.options.warm_ms)
    for agent in player.agents:
        agent.hear()


def memory(player):
    """Measures the memory growth per held lock, in a process that has held few locks so far."""
    agent, count = player.agents[0], player.options.names
    agent.ask("hold", new_name(), 20)
    agent.ask("free", "x")
    before = agent.resident_bytes()
    agent.ask("hold", new_name(), count)
    grown = max(agent.resident_bytes() - before, 0)
    agent.ask("free", "x")
    return {"lock_bytes": grown / count}


def many(player):
    """Acquires many unused names, then releases them all."""
    agent = player.agents[1]
    took = per_item(agent.ask("hold", new_name(), player.options.names // 5), 1000)
    return {"names_us": took + per_item(agent.ask("free", "x"), 1000)}


def uncontended(player):
    return {"pair_us": per_item(player.agents[0].ask("pairs", new_name(), player.options.round_ms), 1000)}


def reentry(player):
    answer = player.agents[0].ask("reenter", new_name(), player.options.round_ms // 4)
    return {"reentry_ns": per_item(answer, 1) if answer else None}


def handoff(player):
    """One process holds the lock while the other starts to wait, and releases it after a random time. Then they swap
    roles. If both competed freely, the holder in a polling library would usually reacquire before the waiter polls, and
    only the lucky polls would be measured."""
    gaps = []
    while len(gaps) < player.options.hands:
        i = len(gaps)
        name, first, second = new_name(), player.agents[i % 2], player.agents[1 - i % 2]
        first.tell("turns", name, 1, 1, random.randint(50000, 120000), 0)
        time.sleep(0.03)  # lets the first agent acquire
        second.tell("turns", name, 1, 1, 0, 0)
        (began, left), (entered, ended) = turns_of(first.hear())[0], turns_of(second.hear())[0]
        if ended - CLOCKS_NS < began:
            continue  # the second agent acquired first, so there was no hand-over to sample
        if entered < left - CLOCKS_NS:
            raise Failed(f"{player.name} granted the lock before its holder released it")
        gaps.append((entered - left) / 1000)
    return {"handoff_us": statistics.median(gaps)}


def herd(player):
    """50 owners in two processes contend for one lock."""
    name, each = new_name(), player.options.herd_turns

    def play():
        for agent in player.agents:
            agent.tell("turns", name, 25, each, 300, 0)
        return [turn for agent in player.agents for turn in turns_of(agent.hear())]

    turns, asked = player.requests(play)
    took_us = (max(turn[1] for turn in turns) - min(turn[0] for turn in turns)) / 1000
    return {"herd_us": took_us / len(turns), "herd_requests": None if asked is None else asked / len(turns)}


def idle(player):
    """Measures the server load while 20 owners in one process wait for a lock that another process holds."""
    holder, waiter = player.agents
    prefix, seconds = new_name(), player.options.idle_s
    holder.ask("hold", prefix, 1)
    waiter.tell("turns", prefix + "/0", 20, 1, 0, 0)
    time.sleep(1)
    _, asked = player.requests(lambda: time.sleep(seconds))
    holder.ask("free", "x")
    waiter.hear()
    return {"idle_requests": None if asked is None else asked / seconds}


ONCE = [memory]
ROUNDS = {"uncontended": uncontended, "many": many, "reentry": reentry, "handoff": handoff, "herd": herd,
          "idle": idle}
