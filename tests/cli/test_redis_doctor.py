# SPDX-License-Identifier: MIT
"""The notes of `holdfast doctor` on a Redis server that works."""

import contextlib
import json
import tempfile
from pathlib import Path

import pytest
from redis_sandbox import RedisSandbox


@pytest.fixture
def redis():
    with contextlib.closing(RedisSandbox("--appendonly", "yes", "--appendfsync", "always")) as sandbox:
        yield sandbox


def notes(redis):
    doctor = redis.run("doctor", "--json")
    assert doctor.code == 0, doctor.out
    return {one["topic"]: one["text"] for one in json.loads(doctor.out)["findings"] if one["severity"] == "note"}


@pytest.mark.parametrize(
    "setting, value, topic",
    [("appendfsync", "everysec", "appendfsync"), ("no-appendfsync-on-rewrite", "yes", "rewrites")],
)
def test_a_late_sync_is_noted(redis, setting, value, topic):
    assert topic not in notes(redis)
    assert redis.run("doctor", "--production").code == 0
    redis.server.command("CONFIG", "SET", setting, value)
    assert "power failure" in notes(redis)[topic]
    assert redis.run("doctor", "--production").code == 78
    assert redis.run("doctor", "--production", "--accept", topic).code == 0


def test_a_user_without_info_must_accept_the_risk(redis):
    redis.server.command("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all", "-@dangerous")
    redis.use(redis.server.url(user="app:secret@"))
    assert b"+info" in redis.run("doctor").err
    redis.use(redis.server.url("?accept-unsafe=yes", user="app:secret@"))
    assert "not checked" in notes(redis)["INFO"]


@pytest.mark.parametrize("command", ["FLUSHDB", "FLUSHALL"])
def test_a_flush_is_a_danger(redis, command):
    redis.server.command(command)
    assert "RESETSTAT" in notes(redis)["flushes"] and redis.run("doctor", "--production").code == 78
    redis.server.command("CONFIG", "RESETSTAT")
    assert redis.run("doctor", "--production").code == 0


@pytest.mark.parametrize(
    "login, folder_mode, file_mode, code",
    [("app:secret@", 0o755, 0o644, 78), ("app:secret@", 0o755, 0o640, 0), ("app:secret@", 0o750, 0o644, 0),
     ("", 0o755, 0o644, 0), (":@", 0o755, 0o644, 0)],
)  # fmt: skip
def test_a_password_that_every_user_can_read_is_a_danger(redis, login, folder_mode, file_mode, code):
    redis.server.command("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all")
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        file = Path(folder, "store")
        file.write_text(redis.server.url(user=login))
        file.chmod(file_mode)
        file.parent.chmod(folder_mode)
        doctor = redis.run("doctor", "--production", env=dict(redis.env, HOLDFAST_STORE="", HOLDFAST_STORE_FILE=file))
    assert doctor.code == code and b"secret" not in doctor.out
