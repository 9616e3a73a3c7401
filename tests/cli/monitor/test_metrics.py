# SPDX-License-Identifier: MIT
"""`holdfast metrics`, and the example that serves hf_metrics()."""
import os
import re
import time
import urllib.error

import pytest

from conftest import ONCE, until
from monitoring import HOSTILE, ROOT, Samples, get, queue_up, run_samples, scrape, start_example


def test_sums_by_prefix(sandbox):
    began = time.time()
    for name in ("stuck", "order:eu:1", "order:us:2", "/var/lock"):
        sandbox.hold(name)
    queue_up(sandbox, "order:eu:1", 2)
    samples = scrape(sandbox)
    assert samples["store_up"] == samples["store_scrape_success"] == 1 and samples["store_names"] == 4
    assert 0 < samples["store_round_trip_seconds"] < time.time() - began
    assert 0 < samples["store_list_seconds"] < time.time() - began and samples["store_jobs_listed"] == 1
    assert began - 1 <= samples["store_scrape_timestamp_seconds"] <= time.time()
    assert samples.by("prefix", "store_held") == {"order": 2, "stuck": 1, "/var": 1, "(other)": 0}
    assert samples.by("prefix", "store_waiting") == {"order": 2, "stuck": 0, "/var": 0, "(other)": 0}
    held, waited = (samples.by("prefix", f"store_oldest_{who}_age_seconds") for who in ("holder", "waiter"))
    assert 0 == waited["stuck"] < waited["order"] < held["/var"] < held["order"] < held["stuck"] < time.time() - began

    def groups(*options):
        return scrape(sandbox, *options).by("prefix", "store_held")
    assert groups("--top", "2") == {"order": 2, "stuck": 1, "(other)": 1}
    assert groups("--top", "0") == {"(other)": 4}
    assert set(groups("--depth", "2")) == {"order:eu", "order:us", "stuck", "/var/lock", "(other)"}
    assert set(groups("--separators", "r")) == {"o", "stuck", "/va", "(other)"}
    assert scrape(sandbox, "--top", "1").by("prefix", "store_oldest_holder_age_seconds")["(other)"] >= held["stuck"]


def test_hostile_names_keep_distinct_labels_in_every_locale(sandbox):
    for name in HOSTILE:
        sandbox.hold(name)
    for locale in ("C", "C.UTF-8"):
        sandbox.env["LC_ALL"] = locale
        assert scrape(sandbox).by("prefix", "store_held") == {"(other)": 0, **dict.fromkeys(HOSTILE.values(), 1)}


def test_tokens_marks_and_slots(sandbox):
    sandbox.hold("gpus", "--permits", "2")
    assert sandbox.code("lock", "--lease", "1h", "job/token") == sandbox.code(*ONCE, "job/done", "true") == 0
    assert sandbox.code(*ONCE, "--tries", "2", "job/failed", "false") == 1
    samples = scrape(sandbox, "--marks")
    assert samples["store_names"] == 2
    for name in ("store_detached", "store_done_marks", "store_undone_marks"):
        assert samples.by("prefix", name) == {"job": 1, "gpus": 0, "(other)": 0}


def test_output_replaces_a_file(sandbox):
    sandbox.touch("a.prom")
    with open(sandbox.path("a.prom")) as old:
        assert sandbox.run("metrics", "--output", "a.prom", "--label", "shop", umask=0o077).out == b""
        assert old.read() == ""
    assert Samples(sandbox.read("a.prom")).by("store", "store_up") == {"shop": 1}
    assert os.stat(sandbox.path("a.prom")).st_mode & 0o777 == 0o644
    failed = sandbox.run("metrics", "--output", "missing/a.prom")
    assert failed.code == 71 and b"missing/a.prom: No such file" in failed.err


def test_usage_errors(sandbox):
    for args in (["--top", "-1"], ["--top", ""], ["--depth", "0"], ["--timeout", "x"], ["--output", "."], ["name"],
                 ["--once"], ["--store", "nonsense:"]):
        process = sandbox.run("metrics", *args)
        assert (process.code, process.out) == (64, b"") and process.err, args


def test_example_serves_openmetrics(sandbox):
    url = start_example(sandbox)
    with pytest.raises(urllib.error.HTTPError, match="404"):
        get(url + "x")
    until(lambda: Samples(get(url))["client_hold_seconds_sum"] >= 0.1, "the example has worked")


def documented_metrics():
    """Yields the name and type of each metric in the lists of the manual, but not those of an agent, which C lacks."""
    page, _ = (ROOT / "docs/reference/metrics.md").read_text().split("### The agent")
    for names, meaning in re.findall(r"(?m)^- ((?:`\w+`(?:, )?)+): (.*)", page):
        for name in re.findall(r"\w+", names):
            kind = "counter" if name.endswith("_total") else "histogram" if "histogram" in meaning else "gauge"
            yield "holdfast_" + name, kind


def test_the_table_documents_exactly_the_metrics(sandbox):
    assert sandbox.code("run", "--metrics-dir", "metrics", "name", "true") == 0
    with open(sandbox.path("schedule"), "w") as schedule:
        schedule.write("@daily 1h report\n")
    scraped = scrape(sandbox, "--marks", "--schedule", "schedule")
    sources = scraped, run_samples(sandbox), Samples(get(start_example(sandbox)))
    found = {(f.name + "_total" * (f.type == "counter"), f.type) for source in sources for f in source.families}
    assert found == set(documented_metrics())
