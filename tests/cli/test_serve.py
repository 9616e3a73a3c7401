# SPDX-License-Identifier: MIT
"""The protocol of `holdfast serve`. tests/clients has its safety rules."""
import calendar
import hashlib
import os
import time

import pytest

from agent import Agent
from conftest import DAY_MS, ONCE, until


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


def test_a_listing_names_the_program_if_its_client_asks(box):
    unnamed = Agent(box)
    box.env["HOLDFAST_AGENT_FOR"] = "shop"
    for agent, program, pid in (unnamed, "holdfast", unnamed.process.pid), (Agent(box), "shop", os.getpid()):
        agent.call("mutex", names=[program], note="checkout")
        [holder] = agent.call("holders", names=[program])["holders"]
        assert (holder["program"], holder["pid"]) == (program, pid)


def test_a_result_of_the_largest_size(box):
    box.env["HOLDFAST_AGENT_FOR"] = "shop"  # the proof that the result is whole depends on the listed pid
    agent, result = Agent(box), os.urandom(65536).hex()
    grant = agent.call("once", names=["name"], keep=DAY_MS)["id"]
    assert agent.call("release", of=grant, result=result + "00")["status"] == "HF_EINVALID"
    assert agent.call("release", of=grant, result=result)["status"] == "HF_OK"
    assert agent.call("once", names=["name"], keep=DAY_MS)["result"] == result


def test_a_digest_gives_the_same_mark_as_its_payload(box):
    agent, digest = Agent(box), hashlib.sha256(b"pay 5").hexdigest()
    assert "request_sha256" in agent.hello["features"]
    grant = agent.call("once", names=["name"], keep=DAY_MS, request_sha256=digest)["id"]
    assert agent.call("release", of=grant, result="")["status"] == "HF_OK"
    assert box.code(*ONCE, "--request-text", "pay 5", "name", "--", "false") == 0
    for members, status in [({"request": b"pay 5".hex()}, "HF_DONE"), ({"request_sha256": digest}, "HF_DONE"),
                            ({"request_sha256": digest[::-1]}, "HF_MISMATCH"), ({}, "HF_MISMATCH"),
                            ({"request_sha256": digest[2:]}, "HF_EINVALID"),
                            ({"request_sha256": digest, "request": "00"}, "HF_EINVALID")]:
        assert agent.call("once", names=["name"], keep=DAY_MS, **members)["status"] == status, members


def test_only_a_cut_result_is_lost(box):
    agent = Agent(box)
    for name, size in ("whole", 65536), ("cut", 65537):
        assert box.code(*ONCE, "--result", name, "--", "head", "-c", str(size), "/dev/zero") == 0
    assert agent.call("once", names=["whole"], keep=DAY_MS)["result"] == "00" * 65536
    assert bytes.fromhex(agent.call("once", names=["cut"], keep=DAY_MS)["result"]).startswith(b"\x1eholdfast:lost\n")

    grant = agent.call("once", names=["own"], keep=DAY_MS)["id"]
    assert agent.call("release", of=grant, result="61" * 65536)["status"] == "HF_OK"
    assert agent.call("once", names=["own"], keep=DAY_MS)["result"] == "61" * 65536
    assert box.code(*ONCE, "--result", "own", "--", "false") == 0


def test_the_grant_of_a_period_has_its_key_for_a_database(box):
    agent, day_ms = Agent(box), 86_400_000
    grant = agent.call("once", names=["größe"], every="day", zone="UTC")
    assert grant["key"] == f"größe#holdfast-period-day-{grant['period']}"
    assert 2 * day_ms <= grant["keep"] < 2 * day_ms + 10_000  # the last 5 s of a day count for the next
    assert agent.call("once", names=["other"], every="day", keep=9 * day_ms)["keep"] == 9 * day_ms


def test_a_call_belongs_to_the_period_in_which_it_began(box):
    agent = Agent(box)
    grant = agent.call("once", names=["name"], every="1s", age=10_000)
    assert time.time() - calendar.timegm(time.strptime(grant["period"], "%Y-%m-%dT%H:%M:%SZ")) > 9
    too_late = agent.call("once", names=["other"], every="1s", age=600_000)
    assert too_late["status"] == "HF_EUNREACHABLE" and "may be done already" in too_late["text"]


def test_a_period_that_is_done_has_its_key_even_if_it_was_made_up(box):
    agent = Agent(box)
    past_month = time.strftime("%Y-%m", time.gmtime(time.time() - 40 * 86400))
    for period in {}, {"period": past_month}:
        request = {"names": ["name"], "every": "month", "zone": "UTC", **period}
        grant = agent.call("once", **request)
        agent.call("release", of=grant["id"], result="")
        done = agent.call("once", **request)
        assert (done["status"], done.get("key")) == ("HF_DONE", grant["key"])


def test_a_broken_lock_is_reported(box):
    agent = Agent(box, watchdog=3000)
    grant = agent.call("mutex", names=["name", "other"])["id"]
    assert box.code("break", "--yes", "other") == 0
    until(lambda: agent.call("ping") == {"lost": grant}, "the loss")


def test_the_waits_of_a_silent_application_end(box):
    box.hold()
    assert Agent(box, watchdog=1000).call("mutex", names=["name"])["status"] == "HF_LOST"


def test_hello_names_the_store(box):
    hello = Agent(box, url="memory:").hello
    assert (hello["url"], hello["shared"]) == ("memory:", 0) and "extend" in hello["features"]


def test_a_grant_is_extended_but_never_shortened(box):
    agent = Agent(box)
    began = time.monotonic()
    grant = agent.call("mutex", names=["name", "other"], lease=20_000)
    call_ms = (time.monotonic() - began) * 1000  # the lease begins during the call, and is rounded up
    assert 0 < grant["valid"] <= grant["until"] <= 20_001 + call_ms
    assert agent.call("extend", of=grant["id"], lease=600_000)["until"] > 500_000
    shortened = agent.call("extend", of=grant["id"], lease=100)
    assert shortened["until"] > 500_000 and shortened["valid"] <= 31_000
    assert agent.call("holders", names=["other"])["holders"][0]["left"] > 500_000
    assert "until" not in agent.call("mutex", names=["third"])


def test_a_release_waits_for_the_changes_before_it(box):
    agent = Agent(box)
    for _ in range(20):
        grant = agent.call("writer", names=["name"], wait=0)["id"]
        sent = [agent.send("extend", of=grant, lease=60_000), agent.send("downgrade", of=grant),
                agent.send("extend", of=grant, lease=70_000), agent.send("release", of=grant)]
        assert [(reply["id"], reply["status"]) for reply in (agent.receive() for _ in sent)] == [
            (number, "HF_OK") for number in sent]
    assert agent.call("extend", of=grant, lease=1000)["status"] == "HF_LOST"
    assert box.wait(agent.process) == 0 and box.is_free()


def test_a_downgraded_writer_admits_readers(box):
    agent = Agent(box)
    grant = agent.call("writer", names=["name"])["id"]
    assert agent.call("reader", names=["name"], wait=0)["status"] == "HF_BUSY"
    assert agent.call("downgrade", of=grant)["status"] == "HF_OK"
    assert agent.call("reader", names=["name"], wait=0)["status"] == "HF_OK"
    assert agent.call("writer", names=["name"], wait=0)["status"] == "HF_BUSY"


def test_only_a_kept_lease_outlasts_a_silent_application(box):
    agent = Agent(box, watchdog=2000)
    kept = agent.call("mutex", names=["name"], lease=600_000)["id"]
    assert agent.call("keep", of=kept)["valid"] > 500_000
    plain = agent.call("mutex", names=["other"], lease=600_000)["id"]
    assert agent.receive() == {"lost": plain}
    until(lambda: box.is_free("other"), "the release")
    assert [number for number, _ in agent.call("ping")["grants"]] == [kept] and not box.is_free()
    assert agent.call("release", of=kept)["status"] == "HF_OK"
    assert agent.call("keep", of=agent.call("mutex", names=["name"])["id"])["status"] == "HF_EINVALID"


def test_a_kept_lease_ends(box):
    agent = Agent(box, watchdog=1500)
    grant = agent.call("mutex", names=["name"], lease=3000)["id"]
    assert agent.call("keep", of=grant)["status"] == "HF_OK"
    assert agent.receive() == {"lost": grant}
    assert box.wait(agent.process) == 0


def test_holders_and_the_cause_of_a_wait(box):
    agent = Agent(box)
    assert agent.call("holders", names=["name"]) == {"id": 2, "status": "HF_OK", "holders": [], "waiters": 0}
    holder = box.hold("name", "--note", "größe")
    wait = agent.send("mutex", names=["name", "other"], fair=True)
    box.await_waiter()
    listed = agent.call("holders", names=["name"])
    [entry] = listed["holders"]
    assert (entry["mode"], entry["pid"], entry["note"], listed["waiters"]) == ("exclusive", holder.pid, "größe", 1)
    until(lambda: agent.call("cause", of=wait)["status"] == "HF_BUSY", "the refusal")
    assert agent.call("cause", of=999)["status"] == "HF_OK"
    assert agent.call("holders", names=["a", "b"])["status"] == "HF_EINVALID"


def test_breaking_an_own_grant_reports_its_loss_first(box):
    agent = Agent(box)
    readers = [agent.call("reader", names=["name"], note=note)["id"] for note in ("first", "second")]
    claim = next(each["claim"] for each in agent.call("holders", names=["name"])["holders"] if each["note"] == "second")
    assert agent.call("break", names=["name"], claim=claim) == {"lost": readers[1]}
    assert agent.receive()["removed"] == 1
    assert agent.call("break", names=["name"]) == {"lost": readers[0]}
    assert agent.receive()["removed"] == 1 and box.is_free()
