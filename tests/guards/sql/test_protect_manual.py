# SPDX-License-Identifier: MIT
"""The manual's commands for protected tables work as they are written."""

import os
import re
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from database import Session, apply_schema
from protection import DEPOSIT, IS_MYSQL, guarded
from support import HOLDFAST, RESOURCE, ROOT, output, refused

PAGE = (ROOT / "docs/guide/protect.md").read_text()


def blocks(text, language):
    return "".join(re.findall(rf"```{language}\n(.*?)```", text, re.S))


def shell(script):
    at = urlsplit(RESOURCE)
    env = {**os.environ, "PATH": f"{Path(HOLDFAST).parent}:{os.environ['PATH']}", "PSQLRC": os.devnull,
           "PGHOST": at.hostname, "PGPORT": str(at.port), "PGUSER": "app"}
    mysql = f'mysql() {{ mariadb --no-defaults --skip-ssl -h{at.hostname} -P{at.port} -uapp "$@"; }}'
    return output("sh", "-c", f"exec 2>&1\n{mysql}\n{script}", env=env)


@pytest.fixture
def shop():
    Session(RESOURCE)("CREATE DATABASE shop")
    session = Session(RESOURCE.rpartition("/")[0] + "/shop")
    apply_schema(session.url)
    session("CREATE TABLE orders (id INT)")
    session("CREATE TABLE account AS SELECT 1 AS id, 0 AS balance")
    return session


def test_the_page(shop):
    if IS_MYSQL:
        shell(blocks(PAGE, "sh"))
    else:
        apply_schema(shop.url, blocks(PAGE, "sql"))
    for write in DEPOSIT, "INSERT INTO orders VALUES (1)":
        with refused("LK012"):
            shop(write)
        with guarded(shop, "account:1"):
            shop(write)
    listing = re.search("``(SHOW.*)``" if IS_MYSQL else r"`(SELECT \* .*?)`", PAGE)[1]
    assert len(shop(listing)) == (6 if IS_MYSQL else 2)


if not IS_MYSQL:

    def test_the_tutorial():
        step = (ROOT / "docs/guide/tutorial.md").read_text().split("Protect the balance")[1]
        stale = shell("holdfast run account:7 -- printenv HOLDFAST_STAMP").strip()
        pattern = re.escape(blocks(step, "output")).replace(re.escape("..."), ".*")
        assert re.fullmatch(pattern, shell(blocks(step, "sh")).lstrip(), re.S)
        deposits = blocks(step.partition("Then deposit twice")[2], "sh")
        assert "LK001" in shell(deposits.replace("holdfast run account:7 --", f"! HOLDFAST_STAMP={stale}"))
        assert shell("psql -At tutorial -c 'SELECT balance FROM account'").strip() == "105"
