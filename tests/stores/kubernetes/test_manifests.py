# SPDX-License-Identifier: MIT
"""The server accepts the manifests of examples/kubernetes, and their commands work with the rights of role.yaml."""
from pathlib import Path
from typing import Any

import yaml
from agents import until
from cluster import HOLDFAST, PATIENCE, Namespace, User

EXAMPLES = Path(__file__).parents[3] / "examples/kubernetes"


def apply(namespace: Namespace, file: str) -> Any:
    for manifest in yaml.safe_load_all((EXAMPLES / file).read_text()):
        namespace.create(manifest)
    return manifest


def arguments(user: User, namespace: Namespace, pod: Any, containers: str = "containers") -> list[str]:
    """Gives the user what the pod's container has, and returns its arguments for holdfast."""
    container, account = pod[containers][0], pod["serviceAccountName"]
    apply(namespace, "role.yaml")
    until(lambda: namespace.may(namespace.user_of(account), "create"), "the Role applies", PATIENCE)
    assert container["env"] == [{"name": "HOLDFAST_STORE", "value": "kubernetes:"}]
    assert container["command"][0] == "holdfast"
    user.env["HOLDFAST_STORE"] = user.enter_pod(namespace, namespace.token_of(account))
    user.write("runs", "")
    return container["command"][1:]


def runs(user: User) -> list[str]:
    return (user.home / "runs").read_text().split()


def test_the_standby_is_ready_and_follows_the_leader(user: User, namespace: Namespace) -> None:
    pod = apply(namespace, "leader.yaml")["spec"]["template"]["spec"]
    words = arguments(user, namespace, pod)
    probe = pod["containers"][0]["readinessProbe"]["exec"]["command"][1:]

    def in_pod(name: str, command: list[str]) -> list[str]:
        return [word.replace("/dev/shm/", f"{name}-") for word in command]

    user.script("mailer", "echo $HOLDFAST_FENCE >>runs; exec cat")
    leader = user.start(HOLDFAST, *in_pod("a", words))
    until(lambda: runs(user), "a pod leads", PATIENCE)
    assert namespace.leases()["mailer"]["spec"]["holderIdentity"]
    user.start(HOLDFAST, *in_pod("b", words))
    until(lambda: "wait" in user.holdfast("show", "mailer").stdout, "the other pod waits", PATIENCE)
    assert len(runs(user)) == 1
    assert [user.holdfast(*in_pod(name, probe)).returncode for name in "ab"] == [0, 0]
    leader.terminate()
    until(lambda: len(runs(user)) == 2, "the other pod leads", PATIENCE)
    assert int(runs(user)[0]) < int(runs(user)[1])


def test_init_containers_migrate_in_turn_and_skip_no_database(user: User, namespace: Namespace) -> None:
    pod = apply(namespace, "init-container.yaml")["spec"]["template"]["spec"]
    words = arguments(user, namespace, pod, "initContainers")
    user.script("migrate", "echo begin >>runs; sleep 0.3; echo end >>runs")
    releases = [user.start(HOLDFAST, *(word.replace("1.4", version) for word in words)) for version in ("1.4", "1.5")]
    assert [release.wait(PATIENCE) for release in releases] + [user.holdfast(*words).returncode] == [0, 0, 0]
    assert runs(user) == ["begin", "end"] * 3


def test_the_cronjob_succeeds_once_a_day(user: User, namespace: Namespace) -> None:
    job = apply(namespace, "cronjob.yaml")["spec"]["jobTemplate"]
    words = arguments(user, namespace, job["spec"]["template"]["spec"])
    user.script("report", "echo $HOLDFAST_NAME >>runs")
    assert [user.holdfast(*words).returncode for _ in range(3)] == [0, 0, 0]
    assert 1 <= len(runs(user)) == len(set(runs(user))) <= 2  # 03:00 may come between them
