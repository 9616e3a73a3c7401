# SPDX-License-Identifier: MIT
"""Prints the public members of the Python package: those that no underscore marks as private.

It imports the package to find the members, but prints their signatures as the source has them.
"""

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
used: dict[str, type] = {}  # the package's classes that signatures name


def is_ours(member: object) -> bool:
    return str(getattr(member, "__module__", "")).startswith("holdfast")


def definitions(member: Any) -> list[Any]:
    """Return the statements that define a class, or a function and its overloads."""
    is_error = inspect.isclass(member) and member.__module__ == "holdfast"  # they name the package as their module
    module = sys.modules["holdfast._errors" if is_error else member.__module__]
    nodes: list[Any] = [ast.parse(inspect.getsource(module))]
    for name in member.__qualname__.split("."):
        nodes = [node for node in nodes[0].body if getattr(node, "name", None) == name]
    return nodes


def signature(node: ast.FunctionDef | ast.AsyncFunctionDef, module: str) -> str:
    decorators = [ast.unparse(each) for each in node.decorator_list]
    parameters = re.sub(r"^(self|cls)\b(, /)?(, )?", "", ast.unparse(node.args))
    parameters = re.sub(r"^journal: [^,]+(, )?", "", parameters)  # which @guarded passes
    variables = f"[{', '.join(map(ast.unparse, node.type_params))}]" if node.type_params else ""
    text = f"{node.name}{variables}({parameters}) -> {ast.unparse(node.returns) if node.returns else None}"
    if not node.name.startswith("_"):
        named = map(vars(sys.modules[module]).get, re.findall(r"\w+", text))
        used.update({kind.__name__: kind for kind in named if inspect.isclass(kind) and is_ours(kind)})
    shown = [f"@{each} " for each in decorators if re.search("overload|property|setter|method|contextmanager", each)]
    return "".join([*shown, "async def " if isinstance(node, ast.AsyncFunctionDef) else "def ", text])


def class_members(kind: type) -> dict[str, list[str]]:
    """Return what the source of this class defines, without what it inherits, or what Python generates."""
    (source,) = definitions(kind)
    found: dict[str, list[str]] = defaultdict(list)
    for node in source.body:
        if isinstance(node, (ast.AnnAssign, ast.Assign)):
            target = node.targets[0] if isinstance(node, ast.Assign) else node.target
            found[ast.unparse(target)].append(ast.unparse(node))
        elif isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
            found[node.name].append(signature(node, kind.__module__))
    for node in ast.walk(source):
        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store) and ast.unparse(node.value) == "self":
            found.setdefault(node.attr, [node.attr])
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
        elif callable(member) and inspect.isroutine(function := inspect.unwrap(member)):
            lines = [signature(node, function.__module__) for node in definitions(function)]
            yield from (line.replace(f"def {function.__name__}(", f"def {name}(") for line in lines)
        elif alternatives := typing.get_args(member):
            yield f"{name} = {' | '.join(each.__name__ for each in alternatives)}"
        else:
            yield f"{name}: {type(member).__name__}" if is_ours(member) else f"{name} = {member!r}"
    if hasattr(module, "__all__"):
        yield " ".join(["left out of __all__:", *sorted(public.keys() - set(module.__all__))])


def main() -> None:
    importlib.import_module("django.conf").settings.configure()
    # The extension module is private, so it need not be compiled.
    native = MagicMock(Guarded=object)
    native.guard_statement.return_value = ""
    sys.modules["holdfast._native"] = native
    for file in sorted(SOURCE.glob("holdfast/**/*.py")):
        name = ".".join(file.relative_to(SOURCE).with_suffix("").parts).removesuffix(".__init__")
        if "._" not in name:
            lines = [] if ".migrations." in name else module_lines(importlib.import_module(name))
            print(f"# {name}", *lines, sep="\n")
    print("# classes that cannot be imported, but are arguments or results")
    public = list(public_members(sys.modules["holdfast"]).values())
    for name, kind in sorted(used.items()):
        if kind not in public:
            print(*class_lines(name, kind, public), sep="\n")
    sources = "".join(file.read_text() for file in SOURCE.rglob("*.py"))
    print("# defaults", *sorted(re.findall(r"^DEFAULT_\w+ = \w+", sources, re.M)), sep="\n")


main()
