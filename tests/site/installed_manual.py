# SPDX-License-Identifier: MIT
"""`make install` includes each page that a message, a header or a man page names, and the pages' links work there.

installed_manual.py CMAKE BUILD
"""

import os
import re
import runpy
import shutil
import subprocess
import sys
from pathlib import Path

TREE = Path(__file__).resolve().parents[2]
LINT = runpy.run_path(str(TREE / "scripts/lint/check-links"))
SOURCES = ["src", "cli", "include", "docs/man", "bindings/go", "bindings/node/src", "bindings/python/src"]


def named_pages():
    """Returns (path, anchor) for all that the sources name."""
    folders = [TREE / name for name in SOURCES] + list(TREE.glob("bindings/java/*/src/main"))
    files = [file for folder in folders for file in folder.rglob("*") if file.is_file()]
    texts = [file.read_text("utf-8", "replace") for file in files if file.suffix not in (".md", ".pyc")]
    named = {found for text in texts for found in re.findall(r"\b(docs/[\w/-]+\.md)(?:#([\w-]+))?", text)}
    assert len(named) > 20, named
    return named


def main():
    cmake, build = sys.argv[1:]
    destination = Path("my folder").resolve()
    shutil.rmtree(destination, ignore_errors=True)
    environment = {**os.environ, "DESTDIR": str(destination)}
    subprocess.run([cmake, "--install", build, "--prefix", "/usr"], env=environment, check=True, capture_output=True)
    os.chdir(destination / "usr/share/doc/holdfast")

    named = [("a message", Path(path), anchor) for path, anchor in sorted(named_pages())]
    linked = [(page, target, anchor) for page in Path().rglob("*.md") for target, anchor in LINT["links"](page)]
    faults = [
        f"{origin} names {target}#{anchor}, which is not installed"
        for origin, target, anchor in named + linked
        if ".." in target.parts or not target.exists() or (anchor and anchor not in LINT["anchors"](target))
    ]
    if faults:
        sys.exit("\n".join(faults))
    assert "(`examples` in the repository)" in Path("docs/README.md").read_text("utf-8")
    print(f"manual: {len(named)} pages that the sources name, and {len(linked)} links, are installed")


if __name__ == "__main__":
    main()
