# SPDX-License-Identifier: MIT
"""A lock loads the collections and mutable values of an object again, which a variable may still hold."""

from dataclasses import dataclass

import pytest
from shop_models import shop_in
from sqlalchemy import JSON, Column, ForeignKey, Integer, Text
from sqlalchemy.ext.mutable import MutableComposite, MutableDict
from sqlalchemy.orm import Session, attribute_keyed_dict, composite, declarative_base, relationship
from sqlalchemy.orm.attributes import flag_modified

import holdfast
from databases import only

pytestmark = [pytest.mark.usefixtures("holdfast_store"), only("psycopg-plain")]
Base = declarative_base()


@dataclass
class Size(MutableComposite):
    width: int
    height: int

    def __setattr__(self, name, value):
        object.__setattr__(self, name, value)
        self.changed()


class Part(Base):
    __tablename__ = "shop_part"
    id = Column(Integer, primary_key=True)
    box_id = Column(ForeignKey("shop_box.id"))


class Label(Base):
    __tablename__ = "shop_label"
    id = Column(Integer, primary_key=True)
    box_id, side = Column(ForeignKey("shop_box.id")), Column(Text)


class Box(Base):
    __tablename__ = "shop_box"
    id = Column(Integer, primary_key=True)
    count, width, height = Column(Integer), Column(Integer), Column(Integer)
    tags, notes = Column(MutableDict.as_mutable(JSON)), Column(JSON)
    size = composite(Size, width, height)
    parts = relationship(Part)
    labels = relationship(Label, collection_class=attribute_keyed_dict("side"), cascade="all, delete-orphan")


RIVALS = {
    "parts": "INSERT INTO shop_part VALUES(1, 1)",
    "tags": "UPDATE shop_box SET tags = '{\"rival\": 1}'",
    "notes": "UPDATE shop_box SET notes = '{\"rival\": 1}'",
    "size": "UPDATE shop_box SET height = 5",
}
EDITS = {
    "parts": lambda box, parts: parts.append(Part(id=2)),
    "tags": lambda box, tags: tags.update(mine=1),
    "notes": lambda box, notes: (notes.update(mine=1), flag_modified(box, "notes")),
    "size": lambda box, size: setattr(size, "width", 5),
}
HAS_BOTH = {
    "parts": lambda box: sorted(part.id for part in box.parts) == [1, 2],
    "tags": lambda box: box.tags == {"rival": 1, "mine": 1},
    "notes": lambda box: box.notes == {"rival": 1, "mine": 1},
    "size": lambda box: box.size == Size(5, 5),
}


@pytest.fixture
def db(bank):
    with shop_in(bank) as engine, Session(engine) as session:
        Base.metadata.drop_all(engine)
        Base.metadata.create_all(engine)
        session.add(Box(id=1, count=0, size=Size(1, 1), tags={}, notes={}))
        session.commit()
        yield session


@pytest.mark.parametrize("attribute", EDITS)
def test_an_edit_through_the_variable_fails_and_the_remedy_works(bank, db, name, attribute):
    box = db.get(Box, 1)
    held = getattr(box, attribute)
    bank.outside(RIVALS[attribute])
    holdfast.lock_in(db, name)
    EDITS[attribute](box, held)
    for _ in range(2):  # a program that catches the error cannot commit either
        with pytest.raises(holdfast.OutdatedObject, match=rf"Box\.{attribute} again.* read the attribute again"):
            db.commit()
    db.rollback()
    holdfast.lock_in(db, name)
    EDITS[attribute](box, getattr(box, attribute))
    db.commit()
    assert HAS_BOTH[attribute](box)


@pytest.mark.parametrize("attribute", EDITS)
def test_an_edit_through_the_attribute_is_saved(bank, db, name, attribute):
    box = db.get(Box, 1)
    held = getattr(box, attribute)
    bank.outside(RIVALS[attribute])
    holdfast.lock_in(db, name)
    assert getattr(box, attribute) is not held
    EDITS[attribute](box, getattr(box, attribute))
    db.commit()
    assert HAS_BOTH[attribute](box)


@pytest.mark.parametrize("attribute", EDITS)
def test_the_variable_works_if_the_rival_has_changed_something_else(bank, db, name, attribute):
    bank.outside(RIVALS[attribute])
    box = db.get(Box, 1)
    held = getattr(box, attribute)
    bank.outside("UPDATE shop_box SET count = 1")
    holdfast.lock_in(db, name)
    EDITS[attribute](box, held)
    db.commit()
    assert HAS_BOTH[attribute](box) and box.count == 1


def test_an_edit_that_is_not_meant_to_be_saved_is_no_conflict(bank, db, name):
    box = db.get(Box, 1)
    reply = box.notes
    bank.outside(RIVALS["notes"])
    holdfast.lock_in(db, name)
    reply["status"], box.count = "counted", 1
    db.commit()
    assert (box.notes, box.count) == ({"rival": 1}, 1)


def test_a_dictionary_gets_the_new_keys_of_its_members(bank, db, name):
    bank.outside("INSERT INTO shop_label VALUES(1, 1, 'top')")
    box = db.get(Box, 1)
    assert list(box.labels) == ["top"]
    bank.outside("UPDATE shop_label SET side = 'left'")
    holdfast.lock_in(db, name)
    box.labels["top"] = Label(id=2, side="top")
    db.commit()
    assert sorted(box.labels) == ["left", "top"]


def test_true_is_not_1_in_json(bank, db, name):
    bank.outside("UPDATE shop_box SET tags = '{\"open\": [1]}'")
    box = db.get(Box, 1)
    bank.outside("UPDATE shop_box SET tags = '{\"open\": [true]}'")
    holdfast.lock_in(db, name)
    box.tags["mine"] = 1
    db.commit()
    assert box.tags["open"][0] is True


@pytest.mark.filterwarnings("ignore:This collection has been invalidated")
@pytest.mark.parametrize("uses_variable", [False, True])
def test_a_retry_does_not_lose_an_edit(db, name, uses_variable):
    @holdfast.lock(name).transaction(db, retries=1)
    def pack():
        tries.append(Part(id=2))
        (parts if uses_variable else box.parts).append(tries[-1])
        if len(tries) == 1:
            raise holdfast.SerializationFailure("a conflict")

    box, tries = db.get(Box, 1), []
    parts, db.expire_on_commit = box.parts, False
    db.commit()
    if uses_variable:
        with pytest.raises(holdfast.OutdatedObject, match=r"Box\.parts"):
            pack()
    else:
        pack()
    assert [part.id for part in box.parts] == ([] if uses_variable else [2])
