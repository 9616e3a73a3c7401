/* SPDX-License-Identifier: MIT */
/*
 * A flash sale: many threads of both processes want the same few names. Each acquires one, works for a millisecond and
 * releases it. The result is compared with one thread alone, which waits for nobody. Like the service scenario, a sale
 * counts failed calls and goes on.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "bench/bench.h"

#define THREADS 200
#define ZIPF_NAMES 100
#define WORK_NS 1000000
#define PAUSE_NS 10000000 /* after a failed call */
#define WAIT_MS 60000
#define STEPS 5 /* of the time: one for the lone thread, one to warm up, and the rest to measure */

struct buyer {
    struct bench   *bench;
    int             names;
    unsigned        seed;
    pthread_t       thread;
    pthread_mutex_t mutex; /* guards `lock` against its end */
    hf_lock        *lock;  /* of the current order */
};

/* ---- Buyers ------------------------------------------------------------------------------------------------------ */

/* Zipf's law: the demand for the nth name is that for the first, divided by n. */
static size_t pick_name(struct buyer *buyer)
{
    for (;;) {
        int index = rand_r(&buyer->seed) % buyer->names;
        if (rand_r(&buyer->seed) % (index + 1) == 0)
            return (size_t)index;
    }
}

static void replace_lock(struct buyer *buyer, hf_lock *lock)
{
    hf_lock *old = buyer->lock;

    pthread_mutex_lock(&buyer->mutex);
    buyer->lock = lock;
    pthread_mutex_unlock(&buyer->mutex);
    hf_free(old);
}

/* The scenario may have ended before end_buyers() could see this handle. */
static int place_order(struct bench *bench, hf_lock *lock, hf_error *err)
{
    int64_t began = bench_now_ns();
    int     status = bench_is_ended(bench) ? HF_CANCELLED : hf_acquire(lock, WAIT_MS, NULL, err);

    if (status != HF_OK)
        return status;
    if (atomic_load(&bench->page->measuring))
        bench_sample(bench, bench_now_ns() - began);
    bench_sleep_ns(WORK_NS);
    return hf_release(lock, err);
}

static void *buy(void *arg)
{
    struct buyer *buyer = arg;
    struct bench *bench = buyer->bench;
    char          name[80];
    hf_lock      *lock;
    hf_error      err;

    while (!bench_is_ended(bench)) {
        bench_name(bench, "sale", pick_name(buyer), name, sizeof(name));
        if (hf_mutex(&lock, bench->client, name, NULL, &err) != HF_OK) {
            bench_fail(bench, &err);
            break;
        }
        replace_lock(buyer, lock);
        if (place_order(bench, lock, &err) != HF_OK && !bench_is_ended(bench)) {
            if (atomic_fetch_add(&bench->page->failed_calls, 1) == 0)
                bench->page->first_failure = err;
            bench_sleep_ns(PAUSE_NS);
        }
    }
    replace_lock(buyer, NULL);
    return NULL;
}

/* Returns how many threads have started. */
static int start_buyers(struct bench *bench, struct buyer *buyers, int count, int names)
{
    hf_error err = {.status = HF_EEXHAUSTED, .text = "cannot start a thread; lower --threads"};

    for (int i = 0; i < count; i++) {
        unsigned seed = (unsigned)(2 * i + bench->side + 1) * 2654435761U;
        buyers[i] = (struct buyer){.bench = bench, .names = names, .seed = seed, .mutex = PTHREAD_MUTEX_INITIALIZER};
        if (pthread_create(&buyers[i].thread, NULL, buy, &buyers[i]) != 0) {
            bench_fail(bench, &err);
            return i;
        }
    }
    return count;
}

/* The scenario has ended. A cancellation lasts until the handle's next acquire, so one for each thread is enough. */
static void end_buyers(struct buyer *buyers, int count)
{
    for (int i = 0; i < count; i++) {
        pthread_mutex_lock(&buyers[i].mutex);
        if (buyers[i].lock != NULL)
            hf_cancel(buyers[i].lock);
        pthread_mutex_unlock(&buyers[i].mutex);
    }
    for (int i = 0; i < count; i++)
        pthread_join(buyers[i].thread, NULL);
}

/* ---- The scenarios ----------------------------------------------------------------------------------------------- */

static void sleep_until(const struct bench *bench, int64_t end_ns)
{
    while (!bench_is_ended(bench) && bench_now_ns() < end_ns)
        bench_sleep_ns(WORK_NS);
}

static int threads_of(const struct bench *bench)
{
    return bench->threads != 0 ? bench->threads : THREADS;
}

static void join_sale(struct bench *bench, int names)
{
    struct buyer buyers[BENCH_THREADS_MAX / 2];
    int          count = start_buyers(bench, buyers, threads_of(bench) / 2, names);

    sleep_until(bench, INT64_MAX);
    end_buyers(buyers, count);
}

static void hot_role(struct bench *bench)
{
    join_sale(bench, 1);
}

static void zipf_role(struct bench *bench)
{
    join_sale(bench, ZIPF_NAMES);
}

/* Runs this process's threads, and ends the scenario. Returns the time for which it has taken samples. */
static int64_t measure(struct bench *bench, int threads, int names, int64_t warm_up_ns, int64_t ns)
{
    struct buyer buyers[BENCH_THREADS_MAX / 2];
    int          count = start_buyers(bench, buyers, threads, names);
    int64_t      began;

    sleep_until(bench, bench_now_ns() + warm_up_ns);
    bench_samples_clear(bench);
    began = bench_now_ns();
    atomic_store(&bench->page->measuring, true);
    sleep_until(bench, began + ns);
    while (!bench_is_ended(bench) && !bench_has_samples(bench) && bench_now_ns() < began + ns + BENCH_PATIENCE_NS)
        bench_sleep_ns(WORK_NS);
    atomic_store(&bench->page->measuring, false);
    ns = bench_now_ns() - began;
    atomic_store(&bench->page->over, true);
    end_buyers(buyers, count);
    return ns;
}

static bool report(struct bench *bench, struct bench_row *row, int names, double alone_per_second)
{
    row->threads = threads_of(bench);
    row->failed = atomic_load(&bench->page->failed_calls);
    snprintf(row->remark, sizeof(row->remark),
             "waits of %" PRId64 " threads for %d name%s; %.2f times the %.0f a second of one thread alone%s; "
             "failed calls: %" PRId64 "%s%.200s",
             row->threads, names, names > 1 ? "s" : "", row->per_second / alone_per_second, alone_per_second,
             row->count < row->threads ? "; too short, so raise --seconds" : "", row->failed,
             row->failed > 0 ? "; first failure: " : "", row->failed > 0 ? bench->page->first_failure.text : "");
    return row->count > 0;
}

static bool run_sale(struct bench *bench, struct bench_row *row, int names, bench_role *role)
{
    int64_t          step_ns = bench->budget_ns / STEPS, ns;
    int              threads = threads_of(bench);
    struct bench_row alone;

    if (bench_lacks_partner(bench, row))
        return true;
    atomic_store(&bench->page->failed_calls, 0);
    bench_summarise(bench, &alone, measure(bench, 1, 1, 0, step_ns));
    atomic_store(&bench->page->over, false);
    if (alone.count == 0 && atomic_load(&bench->page->failed_calls) > 0)
        return bench_fail(bench, &bench->page->first_failure);
    if (alone.count == 0 || !bench_partner_ask(bench, role))
        return false;
    ns = measure(bench, threads - threads / 2, names, step_ns, (STEPS - 2) * step_ns);
    if (!bench_partner_await(bench))
        return false;
    bench_summarise(bench, row, ns);
    return report(bench, row, names, alone.per_second);
}

bool bench_hot(struct bench *bench, struct bench_row *row)
{
    return run_sale(bench, row, 1, hot_role);
}

bool bench_zipf(struct bench *bench, struct bench_row *row)
{
    return run_sale(bench, row, ZIPF_NAMES, zipf_role);
}
