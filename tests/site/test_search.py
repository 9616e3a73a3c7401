# SPDX-License-Identifier: MIT
"""The site's search box finds the right pages."""

from pathlib import Path

import pytest


def rounds():
    """Returns the lists of searches.txt, each with pairs of a query and its right pages."""
    blocks = Path(__file__).with_name("searches.txt").read_text("utf-8").split("\n\n")
    lines = [[line.split(" | ") for line in block.splitlines() if not line.startswith("#")] for block in blocks]
    return [[(query, pages.split()) for query, pages in block] for block in lines if block]


@pytest.mark.parametrize("searches", rounds())
def test_all_but_two_searches_have_the_right_page_among_the_first_three(built, visit, searches):
    visitor = visit(built / "site")
    visitor.open("guide/tutorial.html")
    found = 0
    for query, right in searches:
        shown = [page.removesuffix(".html").replace("/index", "/README") for page in visitor.search(query)[:3]]
        if set(shown) & set(right):
            found += 1
        else:
            print(f"\nmissed: {query}: {' '.join(shown)}", end="")
    print(f"\nsearch: {found} of {len(searches)} have the right page among the first three")
    assert len(searches) >= 15
    assert found >= len(searches) - 2


@pytest.mark.parametrize(
    "language, name",
    [
        ("c", "hf_acquire_stoppable"),
        ("python", "wait_async"),
        ("go", "Store.TryLock"),
        ("node", "hasCode"),
        ("java", "asLock"),
    ],
)
def test_a_name_leads_to_its_reference(built, visit, language, name):
    visitor = visit(built / "site")
    visitor.open("index.html")
    assert any(page.startswith(f"api/{language}/") for page in visitor.search(name))
    visitor.tab.locator(f".hf-search a[href*='/api/{language}/']").click()
    visitor.tab.wait_for_url("**/api/**")
    assert name in visitor.tab.inner_text("body")


def test_the_keyboard_is_enough_also_from_the_disk(built, visit):
    visitor = visit(built / "site", from_disk=True)
    visitor.open("stores/etcd.html")
    visitor.tab.keyboard.press("/")
    visitor.tab.keyboard.type("redis sentinal")
    visitor.tab.keyboard.press("Enter")
    visitor.tab.wait_for_url("**/stores/redis.html#sentinel")


@pytest.mark.parametrize("query", ["qqqqzzzz", "the", "(*", "<script>zzzz"])
def test_a_query_without_known_words_is_answered(built, visit, query):
    visitor = visit(built / "site")
    visitor.open("index.html")
    visitor.search(query)
    assert visitor.tab.locator(".hf-search li:visible").count() > 0
