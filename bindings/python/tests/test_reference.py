# SPDX-License-Identifier: MIT
"""The docstrings are the reference, so they must cover each public name and each of its parameters."""

import inspect
import pydoc
import re

import pytest

import holdfast
import holdfast.alembic
import holdfast.testing
from holdfast._wait import WaitOptions


def members_of(kind):
    """Yield the public methods and properties that this package gives a class, with those that it inherits."""
    own = [base for base in reversed(kind.__mro__) if base.__module__.startswith("holdfast")]
    members = {name: member for base in own for name, member in vars(base).items()}
    for name, member in members.items():
        if (name == "__call__" or not name.startswith("_")) and (callable(member) or isinstance(member, property)):
            yield name, member


def public_objects():
    for name in sorted({*holdfast.__all__, "all", "wait", "wait_async"} - {"default_store"}):
        value = getattr(holdfast, name)
        yield name, value
        if isinstance(value, type):
            yield from ((f"{name}.{member_name}", member) for member_name, member in members_of(value))
    for name in "include_name", "install_guards":
        yield f"alembic.{name}", getattr(holdfast.alembic, name)


def parameters_of(value):
    """Users call no constructor but that of Store. Of the other classes, the fields count."""
    if inspect.isfunction(value) or inspect.ismethod(value) or value is holdfast.Store:
        return set(inspect.signature(value).parameters) - {"self"}
    return set(getattr(value, "_fields", ()))


def described_in(value):
    """Return the words that a docstring has between backticks, or as the labels of a list such as Args."""
    text = inspect.cleandoc(value.__doc__ or "")
    labels = re.findall(r"^    (\w+(?:, \w+)*): ", text, re.M)
    return {*re.findall(r"`(\w+)[`=]", text), *", ".join(labels).split(", ")}


def test_each_public_name_has_a_docstring_of_its_own():
    assert [name for name, value in public_objects() if not (value.__doc__ or "").strip().endswith(".")] == []
    assert "default_store" in described_in(holdfast)
    assert holdfast.testing.holdfast_store.__doc__


def test_each_parameter_is_described():
    missing = {name: parameters_of(value) - described_in(value) for name, value in public_objects()}
    assert {name: parameters for name, parameters in missing.items() if parameters} == {}


@pytest.mark.parametrize(("call", "options"), [(holdfast.lock, holdfast.Options), (holdfast.wait, WaitOptions)])
def test_each_option_is_described(call, options):
    assert set(options.__annotations__) <= described_in(call)


def test_help_shows_each_docstring():
    page = pydoc.render_doc(holdfast, renderer=pydoc.plaintext)
    of_package = [(name, value) for name, value in public_objects() if not name.startswith("alembic.")]
    assert [name for name, value in of_package if value.__doc__.splitlines()[0] not in page] == []
