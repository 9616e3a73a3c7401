/* SPDX-License-Identifier: MIT */
/*
 * Hand-over latency: the time from the call of a release until an acquire returns in another process. N processes
 * contend for one mutex. Each holds it long enough for the others to be waiting, and records both times.
 */
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench.h"

#define SAMPLES_MAX 4000
#define HOLD_US 700

typedef struct shared {
    atomic_int ready;
    atomic_int go;
    /* Guarded by the lock under test. */
    int        last; /* the previous holder */
    int64_t    released_us;
    int        count;
    int        wanted;
    double     took_us[SAMPLES_MAX];
} shared;

static void record_handoff(shared *s, int id, int64_t entered_us)
{
    if (s->last != id && s->last != 0 && s->count < s->wanted)
        s->took_us[s->count++] = (double)(entered_us - s->released_us);
}

static int worker(const bench_options *options, shared *s, int id)
{
    hf_client *client = bench_open(options, NULL);
    hf_lock   *lock = bench_mutex(client, "hand-off", HF_OPTIONS(.fair = true));
    hf_error   err;
    bool       more = true;

    prctl(PR_SET_PDEATHSIG, SIGKILL);
    atomic_fetch_add(&s->ready, 1);
    while (!atomic_load(&s->go))
        bench_sleep_us(500);
    while (more) {
        bench_must(hf_acquire(lock, 60000, NULL, &err), &err, "acquire");
        record_handoff(s, id, bench_now_us());
        more = s->count < s->wanted;
        if (more)
            bench_sleep_us(HOLD_US);
        s->last = id;
        s->released_us = bench_now_us();
        bench_must(hf_release(lock, &err), &err, "release");
    }
    hf_free(lock);
    bench_must(hf_close(client, 1000), NULL, "close");
    return 0;
}

static void measure(const bench_options *options, int workers, int samples)
{
    shared *s = mmap(NULL, sizeof(*s), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    int     failed = 0;
    char    what[64], text[64];

    s->wanted = samples;
    for (int i = 1; i <= workers; i++)
        if (fork() == 0)
            _exit(worker(options, s, i)); /* exit() would flush the parent's buffered output again */
    while (atomic_load(&s->ready) < workers)
        bench_sleep_us(1000);
    atomic_store(&s->go, 1);
    for (int i = 0; i < workers; i++) {
        int status;
        wait(&status);
        failed |= status;
    }
    bench_must(failed ? HF_EUNREACHABLE : HF_OK, NULL, "worker process");
    double median = bench_quantile(s->took_us, (size_t)s->count, 0.5),
           p90 = bench_quantile(s->took_us, (size_t)s->count, 0.9);
    snprintf(what, sizeof(what), "%2d processes, %d hand-offs", workers, s->count);
    snprintf(text, sizeof(text), "%.3f ms", median / 1000);
    bench_row(what, text, workers == 2 ? "<= 1 ms" : NULL, median <= 1000);
    printf("    %-50s %10.3f ms, longest %.3f ms\n", "90th percentile", p90 / 1000,
           bench_quantile(s->took_us, (size_t)s->count, 1) / 1000);
    munmap(s, sizeof(*s));
}

int bench_handoff(const bench_options *options)
{
    static const int workers[] = {2, 5, 10, 20, 50};

    printf("hand-off on sqlite: from release to the waiter's acquire, median\n");
    for (size_t i = 0; i < sizeof(workers) / sizeof(workers[0]); i++)
        measure(options, workers[i], options->full ? 3000 : 600);
    return 0;
}
