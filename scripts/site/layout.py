# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import-not-found, import-untyped"
"""Adds what GitHub's Markdown cannot express: tabs, and tables that fit a narrow screen."""

import copy
import sys

from lxml.html import HtmlElement
from lxml.html.builder import CLASS, DIV, FOR, INPUT, LABEL, A, P
from pages import Page

FIRST_CODE = "h2[@id=$anchor]/following-sibling::*[self::h2 or @class='highlight'][1][self::div]"


def example(page: Page, link: HtmlElement, pages: dict[str, Page]) -> HtmlElement:
    """Return the first code of the section to which the link leads, so that the test of that section covers the tab."""
    url, _, anchor = page.target(link).partition("#")
    code = pages[url].body.xpath(FIRST_CODE, anchor=anchor) if url in pages else []
    if not code:
        sys.exit(f"{page.url}: a tab needs code, but {url}#{anchor} has none; link to a section with a code block")
    guide = A("Install it, and read on", href=link.get("href").partition("#")[0])
    return DIV(CLASS("tabbed-block"), copy.deepcopy(code[0]), P(guide))


def make_tabs(page: Page, pages: dict[str, Page]) -> None:
    """Replace each list of links after the comment "tabs" with the theme's tabs."""
    for number, items in enumerate(page.body.xpath("comment()[normalize-space() = 'tabs']/following-sibling::ul[1]")):
        links = {f"tab-{number}-{place}": link for place, link in enumerate(items.iter("a"))}
        buttons = [INPUT(type="radio", name=f"tabs-{number}", id=tab) for tab in links]
        buttons[0].set("checked", "checked")
        labels = DIV(CLASS("tabbed-labels"), *(LABEL(FOR(tab), link.text_content()) for tab, link in links.items()))
        content = DIV(CLASS("tabbed-content"), *(example(page, link, pages) for link in links.values()))
        attributes = {"class": "tabbed-set tabbed-alternate", "data-tabs": f"{number}:{len(links)}"}
        page.body.replace(items, DIV(attributes, *buttons, labels, content))


def label_cells(page: Page) -> None:
    """Give each cell its column's heading, which manual.css shows where the columns have no room side by side."""
    for table in page.body.iter("table"):
        headings = [heading.text_content() for heading in table.xpath("thead/tr/th")]
        for row in table.xpath("tbody/tr"):
            for cell, heading in zip(row, headings):
                cell.set("data-heading", heading)
