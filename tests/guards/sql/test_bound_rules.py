# SPDX-License-Identifier: MIT
"""A rule on PostgreSQL accepts only the guards of its own schema."""

import re

import pytest
from database import Session, apply_schema, dump
from protection import DEPOSIT, OWN_LOCK, bypass, doctor, guarded, protect
from support import HOLDFAST, output, refused
from test_install import new_database

DEPOSIT_OF_OWN = DEPOSIT.replace("account", "own.account")


def in_schema(url, name):
    return Session(f"{url.partition('?')[0]}?options=-csearch_path%3D{name}")


def tenant(url, name, text=""):
    session = in_schema(url, name)
    session(f"CREATE SCHEMA {name}")
    apply_schema(session.url, text)
    session("CREATE TABLE account AS SELECT 1 AS id, 0 AS balance")
    return session


@pytest.fixture
def own(tmp_path):
    return tenant(new_database(tmp_path).url, "own")


@pytest.fixture
def other(own):
    session = tenant(own.url, "other")
    protect(session, lock=OWN_LOCK)
    return session


def check_binding(own, other, write=DEPOSIT_OF_OWN):
    with refused("LK012.*with the guards of the schema"), guarded(other, "account:1", key="6a6f62"):
        other(write)
    with guarded(own, "account:1"):
        own(write)


@pytest.mark.parametrize("lock", [None, OWN_LOCK])
def test_each_write_needs_a_guard_of_the_rules_own_schema(own, other, lock):
    protect(own, lock=lock)
    for write in DEPOSIT_OF_OWN, "INSERT INTO own.account VALUES (1, 0)", "DELETE FROM own.account":
        check_binding(own, other, write)
    assert re.search("fine rules: account: the rule is in force .*bound to the schema own", doctor(own.url))


def test_the_doctor_reports_a_table_whose_rule_belongs_to_other_guards(own, other):
    own("CREATE TABLE voucher AS TABLE account")
    protect(own, "voucher")
    other("DROP TABLE account")
    assert "voucher" not in doctor(other.url)
    findings = doctor(in_schema(own.url, "other,own").url)
    assert "danger rules: voucher: the rule belongs to the guards of the schema own" in findings
    assert "no table is protected" not in findings


def test_the_locks_of_two_schemas_do_not_mix(own, other):
    protect(own, lock=OWN_LOCK, columns=["balance"])
    for write in DEPOSIT_OF_OWN, "UPDATE own.account SET id = 2":
        with refused("LK012"), guarded(own, "account:2"):
            own("SET LOCAL search_path = other; SELECT holdfast_lock('account:1', 1000)")
            own(write)
    with guarded(own, "account:2"):
        own("SELECT holdfast_lock('account:1', 1000)")
        own("UPDATE account SET id = 2")


def test_a_key_a_bypass_and_a_partition_work_as_in_other_rules(own, other):
    own("CREATE TABLE entry (id INT) PARTITION BY LIST (id)")
    protect(own, "entry")
    own("CREATE TABLE later PARTITION OF entry DEFAULT")
    check_binding(own, other, "INSERT INTO own.entry VALUES (1)")
    with guarded(own, key="6a6f62"):
        own("UPDATE entry SET id = 2")
    with bypass(own):
        own("DELETE FROM entry")
    with refused("LK012"):
        own("INSERT INTO entry VALUES (1)")


def test_it_outlasts_a_dump_and_a_new_name_of_its_schema(own, other, tmp_path):
    protect(own, lock=OWN_LOCK)
    url = new_database(tmp_path).url
    apply_schema(url, dump(own))
    own, other = in_schema(url, "own"), in_schema(url, "other")
    check_binding(own, other)
    own('ALTER SCHEMA own RENAME TO "New name"; SET search_path = "New name"')
    protect(own, lock=OWN_LOCK, operations=["update"])
    own('ALTER SCHEMA "New name" RENAME TO "Last one"; SET search_path = "Last one"')
    check_binding(own, other, DEPOSIT.replace("account", '"Last one".account'))


def test_it_is_not_bound_to_the_wrong_schema_by_mistake(own, other):
    with refused("LK003.*put own first in search_path"):
        other("SELECT holdfast_protect('own.account')")
    other("CREATE SCHEMA plain; CREATE TABLE plain.account AS TABLE account")
    other("SELECT holdfast_protect('plain.account')")
    check_binding(other, own, DEPOSIT.replace("account", "plain.account"))


def test_an_install_restores_its_triggers_and_an_uninstall_removes_all(own, other):
    protect(own, lock=OWN_LOCK)
    own("SELECT holdfast_note_passes(false)")
    with refused("LK012.*install the schema"), guarded(own, "account:1"):
        own(DEPOSIT)
    assert "danger rules: account: the rule objects to correct writes" in doctor(own.url)
    apply_schema(own.url)
    check_binding(own, other)
    apply_schema(own.url, output(HOLDFAST, "schema", "--guards", "--uninstall", "postgresql"))
    own(DEPOSIT)
    assert not own("SELECT proname FROM pg_proc WHERE pronamespace = 'own'::regnamespace")
