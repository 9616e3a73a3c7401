/* SPDX-License-Identifier: MIT */
/*
 * Compares the cost of re-entry with a nested lock and unlock of a recursive pthread mutex plus two reads of
 * CLOCK_BOOTTIME. Also checks that re-entry sends no request to the store.
 */
#include <pthread.h>
#include <stdio.h>
#include <time.h>

#include "bench.h"

#define ROUNDS 21
#define ITERATIONS 100000

static double mutex_ns(pthread_mutex_t *mutex)
{
    struct timespec t;
    int64_t         from_us = bench_now_us();

    for (int i = 0; i < ITERATIONS; i++) {
        pthread_mutex_lock(mutex);
        clock_gettime(CLOCK_BOOTTIME, &t);
        pthread_mutex_unlock(mutex);
        clock_gettime(CLOCK_BOOTTIME, &t);
    }
    return (double)(bench_now_us() - from_us) * 1000 / ITERATIONS;
}

static double lock_ns(hf_lock *lock)
{
    int64_t  from_us = bench_now_us();
    hf_grant grant;
    int      bad = 0;

    for (int i = 0; i < ITERATIONS; i++) {
        bad |= hf_acquire(lock, HF_NOWAIT, &grant, NULL);
        bad |= hf_release(lock, NULL);
    }
    bench_must(bad, NULL, "re-entry");
    return (double)(bench_now_us() - from_us) * 1000 / ITERATIONS;
}

static uint64_t store_requests(hf_client *client, uint64_t *reentered)
{
    hf_snapshot s = {.size = sizeof(s)};

    bench_must(hf_stats(client, &s), NULL, "stats");
    *reentered = s.reentered;
    return s.attempts + s.releases; /* excludes renewals, which continue for the outer level */
}

int bench_reentry(const bench_options *options)
{
    double              mutex_of[ROUNDS], lock_of[ROUNDS], ratio[ROUNDS];
    hf_client          *client = bench_open(options, NULL);
    hf_lock            *lock = bench_mutex(client, "re-entry", NULL);
    pthread_mutex_t     mutex;
    pthread_mutexattr_t recursive;
    uint64_t            before, after, reentered;
    char                text[32];

    pthread_mutexattr_init(&recursive);
    pthread_mutexattr_settype(&recursive, PTHREAD_MUTEX_RECURSIVE);
    pthread_mutex_init(&mutex, &recursive);
    pthread_mutex_lock(&mutex); /* both sides measure a nested acquire */
    bench_must(hf_acquire(lock, HF_NOWAIT, NULL, NULL), NULL, "acquire");
    before = store_requests(client, &reentered);
    for (int i = 0; i < ROUNDS; i++) {
        mutex_of[i] = mutex_ns(&mutex);
        lock_of[i] = lock_ns(lock);
        ratio[i] = lock_of[i] / mutex_of[i];
    }
    after = store_requests(client, &reentered);
    bench_must(hf_release(lock, NULL), NULL, "release");

    printf("re-entry; %d rounds of %d iterations, medians\n", ROUNDS, ITERATIONS);
    snprintf(text, sizeof(text), "%.0f ns", bench_quantile(mutex_of, ROUNDS, 0.5));
    bench_row("nested recursive pthread mutex + 2 x BOOTTIME", text, NULL, true);
    snprintf(text, sizeof(text), "%.0f ns", bench_quantile(lock_of, ROUNDS, 0.5));
    bench_row("nested hf_acquire + hf_release", text, NULL, true);
    snprintf(text, sizeof(text), "%.2f", bench_quantile(ratio, ROUNDS, 0.5));
    bench_row("ratio, round by round", text, "<= 10", bench_quantile(ratio, ROUNDS, 0.5) <= 10);
    snprintf(text, sizeof(text), "%llu", (unsigned long long)(after - before));
    bench_row("store requests in total", text, "0", after == before);
    pthread_mutex_unlock(&mutex);
    pthread_mutex_destroy(&mutex);
    pthread_mutexattr_destroy(&recursive);
    hf_free(lock);
    bench_must(hf_close(client, 1000), NULL, "close");
    return reentered == (uint64_t)ROUNDS * ITERATIONS ? 0 : 1;
}
