# SPDX-License-Identifier: MIT
"""What the site holds, and what a browser loads for it."""

import re

import lxml.html
import pytest

# For each reference: a page, its own search box, and a sentence of a comment that it must show.
REFERENCES = [
    ("api/c/holdfast_8h.html", "#MSearchField", "Opens a client of the store"),
    ("api/python/holdfast.html", "input[type=search]", "Return a mutex"),
    ("api/go/index.html", ".hf-search input", "Package holdfast has locks"),
    ("api/node/classes/Store.html", "#tsd-search-input", "Locks are not re-entrant"),
    ("api/java/holdfast/spring/Locked.html", "#search-input", "Annotation Interface Locked"),
]


def kind_of_file(link):
    """Doxygen numbers the files of its search."""
    return re.sub(r".*/|_[0-9a-f]+(?=\.js)", "", link)


def test_no_page_loads_anything_from_outside(built, visit):
    """The build has checked the HTML of all pages. For their scripts and styles, one page of each kind is enough."""
    site = built / "site"
    kinds = {}
    for page in sorted(site.rglob("*.html")):
        folder = page.relative_to(site).parts[:-1]
        loaded = lxml.html.parse(page).xpath("//@src | //link[@rel='stylesheet']/@href")
        kinds[folder[:2] if "api" in folder else folder[:1], frozenset(map(kind_of_file, loaded))] = page
    pages = kinds.values()
    visitor = visit(site)
    for page in pages:
        visitor.open(str(page.relative_to(site)))
    print(f"\nrequests: {visitor.requests} for {len(pages)} pages, with {len(visitor.faults)} faults")


@pytest.mark.parametrize("page, box, sentence", REFERENCES)
def test_a_reference_shows_the_comments_and_searches_within_the_site(built, visit, page, box, sentence):
    visitor = visit(built / "site")
    visitor.open(page)
    assert sentence in visitor.tab.inner_text("body")
    if "node" in page:
        visitor.tab.click("#tsd-search-trigger")
    visitor.tab.locator(box).press_sequentially("lock")
    visitor.tab.wait_for_load_state("networkidle")


def test_python_has_the_functions_that_its_star_import_leaves_out(built):
    reference = lxml.html.parse(built / "site/api/python/holdfast.html").getroot()
    for name in ("all", "wait", "wait_async"):
        assert reference.cssselect(f"section#{name} .docstring")[0].text_content().strip()


def test_the_navigation_has_the_order_of_the_index(built):
    index = lxml.html.parse(built / "site/index.html").getroot()
    listed = index.xpath("//article//table//a/@href")
    navigation = index.xpath("//nav[contains(@class, 'md-nav--primary')]//a/@href[not(starts-with(., '#'))]")
    assert len(listed) > 40
    assert [link.removeprefix("./") for link in navigation[-len(listed) :]] == [
        link.removeprefix("./") for link in listed
    ]


@pytest.mark.parametrize(
    "page", ["index.html", "operation/troubleshooting.html", "man/holdfast.1.html", "api/go/index.html"]
)
def test_a_page_fits_a_telephone(built, visit, page):
    visitor = visit(built / "site", viewport={"width": 360, "height": 700})
    visitor.open(page)
    assert visitor.search("lease")
    assert visitor.tab.evaluate("document.documentElement.scrollWidth") <= 360


@pytest.mark.parametrize("page", ["stores/index.html", "operation/troubleshooting.html", "reference/guards.html"])
def test_a_telephone_cuts_no_table(built, visit, page):
    visitor = visit(built / "site", viewport={"width": 360, "height": 700})
    visitor.open(page)
    edges = visitor.tab.locator("td").evaluate_all("cells => cells.map(cell => cell.getBoundingClientRect().right)")
    assert 0 < max(edges) <= 360


@pytest.mark.parametrize("width", [360, 1400])
def test_each_tab_of_the_home_page_shows_the_first_lock_of_its_guide(built, visit, width):
    visitor = visit(built / "site", viewport={"width": width, "height": 700})
    visitor.open("index.html")
    labels = visitor.tab.locator(".tabbed-labels label").all()
    languages = [label.inner_text().split()[0].lower() for label in labels]
    assert languages == ["shell", "python", "go", "node", "java", "spring", "c"]
    for label, language in zip(labels, languages):
        label.click()
        guide = (built / f"tree/docs/guide/{language}.md").read_text("utf-8")
        code = re.search(r"(?s)## The first lock\n.*?```\w+\n(.*?)```", guide)[1]
        assert visitor.tab.locator(".tabbed-block:visible code").text_content() == code.expandtabs(4)
