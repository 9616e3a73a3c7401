# SPDX-License-Identifier: MIT
"""What the agent does otherwise on Windows: its streams, its parent, its files and its errors."""
import contextlib
import json
import os
import signal
import socket
import subprocess
import time
from urllib.parse import quote, urlsplit

import pytest

from agents import EXE, LINUX, WINDOWS, WINE, Agent, below_a_parent, hello, windows_path
from workers import HOLDFAST, PATIENCE

HOUR = 3600000


def run(*arguments, **options):
    return subprocess.run([WINE, EXE, *arguments], capture_output=True, timeout=PATIENCE, **options)


@pytest.fixture
def rival(server):
    with Agent(LINUX) as agent:
        yield agent.open(server("redis"), watchdog=HOUR)


def test_the_command_line():
    version = subprocess.check_output([HOLDFAST, "--version"]).splitlines()[0]
    assert run("--version").stdout.splitlines()[0] == version
    assert b"holdfast serve" in run("--help").stdout
    assert b"Permission is hereby granted" in run("--notices").stdout
    refused = run("run", "name", "--", "true")
    assert refused.returncode == 64 and b"Linux" in refused.stderr


def test_the_file_needs_only_windows():
    imports = subprocess.check_output(["objdump", "-p", EXE], text=True).lower()
    libraries = {line.split()[-1].removesuffix(".dll") for line in imports.splitlines() if "dll name:" in line}
    system = {"advapi32", "bcrypt", "crypt32", "kernel32", "ntdll", "secur32", "shell32", "user32", "ws2_32"}
    assert "kernel32" in libraries
    assert {each for each in libraries if not each.startswith("api-ms-win-")} <= system


# ---- Stores and errors ----


@pytest.mark.parametrize("url", ["sqlite:", "sqlite:///C:/locks.db", "mysql://127.0.0.1:1/locks"])
def test_a_missing_store_is_refused_with_those_that_exist(url):
    reply = hello(url)
    assert reply["status"] == "HF_EUNSUPPORTED"
    assert all(word in reply["text"] for word in ["HOLDFAST_STORE", " memory:", " redis:", " postgresql:"])
    assert "Debian" not in reply["text"]


@pytest.mark.parametrize("url", ["redis://127.0.0.1:{}", "redis://localhost:{}", "postgresql://app@127.0.0.1:{}/app"])
def test_a_refused_connection_says_so(url):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        reply = hello(url.format(closed.getsockname()[1]) + "?server-timeout=60s")
    assert reply["status"] == "HF_EUNREACHABLE" and "Connection refused" in reply["text"], reply


@pytest.mark.parametrize("url", ["redis://127.0.0.1:{}", "postgresql://app@127.0.0.1:{}/app"])
def test_a_silent_server_times_out(url):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        assert hello(url.format(silent.getsockname()[1]) + "?server-timeout=300ms")["status"] == "HF_EUNREACHABLE"


def redis_cli(url, *command):
    return subprocess.check_output(["redis-cli", "-p", str(urlsplit(url).port), *command], text=True).strip()


def test_a_holder_outlasts_broken_connections(server, name):
    with Agent() as agent:
        grant = agent.open(server("redis"), watchdog=6000).must("mutex", names=[name])
        for _ in range(16):
            redis_cli(server("redis"), "CLIENT", "KILL", "TYPE", "normal")
            time.sleep(0.5)
            assert [number for number, _ in agent.must("ping")["grants"]] == [grant["id"]]
        agent.must("release", of=grant["id"])


def test_a_holder_is_shown_as_on_linux(server, rival, name):
    with Agent() as agent:
        agent.open(server("redis")).must("mutex", names=[name])
        [holder] = rival.must("holders", names=[name])["holders"]
    assert holder["host"].lower() == socket.gethostname().lower().partition(".")[0]
    assert holder["program"] == os.path.basename(EXE).removesuffix(".exe")


# ---- Files and the environment ----


def test_a_store_file_from_notepad(server, tmp_path):
    file = tmp_path / "störe 日本"
    file.write_bytes(f"\ufeff# a comment \x1a\r\n{server('redis')}\r\n".encode())
    assert hello(HOLDFAST_STORE_FILE=windows_path(file))["status"] == "HF_OK"


def test_a_password_file_is_read_again(server, tmp_path, name):
    url, file = server("redis"), tmp_path / "pässword 日本"

    def set_password(password):
        file.write_bytes(f"{password}\r\n".encode())
        assert redis_cli(url, "ACL", "SETUSER", name, "on", "resetpass", f">{password}", "~*", "&*", "+@all") == "OK"

    set_password("first")
    with Agent() as agent:
        agent.open(f"redis://{name}@127.0.0.1:{urlsplit(url).port}?password-file={quote(windows_path(file))}")
        set_password("second")
        assert int(redis_cli(url, "CLIENT", "KILL", "USER", name)) > 0
        agent.must("mutex", names=[name], wait=10000)


# ---- The streams ----


@pytest.mark.parametrize("to_a_file", [False, True])
def test_no_reply_is_lost_at_the_end_of_the_input(tmp_path, to_a_file):
    count = 30000
    (tmp_path / "in").write_bytes(b"".join(b'{"id":%d,"op":"ping"}\r\n' % (i + 1) for i in range(count)))
    with open(tmp_path / "in") as requests, open(tmp_path / "out", "w") as file:
        ended = subprocess.run(WINDOWS, stdin=requests, stdout=file if to_a_file else subprocess.PIPE, check=True)
    replies = (tmp_path / "out").read_bytes() if to_a_file else ended.stdout
    assert b"\r" not in replies
    assert [json.loads(line)["id"] for line in replies.splitlines()] == list(range(1, count + 1))


def test_bad_lines_change_nothing():
    lines = [b"\x1a", b"x" * (3 << 20), b'{"id":7,"op":"ping"}', b""]
    replies = [json.loads(line) for line in run("serve", input=b"\n".join(lines)).stdout.splitlines()]
    assert [reply["status"] for reply in replies] == ["HF_EINVALID", "HF_EINVALID", "HF_OK"]


def test_a_full_pipe_does_not_keep_a_lock(server, rival, name):
    """Rules 4 and 9."""
    with Agent() as agent:
        agent.open(server("redis"), watchdog=3000).must("mutex", names=[name])
        with open(agent.stdin.fileno(), "wb", closefd=False) as requests:
            requests.write(b"bad\n" * 50000)
        rival.must("mutex", names=[name], wait=60000)


def test_the_agent_hangs_up_on_64_mib_of_unread_replies():
    with Agent() as agent:
        with contextlib.suppress(BrokenPipeError), open(agent.stdin.fileno(), "wb", closefd=False) as requests:
            requests.write(b'{"id":1,"op":"?"}\n' * 500000)
        assert agent.wait(PATIENCE) == 0


def test_ctrl_c_is_ignored(server, rival, name):
    """Rule 5. Wine turns SIGINT into Ctrl-C."""
    with Agent() as agent:
        grant = agent.open(server("redis")).must("mutex", names=[name])
        agent.send_signal(signal.SIGINT)
        assert rival.ask("mutex", names=[name], wait=1000)["status"] == "HF_BUSY"
        agent.must("release", of=grant["id"])


# ---- The parent ----


def test_a_closed_pipe_keeps_the_promise(server, rival, name):
    """Rule 3, with a parent that lives."""
    with Agent(below_a_parent()) as agent:
        agent.open(server("redis"), pid=int(agent.line()), watchdog=4000)
        asked = time.monotonic()
        valid = agent.must("mutex", names=[name])["valid"]
        agent.stdin.close()
        rival.must("mutex", names=[name], wait=60000)
        assert time.monotonic() - asked >= valid / 1000
        assert agent.wait(PATIENCE) == 0


@pytest.mark.parametrize("is_the_application", [True, False])
def test_only_the_death_of_the_application_frees_its_locks(server, rival, name, is_the_application):
    """Rule 6. Otherwise the parent was a wrapper."""
    with Agent(below_a_parent()) as agent:
        pid = int(agent.line()) + (0 if is_the_application else 4)
        agent.open(server("redis"), pid=pid, watchdog=HOUR if is_the_application else 20000)
        agent.must("mutex", names=[name])
        agent.kill()
        assert rival.ask("mutex", names=[name], wait=1000)["status"] == "HF_BUSY", "the input is still open"
        agent.stdin.close()
        status = rival.ask("mutex", names=[name], wait=60000 if is_the_application else 2000)["status"]
        assert status == ("HF_OK" if is_the_application else "HF_BUSY")
