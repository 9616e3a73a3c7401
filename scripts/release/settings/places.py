# SPDX-License-Identifier: MIT
"""The places that repeat a value of release.conf.

A place is known by the text around it, and never by its old value. So a sentence about a past release stays as it is.
"""

import json
import re
from datetime import UTC, datetime
from email.utils import format_datetime
from pathlib import Path
from xml.sax.saxutils import escape

from .choices import GROUP, VERSION, Refusal

# The files that tell users how to install today's release.
INSTRUCTIONS = [
    "README.md",
    "bindings/*/README.md",
    "docs/guide/*.md",
    "docs/operation/install.md",
    "docs/operation/laptops.md",
    "examples/spring/*/pom.xml",
]
MODULE = r"holdfast(?:-parent|-shedlock|-spring-integration|-spring-boot-starter)?"


class Edits:
    """The new texts of the files. They are kept in memory, so that a refusal leaves all files as they were."""

    def __init__(self, root: Path, values: dict[str, str]) -> None:
        self.root = root
        self.values = values
        self.texts: dict[Path, str] = {}
        self.version = values["version"]
        self.repository = values["address"] and "https://" + values["address"]
        self.web_page = self.repository.removesuffix(".git")
        self.name, _, self.mail = values["maintainer"].removesuffix(">").partition(" <")

    def read(self, name: str | Path) -> str:
        file = self.root / name
        return self.texts[file] if file in self.texts else file.read_text(encoding="utf-8")

    def write(self, name: str | Path, text: str) -> None:
        self.texts[self.root / name] = text

    def replace(self, name: str, pattern: str, new: str) -> None:
        """Replaces the first match, which the file must have."""
        text, count = re.subn(pattern, lambda _: new, self.read(name), count=1, flags=re.M)
        if not count:
            raise Refusal(f"nothing in {name} matches {pattern}; restore that text, or change {Path(__file__).name}")
        self.write(name, text)

    def replace_all(self, globs: list[str], pattern: str, template: str) -> None:
        for glob in globs:
            for file in sorted(self.root.glob(glob)):
                self.write(file, re.sub(pattern, template, self.read(file), flags=re.M))


def edit_settings(edits: Edits) -> None:
    for key, value in edits.values.items():
        edits.replace("release.conf", f"^{key}=.*", f"{key}={value}")


def edit_library(edits: Edits) -> None:
    """A release candidate's library and command have the version of the release that they are to become."""
    final = edits.version.partition("-")[0]
    edits.replace("CMakeLists.txt", r"(?<=^project\(holdfast VERSION )\S+", final)
    for part, number in zip(["MAJOR", "MINOR", "PATCH"], final.split(".")):
        edits.replace("include/holdfast.h", rf"(?<=^#define HF_VERSION_{part} )\d+", number)
    edits.replace_all(["docs/man/*.[1-9]"], r"^\.Os Holdfast .*", f".Os Holdfast {final}")
    edits.replace_all(["README.md"], r"(?<=This is version )\d+\.\d+", final.rpartition(".")[0])


def edit_python(edits: Edits) -> None:
    file = "bindings/python/pyproject.toml"
    edits.replace(file, r"^version = .*", f'version = "{edits.version.replace("-rc.", "rc")}"')
    lines = [
        edits.name and f'maintainers = [{{ name = "{edits.name}", email = "{edits.mail}" }}]\n',
        edits.values["site"] and f'urls.Documentation = "{edits.values["site"]}"\n',
        edits.web_page and f'urls.Source = "{edits.web_page}"\n',
    ]
    edits.replace(file, r"(?<=writes maintainers and urls here\.\n)(.+\n)*", "".join(lines))


def edit_node(edits: Edits) -> None:
    repository = {"type": "git", "url": f"git+{edits.web_page}.git", "directory": "bindings/node"}
    members = {
        "version": edits.version,
        "homepage": edits.values["site"],
        "repository": edits.repository and repository,
        "author": edits.values["maintainer"],
    }
    for file in ["package.json", "bindings/node/package.json"]:
        old = json.loads(edits.read(file))
        new = old | {key: value for key, value in members.items() if value}
        if new != old:
            edits.write(file, json.dumps(new, indent=2, ensure_ascii=False) + "\n")
    own_version = r'("name": "holdfast-locks",\s+"version": ")[^"]+'
    edits.replace_all(["bindings/node/package-lock.json"], own_version, rf"\g<1>{edits.version}")


def scm_element(edits: Edits) -> str:
    return f"""\
  <scm child.scm.url.inherit.append.path="false" child.scm.connection.inherit.append.path="false"
       child.scm.developerConnection.inherit.append.path="false">
    <url>{edits.web_page}</url>
    <connection>scm:git:{edits.repository}</connection>
    <developerConnection>scm:git:{edits.repository}</developerConnection>
  </scm>
"""


def edit_java(edits: Edits) -> None:
    parent = "bindings/java/pom.xml"
    edits.replace(parent, r"(?<=<revision>)[^<]+", edits.version)
    developer = f"<developer><name>{escape(edits.name)}</name><email>{edits.mail}</email></developer>"
    elements = [
        edits.values["site"] and f"  <url>{edits.values['site']}</url>\n",
        edits.repository and scm_element(edits),
        edits.name and f"  <developers>\n    {developer}\n  </developers>\n",
    ]
    edits.replace(parent, r"(?<=scm and developers here\. -->\n)(.*\n)*?(?=  <modules>)", "".join(elements))
    group = rf"(?<=<groupId>){GROUP}(?=</groupId>\s*<artifactId>{MODULE}<)"
    edits.replace_all([parent, "bindings/java/*/pom.xml", *INSTRUCTIONS], group, edits.values["maven-group"])


def edit_go(edits: Edits) -> None:
    """Without an address, the module keeps its path, which scripts/set-go-module may have set."""
    if edits.repository:
        module = edits.values["address"] + "/bindings/go"
        edits.replace("bindings/go/go.mod", r"^module .*", f"module {module}")
        edits.replace_all(INSTRUCTIONS, r'(go get |import ")[^\s"]+/bindings/go\b', rf"\g<1>{module}")
        edits.replace_all(INSTRUCTIONS, r"https://\S+(?=/releases/download/v\S+/holdfast-)", edits.web_page)


def edit_debian(edits: Edits) -> None:
    if edits.name:
        edits.replace("debian/control", r"(?<=^Maintainer: ).*", edits.values["maintainer"])
    if edits.web_page:
        edits.replace("debian/control", r"^(Homepage: .*\n)?(?=Standards-Version)", f"Homepage: {edits.web_page}\n")
    heading = f"holdfast ({edits.version.replace('-', '~')}) "
    if not edits.read("debian/changelog").startswith(heading):
        maintainer = re.findall(r"^Maintainer: (.*)", edits.read("debian/control"), re.M)[0]
        trailer = f" -- {maintainer}  {format_datetime(datetime.now(UTC))}"
        entry = f"{heading}bookworm; urgency=medium\n\n  * New release; see CHANGELOG.md.\n\n{trailer}\n\n"
        edits.write("debian/changelog", entry + edits.read("debian/changelog"))
    if edits.name:
        edits.replace("debian/changelog", r"(?<=^ -- ).*>", edits.values["maintainer"])


def edit_instructions(edits: Edits) -> None:
    group, version = edits.values["maven-group"], edits.version
    for pattern, template in [
        (rf"(<artifactId>{MODULE}</artifactId>\s*<version>){VERSION}", rf"\g<1>{version}"),  # for Maven
        (rf"(?<![\w.-]){GROUP}:({MODULE}):{VERSION}", rf"{group}:\1:{version}"),  # for Gradle
        (rf"`[a-z0-9_/-]+/({MODULE})/{VERSION}/", rf"`{group.replace('.', '/')}/\1/{version}/"),  # a repository's path
        (rf"(holdfast(?:-[a-z][a-z0-9]*)*-){VERSION}", rf"\g<1>{version}"),  # the name of a release's file
        (rf"(?<=/releases/download/v){VERSION}(?=/holdfast-)", version),
    ]:
        edits.replace_all(INSTRUCTIONS, pattern, template)


def edit_pages(edits: Edits) -> None:
    if "-" not in edits.version and f"\n## {edits.version} " not in edits.read("CHANGELOG.md"):
        today = datetime.now(UTC).date()
        edits.replace("CHANGELOG.md", r"^## Unreleased$", f"## {edits.version} ({today})")
    if site := edits.values["site"]:
        for language in ["go", "java", "node", "python"]:
            guide = f"[the guide for {language.title()}]({site}guide/{language}.html)"
            line = f"The manual is at <{site}>. Begin with {guide}."
            edits.replace_all([f"bindings/{language}/README.md"], r"^The manual is .*", line)
    if contact := edits.values["security-contact"]:
        text = f"Please report a vulnerability to <{contact}>. Do not describe it in a public issue.\n"
        edits.replace("SECURITY.md", r"(?<=^## Reporting a vulnerability\n\n)(.+\n)+", text)


def changes(root: Path, values: dict[str, str]) -> dict[Path, str]:
    """Returns the new text of each file that disagrees with the values."""
    edits = Edits(root, values)
    packages = [edit_library, edit_python, edit_node, edit_java, edit_go, edit_debian]
    for edit in [edit_settings, *packages, edit_instructions, edit_pages]:
        edit(edits)
    return {file: text for file, text in sorted(edits.texts.items()) if text != file.read_text(encoding="utf-8")}
