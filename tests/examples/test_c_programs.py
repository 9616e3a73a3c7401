# SPDX-License-Identifier: MIT
"""The promises of the C guide's programs. $HF_LIBRARY is the shared library."""
import os

import pytest
from pages import ROOT, block_with, line_with, replaced


def build(fleet, name, work=None):
    """Compiles a program with the page's command. "report" takes the place of the expression `work`."""
    source = block_with("c.md", f"// {name}" if name.endswith(".cpp") else f"/* {name}")
    if work:
        report = '#include <stdlib.h>\nstatic int report(void) { return system("report"); }\n'
        source = report + replaced(source, work, "report()")
    fleet.file(name).write_text(source)
    fleet.add_compilers(os.environ["HF_LIBRARY"])
    fleet.sh(line_with("c.md", f"{name} -o"))


def test_each_order_is_charged_once(fleet):
    build(fleet, "order.c")
    fleet.begin("holder", "holdfast run account:7 -- report")
    for host, order in zip("abcd", "1122"):
        fleet.call(host, f"./order {order}")
    fleet.await_waiters("account:7", 4)
    assert fleet.rows("shop.db", "SELECT * FROM charge") == []  # the table exists before any work has run
    fleet.finish("holder")
    answers = sorted(fleet.finish(host) for host in "abcd")
    assert answers == [(0, f"{verb}: receipt {number}\n") for verb in ("already paid", "paid") for number in (1, 2)]
    assert sorted(fleet.rows("shop.db", "SELECT * FROM charge")) == [("1", 2500), ("2", 2500)]


def test_the_example_is_the_program_of_the_page():
    assert (ROOT / "examples/order.c").read_text().endswith(block_with("c.md", "/* order.c").partition("\n")[2])


def test_the_invoices_are_sent_again_only_after_a_crash(fleet):
    build(fleet, "invoices.c", work='puts("sending the invoices")')
    fleet.begin("a", "./invoices")
    fleet.crash("a")
    fleet.sh("holdfast break --yes invoices")  # saves the wait for the lease
    fleet.begin("b", "./invoices")
    fleet.call("c", "./invoices")
    fleet.await_waiters("invoices", 1)
    assert [fleet.finish(host) for host in "bc"] == [(0, "output of b\n"), (0, "already sent: 12 invoices\n")]
    assert fleet.ran() == ["start a", "start b", "end b"]


@pytest.mark.parametrize("is_lost", [False, True])
def test_an_upload_fails_even_if_only_its_release_sees_the_loss(fleet, is_lost):
    build(fleet, "upload.c", work="sleep(1)")
    fleet.begin("a", "./upload")
    if is_lost:
        fleet.sh("holdfast break --yes upload")
    code, output = fleet.finish("a")
    assert (code, "another machine" in output) == (int(is_lost), is_lost)
    assert is_lost or len(fleet.started()) == 100


def test_the_cxx_program_takes_turns_and_pays_once(fleet):
    build(fleet, "order.cpp", work=r'std::cout << "one at a time\n"')
    fleet.begin("a", "./order")
    fleet.call("b", "./order")
    fleet.await_waiters("order:1001", 1)
    fleet.file("finish-b").write_text("0\n")  # the first program needs the lock a second time
    lines = [line for host in "ab" for line in fleet.finish(host)[1].splitlines()]
    assert fleet.ran() == ["start a", "end a", "start b", "end b"]
    assert (lines.count("paid: receipt 7"), lines.count("already paid: receipt 7")) == (1, 3)
