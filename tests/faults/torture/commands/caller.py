# SPDX-License-Identifier: MIT
"""One client of the torture: calls the command again and again, and kills or stops some of the calls."""
import contextlib
import itertools
import json
import os
import random
import signal
import subprocess
import sys
import time
from pathlib import Path

JOB = Path(__file__).with_name("job")
WAIT_S = 5
HUNG_S = 90  # far above the wait, a stop, and the 30 s for which a completion is retried
TURN_S = 5  # all callers use one name for this long, so that they meet even at a low rate


def uptime():
    return Path("/proc/uptime").read_text().split()[0]


def note(plan, call, *words):
    with open(plan["log"], "a") as log:
        log.write(" ".join(map(str, [uptime(), call, *words])) + "\n")


def choose(name):
    """Returns the call's kind, its sequence number, and its first arguments."""
    if name.startswith("once"):
        kind = random.choice(["once", "force"])
        return kind, 0, ["once", "--keep", "1d"] + ["--force"] * (kind == "force")
    if name == "sequence":
        number = int(float(uptime()) * 100) + random.randint(1, 150)
        return "supersede", number, ["run", "--supersede", "--sequence", str(number)]
    return "supersede", 0, ["run", "--supersede"]


def await_threads(process):
    """A process with a second thread has read the clock that orders it."""
    until = time.monotonic() + HUNG_S
    while process.poll() is None and time.monotonic() < until and len(os.listdir(f"/proc/{process.pid}/task")) < 2:
        time.sleep(0.002)


def disturb(plan, call, process):
    fault = random.choices([None, "stop", "kill"], [87, 10, 3])[0]
    if fault is None:
        return
    with contextlib.suppress(subprocess.TimeoutExpired):
        process.wait(random.choice([0, 0.02, 0.3]) * random.random())
        return
    note(plan, call, fault)
    process.send_signal(signal.SIGSTOP if fault == "stop" else signal.SIGKILL)
    if fault == "stop":
        time.sleep(plan["lease"] * 1.5 * random.random() ** 2)
        process.send_signal(signal.SIGCONT)


def make_call(plan, call, name):
    version = "released" if name.endswith("mixed") and random.random() < 0.5 else "current"
    kind, number, words = choose(name)
    words += ["-w", str(WAIT_S), "--watchdog", str(plan["lease"]), name, "--"]
    note(plan, call, "call", name, kind, version, number)
    with open(f"{plan['log']}.{call}", "w") as messages:
        process = subprocess.Popen([plan[version], *words, JOB, plan["log"], call, str(random.randint(1, 3))],
                                   stdin=subprocess.DEVNULL, stdout=messages, stderr=messages)
    await_threads(process)
    note(plan, call, "ordered")
    disturb(plan, call, process)
    try:
        note(plan, call, "exit", process.wait(HUNG_S))
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()
    if "cannot tell whether a newer caller" in Path(messages.name).read_text():
        note(plan, call, "warned")


def main():
    plan, slot, begun = json.loads(sys.argv[1]), os.environ["TORTURE_SLOT"], time.monotonic()
    random.seed(f"{plan['seed']}/{slot}")
    for count in itertools.count():
        elapsed = time.monotonic() - begun
        if elapsed >= plan["seconds"]:
            return
        make_call(plan, f"{slot}-{count}", plan["names"][int(elapsed / TURN_S) % len(plan["names"])])
        time.sleep(random.uniform(0, 2 * plan["pause"]))


if __name__ == "__main__":
    main()
