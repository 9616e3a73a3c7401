# SPDX-License-Identifier: MIT
"""$HOLDFAST_STAMP, `renew --stamp` and the epoch."""
import hashlib

import pytest

from conftest import HOLDFAST, ONCE

PRINT = "echo $HOLDFAST_FENCE $HOLDFAST_STAMP"
EPOCH_FENCES = 10 ** 16


def check(line, name):
    """Checks that a fence and a stamp belong together and to the name. Returns the fence."""
    fence, stamp = line.decode().split()
    assert stamp.split("-")[:3] == ["hs1", hashlib.sha256(name).hexdigest()[:32], fence.zfill(19)]
    return int(fence)


@pytest.mark.parametrize("how", ["run", "run -x", "once --keep 1d"])
def test_the_command_and_its_hook_get_the_stamp(sandbox, how):
    done = sandbox.run(*how.split(), "--on-end", PRINT, "n", "-c", PRINT)
    assert check(done.out, b"n") > 0 and done.err == done.out


@pytest.mark.parametrize("kind", ["-s", "--permits=2"])
def test_a_grant_without_a_stamp_inherits_none_and_says_why(sandbox, kind):
    script = "echo ${HOLDFAST_STAMP:?$HOLDFAST_NO_STAMP}"
    inner = sandbox.run("run", "outer", HOLDFAST, "run", kind, "n", "-c", script)
    assert inner.code != 0 and inner.out == b"" and b"no stamp" in inner.err
    assert sandbox.code("run", kind, "n", HOLDFAST, "run", "inner", "printenv", "HOLDFAST_NO_STAMP") == 1
    refused = sandbox.run("renew", "--stamp", sandbox.run("lock", kind, "--lease", "1h", "n").out)
    assert (refused.code, refused.out) == (69, b"") and b"no stamp" in refused.err


def test_the_epoch_reaches_a_nested_run(sandbox):
    sandbox.env["HOLDFAST_STORE"] += "?epoch=3"
    assert check(sandbox.run("run", "outer", HOLDFAST, *ONCE, "n", "-c", PRINT).out, b"n") // EPOCH_FENCES == 3
    assert sandbox.code("run", "outer", HOLDFAST, "run", "outer", "true") == 76


def test_a_token_keeps_its_stamp(sandbox):
    sandbox.env["HOLDFAST_STORE"] += "?epoch=3"
    token, fence = sandbox.run("lock", "--fence", "--lease", "1h", "n").out.split()
    both = sandbox.run("renew", "--fence", "--stamp", token).out
    assert check(both, b"n") == int(fence)
    assert fence + b" " + sandbox.run("renew", "--stamp", token).out == both
