# SPDX-License-Identifier: MIT
"""Job control on a real pseudo-terminal, with bash as the shell where a shell is needed."""
import fcntl
import json
import os
import pty
import select
import signal
import struct
import termios

import pytest

from conftest import HOLDFAST, ONCE, SHORT_LEASE, until


class Terminal:
    """A program as the session leader of a terminal of its own."""

    def __init__(self, sandbox, *argv):
        self.text = b""
        self.seen = 0
        self.sandbox = sandbox
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            fcntl.ioctl(0, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 200, 0, 0))
            os.chdir(sandbox.dir)
            for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGHUP, signal.SIGTSTP):
                signal.signal(number, signal.SIG_DFL)
            os.execvpe(argv[0], argv, {**sandbox.env, "PS1": "$ ", "TERM": "xterm", "HOLDFAST": HOLDFAST})
        self.status = None

    def drain(self, seconds=0.02):
        while self.fd is not None and select.select([self.fd], [], [], seconds)[0]:
            try:
                more = os.read(self.fd, 65536)
            except OSError:
                return False
            if not more:
                return False
            self.text += more
        return True

    def type(self, text):
        os.write(self.fd, text.encode())

    def expect(self, text):
        """Waits for text after what was expected before."""
        def arrived():
            self.drain()
            at = self.text.find(text.encode(), self.seen)
            if at < 0:
                return False
            self.seen = at + len(text)
            return True
        try:
            until(arrived, f"{text!r} on the terminal")
        except AssertionError as problem:
            raise AssertionError(f"{problem}; there is: {self.text[self.seen:]!r}") from None

    def foreground(self):
        return os.tcgetpgrp(self.fd)

    def hang_up(self):
        os.close(self.fd)
        self.fd = None

    def wait(self):
        """The wait status."""
        def ended():
            if self.fd is not None:
                self.drain(0)
            pid, status = os.waitpid(self.pid, os.WNOHANG)
            if pid:
                self.status = status
            return pid
        if self.status is None:
            until(ended, "the session leader ends")
        return self.status

    def close(self):
        if self.status is None:
            os.kill(self.pid, signal.SIGKILL)
            os.waitpid(self.pid, 0)
        if self.fd is not None:
            os.close(self.fd)


@pytest.fixture
def terminal(sandbox):
    terminals = []

    def make(*argv):
        terminals.append(Terminal(sandbox, *argv))
        return terminals[-1]
    yield make
    for tty in terminals:
        tty.close()


@pytest.fixture
def shell(terminal):
    bash = terminal("bash", "--norc", "--noprofile", "--noediting", "-i")
    bash.expect("$ ")
    bash.type("bind 'set enable-bracketed-paste off' 2>/dev/null; stty -echo\n")
    bash.expect("$ ")
    return bash


# Tests that type Ctrl-Z run this in bash. dash starts commands with vfork, and cannot be stopped while its child is
# stopped before the exec. That also happens without holdfast.
LOOP = "while :; do sleep 0.05; done"


def test_ctrl_c_reaches_the_command_once(sandbox, terminal):
    tty = terminal(HOLDFAST, "run", "n", "--", "sh", "-c", f"trap 'echo x >>count; exit 7' INT; echo up; {LOOP}")
    tty.expect("up")
    tty.type("\x03")
    assert os.waitstatus_to_exitcode(tty.wait()) == 7
    assert sandbox.lines("count") == ["x"]
    assert sandbox.is_free("n")


def test_ctrl_c_that_ends_the_command_ends_run_by_the_same_signal(sandbox, terminal):
    tty = terminal(HOLDFAST, "run", "n", "--", "sh", "-c", f"echo up; {LOOP}")
    tty.expect("up")
    tty.type("\x03")
    assert os.waitstatus_to_exitcode(tty.wait()) == -signal.SIGINT
    assert sandbox.is_free("n") and sandbox.processes() == {}


def test_ctrl_backslash(sandbox, terminal):
    tty = terminal(HOLDFAST, "run", "n", "--", "sh", "-c", f"ulimit -c 0; echo up; {LOOP}")
    tty.expect("up")
    tty.type("\x1c")
    assert os.waitstatus_to_exitcode(tty.wait()) == 131
    assert sandbox.is_free("n")


def test_ctrl_c_during_the_wait(sandbox, terminal):
    sandbox.hold("n")
    tty = terminal(HOLDFAST, "run", "n", "--", "sh", "-c", ": >started")
    tty.expect("waiting for n")
    tty.type("\x03")
    assert os.waitstatus_to_exitcode(tty.wait()) == -signal.SIGINT
    # Only the holder's FIFO remains, even before another client has cleaned up.
    assert len(os.listdir(sandbox.path("locks.db-clients"))) == 1
    until(lambda: len(sandbox.claims("n")) == 1, "the waiter leaves the queue")
    assert not os.path.exists(sandbox.path("started"))


def test_ctrl_s_does_not_delay_acquire_or_release(sandbox, terminal):
    """The status line cannot be written, but the lock is still acquired and released."""
    holder = sandbox.hold("n", script="while [ ! -e go ]; do sleep 0.02; done")
    tty = terminal(HOLDFAST, "run", "--verbose", "n", "--", "sh", "-c", ": >done")
    tty.expect("waiting for n")
    tty.type("\x13")
    sandbox.touch("go")
    assert sandbox.wait(holder) == 0
    until(lambda: os.path.exists(sandbox.path("done")), "the command runs")
    until(lambda: sandbox.is_free("n"), "the name is free")
    tty.type("\x11")
    tty.expect("released n")
    assert tty.wait() == 0


def test_ctrl_c_stops_the_script_around_it(sandbox, shell):
    with open(sandbox.path("script"), "w") as file:
        file.write(f'"$HOLDFAST" run n -- sh -c "echo up; {LOOP}"\n: >went-on\n')
    shell.type("bash script\n")
    shell.expect("up")
    shell.type("\x03")
    shell.expect("$ ")
    shell.type("echo code $?\n")
    shell.expect("code 130")
    assert not os.path.exists(sandbox.path("went-on"))


def test_the_wait_is_shown_and_erased(sandbox, terminal):
    holder = sandbox.hold("n", "--note", "the night job", script="while [ ! -e go ]; do sleep 0.02; done")
    other = sandbox.start("run", "n", "true")
    sandbox.await_waiter("n")
    tty = terminal(HOLDFAST, "run", "n", "echo", "it is mine")
    tty.expect("\r\x1b[Kholdfast: waiting for n (")
    tty.expect(f":{holder.pid} (holdfast, the night job) since ")
    tty.expect("place 2 in the queue")
    tty.expect(sandbox.store[:30])  # as much as fits in any case
    sandbox.touch("go")
    # Redrawn on one row: no new line before it is erased.
    tty.expect("\r\x1b[Kit is mine")
    assert b"\n" not in tty.text[:tty.text.index(b"it is mine")]
    assert tty.wait() == 0 and sandbox.wait(other) == 0


def test_the_shown_line_fits_the_terminal(sandbox, terminal):
    sandbox.hold("n" * 300)
    tty = terminal(HOLDFAST, "run", "-w", "2.5", "n" * 300, "true")
    tty.expect("waiting for n")
    assert os.waitstatus_to_exitcode(tty.wait()) == 75
    tty.drain()
    drawn = tty.text.split(b"\r\x1b[K")[1]
    assert 150 < len(drawn) < 200


def test_doctor_breaks_its_lines_between_words(sandbox, terminal):
    tty = terminal("bash", "--norc", "-c", 'stty cols 50; "$HOLDFAST" doctor')
    tty.expect("SQLite")
    assert os.waitstatus_to_exitcode(tty.wait()) == 0
    tty.drain()
    lines = tty.text.decode().split("\r\n")
    first = next(number for number, line in enumerate(lines) if "synchronous" in line)
    last = next(number for number in range(first + 1, len(lines)) if not lines[number].startswith(" "))
    wrapped = lines[first:last]
    assert len(wrapped) > 1 and max(map(len, wrapped)) < 55
    texts = {item["topic"]: item["text"] for item in json.loads(sandbox.run("doctor", "--json").out)["findings"]}
    assert " ".join(wrapped).split()[2:] == texts["synchronous"].split()


def test_ctrl_z_stops_both_and_fg_continues_both(sandbox, shell):
    # Without the trap, bash ignores a Ctrl-C that arrives when a sleep has just ended.
    loop = "trap 'exit 130' INT; echo up; while :; do echo x >>beat; sleep 0.02; done"
    shell.type(f'"$HOLDFAST" run n -- bash -c "{loop}"; echo code $?\n')
    shell.expect("up")
    until(lambda: sandbox.lines("beat"), "beats")
    shell.type("\x1a")
    shell.expect("Stopped")
    shell.type("echo back\n")
    shell.expect("back")
    count = len(sandbox.lines("beat"))
    os.sched_yield()
    shell.drain(0.3)
    assert len(sandbox.lines("beat")) <= count + 1
    assert not sandbox.is_free("n")
    shell.type("fg\n")
    until(lambda: len(sandbox.lines("beat")) > count + 3, "it goes on")
    shell.type("\x1a")
    shell.expect("Stopped")
    count = len(sandbox.lines("beat"))
    shell.type("bg\n")
    until(lambda: len(sandbox.lines("beat")) > count + 3, "it goes on in the background")
    shell.type("echo shell $((1 + 1)) has the terminal\n")
    shell.expect("shell 2 has the terminal")
    shell.type("fg\n")
    shell.expect("run n")
    until(lambda: shell.foreground() != shell.pid, "the job has the terminal")
    shell.type("\x03")
    shell.type("echo end $((40 + 2))\n")
    shell.expect("end 42")
    assert sandbox.is_free("n")


def test_the_command_reads_the_terminal(sandbox, shell):
    shell.type('"$HOLDFAST" run n -- sh -c "read x; echo got \\$x"\n')
    shell.type("a line\n")
    shell.expect("got a line")
    shell.expect("$ ")


def test_the_command_is_in_the_foreground_from_its_start(sandbox, shell):
    script = 'import os; print("mine" if os.tcgetpgrp(0) == os.getpgrp() else "not mine")'
    shell.type(f"\"$HOLDFAST\" run n -- python3 -c '{script}'\n")
    shell.expect("mine")
    assert b"not mine" not in shell.text
    shell.expect("$ ")
    assert shell.foreground() == shell.pid


def test_in_a_pipeline_the_command_gets_the_terminal_when_it_asks(sandbox, shell):
    shell.type('"$HOLDFAST" run n -- sh -c "read x; echo got \\$x" | cat\n')
    shell.type("a line\n")
    shell.expect("got a line")
    shell.expect("$ ")


def test_ctrl_c_in_a_pipeline(sandbox, shell):
    shell.type(f"\"$HOLDFAST\" run n -- sh -c 'trap \"echo x >>count; exit 3\" INT; echo up; {LOOP}' | cat\n")
    shell.expect("up")
    shell.type("\x03")
    shell.expect("$ ")
    until(lambda: sandbox.lines("count") == ["x"], "it got the signal once")
    until(lambda: sandbox.is_free("n"), "free")


def test_a_background_job_that_reads_stops_until_fg(sandbox, shell):
    shell.type('"$HOLDFAST" run n -- sh -c "read x; echo got \\$x" &\n')
    shell.expect("$ ")
    until(lambda: sandbox.claims("n"), "held")
    until(lambda: stopped_jobs(shell), "stopped by reading")
    assert shell.foreground() == shell.pid
    shell.type("fg\n")
    shell.type("a line\n")
    shell.expect("got a line")
    shell.expect("$ ")


def stopped_jobs(shell):
    shell.drain()
    before = len(shell.text)
    shell.type("jobs\n")
    shell.drain(0.1)
    return b"Stopped" in shell.text[before:]


def test_a_background_job_leaves_the_terminal_alone(sandbox, shell):
    shell.type('"$HOLDFAST" run n -- sh -c ": >up; until [ -e go ]; do sleep 0.02; done; : >done" &\n')
    until(lambda: os.path.exists(sandbox.path("up")), "start")
    assert shell.foreground() == shell.pid
    sandbox.touch("go")
    until(lambda: os.path.exists(sandbox.path("done")), "end")
    shell.type("wait; echo code $?\n")
    shell.expect("code 0")


def test_run_stopped_from_elsewhere_and_continued_by_fg(sandbox, shell):
    """The shell takes its terminal back, and the command gets it again, without asking for it."""
    with open(sandbox.path("front.py"), "w") as file:
        file.write("import os, time\nlast = None\nwhile True:\n"
                   "    front = os.tcgetpgrp(0) == os.getpgrp()\n"
                   "    if front != last:\n        print('at the front' if front else 'at the back', flush=True)\n"
                   "    last = front\n    time.sleep(0.01)\n")
    shell.type('"$HOLDFAST" run n -- python3 front.py\n')
    shell.expect("at the front")
    os.kill(sandbox.claims("n")[0]["pid"], signal.SIGSTOP)
    shell.expect("at the back")
    shell.type("fg\n")
    shell.expect("at the front")
    shell.type("\x03")
    shell.expect("$ ")
    assert sandbox.is_free("n")


def test_a_job_stopped_beyond_its_lease_is_ended(sandbox, shell):
    shell.type(f'"$HOLDFAST" run {" ".join(SHORT_LEASE)} n -- bash -c "echo up; {LOOP}"; echo code $?\n')
    shell.expect("up")
    shell.type("\x1a")
    shell.expect("Stopped")
    until(lambda: sandbox.is_free("n"), "the lease ends")
    assert not [line for line in sandbox.processes().values() if line.startswith("bash -c")]
    shell.type("fg; echo code $?\n")
    shell.expect("code 79")


def test_closing_the_terminal_ends_command_and_lock(sandbox, terminal):
    tty = terminal(HOLDFAST, "run", "n", "--", "sh", "-c", f"echo up; {LOOP}")
    tty.expect("up")
    tty.hang_up()
    tty.wait()
    until(lambda: sandbox.processes() == {}, "no process is left")
    assert sandbox.is_free("n")


def test_closing_the_terminal_of_a_shell(sandbox, shell):
    shell.type(f'"$HOLDFAST" run n -- sh -c "echo up; {LOOP}"\n')
    shell.expect("up")
    shell.hang_up()
    shell.wait()
    until(lambda: sandbox.processes() == {}, "no process is left")
    assert sandbox.is_free("n")


def test_modes_of_the_terminal_come_back_after_a_loss(sandbox, shell):
    shell.type('stty -a | grep -o -e "-*icanon"; '
               '"$HOLDFAST" run --lease 3 --grace 0.2 n -- sh -c "stty raw; echo up; sleep 60"; '
               'echo code $?; stty -a | grep -o -e "-*icanon" | sed "s/^/again /"\n')
    shell.expect("icanon")
    shell.expect("up")
    shell.expect("code 79")
    shell.expect("again icanon")


def test_break_asks_on_a_terminal(sandbox, terminal):
    sandbox.hold("n")
    for answer, left in (("n\n", 1), ("\n", 1), ("y\n", 0)):
        tty = terminal(HOLDFAST, "break", "n")
        tty.expect("held by ")
        tty.expect("[y/N] ")
        tty.type(answer)
        assert tty.wait() == 0
        assert len(sandbox.claims("n")) == left


def test_break_removes_only_the_confirmed_claims(sandbox, terminal):
    for free_at_first in (False, True):
        old = None if free_at_first else sandbox.hold("n", script="while [ ! -e go ]; do sleep 0.02; done")
        waiter = None if free_at_first else sandbox.start("run", "n", "-c", ": >new; sleep 60")
        if waiter:
            sandbox.await_waiter("n")
        tty = terminal(HOLDFAST, "break", "n")
        if old:
            tty.expect("[y/N] ")
            sandbox.touch("go")
            assert sandbox.wait(old) == 0
            until(lambda: os.path.exists(sandbox.path("new")), "the next one is in")
            tty.type("y\n")
        tty.expect("0 claims removed")
        assert tty.wait() == 0
        if waiter:
            assert [c["pid"] for c in sandbox.claims("n")] == [waiter.pid] and waiter.poll() is None
            waiter.send_signal(signal.SIGTERM)
            sandbox.wait(waiter)


def test_a_job_that_exits_with_0_after_ctrl_c_is_not_done(sandbox, terminal):
    tty = terminal(HOLDFAST, *ONCE, "n", "-c", "trap 'exit 0' INT; echo ready; while :; do sleep 0.05; done")
    tty.expect("ready")
    tty.type("\x03")
    tty.expect("not marked done")
    assert os.waitstatus_to_exitcode(tty.wait()) == 130
    assert sandbox.code(*ONCE, "n", "false") == 1
