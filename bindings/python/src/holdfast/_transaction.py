# SPDX-License-Identifier: MIT
"""What `Lock.transaction()`, `Once.transaction()` and `once_in()` return."""

from __future__ import annotations

import sys
from collections.abc import Awaitable, Callable, Iterable
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from types import FrameType
from typing import Any, Generic, Protocol, TypeVar, Union, cast

from . import _aio, _green
from ._caller import Block, Blocks, Caller
from ._decorator import Arguments, Check, Function, decorate, if_function
from ._errors import InvalidArgument, NotHeld, SerializationFailure, Stale
from ._guards.flow import Flow
from ._guards.waits import Waits
from ._result import Outcome
from ._retries import check_retries, pause_after

T = TypeVar("T")
T_co = TypeVar("T_co", covariant=True)
Refresh = Union[Iterable[object], Callable[..., Iterable[object]]]


class Form(Protocol[T_co]):
    """One kind of transaction."""

    _stores_result: bool

    def _begin(self, flow: Flow) -> AbstractContextManager[T_co]: ...
    def _begin_async(self, flow: Flow) -> AbstractAsyncContextManager[T_co]: ...
    def _check(self, function: Any) -> Check | None:
        """Take a decorated function, and return the check of each call's arguments."""


class Transaction(Generic[T]):
    """A context manager and decorator, also for asyncio. Each use runs one guarded transaction.

    In a decorator, `db` and `refresh` may be functions of the call's arguments.
    """

    def __init__(self, form: Form[T], db: Any, refresh: Any, waits: Waits, retries: int | None) -> None:
        check_retries(retries)
        self._form = form
        self._db = db
        self._refresh = tuple(refresh) if hasattr(refresh, "__next__") else refresh  # each use needs the objects
        self._waits = waits
        self._retries = retries
        self._stores_result = form._stores_result
        self._blocks: Blocks[Any] = Blocks()

    def __enter__(self) -> T:
        self._refuse_retries()
        caller = Caller().register()
        block = Block(caller, self._form._begin(self._flow(caller, awaited=False)))
        held = block.value.__enter__()
        self._blocks.append(block)
        return held

    def __exit__(self, *exception: Any) -> None:
        self._close_block(sys._getframe()).__exit__(*exception)

    async def __aenter__(self) -> T:
        self._refuse_retries()
        _aio.require_loop()
        caller = Caller().register()
        block = Block(caller, self._form._begin_async(self._flow(caller, awaited=True)))
        held = await block.value.__aenter__()
        self._blocks.append(block)
        return held

    async def __aexit__(self, *exception: Any) -> None:
        await self._close_block(sys._getframe()).__aexit__(*exception)

    def __call__(self, function: Function) -> Function:
        db, refresh = if_function(function, self._db), if_function(function, self._refresh)

        def of_call(arguments: Arguments) -> Transaction[T]:
            return Transaction(self._form, db(arguments), refresh(arguments), self._waits, self._retries)

        return decorate(function, of_call, self._form._check(function))

    def _flow(self, caller: Caller, awaited: bool) -> Flow:
        return Flow(caller, self._db, self._refresh, self._waits, awaited, retrying=self._retries is not None)

    def _refuse_retries(self) -> None:
        if self._retries:
            raise InvalidArgument("a with statement cannot repeat its block; for retries=, decorate a function")

    def _may_retry(self, flow: Flow, failures: int) -> bool:
        return failures <= (self._retries or 0) and not flow.may_have_committed

    def _close_block(self, method: FrameType) -> Any:
        block = self._blocks.take(method, object())
        if block is None:
            raise NotHeld("the transaction has not begun")
        self._blocks.discard(block)
        return block.value

    def _run(self, work: Callable[[], object]) -> object:
        failures = 0
        while True:
            flow = self._flow(Caller().register(), awaited=False)
            try:
                with self._form._begin(flow) as held:
                    return cast(Outcome, held)._perform(work) if self._stores_result else work()
            except (Stale, SerializationFailure):
                failures += 1
                if not self._may_retry(flow, failures):
                    raise
            _green.sleep(pause_after(failures))

    async def _run_async(self, work: Callable[[], Awaitable[object]]) -> object:
        _aio.require_loop()
        failures = 0
        while True:
            flow = self._flow(Caller().register(), awaited=True)
            try:
                async with self._form._begin_async(flow) as held:
                    return await (cast(Outcome, held)._perform_async(work) if self._stores_result else work())
            except (Stale, SerializationFailure):
                failures += 1
                if not self._may_retry(flow, failures):
                    raise
            await _aio.sleep(pause_after(failures))
