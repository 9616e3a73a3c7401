# SPDX-License-Identifier: MIT
"""The errors of servers, against the vectors that all languages share."""

import json

import psycopg
import pymysql
import pytest

import holdfast
from holdfast._guards import refusals, take_over
from holdfast._guards.support.blocking import complete
from support import ROOT

VECTORS = json.loads((ROOT / "tests/clients/vectors/errors.json").read_text(encoding="utf-8"))["errors"]
CODES = {
    holdfast.Stale: "HF_STALE",
    holdfast.SerializationFailure: "HF_RETRY",
    holdfast.InvalidArgument: "HF_EINVALID",
    holdfast.TransactionError: "HF_ETRANSACTION",
}

pytestmark = pytest.mark.parametrize("vector", VECTORS, ids=lambda vector: f"{vector['dialect']}: {vector['name']}")


def driver_error(vector):
    if vector["dialect"] == "mysql":
        return pymysql.OperationalError(vector["number"], vector["message"])
    error = psycopg.DatabaseError(vector["message"])
    error.sqlstate = vector["sqlstate"]
    return error


def code_and_advice(error):
    """These are the questions that a call with `retries` asks."""
    try:
        refusals.raise_if_refusal(error, "name")
    except holdfast.Error as refusal:
        return CODES[type(refusal)], str(refusal).lower()
    if refusals.is_aborted(error):
        return "HF_ETRANSACTION", ""
    if refusals.is_timeout(error):
        return "HF_BUSY", take_over.advice(error)
    return "HF_RETRY" if refusals.is_conflict(error) else None, refusals.advice_on_snapshot(error).lower()


def test_the_code_and_the_advice(vector):
    code, advice = code_and_advice(driver_error(vector))
    assert code == vector["code"]
    assert code is None or vector.get("advice", "") in advice
    assert "wrong_advice" not in vector or vector["wrong_advice"] not in advice


def test_the_next_step(vector):
    async def ask_for_the_state(sql):
        return [f"'{vector['sqlstate']}'" in sql]

    error, step = driver_error(vector), vector.get("next")
    assert complete(take_over.is_asked_for(error, ask_for_the_state)) == (step == "end silent")
    take_over.note_ended(error)
    assert ("may have ended" in str(error)) == (step == "note take-over")
