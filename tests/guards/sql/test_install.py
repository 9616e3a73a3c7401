# SPDX-License-Identifier: MIT
"""Installing the schema again, after a loss of its tables, and around dumps."""

import hashlib
import json
import re
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest
from database import DIALECT, Session, apply_schema, dump
from protection import doctor, protect
from support import HOLDFAST, RESOURCE, ROOT, output, refused, run, schema, stamp

# The options of a dump, and whether the schema is installed before it is restored.
DUMPS = {
    "postgresql": [("", False), ("--clean --if-exists", True), ("--data-only", True), ("--data-only --inserts", True)],
    "mysql": [("", False), ("", True), ("--routines", False), ("--routines", True), ("--no-create-info", True)],
    "sqlite": [("", False), ("--data-only", True)],
}


def only(dialect):
    return lambda test: test if dialect == DIALECT else None


def new_database(folder):
    name = f"db_{uuid.uuid4().hex}"
    if DIALECT == "sqlite":
        return Session(f"sqlite://{folder}/{name}")
    Session(RESOURCE)(f"CREATE DATABASE {name}")
    return Session(f"{RESOURCE.rpartition('/')[0]}/{name}")


def charge(session):
    session.transact("once", "order", "", 10**9)


def add_own_routine(session, name):
    body = "DETERMINISTIC RETURN 1" if DIALECT == "mysql" else "LANGUAGE sql AS 'SELECT 1'"
    session(f"CREATE FUNCTION {name}() RETURNS int {body}")


@pytest.fixture
def shop(tmp_path):
    session = new_database(tmp_path)
    apply_schema(session.url)
    session.guard(stamp(2))
    charge(session)
    return session


def check_history(session):
    with refused("LK006"):
        charge(session)
    with refused("LK001"):
        session.guard(stamp(1))


def start_afresh(session, reason):
    """The schema is refused until the statement in its message is sent."""
    for _ in range(2):
        with refused(f"LK014: .*{reason}") as refusal:
            apply_schema(session.url)
    session(re.search(r"start afresh: (.*?\))", str(refusal.value))[1])
    apply_schema(session.url)
    session.guard(stamp(3))
    session.transact("once", uuid.uuid4().hex, "", 10**9)


def test_dropped_tables_are_replaced_only_on_request(shop):
    for tables in ["holdfast_done"], ["holdfast_guards"], ["holdfast_done", "holdfast_guards"]:
        for table in tables:
            shop(f"DROP TABLE {table}")
        start_afresh(shop, "was dropped")


def test_a_needless_request_keeps_the_rows_and_does_not_last(shop):
    shop("CREATE TABLE holdfast_afresh (id int)")
    apply_schema(shop.url)
    check_history(shop)
    shop("DROP TABLE holdfast_done")
    start_afresh(shop, "was dropped")


@only("mysql")
def test_the_remedies_suit_a_strict_server(shop):
    shop("SET sql_safe_updates = 1 /*!80013 , sql_require_primary_key = 1 */")
    for seconds in 30, 0:
        shop("CALL holdfast_take_over(?)", seconds)
        shop("CALL holdfast_silence(@seconds)")
        assert shop("SELECT @seconds") == [(seconds,)]
    shop("DROP TABLE holdfast_done")
    start_afresh(shop, "was dropped.*PRIMARY KEY")


def test_a_mark_can_last_for_ever(shop):
    shop.begin()
    shop("once", "charge", "", 10**14)
    if DIALECT == "sqlite":
        shop("complete", "charge", b"paid")
    shop("COMMIT")
    far = "julianday('5000-01-01')" if DIALECT == "sqlite" else "'5000-01-01'"
    assert shop.count(f"holdfast_done WHERE expires_at > {far}") == 1
    with refused("LK006"):
        shop.transact("once", "charge", "", 10**14)


def test_uninstalling_leaves_only_the_data_and_the_lock_store(tmp_path):
    session = new_database(tmp_path)
    session("CREATE TABLE account (id INT)")
    apply_schema(session.url, output(HOLDFAST, "schema", DIALECT))
    if DIALECT != "sqlite":
        add_own_routine(session, "holdfast_report")

    def names():
        return set(re.findall(r"holdfast_\w+|account", dump(session, *["--routines"] * (DIALECT == "mysql"))))

    before, script = names(), output(HOLDFAST, "schema", "--guards", "--uninstall", DIALECT)
    assert "could run again" in script.splitlines()[0]
    apply_schema(session.url)
    charge(session)
    if DIALECT != "sqlite":
        protect(session, mode="warn")
    if DIALECT == "mysql":
        session("CALL holdfast_take_over(30)")
        with refused("turn the rule of this table off: account"):
            apply_schema(session.url, script)
        assert session.count("holdfast_done") == 1
        protect(session, mode="off")
    for _ in range(2):
        apply_schema(session.url, script)
        assert names() == before
    apply_schema(session.url)
    charge(session)


@only("sqlite")
def test_options_that_cannot_apply_are_refused():
    for line in (
        "--uninstall mysql",
        "--take-over 30 mysql",
        "--replace mysql",
        "--guards --uninstall redis",
        "--guards --uninstall --take-over 30 mysql",
        "--guards --take-over 30 sqlite",
        *(f"--guards --take-over {time} mysql" for time in ("0", "1500ms", "25h")),
    ):
        result = run(HOLDFAST, "schema", *line.split())
        assert (result.returncode, result.stdout) == (64, ""), line


def test_several_programs_install_at_once(tmp_path):
    session = new_database(tmp_path)
    for _ in "first", "afresh":
        list(ThreadPoolExecutor(4).map(apply_schema, [session.url] * 4))
        charge(session)
        session("DROP TABLE holdfast_done")
        session("CREATE TABLE holdfast_afresh (id int)")


def test_a_current_schema_waits_for_no_transaction(shop):
    job, options = Session(shop.url), []
    job.begin()
    job("guard", stamp(3))
    job("once", "nightly", "", 10**9)
    if DIALECT == "mysql":
        rows = shop("SELECT routine_name FROM information_schema.routines WHERE routine_schema = DATABASE()")
        options = ["--except", "\n".join(name for (name,) in rows)]
    apply_schema(shop.url, output(HOLDFAST, "schema", "--guards", *options, DIALECT))
    job("COMMIT")
    check_history(shop)


@pytest.mark.parametrize(("options", "installs_first"), DUMPS[DIALECT])
def test_a_dump_restores(shop, tmp_path, options, installs_first):
    copy = new_database(tmp_path)
    if installs_first:
        apply_schema(copy.url)
    apply_schema(copy.url, dump(shop, *options.split()))
    apply_schema(copy.url)
    check_history(copy)


@only("mysql")
def test_a_missing_definer_is_named(shop, tmp_path):
    copy = new_database(tmp_path)
    name = copy.url.rpartition("/")[2]
    apply_schema(copy.url, re.sub(r"DEFINER=\S+", "DEFINER=`gone`@`%`", dump(shop, "--routines")))
    copy("CREATE USER deployer")
    copy(f"GRANT ALL ON {name}.* TO deployer")
    with refused("LK015.*CREATE USER.*gone@%"):
        apply_schema(copy.url)
    with refused("LK015.*CREATE USER.*gone@%"):
        Session(copy.url.replace("app@", "deployer@"))("CALL holdfast_check_schema('-')")
    copy("CREATE USER gone ACCOUNT LOCK")
    copy(f"GRANT SELECT, INSERT, UPDATE, DELETE, EXECUTE, TRIGGER ON {name}.* TO gone")
    apply_schema(copy.url)
    check_history(Session(copy.url))


@only("mysql")
def test_a_database_whose_name_differs_in_case_is_another(shop):
    server, _, name = shop.url.rpartition("/")
    shop(f"CREATE DATABASE {name.upper()}")
    other = Session(f"{server}/{name.upper()}")
    assert other((ROOT / "src/guards/mysql/existing.sql").read_text()) == [("-",)]
    apply_schema(other.url)
    charge(other)


@only("mysql")
def test_the_list_of_what_exists_is_never_cut(shop):
    names = [f"holdfast_{number:040}" for number in range(60)]
    for name in names:
        shop(f"CREATE PROCEDURE {name}() DO 0")
    existing = shop((ROOT / "src/guards/mysql/existing.sql").read_text())[0][0].split(",")
    assert set(existing) == {f"<{name}>" for name in names + re.findall(r"\nCREATE .*?EXISTS (\w+)", schema(DIALECT))}


@only("mysql")
def test_the_checks_leave_no_transaction_open(shop):
    shop("SET autocommit = 0")
    for existing in None, "-":
        shop("SELECT * FROM holdfast_done")  # as an installer's query of the catalog, it begins a transaction
        shop("CALL holdfast_check_schema(?)", existing)
        shop("SET TRANSACTION ISOLATION LEVEL READ COMMITTED")  # the server refuses this inside a transaction


def with_path(session, path):
    session(f"CREATE SCHEMA {path.partition(',')[0]}")
    return Session(f"{session.url}?options=-csearch_path%3D{path}")


@only("postgresql")
def test_a_new_search_path_hides_no_marks(shop):
    tenant = with_path(shop, "tenant,public")
    start_afresh(tenant, "would hide the rows of public.holdfast_done")
    charge(tenant)
    apply_schema(tenant.url)
    check_history(shop)


@only("postgresql")
def test_a_database_with_tenants_takes_further_ones(shop):
    start_afresh(with_path(shop, "first,public"), "would hide")
    tenant = with_path(shop, "second,public")
    assert "lack the marks" in run("psql", "-Xq", tenant.url, input=schema(DIALECT)).stderr
    charge(tenant)


@only("postgresql")
def test_a_tenant_that_hides_nothing_gets_a_warning(shop):
    for path in "first", "second,public":
        tenant = with_path(shop, path)
        reports = [run("psql", "-Xq", tenant.url, input=schema(DIALECT)).stderr for _ in range(2)]
        assert "lack the marks of the schema public" in reports[0] and reports[1] == ""
        charge(tenant)
        shop("TRUNCATE holdfast_done, holdfast_guards")


@only("postgresql")
def test_a_role_with_its_own_schema_gets_no_locks_of_its_own(shop):
    shop("CREATE USER batch; CREATE SCHEMA AUTHORIZATION batch; TRUNCATE holdfast_done, holdfast_guards")
    shop("GRANT SELECT ON holdfast_done, holdfast_guards TO batch")
    start_afresh(Session(shop.url.replace("app@", "batch@")), "would not exclude those in the schema public")


@only("postgresql")
def test_a_current_schema_needs_no_write_and_no_owner(shop):
    shop("CREATE TABLE account (id int); SELECT holdfast_protect('account'); CREATE USER visitor")
    add_own_routine(shop, "holdfast_report")
    apply_schema(shop.url.replace("app@", "visitor@"), f"BEGIN READ ONLY; {schema(DIALECT)}")


@only("postgresql")
def test_only_the_owner_can_upgrade_an_older_schema(shop):
    shop("CREATE USER billing; GRANT CREATE ON SCHEMA public TO billing")
    describe = "SELECT obj_description('holdfast_schema_digest'::regproc, 'pg_proc')"
    [(receipt,)] = shop(describe)
    older = re.sub(r"revision \d+", "revision 4", receipt)
    shop(f"COMMENT ON FUNCTION holdfast_schema_digest IS '{older}'")
    with refused("must be owner"):
        apply_schema(shop.url.replace("app@", "billing@"))
    with refused("read-only"):
        shop(f"BEGIN READ ONLY; {schema(DIALECT)} COMMIT")
    shop("ROLLBACK")
    assert shop(describe) == [(older,)]
    apply_schema(shop.url)
    assert shop(describe) == [(receipt,)]


@only("postgresql")
def test_a_changed_schema_is_not_current(shop):
    whole = shop("SELECT holdfast_schema_digest('public'::regnamespace)")
    for change in (
        "CREATE OR REPLACE FUNCTION holdfast_guard(mine text) RETURNS void LANGUAGE sql AS ''",
        "DROP FUNCTION holdfast_end_work",
        "DROP TRIGGER holdfast_at_commit ON holdfast_done",
    ):
        shop(change)
        assert shop("SELECT holdfast_schema_digest('public'::regnamespace)") != whole
        apply_schema(shop.url)
        assert shop("SELECT holdfast_schema_digest('public'::regnamespace)") == whole


@only("postgresql")
@pytest.mark.parametrize("topic, loss", [
    ("schema", "DROP SEQUENCE holdfast_turn"),
    ("rights", "REVOKE ALL ON holdfast_turn FROM PUBLIC"),  # as after pg_dump --no-acl
    ("rights", "REVOKE UPDATE ON holdfast_turn FROM PUBLIC"),
])
def test_a_lost_turn_fails_no_lock_and_is_reported_until_the_owner_installs(shop, topic, loss):
    name = f"web_{uuid.uuid4().hex[:8]}"
    shop(f"{loss}; CREATE USER {name}; GRANT SELECT, INSERT, UPDATE ON holdfast_guards, holdfast_done TO {name}")
    url = shop.url.replace("app@", f"{name}@")
    apply_schema(url)
    reader, writer = Session(url), Session(url)
    share = "SELECT holdfast_lock_shared('{}', '{event}', 0)"
    reader.transact(share)
    writer.begin("REPEATABLE READ")
    writer("SELECT 1")
    reader.transact(share)
    with refused("LK008"):
        writer("lock", "event", 0)
    writer.rollback()
    reader.transact(share)
    writer.transact("lock", "event", 0, level="SERIALIZABLE")
    assert re.search(f"note {topic}: .*holdfast_turn.*install the schema again", doctor(url))
    apply_schema(shop.url)
    assert "holdfast_turn" not in doctor(url)


@only("postgresql")
def test_the_revision_rises_with_each_change():
    text = schema(DIALECT)
    found = re.search(r"revision CONSTANT int := (\d+)", text)[1], hashlib.sha256(text.encode()).hexdigest()[:8]
    assert found == ("13", "38b08d1d"), "raise the revision and add a migration for Django, or nobody gets your change"


def test_the_schema_keeps_the_words_that_clients_read():
    words = json.loads((ROOT / "tests/clients/vectors/errors.json").read_text())["words"].get(DIALECT, [])
    text = schema(DIALECT)
    assert [each for each in words if each not in text] == []


@only("postgresql")
def test_the_schema_has_no_question_mark():
    """Knex would replace it with a parameter, even inside a string. An escape does not help, because MikroORM changes
    Knex so that it keeps the backslash."""
    assert "?" not in schema(DIALECT)
