# SPDX-License-Identifier: MIT
"""Reads the code of the manual's pages."""

import re

from support import ROOT

RECIPES = "examples/python/README.md"


def examples_of(page, language="python"):
    """Yield each block of code with an id that names its page and its heading, as in docs/guide/python.md#tests."""
    heading = ""
    blocks_and_headings = r"^```(\w*)\n(.*?)^```|^#+ ([^\n]*)"
    for marked_as, code, title in re.findall(blocks_and_headings, (ROOT / page).read_text("utf-8"), re.M | re.S):
        heading = title.lower().replace(" ", "-") or heading
        if marked_as == language:
            yield f"{page}#{heading}", code


def example_with(text, page, language="python"):
    """Return the one block of a page that contains the text."""
    (code,) = [code for _, code in examples_of(page, language) if text in code]
    return code
