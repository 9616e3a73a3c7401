# SPDX-License-Identifier: MIT
import asyncio
import functools
from collections import OrderedDict
from contextlib import contextmanager
from http import HTTPStatus

import pytest

import holdfast
from support import in_loop


def wrapped(function, run=lambda result: result):
    return functools.wraps(function)(lambda: run(function()))


async def coroutine():
    pytest.fail("ran")


def generator():
    yield


async def async_generator():
    yield


@pytest.mark.parametrize("kind", ["lock", "once"])
@pytest.mark.parametrize(
    "function",
    [
        *map(wrapped, [coroutine, generator, async_generator]),
        contextmanager(generator),
        wrapped(coroutine, asyncio.ensure_future),
    ],
)
@in_loop
async def test_work_that_would_run_later_is_refused(local, name, kind, function):
    with pytest.raises(TypeError, match="after the release"):
        (local.lock(name) if kind == "lock" else local.once(name, keep=3600))(function)()
    with local.once(name, timeout=0, keep=3600) as job:
        assert not job.done


def test_work_that_runs_in_the_call_is_guarded(local, name):
    class Handler:
        async def __call__(self):
            return local.holder(name)

    assert asyncio.run(local.lock(name)(Handler())())
    assert local.lock(name)(wrapped(Handler().__call__, asyncio.run))()


def test_names_and_requests_from_arguments(local):
    calls = []

    class Shop:
        @local.once(lambda order: f"charge:{order}", request=lambda cents: str(cents), keep=3600)
        @local.lock(lambda *args, **kwargs: "shop")
        def charge(self, order, cents=5):
            calls.append(bool(local.holder("shop")))
            return order

    assert [Shop().charge(1), Shop().charge(2), Shop().charge(cents=5, order=1)] == [1, 2, 1]
    assert calls == [True, True]
    with pytest.raises(holdfast.Mismatch):
        Shop().charge(1, 6)
    with pytest.raises(ValueError, match="decorator"), local.lock(lambda: "a"):
        pytest.fail("entered")


def test_an_argument_does_not_replace_the_default_of_a_name(local):
    def bill(order, cents=5):
        return cents

    for tenant, cents in ("north", 1), ("south", 2):
        assert local.once(lambda order, *, prefix=tenant: f"{prefix}:{order}", keep=3600)(bill)(7, cents) == cents
        captured = local.once(lambda order, prefix=tenant: f"{prefix}:{order}", keep=3600)(bill)
        assert captured(7) == cents
        with pytest.raises(TypeError, match=r"\*, prefix="):
            captured(7, 500)
    for stand_in in lambda order, amount=5: f"a:{amount}", lambda order, amount=None: f"b:{amount}":
        assert [local.once(stand_in, keep=3600)(bill)(7, cents) for cents in (1, 2)] == [1, 2]


def test_braces_are_literal(local):
    assert local.lock("{shop}:a")(lambda order: local.holder("{shop}:a"))(1)
    for kind in local.lock, local.once, lambda key: holdfast.once_in(None, key):
        with pytest.raises(holdfast.InvalidArgument, match="lambda order"):
            kind("a:{order}")(lambda order: order)


@pytest.mark.parametrize("value", [{"id": [7, None]}, "größe\udcff", "", False, 0, 1.5, b"{}", b"\x1eholdfast:json\n1"])
def test_each_call_returns_the_same_value(local, name, value):
    work = local.once(name, keep=3600)([value].pop)
    assert repr(work()) == repr(work()) == repr(value)


def test_the_first_caller_gets_the_stored_form_too(local, name):
    work = local.once(name, keep=3600)([OrderedDict(a=(HTTPStatus.OK,))].pop)
    assert repr(work()) == repr(work()) == "{'a': (200,)}"


@pytest.mark.parametrize("value", [object(), bytes(65537)], ids=["object", "large"])
def test_work_is_done_even_if_its_result_cannot_be_stored(local, name, value, caplog):
    work = local.once(name, keep=3600)([value].pop)
    assert work() is value and "could not be stored" in caplog.text
    with pytest.raises(holdfast.ResultLost, match="is done"):
        work()


@pytest.mark.parametrize("text", ["a:{}", "a:{0}", "a:%s", "a:%(order)d"])
@pytest.mark.parametrize("kind", ["lock", "once"])
def test_other_placeholders_are_refused(local, kind, text):
    with pytest.raises(holdfast.InvalidArgument, match="template"):
        getattr(local, kind)(text)(lambda order: order)


def test_a_generator_that_a_job_returns_runs_in_the_job(local, name):
    def receipts():
        yield bool(local.holder(name))

    work = local.once(name, keep=3600)([receipts()].pop)
    assert work() == work() == [True]


@in_loop
async def test_a_returned_task_is_refused_and_cancelled(local, name):
    task = asyncio.create_task(asyncio.sleep(0))
    with pytest.raises(TypeError, match="after the release"):
        local.lock(name)(lambda: task)()
    await asyncio.wait([task])
    assert task.cancelled()


@pytest.mark.parametrize("lazy", [generator, contextmanager(generator), lambda: (each for each in "a")])
def test_a_lazy_result_is_refused(local, name, lazy):
    with pytest.raises(TypeError, match="after the release"):
        local.lock(name)(lambda: lazy())()


def test_a_function_keeps_a_hash_tag_literal(local):
    migrate = local.once(lambda: "{tenant}:schema", keep=3600)(lambda tenant: tenant)
    assert migrate("a") == migrate("b") == "a"


@pytest.mark.parametrize("name", [lambda order: f"order:{order}", "{tag}:orders"], ids=["function", "literal"])
def test_an_annotation_may_name_what_does_not_exist_yet(local, name):
    @local.lock(name)
    def settle(order: Order) -> Receipt:  # noqa: F821
        return order

    assert settle(7) == 7
