# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import-not-found, import-untyped"
"""Writes the manual's pages with Zensical, adds the references and the search, and checks the result.

    python make_site.py PARTS SITE

Run it at the root of the tree. PARTS is the folder that scripts/site/build has filled. SITE exists afterwards only if
the check has passed.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import lxml.html
import yaml
from check import faults
from layout import label_cells, make_tabs
from navigation import navigation
from pages import REFERENCES, Page, collect, url_of
from render import parse
from search_data import HEADINGS, search_data

HERE = Path(__file__).resolve().parent
WAY_BACK = (
    '<a href="{}" style="position: fixed; right: 1em; bottom: 2.5em; z-index: 9999; padding: .4em .9em; '
    "border-radius: 1em; background: #3f51b5; color: #fff; font: 14px sans-serif\">Holdfast's manual</a></body>"
)


def as_markdown(page: Page) -> str:
    """Zensical passes HTML on unchanged. Only the headings are Markdown, for its table of contents."""
    blocks = []
    for block in page.body.iterchildren("*"):
        markup = lxml.html.tostring(block, encoding="unicode", with_tail=block.tag not in HEADINGS)
        if block.tag in HEADINGS:
            inner = " ".join(markup[markup.index(">") + 1 : markup.rindex("<")].split())
            markup = f"{'#' * int(block.tag[1])} {inner} {{#{block.get('id')}}}"
        blocks.append(markup)
    return "\n\n".join(blocks) + "\n"


def settings(pages: dict[str, Page]) -> dict[str, object]:
    lines = Path("release.conf").read_text("utf-8").splitlines()
    release = dict(line.split("=", 1) for line in lines if "=" in line and not line.startswith("#"))
    fixed = yaml.safe_load((HERE / "settings.yml").read_text("utf-8"))
    fixed["extra"] |= {"release": release["version"], "repository": release["address"].removesuffix(".git")}
    return {**fixed, "site_url": release["site"] or None, "nav": navigation(pages)}


def run_zensical(pages: dict[str, Page], pictures: set[Path], work: Path) -> Path:
    for page in pages.values():
        file = (work / "docs" / page.url).with_suffix(".md")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(as_markdown(page), "utf-8")
    for picture in pictures:
        file = work / "docs" / url_of(picture)
        file.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(picture, file)
    shutil.copytree(HERE / "theme", work / "theme")
    (work / "mkdocs.yml").write_text(yaml.safe_dump(settings(pages), sort_keys=False), "utf-8")
    subprocess.run([sys.executable, "-m", "zensical", "build"], cwd=work, check=True, stdout=subprocess.DEVNULL)
    (work / "site/404.html").unlink()  # its links would have to know the site's path
    return work / "site"


def add_parts(parts: Path, site: Path) -> None:
    shutil.copytree(parts / "assets", site / "assets", dirs_exist_ok=True)
    shutil.copytree(parts / "api", site / "api", dirs_exist_ok=True)
    for page in (parts / "api").rglob("*.html"):
        link = WAY_BACK.format(os.path.relpath(parts / "index.html", page.parent))
        (site / page.relative_to(parts)).write_text(page.read_text("utf-8").replace("</body>", link), "utf-8")


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    parts, destination = (Path(argument).resolve() for argument in sys.argv[1:])
    shutil.rmtree(destination, ignore_errors=True)
    found, pictures = collect()
    found.append(Page(REFERENCES[Path("bindings/go")], parse((parts / "go.html").read_text("utf-8"))))
    pages = {page.url: page for page in found}
    for page in found:
        make_tabs(page, pages)
        label_cells(page)
    with tempfile.TemporaryDirectory(dir=destination.parent) as work:
        site = run_zensical(pages, pictures, Path(work))
        add_parts(parts, site)
        # A script, because a page that is opened from the disk may not fetch a file.
        (site / "assets/search-data.js").write_text(f"searchData = {json.dumps(search_data(pages, site))};\n")
        if broken := list(faults(site)):
            sys.exit(
                "\n".join(
                    [*broken, "docs: mend these links in the pages' sources. Those of repository/ are outside docs/."]
                )
            )
        site.rename(destination)
    print(f"docs: open {destination}/index.html")


if __name__ == "__main__":
    main()
