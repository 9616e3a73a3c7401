# SPDX-License-Identifier: MIT
"""Builds the URL by which one client of a cell reaches the servers, with every address on the client's own link."""

import functools
import os
import shutil
import ssl
import urllib.parse
from pathlib import Path

from cell import Cell
from factors import DATABASES, URL_OPTIONS
from harness.link import Link
from harness.servers import LOOPBACK
from servers import Servers


@functools.cache
def tls_context(folder: Path, label: str) -> ssl.SSLContext | None:
    """The server's side for a value of the factor "tls". A client that ignored its options would fail with it."""
    if label == "no":
        return None
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / ("local" if label in ("yes", "client") else "elsewhere"))
    context.num_tickets = 0  # no client resumes a session
    context.set_alpn_protocols(["h2", "http/1.1"])
    if label == "client":
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_verify_locations(folder / "local")
    return context


class Route:
    def __init__(self, cell: Cell, servers: Servers, folder: Path, role: str) -> None:
        self.cell, self.servers, self.folder, self.own = cell, servers, folder, folder / role
        self.link = Link(cell.round_trip / 2)
        self.url = ""
        self.env: dict[str, str] = {}
        self.fields = {name: str(servers.folder / name) for name in ("local", "elsewhere", "secret")}
        self.fields.update(
            group=str(os.getegid()), socket=str(self.own), account=str(self.own), cluster=servers.cluster
        )

    async def open(self) -> None:
        base = await self.base()
        options = "&".join(self.cell.texts(URL_OPTIONS)).format_map(self.fields)
        self.url = f"{base}?{options}" if options else base

    async def base(self) -> str:
        """The URL without its options."""
        store = self.cell.store
        if store == "sqlite":
            return f"sqlite://{self.folder}/locks.db"
        if store == "kubernetes":
            return await self.kubernetes()
        user = {"inline": "matrix:secret@", "no": "app@" if store in DATABASES else ""}.get(self.cell["login"], "")
        if self.cell["address"] == "socket":
            await self.link.socket_to(self.servers.ports[0], str(self.own))
            return f"mysql://{user}localhost/locks" if store == "mysql" else f"redis+unix://{user}{self.own}"
        hosts = [f"{LOOPBACK}:{port}" for port in await self.ports()]
        if self.cell["address"] == "server":
            scheme, database = "rediss" if self.cell.has("tls") else "redis", "/2" if self.cell.has("db") else ""
            self.fields["server"] = urllib.parse.quote(f"{scheme}://{user}{hosts.pop()}{database}", safe="")
        paths = {"redis-sentinel": "/holdfast", "mysql": "/locks", "postgresql": "/postgres"}
        path = f"/{self.folder.name}" if store in ("zookeeper", "etcd") else paths.get(store, "")
        return f"{store}://{user}{','.join(hosts)}{path}"

    async def ports(self) -> list[int]:
        cell, servers, link = self.cell, self.servers, self.link
        tls = None if cell.store in DATABASES else tls_context(servers.folder, cell["tls"])
        for port in servers.announced:
            link.announced[port] = await link.to(port, tls)
        if cell.store == "redis-sentinel":
            tls = tls if cell["sentinel-tls"] == "same" else tls_context(servers.folder, cell["sentinel-tls"])
            link.announced |= {port: await link.to(port, tls) for port in servers.ports}
        if link.announced:
            return [link.announced[port] for port in servers.ports]
        ports = [servers.login_port] if cell.store == "etcd" and cell.has("login") else servers.ports
        return [await link.to(port, tls) for port in ports * (3 if cell["address"] == "three" else 1)]

    async def kubernetes(self) -> str:
        port, namespace = await self.link.to(self.servers.ports[0]), self.servers.namespace
        if self.cell["login"] not in ("kubeconfig", "pod"):
            return f"kubernetes://{LOOPBACK}:{port}/{namespace}"
        self.own.mkdir()
        shutil.copy(f"{self.servers.cluster}/token", self.own)
        shutil.copy(f"{self.servers.cluster}/certificates/ca.pem", self.own / "ca.crt")
        (self.own / "namespace").write_text(namespace)
        server = f"server: 'https://{LOOPBACK}:{port}'"
        (self.own / "config").write_text(
            f"contexts: [{{name: matrix, context: {{cluster: c, user: u, namespace: {namespace}}}}}]\n"
            f"clusters: [{{name: c, cluster: {{{server}, certificate-authority: ca.crt}}}}]\n"
            "users: [{name: u, user: {tokenFile: token}}]\n"
        )
        self.env = {"KUBERNETES_SERVICE_HOST": LOOPBACK, "KUBERNETES_SERVICE_PORT": str(port)}
        return "kubernetes:"
