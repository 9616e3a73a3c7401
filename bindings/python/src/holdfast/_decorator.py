# SPDX-License-Identifier: MIT
"""Decorates a function, so that each call runs inside a lock or a `once`."""

import contextlib
import functools
import re
from collections.abc import Callable, Coroutine, Iterator
from itertools import zip_longest
from types import AsyncGeneratorType, FunctionType, GeneratorType, MethodType
from typing import Any, NoReturn, cast
lazy import inspect
lazy from annotationlib import Format
lazy from inspect import Parameter, Signature

from ._errors import InvalidArgument
from ._options import Seconds

Arguments = tuple[tuple[Any, ...], dict[str, Any]]

_FUNCTIONS = (FunctionType, MethodType, functools.partial)


def decorate[Function: Callable[..., Any]](function: Function, guard_for: Callable[[Arguments], Any]) -> Function:
    """Wrap a function, so that each call runs inside the object that `guard_for` returns for its arguments.

    That object is a lock, a `Once` or a `Transaction`. It has the flag _stores_result, and the methods _run() and
    _run_async(), which take the work.
    """

    def finish(around: Any, result: object) -> object:
        if around._stores_result:
            result = _collected(function, result)
        return _finished(function, result)

    def call(*args: object, **kwargs: object) -> object:
        around = guard_for((args, kwargs))
        return around._run(lambda: finish(around, function(*args, **kwargs)))

    async def call_async(*args: object, **kwargs: object) -> object:
        async def work() -> object:
            return finish(around, await function(*args, **kwargs))

        around = guard_for((args, kwargs))
        return await around._run_async(work)

    return cast(Function, functools.wraps(function)(call_async if _is_async(function) else call))


def _is_async(function: object) -> bool:
    """Tell a coroutine function from a plain one, and refuse what a decorator cannot guard."""
    if not callable(function):
        raise TypeError(f"only a function can be decorated, not {type(function).__name__}")
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError("a generator would run after the release; use a with statement inside it")
    return inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(type(function).__call__)


def _collected(function: Any, result: object) -> object:
    """Run a generator that a job returns. The work may be in it or before it, so a refusal could repeat the work."""
    if not isinstance(result, GeneratorType) or inspect.isgeneratorfunction(inspect.unwrap(function)):
        return result
    return list(result)


def _finished(function: Any, result: Any) -> object:
    """Refuse a result whose work is still to come. Only the call shows whether a wrapper runs what it wraps."""
    is_awaitable = hasattr(type(result), "__await__")
    wraps_coroutine = is_awaitable and inspect.iscoroutinefunction(inspect.unwrap(function)) and not _is_async(function)
    if isinstance(result, Coroutine):
        result.close()
    elif wraps_coroutine or (is_awaitable and hasattr(result, "done") and not result.done()):
        getattr(result, "cancel", bool)()
    elif not isinstance(result, (GeneratorType, AsyncGeneratorType, contextlib._GeneratorContextManagerBase)):
        return result
    raise TypeError(
        f"the decorated function returned a {type(result).__name__}, which would run after the release; finish that "
        "work in the function, put this decorator directly above the async def, or use a with statement"
    )


def _signature(function: Callable[..., Any]) -> Signature:
    """An annotation may name what is defined later, or imported only for a type checker."""
    return inspect.signature(function, annotation_format=Format.STRING)


def _by_name(function: Callable[..., Any]) -> Callable[[Arguments], dict[str, Any]]:
    signature = _signature(function)

    def bind(arguments: Arguments) -> dict[str, Any]:
        bound = signature.bind(*arguments[0], **arguments[1])
        bound.apply_defaults()
        return bound.arguments

    return bind


def _parameters(function: Callable[..., Any]) -> list[Parameter]:
    try:
        return list(_signature(function).parameters.values())
    except TypeError, ValueError:  # a built-in, or not a function
        return []


def _named_parameters(function: Callable[..., Any]) -> list[str]:
    return [("*" if p.kind in (p.VAR_POSITIONAL, p.VAR_KEYWORD) else "") + p.name for p in _parameters(function)]


def _positional(function: Callable[..., Any]) -> list[Parameter]:
    return [p for p in _parameters(function) if p.kind in (p.POSITIONAL_ONLY, p.POSITIONAL_OR_KEYWORD)]


def refuse_template(function: Callable[..., Any], *texts: object) -> None:
    """Raise if a literal has a parameter's name in braces, or another placeholder."""
    for text in texts:
        if not isinstance(text, str) or text == "{}":  # a request may be JSON
            continue
        if not (("{" in text or "%" in text) and (parameters := _named_parameters(function))):
            continue
        fields = [field for field in dict.fromkeys(re.findall(r"\{(\w+)[^{}]*\}", text)) if field in parameters]
        if fields or re.search(r"\{0?\}|%(\(\w+\))?[sd]\b", text):
            raise InvalidArgument(
                f"{text!r:.100} looks like a template, but all calls would share it; to build it from the arguments, "
                f'pass a function: lambda {", ".join(fields or parameters)}: f"..."; to keep it literal, as a hash '
                'tag, pass lambda: "..."'
            )


def _builder(function: Callable[..., Any], part: Any) -> Callable[[Arguments], object]:
    """`part` gets the arguments that it names, or else the call's arguments as they are."""
    if not callable(part):
        return lambda arguments: part
    if isinstance(part, type):
        return lambda arguments: part(*arguments[0], **arguments[1])
    known = _named_parameters(function)
    wanted = [name for name in _named_parameters(part) if name not in _own_options(function, part)]
    if any(name[0] == "*" or name not in known for name in wanted):
        return _by_position(function, part)
    bind = _by_name(function)
    return lambda arguments: part(**{name: value for name, value in bind(arguments).items() if name in wanted})


def _own_options(function: Callable[..., Any], part: Any) -> list[str]:
    """Return the keyword-only parameters of `part` that have a default, and that no call of `function` can set."""
    theirs = _parameters(function)
    if any(parameter.kind is parameter.VAR_KEYWORD for parameter in theirs):
        return []
    known = {parameter.name for parameter in theirs}
    options = [own for own in _parameters(part) if own.kind is own.KEYWORD_ONLY and own.default is not own.empty]
    return [own.name for own in options if own.name not in known]


def _by_position(function: Callable[..., Any], part: Any) -> Callable[[Arguments], object]:
    """In `lambda order, prefix=tenant`, a second argument would replace the tenant, and two jobs would share a name."""
    pairs = zip_longest(_positional(part), _positional(function))
    captures = [(index, own.name) for index, (own, theirs) in enumerate(pairs) if own and _captures(own, theirs)]

    def build(arguments: Arguments) -> object:
        for index, name in captures:
            if index < len(arguments[0]):
                raise TypeError(
                    f"an argument of this call would replace the default of {name!r} in a function that was given to "
                    f"Holdfast's decorator; to keep the default, write `*, {name}=...`, and to get the argument, give "
                    "the parameter the name that it has in the decorated function"
                )
        return part(*arguments[0], **arguments[1])

    return build


def _captures(own: Parameter, theirs: Parameter | None) -> bool:
    """Return whether a default may be a value of its own, and not a stand-in for the argument at its position."""
    if own.default is own.empty or own.default is None:
        return False
    return theirs is None or (own.name != theirs.name and own.default != theirs.default)


def is_function(part: object) -> bool:
    """Return whether this is a function. callable() would also accept a lock or a scoped session."""
    return isinstance(part, _FUNCTIONS)


def if_function(function: Callable[..., Any], part: Any) -> Callable[[Arguments], Any]:
    """Like _builder(), for a part that may itself be callable."""
    return _builder(function, part) if is_function(part) else lambda arguments: part


def deferred(part: object) -> object:
    """Return a part that may itself be callable as a function, which is the form that PerCall takes."""
    value = tuple(part) if isinstance(part, Iterator) else part
    return part if is_function(part) else lambda: value


class PerCall:
    """A decorator that builds its name, or another of its arguments, anew for each call.

        @holdfast.lock(lambda order: f"order:{order}")
        def settle(order, cents): ...

    You get a PerCall by passing a function in place of a name or a `request`. In a decorator for a transaction, `db`,
    `lock` and `refresh` may be functions too. A PerCall cannot be used in a with statement.

    If all parameters of such a function have the names of parameters of the decorated function, it gets just those
    arguments. In the example, it gets `order`. If not, it gets all arguments of the call, as they were passed.

    To capture a loop's variable in such a function, write `lambda order, *, prefix=tenant`. Without the `*`, the call's
    second argument would replace `prefix`, so that call raises TypeError.

    These rules hold for every decorator of Holdfast, also for one with a fixed name:

    - It decorates a plain function or a coroutine function. Put it directly above the `async def`. A plain function
      that returns a coroutine raises TypeError, because the coroutine would run after the release.
    - A generator function raises TypeError for the same reason, and so does a function that returns an unfinished task,
      which is cancelled. If a plain function returns a generator, a lock raises TypeError, and `once()` and `once_in()`
      turn the generator into a list.
    - `once()` and `once_in()` do not call the function if the work is done, and return the result of the first success.
      A result of None becomes b"".
    - Braces in a name are literal, so all calls would share the name "charge:{order}". If the function has a parameter
      `order`, the decorator raises InvalidArgument. So it does for the placeholders `{}`, `{0}` and `%s`. If you do
      want such a name, as for a hash tag of Redis, pass `lambda: "{tenant}:schema"`.
    """

    def __init__(self, make: Callable[..., Any], *parts: object) -> None:
        self._make = make
        self._parts = parts

    def __call__[Function: Callable[..., Any]](self, function: Function) -> Function:
        """Decorate `function`, which may be a coroutine function."""
        if not callable(function):
            raise TypeError("a function was given as the name; did you write @holdfast.lock without (name)?")
        refuse_template(function, *self._parts)
        builders = [_builder(function, part) for part in self._parts]
        return decorate(function, lambda arguments: self._make(*[build(arguments) for build in builders]))

    def transaction(
        self,
        db: Any,
        lock: Any = None,
        *,
        refresh: Any = (),
        timeout: Seconds | None = None,
        within: Seconds | None = None,
        retries: int | None = None,
        lock_only: bool = False,
    ) -> PerCall:
        """Return a decorator that also runs each call in a guarded transaction.

        `db`, `refresh`, `timeout`, `within`, `retries` and `lock_only` are the arguments of `Lock.transaction()`. Only
        a decorator from `once()` takes `lock`, as in `Once.transaction()`. `db`, `refresh` and `lock` may be functions
        of the call's arguments.
        """

        def make(db: Any, held: Any, objects: Any, *parts: object) -> object:
            locks = [] if lock is None else [held]
            return self._make(*parts).transaction(
                db, *locks, refresh=objects, timeout=timeout, within=within, retries=retries, lock_only=lock_only
            )

        return PerCall(make, deferred(db), deferred(lock), deferred(refresh), *self._parts)

    def __enter__(self, *exception: object) -> NoReturn:
        raise InvalidArgument("a name or request that is a function works only in a decorator")

    __exit__ = __aenter__ = __aexit__ = __enter__
