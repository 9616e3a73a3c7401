# SPDX-License-Identifier: MIT
"""Reads the code blocks of the manual's pages."""
import os
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
# The pages of the guide whose further recipes are among the examples.
SEQUELS = {
    "guide/c.md": "../examples/c.md",
    "guide/jobs.md": "../examples/shell/jobs.md",
    "guide/recipes.md": "../examples/shell/README.md",
}


class Failure(Exception):
    pass


class Block:
    """A fenced code block, with its expected output and the reason for skipping it, if any."""

    def __init__(self, page, line, language, text, skip_reason):
        self.where = f"{page}:{line}"
        self.language, self.text, self.skip_reason, self.output = language, text, skip_reason, None


def blocks_of(page):
    found, text, start, language, before = [], None, 0, None, ""
    with open(os.path.join(DOCS, page)) as file:
        for number, line in enumerate(file, 1):
            if text is not None and line.rstrip() == "```":
                if language == "output":
                    if not found or found[-1].output is not None:
                        raise Failure(f"{page}:{start}: output block without a command")
                    found[-1].output = "".join(text)
                else:
                    skip_reason = re.match(r"<!-- not run: (.+) -->$", before)
                    found.append(Block(page, start, language, "".join(text), skip_reason and skip_reason[1]))
                text = None
            elif text is not None:
                text.append(line)
            elif line.startswith("```"):
                text, start, language = [], number, line.strip()[3:]
            if text is None and line.strip():
                before = line.strip()
    if text is not None:
        raise Failure(f"{page}:{start}: unterminated block")
    return found


def blocks_with_sequel(page):
    return blocks_of(page) + (blocks_of(SEQUELS[page]) if page in SEQUELS else [])


def matches(expected, output):
    """Compares output with the page, ignoring column widths."""
    pattern = ""
    for line in expected.splitlines():
        if line.strip() == "...":
            pattern += "(?:.*\n)*"
        else:
            parts = re.split(r"\s*\.\.\.\s*", re.sub(" +", " ", line.rstrip()))
            pattern += ".*".join(map(re.escape, parts)) + " ?\n"
    return re.fullmatch(pattern, re.sub(" +", " ", output)) is not None


def block_with(page, part):
    """Returns the text of the only block of a guide's page that contains `part`."""
    (text,) = (block.text for block in blocks_with_sequel(f"guide/{page}") if part in block.text)
    return text


def line_with(page, part):
    (line,) = (line for line in block_with(page, part).splitlines() if part in line)
    return line


def replaced(text, old, new):
    assert old in text, f"the page no longer has {old}"
    return text.replace(old, new)


def cron_command(part):
    """Returns a line of the crontabs in jobs.md without its schedule."""
    return line_with("jobs.md", part).split(maxsplit=5)[5]
