/* SPDX-License-Identifier: MIT */
/*
 * A ZooKeeper ensemble of three servers with short ticks. The leader is killed and restarted, and servers are
 * stopped. Workers are cut off for less or more than their session timeout. Their traffic is dropped, delayed and
 * reset, and their sessions are expired from outside.
 *
 * A forced expiry acts like hf_break(): the next holder may enter before the old one knows. It therefore suspends
 * the guarantee for that worker. The store's own tests check that such a loss is reported promptly.
 */
#include <stdio.h>
#include <string.h>

#include "bed.h"
#include "lib/apitest.h"
#include "lib/zkraw.h"
#include "zookeeper_ways.h"

#define SERVERS ZK_ENSEMBLE_MOST
#define TICK_MS 200
#define SESSION_LEAST_MS 1000
#define ROOT "/torture"

static zk_server   servers[SERVERS];
static const blow *hurt_by[SERVERS]; /* NULL: the server runs */
static bool        down[SERVERS];    /* killed rather than stopped */
static int         processes, sides, nodes, expired;
static long        session_ms;

static bool url_make(char *url, const char *hosts, const bed_order *order)
{
    return bed_url(url, order, "zookeeper://%s" ROOT "?session=%ld", hosts, session_ms);
}

static bool begin(const bed_order *order, bed_place *place)
{
    char dir[4200], hosts[100];
    bool fits;

    session_ms = order->lease_ms * 5 / 4; /* the client relies on 3/4 of it, a little less than the lease */
    session_ms = session_ms < SESSION_LEAST_MS ? SESSION_LEAST_MS : session_ms;
    processes = order->processes;
    sides = processes < WAYS_SIDES ? processes : WAYS_SIDES;
    snprintf(dir, sizeof(dir), "%s/ensemble", order->folder);
    if (!zk_ensemble_start(servers, dir, TICK_MS))
        return false;
    ways_begin(servers, sides);
    snprintf(hosts, sizeof(hosts), "127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", servers[0].port, servers[1].port,
             servers[2].port);
    fits = url_make(place->url, hosts, order);
    for (int i = 0; i < sides; i++) {
        ways_hosts(i, hosts, sizeof(hosts));
        fits = fits && url_make(place->side[i], hosts, order);
    }
    place->sides = sides;
    place->linger_ms = session_ms + 3000; /* a killed worker's nodes stay until its session expires */
    return fits;
}

/* ------------------------------------------------------------------ servers ----------------------------------- */

static int hurt_count(void)
{
    int count = 0;

    for (int i = 0; i < SERVERS; i++)
        count += hurt_by[i] != NULL;
    return count;
}

/* Usually only one server is faulty. One event in eight may hit a second, which stops the service. */
static bool may_hurt(const blow *b, int i)
{
    return !hurt_by[i] && hurt_count() < (b->n[3] % 8 == 0 ? 2 : 1);
}

static int leader_find(void)
{
    char answer[2048];

    for (int i = 0; i < SERVERS; i++)
        if (!hurt_by[i] && zk_server_ask(&servers[i], "srvr", answer, sizeof(answer)) &&
            strstr(answer, "Mode: leader") != NULL)
            return i;
    return -1;
}

static bool kill_strike(const blow *b)
{
    int i = leader_find();

    if (i < 0 || !may_hurt(b, i))
        return false;
    zk_server_kill(&servers[i]);
    hurt_by[i] = b;
    down[i] = true;
    return true;
}

static bool stop_strike(const blow *b)
{
    int i = (int)(b->n[0] % SERVERS);

    if (!may_hurt(b, i))
        return false;
    zk_server_freeze(&servers[i]);
    hurt_by[i] = b;
    return true;
}

static bool server_heal(int i)
{
    bool serves = true;

    if (down[i])
        serves = zk_server_restart(&servers[i]);
    else
        zk_server_thaw(&servers[i]);
    down[i] = false;
    hurt_by[i] = NULL;
    return serves;
}

static void servers_heal(const blow *b)
{
    for (int i = 0; i < SERVERS; i++)
        if (hurt_by[i] == b)
            server_heal(i);
}

/* ------------------------------------------------------------------ workers ----------------------------------- */

/* Picks a worker's route. Half of the events prefer a worker that holds a lock. */
static int side_of(const blow *b)
{
    int process = b->n[0] % 2 ? bed_holder(b->n[2]) : bed_process(b->n[2]);

    return process < 0 ? -1 : process % sides;
}

static bool cut_strike(const blow *b)
{
    int s = side_of(b);

    return s >= 0 && ways_hold(b, s);
}

static bool deaf_strike(const blow *b)
{
    int s = side_of(b);

    return s >= 0 && ways_deaf(b, s);
}

static bool delay_strike(const blow *b)
{
    int s = side_of(b);

    return s >= 0 && ways_delay(b, s);
}

static bool reset_strike(const blow *b)
{
    int s = side_of(b);

    if (s >= 0)
        ways_reset(s);
    return s >= 0;
}

/* If several workers share a route, the session may belong to any of them. */
static void side_breaks(int s, bool begins)
{
    for (int i = s; i < processes; i += sides)
        bed_breaks(i, begins);
}

static bool expire_strike(const blow *b)
{
    int  s = side_of(b);
    bool over;

    if (s < 0)
        return false;
    side_breaks(s, true);
    over = ways_expire(s);
    side_breaks(s, false);
    expired += over;
    return over;
}

/* ------------------------------------------------------------------ after the run ----------------------------- */

static bool mend(void)
{
    int64_t until_ms = now_ms() + 30000;
    bool    serves = true;

    ways_heal_all();
    for (int i = 0; i < SERVERS; i++)
        serves = (!hurt_by[i] || server_heal(i)) && serves;
    while (serves && leader_find() < 0 && now_ms() < until_ms)
        sleep_ms(20);
    return serves && leader_find() >= 0;
}

/* Counts and prints the ephemeral nodes at and below a path. */
static int owned_below(zhandle_t *raw, const char *path)
{
    struct String_vector names;
    struct Stat          stat;
    char                 child[1500];
    int                  count = 0;

    nodes++;
    if (zoo_exists(raw, path, 0, &stat) == ZOK && stat.ephemeralOwner != 0) {
        fprintf(stderr, "zookeeper: a node is left: %s\n", path);
        return 1;
    }
    if (zoo_get_children(raw, path, 0, &names) != ZOK)
        return 0;
    for (int i = 0; i < names.count; i++) {
        snprintf(child, sizeof(child), "%s/%s", path, names.data[i]);
        count += owned_below(raw, child);
    }
    deallocate_String_vector(&names);
    return count;
}

static int traces(void)
{
    int        leader = leader_find(), left;
    zhandle_t *raw = leader < 0 ? NULL : raw_open(servers[leader].port, 20000, NULL);

    if (!raw)
        return 1;
    left = owned_below(raw, ROOT);
    zookeeper_close(raw);
    return left;
}

static void figures(void)
{
    figure_print("sessions expired from outside", expired);
    figure_print("nodes left (only parent nodes may be)", nodes);
}

static void end(void)
{
    ways_end();
    for (int i = 0; i < SERVERS; i++)
        zk_server_stop(&servers[i]);
}

static const bed_fault faults[] = {
    {"kill-leader", 2, 1500, kill_strike, servers_heal, "the leader is killed, and started again after up to 1.5 s"},
    {"stop-server", 2, 2700, stop_strike, servers_heal, "one of the servers is stopped for up to 2.7 s"},
    {"cut-short", 3, 600, cut_strike, ways_heal, "a worker is cut off for up to 0.6 s"},
    {"cut-long", 2, 5000, cut_strike, ways_heal, "a worker is cut off for up to 5 s: longer than its session"},
    {"deaf", 2, 500, deaf_strike, ways_heal, "replies to a worker are dropped for up to 0.5 s, then it is reset"},
    {"delay", 1, 500, delay_strike, ways_heal, "a fifth of one direction is delayed by up to 62 ms"},
    {"reset", 2, 0, reset_strike, NULL, "a worker's connections end"},
    {"expire", 2, 0, expire_strike, NULL, "a worker's session is expired from outside (suspends the guarantee)"},
    {.name = NULL},
};

const bed bed_zookeeper = {
    .name = "zookeeper",
    .about = "an ensemble of three, each worker behind proxies of its own",
    .pace_ms = 300,
    .calm_ms = 2500,
    .faults = faults,
    .begin = begin,
    .mend = mend,
    .traces = traces,
    .figures = figures,
    .end = end,
};
