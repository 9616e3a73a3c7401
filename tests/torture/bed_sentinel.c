/* SPDX-License-Identifier: MIT */
/*
 * A Redis master with two replicas and three Sentinels. The master is killed, stopped or failed over, and replicas
 * and Sentinels are stopped. A failover loses unreplicated writes, so the guarantee is suspended until all servers
 * follow the new master. In the variant "replicas" both replicas must confirm each grant.
 */
#include <stdio.h>
#include <string.h>

#include "bed.h"
#include "lib/apitest.h"
#include "lib/redis_sentinels.h"
#include "names.h"
#include "record.h"

#define DATA 3
#define SENTINELS 3
#define UNSEEN_US 5000000
#define SWITCH_MS 15000 /* the longest wait for a failover, and for all servers to follow */

static redis_sentinels *all;
static const blow      *replica_stopper[DATA], *sentinel_stopper[SENTINELS];
static int              master;     /* cached, since a stopped Sentinel would not reply */
static int64_t          checked_us; /* when it was last seen as master */
static int64_t          unasked, switches, unswitched, slowest_ms;

static bool begin(const bed_order *order, bed_place *place)
{
    static const char *const args[] = {"--appendonly", "yes", "--appendfsync", "no", NULL};

    all = redis_sentinels_start(&(redis_sentinels_setup){.args = args, .hasty = true, .down_after_ms = 1000});
    master = redis_sentinels_master(all);
    checked_us = now_us();
    return bed_url(place->url, order, "redis-sentinel://%s/%s%s", redis_sentinels_hosts(all), REDIS_SENTINELS_NAME,
                   strcmp(order->variant, "replicas") == 0 ? "?replicas=2" : "");
}

/* ------------------------------------------------------------------ the master -------------------------------- */

/* Continues all stopped servers, since a failover needs a replica and a majority of Sentinels. */
static void all_continue(void)
{
    for (int i = 0; i < DATA; i++)
        if (replica_stopper[i]) {
            redis_cont(redis_sentinels_data(all, i));
            replica_stopper[i] = NULL;
        }
    for (int i = 0; i < SENTINELS; i++)
        if (sentinel_stopper[i]) {
            redis_cont(redis_sentinels_of(all, i));
            sentinel_stopper[i] = NULL;
        }
}

/* On a busy machine the master can look down, which causes an unplanned failover. That suspends the guarantee too.
 * Its start is unknown, so the suspension is dated back to before the last check. */
static void unasked_check(void)
{
    record r = {.type = RECORD_BREAKS, .at_us = checked_us - UNSEEN_US};

    if (master >= 0 && redis_says(redis_sentinels_data(all, master), "INFO replication", "role:master")) {
        checked_us = now_us();
        return;
    }
    record_write(bed_log(), &r);
    all_continue();
    redis_sentinels_settle(all, SWITCH_MS);
    master = redis_sentinels_master(all);
    bed_breaks(-1, false);
    checked_us = now_us();
    unasked++;
}

/* Waits for the next master, then lets the old one come back as its replica. */
static void switch_await(int old)
{
    int64_t from_ms = now_ms();

    master = redis_sentinels_await(all, old, SWITCH_MS);
    if (now_ms() - from_ms > slowest_ms)
        slowest_ms = now_ms() - from_ms;
    unswitched += master < 0;
    redis_sentinels_mend(all, SWITCH_MS);
    master = redis_sentinels_master(all); /* another failover may have happened meanwhile */
    switches++;
    checked_us = now_us();
}

static bool master_strike(void (*how)(redis_server *))
{
    int old;

    unasked_check();
    old = master;
    if (old < 0)
        return false;
    all_continue();
    bed_breaks(-1, true);
    how(redis_sentinels_data(all, old));
    switch_await(old);
    bed_breaks(-1, false);
    return true;
}

static bool master_kill_strike(const blow *b)
{
    (void)b;
    return master_strike(redis_kill);
}

static bool master_stop_strike(const blow *b)
{
    (void)b;
    return master_strike(redis_stop);
}

static bool switch_strike(const blow *b)
{
    int  old;
    bool asked;

    (void)b;
    unasked_check();
    old = master;
    if (old < 0)
        return false;
    all_continue();
    bed_breaks(-1, true);
    asked = redis_sentinels_switch(all);
    if (asked)
        switch_await(old);
    bed_breaks(-1, false);
    return asked;
}

static bool flush_strike(const blow *b)
{
    (void)b;
    unasked_check();
    if (master < 0)
        return false;
    redis_do(redis_sentinels_data(all, master), "SCRIPT FLUSH");
    return true;
}

static bool client_kill_strike(const blow *b)
{
    unasked_check();
    if (master < 0)
        return false;
    redis_do(redis_sentinels_data(all, master), "CLIENT KILL TYPE %s SKIPME yes", b->n[0] % 2 ? "normal" : "pubsub");
    return true;
}

/* ------------------------------------------------------------------ replicas and Sentinels -------------------- */

/* Skips the master, since stopping it causes a failover. */
static bool replica_strike(const blow *b)
{
    int i = (int)(b->n[0] % DATA);

    unasked_check();
    if (replica_stopper[i] || i == master)
        return false;
    redis_stop(redis_sentinels_data(all, i));
    replica_stopper[i] = b;
    return true;
}

static void replica_heal(const blow *b)
{
    for (int i = 0; i < DATA; i++)
        if (replica_stopper[i] == b) {
            redis_cont(redis_sentinels_data(all, i));
            replica_stopper[i] = NULL;
        }
}

/* Stops one Sentinel at a time, so that the other two can still detect a failed master. */
static bool sentinel_strike(const blow *b)
{
    int i = (int)(b->n[0] % SENTINELS);

    for (int k = 0; k < SENTINELS; k++)
        if (sentinel_stopper[k])
            return false;
    redis_stop(redis_sentinels_of(all, i));
    sentinel_stopper[i] = b;
    return true;
}

static void sentinel_heal(const blow *b)
{
    for (int i = 0; i < SENTINELS; i++)
        if (sentinel_stopper[i] == b) {
            redis_cont(redis_sentinels_of(all, i));
            sentinel_stopper[i] = NULL;
        }
}

/* ------------------------------------------------------------------ after the run ----------------------------- */

static bool mend(void)
{
    unasked_check();
    return redis_sentinels_mend(all, SWITCH_MS);
}

static int traces(void)
{
    int count = 0;

    master = redis_sentinels_master(all);
    if (master < 0)
        return 1;
    for (int k = 0; k < NAMES; k++)
        if (redis_pttl(redis_sentinels_data(all, master), names[k].name) == -1) {
            fprintf(stderr, "redis-sentinel: %s has no expiry\n", names[k].name);
            count++;
        }
    return count;
}

static void figures(void)
{
    figure_print("failovers", switches);
    figure_print("  timed out", unswitched);
    figure_print("  unplanned", unasked);
    figure_print("  the slowest, in ms", slowest_ms);
}

static void end(void)
{
    redis_sentinels_end(all);
}

static const bed_fault faults[] = {
    {"master-kill", 2, 0, master_kill_strike, NULL,
     "the master is killed, and comes back as a replica (suspends the guarantee)"},
    {"master-stop", 1, 0, master_stop_strike, NULL,
     "the master is stopped until it is replaced (suspends the guarantee)"},
    {"switch", 1, 0, switch_strike, NULL, "SENTINEL FAILOVER (suspends the guarantee)"},
    {"replica-stop", 3, 3000, replica_strike, replica_heal, "a replica is stopped for up to 3 s"},
    {"sentinel-stop", 3, 4000, sentinel_strike, sentinel_heal, "a Sentinel is stopped for up to 4 s"},
    {"script-flush", 2, 0, flush_strike, NULL, "SCRIPT FLUSH on the master"},
    {"client-kill", 4, 0, client_kill_strike, NULL, "CLIENT KILL of all connections of one type on the master"},
    {.name = NULL},
};

const bed bed_redis_sentinel = {
    .name = "redis-sentinel",
    .about = "a master, two replicas, three Sentinels",
    .variants = "replicas",
    .pace_ms = 2200,
    .calm_ms = 1000,
    .by_wall = true,
    .faults = faults,
    .begin = begin,
    .mend = mend,
    .traces = traces,
    .figures = figures,
    .end = end,
};
