# SPDX-License-Identifier: MIT
"""The cell `old-mysql`: on a server that is too old for the schema, each way to install names the version it needs."""
import contextlib
import os
import subprocess
import tempfile
from pathlib import Path
from urllib.parse import urlsplit

import harness
from database import ROOT, Database
from trial import Wrong

PACKAGES = {"5.7": ["mysql=5.7"], "8.0.28": ["mysql-server=8.0.28", "mysql-client=8.0.28"]}


@contextlib.contextmanager
def serve(build, packages):
    home = Path(subprocess.check_output([ROOT / "scripts/tools/conda-packages", *packages], text=True).strip())
    messages = next(home.glob("share/**/english")).parent  # this build of 5.7 does not find them by itself
    options = {"build": build, "env": {**os.environ, "HF_MYSQLD": f"{home}/bin/mysqld"}}
    with (tempfile.TemporaryDirectory() as folder,
          harness.server("mysql", f"--argument=--lc-messages-dir={messages}", cwd=folder, **options) as url):
        yield url


def failure_of(*argv, **options):
    ended = subprocess.run(argv, capture_output=True, text=True, timeout=120, **options)
    return ended.stdout + ended.stderr if ended.returncode else "no failure"


def answers_of(benches, database):
    """Yields who was asked, and the error that it gave."""
    holdfast, at = benches[0].options.holdfast, urlsplit(database.url)
    script = subprocess.check_output([holdfast, "schema", "--guards", "mysql"], text=True)
    shell = ["mariadb", "--no-defaults", "--skip-ssl", f"-h{at.hostname}", f"-P{at.port}", "-uapp", database.name]
    yield "the script", failure_of(*shell, input=script)
    yield "the doctor", failure_of(holdfast, "doctor", "--json", "--guards", database.url)
    for bench in benches:
        outcome = bench.new_worker(database)(command="install")
        yield f"{bench.language} ({outcome})", outcome.text if outcome.code == "HF_EUNSUPPORTED" else outcome.code


def install_on_old_servers(benches):
    for version, packages in PACKAGES.items():
        with serve(benches[0].options.build, packages) as url:
            database = Database(url)
            for who, answer in answers_of(benches, database):
                if f"MySQL 8.0.29 or later, so upgrade this server from {version}" not in answer:
                    raise Wrong(f"on {version}, {who} says: {answer}")
            if (tables := database("SHOW TABLES")) != [("account",)]:
                raise Wrong(f"on {version}, the database now has {tables}")
    return f"{len(benches)} languages refuse MySQL {' and '.join(PACKAGES)}"
