/* SPDX-License-Identifier: MIT */
/*
 * Five independent Redis servers (see redlock_links.h for their network). They are stopped, killed, restarted with
 * or without their data, and cut off from clients. One server's clock steps a minute forward and back. By default a
 * restarted server does not vote for a while. The variants:
 *
 *   durable  durable=yes: restarted servers keep their data and vote at once.
 *   fences   Like durable, with fence=majority and without clock steps.
 *   forget   durable=yes is untrue: three servers are killed at once and restart empty.
 *   clocks   Three clocks step at once.
 *
 * Each loss of data is logged, so that the checker can excuse the overlaps that it explains (checker.h).
 */
#include <stdio.h>
#include <string.h>

#include "bed.h"
#include "lib/apitest.h"
#include "names.h"
#include "record.h"
#include "redlock_links.h"
#include "redlock_look.h"

#define SERVERS 5
#define MAJORITY 3
#define MAX_LEASE_MS 2000 /* a restarted server does not vote for this long, unless durable=yes */
#define STEP_US 60000000

typedef struct server {
    bool    stopped, down, wipe;
    int64_t again_ms; /* 0: never restarted */
} server;

static redis_set  *set;
static links      *all_links;
static server      of[SERVERS];
static const blow *cutter[LINKS_GROUPS][SERVERS];
static bool        durable;
static int         steps; /* the number of clocks that step together */
static int64_t     forgot_times, harmless_names;

static bool variant_is(const char *variant, const char *name)
{
    return strcmp(variant, name) == 0;
}

/* ------------------------------------------------------------------ setup ------------------------------------- */

static bool url_make(char *url, const bed_order *order, const char *hosts)
{
    return bed_url(url, order, "redlock://%s?max-lease=%dms%s%s", hosts, MAX_LEASE_MS, durable ? "&durable=yes" : "",
                   variant_is(order->variant, "fences") ? "&fence=majority" : "");
}

static bool place_fill(const bed_order *order, bed_place *place)
{
    bool fits = url_make(place->url, order, redis_set_hosts(set));

    place->servers = SERVERS;
    place->linger_ms = order->lease_ms + 500;
    place->sides = links_groups(all_links);
    for (int g = 0; g < place->sides; g++) {
        fits = fits && url_make(place->side[g], order, links_hosts(all_links, g));
        if (links_are_real(all_links))
            snprintf(place->net[place->nets++], sizeof(place->net[0]), "%s", links_path(all_links, g));
    }
    return fits;
}

/* The links come first, since only a single-threaded process may change its namespace. */
static bool begin(const bed_order *order, bed_place *place)
{
    redis_set_setup setup = {.count = SERVERS, .keeps = true};

    durable = *order->variant != '\0';
    steps = !order->skew ? 0 : variant_is(order->variant, "clocks") ? MAJORITY : 1;
    setup.clock = steps > 0 ? order->skew : NULL;
    all_links = links_begin(SERVERS, false);
    links_setup(all_links, &setup);
    set = redis_set_start(&setup);
    links_attach(all_links, set);
    sleep_ms(durable ? 0 : MAX_LEASE_MS + 1000); /* new servers do not vote yet */
    return place_fill(order, place);
}

/* ------------------------------------------------------------------ servers ----------------------------------- */

/* `harmless` is a mask of the names that the other servers still protect. */
static void forgot(int i, uint64_t harmless)
{
    record r = {.type = RECORD_FORGOT, .name = i, .at_us = now_us(), .value = (int64_t)harmless};

    record_write(bed_log(), &r);
}

/* Servers that do not answer, as a mask. */
static unsigned away(void)
{
    unsigned mask = 0;

    for (int i = 0; i < SERVERS; i++)
        if (of[i].stopped || of[i].down)
            mask |= 1U << i;
    return mask;
}

/* A recently restarted server does not vote. It measures its uptime by the clock that this fixture steps. */
static bool young(const server *s)
{
    return !durable && s->again_ms > 0 && now_ms() < s->again_ms + MAX_LEASE_MS + 1500;
}

/* Picks a server, or returns -1. Nine of ten events leave a majority running. */
static int victim(const blow *b)
{
    int i = (int)(b->n[0] % SERVERS), most = b->n[1] % 10 == 0 ? MAJORITY : SERVERS - MAJORITY;

    return of[i].stopped || of[i].down || __builtin_popcount(away()) >= most ? -1 : i;
}

static bool stop_strike(const blow *b)
{
    int i = victim(b);

    if (i < 0)
        return false;
    redis_stop(redis_set_of(set, i));
    of[i].stopped = true;
    return true;
}

/* Several servers lose their data together, so no name is harmless. The server may still grant between the first
 * record and the kill, so a second record follows. */
static void server_kill(int i, bool wipe)
{
    bool forgets = wipe && durable;

    if (forgets)
        forgot(i, 0);
    redis_kill(redis_set_of(set, i));
    if (forgets)
        forgot(i, 0);
    forgot_times += forgets;
    of[i].down = true;
    of[i].wipe = wipe;
}

static void server_back(int i)
{
    server *s = &of[i];

    if (s->stopped)
        redis_cont(redis_set_of(set, i));
    if (s->down) {
        redis_set_again(set, i, !s->wipe);
        s->again_ms = now_ms();
    }
    s->stopped = s->down = false;
}

static void back_heal(const blow *b)
{
    server_back((int)(b->n[0] % SERVERS));
}

static bool may_be_killed(int i)
{
    int votes = 0;

    for (int k = 0; k < SERVERS; k++)
        votes += !of[k].down && !young(&of[k]);
    return i >= 0 && votes > MAJORITY;
}

static bool kill_strike(const blow *b)
{
    int i = victim(b);

    if (!may_be_killed(i))
        return false;
    server_kill(i, false);
    return true;
}

static bool restart_strike(const blow *b)
{
    if (!kill_strike(b))
        return false;
    back_heal(b);
    return true;
}

static bool wipe_strike(const blow *b)
{
    int i = victim(b);

    if (!may_be_killed(i))
        return false;
    server_kill(i, true);
    return true;
}

/* Models a power failure that loses recent writes. The servers return so quickly that they grant names that are
 * still held. */
static bool dark_strike(const blow *b)
{
    for (int i = 0; i < SERVERS; i++)
        server_back(i);
    for (int k = 0; k < MAJORITY; k++)
        server_kill((int)((b->n[0] + k) % SERVERS), true);
    for (int i = 0; i < SERVERS; i++)
        server_back(i);
    return true;
}

/* ------------------------------------------------------------------ clocks ------------------------------------ */

/* A step forward expires all leases on the server. Writes are paused from the inspection until the step is done. */
static void clock_set(int i, int64_t offset_us)
{
    redis_server *s = redis_set_of(set, i);
    bool          forth = offset_us > redis_set_offset(set, i), alone = steps == 1 && !of[i].stopped;
    uint64_t      harmless = 0;

    if (forth && alone) {
        redis_do(s, "CLIENT PAUSE 60000 WRITE");
        harmless = redlock_harmless(set, i, away());
    }
    if (forth)
        forgot(i, harmless);
    redis_set_step(set, i, offset_us);
    if (forth)
        forgot(i, harmless);
    if (forth && alone)
        redis_do(s, "CLIENT UNPAUSE");
    for (int k = 0; k < NAMES; k++)
        harmless_names += forth && (harmless >> k & 1) && names[k].kind != NAME_FAIR && names[k].kind != NAME_SEMAPHORE;
    forgot_times += forth;
}

/* The first `stepped_clocks` servers step together, forward or back. A majority always steps forward, since that
 * breaks exclusion. A step would falsify the uptime of a recently restarted server, so it is skipped then. */
static bool clock_strike(const blow *b)
{
    int64_t offset_us = (b->n[0] % 3 - 1) * STEP_US;
    bool    any = false;

    if (steps >= MAJORITY)
        offset_us = redis_set_offset(set, 0) + STEP_US;
    for (int i = 0; i < steps; i++)
        if (young(&of[i]) || of[i].down)
            return false;
    for (int i = 0; i < steps; i++)
        if (redis_set_offset(set, i) != offset_us) {
            clock_set(i, offset_us);
            any = true;
        }
    return any;
}

/* ------------------------------------------------------------------ links ------------------------------------- */

static void link_cut(const blow *b, int group, int i)
{
    links_cut(all_links, group, i, 1 + (int)(b->n[3] % 3));
    cutter[group][i] = b;
}

static void link_heal(const blow *b)
{
    for (int g = 0; g < links_groups(all_links); g++)
        for (int i = 0; i < SERVERS; i++)
            if (cutter[g][i] == b) {
                links_cut(all_links, g, i, 0);
                cutter[g][i] = NULL;
            }
    links_apply(all_links);
}

/* Cuts a server off from all groups of clients, or from every second group. */
static bool cut_server_strike(const blow *b)
{
    for (int g = 0; g < links_groups(all_links); g++)
        if (b->n[1] % 2 || g % 2)
            link_cut(b, g, (int)(b->n[0] % SERVERS));
    links_apply(all_links);
    return true;
}

static bool cut_clients_strike(const blow *b)
{
    for (int k = 0; k < MAJORITY; k++)
        link_cut(b, (int)(b->n[1] % links_groups(all_links)), (int)((b->n[0] + k) % SERVERS));
    links_apply(all_links);
    return true;
}

static bool cut_link_strike(const blow *b)
{
    link_cut(b, (int)(b->n[1] % links_groups(all_links)), (int)(b->n[0] % SERVERS));
    links_apply(all_links);
    return true;
}

/* ------------------------------------------------------------------ after the run ----------------------------- */

/* Restores all servers and waits until they vote. Clocks end at their highest offset, so no key outlives its lease. */
static bool mend(void)
{
    for (int i = 0; i < SERVERS; i++)
        server_back(i);
    for (int i = 0; i < steps; i++)
        if (redis_set_offset(set, i) < STEP_US)
            clock_set(i, STEP_US);
    for (int i = 0; i < SERVERS; i++)
        while (young(&of[i]))
            sleep_ms(20);
    return true;
}

static int traces(void)
{
    int count = 0;

    for (int i = 0; i < SERVERS; i++)
        for (int k = 0; k < NAMES; k++)
            if (redis_pttl(redis_set_of(set, i), names[k].name) == -1) {
                fprintf(stderr, "redlock: server %d: %s has no expiry\n", i, names[k].name);
                count++;
            }
    return count;
}

static void figures(void)
{
    figure_print("data losses, by a clock step or an empty restart", forgot_times);
    figure_print("  names that the other servers still protected", harmless_names);
    figure_print(links_are_real(all_links) ? "links are cut by network namespaces" : "links are cut by proxies",
                 links_groups(all_links));
}

static void end(void)
{
    links_end(all_links);
    redis_set_end(set);
}

static bool draws(const char *variant, const bed_fault *fault)
{
    bool forget = variant_is(variant, "forget");

    if (fault->strike == dark_strike)
        return forget;
    if (fault->strike == wipe_strike)
        return *variant == '\0';
    if (fault->strike == clock_strike)
        return !forget && !variant_is(variant, "fences");
    return !forget || fault->heal != link_heal;
}

static const bed_fault faults[] = {
    {"stop", 4, 1500, stop_strike, back_heal, "a server is stopped for up to 1.5 s"},
    {"kill", 1, 1500, kill_strike, back_heal, "a server is killed, and restarts with its data after up to 1.5 s"},
    {"restart", 2, 0, restart_strike, NULL, "a server is killed and started again at once with its data"},
    {"wipe", 3, 1500, wipe_strike, back_heal, "a server is killed, and restarts without its data"},
    {"dark", 24, 0, dark_strike, NULL, "three servers at once lose their data and vote (variant forget)"},
    {"cut-server", 6, 1450, cut_server_strike, link_heal,
     "one server is cut off from all clients or from half of them"},
    {"cut-clients", 4, 1450, cut_clients_strike, link_heal, "one group of clients is cut off from three servers"},
    {"cut-link", 6, 1450, cut_link_strike, link_heal, "one link is cut, in one direction or both"},
    {"clock", 5, 0, clock_strike, NULL,
     "a server's clock is stepped by a minute (needs --skew; variant clocks: three)"},
    {.name = NULL},
};

const bed bed_redlock = {
    .name = "redlock",
    .about = "a majority of five independent Redis servers",
    .variants = "durable fences forget clocks",
    .pace_ms = 220,
    .calm_ms = 3500,
    .by_wall = true,
    .faults = faults,
    .begin = begin,
    .mend = mend,
    .traces = traces,
    .figures = figures,
    .end = end,
    .draws = draws,
};
