# SPDX-License-Identifier: MIT
"""`holdfast schema --guards --replace mysql`. tests/compat/stored tries it on the schema of each release."""

import re
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
from database import Session, apply_schema
from protection import doctor
from pymysql.constants import CLIENT
from support import HOLDFAST, eventually, output, refused, run, schema, stamp
from test_install import charge, check_history, new_database

CURRENT = "fine schema: the schema is current"
STEPS = r"(?s)(.+?) //\n"
PROCEDURES = re.findall(r"CREATE PROCEDURE IF NOT EXISTS (\w+)", schema("mysql"))


def script(*options: str) -> str:
    return output(HOLDFAST, "schema", "--guards", "--replace", *options, "mysql")


def only_for(*names: str) -> list[str]:
    return ["--except", " ".join(set(PROCEDURES) - set(names))]


def spoil(session: Session, *names: str) -> None:
    for name in names:
        session(f"DROP PROCEDURE {name}")
        session(f"CREATE PROCEDURE {name}() BEGIN END")


def is_mariadb(session: Session) -> bool:
    return "MariaDB" in session("SELECT VERSION()")[0][0]


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[Session]:
    session = new_database(tmp_path)
    with closing(session.connection):
        apply_schema(session.url)
        session.guard(stamp(2))
        charge(session)
        yield session


def test_the_script_states_its_cost_only_in_its_head() -> None:
    result = run(HOLDFAST, "schema", "--guards", "--replace", "mariadb")
    assert re.match(r"(-- .*\n)*-- .*rights.* are lost", result.stdout) and result.stderr == ""


def test_a_request_that_would_replace_nothing_is_refused() -> None:
    for words in ["postgresql"], ["sqlite"], ["redis"], ["--uninstall", "mysql"], [*only_for(), "mysql"]:
        result = run(HOLDFAST, "schema", "--guards", "--replace", *words)
        assert (result.returncode, result.stdout) == (64, ""), words


def test_the_plain_script_names_this_one_and_spares_a_later_revision(shop: Session) -> None:
    shop("ALTER PROCEDURE holdfast_guard COMMENT 'revision 99'")
    apply_schema(shop.url)
    spoil(shop, "holdfast_prune")
    with refused("LK017.*--replace"):
        apply_schema(shop.url)


def test_the_installers_know_each_procedure_that_has_a_revision() -> None:
    revised = re.findall(r"EXISTS holdfast_(\w+)\((?:(?!BEGIN)[\s\S])*COMMENT '(revision \d+)'", schema("mysql"))
    lists = re.findall(r"< '(revision \d+)' AND .* IN \(([^)]*)\)", schema("mysql"))
    assert sorted(revised) == sorted((name, each) for each, names in lists for name in re.findall(r"\w+", names))


def test_it_combines_with_the_other_options(shop: Session) -> None:
    spoil(shop, "holdfast_take_over", "holdfast_prune")
    tool = Session(shop.url, client_flag=CLIENT.MULTI_STATEMENTS)
    tool.connection.cursor().execute(script("--no-delimiter", "--take-over", "45s", "--except", "holdfast_guard"))
    assert tool("SELECT @@lock_wait_timeout = @@global.lock_wait_timeout") == [(1,)]
    assert re.search(f"(?s){CURRENT}.*for 45 s", doctor(shop.url))


def test_it_can_run_again_after_each_statement(shop: Session) -> None:
    text = script(*only_for("holdfast_guard"))
    steps = re.findall(STEPS, text.replace("DELIMITER //\n", ""))
    for count in range(1, len(steps)):
        spoil(shop, "holdfast_guard")
        with closing((dying := Session(shop.url)).connection):
            for step in steps[:count]:
                dying(step)
        for step in steps:
            shop(step)
        check_history(shop)


def test_only_the_definer_replaces_and_other_rights_stay(shop: Session) -> None:
    user = f"teller_{uuid.uuid4().hex[:8]}"
    shop(f"CREATE USER {user}")
    shop(f"GRANT EXECUTE ON PROCEDURE holdfast_bypass TO {user}")
    shop(f"GRANT EXECUTE ON PROCEDURE holdfast_prune TO {user}")
    apply_schema(shop.url, script())
    teller = Session(shop.url.replace("app@", f"{user}@"))
    check_history(shop)
    teller("CALL holdfast_bypass(0)")
    if is_mariadb(shop):
        teller("CALL holdfast_prune()")
    else:
        with refused("execute command denied"):
            teller("CALL holdfast_prune()")
    shop("DROP PROCEDURE holdfast_prune")
    shop(f"CREATE DEFINER = {user} PROCEDURE holdfast_prune() BEGIN END")
    with refused(f"install the schema as {user}@%, the DEFINER of holdfast_prune"):
        apply_schema(shop.url, script())
    assert "outdated: holdfast_prune;" in doctor(shop.url)


def test_other_names_pass_while_it_waits_for_a_transaction(shop: Session) -> None:
    spoil(shop, "holdfast_prune")
    holder = Session(shop.url)
    holder.begin()
    holder("CALL holdfast_lock('held', 0)")
    with closing(holder.connection):
        replacing = ThreadPoolExecutor(1).submit(apply_schema, shop.url, script())
        waiters = "SELECT 1 FROM information_schema.processlist WHERE state REGEXP 'metadata lock|User sleep'"
        eventually(lambda: replacing.done() or shop(waiters))
        shop("SET lock_wait_timeout = 20")
        shop.transact("CALL holdfast_lock('free', 0)")
    replacing.result(100)
    assert CURRENT in doctor(shop.url)


def test_the_doctor_tells_a_later_repair_from_damage(shop: Session) -> None:
    [body] = [step for step in re.findall(STEPS, schema("mysql")) if "EXISTS holdfast_prune(" in step]
    changed = body.replace("NULL", "64")
    later = re.sub(r"revision \d+", "revision 99", changed)
    for text, finding in (changed, "danger schema: the schema was altered in"), (later, "note schema: a later release"):
        shop("DROP PROCEDURE holdfast_prune")
        shop(text)
        assert re.search(f"{finding} .*holdfast_prune;", doctor(shop.url))
    assert not re.search(f"danger|{CURRENT}", doctor(shop.url))
