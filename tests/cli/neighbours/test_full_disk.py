# SPDX-License-Identifier: MIT
"""The reserve of an SQLite store."""

import contextlib
import re
import shutil

import pytest
from disk import HAS_LOOP_DEVICES, Disk
from host_faults import AS_NOBODY
from job import TIMEOUT

LARGE_RESULT = ["head", "-c", "65000", "/dev/zero"]


def succeed(job, *argv):
    done = job.run(*argv)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.fixture(params=["tmpfs", "ext4"])
def disk(request, job):
    if request.param == "ext4" and not HAS_LOOP_DEVICES:
        pytest.skip("no loop devices")
    with contextlib.closing(Disk(job.dir, request.param)) as disk:
        job.env["HOLDFAST_STORE"] = f"sqlite://{disk.dir}/locks.db"
        succeed(job, "holdfast", "run", "earlier", "--", "true")
        yield disk


def hold(job, *words, then="true"):
    run = job.start("holdfast", *words, "held", "-c", f"{job.worker}; {then}")
    job.await_event("start")
    return run


def reserve_kib(job):
    return int(re.search(r"reserve\W+(\d+) KiB", job.run("holdfast", "doctor").stdout)[1])


@pytest.mark.parametrize("held", [False, True])
def test_writers_beside_a_runaway_log(job, disk, held):
    """Without a holder, the side files come and go. With one, the log fills up several times."""
    disk.start_runaway_log()
    runs = [hold(job, "run")] if held else []
    loop = "for i in $(seq 20); do holdfast once --keep 1d --server-timeout 20 $0-$i -- true; done"
    writers = [job.start("sh", "-ec", loop, name) for name in "abcd"]
    assert [writer.wait(3 * TIMEOUT) for writer in writers] == [0] * 4
    job.write("finish", "")
    assert all(run.wait(TIMEOUT) == 0 for run in runs)
    succeed(job, "holdfast", "once", "--keep=1d", "d-20", "--", "false")
    disk.free()
    assert succeed(job, "sqlite3", disk.dir / "locks.db", "PRAGMA integrity_check") == "ok\n"


def test_a_killed_client_leaves_the_reserve(job, disk):
    disk.start_runaway_log()
    disk.use_up_inodes()
    hold(job, "run").kill()
    for _ in range(5):
        succeed(job, "holdfast", "run", "cleanup", "--", "true")
        disk.use_up_inodes()


def test_new_names_are_refused_first(job, disk):
    run = hold(job, "once", "--keep=1d", "--result", then=" ".join(LARGE_RESULT) + " | tr '\\0' ' '")
    disk.fill()
    calls = [job.run("holdfast", "once", "--keep=1d", "--result", f"key-{number}", "--", *LARGE_RESULT)
             for number in range(12)]
    assert [call.returncode for call in calls[:7]] == [0] * 7
    assert (calls[-1].returncode, calls[-1].stdout) == (71, "") and "reserve" in calls[-1].stderr
    assert reserve_kib(job) < 256
    succeed(job, "holdfast", "run", "cleanup", "--", "true")
    job.write("finish", "")
    assert run.wait(TIMEOUT) == 0
    assert len(succeed(job, "holdfast", "once", "--keep=1d", "--result", "held", "--", "false")) == 65000
    disk.free()
    assert reserve_kib(job) >= 512


def test_another_program_leaves_the_reserve(job, disk):
    """Like an older client, the shell removes its side files, and leaves empty ones if the disk is full."""
    read = ["sqlite3", disk.dir / "locks.db", "SELECT count(*) FROM holdfast_claim"]
    succeed(job, *read)
    disk.start_runaway_log()
    assert job.run(*read).returncode != 0
    succeed(job, "holdfast", "run", "cleanup", "--", "true")


def test_the_database_alone_can_be_copied_restored_and_removed(job, disk):
    def runs(name):
        return succeed(job, "holdfast", "once", "--keep=1d", name, "--", "echo", "ran") == "ran\n"

    assert runs("first")
    shutil.copy(disk.dir / "locks.db", job.dir / "copy")
    assert runs("second")
    shutil.copy(job.dir / "copy", disk.dir / "locks.db")
    assert not runs("first") and runs("second")
    (disk.dir / "locks.db").unlink()
    assert runs("first")


def test_side_files_follow_the_owner_and_mode_of_the_database(job, disk):
    describe = ["holdfast", "run", "name", "--", "stat", "-c", "%U %a", "disk/locks.db-wal", "disk/locks.db-shm"]
    (disk.dir / "locks.db").chmod(0o640)
    assert succeed(job, *describe) == "root 640\n" * 2
    for name in ".", "locks.db", "locks.db-clients":
        shutil.chown(disk.dir / name, "nobody")
    assert succeed(job, *AS_NOBODY, *describe) == "nobody 640\n" * 2


def test_a_guarded_file_stays_whole(job, disk):
    replace = ["holdfast", "run", "name", "--", "holdfast", "guard", "replace", disk.dir / "file", "--"]
    succeed(job, *replace, "echo", "old")
    disk.fill()
    assert job.run(*replace, *LARGE_RESULT).returncode != 0
    assert (disk.dir / "file").read_text() == "old\n"
