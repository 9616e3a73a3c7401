# SPDX-License-Identifier: MIT
"""Java and C workers settle the demo's orders together."""

import csv
import itertools
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from hashlib import sha256

import pytest
import redis
from workers import INPUT, CWorker, JavaWorker, Request, wait_for

MAX_CENTS = 4000
FINAL = ("settled", "declined", "already")
ENTRIES = "SELECT id, e.amount_cents, answer, status FROM settlement_entries e JOIN settlement_orders USING (id)"
CHARGED_AND_SETTLED, DECLINED_AND_FAILED = (1, 2), (2, 3)
# The victim, where it is hit, and who has charged its order in the end. Its successor is of the other kind.
FAULTS = [
    ("C", "freeze", "charge", "Java"),
    ("C", "freeze", "finish", "C"),
    ("C", "kill", "charge", "Java"),
    ("C", "kill", "finish", "C"),
    ("Java", "freeze", "acquired", "C"),
    ("Java", "freeze", "read", "C"),
    ("Java", "kill", "read", "C"),
    ("Java", "kill", "committed", "Java"),
]


@pytest.fixture
def new_c_worker(db, redis_url):
    with ExitStack() as stack:
        yield lambda: stack.enter_context(closing(CWorker(db, redis_url)))


@pytest.fixture
def extra_order(db):
    db.rows("INSERT INTO settlement_orders (id, amount_cents, line) VALUES ('extra', 100, 0)")
    yield Request("extra", 100)
    db.rows("DELETE FROM settlement_orders WHERE id = 'extra'; DELETE FROM settlement_entries WHERE id = 'extra'")
    db.rows("DELETE FROM holdfast_done WHERE name = 'settle:extra'")


def deliver(request: Request, workers: list[CWorker | JavaWorker], first: int = 0) -> str:
    """Repeat the request, on one worker after the other, until it has a final reply."""
    turns = itertools.count(first)
    return wait_for(lambda: (reply := workers[next(turns) % len(workers)].settle(request)) in FINAL and reply)


def test_each_kind_waits_for_the_other(jvms, new_c_worker, extra_order):
    def is_kept_out(waiter: CWorker | JavaWorker, holder: CWorker | JavaWorker, point: str) -> bool:
        holder.settle_until(point, extra_order)
        reply = waiter.settle(extra_order)
        assert holder.finish() in FINAL
        return reply == "processing"

    # On a busy machine a holder may lose its short lease, so these may take another try.
    c, java = new_c_worker(), jvms[0]
    assert any(is_kept_out(java, c, "begin") for _ in range(5))
    assert any(is_kept_out(c, java, "acquired") for _ in range(5))


def test_both_kinds_count_one_fence_and_guard_one_row(db, jvms, redis_url, new_c_worker, extra_order):
    name, fences = sha256(b"settle:extra").hexdigest()[:32], []
    for worker in [new_c_worker(), jvms[0]] * 5:
        deliver(extra_order, [worker])
        fences.append(int(db.value("SELECT stamp FROM holdfast_guards WHERE name = %s", name).split("-")[2]))
        assert fences[-1] == int(redis.Redis.from_url(redis_url).get("redisson_lock_token:{settle:extra}"))
    assert fences == sorted(set(fences))


def test_an_unknown_order_leaves_no_mark(db, jvms):
    assert jvms[0].post("/orders/unknown/settle").status == 404
    assert db.rows("SELECT FROM holdfast_done WHERE name = 'settle:unknown'") == []


def take_over(victim: CWorker | JavaWorker, fault: str, successor: CWorker | JavaWorker, request: Request) -> None:
    if fault == "kill":
        victim.close()
    else:
        victim.freeze()
    deliver(request, [successor])
    if fault == "freeze":
        victim.finish()
    elif isinstance(victim, JavaWorker):
        victim.start()
        victim.wait_until_ready()


def test_settlement(db, jvms, new_c_worker):
    with INPUT.open() as file:
        requests = [Request(row["order"], int(row["amount_cents"])) for row in csv.DictReader(file)]
    workers = [new_c_worker(), jvms[0], new_c_worker(), jvms[1]]
    size = len(requests) // len(FAULTS) + 1

    # Each fault hits a new order, amid the requests of its part of the input.
    for start, (kind, fault, point, charger) in zip(range(0, len(requests), size), FAULTS, strict=True):
        seen, part = set(requests[:start]), requests[start : start + size]
        target = next(request for request in part if request not in seen and request.cents <= MAX_CENTS)
        victim, successor = (new_c_worker(), jvms[1]) if kind == "C" else (jvms[0], new_c_worker())
        refusals = jvms[0].refusals()
        victim.settle_until(point, target)
        with ThreadPoolExecutor(8) as threads:
            replies = [threads.submit(deliver, each, workers, i) for i, each in enumerate(part) if each != target]
            replies[20].result()
            take_over(victim, fault, successor, target)
            replies += [threads.submit(deliver, each, workers, i) for i, each in enumerate(part) if each == target]
        for reply in replies:
            reply.result()
        assert db.rows("SELECT client FROM settlement_entries WHERE id = %s", target.order) == [(charger,)]
        if (kind, point) == ("Java", "acquired"):
            assert victim.refusals() > refusals

    entries = db.rows(ENTRIES)
    shares = Counter(client for (client,) in db.rows("SELECT client FROM settlement_entries"))
    orders, faults = set(requests), Counter(f"{kind} {fault}s" for kind, fault, _, _ in FAULTS)
    print(f"\nsettlement: {len(requests)} requests, {len(orders)} orders, {len(entries)} entries in the ledger,")
    print(f"  {shares['Java']} by Java and {shares['C']} by C;", ", ".join(f"{n} {what}" for what, n in faults.items()))
    expected = [order + (CHARGED_AND_SETTLED if order.cents <= MAX_CENTS else DECLINED_AND_FAILED) for order in orders]
    assert sorted(entries) == sorted(expected)
    assert min(shares["Java"], shares["C"]) > len(orders) / 5
    assert db.value("SELECT count(*) FROM settlement_refused") > 0
    assert db.value("SELECT count(*) FROM settlement_late") > 0
