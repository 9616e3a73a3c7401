/* SPDX-License-Identifier: MIT */
/* Latches, and the history of a job. tests/cli has the cases that need a process to die. */
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "suite.h"

#define PENDING 100 /* no status */

static void do_work(hf_client *client, const char *name, bool succeeds)
{
    hf_lock *lock = must_once(client, name, FOR_A_DAY(.tries = 1), NULL);

    must_acquire(lock, WAIT_MS);
    assert_status(HF_OK, succeeds ? hf_complete(lock, NULL, 0, NULL) : hf_release(lock, NULL));
    hf_free(lock);
}

static hf_latch *must_latch(hf_client *client, const char *const names[], size_t count, size_t needed)
{
    hf_latch *latch;

    assert_status(HF_OK, hf_latch_new(&latch, client, names, count, HF_LATCH_OPTIONS(.needed = needed), NULL));
    return latch;
}

static void keep_status(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *kept)
{
    (void)lock, (void)grant, (void)err;
    *(int *)kept = status;
}

static int outcome(hf_client *client, const int *status)
{
    while (*status == PENDING) {
        assert_int_equal(poll(&(struct pollfd){hf_fd(client), POLLIN, 0}, 1, WAIT_MS), 1);
        hf_dispatch(client);
    }
    return *status;
}

static bool copy_mark(const hf_mark *mark, void *copy)
{
    *(hf_mark *)copy = *mark;
    return false;
}

static void a_latch_opens_or_gives_up(hf_client *a, hf_client *b)
{
    const char *names[] = {"part/1", "part/2", "part/3"};
    hf_latch   *all = must_latch(a, names, 3, 0), *two = must_latch(a, names, 3, 2);
    int         status = PENDING;
    hf_mark     mark = {0};

    assert_status(HF_OK, hf_latch_wait_start(two, WAIT_MS, NULL, keep_status, &status));
    assert_status(HF_EINVALID, hf_latch_wait(two, HF_NOWAIT, NULL, NULL));
    do_work(b, names[0], true);
    assert_status(HF_BUSY, hf_latch_wait(all, HF_NOWAIT, NULL, NULL));
    do_work(b, names[1], false);
    assert_status(HF_GAVE_UP, hf_latch_wait(all, WAIT_MS, NULL, NULL));
    do_work(b, names[2], true);
    assert_status(HF_OK, outcome(a, &status));
    assert_true(hf_latch_is_done(two, names[2]) && !hf_latch_is_done(two, names[1]));
    assert_int_equal(stats_of(a).attempts, 0);
    assert_status(HF_OK, hf_list_marks(a, names[1], copy_mark, &mark, NULL));
    assert_true(mark.tries == 1 && mark.result_len == 0);
    hf_latch_free(all);
    hf_latch_free(two);
}

static void a_stop_a_free_or_a_close_ends_the_wait(hf_client *a, hf_client *b)
{
    const char *name = "never";
    hf_client  *closing = open_client();
    hf_latch   *latch = must_latch(a, &name, 1, 0);
    hf_stop     stop = HF_STOP_INIT;
    int         stopped = PENDING, freed = PENDING, closed = PENDING;

    (void)b;
    assert_status(HF_OK, hf_latch_wait_start(latch, HF_FOREVER, &stop, keep_status, &stopped));
    hf_stop_request(&stop);
    assert_status(HF_CANCELLED, outcome(a, &stopped));
    assert_status(HF_OK, hf_latch_wait_start(latch, HF_FOREVER, NULL, keep_status, &freed));
    hf_latch_free(latch);
    assert_int_equal(hf_dispatch(a), 0);
    latch = must_latch(closing, &name, 1, 0);
    assert_status(HF_OK, hf_latch_wait_start(latch, HF_FOREVER, NULL, keep_status, &closed));
    must_close(closing);
    assert_status(HF_ECLOSED, closed);
    assert_status(HF_ECLOSED, hf_latch_wait(latch, HF_FOREVER, NULL, NULL));
    hf_latch_free(latch);
}

static bool add_exit_code(const hf_run *run, void *sum)
{
    *(int *)sum += run->state == HF_RUN_FAILED ? run->exit_code : 0;
    return true;
}

static int sum_exit_codes(hf_client *client)
{
    int sum = 0;

    assert_status(HF_OK, hf_list_runs(client, "ring", add_exit_code, &sum, NULL));
    return sum;
}

static bool count_record(const hf_mark *mark, void *count)
{
    *(int *)count += memmem(mark->name, mark->name_len, ":ring", strlen(":ring")) != NULL;
    return true;
}

static int count_records(hf_client *client)
{
    int count = 0;

    assert_status(HF_OK, hf_scan_marks(client, HF_SCAN_OPTIONS(.prefix = HF_JOB_INFIX), count_record, &count, NULL));
    return count;
}

static void a_history_has_a_fixed_size(hf_client *a, hf_client *b)
{
    hf_lock *job = must_once(a, "ring", HF_ONCE_OPTIONS(.every = "hour"), NULL);

    for (int code = 1; code <= 30; code++) {
        must_acquire(job, WAIT_MS);
        assert_status(HF_OK, hf_once_set_exit(job, code, 0));
        must_release(job);
        WAIT_UNTIL(stats_of(a).undelivered == 0);
    }
    WAIT_UNTIL(sum_exit_codes(b) == (11 + 30) * HF_RUNS_MAX / 2);
    assert_int_equal(count_records(b), 25);
    assert_status(HF_OK, hf_break(b, "ring" HF_JOB_INFIX, NULL, NULL, NULL));
    assert_int_equal(count_records(b), 0);
    hf_free(job);
}

static const struct CMUnitTest tests[] = {
    PAIR_CASE(a_latch_opens_or_gives_up, probe_once),
    PAIR_CASE(a_stop_a_free_or_a_close_ends_the_wait, probe_once),
    PAIR_CASE(a_history_has_a_fixed_size, probe_once),
};

API_GROUP(group_latches, "latches", tests);
