# SPDX-License-Identifier: MIT
"""Fails if a pair needs other numbers of requests or statements than those below. It measures no time.

    check_counts.py BUILD STORE

The cell `round-trips` of tests/clients/transactions does the same for a guarded transaction.
"""

import sys
from functools import partial
from pathlib import Path

from measure import Counts, count, started
from subjects import AgentPairs, Pairs, Version

EXPECTED = {
    "redis": Counts(requests=2),
    "postgresql": Counts(requests=2, statements=4),
    "mysql": Counts(requests=2, statements=9),
    "etcd": Counts(requests=2),
    "zookeeper": Counts(requests=3),
}


def main(build: Path, store: str) -> None:
    today = Version(build, build / "transactions")
    with started(store, build) as server:
        in_c = count(partial(Pairs, build / "bench/release_pairs", today), server)
        through_agent = count(partial(AgentPairs, today), server)
    if not in_c == through_agent == EXPECTED[store]:
        sys.exit(f"a pair on {store} should have {EXPECTED[store]}, but has {in_c}, and {through_agent} in the agent")


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve(), sys.argv[2])
