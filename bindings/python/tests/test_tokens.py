# SPDX-License-Identifier: MIT
import pytest

import holdfast
from support import PATIENCE, in_loop, is_free


def test_a_token_outlives_its_store(url, store, other, name):
    with store, store.lock(name) as lock:
        if url.startswith("zookeeper:"):
            with pytest.raises(holdfast.Unsupported):
                lock.detach()
            assert lock.owned()
            return
        fence, token = lock.fence, lock.detach(600)
    assert other.attach(token).name == name
    assert not is_free(other, name)
    with other.attach(token) as attached:
        assert attached.fence == fence
        attached.renew(6000)
        assert attached.left > 5000
    assert is_free(other, name)
    with pytest.raises(holdfast.LockLost):
        other.attach(token)


@in_loop
async def test_an_attached_lock_in_a_task(local, name):
    async with local.lock(name) as lock:
        token = lock.detach()
    async with local.attach(token):
        assert not is_free(local, name)
    assert is_free(local, name)


def test_an_attached_lock_reports_its_loss(local, name):
    with local.lock(name) as lock:
        attached = local.attach(lock.detach())
    lost = attached.lost
    local.break_lock(name)
    with pytest.raises(holdfast.LockLost):
        attached.renew()
    assert lost.wait(PATIENCE)
