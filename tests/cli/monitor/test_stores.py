# SPDX-License-Identifier: MIT
"""`holdfast metrics` and `holdfast top` on every kind of server."""

import pytest

from conftest import Sandbox
from emulator import END, Top
from harness import server
from monitoring import many_locks, queue_up, scrape

STORES = ["etcd", "postgresql", "redis", "redis-sentinel", "redis-cluster", "redlock", "mysql", "zookeeper"]


@pytest.fixture(params=STORES)
def store(request):
    """A sandbox on private servers."""
    with server(request.param) as url:
        if request.param == "redlock":
            url += "?durable=yes"  # new servers would not vote for a minute
        sandbox = Sandbox(url)
        yield sandbox
        sandbox.close()


def test_reports_and_breaks(store):
    holder = store.hold("jobs/a")
    store.hold("jobs/b")
    (waiter,) = queue_up(store, "jobs/a")
    samples = scrape(store, "--marks")
    assert samples["store_scrape_success"] == 1 and samples["store_round_trip_seconds"] > 0
    assert samples.by("prefix", "store_held") == {"jobs": 2, "(other)": 0}
    assert samples.by("prefix", "store_waiting") == {"jobs": 1, "(other)": 0}
    assert samples.by("prefix", "store_oldest_holder_age_seconds")["jobs"] > 0
    assert samples.by("topic", "store_finding_severity")
    top = Top(store, columns=160)
    top.shows(rf"^jobs/a .*:{holder.pid} .*<\njobs/b ")
    top.press("\r" + END).shows(r"^held .*\nwaits \(1\).*<")
    top.press("\rby").shows("1 claim removed")
    top.shows(rf"^jobs/a .*:{waiter.pid} ")
    assert top.press("q").ends() == 0
    with many_locks(store, 1000):
        held = scrape(store).by("prefix", "store_held")
    assert (len(held), sum(held.values())) == (21, 1002)
