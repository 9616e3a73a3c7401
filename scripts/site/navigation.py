# SPDX-License-Identifier: MIT
"""Derives the site's navigation from the manual's index, docs/README.md."""

from typing import TypeAlias

from pages import Page

Entry: TypeAlias = dict[str, "str | list[Entry]"]
LINKS_OF_A_GROUP = 4


def entry(title: str, url: str, pages: dict[str, Page]) -> Entry:
    """Zensical knows a page by its Markdown file, and takes anything else for a plain link."""
    if url not in pages:
        return {title: url}
    is_folder = pages[url].title.endswith("/")
    keeps_text = is_folder or url.startswith("api/")
    return {title[0].upper() + title[1:] if keeps_text else pages[url].title: url.removesuffix(".html") + ".md"}


def navigation(pages: dict[str, Page]) -> list[Entry]:
    """Each heading with a table gives a section, with that table's links. A row with many links gives a group."""
    index = pages["index.html"]
    entries: list[Entry] = [{"Home": "index.md"}, {"Overview and limits": "repository/index.md"}]
    for heading in index.body.xpath("table/preceding-sibling::h2[1]"):
        section: list[Entry] = []
        for row in heading.xpath("following-sibling::table[1]/tbody/tr"):
            links = [entry(link.text_content(), index.target(link), pages) for link in row.iter("a")]
            label = row[0].text_content()
            section += [{label[0].upper() + label[1:]: links}] if len(links) >= LINKS_OF_A_GROUP else links
        entries.append({heading.text_content(): section})
    return entries
