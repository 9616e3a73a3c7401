# SPDX-License-Identifier: MIT
"""The schema beside other programs that read or change the database. ./run starts these tests."""

import gzip
import os
import re
import shutil
import subprocess
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from harness import server, until
from support import HOLDFAST, ROOT, output, refused, run, schema, stamp

MANUAL = (ROOT / "docs/operation/schema.md").read_text()
ACCOUNT = "CREATE TABLE account (id int PRIMARY KEY, balance int);"


def send(url, script):
    at = urlsplit(url)
    if at.scheme == "postgresql":
        return output("psql", "-XqAt", "-v", "ON_ERROR_STOP=1", url, input=script)
    options = ["--no-defaults", "--skip-ssl", "--comments", "-N", f"-h{at.hostname}", f"-P{at.port}", "-uapp"]
    return output("mariadb", *options, at.path[1:], input=script)


@pytest.fixture
def url(request, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HF_MYSQLD", os.environ["HF_REAL_MYSQLD"])
    kind = getattr(request, "param", "mysql")
    with server(kind, *["--argument=--log-bin=log"] * (kind == "mysql")) as started:
        yield started


def drizzle(url, settings, models=""):
    dialect = urlsplit(url).scheme
    core = dialect.replace("postgresql", "pg")
    Path("models.js").write_text(f"const core = require('drizzle-orm/{core}-core');"
                                 f"exports.charge = core.{core}Table('charge', {{ id: core.text() }});{models}")
    Path("drizzle.config.ts").write_text(
        f"export default {{ dialect: '{dialect}', schema: 'models.js', "
        f"dbCredentials: {{ url: '{url}' }}, {settings} }}")
    output("node_modules/.bin/drizzle-kit", "push", "--force", input="")


def prisma(url, settings, command="db push --accept-data-loss --skip-generate"):
    Path("schema.prisma").write_text(f'datasource db {{\nprovider = "postgresql"\nurl = "{url}"\n}}\n'
                                     "model charge {\nid String @id\n}\n")
    shutil.copy(Path(__file__).with_name("adapter.mjs"), ".")
    Path("prisma.config.ts").write_text(
        f"import {{ withAdapter }} from './adapter.mjs'; export default withAdapter('{url}', {{ {settings} }})")
    offline = {"CHECKPOINT_DISABLE": "1", "PRISMA_SCHEMA_ENGINE_BINARY": "/bin/false",
               "PRISMA_QUERY_ENGINE_LIBRARY": "/bin/false"}
    output("node_modules/.bin/prisma", *command.split(), env=os.environ | offline)


@pytest.mark.parametrize(("push", "url"), [(drizzle, "postgresql"), (drizzle, "mysql"), (prisma, "postgresql")],
                         indirect=["url"])
def test_a_push_keeps_the_tables_only_with_the_manuals_lines(push, url):
    Path("node_modules").symlink_to(Path(os.environ["HF_NODE_TOOLS"], "node_modules"))
    guards, once = schema(urlsplit(url).scheme), [HOLDFAST, "once", "--keep", "1h", "--store"]
    send(url, guards)
    assert output(*once, url, "job", "--", "echo", "ran") == "ran\n"
    if url.startswith("mysql"):
        send(url, "DROP VIEW holdfast_view")  # as the manual says

    push(url, re.search(rf"For {push.__name__}.*?```js\n(.*?)```", MANUAL, re.S | re.I)[1])
    send(url, f"SELECT 1 FROM charge;\n{guards}")
    assert output(*once, url, "job", "--", "echo", "ran") == ""

    send(url, "DROP VIEW IF EXISTS holdfast_view")  # or PostgreSQL would refuse Prisma's DROP TABLE
    push(url, "")
    with refused("LK014"):
        send(url, guards)
    assert "tables are missing" in run(*once, f"{url}?create=no", "job", "--", "true").stderr


@pytest.mark.parametrize("url", ["postgresql"], indirect=True)
def test_drizzle_keeps_the_sequence_with_the_manuals_model(url):
    Path("node_modules").symlink_to(Path(os.environ["HF_NODE_TOOLS"], "node_modules"))
    send(url, schema("postgresql"))
    drizzle(url, "tablesFilter: ['!holdfast_*']", "exports.turn = core." + re.search("`(pgSequence.*?)`", MANUAL)[1])
    send(url, "SELECT FROM charge; BEGIN; SELECT holdfast_lock_shared('{}', '{event}', 0); COMMIT")


def write_migration(url, file):
    section = (ROOT / "docs/guide/protect.md").read_text().split("### Flyway")[1]
    recipe = re.findall("```sh\n(.*?)```", section, re.S)[url.startswith("mysql")]
    output("sh", "-ec", recipe, env={"file": str(file), "PATH": f"{Path(HOLDFAST).parent}:{os.environ['PATH']}"})


def check_rule(url):
    deposit, guard = "UPDATE account SET balance = balance + 5", f"SELECT holdfast_guard('{stamp(1)}')"
    if url.startswith("mysql"):
        guard = f"CALL holdfast_begin('{'0' * 32}', '{stamp(1)}', '-', '-', 1, 1, TRUE)"
    send(url, "INSERT INTO account VALUES (1, 0)")
    with refused("needs the lock 'account:1'"):
        send(url, deposit)
    send(url, f"BEGIN; {guard}; {deposit}; COMMIT")
    assert send(url, "SELECT balance FROM account") == "5\n"
    assert "the rule is in force" in output(HOLDFAST, "doctor", "--json", "--guards", url)


@pytest.mark.parametrize("url", ["postgresql", "mysql"], indirect=True)
def test_flyway_protects_a_table(url):
    Path("V1__account.sql").write_text(ACCOUNT)
    write_migration(url, "V2__protect.sql")
    output("java", "-XX:TieredStopAtLevel=1", "-cp", f"{os.environ['HF_FLYWAY']}/target/dependency/*",
           Path(__file__).parent / "flyway/Migrate.java", "jdbc:" + url.replace("app@", ""))
    check_rule(url)


@pytest.mark.parametrize("url", ["postgresql"], indirect=True)
def test_prisma_protects_a_table(url):
    """The engine from npm crashes in `migrate dev`. A new database gets the same migrations as a shadow database."""
    Path("node_modules").symlink_to(Path(os.environ["HF_NODE_TOOLS"], "node_modules"))
    for name in "1_account", "2_protect":
        Path("migrations", name).mkdir(parents=True)
    Path("migrations/1_account/migration.sql").write_text(ACCOUNT)
    write_migration(url, "migrations/2_protect/migration.sql")
    prisma(url, re.search(r"For Prisma.*?```js\n(.*?)```", MANUAL, re.S)[1], "migrate deploy")
    check_rule(url)


@contextmanager
def debezium(url, *settings):
    """Yields a function that adds an order, and fails unless its change arrives."""
    at, log = urlsplit(url), Path("changes")
    send(url, "CREATE USER IF NOT EXISTS cdc IDENTIFIED BY 'cdc'; GRANT ALL ON *.* TO cdc;"
              "CREATE TABLE IF NOT EXISTS orders (id SERIAL PRIMARY KEY)")
    java = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{os.environ['HF_DEBEZIUM']}/target/dependency/*"]
    usual = f"""name=shop topic.prefix=shop connector.class=io.debezium.connector.mysql.MySqlConnector
        database.hostname={at.hostname} database.port={at.port} database.user=cdc database.password=cdc
        database.server.id=77 database.connectionTimeZone=UTC offset.storage.file.filename=offsets
        schema.history.internal=io.debezium.relational.history.MemorySchemaHistory""".split()

    def order():
        before = log.read_text().count(".orders\n")
        send(url, "INSERT INTO orders VALUES ()")
        until(lambda: child.poll() or log.read_text().count(".orders\n") > before, "the change", timeout=600)
        assert child.poll() is None, log.read_text()

    argv = [*java, Path(__file__).with_name("Changes.java"), *usual, *settings]
    with log.open("w") as file, subprocess.Popen(argv, stdout=file) as child:
        try:
            order()  # from here on, Debezium reads the binary log
            yield order
        finally:
            child.kill()


def test_debezium_parses_the_schemas(url):
    with debezium(url) as order:
        send(url, f"CREATE TABLE holdfast_afresh (id int); CREATE TABLE account (id int);\n{schema('mysql')}")
        send(url, output(HOLDFAST, "schema", "--guards", "--replace", "mysql"))
        send(url, output(HOLDFAST, "schema", "mysql"))
        send(url, "CALL holdfast_take_over(30); CALL holdfast_take_over(0)")
        for mode in "refuse", "warn", "off":
            rule = ["--protect", "account", "--lock", "ROW.id", "--column", "id", "--mode", mode]
            send(url, output(HOLDFAST, "schema", *rule, "--operations=locked_insert,update,delete", "mysql"))
        order()


def test_the_manuals_setting_lets_debezium_pass_an_older_schema(url):
    released = gzip.decompress((ROOT / "tests/compat/stored/schemas/guards-mysql-0.5.0.gz").read_bytes()).decode()
    with debezium(url, re.search(r"`(schema\.history\S+)`", MANUAL)[1]) as order:
        send(url, released)
        order()
