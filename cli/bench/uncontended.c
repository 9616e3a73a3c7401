/* SPDX-License-Identifier: MIT */
/* The uncontended scenarios, which run in one process. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "bench/bench.h"

#define WARM_UP 3
#define INNER 100 /* re-entries per sample: a single one takes about as long as reading the clock */
#define NAMES_MAX 1000
#define RENEWED_MAX 200
#define THREADS 8

/* ---- Acquire and release ----------------------------------------------------------------------------------------- */

/* Times one acquire and release. */
static bool time_cycle(struct bench *bench, hf_lock *lock, int64_t *ns)
{
    hf_error err;
    int64_t  begin = bench_now_ns();

    if (hf_acquire(lock, BENCH_WAIT_MS, NULL, &err) != HF_OK || hf_release(lock, &err) != HF_OK)
        return bench_fail(bench, &err);
    *ns = bench_now_ns() - begin;
    return true;
}

static bool time_cycles(struct bench *bench, hf_lock *lock, struct bench_row *row)
{
    int64_t begin, end, ns;

    for (int i = 0; i < WARM_UP; i++)
        if (!time_cycle(bench, lock, &ns))
            return false;
    bench_samples_clear(bench);
    begin = bench_now_ns();
    do {
        if (bench_is_ended(bench) || !time_cycle(bench, lock, &ns))
            return false;
        bench_sample(bench, ns);
        end = bench_now_ns();
    } while (end - begin < bench->budget_ns);
    bench_summarise(bench, row, end - begin);
    return true;
}

/* An unsupported lock kind yields a row without results. Any other error is a failure. */
static bool unsupported(struct bench *bench, struct bench_row *row, int status, const hf_error *err)
{
    if (status != HF_EUNSUPPORTED)
        return bench_fail(bench, err);
    row->unsupported = true;
    snprintf(row->remark, sizeof(row->remark), "%s", err->text);
    return true;
}

static bool time_lock_kind(struct bench *bench, struct bench_row *row, int status, hf_lock *lock, const hf_error *err)
{
    if (status != HF_OK)
        return unsupported(bench, row, status, err);
    bool ok = time_cycles(bench, lock, row);
    hf_free(lock);
    return ok;
}

bool bench_mutex(struct bench *bench, struct bench_row *row)
{
    char     name[80];
    hf_lock *lock = NULL;
    hf_error err;
    int      status = hf_mutex(&lock, bench->client, bench_name(bench, "mutex", 0, name, sizeof(name)), NULL, &err);

    return time_lock_kind(bench, row, status, lock, &err);
}

bool bench_fair(struct bench *bench, struct bench_row *row)
{
    char     name[80];
    hf_lock *lock = NULL;
    hf_error err;
    int      status = hf_mutex(&lock, bench->client, bench_name(bench, "fair", 0, name, sizeof(name)),
                               HF_OPTIONS(.fair = true), &err);

    return time_lock_kind(bench, row, status, lock, &err);
}

bool bench_reader(struct bench *bench, struct bench_row *row)
{
    char     name[80];
    hf_lock *lock = NULL;
    hf_error err;
    int      status = hf_reader(&lock, bench->client, bench_name(bench, "reader", 0, name, sizeof(name)), NULL, &err);

    return time_lock_kind(bench, row, status, lock, &err);
}

bool bench_semaphore(struct bench *bench, struct bench_row *row)
{
    char     name[80];
    hf_lock *lock = NULL;
    hf_error err;
    int status = hf_semaphore(&lock, bench->client, bench_name(bench, "pool", 0, name, sizeof(name)), 10, NULL, &err);

    return time_lock_kind(bench, row, status, lock, &err);
}

/* ---- Re-entry ---------------------------------------------------------------------------------------------------- */

static bool reenter(struct bench *bench, hf_lock *lock, struct bench_row *row)
{
    int64_t  begin = bench_now_ns(), before = begin, now;
    hf_error err;

    bench_samples_clear(bench);
    do {
        for (int i = 0; i < INNER; i++)
            if (hf_acquire(lock, HF_NOWAIT, NULL, &err) != HF_OK || hf_release(lock, &err) != HF_OK)
                return bench_fail(bench, &err);
        now = bench_now_ns();
        bench_sample(bench, (now - before) / INNER);
        before = now;
    } while (now - begin < bench->budget_ns && !bench_is_ended(bench));
    bench_summarise(bench, row, now - begin);
    row->count *= INNER;
    row->per_second *= INNER;
    return !bench_is_ended(bench);
}

bool bench_reentry(struct bench *bench, struct bench_row *row)
{
    char     name[80];
    hf_lock *lock;
    hf_error err;

    if (hf_mutex(&lock, bench->client, bench_name(bench, "reentry", 0, name, sizeof(name)), NULL, &err) != HF_OK)
        return bench_fail(bench, &err);
    bool ok =
        hf_acquire(lock, BENCH_WAIT_MS, NULL, &err) == HF_OK ? reenter(bench, lock, row) : bench_fail(bench, &err);
    hf_free(lock); /* also releases the lock */
    return ok;
}

/* ---- Many names -------------------------------------------------------------------------------------------------- */

struct held {
    hf_lock *locks[NAMES_MAX];
    size_t   count;
};

/* Acquires 2 to `max` locks. Stops after half of the time, because releasing them takes as long. */
static bool hold_many(struct bench *bench, struct held *held, const char *label, size_t max)
{
    int64_t  begin = bench_now_ns(), before = begin, now;
    char     name[80];
    hf_error err;

    do {
        hf_lock **lock = &held->locks[held->count];
        if (hf_mutex(lock, bench->client, bench_name(bench, label, held->count, name, sizeof(name)), NULL, &err) !=
            HF_OK)
            return bench_fail(bench, &err);
        held->count++;
        if (hf_acquire(*lock, BENCH_WAIT_MS, NULL, &err) != HF_OK)
            return bench_fail(bench, &err);
        now = bench_now_ns();
        bench_sample(bench, now - before);
        before = now;
    } while (held->count < max && (held->count < 2 || now - begin < bench->budget_ns / 2) && !bench_is_ended(bench));
    return !bench_is_ended(bench);
}

static bool release_all(struct bench *bench, struct held *held)
{
    bool     ok = true;
    hf_error err;

    for (size_t i = 0; i < held->count; i++) {
        if (ok && hf_release(held->locks[i], &err) != HF_OK)
            ok = bench_fail(bench, &err);
        hf_free(held->locks[i]);
    }
    held->count = 0;
    return ok;
}

bool bench_names(struct bench *bench, struct bench_row *row)
{
    struct held *held = calloc(1, sizeof(*held));
    hf_error     err = {.status = HF_EEXHAUSTED, .text = "out of memory"};

    if (held == NULL)
        return bench_fail(bench, &err);
    bench_samples_clear(bench);
    double  before = bench_heap_bytes();
    int64_t begin = bench_now_ns();
    bool    ok = hold_many(bench, held, "name", NAMES_MAX);
    bench_summarise(bench, row, bench_now_ns() - begin);
    row->bytes = held->count > 0 ? (bench_heap_bytes() - before) / (double)held->count : NAN;
    if (!(row->bytes > 0)) /* the C library does not report it, or another allocator is in use */
        row->bytes = NAN;
    else
        snprintf(row->remark, sizeof(row->remark), "%zu names held at once, %.0f bytes of memory each", held->count,
                 row->bytes);
    ok = release_all(bench, held) && ok;
    free(held);
    return ok;
}

/* ---- Renewal ----------------------------------------------------------------------------------------------------- */

/* Waits until the watchdog has renewed every lock, and reports how many requests that took. */
static bool watch_renewal(struct bench *bench, const struct held *held, struct bench_row *row)
{
    int64_t     end = bench_now_ns() + bench_watchdog_ms(bench) * INT64_C(1000000);
    hf_snapshot before = {.size = sizeof(before)}, now = {.size = sizeof(now)};

    hf_stats(bench->client, &before);
    do {
        bench_sleep_ns(20000000);
        hf_stats(bench->client, &now);
    } while (now.renewed - before.renewed < held->count && bench_now_ns() < end && !bench_is_ended(bench));
    if (now.renewed > before.renewed)
        snprintf(row->remark, sizeof(row->remark), "one explicit renewal; watchdog batches: %llu for %llu renewals",
                 (unsigned long long)(now.renewals - before.renewals),
                 (unsigned long long)(now.renewed - before.renewed));
    return !bench_is_ended(bench);
}

static bool time_renewals(struct bench *bench, hf_lock *lock, struct bench_row *row)
{
    int64_t  begin = bench_now_ns(), before = begin, now;
    hf_error err;

    bench_samples_clear(bench);
    do {
        if (hf_renew(lock, 0, &err) != HF_OK)
            return bench_fail(bench, &err);
        now = bench_now_ns();
        bench_sample(bench, now - before);
        before = now;
    } while (now - begin < bench->budget_ns / 4 && !bench_is_ended(bench));
    bench_summarise(bench, row, now - begin);
    return !bench_is_ended(bench);
}

bool bench_renewal(struct bench *bench, struct bench_row *row)
{
    struct held *held = calloc(1, sizeof(*held));
    hf_error     err = {.status = HF_EEXHAUSTED, .text = "out of memory"};

    if (held == NULL)
        return bench_fail(bench, &err);
    bool ok = hold_many(bench, held, "renewed", RENEWED_MAX) && watch_renewal(bench, held, row) &&
              time_renewals(bench, held->locks[0], row);
    ok = release_all(bench, held) && ok;
    free(held);
    return ok;
}

/* ---- Threads ----------------------------------------------------------------------------------------------------- */

static void thread_cycles(struct bench_thread *thread)
{
    int64_t ns;

    while (!bench_is_ended(thread->bench) && time_cycle(thread->bench, thread->lock, &ns))
        bench_sample(thread->bench, ns);
}

bool bench_threads(struct bench *bench, struct bench_row *row)
{
    struct bench_thread threads[THREADS];
    int64_t             begin = bench_now_ns(), end;

    bench_samples_clear(bench);
    bool ok = bench_threads_start(bench, threads, THREADS, "thread", true, thread_cycles);
    do {
        bench_sleep_ns(10000000);
        end = bench_now_ns();
    } while (ok && (end - begin < bench->budget_ns || atomic_load(&bench->page->sides[0].count) == 0) &&
             !bench_is_ended(bench));
    ok = ok && !bench_is_ended(bench);
    atomic_store(&bench->page->over, true);
    bench_threads_end(threads, THREADS);
    bench_summarise(bench, row, end - begin);
    snprintf(row->remark, sizeof(row->remark), "%d threads, each with its own lock", THREADS);
    return ok && !atomic_load(&bench->page->failed);
}
