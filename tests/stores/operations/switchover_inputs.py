# SPDX-License-Identifier: MIT
"""Gives a script of examples/switchover wrong inputs. It must refuse them without stopping a server's writes.

A second set of servers stands for another service, whose host or name the operator has given by mistake.

usage: switchover_inputs.py postgresql|mysql|redis-sentinel BUILD
"""

import contextlib
import os
import re
import socket
import subprocess
import sys
from pathlib import Path

from servers import PATIENCE_S, SCRIPTS, Server, redis, until
from switchover import STORES


def as_user(url, user):
    return re.sub(r"//([^@/]*@)?", f"//{user}@", url)


def mixed_up(right, other):
    wrong = [{"OLD": right["NEW"]}, {"NEW": right["OLD"]}, {"OLD": right["NEW"], "NEW": right["OLD"]}]
    return [*wrong, {"OLD": other["OLD"]}, {"NEW": other["NEW"]}]


def start_neighbour(store, stack, build):
    """It is further on, so its replica seems to have caught up with our server."""
    other = type(store)(stack, build)
    other.prepare(1)
    other.old.sql("CREATE TABLE stock (id int);" + "INSERT INTO stock VALUES (1);" * 100)
    return other


def postgresql(store, stack, build):
    other = start_neighbour(store, stack, build)
    other.old.sql("SELECT pg_switch_wal(); INSERT INTO stock VALUES (1)")
    store.old.sql("CREATE ROLE clerk LOGIN; CREATE ROLE admin LOGIN SUPERUSER PASSWORD 'secret'")
    for server in store.old, store.new:
        rules, loaded = Path(server.sql("SHOW hba_file")), server.sql("SELECT pg_conf_load_time()")
        rules.write_text("host all admin all scram-sha-256\nhost all clerk all trust\n" + rules.read_text())
        server.sql("SELECT pg_reload_conf()")
        until(lambda s=server, old=loaded: s.sql("SELECT pg_conf_load_time()") != old, "the server reloads")
    right = store.inputs()
    wrong = [{name: as_user(url, user)} for name, url in right.items() for user in ("clerk", "admin:wrong", "nobody")]
    servers = store.old, store.new, other.old, other.new
    state = "SELECT pg_conf_load_time(), pg_is_in_recovery()"
    return wrong + mixed_up(right, other.inputs()), lambda: [server.sql(state) for server in servers]


def mysql(store, stack, build):
    other = start_neighbour(store, stack, build)
    store.old.sql("CREATE USER clerk, deputy; GRANT ALL ON *.* TO deputy; REVOKE RELOAD ON *.* FROM deputy")
    right = store.inputs()
    logins = "--user=clerk", "--password=wrong", "--user=nobody"
    wrong = [{name: f"{options} {login}"} for name, options in right.items() for login in logins]
    wrong += [{"NEW": right["NEW"] + " --user=deputy"}]
    servers = store.old, store.new, other.old, other.new
    for server in servers:
        server.sql("SET GLOBAL log_output = 'TABLE', GLOBAL general_log = ON")
    state = "SELECT @@read_only, count(*) FROM mysql.general_log WHERE argument LIKE 'SET %read_only = O%'"
    return wrong + mixed_up(right, other.inputs()), lambda: [server.sql(state) for server in servers]


def sentinel(store, stack, build):
    other = Server(stack, build, "redis")
    master, replica, _ = store.servers.redis_ports()
    redis(store.servers.port, f"SENTINEL MONITOR carts 127.0.0.1 {other.port} 1")
    redis(master, "ACL SETUSER clerk on >secret ~* +@all -config")
    redis(master, "ACL SETUSER deputy on >secret ~* +@all -eval")
    redis(store.servers.port, "ACL SETUSER clerk on >secret +ping")
    right = store.inputs()
    wrong = [{"NAME": "mymaster"}, {"NAME": "carts"}, {"OLD": right["SENTINEL"]}, {"SENTINEL": right["OLD"]}]
    wrong += [{"OLD": f"redis://127.0.0.1:{port}"} for port in (replica, other.port)]
    wrong += [{"OLD": as_user(right["OLD"], user)} for user in ("clerk:secret", "deputy:secret")]
    wrong += [{"SENTINEL": as_user(right["SENTINEL"], "clerk:secret")}]
    private = Server(stack, build, "redis")  # redis-cli goes on after a wrong password, unless the server needs one
    redis(private.port, "CONFIG SET requirepass secret")
    wrong += [{name: f"redis://default:wrong@127.0.0.1:{private.port}"} for name in ("OLD", "SENTINEL")]

    def state(port):
        return redis(port, "SET cart 1"), "NOREPLICAS" in redis(port, "INFO errorstats")

    return wrong, lambda: [state(master), state(other.port)]


KINDS = {"postgresql": postgresql, "mysql": mysql, "redis-sentinel": sentinel}


def wrong_anywhere(right, stack):
    """One port refuses connections, and the other never answers."""
    closed, silent = stack.enter_context(socket.socket()), stack.enter_context(socket.create_server(("127.0.0.1", 0)))
    closed.bind(("127.0.0.1", 0))
    yield from ({"LIMIT": limit} for limit in ("7s", "0"))
    for name in sorted(right.keys() - {"NAME"}):
        for port in closed.getsockname()[1], silent.getsockname()[1]:
            yield {name: re.sub(r"(127.0.0.1:|--port=)\d+", rf"\g<1>{port}", right[name]), "LIMIT": "3"}


def main(kind, build):
    set_up = KINDS[kind]
    command = [SCRIPTS / f"{kind}.sh"]
    with contextlib.ExitStack() as stack:
        store = STORES[kind](stack, Path(build))
        store.prepare(1)
        mistakes, state = set_up(store, stack, Path(build))
        right, before = store.inputs(), state()
        for mistake in [*mistakes, *wrong_anywhere(right, stack)]:
            env = os.environ | right | mistake
            done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
            print(mistake, done.stderr.splitlines()[-1:], flush=True)
            assert state() == before
            assert done.returncode != 0 and "Nothing was changed" in done.stderr
        store.switch()


main(*sys.argv[1:])
