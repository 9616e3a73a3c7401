# SPDX-License-Identifier: MIT
"""What `holdfast serve` says and does while its store refuses or is silent."""
import contextlib
import select
import signal

import pytest

from agent import Agent
from conftest import DAY_MS, until
from redis_sandbox import RedisSandbox


@pytest.fixture
def redis():
    with contextlib.closing(RedisSandbox()) as sandbox:
        yield sandbox


@contextlib.contextmanager
def refusing_writes(redis):
    redis.server.command("CONFIG", "SET", "min-replicas-to-write", "1")
    yield
    redis.server.command("CONFIG", "SET", "min-replicas-to-write", "0")


def has_answered(agent, seconds):
    return bool(agent.input or select.select([agent.process.stdout], [], [], seconds)[0])


@pytest.mark.parametrize("terms", [{"keep": DAY_MS}, {"every": "year"}], ids=["work", "job"])
def test_a_mark_waits_out_an_outage(redis, terms):
    agent = Agent(redis)
    grant = agent.call("once", names=["work"], **terms)["id"]
    with refusing_writes(redis):
        release = agent.send("release", of=grant, result="61", wait=30_000)
        assert not has_answered(agent, 0.5)
        assert agent.call("ping")["id"] != release
    assert agent.receive() == {"id": release, "status": "HF_OK"}
    assert agent.call("once", names=["work"], **terms)["result"] == "61"


def test_a_mark_whose_claim_the_outage_has_cost_is_lost(redis):
    agent = Agent(redis)
    grant = agent.call("once", names=["work"], keep=DAY_MS)["id"]
    redis.server.stop()
    agent.send("release", of=grant, result="61", wait=30_000)
    assert not has_answered(agent, 0.3)
    redis.server.start()
    assert agent.receive()["status"] == "HF_LOST"


def test_a_release_waits_only_as_long_as_it_was_told(redis):
    agent = Agent(redis)
    grants = [agent.call("mutex", names=names)["id"] for names in (["a"], ["b", "c"], ["d", "e"])]
    with refusing_writes(redis):
        assert agent.call("release", of=grants[0])["status"] == "HF_EUNREACHABLE"
        assert "NOREPLICAS" in agent.call("release", of=grants[1], wait=200)["text"]
        agent.send("release", of=grants[2], wait=30_000)
        assert not has_answered(agent, 0.3)
    assert agent.receive()["status"] == "HF_OK" and redis.is_free("d") and redis.is_free("e")


def test_the_cause_of_a_wait_is_the_outage(redis):
    agent = Agent(redis)
    with refusing_writes(redis):
        waits = [agent.send("mutex", names=["name"]) for _ in range(2)]  # the second waits behind the first
        for wait in waits:
            until(lambda wait=wait: "NOREPLICAS" in agent.call("cause", of=wait).get("text", ""), "the refusal")


def test_the_cause_of_a_wait_is_the_silence(redis):
    agent = Agent(redis, url=redis.server.url("?server-timeout=60s"))
    redis.server.process.send_signal(signal.SIGSTOP)
    wait = agent.send("mutex", names=["name"])
    until(lambda: agent.call("cause", of=wait)["status"] == "HF_EUNREACHABLE", "the silence")
    redis.server.process.send_signal(signal.SIGCONT)
    assert agent.receive()["status"] == "HF_OK"
