# SPDX-License-Identifier: MIT
"""What has begun outlasts each refusal of the servers of $HF_STORE."""
import contextlib
import os
import re
import signal
import time

import pytest
from conftest import AWAIT_GO, ONCE, SHORT_LEASE, Sandbox, until
from refusals import REFUSALS, for_plain_user, spell

SCHEME = os.environ["HF_STORE"].split(":")[0]
SPELL = 3  # seconds; a waiter with the short lease repeats its attempt within that time
PAST_LEASE = 4.5

pytestmark = pytest.mark.parametrize("refusal", REFUSALS[SCHEME])


@pytest.fixture(scope="module")
def url():
    return for_plain_user(os.environ["HF_STORE"]) + ("?durable=yes" if SCHEME == "redlock" else "")


@pytest.fixture
def box(url):
    with contextlib.closing(Sandbox(url)) as sandbox:
        yield sandbox


def test_a_completion_a_release_a_wait_and_a_standby_go_on(box, refusal):
    name, work = box.mark, f"{box.mark}-work"
    begun = [box.hold(work, subcommand="once", script=AWAIT_GO)] if SCHEME != "redlock" else []
    begun.append(box.hold(name, "--lease", "2h", script=AWAIT_GO))
    begun += [box.start("run", *SHORT_LEASE, *more, name, "-c", "echo ran >>log") for more in ([], ["--standby"])]
    box.await_waiter(name, 2)
    with spell(refusal, box.store):
        first = box.run("run", "-n", f"{name}-first", "true")
        box.touch("go")
        time.sleep(SPELL)
    assert first.code in (69, 71) and re.search(REFUSALS[SCHEME][refusal], first.err.decode().lower()), first.err
    for process in begun:
        assert box.wait(process) == 0, process.err
    assert box.lines("log") == ["ran", "ran"]
    assert SCHEME == "redlock" or box.code(*ONCE, work, "false") == 0


def test_a_former_leader_stands_by_quietly(box, refusal):
    with open(box.path("messages"), "w") as messages:
        leader = box.hold(box.mark, "--standby", *SHORT_LEASE, script="echo led >>log; sleep 60", stderr=messages)
    with spell(refusal, box.store):
        leader.send_signal(signal.SIGSTOP)  # a full server still renews
        time.sleep(PAST_LEASE)
        leader.send_signal(signal.SIGCONT)
        until(lambda: "standing by" in box.read("messages"), "it stands by")
        time.sleep(SPELL)
        said = box.lines("messages")
        assert leader.poll() is None and box.lines("log") == ["led"], said
    until(lambda: len(box.lines("log")) >= 2, "it leads again")
    assert len(said) == len(set(said)), said


def test_a_new_standby_says_why_it_waits(box, refusal):
    assert box.is_free(box.mark)
    with spell(refusal, box.store), open(box.path("messages"), "w") as messages:
        standby = box.start("run", "--standby", *SHORT_LEASE, box.mark, "echo", "led", stderr=messages)
        time.sleep(SPELL)
        assert standby.poll() is None and box.read("messages")
    assert box.wait(standby) == 0 and standby.out == b"led\n"
