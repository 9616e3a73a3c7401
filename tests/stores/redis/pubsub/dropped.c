/* SPDX-License-Identifier: MIT */
/* Some notifications never arrive. Every handover still happens, at the latest after the holder's lease. */
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "stores/redis/fixture.h"

enum { CONTENDERS = 3, ROUNDS = 25 };

typedef struct contender {
    hf_client *client;
    hf_lock   *lock;
    int        status;
    int64_t    longest_us;
    pthread_t  thread;
} contender;

static void *contend(void *arg)
{
    contender *p = arg;

    for (int i = 0; i < ROUNDS && p->status == HF_OK; i++) {
        int64_t from = now_us(), took;
        p->status = hf_acquire(p->lock, 30000, NULL, NULL);
        took = now_us() - from;
        if (took > p->longest_us)
            p->longest_us = took;
        sleep_ms(2);
        if (p->status == HF_OK)
            p->status = hf_release(p->lock, NULL);
    }
    return NULL;
}

static void hand_over(int kind, int64_t *longest_us)
{
    contender contenders[CONTENDERS] = {0};

    for (int i = 0; i < CONTENDERS; i++) {
        contenders[i].client = open_proxied_with(SHORT_LEASE_MS);
        contenders[i].lock = lock_of_kind(contenders[i].client, kind, "dropped", 0);
    }
    for (int i = 0; i < CONTENDERS; i++)
        assert_int_equal(pthread_create(&contenders[i].thread, NULL, contend, &contenders[i]), 0);
    *longest_us = 0;
    for (int i = 0; i < CONTENDERS; i++) {
        pthread_join(contenders[i].thread, NULL);
        assert_int_equal(contenders[i].status, HF_OK);
        if (contenders[i].longest_us > *longest_us)
            *longest_us = contenders[i].longest_us;
        hf_free(contenders[i].lock);
        must_close(contenders[i].client);
    }
}

static void handovers_survive_dropped_notifications(void **state)
{
    static const int kinds[] = {KIND_MUTEX, KIND_FAIR, KIND_WRITER, KIND_SEMAPHORE};
    int64_t          longest_us;

    (void)state;
    for (size_t k = 0; k < sizeof kinds / sizeof kinds[0]; k++) {
        int rule = proxy_add(
            server_proxy,
            &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW, .match = "\r\nmessage\r\n", .per_mille = 100});
        hand_over(kinds[k], &longest_us);
        print_message("%-10s %d hand-overs, %d losses, the longest wait %.0f ms\n", kind_names[kinds[k]],
                      CONTENDERS * ROUNDS, proxy_hits(server_proxy, rule), (double)longest_us / 1000);
        assert_true(longest_us < 10000000);
        proxy_clear(server_proxy);
    }
}

static atomic_bool done;

static void *kill_subscribers(void *arg)
{
    (void)arg;
    while (!done) {
        sleep_ms(100);
        redis_do(server, "CLIENT KILL TYPE pubsub");
    }
    return NULL;
}

static void handovers_survive_killed_pubsub_connections(void **state)
{
    static const int kinds[] = {KIND_MUTEX, KIND_FAIR, KIND_WRITER, KIND_SEMAPHORE};
    int64_t          longest_us;
    pthread_t        killer;

    (void)state;
    done = false;
    assert_int_equal(pthread_create(&killer, NULL, kill_subscribers, NULL), 0);
    for (size_t k = 0; k < sizeof kinds / sizeof kinds[0]; k++) {
        hand_over(kinds[k], &longest_us);
        print_message("%-10s %d hand-overs, the longest wait %.0f ms\n", kind_names[kinds[k]], CONTENDERS * ROUNDS,
                      (double)longest_us / 1000);
        assert_true(longest_us < 10000000);
    }
    done = true;
    pthread_join(killer, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {fixture_test(handovers_survive_dropped_notifications),
                                       fixture_test(handovers_survive_killed_pubsub_connections)};

    return cmocka_run_group_tests(tests, fixture_start, fixture_stop);
}
