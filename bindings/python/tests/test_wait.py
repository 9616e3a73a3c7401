# SPDX-License-Identifier: MIT
import asyncio

import pytest

import holdfast
from support import PATIENCE, in_loop


def test_all_some_or_given_up(store, other, name):
    names = [f"{name}/{number}" for number in range(3)]
    other.once(names[0], keep=3600)(lambda: None)()
    with pytest.raises(holdfast.Busy, match="1 of 3 done"):
        store.wait(*names, timeout=0.1)
    with pytest.raises(ZeroDivisionError):
        other.once(names[1], tries=1, keep=3600)(lambda: 1 / 0)()
    with pytest.raises(holdfast.GaveUp, match=names[1]):
        store.wait(names, timeout=PATIENCE)
    store.wait(iter(names), count=1, timeout=0)


@in_loop
async def test_tasks_wait_and_are_cancelled(store, other, name):
    waits = [asyncio.create_task(store.wait_async(name, every="day", period="2020-02-02")) for _ in range(2)]
    async with other.once(name, every="day", period="2020-02-02", force=True):
        await asyncio.sleep(0.1)
        waits[0].cancel()
        await asyncio.wait(waits[:1])
        assert waits[0].cancelled() and not waits[1].done()
    await asyncio.wait_for(waits[1], PATIENCE)


def test_a_signal_or_a_close_ends_the_wait(python):
    code = """
        for action in lambda: os.kill(os.getpid(), signal.SIGINT), store.close:
            try:
                threading.Timer(0.2, action).start()
                store.wait(name)
            except BaseException as error:
                print(type(error).__name__)
        """
    assert python(None, code).communicate(timeout=PATIENCE)[0].split() == ["KeyboardInterrupt", "Closed"]


@pytest.mark.parametrize("names, options", [([], {}), (["a\0"], {}), (["a"], {"count": 2}), (["a"], {"zone": "UTC"})])
def test_wrong_arguments(local, names, options):
    with pytest.raises(ValueError):
        local.wait(names, **options)
