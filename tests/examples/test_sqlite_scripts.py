# SPDX-License-Identifier: MIT
"""The promises of the guide's scripts for the command sqlite3."""
import shlex
import shutil

import pytest
from pages import block_with, line_with

DEPOSIT = block_with("shell.md", "cat >deposit.sh")
FEE = block_with("shell.md", "cat >fee.sh")


def stamp_of(fleet, name):
    return fleet.sh(f"holdfast run {name} -- printenv HOLDFAST_STAMP").strip()


def test_deposits_add_up_and_a_late_one_is_refused(fleet):
    stale = stamp_of(fleet, "account/7")
    fleet.sh(DEPOSIT)
    for host in "abc":
        fleet.call(host, line_with("shell.md", "sh deposit.sh"))
    assert [fleet.finish(host)[0] for host in "abc"] == [0] * 3
    code, output = fleet.complete("late", f"HOLDFAST_STAMP={stale} sh deposit.sh")
    assert code != 0 and "LK001" in output
    assert fleet.complete("unlocked", "sh deposit.sh")[0] != 0
    assert fleet.rows("bank.db", "SELECT balance FROM account") == [(140,)]


def test_the_fee_is_charged_once_a_day(fleet):
    stale = stamp_of(fleet, "fee")
    fleet.sh(FEE)  # it dies after its commit, and runs again
    code, output = fleet.complete("late", f"HOLDFAST_STAMP={stale} HOLDFAST_PERIOD=another sh fee.sh")
    assert code != 0 and "LK001" in output
    assert fleet.complete("unlocked", "sh fee.sh")[0] != 0
    assert fleet.rows("fees.db", "SELECT balance FROM accounts") == [(99,)]
    fleet.sh('holdfast once --every day --period "$(date -d tomorrow +%F)" fee -- sh fee.sh')
    assert fleet.rows("fees.db", "SELECT balance FROM accounts") == [(98,)]


@pytest.mark.parametrize("recipe", [DEPOSIT, FEE], ids=["deposit", "fee"])
def test_each_statement_has_its_own_line_of_input(fleet, recipe):
    """Newer versions need that, but the tests above pass without it on Debian's sqlite3."""
    fleet.file("bin/sqlite3").unlink()
    record = 'case $1 in -bail) tee input ;; *) cat ;; esac'
    fleet.program("sqlite3", f'#!/bin/sh\n{record} | {shlex.quote(shutil.which("sqlite3"))} "$@"\n')
    fleet.sh(recipe)
    text = fleet.file("input").read_text()
    assert "holdfast_guard" in text and all(line.count(";") == 1 for line in text.splitlines())
