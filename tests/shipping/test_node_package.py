# SPDX-License-Identifier: MIT
"""The Node package installs outside the checkout in each way that the manual gives, and takes its first lock."""

import os
import re
import subprocess
import time

import pytest
from support import BUILD, NATIVE, ROOT, output

MANUAL = (ROOT / "docs/guide/node.md").read_text() + (ROOT / "docs/operation/install.md").read_text()


def command(beginning):
    """Finds a command in the manual, in a block or between backticks."""
    return re.search(rf"{re.escape(beginning)}[^`\n]*", MANUAL)[0]


@pytest.fixture(scope="module")
def clone(tmp_path_factory):
    """It has the committed files, and nothing that was built."""
    folder = tmp_path_factory.mktemp("source") / "holdfast"
    output("git", "clone", "--quiet", ROOT, folder)
    return folder


@pytest.fixture
def install(tmp_path):
    """Runs the commands in a new project, and then the first example, as an ES module and as CommonJS."""
    example = re.search(r"```js\n(import \{ open.*?)```", MANUAL, re.S)[1]
    (tmp_path / "order.mjs").write_text(example)
    (tmp_path / "order.cjs").write_text(
        "require('holdfast-locks').open().then((store) => store.withLock('a', () => console.log('one at a time')));"
    )
    (tmp_path / "package.json").write_text("{}")
    decoy = tmp_path / "bin/holdfast"  # an installed command must not stand in for the package's agent
    decoy.parent.mkdir()
    decoy.symlink_to("/bin/false")

    def install(*commands, **more):
        env = {name: value for name, value in os.environ.items() if not name.startswith("HOLDFAST")}
        path = output(ROOT / "scripts/tools/client-tools")
        env.update(more, PATH=f"{decoy.parent}:{path}", HOLDFAST_STORE=f"sqlite://{tmp_path}/locks.db")
        script = "\n".join([*commands, "node order.mjs", "node order.cjs"])
        began = time.monotonic()
        ended = subprocess.run(["sh", "-ec", script], cwd=tmp_path, env=env, capture_output=True, text=True,
                               timeout=1800)
        assert ended.returncode == 0 and ended.stdout.endswith("one at a time\n" * 2), ended.stdout + ended.stderr
        print(f"\n{commands[0]}: {time.monotonic() - began:.0f} s to the first lock")

    return install


def test_source_folder(install, clone):
    install(command('npm install "$SOURCE'), SOURCE=str(clone))
    assert output("git", "-C", clone, "status", "--porcelain") == ""


def test_tarball(install, clone):
    install(command('npm pack "$SOURCE'), command("npm install ./"), SOURCE=str(clone))


def test_git_url(install, clone):
    install(command('npm install "git+'), SOURCE=str(clone))


@pytest.mark.skipif(NATIVE != "x86_64", reason="the manual names the files for x86_64")
def test_release(install):
    install(command('npm install "$DIST'), DIST=str(BUILD / "dist"), npm_config_offline="true")
