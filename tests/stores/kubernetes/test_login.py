# SPDX-License-Identifier: MIT
"""How the store finds its cluster and logs in, and what it says when it cannot."""
import base64
import json
import re
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml
from agents import until
from cluster import CA, CERTIFICATES, HOLDFAST, PATIENCE, PORT, TOKEN, VERBS, Front, Namespace, User, api

EXEC = {"apiVersion": "client.authentication.k8s.io/v1", "command": "./plugin", "interactiveMode": "Never"}
ROLE = Path(__file__).parents[3] / "examples/kubernetes/role.yaml"


def data(name: str) -> str:
    return base64.b64encode((CERTIFICATES / name).read_bytes()).decode()


def prints(**status: str) -> str:
    text = json.dumps({"apiVersion": EXEC["apiVersion"], "kind": "ExecCredential", "status": status})
    return f"printf %s '{text}'"


def lines(path: Path) -> list[str]:
    return path.read_text().splitlines() if path.exists() else []


def doctor(user: User, url: str = "kubernetes:") -> tuple[int, str]:
    ended = user.holdfast("doctor", "--store", url)
    return ended.returncode, " ".join(ended.stdout.split())


# ---- In a pod ----


def test_a_pod_needs_only_the_scheme(user: User, namespace: Namespace) -> None:
    url = user.enter_pod(namespace, namespace.new_account("app"))
    namespace.grant(namespace.user_of("app"))
    if subprocess.run(["unshare", "-rm", "mount", "-t", "tmpfs", "none", "/var/run"], check=False).returncode == 0:
        user.script("pod", "mount -t tmpfs none /var/run && mkdir -p /var/run/secrets/kubernetes.io && "
                    'ln -s "$HOME/account" /var/run/secrets/kubernetes.io/serviceaccount && exec "$@"')
        words = ["unshare", "-rm", "pod", HOLDFAST, "run", "--store", "kubernetes:", "job", "--", "true"]
        until(lambda: user.start(*words).wait(PATIENCE) == 0, "the pod locks", PATIENCE)
    else:
        user.locks(url)
    assert len(namespace.leases()) == 1


def test_a_grant_outlives_the_token_that_took_it(user: User, namespace: Namespace) -> None:
    url = user.enter_pod(namespace, namespace.new_account("old"))
    role = namespace.grant(namespace.user_of("old"))
    namespace.grant(namespace.user_of("new"))
    holder = user.client(url).actor()
    holder.lock("job", "mutex", 60000, 600000)
    user.enter_pod(namespace, namespace.new_account("new"))
    api("DELETE", namespace.path("rbac.authorization.k8s.io/v1", f"roles/{role}"))
    until(lambda: not namespace.may(namespace.user_of("old"), "update"), "the old token is useless", PATIENCE)
    holder.unlock("job", "mutex")
    holder.lock("job", "mutex", 60000)


def test_a_nested_command_keeps_the_token_file(user: User, namespace: Namespace) -> None:
    user.env["HOLDFAST_STORE"] = namespace.url
    ended = user.holdfast("run", "outer", "--", HOLDFAST, "ls")
    assert ended.returncode == 0 and "outer" in ended.stdout, ended.stdout


@pytest.mark.parametrize("option, login", [
    ("token-file", "token-file=stale"),
    ("cert", f"cert={CERTIFICATES}/oldclient.pem&key={CERTIFICATES}/oldclient.key"),
], ids=["token", "certificate"])
def test_a_refusal_blames_the_option_that_gave_the_login(user: User, namespace: Namespace, option: str,
                                                         login: str) -> None:
    user.write("stale", "expired\n")
    refusal = user.refusal(f"{user.enter_pod(namespace, TOKEN)}&{login}")
    assert f"refuses the login of the store URL's {option}=" in refusal and "service account" not in refusal


# ---- kubeconfig ----

CERTIFICATE_FILES = {"client-certificate": "pki/client.pem", "client-key": "pki/client.key"}
CERTIFICATE_DATA = {"client-certificate-data": data("client.pem"), "client-key-data": data("client.key")}


@pytest.mark.parametrize("login", [{"token": TOKEN}, {"tokenFile": "token"}, CERTIFICATE_FILES, CERTIFICATE_DATA],
                         ids=["token", "token file", "certificate files", "certificate data"])
def test_logins_with_paths_relative_to_the_file(user: User, namespace: Namespace, login: Any) -> None:
    user.write(".kube/token", TOKEN + "\n")
    user.write(".kube/config", namespace.kubeconfig(login, {"certificate-authority": "pki/ca.pem"}))
    (user.home / ".kube/pki").symlink_to(CERTIFICATES)
    namespace.grant("strict")
    user.locks()
    assert len(namespace.leases()) == 1


def test_json_with_the_ca_inside(user: User, namespace: Namespace) -> None:
    user.write("a.json", json.dumps(namespace.kubeconfig(cluster={"certificate-authority-data": data("ca.pem")})))
    user.locks("kubernetes:?kubeconfig=a.json")


def test_the_first_file_defines_a_name_and_the_url_chooses(user: User, namespace: Namespace) -> None:
    second, third = Namespace(), Namespace()
    first = user.write("first", f"""
current-context: mine
base: &base {{cluster: c, user: u}}
contexts: [{{name: mine, context: {{<<: *base, namespace: {namespace.name}}}}}]
users: [{{name: u, user: {{token: "{TOKEN}", exec: null}}}}]
""")
    user.env["KUBECONFIG"] = f"{user.home}/missing:{first}::{user.write('rest', second.kubeconfig({'token': 'bad'}))}"
    for url, used in [("kubernetes:", namespace), ("kubernetes:?context=test", second),
                      (f"kubernetes:{third.name}", third)]:
        assert not used.leases()
        user.locks(url)
        assert used.leases()


@pytest.mark.parametrize("text, says", [
    ("a: [", "not valid YAML: line"),
    ("a: &a [*a]", "too deep"),
    ("words", "is no kubeconfig"),
    ("", "names no file with content"),
    ("kind: Config", "no current context"),
    ("current-context: x", 'no context "x"'),
    ("{current-context: x, contexts: [{name: x, context: {cluster: c}}]}", 'cluster "c", which is not defined'),
    ("{current-context: x, contexts: [{name: x, context: {}}]}", "has no server"),
])
def test_a_bad_kubeconfig_is_explained(user: User, text: str, says: str) -> None:
    user.use(text)
    assert says in user.refusal()


@pytest.mark.parametrize("login, says", [
    ({"as": "other", "token": TOKEN}, 'does not support "as"'),
    ({"auth-provider": {"name": "oidc"}}, "use an exec plugin"),
    ({"client-key-data": "?"}, "not PEM in base64"),
    ({"tokenFile": "missing"}, "missing cannot be read"),
    ({"client-certificate": "missing"}, "is unusable"),
    ({"token": "wrong"}, "refuses the login"),
    ({"client-certificate-data": data("oldclient.pem"), "client-key-data": data("oldclient.key")}, "refuses the login"),
    ({}, "needs a login"),
    ({"exec": {**EXEC, "interactiveMode": "Always"}}, "needs a terminal"),
    ({"exec": {**EXEC, "installHint": "ask Ada"}}, "is not installed: ask Ada"),
    ({"exec": {**EXEC, "command": "sh", "args": ["-c", "echo no session >&2; exit 3"]}}, "(exit code 3): no session"),
    ({"exec": {**EXEC, "command": "true"}}, "printed no ExecCredential"),
], ids=lambda value: value if isinstance(value, str) else "")
def test_a_bad_login_is_explained(user: User, namespace: Namespace, login: Any, says: str) -> None:
    user.use(namespace.kubeconfig(login))
    assert says in user.refusal()


@pytest.mark.parametrize("url, says", [
    ("kubernetes:", "no cluster is known"),
    ("kubernetes", 'begin it with "kubernetes:"'),
    ("kubernetes:?kubeconfig=~/.kube/config", "'~' in a store URL does not stand for the home folder"),
    (f"kubernetes://127.0.0.1:{PORT}/a?token-file=~/token", "'~' in a store URL does not stand for the home folder"),
    (f"kubernetes://127.0.0.1:{PORT}/a/b", "is no namespace"),
    (f"kubernetes://127.0.0.1:{PORT}//", "is no namespace"),
    ("kubernetes:?context=", 'option "context" of the store URL is empty'),
    ("kubernetes:?namespace=a", "write kubernetes:NAMESPACE"),
    (f"kubernetes://127.0.0.1:{PORT}/Big", "is no namespace"),
    (f"kubernetes://127.0.0.1:{PORT}/a?context=b", "keep one"),
    (f"kubernetes://a:b@127.0.0.1:{PORT}/a", "no user and password"),
    (f"kubernetes://127.0.0.1:{PORT}/a?tls=no&token-file=t", "never sent without TLS"),
])
def test_a_bad_url_is_explained(user: User, url: str, says: str) -> None:
    assert says in user.refusal(url)


def test_a_slash_may_follow_the_namespace(user: User, namespace: Namespace) -> None:
    user.use(Namespace().kubeconfig())
    user.locks(f"kubernetes:{namespace.name}/")
    user.locks(namespace.url.replace("?", "/?"))
    assert len(namespace.leases()) == 2


def test_doctor_tries_the_namespace_and_stores_nothing(user: User, namespace: Namespace) -> None:
    user.use(namespace.kubeconfig())
    code, said = doctor(user)
    assert code == 0 and "takes new Leases" in said and not namespace.leases(), said
    code, said = doctor(user, "kubernetes:nope")
    assert code != 0 and "the namespace nope does not exist" in said, said
    api("DELETE", f"/api/v1/namespaces/{namespace.name}")  # it stays, because no controller runs
    until(lambda: "being terminated" in doctor(user)[1], "doctor sees the deletion", PATIENCE)
    assert doctor(user)[0] != 0


# ---- TLS ----


def test_the_servers_certificate_is_verified(user: User, namespace: Namespace) -> None:
    for cluster in ({}, {"certificate-authority": str(CERTIFICATES / "other.pem")},
                    {"certificate-authority": str(CA), "tls-server-name": "elsewhere.example"}):
        user.use(namespace.kubeconfig(cluster=cluster))
        assert "is not trusted" in user.refusal()
    user.locks("kubernetes:?tls-name=localhost")
    user.locks("kubernetes:?tls-verify=ca")


def test_a_tls_error_names_the_option_that_caused_it(user: User, namespace: Namespace) -> None:
    user.use(namespace.kubeconfig())
    assert "check the CA in the store URL's ca=" in user.refusal(f"kubernetes:?ca={CERTIFICATES / 'other.pem'}")
    assert "the store URL's cert= is unusable" in user.refusal(f"kubernetes:?cert={CA}&key={CERTIFICATES}/client.key")


def test_doctor_notes_a_kubeconfig_without_verification(user: User, namespace: Namespace) -> None:
    user.use(namespace.kubeconfig(cluster={"insecure-skip-tls-verify": True}))
    assert "insecure-skip-tls-verify" in user.holdfast("doctor", "--store", "kubernetes:").stdout
    assert "is not trusted" in user.refusal("kubernetes:?tls=yes")


def test_a_named_ca_is_not_ignored(user: User, namespace: Namespace) -> None:
    for ca in {"certificate-authority": str(CA)}, {"certificate-authority-data": data("ca.pem")}:
        user.use(namespace.kubeconfig(cluster={"insecure-skip-tls-verify": True, **ca}))
        assert "both a CA and insecure-skip-tls-verify" in user.refusal()
    user.locks("kubernetes:?tls=yes")


# ---- exec plugins ----


def test_a_plugin_gets_its_arguments_and_runs_again_after_401(user: User, namespace: Namespace) -> None:
    user.script("plugin", f"""cd "$HOME"; echo "$1 $REGION" >>runs; echo "$KUBERNETES_EXEC_INFO" >info
        if [ "$(wc -l <runs)" = 1 ]; then {prints(token="expired")}; else {prints(token=TOKEN)}; fi""")
    plugin = {**EXEC, "args": [7], "env": [{"name": "REGION", "value": "north"}], "provideClusterInfo": True}
    user.env["REGION"] = "south"
    user.use(namespace.kubeconfig({"exec": plugin}, {"certificate-authority-data": data("ca.pem")}))
    holder = user.client().actor()
    for _ in range(3):
        holder.lock("job", "mutex", 60000)
        holder.unlock("job", "mutex")
    assert lines(user.home / "runs") == ["7 north"] * 2
    spec = json.loads((user.home / "info").read_text())["spec"]
    assert spec["interactive"] is False and spec["cluster"]["certificate-authority-data"] == data("ca.pem")


def test_a_plugin_may_print_a_certificate(user: User, namespace: Namespace) -> None:
    user.script("plugin", prints(clientCertificateData=(CERTIFICATES / "client.pem").read_text(),
                                 clientKeyData=(CERTIFICATES / "client.key").read_text()))
    user.use(namespace.kubeconfig({"exec": EXEC}))
    namespace.grant("strict")
    user.locks()


def test_a_plugin_runs_again_when_its_token_expires(user: User, namespace: Namespace) -> None:
    user.script("plugin", f"""echo >>"$HOME/runs"
        {prints(token=TOKEN, expirationTimestamp="END")} | sed "s/END/$(date -u -d '3 seconds' +%FT%TZ)/" """)
    user.use(namespace.kubeconfig({"exec": EXEC}))

    def runs_twice() -> bool:  # a client ignores an expiry that a busy machine has let pass
        before, holder = len(lines(user.home / "runs")), user.client().actor()
        holder.lock("held", "mutex", 60000, 600000)
        waiter = holder.client.actor("b").start("held", "mutex", 3500)
        waiter.wait()
        holder.unlock("held", "mutex")
        return len(lines(user.home / "runs")) >= before + 2

    until(runs_twice, "the plugin runs again", PATIENCE)


def test_a_plugin_that_hangs_is_killed(user: User, namespace: Namespace) -> None:
    user.script("plugin", 'echo $$ >"$HOME/pid"; exec sleep 600')
    user.use(namespace.kubeconfig({"exec": EXEC}))
    assert user.start(HOLDFAST, "ls", "--store", "kubernetes:").wait(PATIENCE) == 69
    stat = Path(f"/proc/{lines(user.home / 'pid')[0]}/stat")
    until(lambda: b") S " not in subprocess.run(["cat", stat], capture_output=True, check=False).stdout,
          "the plugin has ended", PATIENCE)


def test_a_plugin_may_take_longer_than_the_server_timeout(user: User, namespace: Namespace) -> None:
    user.script("plugin", f"sleep 2.5; {prints(token=TOKEN)}")
    user.use(namespace.kubeconfig({"exec": EXEC}))
    user.locks()


# ---- Rights ----


def follow(advice: str, namespace: Namespace) -> None:
    """Creates what the two commands of kubectl would. That fails if one of the objects exists."""
    create = f"kubectl -n {namespace.name} create"
    role = re.search(rf"{create} role (\S+) --resource=leases --verb=([a-z,]+)", advice)
    binding = re.search(rf"{create} rolebinding (\S+) --role=(\S+) --user='([^']+)'", advice)
    assert role and binding, advice
    group = "rbac.authorization.k8s.io"
    namespace.create({"apiVersion": f"{group}/v1", "kind": "Role", "metadata": {"name": role[1]}, "rules": [
        {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": role[2].split(",")}]})
    namespace.create({"apiVersion": f"{group}/v1", "kind": "RoleBinding", "metadata": {"name": binding[1]},
                      "roleRef": {"apiGroup": group, "kind": "Role", "name": binding[2]},
                      "subjects": [{"kind": "User", "name": binding[3]}]})
    until(lambda: namespace.may(binding[3], "delete"), "the Role applies", PATIENCE)


def test_a_missing_right_is_named(user: User, namespace: Namespace) -> None:
    user.use(namespace.kubeconfig({"token": namespace.new_account("app")}))
    namespace.grant(namespace.user_of("app"), ["get", "update"])
    refusal = user.refusal()
    assert "the right to create Leases is missing" in refusal and "belongs to" not in refusal
    code, said = doctor(user)
    assert code != 0 and namespace.user_of("app") in said and "belongs to" not in said
    assert [verb for verb in VERBS if f"right to {verb} all" in said] == ["list", "watch", "create", "delete"]


@pytest.mark.parametrize("manifests", [[], list(yaml.safe_load_all(ROLE.read_text()))], ids=["bare", "manual's Role"])
def test_the_advice_grants_the_rights(user: User, namespace: Namespace, manifests: list[Any]) -> None:
    for manifest in manifests:
        namespace.create(manifest)
    for account, advice in ("first", user.refusal), ("second", lambda: doctor(user)[1]):
        user.use(namespace.kubeconfig({"token": namespace.new_account(account)}))
        follow(advice(), namespace)
        user.locks()
        code, said = doctor(user)
        assert code == 0 and "has all rights" in said, said


@pytest.mark.parametrize("account", ["app", "a" * 63], ids=["short", "long"])
def test_an_account_of_another_namespace_is_told_so(user: User, namespace: Namespace, account: str) -> None:
    other = Namespace()
    user.use(namespace.kubeconfig({"token": namespace.new_account(account)}))
    refusal, (code, said) = user.refusal(f"kubernetes:{other.name}"), doctor(user, f"kubernetes:{other.name}")
    hint = f"belongs to the namespace {namespace.name}, not to {other.name}"
    assert hint in refusal and hint in said and code != 0
    follow(said if "`holdfast doctor` prints" in refusal else refusal, other)
    user.locks(f"kubernetes:{other.name}")


def test_a_role_may_name_its_leases(user: User, namespace: Namespace) -> None:
    user.use(namespace.kubeconfig({"token": namespace.new_account("app")}))
    namespace.grant(namespace.user_of("app"), ["get", "create", "update", "watch"], resourceNames=["job"])
    assert user.holdfast("run", "--store", "kubernetes:", "job", "--", "true").returncode == 0
    assert "Leases is missing" in user.holdfast("run", "--store", "kubernetes:", "other", "--", "true").stdout


def test_a_narrow_role_serves_doctor_and_listings(user: User, namespace: Namespace) -> None:
    user.use(namespace.kubeconfig({"token": namespace.new_account("app")}))
    user.env["HOLDFAST_STORE"] = "kubernetes:"
    namespace.grant(namespace.user_of("app"), resourceNames=["job", "unused", "No/name?"])
    code, said = doctor(user)
    assert code == 0 and "only the Leases that its Role names (2," in said and not namespace.leases(), said
    for words in ["ls"], ["ls", "job"], ["show", "job"]:
        ended = user.holdfast("run", "job", "--", HOLDFAST, *words)
        assert ended.returncode == 0 and "holdfast holdfast" in " ".join(ended.stdout.split()), ended.stdout
    for words in ["doctor"], ["once", "--keep", "1d", "job", "--", "true"], ["break", "--yes", "job"]:
        ended = user.holdfast(*words)
        assert ended.returncode == 0, ended.stdout


def test_a_narrow_role_serves_a_result(user: User, namespace: Namespace) -> None:
    user.use(namespace.kubeconfig({"token": namespace.new_account("app")}))
    namespace.grant(namespace.user_of("app"), resourceNames=["job"])
    for word in "first", "second":
        ended = user.holdfast("once", "--store", "kubernetes:", "--keep", "1d", "--result", "job", "--", "echo", word)
        assert (ended.returncode, ended.stdout) == (0, "first\n")


def test_a_listing_is_refused_rather_than_incomplete(user: User, namespace: Namespace) -> None:
    user.use(namespace.kubeconfig({"token": namespace.new_account("app")}))
    namespace.grant(namespace.user_of("app"), ["get"])
    namespace.grant(namespace.user_of("app"), ["watch", "get"], resourceNames=["job"])
    assert "the right to list Leases is missing" in user.holdfast("ls", "--store", "kubernetes:").stdout


# ---- Gateways and overload ----


def test_a_server_may_have_a_name_and_a_path(user: User, namespace: Namespace, front: Front) -> None:
    user.use(namespace.kubeconfig(cluster={"server": f"https://localhost:{front.port}/gateway/",
                                           "certificate-authority": str(CA)}))
    user.locks()
    assert front.seen and all(path.startswith("/gateway/") and "//" not in path for _, path in front.seen)


def test_a_gateways_404_is_no_free_name(user: User, namespace: Namespace, front: Front) -> None:
    user.use(namespace.kubeconfig(port=front.port))
    front.fakes = [(404, b"<html>no such page</html>")] * 100
    assert "does not answer like a Kubernetes API server" in user.refusal()


@pytest.mark.parametrize("retry_after", [None, 3])
def test_no_request_comes_before_retry_after(user: User, namespace: Namespace, front: Front, retry_after: Any) -> None:
    user.use(namespace.kubeconfig(port=front.port))
    holder = user.client().actor()
    front.seen.clear()
    front.fakes, front.retry_after = [(429, b"Too many requests")], retry_after
    until(lambda: holder.acquire("job", "mutex", 60000) == "ok", "the lock is granted", PATIENCE)
    assert front.seen[1][0] - front.seen[0][0] >= (retry_after or 1)
