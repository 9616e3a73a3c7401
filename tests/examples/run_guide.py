# SPDX-License-Identifier: MIT
"""Runs every command of the manual's practical pages, and compares its output with the page.

  run_guide.py HOLDFAST ROOT REDIS-URL
  run_guide.py HOLDFAST ROOT URL recipes
  run_guide.py HOLDFAST ROOT URL c LIBRARY

Each page runs twice, on SQLite and on Redis, in its own directory and database. Each block starts with an empty store,
but the tutorial's share one, and so do the shell blocks of jobs.md. A block's output must match the ```output block
that follows it, where "..." matches any text, or any lines if it stands alone.
systemd units are checked with systemd-analyze. The commands in units, crontabs and Kubernetes YAML are run.
A block in any other language fails, unless "<!-- not run: REASON -->" precedes it. HF_CASE selects runs
by name, such as "recipes-redis". The pages in examples/shell run after recipes.md and jobs.md.

The second form runs recipes.md and jobs.md on any store. It leaves out the blocks that need a feature which,
by the table in stores/README.md, the store lacks. Both forms run the opening example of the store's own page.

The third form runs c.md and the README's program on SQLite, with the shared library LIBRARY. It saves each block of C
or C++ under the name in its first line, and the page's own commands compile and run it. $CC and $CXX name the
compilers, and a warning is an error. "sleep" is the real one there.

The test substitutes the host locks.example, the group lockers, the folders in /etc, /usr and /var, and the default
store. Programs such as "report" only record that they ran. "sleep" is replaced, so that load does not matter:
"sleep 1" waits until a longer sleep has begun, and that lasts until the block reaches its "wait". Only "sleep 60"
really sleeps, because the example terminates it. Zones and offsets keep each block within one period.
"""
import concurrent.futures
import glob
import itertools
import os
import re
import shlex
import signal
import subprocess
import sys
import time
import urllib.parse

import yaml
from pages import DOCS, Failure, blocks_of, blocks_with_sequel, matches
from sandbox import TIMEOUT, Sandbox

HOLDFAST, ROOT, URL = sys.argv[1:4]
ONLY_RECIPES = sys.argv[4:] == ["recipes"]
LIBRARY = sys.argv[5] if sys.argv[4:5] == ["c"] else None
SCHEME = URL.partition(":")[0]
PAGES = ["guide/tutorial.md", "guide/shell.md", "guide/recipes.md", "guide/migration.md", "guide/jobs.md",
         "operation/README.md", "operation/troubleshooting.md"]
# The first two forms check only the text of these pages.
PROSE_PAGES = ["guide/concepts.md", "guide/c.md", "../examples/c.md", "reference/guards.md",
               "../src/transaction/statements.md", "reference/errors.md", "reference/metrics.md"]
STORE_PAGES = {"mysql": "databases", "postgresql": "databases", "redis-sentinel": None, "redis-cluster": None}
CASE = os.environ.get("HF_CASE", "")

# The rows of the table of features that say "no" for some store, and the commands that need them.
FEATURES = {"semaphore": r"--permits|rate-limit\.sh", "tokens": r"holdfast lock|maintenance\.sh",
            "`once`": r"holdfast\W+(once|jobs)|--sequence|(barrier|pause)\.sh"}


def compare(block, output):
    if block.output is not None and not matches(block.output, output):
        raise Failure(f"{block.where}: the page shows\n{block.output}\nbut the output was\n{output}")


def run_sh(sandbox, block):
    text = re.sub(r"(?m)^wait\b", ": >go; wait", sandbox.substitute(block.text))
    compare(block, sandbox.run(["sh", "-euc", text], block.where))
    if block.output is None and "-- report" in block.text and not sandbox.ran():
        raise Failure(f"{block.where}: nothing was run")


def run_python(sandbox, block):
    compare(block, sandbox.run([sys.executable, "-B", "-c", sandbox.substitute(block.text)], block.where))


def run_beside_lingering(sandbox, where, argv, extra_env):
    """On ZooKeeper the first machine's holdfast stays for the time of --at-least."""
    first, deadline = sandbox.start(argv, extra_env), time.monotonic() + TIMEOUT
    try:
        while not sandbox.ran() and time.monotonic() < deadline:
            time.sleep(0.05)
        sandbox.run(argv, where, extra_env)
    finally:
        os.killpg(first.pid, signal.SIGKILL)
        first.communicate(timeout=TIMEOUT)


def run_job(sandbox, where, argv, extra_env):
    """Checks that the job runs once. Where the job promises it, a machine with a late clock starts it too."""
    if SCHEME == "zookeeper" and "--at-least" in " ".join(argv):
        run_beside_lingering(sandbox, where, argv, extra_env)
    else:
        for _ in range(2 if re.search("--at-least|holdfast once", " ".join(argv)) else 1):
            sandbox.run(argv, where, extra_env)
    if len(sandbox.ran()) != 1:
        raise Failure(f"{where}: {' '.join(argv)} ran its command {len(sandbox.ran())} times")


def run_crontab(sandbox, block):
    extra_env, lines = {}, 0
    for line in sandbox.substitute(block.text).splitlines():
        setting = re.match(r"(\w+)=(.*)$", line)
        job = re.match(r"(\S+\s+){5}(.*)$", line)
        if setting:
            extra_env[setting[1]] = setting[2]
        elif job and "%" not in job[2]:
            run_job(sandbox, block.where, ["sh", "-euc", job[2]], extra_env)
            lines += 1
        elif line.strip():
            raise Failure(f"{block.where}: invalid crontab line: {line}")
    if not lines:
        raise Failure(f"{block.where}: no job")


def run_ini(sandbox, block):
    name = re.match(r"# (\S+\.(service|timer))\n", block.text)
    if not name:
        raise Failure(f"{block.where}: the first line must be a comment with the unit's file name")
    text = sandbox.substitute(block.text)
    with open(sandbox.path(name[1]), "w") as file:
        file.write(text)
    output = sandbox.run(["systemd-analyze", "verify", sandbox.path(name[1])], block.where)
    if sandbox.dir in output:
        raise Failure(f"{block.where}: systemd says\n{output}")
    extra_env = dict(re.findall(r"(?m)^Environment=(\w+)=(.*)$", text))
    for command in re.findall(r"(?m)^ExecStart=(.*)$", text):
        run_job(sandbox, block.where, shlex.split(command), extra_env)


def run_yaml(sandbox, block):
    pod = yaml.safe_load(sandbox.substitute(block.text))["spec"]["jobTemplate"]["spec"]["template"]["spec"]
    for container in pod["containers"]:
        extra_env = {one["name"]: one["value"] for one in container["env"] if "value" in one}
        run_job(sandbox, block.where, container["command"], extra_env)


RUNNERS = {"sh": run_sh, "python": run_python, "crontab": run_crontab, "ini": run_ini, "yaml": run_yaml}


def missing_features():
    with open(os.path.join(DOCS, "stores", "README.md")) as file:
        (table,) = (part for part in file.read().split("\n\n") if part.startswith("| | `sqlite:`"))
    heads, *rows = ([text.strip() for text in line.split("|")] for line in table.splitlines())
    (column,) = (number for number, head in enumerate(heads) if f"`{SCHEME}:`" in head)
    return [feature for feature in FEATURES for row in rows if row[1].startswith(feature) and row[column] == "no"]


def leave_out_unserved(blocks):
    for feature in missing_features():
        for block in blocks:
            if re.search(FEATURES[feature], block.text):
                block.skip_reason = f"{SCHEME}: has no {feature}"


def case_name(page, on_url):
    topic = os.path.basename(page.removesuffix(".md").removesuffix("/README"))
    return f"{topic}-{SCHEME if on_url else 'embedded'}"


def is_followed_in_order(block):
    page = block.where.partition(":")[0]
    return page == "guide/tutorial.md" or (page == "guide/jobs.md" and block.language == "sh")


def run_page(page, blocks, number, on_url):
    name = case_name(page, on_url)
    sandbox = Sandbox(HOLDFAST, name, URL if ONLY_RECIPES else f"{URL}/{number}", on_url)
    failures, continues = [], False
    for block in sorted(blocks, key=is_followed_in_order):
        if block.skip_reason:
            continue
        try:
            if block.language not in RUNNERS:
                raise Failure(f"{block.where}: '{block.language}' is not run, and no reason is given")
            sandbox.forget_programs()
            if not continues:
                sandbox.empty_store()
            continues = is_followed_in_order(block)
            sandbox.has_jobs = "--every" in block.text
            RUNNERS[block.language](sandbox, block)
        except Failure as failure:
            failures.append(f"{name}: {failure}")
    return failures


def run_c_page(blocks):
    """Each program must be followed by the commands that compile and run it, and by their output."""
    sandbox = Sandbox(HOLDFAST, "c", URL, on_url=False)
    sandbox.add_compilers(LIBRARY)
    os.unlink(sandbox.path("bin/sleep"))
    failures = []
    for program, commands in itertools.zip_longest(blocks[::2], blocks[1::2]):
        try:
            name = re.match(r"(?:/\*|//) (\w+\.(?:c|cpp))\b", program.text)
            if not name or not commands or name[1] not in commands.text.split() or commands.output is None:
                raise Failure(f"{program.where}: expected a program with its file name, its commands and their output")
            with open(sandbox.path(name[1]), "w") as file:
                file.write(program.text)
            sandbox.count += 1  # an empty store
            run_sh(sandbox, commands)
            print(f"{program.where}: compiled and ran {name[1]}")
        except Failure as failure:
            failures.append(str(failure))
    return failures if blocks else ["a page has no program"]


def on_own_servers(example):
    """Gives an example's URL the test's hosts and database. Its scheme, folder and options stay."""
    shown, own = urllib.parse.urlsplit(example), urllib.parse.urlsplit(URL)
    if not shown.netloc:
        return example
    query = "&".join(dict.fromkeys(filter(None, f"{shown.query}&{own.query}".split("&"))))
    return shown._replace(netloc=own.netloc, path=own.path or shown.path, query=query).geturl()


def run_opening_example(page):
    block = blocks_of(f"stores/{page}.md")[0]
    sandbox = Sandbox(HOLDFAST, f"opening-{SCHEME}", URL, on_url=False)
    sandbox.program("../report.sh", '#!/bin/sh\necho report >>"$RAN"\n')
    sandbox.program("../mailer", '#!/bin/sh\necho mailer >>"$RAN"\n')
    os.mkdir(sandbox.path("shared"))
    setting, commands = sandbox.substitute(block.text).split("\n", 1)
    url = on_own_servers(re.search(rf"\b{SCHEME}:[^\s']*", setting)[0])
    try:
        run_job(sandbox, block.where, ["sh", "-euc", commands], {"HOLDFAST_STORE": url})
    except Failure as failure:
        return [str(failure)]
    print(f"{block.where}: ran on {url}")
    return []


def check_text(page, text, manual, header):
    """Checks that the options, functions and links in the prose exist."""
    prose = re.sub(r"(?ms)^```.*?^```$", "", text)
    without_anchors = re.sub(r"#[\w-]+\)", ")", prose)
    for option in re.findall(r"`(?!systemctl |docker )[^`]*?(--[a-z][a-z-]+)", without_anchors):
        if option != "--version" and not re.search(rf"\bFl -{option[2:]}\b", manual):
            yield f"{page}: holdfast(1) does not document {option}"
    for word in re.findall(r"\b(?:hf|HF)_\w+", prose):
        if not re.search(rf"\b{word}\b", header):
            yield f"{page}: no public header declares {word}"
    for link in re.findall(r"\]\(([^)#]+)", prose):
        if "://" not in link and not os.path.exists(os.path.join(DOCS, os.path.dirname(page), link)):
            yield f"{page}: broken link to {link}"


def check_texts(pages):
    with open(os.path.join(ROOT, "docs", "man", "holdfast.1")) as file:
        manual = file.read()
    header = "".join(open(path).read() for path in glob.glob(os.path.join(ROOT, "include/**/*.h"), recursive=True))
    texts = {page: open(os.path.join(DOCS, page)).read() for page in pages}
    with open(os.path.join(ROOT, "bindings", "node", "src", "error.ts")) as file:
        client_codes = " ".join(re.findall(r"'(HF_\w+)'", file.read()))  # some, such as HF_EAGENT, do not exist in C
    for page, text in texts.items():
        yield from check_text(page, text, manual, f"{header} {client_codes}")
    known = subprocess.run([HOLDFAST, "--version"], check=True, capture_output=True, text=True).stdout
    for scheme in re.findall(r"`([a-z][a-z+-]+):(?:/[^`]*)?`", "".join(texts.values())):
        if not re.search(rf"[ (]{re.escape(scheme)}[ )\n]", known):
            yield f"the manual mentions {scheme}:, which holdfast --version does not list"
    for status in re.findall(r"(?m)^    (HF_\w+) = -?\d+,? +/\*", header[:header.index("hf_status_name")]):
        if f"`{status}`" not in texts["reference/errors.md"]:
            yield f"reference/errors.md: {status} is not documented"
    for code in re.findall(r"(?m)^\.It (\d+)$", manual[manual.index(".Sh EXIT STATUS"):]):
        if f"| Exit code {code} |" not in texts["reference/errors.md"]:
            yield f"reference/errors.md: the exit code {code} is not documented"
    for field in re.findall(r"(?m)^\| `(\w+)`", texts["operation/README.md"]):
        if not field.startswith("HF_") and not re.search(rf" {field};", header):
            yield f"operation/README.md: admin.h has no field {field}"


def main():
    if LIBRARY:
        readme = list(itertools.dropwhile(lambda block: block.language != "c", blocks_of("../README.md")))
        guide = [block for block in blocks_with_sequel("guide/c.md") if not block.skip_reason]
        failures = run_c_page(readme) + run_c_page(guide)
        sys.exit("\n".join(f"FAILED: {failure}" for failure in failures) or 0)
    blocks = {page: blocks_with_sequel(page) for page in PAGES}
    failures = list(check_texts(PAGES + PROSE_PAGES))
    jobs = [(page, on_url) for page in PAGES for on_url in (False, True) if CASE in case_name(page, on_url)]
    if ONLY_RECIPES:
        jobs = [("guide/recipes.md", True)]
        blocks["guide/recipes.md"] += blocks["guide/jobs.md"]
        blocks["guide/recipes.md"] += [block for block in blocks["guide/shell.md"] if "fee.sh" in block.text]
        leave_out_unserved(blocks["guide/recipes.md"])
    with concurrent.futures.ThreadPoolExecutor(2 * len(PAGES)) as pool:
        running = [pool.submit(run_page, page, blocks[page], number, on_url)
                   for number, (page, on_url) in enumerate(jobs)]
        for one in running:
            failures += one.result()
    if page := STORE_PAGES.get(SCHEME, SCHEME):
        failures += run_opening_example(page)
    for failure in failures:
        print("FAILED:", failure)
    for page, on_url in jobs:
        run = [block for block in blocks[page] if not block.skip_reason]
        compared = sum(block.output is not None for block in run)
        print(f"{case_name(page, on_url)}: {len(run)} blocks run, {compared} outputs compared")
        for block in blocks[page]:
            if block.skip_reason:
                print(f"{block.where}: not run: {block.skip_reason}")
    sys.exit(1 if failures or not any(blocks.values()) else 0)


main()
