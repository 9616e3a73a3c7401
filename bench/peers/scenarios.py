# SPDX-License-Identifier: MIT
"""The scenarios of bench/peers. Each uses the agents of one library and returns its results by name. All except
`memory` run in rounds in which the libraries alternate. A result is the median of the rounds."""
import itertools
import random
import statistics
import time

from agents import Failed

numbers = itertools.count(1)
CLOCK_SKEW_NS = 2000000  # tolerated difference between the clocks of two runtimes


def new_name():
    return f"peers-{next(numbers)}"


def per_item(reply, unit_ns):
    return int(reply[1]) / int(reply[0]) / unit_ns


def turns_of(reply):
    return [tuple(map(int, word.split(":"))) for word in reply]


class Subject:
    """One library on one store, with two agent processes."""

    def __init__(self, name, agents, server, options):
        self.name = name
        self.agents = agents
        self.server = server
        self.options = options

    def requests(self, scenario):
        """Returns the scenario's result and the number of server requests during it (None if unknown)."""
        if self.server is None:
            return scenario(), None
        before = self.server.requests()
        result = scenario()
        return result, self.server.requests() - before - self.server.OWN_REQUESTS


def warm(subject):
    """Warms up the JIT compilers."""
    for agent in subject.agents:
        agent.send("pairs", new_name(), subject.options.warm_ms)
    for agent in subject.agents:
        agent.receive()


def memory(subject):
    """Measures the memory growth per held lock, in a process that has held few locks so far."""
    agent, count = subject.agents[0], subject.options.names
    agent.request("hold", new_name(), 20)
    agent.request("free", "x")
    before = agent.resident_bytes()
    agent.request("hold", new_name(), count)
    grown = max(agent.resident_bytes() - before, 0)
    agent.request("free", "x")
    return {"lock_bytes": grown / count}


def many(subject):
    """Acquires many unused names, then releases them all."""
    agent = subject.agents[1]
    took = per_item(agent.request("hold", new_name(), subject.options.names // 5), 1000)
    return {"names_us": took + per_item(agent.request("free", "x"), 1000)}


def uncontended(subject):
    return {"pair_us": per_item(subject.agents[0].request("pairs", new_name(), subject.options.round_ms), 1000)}


def reentry(subject):
    reply = subject.agents[0].request("reenter", new_name(), subject.options.round_ms // 4)
    return {"reentry_ns": per_item(reply, 1) if reply else None}


def handoff(subject):
    """One process holds the lock while the other starts to wait, and releases it after a random time. Then they swap
    roles. If both competed freely, the holder in a polling library would usually reacquire before the waiter polls, and
    only the lucky polls would be measured."""
    gaps = []
    while len(gaps) < subject.options.handoffs:
        i = len(gaps)
        name, first, second = new_name(), subject.agents[i % 2], subject.agents[1 - i % 2]
        first.send("turns", name, 1, 1, random.randint(50000, 120000), 0)
        time.sleep(0.03)  # lets the first agent acquire
        second.send("turns", name, 1, 1, 0, 0)
        (began, left), (entered, ended) = turns_of(first.receive())[0], turns_of(second.receive())[0]
        if ended - CLOCK_SKEW_NS < began:
            continue  # the second agent acquired first, so there was no hand-over to sample
        if entered < left - CLOCK_SKEW_NS:
            raise Failed(f"{subject.name} granted the lock before its holder released it")
        gaps.append((entered - left) / 1000)
    return {"handoff_us": statistics.median(gaps)}


def herd(subject):
    """50 owners in two processes contend for one lock."""
    name, each = new_name(), subject.options.herd_turns

    def measure():
        for agent in subject.agents:
            agent.send("turns", name, 25, each, 300, 0)
        return [turn for agent in subject.agents for turn in turns_of(agent.receive())]

    turns, requests = subject.requests(measure)
    took_us = (max(turn[1] for turn in turns) - min(turn[0] for turn in turns)) / 1000
    return {"herd_us": took_us / len(turns), "herd_requests": None if requests is None else requests / len(turns)}


def idle(subject):
    """Measures the server load while 20 owners in one process wait for a lock that another process holds."""
    holder, waiter = subject.agents
    prefix, seconds = new_name(), subject.options.idle_s
    holder.request("hold", prefix, 1)
    waiter.send("turns", prefix + "/0", 20, 1, 0, 0)
    time.sleep(1)
    _, requests = subject.requests(lambda: time.sleep(seconds))
    holder.request("free", "x")
    waiter.receive()
    return {"idle_requests": None if requests is None else requests / seconds}


ONCE = [memory]
ROUNDS = {"uncontended": uncontended, "many": many, "reentry": reentry, "handoff": handoff, "herd": herd,
          "idle": idle}
