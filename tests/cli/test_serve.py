# SPDX-License-Identifier: MIT
"""The protocol of `holdfast serve`. tests/clients has its safety rules."""
import itertools
import json
import os
import select
import subprocess
import time

import pytest

from conftest import TIMEOUT, until


class Agent:
    def __init__(self, box, **hello):
        self.process = box.start("serve", stdin=subprocess.PIPE, bufsize=0)
        self.ids, self.input = itertools.count(1), b""
        self.hello = self.call("hello", **{"version": 1, "pid": os.getpid(), **hello})

    def send(self, op, **members):
        number = next(self.ids)
        self.process.stdin.write(json.dumps({"id": number, "op": op, **members}).encode() + b"\n")
        return number

    def receive(self):
        while b"\n" not in self.input:
            assert select.select([self.process.stdout], [], [], TIMEOUT)[0]
            self.input += self.process.stdout.read(65536) or pytest.fail(self.process.stderr.read().decode())
        line, self.input = self.input.split(b"\n", 1)
        return json.loads(line)

    def call(self, op, **members):
        self.send(op, **members)
        return self.receive()


def test_bad_lines_cost_no_lock(box):
    agent = Agent(box)
    grant = agent.call("mutex", names=["name"])["id"]
    for line, number, text in [
        (b"", None, "invalid JSON"), (b"\xff\0", None, "invalid JSON"), (b"[]", None, "'op'"),
        (b'{"id":9,"op":"hello","url":"secret', 9, "invalid JSON"),
        (b'{"id":9,"op":' + b"[" * 100_000, 9, "nested"), (b'{"id":9,' + b" " * 3_000_000, 9, "at most 1048576"),
        (b'{"id":9,"op":"hello","version":1}', 9, "only once"), (b'{"op":"ping"}', None, "needs 'id'"),
        (b'{"id":9,"op":"mutex","names":["a"],"limit":2}', 9, "no option 'limit'"),
        (b'{"id":9,"op":"mutex","names":["a"],"wait":-1}', 9, "milliseconds"),
        (b'{"id":2,"op":"mutex","names":["a"]}', 2, "this id"),
        (b'{"id":9,"op":"release","of":2,"result":""}', 9, "only a grant of once"),
    ]:
        agent.process.stdin.write(line + b"\n")
        reply = agent.receive()
        assert (reply["id"], reply["status"]) == (number, "HF_EINVALID")
        assert text in reply["text"] and "secret" not in reply["text"]
    assert not box.is_free()
    assert agent.call("release", of=grant)["status"] == "HF_OK"
    assert box.wait(agent.process) == 0 and box.is_free()


def test_a_newer_client_is_refused(box):
    assert Agent(box, version=2, novelty=True).hello["status"] == "HF_EUNSUPPORTED"


@pytest.mark.parametrize("names", [["name"], ["name", "other"]])
def test_each_withdrawn_wait_is_answered_and_leaves_nothing(box, names):
    agent = Agent(box)
    for _ in range(10):
        waits = [agent.send("mutex", names=names) for _ in range(12)]
        releases = [agent.send("release", of=wait) for wait in waits]
        assert sorted(agent.receive()["id"] for _ in waits + releases) == waits + releases
    assert agent.call("ping")["grants"] == [] and box.is_free()
    assert box.wait(agent.process) == 0


def test_a_result_of_the_largest_size(box):
    agent, result = Agent(box), os.urandom(65536).hex()
    grant = agent.call("once", names=["name"])["id"]
    assert agent.call("release", of=grant, result=result + "00")["status"] == "HF_EINVALID"
    assert agent.call("release", of=grant, result=result)["status"] == "HF_OK"
    assert agent.call("once", names=["name"])["result"] == result


@pytest.mark.parametrize("other_claims", [0, 8])  # with many claims, the agent uses the calls that do not block
def test_only_a_cut_result_is_lost(box, other_claims):
    agent = Agent(box)
    for number in range(other_claims):
        agent.call("mutex", names=[f"other{number}"])
    for name, size in ("whole", 65536), ("cut", 65537):
        assert box.code("once", name, "--", "head", "-c", str(size), "/dev/zero") == 0
    assert agent.call("once", names=["whole"])["result"] == "00" * 65536
    assert bytes.fromhex(agent.call("once", names=["cut"])["result"]).startswith(b"\x1eholdfast:lost\n")

    grant = agent.call("once", names=["own"])["id"]
    assert agent.call("release", of=grant, result="61" * 65536)["status"] == "HF_OK"
    assert agent.call("once", names=["own"])["result"] == "61" * 65536
    assert box.code("once", "--result", "own", "--", "false") == 0


def test_the_grant_of_a_period_has_its_key_for_a_database(box):
    agent, day_ms = Agent(box), 86_400_000
    grant = agent.call("once", names=["größe"], every="day", zone="UTC")
    assert grant["key"] == f"größe#holdfast-period-day-{grant['period']}"
    assert 2 * day_ms <= grant["keep"] < 2 * day_ms + 10_000  # the last 5 s of a day count for the next
    assert agent.call("once", names=["other"], every="day", keep=9 * day_ms)["keep"] == 9 * day_ms


def test_a_period_that_is_done_has_its_key_until_it_is_over(box):
    agent = Agent(box)
    past_month = time.strftime("%Y-%m", time.gmtime(time.time() - 40 * 86400))
    for period, has_key in ({}, True), ({"period": past_month}, False):
        request = {"names": ["name"], "every": "month", "zone": "UTC", **period}
        grant = agent.call("once", **request)
        agent.call("release", of=grant["id"], result="")
        done = agent.call("once", **request)
        assert (done["status"], done.get("key")) == ("HF_DONE", grant["key"] if has_key else None)


def test_a_broken_lock_is_reported(box):
    agent = Agent(box, watchdog=3000)
    grant = agent.call("mutex", names=["name", "other"])["id"]
    assert box.code("break", "--yes", "other") == 0
    until(lambda: agent.call("ping") == {"lost": grant}, "the loss")


def test_the_waits_of_a_silent_application_end(box):
    box.hold()
    assert Agent(box, watchdog=1000).call("mutex", names=["name"])["status"] == "HF_LOST"
