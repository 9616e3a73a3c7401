# SPDX-License-Identifier: MIT
"""Models with the kinds of attribute that the generated programs lack."""

from dataclasses import dataclass
from datetime import datetime

from sqlalchemy import JSON, Column, ForeignKey, String, Table, insert
from sqlalchemy.ext.mutable import MutableComposite, MutableDict
from sqlalchemy.orm import DeclarativeBase, Mapped, composite, mapped_column, query_expression, relationship


class Base(DeclarativeBase):
    id: Mapped[int] = mapped_column(primary_key=True, autoincrement=False)


@dataclass
class Seat(MutableComposite):
    line: int
    place: int

    def __setattr__(self, name, value):
        super().__setattr__(name, value)
        self.changed()


class Team(Base):
    __tablename__ = "club_team"
    name: Mapped[str] = mapped_column(String(20))
    motto = mapped_column(String(20))


class Fee(Base):
    __tablename__ = "club_fee"
    member_id: Mapped[int] = mapped_column(ForeignKey("club_member.id"))
    team_id: Mapped[int] = mapped_column(ForeignKey(Team.id), default=1)
    cents: Mapped[int]
    paid: Mapped[bool] = mapped_column(default=False)
    team: Mapped[Team] = relationship(lazy="raise")


FRIENDS = Table(
    "club_friend",
    Base.metadata,
    Column("own", ForeignKey("club_member.id"), primary_key=True),
    Column("other", ForeignKey("club_member.id"), primary_key=True),
)


class Member(Base):
    __tablename__ = "club_member"
    points: Mapped[int] = mapped_column(default=0)
    seen: Mapped[datetime | None] = mapped_column(default=datetime(2020, 1, 1))
    updated: Mapped[datetime] = mapped_column(nullable=True, onupdate=datetime.now)
    notes = mapped_column(JSON, default=dict)
    tags = mapped_column(MutableDict.as_mutable(JSON), default=dict)
    seat = composite(Seat, mapped_column("line", default=1), mapped_column("place", default=1))
    score: Mapped[int] = query_expression()
    team_id: Mapped[int] = mapped_column(ForeignKey(Team.id), default=1)
    team: Mapped[Team] = relationship()
    fees: Mapped[list[Fee]] = relationship(order_by=Fee.cents, cascade="all")
    friends: Mapped[set[Member]] = relationship(
        secondary=FRIENDS,
        primaryjoin="Member.id == club_friend.c.own",
        secondaryjoin="Member.id == club_friend.c.other",
    )


class Ticket(Base):
    __tablename__ = "club_ticket"
    uses: Mapped[int] = mapped_column(default=0)
    version: Mapped[int] = mapped_column(default=1)
    __mapper_args__ = {"version_id_col": version}  # noqa: RUF012


def create(engine):
    Base.metadata.create_all(engine)
    with engine.begin() as connection:
        for table in reversed(Base.metadata.sorted_tables):
            connection.execute(table.delete())
        connection.execute(insert(Team), [{"id": 1, "name": "red"}, {"id": 2, "name": "blue"}])
        connection.execute(insert(Member), [{"id": pk} for pk in (1, 2, 3)])
        connection.execute(insert(Fee), [{"id": n, "member_id": 1, "cents": 10 * n, "paid": n == 2} for n in (1, 2)])
        connection.execute(insert(FRIENDS), [{"own": 1, "other": 2}, {"own": 2, "other": 1}, {"own": 2, "other": 3}])
        connection.execute(insert(Ticket), {"id": 1})
