# SPDX-License-Identifier: MIT
"""Runs the worker with a release's unpacked wheel.

released.py FOLDER LIBRARY DATABASE_URL STORE_URL [CHARSET]
"""

import runpy
import sys
from importlib import import_module

sys.path.insert(0, sys.argv.pop(1))
vars(import_module("holdfast")).setdefault("InDoubt", type("InDoubt", (Exception,), {}))  # the worker names it
runpy.run_module("main", run_name="__main__")
