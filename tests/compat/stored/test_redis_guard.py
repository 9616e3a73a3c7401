# SPDX-License-Identifier: MIT
"""Today's guard for Redis reads the stamp that each release's script wrote."""

import pytest
import redis
from releases import releases, script
from support import RESOURCE, refused, schema, stamp


@pytest.mark.parametrize("release", releases(since="0.2.0"))
def test_an_earlier_stamp_stays_refused(release):
    server, today = redis.Redis.from_url(RESOURCE), schema("redis")
    server.flushall()
    server.eval(script("guards-redis", release), 1, "balance", stamp(2), "SET", "balance", 10)
    with refused("LK001"):
        server.eval(today, 1, "balance", stamp(1), "SET", "balance", 0)
    assert server.eval(today, 1, "balance", stamp(2), "GET", "balance") == b"10"
