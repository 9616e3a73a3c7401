# SPDX-License-Identifier: MIT
"""What an open transaction has joined, and the methods by which it ends.

A join replaces those methods, because no hook of Django or SQLAlchemy follows every end of a transaction.
"""

import sys
import weakref
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any, Protocol

from ..support.blocking import complete
from ..support.replacing import Around
from .permission import Permission

_ATTRIBUTE = "_holdfast_joins"

Wrapper = Callable[["Joins", str, Callable[[], object]], object]

_open: dict[int, object] = {}  # a weak reference calls back only if it outlives the collected objects


class Held(Protocol):
    stamps: dict[object, str]  # by store and name

    async def release(self, awaited: bool) -> None:
        """After an interruption, a second call finishes the release."""


class Joins:
    """The frameworks have no hook that follows every end of a transaction, so these replace a connection's methods."""

    permission: Permission | None = None
    needs_proof = False  # whether the commit must check that PostgreSQL has not failed the transaction
    handled: object = None  # in Django: the exception that was being handled at the first lock
    hides_rollback = False  # in Django: whether atomic() will roll back although the program has not asked for it
    owed_rows = 0  # on MySQL: the rows that the sweep after the transaction is for
    depth = 1  # in Django: how many atomic() blocks are open, down to the one that is the transaction

    def __init__(
        self, connection: object, wrapper: Wrapper, methods: Iterable[str], with_arguments: Iterable[str]
    ) -> None:
        """`wrapper` gets these joins, a method's name, and a call of the original. It calls end() when that is due."""
        self.holds: list[Any] = []
        self.joined_at: dict[str, int] = {}  # in Django, by stamp
        self.before_commit: list[Callable[[], None]] = []  # these may refuse it
        self.at_end: list[Callable[[], None]] = []
        self.looks: list[Callable[[], None]] = []  # of take-over. They follow the transaction, on its connection
        self.peers: list[Iterable[Any]] = []  # of each session that has joined: a live view of its connections
        self.connection = weakref.ref(connection, partial(_on_collection, id(self), self.holds))
        _open[id(self)] = self.connection
        own = vars(connection)
        replacements: dict[str, object] = {_ATTRIBUTE: self}
        for name in methods:  # no Python code precedes the wrapper, so no signal handler can skip it
            replacements[name] = partial(wrapper, self, name, getattr(connection, name))
        for name in with_arguments:
            replacements[name] = partial(_pass_arguments, wrapper, self, name, getattr(connection, name))
        self.before = {name: own[name] for name in replacements if name in own}  # the end restores these
        self._replaced = list(replacements)
        own.update(replacements)

    @staticmethod
    def of(connection: object) -> Joins | None:
        return vars(connection).get(_ATTRIBUTE)

    @property
    def is_open(self) -> bool:
        return id(self) in _open

    def look(self) -> None:
        while self.looks:
            self.looks.pop(0)()

    def pass_to(self, heir: Joins) -> None:
        heir.holds += self.holds
        heir.at_end += self.at_end
        heir.peers += self.peers
        self.holds.clear()
        self.at_end.clear()

    async def end(self, awaited: bool) -> None:
        """After an interruption, a second call finishes the end."""
        if self.is_open:
            own = vars(self.connection())
            for name in self._replaced:
                own.pop(name, None)
            own.update(self.before)
            del _open[id(self)]
        while self.at_end:
            self.at_end.pop(0)()
        await _release(self.holds, awaited)


def _pass_arguments(
    wrapper: Wrapper, joins: Joins, name: str, method: Callable[..., object], /, *args: object, **kwargs: object
) -> object:
    return wrapper(joins, name, partial(method, *args, **kwargs))


async def _release(holds: list[Held], awaited: bool) -> None:
    """An interruption of one release does not stop the others."""
    interruption = None
    for hold in list(holds):
        try:
            await hold.release(awaited)
            holds.remove(hold)
        except BaseException as error:
            interruption = error
    if interruption:
        raise interruption


def _on_collection(key: int, holds: list[Held], _: object) -> None:
    if not sys.is_finalizing() and _open.pop(key, None):  # the exit releases all locks
        complete(_release(holds, awaited=False))


def replacing_ends(connection: object, methods: Mapping[str, object], inner: Around) -> Around:
    """Like replacing(), for methods that a join inside the block may replace again, and for longer."""
    own = vars(connection)
    outer, before = own.get(_ATTRIBUTE), [(name, own[name]) for name in methods if name in own]
    try:
        own.update(methods)
        yield from inner
    finally:
        joins = own.get(_ATTRIBUTE)
        restored = joins.before if joins and joins is not outer else own
        for name in methods:
            restored.pop(name, None)
        restored.update(before)
