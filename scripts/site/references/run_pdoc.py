# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import-not-found"
"""Writes the reference for Python. Run it at the root of the tree.

python run_pdoc.py VERSION FOLDER
"""

import importlib
import inspect
import sys
from pathlib import Path
from typing import Any
from unittest.mock import MagicMock

import pdoc

MODULES = ["holdfast", "holdfast.testing", "holdfast.alembic", "holdfast.django", r"!holdfast\.django\.(_|apps|m)"]


class Guarded:
    """Stands for the native wrapper of methods such as `Lock.release`, which hides their second parameter."""

    def __new__(cls, method: Any, *_: object) -> Any:
        signature = inspect.signature(method)
        instance, _journal, *others = signature.parameters.values()
        method.__signature__ = signature.replace(parameters=[instance, *others])
        return method


def mend_members(module: Any) -> None:
    """pdoc would leave out what a class inherits from a private module, such as `Store.lock`, and show `@guarded`."""
    for kind in module.members.values():
        for member in kind.members.values() if kind.kind == "class" else ():
            if member.taken_from[0].startswith("holdfast._"):
                member.taken_from = (kind.taken_from[0], f"{kind.taken_from[1]}.{member.name}")
            if member.kind == "function":
                member.decorators = [line for line in member.decorators if not line.startswith("@guarded")]


def main() -> None:
    version, folder = sys.argv[1:]
    sys.path.insert(0, "bindings/python/src")
    # The extension module is private and has no part in the reference, so it need not be compiled.
    native = MagicMock(VERSION=version, Guarded=Guarded)
    native.guard_statement.return_value = ""
    sys.modules["holdfast._native"] = native
    package = importlib.import_module("holdfast")
    # pdoc shows what __all__ lists. The package leaves these out, so that `import *` hides no other `all` or `wait`.
    package.__all__.extend(["all", "wait", "wait_async"])
    package.__all__.sort(key=lambda name: (name[0].isupper(), name))
    mend_members(pdoc.doc.Module.from_name("holdfast"))
    pdoc.render.configure(docformat="google", show_source=False, footer_text=f"Holdfast {version}")
    pdoc.pdoc(*MODULES, output_directory=Path(folder))


if __name__ == "__main__":
    main()
