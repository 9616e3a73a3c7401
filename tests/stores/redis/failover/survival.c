/* SPDX-License-Identifier: MIT */
/*
 * Measures how often a lock survives when its master is killed right after the grant, with and without ?replicas=1.
 *
 *     survival [--rounds N] [--delay MS]
 *
 * Replication passes through a proxy that delays it by --delay (default 100), like a link to another site. Data in
 * flight is lost with the master. Each round acquires a lock, kills the master, waits for the promotion and inspects
 * the new master. With more than one round, a third series runs without a delay.
 *
 * Exit status: 0 if all checks pass, 2 for wrong usage. It is 1 if a confirmed lock was lost, or if no unconfirmed
 * lock was lost.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/apitest.h"
#include "lib/proxy.h"
#include "lib/redis_sentinels.h"

#define FAILOVER_TIMEOUT_MS 20000
#define WITHIN_MS (4 * FAILOVER_TIMEOUT_MS) /* Sentinels whose first election failed try again after twice that time */
#define NAME "survives"

typedef struct series {
    const char *what, *query;
    int64_t     delay_ms;
    int         rounds, granted, survived;
} series;

/* Points all replicas at the proxy. The Sentinels undo that, but only after their failover-timeout. */
static bool replicate_through(redis_sentinels *s, int master, proxy *p)
{
    int64_t until = now_ms() + WITHIN_MS;

    for (int i = 0; i < 3; i++)
        if (i != master)
            redis_do(redis_sentinels_data(s, i), "REPLICAOF 127.0.0.1 %d", proxy_port(p));
    for (int i = 0; i < 3; i++)
        while (i != master &&
               !strstr(redis_text(redis_sentinels_data(s, i), "INFO replication"), "master_link_status:up")) {
            if (now_ms() > until)
                return false;
            sleep_ms(5);
        }
    return redis_int(redis_sentinels_data(s, master), "WAIT 2 5000") == 2;
}

/* Returns 1 if the lock survived, 0 if it did not, and -1 if there was no grant or no promotion. */
static int round_run(redis_sentinels *s, const series *run)
{
    hf_client *client = NULL;
    hf_lock   *lock = NULL;
    hf_error   err = {.text = ""};
    char       url[256];
    int        master = redis_sentinels_master(s), survived = -1;
    proxy     *p = proxy_start(redis_upstream(redis_sentinels_data(s, master)));

    proxy_add(p, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_DELAY, .delay_ms = run->delay_ms});
    snprintf(url, sizeof(url), "redis-sentinel://%s/%s%s", redis_sentinels_hosts(s), REDIS_SENTINELS_NAME, run->query);
    int status = replicate_through(s, master, p) ? hf_open(&client, url, NULL, &err) : HF_EUNREACHABLE;
    if (status == HF_OK)
        status = hf_mutex(&lock, client, NAME, HF_OPTIONS(.lease_ms = 60000), &err);
    if (status == HF_OK)
        status = hf_acquire(lock, 0, NULL, &err);
    redis_kill(redis_sentinels_data(s, master));
    proxy_drop(p, PROXY_RST);
    proxy_end(p);
    int promoted = redis_sentinels_await(s, master, WITHIN_MS);
    if (status == HF_OK && promoted >= 0)
        survived = redis_int(redis_sentinels_data(s, promoted), "EXISTS %s", NAME) == 1;
    else
        fprintf(stderr, "survival: %s: %s\n", hf_status_name(status),
                status == HF_OK ? "no replica was promoted in time" : err.text);
    hf_free(lock);
    hf_close(client, 2000);
    redis_sentinels_mend(s, WITHIN_MS);
    promoted = redis_sentinels_master(s);
    if (promoted >= 0)
        redis_do(redis_sentinels_data(s, promoted), "FLUSHALL");
    return survived;
}

static void series_run(redis_sentinels *s, series *run, int rounds)
{
    for (; run->rounds < rounds; run->rounds++) {
        int survived = round_run(s, run);
        run->granted += survived >= 0;
        run->survived += survived == 1;
    }
    printf("  %-46s granted %2d of %2d, survived %2d of %2d\n", run->what, run->granted, run->rounds, run->survived,
           run->granted);
    fflush(stdout);
}

int main(int argc, char **argv)
{
    int     rounds = 10;
    int64_t delay_ms = 100;

    for (int i = 1; i + 1 < argc; i += 2)
        if (strcmp(argv[i], "--rounds") == 0)
            rounds = atoi(argv[i + 1]);
        else if (strcmp(argv[i], "--delay") == 0)
            delay_ms = atoll(argv[i + 1]);
        else
            argc = 0;
    if (argc % 2 == 0) {
        fprintf(stderr, "usage: survival [--rounds N] [--delay MS]\n");
        return 2;
    }
    redis_sentinels *s = redis_sentinels_start(&(redis_sentinels_setup){.failover_timeout_ms = FAILOVER_TIMEOUT_MS});
    series           with = {.what = "replicas=1, replicas late", .query = "?replicas=1", .delay_ms = delay_ms};
    series           without = {.what = "nothing asked of replicas, replicas late", .query = "", .delay_ms = delay_ms};
    series           plain = {.what = "nothing asked of replicas, loopback alone", .query = ""};
    printf("a master killed at once after the grant; replicas late by %lld ms\n", (long long)delay_ms);
    series_run(s, &with, rounds);
    series_run(s, &without, rounds);
    for (int more = 1; more <= 3 && without.survived == without.granted; more++) /* the kill came late */
        series_run(s, &without, rounds + more);
    if (rounds > 1)
        series_run(s, &plain, rounds);
    bool ok = with.granted == rounds && with.survived == rounds && without.granted == without.rounds &&
              without.survived < without.rounds && plain.granted == plain.rounds;
    printf("%s\n", ok ? "  all checks pass" : "  FAILED");
    redis_sentinels_end(s);
    return ok ? 0 : 1;
}
