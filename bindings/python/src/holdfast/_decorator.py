# SPDX-License-Identifier: MIT
"""Decorates a function, so that each call runs inside a lock or a `once`."""

from __future__ import annotations

import contextlib
import functools
import re
import warnings
from collections.abc import Callable, Coroutine, Iterator
from itertools import zip_longest
from types import AsyncGeneratorType, FunctionType, GeneratorType, MethodType
from typing import TYPE_CHECKING, Any, NoReturn, TypeVar, cast

from ._errors import InvalidArgument, Mismatch
from ._options import Seconds

if TYPE_CHECKING:
    from inspect import Parameter

Function = TypeVar("Function", bound=Callable[..., Any])
Arguments = tuple[tuple[Any, ...], dict[str, Any]]
Check = Callable[[Arguments], None]

_FUNCTIONS = (FunctionType, MethodType, functools.partial)


def decorate(function: Function, guard_for: Callable[[Arguments], Any], check: Check | None) -> Function:
    """Wrap a function, so that each call runs inside the object that `guard_for` returns for its arguments.

    That object is a lock, a `Once` or a `Transaction`. It has the flag _stores_result, and the methods _run() and
    _run_async(), which take the work.
    """

    def guard(arguments: Arguments) -> Any:
        if check:
            check(arguments)
        return guard_for(arguments)

    def finish(around: Any, result: object) -> object:
        if around._stores_result:
            result = _collected(function, result)
        return _finished(function, result, getattr(around, "_allows_lazy_result", False))

    def call(*args: object, **kwargs: object) -> object:
        around = guard((args, kwargs))
        return around._run(lambda: finish(around, function(*args, **kwargs)))

    async def call_async(*args: object, **kwargs: object) -> object:
        async def work() -> object:
            return finish(around, await function(*args, **kwargs))

        around = guard((args, kwargs))
        return await around._run_async(work)

    return cast(Function, functools.wraps(function)(call_async if _is_async(function) else call))


def _is_async(function: object) -> bool:
    """Tell a coroutine function from a plain one, and refuse what a decorator cannot guard."""
    import inspect

    if not callable(function):
        raise TypeError(f"only a function can be decorated, not {type(function).__name__}")
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError("a generator would run after the release; use a with statement inside it")
    return inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(type(function).__call__)


def _collected(function: Any, result: object) -> object:
    """Run a generator that a job returns. The work may be in it or before it, so a refusal could repeat the work."""
    import inspect

    if not isinstance(result, GeneratorType) or inspect.isgeneratorfunction(inspect.unwrap(function)):
        return result
    return list(result)


def _finished(function: Any, result: Any, allows_lazy: bool) -> object:
    """Refuse a result whose work is still to come. Only the call shows whether a wrapper runs what it wraps."""
    import inspect

    wrapped = inspect.unwrap(function)
    if isinstance(result, Coroutine):
        result.close()
    elif hasattr(type(result), "__await__") and inspect.iscoroutinefunction(wrapped) and not _is_async(function):
        getattr(result, "cancel", bool)()
    elif hasattr(type(result), "__await__") and hasattr(result, "done") and not result.done():
        warnings.warn("the decorated function returned a task, which goes on after the release", stacklevel=2)
        return result  # it may be meant to, so it is not refused
    elif isinstance(result, GeneratorType) and result.__name__ == "<genexpr>":
        return result  # the function's body has run
    elif not isinstance(result, (GeneratorType, AsyncGeneratorType, contextlib._GeneratorContextManagerBase)):
        return result
    elif allows_lazy and not (inspect.isgeneratorfunction(wrapped) or inspect.isasyncgenfunction(wrapped)):
        kind = type(result).__name__
        warnings.warn(f"the decorated function returned a {kind}, which runs after the release", stacklevel=2)
        return result  # the function's body has run, and may have done all the work
    raise TypeError(
        f"the decorated function returned a {type(result).__name__}, which would run after the release; "
        "put this decorator directly above the async def, or use a with statement inside the function"
    )


def _by_name(function: Callable[..., Any]) -> Callable[[Arguments], dict[str, Any]]:
    import inspect

    signature = inspect.signature(function)

    def bind(arguments: Arguments) -> dict[str, Any]:
        bound = signature.bind(*arguments[0], **arguments[1])
        bound.apply_defaults()
        return bound.arguments

    return bind


def _parameters(function: Callable[..., Any]) -> list[Parameter]:
    import inspect

    try:
        return list(inspect.signature(function).parameters.values())
    except (TypeError, ValueError):  # a built-in, or not a function
        return []


def _named_parameters(function: Callable[..., Any]) -> list[str]:
    return [("*" if p.kind in (p.VAR_POSITIONAL, p.VAR_KEYWORD) else "") + p.name for p in _parameters(function)]


def _positional(function: Callable[..., Any]) -> list[Parameter]:
    return [p for p in _parameters(function) if p.kind in (p.POSITIONAL_ONLY, p.POSITIONAL_OR_KEYWORD)]


def _template_fields(function: Callable[..., Any], texts: tuple[object, ...]) -> list[str]:
    fields = [field for text in texts if isinstance(text, str) for field in re.findall(r"\{(\w+)[^{}]*\}", text)]
    return [field for field in dict.fromkeys(fields) if field in _named_parameters(function)]


def _advice(fields: list[str]) -> str:
    return (
        f"{{{fields[0]}}} looks like a template, but braces are literal and all calls share the text; "
        f'to build it from the arguments, pass a function: lambda {", ".join(fields)}: f"..."; '
        'to keep it literal, as a hash tag, pass lambda: "..."'
    )


def warn_of_template(function: Callable[..., Any], *texts: object) -> None:
    """Warn if a literal has a parameter's name in braces, or another placeholder."""
    if fields := _template_fields(function, texts):
        warnings.warn(_advice(fields), stacklevel=3)
        return
    for text in texts:
        if isinstance(text, str) and re.search(r"\{0?\}|%(\(\w+\))?[sd]\b", text) and _named_parameters(function):
            warnings.warn(f"{text!r} looks like a template, but all calls share it; pass a function", stacklevel=3)


def refuse_template(function: Callable[..., Any], *texts: object) -> Check | None:
    """Warn like warn_of_template(), and return a check of each call's arguments, or None if no check is needed.

    The check refuses a second value of the parameter in braces, because that call would get the first one's result.
    """
    if not (fields := _template_fields(function, texts)):
        warn_of_template(function, *texts)
        return None
    warnings.warn(_advice(fields), stacklevel=4)
    bind = _by_name(function)
    first: dict[str, object] = {}

    def check(arguments: Arguments) -> None:
        values = bind(arguments)
        if any(first.setdefault(field, values[field]) != values[field] for field in fields):
            raise Mismatch(_advice(fields))

    return check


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
    - A generator function raises TypeError for the same reason. If a plain function returns a generator, a lock warns,
      and `once()` and `once_in()` turn the generator into a list.
    - `once()` and `once_in()` do not call the function if the work is done, and return the result of the first success.
      A result of None becomes b"".
    - Braces in a name are literal, so all calls share the name "charge:{order}". If the function has a parameter
      `order`, you get a warning. `once()` and `once_in()` also raise Mismatch when the same process calls the function
      with a second order. The placeholders `{}`, `{0}` and `%s` only cause the warning. If you do want such a name, as
      for a hash tag of Redis, pass `lambda: "{tenant}:schema"`.
    """

    def __init__(self, make: Callable[..., Any], *parts: object) -> None:
        self._make = make
        self._parts = parts

    def __call__(self, function: Function) -> Function:
        """Decorate `function`, which may be a coroutine function."""
        if not callable(function):
            raise TypeError("a function was given as the name; did you write @holdfast.lock without (name)?")
        warn_of_template(function, *self._parts)
        builders = [_builder(function, part) for part in self._parts]
        return decorate(function, lambda arguments: self._make(*[build(arguments) for build in builders]), None)

    def transaction(
        self,
        db: Any,
        lock: Any = None,
        *,
        refresh: Any = (),
        expire: bool = True,
        timeout: Seconds | None = None,
        within: Seconds | None = None,
        retries: int | None = None,
    ) -> PerCall:
        """Return a decorator that also runs each call in a guarded transaction.

        `db`, `refresh`, `expire`, `timeout`, `within` and `retries` are the arguments of `Lock.transaction()`. Only a
        decorator from `once()` takes `lock`, as in `Once.transaction()`. `db`, `refresh` and `lock` may be functions of
        the call's arguments.
        """

        def make(db: Any, held: Any, objects: Any, *parts: object) -> object:
            locks = [] if lock is None else [held]
            form = self._make(*parts)
            return form.transaction(
                db, *locks, refresh=objects, expire=expire, timeout=timeout, within=within, retries=retries
            )

        return PerCall(make, deferred(db), deferred(lock), deferred(refresh), *self._parts)

    def __enter__(self, *exception: object) -> NoReturn:
        raise InvalidArgument("a name or request that is a function works only in a decorator")

    __exit__ = __aenter__ = __aexit__ = __enter__
