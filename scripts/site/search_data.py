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
# For each reference: its title, and the elements that hold a name.
NAMES = {
    "c": ("C and C++", "td.memname, td.fieldname, div.title"),
    "python": ("Python", "main section[id], main div[id]"),
    "go": ("Go", "article h2[id], article h3[id], article span[id]"),
    "node": ("Node", ".tsd-page-title h1, h3.tsd-anchor-link"),
    "java": ("Java", "h1.title, section.detail h3"),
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


def name_and_anchor(language: str, element: HtmlElement) -> tuple[str, str]:
    text = re.sub(r"<.*|\b(Struct|Class|File) (Template )?Reference.*", "", element.text_content().strip())
    name = element.get("id") if language in ("python", "go") else "".join(re.findall(r"[\w.:/-]+", text)[-1:])
    own = (
        "ancestor-or-self::*[self::h2 or self::h3 or self::span or self::section or self::div[@class='classattr']]/@id"
    )
    anchors = element.xpath("(preceding::a[@id][1] | a[@id])/@id" if element.tag == "td" else own)
    return name, anchors[-1] if anchors else ""


def names(site: Path, language: str) -> Iterator[Record]:
    title, selector = NAMES[language]
    for file in sorted((site / "api" / language).rglob("*.html")):
        if "class-use" in file.parts or re.search(r"^(dir_|package-)|(-members|_source)$", file.stem):
            continue  # such pages repeat the names of others
        for element in lxml.html.parse(file).getroot().cssselect(selector):
            name, anchor = name_and_anchor(language, element)
            url = f"{file.relative_to(site)}#{anchor}".rstrip("#")
            yield {"url": url, "page": f"Reference for {title}", "name": name}


def search_data(pages: dict[str, Page], site: Path) -> list[Record]:
    """The manual consists of the pages that its index lists, and the man pages. Signposts and sources are left out."""
    index = pages["index.html"]
    listed = {index.target(link) for link in index.body.iter("a")} | {"repository/index.html"}
    described = descriptions(pages)
    manual = [page for url, page in pages.items() if url in listed or url.startswith("man/")]
    records = [record for page in manual if not page.url.startswith("api/") for record in sections(page, described)]
    return records + [record for language in NAMES for record in names(site, language)]
