# SPDX-License-Identifier: MIT
"""The code blocks of docs/guide/jobs.md, recipes.md and shell.md, and a small site for their web servers."""

import re
import urllib.request
from pathlib import Path

from job import TIMEOUT

GUIDE = Path(__file__).parents[3] / "docs/guide"
PAGES = "".join((GUIDE / name).read_text() for name in ("jobs.md", "recipes.md", "shell.md"))
BLOCKS = re.findall(r"(?ms)^```(\w+)\n(.*?)^```$", PAGES)
CRONTABS = [text for language, text in BLOCKS if language == "crontab"]

# The request /slow lasts until the file "answer" exists. Each answer is the worker's pid.
SHOP = """
import os, time
def app(request, respond):
    while request["PATH_INFO"] == "/slow" and not os.path.exists("answer"):
        with open("log", "a") as log:
            log.write(f"tick {os.getpid()}\\n")
        time.sleep(0.05)
    respond("200 OK", [])
    return [b"%d" % os.getpid()]
"""


def recipe(part):
    (text,) = (text for _, text in BLOCKS if part in text)
    return text


def get(path="/", port=8000):
    """Returns the answer, or None."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=TIMEOUT) as answer:
            return answer.read()
    except OSError:
        return None
