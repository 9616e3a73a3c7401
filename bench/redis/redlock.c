/* SPDX-License-Identifier: MIT */
/*
 * The time of an uncontended acquire and release on one thread, with all servers on this machine. Each round
 * measures one server, five servers in sequence, and redlock: on the same five. Then one and two servers are paused
 * with SIGSTOP, and the client must not wait for them.
 *
 * CPU placement dominates the single-server time. The scheduler sometimes puts client and server on one core, where
 * they never wait for a wake-up, unlike on any network. The targets therefore apply to a run in which the
 * sequentially used servers are pinned away from the client's core. For Redlock, the servers share all cores. An
 * unpinned run is printed too.
 */
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "redis.h"

#define SERVERS 5
#define ROUNDS 9
#define PAIRS 150
#define PAIRS_FULL 1500

typedef struct fixture {
    redis_server *servers[SERVERS];
    hf_client    *singles[SERVERS], *client;
    hf_lock      *single_locks[SERVERS], *lock;
} fixture;

static double pair_us(hf_lock *lock)
{
    int64_t  from_us = bench_now_us();
    hf_error err;

    bench_must(hf_acquire(lock, HF_NOWAIT, NULL, &err), &err, "acquire");
    bench_must(hf_release(lock, &err), &err, "release");
    return (double)(bench_now_us() - from_us);
}

static double median_us(fixture *f, int count, int singles)
{
    double *took = malloc((size_t)count * sizeof *took), median;

    for (int i = 0; i < count; i++) {
        took[i] = singles > 0 ? 0 : pair_us(f->lock);
        for (int s = 0; s < singles; s++)
            took[i] += pair_us(f->single_locks[s]);
    }
    median = bench_quantile(took, (size_t)count, 0.5);
    free(took);
    return median;
}

static fixture *fixture_open(void)
{
    static fixture f;
    char           url[400] = "redlock://";
    hf_error       err;

    for (int i = 0; i < SERVERS; i++) {
        f.servers[i] = redis_start(NULL);
        f.singles[i] = redis_client(f.servers[i]);
        f.single_locks[i] = bench_mutex(f.singles[i], "single:1001", NULL);
        sprintf(url + strlen(url), "%s%s", i > 0 ? "," : "", redis_upstream(f.servers[i]));
    }
    strcat(url, "?durable=yes"); /* otherwise the new servers would not vote */
    bench_must(hf_open(&f.client, url, NULL, &err), &err, "open");
    f.lock = bench_mutex(f.client, "order:1001", NULL);
    return &f;
}

static void fixture_close(fixture *f)
{
    hf_free(f->lock);
    hf_close(f->client, 0);
    for (int i = 0; i < SERVERS; i++) {
        hf_free(f->single_locks[i]);
        hf_close(f->singles[i], 0);
        redis_end(f->servers[i]);
    }
}

/* Also prints the slowest pair, which would reveal a wait for a server timeout. */
static void row_stopped(fixture *f, int stopped, int count, double healthy_us)
{
    double worst = 0, *took = malloc((size_t)count * sizeof *took), median;
    char   text[64], what[80];

    for (int i = 0; i < count; i++) {
        took[i] = pair_us(f->lock);
        if (took[i] > worst)
            worst = took[i];
    }
    median = bench_quantile(took, (size_t)count, 0.5);
    free(took);
    snprintf(what, sizeof what, "with %d of %d stopped / healthy, median", stopped, SERVERS);
    snprintf(text, sizeof text, "%.2f (%.0f us, worst %.1f ms)", median / healthy_us, median, worst / 1000);
    bench_row(what, text, "<= 2", median <= 2 * healthy_us);
}

typedef struct times {
    double one[ROUNDS], five[ROUNDS], ours[ROUNDS], by_one[ROUNDS], by_five[ROUNDS];
} times;

typedef struct cores {
    cpu_set_t all, others;
} cores;

/* Does nothing if `set` is NULL. */
static void pin_servers(const fixture *f, const cpu_set_t *set)
{
    for (int i = 0; set != NULL && i < SERVERS; i++)
        sched_setaffinity(redis_pid(f->servers[i]), sizeof *set, set);
}

static void measure(fixture *f, int count, const cores *c, times *t)
{
    char text[80];

    median_us(f, count, SERVERS);
    median_us(f, count, 0);
    for (int i = 0; i < ROUNDS; i++) {
        pin_servers(f, c != NULL ? &c->others : NULL);
        t->one[i] = median_us(f, count, 1);
        t->five[i] = median_us(f, count, SERVERS);
        pin_servers(f, c != NULL ? &c->all : NULL);
        t->ours[i] = median_us(f, count, 0);
        t->by_one[i] = t->ours[i] / t->one[i];
        t->by_five[i] = t->ours[i] / t->five[i];
    }
    snprintf(text, sizeof text, "%.0f us, %.0f us, %.0f us", bench_quantile(t->one, ROUNDS, 0.5),
             bench_quantile(t->five, ROUNDS, 0.5), bench_quantile(t->ours, ROUNDS, 0.5));
    bench_row("one server, five in sequence, redlock over five", text, NULL, true);
}

/* Pins the calling thread to the first core. Returns false if there is only one core. */
static bool pin_client(cores *c)
{
    cpu_set_t first;
    int       cpu = 0;

    if (sched_getaffinity(0, sizeof c->all, &c->all) != 0 || CPU_COUNT(&c->all) < 2)
        return false;
    while (!CPU_ISSET(cpu, &c->all))
        cpu++;
    CPU_ZERO(&first);
    CPU_SET(cpu, &first);
    c->others = c->all;
    CPU_CLR(cpu, &c->others);
    return sched_setaffinity(0, sizeof first, &first) == 0;
}

static void row_ratio(const char *what, double *ratios, double limit, const char *wanted)
{
    double median = bench_quantile(ratios, ROUNDS, 0.5);
    char   text[16];

    snprintf(text, sizeof text, "%.2f", median);
    bench_row(what, text, wanted, wanted == NULL || median <= limit);
}

int bench_redis_redlock(const bench_options *options)
{
    fixture *f = fixture_open();
    int      count = options->full ? PAIRS_FULL : PAIRS;
    bool     pinned;
    cores    c;
    times    t;

    printf("redlock, uncontended acquire + release, 1 thread: %d rounds of %d pairs\n", ROUNDS, count);
    printf("without CPU pinning\n");
    measure(f, count, NULL, &t);
    row_ratio("redlock / one server", t.by_one, 0, NULL);
    row_ratio("redlock / five in sequence", t.by_five, 0, NULL);
    pinned = pin_client(&c);
    printf("%s\n", pinned ? "sequential servers pinned away from the client's core" : "only one core is available");
    measure(f, count, pinned ? &c : NULL, &t);
    row_ratio("redlock / one server", t.by_one, 3, "<= 3");
    row_ratio("redlock / five in sequence", t.by_five, 0.65, "<= 0.65");
    for (int stopped = 1; stopped <= 2; stopped++) {
        redis_stop(f->servers[stopped]);
        row_stopped(f, stopped, 10 * count, bench_quantile(t.ours, ROUNDS, 0.5));
    }
    redis_cont(f->servers[1]);
    redis_cont(f->servers[2]);
    fixture_close(f);
    return 0;
}
