# SPDX-License-Identifier: MIT
"""The values of release.conf, and which of them are valid."""

import math
import re
from pathlib import Path
from typing import NamedTuple

NUMBER = r"(?:0|[1-9][0-9]*)"
VERSION = rf"{NUMBER}\.{NUMBER}\.{NUMBER}(?:-rc\.[1-9][0-9]*)?"
HOST = r"[a-z0-9-]+(?:\.[a-z0-9-]+)+"
SEGMENT = r"/[A-Za-z0-9_~-][A-Za-z0-9._~-]*"
MAIL = rf"[A-Za-z0-9._+-]+@{HOST}"
GROUP = r"(?:holdfast|[a-z][a-z0-9]*(?:\.[a-z0-9_-]+)+)"


class Refusal(Exception):
    """The reason why the files cannot be changed."""


class Choice(NamedTuple):
    form: str
    meaning: str
    pattern: str


CHOICES = {
    "version": Choice("X.Y.Z", "three numbers, to which a release candidate adds -rc.N", VERSION),
    "address": Choice(
        "HOST/PATH",
        "the repository's host and path, without a user or a port; on a plain git server it ends in .git",
        rf"{HOST}(?:{SEGMENT})+",
    ),
    "site": Choice("URL", "the https URL of the manual, without a port or a query", rf"https://{HOST}(?:{SEGMENT})*/"),
    "maven-group": Choice("GROUP", "a reversed domain in lower case, such as org.example", GROUP),
    "maintainer": Choice(
        "'NAME <MAIL>'",
        "a name without commas or double quotes, and a mail address in angle brackets",
        rf"\w[\w .'&-]*(?<! ) <{MAIL}>",
    ),
    "security-contact": Choice(
        "MAIL|URL", "a mail address or an https URL for confidential reports", rf"{MAIL}|https://{HOST}(?:{SEGMENT})*/?"
    ),
}


def normalise(key: str, value: str) -> str:
    if key == "address":
        value = value.removeprefix("https://").removesuffix("/").removesuffix("/bindings/go")
        return value.removesuffix(".git") if value.startswith("github.com/") else value
    return value.removesuffix("/") + "/" if key == "site" else value


def numbers(version: str) -> list[float]:
    """Returns major, minor, patch and the candidate's number. A final release sorts after its candidates."""
    return [*map(int, re.findall(r"\d+", version)), math.inf][:4]


def check_form(key: str, value: str) -> None:
    if not re.fullmatch(CHOICES[key].pattern, value):
        raise Refusal(f"the {key} must be {CHOICES[key].meaning}, but it is {value!r}")


def check_step(old: str, new: str) -> None:
    major, minor, patch, _ = numbers(new)
    if numbers(new) < numbers(old):
        raise Refusal(f"{new} is older than the present version {old}; to undo a mistake, restore the files with git")
    if major > 1:
        raise Refusal("from 2.0.0 on, Go demands another module path, which would break its users' imports")
    if max(minor, patch) > 255:
        raise Refusal("HF_VERSION has one byte each for the second and third number, so neither may exceed 255")


def choose(file: Path, given: dict[str, str]) -> dict[str, str]:
    """Returns the file's values, with the given ones in their place."""
    old = dict(re.findall(r"^([a-z-]+)=(.*)$", file.read_text(encoding="utf-8"), re.M))
    if old.keys() != CHOICES.keys():
        raise Refusal(f"{file.name} must have exactly these keys: {', '.join(CHOICES)}")
    new = old | {key: normalise(key, value) for key, value in given.items()}
    for key, value in new.items():
        if value or key in {*given, "version", "maven-group"}:
            check_form(key, value)
    check_form("version", old["version"])
    check_step(old["version"], new["version"])
    return new
