/* SPDX-License-Identifier: MIT */
/*
 * The renew operation: one small script call per claim, batched into a few writes. Each claim has its own reply, so
 * a failure of one does not affect the others.
 *
 * A batch is one allocation plus its command buffer. Its commands may complete on several threads, so their shared
 * state is atomic. They outlast their deadline until one claim has an answer (store.h, contract 26).
 *
 * A command that is answered too late only delays the others. So each node gets no more claims than its pace allows,
 * and the rest is deferred (contract 28). Redlock keeps one pace for all its servers, which need the same claims.
 *
 * In a cluster, a client waits for the renewals on a slow master for only half of the time that the locks have left. It
 * needs the other half to renew its locks on the other masters.
 */
#include <stdlib.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/redis/connection/errors.h"
#include "stores/redis/locks/renew_command.h"
#include "stores/redis/protocol/reply.h"

#define CHUNK 128
#define FLOOD 1024 /* so many claims can fill the buffers of a slow server, so that no reply comes */

typedef struct batch batch;

/* The claims of a batch that belong to one node. */
typedef struct share {
    struct share        *next;
    hf__node            *node; /* a reference */
    size_t               room; /* for further claims */
    int64_t              lease_ms;
    atomic_size_t        answered, timed_out;
    atomic_int_least64_t ended_us;
} share;

typedef struct item {
    hf__routed_command routed;
    batch             *batch;
    share             *share;
    hf_renewal        *renewal;
    const hf__script  *script;    /* NULL: the claim is deferred */
    size_t             from, len; /* the command's position in batch->text */
    hf__buffer         eval;
    unsigned           tries;
} item;

struct batch {
    hf__redis    *store;
    hf_request   *request;
    hf__buffer    text;
    share        *shares;
    hf__node     *node; /* the node whose multiplexer the caller drives */
    int64_t       begun_us, deadline_us;
    bool          driven;
    atomic_bool   finished;
    atomic_bool   loaded; /* one item has resent the script's source */
    atomic_bool   failed; /* the thread that sets this writes request->err */
    size_t        count;  /* of items, the most urgent first */
    atomic_size_t left;
    atomic_size_t answered; /* claims with a valid reply */

    atomic_int_least64_t        own_useful_until_us;
    const atomic_int_least64_t *useful_until_us; /* the above, or a Redlock's; NULL: only the deadline applies */

    item items[];
};

static void batch_free(batch *b)
{
    for (share *s = b->shares, *next; s != NULL; s = next) {
        next = s->next;
        b->store->router->ops->unref(s->node);
        free(s);
    }
    for (size_t i = 0; i < b->count; i++) {
        hf__routed_finish(&b->items[i].routed);
        hf__buffer_finish(&b->items[i].eval);
    }
    hf__buffer_finish(&b->text);
    free(b);
}

/* An outage says nothing about the pace, unless the batch may have caused it. */
static void note_paces(const batch *b)
{
    for (const share *s = b->shares; s != NULL; s = s->next) {
        hf__pace_sample sample = {.answered = atomic_load(&s->answered),
                                  .timed_out = atomic_load(&s->timed_out),
                                  .took_ms = hf__ms_until(atomic_load(&s->ended_us), b->begun_us) + 1,
                                  .lease_ms = s->lease_ms};
        if (atomic_load(&b->answered) > 0 || sample.timed_out >= FLOOD)
            hf__pace_note(&s->node->pace, &sample, b->store->config.server_timeout_ms);
    }
}

/* The claims of a dead node stay unknown, or the client would refuse new locks on the other nodes. */
static void report_deferred(const batch *b)
{
    for (size_t i = 0; i < b->count; i++)
        if (b->items[i].script == NULL && atomic_load(&b->items[i].share->answered) > 0)
            b->items[i].renewal->answer = HF_RENEWAL_DEFERRED;
}

static void batch_complete(batch *b)
{
    hf_request  *request = b->request;
    atomic_bool *finished = b->driven ? &b->finished : NULL;
    int          status = atomic_load(&b->answered) > 0 ? HF_OK : request->err.status;

    if (!b->store->config.is_redlock_server)
        note_paces(b);
    report_deferred(b);
    if (finished == NULL)
        batch_free(b);
    hf__redis_complete(request, status, finished);
}

static void item_done(hf__command *command, redisReply *reply, const hf_error *err);

static void item_command(item *it, const char *text, size_t len)
{
    it->routed.command = (hf__command){.text = text,
                                       .len = len,
                                       .deadline_us = it->batch->deadline_us,
                                       .useful_until_us = it->batch->useful_until_us,
                                       .done = item_done,
                                       .owner = it};
}

/* Makes the command carry the script's source. Returns false, and changes no command, if out of memory. */
static bool add_source(item *it)
{
    hf__buffer own = {.bytes = it->batch->text.bytes + it->from, .len = it->len};

    hf__resp_eval(&it->eval, &own, it->script);
    if (!it->eval.failed)
        item_command(it, it->eval.bytes, it->eval.len);
    return !it->eval.failed;
}

/* Handles NOSCRIPT. The first item sends the source, and the following ones retry by SHA1. */
static bool resend_item(item *it)
{
    batch *b = it->batch;

    if (it->eval.len > 0)
        return false;
    if (it->tries++ == 0 && atomic_exchange(&b->loaded, true))
        item_command(it, b->text.bytes + it->from, it->len);
    else if (!add_source(it))
        return false;
    hf__routed_send(&it->routed, NULL, false);
    return true;
}

static void item_fail(item *it, const redisReply *reply, const hf_error *err)
{
    batch *b = it->batch;

    it->renewal->answer = HF_RENEWAL_UNKNOWN;
    if (atomic_exchange(&b->failed, true))
        return;
    if (err != NULL)
        b->request->err = *err;
    else if (reply->type == REDIS_REPLY_ERROR)
        b->store->router->ops->error(it->routed.node->mux, reply, &b->request->err);
    else
        hf__reply_unexpected(it->routed.node->mux, &b->request->err);
}

static void item_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    item   *it = command->owner;
    batch  *b = it->batch;
    int64_t answer, now_us = hf__now_us();

    if (hf__reply_is_noscript(reply) && resend_item(it)) {
        freeReplyObject(reply);
        return;
    }
    if (hf__routed_retry(&it->routed, reply, err))
        return;
    answer = reply != NULL ? hf__reply_number(reply, -1) : -1;
    if (answer >= HF_RENEWAL_RENEWED && answer <= HF_RENEWAL_GONE) {
        it->renewal->answer = (int)answer;
        atomic_fetch_add(&b->answered, 1);
        atomic_fetch_add(&it->share->answered, 1);
        atomic_store(&b->own_useful_until_us, 0);
    } else {
        item_fail(it, reply, reply == NULL ? err : NULL);
        atomic_fetch_add(&it->share->timed_out, now_us >= b->deadline_us);
    }
    atomic_store(&it->share->ended_us, now_us);
    if (reply != NULL)
        freeReplyObject(reply);
    if (atomic_fetch_sub(&b->left, 1) == 1)
        batch_complete(b);
}

/* ---- building and sending a batch ---- */

/* Returns NULL if out of memory. */
static share *share_of(batch *b, const item *it)
{
    share *s = b->shares;

    while (s != NULL && s->node != it->routed.node)
        s = s->next;
    if (s != NULL || (s = calloc(1, sizeof *s)) == NULL)
        return s;
    s->node = it->routed.node;
    s->room = hf__pace_limit(&s->node->pace);
    s->lease_ms = it->renewal->claim->lease_ms;
    s->next = b->shares;
    b->shares = s;
    b->store->router->ops->ref(s->node);
    return s;
}

static void add_item(batch *b, item *it)
{
    const hf_claim          *claim = it->renewal->claim;
    const hf__renew_command *command = hf__renew_command_of(b->store, claim);
    char                     storage[HF_NAME_MAX + 256];
    hf__buffer               name = {.bytes = storage, .capacity = sizeof storage, .borrowed = true};

    hf__redis_lock_key(b->store, claim, &name);
    hf__routed_init(&it->routed, b->store->router, name.bytes, name.len);
    it->share = share_of(b, it);
    if (it->share != NULL && it->share->room > 0) {
        it->share->room--;
        atomic_fetch_add(&b->left, 1);
        it->from = b->text.len;
        it->script = command->script;
        hf__resp_script(&b->text, command->script, command->keys, command->args);
        command->write(&b->text, b->store, name.bytes, name.len, it->renewal);
        it->len = b->text.len - it->from;
    }
    b->text.failed = b->text.failed || name.failed || it->share == NULL;
    hf__buffer_finish(&name);
}

/* A silent node must not use up the time in which the replies of the other nodes still count. */
static int64_t batch_deadline_us(const batch *b)
{
    int64_t now_us = hf__now_us(), deadline_us = b->request->deadline_us;
    bool    many_nodes = false;

    for (size_t i = 0; i < b->count; i++) {
        int64_t half_ms = b->items[i].renewal->left_ms / 2;
        if (half_ms > 0 && hf__after_ms(now_us, half_ms) < deadline_us)
            deadline_us = hf__after_ms(now_us, half_ms);
        many_nodes |= b->items[i].routed.node != b->node;
    }
    return many_nodes ? deadline_us : b->request->deadline_us;
}

/* The core renews nothing else meanwhile. In a cluster, the grants on other nodes need the second half of the time. */
static void allow_overtime(batch *b)
{
    int64_t now_us = hf__now_us(), until_us = b->request->renew.useful_until_us;

    if (until_us <= b->request->deadline_us)
        return;
    atomic_store(&b->own_useful_until_us, b->store->config.cluster ? now_us + (until_us - now_us) / 2 : until_us);
    b->useful_until_us = &b->own_useful_until_us;
}

static batch *batch_new(hf__redis *store, hf_request *request, const atomic_int_least64_t *useful_until_us)
{
    size_t count = request->renew.count;
    batch *b = calloc(1, sizeof *b + count * sizeof b->items[0]);

    if (b == NULL)
        return NULL;
    b->store = store;
    b->request = request;
    b->driven = request->driven && !store->config.is_redlock_server;
    b->useful_until_us = useful_until_us;
    allow_overtime(b);
    b->begun_us = hf__now_us();
    b->count = count;
    for (size_t i = 0; i < count; i++) {
        item *it = &b->items[i];
        it->batch = b;
        it->renewal = &request->renew.renewals[count - 1 - i];
        it->renewal->answer = HF_RENEWAL_UNKNOWN;
        add_item(b, it);
    }
    if (!b->text.failed) {
        b->node = b->items[0].routed.node;
        b->deadline_us = batch_deadline_us(b);
        return b;
    }
    batch_free(b);
    return NULL;
}

/* Submits, in one write, up to CHUNK items that share the first item's node. Returns how many remain in `left`. */
static size_t send_chunk(item **left, size_t count, hf__command *before, bool driven)
{
    hf__node    *node = left[0]->routed.node;
    hf__command *chunk[CHUNK + 1];
    size_t       used = 0, kept = 0;

    if (before != NULL)
        chunk[used++] = before;
    for (size_t i = 0; i < count; i++) {
        if (used < CHUNK && left[i]->routed.node == node)
            chunk[used++] = &left[i]->routed.command;
        else
            left[kept++] = left[i];
    }
    hf__multiplexer_submit_all(node->mux, chunk, used, driven);
    return kept;
}

/* The command buffer is final here. The most urgent claims go first. The batch may be gone once its last command is
 * submitted. */
static bool send_all(batch *b)
{
    hf_request  *request = b->request;
    size_t       count = 0;
    bool         driven = request->driven;
    hf__node    *node = b->items[0].routed.node;
    hf__command *client_info = hf__redis_client_info_due(b->store, hf__now_us(), request->deadline_us);
    item       **left = malloc(b->count * sizeof(item *));

    if (left == NULL)
        return false;
    for (size_t i = 0; i < b->count; i++) {
        item *it = &b->items[i];
        if (it->script == NULL)
            continue;
        left[count++] = it;
        item_command(it, b->text.bytes + it->from, it->len);
        if (hf__multiplexer_take_first_use(it->routed.node->mux,
                                           it->script)) /* a slow server leaves no time for NOSCRIPT */
            add_source(it);
    }
    /* The caller drives one multiplexer. The event loop handles the others. */
    while (count > 0) {
        count = send_chunk(left, count, client_info, driven && left[0]->routed.node == node);
        client_info = NULL;
    }
    free(left);
    return true;
}

void hf__redis_renew(hf__redis *store, hf_request *request, const atomic_int_least64_t *useful_until_us)
{
    batch *b = request->renew.count > 0 ? batch_new(store, request, useful_until_us) : NULL;

    request->store_data = b;
    if (b != NULL && send_all(b))
        return;
    if (b != NULL)
        batch_free(b);
    request->status =
        request->renew.count > 0 ? hf__fail(&request->err, HF_EEXHAUSTED, "out of memory for renewals") : HF_OK;
    hf__redis_complete(request, request->status, NULL);
}

void hf__redis_renew_drive(hf_request *request)
{
    batch *b = request->store_data;

    if (b == NULL)
        return;
    b->store->router->ops->enter(b->store->router);
    hf__multiplexer_drive(b->node->mux, &b->finished, request->deadline_us);
    b->store->router->ops->exit(b->store->router);
    batch_free(b);
}
