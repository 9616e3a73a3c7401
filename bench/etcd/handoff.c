/* SPDX-License-Identifier: MIT */
/* Threads queue one after the other behind a holder. Then each enters and releases at once. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "etcd.h"

#define SETTLE_US 300000

typedef struct waiter {
    pthread_t thread;
    hf_lock  *lock;
    int       turn;
} waiter;

static atomic_int turns;

static void *take_turn(void *arg)
{
    waiter  *w = arg;
    hf_error err;

    bench_must(hf_acquire(w->lock, HF_FOREVER, NULL, &err), &err, "acquire");
    w->turn = atomic_fetch_add(&turns, 1);
    bench_must(hf_release(w->lock, &err), &err, "release");
    return NULL;
}

static bool count_waiter(const hf_entry *entry, void *count)
{
    *(int *)count += !entry->held;
    return true;
}

static void await_queue(hf_client *client, int length)
{
    for (int count = 0; count < length;) {
        bench_sleep_us(1000);
        count = 0;
        bench_must(hf_list(client, "line", count_waiter, &count, NULL), NULL, "list");
    }
}

static void print_rows(int waiters, long requests, int64_t took_us, int out_of_order)
{
    char text[32];

    printf("%d waiters\n", waiters);
    snprintf(text, sizeof text, "%.2f", (double)requests / waiters);
    bench_row("requests per hand-over", text, "<= 3", requests <= 3 * waiters);
    snprintf(text, sizeof text, "%.2f", (double)took_us / 1000 / waiters);
    bench_row("ms per hand-over", text, NULL, false);
    snprintf(text, sizeof text, "%d", out_of_order);
    bench_row("waiters out of order", text, "0", out_of_order == 0);
}

void bench_etcd_handoff(const bench_options *options, const etcd_server *server, int waiters)
{
    hf_client *client = bench_open(options, HF_CLIENT_OPTIONS(.watchdog_ms = 600000));
    hf_lock   *lock = bench_mutex(client, "line", NULL);
    waiter    *all = calloc((size_t)waiters, sizeof *all);
    int        out_of_order = 0;

    atomic_store(&turns, 0);
    bench_must(all != NULL ? hf_acquire(lock, HF_FOREVER, NULL, NULL) : HF_EEXHAUSTED, NULL, "acquire");
    for (int i = 0; i < waiters; i++) {
        all[i].lock = lock;
        bench_must(pthread_create(&all[i].thread, NULL, take_turn, &all[i]) == 0 ? HF_OK : HF_EEXHAUSTED, NULL,
                   "thread");
        await_queue(client, i + 1);
    }
    bench_sleep_us(SETTLE_US);
    long    before = etcd_requests(server, "") + 1; /* the last release hands nothing over */
    int64_t from_us = bench_now_us();
    bench_must(hf_release(lock, NULL), NULL, "release");
    for (int i = 0; i < waiters; i++) {
        pthread_join(all[i].thread, NULL);
        out_of_order += all[i].turn != i;
    }
    int64_t took_us = bench_now_us() - from_us;
    print_rows(waiters, etcd_requests(server, "") - before, took_us, out_of_order);
    free(all);
    hf_free(lock);
    hf_close(client, 1000);
}
