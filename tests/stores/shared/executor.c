/* SPDX-License-Identifier: MIT */
/* The executor for blocking requests, with operations that block until the test lets them return. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/time/clock.h"
#include "stores/shared/executor.h"

#define LONG_MS 60000 /* no test waits this long unless it fails */
#define THREADS 8
#define REQUESTS_PER_THREAD 300

typedef struct job {
    hf_request  request;
    atomic_bool blocks;
    atomic_int  started; /* its position among all operations; 0: it has not run */
    atomic_int  completions;
    pthread_t   thread;
    int64_t     done_us;
    struct job *follower; /* begun by done() */
} job;

static const hf_store_ops ops = {.scheme = "test"};
static hf_store           store = {.ops = &ops};
static hf__executor       executor;
static atomic_int         starts, running, most_running;

static int operate(hf_store *from, hf_request *request)
{
    job *j = request->owner;
    int  now = atomic_fetch_add(&running, 1) + 1, most = most_running;

    while (now > most && !atomic_compare_exchange_weak(&most_running, &most, now))
        ;
    j->thread = pthread_self();
    j->started = atomic_fetch_add(&starts, 1) + 1;
    while (j->blocks)
        usleep(500);
    running--;
    return from == &store ? HF_OK : HF_EINVALID;
}

static void on_done(hf_request *request)
{
    job *j = request->owner;

    if (j->follower != NULL)
        hf__executor_begin(&executor, &j->follower->request);
    j->done_us = hf__now_us();
    j->completions++;
}

static hf_request *prepare(job *j, int verb, int64_t timeout_ms)
{
    *j = (job){.request = {.verb = verb, .deadline_us = hf__after_ms(hf__now_us(), timeout_ms), .done = on_done}};
    j->request.owner = j;
    return &j->request;
}

static void begin(job *j, int verb, int64_t timeout_ms)
{
    hf__executor_begin(&executor, prepare(j, verb, timeout_ms));
}

static bool await(atomic_int *count)
{
    int64_t until_us = hf__after_ms(hf__now_us(), LONG_MS / 3);

    while (*count == 0 && hf__now_us() < until_us)
        usleep(200);
    return *count != 0;
}

static void occupy_a_worker(job *j, int verb)
{
    prepare(j, verb, LONG_MS);
    j->blocks = true;
    hf__executor_begin(&executor, &j->request);
    assert_true(await(&j->started));
}

static void start(size_t concurrency)
{
    starts = running = most_running = 0;
    hf__executor_init(&executor, &store, operate, concurrency);
}

static void assert_failed_unsent(job *j, const char *reason)
{
    assert_int_equal(j->completions, 1);
    assert_int_equal(j->started, 0);
    assert_int_equal(j->request.status, HF_EUNREACHABLE);
    assert_non_null(strstr(j->request.err.text, reason));
}

static void a_driven_request_runs_on_its_caller(void **state)
{
    job j;

    (void)state;
    start(2);
    prepare(&j, HF_VERB_ATTEMPT, LONG_MS)->driven = true;
    j.request.verdict.answer = HF_GRANTED;
    hf__executor_begin(&executor, &j.request);
    hf__executor_drive(&executor, &j.request);
    assert_int_equal(j.completions, 1);
    assert_int_equal(j.request.verdict.answer, HF_REFUSED);
    assert_true(pthread_equal(j.thread, pthread_self()));
    assert_int_equal(executor.worker_count, 0);
    hf__executor_finish(&executor);
}

static void drive_takes_a_queued_request_but_not_a_running_one(void **state)
{
    job slow, queued;

    (void)state;
    start(1);
    occupy_a_worker(&slow, HF_VERB_ATTEMPT);
    assert_false(executor.timeouts_started);
    begin(&queued, HF_VERB_ATTEMPT, LONG_MS);
    hf__executor_drive(&executor, &slow.request);
    hf__executor_drive(&executor, &queued.request);
    assert_int_equal(queued.completions, 1);
    slow.blocks = false;
    hf__executor_finish(&executor);
    assert_int_equal(starts, 2);
}

static void releases_run_first_and_then_the_earliest_deadline(void **state)
{
    job slow, late, early, last, release;

    (void)state;
    start(1);
    occupy_a_worker(&slow, HF_VERB_ATTEMPT);
    begin(&late, HF_VERB_ATTEMPT, 2 * LONG_MS);
    begin(&early, HF_VERB_LIST, LONG_MS);
    begin(&last, HF_VERB_ATTEMPT, 2 * LONG_MS);
    begin(&release, HF_VERB_RELEASE, 3 * LONG_MS);
    slow.blocks = false;
    assert_true(await(&last.completions));
    hf__executor_finish(&executor);
    assert_int_equal(release.started, 2);
    assert_int_equal(early.started, 3);
    assert_int_equal(late.started, 4);
    assert_int_equal(most_running, 1);
}

static void a_renewal_does_not_wait_for_busy_workers(void **state)
{
    job slow[2], queued, renewal;

    (void)state;
    start(2);
    occupy_a_worker(&slow[0], HF_VERB_ATTEMPT);
    occupy_a_worker(&slow[1], HF_VERB_RELEASE);
    begin(&queued, HF_VERB_RELEASE, LONG_MS);
    for (int i = 0; i < 3; i++) {
        begin(&renewal, HF_VERB_RENEW, LONG_MS);
        assert_true(await(&renewal.completions));
        assert_int_equal(renewal.request.status, HF_OK);
    }
    assert_int_equal(queued.started, 0); /* the extra worker is only for renewals */
    slow[0].blocks = slow[1].blocks = false;
    assert_true(await(&queued.completions));
    hf__executor_finish(&executor);
}

static void queued_requests_fail_at_their_deadlines(void **state)
{
    job        slow[2], patient, attempt, renewal;
    hf_renewal claim = {.answer = HF_RENEWAL_RENEWED};

    (void)state;
    start(1);
    occupy_a_worker(&slow[0], HF_VERB_ATTEMPT);
    occupy_a_worker(&slow[1], HF_VERB_RENEW);
    begin(&patient, HF_VERB_ATTEMPT, LONG_MS);
    begin(&attempt, HF_VERB_ATTEMPT, 60);
    prepare(&renewal, HF_VERB_RENEW, 30)->renew.renewals = &claim;
    renewal.request.renew.count = 1;
    hf__executor_begin(&executor, &renewal.request);
    assert_true(await(&attempt.completions) && await(&renewal.completions));
    assert_failed_unsent(&attempt, "timed out");
    assert_failed_unsent(&renewal, "timed out");
    assert_true(attempt.done_us >= attempt.request.deadline_us && renewal.done_us >= renewal.request.deadline_us);
    assert_int_equal(claim.answer, HF_RENEWAL_UNKNOWN);
    assert_int_equal(patient.completions, 0);
    slow[0].blocks = slow[1].blocks = false;
    assert_true(await(&patient.completions));
    assert_int_equal(patient.request.status, HF_OK);
    hf__executor_finish(&executor);
}

/* Both are queued before a worker runs. The renewal then overtakes the attempt, and leaves no room for it. */
static void an_overtaken_request_ends_by_its_deadline(void **state)
{
    static job attempt, renewal;

    (void)state;
    for (int i = 0; i < 20; i++) {
        bool has_ended;
        start(1);
        prepare(&renewal, HF_VERB_RENEW, LONG_MS);
        renewal.blocks = true;
        begin(&attempt, HF_VERB_ATTEMPT, 10);
        hf__executor_begin(&executor, &renewal.request);
        has_ended = await(&attempt.completions);
        renewal.blocks = false;
        hf__executor_finish(&executor);
        assert_true(has_ended);
    }
}

static void *finish(void *arg)
{
    hf__executor_finish(arg);
    return NULL;
}

static void closing_completes_every_request(void **state)
{
    job       slow, queued, follower;
    pthread_t closer;

    (void)state;
    start(1);
    occupy_a_worker(&slow, HF_VERB_ATTEMPT);
    prepare(&follower, HF_VERB_RENEW, LONG_MS);
    slow.follower = &follower;
    begin(&queued, HF_VERB_RELEASE, LONG_MS);
    assert_int_equal(pthread_create(&closer, NULL, finish, &executor), 0);
    assert_true(await(&queued.completions));
    slow.blocks = false;
    pthread_join(closer, NULL);
    assert_int_equal(slow.completions, 1);
    assert_int_equal(slow.request.status, HF_OK);
    assert_failed_unsent(&queued, "closed");
    assert_failed_unsent(&follower, "closed");
}

/* Workers, the timeouts thread and drive() compete for these requests. */
static void *begin_many(void *arg)
{
    static const int verbs[] = {HF_VERB_ATTEMPT, HF_VERB_RELEASE, HF_VERB_RENEW};
    job             *jobs = arg;

    for (int i = 0; i < REQUESTS_PER_THREAD; i++) {
        begin(&jobs[i], verbs[i % 3], i % 2 == 0 ? LONG_MS : i % 5);
        if (i % 7 == 0)
            hf__executor_drive(&executor, &jobs[i].request);
    }
    return NULL;
}

static void each_request_of_many_threads_completes_once(void **state)
{
    static job jobs[THREADS][REQUESTS_PER_THREAD];
    pthread_t  threads[THREADS];

    (void)state;
    start(3);
    for (int t = 0; t < THREADS; t++)
        assert_int_equal(pthread_create(&threads[t], NULL, begin_many, jobs[t]), 0);
    for (int t = 0; t < THREADS; t++)
        pthread_join(threads[t], NULL);
    for (int t = 0; t < THREADS; t++)
        for (int i = 0; i < REQUESTS_PER_THREAD; i++)
            assert_true(await(&jobs[t][i].completions));
    assert_in_range(executor.worker_count, 1, 4);
    hf__executor_finish(&executor);
    for (int t = 0; t < THREADS; t++) {
        for (int i = 0; i < REQUESTS_PER_THREAD; i++) {
            assert_int_equal(jobs[t][i].completions, 1);
            assert_int_equal(jobs[t][i].request.status, jobs[t][i].started != 0 ? HF_OK : HF_EUNREACHABLE);
            assert_true(i % 2 != 0 || jobs[t][i].started != 0);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_driven_request_runs_on_its_caller),
        cmocka_unit_test(drive_takes_a_queued_request_but_not_a_running_one),
        cmocka_unit_test(releases_run_first_and_then_the_earliest_deadline),
        cmocka_unit_test(a_renewal_does_not_wait_for_busy_workers),
        cmocka_unit_test(queued_requests_fail_at_their_deadlines),
        cmocka_unit_test(an_overtaken_request_ends_by_its_deadline),
        cmocka_unit_test(closing_completes_every_request),
        cmocka_unit_test(each_request_of_many_threads_completes_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
