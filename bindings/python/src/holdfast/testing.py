# SPDX-License-Identifier: MIT
"""Fixtures for an application's tests. pytest loads this module as a plugin, so you need not import it."""

from collections.abc import Iterator

import pytest

import holdfast
from holdfast import _system


@pytest.fixture
def holdfast_store(
    tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch
) -> Iterator[holdfast.Store]:
    """Give the test an empty SQLite store, which needs no server.

    It is the default store of the test, of locks and decorators that already exist, and of child processes. Windows has
    no SQLite store. There it is a `memory:` store, and a child process that opens it raises Unsupported.
    """
    url = _system.new_test_store(tmp_path_factory.mktemp("holdfast"))
    with holdfast.Store(url, server_timeout=10, lazy=True) as store:
        monkeypatch.setenv("HOLDFAST_STORE", url)
        monkeypatch.setattr(holdfast, "default_store", store)
        yield store
