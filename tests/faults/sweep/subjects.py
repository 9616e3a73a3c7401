# SPDX-License-Identifier: MIT
"""The operations under test, as a user's script or program would perform them. Each takes the trial."""

import contextlib
import select
import threading
import time
from ctypes import byref, c_char_p, c_int, c_size_t, c_void_p

from library import BUSY, CANCELLED, OK, OK_OR_PENDING, Client, Done, Failed, ScanOptions, ms, options
from scenes import LONG_LEASE

DUE_DONE = 2


def holdfast(trial, line, expect=(0,)):
    wait = trial.wait if "{wait}" in line else 0
    subcommand, _, rest = line.partition(" ")
    timeout = "--server-timeout" if subcommand in ("run", "once", "lock", "wait") else "--timeout"
    line, start = f"{subcommand} {timeout} {{timeout}} {rest}", time.monotonic()
    try:
        return trial.command(line, trial.relay.url, trial.scene.subject, trial.scene.work, expect)
    finally:
        trial.returned(subcommand, time.monotonic() - start - wait)


def command(line, expect=(0,)):
    return lambda trial: holdfast(trial, line, expect)


def job(line, expect=(0,)):
    return command(line + " -w {wait} --watchdog {lease} {name} {job}", expect)


def view(line, text="{name}"):
    def subject(trial):
        trial.require(text.format(name=trial.name) in holdfast(trial, line), "the listing lacks the name")

    return subject


def work(trial, holds):
    trial.write("begin", "subject")
    trial.scene.work()
    if not holds():
        raise Failed("the lease has ended during the job")
    trial.write("end", "subject")


def use_token(trial, token, start):
    work(trial, lambda: time.monotonic() < start + 0.9 * trial.lease)
    lock = trial.store.rival.attach(token)
    trial.cleanup.callback(trial.store.rival.plain, "hf_free", lock)
    trial.store.rival.call("hf_release", lock)


def lock_command(trial):
    start = time.monotonic()
    use_token(trial, holdfast(trial, "lock -w {wait} --lease {lease} {name}"), start)


@contextlib.contextmanager
def opened(trial):
    client = Client(trial.store.library, trial.relay.url, trial.lease, trial.timeout, trial.returned)
    try:
        yield client
    finally:
        client.plain("hf_close", client.pointer, ms(trial.lease), wait=trial.lease)


def open_and_close(trial):
    with opened(trial):
        pass


def program(steps):
    """Gives the steps a client and a handle. The messages of hf_open() have their own row."""

    def subject(trial):
        trial.relay.counting = False
        with opened(trial) as client:
            lock = client.handle(trial.row.kind, trial.name)
            trial.cleanup.callback(client.plain, "hf_free", lock)
            trial.relay.counting = True
            steps(trial, client, lock)

    return subject


def enter(trial, client, lock):
    if (status := client.acquire(lock, trial.wait)) == BUSY:
        raise Failed("the wait has timed out")
    return status == OK


def work_under(trial, client, lock):
    work(trial, lambda: client.plain("hf_left", lock) > 0)


def run_job(trial, client, lock):
    if enter(trial, client, lock):
        work_under(trial, client, lock)
        client.finish(lock, trial.row.kind, "subject", OK_OR_PENDING)


acquire = program(run_job)


@program
def complete_with_note(trial, client, lock):
    if enter(trial, client, lock):
        work_under(trial, client, lock)
        client.call("hf_complete_with_note", lock, b"subject", c_size_t(7), b"a note", expect=OK_OR_PENDING)


@program
def close_while_held(trial, client, lock):
    enter(trial, client, lock)
    work_under(trial, client, lock)


def free_while_held(function):
    @program
    def subject(trial, client, _):
        lock = client.handle("mutex", trial.name)
        try:
            enter(trial, client, lock)
            work_under(trial, client, lock)
        finally:
            client.plain(function, lock)

    return subject


@program
def renew(trial, client, lock):
    enter(trial, client, lock)
    client.call("hf_renew", lock, ms(trial.lease + 1), expect=OK_OR_PENDING)
    work_under(trial, client, lock)


@program
def downgrade(trial, client, lock):
    enter(trial, client, lock)
    client.call("hf_downgrade", lock, expect=OK_OR_PENDING)
    work_under(trial, client, lock)


@program
def acquire_all(trial, client, lock):
    both, other = c_void_p(), client.handle("mutex", f"other-{trial.name}")
    client.call("hf_all", byref(both), (c_void_p * 2)(other, lock), c_size_t(2), None)
    for handle in other, both:
        trial.cleanup.callback(client.plain, "hf_free", handle)
    run_job(trial, client, both)


def dispatched(trial, client, function, *arguments):
    """Starts a non-blocking operation, and returns its outcome."""
    outcomes, ready = [], select.poll()
    done = Done(lambda lock, status, *_: outcomes.append(status))
    trial.require(client.plain(function, *arguments, done, None) == OK, f"{function} did not start")
    ready.register(client.plain("hf_fd", client.pointer), select.POLLIN)
    while not outcomes:
        ready.poll()
        client.plain("hf_dispatch", client.pointer)
    return outcomes[0]


def enter_from_loop(trial, client, function, lock, *stop):
    status = dispatched(trial, client, function, lock, ms(trial.wait), *stop)
    if status < 0 or status == BUSY:
        raise Failed(f"{function} ended with {status}")
    return status == OK


@program
def downgrade_from_loop(trial, client, lock):
    enter_from_loop(trial, client, "hf_acquire_start", lock)
    dispatched(trial, client, "hf_downgrade_start", lock)
    work_under(trial, client, lock)
    dispatched(trial, client, "hf_release_start", lock)


@program
def complete_from_loop(trial, client, lock):
    if enter_from_loop(trial, client, "hf_acquire_stoppable_start", lock, byref(c_int())):
        work_under(trial, client, lock)
        dispatched(trial, client, "hf_complete_start", lock, b"subject", c_size_t(7))


def end_wait(function):
    @program
    def subject(trial, client, lock):
        stop = byref(c_int())
        timer = threading.Timer(trial.timeout, client.plain, [function, lock if function == "hf_cancel" else stop])
        timer.start()
        try:
            client.call("hf_acquire_stoppable", lock, ms(trial.wait), stop, None, expect=(CANCELLED,))
        finally:
            timer.join()

    return subject


@program
def forget(trial, client, lock):
    client.forget(lock, trial.wait)


@program
def forget_stoppable(trial, client, lock):
    client.call("hf_forget_stoppable", lock, ms(trial.wait), byref(c_int()), wait=trial.wait)


@program
def force(trial, client, lock):
    client.call("hf_force", lock, ms(trial.wait), None, wait=trial.wait)
    run_job(trial, client, lock)


@program
def expect_job(trial, client, lock):
    client.call("hf_once_expect", lock, wait=10)
    trial.require(trial.store.rival.listing("hf_list_jobs", trial.name.encode()), "the expected job is not listed")


@program
def check_job(trial, client, _):
    timetable, name = c_void_p(), trial.name.encode()
    due = (c_int * 2)(8)  # the beginning of an hf_due: its size and its state
    client.call("hf_timetable_new", byref(timetable), b"* * * * *", b"UTC", None)
    trial.cleanup.callback(client.plain, "hf_timetable_free", timetable)
    client.call("hf_check_job", client.pointer, name, timetable, ms(0), due)
    trial.require(due[1] == DUE_DONE, f"a job that is done has the state {due[1]}")
    client.call("hf_check_job_tolerating", client.pointer, name, timetable, ms(0), 1, due)
    trial.require(due[1] == DUE_DONE, f"with a tolerance, a job that is done has the state {due[1]}")
    trial.require(not client.listing("hf_list_gaps", name, timetable), "a job that is done has a gap")


@program
def wait_for_latch(trial, client, _):
    done, missing = c_void_p(), c_void_p()
    for latch, name in (done, trial.name), (missing, f"{trial.name}-missing"):
        client.call("hf_latch_new", byref(latch), client.pointer, byref(c_char_p(name.encode())), c_size_t(1), None)
        trial.cleanup.callback(client.plain, "hf_latch_free", latch)
    trial.require(dispatched(trial, client, "hf_latch_wait_start", missing, ms(0), None) != OK, "the latch has opened")
    client.call("hf_latch_wait", done, ms(trial.wait), None, wait=trial.wait)


@program
def detach(trial, client, lock):
    enter(trial, client, lock)
    start = time.monotonic()
    use_token(trial, client.detach(lock, trial.lease), start)


@program
def renew_token(trial, client, _):
    lock = client.attach(trial.scene.token)
    trial.cleanup.callback(client.plain, "hf_free", lock)
    trial.require(lock, "a valid token is called lost")
    client.call("hf_renew", lock, ms(2 * LONG_LEASE))


@program
def break_name(trial, client, _):
    client.call("hf_break", client.pointer, trial.name.encode(), None, None)


def listings(*functions):
    @program
    def subject(trial, client, _):
        name = trial.name.encode()
        for function in functions:
            found = client.listing(function, options(ScanOptions, prefix=name) if "scan" in function else name)
            trial.require(found, f"{function} lacks the name")

    return subject


@program
def check(trial, client, _):
    client.listing("hf_check")
