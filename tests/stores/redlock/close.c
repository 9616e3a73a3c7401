/* SPDX-License-Identifier: MIT */
/* A Redlock client is closed while some servers have not replied. It must not touch the replies that it has freed. */
#include <stdio.h>

#include "lib/apitest.h"
#include "lib/redis_set.h"

#define LEASE_MS 900

static redis_set *set;
static char       url[320];

/* Stops this many of the five servers before the renewal is due. The others reply to it. */
static void close_with_stopped_servers(int stopped)
{
    hf_client *client;
    hf_error   err;
    int        status = hf_open(&client, url, HF_CLIENT_OPTIONS(.watchdog_ms = LEASE_MS), &err);

    assert_status_err(HF_OK, status, &err);
    hf_lock *lock = must_mutex(client, "closed", NULL);
    must_acquire(lock, 10000);
    for (int i = 5 - stopped; i < 5; i++)
        redis_stop(redis_set_of(set, i));
    sleep_ms(LEASE_MS / 3 + 100);
    hf_close(client, 0);
    hf_free(lock);
    for (int i = 5 - stopped; i < 5; i++)
        redis_cont(redis_set_of(set, i));
    for (int i = 0; i < 5; i++)
        redis_do(redis_set_of(set, i), "FLUSHALL");
}

static void close_is_safe_during_a_partly_answered_renewal(void **state)
{
    (void)state;
    for (int stopped = 1; stopped <= 5; stopped++)
        close_with_stopped_servers(stopped);
}

static int start_servers(void **state)
{
    (void)state;
    set = redis_set_start(NULL);
    snprintf(url, sizeof(url), "redlock://%s?durable=yes", redis_set_hosts(set));
    return 0;
}

static int stop_servers(void **state)
{
    (void)state;
    redis_set_end(set);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(close_is_safe_during_a_partly_answered_renewal)};

    return cmocka_run_group_tests_name("redlock-close", tests, start_servers, stop_servers);
}
