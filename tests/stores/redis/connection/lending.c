/* SPDX-License-Identifier: MIT */
/* A program that watches hf_io_fd() reads its own replies, and loses nothing if it dispatches late. */
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/resource.h>

#include "stores/redis/fixture.h"

enum { PENDING = 1000, PAIRS = 500 };

static void note_status(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock;
    (void)grant;
    (void)err;
    *(int *)arg = status;
}

static bool is_readable(int fd, int wait_ms)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, wait_ms) == 1;
}

static void must_succeed(hf_client *client, int *status)
{
    while (*status == PENDING) {
        assert_true(is_readable(hf_io_fd(client), SOON_MS));
        hf_dispatch(client);
    }
    assert_int_equal(*status, HF_OK);
    *status = PENDING;
}

static void acquire_and_release(hf_client *client, hf_lock *lock)
{
    int status = PENDING;

    assert_int_equal(hf_acquire_start(lock, SOON_MS, note_status, &status), HF_OK);
    must_succeed(client, &status);
    assert_int_equal(hf_release_start(lock, note_status, &status), HF_OK);
    must_succeed(client, &status);
}

static long sleeps_of_other_threads(void)
{
    struct rusage all, own;

    getrusage(RUSAGE_SELF, &all);
    getrusage(RUSAGE_THREAD, &own);
    return all.ru_nvcsw - own.ru_nvcsw;
}

static void an_uncontended_request_wakes_no_other_thread(void **state)
{
    hf_client *client = must_connect(redis_url(server), 0, 0);
    hf_lock   *lock = lock_of_kind(client, KIND_MUTEX, "alone", 30000);

    (void)state;
    if (hf_io_fd(client) != hf_fd(client)) { /* they are the same in the POSIX variant */
        /* Several commands at once, as at the start, pause the lending for 10 ms. Many pairs fit into that time. */
        acquire_and_release(client, lock);
        sleep_ms(50);

        int64_t began_ms = now_ms();
        long    before = sleeps_of_other_threads();

        for (int i = 0; i < PAIRS; i++)
            acquire_and_release(client, lock);
        assert_in_range(sleeps_of_other_threads() - before, 0, PAIRS / 2 + (now_ms() - began_ms));
    }
    hf_free(lock);
    must_close(client);
}

static void a_program_that_dispatches_late_has_its_lock_renewed(void **state)
{
    hf_client *client = open_proxied_with(SHORT_LEASE_MS);
    hf_lock   *lock = handle_owned_lock(client, KIND_MUTEX, "late", 0);
    int        status = PENDING;

    (void)state;
    acquire_and_release(client, lock);
    assert_int_equal(hf_acquire_start(lock, HF_NOWAIT, note_status, &status), HF_OK);
    assert_true(is_readable(hf_fd(client), SOON_MS));
    must_be_renewed(lock);
    must_succeed(client, &status);
    hf_free(lock);
    must_close(client);
}

static void lost_replies_and_connections_fail_no_call_and_leave_no_input(void **state)
{
    hf_client *client = open_proxied();
    hf_lock   *lock = lock_of_kind(client, KIND_MUTEX, "cut", 30000);

    (void)state;
    for (int i = 0; i < 4; i++) {
        proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .times = 1, .end = PROXY_RST});
        acquire_and_release(client, lock);
        proxy_drop(server_proxy, PROXY_RST);
        assert_soon(hf_dispatch(client) == 0 && !is_readable(hf_io_fd(client), 0));
    }
    must_be_free("cut");
    hf_free(lock);
    must_close(client);
}

typedef struct blocker {
    hf_lock    *lock;
    atomic_bool stop;
    int         failures;
} blocker;

static void *block_again_and_again(void *arg)
{
    blocker *other = arg;

    while (!atomic_load(&other->stop)) {
        other->failures += hf_acquire(other->lock, SOON_MS, NULL, NULL) != HF_OK;
        other->failures += hf_release(other->lock, NULL) != HF_OK;
        sleep_ms(1);
    }
    return NULL;
}

static void a_blocking_caller_shares_the_connection(void **state)
{
    hf_client *client = open_proxied();
    hf_lock   *lock = lock_of_kind(client, KIND_MUTEX, "started", 30000);
    blocker    other = {.lock = lock_of_kind(client, KIND_MUTEX, "blocking", 30000)};
    pthread_t  thread;

    (void)state;
    assert_int_equal(pthread_create(&thread, NULL, block_again_and_again, &other), 0);
    for (int i = 0; i < PAIRS; i++)
        acquire_and_release(client, lock);
    atomic_store(&other.stop, true);
    pthread_join(thread, NULL);
    assert_int_equal(other.failures, 0);
    hf_free(other.lock);
    hf_free(lock);
    must_close(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(an_uncontended_request_wakes_no_other_thread),
        fixture_test(a_program_that_dispatches_late_has_its_lock_renewed),
        fixture_test(lost_replies_and_connections_fail_no_call_and_leave_no_input),
        fixture_test(a_blocking_caller_shares_the_connection),
    };

    return cmocka_run_group_tests(tests, fixture_start, fixture_stop);
}
