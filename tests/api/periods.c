/* SPDX-License-Identifier: MIT */
/* hf_once() with `every`, on the real clock. tests/core/periods.c has the faults, on a virtual one. */
#include <poll.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "suite.h"

#define DAY_S 86400

/* Two offsets that differ by a day put this moment in neighbouring periods, far from their ends. */
enum day { EARLIER, LATER };

static hf_lock *must_job(hf_client *client, const char *name, enum day day, int64_t tries, const hf_options *options)
{
    static int64_t offset_s;

    if (offset_s == 0)
        offset_s = (time(NULL) + DAY_S / 2) % DAY_S | 1;
    return must_once(client, name,
                     HF_ONCE_OPTIONS(.every = "day", .zone = "UTC", .tries = tries,
                                     .offset_ms = (offset_s - (day == LATER) * DAY_S) * 1000),
                     options);
}

static hf_period period_of(hf_lock *lock)
{
    hf_period period;

    assert_status(HF_OK, hf_once_period(lock, &period));
    return period;
}

static bool copy_job(const hf_job *job, void *copy)
{
    *(hf_job *)copy = *job;
    return true;
}

static hf_job job_of(hf_client *client, const char *name)
{
    hf_job   job = {0};
    hf_error err;

    assert_status_err(HF_OK, hf_list_jobs(client, name, copy_job, &job, &err), &err);
    return job;
}

static void must_do(hf_lock *lock)
{
    hf_error err;

    must_acquire(lock, WAIT_MS);
    assert_status_err(HF_OK, hf_complete(lock, "rows", 4, &err), &err);
}

static void neighbouring_periods_run_in_turn(hf_client *a, hf_client *b)
{
    hf_lock  *first = must_job(a, "turns", EARLIER, 0, NULL), *same = must_job(b, "turns", EARLIER, 0, NULL);
    hf_lock  *next = must_job(b, "turns", LATER, 1, NULL);
    hf_grant  grant = must_acquire(first, WAIT_MS);
    hf_period later = period_of(next);
    acquirer  waiter;
    hf_job    job;

    assert_int_equal(stats_of(a).holds, 1);
    assert_status(HF_BUSY, hf_acquire(same, HF_NOWAIT, NULL, NULL));
    assert_status(HF_BUSY, hf_acquire(next, 50, NULL, NULL)); /* does not use its only try */
    acquirer_start(&waiter, next, WAIT_MS, -1);
    WAIT_UNTIL(must_list(a, later.name)->held == 1);
    assert_status(HF_OK, hf_complete(first, "rows", 4, NULL));
    acquirer_join(&waiter);
    assert_status_err(HF_OK, waiter.status, &waiter.err);
    assert_true(waiter.grant.fence > grant.fence);
    assert_status(HF_DONE, hf_acquire(same, WAIT_MS, NULL, NULL));
    assert_int_equal(hf_result(same, NULL, 0), 4);
    assert_status(HF_OK, hf_complete(next, NULL, 0, NULL));
    job = job_of(a, "turns");
    assert_string_equal(job.every, "day");
    assert_string_equal(job.done.name, later.name);
    assert_int_equal(job.due_ms, later.end_ms + DAY_S * 1000);
    assert_int_equal(job.success.pid, getpid());
    assert_int_not_equal(job_of(a, NULL).name_len, 0);
    assert_claims(a, "turns", 0, 0);
    hf_free(first);
    hf_free(same);
    hf_free(next);
}

static void each_success_replaces_the_record(hf_client *a, hf_client *b)
{
    hf_lock  *first = must_job(a, "record", EARLIER, 0, NULL), *next = must_job(b, "record", LATER, 0, NULL);
    hf_period later = period_of(next);
    int64_t   since_ms;
    hf_job    job;

    must_do(first);
    since_ms = job_of(a, "record").success.since_ms;
    sleep_ms(50);
    must_do(next);
    assert_status(HF_OK, forget_mark(a, later.name, NULL));
    job = job_of(a, "record");
    assert_string_equal(job.done.label, later.label);
    assert_true(job.success.since_ms > since_ms);
    assert_in_range(job.success.left_ms / 1000 / DAY_S, 99, 100);
    assert_status(HF_OK, hf_break(a, "record" HF_JOB_INFIX, NULL, NULL, NULL));
    assert_int_equal(job_of(a, "record").name_len, 0);
    hf_free(first);
    hf_free(next);
}

static void a_break_leaves_the_periods_mark(hf_client *a, hf_client *b)
{
    hf_lock *lock = must_job(a, "again", LATER, 2, NULL);
    int64_t  removed;

    for (int i = 0; i < 2; i++) {
        must_acquire(lock, WAIT_MS);
        must_release(lock);
    }
    assert_status(HF_GAVE_UP, hf_acquire(lock, WAIT_MS, NULL, NULL));
    for (int i = 0; i < 2; i++) {
        assert_status(HF_OK, hf_break(b, "again", NULL, &removed, NULL));
        assert_int_equal(removed, 0);
        assert_status(i == 0 ? HF_GAVE_UP : HF_DONE, hf_acquire(lock, WAIT_MS, NULL, NULL));
        assert_status(HF_OK, hf_forget(lock, WAIT_MS, NULL));
        must_do(lock);
        assert_status(HF_DONE, hf_acquire(lock, WAIT_MS, NULL, NULL));
    }
    hf_free(lock);
}

static void a_loss_of_either_claim_is_a_loss(hf_client *a, hf_client *b)
{
    for (int of_period = 0; of_period <= 1; of_period++) {
        loss_record loss = {0};
        hf_lock    *lock = must_job(a, "lost", LATER, 0, HF_OPTIONS(.lost = record_loss, .lost_arg = &loss));
        hf_period   period = period_of(lock);
        const char *name = of_period ? period.name : "lost";

        must_acquire(lock, WAIT_MS);
        assert_status(HF_OK, hf_renew(lock, 0, NULL));
        if (!of_period) /* without the record, a break takes only the name */
            assert_status(HF_OK, hf_break(b, "lost" HF_JOB_INFIX, NULL, NULL, NULL));
        assert_status(HF_OK, hf_break(b, name, must_list(b, name)->of[0].claim, NULL, NULL));
        WAIT_UNTIL(hf_renew(lock, 0, NULL) == HF_LOST);
        wait_for_loss(&loss);
        assert_int_equal(poll(&(struct pollfd){.fd = hf_lost_fd(lock), .events = POLLIN}, 1, 0), 1);
        assert_int_equal(hf_left(lock), 0);
        assert_status(HF_LOST, hf_complete(lock, NULL, 0, NULL));
        assert_claims(a, "lost", 0, 0);
        assert_claims(a, period.name, 0, 0);
        hf_free(lock);
    }
    assert_int_equal(job_of(a, "lost").done.end_ms, 0);
}

static void a_period_broken_during_the_wait_is_taken_again(hf_client *a, hf_client *b)
{
    hf_lock  *plain = must_mutex(a, "retaken", NULL), *lock = must_job(b, "retaken", LATER, 1, NULL);
    hf_period period = period_of(lock);
    acquirer  waiter;

    must_acquire(plain, WAIT_MS);
    acquirer_start(&waiter, lock, WAIT_MS, -1);
    WAIT_UNTIL(stats_of(b).attempts >= 2);
    assert_status(HF_OK, hf_break(a, period.name, NULL, NULL, NULL));
    must_release(plain);
    acquirer_join(&waiter);
    assert_status_err(HF_OK, waiter.status, &waiter.err);
    assert_status(HF_OK, hf_complete(lock, NULL, 0, NULL));
    hf_free(plain);
    hf_free(lock);
}

static void an_earlier_start_decides_the_period(hf_client *a, hf_client *b)
{
    int64_t  begun_ms = ((int64_t)time(NULL) - DAY_S / 2) * 1000;
    hf_lock *late = must_once(a, "begun", HF_ONCE_OPTIONS(.every = "2h", .zone = "UTC", .begun_ms = begun_ms), NULL);
    hf_lock *stale = must_once(b, "begun", HF_ONCE_OPTIONS(.every = "hour", .begun_ms = begun_ms), NULL);

    must_do(late);
    assert_in_range(begun_ms + 5000, period_of(late).start_ms, period_of(late).end_ms);
    assert_status(HF_DONE, hf_acquire(late, WAIT_MS, NULL, NULL));
    assert_status(HF_EUNREACHABLE, hf_acquire(stale, WAIT_MS, NULL, NULL)); /* its mark may have expired */
    hf_free(late);
    hf_free(stale);
}

static void a_broken_claim_frees_its_period(hf_client *a, hf_client *b)
{
    hf_lock *lock = must_job(a, "claim", LATER, 0, NULL), *next = must_job(b, "claim", LATER, 0, NULL);
    int64_t  removed;

    must_acquire(lock, WAIT_MS);
    assert_status(HF_OK, hf_break(b, "claim", must_list(b, "claim")->of[0].claim, &removed, NULL));
    assert_int_equal(removed, 1);
    must_acquire(next, HF_NOWAIT);
    hf_free(lock);
    hf_free(next);
}

/* A waiter that dies must not block the period for the long lease that it wanted. */
static void the_period_gets_a_long_lease_only_with_the_name(hf_client *a, hf_client *b)
{
    hf_lock  *holder = must_mutex(a, "long", NULL);
    hf_lock  *job = must_job(b, "long", LATER, 0, HF_OPTIONS(.lease_ms = 100 * LONG_LEASE_MS));
    hf_period period = period_of(job);
    acquirer  waiter;

    must_acquire(holder, HF_NOWAIT);
    acquirer_start(&waiter, job, WAIT_MS, 0);
    must_wait_for_waiters(b, "long", 1);
    assert_true(must_list(a, period.name)->of[0].left_ms <= 2 * LONG_LEASE_MS); /* or a session's time */
    must_release(holder);
    acquirer_join(&waiter);
    assert_status_err(HF_OK, waiter.status, &waiter.err);
    assert_true(waiter.grant.left_ms > waiter.grant.lease_ms / 2 || store_is("etcd:") || store_is("zookeeper:"));
    hf_free(holder);
    hf_free(job);
}

static hf_lock *must_name_period(hf_client *client, const char *name, const char *label)
{
    return must_once(client, name,
                     HF_ONCE_OPTIONS(.every = "year", .zone = "UTC", .period = label,
                                     .keep_ms = label != NULL ? HF_LEASE_MAX_MS : 0),
                     NULL);
}

static void a_named_period_is_made_up_once(hf_client *a, hf_client *b)
{
    hf_lock *current = must_name_period(a, "yearly", NULL), *old = must_name_period(a, "yearly", "2019");
    hf_lock *again = must_name_period(b, "yearly", "2019");
    hf_job   job;

    must_do(current);
    must_do(old);
    assert_string_equal(period_of(old).label, "2019");
    assert_status(HF_DONE, hf_acquire(again, WAIT_MS, NULL, NULL));
    job = job_of(b, "yearly");
    assert_string_equal(job.done.label, period_of(current).label);
    assert_true(job.success.left_ms > job.due_ms - time(NULL) * INT64_C(1000)); /* or no alert could fire */
    hf_free(current);
    hf_free(old);
    hf_free(again);
}

static void forgetting_a_mark_ends_no_run(hf_client *a, hf_client *b)
{
    hf_lock *pairs[][2] = {{must_job(a, "forgotten", EARLIER, 0, NULL), must_job(b, "forgotten", EARLIER, 0, NULL)},
                           {must_once(a, "plain", NULL, NULL), must_once(b, "plain", NULL, NULL)}};
    hf_error err;

    for (size_t i = 0; i < 2; i++) {
        hf_lock *first = pairs[i][0], *second = pairs[i][1];
        must_acquire(first, WAIT_MS);
        assert_status(HF_BUSY, hf_forget(second, HF_NOWAIT, NULL));
        assert_status_err(HF_OK, hf_complete(first, NULL, 0, &err), &err);
        assert_status(HF_DONE, hf_acquire(second, WAIT_MS, NULL, NULL));
        assert_status_err(HF_OK, hf_forget(second, WAIT_MS, &err), &err);
        must_do(second);
        assert_status(HF_DONE, hf_acquire(first, WAIT_MS, NULL, NULL));
        hf_free(first);
        hf_free(second);
    }
    assert_int_equal(stats_of(b).lost, 0);
}

/* The rival tries between the two calls, and has the name only once the forced handle is freed. */
static void a_force_keeps_the_run_for_its_handle(hf_client *a, hf_client *b)
{
    const hf_once_options *one_try = FOR_A_DAY(.tries = 1);
    hf_lock *pairs[][2] = {{must_job(a, "forced", EARLIER, 1, NULL), must_job(b, "forced", EARLIER, 1, NULL)},
                           {must_once(a, "bounded", one_try, NULL), must_once(b, "bounded", one_try, NULL)},
                           {must_once(a, "unbounded", NULL, NULL), must_once(b, "unbounded", NULL, NULL)}};
    hf_error err;

    for (size_t i = 0; i < 3; i++) {
        hf_lock *rival = pairs[i][0], *forced = pairs[i][1];
        for (int round = 0; round < 2; round++) { /* without a mark, and with one */
            assert_status_err(HF_OK, hf_force(forced, WAIT_MS, NULL, &err), &err);
            assert_status(HF_BUSY, hf_acquire(rival, HF_NOWAIT, NULL, NULL));
            must_do(forced);
            assert_status(HF_DONE, hf_acquire(rival, WAIT_MS, NULL, NULL));
        }
        assert_status_err(HF_OK, hf_force(forced, WAIT_MS, NULL, &err), &err);
        hf_free(forced);
        must_do(rival);
        hf_free(rival);
    }
    assert_int_equal(stats_of(b).lost, 0);
}

static void a_close_releases_the_claim_of_a_force(hf_client *a, hf_client *b)
{
    (void)b;
    for (int is_freed = 0; is_freed < 2; is_freed++) {
        hf_client *closing = open_client();
        hf_lock   *rival = must_once(a, "closed", NULL, NULL), *forced = must_once(closing, "closed", NULL, NULL);
        hf_error   err;

        assert_status_err(HF_OK, hf_force(forced, WAIT_MS, NULL, &err), &err);
        hf_free(is_freed ? forced : NULL);
        assert_status(HF_OK, hf_close(closing, 0));
        assert_status_err(HF_OK, hf_acquire(rival, HF_NOWAIT, NULL, &err), &err);
        hf_free(is_freed ? NULL : forced);
        hf_free(rival);
    }
}

static void a_wait_without_a_limit_ends_with_the_period(hf_client *a, hf_client *b)
{
    hf_lock *hung = must_once(a, "hung", HF_ONCE_OPTIONS(.every = "500ms"), NULL);
    hf_lock *later = must_once(b, "hung", HF_ONCE_OPTIONS(.every = "500ms"), NULL);
    hf_error err;

    must_acquire(hung, WAIT_MS);
    assert_status_err(HF_BUSY, hf_acquire(later, HF_FOREVER, NULL, &err), &err);
    assert_non_null(strstr(err.text, "period has ended"));
    assert_status(HF_BUSY, hf_acquire(hung, HF_FOREVER, NULL, NULL));
    assert_status(HF_BUSY, hf_force(later, HF_FOREVER, NULL, NULL));
    hf_free(hung);
    hf_free(later);
}

static const struct CMUnitTest tests[] = {
    PAIR_CASE(a_wait_without_a_limit_ends_with_the_period, probe_once),
    PAIR_CASE(a_close_releases_the_claim_of_a_force, probe_once),
    PAIR_CASE(a_force_keeps_the_run_for_its_handle, probe_once),
    PAIR_CASE(a_named_period_is_made_up_once, probe_once),
    PAIR_CASE(forgetting_a_mark_ends_no_run, probe_once),
    PAIR_CASE(neighbouring_periods_run_in_turn, probe_once),
    PAIR_CASE(each_success_replaces_the_record, probe_once),
    PAIR_CASE(a_break_leaves_the_periods_mark, probe_once),
    PAIR_CASE(a_loss_of_either_claim_is_a_loss, probe_once),
    PAIR_CASE(a_period_broken_during_the_wait_is_taken_again, probe_once),
    PAIR_CASE(the_period_gets_a_long_lease_only_with_the_name, probe_once),
    PAIR_CASE(an_earlier_start_decides_the_period, probe_once),
    PAIR_CASE(a_broken_claim_frees_its_period, probe_once),
};

API_GROUP(group_periods, "periods", tests);
