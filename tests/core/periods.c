/* SPDX-License-Identifier: MIT */
/* Jobs beside lost requests, pauses, cancels and the passing of periods. */
#include <string.h>
#include <time.h>

#include "base/time/clock.h"
#include "hooked_store.h"

#define MINUTE_MS INT64_C(60000)
#define PENDING 100
#define ACQUIRE_REQUESTS 6
#define COMPLETE_REQUESTS 5
#define LONG_LEASE HF_OPTIONS(.lease_ms = 60 * MINUTE_MS)

static int  outcome;
static int  until_fault;
static bool fault_executes;

static void note_outcome(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock, (void)grant, (void)err, (void)arg;
    outcome = status;
}

static void fail_all(hf_request *request)
{
    request->status = request->err.status = HF_EUNREACHABLE;
}

static void fail_one(hf_request *request)
{
    if (until_fault != 0 || fault_executes)
        hooked_execute(request);
    if (until_fault-- == 0)
        fail_all(request);
}

static void next_minute(void)
{
    hooked_pass(MINUTE_MS - hf__wall_us() / HF_US_PER_MS % MINUTE_MS);
}

static hf_lock *must_job(hf_client *client, const hf_options *options)
{
    hf_lock *lock;

    assert_status(HF_OK, hf_once(&lock, client, "n", HF_ONCE_OPTIONS(.every = "minute", .tries = 1, .keep_ms = 100),
                                 options, NULL));
    return lock;
}

/* Returns the outcome of an acquire by another client, which does the work if it may. */
static int run_elsewhere(void)
{
    hf_lock *lock = must_job(hooked.other, NULL);
    int      status = hf_acquire(lock, HF_NOWAIT, NULL, NULL);

    if (status == HF_OK)
        assert_status(HF_OK, hf_complete(lock, NULL, 0, NULL));
    hf_free(lock);
    return status;
}

static void start(hf_lock *lock, int64_t wait_ms)
{
    outcome = PENDING;
    assert_status(HF_OK, hf_acquire_start(lock, wait_ms, note_outcome, NULL));
    hooked_pass(2000);
}

static bool copy_due(const hf_job *job, void *due_ms)
{
    *(int64_t *)due_ms = job->due_ms;
    return true;
}

static int64_t due_in_ms(void)
{
    int64_t due_ms = 0;

    assert_status(HF_OK, hf_list_jobs(hooked.other, "n", copy_due, &due_ms, NULL));
    return due_ms - hf__wall_us() / HF_US_PER_MS;
}

static bool count_mark(const hf_mark *mark, void *count)
{
    (void)mark;
    ++*(int *)count;
    return true;
}

static bool count_success(const hf_run *run, void *count)
{
    *(int *)count += run->state == HF_RUN_SUCCEEDED && run->took_ms >= 0;
    return true;
}

static int recorded_successes(void)
{
    int count = 0;

    assert_status(HF_OK, hf_list_runs(hooked.other, "n", count_success, &count, NULL));
    return count;
}

static void arm_fault(int number)
{
    next_minute();
    hooked.hook = fail_one;
    until_fault = number / 2;
    fault_executes = number % 2;
}

static void any_request_or_reply_may_be_lost(void **state)
{
    (void)state;
    hf_lock *lock = must_job(hooked.client, NULL);

    for (int fault = 0; fault < 2 * (ACQUIRE_REQUESTS + COMPLETE_REQUESTS); fault++) {
        arm_fault(fault);
        start(lock, HF_FOREVER);
        assert_status(HF_OK, outcome);
        assert_status(HF_OK, hf_complete_start(lock, "r", 1, note_outcome, NULL));
        hooked_pass(2000);
        assert_status(fault / 2 == ACQUIRE_REQUESTS + 1 ? HF_EUNREACHABLE : HF_OK, outcome);
        assert_true(until_fault < 0);
        assert_status(HF_DONE, run_elsewhere());
        assert_int_equal(due_in_ms(), 2 * MINUTE_MS - 4000);
        assert_int_equal(recorded_successes(), fault < HF_RUNS_MAX ? fault + 1 : HF_RUNS_MAX);
        must_hold(hooked.other, NULL, 0, 0);
    }
    hf_free(lock);
}

static void answer_one_late(hf_request *request)
{
    hooked_execute(request);
    if (until_fault-- == 0)
        hooked_jump(2500); /* more than the server timeout */
}

/* Until the period is confirmed, a job has no grant. It must not go on asking after its time is up. */
static void a_reply_after_the_timeout_ends_the_acquire(void **state)
{
    (void)state;
    hf_lock *lock = must_job(hooked.client, NULL);
    hf_error err;

    for (int late = 0; late < 2; late++) {
        next_minute();
        hooked.hook = answer_one_late;
        until_fault = late;
        assert_status_err(HF_EUNREACHABLE, hf_acquire(lock, HF_NOWAIT, NULL, &err), &err);
        assert_non_null(strstr(err.text, "too late"));
        hooked_pass(2000);
        must_hold(hooked.other, NULL, 0, 0);
        assert_status(HF_OK, run_elsewhere()); /* the only try was not used */
    }
    hf_free(lock);
}

/* On some stores, writing a mark takes several round trips. */
static void answer_from_afar(hf_request *request)
{
    bool writes_mark =
        request->verb == HF_VERB_ATTEMPT && request->claim->once != NULL && request->claim->once->counted;

    hooked_execute(request);
    hooked_jump(writes_mark ? 900 : 300);
}

static void a_distant_store_gets_the_records_later(void **state)
{
    (void)state;
    hf_lock *lock = must_job(hooked.client, NULL);

    next_minute();
    hooked.hook = answer_from_afar;
    int64_t begun_us = hf__now_us();
    assert_status(HF_OK, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    assert_true(hf__now_us() - begun_us <= 2000 * HF_US_PER_MS); /* the server timeout, on the virtual clock */
    assert_status(HF_OK, hf_complete(lock, NULL, 0, NULL));
    hooked_pass(5000);
    must_hold(hooked.other, NULL, 0, 0);
    int marks = 0;
    assert_status(HF_OK, hf_list_marks(hooked.other, NULL, count_mark, &marks, NULL));
    assert_int_equal(marks, 4);
    assert_int_equal(recorded_successes(), 1);
    assert_status(HF_DONE, run_elsewhere());
    hf_free(lock);
}

static void answer_slowly(hf_request *request)
{
    hooked_execute(request);
    hooked_jump(1500); /* within the server timeout */
}

static void each_request_has_a_server_timeout_of_its_own(void **state)
{
    (void)state;
    hf_lock *lock = must_job(hooked.client, NULL);
    hf_error err;

    next_minute();
    hooked.hook = answer_slowly;
    assert_status_err(HF_OK, hf_acquire(lock, HF_NOWAIT, NULL, &err), &err);
    assert_status_err(HF_OK, hf_complete(lock, NULL, 0, &err), &err);
    hooked.hook = hooked_execute;
    hooked_pass(5000);
    assert_status(HF_DONE, run_elsewhere());
    hf_free(lock);
}

static void a_failed_acquire_uses_no_try(void **state)
{
    (void)state;
    for (int fault = 0; fault < 2 * ACQUIRE_REQUESTS; fault++) {
        hf_lock *lock = must_job(hooked.client, NULL);
        arm_fault(fault);
        start(lock, HF_NOWAIT);
        hf_free(lock);
        must_hold(hooked.other, NULL, 0, 0);
        assert_status(outcome == HF_OK ? HF_GAVE_UP : HF_OK, run_elsewhere());
    }
}

static void a_wait_for_the_name_uses_no_try(void **state)
{
    (void)state;
    hf_lock *plain = must_mutex(hooked.other, "n", LONG_LEASE), *lock = must_job(hooked.client, NULL);
    int      marks = 0;

    next_minute();
    must_acquire(plain, HF_NOWAIT);
    start(lock, HF_FOREVER);
    assert_status(HF_OK, hf_list_marks(hooked.other, NULL, count_mark, &marks, NULL));
    assert_int_equal(marks, 0); /* so a death would use none either */
    hf_cancel(lock);
    hooked_pass(1);
    assert_status(HF_CANCELLED, outcome);
    start(lock, HF_FOREVER);
    hooked_reopen_without(0);
    assert_status(HF_ECLOSED, outcome);
    hf_free(lock);
    hf_free(plain);
    assert_status(HF_OK, run_elsewhere());
}

static void a_period_that_expires_during_the_wait_is_looked_at_again(void **state)
{
    (void)state;
    hf_lock *plain = must_mutex(hooked.other, "n", LONG_LEASE), *lock = must_job(hooked.client, NULL);

    next_minute();
    must_acquire(plain, HF_NOWAIT);
    start(lock, HF_FOREVER);
    hooked.hook = fail_all;
    hooked_pass(40000);
    hf_free(plain);
    assert_status(HF_OK, run_elsewhere());
    hooked.hook = hooked_execute;
    hooked_pass(2000);
    assert_status(HF_DONE, outcome);
    must_hold(hooked.other, NULL, 0, 0);
    hf_free(lock);
}

static void a_waiter_that_outlasts_the_mark_does_not_run(void **state)
{
    (void)state;
    hf_lock *first = must_job(hooked.other, LONG_LEASE), *lock = must_job(hooked.client, NULL);

    must_acquire(first, HF_NOWAIT);
    start(lock, 60 * MINUTE_MS);
    hooked_pass(10 * MINUTE_MS);
    assert_int_equal(outcome, PENDING);
    hooked.hook = fail_all;
    assert_status(HF_OK, hf_complete(first, NULL, 0, NULL));
    hooked_pass(10 * MINUTE_MS);
    hooked.hook = hooked_execute;
    hooked_pass(2000);
    assert_status(HF_EUNREACHABLE, outcome);
    must_hold(hooked.other, NULL, 0, 0);
    hf_free(first);
    hf_free(lock);
}

static void a_fixed_lease_begins_with_the_grant(void **state)
{
    (void)state;
    hf_lock *plain = must_mutex(hooked.other, "n", LONG_LEASE);
    hf_lock *lock = must_job(hooked.client, HF_OPTIONS(.lease_ms = 9000));

    must_acquire(plain, HF_NOWAIT);
    start(lock, 60 * MINUTE_MS);
    hooked_pass(10 * MINUTE_MS);
    hf_free(plain);
    hooked_pass(0);
    assert_int_equal(hf_left(lock), 9000);
    assert_status(HF_OK, hf_renew(lock, 50000, NULL));
    hooked_pass(49999);
    must_hold(hooked.other, NULL, 2, 0);
    hooked_pass(1);
    must_hold(hooked.other, NULL, 0, 0);
    assert_status(HF_LOST, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    hf_free(lock);
}

static void an_unnoticed_loss_of_the_name_marks_nothing(void **state)
{
    (void)state;
    hf_lock *lock = must_job(hooked.client, NULL);

    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_OK, hf_break(hooked.other, "n" HF_JOB_INFIX, NULL, NULL, NULL)); /* so the period is spared */
    assert_status(HF_OK, hf_break(hooked.other, "n", must_list(hooked.other, "n")->of[0].claim, NULL, NULL));
    assert_status(HF_LOST, hf_complete(lock, NULL, 0, NULL));
    assert_status(HF_GAVE_UP, run_elsewhere());
    hf_free(lock);
}

static void delay_the_reply_to_a_renewal(hf_request *request)
{
    hooked_execute(request);
    if (request->verb == HF_VERB_RENEW)
        hooked.pending = request;
}

static void a_late_report_of_a_break_spares_the_period_that_was_taken_again(void **state)
{
    (void)state;
    hf_lock    *plain = must_mutex(hooked.other, "n", LONG_LEASE), *lock;
    hf_request *renewal;
    hf_period   period;

    next_minute();
    lock = must_job(hooked.client, NULL);
    must_acquire(plain, HF_NOWAIT);
    start(lock, HF_FOREVER);
    hooked.hook = delay_the_reply_to_a_renewal;
    assert_status(HF_OK, hf_once_period(lock, &period));
    assert_status(HF_OK, hf_break(hooked.other, period.name, NULL, NULL, NULL));
    for (int i = 0; i < 200 && hooked.pending == NULL; i++)
        hooked_pass(100);
    assert_non_null(renewal = hooked.pending);
    assert_int_equal(renewal->renew.renewals[0].answer, HF_RENEWAL_GONE);
    hooked.hook = hooked_execute;
    hf_free(plain);
    hooked_pass(0);
    assert_status(HF_OK, outcome);
    hooked.pending = NULL;
    renewal->done(renewal);
    hooked_pass(2000);
    assert_status(HF_OK, hf_complete(lock, NULL, 0, NULL));
    hf_free(lock);
}

static void closing_releases_both_claims(void **state)
{
    (void)state;
    hf_lock *lock = must_job(hooked.client, NULL);
    char     token[HF_TOKEN_SIZE];

    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_EUNSUPPORTED, hf_detach(lock, 0, token, NULL));
    hooked_reopen_without(0);
    must_hold(hooked.other, NULL, 0, 0);
    hf_free(lock);
    assert_status(HF_EINVALID, hf_once(&lock, hooked.client, "n", HF_ONCE_OPTIONS(.zone = "UTC"), NULL, NULL));
}

static void the_tolerance_is_five_seconds(void **state)
{
    (void)state;
    next_minute();
    assert_status(HF_OK, run_elsewhere());
    hooked_pass(54999);
    assert_status(HF_DONE, run_elsewhere());
    hooked_pass(1);
    assert_status(HF_OK, run_elsewhere());
    next_minute();
    assert_status(HF_DONE, run_elsewhere());
}

static void marks_expire_and_the_last_success_stays(void **state)
{
    (void)state;
    int marks = 0;

    for (int i = 0; i < 50; i++) {
        next_minute();
        assert_status(HF_OK, run_elsewhere());
    }
    assert_status(HF_OK, hf_list_marks(hooked.other, NULL, count_mark, &marks, NULL));
    assert_int_equal(marks, 28); /* two periods, two records and the history */
    hooked_pass(50000 * MINUTE_MS);
    assert_int_equal(due_in_ms(), -49998 * MINUTE_MS);
}

static void a_slow_run_is_not_a_missed_period(void **state)
{
    (void)state;
    hf_lock *lock = must_job(hooked.client, NULL);

    next_minute();
    assert_status(HF_OK, run_elsewhere());
    next_minute();
    must_acquire(lock, HF_NOWAIT);
    hooked_pass(MINUTE_MS + 1000);
    assert_int_equal(due_in_ms(), MINUTE_MS - 1000);
    hf_free(lock);
    assert_int_equal(due_in_ms(), -1000);
}

static int record_status;

static hf_snapshot stats(void)
{
    hf_snapshot snapshot = {.size = sizeof snapshot};

    assert_status(HF_OK, hf_stats(hooked.client, &snapshot));
    return snapshot;
}

static void fail_records(hf_request *request)
{
    if (request->verb == HF_VERB_ATTEMPT && request->claim->name[0] == '#')
        request->status = request->err.status = record_status;
    else
        hooked_execute(request);
}

static void run_with_failing_records(hf_lock *lock, int status)
{
    next_minute();
    record_status = status;
    hooked.hook = fail_records;
    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_OK, hf_complete(lock, NULL, 0, NULL));
}

static void a_record_is_retried_and_then_counted_as_missing(void **state)
{
    (void)state;
    hf_lock *lock = must_job(hooked.client, NULL);

    run_with_failing_records(lock, HF_EUNREACHABLE);
    hooked_pass(5000);
    hooked.hook = hooked_execute;
    hooked_pass(5000);
    assert_int_equal(due_in_ms(), 2 * MINUTE_MS - 10000);
    assert_int_equal(stats().unrecorded, 0);

    run_with_failing_records(lock, HF_EUNREACHABLE);
    hooked_pass(20000);
    assert_int_equal(stats().unrecorded, 2);
    run_with_failing_records(lock, HF_EREFUSED);
    assert_int_equal(stats().unrecorded, 4);
    assert_int_equal(stats().undelivered, 0);
    hf_free(lock);
}

static void a_shorter_period_is_due_sooner(void **state)
{
    (void)state;
    hf_lock *monthly, *lock = must_job(hooked.client, NULL);

    assert_status(HF_OK, hf_once(&monthly, hooked.client, "n", HF_ONCE_OPTIONS(.every = "month"), NULL, NULL));
    next_minute();
    must_acquire(monthly, HF_NOWAIT);
    assert_status(HF_OK, hf_complete(monthly, NULL, 0, NULL));
    for (int minute = 1; minute <= 3; minute++) {
        next_minute();
        must_acquire(lock, HF_NOWAIT);
        must_release(lock);
        assert_int_equal(due_in_ms(), minute == 1 ? MINUTE_MS : 0);
    }
    hf_free(monthly);
    hf_free(lock);
}

static void do_work(const char *name, const hf_once_options *options)
{
    hf_lock *lock;

    assert_status(HF_OK, hf_once(&lock, hooked.other, name, options != NULL ? options : FOR_A_DAY(), NULL, NULL));
    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_OK, hf_complete(lock, NULL, 0, NULL));
    hf_free(lock);
}

static void fail_marks_of_works(hf_request *request)
{
    (request->name[0] == '#' ? hooked_execute : fail_all)(request);
}

static void a_latch_keeps_a_mark_that_expires_during_an_outage(void **state)
{
    (void)state;
    const char *names[] = {"brief", "late"};
    hf_latch   *latch;

    assert_status(HF_OK, hf_latch_new(&latch, hooked.client, names, 2, NULL, NULL));
    do_work("brief", HF_ONCE_OPTIONS(.keep_ms = MINUTE_MS));
    assert_status(HF_BUSY, hf_latch_wait(latch, HF_NOWAIT, NULL, NULL));
    hooked.hook = fail_marks_of_works;
    assert_status(HF_EUNREACHABLE, hf_latch_wait(latch, HF_NOWAIT, NULL, NULL));
    hooked_pass(2 * MINUTE_MS);
    hooked.hook = hooked_execute;
    do_work("late", NULL);
    assert_status(HF_OK, hf_latch_wait(latch, HF_NOWAIT, NULL, NULL));
    hf_latch_free(latch);
}

/* Does the period that is this many minutes away. */
static void do_named_minute(int minutes)
{
    time_t    at = (time_t)((hf__wall_us() / HF_US_PER_MS + minutes * MINUTE_MS) / 1000);
    struct tm utc;
    char      label[32];

    strftime(label, sizeof label, "%Y-%m-%dT%H:%MZ", gmtime_r(&at, &utc));
    do_work("n", HF_ONCE_OPTIONS(.every = "minute", .period = label));
}

static void a_period_that_was_done_in_advance_is_not_missed(void **state)
{
    (void)state;
    next_minute();
    assert_status(HF_OK, run_elsewhere());
    for (int minute = 1; minute <= 5; minute++)
        do_named_minute(minute);
    hooked_pass(MINUTE_MS / 2);
    for (int minute = 1; minute <= 7; minute++) {
        hooked_pass(MINUTE_MS);
        assert_int_equal(due_in_ms() > 0, minute <= 6);
    }
    do_named_minute(-1);
    assert_true(due_in_ms() < 0);
}

static void lose_ends_of_runs(hf_request *request)
{
    bool is_end = request->verb == HF_VERB_RELEASE && request->release.note != NULL &&
                  strncmp(request->claim->name, HF_JOB_INFIX ".", strlen(HF_JOB_INFIX ".")) == 0;

    if (is_end)
        request->release.note = NULL;
    hooked_execute(request);
}

static bool add_state(const hf_run *run, void *digits)
{
    *(int *)digits = *(int *)digits * 10 + run->state;
    return true;
}

/* All runs have the same host and process, as in a container. */
static void a_success_without_a_recorded_end_has_not_died(void **state)
{
    (void)state;
    hf_lock *lock;
    int      states = 0;

    next_minute();
    hooked.hook = lose_ends_of_runs;
    assert_status(HF_OK, hf_once(&lock, hooked.client, "n", HF_ONCE_OPTIONS(.every = "minute"), NULL, NULL));
    for (int run = 1; run <= 2; run++) {
        must_acquire(lock, HF_NOWAIT);
        assert_status(HF_OK, run == 1 ? hf_release(lock, NULL) : hf_complete(lock, NULL, 0, NULL));
        hooked_pass(5000);
    }
    next_minute();
    assert_status(HF_OK, run_elsewhere());
    assert_status(HF_OK, hf_list_runs(hooked.other, "n", add_state, &states, NULL));
    assert_int_equal(states, HF_RUN_SUCCEEDED * 110 + HF_RUN_DIED);
    hf_free(lock);
}

static void expect(const char *every)
{
    hf_lock *lock;

    hooked_pass(1000);
    assert_status(HF_OK, hf_once(&lock, hooked.other, "n", HF_ONCE_OPTIONS(.every = every), NULL, NULL));
    assert_status(HF_OK, hf_once_expect(lock, NULL));
    hf_free(lock);
}

static void a_new_length_counts_once_it_is_expected(void **state)
{
    (void)state;
    for (int round = 1; round <= 2; round++) {
        hooked_pass(180 * MINUTE_MS);
        next_minute();
        do_work("n", HF_ONCE_OPTIONS(.every = "hour"));
        assert_true(due_in_ms() > 60 * MINUTE_MS);
        expect("minute");
        assert_int_equal(due_in_ms(), 2 * MINUTE_MS - 1000);
        hooked_pass(2 * MINUTE_MS);
        expect("minute");
        assert_int_equal(due_in_ms(), -2000);
    }
    expect("hour");
    assert_true(due_in_ms() > 50 * MINUTE_MS);
}

static void any_of_the_requests_that_leave_together_may_be_lost(void **state)
{
    hooked_reopen_with(HF_CAP_NONBLOCKING);
    any_request_or_reply_may_be_lost(state);
    a_failed_acquire_uses_no_try(state);
}

static hf_request *in_flight[ACQUIRE_REQUESTS];
static int         in_flight_count;

static void hold_reply(hf_request *request)
{
    hooked_execute(request);
    hooked.pending = in_flight[in_flight_count++] = request;
}

/* Answers all requests in flight at once, the last one first, until the call has ended. */
static void must_take(int requests, int round_trips)
{
    for (outcome = PENDING, hooked_pass(0); outcome == PENDING && round_trips-- > 0; hooked_pass(0))
        for (; in_flight_count > 0; requests--) {
            hf_request *request = in_flight[--in_flight_count];
            request->done(request);
        }
    assert_status(HF_OK, outcome);
    assert_int_equal(requests, 0);
    assert_int_equal(round_trips, 0);
}

static void must_run_in(int acquire_trips, int complete_trips)
{
    hf_lock *lock = must_job(hooked.client, NULL);

    next_minute();
    hooked.hook = hold_reply;
    assert_status(HF_OK, hf_acquire_start(lock, HF_NOWAIT, note_outcome, NULL));
    must_take(ACQUIRE_REQUESTS, acquire_trips);
    assert_status(HF_OK, hf_complete_start(lock, "r", 1, note_outcome, NULL));
    must_take(COMPLETE_REQUESTS, complete_trips);
    must_hold(hooked.other, NULL, 0, 0);
    hf_free(lock);
}

static void independent_requests_share_a_round_trip(void **state)
{
    (void)state;
    must_run_in(ACQUIRE_REQUESTS, COMPLETE_REQUESTS);
    hooked_reopen_with(HF_CAP_NONBLOCKING);
    must_run_in(4, 4);
    assert_int_equal(recorded_successes(), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        HOOKED_TEST(any_request_or_reply_may_be_lost),
        HOOKED_TEST(any_of_the_requests_that_leave_together_may_be_lost),
        HOOKED_TEST(independent_requests_share_a_round_trip),
        HOOKED_TEST(a_reply_after_the_timeout_ends_the_acquire),
        HOOKED_TEST(a_distant_store_gets_the_records_later),
        HOOKED_TEST(each_request_has_a_server_timeout_of_its_own),
        HOOKED_TEST(a_failed_acquire_uses_no_try),
        HOOKED_TEST(a_wait_for_the_name_uses_no_try),
        HOOKED_TEST(a_period_that_expires_during_the_wait_is_looked_at_again),
        HOOKED_TEST(a_waiter_that_outlasts_the_mark_does_not_run),
        HOOKED_TEST(a_fixed_lease_begins_with_the_grant),
        HOOKED_TEST(an_unnoticed_loss_of_the_name_marks_nothing),
        HOOKED_TEST(a_late_report_of_a_break_spares_the_period_that_was_taken_again),
        HOOKED_TEST(closing_releases_both_claims),
        HOOKED_TEST(the_tolerance_is_five_seconds),
        HOOKED_TEST(marks_expire_and_the_last_success_stays),
        HOOKED_TEST(a_slow_run_is_not_a_missed_period),
        HOOKED_TEST(a_record_is_retried_and_then_counted_as_missing),
        HOOKED_TEST(a_shorter_period_is_due_sooner),
        HOOKED_TEST(a_latch_keeps_a_mark_that_expires_during_an_outage),
        HOOKED_TEST(a_period_that_was_done_in_advance_is_not_missed),
        HOOKED_TEST(a_success_without_a_recorded_end_has_not_died),
        HOOKED_TEST(a_new_length_counts_once_it_is_expected),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
