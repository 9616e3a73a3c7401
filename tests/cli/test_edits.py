# SPDX-License-Identifier: MIT
"""A job whose cron expression is edited after a success, on the store $HF_STORE (default: SQLite)."""

from datetime import datetime, timedelta, timezone

from agent import Agent
from conftest import AWAIT_GO

OLD = datetime.now(timezone.utc) - timedelta(hours=2)
NEW = OLD - timedelta(hours=1)


def cron(at):
    return f"{at.minute} {at.hour} * * *"


def every(at):
    return f"--every={cron(at)}", "--zone=UTC"


def once(box, at, word, *options):
    done = box.run("once", *every(at), *options, box.name, "echo", word)
    assert (done.code, done.err) == (0, b"")
    return done.out.decode().strip()


def test_an_earlier_time_runs_only_if_it_is_named(box):
    assert once(box, OLD, "old", "--result") == "old"
    assert [once(box, NEW, "new"), once(box, NEW, "new", "--result")] == ["", "old"]
    assert once(box, NEW, "new", f"--period={NEW:%FT%R}") == "new"


def test_force_and_forget_repeat_the_work(box):
    assert [once(box, OLD, "old"), once(box, NEW, "new", "--force")] == ["old", "new"]
    assert box.code("forget", box.name) == 0 and once(box, NEW - timedelta(hours=1), "third") == "third"


def test_a_failure_covers_nothing(box):
    assert box.code("once", *every(OLD), "--tries=1", box.name, "false") == 1 and once(box, NEW, "new") == "new"


def test_a_failure_is_retried_after_a_success_of_a_second_expression(box):
    assert box.code("once", *every(NEW), box.name, "false") == 1
    assert [once(box, OLD, "second"), once(box, NEW, "retry"), once(box, NEW, "again")] == ["second", "retry", ""]


def test_an_edit_after_a_long_history_repeats_nothing(box):
    for _ in range(8):
        assert box.code("once", *every(OLD), box.name, "false") == 1
    assert [once(box, OLD, "old"), once(box, NEW, "new", "-n")] == ["old", ""]


def test_a_run_in_progress_decides(box):
    old = box.hold(box.name, *every(OLD), subcommand="once", script=AWAIT_GO)
    new = [box.start("once", *every(NEW), box.name, "false") for _ in range(3)]
    assert box.code("once", "-n", *every(NEW), box.name, "false") == 75
    box.touch("go")
    assert [box.wait(run) for run in (old, *new)] == [0] * 4


def test_a_transaction_gets_the_key_of_the_earlier_success(box):
    agent = Agent(box)
    old = agent.call("once", names=[box.name], every=cron(OLD), zone="UTC")
    assert agent.call("release", of=old["id"], result="ab")["status"] == "HF_OK"
    new = agent.call("once", names=[box.name], every=cron(NEW), zone="UTC")
    assert (new["status"], new["key"], new["result"]) == ("HF_DONE", old["key"], "ab")


def test_a_host_in_another_default_zone_is_refused(box):
    line = ("once", f"--every={cron(OLD)}", box.name, "echo", "ran")
    runs = [box.run(*line, env=dict(box.env, TZ=zone)) for zone in ("UTC", "Asia/Kolkata", "Africa/Abidjan")]
    assert [(run.code, run.out) for run in runs] == [(0, b"ran\n"), (64, b""), (0, b"")]
