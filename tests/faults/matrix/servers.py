# SPDX-License-Identifier: MIT
"""Starts the servers of a store by with_store, and gives them the users and certificates that the cells need."""

import json
import os
import re
import shutil
import ssl
import subprocess
import tempfile
import urllib.parse
import urllib.request
from contextlib import ExitStack
from pathlib import Path

from harness import server
from process import now

TIMEOUT = 120


def tool(*argv: str, script: str = "") -> str:
    done = subprocess.run(argv, input=script, capture_output=True, text=True, timeout=TIMEOUT)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(argv)} exited with {done.returncode}: {done.stderr}")
    return done.stdout


def create_credentials(folder: Path) -> None:
    """Each certificate is its own CA, and its file has the key too."""
    (folder / "secret").write_text("secret\n")
    for name, hosts in ("local", "IP:127.0.0.1,DNS:localhost"), ("elsewhere", "DNS:elsewhere.example"):
        request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -keyout -".split()
        (folder / name).touch(0o600)
        (folder / name).write_text(tool(*request, "-subj", f"/CN={name}", "-addext", f"subjectAltName={hosts}"))


class Servers:
    """The servers of one store."""

    def __init__(self, store: str, build: Path, holdfast: Path, folder: Path) -> None:
        self.store, self.build, self.holdfast, self.folder = store, build, holdfast, folder
        self.running = ExitStack()
        self.ports: list[int] = []  # those of the URL
        self.announced: list[int] = []  # those that a client learns from the servers
        self.login_port = 0  # an etcd that has users serves no client without one, so there are two
        self.namespace = self.cluster = ""  # of Kubernetes; the folder has the credentials
        self.started = 0.0

    def launch(self, *options: str) -> str:
        """Returns the URL."""
        folder = tempfile.mkdtemp(prefix=self.store, dir=self.folder)
        os.chmod(folder, 0o755)
        servers = server(self.store, *options, build=self.build, cwd=folder, start_new_session=True)
        return self.running.enter_context(servers)

    def start(self) -> None:
        if self.store == "sqlite":
            return
        tls = [f"--argument=--ssl-{part}={self.folder}/local" for part in ("ca", "cert", "key")]
        url = self.launch(*(tls if self.store == "mysql" else []))
        self.started = now()
        self.ports = ports_in(url)
        if self.store.startswith("red"):
            self.prepare_redis()
        elif self.store != "zookeeper":
            getattr(self, f"prepare_{self.store}")(url)

    def stop(self) -> None:
        self.running.close()

    def prepare_redis(self) -> None:
        def redis(port: int, command: str) -> str:
            return tool("redis-cli", "-p", str(port), *command.split())

        if self.store == "redis-cluster":
            self.announced = ports_in(redis(self.ports[0], "CLUSTER NODES"))
        if self.store == "redis-sentinel":
            master = redis(self.ports[0], "SENTINEL GET-MASTER-ADDR-BY-NAME holdfast").split()[1]
            self.announced = [int(master), *ports_in(redis(self.ports[0], "SENTINEL REPLICAS holdfast"))]
        for port in {*self.ports, *self.announced}:
            redis(port, "ACL SETUSER matrix on >secret ~* &* +@all")

    def prepare_etcd(self, url: str) -> None:
        (self.login_port,) = ports_in(self.launch())
        for command in (
            "user add root:root",
            "user grant-role root root",
            "user add matrix:secret",
            "user grant-role matrix root",
            "auth enable",
        ):
            tool("etcdctl", f"--endpoints=127.0.0.1:{self.login_port}", "--command-timeout=60s", *command.split())

    def schema(self) -> str:
        return tool(str(self.holdfast), "schema", self.store)

    def prepare_mysql(self, url: str) -> None:
        user = "CREATE USER matrix IDENTIFIED BY 'secret'; GRANT ALL ON *.* TO matrix;\n"
        client = f"mariadb --no-defaults -h 127.0.0.1 -P {self.ports[0]} -u app locks"
        tool(*client.split(), script=user + self.schema())

    def prepare_postgresql(self, url: str) -> None:
        def sql(script: str) -> str:
            return tool("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", url, script=script).strip()

        data = Path(sql("SHOW data_directory"))
        shutil.copy(self.folder / "local", data)
        os.chown(data / "local", data.stat().st_uid, data.stat().st_gid)
        (data / "pg_hba.conf").write_text("host all matrix all scram-sha-256\nhost all app all trust\n")
        sql(f"{self.schema()}\nCREATE SCHEMA locks; SET search_path = locks;\n{self.schema()}")
        sql("COMMENT ON TABLE locks.holdfast_lock IS 'holdfast: separate'")
        files = "".join(f"ALTER SYSTEM SET ssl_{part}_file = 'local';\n" for part in ("ca", "cert", "key"))
        sql(f"{files}ALTER SYSTEM SET ssl = on; SELECT pg_reload_conf()")
        sql("CREATE USER matrix SUPERUSER PASSWORD 'secret'")

    def prepare_kubernetes(self, url: str) -> None:
        """Gives all rights to the user of the client certificate."""
        parts = urllib.parse.urlsplit(url)
        token = Path(urllib.parse.parse_qs(parts.query)["token-file"][0])
        self.namespace, self.cluster = parts.path[1:], str(token.parent)
        binding = {
            "metadata": {"name": self.namespace},
            "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
            "subjects": [{"kind": "User", "name": "strict"}],
        }
        request = urllib.request.Request(
            f"https://{parts.netloc}/apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
            json.dumps(binding).encode(),
            {"Authorization": f"Bearer {token.read_text().strip()}", "Content-Type": "application/json"},
        )
        trust = ssl.create_default_context(cafile=f"{self.cluster}/certificates/ca.pem")
        trust.verify_flags &= ~ssl.VERIFY_X509_STRICT
        direct = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=trust)
        )
        direct.open(request, timeout=TIMEOUT).close()


def ports_in(text: str) -> list[int]:
    return [int(port) for port in re.findall(r"127\.0\.0\.1:(\d+)", text)]
