# SPDX-License-Identifier: MIT
"""The file of `jobs --schedule`, and its check on the store $HF_STORE (default: SQLite)."""

import json
import resource
import time

import pytest

from conftest import AWAIT_GO, TODAY, until

EXAMPLE = """CRON_TZ=Asia/Tokyo
# schedule   within  job
0 3 1 jan *  2h      yearly/report
@annually    1d      billing/invoices
"""


def check(box, text, *args):
    with open(box.path("schedule"), "wb") as file:
        file.write(text if isinstance(text, bytes) else text.encode())
    return box.run("jobs", "--check", "--schedule=schedule", *args)


def state(box):
    checked = check(box, f"* * * * * 1m {box.name}", "--json")
    [job] = json.loads(checked.out)["jobs"]
    assert checked.code == (82 if job["late"] else 0) and job["late"] == (job["state"] != "done")
    return job["state"]


def test_each_state(box):
    assert state(box) == "unknown"
    assert box.code("jobs", "--expect", *TODAY, box.name) == 0 and state(box) == "missed"
    other = box.hold(box.name)
    assert state(box) == "blocked"
    other.terminate()
    assert box.code("once", *TODAY, box.name, "-c", "exit 3") == 3 and state(box) == "failed"
    table = check(box, f"* * * * * 1m {box.name}").out
    assert b"LATE" in table and b"failed, exit code 3" in table
    run = box.hold(box.name, *TODAY, subcommand="once", script=AWAIT_GO)
    assert state(box) == "running"
    box.touch("go")
    assert box.wait(run) == 0 and state(box) == "done"
    assert box.code("once", *TODAY, "--force", box.name, "false") == 1 and state(box) == "failed"


def test_the_store_keeps_a_cron_expression(box):
    every = ("--every=0 0 12 L-28 2 ?", "--zone=Asia/Tokyo")  # February 1 of leap years
    assert [box.code("once", *every, box.name, command) for command in ("false", "true", "false")] == [1, 0, 0]
    [job] = json.loads(box.run("jobs", "--json", box.name).out)["jobs"]
    assert (job["every"], job["state"], job["overdue"]) == ("0 0 12 L-28 2 *", "done", False)
    assert job["last_success_period"].endswith("-02-01T03:00:00Z") and job["last_success_ms"] / 1000 < time.time() + 60
    assert state(box) == "done" and box.code("wait", "-n", box.name) == 0


def test_repeated_lines_keep_their_own_terms(sandbox):
    assert sandbox.code("jobs", "--expect", "--every=day", "a") == 0
    text = "@daily 1m a\n" * 20 + f"@daily 1m a since {time.strftime('%F', time.gmtime(time.time() + 3 * 86400))}\n"
    jobs = json.loads(check(sandbox, text, "--json").out)["jobs"]
    assert [job["state"] for job in jobs] == ["missed"] * 20 + ["not due"]


def test_the_time_for_a_file_grows_no_faster_than_its_lines(sandbox):
    def seconds_to_refuse(lines):
        before = resource.getrusage(resource.RUSAGE_CHILDREN).ru_utime
        done = check(sandbox, "TZ=UTC\n" + "".join(f"@daily 1m {number:x}\n" for number in range(lines)) + "?")
        assert done.code == 64 and (b"1 MiB" if lines > 80_000 else b"line 7002") in done.err, done.err
        return resource.getrusage(resource.RUSAGE_CHILDREN).ru_utime - before

    assert seconds_to_refuse(100_000) < 30 * seconds_to_refuse(7_000) + 1


def test_a_job_with_scattered_lines_has_one_series(sandbox):
    check(sandbox, "@daily 1m a\n@daily 1m b\n@hourly 1m a\n@daily 1m c\n@daily 1m b\n")
    lines = sandbox.run("metrics", "--schedule=schedule").out.decode().splitlines()
    assert [line.split('name="')[1][0] for line in lines if line.startswith("holdfast_job_late{")] == ["a", "b", "c"]


def test_lost_output_can_be_accepted(box):
    with open("/dev/full", "w") as full:
        assert box.code("once", *TODAY, box.name, "echo", "rows", stdout=full) == 71
    assert state(box) == "output lost"
    assert box.code("once", *TODAY, "--force", box.name, "true") == 0
    assert (state(box), box.code("jobs", "--check", box.name), box.code("wait", "-n", box.name)) == ("done", 0, 0)


def test_the_history_shows_missed_periods(box):
    assert box.code("once", "--every=1s", box.name, "true") == 0
    [gap] = until(lambda: json.loads(box.run("jobs", "--json", box.name).out).get("missed"), "a period is missed")
    [run] = json.loads(box.run("jobs", "--json", box.name).out)["runs"]
    assert gap["first_period"] == time.strftime("%FT%TZ", time.gmtime(gap["start_ms"] // 1000))
    assert run["period"] == time.strftime("%FT%TZ", time.gmtime(gap["start_ms"] // 1000 - 1))


def test_only_the_jobs_of_the_file_count(sandbox):
    assert sandbox.code("once", *TODAY, "--tries=1", "other", "false") == 1
    assert sandbox.code("once", *TODAY, "a job", "true") == 0
    text = '* * * * * 1m "a job"\n@daily 1h absent\n'
    assert [check(sandbox, text, *args).code for args in ([], ["a job"], ["a *"], ["other"])] == [82, 0, 0, 82]
    assert sandbox.code("jobs", "--schedule=schedule") == 0


@pytest.mark.parametrize("text", [
    "\ufeff" + EXAMPLE.replace("\n", "\r\n"),
    EXAMPLE.replace("\n", "\r"),
    EXAMPLE.replace("0 3 1 jan *", "0 0 3 1 JAN ?").replace("@annually", '"0 0 1 1 ?"'),
    EXAMPLE.replace(" ", "\t").rstrip(),
    EXAMPLE.replace("CRON_TZ=Asia/Tokyo", ' tz = "Asia/Tokyo" '),
    EXAMPLE.replace("# schedule   within  job", "TZ=UTC"),
    EXAMPLE.replace("jan", "JAN").replace("@annually", "@Yearly").replace("report", "report  # a=b"),
])
def test_other_ways_to_save_the_file(sandbox, text):
    wanted, checked = check(sandbox, EXAMPLE), check(sandbox, text)
    assert b"-01-01 03:00 +0900" in wanted.out and (checked.code, checked.out) == (82, wanted.out)


BAD_FILES = {
    "empty": ("", 1, "has no job"),
    "comments": ("# a\n# b\n", 2, "has no job"),
    "minute": (EXAMPLE + "60 3 * * * 2h a", 5, 'invalid minute "60"'),
    "crlf": (EXAMPLE.replace("\n", "\r\n") + "0 3 * * 8 2h a", 5, 'invalid day of the week "8"'),
    "four fields": ("0 3 * * 2h a", 1, "needs five fields"),
    "six fields": ("0 0 24 * * ? 2h a", 1, 'invalid hour "24"'),
    "seven fields": ("0 0 3 * * ? 2027 2h a", 1, "leave out the year"),
    "no unit": ("0 3 * * * 5 a", 1, 'invalid time limit "5"'),
    "no unit after six fields": ("0 0 3 ? * MON 5 a", 1, 'invalid time limit "5"'),
    "systemd": ("Mon *-*-* 03:00:00 2h a", 1, "systemd"),
    "strict": ("STRICT=maybe\n@daily 2h a", 1, "yes or no"),
    "last strict": (EXAMPLE + "STRICT=yes", 5, "no job follows"),
    "every": ("@every 1h 5m a", 1, "names no times"),
    "tolerate": ("@daily 2h a tolerate some", 1, "takes one number"),
    "command": ("0 3 * * * 2h holdfast once a", 1, "no command"),
    "reboot": ("@reboot 2h a", 1, "names no times"),
    "zone": ("CRON_TZ=Europe/Berlim\n@daily 2h a", 1, "unknown time zone"),
    "last zone": (EXAMPLE + "CRON_TZ=UTC\n\n", 5, "no job follows"),
    "setting": ("CRONTZ=UTC\n@daily 2h a", 1, "unknown setting"),
    "date": ("@daily 2h a since 29.03.2026", 1, "invalid date"),
    "year": ("@daily 2h a since 2206-03-29", 1, "366 days"),
    "quote": ('@daily 2h "a', 1, "not closed"),
    "no-break space": ("@daily 2h a\u00a0", 1, "no-break space"),
    "invisible": ("@daily 2h a\u200b", 1, "invisible"),
    "utf-16": (EXAMPLE.encode("utf-16"), 1, "UTF-16"),
    "long line": ("@daily 2h a\n" + "#" * 5000, 2, "longer than 4096"),
    "large": ("@daily 2h abcde\n" + "# fifteen bytes\n" * 70000, 65536, "larger than 1 MiB"),
}


@pytest.mark.parametrize("case", BAD_FILES)
def test_a_bad_file_never_passes(sandbox, case):
    text, line, cause = BAD_FILES[case]
    for done in check(sandbox, text), sandbox.run("metrics", "--schedule=schedule"):
        assert (done.code, done.out) == (64, b"")
        assert f"schedule, line {line}: ".encode() in done.err and cause.encode() in done.err


@pytest.mark.parametrize("args", [
    "jobs --schedule=absent", "jobs --schedule=.", "jobs --schedule=", "jobs --schedule=schedule --schedule=schedule",
    "jobs --schedule=schedule --forget a", "metrics --schedule=schedule --no-jobs", "ls --schedule=schedule",
])
def test_wrong_arguments(sandbox, args):
    check(sandbox, EXAMPLE)
    assert sandbox.code(*args.split()) == 64


def test_the_file_may_be_a_pipe(sandbox):
    assert sandbox.code("jobs", "--check", "--schedule", "/dev/stdin", input=EXAMPLE.encode()) == 82
