# SPDX-License-Identifier: MIT
"""The servers that with_store has started, and the two ways to them: direct, and through a relay."""

import re
import socket
import ssl
import urllib.parse
from pathlib import Path

from library import Client, Library, ms
from protocols import PROTOCOLS

LOOPBACK = "127.0.0.1"
PORT = re.compile(r"(?<=127\.0\.0\.1:)\d+")
LACKS = {"redlock": {"once", "job", "tries", "semaphore", "fair"}, "zookeeper": {"token"}}


class Store:
    def __init__(self, name, url, build):
        self.name, self.protocol, self.lacks = name, PROTOCOLS[name], LACKS.get(name, set())
        self.url = self.relayed_url = url
        self.tls, self.login, self.majority = None, b"", []
        if name == "redlock":
            self.url = self.relayed_url = ",".join(url.split(",")[:3]) + "?durable=yes&fence=majority"
            self.majority = [int(port) for port in PORT.findall(url)[:2]]
        elif name == "postgresql":
            self.relayed_url += "?sslmode=disable&gssencmode=disable"
        elif name == "kubernetes":
            self.act_as_kubectl_proxy()
        self.holdfast = str(build / "cli/holdfast")
        self.library = Library(build / "src/libholdfast.so.0")
        # All trials share these. They are two, because the handles of one client exclude each other without the store.
        self.rival, self.witness = (Client(self.library, self.url, lease=90, timeout=30) for _ in range(2))

    def act_as_kubectl_proxy(self):
        base, _, query = self.url.partition("?")
        options = dict(urllib.parse.parse_qsl(query))
        self.relayed_url = f"{base}?tls=no"
        self.login = b"\r\nAuthorization: Bearer " + Path(options["token-file"]).read_bytes().strip()
        self.tls = ssl.create_default_context(cafile=options["ca"])
        self.tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        self.tls.maximum_version = ssl.TLSVersion.TLSv1_2  # so that a readable socket has data

    def connect(self, port):
        server = socket.create_connection((LOOPBACK, port), 30)
        server.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self.tls.wrap_socket(server, server_hostname=LOOPBACK) if self.tls else server

    def with_login(self, message):
        return message.replace(b"\r\n", self.login + b"\r\n", 1)

    def close(self):
        for client in self.rival, self.witness:
            client.plain("hf_close", client.pointer, ms(0))
