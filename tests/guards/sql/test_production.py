# SPDX-License-Identifier: MIT
"""`holdfast doctor --production` names each step that was left out, and its remedies work."""

import json
import re
import uuid
from contextlib import closing

import pytest
from database import DIALECT, Session, apply_schema
from protection import DEPOSIT, IS_MYSQL, OWN_LOCK, doctor, guarded, protect
from support import HOLDFAST, ROOT, eventually, output, run, stamp
from test_install import new_database, only
from test_sweep import EXPIRED, add_marks


def dangers(url, *options):
    """Maps topics to texts. These servers do not flush their commits."""
    options = "--accept", "commits", *(options or ["--no-store"])
    result = run(HOLDFAST, "doctor", "--production", "--json", "--guards", url, *options)
    assert result.returncode in (0, 78), result.stderr
    findings = json.loads(result.stdout)["findings"]
    found = {each["topic"]: each["text"] for each in findings if each["severity"] == "danger"}
    assert bool(found) == (result.returncode == 78)
    return found


def remedy(url, topic):
    return dangers(url)[topic].partition(" send ")[2]


def account(shop):
    """Returns the name and the URL of a new account with an application's rights."""
    name = f"web_{uuid.uuid4().hex[:8]}"
    shop(f"CREATE USER {name}")
    rights = ["EXECUTE ON *", "SELECT ON holdfast_done"] if IS_MYSQL else ["ALL ON holdfast_done, holdfast_guards"]
    for right in *rights, "SELECT, UPDATE ON account":
        shop(f"GRANT {right} TO {name}")
    return name, shop.url.replace("app@", f"{name}@")


@pytest.fixture
def shop(tmp_path):
    session = new_database(tmp_path)
    apply_schema(session.url)
    session("CREATE TABLE account (id INT PRIMARY KEY, balance INT)")
    session("INSERT INTO account VALUES (1, 0)")
    with closing(session.connection):
        yield session
        if IS_MYSQL:
            session("SET GLOBAL read_only = 0, wait_timeout = 28800 /*M! , idle_transaction_timeout = 0 */")


def test_each_forgotten_step_fails_only_for_production(shop):
    assert not dangers(shop.url)
    assert set(dangers(shop.url, "--store", "memory:")) == {"origin"}
    add_marks(shop, "old", 10_001, EXPIRED)
    assert set(dangers(shop.url, "--store", "memory:")) == {"origin", "pruning"}
    assert set(dangers(shop.url, "--store", "memory:", "--accept", "origi,pruning")) == {"origin"}
    assert not dangers(shop.url, "--store", "memory:", "--accept", "holders,origin", "--accept", "pruning")
    assert "danger" not in doctor(shop.url)


def test_the_idle_limit_frees_a_row_that_other_names_need(shop, empty_database):
    url = f"{empty_database.rpartition('/')[0]}/{shop.url.rpartition('/')[2]}"  # perhaps behind PgBouncer
    server = "PostgreSQL" if not IS_MYSQL else "MariaDB" if "MariaDB" in shop("SELECT VERSION()")[0][0] else "MySQL"
    section = (ROOT / "docs/operation/take-over.md").read_text().partition("## Limit idle transactions")[2]
    limit = re.search(rf"\| {server}[^|]*\| `(.*?)`", section)[1]
    shop(re.sub(r"\d+(?=(s')?$)", "2", limit.replace("shop", url.rpartition("/")[2])))
    pooled, frozen = Session(url), Session(url)
    frozen.begin()
    frozen("guard", stamp(1, name="order:1"))
    frozen(DEPOSIT)
    with guarded(shop, "order:2"):
        shop(DEPOSIT)
    assert shop.balance() == 10
    if IS_MYSQL and "MariaDB" not in shop("SELECT VERSION()")[0][0]:
        gone = f"SELECT 1 FROM information_schema.processlist WHERE id = {pooled.connection.thread_id()}"
        eventually(lambda: not shop(gone))
    else:
        assert pooled.balance() == 10


@only("mysql")
def test_the_checklist_of_mysql(shop):
    page, name = (ROOT / "docs/guide/mysql.md").read_text(), f"web_{uuid.uuid4().hex[:8]}"
    script = re.search(r"```sql\n(.*?)```", page, re.S)[1].replace("ON shop.", "ON ").replace("TO app", f"TO {name}")
    apply_schema(shop.url, f"CREATE USER {name};\n{script}")
    options = re.search(r"doctor --production (.*) --guards", page)[1].split()
    assert not dangers(shop.url.replace("app@", f"{name}@"), *options)


@only("mysql")
def test_a_table_that_cannot_roll_back_is_named(shop):
    shop("ALTER TABLE account ENGINE = MyISAM")
    assert "such as account" in dangers(shop.url)["engines"] and "danger" not in doctor(shop.url)


def test_a_database_that_does_not_flush_is_unfit_only_for_production(shop):
    assert re.search("note commits: .* a crash may lose confirmed work", doctor(shop.url))
    result = run(HOLDFAST, "doctor", "--production", "--no-store", "--accept", "durability", "--guards", shop.url)
    assert result.returncode == 78 and re.search(r"DANGER commits .*; set \w+=.* --accept commits", result.stdout)


def test_a_store_whose_fences_the_guards_would_refuse_is_named(shop):
    shop.guard(stamp(3 * 10**16))
    before = shop("SELECT * FROM holdfast_guards")
    assert "set epoch=4" in dangers(shop.url, "--store", "memory:")["fences"]
    assert set(dangers(shop.url, "--store", "memory:?epoch=4")) == {"origin"}
    assert shop("SELECT * FROM holdfast_guards") == before and shop.count("holdfast_done") == 0


def test_the_guard_gets_the_real_stamp(shop):
    refusal = "SIGNAL SQLSTATE '45000'" if IS_MYSQL else "RAISE 'refused'"
    body = f"BEGIN IF SUBSTR(NEW.stamp, 38, 3) = '007' THEN {refusal}; END IF;"
    if IS_MYSQL:
        shop(f"CREATE TRIGGER picky BEFORE UPDATE ON holdfast_guards FOR EACH ROW {body} END")
    else:
        shop(f"CREATE FUNCTION picky() RETURNS trigger LANGUAGE plpgsql AS $$ {body} RETURN NEW; END $$")
        shop("CREATE TRIGGER picky BEFORE INSERT ON holdfast_guards FOR EACH ROW EXECUTE FUNCTION picky()")
    assert "grant" not in dangers(shop.url, "--store", "memory:?epoch=6")
    assert "the guard of a real grant fails" in dangers(shop.url, "--store", "memory:?epoch=7")["grant"]


@only("mysql")
def test_an_account_that_cannot_read_the_fences_is_no_danger(shop):
    assert set(dangers(account(shop)[1], "--store", "memory:")) == {"origin"}


@only("mysql")
@pytest.mark.parametrize("right", ["SELECT, INSERT ON *", "SELECT ON account"])
def test_a_new_database_is_told_to_install(tmp_path, right):
    shop, name = new_database(tmp_path), f"web_{uuid.uuid4().hex[:8]}"
    apply_schema(shop.url, f"CREATE TABLE account (id INT); CREATE USER {name}; GRANT {right} TO {name};")
    findings = doctor(shop.url.replace("app@", f"{name}@"))
    assert re.search("danger .*; install the schema", findings) and "restore" not in findings


def test_a_read_only_database_is_named(shop):
    name = shop.url.rpartition("/")[2]
    shop("SET GLOBAL read_only = 1" if IS_MYSQL else f"ALTER DATABASE {name} SET default_transaction_read_only = on")
    assert set(dangers(shop.url)) == {"replica"} and "danger" not in doctor(shop.url)


def test_a_dump_only_puts_the_trial_off(shop):
    shop("LOCK TABLES holdfast_guards READ" if IS_MYSQL else "BEGIN; LOCK holdfast_guards IN SHARE MODE")
    findings = doctor(shop.url)
    shop("UNLOCK TABLES" if IS_MYSQL else "ROLLBACK")
    assert "note trial" in findings and "danger" not in findings


def test_the_sessions_of_another_account_need_rights(shop):
    name, url = account(shop)
    assert IS_MYSQL or "note sessions" not in doctor(url)
    account(shop)
    note = re.search("note sessions: .*", doctor(url))[0]
    assert not dangers(url)
    grant = f"GRANT PROCESS, /*M! CONNECTION ADMIN */ /*!80000 CONNECTION_ADMIN */ ON *.* TO {name}"
    shop(grant if IS_MYSQL else note.partition(" send ")[2])
    assert "note sessions" not in doctor(url)


@only("postgresql")
def test_the_trial_finds_a_right_that_no_list_has(shop):
    _, url = account(shop)
    shop("REVOKE EXECUTE ON FUNCTION holdfast_take_rows FROM PUBLIC")
    assert "holdfast_take_rows" in dangers(url)["locks"] and "danger" not in doctor(url)
    shop("REVOKE EXECUTE ON FUNCTION holdfast_announce FROM PUBLIC")
    assert re.search("danger rights: .*holdfast_announce", doctor(url))
    protect(shop, lock=OWN_LOCK)
    shop("REVOKE EXECUTE ON FUNCTION holdfast_may_update_in FROM PUBLIC")
    assert re.search("danger rights: .*holdfast_may_update_in", doctor(url))


@only("mysql")
def test_a_definer_that_has_lost_its_rights_is_named(tmp_path):
    shop = new_database(tmp_path)
    apply_schema(shop.url, "CREATE TABLE account (id INT); CREATE USER leaver; GRANT ALL ON * TO leaver;")
    script = "".join(output(HOLDFAST, "schema", part, DIALECT) for part in ("--guards", "--protect=account"))
    apply_schema(shop.url, re.sub("CREATE (?=PROCEDURE|TRIGGER)", "CREATE DEFINER = leaver ", script))
    assert "danger" not in doctor(shop.url)
    shop("REVOKE TRIGGER ON * FROM leaver")
    assert re.search("danger rules: account: .*leaver@%, lacks the right TRIGGER", doctor(shop.url))
    shop("REVOKE INSERT ON * FROM leaver")
    assert re.search("danger rights: .*INSERT.*holdfast_guards", doctor(account(shop)[1]))
    shop("DROP USER leaver")
    assert re.search("danger rules: account: .*leaver@%, is missing", doctor(shop.url))


@only("mysql")
def test_an_anonymous_account_is_named(shop):
    apply_schema(shop.url, "CREATE USER ''@'web.example'; GRANT DELETE ON * TO ''@'web.example';")
    assert "web.example" in dangers(shop.url)["anonymous"]


@only("postgresql")
def test_the_default_rights_of_supabase_are_taken_away(tmp_path):
    shop = new_database(tmp_path)
    shop("CREATE ROLE anon; ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO anon")
    apply_schema(shop.url)
    apply_schema(shop.url, output(HOLDFAST, "schema", "postgresql"))
    assert "anonymous" not in dangers(shop.url, "--store", shop.url)
    shop("GRANT ALL ON ALL TABLES IN SCHEMA public TO anon; ALTER TABLE holdfast_guards ENABLE ROW LEVEL SECURITY")
    assert remedy(shop.url, "anonymous") == "REVOKE ALL ON holdfast_done FROM anon"
    shop(remedy(shop.url, "anonymous"))
    output(HOLDFAST, "once", "--keep=1d", "--store", shop.url, "job", "true")
    shop(dangers(shop.url, "--store", shop.url)["anonymous"].partition(" send ")[2])
    assert "anonymous" not in dangers(shop.url, "--store", shop.url)


@only("postgresql")
@pytest.mark.parametrize(("revision", "is_closed"), [(11, True), (13, False)])
def test_an_upgrade_closes_the_tables_to_the_web_once(tmp_path, revision, is_closed):
    def may_read(role):
        return shop(f"SELECT has_table_privilege('{role}', 'holdfast_done', 'SELECT')")[0][0]

    shop = new_database(tmp_path)
    for role in "web_anon", "authenticated", "cashier":
        shop(f"DO $$ BEGIN CREATE ROLE {role}; EXCEPTION WHEN duplicate_object THEN END $$")
    shop("ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO cashier")
    apply_schema(shop.url)
    shop("GRANT ALL ON holdfast_done TO web_anon; GRANT SELECT, INSERT, UPDATE ON holdfast_done TO authenticated")
    shop(f"COMMENT ON FUNCTION holdfast_schema_digest IS 'revision {revision}, digest other'")
    apply_schema(shop.url)
    assert [may_read(role) for role in ("web_anon", "authenticated", "cashier")] == [not is_closed, True, True]


def database_with_default_rights(tmp_path, rights):
    shop = new_database(tmp_path)
    for role in "web_anon", "authenticated":
        shop(f"DO $$ BEGIN CREATE ROLE {role}; EXCEPTION WHEN duplicate_object THEN END $$")
    shop(f"ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT {rights} ON TABLES TO web_anon")
    return shop


def readable_tables(shop, role):
    tables = "SELECT relname::text FROM pg_class WHERE relname LIKE 'holdfast%' AND relkind IN ('r', 'v')"
    return {name for (name,) in shop(f"{tables} AND has_table_privilege('{role}', oid, 'SELECT')")}


@only("postgresql")
@pytest.mark.parametrize("rights", ["ALL", "SELECT, INSERT, UPDATE, DELETE", "SELECT, INSERT, UPDATE"])
def test_an_upgrade_keeps_the_rights_for_pruning(tmp_path, rights):
    shop = database_with_default_rights(tmp_path, rights)
    apply_schema(shop.url)
    shop(f"GRANT {rights} ON holdfast_guards, holdfast_done TO web_anon")  # as an earlier revision has left them
    shop("GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast_guards, holdfast_done TO authenticated")
    shop("COMMENT ON FUNCTION holdfast_schema_digest IS 'revision 11, digest other'")
    apply_schema(shop.url)
    assert readable_tables(shop, "authenticated") == {"holdfast_guards", "holdfast_done"}
    assert readable_tables(shop, "web_anon") == set()


@only("postgresql")
@pytest.mark.parametrize("rights", ["ALL", "SELECT, INSERT, UPDATE, DELETE", "SELECT, UPDATE", "SELECT"])
def test_the_stores_script_keeps_the_documented_rights(tmp_path, rights):
    shop, script = database_with_default_rights(tmp_path, rights), output(HOLDFAST, "schema", "postgresql")
    apply_schema(shop.url, script)
    assert readable_tables(shop, "web_anon") == set()
    shop(f"GRANT {rights} ON ALL TABLES IN SCHEMA public TO web_anon")
    shop("GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast_lock, holdfast_claim, holdfast_mark TO authenticated")
    shop("GRANT SELECT, UPDATE ON holdfast_meta TO authenticated; GRANT SELECT ON holdfast_view TO authenticated")
    apply_schema(shop.url, script)
    assert len(readable_tables(shop, "authenticated")) == 5
    assert readable_tables(shop, "web_anon") == set()


@only("postgresql")
def test_a_role_that_may_not_guard_ends_no_session(shop):
    name, url = account(shop)
    shop(f"CREATE ROLE guest ROLE {name}")
    worker, guest = Session(url), Session(url)
    worker.begin()
    guest("SET ROLE guest")
    answer = guest("SELECT obstacle FROM holdfast_end_if_silent(?, 0, NULL)", worker.connection.get_backend_pid())
    assert "may not end" in answer[0][0] and worker.balance() == 0
