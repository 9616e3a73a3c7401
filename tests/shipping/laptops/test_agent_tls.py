# SPDX-License-Identifier: MIT
"""TLS on Windows trusts the CA that the URL names, or else those of the system's store.

Under Wine 8, libpq's stat() fails for every file, so it can use no TLS. Only Redis is tested here.
"""
import contextlib
import hashlib
import socket
import ssl
import struct
import subprocess
import tempfile
from pathlib import Path
from urllib.parse import quote

import pytest

from agents import WINE, Agent, hello, windows_path
from workers import Worker, until

ROOTS = r"HKCU\Software\Microsoft\SystemCertificates\Root\Certificates"
HASH, PURPOSES, CERTIFICATE = 3, 9, 32  # the numbers of a certificate's properties
FOR_SERVERS = bytes.fromhex("300a06082b06010505070301")
FOR_PROGRAMS = bytes.fromhex("300a06082b06010505070303")


@pytest.fixture(autouse=True)
def no_other_cas(monkeypatch):
    for variable in "SSL_CERT_FILE", "SSL_CERT_DIR":
        monkeypatch.delenv(variable, raising=False)


@pytest.fixture(scope="module")
def folder():
    """It has a CA, and a server's certificate for 127.0.0.1."""
    with tempfile.TemporaryDirectory() as path:
        new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        signed = ["-CA", "cä.pem", "-CAkey", "ca.key", "-addext", "subjectAltName=IP:127.0.0.1"]
        for options in (["-subj", "/CN=ca", "-keyout", "ca.key", "-out", "cä.pem"],
                        ["-subj", "/CN=server", "-keyout", "server.key", "-out", "server.pem", *signed]):
            subprocess.run([*new, *options], cwd=path, check=True, capture_output=True)
        yield Path(path)


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture(scope="module")
def url(folder):
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    with Worker(["redis-server", "--bind", "127.0.0.1", "--port", "0", "--tls-port", str(port), "--dir", folder,
                 "--logfile", "log", "--tls-auth-clients", "no", "--tls-cert-file", folder / "server.pem",
                 "--tls-key-file", folder / "server.key"]):
        until(lambda: listens(port), "Redis")
        yield f"rediss://127.0.0.1:{port}?tls=yes"


@contextlib.contextmanager
def in_the_store(ca, purposes):
    """Adds a root to the store of Wine's prefix."""
    certificate = ssl.PEM_cert_to_DER_cert(ca.read_text())
    digest = hashlib.sha1(certificate).digest()
    properties = {HASH: digest, PURPOSES: purposes, CERTIFICATE: certificate}
    blob = b"".join(struct.pack("<III", key, 1, len(value)) + value for key, value in properties.items() if value)
    key = rf"{ROOTS}\{digest.hex().upper()}"
    subprocess.run([WINE, "reg", "add", key, "/v", "Blob", "/t", "REG_BINARY", "/d", blob.hex(), "/f"], check=True,
                   capture_output=True)
    try:
        yield
    finally:
        subprocess.run([WINE, "reg", "delete", key, "/f"], check=True, capture_output=True)


def assert_locks(url, name):
    with Agent() as agent:
        grant = agent.open(url + "&server-timeout=30s").must("mutex", names=[name])
        agent.must("release", of=grant["id"])


def assert_distrusts(url):
    reply = hello(url + "&server-timeout=30s")
    assert reply["status"] == "HF_EREFUSED" and "certificate" in reply["text"], reply


def test_a_named_ca(url, folder, name):
    assert_locks(f"{url}&ca={quote(windows_path(folder / 'cä.pem'))}", name)


@pytest.mark.parametrize("purposes", [None, FOR_SERVERS], ids=["any", "servers"])
def test_a_ca_counts_while_the_system_has_it(url, folder, name, purposes):
    with in_the_store(folder / "cä.pem", purposes):
        assert_locks(url, name)
    assert_distrusts(url)


def test_a_ca_for_signing_programs_does_not_count(url, folder):
    with in_the_store(folder / "cä.pem", FOR_PROGRAMS):
        assert_distrusts(url)
