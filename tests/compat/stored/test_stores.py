# SPDX-License-Identifier: MIT
"""Today's command reads all that each release wrote into a store. `record` has the commands that wrote it."""

import json
import os
import time
from types import SimpleNamespace
from urllib.parse import urlsplit

import pytest
from releases import MOMENT, Command, has, read, releases, script
from stores import AHEAD_US, STORES, Database

URL = os.environ.get("HF_RESOURCE", "sqlite:")
KIND = urlsplit(URL).scheme
RECORDINGS = [(each, name) for name in STORES if name.split("-")[0] == KIND for each in releases() if has(each, name)]
DAY_MS, MINUTES_MS = 86_400_000, 900_000
NOW_MS = (MOMENT + 120) * 1000
USAGE, BUSY, MISMATCH, SUPERSEDED, LOST, GIVEN_UP = 64, 75, 65, 77, 79, 80


def command(url):
    return Command(os.environ["HOLDFAST"], os.environ["HF_SKEW_LIBRARY"], url, NOW_MS / 1000)


def load(release, name):
    store, (facts, rows) = STORES[name](URL), read(release, name)
    if isinstance(store, Database):
        store.create(script(f"store-{KIND}", release))
    store.load(rows, int(time.time() * 1000) - facts["recorded_ms"])
    holdfast = command(store.url)

    def listing(*words):
        return json.loads(holdfast(*words, "--json", "--timeout", "60s"))

    return SimpleNamespace(holdfast=holdfast, listing=listing, facts=facts, has=lambda thing: has(release, name, thing))


def assert_has(found, **wanted):
    assert {member: found[member] for member in wanted} == wanted


def check_fence(old):
    fence = int(old.holdfast("run", "-w", "60", "fence", "printenv", "HOLDFAST_FENCE"))
    assert fence > old.facts["fence"] > AHEAD_US


def check_minimum_hold(old):
    old.holdfast("run", "-n", "rested", "true", code=BUSY)


def check_token(old, name, rival, **claim):
    token, fence = old.facts[name]
    (holder,) = old.listing("show", name)["claims"]
    assert_has(holder, host="writer", note="step 1", detached=True, **claim)
    old.holdfast("run", "-n", *rival, name, "true", code=BUSY)
    assert old.holdfast("renew", "--fence", token).split() == [fence]
    old.holdfast("run", "-n", *rival, name, "true", code=BUSY)
    old.holdfast("unlock", token)
    old.holdfast("renew", token, code=LOST)
    old.holdfast("run", "-n", *rival, name, "true")


def check_tokens(old):
    check_token(old, "deploy", [])


def check_shared_tokens(old):
    old.holdfast("run", "-n", "--shared", "book", "true")
    check_token(old, "book", ["--exclusive"])
    old.holdfast("run", "-n", "--permits", "3", "pool", "true")
    check_token(old, "pool", ["--permits", "3", "--weight", "2"], weight=2)


def check_marks(old):
    key, once = "order/1001 é", ["once", "-w", "60", "--keep", "24h"]
    (mark,) = old.listing("show", key)["marks"]
    assert_has(mark, state="done", tries=1, result_bytes=6, host="writer", program="holdfast", note="printf")
    assert mark["fence"] > 0 and abs(mark["left_ms"] - DAY_MS) < MINUTES_MS
    assert old.holdfast(*once, "--request-text", "19.90", "--result", key, "false") == "paid\0\n"
    old.holdfast(*once, "--request-text", "20.00", key, "true", code=MISMATCH)

    (mark,) = old.listing("show", "failing")["marks"]
    assert_has(mark, state="tried", tries=2)
    old.holdfast(*once, "--tries", "3", "failing", "sh", "-c", "exit 4", code=4)
    old.holdfast(*once, "--tries", "3", "failing", "true", code=GIVEN_UP)


def check_jobs(old):
    listed = old.listing("jobs", "nightly")
    (job,) = listed["jobs"]
    assert_has(job, every="day", state="done", last_run_period="2026-06-01", last_success_period="2026-06-01")
    assert_has(job, last_success_host="writer", overdue=False, due_ms=MOMENT * 1000 + DAY_MS * 3 // 2)
    if old.has("history"):
        assert job["took_ms"] is not None
        runs = sorted((run["period"], run["state"], run["exit_code"]) for run in listed["runs"])
        assert runs == [("2026-05-31", "done", 0), ("2026-06-01", "done", 0), ("2026-06-01", "failed", 3)]
    old.holdfast("once", "-w", "60", "--every", "day", "nightly", "false")
    old.holdfast("wait", "-n", "nightly")


def check_made_up_periods(old):
    old.holdfast("once", "-w", "60", "--every", "day", "--period", "2026-05-31", "nightly", "false")


def check_history(old):
    (job,) = old.listing("jobs", "weekly")["jobs"]
    assert_has(job, every="week", state="expected", overdue=False)


def check_sequences(old):
    old.holdfast("run", "--supersede", "--sequence", "6", "newest", "true", code=SUPERSEDED)
    old.holdfast("run", "--supersede", "--sequence", "8", "newest", "true")


def check_cron(old):
    listed, period = old.listing("jobs", "invoices"), "2026-06-01T01:30:00Z"
    (job,), (run,) = listed["jobs"], listed["runs"]
    assert_has(job, every="30 3 * * 1-5", state="done", last_success_period=period, overdue=False)
    assert_has(run, period=period, state="done", exit_code=0)
    old.holdfast("once", "-w", "60", "--every", "30 3 * * 1-5", "--zone", "Europe/Berlin", "invoices", "false")
    if KIND not in ("sqlite", "etcd"):  # a store's clock is far from the command's, which may thus take no new period
        return
    old.holdfast("once", "-w", "60", "--every", "30 3 * * 1-5", "--zone", "default:UTC", "invoices", "true", code=USAGE)
    old.holdfast("once", "-w", "60", "--every", "0 14 * * 1-5", "--zone", "Europe/Berlin", "invoices", "false")  # moved


CHECKS = {
    "fence": check_fence,
    "minimum hold": check_minimum_hold,
    "tokens": check_tokens,
    "shared tokens": check_shared_tokens,
    "marks": check_marks,
    "jobs": check_jobs,
    "made-up periods": check_made_up_periods,
    "history": check_history,
    "sequences": check_sequences,
    "cron": check_cron,
}


@pytest.mark.parametrize(("release", "name"), RECORDINGS)
def test_the_store_opens_whole(release, name):
    old = load(release, name)
    for thing, check in CHECKS.items():
        if old.has(thing):
            check(old)
    assert old.holdfast("once", "-w", "60", "--keep", "1h", "new", "echo", "today") == "today\n"


if KIND == "sqlite":

    @pytest.mark.parametrize("release", releases(since="0.2.0"))
    def test_a_guarded_file_refuses_the_earlier_stamp(release, tmp_path):
        facts, files = read(release, "file")
        for name, content in files:
            (tmp_path / name).mkdir() if content is None else (tmp_path / name).write_bytes(content)
        holdfast, (earlier, later), ledger = command("memory:"), facts["stamps"], tmp_path / "ledger"
        holdfast("guard", "replace", "--stamp", earlier, ledger, "--", "echo", "late", code=LOST)
        assert holdfast("guard", "cat", "--stamp", later, ledger) == "second\n"
        holdfast("guard", "replace", "--stamp", later, ledger, "--", "echo", "third")
        assert ledger.read_text() == "third\n"
