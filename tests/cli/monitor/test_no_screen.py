# SPDX-License-Identifier: MIT
"""`holdfast top` on a terminal, in a build without ncurses."""
from emulator import Top


def test_names_the_package(sandbox):
    top = Top(sandbox)
    assert top.ends() == 64 and b"libncurses-dev" in top.process.err
