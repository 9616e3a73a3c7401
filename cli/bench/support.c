/* SPDX-License-Identifier: MIT */
/* Helpers for the scenarios: clock, samples, statistics, threads and error reporting. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "bench/bench.h"

#define CANCEL_EVERY_NS 5000000

int64_t bench_now_ns(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

void bench_sleep_ns(int64_t ns)
{
    struct timespec time = {.tv_sec = ns / 1000000000, .tv_nsec = ns % 1000000000};

    nanosleep(&time, NULL);
}

bool bench_is_ended(const struct bench *bench)
{
    return atomic_load(&bench->page->stop) || atomic_load(&bench->page->failed) || atomic_load(&bench->page->over);
}

bool bench_fail(struct bench *bench, const hf_error *err)
{
    if (err->status != HF_CANCELLED && !atomic_exchange(&bench->page->failed, true)) {
        bench->page->error = *err;
        atomic_store(&bench->page->error_ready, true);
    }
    return false;
}

const char *bench_name(const struct bench *bench, const char *label, size_t number, char *name, size_t size)
{
    snprintf(name, size, "%s%s-%zu", bench->prefix, label, number);
    return name;
}

void bench_sample(struct bench *bench, int64_t ns)
{
    struct bench_side *side = &bench->page->sides[bench->side];
    uint_fast64_t      at = atomic_fetch_add(&side->count, 1);

    if (at < BENCH_SAMPLES)
        side->ns[at] = ns;
}

void bench_samples_clear(struct bench *bench)
{
    for (int i = 0; i < 2; i++) {
        atomic_store(&bench->page->sides[i].count, 0);
        atomic_store(&bench->page->sides[i].attempts, 0);
    }
}

bool bench_has_samples(const struct bench *bench)
{
    return atomic_load(&bench->page->sides[0].count) + atomic_load(&bench->page->sides[1].count) > 0;
}

static int compare_samples(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return x < y ? -1 : x > y;
}

static size_t kept(const struct bench_side *side)
{
    uint_fast64_t count = atomic_load(&side->count);

    return count < BENCH_SAMPLES ? (size_t)count : BENCH_SAMPLES;
}

void bench_summarise(struct bench *bench, struct bench_row *row, int64_t elapsed_ns)
{
    const struct bench_side *sides = bench->page->sides;
    size_t                   first = kept(&sides[0]), all = first + kept(&sides[1]);
    int64_t                 *ns = malloc((all + 1) * sizeof(*ns));

    row->count = (int64_t)(atomic_load(&sides[0].count) + atomic_load(&sides[1].count));
    row->per_second = elapsed_ns > 0 ? (double)row->count * 1e9 / (double)elapsed_ns : 0;
    if (all > 0 && ns != NULL) {
        memcpy(ns, sides[0].ns, first * sizeof(*ns));
        memcpy(ns + first, sides[1].ns, (all - first) * sizeof(*ns));
        qsort(ns, all, sizeof(*ns), compare_samples);
        row->median_ns = (double)ns[all / 2];
        row->p99_ns = (double)ns[all * 99 / 100];
    }
    free(ns);
}

/* ---- Threads ----------------------------------------------------------------------------------------------------- */

static void *thread_run(void *arg)
{
    struct bench_thread *thread = arg;

    thread->run(thread);
    atomic_store(&thread->ended, true);
    return NULL;
}

static bool thread_start(struct bench_thread *thread, const char *name)
{
    hf_error err = {.status = HF_EEXHAUSTED, .text = "cannot start a thread"};

    if (hf_mutex(&thread->lock, thread->bench->client, name, NULL, &err) != HF_OK)
        return bench_fail(thread->bench, &err);
    if (pthread_create(&thread->thread, NULL, thread_run, thread) == 0)
        return true;
    hf_free(thread->lock);
    thread->lock = NULL;
    return bench_fail(thread->bench, &err);
}

bool bench_threads_start(struct bench *bench, struct bench_thread *threads, size_t count, const char *label, bool own,
                         void (*run)(struct bench_thread *))
{
    char name[80];

    memset(threads, 0, count * sizeof(*threads));
    for (size_t i = 0; i < count; i++) {
        threads[i].bench = bench;
        threads[i].run = run;
        if (!thread_start(&threads[i], bench_name(bench, label, own ? i : 0, name, sizeof(name))))
            return false;
    }
    return true;
}

void bench_threads_end(struct bench_thread *threads, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (threads[i].lock == NULL)
            continue;
        while (!atomic_load(&threads[i].ended)) {
            for (size_t j = i; j < count; j++)
                if (threads[j].lock != NULL)
                    hf_cancel(threads[j].lock);
            bench_sleep_ns(CANCEL_EVERY_NS);
        }
        pthread_join(threads[i].thread, NULL);
    }
    for (size_t i = 0; i < count; i++)
        hf_free(threads[i].lock);
}
