# SPDX-License-Identifier: MIT
"""Measures the views of a store with a thousand marks and with many. Exits with 1 if a view fails.

Times are the best of a few runs. Memory is the command's largest resident size.
"""
import argparse
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/cli"))
from many_marks import TEMPLATE, name_of, store_at

STORES = ("sqlite", "redis", "mysql", "postgresql", "etcd", "zookeeper")
FEW = 1000
ZOOKEEPER_LIMIT = 450000  # with the default heap
VIEWS = {"ls NAME": (["ls", name_of(7)], 15), "ls --no-marks": (["ls", "--no-marks"], 1),
         "top --once": (["top", "--once"], 1), "metrics --no-jobs": (["metrics", "--no-jobs"], 1),
         "metrics": (["metrics"], 1), "metrics --marks": (["metrics", "--marks", "--no-jobs"], 1),
         "ls --json": (["ls", "--json"], 1)}


def run_once(command: list[str]) -> tuple[float, float]:
    """Returns milliseconds and MB. A child of this program would inherit its size, so time(1) starts the command."""
    began = time.monotonic()
    done = subprocess.run(["time", "-f", "%M", *command], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit(f"{' '.join(command)} failed: {done.stderr}")
    return (time.monotonic() - began) * 1000, int(done.stderr.split()[-1]) / 1000


def measure_views(holdfast: str) -> dict[str, tuple[float, float]]:
    return {view: min(run_once([holdfast, *args]) for _ in range(runs)) for view, (args, runs) in VIEWS.items()}


def check_names(holdfast: str, count: int) -> None:
    listed = subprocess.run([holdfast, "ls", "--marks", "--names"], check=True, stdout=subprocess.PIPE, text=True)
    if listed.stdout.split() != [*sorted(map(name_of, range(count))), TEMPLATE]:
        sys.exit("the list of marks is wrong")


def measure(holdfast: str, url: str, marks: int) -> None:
    os.environ["HOLDFAST_STORE"] = url
    store = store_at(url)
    subprocess.run([holdfast, "once", "--keep=1d", TEMPLATE, "true"], check=True)
    store.copy_template(range(FEW))
    size, few = store.size(), measure_views(holdfast)
    store.copy_template(range(FEW, marks))
    print(f"\n{store.parts.scheme}: {(store.size() - size) / (marks - FEW):.0f} bytes per mark")
    print(f"{'':18}{f'{FEW:,} marks':>21}{f'{marks:,} marks':>21}{'ratios':>15}")
    for view, (ms, mb) in measure_views(holdfast).items():
        few_ms, few_mb = few[view]
        print(f"{view:18}{few_ms:9.1f} ms{few_mb:6.1f} MB{ms:9.1f} ms{mb:6.1f} MB{ms / few_ms:9.2f}{mb / few_mb:6.2f}",
              flush=True)
    check_names(holdfast, marks)
    findings = subprocess.run([holdfast, "doctor"], capture_output=True, text=True).stdout.splitlines()
    for words in map(str.split, findings):
        if words[1] in ("marks", "space"):
            print("doctor:", *words)


def measure_on_private_server(build: str, kind: str, marks: int) -> int:
    env = dict(os.environ)
    if kind == "zookeeper":
        env["_JAVA_OPTIONS"], marks = "-Xmx1000m", min(marks, ZOOKEEPER_LIMIT)
    with tempfile.TemporaryDirectory(dir=build) as folder:
        os.chmod(folder, 0o755)
        again = [sys.executable, "-B", os.path.abspath(__file__), build, "--marks", str(marks), "--url"]
        command = ([*again, f"sqlite://{folder}/locks.db"] if kind == "sqlite"
                   else [f"{build}/tests/lib/with_store", kind, *again, "@URL@"])
        return subprocess.run(command, cwd=folder, env=env).returncode


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=os.path.abspath, help="the build folder")
    parser.add_argument("--marks", type=int, default=1000000, help=f"ZooKeeper gets {ZOOKEEPER_LIMIT:,} at most")
    parser.add_argument("--on", action="append", choices=STORES, help="only this store; may be repeated")
    parser.add_argument("--url", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.marks <= FEW:
        parser.error(f"--marks must be above {FEW}")
    if args.url:
        measure(f"{args.build}/cli/holdfast", args.url, args.marks)
        return 0
    return int(any([measure_on_private_server(args.build, kind, args.marks) for kind in args.on or STORES]))


if __name__ == "__main__":
    sys.exit(main())
