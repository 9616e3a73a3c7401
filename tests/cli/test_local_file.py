# SPDX-License-Identifier: MIT
"""A user has one local file, whatever the variables say, and keeps the file that an earlier release has made."""
import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest

from conftest import HOLDFAST, TIMEOUT

BUSY, REFUSED = 75, 69

# The test acts as user 4711, whose account is in a private /etc/passwd.
AS_USER = ("unshare", "--map-root-user", "--mount", "sh", "-euc",
           'mount --bind passwd /etc/passwd; exec unshare --map-user=4711 --map-group=4711 "$@"', "user")

pytestmark = pytest.mark.skipif(subprocess.run([*AS_USER[:3], "true"]).returncode != 0, reason="they need namespaces")


class User:
    def __init__(self, folder):
        self.folder = folder
        self.own, self.xdg = folder / "home/.local/state/holdfast/locks.db", folder / "state/holdfast/locks.db"
        self.cron = {"HOME": str(folder / "home")}
        self.login = self.cron | {"XDG_STATE_HOME": str(folder / "state")}
        (folder / "home").mkdir(0o700)
        self.set_home(folder / "home")

    def set_home(self, home):
        (self.folder / "passwd").write_text(f"user:x:4711:4711::{home}:/bin/sh\n")

    def lock(self, variables, name="n", store="sqlite:"):
        env = {key: value for key, value in os.environ.items() if not key.startswith(("HOLDFAST", "XDG", "HOME"))}
        argv = [*AS_USER, HOLDFAST, "lock", "--store", store, "-n", "--lease", "1h", name]
        self.last = subprocess.run(argv, cwd=self.folder, env=env | variables, capture_output=True, timeout=TIMEOUT)
        return self.last.returncode

    def lock_as_earlier_release(self, file, name="n"):
        file.parent.mkdir(0o700, parents=True, exist_ok=True)
        return self.lock({}, name, f"sqlite://{file}")


@pytest.fixture
def user():
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        yield User(pathlib.Path(folder))


def test_all_environments_share_one_file(user):
    others = user.cron, {}, {"HOME": str(user.folder / "other")}, {"HOME": user.cron["HOME"] + "/"}
    assert [user.lock(each) for each in (user.login, *others)] == [0, BUSY, BUSY, BUSY, BUSY]
    assert user.lock_as_earlier_release(user.xdg) == BUSY
    assert [each.lstat().st_mode & 0o777 for each in (user.own, user.own.parent)] == [0o600, 0o700]


def test_an_earlier_file_stays_in_use(user):
    assert user.lock_as_earlier_release(user.xdg) == 0
    assert [user.lock(user.login), user.lock(user.cron), user.lock_as_earlier_release(user.own)] == [BUSY] * 3
    shutil.rmtree(user.folder / "state")
    assert [user.lock(user.cron), user.lock(user.login)] == [0, BUSY]


def test_two_earlier_files_are_refused(user):
    assert user.lock_as_earlier_release(user.own) == user.lock_as_earlier_release(user.xdg) == 0
    assert user.lock(user.login, "other") == REFUSED and bytes(user.xdg) in user.last.stderr
    user.xdg.unlink()
    assert user.lock(user.login) == BUSY


def test_an_account_without_a_home_uses_the_variables(user):
    user.set_home("/nonexistent")
    assert [user.lock(each) for each in (user.login, user.cron, {})] == [0, BUSY, 64]
