# SPDX-License-Identifier: MIT
"""The command on Redis, with Holdfast's locks, Redisson's locks, plain locks and unrelated data."""
import json
import os
import re
import signal
import time

import pytest

from conftest import HERE, HOLDFAST, SHORT_LEASE, until
from redis_sandbox import RedisSandbox

ROOT = os.path.dirname(os.path.dirname(HERE))
LUA = os.path.join(ROOT, "src", "stores", "redis", "lua")
JAVA = "8f4ab2cc-3b1f-4c6e-9d1c-2f6c1a0b7d55"  # a client of Redisson's: a uuid of version 4
HEALTHY = ("--appendonly", "yes", "--appendfsync", "everysec")


@pytest.fixture
def redis():
    sandbox = RedisSandbox()
    yield sandbox
    sandbox.close()


@pytest.fixture
def healthy():
    """A sandbox whose server gives doctor no reason to warn."""
    sandbox = RedisSandbox(*HEALTHY)
    yield sandbox
    sandbox.close()


@pytest.fixture
def start():
    """Starts sandboxes with custom server arguments."""
    sandboxes = []

    def make(*args):
        sandboxes.append(RedisSandbox(*args))
        return sandboxes[-1]
    yield make
    for sandbox in sandboxes:
        sandbox.close()


def locks(sandbox, *args):
    listed = sandbox.run("ls", "--json", *args)
    assert listed.code == 0, listed.err
    return {lock["name"]: lock for lock in json.loads(listed.out)["locks"]}


def findings(sandbox, *args):
    doctor = sandbox.run("doctor", "--json", *args)
    found = json.loads(doctor.out)["findings"] if doctor.out else []
    return doctor, {finding["topic"]: finding for finding in found}


def severity(found, topic):
    return found[topic]["severity"]


# ---- ls and show


def test_ls_and_show_of_holdfast_locks(redis):
    holder = redis.hold("order:1001", "--note", "the note")
    waiter = redis.start("run", "order:1001", "true")
    redis.hold("pool", "--permits", "5", "--weight", "2", "--note", "two of five")
    redis.hold("book", "-s")
    redis.hold("book", "-s")
    redis.hold("queue", "--fair")
    others = [redis.start("run", "--fair", "queue", "true")]
    redis.await_waiter("queue")
    others.append(redis.start("run", "--fair", "queue", "true"))
    redis.await_waiter("queue", 2)
    redis.await_waiter("order:1001")

    found = locks(redis)
    assert {name: (lock["kind"], lock["held"], lock["waiting"]) for name, lock in found.items()} == {
        "book": ("rw", 2, 0), "order:1001": ("mutex", 1, 1), "pool": ("semaphore", 1, 0), "queue": ("mutex", 1, 2)}
    assert found["pool"]["limit"] == 5 and found["pool"]["note"] == "two of five"
    order = found["order:1001"]
    assert (order["pid"], order["note"], order["program"]) == (holder.pid, "the note", "holdfast")
    assert order["host"] == os.uname().nodename[:63] and 0 < order["left_ms"] <= 30000
    assert abs(order["since_ms"] / 1000 - time.time()) < 60
    assert redis.run("ls", "--names").out == b"book\norder:1001\npool\nqueue\n"

    held, waiting = redis.claims("order:1001")
    assert (held["state"], held["mode"], held["pid"]) == ("held", "exclusive", holder.pid)
    assert (waiting["state"], waiting["place"], waiting["pid"]) == ("waiting", 1, waiter.pid)
    assert held["fence"] > 0 and held["claim"] != waiting["claim"]
    claims = redis.claims("queue")
    assert [(c["state"], c["place"], c["pid"]) for c in claims[1:]] == [
        ("waiting", 1, others[0].pid), ("waiting", 2, others[1].pid)]
    assert [(c["mode"], c["weight"], c["limit"]) for c in redis.claims("pool")] == [("counted", 2, 5)]
    readers = redis.claims("book")
    assert [(c["mode"], c["state"]) for c in readers] == [("shared", "held")] * 2
    assert readers[0]["fence"] != readers[1]["fence"]


def test_redissons_locks_are_shown(redis):
    command = redis.server.command
    command("HSET", "plain", f"{JAVA}:41", 1)
    command("PEXPIRE", "plain", 90000)
    command("HSET", "fair", f"{JAVA}:42", 2)
    command("PEXPIRE", "fair", 90000)
    for thread in (43, 44):
        command("RPUSH", "redisson_lock_queue:{fair}", f"{JAVA}:{thread}")
        command("ZADD", "redisson_lock_timeout:{fair}", int(time.time() * 1000) + 300000, f"{JAVA}:{thread}")
    command("HSET", "book", "mode", "read", f"{JAVA}:45", 1, f"{JAVA}:46", 1)
    command("PEXPIRE", "book", 90000)
    command("SET", f"{{book}}:{JAVA}:45:rwlock_timeout:1", 1, "PX", 80000)  # the other one has ended
    command("HSET", "page", "mode", "write", f"{JAVA}:47:write", 1)
    command("PEXPIRE", "page", 90000)
    command("SET", "pool", 1)
    command("ZADD", "{pool}:timeout", int(time.time() * 1000) + 80000, b"\x00\xff0123456789abcd",
            922337203685477, b"0" * 16)

    found = locks(redis)
    assert {name: (lock["kind"], lock["held"], lock["waiting"]) for name, lock in found.items()} == {
        "plain": ("mutex", 1, 0), "fair": ("mutex", 1, 2), "book": ("rw", 1, 0), "page": ("rw", 1, 0),
        "pool": ("semaphore", 2, 0)}
    assert found["pool"]["limit"] == 3
    claims = redis.claims("fair")
    assert [(c["note"], c["program"], c["place"]) for c in claims] == [
        (f"{JAVA}:42", None, None), (f"{JAVA}:43", None, 1), (f"{JAVA}:44", None, 2)]
    assert [c["note"] for c in redis.claims("book")] == [f"{JAVA}:45"]
    assert redis.claims("page")[0]["mode"] == "exclusive"
    assert len({c["claim"] for name in found for c in redis.claims(name)}) == 8
    assert redis.server.command("DBSIZE") == 9  # listing changes nothing


def test_redissons_waiters_are_counted(redis):
    redis.hold("n")
    with redis.server.open() as one, redis.server.open() as two:
        redis.server.command_on(one, "SUBSCRIBE", "redisson_lock__channel:{n}")
        redis.server.command_on(two, "SUBSCRIBE", "redisson_lock__channel:{n}")
        claims = redis.claims("n")
        assert [c["state"] for c in claims] == ["held", "waiting", "waiting"]
        assert [c["claim"] for c in claims[1:]] == [None, None]
    until(lambda: len(redis.claims("n")) == 1, "they have left")


def test_plain_locks_are_shown_and_data_is_not(redis):
    command = redis.server.command
    command("SET", "py", "9f86d081884c7d659a2feaa0c55ad015", "PX", 90000)          # redis-py, node-redlock
    command("SET", "go", "3q2+7wAAAAAAAAAAAAAAAA==", "PX", 90000)                   # redsync
    for name, value in (("text", "hello"), ("token", "9f86d081884c7d659a2feaa0c55ad015"), ("number", "7")):
        command("SET", name, value)                                                # no TTL, so not a lock
    command("SET", "cached", "x" * 4000, "PX", 90000)
    command("HSET", "hash", "field", "1")
    command("HSET", "almost", f"{JAVA}:1", "1", "field", "1")
    command("RPUSH", "list", "x")
    command("ZADD", "zset", 1, "x")
    command("SADD", "set", "x")
    found = locks(redis)
    assert {name: lock["kind"] for name, lock in found.items()} == {"py": "mutex", "go": "mutex"}
    assert found["py"]["host"] is None and 0 < found["py"]["left_ms"] <= 90000
    for name in ("text", "hash", "list", "almost"):
        assert redis.claims(name) == []


def test_holdfast_locks_in_the_plain_layout(redis):
    redis.use(redis.server.url("?layout=plain"))
    holder = redis.hold("n", "--note", "the note")
    claim, = redis.claims("n")
    assert (claim["pid"], claim["state"], claim["program"]) == (holder.pid, "held", "holdfast")
    redis.server.command("SET", "own", "another client's token", "PX", 90000)
    assert len(redis.claims("own")) == 1 and set(locks(redis)) == {"n"}


def test_the_plain_layout_has_only_mutexes(redis):
    redis.use(redis.server.url("?layout=plain"))
    for option in ("--shared", "--fair", "--permits=2"):
        refused = redis.run("run", option, "n", "echo", "ran")
        assert (refused.code, refused.out) == (69, b"") and b"has no " in refused.err, refused.err


def test_one_name_is_found_without_a_scan_and_all_without_keys(redis):
    for i in range(30):
        redis.server.command("SET", f"data:{i}", "x")
    redis.hold("n")
    redis.server.command("CONFIG", "RESETSTAT")
    assert len(redis.claims("n")) == 1
    assert redis.server.calls("scan") == 0
    assert set(locks(redis)) == {"n"}
    assert redis.server.calls("scan") > 0 and redis.server.calls("keys") == 0


def test_many_names_come_in_order(redis):
    with redis.server.open() as connection:
        for i in range(700):
            redis.server.command_on(connection, "HSET", f"name:{i}", f"{JAVA}:{i}", 1)
            redis.server.command_on(connection, "PEXPIRE", f"name:{i}", 60000)
    names = redis.run("ls", "--names").out.decode().split()
    assert names == sorted(f"name:{i}" for i in range(700))


def test_many_claims_on_many_names(redis):
    """The list is too large for one reply."""
    with redis.server.open() as connection:
        for name in range(4):
            fields = [f"{JAVA}:{i}" for i in range(4000)]
            redis.server.command_on(connection, "HSET", f"n{name}", "mode", "read",
                                    *[word for f in fields for word in (f, 1)])
            redis.server.command_on(connection, "PEXPIRE", f"n{name}", 120000)
            redis.server.command_on(connection, "MSET", *[
                word for f in fields for word in (f"{{n{name}}}:{f}:rwlock_timeout:1", 1)])
    found = locks(redis, "--timeout", "1m")
    assert {name: lock["held"] for name, lock in found.items()} == {f"n{name}": 4000 for name in range(4)}
    redis.server.command("HSET", "n0", *[word for i in range(4000, 12000) for word in (f"{JAVA}:{i}", 1)])
    assert len(locks(redis, "--timeout", "1m")) == 3  # too many fields for a lock


def test_control_bytes_are_escaped(redis):
    name = b"a\xff\x1b[31m\n\"\\ {b} \xc3\xa9"
    redis.hold(os.fsdecode(name), "--note", "note \x1b[0m")
    redis.server.command("HSET", b"\x1b]0;x\x07", f"{JAVA}:1", 1)
    redis.server.command("PEXPIRE", b"\x1b]0;x\x07", 80000)
    shown = redis.run("ls", env={**redis.env, "LC_ALL": "C.UTF-8"})
    assert shown.code == 0 and not re.search(rb"[\x00-\x09\x0b-\x1f\x7f]", shown.out), shown.out
    hexes = {lock["name_hex"] for lock in locks(redis).values()}
    assert name.hex() in hexes
    claim, = redis.claims(os.fsdecode(name))
    assert claim["note"] == "note \x1b[0m"
    assert redis.code("break", "--yes", os.fsdecode(name)) == 0
    assert redis.claims(os.fsdecode(name)) == []


def test_a_prefix_is_no_part_of_the_name(redis):
    redis.hold("outside")
    redis.use(redis.server.url("?prefix=app:"))
    redis.hold("inside", "--fair")
    redis.start("run", "--fair", "inside", "true")
    redis.await_waiter("inside")
    assert {name: lock["waiting"] for name, lock in locks(redis).items()} == {"inside": 1}
    assert redis.server.command("EXISTS", "app:inside") == 1


# ---- termination


@pytest.mark.parametrize("ending", ["SIGINT", "SIGQUIT", "SIGTERM", "SIGHUP", "SIGKILL"])
def test_no_fatal_signal_leaves_the_lock_held(redis, ending):
    """No process keeps renewing the lock. It is free at once, or after SIGKILL when the lease expires."""
    holder = redis.hold("n", *SHORT_LEASE, script="exec sleep 60")
    until(lambda: "sleep 60" in redis.processes().values(), "the shell has run exec")  # a shell may miss a signal
    holder.send_signal(getattr(signal, ending))
    redis.wait(holder)
    if ending == "SIGKILL":
        until(lambda: redis.is_free("n"), "the lease is over")
    assert redis.claims("n") == [] and redis.is_free("n")
    until(lambda: not redis.processes(), "no process is left")


# ---- a server that is not there yet


def test_a_wait_retries_a_server_at_its_client_limit(redis):
    with redis.server.open() as only:
        redis.server.command_on(only, "CONFIG", "SET", "maxclients", "1")
        assert redis.code("run", "n", "true") == 69  # without -w it fails at once
        waits = redis.start("run", "-w", "20", "n", "echo", "in")
        ends = redis.start("run", "-w", "20", "n", "true")
        short = redis.run("run", "-w", "0.5", "n", "true")
        assert short.code == 69 and b"max number of clients" in short.err
        ends.send_signal(signal.SIGTERM)
        assert redis.wait(ends) == 143
        assert waits.poll() is None
        redis.server.command_on(only, "CONFIG", "SET", "maxclients", "1000")
    assert redis.wait(waits) == 0 and waits.out == b"in\n"


def test_a_wait_includes_a_server_that_starts(redis):
    redis.server.stop()
    waits = redis.start("run", "-w", "20", "n", "echo", "in")
    time.sleep(0.5)
    redis.server.start()
    assert redis.wait(waits) == 0 and waits.out == b"in\n"


# ---- break, nested runs and outages


def test_break_of_one_grant_and_of_all(redis):
    first = redis.hold("n", "--permits", "3", *SHORT_LEASE)
    second = redis.hold("n", "--permits", "3", *SHORT_LEASE)
    third = redis.hold("n", "--permits", "3", *SHORT_LEASE)
    claims = redis.claims("n")
    assert len(claims) == 3
    broken = redis.run("break", "--yes", "--claim", claims[0]["claim"], "n")
    assert broken.code == 0 and b"1 claim removed" in broken.out
    assert {c["claim"] for c in redis.claims("n")} == {c["claim"] for c in claims[1:]}  # renewals change their order
    broken = redis.run("break", "--yes", "n")
    assert broken.code == 0 and b"2 claims removed" in broken.out
    assert redis.claims("n") == [] and redis.is_free("n")
    assert [redis.wait(process) for process in (first, second, third)] == [79] * 3
    broken = redis.run("break", "--yes", "n")
    assert broken.code == 0 and b"0 claims removed" in broken.out


@pytest.mark.parametrize("options", [[], ["--fair"], ["-x"], ["--permits", "1"]], ids=" ".join)
def test_break_wakes_the_waiter(redis, options):
    redis.hold("n", *options)
    waiter = redis.start("run", *options, "n", "echo", "in")
    redis.await_waiter("n")
    began = time.monotonic()
    assert redis.code("break", "--yes", "n") == 0
    assert redis.wait(waiter) == 0 and waiter.out == b"in\n"
    assert time.monotonic() - began < 8  # the lease was 30 s


def test_break_of_readers_lets_the_writer_in(redis):
    redis.hold("n", "-s")
    redis.hold("n", "-s")
    writer = redis.start("run", "-x", "n", "true")
    redis.await_waiter("n")
    first, second = [c["claim"] for c in redis.claims("n") if c["state"] == "held"]
    assert b"1 claim removed" in redis.run("break", "--yes", "--claim", first, "n").out
    assert [c["claim"] for c in redis.claims("n") if c["state"] == "held"] == [second]
    assert writer.poll() is None
    assert b"1 claim removed" in redis.run("break", "--yes", "n").out
    assert redis.wait(writer) == 0


@pytest.mark.parametrize("options", [[], ["--fair"], ["-x"], ["--permits", "1"]], ids=" ".join)
def test_a_removed_waiter_exits_with_77(redis, options):
    redis.hold("n", *options)
    first = redis.start("run", *options, "n", "-c", ": >started")
    redis.await_waiter("n")
    second = redis.start("run", *options, "n", "echo", "second")
    redis.await_waiter("n", 2)
    waiting = [c["claim"] for c in redis.claims("n") if c["pid"] == first.pid]
    assert b"1 claim removed" in redis.run("break", "--yes", "--claim", *waiting, "n").out
    assert redis.wait(first) == 77 and b"removed" in first.err
    assert [c["pid"] for c in redis.claims("n") if c["state"] == "waiting"] == [second.pid]
    assert redis.code("break", "--yes", "n") == 0
    assert redis.wait(second) == 0 and not os.path.exists(redis.path("started"))


def test_a_nested_run_without_the_password_suggests_a_file(redis):
    redis.server.command("ACL", "SETUSER", "joe", "on", ">s3cret", "~*", "&*", "+@all")
    redis.use(redis.server.url(user="joe:s3cret@"))
    inner = redis.run("run", "a", "--", HOLDFAST, "run", "b", "true")
    assert inner.code == 64 and b"the outer 'holdfast run' keeps" in inner.err and b"a file" in inner.err, inner.err
    redis.use(redis.server.url(user="joe@"))
    redis.env["HOLDFAST_REDIS_PASSWORD"] = "s3cret"
    for subcommand in ("ls", "bench"):
        inner = redis.run("run", "a", "--", HOLDFAST, subcommand)
        assert inner.code == 64 and b"the outer 'holdfast run' keeps" in inner.err, inner.err
    del redis.env["HOLDFAST_REDIS_PASSWORD"]
    assert b"outer" not in redis.run("ls").err
    with open(redis.path("password"), "w") as file:
        file.write("s3cret\n")
    redis.use(redis.server.url(f"?password-file={redis.path('password')}", user="joe@"))
    assert redis.code("run", "a", "--", HOLDFAST, "run", "b", "true") == 0


@pytest.mark.parametrize("form", ['"{},password=s3cret/+=,ssl=False,abortConnect=False"\r',
                                  "valkey://{}?Password=s3cret/+="], ids=["azure", "valkey"])
def test_the_password_of_a_pasted_url_is_shown_nowhere(redis, form):
    redis.server.command("CONFIG", "SET", "requirepass", "s3cret/+=")
    redis.env["HOLDFAST_STORE"] = form.format(f"127.0.0.1:{redis.server.port}")
    redis.env["HOLDFAST_TRACE"] = "1"
    script = "echo $HOLDFAST_STORE; grep -az ^HOLDFAST /proc/$PPID/environ; cat /proc/$PPID/cmdline"
    by_flag = ["run", "--store", redis.env["HOLDFAST_STORE"], "a", "-c", script]
    for args in ["run", "a", "-c", script], by_flag, ["doctor"], ["metrics"]:
        done = redis.run(*args)
        assert done.code in (0, 78) and b"127.0.0.1" in done.out and b"s3cret" not in done.out + done.err, done.err
    inner = redis.run("run", "a", "--", HOLDFAST, "ls")
    assert inner.code == 69 and b"the outer 'holdfast run' keeps" in inner.err, inner.err


def test_a_wait_on_an_unresponsive_server_exits_with_69(redis):
    redis.hold("n")
    waiter = redis.start("run", "-w", "5", "n", "true")
    redis.await_waiter("n")
    redis.server.process.send_signal(signal.SIGSTOP)
    try:
        assert redis.wait(waiter) == 69 and b"did not answer" in waiter.err, waiter.err
    finally:
        redis.server.process.send_signal(signal.SIGCONT)


def test_a_failed_release_names_the_lock_and_its_expiry(redis):
    holder = redis.hold("n", script="while [ ! -e go ]; do sleep 0.02; done; exit 3")
    redis.server.process.send_signal(signal.SIGSTOP)
    try:
        redis.touch("go")
        assert redis.wait(holder) == 3
    finally:
        redis.server.process.send_signal(signal.SIGCONT)
    expected = rb"n could not be released: .*did not answer.* taken until .*\d\d:\d\d:\d\d"
    assert re.search(expected, holder.err), holder.err


def test_a_waiter_reports_an_outage_and_the_recovery(redis):
    redis.hold("n")
    with open(redis.path("messages"), "wb") as messages:
        waiter = redis.start("run", *SHORT_LEASE, "n", "true", stderr=messages)
    redis.await_waiter("n")
    redis.server.process.send_signal(signal.SIGSTOP)
    try:
        until(lambda: "does not answer" in redis.read("messages"), "it says that the server is silent")
    finally:
        redis.server.process.send_signal(signal.SIGCONT)
    until(lambda: "answers again" in redis.read("messages"), "it says that the server is back")
    assert len(redis.lines("messages")) == 2 and waiter.poll() is None, redis.read("messages")
    assert redis.code("break", "--yes", "n") == 0 and redis.wait(waiter) == 0


def test_break_of_redissons_grants(redis):
    command = redis.server.command
    command("HSET", "n", f"{JAVA}:41", 3)
    command("PEXPIRE", "n", 90000)
    command("HSET", "book", "mode", "read", f"{JAVA}:45", 1, f"{JAVA}:46", 1)
    command("PEXPIRE", "book", 90000)
    for thread in (45, 46):
        command("SET", f"{{book}}:{JAVA}:{thread}:rwlock_timeout:1", 1, "PX", 80000)
    command("SET", "pool", 1)
    command("ZADD", "{pool}:timeout", int(time.time() * 1000) + 80000, b"\x00\xff0123456789abcd")
    command("SET", "py", "9f86d081884c7d659a2feaa0c55ad015", "PX", 90000)
    with redis.server.open() as java:
        redis.server.command_on(java, "SUBSCRIBE", "redisson_lock__channel:{n}")
        assert redis.code("break", "--yes", "--claim", redis.claims("n")[0]["claim"], "n") == 0
        with java.makefile("rb") as stream:
            assert b"message" in stream.read(20)
    assert command("EXISTS", "n") == 0
    claim = [c["claim"] for c in redis.claims("book") if c["note"].endswith(":45")][0]
    assert b"1 claim removed" in redis.run("break", "--yes", "--claim", claim, "book").out
    assert command("HKEYS", "book") == [b"mode", f"{JAVA}:46".encode()]
    assert b"1 claim removed" in redis.run("break", "--yes", "pool").out
    assert command("GET", "pool") == b"2" and command("EXISTS", "{pool}:timeout") == 0
    assert b"1 claim removed" in redis.run("break", "--yes", "py").out
    assert command("EXISTS", "py") == 0


def test_break_never_touches_data(redis):
    command = redis.server.command
    command("RPUSH", "list", "x")
    command("HSET", "hash", "field", "1")
    command("HSET", "almost", f"{JAVA}:1", "1", "field", "1")
    command("SET", "text", "hello")
    command("SET", "number", "7")
    command("SADD", "set", "x")
    for name in ("list", "hash", "almost", "text", "set"):
        broken = redis.run("break", "--yes", name)
        assert broken.code == 69 and b"no lock" in broken.err, name
    assert b"0 claims removed" in redis.run("break", "--yes", "number").out  # could be an idle semaphore
    assert command("DBSIZE") == 6


# ---- doctor


def test_doctor_accepts_a_healthy_server(healthy):
    healthy.hold("n")
    size = healthy.server.command("DBSIZE")
    doctor, found = findings(healthy)
    assert doctor.code == 0, doctor.out
    assert {topic for topic in found if severity(found, topic) == "danger"} == set()
    for topic in ("round trip", "clock", "server", "memory", "persistence", "replication", "clients",
                  "trial write", "rights", "news"):
        assert severity(found, topic) == "fine", topic
    assert "7." in found["server"]["text"] or "Valkey" in found["server"]["text"] or "8." in found["server"]["text"]
    assert severity(found, "access") == "note" and "without a password" in found["access"]["text"]
    assert healthy.server.command("DBSIZE") == size and len(healthy.claims("n")) == 1


def test_doctor_warns_of_eviction(healthy):
    healthy.server.command("CONFIG", "SET", "maxmemory-policy", "volatile-ttl")
    assert "eviction" not in findings(healthy)[1]
    healthy.server.command("CONFIG", "SET", "maxmemory", "100mb")
    healthy.use(healthy.server.url("?accept-unsafe=yes"))
    doctor, found = findings(healthy)
    assert doctor.code == 78 and severity(found, "eviction") == "danger" and "volatile-ttl" in found["eviction"]["text"]
    healthy.server.command("CONFIG", "SET", "maxmemory-policy", "noeviction")
    assert findings(healthy)[0].code == 0
    healthy.server.command("CONFIG", "SET", "maxmemory", "1")
    doctor, found = findings(healthy)
    assert doctor.code == 78 and severity(found, "memory") == "danger" and severity(found, "trial write") == "danger"
    assert "OOM" in found["trial write"]["text"] or "memory" in found["trial write"]["text"]


def test_doctor_warns_of_missing_persistence(healthy):
    assert "each second" in findings(healthy)[1]["persistence"]["text"]
    healthy.server.command("CONFIG", "SET", "appendfsync", "always")
    assert "synced always" in findings(healthy)[1]["persistence"]["text"]
    healthy.server.command("CONFIG", "SET", "appendfsync", "no")
    assert severity(findings(healthy)[1], "persistence") == "note"
    healthy.server.command("CONFIG", "SET", "appendonly", "no")
    doctor, found = findings(healthy)
    assert doctor.code == 78 and severity(found, "persistence") == "danger"
    healthy.server.command("CONFIG", "SET", "save", "3600 1")
    doctor, found = findings(healthy)
    assert doctor.code == 0 and severity(found, "persistence") == "note" and "snapshots" in found["persistence"]["text"]


def test_doctor_without_the_right_to_read_settings(healthy):
    healthy.server.command("ACL", "SETUSER", "worker", "on", ">secret", "~*", "&*", "+@all", "-config")
    healthy.use(healthy.server.url("?accept-unsafe=yes", user="worker:secret@"))
    healthy.server.command("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
    healthy.server.command("CONFIG", "SET", "maxmemory", "100mb")
    doctor, found = findings(healthy)
    assert doctor.code == 78 and severity(found, "eviction") == "danger"  # INFO says it, too
    assert "does not say" in found["persistence"]["text"]
    assert severity(found, "access") == "fine" and b"secret" not in doctor.out


def test_doctor_names_missing_rights(healthy):
    command = healthy.server.command
    command("ACL", "SETUSER", "worker", "on", ">secret", "~*", "&*", "+@all", "-hset", "-lrem", "-subscribe")
    healthy.use(healthy.server.url(user="worker:secret@"))
    doctor, found = findings(healthy)
    assert doctor.code == 78 and severity(found, "rights") == "danger"
    assert "HSET" in found["rights"]["text"] and "LREM" in found["rights"]["text"]
    assert "SUBSCRIBE" in found["comfort"]["text"] and severity(found, "comfort") == "note"
    command("ACL", "SETUSER", "worker", "reset", "on", ">secret", "~app:*", "~holdfast_*", "&*", "+@all")
    doctor, found = findings(healthy)
    assert severity(found, "keys") == "note" and "redisson_lock_token" in found["keys"]["text"]
    assert severity(found, "trial write") == "fine"
    command("ACL", "SETUSER", "worker", "reset", "on", ">secret", "~*", "&*", "+@all", "-set")
    doctor, found = findings(healthy)
    assert doctor.code == 78 and severity(found, "trial write") == "danger"
    assert command("PING") == b"PONG"  # permission checks have crashed some server versions


def test_doctor_accepts_the_documented_acl(healthy):
    with open(os.path.join(ROOT, "docs", "stores", "redis.md")) as file:
        rules = re.search(r"^ACL SETUSER \S+ (.*)$", file.read(), re.M).group(1).split()
    healthy.server.command("ACL", "SETUSER", "worker", *[word for word in rules if not word.startswith(">")],
                           ">secret", "+config|get")
    healthy.use(healthy.server.url(user="worker:secret@"))
    doctor, found = findings(healthy)
    assert doctor.code == 0, doctor.out
    assert severity(found, "rights") == "fine" and "comfort" not in found and "keys" not in found


def test_doctor_says_that_waiters_poll(healthy):
    healthy.use(healthy.server.url("?news=off"))
    doctor, found = findings(healthy)
    assert doctor.code == 0 and severity(found, "news") == "note" and "poll" in found["news"]["text"]


def test_doctor_warns_of_replicas(healthy, start):
    command = healthy.server.command
    command("CONFIG", "SET", "repl-diskless-sync-delay", "1000")
    replica = start("--replicaof", "127.0.0.1", str(healthy.server.port))
    until(lambda: b"connected_slaves:1" in command("INFO", "replication"), "the replica follows")
    found = findings(healthy)[1]
    assert severity(found, "replication") == "note" and "0 of 1 replicas" in found["replication"]["text"]
    command("CONFIG", "SET", "repl-diskless-sync-delay", "0")
    command("SET", "written", "1")
    until(lambda: re.search(rb"state=online,offset=[1-9]", command("INFO", "replication")), "the replica is in sync")
    assert severity(findings(healthy)[1], "replication") == "fine"
    command("ACL", "SETUSER", "default", "-wait")
    assert "+wait" in findings(healthy)[1]["replication"]["text"]
    healthy.use(healthy.server.url("?replicas=0"))
    assert "remove replicas=" in findings(healthy)[1]["replication"]["text"]
    doctor, found = findings(replica)
    assert doctor.code == 69 or (doctor.code == 78 and severity(found, "replication") == "danger")
    assert b"replica" in doctor.out + doctor.err


def test_doctor_warns_of_too_few_clients(healthy):
    healthy.server.command("CONFIG", "SET", "maxclients", "12")
    idle = [healthy.server.open() for _ in range(10)]
    doctor, found = findings(healthy)
    for connection in idle:
        connection.close()
    assert doctor.code == 78 and severity(found, "clients") == "danger" and "of 12" in found["clients"]["text"]


def test_doctor_of_a_server_that_runs_a_script_without_end(healthy):
    healthy.server.command("CONFIG", "SET", "busy-reply-threshold", "50")
    with healthy.server.open() as connection:
        connection.sendall(b"*3\r\n$4\r\nEVAL\r\n$17\r\nwhile true do end\r\n$1\r\n0\r\n")
        until(lambda: not healthy.server.responds(), "the server is busy")
        doctor, found = findings(healthy)
        healthy.server.command("SCRIPT", "KILL")
    assert doctor.code in (69, 78) and (b"BUSY" in doctor.out + doctor.err or b"script" in doctor.out + doctor.err)
    assert doctor.code == 69 or severity(found, "server") == "danger"


def test_doctor_without_a_server(healthy):
    healthy.server.stop()
    doctor = healthy.run("doctor")
    assert doctor.code == 69 and doctor.out == b"" and b"127.0.0.1" in doctor.err


def test_doctor_checks_every_command_that_the_scripts_call():
    with open(os.path.join(LUA, "check.lua")) as file:
        known = {line.split()[0] for line in re.findall(r"'([A-Z]+[^']*)'", file.read())}
    for name in os.listdir(LUA):
        if not name.endswith(".lua"):
            continue
        with open(os.path.join(LUA, name)) as file:
            called = set(re.findall(r"redis\.p?call\('([A-Za-z]+)'", file.read()))
        assert {command.upper() for command in called} <= known, name
