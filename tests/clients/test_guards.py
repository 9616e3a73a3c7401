# SPDX-License-Identifier: MIT
"""The guard and once, with each driver. A connection of the test reads what was committed."""
import signal

import holdfast
import pytest

from workers import LANGUAGES, QUICK, Refused

DRIVERS = [("go", "pgx"), *((language, kind) for kind in ("postgresql", "mysql") for language in LANGUAGES)]


class Account:
    def __init__(self, db, name, connect):
        self.db, self.name, self.connect = db, name, connect
        self.read = f"SELECT balance FROM account WHERE id = '{name}'"
        self.add_one = self.write("balance + 1")
        db.value(f"INSERT INTO account VALUES ('{name}', 0)")

    def write(self, balance):
        return f"UPDATE account SET balance = {balance} WHERE id = '{self.name}'"

    def balance(self):
        return self.db.value(self.read)


@pytest.fixture(params=DRIVERS, ids="-".join)
def account(request, database, server, start, name):
    language, driver = request.param
    db = database(driver.replace("pgx", "postgresql"))

    def connect(watchdog_ms=30000):
        worker = start(language, server("sqlite"), watchdog_ms)
        worker("connect", driver, db.url)
        worker.language = language
        return worker

    return Account(db, name, connect)


def deposit_beside_a_pause(account, first, second, guarded, point):
    """The first holder stops until its successor has begun. Returns how many deposits were confirmed."""
    guard = ["guard"] if guarded else ["left"]
    first("lock", account.name)
    first("begin")
    if point == "read":
        first(*guard)
        seen = int(first("sql", account.read))
    first.send_signal(signal.SIGSTOP)
    second("lock", account.name, account.name + ("-other" if point == "locked" else ""))
    second("begin")
    second.send(*guard)
    if waits := guarded and point == "read":
        assert not second.has_answered(0.2)
        first.send_signal(signal.SIGCONT)
        first("sql", account.write(seen + 1))
        first("commit")
        first("release")  # it reports no loss, or the caller would repeat the deposit
    second.receive()
    second("sql", account.write(int(second("sql", account.read)) + 1))
    second("commit")
    second("release")
    first.send_signal(signal.SIGCONT)
    if point == "locked":
        with pytest.raises(Refused, match="HF_STALE"):
            first("guard")
        first("rollback")
        return 1
    if not waits:
        first("sql", account.write(seen + 1))
        first("commit")
    return 2


def test_pauses_lose_no_deposit(account):
    workers, rounds = (account.connect(1000), account.connect()), 1 if QUICK else 3
    confirmed = sum(deposit_beside_a_pause(account, *workers, True, point) for point in ["read", "locked"] * rounds)
    assert account.balance() == confirmed
    unguarded = sum(deposit_beside_a_pause(account, *workers, False, "read") for _ in range(rounds))
    lost = confirmed + unguarded - account.balance()
    assert lost == rounds
    print(f"\nlost with the guard: 0 of {confirmed}; with the lock alone: {lost} of {unguarded}")


def test_once_commits_with_its_work_or_not_at_all(account):
    first, second = account.connect(), account.connect()
    work = "once_in", account.name, "request", "Größe", account.add_one
    first("lock", account.name)
    for call in [work, ["guard"]] if first.language != "go" else []:  # Go's types demand a transaction
        with pytest.raises(Refused, match="HF_ETRANSACTION"):
            first(*call)

    first("begin")
    first("sql", account.write(10))
    with pytest.raises(Refused, match="^other"):
        first(*work, "SELECT nothing")
    first("commit")
    assert account.balance() == 10

    first("begin")
    with pytest.raises(Refused, match="HF_ETRANSACTION"):
        first(*work, "ROLLBACK")
    first("rollback")

    halfway = "once_in", account.name + "-halfway", ""
    first("begin")
    with pytest.raises(Refused, match="^HF_ETRANSACTION|LK011"):
        first(*halfway, "", "COMMIT", "SELECT nothing")
    first("rollback")
    first("begin")
    if account.db.value(f"SELECT count(*) FROM holdfast_done WHERE name = '{account.name}-halfway'"):
        with pytest.raises(Refused, match="^HF_ETRANSACTION"):
            first(*halfway, "again")
    else:  # PostgreSQL has refused that commit, which it cannot do with the schema of 0.4.0
        assert first(*halfway, "again") == "again"
    first("rollback")

    first("begin")
    assert first(*work) == "Größe"
    second("begin")
    with pytest.raises(Refused, match="HF_BUSY"):
        second(*work)
    first("commit")
    assert second("once_in", account.name, "request", "again", account.add_one) == "Größe"
    with pytest.raises(Refused, match="HF_MISMATCH"):
        second("once_in", account.name, "another", "again")
    assert [second("once_in", account.name + "-empty", "", result) for result in ("", "again")] == ["", ""]
    second("commit")
    with holdfast.once_in(account.db.connection, account.name, request="request") as job:
        assert job.done and job.result.decode() == "Größe"
    assert account.balance() == 11
