# SPDX-License-Identifier: MIT
"""The agents for Windows and for Linux give the same replies to random scripts, and exclude each other."""
import collections
import random
import re
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from agents import LINUX, WINDOWS, Agent

STORES = ["memory", "redis", "redis-sentinel", "redis-cluster", "redlock", "postgresql", "pgbouncer"]
SCRIPTS = 300
STEPS = 12
LEASE = 600000
ZONES = ["UTC", "Europe/Berlin", "America/Sao_Paulo", "Australia/Lord_Howe", "+05:30", "Mars/Olympus"]
# Clocks, processes and random numbers decide these, so only their presence is compared.
VARYING = {"valid", "margin", "until", "left", "since", "pid", "claim", "fence", "stamps", "keep"}


def some_of(dice, **choices):
    return {key: dice.choice(values) for key, values in choices.items() if dice.random() < 0.25}


def acquire(dice):
    op = dice.choice(["mutex", "mutex", "reader", "writer", "semaphore", "once", "once"])
    family = "writer" if op == "reader" else op
    names = dice.sample([f"{family}-a", f"{family}-ü日本", "any"], 1 if op == "once" else dice.choice([1, 1, 2]))
    members = some_of(dice, fair=[True], lease=[LEASE, LEASE, 1], maxHold=[LEASE], note=["für\tdich"])
    if op == "semaphore":
        members |= {"limit": dice.choice([2, 2, 2, 3, 0]), **some_of(dice, weight=[2, 5])}
    if op == "once":
        members |= {"keep": LEASE} | some_of(dice, request=["00ff", "0d0a1a", "xyz"], tries=[1, 2])
    if op == "once" and dice.random() < 0.4:
        members |= {"every": "1d", "zone": dice.choice(ZONES), "period": dice.choice(["2025-03-30", "2025-10-05"])}
    return {"op": op, "names": names, "wait": 0, **members}


def step(dice, count):
    """`of` is the index of an earlier step."""
    earlier = {"of": dice.randrange(count)} if count else {}
    return dice.choice([
        acquire(dice), acquire(dice), acquire(dice), acquire(dice), acquire(dice),
        {"op": "release", **earlier},
        {"op": "release", **earlier, "result": dice.choice(["", "0a0d1a00ff"])},
        {"op": dice.choice(["keep", "downgrade", "cause"]), **earlier},
        {"op": "extend", "lease": LEASE, **earlier},
        {"op": dice.choice(["holders", "break"]), "names": [dice.choice(["mutex-a", "writer-a", "any"])]},
        {"op": dice.choice(["ping", "ping", "dance"])},
    ])


def plain_text(text, prefix):
    text = text.replace(prefix, "").replace(socket.gethostname().upper(), socket.gethostname())
    text = re.sub(r"(Europe/Berlin)[,;] .*", r"\1", text)  # the advice for an unknown zone
    text = re.sub(r" \(f[^)]*dich\)", "", text)  # the note; of several holders, the store names any
    return re.sub(r"\d+(\.\d+)? ?(ms|s|min|m)?", "N", text)


def plain(reply, prefix):
    result = {key: None if key in VARYING else value for key, value in reply.items() if key != "host"}
    if "text" in reply:
        result["text"] = plain_text(reply["text"], prefix)
    if "key" in reply:
        result["key"] = reply["key"].replace(prefix, "")
    if "grants" in reply:
        result["grants"] = sorted(number for number, _ in reply["grants"])
    if "holders" in reply:
        result["holders"] = sorted((plain(each, prefix) for each in reply["holders"]), key=repr)
    return result


def play(agent, script, prefix):
    ids, replies = [], []
    for request in map(dict, script):
        if "names" in request:
            request["names"] = [prefix + name for name in request["names"]]
        if "of" in request:
            request["of"] = ids[request["of"]]
        ids.append(agent.request(**request))
        replies.append(plain(agent.reply(ids[-1]), prefix) | {"losses": sorted(agent.losses)})
    for number, _ in agent.must("ping")["grants"]:
        agent.must("release", of=number)
    agent.losses.clear()
    return replies


@pytest.mark.parametrize("store", STORES)
def test_random_scripts_get_the_same_replies(server, store, name):
    url = "memory:" if store == "memory" else server(store)
    url += "" if store == "memory" else ("&" if "?" in url else "?") + "server-timeout=30s"
    url += "&durable=yes" if store == "redlock" else ""  # without it, new servers do not vote for a minute
    statuses = collections.Counter()
    with Agent(WINDOWS) as windows, Agent(LINUX) as linux:
        for agent in windows, linux:
            agent.open(url, watchdog=LEASE)
        for seed in range(SCRIPTS):
            dice = random.Random(seed)
            script = [step(dice, count) for count in range(STEPS)]
            replies = play(windows, script, f"w{name}{seed}/")
            for request, got, expected in zip(script, replies, play(linux, script, f"l{name}{seed}/")):
                assert got == expected, f"{request} in script {seed}: {script}"
            statuses.update(reply["status"] for reply in replies)
    assert {"HF_OK", "HF_BUSY", "HF_EINVALID", "HF_EUNSUPPORTED" if store == "redlock" else "HF_DONE"} <= set(statuses)
    print(f"\n{store}: {SCRIPTS} scripts, no difference in {statuses.total()} replies: {dict(statuses)}")


def take_turns(argv, url, name, log, callers):
    """All callers of one agent wait at once."""
    with Agent(argv) as agent:
        agent.open(url, watchdog=LEASE)
        waiting = {agent.request("mutex", names=[name], wait=LEASE) for _ in range(callers)}
        while waiting:
            agent.receive_one()
            for number in waiting & set(agent.replies):
                grant = agent.reply(number)
                assert grant["status"] == "HF_OK", grant
                log.append(("(", int(grant["fence"])))
                agent.must("ping")
                log.append((")", int(grant["fence"])))
                agent.request("release", of=number)
                waiting.remove(number)
        agent.stdin.close()
        assert agent.wait(60) == 0


@pytest.mark.parametrize("store", ["redis", "postgresql"])
def test_a_crowd_from_both_systems_takes_turns(server, store, name):
    url, log, callers = server(store), [], 100
    with ThreadPoolExecutor(3) as threads:
        list(threads.map(lambda argv: take_turns(argv, url, name, log, callers), [WINDOWS, WINDOWS, LINUX]))
    assert "".join(event for event, _ in log) == "()" * 3 * callers
    fences = [fence for _, fence in log[::2]]
    assert fences == sorted(set(fences))
    print(f"\n{store}: {3 * callers} callers, no overlap")
