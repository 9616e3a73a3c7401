# SPDX-License-Identifier: MIT
"""The scenarios of bench/peers. Each uses the agents of one library and returns its results by name. They run
in rounds in which the libraries alternate. A result is the median of the rounds."""
import itertools
import random
import statistics
import time
from collections.abc import Iterator

import replay
import servers
from agents import Agent, Failed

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

    def __init__(self, name, agents, server, options, start_agent):
        self.name = name
        self.agents = agents
        self.server = server
        self.options = options
        self.start_agent = start_agent  # takes a URL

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


def pause(subject: Subject) -> dict[str, float]:
    """An acquire after 15 ms of idleness. Like a hand-over, it finds the processors asleep."""
    agent, name, took = subject.agents[0], new_name(), []
    for _ in range(subject.options.handoffs):
        time.sleep(0.015)
        took.append(per_item(agent.request("hold", name, 1), 1000))
        agent.request("free", "x")
    return {"paused_us": statistics.median(took)}


def reentry(subject):
    reply = subject.agents[0].request("reenter", new_name(), subject.options.round_ms // 4)
    return {"reentry_ns": per_item(reply, 1) if reply else None}


def handoff_us(subject: Subject, roles: Iterator[list[Agent]]) -> float:
    """One process holds the lock while the other starts to wait, and releases it after a random time.
    If both competed freely, the holder in a polling library would usually reacquire before the waiter polls, and
    only the lucky polls would be measured."""
    gaps = []
    while len(gaps) < subject.options.handoffs:
        name, (first, second) = new_name(), next(roles)
        first.send("turns", name, 1, 1, random.randint(50000, 120000), 0)
        time.sleep(0.03)  # lets the first agent acquire
        second.send("turns", name, 1, 1, 0, 0)
        (began, left), (entered, ended) = turns_of(first.receive())[0], turns_of(second.receive())[0]
        if ended - CLOCK_SKEW_NS < began:
            continue  # the second agent acquired first, so there was no hand-over to sample
        if entered < left - CLOCK_SKEW_NS:
            raise Failed(f"{subject.name} granted the lock before its holder released it")
        gaps.append((entered - left) / 1000)
    return statistics.median(gaps)


def handoff(subject: Subject) -> dict[str, float]:
    return {"handoff_us": handoff_us(subject, itertools.cycle([subject.agents, subject.agents[::-1]]))}


def delay(subject: Subject) -> dict[str, float]:
    """A hand-over to a waiter that is 1 ms away from the server in each direction."""
    with servers.delayed(subject.options.proxy, subject.server.port, 1000) as port:
        waiter = subject.start_agent(f"redis://127.0.0.1:{port}")
        try:
            waiter.request("pairs", new_name(), subject.options.round_ms)
            return {"delayed_us": handoff_us(subject, itertools.repeat([subject.agents[0], waiter]))}
        finally:
            waiter.close()


def record_pairs(subject: Subject, name: str, count: int) -> replay.Recording:
    agent = subject.agents[0]
    agent.request("turns", name, 1, 2, 0, 0)
    return replay.record(subject.server.port, name, lambda: agent.request("turns", name, 1, count, 0, 0))


def server(subject: Subject) -> dict[str, float]:
    """The server's time in the commands of a pair: 500 pairs pipelined, best of three."""
    recording = record_pairs(subject, new_name(), 500)
    return {"server_us": min(replay.script_time_us(subject.server.port, recording) for _ in range(3)) / 500}


def full(subject: Subject) -> dict[str, float]:
    """The pairs per second of a server that 64 connections keep busy."""
    def rate(pipelined: bool) -> float:
        name = new_name()
        return 16e6 / replay.saturate(subject.server.port, name, record_pairs(subject, name, 16), 64, pipelined)

    return {"full_pairs": rate(False), "full_pipelined_pairs": rate(True)}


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


ROUNDS = {"memory": memory, "uncontended": uncontended, "pause": pause, "many": many, "reentry": reentry,
          "handoff": handoff, "herd": herd, "idle": idle}
ONCE = {"memory", "idle"}  # these have one round
ALONE = {"uncontended", "pause"}  # all that a baseline can do if it cannot wait
REDIS_ROUNDS = {**ROUNDS, "server": server, "full": full, "delay": delay}
