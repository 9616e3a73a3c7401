# SPDX-License-Identifier: MIT
"""The Go client installs outside the checkout as docs/operation/install.md says, and can be published.

Nothing here needs make dist.

The tests use the last commit. Their git server is a folder, to which git's configuration leads the host's name.
"""

import os
import re
import shutil
import socket
import subprocess
import time

import pytest
from support import ROOT

HOST = "git.example.test"
MODULE = f"{HOST}/holdfast.git/bindings/go"


def block(page, language, word):
    blocks = re.findall(rf"```{language}\n(.*?)```", (ROOT / page).read_text(), re.S)
    return next(text for text in blocks if word in text)


FIRST_LOCK = block("docs/guide/go.md", "go", "one at a time")
REPLACE = block("docs/operation/install.md", "sh", "go mod edit")


class Machine:
    """A user's home folder, with a clone of the repository. Go can reach nothing but the folder `server`."""

    def __init__(self, home, closed_port):
        self.home = home
        self.env = {name: value for name, value in os.environ.items() if not name.startswith(("HOLDFAST", "GO"))}
        self.env.update(
            HOME=str(home), SOURCE=str(home / "holdfast"), HF_NO_INSTALL="1", GIT_CONFIG_GLOBAL=str(home / "git"),
            PATH=f"{home}/.local/bin:{os.environ['PATH']}", HOLDFAST_STORE=f"sqlite://{home}/locks.db",
            GOPRIVATE=HOST, GOPROXY="off", GOFLAGS="-modcacherw -buildvcs=false", GOTOOLCHAIN="local",
            GOCACHE=subprocess.check_output(["go", "env", "GOCACHE"], text=True).strip(),
            HTTPS_PROXY=f"http://127.0.0.1:{closed_port}", NO_PROXY="", no_proxy="",
        )
        (home / "git").write_text(
            f'[url "file://{home}/server/"]\ninsteadOf = https://{HOST}/\n'
            '[protocol]\nallow = never\n[protocol "file"]\nallow = always\n[safe]\ndirectory = *\n'
            "[user]\nname = test\nemail = test@example.test\n[init]\ndefaultBranch = main\n"
        )
        self.run(f"git clone -q 'file://{ROOT}' holdfast", home)
        for name in "holdfast", "unpublished", "library", "tool":
            self.run(f"git init -q --bare server/{name}.git", home)
        self.run(f"git push -q https://{HOST}/unpublished.git HEAD:refs/heads/main", home / "holdfast")

    def run(self, script, folder, **env):
        ended = subprocess.run(["sh", "-ec", script], cwd=folder, env={**self.env, **env}, capture_output=True,
                               text=True, timeout=900)
        assert ended.returncode == 0, ended.stdout + ended.stderr
        return ended.stdout

    def takes_the_lock(self, script, folder, **env):
        assert self.run(script, folder, **env).endswith("one at a time\n")


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        machine = Machine(tmp_path_factory.mktemp("home"), closed.getsockname()[1])
        began = time.monotonic()
        machine.run(block("docs/operation/install.md", "sh", "export PATH"), machine.home)
        print(f"\nThe agent took {time.monotonic() - began:.0f} s to build.")
        yield machine


@pytest.fixture(scope="module")
def published(machine):
    """Returns a clone whose module has a path, after the commands that the script prints have published it."""
    clone = machine.home / "published"
    machine.run(f"git clone -q holdfast {clone}; git -C {clone} checkout -q -B main", machine.home)
    machine.run(f"git remote set-url origin https://{HOST}/holdfast.git", clone)
    printed = machine.run(f"scripts/set-go-module {HOST}/holdfast.git", clone)
    machine.run("\n".join(re.findall(r"^ +(git .*)", printed, re.M)), clone)
    return clone


@pytest.fixture(scope="module")
def tool(machine, published):
    """Publishes a library that uses the client, and a command that uses only that library."""
    library = FIRST_LOCK.replace("package main", "package library").replace("func main", "func Main")
    sources = {
        "library": library.replace('"holdfast"', f'"{MODULE}"'),
        "tool": f'package main\nimport "{HOST}/library.git"\nfunc main() {{ library.Main() }}\n',
    }
    for name, source in sources.items():
        folder = machine.home / name
        folder.mkdir()
        (folder / f"{name}.go").write_text(source)
        machine.run(f"go mod init {HOST}/{name}.git; go mod tidy; git init -q; git add .; git commit -qm first;"
                    f"git tag v1.0.0; git push -q https://{HOST}/{name}.git HEAD v1.0.0", folder)
        assert "replace" not in (folder / "go.mod").read_text()
    return f"{HOST}/tool.git@v1.0.0"


@pytest.mark.parametrize("has_path", [False, True])
@pytest.mark.parametrize("source", ["folder", "git server"])
def test_a_replace_line_works_under_any_path(machine, published, tmp_path, source, has_path):
    (tmp_path / "main.go").write_text(FIRST_LOCK)
    if source == "folder":
        install, place = REPLACE, published if has_path else machine.home / "holdfast"
    else:
        install = REPLACE.replace("/bindings/go", "/bindings/go@main")
        place = f"{HOST}/{'holdfast' if has_path else 'unpublished'}.git"
    machine.takes_the_lock(f"go mod init order\n{install}go run .", tmp_path, SOURCE=str(place))
    assert MODULE + " v" not in re.sub("=>.*", "", (tmp_path / "go.mod").read_text())


def test_go_get(machine, published, tmp_path):
    (tmp_path / "main.go").write_text(FIRST_LOCK.replace('"holdfast"', f'"{MODULE}"'))
    machine.takes_the_lock(f"go mod init order; go get {MODULE}@latest; go mod tidy; go run .", tmp_path)
    assert re.search(rf"{MODULE} v\d+\.\d+\.\d+\n", (tmp_path / "go.mod").read_text())


def test_go_install_through_a_library(machine, tool, tmp_path):
    install = f'go install {tool}; "$GOBIN"/tool*'
    machine.takes_the_lock(install, tmp_path, GOBIN=str(tmp_path / "from-git"))

    # What Go has downloaded has the layout of a module proxy.
    shutil.copytree(machine.home / "go/pkg/mod/cache/download", tmp_path / "proxy")
    machine.takes_the_lock(install, tmp_path, GOBIN=str(tmp_path / "from-proxy"), GOPROXY=f"file://{tmp_path}/proxy",
                           GOPRIVATE="", GONOSUMDB=HOST, GOMODCACHE=str(tmp_path / "modules"))


def test_the_tests_and_examples_compile_under_a_path(machine, published):
    machine.run("go vet .; go -C examples vet ./...", published / "bindings/go")


@pytest.mark.parametrize("address", ["holdfast", "git@example.test:holdfast.git", "example.test:8443/holdfast"])
def test_an_address_that_go_cannot_fetch_is_refused(machine, address):
    machine.run(f"! scripts/set-go-module {address} && git diff --quiet", machine.home / "holdfast")


def test_a_missing_tool_is_named(machine, tmp_path):
    for name in "bash", "dirname", "uname", "grep", "sed", "cc", "make":
        (tmp_path / name).symlink_to(shutil.which(name))
    printed = machine.run(f"PATH={tmp_path} scripts/build-agent {tmp_path} 2>&1 || echo $?", machine.home / "holdfast")
    assert printed.endswith("cmake pkg-config\n69\n") and "libjansson-dev" in printed
