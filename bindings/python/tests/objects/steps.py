# SPDX-License-Identifier: MIT
"""The steps of the generated programs, for a blocking or an async session."""

import inspect
import uuid
from contextlib import AsyncExitStack
from datetime import datetime

from shop_models import CART, Line, Order, User, Wallet
from sqlalchemy import select
from sqlalchemy.orm import contains_eager, joinedload, selectinload, with_loader_criteria
from sqlalchemy.orm.attributes import set_committed_value

import holdfast

UNPAID = Wallet.lines.and_(~Line.paid)
LOADS = {
    "plain": select(Wallet),
    "lazy": select(Wallet),
    "selectin": select(Wallet).options(selectinload(Wallet.lines)),
    "selectin_and": select(Wallet).options(selectinload(UNPAID)),
    "joined_and": select(Wallet).options(joinedload(UNPAID)),
    "criteria": select(Wallet).options(selectinload(Wallet.lines), with_loader_criteria(Line, ~Line.paid)),
    "contains_eager": select(Wallet).join(Wallet.lines).where(~Line.paid).options(contains_eager(Wallet.lines)),
}
KEYS = {"user": (User, 1), "order": (Order, 1), "cart": (Wallet, CART), 1: (Wallet, 1), 2: (Wallet, 2)}


class Declined(Exception):
    """A check has failed, which is a correct end of the program."""


async def done(result):
    return await result if inspect.isawaitable(result) else result


class Steps:
    """With `form=None`, the lock is FOR UPDATE. What the program reads goes into `answer`."""

    def __init__(self, db, form):
        self.db, self.form = db, form
        self.is_async = hasattr(db, "sync_session")
        self.objects, self.answer, self.savepoints = {}, [], []
        self.block, self.is_in_block, self.next_line = AsyncExitStack(), False, 100

    async def find(self, name):
        if name not in self.objects:
            self.objects[name] = await done(self.db.get(*KEYS[name]))
        return self.objects[name]

    async def query(self, query, pk):
        return (await done(self.db.scalars(query.where(Wallet.id == pk)))).unique().one()

    # Loads and reads

    async def load_wallet(self, pk, how):
        self.objects[pk] = await self.query(LOADS[how], pk)

    async def load_cart(self, how):
        self.objects["cart"] = await self.query(LOADS[how], CART)

    async def arrange_cart(self, how):
        """Neither changes a row."""
        cart = await self.find("cart")
        if how == "sort":
            cart.lines.sort(key=lambda line: -line.id)
        else:
            set_committed_value(cart, "lines", cart.lines[1:])

    async def load_order(self):
        await self.find("order")

    async def load_user(self):
        await self.find("user")

    async def read_again(self, pk, how):
        self.objects[pk] = await (done(self.db.get(Wallet, pk)) if how == "get" else self.query(select(Wallet), pk))
        self.answer.append(self.objects[pk].balance)

    async def sum_lines(self, pk):
        self.answer.append(sum(line.cents for line in (await self.find(pk)).lines))

    async def use(self, name):
        if name == "cart" and name in self.objects:
            self.answer.append([(line.id, line.cents) for line in self.objects[name].lines])
        elif name in self.objects:
            self.answer.append(getattr(self.objects[name], {"user": "points", "order": "state"}.get(name, "balance")))

    async def check_order(self):
        if (await self.find("order")).state != "paid":
            raise Declined

    async def check_balance(self, pk):
        if (await self.find(pk)).balance < 80:
            raise Declined

    async def approve_price(self, pk):
        self.objects["line"] = await done(self.db.get(Line, 10 * pk))
        if self.objects["line"].cents > 30:
            raise Declined

    # Changes

    async def pay_price(self, pk):
        (await self.find(pk)).balance -= self.objects["line"].cents

    async def debit(self, pk):
        (await self.find(pk)).balance -= 5

    async def charge_cart(self, pk):
        cents = sum(line.cents for line in (await self.find("cart")).lines)
        (await self.find(pk)).balance -= cents

    async def refund(self, pk):
        """An order that was loaded earlier has been checked then, and its version guards that check."""
        if "order" not in self.objects:
            await self.check_order()
        (await self.find(pk)).balance += 30
        self.objects["order"].state = "refunded"

    async def add_line(self, pk):
        self.next_line += 1
        self.db.add(Line(id=self.next_line, wallet_id=pk, cents=7, paid=False))

    async def remove_line(self, pk):
        del (await self.find(pk)).lines[:1]

    async def reward(self):
        (await self.find("user")).points += 1

    async def tag(self):
        (await self.find("user")).tags["program"] = 1

    async def visit(self):
        """The database rounds these values, and the object keeps them as they are."""
        user = await self.find("user")
        user.rate, user.seen = 1.2345, datetime(2026, 1, 2, 3, 4, 5, 678901)

    # The transaction

    async def flush(self):
        await done(self.db.flush())

    async def savepoint(self):
        self.savepoints.append(await done(self.db.begin_nested()))

    async def release(self):
        await done(self.savepoints.pop().commit())

    async def roll_back(self):
        await done(self.savepoints.pop().rollback())

    async def commit_early(self):
        await done(self.db.commit())

    async def commit(self):
        await (self.block.aclose() if self.is_in_block else done(self.db.commit()))

    async def close(self):
        await done(self.db.close())

    # The lock

    async def lock(self, pk, is_named):
        named = [self.objects[pk]] if is_named and pk in self.objects else []
        await (self.lock_by_holdfast(f"wallet:{pk}", named) if self.form else self.lock_for_update(pk, named))

    async def lock_for_update(self, pk, named):
        """A refresh would discard the changes that the program has made so far."""
        if named and (self.db.autoflush or any(map(self.db.is_modified, self.db.dirty))):
            await self.flush()
        await done(self.db.execute(select(Wallet.id).filter_by(id=pk).with_for_update()))
        for wallet in named:
            await done(self.db.refresh(wallet))

    async def lock_by_holdfast(self, name, named):
        lock, options = holdfast.lock(name), {"refresh": named, "within": 20}
        if self.form == "join":
            await done((lock.join_async if self.is_async else lock.join)(self.db, **options))
        elif self.form == "lock_in" or self.is_in_block:
            await done((holdfast.lock_in_async if self.is_async else holdfast.lock_in)(self.db, name, **options))
        elif self.form == "transaction":
            await self.enter(lock.transaction(self.db, **options))
        else:
            await self.enter(holdfast.once_in(self.db, uuid.uuid4().hex, lock=lock, **options))

    async def enter(self, block):
        await self.block.enter_async_context(block) if self.is_async else self.block.enter_context(block)
        self.is_in_block = True
