# SPDX-License-Identifier: MIT
"""Each client installs outside the checkout as docs/languages.md says, and runs README's example."""

import os
import re
import subprocess

import pytest
from support import BUILD, NATIVE, ROOT

pytestmark = pytest.mark.skipif(NATIVE != "x86_64", reason="the manual names the files for x86_64")


def block(page, language, word=""):
    blocks = re.findall(rf"```{language}\n(.*?)```", (ROOT / page).read_text(), re.S)
    return next(text for text in blocks if word in text)


@pytest.fixture
def run(tmp_path):
    def run(script, **more):
        env = {name: value for name, value in os.environ.items() if not name.startswith("HOLDFAST")}
        env.update(more, DIST=str(BUILD / "dist"), HOLDFAST_STORE=f"sqlite://{tmp_path}/locks.db")
        ended = subprocess.run(["sh", "-ec", script], cwd=tmp_path, env=env, capture_output=True, text=True,
                               timeout=900)
        assert ended.returncode == 0 and ended.stdout.endswith("one at a time\n"), ended.stdout + ended.stderr

    return run


@pytest.mark.parametrize("source", [str(ROOT), "example.org/holdfast.git"])
def test_go(run, tmp_path, source):
    (tmp_path / "holdfast").symlink_to(BUILD / "holdfast-static")
    (tmp_path / "main.go").write_text(
        'package main\nimport ("context"; "fmt"; "holdfast")\n'
        "func main() { if err := work(context.Background()); err != nil { panic(err) } }\n"
        f"func work(ctx context.Context) error {{\n{block('README.md', 'go')}return nil\n}}\n"
    )
    install = block("docs/languages.md", "sh", "go mod")
    if source.endswith(".git"):
        install = install.replace("/bindings/go", "/bindings/go@HEAD")
    (tmp_path / "git").write_text(
        f'[url "file://{ROOT}"]\ninsteadOf = https://example.org/holdfast.git\n'
        'insteadOf = https://example.org/holdfast\n'
    )
    run(f"go mod init order\n{install}PATH=$PWD:$PATH go run .", SOURCE=source, GOPRIVATE="example.org",
        GIT_CONFIG_GLOBAL=str(tmp_path / "git"), GIT_ALLOW_PROTOCOL="file:https", GOMODCACHE=str(tmp_path / "_modules"),
        GOFLAGS="-modcacherw")


def test_node(run, tmp_path):
    (tmp_path / "order.mjs").write_text(block("README.md", "js"))
    run(f"npm init -y\n{block('docs/languages.md', 'sh', 'npm')}node order.mjs", npm_config_offline="true")


def test_java(run, tmp_path):
    (tmp_path / "Order.java").write_text(
        f"class Order {{ public static void main(String[] a) throws Exception {{\n{block('README.md', 'java')}}} }}"
    )
    run(block("docs/languages.md", "sh", "java -cp"))
