# SPDX-License-Identifier: MIT
"""Derives the trials of one store from a run of each row without a fault, runs them, and reports."""

import collections
import random
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from relay import PACKET, Fault
from rows import ROWS, VIEWS
from trial import Trial

FAULTS = """
    cut cut-behind cut-reply drop drop-held slow late late-held late-own unavailable full unknown vanish vanish-within
""".split()


def offered_rows(store):
    """Leaves out what the store or an older build lacks."""
    usage = subprocess.run([store.holdfast, "run", "--help"], check=True, capture_output=True, text=True).stdout
    for row in ROWS:
        has_flags = all(need in usage for need in row.needs if need.startswith("--"))
        has_functions = all(hasattr(store.library, name) for name in row.covers if name.startswith("hf_"))
        if has_flags and has_functions and not row.needs & store.lacks:
            yield row


def describe(trial):
    fault = trial.fault
    lines = [f"--on {trial.store.name} --row {trial.row.name} --fault {fault.kind} --message {fault.message}"]
    lines += dict.fromkeys(trial.wrongs + trial.doubts)
    if trial.relay.hit_at:
        words = re.findall(rb"[ -~]{3,}", b"".join(trial.relay.messages[fault.message - 1]))
        lines.append(f"message: {b' '.join(words).decode():.200}")
    details = {"refusal": fault.refusal, "subject": trial.failure, "log": ", ".join(map(" ".join, trial.lines))}
    return "\n    ".join(lines + [f"{label}: {text}" for label, text in details.items() if text])


class Plan:
    def __init__(self, store, arguments):
        self.store, self.arguments = store, arguments
        self.random = random.Random(f"{store.name} {arguments.seed}")
        self.trials_at_once = arguments.trials_at_once or (8 if store.name == "kubernetes" else 16)

    def run(self):
        """Returns the number of trials with each verdict."""
        rows = [row for row in offered_rows(self.store) if re.fullmatch(self.arguments.row, row.name)]
        verdicts = self.sweep([row for row in rows if row in VIEWS], rehearsals_at_once=1)
        return verdicts + self.sweep([row for row in rows if row not in VIEWS], rehearsals_at_once=8)

    def sweep(self, rows, rehearsals_at_once):
        with ThreadPoolExecutor(rehearsals_at_once) as pool:
            rehearsals = list(pool.map(lambda row: self.settle(row, Fault()), rows))
        cases = [
            (trial.row, fault) for verdict, trial in rehearsals if verdict != "failed" for fault in self.faults(trial)
        ]
        cases = self.random.sample(cases, round(len(cases) * self.arguments.share))
        with ThreadPoolExecutor(self.trials_at_once) as pool:
            verdicts = list(pool.map(lambda case: self.settle(*case)[0], cases))
        return collections.Counter(verdicts + [verdict for verdict, _ in rehearsals])

    def faults(self, rehearsal):
        kinds = [kind for kind in FAULTS if re.fullmatch(self.arguments.fault, kind)]
        for message, requests in enumerate(rehearsal.relay.messages, 1):
            for kind in kinds if self.arguments.message in (None, message) else ():
                if kind in ("unavailable", "full", "unknown"):
                    yield from (Fault(kind, message, refusal) for refusal in self.refusals(kind, requests))
                elif kind == "vanish-within" and sum(map(len, requests)) <= PACKET:
                    continue
                elif kind != "late-own" or message <= rehearsal.sent_before_job:
                    yield Fault(kind, message)

    def refusals(self, kind, requests):
        protocol = self.store.protocol()
        listed = {"unavailable": protocol.UNAVAILABLE, "full": protocol.FULL}.get(kind)
        if listed is None:
            listed = protocol.unknown(self.random)
        possible = [refusal for refusal in listed if any(protocol.refuse(request, refusal) for request in requests)]
        return possible if self.arguments.all_refusals or not possible else [self.random.choice(possible)]

    def settle(self, row, fault):
        """Repeats a trial with longer times, if a slow machine can explain all its findings."""
        first = trial = Trial(self.store, row, fault).run()
        for patience in 2, 8:
            if trial.doubts and not trial.wrongs:
                trial = Trial(self.store, row, fault, patience).run()
        if trial.wrongs or trial.doubts:
            print(f"FAILED: {describe(trial)}\n", end="", flush=True)
            return "failed", trial
        if trial is not first:
            print(f"passed when repeated: {describe(first)}\n", end="", flush=True)
            return "repeated", trial
        return "missed" if fault.message and not trial.relay.hit_at else "passed", trial
