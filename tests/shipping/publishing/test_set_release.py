# SPDX-License-Identifier: MIT
"""scripts/set-release, and the refusals of scripts/release/check-tag, in a copy of the tree. It needs no build."""

import os
import re
import subprocess
import tomllib
from pathlib import Path
from xml.etree import ElementTree

import pytest

ROOT = Path(__file__).resolve().parents[3]
SECRETS = ["SIGNING_KEY", "MAVEN_CENTRAL_TOKEN", "MAVEN_CENTRAL_URL"]
VERSION = "1.250.0"


def choices(name):
    return (f"--address example.org/{name}.git --site https://example.org/{name} --maven-group org.example.{name} "
            f"--maintainer 'Q & A <{name}@example.org>' --security-contact {name}@example.org")


class Tree:
    def __init__(self, folder):
        self.folder = folder

    def attempt(self, script):
        env = {"PATH": os.environ["PATH"], "HOME": str(self.folder)}
        return subprocess.run(["bash", "-ec", script], cwd=self.folder, env=env, capture_output=True, text=True,
                              timeout=600)

    def run(self, script):
        ended = self.attempt(script)
        assert ended.returncode == 0, ended.stdout + ended.stderr
        return ended.stdout

    def refusal(self, script):
        ended = self.attempt(script)
        assert ended.returncode != 0 and "Traceback" not in ended.stderr, ended.stdout + ended.stderr
        return ended.stderr

    def read(self, name):
        return (self.folder / name).read_text()


@pytest.fixture(scope="module")
def copy(tmp_path_factory):
    copy = Tree(tmp_path_factory.mktemp("tree"))
    subprocess.run([ROOT / "scripts/release/copy-tree", copy.folder], check=True, timeout=600)
    copy.run("""grep -qx '## Unreleased' CHANGELOG.md || sed -i '1a ## Unreleased' CHANGELOG.md
        git init -q; git config user.name test; git config user.email test@example.org
        git add -A; git commit -qm copy; git tag start""")
    return copy


@pytest.fixture
def tree(copy):
    copy.run("git reset -q --hard start")
    return copy


def test_all_places_of_this_tree_agree(tree):
    tree.run("scripts/set-release --check")


def test_the_check_names_each_file_that_a_version_changes_if_it_is_left_behind(tree):
    changed = tree.run(f"scripts/set-release --version {VERSION} >/dev/null; git diff --name-only").split()
    said = tree.refusal("git checkout -q -- . ':!release.conf'; scripts/set-release --check")
    assert set(changed) - set(said.split()) == {"release.conf"}


def test_no_package_or_install_line_keeps_the_old_version(tree):
    old = re.escape(tree.run("scripts/release/setting version").strip())
    tree.run(f"scripts/set-release --version {VERSION}")
    pattern = rf"holdfast[a-z0-9-]*([-:/]|</artifactId><version>){old}"
    assert tree.attempt(f"git grep -nE '{pattern}' -- . ':!CHANGELOG.md'").stdout == ""


def test_past_releases_keep_their_names(tree):
    old = tree.run("scripts/release/setting version").strip()
    sentence = f"Clients of {old} or earlier, such as Holdfast {old}, differ.\n"
    tree.run(f"printf '{sentence}' | tee -a docs/guide/java.md README.md; scripts/set-release --version {VERSION}")
    assert tree.read("docs/guide/java.md").endswith(sentence) and tree.read("README.md").endswith(sentence)
    assert tree.run("git diff --name-only src debian/*.symbols tests") == ""
    assert tree.run("git diff --numstat debian/changelog").split()[:2] == ["6", "0"]


def test_a_second_run_changes_nothing(tree):
    command = f"scripts/set-release --version {VERSION} {choices('first')}"
    tree.run(f"{command}; git commit -qam first; {command}; git diff --exit-code; scripts/lint/check-clean")


def test_the_settings_may_have_the_line_ends_of_windows(tree):
    tree.run(f"scripts/set-release --version {VERSION} {choices('first')}; sed -i 's/$/\\r/' release.conf")
    tree.run(f"git commit -qam new; git tag -f v{VERSION}")
    tree.run(f"{'=x '.join(SECRETS)}=x scripts/release/check-tag v{VERSION}")


def test_another_address_leaves_no_trace_of_the_first(tree):
    tree.run(f"scripts/set-release {choices('second')}; git commit -qam second; git tag -f second")
    tree.run(f"git reset -q --hard start; scripts/set-release {choices('first')}")
    tree.run(f"scripts/set-release {choices('second')}; git diff --exit-code second")
    project = tomllib.loads(tree.read("bindings/python/pyproject.toml"))["project"]
    assert project["urls"] == {"Documentation": "https://example.org/second/", "Source": "https://example.org/second"}
    assert ElementTree.XML(tree.read("bindings/java/pom.xml")).findtext("developers/developer/name") == "Q & A"
    assert tree.read("bindings/go/go.mod").startswith("module example.org/second.git/bindings/go\n")


def test_a_candidate_has_each_registrys_spelling(tree):
    tree.run(f"scripts/set-release --version {VERSION}-rc.2")
    assert f'version = "{VERSION}rc2"' in tree.read("bindings/python/pyproject.toml")
    assert tree.read("debian/changelog").startswith(f"holdfast ({VERSION}~rc.2)")
    assert f"VERSION {VERSION} " in tree.read("CMakeLists.txt") and "## Unreleased" in tree.read("CHANGELOG.md")
    tree.run(f"scripts/set-release --version {VERSION}")
    assert tree.attempt(f"git grep -lE '{VERSION}.?rc'").stdout == "debian/changelog\n"


@pytest.mark.parametrize("option", [
    "--version 1.0", "--version v1.0.0", "--version 1.00.0", "--version 1.250.0-beta", "--version 0.5.0",
    "--version 2.0.0", "--version 1.256.0", "--address holdfast", "--address git@example.org:holdfast.git",
    "--address example.org:8443/holdfast", "--address ''", "--site http://example.org", "--maven-group Example",
    "--maintainer someone@example.org", "--maintainer 'A \"B\" <a@example.org>'", "--security-contact nobody",
    "--check --version 1.250.0",
])
def test_a_bad_value_changes_nothing(tree, option):
    tree.refusal(f"scripts/set-release --maven-group org.example.valid {option}")
    tree.run("git diff --exit-code")


def test_a_place_that_is_gone_changes_nothing(tree):
    tree.run("sed -i '/<revision>/d' bindings/java/pom.xml")
    assert "bindings/java/pom.xml" in tree.refusal(f"scripts/set-release --version {VERSION}")
    assert tree.run("git diff --name-only") == "bindings/java/pom.xml\n"


@pytest.mark.parametrize("language", ["go", "java", "node", "python"])
def test_a_readme_links_to_the_site_and_has_no_relative_link(tree, language):
    tree.run("scripts/set-release --site https://example.org/manual")
    links = re.findall(r"\]\((.*?)\)", tree.read(f"bindings/{language}/README.md"))
    assert links == [f"https://example.org/manual/guide/{language}.html"]


def test_a_release_does_not_start_while_something_is_missing(tree):
    tree.run("sed -i -E 's/^(address|site|maintainer|security-contact)=.*/\\1=/' release.conf")
    tree.run("scripts/set-release --maven-group holdfast")
    said = tree.refusal("scripts/release/check-tag v0.0.1")
    options = ["--address", "--site", "--maintainer", "--security-contact", "--maven-group"]
    assert [word for word in [*options, "needs the tag", *SECRETS] if word not in said] == []

    tree.run(f"scripts/set-release --version {VERSION} {choices('first')}; git commit -qam new; git tag -f v{VERSION}")
    check = f"{'=x '.join(SECRETS)}=x scripts/release/check-tag v{VERSION}"
    tree.run(check)
    assert "other/fork" in tree.refusal(f"GITHUB_SERVER_URL=https://example.org GITHUB_REPOSITORY=other/fork {check}")
    assert "not on the commit" in tree.refusal(f"git commit -q --allow-empty -m later; {check}")


def test_version_1_keeps_the_soname_and_find_package(tree, tmp_path):
    tree.run(f"""scripts/set-release --version {VERSION}
        cmake -G 'Unix Makefiles' -B {tmp_path}/build -DHF_STORES=sqlite -DHF_{{CLI,EXAMPLES,TESTS,BENCH}}=OFF""")
    assert "-soname,libholdfast.so.0 " in (tmp_path / "build/src/CMakeFiles/holdfast.dir/link.txt").read_text()
    (tmp_path / "CMakeLists.txt").write_text("""cmake_minimum_required(VERSION 3.25...4.4)
        project(user NONE)
        find_package(Holdfast ${OLDEST} REQUIRED PATHS ${CMAKE_SOURCE_DIR} NO_DEFAULT_PATH)""")
    tree.run(f"cd {tmp_path}; cp build/HoldfastConfigVersion.cmake .; touch HoldfastConfig.cmake")
    tree.run(f"cmake -S {tmp_path} -B {tmp_path}/older -DOLDEST=0.5")
    assert "compatible" in tree.refusal(f"cmake -S {tmp_path} -B {tmp_path}/newer -DOLDEST=1.251")
