# SPDX-License-Identifier: MIT
"""The tests' API server as its administrator sees it, a proxy before it, and a user of Holdfast."""
import http.client
import http.server
import json
import os
import re
import ssl
import subprocess
import threading
import time
import uuid
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Callable, Optional

import yaml
from agents import Agent, Client, until

FOLDER = Path(os.environ["HF_KUBE_SERVER"])
CERTIFICATES = FOLDER / "certificates"
CA = CERTIFICATES / "ca.pem"
PORT = int((FOLDER / "port").read_text())
TOKEN = (FOLDER / "token").read_text().strip()
TLS = ssl.create_default_context(cafile=CA)
HOLDFAST = os.environ["HOLDFAST"]
PATIENCE = 60  # seconds
VERBS = ["get", "list", "watch", "create", "update", "delete"]


def send(method: str, path: str, body: bytes, headers: dict[str, str]) -> tuple[int, bytes]:
    connection = http.client.HTTPSConnection("127.0.0.1", PORT, context=TLS, timeout=PATIENCE)
    connection.request(method, path, body, headers)
    reply = connection.getresponse()
    result = reply.status, reply.read()
    connection.close()
    return result


def api(method: str, path: str, body: Any = None) -> Any:
    headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"}
    code, text = send(method, path, json.dumps(body).encode() if body is not None else b"", headers)
    assert code < 300, text
    return json.loads(text)


class Namespace:
    def __init__(self) -> None:
        self.name = f"n{uuid.uuid4().hex[:10]}"
        self.url = f"kubernetes://127.0.0.1:{PORT}/{self.name}?ca={CA}&token-file={FOLDER}/token"
        api("POST", "/api/v1/namespaces", {"metadata": {"name": self.name}})

    def path(self, version: str, rest: str) -> str:
        return f"/{'apis' if '/' in version else 'api'}/{version}/namespaces/{self.name}/{rest}"

    def create(self, manifest: Any) -> None:
        plural = manifest["kind"].lower() + "s"
        api("POST", self.path(manifest["apiVersion"], f"{plural}?fieldValidation=Strict"), manifest)

    def leases(self) -> dict[str, Any]:
        items = api("GET", self.path("coordination.k8s.io/v1", "leases"))["items"]
        return {item["metadata"]["name"]: item for item in items}

    def may(self, user: str, verb: str) -> bool:
        """On the Lease "job"."""
        what = {"namespace": self.name, "group": "coordination.k8s.io", "resource": "leases", "name": "job"}
        review = {"spec": {"user": user, "resourceAttributes": {**what, "verb": verb}}}
        return api("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", review)["status"]["allowed"]

    def grant(self, user: str, verbs: list[str] = VERBS, **more: Any) -> str:
        """Returns the name of the Role, once it is in effect."""
        name, group = uuid.uuid4().hex, "rbac.authorization.k8s.io"
        head = {"apiVersion": f"{group}/v1", "metadata": {"name": name}}
        rule = {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": verbs, **more}
        self.create({**head, "kind": "Role", "rules": [rule]})
        self.create({**head, "kind": "RoleBinding", "roleRef": {"apiGroup": group, "kind": "Role", "name": name},
                     "subjects": [{"kind": "User", "name": user}]})
        until(lambda: self.may(user, verbs[0]), "the Role applies", PATIENCE)
        return name

    def user_of(self, account: str) -> str:
        return f"system:serviceaccount:{self.name}:{account}"

    def token_of(self, account: str) -> str:
        return api("POST", self.path("v1", f"serviceaccounts/{account}/token"), {"spec": {}})["status"]["token"]

    def new_account(self, account: str) -> str:
        """Returns a token of it."""
        self.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": account}})
        return self.token_of(account)

    def kubeconfig(self, user: Any = None, cluster: Any = None, port: int = PORT) -> Any:
        """By default the administrator's."""
        cluster = {"certificate-authority": str(CA)} if cluster is None else cluster
        return {
            "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "c", "user": "u", "namespace": self.name}}],
            "clusters": [{"name": "c", "cluster": {"server": f"https://127.0.0.1:{port}", **cluster}}],
            "users": [{"name": "u", "user": {"token": TOKEN} if user is None else user}],
        }


@dataclass
class User:
    """Runs programs in a folder, with only the variables of `env`."""

    home: Path
    env: dict[str, str]
    processes: list[subprocess.Popen[str]] = field(default_factory=list)
    clients: list[Client] = field(default_factory=list)

    def write(self, name: str, content: Any) -> Path:
        path = self.home / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content if isinstance(content, str) else yaml.safe_dump(content))
        return path

    def script(self, name: str, text: str) -> Path:
        path = self.write(name, f"#!/bin/sh\n{text}\n")
        path.chmod(0o755)
        return path

    def use(self, kubeconfig: Any) -> None:
        self.env["KUBECONFIG"] = str(self.write("kubeconfig", kubeconfig))

    def enter_pod(self, namespace: Namespace, token: str) -> str:
        """Mounts a token as the kubelet does, or replaces it. Returns the URL for this folder."""
        version = self.home / "account" / uuid.uuid4().hex
        for name, text in ("token", token), ("namespace", namespace.name), ("ca.crt", CA.read_text()):
            self.write(str(version / name), text)
            if not (version.parent / name).is_symlink():
                (version.parent / name).symlink_to(f"..data/{name}")
        (version.parent / "next").symlink_to(version)
        (version.parent / "next").rename(version.parent / "..data")
        self.env.update(KUBERNETES_SERVICE_HOST="127.0.0.1", KUBERNETES_SERVICE_PORT=str(PORT))
        return f"kubernetes:?service-account={version.parent}"

    def start(self, *argv: str, stderr: Any = None) -> subprocess.Popen[str]:
        process = subprocess.Popen(argv, cwd=self.home, env=self.env, text=True, stdin=subprocess.PIPE,
                                   stdout=subprocess.PIPE, stderr=stderr)
        self.processes.append(process)
        return process

    def holdfast(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Repeats a command that a busy machine has made miss its server timeout."""
        end = time.monotonic() + PATIENCE
        while True:
            ended = subprocess.run([HOLDFAST, *words], cwd=self.home, env=self.env, text=True, timeout=PATIENCE,
                                   stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            if not re.search(" in time|timed out", ended.stdout) or time.monotonic() > end:
                return ended

    def locks(self, url: str = "kubernetes:") -> None:
        ended = self.holdfast("run", "--store", url, uuid.uuid4().hex, "--", "true")
        assert ended.returncode == 0, ended.stdout

    def refusal(self, url: str = "kubernetes:") -> str:
        ended = self.holdfast("run", "--store", url, "job", "--", "true")
        assert ended.returncode in (64, 69), ended.stdout
        return ended.stdout

    def client(self, url: str = "kubernetes:", *options: int) -> Client:
        """A client of the library that stays open."""
        env = {**self.env, "HF_SERVER_TIMEOUT_MS": "25000"}
        agent = Agent("holdfast", [os.environ["HF_INTEROP_AGENT"]], self.home / "agent.log", env)
        self.clients.append(Client(agent, url, *options, own_agent=True))
        return self.clients[-1]


class Forwarder(http.server.BaseHTTPRequestHandler):
    server: "Front"

    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        path = self.path.removeprefix("/gateway")
        is_faked = bool(self.server.fakes) and "/leases" in path
        self.server.seen.append((time.monotonic(), self.path))
        fake = self.server.fakes.pop(0) if is_faked else self.server.intercept(self.command, path)
        code, text = fake or send(self.command, path, body, dict(self.headers))
        self.send_response(code)
        self.send_header("Content-Length", str(len(text)))
        if code == 429 and self.server.retry_after is not None:
            self.send_header("Retry-After", str(self.server.retry_after))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_POST = do_PUT = do_DELETE = forward

    def log_message(self, *_: Any) -> None:
        pass


class Front(http.server.ThreadingHTTPServer):
    """A gateway without watches. It answers the next requests for Leases from `fakes`, and others by `intercept`."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Forwarder)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(CERTIFICATES / "good.pem", CERTIFICATES / "good.key")
        self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.port = self.server_address[1]
        self.fakes: list[tuple[int, bytes]] = []
        self.intercept: Callable[[str, str], Optional[tuple[int, bytes]]] = lambda method, path: None
        self.retry_after: Optional[int] = None
        self.seen: list[tuple[float, str]] = []
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
