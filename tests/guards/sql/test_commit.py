# SPDX-License-Identifier: MIT
"""PostgreSQL's commit after the work has changed search_path or its role, or has made the transaction read-only."""

import secrets
from collections.abc import Callable, Iterator
from contextlib import closing

import pytest
from database import Session, apply_schema, dump
from support import refused, stamp
from test_bound_rules import tenant
from test_install import new_database
from test_lock import NAME, lock
from test_shared import share
from test_sweep import EXPIRED, OLD_MARKS, add_marks, use_many_names

READ_ONLY = "SET TRANSACTION READ ONLY"
WRITE = "INSERT INTO public.bill VALUES (1)"
CHANGES = [
    "SET LOCAL search_path = bare",
    "SET LOCAL search_path = other, public",
    "SET LOCAL ROLE guest",
    "SET LOCAL ROLE guest; SET LOCAL search_path = other",
    "CREATE TEMPORARY TABLE holdfast_guards (id int) ON COMMIT DROP",
]
NO_PATH = "SET LOCAL search_path = ''"
HOLDERS: dict[str, Callable[[Session], object]] = {
    "lock": lambda session: lock(session, NAME),
    "guard": lambda session: session("guard", stamp(1, name=NAME)),
}


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> str:
    """The schema `other` has guards of its own. Only the role `locker` has rights on those of `public`."""
    session = new_database(tmp_path_factory.mktemp("shop"))
    tenant(session.url, "other")
    apply_schema(session.url)
    session("CREATE SCHEMA bare; CREATE TABLE bill (id int); GRANT ALL ON bill TO PUBLIC")
    session("CREATE ROLE guest; CREATE ROLE locker; CREATE USER gate NOINHERIT IN ROLE guest, locker")
    session("GRANT SELECT, INSERT, UPDATE ON holdfast_guards, holdfast_done TO locker")
    session("GRANT ALL ON SCHEMA other TO guest; GRANT ALL ON ALL TABLES IN SCHEMA other TO guest")
    return session.url


@pytest.fixture
def own(shop: str) -> Iterator[Session]:
    session = Session(shop)
    with closing(session.connection):
        session("TRUNCATE holdfast_guards, holdfast_done, other.holdfast_guards, other.holdfast_done, bill")
        yield session


@pytest.fixture
def rival(shop: str, own: Session) -> Iterator[Session]:
    session = Session(shop)
    with closing(session.connection):
        yield session


@pytest.fixture
def gate(shop: str, own: Session) -> Iterator[Session]:
    """The account has no rights of its own."""
    session = Session(shop.replace("app@", "gate@"))
    with closing(session.connection):
        session("SET ROLE locker")
        yield session


def commit(session: Session, *work: str) -> None:
    """The commit of an exclusive lock writes only after a millisecond."""
    for sql in *work, "SELECT pg_sleep(0.002)", "COMMIT":
        session(sql)


def check_reader_is_noticed(reader: Session, writer: Session, change: str) -> None:
    writer("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
    reader.begin()
    share(reader, NAME)
    commit(reader, change, WRITE)
    with refused("LK008"):
        lock(writer, NAME)


@pytest.mark.parametrize("change", [*CHANGES, NO_PATH])
@pytest.mark.parametrize("holder", HOLDERS)
def test_a_holder_notes_its_commit_in_its_own_schema(own: Session, rival: Session, holder: str, change: str) -> None:
    own.begin()
    HOLDERS[holder](own)
    rival("BEGIN; SELECT FROM bill")
    commit(own, change, WRITE)
    assert (own.count("bill"), own.count("other.holdfast_guards")) == (1, 0)
    with refused("LK008"):
        rival("guard", stamp(2, name=NAME))


@pytest.mark.parametrize("change", [*CHANGES, NO_PATH])
def test_a_reader_leaves_its_marker_in_its_own_schema(own: Session, rival: Session, change: str) -> None:
    check_reader_is_noticed(own, rival, change)
    assert (own.count("bill"), own.count("other.holdfast_guards")) == (1, 0)


def test_a_role_that_has_the_rights_stays(gate: Session, rival: Session) -> None:
    check_reader_is_noticed(gate, rival, "SET LOCAL search_path = bare, other")


@pytest.mark.parametrize("change", CHANGES)
def test_the_commit_prunes_its_own_schema(own: Session, change: str) -> None:
    add_marks(own, "old", 50, EXPIRED)
    own("BEGIN; INSERT INTO other.holdfast_done SELECT * FROM holdfast_done; SET CONSTRAINTS ALL IMMEDIATE; COMMIT")
    own.begin()
    for _ in range(4000):
        own("once", secrets.token_hex(8), "", 10**9)
    commit(own, change)
    assert (own.count(OLD_MARKS), own.count(f"other.{OLD_MARKS}")) == (0, 50)


@pytest.mark.parametrize("holder", HOLDERS)
def test_a_holder_that_can_no_longer_write_commits(gate: Session, holder: str) -> None:
    for change in READ_ONLY, "SET LOCAL ROLE guest":
        gate.begin()
        HOLDERS[holder](gate)
        commit(gate, WRITE, change)
    assert gate.count("bill") == 2


def test_a_read_only_commit_does_not_prune(own: Session) -> None:
    own.begin()
    use_many_names(own)
    commit(own, READ_ONLY)


def test_a_reader_may_become_read_only_unless_it_writes(own: Session) -> None:
    own.begin()
    share(own, NAME, exclusive=["other"])
    commit(own, READ_ONLY, "SELECT FROM bill")
    for work in [WRITE, READ_ONLY], ["SAVEPOINT s", READ_ONLY, "SET CONSTRAINTS ALL IMMEDIATE", "RELEASE s", WRITE]:
        own.begin()
        share(own, NAME)
        with refused("remove SET TRANSACTION READ ONLY"):
            commit(own, *work)
        own.rollback()


def test_a_reader_without_rights_is_told_the_remedy(gate: Session) -> None:
    if gate.connection.server_version >= 180000:
        pytest.skip("a deferred trigger has the role that has fired it")
    gate.begin()
    share(gate, NAME)
    with refused("set the role that took the lock"):
        commit(gate, "SET LOCAL ROLE guest", WRITE)


def test_later_triggers_and_transactions_have_the_works_settings(own: Session) -> None:
    own("""CREATE TABLE checked (id int); GRANT ALL ON checked TO guest;
           CREATE FUNCTION report() RETURNS trigger LANGUAGE plpgsql
           AS $$BEGIN RAISE NOTICE '%', current_user || ' in ' || current_schema; RETURN NULL; END$$;
           CREATE CONSTRAINT TRIGGER report AFTER INSERT ON checked INITIALLY DEFERRED
           FOR EACH ROW EXECUTE FUNCTION report()""")
    for scope, afterwards in ("LOCAL", ("app", "public")), ("SESSION", ("guest", "other")):
        own.begin()
        lock(own, NAME)
        commit(own, f"SET {scope} ROLE guest; SET {scope} search_path = other", "INSERT INTO public.checked VALUES (1)")
        assert "guest in other" in own.connection.notices.pop()
        assert own("SELECT current_user, current_schema") == [afterwards]


@pytest.mark.parametrize("path, closing_error", [("bare", "does not exist"), ("other", "LK010")])
def test_an_open_key_never_commits_in_another_schema(own: Session, path: str, closing_error: str) -> None:
    nonce, key = secrets.token_hex(16), b"order".hex()
    for end, error in (("COMMIT",), "LK011"), (("close", nonce, key, "-"), closing_error):
        own.begin()
        own("open", nonce, "-", key, "-", 10**9, 0)
        own(f"SET LOCAL search_path = {path}")
        with refused(error):
            own(*end)
        own.rollback()
    assert (own.count("holdfast_done"), own.count("other.holdfast_done")) == (0, 0)


def test_a_renamed_schema_and_its_dump_keep_their_rows(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder = tmp_path_factory.mktemp("renamed")
    session, copy = tenant(new_database(folder).url, "first"), new_database(folder)
    session('ALTER SCHEMA first RENAME TO "New name"; SET search_path = "New name"; BEGIN')
    share(session, NAME, exclusive=["other"])
    commit(session, "SET LOCAL search_path = public")
    rows = 'SELECT * FROM "New name".holdfast_guards ORDER BY name'
    assert len(session(rows)) == 4  # two names, a trace and a marker
    for options in ["--schema-only"], ["--data-only", "--inserts"]:
        apply_schema(copy.url, dump(session, *options))
    assert copy(rows) == session(rows)
