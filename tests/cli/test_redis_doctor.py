# SPDX-License-Identifier: MIT
"""The notes of `holdfast doctor` on a Redis server that works."""

import contextlib
import json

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


def test_a_user_without_info_passes(redis):
    redis.server.command("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all", "-@dangerous")
    redis.use(redis.server.url(user="app:secret@"))
    assert "not checked" in notes(redis)["INFO"]
