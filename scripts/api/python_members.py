# SPDX-License-Identifier: MIT
"""Prints the public members of the Python package: those that no underscore marks as private.

Annotations are printed as the source has them, so the text is the same with each version of Python.
"""

from __future__ import annotations

import ast
import importlib
import inspect
import re
import sys
import typing
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import MagicMock

SOURCE = Path("bindings/python/src")
CONSTRUCTED = ("Collector", "Protect", "Store")  # users get the instances of other classes from functions
overloads: defaultdict[str, list[Any]] = defaultdict(list)
used: dict[str, type] = {}  # the package's classes that signatures name


def note_overload(function: Any) -> Any:
    overloads[function.__qualname__].append(function)
    return function


def is_ours(member: object) -> bool:
    module = str(getattr(member, "__module__", ""))
    return module.startswith("holdfast") and module != "holdfast._typing"


def value_of(value: object) -> str:
    if alternatives := typing.get_args(value):
        return " | ".join(each.__name__ for each in alternatives)
    return repr(value)


def signatures(name: str, function: Any) -> Iterator[str]:
    prefix = "async def" if inspect.iscoroutinefunction(function) else "def"
    for each in [*overloads[function.__qualname__], function]:
        text = re.sub(r"""(: |-> )(['"])(.*?)\2""", r"\1\3", str(inspect.signature(each)))
        yield f"{prefix} {name}" + re.sub(r"^\((self|cls)\b(: \w+)?(, /)?(, )?", "(", text)
        if not name.startswith("_"):
            named = [each.__globals__.get(word) for word in re.findall(r"\w+", text)]
            used.update({kind.__name__: kind for kind in named if inspect.isclass(kind) and is_ours(kind)})


def definition_of(kind: type) -> ast.ClassDef:
    module = "holdfast._errors" if kind.__module__ == "holdfast" else kind.__module__  # exceptions name the package
    tree = ast.parse(inspect.getsource(sys.modules[module]))
    return next(node for node in tree.body if isinstance(node, ast.ClassDef) and node.name == kind.__name__)


def class_members(kind: type) -> dict[str, list[str]]:
    """Return what the source of this class defines, without what it inherits, or what Python generates."""
    source = definition_of(kind)
    found = {
        node.attr: [node.attr]
        for node in ast.walk(source)
        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store) and ast.unparse(node.value) == "self"
    }
    for node in source.body:
        if isinstance(node, ast.AnnAssign):
            found[ast.unparse(node.target)] = [ast.unparse(node)]
        elif isinstance(node, ast.Assign):
            found[ast.unparse(node.targets[0])] = [ast.unparse(node)]
        elif isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
            member = getattr(kind, node.name)
            if isinstance(member, property):
                setter = " (can be set)" if member.fset else ""
                found[node.name] = [f"property {node.name}: {member.fget.__annotations__['return']}{setter}"]
            else:
                found[node.name] = list(signatures(node.name, member))
    return found


def class_lines(name: str, kind: type, public: list[object]) -> Iterator[str]:
    """What a class inherits from a private class is listed as its own."""
    shown = [base for base in kind.__mro__[1:] if base in public or not is_ours(base)]
    inherited = {ancestor for base in shown for ancestor in base.__mro__}
    bases = [base.__name__ for base in shown if not any(base in other.__mro__[1:] for other in shown)]
    yield f"class {name}({', '.join(bases)})".removesuffix("(object)")
    members: dict[str, list[str]] = {}
    for each in reversed([each for each in kind.__mro__ if each not in inherited]):
        members.update(class_members(each))
    private = ["__slots__"] if name in CONSTRUCTED else ["__slots__", "__init__"]
    for member, lines in sorted(members.items()):
        if not member.startswith("_") or (member.endswith("__") and member not in private):
            yield from (f"    {line}" for line in lines)


def public_members(module: Any) -> dict[str, Any]:
    """The package offers what it imports from its own modules. Any other module offers only what it defines."""
    imported = {
        alias.asname or alias.name
        for node in ast.parse(inspect.getsource(module)).body
        if isinstance(node, (ast.Import, ast.ImportFrom))
        and not (module.__name__ == "holdfast" and getattr(node, "level", 0))
        for alias in node.names
    }
    members = {name: each for name, each in vars(module).items() if not inspect.ismodule(each)}
    return {name: each for name, each in members.items() if not name.startswith("_") and name not in imported}


def module_lines(module: Any) -> Iterator[str]:
    public = public_members(module)
    for name, member in sorted(public.items()):
        if inspect.isclass(member):
            yield from class_lines(name, member, list(public.values()))
        elif callable(member) and inspect.isroutine(inspect.unwrap(member)):
            yield from signatures(name, inspect.unwrap(member))
        else:
            yield f"{name}: {type(member).__name__}" if is_ours(member) else f"{name} = {value_of(member)}"
    if hasattr(module, "__all__"):
        yield " ".join(["left out of __all__:", *sorted(public.keys() - set(module.__all__))])


def main() -> None:
    importlib.import_module("django.conf").settings.configure()
    # The extension module is private, so it need not be compiled.
    native = MagicMock(Guarded=type("Guarded", (), {"__init__": lambda *_: None, "__call__": lambda *_: None}))
    native.guard_statement.return_value = ""
    sys.modules["holdfast._native"] = native
    vars(typing)["overload"] = note_overload
    for file in sorted(SOURCE.glob("holdfast/**/*.py")):
        parts = file.relative_to(SOURCE).with_suffix("").parts
        name = ".".join(parts).removesuffix(".__init__")
        if "._" not in name:
            print(
                f"# {name}", *([] if "migrations" in parts else module_lines(importlib.import_module(name))), sep="\n"
            )
    print("# classes that cannot be imported, but are arguments or results")
    public = list(public_members(sys.modules["holdfast"]).values())
    for name, kind in sorted(used.items()):
        if kind not in public:
            print(*class_lines(name, kind, public), sep="\n")
    sources = "".join(file.read_text() for file in SOURCE.rglob("*.py"))
    print("# defaults", *sorted(re.findall(r"^DEFAULT_\w+ = \w+", sources, re.M)), sep="\n")


main()
