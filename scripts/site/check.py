# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import-not-found, import-untyped"
"""Checks the finished site: each link and anchor leads somewhere, and no page names a file to load from outside."""

import os
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote, urlsplit

import lxml.html

# Doxygen and Javadoc come with the system, and some versions write anchors that they do not define. No comment causes
# that: Doxygen links only the names that it knows, and Javadoc fails by itself on a wrong link.
UNCHECKED_ANCHORS = ("api/c/", "api/java/")


def read(file: Path) -> tuple[set[str], set[tuple[str, bool]]]:
    """Return a page's anchors, and its links, each with whether the browser loads it without a click."""
    root = lxml.html.parse(file).getroot()
    anchors = set(root.xpath("//@id | //a/@name"))
    links = {
        (link, element.tag != "a" and element.get("rel") != "canonical") for element, _, link, _ in root.iterlinks()
    }
    return anchors, links


def faults(site: Path) -> Iterator[str]:
    pages = {file: read(file) for file in sorted(site.rglob("*.html"))}
    for file, (_, links) in pages.items():
        name = file.relative_to(site)
        checks_anchors = not str(name).startswith(UNCHECKED_ANCHORS)
        for link, is_loaded in sorted(links):
            parts = urlsplit(link)
            if parts.scheme or parts.netloc:
                if is_loaded and parts.netloc:
                    yield f"{name}: {link} would be loaded from outside the site"
                continue
            target = Path(os.path.normpath(file.parent / unquote(parts.path))) if parts.path else file
            anchor = unquote(parts.fragment)
            if not target.is_relative_to(site) or not target.is_file():
                yield f"{name}: {link} does not exist"
            elif checks_anchors and anchor and target in pages and anchor not in pages[target][0]:
                yield f"{name}: {link} has no such anchor"
