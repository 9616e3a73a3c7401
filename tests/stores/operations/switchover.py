# SPDX-License-Identifier: MIT
"""Runs a script of examples/switchover, while holders, waiters, `once` and pollers are at work."""
import argparse
import contextlib
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from harness import Relay
from jobs import Jobs, traffic
from servers import PATIENCE_S, SCRIPTS, Server, ports_in, redis, tool, until


def run_script(name, **variables):
    """In a session of its own, the script does not share its processor time with the jobs."""
    variables = {"LIMIT": "20"} | variables  # for a busy machine
    began = time.monotonic()
    tool(SCRIPTS / name, env=os.environ | variables, start_new_session=True)
    print(f"the script took {time.monotonic() - began:.1f} s", flush=True)


class PostgreSQL:
    """Each switchover gets a new standby. The URL has an address that moves, or else it lists both servers."""

    def __init__(self, stack, build):
        self.stack, self.build = stack, build
        self.old, self.new = None, Server(stack, build, "postgresql")
        self.address = stack.enter_context(Relay(self.new.url))

    def start_standby(self):
        with tempfile.TemporaryDirectory(dir=".") as folder:
            data = Path(folder, "postgresql").resolve()
            tool("pg_basebackup", "-NR", "-c", "fast", "-d", self.old.url, "-D", data)
            with open(data / "postgresql.auto.conf", "a") as settings:  # as a former primary has it
                settings.write("default_transaction_read_only = on\n")
            tool("chown", "-R", f"--reference={self.old.data_folder()}", data)
            return Server(self.stack, self.build, "postgresql", HF_PREPARED=str(data.parent))

    def prepare(self, number):
        if self.old:
            self.old.stop()
        self.old = self.new
        self.new = self.start_standby()
        return self.address.url if number % 2 else self.old.url.replace("@", f"@127.0.0.1:{self.new.port},")

    def inputs(self):
        return {"OLD": self.old.url, "NEW": self.new.url}

    def switch(self, **variables):
        run_script("postgresql.sh", **self.inputs() | variables)
        self.address.target = self.new.port


class MySQL:
    """Two servers take turns."""

    def __init__(self, stack, build):
        settings = ["--log-bin=binlog", "--loose-gtid-mode=ON", "--loose-enforce-gtid-consistency"]
        self.old, self.new = (Server(stack, build, "mysql", f"--server-id={i}", *settings, HF_PREPARED=folder)
                              for i, folder in enumerate(self.own_folders(stack), 1))
        self.address = stack.enter_context(Relay(self.new.url))
        self.is_mariadb = "MariaDB" in self.new.sql("SELECT VERSION()")

    @staticmethod
    def own_folders(stack):
        """Copies of one prepared folder would have the same server_uuid."""
        return [stack.enter_context(tempfile.TemporaryDirectory(dir=Path.cwd())) for _ in range(2)]

    def prepare(self, _):
        self.old, self.new = self.new, self.old
        if self.is_mariadb:
            follow = f"""SET GLOBAL gtid_slave_pos = '{self.old.sql("SELECT @@gtid_binlog_pos")}';
                CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = {self.old.port}, MASTER_USER = 'app',
                MASTER_USE_GTID = slave_pos, MASTER_SSL = 0"""
        else:
            follow = f"""CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = {self.old.port},
                SOURCE_USER = 'app', SOURCE_AUTO_POSITION = 1"""
        self.new.sql(f"SET GLOBAL read_only = ON; {follow}; START REPLICA")
        self.await_replica()
        return self.address.url

    def await_replica(self):
        until(lambda: "\tYes\tYes\t" in self.new.sql("SHOW REPLICA STATUS"), "the replica connects")

    def inputs(self):
        return {"OLD": " ".join(self.old.mysql_options()), "NEW": " ".join(self.new.mysql_options())}

    def switch(self, **variables):
        run_script("mysql.sh", **self.inputs() | variables)
        self.address.target = self.new.port


class Sentinel:
    def __init__(self, stack, build):
        self.servers = Server(stack, build, "redis-sentinel")

    def prepare(self, _):
        for port in ports_in(self.servers.url):
            until(lambda: redis(port, "SENTINEL REPLICAS holdfast").count("master-link-status\nok") == 2,
                  "the Sentinels see both replicas connected")
        return self.servers.url

    def inputs(self):
        return {"OLD": f"redis://127.0.0.1:{self.servers.redis_ports()[0]}",
                "SENTINEL": f"redis://127.0.0.1:{self.servers.port}", "NAME": "holdfast"}

    def switch(self, **variables):
        old = self.servers.redis_ports()[0]
        run_script("redis-sentinel.sh", **self.inputs() | variables)
        assert self.servers.redis_ports()[0] != old


class Cluster:
    """Every master is replaced."""

    def __init__(self, stack, build):
        self.servers = Server(stack, build, "redis-cluster")

    def prepare(self, _):
        until(lambda: len(self.replicas()) == 3, "the replicas connect")
        return self.servers.url

    def replicas(self):
        return [port for port in self.servers.redis_ports() if "link_status:up" in redis(port, "INFO replication")]

    def switch(self):
        for port in self.replicas():
            redis(port, "CLUSTER FAILOVER")
            until(lambda: "role:master" in redis(port, "INFO replication"), "the replica takes over")


STORES = {"postgresql": PostgreSQL, "mysql": MySQL, "redis-sentinel": Sentinel, "redis-cluster": Cluster}


@contextlib.contextmanager
def follower(jobs, name):
    """`show --follow` must see a holder that comes after the block."""
    lines = jobs.folder / f"{name}.lines"
    command = [jobs.holdfast, "show", "--store", jobs.url, "--follow", name]
    with open(lines, "w") as output, subprocess.Popen(command, stdout=output) as process:
        try:
            until(lambda: " free" in lines.read_text(), "show --follow begins")
            yield
            jobs.start("run", name, until_file=name)
            until(lambda: " held" in lines.read_text(), "show --follow finds the new server")
            jobs.finish(name)
        finally:
            process.terminate()


def start_work(jobs, prefix):
    """A wait for several names reads them with one scan, and a wait for one name does not."""
    works = [f"{prefix}invoices-{number}" for number in range(3)]
    jobs.call("wait", f"{prefix}wait", "-w", "1h", "--quiet", *works)
    jobs.start("once", f"{prefix}mail", "--quiet", "--after", works[0])
    for name in [*works, works[0]]:
        jobs.start("once", name, "--quiet", until_file=f"{prefix}over")
    for _ in range(2):
        jobs.start("run", f"{prefix}backup", until_file=f"{prefix}over")
    for name in [*works, f"{prefix}backup", f"{prefix}busy", f"{prefix}order-1"]:
        jobs.await_count("begin", name)


def switch_once(store, jobs, prefix):
    with follower(jobs, f"{prefix}leader"), traffic(jobs, prefix, pause_s=0.3):
        start_work(jobs, prefix)
        store.switch()
        jobs.start("run", f"{prefix}backup")
    jobs.finish(f"{prefix}over")
    for key in [key for key in jobs.keys if key.startswith(f"{prefix}order")]:  # a lost mark becomes a second run
        jobs.start("once", key, "--quiet").wait(PATIENCE_S)
    jobs.await_exits(prefix)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("store", choices=STORES)
    parser.add_argument("build", type=Path)
    parser.add_argument("--count", type=int, default=1, help="the number of switchovers")
    parser.add_argument("--lease", type=int, default=30, help="in seconds; a busy machine needs more")
    options = parser.parse_args()
    with contextlib.ExitStack() as servers, contextlib.ExitStack() as callers:
        store = STORES[options.store](servers, options.build)
        jobs = Jobs(callers, options.build.resolve() / "cli/holdfast", None, options.lease)
        for number in range(1, options.count + 1):
            jobs.url = store.prepare(number)
            if number == 1:  # this job must renew its lock on every server
                jobs.start("run", "daemon", until_file="over")
                jobs.await_count("begin", "daemon")
            switch_once(store, jobs, f"{number}-")
        jobs.finish("over")
        return jobs.report(f"{options.store}, {options.count} switchovers")


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
