# SPDX-License-Identifier: MIT
"""Prometheus scrapes the services of tests/clients/monitoring, with alert rules whose times are six times shorter.

Each test has a Prometheus of its own, so no alert is left from the one before.
HF_LANGUAGES=go starts only that service.
"""
import itertools
import os
import pathlib
import re
import signal
import subprocess
import time
import urllib.parse
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from threading import Event

import pytest

from conftest import until
from harness import happens, reserved_port, server
from monitoring import EXAMPLE, ROOT, get
from redis_sandbox import RedisSandbox
from scraping import prometheus

LANGUAGES = os.environ.get("HF_LANGUAGES", "go node java python").split()
WITH_AGENT = [language for language in LANGUAGES if language != "python"]
MINUTE = 10  # seconds
PATIENCE = 120
PSQL = ["psql", "-XqtA", "-v", "ON_ERROR_STOP=1"]
numbers = itertools.count()


class Service:
    def __init__(self, box, language, database):
        self.box, self.language, self.answers = box, language, []
        env = dict(box.env, PATH=os.environ["PATH"], HOLDFAST_AGENT=os.environ["HOLDFAST"], DATABASE_URL=database,
                   HF_SERVICE=box.mark + language, PYTHONPATH="")
        with reserved_port() as port, open(box.path(language + ".log"), "w") as log:
            self.address = f"127.0.0.1:{port}"
            self.process = box.start_other(ROOT / "tests/clients/monitoring" / language / "start",
                                           os.environ["HF_BUILD"], str(port), env=env, stdout=log, stderr=log)
            until(self.is_ready, f"the service in {language} is built and listens", 900)

    def is_ready(self):
        assert self.process.poll() is None, self.log()
        with suppress(OSError):
            return get(f"http://{self.address}/metrics")

    def log(self):
        return self.box.read(self.language + ".log")

    def call(self, path, name, hold=0, **more):
        query = urllib.parse.urlencode({"name": f"{name}:{self.language}", "hold": hold, **more})
        answer = get(f"http://{self.address}/{path}?{query}").strip()
        self.answers.append(answer)
        return answer

    def send(self, number, to_agent=False):
        for pid, command in self.box.processes(f"HF_SERVICE={self.box.mark}{self.language}").items():
            if command.endswith(" serve") == to_agent:
                os.kill(pid, number)


@pytest.fixture(scope="module")
def shop():
    box = RedisSandbox()
    try:
        with server("postgresql") as box.database:
            schema = box.run("schema", "--guards", "postgresql").out
            subprocess.run([*PSQL, box.database], input=schema, check=True, capture_output=True)
            box.services = [Service(box, language, box.database) for language in LANGUAGES]
            yield box
    finally:
        box.close()


@pytest.fixture
def query(shop, sandbox):
    rules = pathlib.Path(sandbox.path("alerts.yml"))
    rules.write_text(re.sub(r"\b(\d+)m\b", lambda m: f"{int(m[1]) * MINUTE}s", (EXAMPLE / "alerts.yml").read_text()))
    ask = prometheus(sandbox, {service.language: [service.address] for service in shop.services}, rules, "2s")
    until(lambda: ask(f"sum(up) == {len(LANGUAGES)}"), "each service is scraped", PATIENCE)
    return ask


def expect_alerts(query, **languages_by_alert):
    def fired():
        series = query('count_over_time(ALERTS{alertstate="firing"}[1h])')
        return {(each["metric"]["alertname"], each["metric"]["job"]) for each in series}

    expected = {("Holdfast" + alert, job) for alert, jobs in languages_by_alert.items() for job in jobs}
    happens(lambda: fired() >= expected, PATIENCE)
    assert fired() == expected
    print("\nalerts:", languages_by_alert or "none")


def expect_own_counts(query, service):
    """Compares the counters with the answers that the service has given since its start."""
    def scraped():
        sums = {name: query(f'sum(holdfast_client_{name}job="{service.language}"}})') for name in expected}
        return {name: float(series[0]["value"][1]) if series else None for name, series in sums.items()}

    answers = Counter(service.answers)
    expected = {f'transactions_total{{outcome="{word}",': answers[word] for word in ("committed", "repeated", "stale")}
    expected |= {f'acquires_total{{outcome="{word}",': answers[word] for word in ("busy", "failed")}
    granted = len(service.answers) - answers["busy"] - answers["failed"]
    expected |= {'acquires_total{outcome="acquired",': granted, 'wait_seconds_bucket{le="+Inf",': granted,
                 "prefix_waits_total{": len(service.answers), "lost_total{": answers["lost"] + answers["stale"],
                 "held{": 0, "waiting{": 0, "prefix_waiting{": 0}
    happens(lambda: scraped() == expected, 30)
    assert scraped() == expected, service.language
    print(f"{service.language}: the counters equal its answers so far,", dict(answers))


@contextmanager
def traffic(services, callers, request):
    def repeat(service):
        while not ended.wait(0.1):
            request(service)

    ended = Event()
    with ThreadPoolExecutor(callers * len(services)) as pool:
        loops = pool.map(repeat, services * callers)
        try:
            yield
        finally:
            ended.set()
        list(loops)


def lock_a_free_name(service):
    return service.call("lock", f"cart:{next(numbers)}")


def await_holder(shop, name):
    until(lambda: shop.claims(name), f"{name} is held")


def test_a_healthy_run(shop, query):
    def order(service):
        key = f"order:{next(numbers)}"
        assert [service.call("settle", "account", 5, key=key) for _ in range(2)] == ["committed", "repeated"]
        assert lock_a_free_name(service) == "ok"

    with traffic(shop.services, 3, order):
        time.sleep(3 * MINUTE)
    expect_alerts(query)
    dashboard, rules = ((EXAMPLE / file).read_text() for file in ("dashboard.json", "alerts.yml"))
    used = set(re.findall(r"holdfast_client_\w+", dashboard + rules))
    for name in used:
        jobs = {each["metric"]["job"] for each in query(name)}
        assert jobs == set(WITH_AGENT if "agent" in name else LANGUAGES), name
    for service in shop.services:
        expect_own_counts(query, service)


def test_a_hot_lock(shop, query):
    with traffic(shop.services, 20, lambda service: service.call("lock", "stock", 100)):
        expect_alerts(query, LockHot=LANGUAGES)
        assert {each["metric"]["prefix"] for each in query("ALERTS")} == {"stock"}
    for service in shop.services:
        expect_own_counts(query, service)


def freeze_before_the_guard(shop, service, pool):
    """Another transaction holds the service up at its guard. It commits a later stamp while the service is frozen."""
    name = f"wallet:{service.language}"
    rival = shop.start_other(*PSQL, shop.database, stdin=subprocess.PIPE, bufsize=0)
    rival.stdin.write(f"BEGIN; SELECT holdfast_lock('{name}', 0);\n".encode())
    assert rival.stdout.readline(), rival.stderr.read()
    calls = [pool.submit(service.call, "lock", "report", 5000), pool.submit(service.call, "settle", "wallet", key=name)]
    await_holder(shop, f"report:{service.language}")
    await_holder(shop, name)
    time.sleep(0.5)  # for the grants to reach the callers
    service.send(signal.SIGSTOP)
    stamp = shop.run("run", name, "printenv", "HOLDFAST_STAMP").out.decode().strip()
    assert shop.wait(rival, f"SELECT holdfast_guard('{stamp}'); COMMIT;\n".encode()) == 0, rival.err
    assert shop.code("run", f"report:{service.language}", "true") == 0
    service.send(signal.SIGCONT)
    return [call.result() for call in calls]


def test_a_frozen_holder(shop, query):
    with ThreadPoolExecutor() as pool:
        for service in shop.services:
            assert freeze_before_the_guard(shop, service, pool) == ["lost", "stale"], service.language
    expect_alerts(query, LockLost=LANGUAGES, StaleHolder=LANGUAGES)
    for service in shop.services:
        expect_own_counts(query, service)
        assert f"report:{service.language}" in service.log()


def test_a_killed_agent(shop, query):
    for service in (service for service in shop.services if service.language in WITH_AGENT):
        logged = len(service.log())
        assert lock_a_free_name(service) == "ok"  # Prometheus has not seen this one yet
        service.send(signal.SIGKILL, to_agent=True)
        assert happens(lambda service=service, logged=logged: "agent" in service.log()[logged:], PATIENCE)
        assert lock_a_free_name(service) == "ok"
    expect_alerts(query, AgentDied=WITH_AGENT)
    for service in shop.services:
        expect_own_counts(query, service)


def test_an_outage_of_the_store(shop, query):
    logged = [service.log().count("\n") for service in shop.services]
    shop.server.stop()
    with traffic(shop.services, 10, lock_a_free_name):
        expect_alerts(query, StoreUnreachable=LANGUAGES)
        time.sleep(MINUTE)  # the callers wait, but no lock is hot
        expect_alerts(query, StoreUnreachable=LANGUAGES)
        shop.server.start()
    assert not query("min_over_time(up[1h]) == 0")
    for service, lines in zip(shop.services, logged):
        expect_own_counts(query, service)
        assert service.log().count("\n") - lines <= 20
