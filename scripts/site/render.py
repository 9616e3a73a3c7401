# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import-not-found, import-untyped"
"""Turns a file or folder of the tree into the HTML of a page. All paths are relative to the root of the tree."""

import html
import re
import subprocess
from pathlib import Path

import lxml.html
from lxml.html import HtmlElement
from markdown_it import MarkdownIt
from mdit_py_plugins.anchors import anchors_plugin
from pygments import highlight
from pygments.formatters import HtmlFormatter
from pygments.lexers import TextLexer, find_lexer_class_by_name, find_lexer_class_for_filename
from pygments.util import ClassNotFound

MAN = Path("docs/man")
# Zensical's own parser differs from GitHub's in lists, tables and anchors. This one follows the same specification.
MARKDOWN = MarkdownIt("commonmark").enable(["table", "strikethrough"]).use(anchors_plugin, max_level=6)


def parse(text: str) -> HtmlElement:
    """Return an element that holds the blocks of this HTML, with its code highlighted."""
    body = lxml.html.fragment_fromstring(text, create_parent="div")
    for code in body.cssselect("pre > code"):
        try:
            lexer = find_lexer_class_by_name(code.get("class", "").removeprefix("language-"))
        except ClassNotFound:
            lexer = TextLexer
        coloured = lxml.html.fragment_fromstring(highlight(code.text or "", lexer(), HtmlFormatter(wrapcode=True)))
        block = code.getparent()
        block.getparent().replace(block, coloured)
    return body


def man_page(path: Path) -> HtmlElement:
    title = f"{path.stem}({path.suffix[1:]})"
    text = subprocess.check_output(["mandoc", "-T", "html", "-O", "fragment,man=%N.%S", path], encoding="utf-8")
    text = re.sub(r"(</?h)([12])", lambda tag: f"{tag[1]}{int(tag[2]) + 1}", text)
    text = re.sub(r'<span class="Pa">docs/([\w/-]+\.md)</span>', r'<a href="../\1">docs/\1</a>', text)
    body = parse(f'<h1 id="top">{title}</h1>{text}')
    for table in body.cssselect("table.head, table.foot"):
        table.drop_tree()
    for wrapper in body.cssselect(".manual-text, section, a.permalink, a.In"):
        wrapper.drop_tag()
    for reference in body.cssselect("a.Xr"):
        if not (MAN / reference.get("href")).exists():  # a page of the system
            reference.drop_tag()
    return body


def source_file(path: Path) -> HtmlElement:
    lexer = find_lexer_class_for_filename(path.name)
    language = lexer.aliases[0] if lexer else "text"
    code = html.escape(re.sub(r"[\0-\x08\x0b-\x1f]", "\ufffd", path.read_text("utf-8", "replace")))
    return parse(f'<h1 id="top">{path}</h1><pre><code class="language-{language}">{code}</code></pre>')


def folder(path: Path) -> HtmlElement:
    names = sorted(entry.name + "/" * entry.is_dir() for entry in path.iterdir())
    items = "".join(f'<li><a href="{name}">{name}</a></li>' for name in names)
    return parse(f'<h1 id="top">{path}/</h1><ul>{items}</ul>')


def render(path: Path) -> HtmlElement:
    if path.is_dir():
        return folder(path)
    if path.parent == MAN:
        return man_page(path)
    if path.suffix == ".md":
        return parse(MARKDOWN.render(path.read_text("utf-8")))
    return source_file(path)
