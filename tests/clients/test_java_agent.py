# SPDX-License-Identifier: MIT
"""The Java client unpacks one copy of a jar's agent, and runs no file that another user could have written."""
import contextlib
import os
import stat
import zipfile

import pytest

from workers import CLASSES, HOLDFAST, JAVA, QUICK, Refused, Worker

NOBODY = 65534
MACHINE = os.uname().machine
SCRIPT = f"#!/bin/sh\nexec '{HOLDFAST}' \"$@\"\n"
WRONG_SCRIPT = "#!/bin/sh\nexit 1\n"
slow = pytest.mark.slow


class Bundle:
    """A jar with an agent, and the temporary folder of the programs that have it. Their PATH has no agent."""

    def __init__(self, folder):
        self.jar, self.temporary = folder / "agent.jar", folder / "tmp"
        self.temporary.mkdir()
        self.pack(SCRIPT)

    def pack(self, script, system="linux"):
        with zipfile.ZipFile(self.jar, "w") as jar:
            jar.writestr(f"holdfast-{system}-{MACHINE}", script)

    def run(self, *options, programs=1):
        argv = [*JAVA, *options, f"-Djava.io.tmpdir={self.temporary}", "-cp", f"{CLASSES}:{self.jar}", "Worker"]
        without_path = ["sh", "-c", 'java=$(command -v "$0"); PATH=/nowhere exec "$java" "$@"']
        with contextlib.ExitStack() as stack:
            workers = [stack.enter_context(Worker([*without_path, *argv], HOLDFAST_AGENT="")) for _ in range(programs)]
            for worker in workers:
                worker.send("open", "memory:", 30000)
            for worker in workers:
                worker.receive()
                worker("lock", "a")

    def only_copy(self):
        (folder,) = self.temporary.iterdir()
        (file,) = folder.iterdir()
        return file


@pytest.fixture
def bundle(tmp_path):
    return Bundle(tmp_path)


def test_java_starts_share_one_private_copy(bundle):
    bundle.run(programs=2 if QUICK else 8)
    copy = bundle.only_copy()
    assert [stat.S_IMODE(path.stat().st_mode) for path in (copy.parent, copy)] == [0o700, 0o700]
    written = copy.stat().st_mtime_ns
    bundle.run()
    assert bundle.only_copy().stat().st_mtime_ns == written


@slow
def test_java_keeps_two_versions_apart(bundle):
    bundle.run()
    bundle.pack(SCRIPT + "# a later version\n")
    bundle.run()
    assert len({file.read_text() for file in bundle.temporary.glob("*/holdfast")}) == 2


def replace_by_a_link(file):
    target = file.rename(file.parents[2] / "elsewhere")
    file.symlink_to(target)


DAMAGES = {
    "cut": lambda file: os.truncate(file, len(SCRIPT) // 2),
    "changed": lambda file: file.write_text(WRONG_SCRIPT.ljust(len(SCRIPT))),
    "removed": lambda file: file.unlink(),
    "not executable": lambda file: file.chmod(0o600),
    "a link": replace_by_a_link,
    "in an open folder": lambda file: file.parent.chmod(0o777),
}


@slow
@pytest.mark.parametrize("damage", DAMAGES)
def test_java_mends_a_damaged_copy(bundle, damage):
    bundle.run()
    DAMAGES[damage](bundle.only_copy())
    bundle.run()
    copy = bundle.only_copy()
    assert copy.read_text() == SCRIPT and not copy.is_symlink()
    assert stat.S_IMODE(copy.parent.stat().st_mode) == 0o700


@slow
@pytest.mark.parametrize("obstacle", ["a link", "another user's"])
def test_java_avoids_a_folder_that_is_not_its_own(bundle, obstacle):
    if obstacle == "another user's" and os.getuid() != 0:
        pytest.skip("only root can give a folder away")
    bundle.run()
    copy = bundle.only_copy()
    copy.write_text(WRONG_SCRIPT)
    if obstacle == "a link":
        copy.parent.symlink_to(copy.parent.rename(bundle.temporary.parent / "elsewhere"))
    else:
        os.chown(copy.parent, NOBODY, NOBODY)
    bundle.run()
    assert bundle.only_copy().read_text() == WRONG_SCRIPT


@slow
def test_java_picks_the_agent_of_macos(bundle):
    """Only the system's name is that of a Mac."""
    with pytest.raises(Refused, match=f"HF_EAGENT.*add the jar with the classifier macos-{MACHINE}"):
        bundle.run("-Dos.name=Mac OS X")
    bundle.pack(SCRIPT, "macos")
    bundle.run("-Dos.name=Mac OS X")


@slow
def test_java_says_that_a_processor_has_no_agent(bundle):
    with pytest.raises(Refused, match="HF_EAGENT.*no agent for linux-riscv64, so put the command holdfast on the PATH"):
        bundle.run("-Dos.arch=riscv64")
