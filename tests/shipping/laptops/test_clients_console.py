# SPDX-License-Identifier: MIT
"""How the clients start their agent on Windows: without a window, from the PATH, and with its messages shown."""
import shutil
from pathlib import Path

import pytest

from wine_clients import AGENT, WindowsWorker, windows_path, worker_command
from workers import LANGUAGES, Refused, until

pytestmark = pytest.mark.parametrize("language", LANGUAGES)
REMEDIES = {"go": "windows-x86_64.exe of a release", "node": "install holdfast-locks-win32-x64",
            "java": "the classifier windows-x86_64"}


def test_no_window_opens_for_a_program_without_a_console(language):
    """Wine starts a conhost.exe for each console, and tells it whether to stay without a window."""
    with WindowsWorker(worker_command(language), "no-console") as worker:
        worker("open", "memory:", 30000)
        worker("lock", "a")
        for pid in worker.processes("conhost.exe"):
            assert b"--headless" in Path(f"/proc/{pid}/cmdline").read_bytes()


def test_the_agent_is_found_on_the_path(language, tmp_path):
    folder = tmp_path / "Program Files (ü)"
    folder.mkdir()
    shutil.copy(AGENT, folder / "holdfast.exe")
    with WindowsWorker(worker_command(language), HOLDFAST_AGENT="", WINEPATH=windows_path(folder)) as worker:
        worker("open", "memory:", 30000)
        worker("lock", "a")


def test_a_missing_agent_is_an_error_with_a_remedy(language):
    with WindowsWorker(worker_command(language), HOLDFAST_AGENT="") as worker:
        with pytest.raises(Refused, match=f"HF_EAGENT.*{REMEDIES[language]}"):
            worker("open", "memory:", 30000)


def test_the_agents_messages_reach_standard_error(language, capfd):
    with WindowsWorker(worker_command(language), HOLDFAST_TRACE="1") as worker:
        worker("open", "memory:", 30000)
        worker("lock", "traced-name")
        until(lambda: "traced-name" in capfd.readouterr().err, "the trace")
