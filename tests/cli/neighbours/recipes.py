# SPDX-License-Identifier: MIT
"""The code blocks of the pages about the command, and a small site for their web servers."""

import re
import urllib.request
from pathlib import Path

from job import TIMEOUT

ROOT = Path(__file__).parents[3]
FILES = [*(f"docs/guide/{name}.md" for name in ("jobs", "recipes", "shell")), "examples/shell/jobs.md",
         "examples/shell/README.md"]
PAGES = "".join((ROOT / file).read_text() for file in FILES)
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
