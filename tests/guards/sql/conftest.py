# SPDX-License-Identifier: MIT
"""The database under test, and two connections to it: those of an old and of a new holder."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from database import DIALECT, Session, apply_schema
from harness import reserved_port
from support import RESOURCE, eventually, run

# Collations that ignore case or reorder letters must not change a verdict.
COLLATIONS = {
    "postgresql": "TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'da'",
    "mysql": "CHARACTER SET latin1 COLLATE latin1_danish_ci",
}


def behind_pgbouncer(folder: Path) -> Iterator[str]:
    with reserved_port() as port:
        (folder / "pooler.ini").write_text(
            f"[databases]\n* = host=127.0.0.1 port={urlsplit(RESOURCE).port} user=app\n[pgbouncer]\n"
            f"listen_addr=127.0.0.1\nlisten_port={port}\nunix_socket_dir=\nauth_type=any\n"
            "pool_mode=transaction\nserver_round_robin=1\n"
        )
        program = shutil.which("pgbouncer") or "/usr/sbin/pgbouncer"
        user = ["-u", "nobody"] if os.geteuid() == 0 else []
        url = f"postgresql://app@127.0.0.1:{port}/bank"
        with subprocess.Popen([program, "-q", *user, folder / "pooler.ini"]) as pooler:
            try:
                eventually(lambda: run("psql", "-Xc", "SELECT 1", url).returncode == 0)
                yield url
            finally:
                pooler.kill()


@pytest.fixture(scope="session")
def empty_database(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    folder = tmp_path_factory.mktemp("database")
    if DIALECT == "sqlite":
        yield f"sqlite://{folder}/bank"
        return
    admin = Session(RESOURCE)
    with closing(admin.connection):
        lacks_icu = DIALECT == "postgresql" and admin.connection.server_version < 150000
        admin(f"CREATE DATABASE bank {'' if lacks_icu else COLLATIONS[DIALECT]}")
    if "HF_PGBOUNCER" in os.environ:
        yield from behind_pgbouncer(folder)
    else:
        yield RESOURCE.rpartition("/")[0] + "/bank"


@pytest.fixture(scope="session")
def url(empty_database: str) -> str:
    apply_schema(empty_database)
    session = Session(empty_database)
    if DIALECT == "sqlite":
        session("PRAGMA journal_mode = WAL")
    session("CREATE TABLE account (id INTEGER PRIMARY KEY, balance BIGINT)")
    return empty_database


@pytest.fixture
def new(url: str) -> Iterator[Session]:
    session = Session(url)
    with closing(session.connection):
        for table in ("holdfast_guards", "holdfast_done", "account"):
            session(f"DELETE FROM {table}")
        session("INSERT INTO account VALUES (1, 0)")
        yield session


@pytest.fixture
def old(url: str, new: Session) -> Iterator[Session]:
    session = Session(url)
    with closing(session.connection):
        yield session
