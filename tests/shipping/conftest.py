# SPDX-License-Identifier: MIT
"""The servers of the tests, and their certificate."""

import tempfile
import uuid
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from support import HOST, conda, output, server

collect_ignore = ["install", "laptops", "portable", "publishing"]  # suites with runners of their own


@pytest.fixture(scope="session")
def keys():
    """A certificate for HOST and localhost that is its own CA. The servers' users may read it."""
    with tempfile.TemporaryDirectory() as name:
        certificate, key = Path(name, "certificate.pem"), Path(name, "key.pem")
        request = f"req -x509 -newkey rsa:2048 -nodes -subj /CN={HOST} -addext subjectAltName=DNS:{HOST},DNS:localhost"
        output("openssl", *request.split(), "-out", certificate, "-keyout", key)
        output("chmod", "-R", "a+rX", name)
        yield certificate, key


@pytest.fixture(scope="session", params=["redis", "etcd", "zookeeper", "postgresql", "mysql", "kubernetes"])
def store(request, keys):
    tls = [f"--argument=--ssl-cert={keys[0]}", f"--argument=--ssl-key={keys[1]}"]
    with server(request.param, *(tls if request.param == "mysql" else [])) as (url, kubeconfig):
        yield request.param, url, Path(kubeconfig)


@pytest.fixture(scope="session")
def mysql8():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("HF_MYSQLD", str(conda("mysql-server=8") / "bin/mysqld"))
        with server("mysql") as (url, _):
            patch.undo()
            yield urlsplit(url)


@pytest.fixture(params=["caching_sha2_password", "sha256_password"])
def mysql8_url(request, mysql8):
    """Only a user's first login takes the full exchange of keys, so each test has a new user."""
    user = f"user{uuid.uuid4().hex[:16]}"
    create = f"CREATE USER {user} IDENTIFIED WITH {request.param} BY 'secret'; GRANT ALL ON *.* TO {user}"
    output("mariadb", "--no-defaults", "-h", mysql8.hostname, "-P", mysql8.port, "-u", mysql8.username, "-e", create)
    return mysql8._replace(netloc=f"{user}:secret@{mysql8.hostname}:{mysql8.port}").geturl()
