# SPDX-License-Identifier: MIT
"""Private servers, which all tests share. The tests may import the modules of tests/clients."""
import contextlib
import functools
import os
import sys
import tempfile
import uuid
from pathlib import Path

import pytest

import harness

sys.path.append(str(Path(__file__).resolve().parents[2] / "clients"))


@pytest.fixture(scope="session")
def server():
    """Returns the URL of a kind of store. Further arguments are options of with_store."""
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        os.chmod(folder, 0o755)

        @functools.cache
        def start(kind, *options):
            return stack.enter_context(harness.server(kind, *options, cwd=folder))

        yield start


@pytest.fixture
def name():
    return uuid.uuid4().hex
