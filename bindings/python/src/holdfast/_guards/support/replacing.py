# SPDX-License-Identifier: MIT
"""Replaces methods of one object for the length of a block."""

from collections.abc import Generator, Iterable, Mapping

Around = Generator[None]  # it yields for a block. `yield from` nests these faster than with statements


def replacing(target: object, methods: Mapping[str, object], inner: Iterable[None] = (None,)) -> Around:
    own = vars(target)
    before = () if own.keys().isdisjoint(methods) else [(name, own[name]) for name in methods if name in own]
    try:
        own.update(methods)
        yield from inner
    finally:
        for name in methods:
            own.pop(name, None)
        own.update(before)
