/* SPDX-License-Identifier: MIT */
/* More calls than a store can answer. A simulated server works off its requests in order, on the virtual clock. */
#include <stdio.h>
#include <string.h>

#include "base/time/clock.h"
#include "hooked_store.h"

#define WINDOW_ROOM 64
#define BACKLOG_MAX 512 /* requests; at 1 ms each, twice the delay that the window aims at */
#define CALLS_MAX 6000
#define SENT_MAX 8192
#define OWN_QUEUE "timed out in this client's own queue"

typedef struct sent_request {
    hf_request *request;
    int64_t     reply_us;
} sent_request;

static struct {
    int64_t      work_ms, distance_ms; /* per request; the round trip */
    const char  *stuck;                /* names that begin with this get no reply */
    int64_t      busy_until_us;
    sent_request sent[SENT_MAX];
    int          count, most, attempts, timeouts;
} server;

static struct {
    hf_lock *locks[CALLS_MAX];
    int      started, granted, released, failed, in_own_queue;
    bool     keeps; /* a grant is not released at once */
    hf_error err;   /* the last one */
} calls;

/* ---- the server */

static void receive(hf_request *request)
{
    int64_t now_us = hf__now_us(), from_us = server.busy_until_us > now_us ? server.busy_until_us : now_us;
    bool    stuck = server.stuck != NULL && request->verb != HF_VERB_RENEW &&
                    strncmp(request->claim->name, server.stuck, strlen(server.stuck)) == 0;

    assert_true(server.count < SENT_MAX);
    server.busy_until_us = hf__after_ms(from_us, server.work_ms);
    server.sent[server.count++] =
        (sent_request){request, stuck ? HF_NEVER_US : hf__after_ms(server.busy_until_us, server.distance_ms)};
    server.most = server.count > server.most ? server.count : server.most;
    server.attempts += request->verb == HF_VERB_ATTEMPT;
    hooked.pending = request;
}

/* Returns false if the request stays at the server. */
static bool complete(const sent_request *sent)
{
    hf_request *request = sent->request;

    if (sent->reply_us <= hf__now_us()) {
        hooked_execute(request);
    } else if (request->deadline_us <= hf__now_us()) {
        request->status = request->err.status = HF_EUNREACHABLE;
        strcpy(request->err.text, "the server did not answer");
        server.timeouts++;
    } else {
        return false;
    }
    request->done(request);
    return true;
}

static void run(int64_t ms)
{
    for (; ms > 0; ms--) {
        int kept = 0;
        hooked_pass(1);
        for (int i = 0; i < server.count; i++)
            if (!complete(&server.sent[i]))
                server.sent[kept++] = server.sent[i];
        server.count = kept;
        hooked.pending = NULL;
    }
    hooked_pass(0);
}

/* ---- the calls */

static void count_failure(int status, const hf_error *err)
{
    calls.failed++;
    calls.in_own_queue += status == HF_EUNREACHABLE && strstr(err->text, OWN_QUEUE) != NULL;
    calls.err = *err;
}

static void on_released(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock, (void)grant, (void)arg;
    if (status == HF_OK)
        calls.released++;
    else
        count_failure(status, err);
}

static void on_acquired(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)grant, (void)arg;
    if (status != HF_OK) {
        count_failure(status, err);
        return;
    }
    calls.granted++;
    if (!calls.keeps)
        assert_status(HF_OK, hf_release_start(lock, on_released, NULL));
}

static void start(int count, const char *prefix, int64_t wait_ms)
{
    for (; count > 0; count--) {
        char name[32];
        snprintf(name, sizeof name, "%s%d", prefix, calls.started);
        calls.locks[calls.started] = must_mutex(hooked.client, name, NULL);
        assert_status(HF_OK, hf_acquire_start(calls.locks[calls.started++], wait_ms, on_acquired, NULL));
    }
}

static void hold(int count)
{
    calls.keeps = true;
    start(count, "held", HF_FOREVER);
    while (calls.granted < count)
        run(1);
    calls.keeps = false;
}

static int setup(void **state)
{
    int status = hooked_setup(state);

    memset(&server, 0, sizeof server);
    memset(&calls, 0, sizeof calls);
    server.work_ms = 1;
    hooked.hook = receive;
    return status;
}

static int teardown(void **state)
{
    hooked.hook = hooked_execute;
    while (server.count > 0)
        run(1);
    hooked_pass(2000);
    for (int i = 0; i < calls.started; i++)
        hf_free(calls.locks[i]);
    return hooked_teardown(state);
}

/* ---- the tests */

static void a_burst_keeps_the_server_busy_and_delays_no_renewal(void **state)
{
    const int count = CALLS_MAX - 1;

    (void)state;
    hold(1);
    start(count, "order", HF_FOREVER);
    run(2 * count + 100);
    assert_int_equal(calls.released, count);
    assert_int_equal(server.timeouts, 0);
    assert_in_range(server.most, WINDOW_ROOM, BACKLOG_MAX);
    assert_true(hf_left(calls.locks[0]) > hooked.env->watchdog_ms * 2 / 3); /* it was renewed meanwhile */
}

static void calls_beyond_the_servers_speed_fail_unsent_and_name_the_queue(void **state)
{
    (void)state;
    start(3000, "order", HF_NOWAIT);
    run(2500);
    assert_in_range(calls.released, 700, 1000); /* 2 ms each, for most of the server timeout */
    assert_int_equal(calls.failed, 3000 - calls.released);
    assert_int_equal(calls.in_own_queue, calls.failed);
    assert_int_equal(server.attempts, calls.released);
    assert_int_equal(server.timeouts, 0);
}

static void a_silent_server_gets_the_blame(void **state)
{
    (void)state;
    hold(1);
    server.stuck = "order";
    start(200, "order", HF_NOWAIT);
    run(1900);
    assert_in_range(calls.failed, 100, 200 - WINDOW_ROOM);
    assert_int_equal(calls.in_own_queue, 0);
    assert_non_null(strstr(calls.err.text, "did not answer earlier requests"));
    run(200);
    assert_int_equal(calls.failed, 200);
}

static void a_release_passes_waiting_attempts(void **state)
{
    (void)state;
    hold(1);
    calls.keeps = true;
    start(2000, "order", HF_FOREVER);
    assert_status(HF_OK, hf_release_start(calls.locks[0], on_released, NULL));
    run(WINDOW_ROOM + 5);
    assert_int_equal(calls.released, 1);
}

/* Lets the next renewal take this long, with calls that wait behind it, and starts 20 attempts after the replies.
 * Returns those that are sent at once. */
static int attempts_after_a_renewal(int64_t renewal_ms, int delayed_calls)
{
    run(3000);
    server.work_ms = renewal_ms;
    while (server.count == 0)
        run(1);
    server.work_ms = 1;
    start(delayed_calls, "order", HF_FOREVER);
    run(renewal_ms + 10);
    int before = server.attempts;
    start(20, "order", HF_FOREVER);
    hooked_pass(0);
    return server.attempts - before;
}

static void a_slow_renewal_narrows_the_window_for_a_moment(void **state)
{
    (void)state;
    hold(40);
    assert_int_equal(attempts_after_a_renewal(600, 1), 20);
    assert_in_range(attempts_after_a_renewal(1800, 1), 1, 10);
    run(100);
    assert_int_equal(calls.released, 42);
}

static void a_slow_renewal_that_delays_no_call_leaves_the_window_open(void **state)
{
    (void)state;
    hold(40);
    assert_int_equal(attempts_after_a_renewal(1800, 0), 20);
}

static void congestion_is_forgotten(void **state)
{
    (void)state;
    hold(40);
    assert_in_range(attempts_after_a_renewal(1800, 1), 1, 10);
    run(20000);
    int before = server.attempts;
    start(WINDOW_ROOM, "order", HF_NOWAIT);
    hooked_pass(0);
    assert_int_equal(server.attempts - before, WINDOW_ROOM);
}

/* The usual window alone keeps this server busy for longer than the server timeout. */
static void a_server_that_is_too_slow_for_the_window_still_renews(void **state)
{
    (void)state;
    hold(1);
    server.work_ms = 80;
    start(1000, "order", HF_FOREVER);
    run(170000);
    assert_in_range(calls.granted, 950, 1000);
    assert_in_range(server.timeouts, 0, 3 * WINDOW_ROOM);
    assert_true(hf_left(calls.locks[0]) > 0);
}

static void expect_release_first(hf_request *request)
{
    assert_int_equal(request->verb, HF_VERB_RELEASE);
    hooked.hook = hooked_execute;
    hooked_execute(request);
}

static void a_release_passes_new_acquires_on_a_store_that_blocks(void **state)
{
    (void)state;
    hooked_reopen_with(HF_CAP_IN_CALL);
    hooked.hook = hooked_execute;
    hold(1);
    hooked.hook = expect_release_first;
    start(1, "order", HF_NOWAIT);
    assert_status(HF_OK, hf_release_start(calls.locks[0], on_released, NULL));
    hooked_pass(0);
    assert_int_equal(calls.released, 2);
}

static void take_a_second(hf_request *request)
{
    hooked_jump(1000);
    hooked_execute(request);
}

static void the_wait_for_a_store_that_blocks_does_not_shorten_a_lease(void **state)
{
    hf_snapshot stats = {.size = sizeof stats};

    (void)state;
    hooked_reopen_with(HF_CAP_IN_CALL);
    hooked.hook = take_a_second;
    calls.keeps = true;
    start(5, "order", HF_FOREVER);
    hooked_pass(0);
    assert_int_equal(hf_left(calls.locks[4]), hooked.env->watchdog_ms - 1000);
    assert_status(HF_OK, hf_stats(hooked.client, &stats));
    assert_int_equal(stats.attempts, 5);
}

static void releases_that_time_out_in_the_queue_are_delivered_later(void **state)
{
    (void)state;
    hold(3000);
    for (int i = 0; i < 3000; i++)
        assert_status(HF_OK, hf_release_start(calls.locks[i], on_released, NULL));
    run(3100);
    assert_in_range(calls.released, 1400, 2000);
    assert_int_equal(calls.in_own_queue, 3000 - calls.released);
    assert_int_equal(server.timeouts, 0);
    assert_in_range(server.most, WINDOW_ROOM, BACKLOG_MAX);
    must_hold(hooked.other, NULL, 0, 0);
}

static void stuck_names_do_not_hold_up_the_others(void **state)
{
    (void)state;
    server.stuck = "stuck";
    start(WINDOW_ROOM, "stuck", HF_NOWAIT);
    start(200, "order", HF_NOWAIT);
    run(700);
    assert_int_equal(calls.released, 200);
    run(1400);
}

static void the_window_grows_for_a_distant_server(void **state)
{
    (void)state;
    server.work_ms = 0;
    server.distance_ms = 100;
    start(2000, "order", HF_NOWAIT);
    run(1200);
    assert_int_equal(calls.released, 2000);
}

static void the_window_grows_again_after_the_network_has_slowed_down(void **state)
{
    (void)state;
    hold(1);
    server.work_ms = 0;
    server.distance_ms = 400;
    start(2000, "order", HF_FOREVER);
    run(6000); /* the smallest window would need 25 s */
    assert_int_equal(calls.released, 2000);
}

static void a_waiting_acquire_is_cancelled_and_freed_without_a_request(void **state)
{
    (void)state;
    start(WINDOW_ROOM + 2, "order", HF_FOREVER);
    hooked_pass(0);
    hf_free(calls.locks[--calls.started]);
    hf_cancel(calls.locks[WINDOW_ROOM]);
    hooked_pass(0);
    assert_status(HF_CANCELLED, calls.err.status);
    run(200);
    assert_int_equal(server.attempts, WINDOW_ROOM);
    assert_int_equal(calls.released, WINDOW_ROOM);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_burst_keeps_the_server_busy_and_delays_no_renewal),
        TEST(calls_beyond_the_servers_speed_fail_unsent_and_name_the_queue),
        TEST(a_silent_server_gets_the_blame),
        TEST(a_release_passes_waiting_attempts),
        TEST(a_slow_renewal_narrows_the_window_for_a_moment),
        TEST(a_slow_renewal_that_delays_no_call_leaves_the_window_open),
        TEST(congestion_is_forgotten),
        TEST(a_server_that_is_too_slow_for_the_window_still_renews),
        TEST(a_release_passes_new_acquires_on_a_store_that_blocks),
        TEST(the_wait_for_a_store_that_blocks_does_not_shorten_a_lease),
        TEST(releases_that_time_out_in_the_queue_are_delivered_later),
        TEST(stuck_names_do_not_hold_up_the_others),
        TEST(the_window_grows_for_a_distant_server),
        TEST(the_window_grows_again_after_the_network_has_slowed_down),
        TEST(a_waiting_acquire_is_cancelled_and_freed_without_a_request),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
