# SPDX-License-Identifier: MIT
"""Starts the servers of the Prometheus project."""
import json
import pathlib
import shutil
import urllib.parse

from conftest import until
from harness import reserved_port
from monitoring import get

for program in ("promtool", "prometheus", "prometheus-node-exporter"):
    assert shutil.which(program), f"{program} is missing; run scripts/install-packages ci"


def serve(sandbox, ready_path, *argv):
    """Starts a server on a reserved port, and returns its address."""
    def is_ready():
        assert process.poll() is None, f"{argv[0]} has ended"
        try:
            return get(f"http://{address}{ready_path}")
        except OSError:
            return False

    with reserved_port() as port:
        address = f"127.0.0.1:{port}"
        process = sandbox.start_other(*argv, f"--web.listen-address={address}", "--log.level=error", stderr=None)
        until(is_ready, f"{argv[0]} is ready", 60)
    return address


def prometheus(sandbox, targets_by_job, rules, interval="1s"):
    """Returns a function that evaluates a query."""
    jobs = [{"job_name": job, "static_configs": [{"targets": targets}]} for job, targets in targets_by_job.items()]
    pathlib.Path(sandbox.path("prometheus.yml")).write_text(json.dumps({
        "global": {"scrape_interval": interval, "evaluation_interval": "1s"},
        "rule_files": [str(rules)], "scrape_configs": jobs}))
    address = serve(sandbox, "/-/ready", "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data")
    url = f"http://{address}/api/v1/query?query="
    return lambda expression: json.loads(get(url + urllib.parse.quote(expression)))["data"]["result"]
