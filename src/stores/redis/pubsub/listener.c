/* SPDX-License-Identifier: MIT */
/* News: who waits, and what is done with what comes. See news.h; the connection's life is in newsline.h. */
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
#include <sys/eventfd.h>
#include <unistd.h>

#include <holdfast.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/id.h"
#include "base/thread.h"
#include "stores/redis/net/connection.h"
#include "stores/redis/protocol/layout.h"
#include "stores/redis/protocol/resp.h"
#include "stores/redis/pubsub/messages.h"
#include "stores/redis/pubsub/subscriptions.h"

#define SILENT_MS 1000   /* SUBSCRIBE without an answer, or no connection, for so long: who waits must poll */
#define GAP_MS 250       /* between two connections, doubled with each failure */
#define GAP_MOST_MS 5000 /* up to this */
#define DENIED_MS 30000  /* until what the server denied is asked again */

/* Nothing came for so long while somebody waits: does anybody hear us? The system looks after the peer itself sooner
 * (socket.c), and costs the server nothing; this is for what stands between. Who waits asks again by himself anyway. */
#define PING_MS 75000
#define FAILURES_MOST 16

/* A node of a cluster may hang, and another one take its place, while we hear neither. */
#define CLUSTER_PING_MS 1500
#define STALE_MS 500       /* without an answer */
#define STALE_REPEAT_MS 250 /* as long as it lasts */

struct hf__news {
    const hf__redis_config *config;
    hf__endpoint                 *endpoint;
    const hf_store_env     *env;
    hf__event_loop               *loop;
    hf__multiplexer               *mux; /* may be NULL */
    hf__event_source           source;
    int                     wake_fd;
    hf__text                head;   /* of a message in our own channel, hf__heard_message() */
    atomic_bool             dozing; /* a thread is in doze() */
    atomic_bool             wake_pending; /* it is to leave, or the next one */

    /* Copies of what the table says, for those who only look. */
    _Atomic int64_t seen;
    atomic_bool     refused;

    hf__connection *opening; /* the pump's alone */

    pthread_mutex_t mutex; /* of the rest */
    hf__subscriptions        subs;
    hf__pending_queue      queue;
    hf__connection       *conn; /* open; NULL: there is none */
    bool            reading;
    int64_t         opened_us;
    int64_t         heard_us;     /* when something came last */
    int64_t         unheard_us;   /* since when somebody waits for a new link to hear; 0: not so */
    bool            proven;       /* the link has brought an answer */
    bool            left;         /* the server is elsewhere by now: the link, open or not, is to be given up */
    int64_t         connect_us;   /* no connection before this time */
    int64_t         subscribe_us; /* no SUBSCRIBE before this time: it was denied; 0: it was not */
    int64_t         loop_due_us;  /* when the pump steps by itself */
    short           loop_events;  /* what it polls the link for */
    unsigned        failures;     /* in a row */
    int64_t         next_stale_us;   /* no doubt about its silence before this time */
    atomic_size_t   watched;      /* how many wait: a copy */
    uint64_t        generation;   /* of the connection of commands, when the link was last held against it */
    char            why[256];     /* refused: the reason */
};

static int64_t ping_ms(const hf__news *news)
{
    return news->config->cluster ? CLUSTER_PING_MS : PING_MS;
}

/* ------------------------------------------------------------------ verdicts ---------------------------------- */

static void publish(hf__news *news)
{
    atomic_store(&news->seen, news->subs.events);
}

/* First the flag, then the number: who reads the number first and the flag then misses neither. */
__attribute__((format(printf, 2, 3))) static bool set_unavailable(hf__news *news, const char *format, ...)
{
    bool    was = atomic_load(&news->refused);
    va_list args;

    va_start(args, format);
    vsnprintf(news->why, sizeof news->why, format, args);
    va_end(args);
    if (was)
        return false;
    atomic_store(&news->refused, true);
    hf__subscriptions_unavailable(&news->subs);
    publish(news);
    return true;
}

/* After the table has changed its mind on what is confirmed. Under the mutex. */
static void on_confirmed(hf__news *news)
{
    publish(news);
    news->failures = 0;
    news->unheard_us = 0;
    news->proven = true;
    if (hf__subscriptions_all_confirmed(&news->subs)) {
        atomic_store(&news->refused, false);
        news->subscribe_us = 0;
    }
}

/* The server will not have us hear this channel, with these words. True as for refuse. Under the mutex. */
static bool on_denied(hf__news *news, hf__subscription *sub, const char *text, size_t len)
{
    hf__subscriptions_denied(&news->subs, sub);
    news->subscribe_us = hf__after_ms(hf__now_us(), DENIED_MS);
    return set_unavailable(news, "SUBSCRIBE is refused: %.*s", (int)(len < 200 ? len : 200), text);
}

/* ------------------------------------------------------------------ the link ---------------------------------- */

/* What comes next is not before this; longer with each failure, and not for all clients at one moment. */
static void fail_once(hf__news *news, int64_t now_us)
{
    int64_t gap_ms = GAP_MS << (news->failures < 5 ? news->failures : 5);

    if (gap_ms > GAP_MOST_MS)
        gap_ms = GAP_MOST_MS;
    if (news->failures < FAILURES_MOST)
        news->failures++;
    news->connect_us = hf__after_ms(now_us, gap_ms / 2 + hf__random_below(gap_ms / 2 + 1));
}

static void forget_subscriptions(hf__news *news, int64_t now_us)
{
    hf__pending_queue_clear(&news->queue);
    hf__subscriptions_lost(&news->subs);
    news->unheard_us = news->subs.watchers != NULL ? now_us : 0;
    news->loop_events = 0;
}

/* One that did its work is replaced at once, within bounds. */
static void on_connection_lost(hf__news *news, int64_t now_us)
{
    hf__connection_mark_stale(news->conn);
    hf__connection_reset(news->conn);
    news->conn = NULL;
    forget_subscriptions(news, now_us);
    if (news->left)
        news->left = false;
    else if (news->proven)
        news->connect_us = hf__after_ms(news->opened_us, GAP_MS);
    else
        fail_once(news, now_us);
}

static void give_back(hf__news *news, int64_t now_us)
{
    hf__connection_close(news->conn);
    news->conn = NULL;
    forget_subscriptions(news, now_us);
}

static bool queue_one(hf__news *news, hf__subscription *sub, bool sharded, int64_t now_us)
{
    hf__pending_subscribe pending = {.sub = sub, .subscribe = sub != NULL && sub->requested, .sharded = sharded, .sent_us = now_us};
    hf__text  text = {.bytes = NULL};
    bool      queued;

    hf__pending_subscribe_write(&pending, &text);
    queued = !text.failed && hf__connection_queue(news->conn, text.bytes, text.len);
    hf__text_finish(&text);
    if (queued)
        hf__pending_queue_add(&news->queue, &pending);
    return queued;
}

static bool queue_all(hf__news *news, int64_t now_us)
{
    bool     denied = news->subscribe_us > now_us;
    hf__subscription *sub;

    while (hf__pending_queue_reserve(&news->queue)) {
        sub = hf__subscriptions_next_command(&news->subs, now_us, denied);
        if (sub == NULL)
            break;
        if (!queue_one(news, sub, false, now_us))
            return false;
        if (sub->sharded && hf__pending_queue_reserve(&news->queue)) {
            hf__subscriptions_add_pending(&news->subs, sub);
            if (!queue_one(news, sub, true, now_us))
                return false;
        }
    }
    if (news->queue.count == 0 && news->subs.watchers != NULL && hf__after_ms(news->heard_us, ping_ms(news)) <= now_us)
        return !hf__pending_queue_reserve(&news->queue) || queue_one(news, NULL, false, now_us);
    return true;
}

/* Whoever reads gives the link up, when he finds it at its end. */
static void send_commands(hf__news *news, int64_t now_us)
{
    bool     fine;
    hf_error err;

    if (news->conn == NULL) {
        if (news->unheard_us == 0 && news->subs.watchers != NULL)
            news->unheard_us = now_us;
        return;
    }
    fine = queue_all(news, now_us);
    if (fine && hf__connection_has_unsent(news->conn))
        fine = hf__connection_flush(news->conn, &err) == HF_OK;
    if (!fine)
        hf__connection_interrupt(news->conn);
}

/* Commands go to another server than news comes from: a name leads to a new master, say. There our messages would find
 * nobody. */
static bool is_strange(const hf__news *news, const hf__connection *conn)
{
    const hf__server_info *ours = hf__connection_server_info(conn);
    hf__server_info        theirs;

    hf__multiplexer_server_info(news->mux, &theirs);
    return theirs.run_id[0] != '\0' && ours->run_id[0] != '\0' && strcmp(theirs.run_id, ours->run_id) != 0;
}

static void follow(hf__news *news, int64_t now_us)
{
    uint64_t generation;

    if (news->mux == NULL || news->conn == NULL || news->reading)
        return;
    generation = hf__multiplexer_generation(news->mux);
    if (generation != news->generation && is_strange(news, news->conn))
        on_connection_lost(news, now_us);
    news->generation = generation;
}

/* ------------------------------------------------------------------ tending ----------------------------------- */

static bool is_over(int64_t since_us, int64_t ms, int64_t now_us)
{
    return hf__after_ms(since_us, ms) <= now_us;
}

/* Who waits hears nothing for too long: there is no link, or SUBSCRIBE is not answered. */
static bool is_silent(const hf__news *news, int64_t now_us)
{
    const hf__pending_subscribe *oldest = hf__pending_queue_oldest(&news->queue);

    if (oldest != NULL && oldest->sub != NULL && is_over(oldest->sent_us, SILENT_MS, now_us))
        return true;
    return news->unheard_us != 0 && is_over(news->unheard_us, SILENT_MS, now_us);
}

static bool refuse_silence(hf__news *news)
{
    if (news->conn == NULL)
        return set_unavailable(news, "there is no second connection to the server, on which to hear of locks");
    return set_unavailable(news, "%.200s does not answer SUBSCRIBE", hf__connection_where(news->conn));
}

static bool is_broken(const hf__news *news, int64_t now_us)
{
    const hf__pending_subscribe *oldest = hf__pending_queue_oldest(&news->queue);

    return oldest != NULL && is_over(oldest->sent_us, news->config->server_timeout_ms, now_us);
}

static void retry(hf__news *news, int64_t now_us)
{
    if (news->subscribe_us == 0 || now_us < news->subscribe_us)
        return;
    news->subscribe_us = 0;
    hf__subscriptions_retry(&news->subs);
}

/* When its silence makes the node's place doubtful. */
static int64_t stale_us(const hf__news *news)
{
    const hf__pending_subscribe *oldest = news->config->cluster ? hf__pending_queue_oldest(&news->queue) : NULL;
    int64_t          from_us = oldest != NULL ? hf__after_ms(oldest->sent_us, STALE_MS) : HF_NEVER_US;

    if (news->config->cluster && news->conn == NULL && news->unheard_us != 0) /* it does not even connect */
        from_us = hf__after_ms(news->unheard_us, STALE_MS);
    return from_us > news->next_stale_us ? from_us : news->next_stale_us;
}

static void mark_stale_if_silent(hf__news *news, int64_t now_us)
{
    hf__hosts *hosts;

    if (now_us < stale_us(news))
        return;
    news->next_stale_us = hf__after_ms(now_us, STALE_REPEAT_MS);
    hosts = hf__endpoint_hosts(news->endpoint);
    hf__endpoint_mark_stale(news->endpoint, hosts);
    hf__hosts_unref(hosts);
}

/* Does what is due: sends, gives up, gives back. True: everybody must look again, by a post when the mutex is free.
 * Under the mutex. */
static bool maintain(hf__news *news, int64_t now_us)
{
    bool refused = false;

    mark_stale_if_silent(news, now_us);

    if (news->conn != NULL && !news->reading) {
        if (hf__subscriptions_idle(&news->subs, now_us))
            give_back(news, now_us);
        else if (is_broken(news, now_us))
            on_connection_lost(news, now_us);
    }
    follow(news, now_us);
    retry(news, now_us);
    send_commands(news, now_us);
    if (is_silent(news, now_us) && !atomic_load(&news->refused))
        refused = refuse_silence(news);
    return refused;
}

static int64_t sooner(int64_t a_us, int64_t b_us)
{
    return a_us < b_us ? a_us : b_us;
}

static int64_t conn_due_us(const hf__news *news)
{
    const hf__pending_subscribe *oldest = hf__pending_queue_oldest(&news->queue);
    int64_t          due_us = hf__subscriptions_due_us(&news->subs);

    if (oldest == NULL)
        return news->subs.watchers == NULL ? due_us : sooner(due_us, hf__after_ms(news->heard_us, ping_ms(news)));
    if (oldest->sub != NULL && !atomic_load(&news->refused))
        due_us = sooner(due_us, hf__after_ms(oldest->sent_us, SILENT_MS));
    due_us = sooner(due_us, stale_us(news));
    return sooner(due_us, hf__after_ms(oldest->sent_us, news->config->server_timeout_ms));
}

static int64_t maintenance_due_us(const hf__news *news)
{
    int64_t due_us = HF_NEVER_US;

    if (news->conn != NULL)
        due_us = conn_due_us(news);
    if (news->unheard_us != 0 && !atomic_load(&news->refused))
        due_us = sooner(due_us, hf__after_ms(news->unheard_us, SILENT_MS));
    due_us = sooner(due_us, stale_us(news));
    if (news->subscribe_us != 0 && news->subs.watchers != NULL)
        due_us = sooner(due_us, news->subscribe_us);
    return due_us;
}

/* ------------------------------------------------------------------ what comes --------------------------------- */

static void post_every(const hf__news *news)
{
    news->env->post(news->env->core, NULL, 0);
}

/* Takes the array. */
static void post_claims(const hf__news *news, hf_id *claims, size_t count)
{
    if (claims == NULL && count > 0)
        post_every(news);
    for (size_t i = 0; claims != NULL && i < count; i++)
        news->env->post_claim(news->env->core, &claims[i]);
    free(claims);
}

/* In our own channel the message says whom it is for. */
static void hear_own(const hf__news *news, const char *text, size_t len)
{
    hf_id claim;

    if (len > 1 && len <= HF_NAME_MAX + 1 && text[0] == 'n')
        news->env->post(news->env->core, text + 1, len - 1);
    if (len > 1 && text[0] == 'c' && hf__layout_digits(&claim, text + 1, len - 1))
        news->env->post_claim(news->env->core, &claim);
}

/* In Redisson's channels only the channel counts. */
static void hear_message(hf__news *news, const hf__message *message)
{
    char     name[HF_NAME_MAX];
    size_t   len = 0, count = 0;
    hf_id   *claims = NULL;
    hf__subscription *sub;

    if (message->channel_len == news->subs.own.len &&
        memcmp(message->channel, news->subs.own.text, message->channel_len) == 0) {
        hear_own(news, message->text, message->len);
        return;
    }
    pthread_mutex_lock(&news->mutex);
    sub = hf__subscriptions_find(&news->subs, message->channel, message->channel_len);
    if (sub != NULL && (sub->fair || sub->many_names)) {
        claims = hf__subscriptions_claims(&news->subs, sub, &count);
    } else if (sub != NULL) {
        len = sub->name_len;
        memcpy(name, sub->name, len);
    }
    pthread_mutex_unlock(&news->mutex);
    post_claims(news, claims, count);
    if (len > 0)
        news->env->post(news->env->core, name, len);
}

/* A server before 7.0 knows no sharded channels, and there are none to be heard then; or the slot is not here any more,
 * of which the next attempt will learn. Either way there is no more to come. */
static bool refused_shard(hf__news *news, const hf__pending_subscribe *pending, hf_id **claims, size_t *count)
{
    if (hf__subscriptions_on_reply(&news->subs, pending->sub)) {
        on_confirmed(news);
        *claims = hf__subscriptions_claims(&news->subs, pending->sub, count);
    }
    hf__connection_mark_stale(news->conn);
    return true;
}

/* The server has ended a sharded subscription unasked: the slot is leaving. False: it was asked for that. */
static bool hear_end(hf__news *news, const hf__message *message)
{
    const hf__pending_subscribe *oldest;
    hf_id           *claims = NULL;
    size_t           count = 0;
    hf__subscription         *sub;
    bool             unasked;

    if (message->what != HF__MESSAGE_ACK || !message->sharded || message->subscribe)
        return false;
    pthread_mutex_lock(&news->mutex);
    oldest = hf__pending_queue_oldest(&news->queue);
    unasked = oldest == NULL || !hf__message_matches(message, oldest);
    sub = unasked ? hf__subscriptions_find(&news->subs, message->channel, message->channel_len) : NULL;
    if (sub != NULL) {
        claims = hf__subscriptions_claims(&news->subs, sub, &count);
        hf__subscriptions_ended(&news->subs, sub);
        send_commands(news, hf__now_us());
    }
    if (unasked)
        hf__connection_mark_stale(news->conn);
    pthread_mutex_unlock(&news->mutex);
    post_claims(news, claims, count);
    return unasked;
}

/* False: that was no answer to anything that was asked. */
static bool hear_answer(hf__news *news, const hf__message *message)
{
    hf_id    *claims = NULL;
    size_t    count = 0;
    bool      matches, again = false;
    hf__pending_subscribe pending;

    pthread_mutex_lock(&news->mutex);
    matches = hf__pending_queue_take(&news->queue, &pending);
    if (matches && pending.sharded && message->what == HF__MESSAGE_ERROR)
        matches = refused_shard(news, &pending, &claims, &count);
    else if (matches && message->what == HF__MESSAGE_ERROR) {
        matches = pending.subscribe || pending.sub == NULL;
        if (pending.subscribe)
            again = on_denied(news, pending.sub, message->text, message->len);
    } else if (matches) {
        matches = hf__message_matches(message, &pending);
        if (matches && pending.sub != NULL && hf__subscriptions_on_reply(&news->subs, pending.sub)) {
            on_confirmed(news);
            claims = hf__subscriptions_claims(&news->subs, pending.sub, &count);
        }
    }
    pthread_mutex_unlock(&news->mutex);
    post_claims(news, claims, count);
    if (again)
        post_every(news);
    return matches;
}

static int hear_reply(hf__news *news, const redisReply *reply, hf_error *err)
{
    hf__message message = hf__message_read(reply);

    if (message.what == HF__MESSAGE_PUBLISHED)
        hear_message(news, &message);
    else if (hear_end(news, &message))
        return HF_OK;
    else if (message.what == HF__MESSAGE_INVALID || !hear_answer(news, &message))
        return hf__fail(err, HF_EUNREACHABLE, "the server's answer is none to SUBSCRIBE");
    return HF_OK;
}

/* In our own channel, which is on the way of each hand-over: without a reply of many pieces. */
static size_t hear_at_sight(void *arg, const char *bytes, size_t len)
{
    hf__news *news = arg;
    hf__message message;
    size_t    used = 0, more;

    while ((more = hf__message_parse_fast(&message, news->head.bytes, news->head.len, bytes + used, len - used)) > 0) {
        hear_own(news, message.text, message.len);
        used += more;
    }
    return used;
}

/* One receive, and all that came with it; posts. < 0: broken. Without the mutex, by him who reads. */
static int receive(hf__news *news, hf__connection *conn, hf_error *err)
{
    redisReply *reply;
    int         filled = hf__connection_fill_with(conn, 0, hear_at_sight, news, err), status = HF_OK;

    if (filled <= 0)
        return filled;
    while (status == HF_OK) {
        status = hf__connection_next(conn, &reply, err);
        if (status != HF_OK || reply == NULL)
            break;
        status = hear_reply(news, reply, err);
        freeReplyObject(reply);
    }
    return status == HF_OK ? 1 : status;
}

/* ------------------------------------------------------------------ the pump's step ---------------------------- */

/* When the pump is to connect; 0: at once. */
static int64_t connect_due_us(const hf__news *news)
{
    if (news->conn != NULL || news->opening != NULL || news->subs.watchers == NULL)
        return HF_NEVER_US;
    return news->connect_us > news->subscribe_us ? news->connect_us : news->subscribe_us;
}

/* The pump hears where nobody else does, for those who wait without a thread. */
static bool loop_may_hear(const hf__news *news)
{
    return news->conn != NULL && !news->reading && !atomic_load(&news->dozing) && news->subs.async_watchers > 0;
}

static short loop_events(const hf__news *news)
{
    short events = loop_may_hear(news) ? POLLIN : 0;

    if (news->conn != NULL && hf__connection_has_unsent(news->conn))
        events |= POLLOUT;
    return events;
}

/* Wakes the pump where it would come too late by itself. Under the mutex. */
static void schedule_step(hf__news *news)
{
    int64_t due_us = sooner(maintenance_due_us(news), connect_due_us(news));

    if (due_us >= news->loop_due_us && (loop_events(news) & ~news->loop_events) == 0)
        return;
    news->loop_due_us = sooner(due_us, news->loop_due_us);
    hf__event_loop_wake(news->loop, &news->source);
}

static bool open_failed(hf__news *news, const hf_error *err, int64_t now_us)
{
    hf__connection_mark_stale(news->opening);
    hf__connection_close(news->opening);
    news->opening = NULL;
    fail_once(news, now_us);
    if (err->status == HF_EREFUSED)
        news->connect_us = hf__after_ms(now_us, DENIED_MS);
    return set_unavailable(news, "%s", err->text);
}

static bool opened(hf__news *news, int64_t now_us)
{
    hf_error err = {.status = HF_EUNREACHABLE};

    if (news->mux != NULL) {
        news->generation = hf__multiplexer_generation(news->mux);
        if (is_strange(news, news->opening)) {
            snprintf(err.text, sizeof err.text, "%s is another server than the one that has the locks",
                     hf__connection_where(news->opening));
            return open_failed(news, &err, now_us);
        }
    }
    news->conn = news->opening;
    news->opening = NULL;
    news->opened_us = news->heard_us = now_us;
    news->proven = false;
    return false;
}

/* Under the mutex, which it lets go of while the link moves on. True: everybody must look again. */
static bool go_on_opening(hf__news *news, int64_t now_us)
{
    hf_error err = {0};
    int      state;

    if (news->opening == NULL && connect_due_us(news) <= now_us) {
        news->opening = hf__connection_new(news->config, news->endpoint, hf__after_ms(now_us, news->config->server_timeout_ms));
        if (news->opening == NULL)
            fail_once(news, now_us);
    }
    if (news->opening == NULL)
        return false;
    pthread_mutex_unlock(&news->mutex);
    state = hf__connection_advance(news->opening, &err);
    pthread_mutex_lock(&news->mutex);
    if (news->left) {
        news->left = false;
        hf__connection_reset(news->opening);
        news->opening = NULL;
        return false;
    }
    if (state < 0)
        return open_failed(news, &err, now_us);
    return state == HF__CONNECTION_OPEN && opened(news, now_us);
}

/* Under the mutex, which it lets go of meanwhile. */
static void hear(hf__news *news, int64_t now_us)
{
    hf_error err = {0};
    int      message;

    news->reading = true;
    pthread_mutex_unlock(&news->mutex);
    message = receive(news, news->conn, &err);
    pthread_mutex_lock(&news->mutex);
    news->reading = false;
    if (message < 0)
        on_connection_lost(news, now_us);
    else if (message > 0)
        news->heard_us = now_us;
}

/* What the pump polls for, and until when. */
static int64_t wants(hf__news *news, struct pollfd *want, int64_t now_us)
{
    int64_t due_us = sooner(maintenance_due_us(news), connect_due_us(news));

    want->fd = -1;
    want->events = news->loop_events = loop_events(news);
    if (want->events != 0)
        want->fd = hf__connection_fd(news->conn);
    if (news->opening != NULL)
        due_us = sooner(due_us, hf__connection_poll_for(news->opening, want));
    news->loop_due_us = due_us > now_us ? due_us : hf__after_ms(now_us, 1); /* it did what it could */
    return news->loop_due_us;
}

/* The pump's step. */
static int64_t listener_step(void *arg, struct pollfd *want)
{
    hf__news *news = arg;
    int64_t   now_us = hf__now_us(), due_us;
    bool      again;

    pthread_mutex_lock(&news->mutex);
    again = go_on_opening(news, now_us);
    if (loop_may_hear(news))
        hear(news, now_us);
    again |= maintain(news, now_us);
    if (news->conn != NULL && !news->reading &&
        atomic_load(&news->dozing)) /* it does not know the link, or found it in our hands */
        hf__news_wake(news);
    due_us = wants(news, want, now_us);
    pthread_mutex_unlock(&news->mutex);
    if (again)
        news->env->post(news->env->core, NULL, 0);
    return due_us;
}

/* ------------------------------------------------------------------ who waits ---------------------------------- */

static bool channel_for(const hf__news *news, const hf_claim *claim, int slot, hf__text *text, hf__channel_spec *spec)
{
    bool needed = false;

    *spec = (hf__channel_spec){
        .fair = hf__mark_listen_on(hf__mark_read(claim)) == HF__LISTEN_FAIR, .sharded = news->config->cluster, .slot = slot};
    if (hf__mark_listen_on(hf__mark_read(claim)) == HF__LISTEN_OWN)
        return true;
    if (!hf__layout_waiter_channel(text, news->config->prefix, news->config->cluster, &news->env->client, claim, &needed))
        return false;
    if (needed) {
        spec->text = text->bytes;
        spec->len = text->len;
    }
    return true;
}

void hf__news_watch(hf__news *news, const hf_claim *claim, bool dozes, int slot)
{
    hf__text     text = {0};
    hf__channel_spec spec;
    bool         missed = false;

    if (!news->config->news || !channel_for(news, claim, slot, &text, &spec)) {
        hf__text_finish(&text);
        return;
    }
    pthread_mutex_lock(&news->mutex);
    missed = hf__subscriptions_watch(&news->subs, claim, hf__mark_seen(hf__mark_read(claim)), dozes, &spec);
    if (news->subs.todo != NULL)
        send_commands(news, hf__now_us());
    schedule_step(news);
    atomic_store(&news->watched, HASH_COUNT(news->subs.watchers));
    pthread_mutex_unlock(&news->mutex);
    hf__text_finish(&text);
    if (missed)
        news->env->post_claim(news->env->core, &claim->id);
}

bool hf__news_is_watched(const hf__news *news)
{
    return atomic_load(&news->watched) > 0;
}

void hf__news_slots_left(hf__news *news, const uint8_t *slots)
{
    hf_id *claims;
    size_t count;

    pthread_mutex_lock(&news->mutex);
    claims = hf__subscriptions_claims_in_slots(&news->subs, slots, &count);
    pthread_mutex_unlock(&news->mutex);
    post_claims(news, claims, count);
}

void hf__news_number(hf__news *news, int64_t base)
{
    pthread_mutex_lock(&news->mutex); /* the pump steps it already */
    news->subs.base = news->subs.events = base;
    if (news->subs.unavailable_at > 0)
        news->subs.unavailable_at = base;
    atomic_store(&news->seen, base);
    pthread_mutex_unlock(&news->mutex);
}

void hf__news_unwatch(hf__news *news, const hf_claim *claim)
{
    if (!news->config->news)
        return;
    pthread_mutex_lock(&news->mutex);
    hf__subscriptions_unwatch(&news->subs, &claim->id, hf__now_us());
    if (news->subs.watchers == NULL)
        news->unheard_us = 0;
    atomic_store(&news->watched, HASH_COUNT(news->subs.watchers));
    schedule_step(news);
    pthread_mutex_unlock(&news->mutex);
}

/* ------------------------------------------------------------------ dozing ------------------------------------- */

/* First the flag, then the look at who sleeps; in doze() the other way round: one of the two sees the other. */
void hf__news_wake(hf__news *news)
{
    uint64_t one = 1;

    if (atomic_exchange(&news->wake_pending, true) || !atomic_load(&news->dozing))
        return;
    while (write(news->wake_fd, &one, sizeof one) < 0 && errno == EINTR)
        continue;
}

/* True: something came over the link. */
static bool sleep_until(hf__news *news, int conn_fd, int64_t until_us)
{
    struct pollfd   fds[2] = {{.fd = news->wake_fd, .events = POLLIN}, {.fd = conn_fd, .events = POLLIN}};
    int64_t         left_us = until_us - hf__now_us();
    struct timespec time;
    uint64_t        count;

    if (left_us > HF_WAIT_SLICE_MS * HF_US_PER_MS) /* poll's clock does not count suspend */
        left_us = HF_WAIT_SLICE_MS * HF_US_PER_MS;
    if (left_us < 0)
        left_us = 0;
    time.tv_sec = left_us / HF_US_PER_S;
    time.tv_nsec = left_us % HF_US_PER_S * 1000;
    if (ppoll(fds, 2, &time, NULL) <= 0)
        return false;
    if (fds[0].revents != 0 && read(news->wake_fd, &count, sizeof count) < 0)
        return false;
    return fds[1].revents != 0;
}

/* The mutex is had at the beginning and the end. */
static void doze_once(hf__news *news, int64_t until_us)
{
    bool      mine = news->conn != NULL && !news->reading;
    hf__connection *conn = mine ? news->conn : NULL;
    int64_t   due_us = maintenance_due_us(news);
    int       message = 0;
    hf_error  err = {0};

    news->reading |= mine;
    pthread_mutex_unlock(&news->mutex);
    if (due_us < until_us)
        until_us = due_us;
    if (sleep_until(news, mine ? hf__connection_fd(conn) : -1, until_us))
        message = receive(news, conn, &err);
    pthread_mutex_lock(&news->mutex);
    if (message != 0)
        news->heard_us = hf__now_us();
    if (message < 0)
        on_connection_lost(news, news->heard_us);
    news->reading &= !mine;
}

void hf__news_doze(hf__news *news, int64_t until_us)
{
    bool again = false;

    atomic_store(&news->dozing, true);
    pthread_mutex_lock(&news->mutex);
    if (!atomic_load(&news->wake_pending)) {
        again = maintain(news, hf__now_us());
        if (!again)
            doze_once(news, until_us);
    }
    atomic_store(&news->wake_pending, false); /* before the other: who rouses now writes, which ends the next doze */
    atomic_store(&news->dozing, false);
    schedule_step(news);
    pthread_mutex_unlock(&news->mutex);
    if (again)
        post_every(news);
}

/* The one who reads finds the link at its end; where nobody does, we are he. */
void hf__news_leave(hf__news *news)
{
    pthread_mutex_lock(&news->mutex);
    news->left = news->conn != NULL || news->opening != NULL;
    news->failures = 0;
    news->connect_us = 0;
    if (news->conn != NULL && news->reading)
        hf__connection_interrupt(news->conn);
    else if (news->conn != NULL)
        on_connection_lost(news, hf__now_us());
    hf__event_loop_wake(news->loop, &news->source);
    pthread_mutex_unlock(&news->mutex);
}

/* ------------------------------------------------------------------ looking, and life ---------------------------- */

int64_t hf__news_seen(const hf__news *news)
{
    return atomic_load(&news->seen);
}

bool hf__news_refused(const hf__news *news)
{
    return atomic_load(&news->refused);
}

bool hf__news_why(hf__news *news, char *why, size_t size)
{
    bool refused;

    pthread_mutex_lock(&news->mutex);
    refused = atomic_load(&news->refused);
    snprintf(why, size, "%s", refused ? news->why : "");
    pthread_mutex_unlock(&news->mutex);
    return refused;
}

/* Our own channel, in the table and as the server writes it. False: no memory. */
static bool name_own_channel(hf__news *news)
{
    hf__text own = {0};
    bool     fine = hf__layout_own_channel(&own, &news->env->client) && hf__subscriptions_init(&news->subs, own.bytes, own.len);

    if (fine) {
        hf__resp_begin(&news->head, 3);
        hf__resp_text(&news->head, "message");
        hf__resp_bytes(&news->head, own.bytes, own.len);
        hf__layout_add(&news->head, "$", 1);
    }
    hf__text_finish(&own);
    return fine && !news->head.failed;
}

static int init(hf__news *news, hf_error *err)
{
    bool fine = name_own_channel(news);
    int  status = HF_OK;

    news->wake_fd = fine ? eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK) : -1;
    if (!fine)
        status = hf__fail(err, HF_EEXHAUSTED, "out of memory for news");
    else if (news->wake_fd < 0)
        status = hf__fail_sys(err, HF_EEXHAUSTED, errno, "no descriptor left for waiting");
    if (status != HF_OK) {
        hf__subscriptions_finish(&news->subs);
        hf__text_finish(&news->head);
    }
    return status;
}

int hf__news_open(hf__news **made, const hf__redis_config *config, hf__endpoint *endpoint, const hf_store_env *env, hf__event_loop *loop,
                  hf__multiplexer *mux, hf_error *err)
{
    hf__news *news = calloc(1, sizeof *news);

    *made = NULL;
    if (news == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for news");
    news->config = config;
    news->endpoint = endpoint;
    news->env = env;
    news->loop = loop;
    news->mux = mux;
    news->source = (hf__event_source){.step = listener_step, .arg = news};
    news->loop_due_us = HF_NEVER_US;
    if (init(news, err) != HF_OK) {
        free(news);
        return HF_EEXHAUSTED;
    }
    pthread_mutex_init(&news->mutex, NULL);
    if (!config->news)
        set_unavailable(news, "the URL says news=off");
    hf__event_loop_add(loop, &news->source);
    *made = news;
    return HF_OK;
}

void hf__news_close(hf__news *news)
{
    if (news == NULL)
        return;
    hf__event_loop_remove(news->loop, &news->source);
    hf__connection_close(news->opening);
    hf__connection_close(news->conn);
    hf__pending_queue_finish(&news->queue);
    hf__subscriptions_finish(&news->subs);
    hf__text_finish(&news->head);
    close(news->wake_fd);
    pthread_mutex_destroy(&news->mutex);
    free(news);
}
