/* SPDX-License-Identifier: MIT */
/*
 * Scripts may not publish, because an ACL or a managed service denies it. No notification reaches the waiters, so
 * they must poll, and hf_check() must report it.
 *
 * This prints the median and the longest time from a release to the next grant, over 30 rounds:
 *
 *     ctest --test-dir build -V -R faults-redis-no-publish
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "stores/redis/fixture.h"

#define ROUNDS 30
#define LEASE_MS 30000 /* a waiter that relies on notifications retries only after a third of it */

static hf_client *open_without_publish(void)
{
    char url[128];

    redis_do(server, "ACL SETUSER nopub on >pw ~* &* +@all -publish -spublish");
    snprintf(url, sizeof(url), "redis://nopub:pw@127.0.0.1:%d", redis_port(server));
    return must_connect(url, TIMEOUT_MS, 0);
}

static int compare(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

/* Returns the time from one client's release to the other client's grant. */
static int64_t hand_over_ms(hf_lock *holder, hf_lock *waiter)
{
    acquirer a;
    int64_t  released_us;

    must_acquire(holder, 1000);
    acquirer_start(&a, waiter, 20000, 0);
    sleep_ms(100);
    released_us = now_us();
    must_release(holder);
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    return (a.entered_us - released_us) / 1000;
}

static void waiters_poll_when_scripts_may_not_publish(void **state)
{
    hf_client *first = open_without_publish(), *second = open_without_publish();
    int64_t    waits[ROUNDS];

    (void)state;
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_lock *holder = lock_of_kind(first, conflicting(kind), "polled", LEASE_MS);
        hf_lock *waiter = lock_of_kind(second, kind, "polled", LEASE_MS);
        int      rounds = kind == KIND_MUTEX ? ROUNDS : 3;
        for (int i = 0; i < rounds; i++)
            waits[i] = hand_over_ms(holder, waiter);
        qsort(waits, (size_t)rounds, sizeof(waits[0]), compare);
        print_message("%s: %d hand-overs, median %lld ms, longest %lld ms\n", kind_names[kind], rounds,
                      (long long)waits[rounds / 2], (long long)waits[rounds - 1]);
        assert_true(waits[rounds / 2] < 1000);
        hf_free(holder);
        hf_free(waiter);
    }
    must_close(first);
    must_close(second);
}

static bool note_publish_finding(const hf_finding *finding, void *arg)
{
    bool *reported = arg;

    if (strcmp(finding->topic, "news") == 0 && finding->severity > 0 && strstr(finding->text, "PUBLISH") != NULL)
        *reported = true;
    return true;
}

static void doctor_reports_that_scripts_may_not_publish(void **state)
{
    hf_client *client = open_without_publish();
    hf_error   err;
    bool       reported = false;

    (void)state;
    assert_status_err(HF_OK, hf_check(client, note_publish_finding, &reported, &err), &err);
    assert_true(reported);
    must_close(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(waiters_poll_when_scripts_may_not_publish),
        fixture_test(doctor_reports_that_scripts_may_not_publish),
    };

    return cmocka_run_group_tests(tests, fixture_start, fixture_stop);
}
