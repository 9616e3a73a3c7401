/* SPDX-License-Identifier: MIT */
/*
 * The renew operation sends the same batch to every server. A claim is renewed if a majority renewed it. It is gone
 * if so many servers lack it that no majority is left. A server that lacks a held claim gets an attempt for the rest
 * of the lease, called a join. Joins spread a grant to all servers, and restore it on a server that lost it.
 *
 * A release may run concurrently, and the joins must then be undone. For that, each claim under renewal has a table
 * entry (hf__renewed) in which the release sets a flag.
 */
#include "stores/redlock/locks/renew.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/table.h"
#include "base/time/clock.h"
#include "stores/redlock/locks/undo.h"
#include "stores/redlock/quorum/doubts.h"
#include "stores/redlock/quorum/quorum_request.h"
#include "stores/redlock/quorum/servers.h"
#include "stores/redlock/quorum/votes.h"

#define AGAIN_MIN_MS 50
#define AGAIN_MAX_MS 3000
#define AGAIN_DIVISOR 10 /* that delay as a fraction of the lease */

struct hf__renewed {
    UT_hash_handle hh; /* keyed by claim id */
    hf_id          id;
    unsigned       refs;
    bool           released;
};

typedef struct quorum_renewal quorum_renewal;

/* One server's copy of the batch. */
typedef struct server_batch {
    hf_request      request;
    quorum_renewal *parent;
    hf__server     *server;
    hf_renewal     *rows;
    hf_claim       *claims;
    bool            begun, answered, ended;
} server_batch;

struct quorum_renewal {
    hf__quorum_request quorum;
    hf_renewal        *rows; /* the request's last ones, as many as the pace allows */
    size_t             count;
    int64_t            deadline_us;
    int64_t            majority_us; /* when a majority had answered; 0: not yet */
    bool               sending, decided;
    hf__renewed      **entries;

    atomic_int_least64_t
        useful_until_us; /* until when the batches may outlast their deadlines (store.h, contract 26) */

    server_batch batches[];
};

typedef struct join {
    hf_request   request;
    hf_claim     claim;
    hf__server  *server;
    hf__renewed *entry;
    char         name[];
} join;

/* ---- the table of claims under renewal ---- */

/* Returns NULL if out of memory. The caller holds the mutex. */
static hf__renewed *entry_ref(hf__redlock *store, const hf_id *id)
{
    hf__renewed *entry;

    HASH_FIND(hh, store->renewed, id, sizeof *id, entry);
    if (entry == NULL && (entry = calloc(1, sizeof *entry)) != NULL) {
        entry->id = *id;
        HASH_ADD(hh, store->renewed, id, sizeof entry->id, entry);
        if (entry->hh.tbl == NULL) {
            free(entry);
            return NULL;
        }
        atomic_fetch_add(&store->renewed_count, 1);
    }
    if (entry != NULL)
        entry->refs++;
    return entry;
}

/* The caller holds the mutex. */
static void entry_unref(hf__redlock *store, hf__renewed *entry)
{
    if (entry == NULL || --entry->refs > 0)
        return;
    HASH_DEL(store->renewed, entry);
    atomic_fetch_sub(&store->renewed_count, 1);
    free(entry);
}

void hf__redlock_renewed_end(hf__redlock *store, const hf_id *claim)
{
    hf__renewed *entry;

    if (atomic_load(&store->renewed_count) == 0)
        return;
    pthread_mutex_lock(&store->mutex);
    HASH_FIND(hh, store->renewed, claim, sizeof *claim, entry);
    if (entry != NULL)
        entry->released = true;
    pthread_mutex_unlock(&store->mutex);
}

/* ---- joins ---- */

static void join_done(hf_request *request)
{
    join        *j = request->owner;
    hf__redlock *store = j->server->store;
    bool         released, may_hold = request->status != HF_OK || request->verdict.answer == HF_GRANTED;
    hf__undo     undo = {.expires_us = hf__after_ms(hf__now_us(), j->claim.lease_ms)};

    hf__server_on_done(j->server, request->status, request->deadline_us);
    pthread_mutex_lock(&store->mutex);
    released = j->entry->released;
    entry_unref(store, j->entry);
    pthread_mutex_unlock(&store->mutex);
    if (released && may_hold) {
        undo.unanswered_until_us = request->status != HF_OK ? request->deadline_us : 0;
        hf__undo_begin(j->server, &j->claim, &undo, NULL, true);
    }
    free(j);
}

static void begin_join(hf__server *server, const hf_claim *claim, hf__renewed *entry, int64_t lease_ms)
{
    hf__redlock *store = server->store;
    int64_t      now_us = hf__now_us();
    join        *j = entry != NULL && lease_ms > 0 ? calloc(1, sizeof *j + claim->name_len + 1) : NULL;
    bool         released = true;

    pthread_mutex_lock(&store->mutex);
    if (j != NULL && !entry->released && !atomic_load(&store->closing)) {
        released = false;
        entry->refs++;
    }
    pthread_mutex_unlock(&store->mutex);
    if (released) {
        free(j);
        return;
    }
    memcpy(j->name, claim->name, claim->name_len);
    j->claim = *claim;
    j->claim.name = j->name;
    j->claim.note = "";
    j->claim.cookie = 0;
    j->claim.lease_ms = lease_ms;
    j->server = server;
    j->entry = entry;
    j->request.verb = HF_VERB_ATTEMPT;
    j->request.claim = &j->claim;
    j->request.deadline_us = hf__server_reply_deadline_us(server, now_us);
    j->request.not_after_us = hf__server_not_after_us(server, j->request.deadline_us);
    j->request.owner = j;
    j->request.done = join_done;
    hf__server_on_sent(server, now_us);
    hf__redis_ops.begin(server->redis, &j->request);
}

/* ---- evaluating replies ---- */

typedef struct tally {
    size_t renewed, held, gone, votes_gone, unknown;
} tally;

/* A server without a vote does not count towards a majority, but it still needs a join if it lacks the claim. */
static tally tally_claim(const quorum_renewal *r, size_t row)
{
    tally t = {0};

    for (size_t i = 0; i < r->quorum.store->count; i++) {
        const server_batch *b = &r->batches[i];
        int                 answer = b->answered ? b->rows[row].answer : HF_RENEWAL_UNKNOWN;
        bool                votes = answer != HF_RENEWAL_UNKNOWN && hf__server_votes(b->server, NULL, 0);
        t.renewed += votes && answer == HF_RENEWAL_RENEWED;
        t.held += votes && answer == HF_RENEWAL_HELD;
        t.gone += answer == HF_RENEWAL_GONE;
        t.votes_gone += votes && answer == HF_RENEWAL_GONE;
        t.unknown += answer == HF_RENEWAL_UNKNOWN || (!votes && answer != HF_RENEWAL_GONE);
    }
    return t;
}

/* The lease that a majority has kept, which may be shorter than requested. */
static int64_t common_lease_ms(const quorum_renewal *r, size_t row)
{
    int64_t leases[HF__REDLOCK_SERVERS_MAX];
    size_t  n = 0;

    for (size_t i = 0; i < r->quorum.store->count; i++)
        if (r->batches[i].answered && r->batches[i].rows[row].answer == HF_RENEWAL_RENEWED)
            leases[n++] = r->batches[i].rows[row].lease_ms;
    return hf__votes_common(leases, n, r->quorum.store->count);
}

/* Writes the result for one claim. Returns the lease for its joins, or 0 if there must be none. */
static int64_t decide_claim(quorum_renewal *r, size_t row)
{
    hf__redlock *store = r->quorum.store;
    hf_renewal  *renewal = &r->rows[row];
    tally        t = tally_claim(r, row);
    int64_t      again_ms = (renewal->lease_ms > 0 ? renewal->lease_ms : renewal->claim->lease_ms) / AGAIN_DIVISOR;

    renewal->answer = HF_RENEWAL_UNKNOWN;
    if (t.votes_gone > store->count - store->majority) {
        renewal->answer = HF_RENEWAL_GONE;
        return 0;
    }
    if (t.renewed >= store->majority) {
        renewal->answer = HF_RENEWAL_RENEWED;
        renewal->lease_ms = common_lease_ms(r, row);
    } else if (t.held + t.renewed >= store->majority) {
        renewal->answer = HF_RENEWAL_HELD;
    }
    if (again_ms < AGAIN_MIN_MS)
        again_ms = AGAIN_MIN_MS;
    if (t.gone + t.unknown > 0)
        renewal->again_ms = again_ms < AGAIN_MAX_MS ? again_ms : AGAIN_MAX_MS;
    if (renewal->claim->detached && renewal->answer == HF_RENEWAL_UNKNOWN)
        return 0; /* another client may be releasing it, and joins could restore a majority */
    return renewal->answer == HF_RENEWAL_RENEWED ? renewal->lease_ms : renewal->left_ms;
}

/* Fails the request, quoting one server's error, if no server replied. */
static void fail_if_no_reply(quorum_renewal *r)
{
    hf_request *request = r->quorum.request;
    size_t      answered = 0;

    for (size_t i = 0; i < r->quorum.store->count; i++)
        answered += r->batches[i].answered;
    request->status = HF_OK;
    if (answered > 0 || r->count == 0)
        return;
    request->status = hf__fail(&request->err, HF_ENOQUORUM, "none of the %zu Redis servers answered a renewal",
                               r->quorum.store->count);
    for (size_t i = 0; i < r->quorum.store->count; i++)
        if (r->batches[i].ended)
            hf__fail(&request->err, HF_ENOQUORUM, "none of the %zu Redis servers answered a renewal: %.250s",
                     r->quorum.store->count, r->batches[i].request.err.text);
}

/* Notes the majority's pace, and answers the claims that were not sent (store.h, contract 28). */
static void defer_rest(quorum_renewal *r)
{
    hf__redlock    *store = r->quorum.store;
    hf__pace_sample sample = {.took_ms = hf__ms_until(r->majority_us, r->quorum.started_us) + 1};

    for (size_t row = 0; row < r->count; row++) {
        bool known = r->rows[row].answer != HF_RENEWAL_UNKNOWN;
        sample.answered += known;
        sample.timed_out += !known && r->majority_us >= r->deadline_us;
        sample.lease_ms = r->rows[row].claim->lease_ms;
    }
    if (r->majority_us != 0 && sample.answered > 0)
        hf__pace_note(&store->pace, &sample, store->base.env->server_timeout_ms);
    for (hf_renewal *unsent = r->quorum.request->renew.renewals; unsent < r->rows; unsent++)
        unsent->answer = sample.answered > 0 ? HF_RENEWAL_DEFERRED : HF_RENEWAL_UNKNOWN;
}

/* Joins begin before the request completes, while its claims are still valid. */
static void complete(quorum_renewal *r)
{
    hf__redlock *store = r->quorum.store;
    int64_t      took_ms = (hf__now_us() - r->quorum.started_us) / HF_US_PER_MS + 1;

    for (size_t row = 0; row < r->count; row++) {
        int64_t lease_ms = decide_claim(r, row) - took_ms;
        for (size_t i = 0; i < store->count && lease_ms > 0; i++)
            if (r->batches[i].answered && r->batches[i].rows[row].answer == HF_RENEWAL_GONE)
                begin_join(&store->servers[i], r->rows[row].claim, r->entries[row], lease_ms);
    }
    defer_rest(r);
    fail_if_no_reply(r);
    pthread_mutex_lock(&store->mutex);
    for (size_t row = 0; row < r->count; row++) {
        entry_unref(store, r->entries[row]);
        r->entries[row] = NULL;
    }
    pthread_mutex_unlock(&store->mutex);
    hf__quorum_complete(&r->quorum);
}

/* The slow servers get no more time once a majority has answered. They get little if a new round could succeed without
 * them, because the servers that have failed may be back by then. The caller holds the mutex. */
static void limit_overtime(quorum_renewal *r)
{
    hf__redlock *store = r->quorum.store;
    int64_t      now_us = hf__now_us(), until_us = atomic_load(&r->useful_until_us);
    size_t       voters = 0, over = 0;

    for (size_t i = 0; i < store->count; i++) {
        voters += r->batches[i].answered && hf__server_votes(r->batches[i].server, NULL, 0);
        over += !r->batches[i].begun || r->batches[i].ended;
    }
    if (voters >= store->majority && r->majority_us == 0)
        r->majority_us = now_us;
    if (voters >= store->majority)
        atomic_store(&r->useful_until_us, 0);
    else if (over >= store->majority && until_us > now_us)
        atomic_store(&r->useful_until_us,
                     MIN(hf__after_ms(now_us, store->reply_timeout_ms), now_us + (until_us - now_us) / 2));
}

/* Completes the request when all batches have ended. A silent server has a short deadline. */
static void evaluate(quorum_renewal *r)
{
    bool completes;

    pthread_mutex_lock(&r->quorum.mutex);
    limit_overtime(r);
    completes = !r->decided && !r->sending;
    for (size_t i = 0; i < r->quorum.store->count; i++)
        completes = completes && (!r->batches[i].begun || r->batches[i].ended);
    r->decided = r->decided || completes;
    pthread_mutex_unlock(&r->quorum.mutex);
    if (completes)
        complete(r);
}

static void discard_doubtful(server_batch *b)
{
    for (size_t row = 0; row < b->request.renew.count; row++)
        if (b->rows[row].answer != HF_RENEWAL_GONE &&
            hf__doubts_apply(b->server, &b->claims[row].id, b->parent->quorum.started_us))
            b->rows[row].answer = HF_RENEWAL_UNKNOWN;
}

static void batch_done(hf_request *request)
{
    server_batch   *b = request->owner;
    quorum_renewal *r = b->parent;

    discard_doubtful(b);
    hf__server_on_done(b->server, request->status, request->deadline_us);
    pthread_mutex_lock(&r->quorum.mutex);
    b->ended = true;
    b->answered = request->status == HF_OK;
    pthread_mutex_unlock(&r->quorum.mutex);
    evaluate(r);
    hf__quorum_unref(&r->quorum);
}

/* ---- starting the operation ---- */

static void renewal_free(hf__quorum_request *quorum)
{
    quorum_renewal *r = (quorum_renewal *)quorum;

    for (size_t i = 0; i < quorum->store->count; i++) {
        free(r->batches[i].rows);
        free(r->batches[i].claims);
    }
    free(r->entries);
    free(r);
}

static bool init_batch(quorum_renewal *r, size_t i)
{
    server_batch *b = &r->batches[i];

    b->parent = r;
    b->server = &r->quorum.store->servers[i];
    b->rows = calloc(r->count + 1, sizeof *b->rows);
    b->claims = calloc(r->count + 1, sizeof *b->claims);
    if (b->rows == NULL || b->claims == NULL)
        return false;
    for (size_t row = 0; row < r->count; row++) {
        b->claims[row] = *r->rows[row].claim;
        b->claims[row].cookie = 0;
        b->rows[row] = r->rows[row];
        b->rows[row].claim = &b->claims[row];
    }
    b->request.verb = HF_VERB_RENEW;
    b->request.renew.renewals = b->rows;
    b->request.renew.count = r->count;
    b->request.owner = b;
    b->request.done = batch_done;
    return true;
}

static quorum_renewal *renewal_new(hf__redlock *store, hf_request *request)
{
    quorum_renewal *r = calloc(1, sizeof *r + store->count * sizeof r->batches[0]);
    bool            ok;

    if (r == NULL)
        return NULL;
    hf__quorum_init(&r->quorum, store, request, renewal_free);
    r->count = MIN(request->renew.count, hf__pace_limit(&store->pace));
    r->rows = request->renew.renewals + (request->renew.count - r->count);
    r->deadline_us = request->deadline_us;
    atomic_init(&r->useful_until_us, MAX(request->renew.useful_until_us, request->deadline_us));
    r->entries = calloc(r->count + 1, sizeof *r->entries);
    ok = r->entries != NULL;
    for (size_t i = 0; i < store->count; i++)
        ok = ok && init_batch(r, i);
    if (ok)
        return r;
    atomic_store(&r->quorum.refs, 1);
    hf__quorum_unref(&r->quorum);
    return NULL;
}

static void begin_batch(quorum_renewal *r, server_batch *b)
{
    int64_t now_us = hf__now_us();
    bool    late = hf__server_is_skippable(b->server, now_us);

    /* A server that falls silent now must not use up the time in which the other replies still count. */
    b->request.deadline_us =
        late ? hf__quorum_deadline_us(&r->quorum, b->server, now_us, true) : now_us + (r->deadline_us - now_us) / 2;
    if (r->deadline_us < b->request.deadline_us)
        b->request.deadline_us = r->deadline_us;
    hf__server_on_sent(b->server, now_us);
    hf__redis_renew((hf__redis *)b->server->redis, &b->request, &r->useful_until_us);
}

static void begin_all(quorum_renewal *r, bool driven)
{
    hf__redlock *store = r->quorum.store;

    pthread_mutex_lock(&store->mutex);
    for (size_t row = 0; row < r->count; row++)
        r->entries[row] = entry_ref(store, &r->rows[row].claim->id);
    pthread_mutex_unlock(&store->mutex);
    r->sending = true;
    for (size_t i = 0; i < store->count; i++) {
        server_batch *b = &r->batches[i];
        b->begun = hf__server_may_send(b->server, r->quorum.started_us);
        if (!b->begun)
            continue;
        b->request.driven = driven;
        r->quorum.contacted |= (uint16_t)(1u << i);
        hf__quorum_ref(&r->quorum);
    }
    for (size_t i = 0; i < store->count; i++)
        if (r->batches[i].begun)
            begin_batch(r, &r->batches[i]);
    pthread_mutex_lock(&r->quorum.mutex);
    r->sending = false;
    pthread_mutex_unlock(&r->quorum.mutex);
    evaluate(r);
}

/* Whether a lease would outlast the time for which a restarted server does not vote. */
static bool is_too_long(const hf__redlock *store, const hf_request *request)
{
    for (size_t row = 0; row < request->renew.count && !store->durable; row++)
        if (request->renew.renewals[row].lease_ms > store->max_lease_ms)
            return true;
    return false;
}

void hf__redlock_renew(hf__redlock *store, hf_request *request)
{
    quorum_renewal *r = NULL;

    if (is_too_long(store, request))
        request->status = hf__fail(&request->err, HF_EINVALID, "a lease longer than max-lease (%lld ms) is not renewed",
                                   (long long)store->max_lease_ms);
    else if ((r = renewal_new(store, request)) == NULL)
        request->status = hf__fail(&request->err, HF_EEXHAUSTED, "out of memory for renewals");
    if (r == NULL) {
        hf__redis_complete(request, request->status, NULL);
        return;
    }
    begin_all(r, request->driven);
    hf__quorum_unref(&r->quorum);
}
