# SPDX-License-Identifier: MIT
"""The last step of `make docs`, on a changed copy of the tree."""

import re
import shutil
import subprocess
import sys

import lxml.html
import pytest

BROKEN = {
    "[a page](nowhere.md)": "nowhere.html does not exist",
    "[a heading](python.md#nowhere)": "python.html#nowhere has no such anchor",
    "[a heading here](#nowhere)": "#nowhere has no such anchor",
    "[a source](../../examples/nowhere.c)": "../../examples/nowhere.c does not exist",
    "[a heading outside docs](../../SECURITY.md#nowhere)": "../repository/SECURITY.html#nowhere has no such anchor",
    "![a picture](https://example.org/a.png)": "https://example.org/a.png would be loaded from outside the site",
}
AS_ON_GITHUB = """
## Twice

## 1. `A_b` & c: *d*

## Twice

Text
- outer
  - inner

a | b
--|--
`x \\| y` | z
"""


@pytest.fixture
def tree(built, tmp_path):
    return shutil.copytree(built / "tree", tmp_path / "tree", symlinks=True)


def make_site(built, tree, added):
    with (tree / "docs/guide/go.md").open("a") as page:
        page.write(f"\n{added}\n")
    command = [sys.executable, "scripts/site/make_site.py", built / "parts", tree.parent / "site"]
    return subprocess.run(command, cwd=tree, capture_output=True, text=True, timeout=900)


def test_each_kind_of_broken_link_fails_the_build(built, tree):
    result = make_site(built, tree, "\n\n".join(BROKEN))
    assert result.returncode == 1
    assert sorted(re.findall(r"(?m)^guide/go\.html: (.*)", result.stderr)) == sorted(BROKEN.values())
    assert not (tree.parent / "site").exists()


def test_with_an_address_and_with_markdown_that_only_github_reads_so(built, tree, visit):
    with (tree / "release.conf").open("a") as release:
        release.write("address=example.org/team/holdfast.git\nsite=https://example.org/manual/\n")
    result = make_site(built, tree, AS_ON_GITHUB)
    assert result.returncode == 0, result.stderr

    page = lxml.html.parse(tree.parent / "site/guide/go.html").getroot()
    assert page.xpath("//article/h2/@id")[-2:] == ["1-a_b--c-d", "twice-1"]
    assert page.xpath("//article/ul/li/ul/li/text()")[-1] == "inner"
    assert page.xpath("//article//td/code/text()")[-1] == "x | y"
    assert page.xpath("//link[@rel='canonical']/@href") == ["https://example.org/manual/guide/go.html"]

    visitor = visit(tree.parent / "site")
    visitor.open("index.html")
    assert visitor.tab.get_attribute(".hf-repository", "href") == "https://example.org/team/holdfast"
    visitor.tab.click("article a:text-is('Security')")
    visitor.tab.wait_for_url(f"{visitor.root}repository/SECURITY.html")
