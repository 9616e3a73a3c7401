# SPDX-License-Identifier: MIT
"""The package's imports go one way. Those inside functions and those for type checkers count too."""

import ast
import re
from collections.abc import Iterator
from graphlib import TopologicalSorter
from importlib.util import resolve_name
from pathlib import Path

SOURCE = Path(__file__).parents[1] / "src"
GUARDS = "holdfast._guards"
FILES = {
    ".".join(file.relative_to(SOURCE).with_suffix("").parts).removesuffix(".__init__"): file
    for file in SOURCE.glob("holdfast/**/*.py*")
    if file.suffix in (".py", ".pyi")
}


def imports_of(file: Path) -> Iterator[str]:
    package = ".".join(file.parent.relative_to(SOURCE).parts)
    for node in ast.walk(ast.parse(file.read_bytes())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            origin = resolve_name("." * node.level + (node.module or ""), package)
            for alias in node.names:
                yield f"{origin}.{alias.name}" if f"{origin}.{alias.name}" in FILES else origin


def test_no_imports_form_a_circle() -> None:
    graph = {module: FILES.keys() & imports_of(file) for module, file in FILES.items()}
    graph["holdfast._native"].clear()  # _native.pyi only names the types that the C code reads
    order = list(TopologicalSorter(graph).static_order())  # a CycleError names the circle
    assert order.index("holdfast._lock") < order.index("holdfast")


def test_each_part_of_the_guards_imports_only_from_those_below_it() -> None:
    parts = re.findall(r"^    (\w+)(?:/|\.py) ", FILES[GUARDS].read_text(), re.M)
    part_of = {module: module.split(".")[2] for module in FILES if module.startswith(f"{GUARDS}.")}
    assert set(parts) == set(part_of.values())
    upward = [
        f"{module} imports {imported}"
        for module, part in part_of.items()
        for imported in part_of.keys() & imports_of(FILES[module])
        if parts.index(part_of[imported]) < parts.index(part)
    ]
    assert upward == []


def test_only_the_adapters_know_an_orm() -> None:
    """The protocol reaches an ORM through the interface of drivers/database.py."""
    guards = [module for module in FILES if module.startswith(f"{GUARDS}.") and module != f"{GUARDS}.adapters"]
    for orm in "django", "sqlalchemy":
        outside = [module for module in guards if not module.startswith(f"{GUARDS}.{orm}")]
        imports = [(module, each) for module in outside for each in imports_of(FILES[module])]
        assert [pair for pair in imports if pair[1].startswith((orm, f"{GUARDS}.{orm}"))] == []
