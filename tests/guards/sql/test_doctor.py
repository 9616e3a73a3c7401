# SPDX-License-Identifier: MIT
"""`holdfast doctor --guards` names each kind of damage, and changes nothing."""

import re
import uuid

import pytest
from database import DIALECT, Session, apply_schema
from harness import reserved_port
from protection import DEPOSIT, IS_MYSQL, OWN_LOCK, doctor, guarded, protect, quoted
from support import HOLDFAST, run, schema, stamp
from test_install import add_own_routine, charge, new_database, only

CALL = "CALL" if IS_MYSQL else "SELECT"
EVERYWHERE = [
    ("DROP TABLE holdfast_done", "danger tables: holdfast_done is missing.*restore it"),
    ("ALTER TABLE holdfast_guards RENAME COLUMN stamp TO other", "danger tables: .*altered"),
    ("UPDATE holdfast_done SET request = '#holdfast-open-0'", "danger marks: 1 unfinished, such as 'order'"),
]
ON_SERVERS = [
    ("ALTER TABLE account DROP balance CASCADE", "danger rules: account: the rule is broken.*protect the table again"),
    ("ALTER TABLE account RENAME TO former; CREATE VIEW account AS SELECT * FROM former", "fine rules: former"),
    ("ALTER TABLE account RENAME TO former; CREATE TABLE account AS SELECT * FROM former",
     "danger rules: former: .*made for .*account, which is now another table without a rule.*protect that table"),
    ("UPDATE holdfast_done SET expires_at = '2020-01-01'", "fine pruning"),
    (f"{CALL} holdfast_take_over(0)", "fine holders: .*lost a store's lock.* 5 s"),
]
DAMAGE = {
    "sqlite": [
        ("DROP TRIGGER holdfast_join", "danger schema: .*lacks holdfast_join"),
        ("DROP TRIGGER holdfast_join; CREATE TRIGGER holdfast_join INSTEAD OF INSERT ON holdfast_join"
         " BEGIN SELECT 1; END", "danger schema: .*altered in holdfast_join"),
    ],
    "postgresql": [
        *ON_SERVERS,
        ("ALTER TABLE account RENAME balance TO cents", "note rules: .*now named cents, and cannot notice"),
        ("ALTER TABLE account RENAME id TO number", "note rules: .*now named number, and cannot notice"),
        ("ALTER TABLE account ADD cents INT", "fine rules: account: the rule is in force"),
        ("ALTER TABLE account RENAME balance TO cents; ALTER TABLE account RENAME cents TO former;"
         "ALTER TABLE account ADD cents INT", "danger rules: .*named former, .*cents may have replaced it.*again"),
        ("DROP FUNCTION holdfast_close", "danger schema: .*altered or dropped"),
        ("ALTER TABLE holdfast_done SET UNLOGGED", "danger tables: .*unlogged"),
        ("ALTER TABLE holdfast_guards DISABLE TRIGGER USER", "danger schema: .*holdfast_at_commit .* is disabled"),
        ("ALTER TABLE account DISABLE TRIGGER USER", "danger rules: account: the rule is not in force"),
        ('DROP TRIGGER "holdfast_protect_delete (turn the rule off first)" ON account', "danger rules: .*broken"),
        ("ALTER DATABASE :DBNAME SET holdfast.bypass = true", "danger rules: .*not in force.*holdfast.bypass"),
        ("ALTER DATABASE :DBNAME SET track_activities = off", "note holders: .*turn track_activities on"),
    ],
    "mysql": [
        *ON_SERVERS,
        ("DROP PROCEDURE holdfast_close", "danger schema: .*lacks holdfast_close;"),
        ("DROP PROCEDURE holdfast_join; CREATE PROCEDURE holdfast_join() COMMENT 'revision 03' BEGIN END",
         "danger .*altered in holdfast_join;"),
        ("DROP PROCEDURE holdfast_silence; CREATE DEFINER = nobody PROCEDURE holdfast_silence(OUT s INT) BEGIN END",
         "danger rights: .*DEFINER"),
        ("ALTER TABLE holdfast_guards DROP PRIMARY KEY", "danger tables: .*primary key"),
        ("ALTER TABLE account ENGINE = MyISAM", "danger rules: .*engine"),
        ("DROP TRIGGER holdfast_update_account", "danger rules: .*lost a trigger"),
    ],
}


@pytest.fixture
def shop(tmp_path):
    session = new_database(tmp_path)
    apply_schema(session.url)
    session.guard(stamp(1))
    charge(session)
    if DIALECT != "sqlite":
        session("CREATE TABLE account (id INT, balance INT)")
        session(f"{CALL} holdfast_take_over(45)")
        protect(session, lock=OWN_LOCK, columns=["balance"])
    return session


def contents(session):
    listing = {"sqlite": "SELECT name FROM sqlite_master WHERE type = 'table'", "mysql": "SHOW TABLES",
               "postgresql": "SELECT tablename FROM pg_tables WHERE schemaname = 'public'"}
    return {table: session(f"SELECT * FROM {table}") for (table,) in session(listing[DIALECT])}


def test_a_healthy_database_has_no_danger_and_stays_as_it_is(shop):
    before, job = contents(shop), Session(shop.url)
    job.begin()
    job("guard", stamp(2))
    job("UPDATE holdfast_done SET request = '#holdfast-open-0' WHERE name = 'order'")
    findings = doctor(shop.url)
    job.rollback()
    assert "fine schema" in findings and "danger" not in findings and contents(shop) == before
    if DIALECT != "sqlite":
        assert re.findall(r"note (\w+)", findings) == ["commits"] and "for 45 s" in findings
        assert re.search(f"account: the rule is in force .*update.*balance.*{re.escape(OWN_LOCK)}", findings)


def test_an_empty_database_gets_no_tables(tmp_path):
    session = new_database(tmp_path)
    assert re.search("danger tables: .* is missing.*; install the schema", doctor(session.url))
    assert contents(session) == {}


@pytest.mark.parametrize("damage, finding", EVERYWHERE + DAMAGE[DIALECT])
def test_damage_is_named(shop, damage, finding):
    apply_schema(shop.url, f"{damage};")
    assert re.search(finding, doctor(shop.url))


def test_a_database_that_cannot_be_opened(tmp_path):
    with reserved_port() as port:
        place = tmp_path if DIALECT == "sqlite" else f"app:secret@127.0.0.1:{port}"
        result = run(HOLDFAST, "doctor", "--guards", f"{DIALECT}://{place}/none")
    assert (result.returncode, result.stdout) == (69, "") and not list(tmp_path.iterdir())
    assert "the database" in result.stderr and "secret" not in result.stderr
    for words in [""], ["memory:"], ["sqlite:"], [f"sqlite://{tmp_path}/none", "--deadlocks"]:
        assert run(HOLDFAST, "doctor", "--guards", *words).returncode == 64


if DIALECT != "sqlite":

    def test_a_users_own_routine_is_no_damage(shop):
        add_own_routine(shop, "holdfast_report")
        if IS_MYSQL:  # its functions and procedures may share a name
            add_own_routine(shop, "holdfast_guard")
        assert "fine schema: the schema is current" in doctor(shop.url)

    def test_the_url_of_an_application_will_do(shop):
        for form in (
            "jdbc:aws-wrapper:{}?wrapperPlugins=failover,efm2",
            "jdbc:p6spy:{}",
            "jdbc:otel:{}",
            "r2dbc:pool:{}?initialSize=2&maxSize=20&maxLifeTime=PT30M",
            "{}?serverVersion=16&charset=utf8",
        ):
            assert "fine schema" in doctor(form.format(shop.url))

    @only("postgresql")
    def test_the_url_may_list_schemas(shop):
        shop("ALTER SCHEMA public RENAME TO shared; CREATE SCHEMA tenant")
        for path in "tenant,shared", '"$user",+shared':
            assert "danger" not in doctor(f"jdbc:{shop.url}?currentSchema={path}")
        assert "missing from the search_path {tenant}" in doctor(f"jdbc:{shop.url}?currentSchema=tenant,public")
        assert run(HOLDFAST, "doctor", "--guards", f"{shop.url}?currentSchema=a,o'brien").returncode == 64

    def test_the_rights_that_it_names_are_enough(shop):
        user = f"teller_{uuid.uuid4().hex[:8]}"
        shop(f"CREATE USER {user}")
        shop(f"GRANT SELECT, UPDATE ON account TO {user}")
        if not IS_MYSQL:
            shop("REVOKE EXECUTE ON FUNCTION holdfast_open FROM PUBLIC")
        url = shop.url.replace("app@", f"{user}@")
        assert "danger rights" in doctor(url)
        for _ in range(8):  # a finding names only the first few
            for right, names in re.findall(r"([A-Z]+) on ((?:holdfast_\w+(?:, )?)+)", doctor(url)):
                kind = ("PROCEDURE" if IS_MYSQL else "FUNCTION") * (right == "EXECUTE")
                for name in re.findall(r"\w+", names):
                    shop(f"GRANT {right} ON {kind} {name} TO {user}")
        assert "danger" not in doctor(url)
        teller = Session(url)
        with guarded(teller, "account:1", key="6a6f62"):
            teller(DEPOSIT)

    @only("mysql")
    def test_the_rights_of_a_transaction_lock_are_named(shop):
        user = f"teller_{uuid.uuid4().hex[:8]}"
        shop(f"CREATE USER {user}")
        shop(f"GRANT SELECT ON holdfast_done TO {user}")
        for name in re.findall(r"PROCEDURE IF NOT EXISTS (?!holdfast_(?:begin|end)_work)(\w+)", schema(DIALECT)):
            shop(f"GRANT EXECUTE ON PROCEDURE {name} TO {user}")
        url = shop.url.replace("app@", f"{user}@")
        for name in "begin_work", "end_work":
            assert re.search(f"note locks: for transaction locks, .*holdfast_{name}", doctor(url))
            shop(f"GRANT EXECUTE ON PROCEDURE holdfast_{name} TO {user}")
        assert not re.search("danger|for transaction locks", doctor(url))

    def test_each_rule_is_listed(shop):
        column = quoted('größe a" b`c')
        shop(f"CREATE TABLE {quoted('Order')} (id INT, {column} INT)")
        protect(shop, "Order", lock=f"CONCAT('new.', ROW.ID, ROW.{column})", operations=["locked_insert"])
        protect(shop, mode="warn")
        findings = doctor(shop.url)
        assert re.search(r"fine rules: .*Order.* is in force \(locked_insert", findings)
        assert re.search("note rules: account: the rule only warns .*any lock or key", findings)
        if IS_MYSQL:
            shop("DROP TABLE holdfast_warnings")
            assert "holdfast_warnings is missing" in doctor(shop.url)
        for table in "Order", "account":
            protect(shop, table, mode="off")
        assert "note rules: no table is protected" in doctor(shop.url)
