# SPDX-License-Identifier: MIT
"""Runs the subcommands with exactly the manual's rights. The servers must log nothing, and Redis must deny nothing.

usage: quiet_logs.py STORE BUILD

`holdfast self-test` is left out, because it kills clients.
"""
import contextlib
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from servers import PATIENCE_S, Server, code_blocks, manual, ports_in, redis, tool, until

KIND, BUILD = sys.argv[1:]
HOLDFAST = Path(BUILD, "cli/holdfast").resolve()
BUSY, DANGER = 75, 78
HOLD = "echo held; cat"

# What a server says of itself, or of a busy machine.
UNRELATED = re.compile(r"checkpoint|Buffer pool|[+-]tilt|[+-]sdown|took too long|slow fdatasync|fsync-ing")


def grant_sql(server):
    server.sql(tool(HOLDFAST, "schema", KIND))
    server.sql("CREATE USER locker;" + code_blocks("databases.md", "Permissions")[0])
    return [server.url.replace("app@", "locker@") + "?create=no&"]


def grant_redis(server):
    """The second URL of a single server is for a user with the narrower patterns of keys."""
    (usual,) = code_blocks("redis.md", "Permissions")
    url = server.url.replace("://", "://locker:secret@") + "?"
    for port in server.redis_ports():
        redis(port, usual)
        if KIND == "redis-cluster":
            redis(port, *code_blocks("redis.md", "Cluster"))
    if KIND == "redis-sentinel":
        for port in ports_in(server.url):
            redis(port, *code_blocks("redis.md", "Sentinel"))
        return [url + "sentinel-user=locker&sentinel-password=secret&"]
    if KIND == "redis":
        patterns = re.search(r"replace `~\*` with `(.*?)`", manual("redis.md", "Permissions"))[1]
        redis(server.port, usual.replace("locker", "narrow").replace("~*", patterns))
        return [url, url.replace("locker", "narrow") + "prefix=app:&"]
    return [url + "durable=yes&" if KIND == "redlock" else url]


def grant_etcd(server):
    script = f"""etcdctl user add root:root; etcdctl role add root; etcdctl user grant-role root root
        etcdctl user add app:secret
        {code_blocks("etcd.md", "Permissions")[0]}
        etcdctl auth enable"""
    variables = {"ETCDCTL_ENDPOINTS": f"127.0.0.1:{server.port}", "ETCDCTL_COMMAND_TIMEOUT": "60s"}
    tool("sh", "-ec", script, env=os.environ | variables)
    return [f"etcd://app:secret@127.0.0.1:{server.port}/jobs?"]


def grant_zookeeper(server):
    return [server.url.replace("://", "://app:secret@") + "?"]


GRANTS = {"mysql": grant_sql, "postgresql": grant_sql, "etcd": grant_etcd, "zookeeper": grant_zookeeper}


def holdfast(line, *codes):
    done = subprocess.run([HOLDFAST, *line.split()], input="", capture_output=True, text=True, timeout=PATIENCE_S)
    assert done.returncode in (codes or [0]), f"holdfast {line}: {done.returncode}, {done.stdout}{done.stderr}"
    return done.stdout.strip()


def start(line, script):
    return subprocess.Popen([HOLDFAST, *line.split(), "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def contend(name, holder_options, options):
    """Waiters give up at different stages, and others get the lock."""
    with start(f"run {holder_options} {name}", HOLD) as holder:
        assert holder.stdout.readline()
        waiters = [start(f"run {options} {name}", "true") for _ in range(2)]
        for wait in "0", "2ms", "10ms", "200ms":
            holdfast(f"run {options} -w {wait} {name} true", BUSY)
        for line in "ls", f"show {name}", "top --once --marks":
            holdfast(line)
    assert [process.wait(PATIENCE_S) for process in [holder, *waiters]] == [0, 0, 0]


def use_locks():
    contend("mutex", "", "")
    contend("rw", "-s", "-x")
    if KIND != "redlock":
        contend("fair", "--fair", "--fair")
        contend("permits", "--permits 2", "--permits 2 --weight 2")
    holdfast("run --supersede deploy true")
    holdfast("bench --seconds 1 renewal handoff herd")
    if KIND != "zookeeper":
        token = holdfast("lock --lease 5m token")
        for line in f"renew {token}", f"unlock {token}", "lock --lease 5m token", "break --yes token":
            holdfast(line)


def use_marks():
    for line in ("once --keep 1d --result work true", "once --keep 1d --result work true",
                 "once --keep 1d --force work true", "wait work", "once --every day --after work job true", "jobs",
                 "jobs job", "jobs --forget job", "break --yes work"):
        holdfast(line)
    holdfast("once --keep 1d --tries 1 failure false", 1)
    holdfast("wait -w 1.5 undone", BUSY)
    holdfast("run --queue 1 queue true")


def examine(server, user):
    for port in server.redis_ports() if KIND.startswith("red") else []:
        redis(port, f"ACL SETUSER {user} +config|get")
    holdfast("doctor --deadlocks", 0, DANGER)
    holdfast("metrics --marks")
    tool(HOLDFAST, "serve", text='{"id":1,"op":"hello","version":1}\n')


def complaints(server, logs):
    """Returns what the logs have got since they were last read."""
    if KIND == "mysql":  # MySQL itself logs an aborted client only at a higher verbosity
        until(lambda: "locker" not in server.sql("SHOW PROCESSLIST"), "the server ends the sessions")
    time.sleep(0.3)
    found = [line for log in logs for line in log.read().splitlines() if not UNRELATED.search(line)]
    if KIND == "mysql" and (count := server.sql("SHOW GLOBAL STATUS LIKE 'Aborted_clients'").split()[1]) != "0":
        found.append(f"{count} aborted clients")
    for port in {*server.redis_ports(), *ports_in(server.url)} if KIND.startswith("red") else []:
        found += [f"denied: {what}" for what in re.findall(r"^object\n(.*)", redis(port, "ACL LOG"), re.M)]
    return found


def main():
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=".")))
        server = Server(stack, BUILD, KIND, folder=folder)
        urls = GRANTS.get(KIND, grant_redis)(server)
        paths = [server.data_folder().parent / "log"] if KIND in ("mysql", "postgresql") else folder.glob("*/log")
        logs = [stack.enter_context(open(path)) for path in paths]
        assert logs
        complaints(server, logs)
        for url in urls:
            os.environ["HOLDFAST_STORE"] = url + "server-timeout=9s"
            use_locks()
            if KIND != "redlock":
                use_marks()
            examine(server, re.search(r"//(\w+)", url)[1])
        found = complaints(server, logs)
        print(*found, f"{KIND}: {len(found)} entries in {len(logs)} logs", sep="\n")
        return not found


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
