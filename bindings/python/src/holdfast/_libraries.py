# SPDX-License-Identifier: MIT
"""Chooses the SQLite and the OpenSSL that libholdfast uses. Import this before the native module.

Two copies of SQLite in one process drop each other's file locks. If Python's copy is loaded first, the dynamic loader
gives it to libholdfast too. The wheel's copy serves only where Python's is missing or too old, as in RHEL 9.

The loader also gives Python's modules an OpenSSL that libholdfast has loaded first. A Python that brings its own, as
from conda, could not load `ssl` or `hashlib` with the system's older one.
"""

import os
from contextlib import suppress
from importlib import import_module

_BUNDLED = os.path.join(os.path.dirname(__file__), "lib", "libsqlite3.so.0")

with suppress(ImportError):
    import sqlite3

    if sqlite3.sqlite_version_info < (3, 35) and os.path.exists(_BUNDLED):
        import ctypes

        ctypes.CDLL(_BUNDLED, ctypes.RTLD_GLOBAL)

with suppress(ImportError):
    import_module("_ssl")  # -X lazy_imports=all would put off an import statement
