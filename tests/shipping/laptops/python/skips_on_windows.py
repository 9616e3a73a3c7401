# SPDX-License-Identifier: MIT
"""A plugin for pytest: the tests of the Python package that cannot apply under Wine, and why."""

import re

import pytest

# Each name is that of a test, or of a file. A name with brackets stands for one case of a test.
SKIPS = {
    "Windows has no fork()": [
        "test_a_forked_child_reopens_and_leaves_the_parents_lock_alone",
        "test_a_worker_gets_a_lock_as_an_argument_and_releases_at_its_exit[fork]",
        "test_a_worker_gets_a_lock_as_an_argument_and_releases_at_its_exit[forkserver]",
    ],
    "it sends a POSIX signal; on_windows.py presses Ctrl-C instead": [
        "test_ctrl_c_ends_a_wait_and_leaves_no_waiter",
        "test_ctrl_c_does_not_wait_for_a_frozen_server",
        "test_a_wait_continues_after_a_handler",
        "test_a_grant_that_arrives_with_ctrl_c_is_released",
        "test_exit_does_not_wait_for_a_frozen_server",
        "test_a_signal_or_a_close_ends_the_wait",
        "test_a_signal_or_a_close_ends_the_wait_of_force",
        "test_a_leader_releases_on_sigterm",
        "test_a_killed_last_try",
        "test_a_real_signal_does_not_come_between_the_entry_and_the_block",
    ],
    "it reads /proc": [
        "test_a_thousand_tasks_need_no_threads_or_descriptors",
        "test_a_dropped_store_closes",
        "test_one_sqlite_in_the_process",
        "test_the_client_libraries_come_from_the_wheel",
    ],
    "it runs the command, which needs Linux": [
        "test_the_command_shares_locks",
        "test_the_job_inherits_nothing_from_python",
        "test_both_readers_learn_of_a_loss",
        "test_readers_that_cannot_share_fail",
        "test_a_reader_under_the_command_fails",
        "test_force_waits_in_line",
        "test_closing_waits_for_a_record_that_was_blocked",
        "test_no_result_is_empty_in_the_store",
        "test_a_result_that_the_command_has_cut_is_lost",
        "test_the_command_replays_a_full_result",
    ],
    "Windows has no SQLite store": [
        "test_a_child_in_another_directory_opens_the_same_file",
        "test_another_driver_refuses_a_late_holder",
        "test_existing_locks_follow_the_default_store",
        "test_the_store_file_names_the_default",
        "test_an_empty_variable_warns",
        "test_alembic_installs_the_guards_and_keeps_all_tables[sqlite3-core]",
        "test_a_long_transaction_in_the_file_of_the_locks_loses_its_lock_aloud",
        "test_a_local_store_is_refused[None]",
        "test_the_default_store_and_its_pickle_require_a_server",
    ],
    "it puts a path of Windows into the URL of a Unix socket": [
        "test_bad_input[<lambda>-ConnectionError-absent]",
        "test_a_lazy_store_honours_the_timeout",
        "test_a_job_keeps_its_period_while_the_store_is_down",
        "test_a_failed_open_reaches_every_task",
    ],
    "Wine 8 lacks a socket option that redis-py or Trio needs": [
        "test_redis",
        "test_migration.py",
        "test_cacheops_answers_no_read_under_a_lock",
        "test_a_cancelled_scope_does_not_spin",
        "test_trio_raises_where_it_would_hang",
    ],
    "Windows has no guard for files": [
        "test_a_file",
        "test_the_refusals_of_a_file_and_of_redis",
        "test_the_counters_refuse_a_late_writer",
    ],
    "it starts a server of Linux: gunicorn, Celery's prefork, PgBouncer, a second database or Redlock's nodes": [
        "test_a_writable_server_that_replicates_counts_as_a_replica",
        "test_behind_pgbouncer",
        "test_counter.py",
        "test_prometheus.py",
        "test_django",
        "test_fastapi",
        "test_celery_with_duplicates_and_a_killed_worker",
        "test_the_demo_refuses_a_store_without_fences",
    ],
}

# These parameters choose a server that the stage does not start.
OTHER_SERVERS = re.compile(r"mysql|asyncmy")


def names_of(item):
    return {item.path.name, item.originalname, item.name}


def pytest_collection_modifyitems(items):
    for item in items:
        for reason, names in SKIPS.items():
            if names_of(item) & set(names):
                item.add_marker(pytest.mark.skip(reason=reason))
        if getattr(item, "callspec", None) and item.callspec.params.get("way", "").startswith("psycopg-"):
            item.add_marker(pytest.mark.skip(reason="psycopg's async connections refuse the default loop of Windows"))
        if OTHER_SERVERS.search(item.name):
            item.add_marker(pytest.mark.skip(reason="the stage starts no MySQL"))
