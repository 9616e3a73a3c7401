# SPDX-License-Identifier: MIT
"""Makes a small program and its rival from a seed. A step is the name of a method of steps.py, and its arguments."""

from random import Random
from typing import NamedTuple

CARTS = ("lazy", "selectin", "selectin_and", "joined_and", "criteria", "contains_eager")
RIVALS = ("debit", "debit", "refund", "refund", "add_line", "raise_line", "tag", "reward")


class Program(NamedTuple):
    seed: int
    form: str  # the call that takes the first lock
    session: dict
    steps: list
    rival: tuple  # a step of the rival, on a wallet
    rival_at: int  # it tries before this step, and again before each later one for as long as it is blocked

    def __str__(self):
        lines = [f"seed {self.seed}: {self.form}, {self.session}"]
        for number, step in enumerate(self.steps):
            lines += [f"        the rival: {self.rival}"] * (number == self.rival_at) + [f"    {step}"]
        return "\n".join(lines)

    @property
    def before_work(self):
        """The steps that have committed even if the work is refused."""
        end = self.steps.index(("commit_early",)) + 1 if ("commit_early",) in self.steps else 0
        return self._replace(steps=self.steps[:end])

    @property
    def decides_early(self):
        """Whether the work rests on a decision about a row without a version, which the rival changes meanwhile."""
        step, pk = self.rival
        decision, work = ("approve_price", pk), ("pay_price", pk)
        if step != "raise_line" or decision not in self.steps or work not in self.steps:
            return False
        decided, done = self.steps.index(decision), self.steps.index(work)
        return decided < self.rival_at <= done and any(name == "lock" for name, *_ in self.steps[decided:done])

    @property
    def has_conflict(self):
        """Whether the rival may give a loaded row a new version, or change a value that a lock finds unsaved."""
        names = [name for name, *_ in self.steps]
        before_a_lock = names[: len(names) - names[::-1].index("lock")]
        uses = {"refund": ("load_order", "refund"), "add_line": ("remove_line",)}.get(self.rival[0], self.rival[:1])
        return any(name in before_a_lock for name in uses)


def generate(seed):
    random = Random(seed)
    first, second = random.sample((1, 2), 2)
    steps = _preparation(random, first, second)
    form = random.choice(("lock_in", "lock_in", "join"))
    if random.random() < 0.4:
        steps += [("visit",)] * (random.random() < 0.5) + [("commit_early",)]
        form = random.choice((form, "transaction", "once_in"))
    if form in ("lock_in", "join") and random.random() < 0.3:
        steps.append(random.choice([("reward",), ("tag",), ("add_line", first)]))
    locked_at = len(steps)
    steps += _locked_work(random, first)
    if random.random() < 0.4:
        steps += _locked_work(random, second)
    steps += [("commit",)] + [("close",)] * (random.random() < 0.6)
    steps += [("use", random.choice(("user", "order", "cart", first))) for _ in range(random.randrange(3))]
    session = {"expire_on_commit": random.random() < 0.25, "autoflush": random.random() < 0.8}
    rival_at = random.choice((locked_at, locked_at, random.randrange(len(steps))))
    rival = random.choice(RIVALS), random.choice((first, first, second))
    if random.random() < 0.1:
        steps.insert(locked_at + 1, ("pay_price", first))
        steps.insert(0, ("approve_price", first))
        rival, rival_at = random.choice((rival, ("raise_line", first))), rival_at + 1
    return Program(seed, form, session, steps, rival, rival_at)


def _preparation(random, *wallets):
    loads = [("load_wallet", pk, random.choice(("plain", "selectin"))) for pk in wallets]
    loads += [("load_cart", random.choice(CARTS)), ("load_order",), ("load_user",)]
    steps = random.sample(loads, random.randint(2, len(loads)))
    steps += [("arrange_cart", random.choice(("sort", "pick")))] * (random.random() < 0.25)
    return steps + [("check_order",)] * (("load_order",) in steps)


def _locked_work(random, pk):
    steps = [("lock", pk, random.random() < 0.85)]
    for _ in range(random.randint(1, 4)):
        if random.random() < 0.15:
            steps += [("savepoint",), _work(random, pk), (random.choice(("release", "roll_back")),)]
        else:
            steps.append(_work(random, pk))
    return steps


def _work(random, pk):
    on_wallet = ("debit", "debit", "charge_cart", "refund", "check_balance", "add_line", "remove_line", "sum_lines")
    return random.choice(
        [
            *((name, pk) for name in on_wallet),
            ("read_again", pk, random.choice(("get", "select"))),
            ("lock", pk, True),
            ("use", random.choice(("user", "cart"))),
            *[("reward",), ("tag",), ("flush",)],
        ]
    )
