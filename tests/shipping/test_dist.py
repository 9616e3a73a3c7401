# SPDX-License-Identifier: MIT
"""The folder that make dist writes."""

import email
import json
import re
import tarfile
import zipfile
from pathlib import Path
from xml.etree import ElementTree

import pytest

from support import BUILD, NATIVE, ROOT, output

DIST = BUILD / "dist"

# The end of each agent's name, its npm package, and the bytes by which its file names its system and its processor.
AGENTS = [
    ("linux-x86_64", "linux-x64", rb"\x7fELF.{14}\x3e\x00"),
    ("linux-aarch64", "linux-arm64", rb"\x7fELF.{14}\xb7\x00"),
    ("windows-x86_64.exe", "win32-x64", rb"MZ.{0,512}PE\x00\x00\x64\x86"),
    ("macos-aarch64", "darwin-arm64", rb"\xcf\xfa\xed\xfe\x0c\x00\x00\x01"),
    ("macos-x86_64", "darwin-x64", rb"\xcf\xfa\xed\xfe\x07\x00\x00\x01"),
]


def test_each_file_has_its_checksum():
    checked = output("env", "-C", DIST, "LC_ALL=C", "sha256sum", "--check", "SHA256SUMS").splitlines()
    files = [file.relative_to(DIST) for file in DIST.rglob("*") if file.is_file() and file.name != "SHA256SUMS"]
    assert sorted(checked) == sorted(f"{file}: OK" for file in files)


@pytest.mark.parametrize(("ending", "package", "header"), AGENTS)
def test_each_package_has_the_agent_of_its_platform(ending, package, header):
    agent = next(DIST.glob(f"holdfast-*-{ending}")).read_bytes()
    assert re.match(header, agent, re.S)
    with tarfile.open(next(DIST.glob(f"holdfast-locks-{package}-*.tgz"))) as archive:
        description = json.load(archive.extractfile("package/package.json"))
        assert [*description["os"], *description["cpu"]] == package.split("-")
        packed = archive.getmember(f"package/{description['bin']['holdfast']}")
        assert packed.mode & 0o111 and archive.extractfile(packed).read() == agent
    classifier = ending.removesuffix(".exe")
    for name in [classifier, "agents"]:
        with zipfile.ZipFile(next(DIST.glob(f"maven/holdfast/holdfast/*/*-{name}.jar"))) as jar:
            assert jar.read(f"holdfast-{classifier}") == agent


def test_the_sources_have_what_the_lgpl_asks_for():
    (sources,) = DIST.glob("holdfast-*-sources.tar.gz")
    with tarfile.open(sources) as archive:
        names = {name.partition("/")[2] for name in archive.getnames()}
    assert {"libraries/mariadb.tar.gz", "libraries/util-linux.tar.gz", "scripts/release/static-libraries",
            "Makefile"} <= names
    assert "holdfast-VERSION-sources.tar.gz" in (DIST / "NOTICES").read_text()


def contents(system):
    """The components that the bill of materials gives for this system's files."""
    bill = json.loads(next(DIST.glob("*.cdx.json")).read_text())
    (names,) = [entry["dependsOn"] for entry in bill["dependencies"] if entry["ref"] == f"holdfast-{system}"]
    return [part for part in bill["components"] if part["bom-ref"] in names and part["type"] == "library"]


def licences(system):
    terms = [part["licenses"][0] for part in contents(system)]
    return {name for term in terms for name in (term.get("expression") or term["license"]["id"]).split(" AND ")}


@pytest.mark.parametrize(("ending", "package"), [agent[:2] for agent in AGENTS])
def test_the_bill_and_the_npm_package_describe_the_agent(ending, package):
    system = ending.partition("-")[0]
    agent = next(DIST.glob(f"holdfast-*-{ending}")).read_bytes()
    in_notices = {version.decode() for version in re.findall(rb"\n======== .* (\d\S+) ========\n", agent)}
    assert in_notices and in_notices == {part["version"] for part in contents(system) if "purl" in part}
    with tarfile.open(next(DIST.glob(f"holdfast-locks-{package}-*.tgz"))) as archive:
        assert set(json.load(archive.extractfile("package/package.json"))["license"].split(" AND ")) == licences(system)
        assert archive.extractfile("package/NOTICES").read().startswith((ROOT / "LICENSE").read_bytes())


@pytest.mark.parametrize(("tag", "system"), [
    ("manylinux_2_28_x86_64", "linux"), ("musllinux_1_2_aarch64", "linux"), ("win_amd64", "windows"),
    ("macosx_13_0_arm64", "macos"),
])
def test_a_wheel_declares_what_it_contains(tag, system):
    (info,) = [part for part in zipfile.Path(next(DIST.glob(f"*-{tag}.whl"))).iterdir() if part.suffix == ".dist-info"]
    metadata = email.message_from_bytes((info / "METADATA").read_bytes())
    assert set(metadata["License-Expression"].split(" AND ")) == licences(system)
    assert metadata.get_all("License-File") == ["LICENSE", "NOTICES"]
    own = json.loads((info / "sboms/holdfast.cdx.json").read_text())["components"]
    assert [part for part in contents(system) if part not in own] == []


def test_the_pom_names_the_licences_of_all_agents():
    pom = ElementTree.parse(next(DIST.glob("maven/holdfast/holdfast/*/*.pom")))
    named = {name.text for name in pom.findall("{*}licenses/{*}license/{*}name")}
    assert named == licences("linux") | licences("macos") | licences("windows")


def test_pip_prefers_the_wheel_with_kerberos():
    pip = Path(output(ROOT / "scripts/tools/python-tools")) / "pip"
    said = output(pip, "install", "--dry-run", "--no-index", "--find-links", DIST, "holdfast-locks")
    assert ".whl" in said and "manylinux_2_28" not in said and "musllinux" not in said


def test_a_program_builds_with_the_archive_of_the_library(tmp_path):
    (library,) = DIST.glob(f"libholdfast-*-linux-{NATIVE}.tar.gz")
    output("tar", "-xf", library, "--strip-components=1", "-C", tmp_path)
    source, program = tmp_path / "order.c", tmp_path / "order"
    source.write_text((ROOT / "docs/guide/c.md").read_text().partition("```c\n")[2].partition("```")[0])
    link = [f"-L{tmp_path}/lib", "-lholdfast", f"-Wl,-rpath,{tmp_path}/lib"]
    output("cc", source, f"-I{tmp_path}/include", *link, "-o", program)
    assert output("env", f"HOLDFAST_STORE=sqlite://{tmp_path}/locks.db", program) == "one at a time"
