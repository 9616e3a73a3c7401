# SPDX-License-Identifier: MIT
"""Scenes that the generated programs cannot produce, each with a blocking and with an async session."""

import asyncio
import functools
import uuid
from contextlib import nullcontext
from datetime import datetime, timedelta

import club_models
import pytest
from club_models import Fee, Member, Seat, Team, Ticket
from shop_models import address, settings, shop_in
from sqlalchemy import bindparam, delete, select, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import (
    Session,
    contains_eager,
    joinedload,
    noload,
    selectinload,
    subqueryload,
    with_expression,
    with_loader_criteria,
)
from sqlalchemy.orm.attributes import flag_modified, set_committed_value
from steps import done

import holdfast
from async_databases import BLOCKING
from support import variants

DRIVERS = ["psycopg", "asyncpg", *variants("sqlite3", "pymysql")]
NEW_FEES = "INSERT INTO club_fee(id, member_id, team_id, cents, paid) VALUES(3, 1, 2, 7, false), (4, 1, 2, 99, true)"
UNPAID = Member.fees.and_(~Fee.paid)

pytestmark = [
    pytest.mark.usefixtures("holdfast_store"),
    pytest.mark.parametrize(
        ("bank", "driver"),
        [(BLOCKING.get(each, each) + "-plain", each) for each in DRIVERS],
        indirect=["bank"],
        ids=DRIVERS,
    ),
]


class Club:
    """A session, whose methods are always awaited."""

    def __init__(self, bank, engine, db):
        self.rival, self.engine, self.db, self.is_async = bank.outside, engine, db, isinstance(db, AsyncSession)

    def __getattr__(self, name):
        return lambda *arguments, **options: done(getattr(self.db, name)(*arguments, **options))

    async def member(self, *options, query=None, **parameters):
        query = (select(Member) if query is None else query).where(Member.id == 1).options(*options)
        return (await self.scalars(query, parameters)).unique().one()

    async def lock(self, *named):
        await done((holdfast.lock_in_async if self.is_async else holdfast.lock_in)(self.db, "club", refresh=named))

    async def retry(self, work, *named):
        """The first try fails after its flush."""
        tries = []

        def attempt(db):
            tries.append(work())
            db.flush()
            if len(tries) == 1:
                raise holdfast.SerializationFailure("a conflict")

        async def attempt_async(db):
            await db.run_sync(attempt)

        transaction = holdfast.lock(uuid.uuid4().hex).transaction(self.db, refresh=named, retries=1)
        await done(transaction(attempt_async if self.is_async else attempt)(self.db))

    def stored(self, column):
        with Session(self.engine) as db:
            return db.scalar(select(column).where(Member.id == 1))


@pytest.fixture
def club(bank, driver):
    with shop_in(bank) as engine:
        club_models.create(engine)
        awaited = driver != bank.driver and create_async_engine(address(bank, driver), **settings(bank))
        kind = AsyncSession if awaited else Session
        yield Club(bank, engine, kind(awaited or engine, expire_on_commit=False))


def scene(test):
    async def play(club, **options):
        try:
            await test(club, **options)
        finally:
            await club.close()
            await done(club.db.bind.dispose())

    return functools.wraps(test)(lambda club, **options: asyncio.run(play(club, **options)))


def refused(pattern, is_expected=True):
    return pytest.raises(holdfast.OutdatedObject, match=pattern) if is_expected else nullcontext()


def cents(member):
    return [fee.cents for fee in member.fees]


# Columns


@scene
async def test_the_user_of_a_request_is_current_and_stays_readable(club):
    member = await club.member(
        joinedload(Member.team), selectinload(Member.fees), with_expression(Member.score, 2 * Member.points)
    )
    club.rival(
        "UPDATE club_member SET points = 10, place = 2, tags = '{\"rival\": 1}'", "UPDATE club_team SET name = 'new'"
    )
    await club.lock()
    member.points += 1
    member.tags["mine"], member.seat.line = 1, 3
    assert member.score == 20
    await club.commit()
    await club.close()
    assert (member.points, member.team.name, cents(member)) == (11, "new", [10, 20])
    assert club.stored(Member.seat) == Seat(3, 2) and club.stored(Member.tags) == {"rival": 1, "mine": 1}


@pytest.mark.parametrize("column", ["seen", "updated"])
@scene
async def test_only_a_time_with_onupdate_may_overwrite_a_rivals(club, column):
    member, now = await club.member(), datetime.now().replace(microsecond=0)
    setattr(member, column, now)
    club.rival(f"UPDATE club_member SET {column} = '{now - timedelta(seconds=5)}'")
    with refused("Member.seen .* func.now", column == "seen"):
        await club.lock()


@scene
async def test_a_column_that_a_new_object_has_left_unset_is_renewed(club):
    club.db.add(team := Team(id=3, name="green"))
    await club.commit()
    club.rival("UPDATE club_team SET motto = 'go'")
    await club.lock()
    assert team.motto == "go"


@scene
async def test_an_expression_of_a_query_is_renewed_after_a_refresh(club):
    member = await club.member(with_expression(Member.score, Member.points + 1))
    await club.refresh(member)
    club.rival("UPDATE club_member SET points = 10")
    await club.lock()
    assert member.score == 11


CHANGES = {  # the program's, then the rival's, and the column
    "a number": (lambda member: setattr(member, "points", 5), "points = 5", Member.points),
    "plain JSON": (lambda member: member.notes.update(n=1), "notes = '{\"n\": 1}'", Member.notes),
    "MutableDict": (lambda member: member.tags.update(n=1), "tags = '{\"m\": 1}'", Member.tags),
    "a composite": (lambda member: setattr(member.seat, "line", 5), "line = 6", Member.seat),
}


@pytest.mark.parametrize("is_named", [False, True])
@pytest.mark.parametrize("has_rival", [False, True])
@pytest.mark.parametrize("kind", CHANGES)
@scene
async def test_an_unsaved_change_survives_unless_a_rival_has_changed_that_value(club, kind, has_rival, is_named):
    change, theirs, column = CHANGES[kind]
    member = await club.member()
    before = club.stored(column)
    change(member)
    club.rival(f"UPDATE club_member SET {theirs if has_rival else 'team_id = 2'}")
    with refused("has an unsaved change", has_rival):
        await club.lock(*[member] * is_named)
        flag_modified(member, "notes")
        await club.commit()
        assert club.stored(column) == getattr(member, column.key) != before and member.team_id == 2


@scene
async def test_a_named_object_that_has_expired_keeps_an_assignment(club):
    member, club.db.autoflush = await club.member(), False
    await club.expire(member)
    member.points = 5
    await club.lock(member)
    assert (member.points, member.team_id) == (5, 1)


@scene
async def test_an_expression_builds_on_the_rivals_value(club):
    member = await club.member()
    member.points = Member.points + 1
    club.rival("UPDATE club_member SET points = 10")
    await club.lock()
    await club.commit()
    assert club.stored(Member.points) == 11


@pytest.mark.parametrize("is_detached", [False, True])
@scene
async def test_a_retry_drops_no_change_and_repeats_none(club, is_detached):
    def work():
        member.notes["tries"] = member.notes.get("tries", 0) + 1
        member.tags["tries"] = member.tags.get("tries", 0) + 1
        member.seat.place += 1
        flag_modified(member, "notes")
        assert cents(member) == ([5, 10] if is_detached else [10])

    member = await club.member(selectinload(UNPAID))
    await (club.close() if is_detached else club.commit())
    member.notes["early"] = 1
    if is_detached:
        member.tags["early"], member.seat.line, member.fees[0].team_id = 1, 5, 2
        member.fees.insert(0, Fee(id=3, cents=5))
    await club.retry(work, *[member] * is_detached)
    assert club.stored(Member.notes) == {"early": 1, "tries": 1}
    assert club.stored(Member.tags) == {"tries": 1, **({"early": 1} if is_detached else {})}
    assert club.stored(Member.seat) == Seat(5 if is_detached else 1, 2)
    assert club.rival("SELECT sum(team_id) FROM club_fee") == (4 if is_detached else 2)


@scene
async def test_a_retry_that_would_drop_a_change_is_refused(club):
    member = await club.member()
    await club.close()
    member.seat.line = 5
    with pytest.raises(holdfast.TransactionError, match="a retry would lose"):
        await club.retry(lambda: club.db.add(member))


# Versions and deleted rows


@pytest.mark.parametrize("is_named", [False, True])
@scene
async def test_a_new_version_is_a_conflict_unless_its_object_is_named(club, is_named):
    ticket = await club.get(Ticket, 1)
    club.rival("UPDATE club_ticket SET uses = 1, version = 2")
    with refused("new version", not is_named):
        await club.lock(*[ticket] * is_named)
        ticket.uses += 1
        await club.commit()
    assert club.rival("SELECT uses FROM club_ticket") == 1 + is_named


@pytest.mark.parametrize("cure", [None, "refresh", "expire", "a lock that names it"])
@scene
async def test_a_new_version_fails_its_write_until_the_program_has_loaded_it(club, cure):
    ticket = await club.get(Ticket, 1)
    club.rival("UPDATE club_ticket SET uses = 1, version = 2")
    for _ in range(2):
        await club.lock()
        await club.commit()
    assert ticket.uses == 1
    if cure:
        await {"refresh": club.refresh, "expire": club.expire}.get(cure, club.lock)(ticket)
    await club.delete(ticket)
    with refused("new version", not cure):
        await club.commit()


@pytest.mark.parametrize("use", ["changed", "named", "named and expired", "deleted"])
@scene
async def test_a_deleted_row_fails_the_lock_of_work_that_uses_it(club, use):
    fee = await club.get(Fee, 1)
    club.rival("DELETE FROM club_fee")
    if use == "deleted":
        await club.delete(fee)
    elif use == "changed":
        fee.cents = 5
    elif "expired" in use:
        await club.expire(fee)
    with refused(r"Fee \(key 1\) .* deleted"):
        await club.lock(*[fee] * ("named" in use))


@pytest.mark.parametrize("use", ["read", "changed", "deleted", "sought"])
@scene
async def test_otherwise_it_fails_only_a_later_use(club, use):
    fee = await club.get(Fee, 1)
    club.rival("DELETE FROM club_fee")
    for _ in range(2):
        await club.lock()
    with refused(r"Fee \(key 1\) .* deleted.* lock_only", use != "sought"):
        if use == "sought":
            assert await club.get(Fee, fee.id) is None
        elif use == "deleted":
            await club.delete(fee)
        else:
            fee.cents = fee.cents if use == "read" else 5
        await club.commit()


@scene
async def test_a_deleted_member_leaves_its_collection(club):
    member = await club.member(selectinload(Member.fees))
    first, _ = member.fees
    club.rival("DELETE FROM club_fee WHERE id = 1")
    await club.lock()
    assert cents(member) == [20] and "cents" not in vars(first) and await club.get(Fee, 1) is None


@scene
async def test_the_programs_own_writes_are_no_conflict(club):
    member, ticket, fee = await club.member(), await club.get(Ticket, 1), await club.get(Fee, 1)
    for _ in range(2):
        await club.lock()
        ticket.uses += 1
        member.tags["uses"] = ticket.uses
        await club.execute(delete(Fee))
        await club.execute(text("UPDATE club_member SET points = points + 1"))
    assert (member.points, fee.cents) == (1, 10)  # as without a lock, only a refresh shows the last statement


# Relationships


@pytest.mark.parametrize("is_assigned", [False, True])
@scene
async def test_a_reference_follows_its_foreign_key(club, is_assigned):
    member = await club.member(joinedload(Member.team))
    if is_assigned:
        member.team = Team(id=3, name="green")
    club.rival("UPDATE club_member SET team_id = 2")
    with refused("Member.team_id", is_assigned):
        await club.lock()
        assert member.team.name == "blue"


JOINED = select(Member).join(Member.fees).where(~Fee.paid).order_by(Fee.cents)
FILTERS = {
    "selectinload": lambda club: club.member(selectinload(UNPAID)),
    "joinedload": lambda club: club.member(joinedload(UNPAID)),
    "subqueryload": lambda club: club.member(subqueryload(UNPAID)),
    "criteria": lambda club: club.member(selectinload(Member.fees), with_loader_criteria(Fee, lambda fee: ~fee.paid)),
    "contains_eager": lambda club: club.member(contains_eager(Member.fees), query=JOINED),
    "a parameter": lambda club: club.member(joinedload(Member.fees.and_(Fee.cents < bindparam("most"))), most=15),
}


@pytest.mark.parametrize("is_second_query", [False, True])
@pytest.mark.parametrize("how", FILTERS)
@scene
async def test_a_collection_keeps_its_filter(club, how, is_second_query):
    earlier = is_second_query and await club.member()
    member = await FILTERS[how](club)
    fees = member.fees
    await club.lock()
    assert member.fees is fees and earlier in (False, member)
    await club.commit()
    club.rival(NEW_FEES)
    await club.lock()
    assert cents(member) == [7, 10]


@scene
async def test_each_collection_keeps_the_value_of_its_own_filter(club):
    async def load(pk, most):
        option = selectinload(Member.friends.and_(Member.id == 3 - pk)).selectinload(Member.fees.and_(Fee.cents < most))
        (friend,) = (await club.scalars(select(Member).filter_by(id=pk).options(option))).one().friends
        return friend

    second, first = await load(1, 50), await load(2, 15)
    club.rival(NEW_FEES, "INSERT INTO club_fee(id, member_id, team_id, cents, paid) VALUES(5, 2, 1, 40, false)")
    await club.lock()
    assert (cents(first), cents(second)) == ([7, 10], [40])


@scene
async def test_a_filter_holds_only_at_its_own_place_in_the_query(club):
    earlier = await club.member()
    others = selectinload(Member.friends.and_(Member.id < 3)).selectinload(Member.friends.and_(Member.id > 1))
    (friend,) = (await club.member(others)).friends
    club.rival("INSERT INTO club_friend VALUES(1, 3), (2, 2)")
    await club.lock()
    assert earlier.friends == {friend} and {each.id for each in friend.friends} == {2, 3}


@scene
async def test_a_new_member_has_what_its_siblings_have_loaded(club):
    member = await club.member(selectinload(UNPAID).joinedload(Fee.team))
    club.rival(NEW_FEES)
    await club.lock()
    assert [fee.team.name for fee in member.fees] == ["blue", "red"]


@pytest.mark.filterwarnings("ignore:.*noload")
@pytest.mark.parametrize("target", [Member.fees, "*"], ids=["named", "all"])
@scene
async def test_a_collection_that_was_never_loaded_stays_empty(club, target):
    member = await club.member(noload(target))
    await club.lock(member)
    assert member.fees == []


@scene
async def test_an_empty_lazy_collection_gains_a_member(club):
    club.rival("DELETE FROM club_fee")
    member = await club.member()
    await club.refresh(member, ["fees"])
    club.rival(NEW_FEES)
    club.db.add(Fee(id=5, member_id=1, cents=8))
    await club.lock()
    assert cents(member) == [7, 8, 99]


@pytest.mark.parametrize("is_own", [False, True])
@scene
async def test_a_query_that_no_longer_finds_its_object_is_a_conflict_after_a_rivals_change(club, is_own):
    member = await FILTERS["contains_eager"](club)
    setattr(member.fees[0], "paid", True) if is_own else club.rival("UPDATE club_fee SET paid = true")
    with refused("Member.fees", not is_own):
        await club.lock()


@pytest.mark.parametrize("has_rival", [False, True])
@scene
async def test_a_sorted_list_keeps_its_order_unless_a_member_has_changed(club, has_rival):
    member = await club.member(selectinload(Member.fees))
    member.fees.sort(key=lambda fee: -fee.cents)
    club.rival("UPDATE club_fee SET cents = 11 WHERE id = 1" if has_rival else "UPDATE club_member SET points = 1")
    await club.lock()
    assert cents(member) == ([11, 20] if has_rival else [20, 10])


@scene
async def test_a_collection_that_the_program_has_set_keeps_its_members(club):
    member = await club.member(selectinload(Member.fees))
    set_committed_value(member, "fees", member.fees[1:])
    club.rival("UPDATE club_fee SET cents = cents + 1")
    await club.lock()
    assert cents(member) == [21]
