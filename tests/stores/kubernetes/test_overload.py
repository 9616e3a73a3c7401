# SPDX-License-Identifier: MIT
"""Holders and waiters while the server turns some requests away."""
import subprocess
from typing import Optional

import pytest
from agents import until
from cluster import HOLDFAST, PATIENCE, Front, Namespace, User, api

RUN = [HOLDFAST, "run", "--store", "kubernetes:", "--server-timeout", "20s"]


def writes(front: Front) -> int:
    return sum("/leases/job?" in path for _, path in front.seen)


def queue_behind_a_holder(user: User, namespace: Namespace) -> tuple[subprocess.Popen[str], subprocess.Popen[str]]:
    """Returns the administrator's holder, which ends with its input, and the user's waiter."""

    def claims() -> int:
        return sum(lease["metadata"]["annotations"]["holdfast/record"].count('"state"')
                   for lease in namespace.leases().values())

    holder = user.start(*RUN, "--store", namespace.url, "job", "--", "cat")
    until(lambda: claims() == 1, "the holder has the lock", PATIENCE)
    waiter = user.start(*RUN, "--watchdog", "9s", "job", "--", "true", stderr=subprocess.STDOUT)
    until(lambda: claims() == 2, "the waiter is queued", PATIENCE)
    return holder, waiter


def test_a_throttled_sweep_delays_no_renewal(user: User, namespace: Namespace, front: Front) -> None:
    user.use(namespace.kubeconfig(port=front.port))
    front.intercept = lambda method, path: (429, b"Too many requests") if "/leases?" in path else None
    front.retry_after = 60
    assert user.start(*RUN, "--watchdog", "10s", "job", "--", "sleep", "11").wait(PATIENCE) == 0
    assert any("/leases?" in path for _, path in front.seen)


def test_a_throttled_renewal_is_repeated_in_time(user: User, namespace: Namespace, front: Front) -> None:
    def throttle_the_first(method: str, path: str) -> Optional[tuple[int, bytes]]:
        return (429, b"Too many requests") if method == "PUT" and writes(front) == 3 else None

    user.use(namespace.kubeconfig(port=front.port))
    front.intercept, front.retry_after = throttle_the_first, 60  # after the creation and the grant
    assert user.start(*RUN, "--watchdog", "12s", "job", "--", "sleep", "13").wait(PATIENCE) == 0


@pytest.mark.parametrize("code", [401, 403])
def test_a_waiter_outlasts_a_starting_server(user: User, namespace: Namespace, front: Front, code: int) -> None:
    user.use(namespace.kubeconfig(port=front.port))
    front.intercept = lambda method, path: (503, b"No watches") if "watch=1" in path else None
    holder, waiter = queue_behind_a_holder(user, namespace)
    front.fakes = [(code, b"Not yet")] * 8
    until(lambda: not front.fakes or waiter.poll() is not None, "the server has started", PATIENCE)
    holder.communicate(timeout=PATIENCE)
    assert waiter.wait(PATIENCE) == 0, waiter.communicate()[0]


@pytest.mark.parametrize("left", [[], ["get"]], ids=["all", "writing"])
def test_a_withdrawn_right_ends_a_wait(user: User, namespace: Namespace, left: list[str]) -> None:
    user.use(namespace.kubeconfig({"token": namespace.new_account("app")}))
    role = namespace.grant(namespace.user_of("app"))
    if left:
        namespace.grant(namespace.user_of("app"), left)
    _, waiter = queue_behind_a_holder(user, namespace)
    api("DELETE", namespace.path("rbac.authorization.k8s.io/v1", f"roles/{role}"))
    said = waiter.communicate(timeout=PATIENCE)[0]
    assert waiter.returncode == 69 and "Leases is missing" in said, said
