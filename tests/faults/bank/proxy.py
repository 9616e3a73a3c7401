# SPDX-License-Identifier: MIT
"""For a relay before a database: a count of round trips, and options that keep the drivers' statements readable."""

import uuid
from typing import Any


class Trips:
    """Counts the requests that follow a reply."""

    def __init__(self) -> None:
        self.count, self.answered = 0, True

    def request(self, data: bytes) -> None:
        self.count += self.answered
        self.answered = False

    def reply(self, data: bytes) -> None:
        self.answered = True


def async_engine(url: str, driver: str, options: dict[str, Any] | None = None, **settings: Any) -> Any:
    """No statement stays prepared, so that each has its text, and PgBouncer can change the session."""
    from sqlalchemy.ext.asyncio import create_async_engine

    unprepared = {
        "psycopg": {"prepare_threshold": None},
        "asyncpg": {
            "statement_cache_size": 0,
            "prepared_statement_cache_size": 0,
            "prepared_statement_name_func": lambda: uuid.uuid4().hex,
        },
    }
    url = url.replace("sqlite://", "sqlite:///").replace("://", f"+{driver}://")
    return create_async_engine(url, connect_args=options or unprepared.get(driver, {}), **settings)
