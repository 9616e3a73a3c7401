# SPDX-License-Identifier: MIT
"""A folder in which the manual's commands run. run_guide.py says what is substituted there."""
import ctypes
import grp
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
import time

from pages import ROOT, Failure

HERE = os.environ.get("HF_TEST_DIR", os.getcwd())
LIBC = ctypes.CDLL(None)
TIMEOUT = 60  # seconds per block; generous, for a busy machine
NOON_ZONE = f"Etc/GMT{time.gmtime().tm_hour - 12:+}"  # no day ends there while the test runs

SLEEP = """#!/bin/sh
case $1 in
0) exit 0 ;;
1) awaited=asleep ;;
60) : >asleep; exec /bin/sleep 60 ;;
*) : >asleep; awaited=go ;;
esac
try=0
while [ $try -lt 1200 ] && [ ! -e $awaited ]; do
    /bin/sleep 0.05
    try=$((try + 1))
done
"""

PKG_CONFIG_FILE = """Name: holdfast
Description: the library in the build tree
Version: 0
Cflags: -I{include}
Libs: -L{folder} -Wl,-rpath,{folder} -lholdfast
"""


def die_with_parent():
    LIBC.prctl(1, signal.SIGKILL)  # PR_SET_PDEATHSIG


class Sandbox:
    """A working directory with fake programs and a store. Only this run uses the store of `url`.

    That URL stands for locks.example. With `on_url` it is the default store too, which is otherwise a file.
    """

    def __init__(self, holdfast, name, url, on_url):
        self.dir = os.path.join(HERE, "guide-" + name)
        self.url, self.on_url = url, on_url
        subprocess.run(["rm", "-rf", self.dir], check=True)
        os.makedirs(self.path("bin"))
        if " " in self.dir:  # the pages do not quote the paths for which this one stands
            self.links = tempfile.TemporaryDirectory()
            link = os.path.join(self.links.name, name)
            os.symlink(self.dir, link)
            self.dir = link
        os.symlink(holdfast, self.path("bin/holdfast"))
        os.symlink(shutil.which("sqlite3"), self.path("bin/sqlite3"))  # newest-clients puts another one on the PATH
        for program in "report", "mailer", "docker", "gunicorn", "nginx":
            self.program(program, f'#!/bin/sh\necho {program} "$@" >>"$RAN"\n')
        self.program("sleep", SLEEP)
        for script in (ROOT / "examples/shell").glob("*.sh"):
            os.symlink(script, self.path(script.name))
        self.count = 0
        self.has_jobs = False  # whether the last block may have left a periodic job

    def path(self, name):
        return os.path.join(self.dir, name)

    def program(self, name, text):
        with open(self.path("bin/" + name), "w") as file:
            file.write(text)
        os.chmod(self.path("bin/" + name), 0o755)

    def add_compilers(self, library):
        """Makes cc, c++ and pkg-config use the library in the build tree."""
        for name, variable in ("cc", "CC"), ("c++", "CXX"):
            compiler = shutil.which(os.environ.get(variable, name))
            self.program(name, f'#!/bin/sh\nexec {shlex.quote(compiler)} -Wall -Wextra -Werror "$@"\n')
        with open(self.path("holdfast.pc"), "w") as file:
            file.write(PKG_CONFIG_FILE.format(include=shlex.quote(os.path.join(ROOT, "include")),
                                              folder=shlex.quote(os.path.dirname(library))))
        pkg_config = shlex.quote(shutil.which("pkg-config"))
        self.program("pkg-config", f'#!/bin/sh\nPKG_CONFIG_PATH=.:$PKG_CONFIG_PATH exec {pkg_config} "$@"\n')

    def forget_programs(self):
        """Removes the record of the programs that ran and slept."""
        for name in "go", "asleep", "ran":
            if os.path.exists(self.path(name)):
                os.unlink(self.path(name))

    def empty_store(self):
        self.count += 1
        if self.url.startswith("redis:"):
            subprocess.run(["redis-cli", "-u", self.url, "FLUSHDB"], check=True, stdout=subprocess.DEVNULL)
            return

        def listed(subcommand, *lists):
            answer = json.loads(self.run(["holdfast", subcommand, "--json"], "emptying the store"))
            return dict.fromkeys(entry["name"] for key in lists for entry in answer.get(key, []))

        for name in listed("ls", "locks"):
            self.run(["holdfast", "break", "--yes", name], "emptying the store")
        for name in listed("ls", "marks"):
            self.run(["holdfast", "forget", name], "emptying the store")
        for name in listed("jobs", "jobs") if self.has_jobs else ():  # a job's history outlives its marks
            self.run(["holdfast", "jobs", "--forget", name], "emptying the store")

    def substitute(self, text):
        group = grp.getgrgid(os.getegid()).gr_name
        for name, value in (("redis://locks.example", self.url), ("/var/lib/locks", self.path("shared")),
                            ("/usr/bin/", self.path("bin/")), ("/usr/local/bin/", self.path("bin/")),
                            ("-g lockers", "-g " + group), ("group=lockers", "group=" + group),
                            ("Europe/Berlin", NOON_ZONE), ("/etc/holdfast", self.path("etc")),
                            ("--every '*/5 ", f"--every '{(time.gmtime().tm_min - 1) % 5}/5 ")):
            text = text.replace(name, value)
        text = re.sub(r"(?m)^export HOLDFAST_STORE=sqlite:( .*)?$|HOLDFAST_STORE=sqlite: ", "", text)
        is_local = not self.on_url or self.url.startswith("sqlite:")
        return re.sub(" --require-shared,?", "", text) if is_local else text

    def environment(self, extra_env):
        env = {k: v for k, v in os.environ.items() if not k.startswith("HOLDFAST")}
        env.update(PATH=self.path("bin") + ":/usr/local/bin:/usr/bin:/bin", SHELL="/bin/sh", RAN=self.path("ran"),
                   LC_ALL="C.UTF-8", TZ=NOON_ZONE)
        env["HOLDFAST_STORE"] = self.url if self.on_url else f"sqlite://{self.dir}/locks{self.count}.db"
        env.update(extra_env)
        return env

    def start(self, argv, extra_env):
        return subprocess.Popen(argv, cwd=self.dir, env=self.environment(extra_env or {}), text=True,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                start_new_session=True, preexec_fn=die_with_parent)

    def run(self, argv, where, extra_env=None):
        """Returns the command's output. The command must exit with 0 before the timeout."""
        process = self.start(argv, extra_env)
        try:
            output, _ = process.communicate(timeout=TIMEOUT)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            raise Failure(f"{where}: did not end in {TIMEOUT} s") from None
        if process.returncode != 0:
            raise Failure(f"{where}: exited with {process.returncode}:\n{output}")
        return output

    def ran(self):
        try:
            with open(self.path("ran")) as file:
                return file.read().splitlines()
        except FileNotFoundError:
            return []
