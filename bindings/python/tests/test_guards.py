# SPDX-License-Identifier: MIT
"""Stamps, guarded files and Redis, and the settlement demo."""

import subprocess
import sys
from pathlib import Path

import pytest
import redis.asyncio

import holdfast
from support import ROOT, server, superseded


def test_stamps_rise(store, name):
    with store.lock(name) as lock:
        first = lock.stamp
    with lock:
        assert lock.stamp > first


def test_a_token_keeps_the_stamp(local, name):
    with local.lock(name) as lock:
        stamp, token = lock.stamp, lock.detach()
    assert local.attach(token).stamp == stamp


def test_a_file(local, name):
    with superseded(local, name) as (stale, successor):
        with pytest.raises(FileNotFoundError):
            stale.read("state")
        with pytest.raises(FileNotFoundError):
            stale.replace("absent/state", b"")
        stale.replace(Path("state"), "größe")
        assert successor.read("state") == "größe".encode()
        with pytest.raises(holdfast.Stale):
            stale.replace("state", b"late")
        assert Path("state").read_text("utf-8") == "größe"
        successor.replace("state", b"")
    assert Path("state").read_bytes() == b""


def test_redis(local, name, redis_url):
    with superseded(local, name) as (stale, successor), redis.Redis.from_url(redis_url) as client:
        assert stale.redis(client, "INCRBY", name, 5) == 5
        client.script_flush()
        assert successor.redis(client, "GET", name) == b"5"
        with pytest.raises(holdfast.Stale):
            stale.redis(client, "SET", name, 6)
        for deferred in client.pipeline(), redis.asyncio.Redis.from_url(redis_url):
            with pytest.raises(TypeError, match="pipeline"):
                successor.redis(deferred, "SET", name, 7)
        assert client.get(name) == b"5"


def settle(content):
    Path("r.csv").write_bytes(content)
    command = [sys.executable, "-B", ROOT / "bindings/python/examples/settlement.py", "r.csv", "ledger.db"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert "Traceback" not in done.stderr
    return done.stderr if done.returncode else done.stdout


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        ("order,amount_cents\r\n1,5\r\n\r\n2,6\r\n".encode("utf-8-sig"), "2 orders, 0 unsettled"),
        ("order,amount_cents\n1,5\n".encode("utf-16"), "r.csv:1: name the columns"),
        (b"order,amount_cents\n1,5\n\n2,3.477\n", "r.csv:4: give each column"),
        (b"order,amount_cents\n1,3,477\n", "r.csv:2: give each column"),
        (b"order,amount_cents\n7.00E+05,5\n", "r.csv:2: give each column"),
        (b'order,amount_cents,note\n1,5,"open\n2,6,\n', "unexpected end of data"),
        (b"", "r.csv:1: name the columns"),
    ],
)
def test_the_demo_reads_its_requests(content, expected):
    assert expected in settle(content)


def test_the_demo_refuses_a_store_without_fences(monkeypatch):
    with server("redlock") as url:
        monkeypatch.setenv("HOLDFAST_STORE", url + "?durable=yes")
        assert "fence=majority" in settle(b"order,amount_cents\n1,5\n")
