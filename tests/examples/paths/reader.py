# SPDX-License-Identifier: MIT
"""A reader who follows a page of the guide, up to the sentence that ends its path to production.

The reader saves each block whose first line names a file, or appends it if that line says "in FILE". The reader runs
each block of commands in one folder, keeps the shell's variables between them, and compares the output with the page.
A block after "<!-- keeps running -->" starts a server, which lasts until the next such block. One after
"<!-- not run: REASON -->" is left out.
"""
import os
import re
import signal
import socket
import subprocess
import textwrap
from contextlib import ExitStack
from pathlib import Path

from pages import DOCS, matches

from harness import until

TIMEOUT = 1800  # seconds for a block, which may compile Holdfast on a busy machine
END = "is now ready for production"
BLOCK = re.compile(r"(?ms)^(<!-- keeps running -->\n)? *```(\w+)\n(.*?)^ *```\n(?:\n```output\n(.*?)^```$)?")
FILE = re.compile(r"(?:#|//|--|<!--) (in )?([\w/]+\.\w+)(?: -->)?\n")
PLACEHOLDERS = [("= $1", "= ?"), ("= $2", "= ?"), ("$1, $2, $3", "?, ?, ?")]


def path_of(page):
    path, end, _ = (DOCS / "guide" / page).read_text().partition(END)
    assert end, f"{page} does not say where its path ends"
    return re.sub(r"(?ms)^<!-- not run: .*?^```$", "", path)


def changes_for_mysql(page):
    """Returns the pairs of the page's table "in place of, write"."""
    section = path_of(page).partition("## On MySQL and MariaDB")[2].partition("\n## ")[0]
    changes = re.findall(r"(?m)^\| `(.*?)` \| `(.*?)`", section)
    return changes + PLACEHOLDERS if "write `?` for each" in section else changes


class Reader(ExitStack):
    def __init__(self, folder, env, port, changes):
        super().__init__()
        self.folder, self.env, self.port, self.changes = folder, env, port, changes
        self.variables = folder.with_name("variables")
        self.variables.touch()
        self.server = self.enter_context(ExitStack())

    def follow(self, page, check_server):
        """Calls check_server() for each server of the page, after the page's own requests."""
        is_serving = False
        for keeps_running, language, text, output in BLOCK.findall(path_of(page)):
            text = self.changed(textwrap.dedent(text))
            if keeps_running:
                if is_serving:
                    check_server()
                self.serve(text)
                is_serving = True
            elif language == "sh":
                printed = self.run(text)
                assert not output or matches(output, printed), f"{page} shows\n{output}but the output was\n{printed}"
            else:
                self.save(text)
        check_server()

    def changed(self, text):
        for old, new in self.changes:
            text = text.replace(old, new)
        return text

    def save(self, text):
        name = FILE.match(text)
        assert name, f"the first line of this block names no file:\n{text}"
        file = self.folder / name[2]
        file.parent.mkdir(parents=True, exist_ok=True)
        with file.open("a" if name[1] else "w") as opened:
            opened.write(text)

    def start(self, stack, commands, log):
        script = f'. "$0"\n{commands}\nexport -p >"$0"'
        with log.open("w") as output:
            process = subprocess.Popen(["bash", "-eo", "pipefail", "-c", script, self.variables], cwd=self.folder,
                                       env=self.env, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT,
                                       start_new_session=True)
        stack.callback(end, process)
        return process

    def run(self, commands):
        log = self.folder.with_name("output")
        with ExitStack() as stack:
            code = self.start(stack, commands, log).wait(TIMEOUT)
        assert code == 0, f"{commands}has exited with {code}:\n{log.read_text()[-6000:]}"
        return re.sub(r"(?m)^go: .*\n|\x1b\[\d*m", "", log.read_text())  # downloads, and Maven's colours

    def serve(self, commands):
        def has_started():
            assert process.poll() is None, log.read_text()[-6000:]
            return is_listening(self.port)

        self.server.close()
        until(lambda: not is_listening(self.port), "the last server has ended")
        log = self.folder.with_name("server.log")
        process = self.start(self.server, commands, log)
        until(has_started, "the server listens", TIMEOUT, pause=0.2)


def end(process):
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)
    process.wait(TIMEOUT)


def is_listening(port):
    try:
        socket.create_connection(("localhost", port), 60).close()
    except ConnectionError:
        return False
    return True


def copy_of_tree(root, folder):
    """Returns a stand-in for the reader's clone, because the pages build inside it."""
    files = "git ls-files -z --cached --others --exclude-standard"
    subprocess.run(["bash", "-eo", "pipefail", "-c", f'{files} | tar -c --null -T - | tar -x -C "$0"', folder],
                   cwd=root, check=True, timeout=TIMEOUT)
    return Path(folder)
