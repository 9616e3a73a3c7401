# SPDX-License-Identifier: MIT
"""The programs of the Prometheus project read all three outputs, the alert rules and the dashboard's queries."""
import json
import pathlib
import subprocess
import time
import urllib.parse

from conftest import CLOSED_ADDRESS, SHORT_LEASE, until
from monitoring import EXAMPLE, HOSTILE, queue_up, start_example
from scraping import prometheus, serve


def promtool(*args, input=None):
    subprocess.run(["promtool", *args], input=input, check=True)


def write_textfiles(redis):
    assert redis.code("once", "--every", "100ms", "stopped", "true") == 0
    time.sleep(1.3)  # two periods, and the scrape's time is in whole seconds
    for name in HOSTILE:
        assert redis.code("run", "--metrics-dir", "metrics", name, "true") == 0
        redis.hold(name)
    loser = redis.hold("loser", "--metrics-dir", "metrics", *SHORT_LEASE)
    assert redis.code("break", "--yes", "loser") == 0 and redis.wait(loser) == 79
    redis.hold("order:1")
    queue_up(redis, "order:1")
    redis.server.command("CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", "allkeys-lru")
    redis.use(redis.server.url("?accept-unsafe=yes"))
    assert redis.code("metrics", "--marks", "--output", "metrics/up.prom") == 0
    assert redis.code("metrics", "--store", f"redis://{CLOSED_ADDRESS}", "--output", "metrics/down.prom") == 69


def start_prometheus(sandbox):
    """Returns a function that evaluates a query."""
    exporter = serve(sandbox, "/metrics", "prometheus-node-exporter", "--collector.disable-defaults",
                     "--collector.textfile", "--collector.textfile.directory=metrics")
    targets = [exporter, urllib.parse.urlsplit(start_example(sandbox)).netloc]
    return prometheus(sandbox, {"test": targets}, EXAMPLE / "alerts.yml")


def test_rules():
    promtool("check", "rules", EXAMPLE / "alerts.yml")
    promtool("test", "rules", pathlib.Path(__file__).with_name("alerts_test.yml"))


def test_from_the_locks_to_the_dashboard(redis):
    def labels(expression, label):
        return {series["metric"][label] for series in query(expression)}

    write_textfiles(redis)
    for file in pathlib.Path(redis.dir).glob("metrics/*.prom"):
        promtool("check", "metrics", input=file.read_bytes())
        print(f"promtool accepts {file.name}")
    query = start_prometheus(redis)
    until(lambda: query("sum(up) == 2") and query("node_textfile_scrape_error == 0"), "both targets are scraped", 60)
    until(lambda: labels("holdfast_store_held", "prefix") >= set(HOSTILE.values()), "the prefixes arrive")
    until(lambda: labels("holdfast_run_finished_total", "name") >= set(HOSTILE.values()), "the names arrive")

    panels = json.loads((EXAMPLE / "dashboard.json").read_text())["panels"]
    expressions = [target["expr"] for panel in panels for target in panel.get("targets", [])]
    expressions = [expression for expression in expressions if "_agent_" not in expression]  # see test_services.py
    for expression in expressions:
        filled = expression.replace("$store", redis.store).replace("$__rate_interval", "1m")
        until(lambda: any(series["value"][1] != "NaN" for series in query(filled)), f"{filled} has a value")
    alerts = {"HoldfastStoreDown", "HoldfastStoreUnsafe", "HoldfastLockLost", "HoldfastPeriodMissed"}
    until(lambda: labels("ALERTS", "alertname") == alerts, "the staged faults raise their alerts")
    print(f"Prometheus has values for all {len(expressions)} dashboard queries; active alerts:", *sorted(alerts))
