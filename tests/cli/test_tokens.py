# SPDX-License-Identifier: MIT
"""`holdfast lock`, `renew` and `unlock` on one machine. test_hosts.py passes tokens between machines."""
import os

from conftest import until


def lock(sandbox, *options):
    locked = sandbox.run("lock", "--lease", "1h", "n", *options)
    assert locked.code == 0, locked.err
    return locked.out.strip()


def test_the_fence_is_available_in_every_step(sandbox):
    line = lock(sandbox, "--fence")
    token, fence = line.split()
    assert int(fence) == sandbox.claims("n")[0]["fence"] == int(sandbox.run("renew", "--fence", token).out)
    assert sandbox.code("unlock", line) == 0


def test_a_token_may_come_from_an_edited_file(sandbox):
    token = lock(sandbox)
    for text in token, b"\xef\xbb\xbf" + token + b"\r\n", b"\n  " + token + b" \n\n":
        assert sandbox.code("renew", "-", input=text) == 0, text
    for text in b"", b"n", token[:-3], token + b"\n" + token, token * 100:
        assert sandbox.code("unlock", "-", input=text) == 64, text
    assert not sandbox.is_free("n")


def test_a_waiter_has_a_short_lease(sandbox):
    token = lock(sandbox)
    assert sandbox.code("lock", "-w", "0.1", "--lease", "1h", "n") == 75
    waiter = sandbox.start("lock", "--lease", "2h", "n")
    sandbox.await_waiter("n")
    assert sandbox.claims("n")[1]["left_ms"] <= 30_000
    assert sandbox.code("unlock", token) == 0 and sandbox.wait(waiter) == 0
    assert sandbox.claims("n")[0]["left_ms"] > 7_000_000


def test_the_lease_ends_a_forgotten_lock(sandbox):
    token = lock(sandbox, "--lease", "4")
    assert sandbox.code("run", "n", "true") == 0
    assert sandbox.code("renew", token) == 79


def test_a_token_that_cannot_be_printed_is_released(sandbox, full_pipe):
    with open("/dev/full", "w") as full:
        for how in {"stdout": full}, {"preexec_fn": lambda: os.close(1)}:
            assert sandbox.code("lock", "--lease", "1h", "n", **how) == 71 and sandbox.is_free("n")
    blocked = sandbox.start("lock", "--lease", "1h", "n", stdout=full_pipe[0])
    until(lambda: any(claim["detached"] for claim in sandbox.claims("n")), "the token is made")
    blocked.terminate()
    assert sandbox.wait(blocked) == 143 and sandbox.is_free("n")


def test_invalid_command_lines_lock_nothing(sandbox):
    for line in "lock n", "lock --lease 1h n true", "lock --lease 1h --on-loss kill n", "unlock", "renew --lease 0 -":
        assert sandbox.code(*line.split()) == 64, line
    assert sandbox.is_free("n")
