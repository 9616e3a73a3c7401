/* SPDX-License-Identifier: MIT */
/*
 * The server's time in scripts for each kind of operation, from INFO commandstats. A real client sends one request at
 * a time, so the times are longer than those of the pipelined replay in bench/peers.
 */
#include <stdio.h>

#include "turns.h"

#define COUNT 1000
#define ROUNDS 5

static void row(const char *what, double us)
{
    char text[32];

    snprintf(text, sizeof text, "%.1f us", us);
    bench_row(what, text, NULL, true);
}

/* Returns the best round, and frees the lock. */
static double pair_us(redis_server *server, hf_lock *lock)
{
    double   us[ROUNDS];
    hf_error err;

    for (int round = 0; round < ROUNDS; round++) {
        redis_reset_stats(server);
        for (int i = 0; i < COUNT; i++) {
            bench_must(hf_acquire(lock, HF_FOREVER, NULL, &err), &err, "acquire");
            bench_must(hf_release(lock, &err), &err, "release");
        }
        us[round] = script_time_us(server) / COUNT;
    }
    hf_free(lock);
    return bench_quantile(us, ROUNDS, 0);
}

static void pair_rows(redis_server *server)
{
    hf_client *client = redis_client(server);
    hf_lock   *lock;
    hf_error   err;

    row("pair, mutex", pair_us(server, bench_mutex(client, "mutex", NULL)));
    row("pair, mutex with a note of its own",
        pair_us(server, bench_mutex(client, "noted", HF_OPTIONS(.note = "a note"))));
    row("pair, fair mutex", pair_us(server, bench_mutex(client, "fair", HF_OPTIONS(.fair = true))));
    bench_must(hf_reader(&lock, client, "read", NULL, &err), &err, "reader");
    row("pair, reader", pair_us(server, lock));
    bench_must(hf_writer(&lock, client, "write", NULL, &err), &err, "writer");
    row("pair, writer", pair_us(server, lock));
    bench_must(hf_semaphore(&lock, client, "permits", 3, NULL, &err), &err, "semaphore");
    row("pair, semaphore", pair_us(server, lock));
    bench_must(hf_close(client, 1000), NULL, "close");
}

static double renewal_us(redis_server *server)
{
    hf_snapshot before = {.size = sizeof before}, after = {.size = sizeof after};
    hf_client  *client;
    hf_lock    *locks[COUNT];
    hf_error    err;
    char        name[32];
    double      us;

    bench_must(hf_open(&client, redis_url(server), HF_CLIENT_OPTIONS(.watchdog_ms = 3000), &err), &err, "open");
    for (int i = 0; i < COUNT; i++) {
        snprintf(name, sizeof name, "renewed-%d", i);
        locks[i] = bench_mutex(client, name, NULL);
        bench_must(hf_acquire(locks[i], HF_NOWAIT, NULL, &err), &err, "acquire");
    }
    redis_reset_stats(server);
    hf_stats(client, &before);
    bench_sleep_us(3400000);
    us = script_time_us(server);
    hf_stats(client, &after);
    for (int i = 0; i < COUNT; i++)
        hf_free(locks[i]);
    bench_must(hf_close(client, 1000), NULL, "close");
    return us / (double)(after.renewed - before.renewed);
}

int bench_redis_server(const bench_options *options)
{
    redis_server *server = redis_start(NULL);
    turns_setup   turns = {
          .processes = 2, .threads = 1, .wanted = options->full ? 5000 : 500, .hold_us = 700, .pause_us = 350};

    printf("redis, the server's time in scripts\n");
    row("waiting, hand-over and release, mutex", turns_run(server, &turns).script_us);
    turns.fair = true;
    row("waiting, hand-over and release, fair mutex", turns_run(server, &turns).script_us);
    pair_rows(server);
    row("renewal of 1,000 mutexes, each", renewal_us(server));
    redis_end(server);
    return 0;
}
