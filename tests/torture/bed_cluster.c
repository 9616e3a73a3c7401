/* SPDX-License-Identifier: MIT */
/*
 * A Redis cluster of three masters with one replica each. Slots migrate key by key, replicas take over by manual
 * failover, and masters are killed or stopped. The failure of a master loses unreplicated writes, so the guarantee
 * is suspended until the cluster has settled.
 */
#include <stdio.h>
#include <string.h>

#include "bed.h"
#include "lib/apitest.h"
#include "lib/redis_cluster.h"
#include "names.h"
#include "record.h"

#define NODES 6
#define UNSEEN_US 5000000
#define SETTLE_MS 20000

static redis_cluster *all;
static const blow    *stopper[NODES];
static int            slots[NAMES]; /* cached, since a stopped node would not reply */
static bool           was_master[NODES];
static int64_t        checked_us; /* when the roles were last seen as expected */
static int64_t        unasked, moved_keys, takeovers, failed_takeovers, slowest_ms;

/* The slot of a random name. */
static int slot_of(const blow *b)
{
    return slots[b->n[0] % NAMES];
}

/* The slot's master, or -1 if it has none or the nodes disagree. */
static int owner_of(int slot)
{
    unsigned silent = 0;

    for (int i = 0; i < NODES; i++)
        silent |= stopper[i] ? 1U << i : 0;
    return redis_cluster_owner(all, slot, silent);
}

static void all_continue(void)
{
    for (int i = 0; i < NODES; i++)
        if (stopper[i]) {
            redis_cont(redis_cluster_node(all, i));
            stopper[i] = NULL;
        }
}

static bool is_master(int i)
{
    return redis_says(redis_cluster_node(all, i), "INFO replication", "role:master");
}

/* Records the current roles as the expected ones. */
static void roles_note(void)
{
    for (int i = 0; i < NODES; i++)
        if (!stopper[i])
            was_master[i] = is_master(i);
    checked_us = now_us();
}

/* On a busy machine a master can look down, which causes an unplanned failover. That suspends the guarantee too. Its
 * start is unknown, so the suspension is dated back to before the last check. */
static void unasked_check(void)
{
    record r = {.type = RECORD_BREAKS, .at_us = checked_us - UNSEEN_US};
    bool   same = true;

    for (int i = 0; i < NODES; i++)
        same = same && (stopper[i] || was_master[i] == is_master(i));
    if (!same) {
        record_write(bed_log(), &r);
        all_continue();
        redis_cluster_settle(all, SETTLE_MS);
        bed_breaks(-1, false);
        unasked++;
    }
    roles_note();
}

static bool begin(const bed_order *order, bed_place *place)
{
    static const char *const args[] = {"--appendonly", "yes", "--appendfsync", "no", NULL};

    all = redis_cluster_start(&(redis_cluster_setup){.args = args});
    for (int k = 0; k < NAMES; k++)
        slots[k] = redis_cluster_slot(all, names[k].name, strlen(names[k].name));
    roles_note();
    return bed_url(place->url, order, "redis-cluster://%s", redis_cluster_hosts(all));
}

/* ------------------------------------------------------------------ masters ----------------------------------- */

static bool master_strike(const blow *b, void (*how)(redis_server *))
{
    int     slot = slot_of(b), old;
    int64_t from_ms;

    unasked_check();
    all_continue();
    if (!redis_cluster_settle(all, SETTLE_MS) || (old = owner_of(slot)) < 0)
        return false;
    bed_breaks(-1, true);
    from_ms = now_ms();
    how(redis_cluster_node(all, old));
    failed_takeovers += redis_cluster_await(all, slot, old, 1U << old, SETTLE_MS) < 0;
    if (now_ms() - from_ms > slowest_ms)
        slowest_ms = now_ms() - from_ms;
    redis_cluster_mend(all, SETTLE_MS);
    bed_breaks(-1, false);
    takeovers++;
    roles_note();
    return true;
}

static bool master_kill_strike(const blow *b)
{
    return master_strike(b, redis_kill);
}

static bool master_stop_strike(const blow *b)
{
    return master_strike(b, redis_stop);
}

/* In a manual failover the master waits for its replica to catch up, so no write is lost. */
static bool takeover_strike(const blow *b)
{
    int slot = slot_of(b), old;

    unasked_check();
    all_continue();
    if (!redis_cluster_settle(all, SETTLE_MS) || (old = owner_of(slot)) < 0)
        return false;
    for (int i = 0; i < NODES; i++) {
        char line[40];
        snprintf(line, sizeof(line), "master_port:%d\r", redis_port(redis_cluster_node(all, old)));
        if (i == old || !redis_says(redis_cluster_node(all, i), "INFO replication", line))
            continue;
        if (!redis_cluster_switch(all, i))
            return false;
        takeovers++;
        failed_takeovers += redis_cluster_await(all, slot, old, 0, SETTLE_MS) < 0;
        redis_cluster_settle(all, SETTLE_MS);
        roles_note();
        return true;
    }
    return false;
}

/* ------------------------------------------------------------------ slots ------------------------------------- */

/* Pauses between the steps, so that renewals and attempts meet every state of the migration. */
static bool move_strike(const blow *b)
{
    int slot = slot_of(b), from = owner_of(slot), to = (int)(b->n[1] % NODES);

    unasked_check();
    for (int i = 0; i < NODES && (to == from || stopper[to] || !is_master(to)); i++)
        to = (to + 1) % NODES;
    if (from < 0 || to == from || stopper[to] || !is_master(to))
        return false;
    redis_cluster_move_begin(all, slot, from, to);
    sleep_ms(b->n[2] % 100);
    moved_keys += redis_cluster_move_keys(all, slot, from, to, 2);
    sleep_ms(b->n[3] % 100);
    moved_keys += redis_cluster_move_keys(all, slot, from, to, -1);
    redis_cluster_move_end(all, slot, from, to);
    return true;
}

/* ------------------------------------------------------------------ other faults ------------------------------ */

static bool replica_strike(const blow *b)
{
    int i = (int)(b->n[0] % NODES);

    unasked_check();
    if (stopper[i] || is_master(i))
        return false;
    redis_stop(redis_cluster_node(all, i));
    stopper[i] = b;
    return true;
}

static void replica_heal(const blow *b)
{
    for (int i = 0; i < NODES; i++)
        if (stopper[i] == b) {
            redis_cont(redis_cluster_node(all, i));
            stopper[i] = NULL;
        }
}

static bool flush_strike(const blow *b)
{
    int owner = owner_of(slot_of(b));

    if (owner < 0)
        return false;
    redis_do(redis_cluster_node(all, owner), "SCRIPT FLUSH");
    return true;
}

static bool client_kill_strike(const blow *b)
{
    int owner = owner_of(slot_of(b));

    if (owner < 0)
        return false;
    redis_do(redis_cluster_node(all, owner), "CLIENT KILL TYPE %s SKIPME yes", b->n[1] % 2 ? "normal" : "pubsub");
    return true;
}

static bool mend(void)
{
    unasked_check();
    return redis_cluster_mend(all, SETTLE_MS);
}

static int traces(void)
{
    int count = 0;

    for (int k = 0; k < NAMES; k++) {
        int owner = owner_of(slots[k]);
        if (owner < 0 || redis_pttl(redis_cluster_node(all, owner), names[k].name) == -1) {
            fprintf(stderr, "redis-cluster: %s %s\n", names[k].name, owner < 0 ? "has no master" : "has no expiry");
            count++;
        }
    }
    return count;
}

static void figures(void)
{
    figure_print("keys migrated", moved_keys);
    figure_print("failovers", takeovers);
    figure_print("  timed out", failed_takeovers);
    figure_print("  unplanned", unasked);
    figure_print("  slowest after a fault, in ms", slowest_ms);
}

static void end(void)
{
    redis_cluster_end(all);
}

static const bed_fault faults[] = {
    {"slot-move", 8, 0, move_strike, NULL, "a lock's slot migrates to another master, key by key"},
    {"takeover", 2, 0, takeover_strike, NULL, "a replica takes over by manual failover"},
    {"master-kill", 2, 0, master_kill_strike, NULL,
     "a master is killed, and comes back as a replica (suspends the guarantee)"},
    {"master-stop", 1, 0, master_stop_strike, NULL,
     "a master is stopped until its replica has taken over (suspends the guarantee)"},
    {"replica-stop", 3, 3000, replica_strike, replica_heal, "a replica is stopped for up to 3 s"},
    {"script-flush", 1, 0, flush_strike, NULL, "SCRIPT FLUSH on one master"},
    {"client-kill", 2, 0, client_kill_strike, NULL, "CLIENT KILL of all connections of one type on one master"},
    {.name = NULL},
};

const bed bed_redis_cluster = {
    .name = "redis-cluster",
    .about = "three masters, a replica of each",
    .pace_ms = 500,
    .calm_ms = 1000,
    .by_wall = true,
    .faults = faults,
    .begin = begin,
    .mend = mend,
    .traces = traces,
    .figures = figures,
    .end = end,
};
