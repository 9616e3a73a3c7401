# SPDX-License-Identifier: MIT
"""What a cell works with: the workers of one library on one database, and new accounts and names."""
import contextlib
import functools
import subprocess
import uuid

import holdfast

from database import Database
from proxy import PATIENCE
from worker import Refused, Worker


class Wrong(Exception):
    """The rows contradict what the callers were told."""


class Remains(Exception):
    """A call has reported its failure, but some of its writes are committed."""


class Bench:
    """Keeps workers from one cell to the next, because some take seconds to start."""

    def __init__(self, language, library, database, options):
        self.language, self.library, self.database, self.options = language, library, database, options
        self.form = options.form  # of the present cell
        self._workers, self._others = {}, []

    @functools.cached_property
    def second_database(self):
        return Database(self.database.url, f"{self.database.name}_second")

    def after_raw_rollback(self, form):
        """The error of work that has sent ROLLBACK. For these libraries, MySQL closes the connection at that point."""
        is_closed = self.library in ("prisma", "send") and self.database.dialect == "mysql" and form == "transact"
        return "other" if is_closed else "HF_ETRANSACTION"

    def protect(self):
        for database in self.database, self.second_database:
            if not database.is_protected:
                database.protect(self.options.holdfast)

    def worker(self, number):
        if number not in self._workers:
            self._workers[number] = self._start(self.database)
        return self._workers[number]

    def new_worker(self, database=None, charset=None):
        """Returns a worker that lasts for one cell."""
        self._others.append(self._start(database or self.database, charset))
        return self._others[-1]

    def released_worker(self):
        """The same with the client of the last release."""
        self._others.append(self._start(self.database, folder=self.options.released_workers))
        return self._others[-1]

    def holdfast(self, *arguments):
        argv = [self.options.holdfast, *arguments, "--store", self.options.store]
        return subprocess.run(argv, capture_output=True, text=True, timeout=120)

    def retire(self, worker):
        """A pool may keep connections that were cut, and fail later calls with them."""
        self._workers = {number: each for number, each in self._workers.items() if each is not worker}
        self._others.append(worker)

    def end_cell(self, keeps_workers=True):
        """A cell that has failed may leave a call in progress."""
        for number, worker in list(self._workers.items()):
            if not (keeps_workers and worker.is_idle):
                self._workers.pop(number).close()
        while self._others:
            self._others.pop().close()

    def _start(self, database, charset=None, folder=None):
        program = (folder or self.options.workers) / self.language / "worker"
        return Worker(program, self.library, database.url, self.options.store, lambda: self.form, charset)


class Trial:
    """One cell. Its usual work is a payment: one deposit into each of two accounts, which must commit together."""

    def __init__(self, bench):
        self.bench, self.database = bench, bench.database
        self.accounts = [self.database.new_account() for _ in range(2)]
        self.note = ""  # a measurement, for the report
        self.name = uuid.uuid4().hex
        self.lock, self.key = f"name={self.name}", f"key=order:{self.name}"
        self.own_locks = [f"name={account}" for account in self.accounts]  # that a protected table demands
        self.read, self.write = f"read={self.accounts[0]}", f"write={self.accounts[0]}"
        self.first_half = [self.read, self.write]
        self.second_half = [f"read={self.accounts[1]}", f"write={self.accounts[1]}"]
        self.payment = [*self.first_half, *self.second_half]
        self.increments = [f"sql={self.increment(index)}" for index in range(2)]

    def increment(self, index):
        """The SQL of one deposit, for a work that an ORM must not put off until its flush."""
        return f"UPDATE account SET balance = balance + 1 WHERE id = '{self.accounts[index]}'"

    def balances(self):
        return [self.database.balance(account) for account in self.accounts]

    def take_lock_away(self):
        broken = self.bench.holdfast("break", "--yes", self.name)
        assert broken.returncode == 0, broken.stderr

    def is_lock_free(self, within_s):
        with contextlib.suppress(holdfast.Busy), self.bench.options.locks.lock(self.name, timeout=within_s):
            return True
        return False

    def require_nothing_held(self):
        """The first worker's calls have left neither their lock, nor a transaction, nor a permission to write."""
        if not self.is_lock_free(within_s=PATIENCE):
            raise Wrong("the lock was not released")
        self.database.await_idle()
        if self.database.dialect == "mysql":
            probe = f"UPDATE account SET balance = -1 WHERE id = '{self.accounts[0]}' AND @holdfast_passed IS NOT NULL"
            self.bench.worker(0)(f"sql={probe}", command="unguarded").require_ok()
            if self.balances()[0] == -1:
                raise Wrong("the connection may still write to protected tables")

    def expect(self, outcome, summary, runs, effects):
        if (balances := self.balances()) != [effects] * 2:
            raise Wrong(f"the balances are {balances}, and the outcome is {outcome}")
        if (outcome.summary, outcome.runs) != (summary, runs):
            raise Refused(f"expected {summary} after {runs} runs of the work, but got {outcome}")

    def judge_unknown(self, outcome):
        """The caller may not know whether it has committed. It must say so, and not repeat the work."""
        self.database.await_idle()
        balances = self.balances()
        is_in_doubt = "may or may not have succeeded" in outcome.text and not outcome.invites_retry
        possible = [[1, 1]] if outcome.ok else [[0, 0], [1, 1]] if is_in_doubt else [[0, 0]]
        if balances not in possible or outcome.runs != 1:
            raise Wrong(f"the balances are {balances}, and the outcome is {outcome}")

    def judge_each(self, outcomes):
        """Each success is one whole payment."""
        self._judge(sum(outcome.ok for outcome in outcomes), outcomes)

    def judge_once(self, outcomes):
        """All successes are the same payment, and have its result."""
        if len({outcome.text for outcome in outcomes if outcome.ok}) > 1:
            raise Wrong(f"one key has several results: {outcomes}")
        self._judge(int(any(outcome.ok for outcome in outcomes)), outcomes)
        if any(outcome.ok for outcome in outcomes) and self.balances() != [1, 1]:
            raise Wrong(f"one key has the effects {self.balances()}")

    def _judge(self, confirmed, outcomes):
        balances = self.balances()
        facts = f"{confirmed} confirmed, balances {balances}, outcomes {[outcome.code for outcome in outcomes]}"
        if min(balances) < confirmed or max(balances) > len(outcomes):
            raise Wrong(facts)
        if max(balances) > confirmed:
            raise (Wrong if all(outcome.ok for outcome in outcomes) else Remains)(facts)
