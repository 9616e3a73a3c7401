/* SPDX-License-Identifier: MIT */
/*
 * Creates and connects the servers, and tracks which are silent and which may vote. A multiplexer reconnects on its
 * own, so the server info is checked whenever a reply arrives.
 */
#include "stores/redlock/quorum/servers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/error.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/redlock/quorum/urls.h"
#include "stores/redlock/quorum/votes.h"
#include "stores/redlock/quorum/waiters.h"

#define SILENT_US 50000 /* a server is silent when an expected reply is this late */
#define REQUEST_TRIPS 2 /* the second one after NOSCRIPT */
#define PROBE_US 50000  /* interval between requests to a silent server */
#define GRACE_MIN_US 20000
#define GRACE_MAX_US 300000

/* ---- silence ---- */

static int64_t round_trip_us(const hf__server *server)
{
    return hf__multiplexer_round_trip_us(hf__redlock_server_mux(server->redis));
}

/* A server that is further away than a majority counts as silent, so that rounds do not wait for it. */
static int64_t majority_round_trip_us(const hf__redlock *store)
{
    int64_t trips[HF__REDLOCK_SERVERS_MAX];

    for (size_t i = 0; i < store->count; i++)
        trips[i] = round_trip_us(&store->servers[i]);
    return hf__votes_soonest(trips, store->count, store->count);
}

int64_t hf__server_deadline_us(const hf__server *server, int64_t now_us, int64_t wait_us)
{
    int64_t trip_us = round_trip_us(server);
    bool    reconnects = atomic_load(&server->silent);

    return now_us + wait_us + (REQUEST_TRIPS + (reconnects ? HF__OPENING_TRIPS : 0)) * trip_us;
}

int64_t hf__server_reply_deadline_us(const hf__server *server, int64_t now_us)
{
    return hf__server_deadline_us(server, now_us, server->store->reply_timeout_ms * HF_US_PER_MS);
}

bool hf__server_is_silent(const hf__server *server, int64_t now_us)
{
    int64_t late_us = now_us - atomic_load(&server->last_reply_us) - SILENT_US;

    if (atomic_load(&server->silent))
        return true;
    return atomic_load(&server->pending) > 0 && late_us > 0 &&
           late_us > REQUEST_TRIPS * majority_round_trip_us(server->store);
}

bool hf__server_is_skippable(const hf__server *server, int64_t now_us)
{
    const hf__redlock *store = server->store;
    size_t             responsive = 0;

    if (!hf__server_is_silent(server, now_us))
        return false;
    for (size_t i = 0; i < store->count; i++)
        responsive += !hf__server_is_silent(&store->servers[i], now_us);
    return responsive >= store->majority;
}

bool hf__server_may_send(hf__server *server, int64_t now_us)
{
    if (!hf__server_is_skippable(server, now_us))
        return true;
    return atomic_load(&server->pending) == 0 && now_us >= atomic_load(&server->probe_us);
}

void hf__server_on_sent(hf__server *server, int64_t now_us)
{
    if (atomic_fetch_add(&server->pending, 1) == 0)
        atomic_store(&server->last_reply_us, now_us);
    if (atomic_load(&server->silent))
        atomic_store(&server->probe_us, now_us + PROBE_US);
}

/* An error reply shows that the server is responsive. A timeout or a lost connection makes it silent. */
void hf__server_on_done(hf__server *server, int status, int64_t deadline_us)
{
    int64_t now_us = hf__now_us();
    bool    responded = status == HF_OK || (status != HF_ECLOSED && now_us < deadline_us &&
                                            hf__multiplexer_is_open(hf__redlock_server_mux(server->redis)));

    atomic_fetch_sub(&server->pending, 1);
    if (responded) {
        atomic_store(&server->last_reply_us, now_us);
        if (atomic_exchange(&server->silent, false)) {
            pthread_mutex_lock(&server->store->mutex);
            if (server->pending_releases != NULL)
                hf__redlock_wake_at(server->store, 0);
            pthread_mutex_unlock(&server->store->mutex);
        }
    } else if (!atomic_exchange(&server->silent, true)) {
        atomic_store(&server->probe_us, now_us + PROBE_US);
    }
}

/* ---- votes ---- */

static const hf__server *find_duplicate(const hf__server *server)
{
    hf__redlock *store = server->store;

    for (size_t i = 0; i < store->count; i++)
        if (i != server->index && server->run_id[0] != '\0' && strcmp(store->servers[i].run_id, server->run_id) == 0)
            return &store->servers[i];
    return NULL;
}

/* Evaluates the handshake of a new connection. The caller holds the mutex. */
static void evaluate(hf__server *server, uint64_t generation)
{
    hf__redlock    *store = server->store;
    int64_t         now_us = hf__now_us();
    hf__server_info info;

    hf__multiplexer_server_info(hf__redlock_server_mux(server->redis), &info);
    server->generation = generation;
    server->evaluated = true;
    snprintf(server->run_id, sizeof server->run_id, "%s", info.run_id);
    if (info.uptime_s > 0) /* a difference of whole seconds, which is up to a second too high */
        info.uptime_s--;
    server->started_us = info.run_id[0] != '\0' ? now_us - info.uptime_s * HF_US_PER_S : HF_NEVER_US;
    server->is_unsafe = hf__multiplexer_refuse_if_unsafe(hf__redlock_server_mux(server->redis), NULL) != HF_OK;
    if (server->is_unsafe)
        atomic_store(&server->votes_from_us, HF_NEVER_US);
    else if (store->durable)
        atomic_store(&server->votes_from_us, 0);
    else if (server->started_us == HF_NEVER_US)
        atomic_store(&server->votes_from_us, HF_NEVER_US);
    else
        atomic_store(&server->votes_from_us, hf__after_ms(server->started_us, store->max_lease_ms));
    for (size_t i = 0; i < store->count; i++) /* of two entries for one server, the later is the duplicate */
        store->servers[i].is_duplicate =
            find_duplicate(&store->servers[i]) != NULL && find_duplicate(&store->servers[i])->index < i;
    atomic_store(&server->seen_generation, generation);
}

static void explain_no_vote(const hf__server *server, int64_t now_us, char *reason, size_t size)
{
    int64_t votes_us = atomic_load(&server->votes_from_us);

    if (server->is_duplicate)
        snprintf(reason, size, "is the same server as %.60s", find_duplicate(server)->label);
    else if (server->is_unsafe)
        snprintf(reason, size, "may evict locks or is one of several masters, so it cannot vote");
    else if (votes_us == HF_NEVER_US)
        snprintf(reason, size, "does not report its uptime (INFO), so it cannot vote");
    else
        snprintf(reason, size, "restarted %" PRId64 " s ago, votes in %" PRId64 " s",
                 (now_us - server->started_us) / HF_US_PER_S, (votes_us - now_us) / HF_US_PER_S + 1);
}

bool hf__server_votes(hf__server *server, char *reason, size_t size)
{
    uint64_t generation = hf__multiplexer_generation(hf__redlock_server_mux(server->redis));
    int64_t  now_us = hf__now_us();
    bool     votes;

    if (generation == atomic_load(&server->seen_generation) && !atomic_load(&server->is_duplicate) &&
        now_us >= atomic_load(&server->votes_from_us))
        return true;
    pthread_mutex_lock(&server->store->mutex);
    if (!server->evaluated || server->generation != generation)
        evaluate(server, generation);
    votes = !server->is_duplicate && now_us >= atomic_load(&server->votes_from_us);
    if (!votes && reason != NULL)
        explain_no_vote(server, now_us, reason, size);
    pthread_mutex_unlock(&server->store->mutex);
    return votes;
}

int64_t hf__server_not_after_us(const hf__server *server, int64_t at_us)
{
    return hf__redis_ops.clock_us(server->redis) + (at_us - hf__now_us());
}

/* ---- creating and closing ---- */

int hf__servers_create(hf__redlock *store, const hf_url *url, hf_error *err)
{
    hf__urls urls;
    int      status = hf__urls_read(&urls, url, err);

    for (size_t i = 0; status == HF_OK && i < urls.count; i++) {
        hf__server *server = &store->servers[i];
        server->store = store;
        server->index = i;
        server->env = *store->base.env;
        server->env.core = server;
        server->env.post = hf__redlock_waiters_post;
        server->env.post_claim = hf__redlock_waiters_post_claim;
        atomic_init(&server->votes_from_us, HF_NEVER_US);
        atomic_init(&server->seen_generation, UINT64_MAX);
        status = hf__redlock_server_open(&server->redis, &urls.list[i], &server->env, store->loop, err);
        if (status == HF_OK) {
            hf__redlock_server_name(server->redis, server->label, sizeof server->label);
            store->count++;
        }
    }
    store->majority = hf__majority(store->count);
    hf__urls_finish(&urls);
    return status;
}

/* All servers shut down first, because a completion on one server uses the others. */
void hf__servers_close(hf__redlock *store)
{
    for (size_t i = 0; i < store->count; i++)
        hf__redlock_server_shutdown(store->servers[i].redis);
    for (size_t i = 0; i < store->count; i++)
        hf__redlock_server_close(store->servers[i].redis);
}

/* ---- connecting ---- */

typedef struct startup startup;

typedef struct ping {
    hf__command command;
    char        ping_text[HF__RESP_SHORT];
    startup    *startup;
    bool        replied, ended;
    hf_error    err;
} ping;

struct startup {
    pthread_mutex_t mutex;
    pthread_cond_t  cond;
    ping            pings[HF__REDLOCK_SERVERS_MAX];
    size_t          replied, ended;
};

static void ping_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    ping    *p = command->owner;
    startup *s = p->startup;

    pthread_mutex_lock(&s->mutex);
    p->ended = true;
    p->replied = reply != NULL;
    if (reply == NULL)
        p->err = *err;
    s->replied += p->replied;
    s->ended++;
    pthread_cond_signal(&s->cond);
    pthread_mutex_unlock(&s->mutex);
    if (reply != NULL)
        freeReplyObject(reply);
}

static int fail_no_quorum(hf__redlock *store, const startup *s, hf_error *err)
{
    char   text[sizeof err->text];
    size_t left = store->count - s->replied, used;

    used = (size_t)snprintf(text, sizeof text, "%zu of %zu Redis servers can be used, and %zu are needed:", s->replied,
                            store->count, store->majority);
    for (size_t i = 0; i < store->count; i++) {
        if (s->pings[i].replied)
            continue;
        used += hf__redlock_server_reason(text + used, (sizeof text - used) / left, store->servers[i].label,
                                          s->pings[i].err.text);
        left--;
        if (left > 0 && used + 1 < sizeof text)
            text[used++] = ';';
    }
    return hf__fail(err, HF_ENOQUORUM, "%s", text);
}

static int check_duplicates(hf__redlock *store, hf_error *err)
{
    for (size_t i = 0; i < store->count; i++)
        if (!atomic_load(&store->servers[i].silent))
            hf__server_votes(&store->servers[i], NULL, 0);
    for (size_t i = 0; i < store->count; i++)
        if (store->servers[i].is_duplicate)
            return hf__fail(err, HF_EINVALID,
                            "%s and %s are one Redis server (run id %.8s...): each server has one vote; name each once",
                            find_duplicate(&store->servers[i])->label, store->servers[i].label,
                            store->servers[i].run_id);
    return HF_OK;
}

/* A server that answers only later gets no vote if it is unsafe. */
static int refuse_unsafe_servers(hf__redlock *store, hf_error *err)
{
    int status = HF_OK;

    for (size_t i = 0; i < store->count && status == HF_OK; i++)
        status = hf__multiplexer_refuse_if_unsafe(hf__redlock_server_mux(store->servers[i].redis), err);
    return status;
}

/* Waits for a majority, and then about as long again for the other servers. Each PING has its own deadline. The caller
 * holds the startup's mutex. */
static void await_majority(hf__redlock *store, startup *s)
{
    int64_t started_us = hf__now_us(), grace_us, deadline_us;

    while (s->replied < store->majority && s->ended < store->count)
        hf__cond_wait_until(&s->cond, &s->mutex, HF_NEVER_US);
    grace_us = hf__now_us() - started_us;
    grace_us = grace_us < GRACE_MIN_US ? GRACE_MIN_US : grace_us > GRACE_MAX_US ? GRACE_MAX_US : grace_us;
    deadline_us = hf__now_us() + grace_us;
    while (s->replied >= store->majority && s->ended < store->count && hf__now_us() < deadline_us)
        hf__cond_wait_until(&s->cond, &s->mutex, deadline_us);
}

int hf__servers_connect(hf__redlock *store, hf_error *err)
{
    int64_t  deadline_us = hf__after_ms(hf__now_us(), store->base.env->server_timeout_ms);
    startup *s = calloc(1, sizeof *s);
    int      status;

    if (s == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a redlock client");
    pthread_mutex_init(&s->mutex, NULL);
    hf__cond_init(&s->cond);
    for (size_t i = 0; i < store->count; i++) {
        ping *p = &s->pings[i];
        p->startup = s;
        p->command = (hf__command){.text = p->ping_text,
                                   .len = hf__resp_short(p->ping_text, HF__WORDS("PING")),
                                   .deadline_us = deadline_us,
                                   .patient = true,
                                   .done = ping_done};
        p->command.owner = p;
        hf__fail(&p->err, HF_EUNREACHABLE, "%s did not answer in time", store->servers[i].label);
        hf__multiplexer_submit(hf__redlock_server_mux(store->servers[i].redis), &p->command, false);
    }
    pthread_mutex_lock(&s->mutex);
    await_majority(store, s);
    for (size_t i = 0; i < store->count; i++)
        atomic_store(&store->servers[i].silent, !s->pings[i].replied);
    status = s->replied >= store->majority ? HF_OK : fail_no_quorum(store, s, err);
    store->startup = s; /* kept until close, because some pings may still be pending */
    pthread_mutex_unlock(&s->mutex);
    if (status == HF_OK)
        status = refuse_unsafe_servers(store, err);
    return status == HF_OK ? check_duplicates(store, err) : status;
}

void hf__servers_free_startup(hf__redlock *store)
{
    startup *s = store->startup;

    if (s == NULL)
        return;
    pthread_mutex_destroy(&s->mutex);
    pthread_cond_destroy(&s->cond);
    free(s);
}
