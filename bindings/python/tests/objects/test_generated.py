# SPDX-License-Identifier: MIT
"""Generated programs of SQLAlchemy do no worse with a lock than with FOR UPDATE, except at the rule's limit.

Without a rival, each gives the same rows and answers.

HF_SEEDS=FIRST:END chooses other programs. pytest's option -s shows how many have got each verdict.
"""

import asyncio
import os
from collections import defaultdict
from functools import partial
from itertools import count, islice

import pytest
from judging import Judge
from programs import generate
from shop_models import address, settings, shop_in
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

from async_databases import BLOCKING
from support import variants

SEEDS = range(*map(int, os.environ.get("HF_SEEDS", "0:40" if os.environ.get("HF_QUICK") else "0:150").split(":")))
# The suite takes a test that lasts minutes for a hang, so each test has only a part of the seeds.
PARTS = [SEEDS] if "HF_SEEDS" in os.environ else [SEEDS[first : first + 50] for first in range(0, len(SEEDS), 50)]
DRIVERS = ["psycopg", *variants("asyncpg", "pymysql", "aiomysql")]

pytestmark = pytest.mark.usefixtures("holdfast_store")


async def judge_all(bank, driver, seeds):
    """Return the seeds by their verdict."""
    verdicts = defaultdict(list)
    with shop_in(bank) as engine:
        is_async = driver != bank.driver
        awaited = create_async_engine(address(bank, driver), **settings(bank)) if is_async else None
        judge = Judge(engine, partial(AsyncSession, awaited) if is_async else partial(Session, engine))
        try:
            for seed in seeds:
                verdicts[await judge.verdict(generate(seed))].append(seed)
        finally:
            if awaited:
                await awaited.dispose()
    print(
        f"\n{driver}:",
        *(f"{len(seeds):6} {verdict} {seeds[:4]}" for verdict, seeds in sorted(verdicts.items())),
        sep="\n",
    )
    return verdicts


def on(*drivers):
    pairs = [(BLOCKING.get(driver, driver) + "-plain", driver) for driver in drivers]
    return pytest.mark.parametrize(("bank", "driver"), pairs, indirect=["bank"], ids=drivers)


@on(*DRIVERS)
@pytest.mark.parametrize("part", PARTS, ids=lambda part: f"{part.start}:{part.stop}")
def test_a_lock_is_never_worse(bank, driver, part):
    verdicts = asyncio.run(judge_all(bank, driver, part))
    faults = [f"{verdict}\n{generate(seeds[0])}" for verdict, seeds in verdicts.items() if verdict.startswith("FAULT")]
    assert not faults, "\n".join(faults)
    assert len(verdicts["invalid"]) < 0.75 * len(part)


@on("psycopg")
def test_the_generator_reaches_the_limit(bank, driver):
    seeds = islice((seed for seed in count() if generate(seed).decides_early), 4)
    assert "the limit" in asyncio.run(judge_all(bank, driver, seeds))
