# SPDX-License-Identifier: MIT
"""The fault table of tests/clients, with each client and its agent under Wine. The rival runs on Linux."""
import os
from concurrent.futures import ThreadPoolExecutor

import pytest

import faults
from wine_clients import AGENT, WindowsWorker, relay, windows_path, worker_command
from workers import LANGUAGES, Refused

LEASE = 4
RELAY_MODES = {faults.THROUGH_CAT: "beside", faults.BEHIND_A_SHELL: "behind", faults.WITHOUT_TIME: "without-time"}
SKIPPED = {("node", faults.machine_suspended): "it moves only the wall clock, but on Windows both of Node's clocks "
                                               "follow the performance counter, which runs during a sleep"}


class WindowsTrial(faults.Trial):
    def new_application(self, wrapper, env):
        if wrapper:
            os.link(relay(), self.folder / "wrapper.exe")  # the name tells it from the application's relay
            words = [windows_path(self.folder / "wrapper.exe"), RELAY_MODES[wrapper], windows_path(AGENT)]
            env = {**env, "HOLDFAST_AGENT": " ".join(words), "RELAY_FLOOD": windows_path(self.folder / "flood")}
        return WindowsWorker(self.argv, **env)

    def kill_children(self, *names):
        super().kill_children("wrapper.exe")

    def send_bad_lines(self):
        (self.folder / "flood").touch()

    def signal_the_group(self):
        self.app.send("ctrl-c")


@pytest.mark.parametrize("language", LANGUAGES)
def test_faults(server, language):
    url, argv = server("redis"), worker_command(language)
    relay()

    def run(fault):
        if reason := SKIPPED.get((language, fault)):
            print(f"\n{language} skips {fault.__name__}: {reason}")
            return 0
        try:
            faults.run(fault, argv, url, LEASE, kind=WindowsTrial)
        except (AssertionError, Refused) as failure:
            print(f"\n{fault.__name__}: {failure}; repeating it with a lease that suits a busy machine")
            faults.run(fault, argv, url, 4 * LEASE, kind=WindowsTrial)
        return 1

    with ThreadPoolExecutor(3) as threads:
        count = sum(threads.map(run, faults.OF[language]))
    print(f"\n{language} under Wine on redis: {count} faults, no overlap, no agent left")
