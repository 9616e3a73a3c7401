/* SPDX-License-Identifier: MIT */
/*
 * The pub/sub listener. See listener.h. Both the event loop and a dozing thread maintain its connection.
 *
 * The thread that sets `reading`, under the mutex, owns the read side, and no other thread closes the connection
 * meanwhile. Everything else happens under the mutex, including writes, which never block.
 */
#include "stores/redis/pubsub/listener.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <holdfast.h>

#include "base/error.h"
#include "base/os/poll.h"
#include "base/os/wakeup.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/redis/net/connection.h"
#include "stores/redis/net/reconnect.h"
#include "stores/redis/protocol/layout.h"
#include "stores/redis/pubsub/messages.h"
#include "stores/redis/pubsub/subscriptions.h"

#define SILENT_MS 1000 /* waiters poll when a connection or a reply to SUBSCRIBE is this late */
#define BACKOFF_MS 250 /* pause between connection attempts, doubled after each failure */
#define BACKOFF_MAX_MS 5000
#define DENIED_MS 30000 /* pause before retrying after a denial */

/* The listener sends PING after this long without traffic, to detect a broken proxy. TCP keepalive detects a dead
 * peer sooner and costs the server nothing (net/socket.c). Waiters also retry on their own timers. */
#define PING_MS 75000

/* In a cluster, a hung node may be replaced without any message reaching the listener. */
#define CLUSTER_PING_MS 1500

struct hf__listener {
    const hf__redis_config *config;
    hf__endpoint           *endpoint;
    const hf_store_env     *env;
    hf__event_loop         *loop;
    hf__multiplexer        *mux; /* may be NULL */
    hf__event_source        source;
    hf__wakeup              wakeup;
    atomic_bool             dozing;       /* a thread is in doze() */
    atomic_bool             wake_pending; /* ends the current or the next doze() */

    /* These can be read without the mutex. */
    _Atomic int64_t seen;
    atomic_bool     unavailable;

    hf__connection *opening; /* a connection that the event loop is opening */

    pthread_mutex_t   mutex; /* guards the fields below */
    hf__subscriptions subs;
    hf__pending_queue queue;
    hf__connection   *conn; /* the open connection, or NULL */
    bool              reading;
    int64_t           opened_us;
    int64_t           last_reply_us;
    int64_t           unsubscribed_us; /* since when waiters have lacked a working connection, or 0 */
    bool              was_confirmed;   /* this connection has confirmed a subscription */
    bool              server_moved;    /* the connection, open or not, must be dropped */
    hf__reconnect     reconnect;
    int64_t           subscribe_us; /* no SUBSCRIBE before this time after a denial, or 0 */
    int64_t           loop_due_us;  /* the event loop's next scheduled step */
    short             loop_events;  /* the events that the event loop polls for */
    atomic_size_t     watched;      /* number of watchers, readable without the mutex */
    uint64_t          generation;   /* the multiplexer's generation when the servers were last compared */
    char              reason[256];  /* why notifications are unavailable */
};

static int64_t ping_ms(const hf__listener *listener)
{
    return listener->config->cluster ? CLUSTER_PING_MS : PING_MS;
}

/* ---- availability ---- */

static void export_event_count(hf__listener *listener)
{
    atomic_store(&listener->seen, listener->subs.events);
}

/* Returns true if notifications were available until now, and all waiters must then be woken. The flag is written
 * before the event count, so a thread that reads them in the opposite order misses neither. The caller holds the
 * mutex. */
__attribute__((format(printf, 2, 3))) static bool set_unavailable(hf__listener *listener, const char *format, ...)
{
    bool    was = atomic_load(&listener->unavailable);
    va_list args;

    va_start(args, format);
    vsnprintf(listener->reason, sizeof listener->reason, format, args);
    va_end(args);
    if (was)
        return false;
    atomic_store(&listener->unavailable, true);
    hf__subscriptions_unavailable(&listener->subs);
    export_event_count(listener);
    return true;
}

/* Call with the mutex held, after a subscription was confirmed. */
static void on_confirmed(hf__listener *listener)
{
    export_event_count(listener);
    listener->reconnect.failures = 0;
    listener->unsubscribed_us = 0;
    listener->was_confirmed = true;
}

/* Call with the mutex held, after any reply: the last one that was missing may be that of an UNSUBSCRIBE. */
static void recover_if_confirmed(hf__listener *listener)
{
    if (!hf__subscriptions_all_confirmed(&listener->subs))
        return;
    atomic_store(&listener->unavailable, false);
    listener->subscribe_us = 0;
}

/* The server has denied a subscription. Returns the result of set_unavailable(). The caller holds the mutex. */
static bool on_denied(hf__listener *listener, hf__subscription *sub, const char *text, size_t len)
{
    hf__subscriptions_denied(&listener->subs, sub);
    listener->subscribe_us = hf__after_ms(hf__now_us(), DENIED_MS);
    return set_unavailable(listener, "SUBSCRIBE is refused: %.*s", (int)(len < 200 ? len : 200), text);
}

/* ---- the connection ---- */

static void back_off(hf__listener *listener, int64_t now_us)
{
    hf__reconnect_back_off(&listener->reconnect, BACKOFF_MS, BACKOFF_MAX_MS, now_us);
}

static void forget_subscriptions(hf__listener *listener, int64_t now_us)
{
    hf__pending_queue_clear(&listener->queue);
    hf__subscriptions_lost(&listener->subs);
    listener->unsubscribed_us = listener->subs.watchers != NULL ? now_us : 0;
    listener->loop_events = 0;
}

/* A connection that had worked is replaced at once, subject to a rate limit. The caller holds the mutex, and no
 * other thread may be reading. */
static void on_connection_lost(hf__listener *listener, int64_t now_us)
{
    hf__connection_set_stale(listener->conn);
    hf__connection_reset(listener->conn);
    listener->conn = NULL;
    forget_subscriptions(listener, now_us);
    if (listener->server_moved)
        listener->server_moved = false;
    else if (listener->was_confirmed)
        listener->reconnect.pause_us = hf__after_ms(listener->opened_us, BACKOFF_MS);
    else
        back_off(listener, now_us);
}

static void close_idle(hf__listener *listener, int64_t now_us)
{
    hf__connection_close(listener->conn);
    listener->conn = NULL;
    forget_subscriptions(listener, now_us);
}

static bool queue_one(hf__listener *listener, hf__subscription *sub, bool sharded, int64_t now_us)
{
    hf__pending_subscribe pending = {
        .sub = sub, .subscribe = sub != NULL && sub->requested, .sharded = sharded, .sent_us = now_us};
    hf__buffer text = {.bytes = NULL};
    bool       queued;

    hf__pending_subscribe_write(&pending, &text);
    queued = !text.failed && hf__connection_queue(listener->conn, text.bytes, text.len);
    hf__buffer_finish(&text);
    if (queued)
        hf__pending_queue_add(&listener->queue, &pending);
    return queued;
}

static bool queue_all(hf__listener *listener, int64_t now_us)
{
    bool              denied = listener->subscribe_us > now_us;
    hf__subscription *sub;

    while (hf__pending_queue_reserve(&listener->queue)) {
        sub = hf__subscriptions_next_command(&listener->subs, now_us, denied);
        if (sub == NULL)
            break;
        if (!queue_one(listener, sub, false, now_us))
            return false;
        if (sub->sharded && hf__pending_queue_reserve(&listener->queue)) {
            hf__subscriptions_add_pending(&listener->subs, sub);
            if (!queue_one(listener, sub, true, now_us))
                return false;
        }
    }
    if (listener->queue.count == 0 && listener->subs.watchers != NULL &&
        hf__after_ms(listener->last_reply_us, ping_ms(listener)) <= now_us)
        return !hf__pending_queue_reserve(&listener->queue) || queue_one(listener, NULL, false, now_us);
    return true;
}

/* Sends the commands that the table calls for. After a failure it interrupts the connection, and the reader then
 * drops it. The caller holds the mutex. */
static void send_commands(hf__listener *listener, int64_t now_us)
{
    bool     ok;
    hf_error err;

    if (listener->conn == NULL) {
        if (listener->unsubscribed_us == 0 && listener->subs.watchers != NULL)
            listener->unsubscribed_us = now_us;
        return;
    }
    ok = queue_all(listener, now_us);
    if (ok && hf__connection_has_unsent(listener->conn))
        ok = hf__connection_flush(listener->conn, &err) == HF_OK;
    if (!ok)
        hf__connection_interrupt(listener->conn);
}

/* Whether the multiplexer is connected to a different server, for example because a name now resolves to a new
 * master. The listener would then receive no notifications. */
static bool is_other_server(const hf__listener *listener, const hf__connection *conn)
{
    const hf__server_info *ours = hf__connection_server_info(conn);
    hf__server_info        theirs;

    hf__multiplexer_server_info(listener->mux, &theirs);
    return theirs.run_id[0] != '\0' && ours->run_id[0] != '\0' && strcmp(theirs.run_id, ours->run_id) != 0;
}

static void follow_multiplexer(hf__listener *listener, int64_t now_us)
{
    uint64_t generation;

    if (listener->mux == NULL || listener->conn == NULL || listener->reading)
        return;
    generation = hf__multiplexer_generation(listener->mux);
    if (generation != listener->generation && is_other_server(listener, listener->conn))
        on_connection_lost(listener, now_us);
    listener->generation = generation;
}

/* ---- maintenance ---- */

static bool has_elapsed(int64_t since_us, int64_t ms, int64_t now_us)
{
    return hf__after_ms(since_us, ms) <= now_us;
}

static int64_t round_trip_us(const hf__listener *listener)
{
    return listener->mux != NULL ? hf__multiplexer_round_trip_us(listener->mux) : 0;
}

/* When a healthy server would have answered. */
static int64_t reply_due_us(const hf__listener *listener, const hf__pending_subscribe *pending)
{
    return pending->sent_us + round_trip_us(listener);
}

/* When it would have confirmed the first subscription of a new connection. */
static int64_t subscription_due_us(const hf__listener *listener)
{
    return listener->unsubscribed_us + (HF__OPENING_TRIPS + 1) * round_trip_us(listener);
}

/* Whether waiters have been without a connection, or without a reply to SUBSCRIBE, for too long. */
static bool is_silent(const hf__listener *listener, int64_t now_us)
{
    const hf__pending_subscribe *oldest = hf__pending_queue_oldest(&listener->queue);

    if (oldest != NULL && oldest->sub != NULL && has_elapsed(reply_due_us(listener, oldest), SILENT_MS, now_us))
        return true;
    return listener->unsubscribed_us != 0 && has_elapsed(subscription_due_us(listener), SILENT_MS, now_us);
}

static bool report_silence(hf__listener *listener)
{
    if (listener->conn == NULL)
        return set_unavailable(listener, "the pub/sub connection to the server is not open");
    return set_unavailable(listener, "%.200s does not answer SUBSCRIBE", hf__connection_address(listener->conn));
}

static bool is_broken(const hf__listener *listener, int64_t now_us)
{
    const hf__pending_subscribe *oldest = hf__pending_queue_oldest(&listener->queue);

    return oldest != NULL && has_elapsed(oldest->sent_us, listener->config->server_timeout_ms, now_us);
}

static void retry_denied(hf__listener *listener, int64_t now_us)
{
    if (listener->subscribe_us == 0 || now_us < listener->subscribe_us)
        return;
    listener->subscribe_us = 0;
    hf__subscriptions_retry(&listener->subs);
}

/* When a healthy cluster node would have answered. Only there does silence make the endpoint stale. */
static int64_t node_due_us(const hf__listener *listener)
{
    const hf__pending_subscribe *oldest = hf__pending_queue_oldest(&listener->queue);

    if (!listener->config->cluster)
        return HF_NEVER_US;
    if (listener->conn == NULL && listener->unsubscribed_us != 0) /* still connecting */
        return subscription_due_us(listener);
    return oldest != NULL ? reply_due_us(listener, oldest) : HF_NEVER_US;
}

static void set_stale_if_silent(hf__listener *listener, int64_t now_us)
{
    hf__hosts *hosts;

    if (!hf__reconnect_take_stale(&listener->reconnect, node_due_us(listener), now_us))
        return;
    hosts = hf__endpoint_hosts(listener->endpoint);
    hf__endpoint_set_stale(listener->endpoint, hosts);
    hf__hosts_unref(hosts);
}

/* Sends due commands and closes a broken or idle connection. Returns true if all waiters must be woken after the
 * unlock. The caller holds the mutex. */
static bool maintain(hf__listener *listener, int64_t now_us)
{
    bool unavailable = false;

    set_stale_if_silent(listener, now_us);

    if (listener->conn != NULL && !listener->reading) {
        if (hf__subscriptions_idle(&listener->subs, now_us))
            close_idle(listener, now_us);
        else if (is_broken(listener, now_us))
            on_connection_lost(listener, now_us);
    }
    follow_multiplexer(listener, now_us);
    retry_denied(listener, now_us);
    send_commands(listener, now_us);
    if (is_silent(listener, now_us) && !atomic_load(&listener->unavailable))
        unavailable = report_silence(listener);
    return unavailable;
}

static int64_t sooner(int64_t a_us, int64_t b_us)
{
    return a_us < b_us ? a_us : b_us;
}

static int64_t conn_due_us(const hf__listener *listener)
{
    const hf__pending_subscribe *oldest = hf__pending_queue_oldest(&listener->queue);
    int64_t                      due_us = hf__subscriptions_due_us(&listener->subs);

    if (oldest == NULL)
        return listener->subs.watchers == NULL
                   ? due_us
                   : sooner(due_us, hf__after_ms(listener->last_reply_us, ping_ms(listener)));
    if (oldest->sub != NULL && !atomic_load(&listener->unavailable))
        due_us = sooner(due_us, hf__after_ms(reply_due_us(listener, oldest), SILENT_MS));
    return sooner(due_us, hf__after_ms(oldest->sent_us, listener->config->server_timeout_ms));
}

static int64_t maintenance_due_us(const hf__listener *listener)
{
    int64_t due_us = HF_NEVER_US;

    if (listener->conn != NULL)
        due_us = conn_due_us(listener);
    if (listener->unsubscribed_us != 0 && !atomic_load(&listener->unavailable))
        due_us = sooner(due_us, hf__after_ms(subscription_due_us(listener), SILENT_MS));
    due_us = sooner(due_us, hf__reconnect_stale_us(&listener->reconnect, node_due_us(listener)));
    if (listener->subscribe_us != 0 && listener->subs.watchers != NULL)
        due_us = sooner(due_us, listener->subscribe_us);
    return due_us;
}

/* ---- receiving ---- */

static void post_all(const hf__listener *listener)
{
    listener->env->post(listener->env->core, NULL, 0);
}

/* Frees `claims`. */
static void post_claims(const hf__listener *listener, hf_id *claims, size_t count)
{
    if (claims == NULL && count > 0)
        post_all(listener);
    for (size_t i = 0; claims != NULL && i < count; i++)
        listener->env->post_claim(listener->env->core, &claims[i]);
    free(claims);
}

/* On the client's own channel, the payload names a lock or a claim. */
static void on_own_message(const hf__listener *listener, const char *text, size_t len)
{
    hf_id claim;

    if (len > 1 && len <= HF_NAME_MAX + 1 && text[0] == 'n')
        listener->env->post(listener->env->core, text + 1, len - 1);
    if (len > 1 && text[0] == 'c' && hf__layout_digits(&claim, text + 1, len - 1))
        listener->env->post_claim(listener->env->core, &claim);
}

/* On Redisson's channels, the payload is ignored. */
static void on_message(hf__listener *listener, const hf__message *message)
{
    char              name[HF_NAME_MAX];
    size_t            len = 0, count = 0;
    hf_id            *claims = NULL;
    hf__subscription *sub;

    if (message->channel_len == listener->subs.own.len &&
        memcmp(message->channel, listener->subs.own.text, message->channel_len) == 0) {
        on_own_message(listener, message->text, message->len);
        return;
    }
    pthread_mutex_lock(&listener->mutex);
    sub = hf__subscriptions_find(&listener->subs, message->channel, message->channel_len);
    if (sub != NULL && (sub->fair || sub->many_names)) {
        sub->message_at = ++listener->subs.events; /* for a refused claim that does not watch yet */
        export_event_count(listener);
        claims = hf__subscriptions_claims(&listener->subs, sub, &count);
    } else if (sub != NULL) {
        len = sub->name_len;
        memcpy(name, sub->name, len);
    }
    pthread_mutex_unlock(&listener->mutex);
    post_claims(listener, claims, count);
    if (len > 0)
        listener->env->post(listener->env->core, name, len);
}

/* An error for a sharded command counts as its reply. Either the server is older than 7.0 and has no sharded
 * channels, or the slot has moved, which the next attempt will discover. */
static bool on_shard_error(hf__listener *listener, const hf__pending_subscribe *pending, hf_id **claims, size_t *count)
{
    if (hf__subscriptions_on_reply(&listener->subs, pending->sub)) {
        on_confirmed(listener);
        *claims = hf__subscriptions_claims(&listener->subs, pending->sub, count);
    }
    hf__connection_set_stale(listener->conn);
    return true;
}

/* Handles a SUNSUBSCRIBE that the server sends by itself when a slot moves. Returns false for any other message. */
static bool on_forced_unsubscribe(hf__listener *listener, const hf__message *message)
{
    const hf__pending_subscribe *oldest;
    hf_id                       *claims = NULL;
    size_t                       count = 0;
    hf__subscription            *sub;
    bool                         unsolicited;

    if (message->type != HF__MESSAGE_ACK || !message->sharded || message->subscribe)
        return false;
    pthread_mutex_lock(&listener->mutex);
    oldest = hf__pending_queue_oldest(&listener->queue);
    unsolicited = oldest == NULL || !hf__message_matches(message, oldest);
    sub = unsolicited ? hf__subscriptions_find(&listener->subs, message->channel, message->channel_len) : NULL;
    if (sub != NULL) {
        claims = hf__subscriptions_claims(&listener->subs, sub, &count);
        hf__subscriptions_ended(&listener->subs, sub);
        send_commands(listener, hf__now_us());
    }
    if (unsolicited)
        hf__connection_set_stale(listener->conn);
    pthread_mutex_unlock(&listener->mutex);
    post_claims(listener, claims, count);
    return unsolicited;
}

/* Returns false if the reply does not match the oldest pending command. */
static bool on_ack(hf__listener *listener, const hf__message *message)
{
    hf_id                *claims = NULL;
    size_t                count = 0;
    bool                  matches, wake_all = false;
    hf__pending_subscribe pending;

    pthread_mutex_lock(&listener->mutex);
    matches = hf__pending_queue_take(&listener->queue, &pending);
    if (matches && pending.sharded && message->type == HF__MESSAGE_ERROR)
        matches = on_shard_error(listener, &pending, &claims, &count);
    else if (matches && message->type == HF__MESSAGE_ERROR) {
        matches = pending.subscribe || pending.sub == NULL;
        if (pending.subscribe)
            wake_all = on_denied(listener, pending.sub, message->text, message->len);
    } else if (matches) {
        matches = hf__message_matches(message, &pending);
        if (matches && pending.sub != NULL && hf__subscriptions_on_reply(&listener->subs, pending.sub)) {
            on_confirmed(listener);
            claims = hf__subscriptions_claims(&listener->subs, pending.sub, &count);
        }
    }
    if (matches)
        recover_if_confirmed(listener);
    pthread_mutex_unlock(&listener->mutex);
    post_claims(listener, claims, count);
    if (wake_all)
        post_all(listener);
    return matches;
}

static int on_reply(hf__listener *listener, const redisReply *reply, hf_error *err)
{
    hf__message message = hf__message_read(reply);

    if (message.type == HF__MESSAGE_PUBLISHED)
        on_message(listener, &message);
    else if (on_forced_unsubscribe(listener, &message))
        return HF_OK;
    else if (message.type == HF__MESSAGE_INVALID || !on_ack(listener, &message))
        return hf__fail(err, HF_EUNREACHABLE, "unexpected reply to SUBSCRIBE");
    return HF_OK;
}

/* Receives once and posts the notifications. Returns a negative status if the connection is broken. Only the reader
 * calls this, without the mutex. */
static int receive(hf__listener *listener, hf__connection *conn, hf_error *err)
{
    redisReply *reply;
    int         filled = hf__connection_fill(conn, 0, err), status = HF_OK;

    if (filled <= 0)
        return filled;
    while (status == HF_OK) {
        status = hf__connection_next(conn, &reply, err);
        if (status != HF_OK || reply == NULL)
            break;
        status = on_reply(listener, reply, err);
        freeReplyObject(reply);
    }
    return status == HF_OK ? 1 : status;
}

/* ---- the event source ---- */

/* When the event loop should connect. 0 means at once. */
static int64_t connect_due_us(const hf__listener *listener)
{
    if (listener->conn != NULL || listener->opening != NULL || listener->subs.watchers == NULL)
        return HF_NEVER_US;
    return MAX(listener->reconnect.pause_us, listener->subscribe_us);
}

/* The event loop reads for asynchronous waiters. Without any waiter it reads the outstanding replies, which would seem
 * overdue to the next one. It does so only while no other thread reads. */
static bool loop_may_read(const hf__listener *listener)
{
    bool is_unattended = listener->subs.watchers == NULL && listener->queue.count > 0;

    return listener->conn != NULL && !listener->reading && !atomic_load(&listener->dozing) &&
           (listener->subs.async_watchers > 0 || is_unattended);
}

static short loop_events(const hf__listener *listener)
{
    short events = loop_may_read(listener) ? POLLIN : 0;

    if (listener->conn != NULL && hf__connection_has_unsent(listener->conn))
        events |= POLLOUT;
    return events;
}

/* Wakes the event loop if its next step would be too late. The caller holds the mutex. */
static void schedule_step(hf__listener *listener)
{
    int64_t due_us = sooner(maintenance_due_us(listener), connect_due_us(listener));

    if (due_us >= listener->loop_due_us && (loop_events(listener) & ~listener->loop_events) == 0)
        return;
    listener->loop_due_us = sooner(due_us, listener->loop_due_us);
    hf__event_loop_wake(listener->loop, &listener->source);
}

static bool on_connect_failed(hf__listener *listener, const hf_error *err, int64_t now_us)
{
    hf__connection_set_stale(listener->opening);
    hf__connection_close(listener->opening);
    listener->opening = NULL;
    back_off(listener, now_us);
    if (err->status == HF_EREFUSED)
        listener->reconnect.pause_us = hf__after_ms(now_us, DENIED_MS);
    return set_unavailable(listener, "%s", err->text);
}

static bool on_connected(hf__listener *listener, int64_t now_us)
{
    hf_error err = {.status = HF_EUNREACHABLE};

    if (listener->mux != NULL) {
        listener->generation = hf__multiplexer_generation(listener->mux);
        if (is_other_server(listener, listener->opening)) {
            snprintf(err.text, sizeof err.text, "%s is not the server that has the locks",
                     hf__connection_address(listener->opening));
            return on_connect_failed(listener, &err, now_us);
        }
    }
    listener->conn = listener->opening;
    listener->opening = NULL;
    listener->opened_us = listener->last_reply_us = now_us;
    listener->was_confirmed = false;
    return false;
}

/* Returns true if all waiters must be woken. The caller holds the mutex, which is released temporarily. */
static bool continue_connect(hf__listener *listener, int64_t now_us)
{
    hf_error err = {0};
    int      state;

    if (listener->opening == NULL && connect_due_us(listener) <= now_us) {
        listener->opening = hf__connection_new(listener->config, listener->endpoint,
                                               hf__after_ms(now_us, listener->config->server_timeout_ms));
        if (listener->opening == NULL)
            back_off(listener, now_us);
    }
    if (listener->opening == NULL)
        return false;
    pthread_mutex_unlock(&listener->mutex);
    state = hf__connection_advance(listener->opening, &err);
    pthread_mutex_lock(&listener->mutex);
    if (listener->server_moved) {
        listener->server_moved = false;
        hf__connection_reset(listener->opening);
        listener->opening = NULL;
        return false;
    }
    if (state < 0)
        return on_connect_failed(listener, &err, now_us);
    return state == HF__CONNECTION_OPEN && on_connected(listener, now_us);
}

/* The caller holds the mutex, which is released temporarily. */
static void loop_read(hf__listener *listener, int64_t now_us)
{
    hf_error err = {0};
    int      received;

    listener->reading = true;
    pthread_mutex_unlock(&listener->mutex);
    received = receive(listener, listener->conn, &err);
    pthread_mutex_lock(&listener->mutex);
    listener->reading = false;
    if (received < 0)
        on_connection_lost(listener, now_us);
    else if (received > 0)
        listener->last_reply_us = now_us;
}

/* Fills in what the event loop polls for, and returns the time of its next step. */
static int64_t loop_poll_for(hf__listener *listener, struct pollfd *want, int64_t now_us)
{
    int64_t due_us = sooner(maintenance_due_us(listener), connect_due_us(listener));

    want->fd = -1;
    want->events = listener->loop_events = loop_events(listener);
    if (want->events != 0)
        want->fd = hf__connection_fd(listener->conn);
    if (listener->opening != NULL)
        due_us = sooner(due_us, hf__connection_poll_for(listener->opening, want));
    listener->loop_due_us = due_us > now_us ? due_us : hf__after_ms(now_us, 1); /* avoids a busy loop */
    return listener->loop_due_us;
}

static int64_t listener_step(void *arg, struct pollfd *want)
{
    hf__listener *listener = arg;
    int64_t       now_us = hf__now_us(), due_us;
    bool          wake_all;

    pthread_mutex_lock(&listener->mutex);
    wake_all = continue_connect(listener, now_us);
    if (loop_may_read(listener))
        loop_read(listener, now_us);
    wake_all |= maintain(listener, now_us);
    if (listener->conn != NULL && !listener->reading &&
        atomic_load(&listener->dozing)) /* let the dozing thread take over the reading */
        hf__listener_wake(listener);
    due_us = loop_poll_for(listener, want, now_us);
    pthread_mutex_unlock(&listener->mutex);
    if (wake_all)
        listener->env->post(listener->env->core, NULL, 0);
    return due_us;
}

/* ---- waiters ---- */

static bool channel_for(const hf__listener *listener, const hf_claim *claim, int slot, hf__buffer *text,
                        hf__channel_spec *spec)
{
    bool needed = false;

    *spec = (hf__channel_spec){.fair = claim->fair ||
                                       hf__redis_cookie_listen_on(hf__redis_cookie_read(claim)) == HF__LISTEN_FAIR,
                               .sharded = listener->config->cluster,
                               .slot = slot};
    if (hf__redis_cookie_listen_on(hf__redis_cookie_read(claim)) == HF__LISTEN_OWN)
        return true;
    if (!hf__layout_waiter_channel(text, listener->config->prefix, listener->config->cluster, &listener->env->client,
                                   claim, &needed))
        return false;
    if (needed) {
        spec->text = text->bytes;
        spec->len = text->len;
    }
    return true;
}

void hf__listener_watch(hf__listener *listener, const hf_claim *claim, bool dozes, int slot)
{
    hf__buffer       text = {0};
    hf__channel_spec spec;
    bool             missed = false;

    if (!listener->config->notifications || !channel_for(listener, claim, slot, &text, &spec)) {
        hf__buffer_finish(&text);
        return;
    }
    pthread_mutex_lock(&listener->mutex);
    missed = hf__subscriptions_watch(&listener->subs, claim, hf__redis_cookie_seen(hf__redis_cookie_read(claim)), dozes,
                                     &spec);
    if (listener->subs.todo != NULL)
        send_commands(listener, hf__now_us());
    schedule_step(listener);
    atomic_store(&listener->watched, HASH_COUNT(listener->subs.watchers));
    pthread_mutex_unlock(&listener->mutex);
    hf__buffer_finish(&text);
    if (missed)
        listener->env->post_claim(listener->env->core, &claim->id);
}

bool hf__listener_is_watched(const hf__listener *listener)
{
    return atomic_load(&listener->watched) > 0;
}

void hf__listener_slots_moved(hf__listener *listener, const uint8_t *slots)
{
    hf_id *claims;
    size_t count;

    pthread_mutex_lock(&listener->mutex);
    claims = hf__subscriptions_claims_in_slots(&listener->subs, slots, &count);
    pthread_mutex_unlock(&listener->mutex);
    post_claims(listener, claims, count);
}

void hf__listener_set_event_base(hf__listener *listener, int64_t base)
{
    pthread_mutex_lock(&listener->mutex); /* the event loop already runs this listener */
    listener->subs.base = listener->subs.events = base;
    if (listener->subs.unavailable_at > 0)
        listener->subs.unavailable_at = base;
    atomic_store(&listener->seen, base);
    pthread_mutex_unlock(&listener->mutex);
}

void hf__listener_unwatch(hf__listener *listener, const hf_claim *claim)
{
    if (!listener->config->notifications)
        return;
    pthread_mutex_lock(&listener->mutex);
    hf__subscriptions_unwatch(&listener->subs, &claim->id, hf__now_us());
    if (listener->subs.watchers == NULL)
        listener->unsubscribed_us = 0;
    atomic_store(&listener->watched, HASH_COUNT(listener->subs.watchers));
    schedule_step(listener);
    pthread_mutex_unlock(&listener->mutex);
}

/* ---- dozing ---- */

/* This sets wake_pending and then reads `dozing`. doze() does the reverse, so at least one of them sees the other's
 * write. */
void hf__listener_wake(hf__listener *listener)
{
    if (atomic_exchange(&listener->wake_pending, true) || !atomic_load(&listener->dozing))
        return;
    hf__wakeup_set(&listener->wakeup);
}

/* Returns true if the connection is readable. */
static bool sleep_until(hf__listener *listener, int conn_fd, int64_t until_us)
{
    struct pollfd fds[2] = {{.fd = listener->wakeup.fd, .events = POLLIN}, {.fd = conn_fd, .events = POLLIN}};
    int64_t       left_us = until_us - hf__now_us();

    if (left_us > HF_WAIT_SLICE_MS * HF_US_PER_MS) /* poll()'s clock stops during suspend */
        left_us = HF_WAIT_SLICE_MS * HF_US_PER_MS;
    if (hf__poll(fds, 2, left_us) <= 0)
        return false;
    if (fds[0].revents != 0)
        hf__wakeup_clear(&listener->wakeup);
    return fds[1].revents != 0;
}

/* The caller holds the mutex, which is released during the sleep. */
static void doze_once(hf__listener *listener, int64_t until_us)
{
    bool            is_reader = listener->conn != NULL && !listener->reading;
    hf__connection *conn = is_reader ? listener->conn : NULL;
    int64_t         due_us = maintenance_due_us(listener);
    int             received = 0;
    hf_error        err = {0};

    listener->reading |= is_reader;
    pthread_mutex_unlock(&listener->mutex);
    if (due_us < until_us)
        until_us = due_us;
    if (sleep_until(listener, is_reader ? hf__connection_fd(conn) : -1, until_us))
        received = receive(listener, conn, &err);
    pthread_mutex_lock(&listener->mutex);
    if (received != 0)
        listener->last_reply_us = hf__now_us();
    if (received < 0)
        on_connection_lost(listener, listener->last_reply_us);
    listener->reading &= !is_reader;
}

void hf__listener_doze(hf__listener *listener, int64_t until_us)
{
    bool wake_all = false;

    atomic_store(&listener->dozing, true);
    pthread_mutex_lock(&listener->mutex);
    if (!atomic_load(&listener->wake_pending)) {
        wake_all = maintain(listener, hf__now_us());
        if (!wake_all)
            doze_once(listener, until_us);
    }
    atomic_store(&listener->wake_pending, false); /* cleared first: a wake from now on ends the next doze */
    atomic_store(&listener->dozing, false);
    schedule_step(listener);
    pthread_mutex_unlock(&listener->mutex);
    if (wake_all)
        post_all(listener);
}

/* If a thread is reading, it is interrupted and drops the connection itself. */
void hf__listener_switch_server(hf__listener *listener)
{
    pthread_mutex_lock(&listener->mutex);
    listener->server_moved = listener->conn != NULL || listener->opening != NULL;
    hf__reconnect_reset(&listener->reconnect);
    if (listener->conn != NULL && listener->reading)
        hf__connection_interrupt(listener->conn);
    else if (listener->conn != NULL)
        on_connection_lost(listener, hf__now_us());
    hf__event_loop_wake(listener->loop, &listener->source);
    pthread_mutex_unlock(&listener->mutex);
}

/* ---- state, opening and closing ---- */

int64_t hf__listener_event_count(const hf__listener *listener)
{
    return atomic_load(&listener->seen);
}

bool hf__listener_unavailable(const hf__listener *listener)
{
    return atomic_load(&listener->unavailable);
}

bool hf__listener_unavailable_reason(hf__listener *listener, char *reason, size_t size)
{
    bool unavailable;

    pthread_mutex_lock(&listener->mutex);
    unavailable = atomic_load(&listener->unavailable);
    snprintf(reason, size, "%s", unavailable ? listener->reason : "");
    pthread_mutex_unlock(&listener->mutex);
    return unavailable;
}

/* Enters the client's channel into the table. Returns false if out of memory. */
static bool init_own_channel(hf__listener *listener)
{
    hf__buffer own = {0};
    bool       ok = hf__layout_own_channel(&own, &listener->env->client) &&
              hf__subscriptions_init(&listener->subs, own.bytes, own.len);

    hf__buffer_finish(&own);
    return ok;
}

static int init(hf__listener *listener, hf_error *err)
{
    bool ok = init_own_channel(listener);
    int  status = HF_OK;

    if (!ok)
        status = hf__fail(err, HF_EEXHAUSTED, "out of memory for the pub/sub listener");
    else if (!hf__wakeup_open(&listener->wakeup))
        status = hf__fail_sys(err, HF_EEXHAUSTED, errno, "no descriptor left for waiting");
    if (status != HF_OK)
        hf__subscriptions_finish(&listener->subs);
    return status;
}

int hf__listener_open(hf__listener **made, const hf__redis_config *config, hf__endpoint *endpoint,
                      const hf_store_env *env, hf__event_loop *loop, hf__multiplexer *mux, hf_error *err)
{
    hf__listener *listener = calloc(1, sizeof *listener);

    *made = NULL;
    if (listener == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for the pub/sub listener");
    listener->config = config;
    listener->endpoint = endpoint;
    listener->env = env;
    listener->loop = loop;
    listener->mux = mux;
    listener->source = (hf__event_source){.step = listener_step, .arg = listener};
    listener->loop_due_us = HF_NEVER_US;
    if (init(listener, err) != HF_OK) {
        free(listener);
        return HF_EEXHAUSTED;
    }
    pthread_mutex_init(&listener->mutex, NULL);
    if (!config->notifications)
        set_unavailable(listener, "the URL says news=no");
    hf__event_loop_add(loop, &listener->source);
    *made = listener;
    return HF_OK;
}

void hf__listener_close(hf__listener *listener)
{
    if (listener == NULL)
        return;
    hf__event_loop_remove(listener->loop, &listener->source);
    hf__connection_close(listener->opening);
    hf__connection_close(listener->conn);
    hf__pending_queue_finish(&listener->queue);
    hf__subscriptions_finish(&listener->subs);
    hf__wakeup_close(&listener->wakeup);
    pthread_mutex_destroy(&listener->mutex);
    free(listener);
}
