# SPDX-License-Identifier: MIT
"""typing.get_type_hints() works on everything public. FastAPI, Pydantic and Sphinx call it."""

import importlib
import inspect
import os
import re
import subprocess
import sys
import typing
from pathlib import Path

import holdfast

WITHOUT_LIBRARIES = ["holdfast", "holdfast.alembic", "holdfast.django"]
WITH_LIBRARIES = ["holdfast.django.bypass", "holdfast.django.operations", "holdfast.prometheus", "holdfast.testing"]


def members_of(kind):
    for owner in kind.__mro__:
        for name, member in vars(owner).items() if owner.__module__.startswith("holdfast") else ():
            if isinstance(member, property) and not name.startswith("_"):
                yield from filter(None, [member.fget, member.fset])
            elif hasattr(member, "__annotations__") and re.fullmatch(r"[a-z]\w*|__[a-z]+__", name):
                yield getattr(kind, name)


def public_things(module):
    for name, member in vars(module).items():
        if not name.startswith("_") and callable(member) and member.__module__.startswith("holdfast"):
            yield member
            yield from members_of(member) if isinstance(member, type) else ()


def failures(names):
    found = set()
    for thing in (thing for name in names for thing in public_things(importlib.import_module(name))):
        for form in [thing, *typing.get_overloads(thing)]:
            try:
                typing.get_type_hints(form)
            except Exception as error:
                found.add(f"{thing.__qualname__}: {error!r}")
    return sorted(found)


def test_hints_of_all_modules():
    assert failures(WITHOUT_LIBRARIES + WITH_LIBRARIES) == []


def test_hints_without_any_other_library():
    environment = {**os.environ, "PYTHONPATH": str(Path(holdfast.__file__).parents[1])}
    subprocess.run([sys.executable, "-B", "-S", __file__], env=environment, check=True, timeout=120)


def test_hints_of_a_named_tuple_s_constructor():
    """It has no globals, not even the built-ins, so the tuple's module must not postpone its annotations."""
    for kind in (holdfast.Holder, holdfast.LockState, holdfast.MetricFamily, holdfast.MetricSample):
        assert not any(isinstance(hint, (str, typing.ForwardRef)) for hint in kind.__annotations__.values())
        assert tuple(typing.get_type_hints(kind.__new__)) == kind._fields


def test_native_methods_have_the_hints_and_the_signature_that_a_caller_needs():
    assert typing.get_type_hints(holdfast.Lock.release) == {"return": type(None)}
    assert list(inspect.signature(holdfast.Lock.release).parameters) == ["self"]
    assert list(typing.get_type_hints(holdfast.lock("a").__exit__)) == ["kind", "error", "traceback", "return"]


if __name__ == "__main__":
    sys.exit("\n".join(failures(WITHOUT_LIBRARIES)) or None)
