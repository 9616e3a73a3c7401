# SPDX-License-Identifier: MIT
"""Workers in five languages settle the orders of examples/settlement, while they are stopped and killed."""
import contextlib
import itertools
import os
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from workers import BUILD, LANGUAGES, ROOT, Worker

C_WORKER = BUILD / "tests/clients/spring/spring_c_worker"
FAULTS = list(itertools.product([signal.SIGSTOP, signal.SIGKILL], ["charge", "finish"]))

# The steps of settle.c, each a transaction. None of them prevents a second charge by itself.
STEPS = """
CREATE OR REPLACE FUNCTION settlement_begin(text) RETURNS int LANGUAGE sql AS $$
    UPDATE settlement_orders SET status = 1 WHERE id = $1 AND status = 0;
    SELECT count(*)::int FROM settlement_entries WHERE id = $1 $$;
CREATE OR REPLACE FUNCTION settlement_charge(text) RETURNS int LANGUAGE sql AS $$
    INSERT INTO settlement_entries SELECT id, 1 + (amount_cents > 4000)::int, amount_cents FROM settlement_orders
    WHERE id = $1 RETURNING answer $$;
CREATE OR REPLACE FUNCTION settlement_finish(text) RETURNS int LANGUAGE sql AS $$
    UPDATE settlement_orders SET status = 2 + (amount_cents > 4000)::int WHERE id = $1 RETURNING status $$;
"""


class Settler(contextlib.ExitStack):
    def __init__(self, language, way, start, db, store):
        super().__init__()
        self.language, self.way, self.start, self.db, self.store = language, way, start, db, store
        self.restart()

    def restart(self):
        if self.language == "c":
            self.worker = self.enter_context(Worker([C_WORKER, "serve", self.db.url, self.store]))
        else:
            self.worker = self.start(self.language, self.store, 2000)
            self.worker("connect", "postgresql", self.db.url)

    def ask(self, *words):
        self.worker.send(*words)
        reply = self.worker.line()
        assert not reply.startswith("other"), reply
        if reply.startswith("HF_"):
            self.worker("rollback")
        return reply.split()[0]

    def settle(self, order, cents, point="-"):
        return self.ask(order, cents, point) if self.language == "c" else self.ask("settle", order, point, self.way)

    def deliver(self, orders):
        for order in orders:
            assert any(self.settle(*order) in ("ok", "settled", "declined", "already") for _ in range(30))


@pytest.mark.parametrize("way", ["locked", "unlocked"])
def test_settlement(database, server, start, way):
    db = database("postgresql")
    subprocess.run([C_WORKER, "create", db.url, ROOT / "examples/settlement/requests.csv"], check=True)
    db.value(STEPS)
    orders = db.connection.execute("SELECT id, amount_cents FROM settlement_orders ORDER BY line").fetchall()
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(5) as threads:
        settlers = [stack.enter_context(Settler(language, way, start, db, server("redis")))
                    for language in ["c", "python", *LANGUAGES]]  # the C worker always locks
        rounds = list(itertools.product(settlers, FAULTS))
        for i, (victim, (number, point)) in enumerate(rounds):
            part = orders[i::len(rounds)]
            assert victim.settle(*part[-1], point) == "paused"
            os.kill(victim.worker.pid, number)
            list(threads.map(lambda each: each.deliver(part), [each for each in settlers if each is not victim]))
            if number == signal.SIGKILL:
                victim.restart()
            else:
                os.kill(victim.worker.pid, signal.SIGCONT)
                victim.ask("resume")
    double = db.value("SELECT count(*) - count(DISTINCT id) FROM settlement_entries")
    print(f"\n{way}: {len(orders)} orders, {len(rounds)} stops and kills, {double} double charges")
    assert db.value("SELECT count(DISTINCT id) FROM settlement_entries") == len(orders)
    assert db.value("SELECT count(*) FROM settlement_orders WHERE status < 2") == 0
    assert (double == 0) == (way == "locked")
