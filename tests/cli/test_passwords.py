# SPDX-License-Identifier: MIT
"""No password is printed when a URL is in the wrong place, or has a wrong separator."""

import json
import os
import re
import subprocess

import pytest
from conftest import CLOSED_ADDRESS

SECRET = "s3cret"
URL = f"redis://joe:{SECRET}@{CLOSED_ADDRESS}"
URL_WITHOUT_USER = f"redis://{SECRET}/{'x' * 100}=@{CLOSED_ADDRESS}"  # messages cut it off
SUBCOMMANDS = "run once wait jobs lock renew unlock guard ls show break doctor probe top metrics bench schema".split()

# With these, a call that takes the URL for a name ends by itself.
BRIEF = {"once": ["-n", "--keep=1d"], "wait": ["-w0"], "top": ["--once"], "lock": ["--lease=1", "-n"],
         "bench": ["none"]}


def output(sandbox, *args, **options):
    process = sandbox.run(*args, env=dict(sandbox.env, HOLDFAST_TRACE="1"), **options)
    return (process.out + process.err).decode()


@pytest.mark.parametrize("subcommand, url", [*((name, URL) for name in SUBCOMMANDS), ("once", URL_WITHOUT_USER)])
def test_a_url_in_the_wrong_place(sandbox, subcommand, url):
    start = [subcommand, *BRIEF.get(subcommand, [])]
    options = set(re.findall(r"--[a-z][a-z-]+", output(sandbox, subcommand, "--help")))
    options -= {"--store", "--command", "--on-end"}  # a script's messages are the shell's
    places = [[url], [url, "name", "true"], ["name", url], ["name", f"--store={url}", "true"], [f"--store {url}"]]
    places += [[f"{option}={url}", "name", "true"] for option in ["--note", *sorted(options), "--url", "--s", "-store"]]
    lines = [[url, *start], [f"--store={url}", *start], *([*start, *place] for place in places)]
    assert [(line, text) for line in lines if SECRET in (text := output(sandbox, *line))] == []


@pytest.mark.parametrize("subcommand", ["ls", "metrics", "doctor"])
def test_a_password_in_place_of_the_user(sandbox, subcommand):
    text = output(sandbox, subcommand, "--store", f"redis://{SECRET}@{CLOSED_ADDRESS}")
    assert SECRET not in text and "needs a colon" in text


def test_the_label_of_a_store_keeps_its_user(sandbox):
    assert f'store="redis://joe@{CLOSED_ADDRESS}"' in output(sandbox, "metrics", "--store", URL)


def test_a_password_file_in_utf16_is_refused(sandbox, tmp_path):
    file = tmp_path / "password"
    file.write_text("secret\r\n", encoding="utf-16")
    text = output(sandbox, "ls", "--store", f"redis://{CLOSED_ADDRESS}?password-file={file}")
    assert "has NUL bytes, as UTF-16 does; save it as UTF-8" in text


def test_an_option_before_the_subcommand(sandbox):
    assert "'holdfast ls --store URL'" in output(sandbox, "--store", URL, "ls")


def test_a_url_without_a_scheme_in_place_of_the_subcommand(sandbox):
    assert "unknown command 'joe:***@" in output(sandbox, URL.removeprefix("redis://"))


@pytest.mark.parametrize("name, warnings", [
    (URL, 1),
    (f"postgresql://joe@{CLOSED_ADDRESS}/db?password={SECRET}", 1),
    (f"https://{CLOSED_ADDRESS}/feed?page=2", 0),
    ("user:joe@example.com", 0),
])
def test_a_password_in_a_name_gets_one_warning(sandbox, name, warnings):
    for line in ["once", "--every=day", name, "true"], ["run", name, "true"], ["lock", "--lease=30", name]:
        done = sandbox.run(*line)
        assert (done.code, done.err.count(b"use --store")) == (0, warnings) and SECRET.encode() not in done.err


def test_a_url_as_a_name_is_in_no_label(sandbox):
    for name in URL, URL.replace(SECRET, SECRET * 2):
        assert SECRET not in output(sandbox, "once", "--verbose", "--every=day", "--metrics-dir=.", name, "true")
    for text in output(sandbox, "metrics"), sandbox.read(f"holdfast-run-{os.geteuid()}.prom"):
        assert SECRET not in text
        assert len(set(re.findall(r'"redis://joe:\*\*\*@[^"]*"', text))) == 2


def test_the_agent_does_not_quote_a_password(sandbox):
    hello = {"id": 1, "op": "hello", "version": 1}
    for request in {**hello, URL: 1}, {**hello, "op": URL}, {**hello, "watchdog": URL}:
        assert SECRET not in output(sandbox, "serve", input=json.dumps(request).encode() + b"\n")


@pytest.mark.parametrize("form", [
    "{scheme}://joe;{secret}@{server}{path}",
    "{scheme}://joe:x@{closed}/{secret}@{server}{path}",
    "{scheme}x:/joe:{secret}@{server}{path}",
    "joe:{secret}@{server}{path}",
    "{url}&password={secret}",
    "{url};password={secret}",
    "{url}password={secret}",
    "{url}?password:{secret}",
    "{url}?password=a&{secret}",
    "{url}?pwd={secret}",
    "{url}?user=app;password={secret}",
    "{url}?epoch=1?password={secret}",
    "{url}?prefix=a,password={secret}",
    "{url}?application_name=a;password={secret}",
])
def test_a_wrong_separator(sandbox, form):
    store = os.environ.get("HF_STORE", f"postgresql://app@{CLOSED_ADDRESS}/shop")
    scheme, login, server, path = re.match(r"(.*)://(.*@|)([^/]*)(.*)", store).groups()
    url = f"{scheme}://{login}{server}{path or '/0'}"
    mistyped = form.format(scheme=scheme, server=server, path=path, url=url, secret=SECRET, closed=CLOSED_ADDRESS)
    for subcommand, *rest in ["metrics"], ["doctor"], ["show", "name"], ["run", "-n", "--verbose", "name", "true"]:
        assert SECRET not in output(sandbox, subcommand, "--store", mistyped, *rest)
    hello = {"id": 1, "op": "hello", "version": 1, "url": mistyped}
    agent = sandbox.start("serve", stdin=subprocess.PIPE, bufsize=0)
    agent.stdin.write(json.dumps(hello).encode() + b"\n")
    assert SECRET not in agent.stdout.readline().decode()


if os.environ.get("HF_STORE"):

    @pytest.mark.parametrize(
        "form", ["{scheme}://{user}:@{rest}", "{url}?password=", "{scheme}://{user}:@{rest}?password="]
    )
    def test_an_empty_password_means_none(box, form):
        scheme, user, rest = re.fullmatch(r"(\w+)://(?:(\w+)@)?(.*)", box.store).groups("")
        url = form.format(scheme=scheme, user=user, rest=rest, url=box.store)
        box.hold(box.name)
        assert box.code("run", "--store", url, "-n", box.name, "true") == 75
