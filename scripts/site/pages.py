# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import-not-found, import-untyped"
"""Collects the site's pages: those of docs/, and each file of the tree that a page links to."""

import os
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote, urlsplit

from lxml.html import HtmlElement
from render import MAN, render

DOCS = Path("docs")
PICTURES = {".svg", ".png"}
# In the site, a link to one of these folders leads to the reference that is made from the comments in it.
REFERENCES = {
    Path("include"): "api/c/index.html",
    Path("bindings/python/src/holdfast"): "api/python/holdfast.html",
    Path("bindings/go"): "api/go/index.html",
    Path("bindings/node/src"): "api/node/index.html",
    Path("bindings/java"): "api/java/index.html",
}


@dataclass
class Page:
    """Its URL is relative to the root of the site, and the links in its body are relative to that URL."""

    url: str
    body: HtmlElement

    @property
    def title(self) -> str:
        return str(self.body.xpath("string(h1)")) or self.url

    def target(self, link: HtmlElement) -> str:
        """Return where a link leads, relative to the root of the site."""
        path, sign, anchor = str(link.get("href")).partition("#")
        return (os.path.normpath(Path(self.url).parent / path) if path else self.url) + sign + anchor


def url_of(path: Path) -> str:
    if path in REFERENCES:
        return REFERENCES[path]
    place = path.relative_to(DOCS) if path.is_relative_to(DOCS) else "repository" / path
    if path.is_dir() or path.name == "README.md":
        place = (place if path.is_dir() else place.parent) / "index"
    name = re.sub(r"(^|/)\.", r"\1dot-", str(place))  # generators and web servers leave out hidden files
    return name if path.suffix in PICTURES else name.removesuffix(".md") + ".html"


def relink(page: Page, source: Path) -> Iterator[Path]:
    """Point the links to their places in the site, and yield the files that they need there."""
    for element, attribute, link, _ in list(page.body.iterlinks()):
        parts = urlsplit(link)
        if parts.scheme or parts.netloc or not parts.path:
            continue
        target = Path(os.path.normpath((source if source.is_dir() else source.parent) / unquote(parts.path)))
        if target.is_absolute() or ".." in target.parts or not target.exists():
            continue  # check.py reports it
        url = os.path.relpath(url_of(target), Path(page.url).parent)
        element.set(attribute, f"{url}#{parts.fragment}" if parts.fragment else url)
        if target not in REFERENCES:
            yield target / "README.md" if (target / "README.md").exists() else target


def collect() -> tuple[list[Page], set[Path]]:
    """Return the pages, and the pictures that they show."""
    pages: dict[Path, Page] = {}
    pictures = set()
    wanted = [Path("README.md"), *DOCS.rglob("*.md"), *MAN.iterdir()]
    while wanted:
        source = wanted.pop()
        if source.suffix in PICTURES:
            pictures.add(source)
        elif source not in pages:
            pages[source] = Page(url_of(source), render(source))
            wanted += relink(pages[source], source)
    return sorted(pages.values(), key=lambda page: page.url), pictures
