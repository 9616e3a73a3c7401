# SPDX-License-Identifier: MIT
"""A browser, and a web server on loopback that has the site below a sub-path."""

import contextlib
import functools
import http.server
import os
import shutil
import tempfile
import threading
from pathlib import Path

import pytest
from playwright.sync_api import sync_playwright

QUIET_BROWSER = """--disable-gpu --disable-quic --no-first-run --disable-background-networking
    --disable-component-update --disable-sync""".split()


class Handler(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *arguments):
        pass


@contextlib.contextmanager
def serving(site):
    with tempfile.TemporaryDirectory() as root:
        Path(root, "below").mkdir()
        Path(root, "below/manual").symlink_to(site)
        with http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Handler, directory=root)) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            yield f"http://127.0.0.1:{server.server_port}/below/manual/"
            server.shutdown()


@pytest.fixture(scope="session")
def built():
    """The folder with the site, and with the tree and the parts that it was made from."""
    return Path(os.environ["HF_BUILD"], "docs")


@pytest.fixture(scope="session")
def browser():
    chromium = shutil.which("chromium")
    assert chromium, "chromium is not on the PATH; scripts/install-packages browser installs it"
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=chromium, args=QUIET_BROWSER)


class Visitor:
    """A tab that records what goes wrong. It sends no request that would leave the site."""

    def __init__(self, context, root):
        self.root, self.faults, self.requests = root, [], 0
        context.set_default_timeout(120_000)
        context.route("**/*", self.on_request)
        context.on("response", lambda reply: reply.status < 400 or self.faults.append(f"{reply.status}: {reply.url}"))
        self.tab = context.new_page()
        self.tab.on("pageerror", lambda error: self.faults.append(f"{self.tab.url}: {error}"))

    def on_request(self, route):
        self.requests += 1
        if route.request.url.startswith(self.root):
            route.continue_()
        else:
            self.faults.append(f"outside the site: {route.request.url}")
            route.abort()

    def open(self, page):
        self.tab.goto(self.root + page)

    def search(self, query):
        """Types into the search box, and returns the pages that it shows."""
        self.tab.get_by_role("searchbox").fill(query)
        self.tab.wait_for_function(
            "query => document.querySelector('.hf-search ol').dataset.query === query", arg=query
        )
        links = self.tab.locator(".hf-search a:visible").evaluate_all("links => links.map(link => link.href)")
        return [link.removeprefix(self.root).partition("#")[0] for link in links]


@pytest.fixture
def visit(browser):
    """Returns a function that gives a Visitor of a site's folder. The test fails if that has recorded a fault."""
    visitors = []
    with contextlib.ExitStack() as stack:

        def start(site, from_disk=False, **options):
            root = f"{site.as_uri()}/" if from_disk else stack.enter_context(serving(site))
            visitors.append(Visitor(stack.enter_context(browser.new_context(**options)), root))
            return visitors[-1]

        yield start
    assert [fault for visitor in visitors for fault in visitor.faults] == []
