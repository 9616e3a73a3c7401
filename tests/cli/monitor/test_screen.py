# SPDX-License-Identifier: MIT
"""The live view of `holdfast top`."""
import os
import re
import signal

import pytest

from conftest import ONCE, now, until
from emulator import DOWN, END, ESCAPE, PAGE_UP, Top
from monitoring import add_foreign_locks, queue_up


def test_sort_filter_queue_and_break(sandbox):
    sandbox.hold("old")
    holder = sandbox.hold("busy")
    first, second = queue_up(sandbox, "busy", 2)
    top = Top(sandbox)
    top.shows(r"2 names, 2 held, 2 waiting.*\n.*\nold .*<\nbusy ")
    top.press("s").shows(r"^busy .*<\nold ")
    top.press("r").shows(r"^old .*<\nbusy ")
    top.press("/quä").shows("0 names.*filter: quä")
    top.press("\x7f\x7f\x7fus\r").shows(r"1 name,.*filter: us\n.*\nbusy .*\n\n")
    top.press(ESCAPE).shows("2 names")
    top.press(DOWN + "\r").shows(r"Queue of busy.*\n.*\nheld .*<\nwaits \(1\).*\nwaits \(2\)")
    top.press(END + "b").shows(rf"waiter .*:{second.pid} .*\nBreak busy\? \[y/N\]")
    top.press("y").shows("1 claim removed")
    assert sandbox.wait(second) == 77
    top.press(ESCAPE).shows(r"^busy .*<")
    top.press("b\r").shows("Nothing was broken")
    assert sandbox.claims("busy")[0]["pid"] == holder.pid
    assert top.press("byq").ends() == 0
    assert [claim["pid"] for claim in sandbox.claims("busy")] == [first.pid]


def test_break_spares_a_holder_that_enters_during_the_question(redis):
    holder = redis.hold("name")
    top = Top(redis, columns=160)
    top.shows("^name ")
    top.shows("more may wait inside each program")
    top.press("b").shows("Break name")
    holder.terminate()
    successor = redis.hold("name")
    top.shows(f"^name .*:{successor.pid} ")
    top.press("y").shows("already ended")
    assert [claim["pid"] for claim in redis.claims()] == [successor.pid]


def test_break_frees_the_numbers_of_permits(sandbox):
    def numbers(weight):
        return sandbox.run("run", "-n", "--permits", "2", "--weight", weight, "n", "printenv", "HOLDFAST_PERMIT").out

    for _ in range(2):
        sandbox.hold("n", "--permits", "2", "--watchdog", "1h", script="sleep 200")
    top = Top(sandbox)
    top.shows("^n .*2/2")
    top.press("\r" + END + "by").shows("1 claim removed")
    assert numbers("1") == b"1\n"
    top.press("\rb").shows("Break n")
    top.press("y").shows("1 claim removed")
    assert numbers("2") == b"0,1\n"


def test_break_leaves_a_mark(sandbox):
    assert sandbox.code(*ONCE, "report", "true") == 0
    top = Top(sandbox, "--marks")
    top.shows("^report +done")
    top.press("b").shows("only a mark")
    assert top.press("yq").ends() == sandbox.code(*ONCE, "report", "false") == 0


def test_scrolls_resizes_and_follows_the_selection(redis):
    add_foreign_locks(redis.server, 50)
    top = Top(redis, LINES="24", COLUMNS="100")
    top.shows(r"^lock:0019 .*\n\nUp")
    top.press(END + PAGE_UP).shows(r"^lock:0031 .*<")
    redis.server.command("DEL", "lock:0001")
    top.shows(r"49 names(.*\n)+lock:0031 .*<")
    top.resize(8, 30)
    top.shows(r"^NAME .* HELD\n(.*\n)*lock:0031 .*<\n(.*\n)+Up.*quit\Z")
    top.resize(1, 1)
    top.shows("~")
    top.resize(60, 140)
    top.shows(r"NOTE\n(lock:.*\n){49}\n+Up.*quit\Z")
    assert top.press("q").ends() == 0


def test_hostile_names_keep_the_columns(sandbox):
    for name in (b"\x1b[2J\n\xff", "注文" * 170 + "7", "e\u0301\u202e%s", "\u0301\u0378", b"\x01" * 1024):
        sandbox.hold(name, "--note", "\x1b[H")
    for locale, wide in (("C.UTF-8", "注文"), ("C", r"\xe6\xb3")):
        top = Top(sandbox, LC_ALL=locale)
        top.shows(re.escape(r"\x1b[2J\x0a\xff") + rf".*\n{re.escape(wide)}.*~.*7 +mutex(.*\n)+Up")
        x = top.cells(2).index("K")
        assert ["".join(top.cells(y)[x:x + 5]) for y in range(3, 9)] == ["mutex"] * 5 + [" " * 5]
        top.press(END + "b").shows(r"^Break \\x01.*\[y/N\]\Z")
        assert top.press("nq").ends() == 0


def test_is_calm_on_the_store(redis):
    redis.hold("name")
    redis.server.command("CONFIG", "RESETSTAT")
    assert redis.code("top", "--once") == 0
    per_list, began = redis.server.calls("scan"), now()
    top = Top(redis)
    top.shows("^name ")
    for columns in range(80, 100):
        top.press("s\r\r").resize(10, columns)
        top.shows("^name ")
    assert redis.server.calls("scan") / per_list - 1 <= now() - began + 1
    add_foreign_locks(redis.server, 2000)
    top.shows(r"every ([2-9]|\d\d)s\n2001 names")


def test_recovers_from_an_outage(redis):
    add_foreign_locks(redis.server, 1)
    top = Top(redis)
    top.shows("1 name")
    redis.server.stop()
    top.shows(rf"STALE\n(.*\n)+lock:0001(.*\n)+.*{redis.server.port}")
    redis.server.start()
    top.shows(r"every \d+s\n0 names")
    assert top.press("\rb" + DOWN + "q").ends() == 0


def test_responds_while_a_list_hangs(redis):
    add_foreign_locks(redis.server, 1)
    top = Top(redis, "--timeout", "10m")
    top.shows("1 name")
    redis.server.command("CLIENT", "PAUSE", 600000, "WRITE")  # holds back scripts
    until(lambda: b"blocked_clients:1" in redis.server.command("INFO", "clients"), "a list hangs", 60)
    top.press("\r").shows("Queue of lock:0001")
    assert top.press("q").ends() == 0


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT])
def test_a_signal_restores_the_terminal(sandbox, number):
    top = Top(sandbox)
    top.shows("0 names")
    top.process.send_signal(number)
    assert top.ends() == 128 + number


def test_ends_with_its_terminal(sandbox):
    top = Top(sandbox)
    top.shows("0 names")
    os.close(top.master)
    assert sandbox.wait(top.process) in (0, 128 + signal.SIGHUP)


@pytest.mark.parametrize("term", ["dumb", "no-such-terminal"])
def test_an_unfit_terminal(sandbox, term):
    top = Top(sandbox, TERM=term)
    assert top.ends() == 64 and b"--once" in top.process.err
