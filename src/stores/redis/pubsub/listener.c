/* SPDX-License-Identifier: MIT */
/* See listener.h. Decides whether the event loop or a dozing thread does the I/O of listener_io.h. */
#include "stores/redis/pubsub/listener.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/os/poll.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/redis/protocol/layout.h"
#include "stores/redis/pubsub/listener_io.h"

/* ---- the event source ---- */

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
    int64_t due_us = hf__listener_step_due_us(listener);

    if (due_us >= listener->loop_due_us && (loop_events(listener) & ~listener->loop_events) == 0)
        return;
    listener->loop_due_us = MIN(due_us, listener->loop_due_us);
    hf__event_loop_wake(listener->loop, &listener->source);
}

/* The caller holds the mutex, which is released temporarily. */
static void loop_read(hf__listener *listener, int64_t now_us)
{
    hf_error err = {0};
    int      received;

    listener->reading = true;
    pthread_mutex_unlock(&listener->mutex);
    received = hf__listener_receive(listener, listener->conn, &err);
    pthread_mutex_lock(&listener->mutex);
    listener->reading = false;
    if (received < 0)
        hf__listener_on_connection_lost(listener, now_us);
    else if (received > 0)
        listener->last_reply_us = now_us;
}

/* Fills in what the event loop polls for, and returns the time of its next step. */
static int64_t loop_poll_for(hf__listener *listener, struct pollfd *want, int64_t now_us)
{
    int64_t due_us = hf__listener_step_due_us(listener);

    want->fd = -1;
    want->events = listener->loop_events = loop_events(listener);
    if (want->events != 0)
        want->fd = hf__connection_fd(listener->conn);
    if (listener->opening != NULL) {
        int64_t opening_us = hf__connection_poll_for(listener->opening, want);
        due_us = MIN(due_us, opening_us);
    }
    listener->loop_due_us = due_us > now_us ? due_us : hf__after_ms(now_us, 1); /* avoids a busy loop */
    return listener->loop_due_us;
}

static int64_t listener_step(void *arg, struct pollfd *want)
{
    hf__listener *listener = arg;
    int64_t       now_us = hf__now_us(), due_us;
    bool          wake_all;

    pthread_mutex_lock(&listener->mutex);
    wake_all = hf__listener_continue_connect(listener, now_us);
    if (loop_may_read(listener))
        loop_read(listener, now_us);
    wake_all |= hf__listener_maintain(listener, now_us);
    if (listener->conn != NULL && !listener->reading &&
        atomic_load(&listener->dozing)) /* let the dozing thread take over the reading */
        hf__listener_wake(listener);
    due_us = loop_poll_for(listener, want, now_us);
    pthread_mutex_unlock(&listener->mutex);
    if (wake_all)
        hf__listener_post_all(listener);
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
        hf__listener_send_commands(listener, hf__now_us());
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
    hf__listener_post_claims(listener, claims, count);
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
    int64_t         due_us = hf__listener_maintenance_due_us(listener);
    int             received = 0;
    hf_error        err = {0};

    listener->reading |= is_reader;
    pthread_mutex_unlock(&listener->mutex);
    if (due_us < until_us)
        until_us = due_us;
    if (sleep_until(listener, is_reader ? hf__connection_fd(conn) : -1, until_us))
        received = hf__listener_receive(listener, conn, &err);
    pthread_mutex_lock(&listener->mutex);
    if (received != 0)
        listener->last_reply_us = hf__now_us();
    if (received < 0)
        hf__listener_on_connection_lost(listener, listener->last_reply_us);
    listener->reading &= !is_reader;
}

void hf__listener_doze(hf__listener *listener, int64_t until_us)
{
    bool wake_all = false;

    atomic_store(&listener->dozing, true);
    pthread_mutex_lock(&listener->mutex);
    if (!atomic_load(&listener->wake_pending)) {
        wake_all = hf__listener_maintain(listener, hf__now_us());
        if (!wake_all)
            doze_once(listener, until_us);
    }
    atomic_store(&listener->wake_pending, false); /* cleared first: a wake from now on ends the next doze */
    atomic_store(&listener->dozing, false);
    schedule_step(listener);
    pthread_mutex_unlock(&listener->mutex);
    if (wake_all)
        hf__listener_post_all(listener);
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
        hf__listener_on_connection_lost(listener, hf__now_us());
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
        hf__listener_set_unavailable(listener, "the URL says news=no");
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
