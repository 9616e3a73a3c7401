# SPDX-License-Identifier: MIT
"""The bank test over HTTP: a JVM is stopped in the middle of deposits, and continues after its successor."""

from collections import Counter

from workers import Database, JavaWorker, Reply, background, server, two_java_workers, wait_for

ROUNDS = 2
POINTS = ["acquired", "read"] * 4  # one account each
BLOCKED = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"


def post_when_free(jvm: JavaWorker, path: str) -> Reply:
    return wait_for(lambda: (reply := jvm.post(path)).status != 409 and reply)


def stop_holder(db: Database, holder: JavaWorker, successor: JavaWorker, way: str) -> Counter:
    accounts = db.new_accounts(len(POINTS))
    refusals = holder.refusals()
    first = holder.post_and_pause([f"/bank/{account}/{way}?pause={at}" for account, at in zip(accounts, POINTS)])
    holder.freeze()
    second = [background.submit(post_when_free, successor, f"/bank/{account}/{way}") for account in accounts]
    # Each successor has the lock by now. It is done, or it waits for the guard of a stopped transaction.
    wait_for(lambda: sum(reply.done() for reply in second) + db.value(BLOCKED) >= len(accounts))
    holder.resume()
    confirmed = sum(reply.result().status == 200 for reply in first + second)
    assert all(reply.result().status == 200 for reply in second)
    lost = confirmed - db.balance(accounts)
    return Counter(stops=len(accounts), confirmed=confirmed, refused=holder.refusals() - refusals, lost=lost)


def bank(title: str, db: Database, jvms: list[JavaWorker]) -> None:
    control, guarded = Counter(), Counter()
    for way, counts in ("lock-alone", control), ("guarded", guarded):
        for turn in range(ROUNDS):
            counts.update(stop_holder(db, jvms[turn % 2], jvms[1 - turn % 2], way))
        print(f"\nbank, {title}, {way}:", ", ".join(f"{count} {what}" for what, count in counts.items()), end=" ")
    assert control["lost"] > 0, "the control lost nothing, so the stops prove nothing"
    assert guarded["lost"] == 0
    assert guarded["refused"] >= ROUNDS * POINTS.count("acquired")


def test_bank(db, jvms):
    bank("PostgreSQL", db, jvms)


def test_bank_behind_pgbouncer(redis_url):
    with server("pgbouncer") as url:
        db = Database(url, "prepareThreshold=0")
        with two_java_workers(db, redis_url) as jvms:
            bank("PgBouncer", db, jvms)
