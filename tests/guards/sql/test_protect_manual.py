# SPDX-License-Identifier: MIT
"""The manual's commands for protected tables work as they are written."""

import os
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from pathlib import Path
from threading import Barrier
from urllib.parse import urlsplit

import pytest
from database import Session, apply_schema
from protection import DEPOSIT, IS_MYSQL, doctor, guarded
from pymysql.constants.CLIENT import MULTI_STATEMENTS
from support import HOLDFAST, RESOURCE, ROOT, output, refused
from test_install import new_database
from test_protected_copies import check_protection

PAGE = (ROOT / "docs/guide/protect.md").read_text()


def blocks(text, language):
    return "".join(re.findall(rf"```{language}\n(.*?)```", text, re.S))


def shell(script):
    at = urlsplit(RESOURCE)
    env = {**os.environ, "PATH": f"{Path(HOLDFAST).parent}:{os.environ['PATH']}", "PSQLRC": os.devnull,
           "PGHOST": at.hostname, "PGPORT": str(at.port), "PGUSER": "app"}
    mysql = f'mysql() {{ mariadb --no-defaults --skip-ssl -h{at.hostname} -P{at.port} -uapp "$@"; }}'
    return output("sh", "-c", f"exec 2>&1\n{mysql}\n{script}", env=env)


def section(heading):
    return PAGE.split(f"# {heading}\n")[1].split("\n##")[0]


def follow(shop, heading):
    if IS_MYSQL:
        shell(blocks(section(heading), "sh"))
    else:
        apply_schema(shop.url, blocks(section(heading), "sql"))


@pytest.fixture
def shop():
    Session(RESOURCE)("CREATE DATABASE shop")
    session = Session(RESOURCE.rpartition("/")[0] + "/shop")
    apply_schema(session.url)
    session("CREATE TABLE ledger AS SELECT 1 AS card_id, 10 AS cents")
    session("CREATE TABLE account AS SELECT 1 AS id, 0 AS balance, 0 AS visits")
    yield session
    Session(RESOURCE)("DROP DATABASE shop" + " (FORCE)" * (not IS_MYSQL))


def test_only_a_change_of_the_balance_needs_the_lock(shop):
    follow(shop, "Protect a table")
    for wrong in nullcontext(), guarded(shop, "account:2"):
        with refused("needs the lock 'account:1'"), wrong:
            shop(DEPOSIT)
    with guarded(shop, "account:1"):
        shop(DEPOSIT)
    shop("INSERT INTO account VALUES (2, 5, 0)")
    shop("UPDATE account SET balance = balance, visits = 1")
    shop("DELETE FROM account WHERE id = 2")
    assert shop("SELECT * FROM account") == [(1, 10, 1)]
    shop("TRUNCATE account")


def test_a_card_is_not_overdrawn(shop):
    def checkout(lock):
        session = Session(shop.url)
        with refused("the lock 'card:1'") if lock != "card:1" else nullcontext(), guarded(session, lock):
            assert session("SELECT sum(cents) FROM ledger") == [(10,)]
            all_have_read.wait()
            session("INSERT INTO ledger VALUES (1, -10)")

    follow(shop, "A ledger")
    all_have_read = Barrier(6, timeout=60)
    list(ThreadPoolExecutor(6).map(checkout, ["card:1", *(f"order:{number}" for number in range(5))]))
    assert shop("SELECT sum(cents) FROM ledger") == [(0,)]


def test_a_bypass_admits_only_its_own_writes(shop, tmp_path):
    text = section("Fixtures, tests and repairs")
    follow(shop, "Protect a table")
    (tmp_path / "rows.sql").write_text(DEPOSIT)
    load = re.search("`(mysql --.*?)`" if IS_MYSQL else "`(psql .*?)`", text)[1]
    shell(f"cd {tmp_path}; {load} shop <rows.sql")
    assert shop.balance() == 10
    if IS_MYSQL:
        shop(re.search("`(CALL .*?)`", text)[1])
        shop("UPDATE account SET balance = 0")
        shop("CALL holdfast_bypass(0)")
    else:
        shop(blocks(text, "sql"))
    with refused("LK012"):
        shop(DEPOSIT)
    assert shop.balance() == 0


def test_a_file_can_be_sent_whole(tmp_path):
    recipe = re.findall("```sh\n(.*?)```", section("Flyway, Prisma and other files of SQL"), re.S)[IS_MYSQL]
    shell(f"file={tmp_path}/new.sql\n" + recipe.replace(" mysql ", " --no-delimiter mysql "))
    session = Session(new_database(tmp_path).url, client_flag=MULTI_STATEMENTS)
    session("CREATE TABLE account AS SELECT 1 AS id, 0 AS balance")
    with session.connection.cursor() as cursor:
        cursor.execute((tmp_path / "new.sql").read_text())
    check_protection(session)
    assert "danger" not in doctor(session.url)


if not IS_MYSQL:

    def test_the_script_of_the_guide(tmp_path):
        step = (ROOT / "docs/guide/transaction-lock.md").read_text().split("## In a script")[1]
        printed = shell(f"cd {tmp_path}\n" + blocks(step, "sh"))
        assert "ERROR" not in printed
        assert printed.splitlines()[-1] == blocks(step, "output").strip()
