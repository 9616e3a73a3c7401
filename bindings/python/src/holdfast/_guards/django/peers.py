# SPDX-License-Identifier: MIT
"""With FETCH_PEERS, the read of a deferred field loads it for all objects of the query, and Django tells nobody."""

from collections.abc import Sequence
from functools import cache
from typing import Any
from weakref import WeakValueDictionary

from ..._native import steady_ns
from .loaded_fields import Load, note_fields, raw_note_in

_loads: WeakValueDictionary[int, Load] = WeakValueDictionary()  # by the id of their names, which a query's rows share


def load_of(model: Any, names: Sequence[str], fetch_mode: object) -> Load:
    from django.db import models

    if len(names) == len(model._meta.concrete_fields) or fetch_mode is not getattr(models, "FETCH_PEERS", ...):
        return Load(names, steady_ns())
    _watch_deferred_reads()
    return _loads.setdefault(id(names), Load(names, steady_ns(), []))


@cache
def _watch_deferred_reads() -> None:
    from django.db.models import Field

    get = Field.descriptor_class.__get__

    def get_and_note(descriptor: Any, instance: Any, cls: object = None) -> object:
        if instance is None or (name := descriptor.field.attname) in vars(instance):
            return get(descriptor, instance, cls)
        load = raw_note_in(vars(instance).get("_state"))[1]
        peers = (each() for each in (load and load.peers) or ())
        lacking = [each for each in peers if each is not None and name not in vars(each)]
        try:
            return get(descriptor, instance, cls)
        finally:
            for each in lacking:
                note_fields(each, [name])

    Field.descriptor_class.__get__ = get_and_note
