# SPDX-License-Identifier: MIT
"""Finds a wait that depends on the waiter itself."""

import functools
from collections.abc import Sequence
from weakref import ref

from . import _green
from ._caller import Caller, current_job, runner
from ._claims import log
from ._connection import Connection
from ._errors import Busy, BusyDeadlock, Deadlock
from ._grants import Grant, Grants, Target
from ._options import Spec, decode_name

# This process's grants, by the hash of the name. A fixed table needs no mutex.
_buckets: list[set[ref[Grant]]] = [set() for _ in range(256)]


def register(grant: Grant) -> None:
    """The grant must have one target."""
    bucket = _buckets[hash(grant.targets[0][1].name) % len(_buckets)]
    bucket.add(ref(grant, bucket.discard))


def unregister(grant: Grant) -> None:
    _buckets[hash(grant.targets[0][1].name) % len(_buckets)].discard(ref(grant))


def grants_of(connection: Connection, name: bytes) -> list[Grant]:
    """Return the grants of a name that were acquired through this connection."""
    grants = [grant for entry in _buckets[hash(name) % len(_buckets)].copy() if (grant := entry())]
    return [grant for grant in grants if grant.targets[0][0] is connection and grant.targets[0][1].name == name]


def readers(connection: Connection, spec: Spec) -> list[Grant]:
    """Return this process's grants of a read lock."""
    grants = [grant for entry in _buckets[hash(spec.name) % len(_buckets)].copy() if (grant := entry())]
    return [grant for grant in grants if grant.targets[0][1].kind == "reader" and _holds(grant, connection, spec)]


def waits_for_caller(grant: Grant) -> bool:
    """Return whether the grant can end only after the calling code has gone on."""
    own = grant.owner.continues_in(runner()) and not _is_for_others(grant)
    return own and _ends_by_its_owner(grant, None) and _is_endless(grant)


def check(caller: Caller, targets: Sequence[Target], awaits: bool, signal: Grants | None) -> None:
    """Raise if the wait cannot end. Warn if only a lease or another thread's release() can end it.

    `signal` has the grants of the object whose acquire() waits. Such a call may expect another thread's release().
    """
    for connection, spec in targets:
        if not (bucket := _buckets[hash(spec.name) % len(_buckets)]):
            continue
        name = decode_name(spec.name)
        holders = [grant for entry in bucket.copy() if (grant := entry()) and _excludes(grant, connection, spec)]
        own = [grant for grant in holders if grant.owner.continues_in(runner()) and not _is_for_others(grant)]
        stopped = [] if awaits or _green.library() else [grant for grant in holders if _shares_thread(grant, caller)]
        if _fill([grant for grant in own if _ends_by_its_owner(grant, signal) and _is_endless(grant)], spec):
            raise Deadlock(f"the caller holds {name!r} and would wait for itself; a mutex nests with reentrant=True")
        if _fill([grant for grant in stopped if _is_endless(grant)], spec):
            raise Deadlock(f"a task of this thread holds {name!r}, and a blocking wait would stop it; use async with")
        if _fill(own + stopped, spec):
            log.warning("the caller waits without a timeout for %r, which it or its thread holds", name)
        elif _fill([grant for grant in holders if _may_wait_for(grant, caller)], spec):
            _warn_of_helpers()


def is_futile(caller: Caller, targets: Sequence[Target], wait_ms: int, joining: bool) -> bool:
    """Return whether the caller's own join outlasts the wait; or, if it is `joining`, its own with statement.

    One attempt is still due, because the store may have lost that grant.
    """
    for connection, spec in targets if wait_ms else ():
        for entry in _buckets[hash(spec.name) % len(_buckets)].copy():
            if (grant := entry()) and _binds(grant, caller, joining) and _excludes(grant, connection, spec):
                return _is_endless(grant) or grant.claims[0].left_ms > wait_ms
    return False


def _binds(grant: Grant, caller: Caller, joining: bool) -> bool:
    is_joined = grant.joins > grant.loans
    if not (is_joined or (joining and not grant.pinned)) or _is_for_others(grant):
        return False
    return grant.owner.continues_in(caller.runner) and (grant.job is None or grant.job is current_job())


def own_hold(name: str, busy: Busy) -> BusyDeadlock:
    error = BusyDeadlock(
        f"the caller holds {name!r} and would wait for itself; end the transaction that has joined it first, or call "
        "join() on the lock object that holds it"
    )
    error.holder = busy.holder
    return error


@functools.cache
def _warn_of_helpers() -> None:
    log.warning(
        "code waits without a timeout for a lock that its parent task or a dependency holds. If that holder waits for "
        "this code, both hang: pass the held lock on, or give a timeout. This is logged only once"
    )


def _excludes(grant: Grant, connection: Connection, spec: Spec) -> bool:
    return not grant.targets[0][1].kind == spec.kind == "reader" and _holds(grant, connection, spec)


def _holds(grant: Grant, connection: Connection, spec: Spec) -> bool:
    its_connection, its_spec = grant.targets[0]
    if its_spec.name != spec.name or _family(its_spec) != _family(spec):
        return False
    same_url = its_connection.shown_url == connection.shown_url and not connection.is_private()
    return (its_connection is connection or same_url) and grant.is_held() and not grant.is_lost()


def _family(spec: Spec) -> tuple[bool, int]:
    """Return a value that is equal for locks which can share a name. For any others, the store reports a conflict."""
    return spec.kind in ("reader", "writer"), spec.limit


def _fill(grants: list[Grant], spec: Spec) -> bool:
    if spec.kind != "semaphore" or not grants:
        return bool(grants)
    return sum(grant.targets[0][1].weight for grant in grants) + spec.weight > spec.limit


def _ends_by_its_owner(grant: Grant, signal: Grants | None) -> bool:
    return grant.joins > 0 or (not grant.pinned and grant.home is not signal)


def _is_endless(grant: Grant) -> bool:
    spec = grant.targets[0][1]
    return not spec.lease_ms and not spec.max_hold_ms


def _is_for_others(grant: Grant) -> bool:
    return (grant.owner.pooled and not grant.owner.generator) or grant.loans == grant.depth


def _shares_thread(grant: Grant, caller: Caller) -> bool:
    owner = grant.owner
    return owner.thread == caller.thread and owner.runner is not caller.runner and not owner.has_ended()


def _may_wait_for(grant: Grant, caller: Caller) -> bool:
    return not grant.pinned and not caller.pooled and (grant.owner.is_registered() or grant.owner.pooled)
