# SPDX-License-Identifier: MIT
"""A result comes back as it went in, or there is an error."""

import asyncio
import json
import sqlite3
import subprocess
from contextlib import closing
from datetime import date, datetime, time, timezone
from decimal import Decimal
from uuid import UUID

import pytest

import holdfast
from support import BUILD, ROOT

VECTORS = json.loads((ROOT / "tests/clients/vectors/results.json").read_text(encoding="utf-8"))
NAMES = {"Decimal": Decimal, "UUID": UUID, "date": date, "datetime": datetime, "time": time, "timezone": timezone}
FULL = 65536


def evaluate(expression):
    return eval(expression, dict(NAMES))


@pytest.fixture
def db():
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as db:
        holdfast.install_guards(db)
        yield db


def leave_mark(db, key, stored):
    db.execute("INSERT INTO holdfast_done VALUES (?, '', 1000, julianday() + 1, ?)", (key, stored))


def replay(form):
    return form(lambda: pytest.fail("the work ran again"))()


def command(store, *arguments):
    return subprocess.run(
        [BUILD / "cli/holdfast", "once", "--keep=1h", "--result", "--store", store.url, *arguments], capture_output=True
    )


@pytest.mark.parametrize("vector", VECTORS["results"], ids=lambda vector: vector["name"])
def test_a_vector(db, vector):
    stored = vector["stored"].encode() if "stored" in vector else bytes.fromhex(vector["stored_hex"])
    leave_mark(db, "read", stored)
    if vector["python"] is None:
        with pytest.raises(holdfast.ResultLost):
            replay(holdfast.once_in(db, "read"))
    else:
        assert repr(replay(holdfast.once_in(db, "read"))) == repr(evaluate(vector["python"]))
    if "python" in vector["writers"]:
        with holdfast.once_in(db, "written") as job:
            job.result = evaluate(vector["python"])
        assert db.execute("SELECT result FROM holdfast_done WHERE name = 'written'").fetchone() == (stored,)


@pytest.mark.parametrize("expression", [*VECTORS["unwritable"]["python"], r"'\ud83d' + '\ude00'"])
def test_a_value_that_would_change(db, local, name, expression):
    value = evaluate(expression)
    with pytest.raises(holdfast.InvalidArgument, match="rolled back"):
        holdfast.once_in(db, name)(lambda: value)()
    assert not db.execute("SELECT * FROM holdfast_done").fetchall()
    assert local.once(name, keep=3600)(lambda: value)() is value
    with pytest.raises(holdfast.ResultLost):
        replay(local.once(name, keep=3600))


@pytest.mark.parametrize(
    "value",
    [(), ((), [(1,)], "[ "), ({"id": UUID(int=1)}, 402), ["[ 1]", []], ('"]', ["\\", ()], {"]": [], 1: ("[",)})],
    ids=repr,
)
def test_tuples_and_lists_stay_apart(local, name, value):
    assert (
        repr(local.once(name, keep=3600)(lambda: value)()) == repr(replay(local.once(name, keep=3600))) == repr(value)
    )


@pytest.mark.parametrize("text", [b"[ 1, 2 ]", b"[\n 1,\n 2\n]", b"[  1,2]"])
def test_a_pretty_array_is_no_tuple(db, text):
    leave_mark(db, "pretty", b"\x1eholdfast:json\n" + text)
    assert replay(holdfast.once_in(db, "pretty")) == [1, 2]


@pytest.mark.parametrize("text", [b"[ ", b"[ 1]]", b"][ 1]", b'[ "]'])
def test_a_broken_tuple_is_lost(db, text):
    leave_mark(db, "broken", b"\x1eholdfast:json\n" + text)
    with pytest.raises(holdfast.ResultLost):
        replay(holdfast.once_in(db, "broken"))


def test_a_mark_without_a_result_stays_done(db):
    leave_mark(db, "released", None)
    assert replay(holdfast.once_in(db, "released")) == b""


def test_no_result_is_empty_in_the_store(db, local, name):
    holdfast.once_in(db, name)(lambda: None)()
    assert replay(local.once(name).transaction(db)) == b""
    assert command(local, "--result", name, "--", "false").stdout == b""


def test_a_row_may_hold_more_than_the_store(db, local, name):
    leave_mark(db, name, bytes(FULL + 1))
    assert [len(replay(local.once(name).transaction(db))) for _ in range(2)] == [FULL + 1] * 2


@pytest.mark.parametrize("length", [FULL, FULL + 1])
def test_a_result_that_the_command_has_cut_is_lost(local, name, length):
    async def result():
        async with local.once(name, keep=3600) as job:
            return job.result

    command(local, name, "--", "head", "-c", str(length), "/dev/zero").check_returncode()
    for read in lambda: replay(local.once(name, keep=3600)), lambda: asyncio.run(result()):
        if length == FULL:
            assert read() == bytes(FULL)
        else:
            with pytest.raises(holdfast.ResultLost, match="cut"):
                read()


@pytest.mark.parametrize(
    ("stem", "every"), [("a", None), ("ü" * 490, None), ("a", "360d")], ids=["plain", "long", "job"]
)
def test_the_command_replays_a_full_result(local, name, stem, every):
    async def work():
        return bytes(FULL)

    local.once(name + stem, keep=3600, every=every)(lambda: bytes(FULL))()
    asyncio.run(local.once(stem + name, keep=3600, every=every)(work)())
    for key in name + stem, stem + name:
        replayed = command(local, "--result", *([f"--every={every}"] if every else []), key, "--", "false")
        assert (replayed.returncode, len(replayed.stdout)) == (0, FULL)
        assert replay(local.once(key, keep=3600, every=every)) == bytes(FULL)
