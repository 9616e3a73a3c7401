/* SPDX-License-Identifier: MIT */
/* See listener_io.h. */
#include "stores/redis/pubsub/listener_io.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/redis/protocol/layout.h"

#define SILENT_MS 1000 /* waiters poll when a connection or a reply to SUBSCRIBE is this late */
#define BACKOFF_MS 250 /* pause between connection attempts, doubled after each failure */
#define BACKOFF_MAX_MS 5000
#define DENIED_MS 30000 /* pause before retrying after a denial */

/* The listener sends PING after this long without traffic, to detect a broken proxy. TCP keepalive detects a dead
 * peer sooner and costs the server nothing (net/socket.c). Waiters also retry on their own timers. */
#define PING_MS 75000

/* In a cluster, a hung node may be replaced without any message reaching the listener. */
#define CLUSTER_PING_MS 1500

static int64_t ping_ms(const hf__listener *listener)
{
    return listener->config->cluster ? CLUSTER_PING_MS : PING_MS;
}

/* ---- availability ---- */

static void export_event_count(hf__listener *listener)
{
    atomic_store(&listener->seen, listener->subs.events);
}

bool hf__listener_set_unavailable(hf__listener *listener, const char *format, ...)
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

/* The server has denied a subscription. Returns true if all waiters must be woken. The caller holds the mutex. */
static bool on_denied(hf__listener *listener, hf__subscription *sub, const char *text, size_t len)
{
    hf__subscriptions_denied(&listener->subs, sub);
    listener->subscribe_us = hf__after_ms(hf__now_us(), DENIED_MS);
    return hf__listener_set_unavailable(listener, "SUBSCRIBE is refused: %.*s", (int)(len < 200 ? len : 200), text);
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

void hf__listener_on_connection_lost(hf__listener *listener, int64_t now_us)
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

void hf__listener_send_commands(hf__listener *listener, int64_t now_us)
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
        hf__listener_on_connection_lost(listener, now_us);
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
        return hf__listener_set_unavailable(listener, "the pub/sub connection to the server is not open");
    return hf__listener_set_unavailable(listener, "%.200s does not answer SUBSCRIBE",
                                        hf__connection_address(listener->conn));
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

bool hf__listener_maintain(hf__listener *listener, int64_t now_us)
{
    bool unavailable = false;

    set_stale_if_silent(listener, now_us);

    if (listener->conn != NULL && !listener->reading) {
        if (hf__subscriptions_idle(&listener->subs, now_us))
            close_idle(listener, now_us);
        else if (is_broken(listener, now_us))
            hf__listener_on_connection_lost(listener, now_us);
    }
    follow_multiplexer(listener, now_us);
    retry_denied(listener, now_us);
    hf__listener_send_commands(listener, now_us);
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

int64_t hf__listener_maintenance_due_us(const hf__listener *listener)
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

/* ---- connecting ---- */

/* When the event loop should connect. 0 means at once. */
static int64_t connect_due_us(const hf__listener *listener)
{
    if (listener->conn != NULL || listener->opening != NULL || listener->subs.watchers == NULL)
        return HF_NEVER_US;
    return MAX(listener->reconnect.pause_us, listener->subscribe_us);
}

int64_t hf__listener_step_due_us(const hf__listener *listener)
{
    return sooner(hf__listener_maintenance_due_us(listener), connect_due_us(listener));
}

static bool on_connect_failed(hf__listener *listener, const hf_error *err, int64_t now_us)
{
    hf__connection_set_stale(listener->opening);
    hf__connection_close(listener->opening);
    listener->opening = NULL;
    back_off(listener, now_us);
    if (err->status == HF_EREFUSED)
        listener->reconnect.pause_us = hf__after_ms(now_us, DENIED_MS);
    return hf__listener_set_unavailable(listener, "%s", err->text);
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

bool hf__listener_continue_connect(hf__listener *listener, int64_t now_us)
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

/* ---- receiving ---- */

void hf__listener_post_all(const hf__listener *listener)
{
    listener->env->post(listener->env->core, NULL, 0);
}

void hf__listener_post_claims(const hf__listener *listener, hf_id *claims, size_t count)
{
    if (claims == NULL && count > 0)
        hf__listener_post_all(listener);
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
    hf__listener_post_claims(listener, claims, count);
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
        hf__listener_send_commands(listener, hf__now_us());
    }
    if (unsolicited)
        hf__connection_set_stale(listener->conn);
    pthread_mutex_unlock(&listener->mutex);
    hf__listener_post_claims(listener, claims, count);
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
    hf__listener_post_claims(listener, claims, count);
    if (wake_all)
        hf__listener_post_all(listener);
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

int hf__listener_receive(hf__listener *listener, hf__connection *conn, hf_error *err)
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
