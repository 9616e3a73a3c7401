/* SPDX-License-Identifier: MIT */
/*
 * The rate of uncontended acquire/release pairs on one thread over loopback, compared with a bare blocking hiredis
 * client that sends the same two EVALSHAs. Batches of a few milliseconds alternate (bare, Holdfast, bare), so that
 * changes in machine speed affect all alike. The ratio of the two bare batches shows the noise. The benchmark also
 * checks that re-entry sends no command.
 */
#include <stdio.h>

#include "redis.h"

#define ROUNDS 15
#define PAIRS 1500
#define PAIRS_FULL 6000
#define BATCH 50 /* pairs */

typedef struct fixture {
    redisContext *context;
    bare_pair     pair;
    hf_lock      *lock;
    int64_t       our_cpu_us, bare_cpu_us; /* summed over all rounds */
} fixture;

static void holdfast_loop(hf_lock *lock, int count)
{
    hf_error err;

    for (int i = 0; i < count; i++) {
        bench_must(hf_acquire(lock, HF_NOWAIT, NULL, &err), &err, "acquire");
        bench_must(hf_release(lock, &err), &err, "release");
    }
}

/* Runs one batch, and adds its cost to *time_us and *cpu_us. */
static void run_batch(fixture *f, bool bare, int64_t *time_us, int64_t *cpu_us)
{
    int64_t from_us = bench_now_us(), cpu_from_us = bench_cpu_us();

    if (bare)
        bare_loop(f->context, &f->pair, BATCH);
    else
        holdfast_loop(f->lock, BATCH);
    *time_us += bench_now_us() - from_us;
    *cpu_us += bench_cpu_us() - cpu_from_us;
}

/* Stores pairs per second in `rates`: bare, Holdfast, bare. */
static void run_round(fixture *f, int count, double rates[3])
{
    int64_t time_us[3] = {0}, unused = 0;

    for (int done = 0; done < count; done += BATCH) {
        run_batch(f, true, &time_us[0], &f->bare_cpu_us);
        run_batch(f, false, &time_us[1], &f->our_cpu_us);
        run_batch(f, true, &time_us[2], &unused);
    }
    for (int i = 0; i < 3; i++)
        rates[i] = count * 1e6 / (double)time_us[i];
}

static int64_t commands_of_reentry(redis_server *server, hf_lock *lock)
{
    int64_t  before;
    hf_error err;

    bench_must(hf_acquire(lock, HF_NOWAIT, NULL, &err), &err, "acquire");
    before = redis_commands(server);
    for (int i = 0; i < 1000; i++)
        bench_must(hf_acquire(lock, HF_NOWAIT, NULL, &err), &err, "re-entry");
    for (int i = 0; i < 1000; i++)
        bench_must(hf_release(lock, &err), &err, "inner release");
    before = redis_commands(server) - before;
    bench_must(hf_release(lock, &err), &err, "release");
    return before;
}

int bench_redis_pair(const bench_options *options)
{
    redis_server *server = redis_start(NULL);
    hf_client    *client = redis_client(server);
    fixture       f = {.pair = bare_capture(server, "order:1001")};
    int           count = options->full ? PAIRS_FULL : PAIRS;
    double        ratio[ROUNDS], noise[ROUNDS], ours[ROUNDS], bare[ROUNDS], rates[3];
    char          text[64], what[96];

    f.context = bare_connect(server);
    f.lock = bench_mutex(client, "order:1001", NULL);
    run_round(&f, count, rates); /* to warm up */
    f.our_cpu_us = f.bare_cpu_us = 0;
    for (int i = 0; i < ROUNDS; i++) {
        run_round(&f, count, rates);
        ours[i] = rates[1];
        bare[i] = (rates[0] + rates[2]) / 2;
        ratio[i] = ours[i] / bare[i];
        noise[i] = rates[2] / rates[0];
    }
    int64_t extra = commands_of_reentry(server, f.lock);
    printf("redis, uncontended acquire + release, 1 thread: %d rounds of %d pairs, bare, ours, bare\n", ROUNDS, count);
    snprintf(text, sizeof text, "%.3f", bench_quantile(ratio, ROUNDS, 0.5));
    snprintf(what, sizeof what, "ours / bare, median (ours %.0f/s, bare %.0f/s)", bench_quantile(ours, ROUNDS, 0.5),
             bench_quantile(bare, ROUNDS, 0.5));
    bench_row(what, text, ">= 0.95", bench_quantile(ratio, ROUNDS, 0.5) >= 0.95);
    snprintf(text, sizeof text, "%.3f .. %.3f", ratio[0], ratio[ROUNDS - 1]); /* bench_quantile() sorted them */
    bench_row("ours / bare, minimum and maximum", text, NULL, true);
    bench_quantile(noise, ROUNDS, 0.5);
    snprintf(text, sizeof text, "%.3f (%.3f .. %.3f)", noise[ROUNDS / 2], noise[0], noise[ROUNDS - 1]);
    bench_row("bare / bare (noise)", text, NULL, true);
    snprintf(text, sizeof text, "%.1f us, %.1f us", (double)f.our_cpu_us / (ROUNDS * count),
             (double)f.bare_cpu_us / (ROUNDS * count));
    bench_row("processor time of a pair in the client: ours, bare", text, NULL, true);
    snprintf(text, sizeof text, "%lld", (long long)extra);
    bench_row("commands of 1,000 re-entries", text, "0", extra == 0);
    hf_free(f.lock);
    bench_must(hf_close(client, 1000), NULL, "close");
    redisFree(f.context);
    bare_free(&f.pair);
    redis_end(server);
    return 0;
}
