/* SPDX-License-Identifier: MIT */
/*
 * Measures how often a lock survives when its master is killed right after the grant, by default and with ?replicas=0.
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
#include "stores/redis/topology.h"

#define WITHIN_MS 20000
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
static int round_run(topology *servers, const series *run)
{
    redis_sentinels *s = servers->sentinels;
    hf_client       *client = NULL;
    hf_lock         *lock = NULL;
    hf_error         err = {.text = ""};
    char             url[512];
    int              master = redis_sentinels_master(s), survived = -1;
    proxy           *p = proxy_start(redis_upstream(redis_sentinels_data(s, master)));

    snprintf(url, sizeof(url), "%s%s", servers->url, run->query);
    int status = replicate_through(s, master, p)
                     ? hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = WITHIN_MS), &err)
                     : HF_EUNREACHABLE;
    proxy_add(p, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_DELAY, .delay_ms = run->delay_ms});
    if (status == HF_OK)
        status = hf_mutex(&lock, client, NAME, HF_OPTIONS(.lease_ms = 60000), &err);
    if (status == HF_OK)
        status = hf_acquire(lock, 0, NULL, &err);
    redis_kill(redis_sentinels_data(s, master));
    proxy_drop(p, PROXY_RST);
    proxy_end(p);
    int promoted = topology_await_promotion(servers, master);
    if (status == HF_OK && promoted >= 0)
        survived = redis_int(redis_sentinels_data(s, promoted), "EXISTS %s", NAME) == 1;
    else
        fprintf(stderr, "survival: %s: %s\n", hf_status_name(status),
                status == HF_OK ? "no replica was promoted in time" : err.text);
    hf_free(lock);
    hf_close(client, 2000);
    topology_repair(servers);
    promoted = redis_sentinels_master(s);
    if (promoted >= 0)
        redis_do(redis_sentinels_data(s, promoted), "FLUSHALL");
    return survived;
}

static void series_run(topology *servers, series *run, int rounds)
{
    for (; run->rounds < rounds; run->rounds++) {
        int survived = round_run(servers, run);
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
    topology servers;
    topology_start(&servers, "sentinel");
    series with = {.what = "confirmed, replicas late", .query = "?replicas-timeout=10s", .delay_ms = delay_ms};
    series without = {.what = "no confirmation, replicas late", .query = "?replicas=0", .delay_ms = delay_ms};
    series plain = {.what = "no confirmation, loopback alone", .query = "?replicas=0"};
    printf("a master killed at once after the grant; replicas late by %lld ms\n", (long long)delay_ms);
    series_run(&servers, &with, rounds);
    series_run(&servers, &without, rounds);
    if (rounds > 1)
        series_run(&servers, &plain, rounds);
    bool ok = with.granted == rounds && with.survived == rounds && without.granted == without.rounds &&
              without.survived < without.rounds && plain.granted == plain.rounds;
    printf("%s\n", ok ? "  all checks pass" : "  FAILED");
    topology_stop(&servers);
    return ok ? 0 : 1;
}
