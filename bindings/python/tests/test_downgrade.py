# SPDX-License-Identifier: MIT
"""A writer that becomes a reader."""

import pytest

import holdfast


def test_a_downgraded_writer_admits_only_readers(store, name):
    writer = store.writer(name)
    with writer:
        assert not store.reader(name).acquire(blocking=False)
        writer.downgrade()
        with store.reader(name):
            pass
        assert not store.writer(name).acquire(blocking=False)
    with writer:
        assert not store.reader(name).acquire(blocking=False)


def test_a_downgraded_writer_cannot_reenter(store, name):
    with store.writer(name, reentrant=True) as writer:
        with writer, pytest.raises(holdfast.Unsupported):
            writer.downgrade()
        writer.downgrade()
        with pytest.raises(holdfast.Deadlock):
            writer.acquire()


def test_only_a_held_writer_downgrades(store, name):
    with pytest.raises(holdfast.NotHeld):
        store.writer(name).downgrade()
    with store.lock(name) as mutex, pytest.raises(holdfast.Unsupported):
        mutex.downgrade()
