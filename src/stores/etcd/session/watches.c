/* SPDX-License-Identifier: MIT */
/* See watches.h. */
#include "stores/etcd/session/watches.h"

#include <sys/param.h>

#include "base/table.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"

#define PAUSE_STEP_MS 50 /* between streams that fail without a message */
#define PAUSE_MAX_MS 1000

enum { REQUEST_CREATE = 1, REQUEST_CANCEL = 2, CANCEL_ID = 1 };
enum { CREATE_KEY = 1, CREATE_END = 2, CREATE_FILTERS = 5, CREATE_ID = 7, FILTER_NO_PUT = 0 };
enum { REPLY_ID = 2, REPLY_CREATED = 3, REPLY_CANCELED = 4, REPLY_EVENTS = 11 };
enum { EVENT_TYPE = 1, EVENT_KV = 2, TYPE_DELETE = 1 };

typedef struct hf__etcd_watch {
    hf_id            claim;
    int64_t          id;
    hf__etcd_blocker blocker;
    int64_t          started; /* the watch reports changes after this revision; 0: not confirmed yet */
    int64_t          changes; /* since the last notification */
    bool             armed;   /* the waiter has not been notified since its refusal */
    UT_hash_handle   by_claim, by_id;
} watch;

/* The static functions are called with the mutex held, except for run_listener(). */

static void send_request(hf__etcd_watches *watches, hf__buffer *request, int kind)
{
    hf__pb_wrap(request, kind, 0);
    if (watches->streaming)
        hf__grpc_send(&watches->stream, request);
    hf__buffer_finish(request);
}

static void send_create(hf__etcd_watches *watches, int64_t id, const char *name, const char *suffix)
{
    hf__buffer   request = {0};
    hf__etcd_key key;

    hf__etcd_claim_key(&key, watches->channel->config->folder, name, suffix);
    hf__pb_add_bytes(&request, CREATE_KEY, hf__bytes_of(key.text));
    hf__pb_add_int(&request, CREATE_ID, id);
    if (suffix[0] == '\0') {
        hf__etcd_add_prefix_end(&request, CREATE_END, key.text);
        hf__pb_add_int(&request, CREATE_FILTERS, FILTER_NO_PUT);
    }
    send_request(watches, &request, REQUEST_CREATE);
}

static void remove_watch(hf__etcd_watches *watches, watch *w)
{
    hf__buffer request = {0};

    hf__pb_add_int(&request, CANCEL_ID, w->id);
    send_request(watches, &request, REQUEST_CANCEL);
    HASH_DELETE(by_claim, watches->by_claim, w);
    HASH_DELETE(by_id, watches->by_id, w);
    free(w);
}

static watch *add_watch(hf__etcd_watches *watches, const hf_id *claim)
{
    watch *w = calloc(1, sizeof *w);

    if (w == NULL)
        return NULL;
    w->claim = *claim;
    w->id = ++watches->last_id;
    HASH_ADD(by_claim, watches->by_claim, claim, sizeof w->claim, w);
    if (w->by_claim.tbl != NULL) {
        HASH_ADD(by_id, watches->by_id, id, sizeof w->id, w);
        if (w->by_id.tbl != NULL)
            return w;
        HASH_DELETE(by_claim, watches->by_claim, w);
    }
    free(w);
    return NULL;
}

static watch *find_watch(hf__etcd_watches *watches, const hf_id *claim)
{
    watch *w;

    HASH_FIND(by_claim, watches->by_claim, claim, sizeof *claim, w);
    return w;
}

/* Unlocks the mutex meanwhile. */
static void notify(hf__etcd_watches *watches, hf_id claim)
{
    pthread_mutex_unlock(&watches->mutex);
    watches->env->post_claim(watches->env->core, &claim);
    pthread_mutex_lock(&watches->mutex);
}

static void notify_if_due(hf__etcd_watches *watches, watch *w)
{
    if (!w->armed || (w->started <= w->blocker.revision && w->changes < w->blocker.changes))
        return;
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

/* Returns false if the server has refused or cancelled a watch, for example because the stream's token has expired. */
static bool handle_reply(hf__etcd_watches *watches, hf__bytes reply)
{
    int64_t   id = hf__pb_int(reply, REPLY_ID);
    bool      created = hf__pb_int(reply, REPLY_CREATED) != 0;
    hf__bytes event;
    watch    *w;

    HASH_FIND(by_id, watches->by_id, &id, sizeof id, w);
    if (hf__pb_int(reply, REPLY_CANCELED) != 0)
        return w == NULL && !created;
    if (w == NULL)
        return true;
    if (created)
        w->started = hf__etcd_revision(reply);
    while (hf__pb_next(&reply, REPLY_EVENTS, &event))
        w->changes += matters(event);
    notify_if_due(watches, w);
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
    while (watches->by_id != NULL)
        remove_watch(watches, watches->by_id);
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
    watch *w = find_watch(watches, &claim->id);

    if (w == NULL || strcmp(w->blocker.suffix, blocker->suffix) != 0) {
        if (w != NULL)
            remove_watch(watches, w);
        if ((w = add_watch(watches, &claim->id)) == NULL)
            return;
        send_create(watches, w->id, claim->name, blocker->suffix);
        pthread_cond_signal(&watches->changed);
    }
    w->blocker = *blocker;
    w->armed = true;
    notify_if_due(watches, w);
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
    watch *w;

    pthread_mutex_lock(&watches->mutex);
    if ((w = find_watch(watches, &claim->id)) != NULL)
        remove_watch(watches, w);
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
