# SPDX-License-Identifier: MIT
"""The Java client's own tests and linter, with its usual tools, and the faults that need a second process."""
import os
import re
import signal
import subprocess
import time
import zipfile

import holdfast
import pytest

from workers import CLASSES, CLIENTS, COMMANDS, HOLDFAST, JAVA, ROOT, Refused, Worker, is_gone, until

slow = pytest.mark.slow


def junit(*selection):
    return [*JAVA[1:], "-cp", f"{CLASSES}:{CLIENTS}/java/jars/*", "org.junit.platform.console.ConsoleLauncher",
            "execute", "--fail-if-no-tests", "--disable-ansi-colors", *selection]


def output(*argv):
    return subprocess.check_output(argv, text=True).strip()


def maven(*arguments):
    cache = output(ROOT / "scripts/cache-folder")
    return ["mvn", "-q", "-B", "-f", ROOT / "bindings/java", f"-Dmaven.repo.local={cache}/spring", *arguments]


def test_java(run):
    run("java", *junit("-p", "holdfast"), cwd=ROOT)


def test_java_opens_lazily(run):
    run("java", *junit("-c", "holdfast.LazyOpenOnRedis"))


def test_java_has_metrics_and_logs(run, tmp_path):
    with holdfast.Store("memory:") as store:
        lines = [line for line in store.metrics().splitlines() if "{prefix=" not in line]
    (tmp_path / "metrics").write_text("\n".join(lines))
    run("java", f"-Dmetrics={tmp_path}/metrics", *junit("-c", "holdfast.MetricsInOwnJvm"), cwd=ROOT)


def test_java_has_a_metric_for_each_figure_of_the_agent(tmp_path):
    series = {
        "unanswered": "unanswered_acquires", "unconfirmed": "unconfirmed_acquires", "linger": "linger_seconds",
        "undelivered": "undelivered_releases", "renewed": "renewed_total", "errors": "request_errors_total",
        "notifications": "notifications_total", "unrecorded": "unrecorded_total",
        "attempts": 'requests_total{operation="attempt"}', "releases": 'requests_total{operation="release"}',
        "renewals": 'requests_total{operation="renew"}',
    }  # fmt: skip
    figures = {member: 1000 * number for number, member in enumerate(series, 1)}
    edits = "; ".join(f's/"{member}":[0-9]*/"{member}":{figure}/' for member, figure in figures.items())
    agent = tmp_path / "holdfast"
    agent.write_text(f"#!/bin/sh\n'{HOLDFAST}' serve | sed -u '{edits}'\n")
    agent.chmod(0o755)
    text = output("env", f"HOLDFAST_AGENT={agent}", *JAVA, "-cp", CLASSES, "AgentMetrics")
    values = dict(line.rsplit(" ", 1) for line in text.splitlines())
    figures["linger"] /= 1000
    assert {member: float(values[f"holdfast_client_{name}"]) for member, name in series.items()} == figures


def test_java_recipes_for_metrics_are_those_that_run():
    properties = "tests/clients/monitoring/java/src/main/resources/application.properties"
    for page, source in [("examples/java.md", "bindings/java/core/src/test/java/holdfast/MetricsInOwnJvm.java"),
                         ("docs/guide/spring.md", properties)]:
        text = (ROOT / page).read_text()
        recipe = re.search(r"## Metrics\n.*?```\w+\n(.*?)```", text, re.S)[1]
        assert "".join(recipe.split()) in "".join((ROOT / source).read_text().split())


def test_java_first_lock_keeps_a_second_caller_out(server):
    url = server("sqlite")
    order = ["env", f"HOLDFAST_STORE={url}", *JAVA, "-cp", CLASSES, "Order"]
    with holdfast.Store(url) as store, store.lock("order:1001"):
        assert output(*order).startswith("try later")
    assert output(*order).startswith("one at a time")


def test_java_examples_are_compiled():
    """Each example in the manual is a part of a program that the tests compile and run."""
    sources = [ROOT / "tests/clients/java/Order.java", ROOT / "tests/clients/java/Service.java",
               ROOT / "tests/clients/transactions/java/tests/ManualTest.java",
               ROOT / "bindings/java/core/src/test/java/holdfast/ManualTest.java",
               ROOT / "bindings/java/core/src/test/java/holdfast/MetricsInOwnJvm.java"]
    compiled = "".join("".join(source.read_text().split()) for source in sources)
    for page in ["docs/guide/java.md", "examples/java.md", "bindings/java/README.md"]:
        for example in re.findall(r"```java\n(.*?)```", (ROOT / page).read_text(), re.S):
            assert "".join(example.split()) in compiled, example
    for name in ["Grant", "Store", "SpringGuards", "SpringTransactions"]:
        source = (ROOT / f"bindings/java/core/src/main/java/holdfast/{name}.java").read_text()
        example = re.findall(r"<pre>\{@code\n(.*?)\}</pre>", source, re.S)[-1]
        assert "".join(re.sub(r"(?m)^ *\*", "", example).split()) in compiled, example


@slow
def test_java_is_formatted(run):
    run(*maven("spotless:check"))


@pytest.mark.parametrize("kind", ["postgresql", "mysql"])
def test_java_with_spring(run, database, kind):
    run("java", f"-Durl={database(kind).url}", *junit("-c", "SpringTest"))


@slow
@pytest.mark.parametrize("kind", ["redis", "postgresql"])
def test_java_thread_locks_on_a_server(run, server, kind):
    run("java", f"-Dstore={server(kind)}", *junit("-c", "holdfast.ThreadLockTest"))


@slow
@pytest.mark.parametrize("kind", ["sqlite", "redis", "postgresql"])
def test_java_asynchronous_crowd_loses_no_update_and_leaves_no_lock(run, server, database, kind):
    properties = [f"-Dstore={server(kind)}", f"-Durl={database('postgresql').url}"]
    run("java", *properties, *junit("-c", "AsyncCrowd"))


@slow
@pytest.mark.parametrize("kind", ["redis", "postgresql"])
def test_java_passes_the_tests_of_shedlock_and_the_registry(run, server, kind):
    run(*maven("-pl", "shedlock,spring-integration", "-am", "-Dtest=HoldfastLock*",
               "-Dsurefire.failIfNoSpecifiedTests=false", f"-Dstore={server(kind)}", "test"))


@slow
@pytest.mark.parametrize("kind", ["sqlite", "redis", "etcd"])
def test_java_lease_outlasts_a_pause(start, server, name, kind):
    """On etcd the promise follows the session, so it runs out in the pause although the agent keeps the lock."""
    holder = start("java", server(kind), watchdog_ms=4000)
    rival = start("java", server(kind))
    holder("lease", name, 600_000)
    rival.send("lock", name)
    holder.send_signal(signal.SIGSTOP)
    time.sleep(10)
    holder.send_signal(signal.SIGCONT)
    assert holder("is_held", name) == "true"
    assert not rival.has_answered()
    holder("unlock", name)
    rival.receive()


@slow
def test_java_once_waits_out_an_outage(start, server, name):
    worker = start("java", server("redis"))
    worker.send("once_paused", name)
    assert worker.line() == "paused"
    output("redis-cli", "-u", server("redis"), "client", "pause", "8000")
    assert worker("first") == "first"
    assert output(HOLDFAST, "once", "--keep=1d", "--store", server("redis"), "--result", name, "false") == "first"


@slow
def test_java_service_leaves_nothing_behind(start, server, name, tmp_path):
    url, log = server("postgresql"), tmp_path / "log"
    start("java", url)("lock", f"{name}-busy")
    log.touch()
    for _ in range(3):
        with Worker([*COMMANDS["java"], "service", url, name, log]) as service:
            assert service.line() == "ready"
            agent, before = service.child(), log.read_text()
            until(lambda before=before: log.read_text() != before, "a job")
            service.terminate()
            assert service.wait() == 143 and is_gone(agent)
    ends = [line for line in log.read_text().splitlines() if line.startswith("end")]
    assert ends == [f"end {number + 1}" for number in range(len(ends))] and len(ends) >= 3


@pytest.mark.parametrize("is_named", [True, False])
def test_java_refuses_an_old_agent(tmp_path, is_named):
    old = tmp_path / "holdfast"
    old.write_text(f"""#!/bin/sh\n'{HOLDFAST}' serve | sed -u 's/,"stats"//'\n""")
    old.chmod(0o755)
    path = f"{tmp_path}:{os.environ['PATH']}"
    refusal = f"HF_EAGENT.*{re.escape(str(old))} is too old; install the agent of this client's release"
    with Worker(COMMANDS["java"], HOLDFAST_AGENT=str(old) if is_named else "", PATH=path) as worker:
        with pytest.raises(Refused, match=refusal):
            worker("open", "memory:", 30000)
        worker("open_lazily", "memory:")
        with pytest.raises(Refused, match=refusal):
            worker("lock", "a")


def test_java_refuses_a_missing_agent(tmp_path):
    with Worker(COMMANDS["java"], HOLDFAST_AGENT=str(tmp_path / "missing")) as worker:
        with pytest.raises(Refused, match=r"HF_EAGENT.*cannot start the agent"):
            worker("open", "memory:", 30000)


@slow
@pytest.mark.parametrize("fault", ["cannot be unpacked", "does not run"])
def test_java_falls_back_to_the_agent_on_the_path(server, name, tmp_path, fault):
    with zipfile.ZipFile(tmp_path / "agent.jar", "w") as jar:
        jar.writestr(f"holdfast-linux-{os.uname().machine}", "#!/bin/sh\nexit 1\n")
    folder = tmp_path / "missing" if fault == "cannot be unpacked" else tmp_path
    argv = [*JAVA, f"-Djava.io.tmpdir={folder}", "-cp", f"{CLASSES}:{tmp_path}/agent.jar", "Worker"]
    with Worker(argv, HOLDFAST_AGENT="", PATH=f"{HOLDFAST.parent}:{os.environ['PATH']}") as worker:
        worker("open", server("sqlite"), 30000)
        worker("lock", name)
