# SPDX-License-Identifier: MIT
"""Runs a program with FOR UPDATE, which is the control, and with Holdfast.

An outcome is right if it equals that of the control without any overlap, where the rival runs first or last. A refusal
is right if the rival's work has committed and none of the program's has, and if the rule calls it a conflict. The
rule's one limit is a decision from before the lock, on a row without a version.
"""

import asyncio
from typing import NamedTuple

from shop_models import all_rows, reset
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm.exc import StaleDataError
from steps import Declined, Steps, done

import holdfast
from support import PATIENCE, until_async

# By the rival's step: the rows that it locks beside its wallet, and its writes. A refund needs a paid order.
IS_PAID = "(SELECT state FROM shop_order) = 'paid'"
RIVALS = {
    "debit": ("", ["UPDATE shop_wallet SET balance = balance - 30 WHERE id = {pk}"]),
    "refund": (
        "shop_order",
        [
            f"UPDATE shop_wallet SET balance = balance + 30 WHERE id = {{pk}} AND {IS_PAID}",
            "UPDATE shop_order SET state = 'refunded', version = version + 1 WHERE state = 'paid'",
        ],
    ),
    "add_line": ("", ["INSERT INTO shop_line(id, wallet_id, cents, paid) VALUES(99, {pk}, 9, false)"]),
    "raise_line": ("shop_line WHERE id = {pk}0", ["UPDATE shop_line SET cents = cents + 1 WHERE id = {pk}0"]),
    "tag": ("shop_user", ["UPDATE shop_user SET tags = '{{\"rival\": 1}}'"]),
    "reward": ("shop_user", ["UPDATE shop_user SET points = points + 10"]),
}


class Outcome(NamedTuple):
    end: str  # "committed", "declined", "refused", or the name of another exception
    rows: list
    answer: list


class Judge:
    """`engine` is for the rival and the rows. `new_session` takes the options of a session."""

    def __init__(self, engine, new_session):
        self.engine, self.new_session = engine, new_session

    async def verdict(self, program):
        """Return "invalid", "equal", "better", "both wrong", "conflict", "the limit", or "FAULT" and its kind."""
        last = await self.play(program, None, len(program.steps))
        if last.end not in ("committed", "declined"):
            return "invalid"  # such as a lazy load in an async session
        alone = await self.play(program, program.form, len(program.steps))
        if alone != last:
            return f"FAULT without a rival: {difference(alone, [last])}"
        serial = [last, await self.play(program, None, 0)]
        undone = await self.play(program.before_work, None, len(program.steps))
        control, own = [await self.play(program, form, program.rival_at) for form in (None, program.form)]

        def is_right(outcome):
            return outcome in serial or (outcome.end in ("refused", "declined") and outcome.rows == undone.rows)

        if not is_right(own):
            if is_right(control) and program.decides_early and own.end == "committed":
                return "the limit"
            return f"FAULT beside a rival: {difference(own, serial)}" if is_right(control) else "both wrong"
        if not is_right(control):
            return "better"
        if own.end == "refused" != control.end:
            return "conflict" if program.has_conflict else "FAULT beside a rival: refused"
        return "equal"

    async def play(self, program, form, rival_at):
        reset(self.engine)
        steps, has_run = Steps(self.new_session(**program.session), form), False
        try:
            async with steps.block:
                for number, (name, *arguments) in enumerate(program.steps):
                    has_run = has_run or (number >= rival_at and self.try_rival(program, form))
                    await getattr(steps, name)(*arguments)
            end = "committed"
        except Declined:
            end = "declined"
        except holdfast.OutdatedObject, StaleDataError:
            end = "refused"
        except Exception as error:
            end = type(getattr(error, "orig", None) or error).__name__
        finally:
            await done(steps.db.close())
        if not has_run:  # a broken connection keeps its locks for a moment
            await asyncio.wait_for(until_async(lambda: self.try_rival(program, form)), PATIENCE)
        return Outcome(end, all_rows(self.engine), steps.answer if end == "committed" else [])

    def try_rival(self, program, form):
        """Return False if the program has a lock that the rival needs."""
        step, pk = program.rival
        other_rows, writes = RIVALS[step]
        with self.engine.connect() as connection:
            try:
                if form:
                    holdfast.lock_in(connection, f"wallet:{pk}", within=0)
                for rows in filter(None, ("shop_wallet WHERE id = {pk}", other_rows)):
                    connection.exec_driver_sql(f"SELECT 1 FROM {rows.format(pk=pk)} FOR UPDATE NOWAIT")
            except holdfast.Busy, DBAPIError:
                return False
            for sql in writes:
                connection.exec_driver_sql(sql.format(pk=pk))
            connection.commit()
        return True


def difference(outcome, right):
    if outcome.end not in ("committed", "declined"):
        has_committed = any(each.end == "committed" and each.rows == outcome.rows for each in right)
        return outcome.end + (" after the commit" if has_committed else "")
    return "a false answer" if outcome.rows in [each.rows for each in right] else "a wrong row"
