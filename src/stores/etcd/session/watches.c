/* SPDX-License-Identifier: MIT */
/* See watches.h. */
#include "stores/etcd/session/watches.h"

#include <sys/param.h>
#include <utlist.h>

#include "base/table.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"

#define PAUSE_STEP_MS 50 /* between streams that fail without a message */
#define PAUSE_MAX_MS 1000

enum { REQUEST_CREATE = 1, REQUEST_CANCEL = 2, CANCEL_ID = 1 };
enum { CREATE_KEY = 1, CREATE_END = 2, CREATE_FILTERS = 5, CREATE_ID = 7, FILTER_NO_PUT = 0 };
enum { REPLY_ID = 2, REPLY_CREATED = 3, REPLY_CANCELED = 4, REPLY_EVENTS = 11 };
enum { EVENT_TYPE = 1, EVENT_KV = 2, TYPE_DELETE = 1 };

typedef struct hf__etcd_waiter waiter;

/* It exists while it has waiters. */
typedef struct hf__etcd_watch {
    int64_t        id;
    int64_t        revision; /* of its last reply; 0: not confirmed yet */
    waiter        *waiters;
    UT_hash_handle by_key, by_id;
    char           key[]; /* or the prefix of a name's keys */
} watch;

struct hf__etcd_waiter {
    hf_id            claim;
    watch           *watch;
    hf__etcd_blocker blocker;
    int64_t          started; /* the waiter hears of changes after this revision; 0: not confirmed yet */
    int64_t          changes; /* since the last notification */
    bool             armed;   /* the waiter has not been notified since its refusal */
    waiter          *prev, *next;
    UT_hash_handle   hh;
};

/* The static functions are called with the mutex held, except for run_listener(). */

static void send_request(hf__etcd_watches *watches, hf__buffer *request, int kind)
{
    hf__pb_wrap(request, kind, 0);
    if (watches->streaming)
        hf__grpc_send(&watches->stream, request);
    hf__buffer_finish(request);
}

static void send_create(hf__etcd_watches *watches, const watch *w, bool is_prefix)
{
    hf__buffer request = {0};

    hf__pb_add_bytes(&request, CREATE_KEY, hf__bytes_of(w->key));
    hf__pb_add_int(&request, CREATE_ID, w->id);
    if (is_prefix) {
        hf__etcd_add_prefix_end(&request, CREATE_END, w->key);
        hf__pb_add_int(&request, CREATE_FILTERS, FILTER_NO_PUT);
    }
    send_request(watches, &request, REQUEST_CREATE);
}

static void remove_watch(hf__etcd_watches *watches, watch *w)
{
    hf__buffer request = {0};

    hf__pb_add_int(&request, CANCEL_ID, w->id);
    send_request(watches, &request, REQUEST_CANCEL);
    HASH_DELETE(by_key, watches->by_key, w);
    HASH_DELETE(by_id, watches->by_id, w);
    free(w);
}

static watch *add_watch(hf__etcd_watches *watches, const char *key)
{
    size_t len = strlen(key);
    watch *w = calloc(1, sizeof *w + len + 1);

    if (w == NULL)
        return NULL;
    memcpy(w->key, key, len + 1);
    w->id = ++watches->last_id;
    HASH_ADD_KEYPTR(by_key, watches->by_key, w->key, len, w);
    if (w->by_key.tbl != NULL) {
        HASH_ADD(by_id, watches->by_id, id, sizeof w->id, w);
        if (w->by_id.tbl != NULL)
            return w;
        HASH_DELETE(by_key, watches->by_key, w);
    }
    free(w);
    return NULL;
}

static watch *find_or_start_watch(hf__etcd_watches *watches, const char *name, const char *suffix)
{
    hf__etcd_key key;
    watch       *w;

    hf__etcd_claim_key(&key, watches->channel->config->folder, name, suffix);
    HASH_FIND(by_key, watches->by_key, key.text, strlen(key.text), w);
    if (w == NULL && (w = add_watch(watches, key.text)) != NULL) {
        send_create(watches, w, suffix[0] == '\0');
        pthread_cond_signal(&watches->changed);
    }
    return w;
}

static watch *find_watch(hf__etcd_watches *watches, int64_t id)
{
    watch *w;

    HASH_FIND(by_id, watches->by_id, &id, sizeof id, w);
    return w;
}

static void remove_waiter(hf__etcd_watches *watches, waiter *w)
{
    DL_DELETE(w->watch->waiters, w);
    if (w->watch->waiters == NULL)
        remove_watch(watches, w->watch);
    HASH_DEL(watches->waiters, w);
    free(w);
}

static waiter *add_waiter(hf__etcd_watches *watches, const hf_claim *claim, const char *suffix)
{
    waiter *w = calloc(1, sizeof *w);

    if (w == NULL)
        return NULL;
    w->claim = claim->id;
    HASH_ADD(hh, watches->waiters, claim, sizeof w->claim, w);
    if (w->hh.tbl != NULL) {
        if ((w->watch = find_or_start_watch(watches, claim->name, suffix)) != NULL) {
            w->started = w->watch->revision;
            DL_APPEND(w->watch->waiters, w);
            return w;
        }
        HASH_DEL(watches->waiters, w);
    }
    free(w);
    return NULL;
}

static waiter *find_waiter(hf__etcd_watches *watches, const hf_id *claim)
{
    waiter *w;

    HASH_FIND(hh, watches->waiters, claim, sizeof *claim, w);
    return w;
}

/* Unlocks the mutex meanwhile. */
static void notify(hf__etcd_watches *watches, hf_id claim)
{
    pthread_mutex_unlock(&watches->mutex);
    watches->env->post_claim(watches->env->core, &claim);
    pthread_mutex_lock(&watches->mutex);
}

static bool is_due(const waiter *w)
{
    return w->armed && (w->started > w->blocker.revision || w->changes >= w->blocker.changes);
}

static waiter *first_due(const watch *of)
{
    waiter *w = of != NULL ? of->waiters : NULL;

    while (w != NULL && !is_due(w))
        w = w->next;
    return w;
}

static void wake(hf__etcd_watches *watches, waiter *w)
{
    w->armed = false;
    w->changes = 0;
    notify(watches, w->claim);
}

/* A write matters if it may be a downgrade, or if it shortens the holder's time. */
static bool matters(hf__bytes event)
{
    hf__etcd_value value;

    hf__etcd_value_read(&value, hf__etcd_kv_read(hf__pb_bytes(event, EVENT_KV)).value);
    return hf__pb_int(event, EVENT_TYPE) == TYPE_DELETE || value.mode == HF_MODE_SHARED || value.state == HF__ETCD_KEPT;
}

static void count_changes(watch *of, hf__bytes reply, bool created)
{
    hf__bytes event;
    int64_t   changes = 0;
    waiter   *w;

    of->revision = MAX(of->revision, hf__etcd_revision(reply));
    while (hf__pb_next(&reply, REPLY_EVENTS, &event))
        changes += matters(event);
    DL_FOREACH (of->waiters, w) {
        w->changes += changes;
        if (created)
            w->started = of->revision;
    }
}

/* Returns false if the server has refused or cancelled a watch, for example because the stream's token has expired. */
static bool handle_reply(hf__etcd_watches *watches, hf__bytes reply)
{
    int64_t id = hf__pb_int(reply, REPLY_ID);
    bool    created = hf__pb_int(reply, REPLY_CREATED) != 0;
    watch  *w = find_watch(watches, id);
    waiter *due;

    if (hf__pb_int(reply, REPLY_CANCELED) != 0)
        return w == NULL && !created;
    if (w == NULL)
        return true;
    count_changes(w, reply, created);
    while ((due = first_due(find_watch(watches, id))) != NULL) /* each wake unlocks the mutex */
        wake(watches, due);
    return true;
}

static bool receive_reply(hf__etcd_watches *watches, hf__buffer *reply)
{
    int code;

    pthread_mutex_unlock(&watches->mutex);
    code = hf__grpc_receive(&watches->stream, reply, HF_NEVER_US);
    pthread_mutex_lock(&watches->mutex);
    return code == HF__GRPC_OK && handle_reply(watches, (hf__bytes){reply->bytes, reply->len});
}

static void end_stream(hf__etcd_watches *watches)
{
    if (watches->streaming)
        hf__grpc_end(&watches->stream);
    watches->streaming = false;
    while (watches->waiters != NULL)
        remove_waiter(watches, watches->waiters);
}

/* All waiters make an attempt, which repairs the connection, and then watch again. */
static void recover(hf__etcd_watches *watches, int64_t pause_ms)
{
    end_stream(watches);
    pthread_mutex_unlock(&watches->mutex);
    if (hf__etcd_channel_pause(watches->channel, pause_ms))
        watches->env->post(watches->env->core, NULL, 0);
    pthread_mutex_lock(&watches->mutex);
}

/* Without watches the listener leaves the connection alone, so that callers read their own replies. */
static void *run_listener(void *arg)
{
    hf__etcd_watches *watches = arg;
    hf__buffer        reply = {0};
    int64_t           pause_ms = 0;

    pthread_mutex_lock(&watches->mutex);
    while (!watches->stopping) {
        if (watches->by_id == NULL) {
            pthread_cond_wait(&watches->changed, &watches->mutex);
        } else if (receive_reply(watches, &reply)) {
            pause_ms = 0;
        } else {
            recover(watches, pause_ms);
            pause_ms = MIN(pause_ms + PAUSE_STEP_MS, PAUSE_MAX_MS);
        }
    }
    pthread_mutex_unlock(&watches->mutex);
    hf__buffer_finish(&reply);
    return NULL;
}

static void arm(hf__etcd_watches *watches, const hf_claim *claim, const hf__etcd_blocker *blocker)
{
    waiter *w = find_waiter(watches, &claim->id);

    if (w == NULL || strcmp(w->blocker.suffix, blocker->suffix) != 0) {
        if (w != NULL)
            remove_waiter(watches, w);
        if ((w = add_waiter(watches, claim, blocker->suffix)) == NULL)
            return;
    }
    w->blocker = *blocker;
    w->armed = true;
    if (is_due(w))
        wake(watches, w);
}

void hf__etcd_watch(hf__etcd_watches *watches, const hf_claim *claim, const hf__etcd_blocker *blocker)
{
    pthread_mutex_lock(&watches->mutex);
    if (!watches->started)
        watches->started = hf__thread_start(&watches->listener, run_listener, watches, "hf-listen") == 0;
    if (!watches->streaming)
        watches->streaming =
            hf__etcd_channel_start(watches->channel, &watches->stream, HF__ETCD_METHOD("Watch/Watch"), false);
    if (!watches->streaming)
        notify(watches, claim->id);
    else if (watches->started)
        arm(watches, claim, blocker);
    pthread_mutex_unlock(&watches->mutex);
}

void hf__etcd_unwatch(hf__etcd_watches *watches, const hf_claim *claim)
{
    waiter *w;

    pthread_mutex_lock(&watches->mutex);
    if ((w = find_waiter(watches, &claim->id)) != NULL)
        remove_waiter(watches, w);
    pthread_mutex_unlock(&watches->mutex);
}

void hf__etcd_watches_init(hf__etcd_watches *watches, const hf_store_env *env, hf__etcd_channel *channel)
{
    *watches = (hf__etcd_watches){.env = env, .channel = channel};
    pthread_mutex_init(&watches->mutex, NULL);
    pthread_cond_init(&watches->changed, NULL);
}

void hf__etcd_watches_finish(hf__etcd_watches *watches)
{
    pthread_mutex_lock(&watches->mutex);
    watches->stopping = true;
    pthread_cond_signal(&watches->changed);
    pthread_mutex_unlock(&watches->mutex);
    if (watches->started)
        pthread_join(watches->listener, NULL);
    end_stream(watches);
    pthread_cond_destroy(&watches->changed);
    pthread_mutex_destroy(&watches->mutex);
}
