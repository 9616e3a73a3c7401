# SPDX-License-Identifier: MIT
"""All tests share one Redis, one PostgreSQL and two JVMs."""

import pytest
from workers import Database, server, two_java_workers


@pytest.fixture(scope="session")
def redis_url():
    with server("redis") as url:
        yield url


@pytest.fixture(scope="session")
def db():
    with server("postgresql") as url:
        yield Database(url)


@pytest.fixture(scope="session")
def jvms(db, redis_url):
    with two_java_workers(db, redis_url) as workers:
        yield workers
