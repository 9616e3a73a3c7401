# SPDX-License-Identifier: MIT
"""The table of operations. Each subcommand and each public function is in a row, or in one of the lists below it."""

import subjects
from library import PERMITS, ZONE
from scenes import (
    LONG_LEASE,
    Broken,
    Busy,
    Forced,
    LongJob,
    Marked,
    Numbered,
    Overtaken,
    Queue,
    Renewed,
    Retired,
    Scene,
    Unlocked,
)
from subjects import acquire, command, end_wait, free_while_held, job, listings, view


class Row:
    """`kind` is that of the lock. A subject that `persists` must succeed in spite of the fault.

    `covers` has only what the subject calls itself. A function that a subcommand calls needs a row of its own.
    """

    def __init__(self, name, covers, subject, scene=Scene, kind="mutex", needs="", persists=True):
        self.name, self.subject, self.scene, self.kind, self.persists = name, subject, scene, kind, persists
        self.covers, self.needs = set(covers.split()), {kind, *needs.split()}


def single(*columns, **more):
    """An operation with a request that it does not repeat. It may report the fault."""
    return Row(*columns, **more, persists=False)


DAILY = f"--every day --zone {ZONE}"

# These read the whole store, so they run while it is small.
VIEWS = [
    single("ls", "ls", view("ls {name}"), Busy),
    single("show", "show", view("show --json {name}", '"held"'), Busy),
    single("top", "top", view("top --once {name}"), Busy),
    single("metrics", "metrics", view("metrics --top 1000"), Busy),
    single("doctor", "doctor", command("doctor", expect=(0, 78))),
    single("hf_check", "hf_check", subjects.check),
    single("hf_list", "hf_list hf_scan", listings("hf_list", "hf_scan"), Busy),
    single("hf_list_marks", "hf_list_marks hf_scan_marks", listings("hf_list_marks", "hf_scan_marks"), Marked, "once"),
    single("hf_list_jobs", "hf_list_jobs", listings("hf_list_jobs"), Marked, "job"),
    single("hf_list_runs", "hf_list_runs", listings("hf_list_runs"), Marked, "job"),
    single("hf_check_job", "hf_check_job hf_check_job_tolerating hf_list_gaps", subjects.check_job, Marked, "job"),
    single("jobs", "jobs", view("jobs {name}*", " done "), Marked, "job"),
]

COMMANDS = [
    Row("run", "run", job("run")),
    Row("run-renewals", "run", job("run"), LongJob),
    Row("run-standby", "run", job("run --standby"), Queue),
    Row("run-queue", "run", job("run --queue 1"), Queue),
    Row("run-permits", "run", job(f"run --permits {PERMITS}"), kind="semaphore"),
    Row("run-at-least", "run", job("run --at-least 1")),
    single("run-busy", "run", command("run -n --watchdog {lease} {name} {job}", expect=(75,)), Busy),
    Row("supersede", "run", job("run --supersede", expect=(0, 77)), Overtaken),
    Row("sequence", "run", job("run --supersede --sequence 2"), Numbered, needs="once --sequence"),
    Row("once", "once", job("once --keep 1d --result"), kind="once"),
    Row("once-force", "once", job("once --keep 1d --result --force"), Forced, "once"),
    Row("once-tries", "once", job("once --keep 1d --tries 2", expect=(1, 80)), kind="tries"),
    Row("once-every", "once", job(f"once {DAILY} --result"), kind="job"),
    Row("wait", "wait", command("wait -w {wait} {name}"), Marked, "job"),
    single("wait-in-vain", "wait", command("wait -n {name}", expect=(75,)), Busy, "once"),
    single("jobs-forget", "jobs", command("jobs --forget {name}"), Retired, "job"),
    Row("lock", "lock", subjects.lock_command, needs="token"),
    single("renew", "renew", command(f"renew --lease {2 * LONG_LEASE} {{scene.token}}"), Renewed, needs="token"),
    Row("unlock", "unlock", command("unlock -w {wait} {scene.token}"), Unlocked, needs="token"),
    single("break", "break", command("break --yes {name}"), Broken),
    single("forget", "forget", command("forget {name}"), Forced, "once"),
    single("break-claim", "break", command("break --yes --claim {scene.claim} {name}"), Broken),
]

FUNCTIONS = [
    single("hf_open", "hf_open", subjects.open_and_close),
    Row("hf_close", "hf_close", subjects.close_while_held),
    Row("hf_free", "hf_free", free_while_held("hf_free")),
    Row("hf_free_start", "hf_free_start", free_while_held("hf_free_start")),
    Row("hf_mutex", "hf_mutex hf_acquire hf_release", acquire, Queue),
    Row("hf_mutex-fair", "hf_mutex", acquire, Queue, "fair"),
    Row("hf_reader", "hf_reader", acquire, Queue, "reader"),
    Row("hf_semaphore", "hf_semaphore", acquire, Queue, "semaphore"),
    Row("hf_all", "hf_all", subjects.acquire_all),
    Row("hf_renew", "hf_renew", subjects.renew),
    Row("hf_downgrade", "hf_writer hf_downgrade", subjects.downgrade, kind="writer"),
    Row("loop", "hf_acquire_start hf_downgrade_start hf_release_start", subjects.downgrade_from_loop, kind="writer"),
    Row("loop-once", "hf_acquire_stoppable_start hf_complete_start", subjects.complete_from_loop, kind="once"),
    single("hf_cancel", "hf_cancel", end_wait("hf_cancel"), Busy),
    single("hf_stop", "hf_acquire_stoppable hf_stop_request", end_wait("hf_stop_request"), Busy, "writer"),
    Row("hf_once", "hf_once hf_complete", acquire, kind="once"),
    Row("hf_once-note", "hf_complete_with_note", subjects.complete_with_note, kind="once"),
    Row("hf_once-waiter", "hf_once", acquire, Queue, "once"),
    Row("hf_forget", "hf_forget", subjects.forget, Forced, "once"),
    Row("hf_forget-period", "hf_forget_stoppable", subjects.forget_stoppable, Forced, "job"),
    Row("hf_force", "hf_force", subjects.force, Forced, "once"),
    single("hf_once_expect", "hf_once_expect", subjects.expect_job, kind="job"),
    single("hf_latch", "hf_latch_wait hf_latch_wait_start", subjects.wait_for_latch, Marked, "once"),
    single("hf_detach", "hf_detach", subjects.detach, needs="token"),
    single("hf_attach", "hf_attach", subjects.renew_token, Renewed, needs="token"),
    single("hf_break-period", "hf_break", subjects.break_name, Broken, "job"),
    single("hf_break-permits", "hf_break", subjects.break_name, Broken, "semaphore"),
    single("hf_break-writer", "hf_break", subjects.break_name, Broken, "writer"),
]

ROWS = VIEWS + COMMANDS + FUNCTIONS

SEND_NO_REQUEST = """
    guard probe schema
    hf_client_url hf_dispatch hf_error_is_temporary hf_fd hf_io_fd
    hf_fence hf_guard_file hf_guard_replace hf_guard_replacement hf_guard_schema
    hf_guard_statement hf_left hf_left_at_most hf_lost_fd hf_metrics hf_name hf_once_period hf_parse_duration
    hf_prefix_stats hf_process_stats
    hf_read_store_file hf_result hf_schema hf_schemes hf_stamp hf_stats hf_status_name hf_stop_requested hf_stop_reset
    hf_client_fifo hf_store_register hf_version hf_latch_new hf_latch_is_done hf_latch_free hf_once_set_exit
    hf_timetable_join hf_timetable_set_strict
    hf_timetable_new hf_timetable_latest hf_timetable_free hf_await_release hf_wait_status hf_redact hf_redact_url
    hf_install_guards hf_install_guards_with hf_prune_guards
    hf_outcome_free hf_reply_changed hf_reply_error hf_reply_value hf_tx_fail
    hf_tx_int hf_tx_is_null hf_tx_result hf_tx_result_json hf_tx_resultf hf_tx_rows hf_tx_sql hf_tx_status hf_tx_text
    hf_check_guards hf_check_with_grant hf_guard_triggers hf_lock_in hf_tx_db hf_process_metrics
""".split()

ONLY_REPEAT_OTHER_ROWS = ["bench", "self-test", "serve", "hf_transact"]
