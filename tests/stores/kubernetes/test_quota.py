# SPDX-License-Identifier: MIT
"""A used-up quota refuses a first request, and ends no wait."""
import time

from agents import until
from cluster import HOLDFAST, PATIENCE, Namespace, User, api

COUNT = "count/leases.coordination.k8s.io"


def use_up_quota(namespace: Namespace) -> None:
    """The test's server has no controller that would write the status."""
    namespace.create({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "few"},
                      "spec": {"hard": {COUNT: "1"}}})
    path = namespace.path("v1", "resourcequotas/few/status")
    api("PUT", path, {**api("GET", path), "status": {"hard": {COUNT: "1"}, "used": {COUNT: "1"}}})


def test_a_wait_and_a_standby_outlast_a_quota(namespace: Namespace, user: User) -> None:
    user.env["HOLDFAST_STORE"] = namespace.url
    run = HOLDFAST, "run", "--watchdog", "6"
    leader = user.start(*run, "--standby", "job", "-c", "[ -e led ] || { touch led; sleep 600; }")
    until((user.home / "led").exists, "it leads", PATIENCE)
    waiter = user.start(*run, "job", "true")
    until(lambda: "waiting" in user.holdfast("show", "--json", "job").stdout, "the other waits", PATIENCE)
    use_up_quota(namespace)
    until(lambda: "exceeded quota" in user.holdfast("run", f"n{time.time_ns()}", "true").stdout, "a refusal", PATIENCE)

    api("DELETE", namespace.path("coordination.k8s.io/v1", "leases/job"))  # a quota refuses only a creation
    time.sleep(12)
    assert (leader.poll(), waiter.poll()) == (None, None)
    api("DELETE", namespace.path("v1", "resourcequotas/few"))
    assert (leader.wait(PATIENCE), waiter.wait(PATIENCE)) == (0, 0)
