/* SPDX-License-Identifier: MIT */
/* The routes from the workers to a ZooKeeper ensemble; see the header. */
#include "zookeeper_ways.h"

#include <arpa/inet.h>
#include <endian.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "lib/apitest.h"
#include "lib/proxy.h"
#include "lib/zkraw.h"

#define TAKE_OVER_MS 3000

typedef struct way_side {
    proxy          *ways[ZK_ENSEMBLE_MOST];
    const blow     *hurt_by; /* NULL: no active fault */
    bool            deaf;
    pthread_mutex_t mutex; /* protects `session`, which the proxies' threads write */
    clientid_t      session;
} way_side;

static way_side sides[WAYS_SIDES];
static int      side_count;
static char     servers_hosts[100];

/* Parses the reply to a connect request: length (4 bytes), protocol version (4, always 0), timeout (4), session id
 * (8), password length (4), password. */
static void hear(void *arg, int way, const char *bytes, size_t len)
{
    static const char begins[8] = {0, 0, 0, 37};
    way_side         *side = arg;
    clientid_t        heard;
    uint64_t          id;
    uint32_t          password_len;

    if (way != PROXY_DOWN || len != 41 || memcmp(bytes, begins, sizeof(begins)) != 0)
        return;
    memcpy(&id, bytes + 12, sizeof(id));
    memcpy(&password_len, bytes + 20, sizeof(password_len));
    heard.client_id = (int64_t)be64toh(id);
    if (heard.client_id == 0 || ntohl(password_len) != sizeof(heard.passwd))
        return; /* the session has expired */
    memcpy(heard.passwd, bytes + 24, sizeof(heard.passwd));
    pthread_mutex_lock(&side->mutex);
    side->session = heard;
    pthread_mutex_unlock(&side->mutex);
}

void ways_begin(const zk_server servers[ZK_ENSEMBLE_MOST], int count)
{
    char upstream[40];

    zoo_set_debug_level(0);
    snprintf(servers_hosts, sizeof(servers_hosts), "127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", servers[0].port,
             servers[1].port, servers[2].port);
    for (side_count = 0; side_count < count; side_count++) {
        way_side *side = &sides[side_count];
        pthread_mutex_init(&side->mutex, NULL);
        for (int i = 0; i < ZK_ENSEMBLE_MOST; i++) {
            snprintf(upstream, sizeof(upstream), "127.0.0.1:%d", servers[i].port);
            side->ways[i] = proxy_start(upstream);
            proxy_tap(side->ways[i], hear, side);
        }
    }
}

void ways_end(void)
{
    for (int s = 0; s < side_count; s++)
        for (int i = 0; i < ZK_ENSEMBLE_MOST; i++)
            proxy_end(sides[s].ways[i]);
    side_count = 0;
}

void ways_hosts(int side, char *hosts, size_t size)
{
    proxy **w = sides[side].ways;

    snprintf(hosts, size, "127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", proxy_port(w[0]), proxy_port(w[1]),
             proxy_port(w[2]));
}

/* ------------------------------------------------------------------ faults ------------------------------------ */

static bool rules_add(const blow *b, int s, const proxy_rule *rule)
{
    if (sides[s].hurt_by)
        return false;
    sides[s].hurt_by = b;
    for (int i = 0; i < ZK_ENSEMBLE_MOST; i++)
        proxy_add(sides[s].ways[i], rule);
    return true;
}

bool ways_hold(const blow *b, int s)
{
    if (!rules_add(b, s, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD}))
        return false;
    for (int i = 0; i < ZK_ENSEMBLE_MOST; i++)
        proxy_add(sides[s].ways[i], &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_HOLD});
    return true;
}

bool ways_deaf(const blow *b, int s)
{
    if (!rules_add(b, s, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW}))
        return false;
    sides[s].deaf = true;
    return true;
}

bool ways_delay(const blow *b, int s)
{
    return rules_add(b, s,
                     &(proxy_rule){.way = b->n[1] % 2 ? PROXY_UP : PROXY_DOWN,
                                   .what = PROXY_DELAY,
                                   .delay_ms = 2,
                                   .jitter_ms = 60,
                                   .per_mille = 200});
}

void ways_reset(int s)
{
    for (int i = 0; i < ZK_ENSEMBLE_MOST; i++)
        proxy_drop(sides[s].ways[i], PROXY_RST);
}

static void side_heal(way_side *side)
{
    if (side->deaf) /* later replies would not match their requests */
        ways_reset((int)(side - sides));
    for (int i = 0; i < ZK_ENSEMBLE_MOST; i++) {
        proxy_clear(side->ways[i]);
        proxy_let_go(side->ways[i]);
    }
    side->deaf = false;
    side->hurt_by = NULL;
}

void ways_heal(const blow *b)
{
    for (int s = 0; s < side_count; s++)
        if (sides[s].hurt_by == b)
            side_heal(&sides[s]);
}

void ways_heal_all(void)
{
    for (int s = 0; s < side_count; s++)
        side_heal(&sides[s]);
}

/* ------------------------------------------------------------------ ending sessions --------------------------- */

/* Takes the session over and closes it. Returns 1 if it has expired, 0 if not yet, and -1 if no server replies. */
static int close_once(const clientid_t *session)
{
    int        state;
    zhandle_t *twin = raw_open_at(servers_hosts, 60000, session, TAKE_OVER_MS, &state);

    if (twin)
        zookeeper_close(twin);
    return twin ? 0 : state == ZOO_EXPIRED_SESSION_STATE ? 1 : -1;
}

/* The worker may take its session back before the close, so this repeats until the session has expired. */
bool ways_expire(int s)
{
    clientid_t session;
    int        over = 0;

    pthread_mutex_lock(&sides[s].mutex);
    session = sides[s].session;
    pthread_mutex_unlock(&sides[s].mutex);
    if (session.client_id == 0 || sides[s].hurt_by)
        return false;
    for (int i = 0; i < 20 && over == 0; i++)
        over = close_once(&session);
    return over == 1;
}
