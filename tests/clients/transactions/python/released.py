# SPDX-License-Identifier: MIT
"""Runs the worker with a release's Python code over the installed native module.

released.py RELEASE_SOURCE LIBRARY DATABASE_URL STORE_URL [CHARSET]
"""

import ctypes
import runpy
import sys
from importlib import import_module
from importlib.util import find_spec, module_from_spec, spec_from_file_location
from pathlib import Path


def import_release(source: Path) -> None:
    """A module that the release's source lacks, as the native one, is found in the installed package."""
    package = source / "bindings/python/src/holdfast"
    installed = find_spec("holdfast")
    assert installed and installed.submodule_search_locations, "run this under scripts/tools/with-wheel"
    folders = [str(package), *installed.submodule_search_locations]
    spec = spec_from_file_location("holdfast", package / "__init__.py", submodule_search_locations=folders)
    assert spec and spec.loader
    sys.modules["holdfast"] = module_from_spec(spec)
    import_module("holdfast._sqlite")  # it must precede the native module
    vars(import_module("holdfast._native")).update(new_subclass=None, set_class=lambda *_: False)  # only for a warning
    spec.loader.exec_module(sys.modules["holdfast"])
    vars(sys.modules["holdfast"]).setdefault("InDoubt", type("InDoubt", (Exception,), {}))  # the worker names it


def use_its_statements(source: Path) -> None:
    """The release calls routines whose statements today's native module lacks."""
    statement = ctypes.CDLL(str(source / "build/src/libholdfast.so")).hf_guard_statement
    statement.restype = ctypes.c_char_p
    native = vars(import_module("holdfast._native"))
    native["guard_statement"] = lambda *words: statement(*map(str.encode, words)).decode()


release = Path(sys.argv.pop(1))
import_release(release)
use_its_statements(release)
runpy.run_module("main", run_name="__main__")
