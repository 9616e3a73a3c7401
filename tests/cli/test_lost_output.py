# SPDX-License-Identifier: MIT
"""Output of `once` that could not be written, on the store $HF_STORE (default: SQLite)."""

import json
import resource

import pytest

from conftest import AWAIT_GO, ONCE, until

LIMIT = 50_000_000  # bytes of a file, also of the store's


def lose(box, *options, script="echo answer", room=0):
    """Runs a job whose output has this much room."""
    with open(box.path("out"), "wb") as out:
        out.seek(LIMIT - room)
        return box.hold(box.name, "--result", *options, subcommand="once", script=script, stdout=out,
                        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (LIMIT, LIMIT)))


@pytest.mark.parametrize("options", ["-q", "--every=year", "--tries=3", "--note=nightly"])
def test_later_callers_hear_of_the_loss_and_repeat_nothing(box, options):
    first = lose(box, options, script=f"{AWAIT_GO}; echo answer")
    waiter = box.start(*ONCE, options, box.name, "echo", "again")
    box.touch("go")
    assert (box.wait(first), box.wait(waiter), waiter.out) == (71, 81, b"")
    assert b"--force" in waiter.err and b"too large" in waiter.err
    assert b"OUTPUT LOST" in box.run("show", box.name).out
    replay = box.run(*ONCE, options, "--result", box.name, "false")
    assert (replay.code, replay.out) == (0, b"answer\n")
    assert box.code(*ONCE, options, "--force", box.name, "true") == box.code(*ONCE, options, box.name, "false") == 0
    assert b"LOST" not in box.run("show", box.name).out


@pytest.mark.parametrize("room, first, later", [(999_999, 71, 81), (1_000_000, 0, 0)])
def test_the_last_byte_counts(box, room, first, later):
    assert box.wait(lose(box, "--every=year", script="head -c 1000000 /dev/zero", room=room)) == first
    assert box.code("once", "--every=year", box.name, "false") == later
    assert box.code("once", "--every=year", "--result", box.name, "false") == 81
    assert json.loads(box.run("show", "--json", box.name).out)["jobs"][0]["output_lost"] == (later != 0)
    sample = f'holdfast_job_output_lost{{store="s",name="{box.name}"}} {later != 0:d}'
    assert sample in box.run("metrics", "--label=s").out.decode()


def test_output_just_after_the_exit_counts(box):
    """Holdfast waits only for a moment, which a busy machine can miss."""

    def notices_the_loss():
        return box.wait(lose(box, "--force", script="(sleep 0.05; echo answer) &")) == 71

    until(notices_the_loss, "the loss is noticed")
    assert box.run(*ONCE, "--result", box.name, "false").out == b"answer\n"


def test_a_job_that_dies_of_the_loss_is_told_the_cause(box):
    first = lose(box, script="exec yes")
    assert box.wait(first) == 141 and b"too large" in first.err


def test_a_reader_that_closes_early_loses_nothing(box):
    first = box.hold(box.name, subcommand="once", script=f"{AWAIT_GO}; echo answer")
    first.stdout.close()
    box.touch("go")
    assert first.wait() == box.code(*ONCE, box.name, "false") == 0


def test_a_slow_reader_gets_the_rest_after_a_stop(box, full_pipe):
    first = box.start(*ONCE, box.name, "echo", "answer", stdout=full_pipe[0])
    until(lambda: json.loads(box.run("show", "--json", box.name).out).get("marks"), "the mark")
    first.terminate()
    assert box.wait(first) == 71
    until(lambda: full_pipe[1]().endswith(b"answer\n"), "the output")
