# SPDX-License-Identifier: MIT
"""Views and sweeps of the store $HF_STORE (default: SQLite), with more marks than fit in a page."""
import contextlib
import fcntl
import json
import os
import re
import termios
import time
from collections.abc import Iterator

import pytest

from conftest import AWAIT_GO, ONCE, TODAY, Sandbox
from harness import Relay
from many_marks import TEMPLATE, name_of, store_at

STORE = os.environ.get("HF_STORE", "")
KIND = STORE.split(":")[0] or "sqlite"
MARKS = 5200
SLOW = ("--timeout", "60")
PAGE_TIMEOUT = 15
VIEWS = [("ls", name_of(7)), ("ls", "idle"), ("show", name_of(7)), ("ls", "--no-marks"), ("ls", "--names"),
         ("top", "--once")]
if KIND != "etcd":  # a check reads the quota from the server's metrics, once its database has grown
    VIEWS.append(("metrics", "--no-jobs") if KIND == "zookeeper" else ("metrics",))


class Meter(Relay):
    """A relay to the store that counts the bytes from the server."""

    def __init__(self) -> None:
        self.sizes: list[int] = []
        super().__init__(STORE, on_reply=lambda data: self.sizes.append(len(data)))


class Filled(Sandbox):
    def output(self, *args: str) -> str:
        process = self.start(args[0], *SLOW, *args[1:])
        assert self.wait(process, timeout=120) == 0 and process.err == b"", process.err
        return process.out.decode()

    def costs(self) -> list[int]:
        def cost(view: tuple[str, ...]) -> int:
            self.meter.sizes.clear()
            self.output(*view, "--store", self.meter.url)
            return sum(self.meter.sizes)
        return [cost(view) for view in VIEWS]

    def finding(self, topic: str) -> dict:
        findings = json.loads(self.run("doctor", *SLOW, "--json").out)["findings"]
        return next(finding for finding in findings if finding["topic"] == topic)


@pytest.fixture(scope="module")
def filled() -> Iterator[Filled]:
    with contextlib.closing(Filled(STORE)) as sandbox:
        assert sandbox.code(*ONCE, "-w", "15", TEMPLATE, "true") == 0
        assert sandbox.code("once", "-w", "15", *TODAY, "report", "true") == 0
        if STORE:
            sandbox.meter = Meter()
            sandbox.costs_before = sandbox.costs()
        store_at(sandbox.store).copy_template(range(MARKS))
        yield sandbox


def test_a_long_list_is_complete_and_in_order(filled: Filled) -> None:
    holder = filled.hold("held", "--watchdog", "10m", script=AWAIT_GO)
    names = sorted(map(name_of, range(MARKS)))
    listed = json.loads(filled.output("ls", "--json"))
    assert [lock["name"] for lock in listed["locks"]] == ["held"]
    assert [mark["name"] for mark in listed["marks"]][:-2] == names
    assert [line.split()[0] for line in filled.output("ls", "pay*").splitlines()] == ["NAME", *names]
    assert filled.output("ls", "--marks", "--names", "payments/1*7").split() == [
        name for name in names if name.startswith("payments/1") and name.endswith("7")]
    assert list(json.loads(filled.output("ls", "--json", "--no-marks"))) == ["locks"]
    filled.touch("go")
    assert filled.wait(holder) == 0


def test_names_and_jobs_are_found_among_the_marks(filled: Filled) -> None:
    assert filled.output("ls", "--marks", "--names", name_of(7)) == name_of(7) + "\n"
    assert filled.output("ls", "--marks", "--names", "payments/") == ""
    period, = filled.output("ls", "--marks", "--names", "report").split()
    assert period.startswith("report#holdfast-period-")
    metrics = filled.output("metrics", "--marks", "--label", "s")
    assert f'holdfast_store_done_marks{{store="s",prefix="payments"}} {MARKS}\n' in metrics
    assert 'holdfast_job_due_timestamp_seconds{store="s",name="report"}' in metrics


def test_a_slow_reader_sees_progress_and_causes_no_timeout(filled: Filled) -> None:
    """The pipe stays full for longer than the timeout, in the first part of the list."""
    screen, terminal = os.openpty()
    with open(screen, "rb", 0) as shown, open(terminal):
        ls = filled.start("ls", "--json", "--timeout", str(PAGE_TIMEOUT), "pay*", stderr=terminal, bufsize=0,
                          env={**filled.env, "TERM": "xterm"}, preexec_fn=lambda: fcntl.ioctl(2, termios.TIOCSCTTY, 0))
        first = ls.stdout.read(1)
        time.sleep(PAGE_TIMEOUT + 0.5)
        assert filled.wait(ls, timeout=120) == 0
        assert len(json.loads(first + ls.out)["marks"]) == MARKS
        os.write(terminal, b"\n")
        line = shown.readline()
    assert b"holdfast: listing marks, " in line and line.endswith(b"\r\033[K\r\n")


if STORE:
    def test_views_of_locks_and_of_one_name_do_not_grow(filled: Filled) -> None:
        """The name of a mark alone has 40 bytes. On Redis, the check of `metrics` reads a sample of 1,000 keys."""
        for view, before, after in zip(VIEWS, filled.costs_before, filled.costs()):
            sample = 70_000 if KIND.startswith("redis") and view == ("metrics",) else 0
            assert after - before < 3 * MARKS + sample, view


if KIND == "mysql":
    @pytest.mark.parametrize("view, most", [(("ls", name_of(7)), MARKS // 10), (("metrics",), MARKS)])
    def test_the_server_reads_few_rows(filled: Filled, view: tuple[str, ...], most: int) -> None:
        """One command in twenty may sweep, which reads more. The check of `metrics` counts up to 1,000 marks."""
        def rows_read() -> int:
            return sum(map(int, store_at(STORE).query("SHOW GLOBAL STATUS LIKE 'Handler_read%'").split()[1::2]))

        def cost() -> int:
            before = rows_read()
            filled.output(*view)
            return rows_read() - before
        assert any(cost() < most for _ in range(5))


if KIND in ("mysql", "postgresql"):
    def test_short_commands_finish_a_sweep_that_was_left(filled: Filled) -> None:
        """A command deletes nothing only if it ends before its sweeper's thread has run."""
        database = store_at(STORE)
        assert filled.finding("marks")["text"].startswith(("about ", "more than "))
        database.query(f"UPDATE holdfast_mark SET expires_us = 1 WHERE name <> '{TEMPLATE}';"
                       "UPDATE holdfast_meta SET swept_us = 1")
        left, in_vain = database.query("SELECT COUNT(*) FROM holdfast_mark"), 0
        while left != "1":
            filled.output("show", "idle")
            before, left = left, database.query("SELECT COUNT(*) FROM holdfast_mark")
            in_vain += left == before
            assert in_vain < 5


if KIND == "zookeeper":
    def test_doctor_warns_before_the_heap_is_full(filled: Filled) -> None:
        """The server has 96 MiB."""
        assert filled.finding("marks")["severity"] == "fine"
        large = STORE + "/large"
        with contextlib.closing(Filled(large)) as other:
            assert other.code(*ONCE, "-w", "15", "--result", TEMPLATE, "head", "-c", "60000", "/dev/zero") == 0
            store_at(large).copy_template(range(200))
            finding = other.finding("marks")
        assert finding["severity"] == "note"
        assert re.match(r"201 take about 3[45] MiB; the server's heap is 9\d MiB", finding["text"])
