# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import-not-found, import-untyped"
"""Gathers the texts that the search box searches: each section of the manual, and each name of the references."""

import re
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import lxml.html
from lxml.html import HtmlElement
from pages import Page

Record = dict[str, str]
HEADINGS = ("h1", "h2", "h3", "h4")
# For each reference: its title, and pairs of XPaths. The first finds a name, and the second leads on to its anchor.
NAMES = {
    "c": (
        "C and C++",
        [
            ("//td[@class='memname']", "preceding::a[@id][1]/@id"),
            ("//td[@class='fieldname']", "a/@id"),
            ("//div[@class='title'][contains(., ' Reference')]", "''"),
        ],
    ),
    "python": ("Python", [("//main/section/@id | //main//div[@class='classattr']/@id", "")]),
    "go": ("Go", [("//article/*[self::h2 or self::h3]/@id | //article//span/@id", "")]),
    "node": ("Node", [("//h1", "''"), ("//h3[@class='tsd-anchor-link']/span", "../@id")]),
    "java": ("Java", [("//h1[@class='title']", "''"), ("//section[@class='detail']/h3", "../@id")]),
}


def text_of(element: HtmlElement) -> str:
    """Return its words, with a line for each paragraph, item or row of a table."""
    markup = " ".join(lxml.html.tostring(element, encoding="unicode", with_tail=False).split())
    markup = re.sub(r"</(p|li|tr|dd)>", "\\g<0>\n", markup)
    return str(lxml.html.fromstring(markup).text_content()).strip()


def descriptions(pages: dict[str, Page]) -> dict[str, set[str]]:
    """Return the words by which other pages name each URL: the texts of links, and the index's "to read" column."""
    words = defaultdict(set)
    for page in pages.values():
        for link in page.body.cssselect("a[href]"):
            words[page.target(link)].add(text_of(link).lower())
    index = pages["index.html"]
    for row in index.body.cssselect("tbody tr"):
        for link in row.iter("a"):
            words[index.target(link)].add(text_of(row[0]))
    return words


def defined_terms(block: HtmlElement) -> list[str]:
    """Return what a table or a list explains: the flags, codes and short terms with which its entries begin."""
    cells = block.xpath(".//td[1][not(code)] | .//td[position() < 3][code and not(text()[normalize-space() != ','])]")
    return [text for text in map(text_of, cells) if len(text.split()) <= 3] + [text_of(dt) for dt in block.iter("dt")]


def sections(page: Page, described: dict[str, set[str]]) -> list[Record]:
    records: list[Record] = []
    for block in page.body.iterchildren("*"):
        if block.tag in HEADINGS:
            url = f"{page.url}#{block.get('id')}" if records else page.url
            links = "\n".join(sorted(described[url]))
            start = {"url": url, "page": page.title, "heading": text_of(block), "links": links}
            records.append({**start, "defines": "", "text": ""})
        elif records:
            records[-1]["defines"] += "".join(f"{term}\n" for term in defined_terms(block))
            records[-1]["text"] += text_of(block) + "\n"
    return records


def name_and_anchor(found: HtmlElement | str, to_anchor: str) -> tuple[str, str]:
    """An id is its own name. Of a text such as "int hf_open" or "Class Lease<T>", the name is the last word."""
    if isinstance(found, str):
        return found, found
    text = re.sub(r"<.*>|\w+ (Template )?Reference.*", "", found.text_content())
    return (text.split() or [""])[-1].lstrip("*&"), found.xpath(f"string({to_anchor})")


def names(site: Path, language: str) -> Iterator[Record]:
    title, paths = NAMES[language]
    for file in sorted((site / "api" / language).rglob("*.html")):
        if "class-use" in file.parts:
            continue  # Javadoc repeats each name there
        page = lxml.html.parse(file)
        for to_name, to_anchor in paths:
            for name, anchor in (name_and_anchor(found, to_anchor) for found in page.xpath(to_name)):
                url = f"{file.relative_to(site)}#{anchor}".rstrip("#")
                yield {"url": url, "page": f"Reference for {title}", "name": name}


def search_data(pages: dict[str, Page], site: Path) -> list[Record]:
    """The manual consists of the pages that its index lists, and the man pages. Sources are left out."""
    index = pages["index.html"]
    listed = {index.target(link) for link in index.body.iter("a")} | {"repository/index.html"}
    described = descriptions(pages)
    manual = [page for url, page in pages.items() if url in listed or url.startswith("man/")]
    records = [record for page in manual if not page.url.startswith("api/") for record in sections(page, described)]
    return records + [record for language in NAMES for record in names(site, language)]
