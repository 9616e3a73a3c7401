# SPDX-License-Identifier: MIT
"""The C guide's programs and compile lines for PostgreSQL and MySQL. $HF_LIBRARY is the shared library."""
from __future__ import annotations

import os
from collections.abc import Iterator
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

import pytest
from harness import server, until
from pages import ROOT, block_with, blocks_of, line_with

if TYPE_CHECKING:
    from conftest import Fleet

ROOM = "room:7:2027-03-01"
(COMMANDS,) = (block for block in blocks_of("guide/c.md") if "book.c -o" in block.text)


@pytest.fixture
def store(request: pytest.FixtureRequest) -> Iterator[str]:
    with server(request.param) as url:
        yield url


def check_that_a_guest_waits(fleet: Fleet, book: str, client: str, lock: str) -> None:
    """While another session has the room's lock, a guest cannot book the free room."""
    fleet.sh(f"echo 'DELETE FROM booking' | {client}; : >held")
    fleet.call("holder", f"""{{ echo "BEGIN; {lock}; SELECT 'held';"; await finish-holder; }} | {client} >held""")
    until(lambda: "held" in fleet.file("held").read_text(), "the holder has the lock")
    code, output = fleet.complete("guest", f"{book} Cem")
    assert code == 1 and ROOM in output, output
    assert fleet.finish("holder") == (0, "")
    assert fleet.sh(f"echo 'SELECT count(*) FROM booking' | {client}") == "0\n"


@pytest.mark.parametrize("store", ["postgresql"], indirect=True)
def test_one_guest_books_on_postgresql(fleet: Fleet) -> None:
    fleet.file("book.c").write_text(block_with("c.md", "/* book.c"))
    fleet.add_compilers(os.environ["HF_LIBRARY"])
    assert fleet.sh(f"DATABASE='{fleet.url}'\n{COMMANDS.text}") == COMMANDS.output
    client = f"psql -XAtq '{fleet.url}'"
    check_that_a_guest_waits(fleet, f"./book '{fleet.url}'", client, f"SELECT holdfast_lock('{ROOM}', 0)")


@pytest.mark.parametrize("store", ["mysql"], indirect=True)
def test_one_guest_books_on_mysql(fleet: Fleet) -> None:
    at = urlsplit(fleet.url)
    options = f"[client]\nhost={at.hostname}\nport={at.port}\nuser={at.username}\ndatabase={at.path[1:]}\n"
    fleet.file("shop.cnf").write_text(options)
    fleet.file("book_mysql.c").write_text((ROOT / "examples/book_mysql.c").read_text())
    fleet.add_compilers(os.environ["HF_LIBRARY"])
    client, book = "mariadb --defaults-file=shop.cnf --skip-ssl -Nn", "./book_mysql ./shop.cnf"
    fleet.sh(f"holdfast schema --guards mysql | {client}")
    fleet.sh(f"{client} -e 'CREATE TABLE booking (room INT, day DATE, guest TEXT)'")
    fleet.sh(line_with("c.md", "book_mysql.c -o"))
    assert fleet.sh(f"{book} Ann; {book} Bob") == COMMANDS.output
    check_that_a_guest_waits(fleet, book, client, f"CALL holdfast_lock(JSON_ARRAY('{ROOM}'), 1000)")
