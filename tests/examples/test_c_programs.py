# SPDX-License-Identifier: MIT
"""The promises of the C guide's programs. $HF_LIBRARY is the shared library."""
import os
import textwrap

import pytest
from pages import ROOT, block_with, blocks_with_sequel, line_with, replaced

QUOTED = ["upload.c", "prefork.c", "check.c", "metrics.c"]  # the page has some lines of each, in this order


def build(fleet, name, work=None):
    """Compiles a program with the page's command. "report" takes the place of the expression `work`."""
    if name in QUOTED:
        source = (ROOT / "examples" / name).read_text()
        command = replaced(line_with("c.md", "first.c -o"), "first", name.removesuffix(".c"))
    else:
        source = block_with("c.md", f"// {name}" if name.endswith(".cpp") else f"/* {name}")
        command = line_with("c.md", f"{name} -o")
    if work:
        report = '#include <stdlib.h>\nstatic int report(void) { return system("report"); }\n'
        source = report + replaced(source, work, "report()")
    fleet.file(name).write_text(source)
    fleet.add_compilers(os.environ["HF_LIBRARY"])
    fleet.sh(command)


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


@pytest.mark.parametrize("name", ["book.c", "order.c"])
def test_the_example_is_the_program_of_the_page(name):
    assert (ROOT / "examples" / name).read_text().endswith(block_with("c.md", f"/* {name}").partition("\n")[2])


def test_the_excerpts_are_from_the_examples():
    blocks = blocks_with_sequel("guide/c.md")
    excerpts = [block.text for block in blocks if block.language == "c" and "main(" not in block.text]
    assert len(excerpts) == len(QUOTED)
    for name, excerpt in zip(QUOTED, excerpts):
        source = (ROOT / "examples" / name).read_text()
        assert excerpt in source or textwrap.indent(excerpt, "    ") in source, name


def test_the_unit_test_passes(fleet):
    build(fleet, "check.c")
    assert fleet.sh("./check && echo passed") == "passed\n"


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


def test_an_upload_stops_at_its_loss(fleet):
    build(fleet, "upload.c")
    fleet.on_url = False  # the local file tells a holder of a break soon, and Redis only at the next renewal
    os.unlink(fleet.path("bin/sleep"))
    fleet.call("a", "./upload")
    fleet.sh("until holdfast ls --names | grep -q upload; do sleep 0.1; done; holdfast break --yes upload")
    output = "upload: stopped early\nupload: another machine may have uploaded at the same time\n"
    assert fleet.finish("a") == (1, output)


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
