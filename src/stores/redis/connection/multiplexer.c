/* SPDX-License-Identifier: MIT */
/* Who drives: submitting, leading, following, handing over, and the pump's part. See conn.h and conn_parts.h. */
#include "stores/redis/connection/multiplexer.h"

#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "stores/redis/connection/multiplexer_state.h"
#include "stores/redis/net/socket.h"

#define BATCH 64
#define WAKES 64
#define UNSENT_MAX (1u << 20) /* what is in the link's buffer cannot be taken back when its deadline has passed */
#define DOUBT_MS 500          /* a place that moves is doubted when an answer takes so long */
#define DOUBT_AGAIN_MS 250    /* as long as it lasts */
#define IDLE_US 500           /* a link that was silent for so long is looked at before it is used */

/* Ten new connections a second while nothing works, and three at once before that. */
#define GATE_MS 100
#define GATE_BURST 3

#define PAUSE_MS 50 /* between two tries, where commands wait for the place to be told */
#define LOOK_MS 10  /* and so often is looked whether it was */

#define MOMENT_US (2 * HF_US_PER_MS)

/* ---- completing ---- */

void hf__conn_unlist(hf__conn *conn, hf__follower *follower)
{
    DL_DELETE(conn->followers, follower);
    follower->listed = false;
}

/* Ends the sleep of a follower that is off the list and was told its word. In two steps: how, and then, perhaps without
 * the mutex and when the follower is gone already, the act. */
typedef struct hf__waking {
    const hf__park *park;
    int             fd; /* -1: the park */
} hf__waking;

static hf__waking wake_target_of(const hf__follower *follower)
{
    return (hf__waking){&follower->park, follower->wake_fd != NULL ? *follower->wake_fd : -1};
}

static void wake(hf__waking waking)
{
    const uint64_t one = 1;

    if (waking.fd < 0)
        hf__park_wake(waking.park);
    while (waking.fd >= 0 && write(waking.fd, &one, sizeof one) < 0 && errno == EINTR)
        ;
}

/* Tells those followers whose commands are done. */
static void wake_finished(hf__conn *conn)
{
    hf__waking    wakes[WAKES];
    hf__follower *follower, *next;
    size_t        count;

    do {
        count = 0;
        DL_FOREACH_SAFE (conn->followers, follower, next) {
            if (count == WAKES || !atomic_load(follower->finished))
                continue;
            hf__conn_unlist(conn, follower);
            wakes[count] = wake_target_of(follower);
            if (wakes[count].fd >= 0) /* at once: when the mutex is free the descriptor may be closed, and another's */
                wake(wakes[count]);
            else
                count++;
            hf__park_tell(&follower->park, HF__FOLLOWER_FINISHED);
        }
        if (count == 0)
            return;
        pthread_mutex_unlock(&conn->mutex);
        for (size_t i = 0; i < count; i++)
            wake(wakes[i]);
        pthread_mutex_lock(&conn->mutex);
    } while (count == WAKES);
}

/* Completes without an answer, and wakes who waited for it. */
static void fail_commands(hf__conn *conn, hf__command *list, const hf_error *why)
{
    hf_error copy = *why;

    if (list == NULL)
        return;
    pthread_mutex_unlock(&conn->mutex);
    while (list != NULL) {
        hf__command *command = list;
        list = command->next;
        command->done(command, NULL, &copy);
    }
    pthread_mutex_lock(&conn->mutex);
    wake_finished(conn);
}

static void tell_absence(hf__conn *conn, hf_error *err)
{
    char text[sizeof err->text];

    hf__fail(err, HF_EUNREACHABLE, "no connection to the Redis server %s in time", conn->where);
    if (conn->at->explain == NULL)
        return;
    conn->at->explain(conn->at->arg, conn->why.status != HF_OK ? conn->why.text : "", text, sizeof text);
    hf__fail(err, HF_EUNREACHABLE, "%s", text);
}

void hf__conn_expire(hf__conn *conn)
{
    hf__command *list = hf__pipeline_take_due(&conn->queue, hf__now_us());
    hf_error     err;

    if (list == NULL)
        return;
    hf__fail(&err, HF_EUNREACHABLE, "the Redis server %s did not answer in time", conn->where);
    if (conn->link == NULL || conn->opening)
        tell_absence(conn, &err);
    fail_commands(conn, list, &err);
}

/* ---- the end of a link ---- */

/* The link is of no use any more; torn down now, or by whoever has a role. */
static void mark_broken(hf__conn *conn, const hf_error *why)
{
    if (conn->link == NULL || conn->broken)
        return;
    conn->broken = true;
    conn->why = *why;
    if (!conn->opening && !conn->silent)
        hf__link_interrupt(conn->link);
}

static void forget_link(hf__conn *conn)
{
    conn->link = NULL;
    conn->opening = conn->broken = conn->silent = conn->left = conn->unsent = false;
}

static void forget_last(hf__conn *conn)
{
    hf__link_reset(conn->last);
    conn->last = NULL;
    conn->undone = false;
}

/* Sends what undoes an attempt over the silent link, if there is one. No answer is awaited there. */
static void send_releases_on_previous(hf__conn *conn, hf__command *const *commands, size_t count)
{
    for (size_t i = 0; conn->last != NULL && i < count; i++) {
        if (!commands[i]->undoes)
            continue;
        conn->undone = hf__link_queue(conn->last, commands[i]->text, commands[i]->len) &&
                       hf__link_flush(conn->last, NULL) == HF_OK && !hf__link_unsent(conn->last);
        if (!conn->undone) /* it has ended, or takes no more: what it cannot send would only pile up */
            forget_last(conn);
    }
}

/* Whether releases may be sent over the link after it was given up. They may arrive late, so not for a majority: there
 * a claim asks again after a round that took its votes back. */
static bool is_kept(const hf__conn *conn)
{
    return conn->silent && !conn->left && !conn->config->is_member;
}

/* Of a broken link, by whoever leads. What was sent is in doubt; what was not goes over the next one. The reset is made
 * first: what the server has not read by then it will not run. A silent link is kept, to undo what was run. */
static void settle(hf__conn *conn)
{
    hf__link    *link = conn->link, *over = link;
    hf__command *list;
    hf_error     why = conn->why;

    if (link == NULL || !conn->broken)
        return;
    if (conn->sending) { /* for a moment: sending does not wait */
        pthread_mutex_unlock(&conn->mutex);
        sched_yield();
        pthread_mutex_lock(&conn->mutex);
        return;
    }
    if (is_kept(conn)) {
        over = conn->last;
        conn->last = link;
        conn->undone = false;
    }
    forget_link(conn);
    list = hf__pipeline_take_sent(&conn->queue);
    hf__link_doubt(link); /* it may be gone without the mutex */
    pthread_mutex_unlock(&conn->mutex);
    hf__link_reset(over);
    pthread_mutex_lock(&conn->mutex);
    fail_commands(conn, list, &why);
}

/* ---- a new link ---- */

/* When a new link may be made. */
static int64_t gate_opens_us(const hf__conn *conn)
{
    return conn->gate_us - (GATE_BURST - 1) * GATE_MS * HF_US_PER_MS;
}

/* There is no connection. Where the place may be told anew, what is to be sent waits for that. */
static void go_without(hf__conn *conn)
{
    hf_error why = conn->why;

    if (conn->at->explain != NULL && why.status == HF_EUNREACHABLE)
        conn->pause_us = hf__after_ms(hf__now_us(), PAUSE_MS);
    else
        fail_commands(conn, hf__pipeline_take_all(&conn->queue), &why);
}

/* Of whoever leads. */
static void sit_out(hf__conn *conn, int64_t now_us, int64_t until_us)
{
    int64_t look_us = hf__after_ms(now_us, LOOK_MS);

    if (until_us == 0)
        return;
    pthread_mutex_unlock(&conn->mutex);
    hf__socket_wait(-1, 0, look_us < until_us ? look_us : until_us);
    pthread_mutex_lock(&conn->mutex);
    hf__conn_expire(conn);
}

/* New connections have a pace. A server that was there is waited for so long; one that was not is still away. */
static void wait_for_gate(hf__conn *conn)
{
    if (conn->absent)
        go_without(conn);
    else
        conn->pause_us = gate_opens_us(conn);
}

static void begin_link(hf__conn *conn, int64_t until_us)
{
    int64_t now_us = hf__now_us();

    if (conn->queue.head == conn->queue.tail)
        return;
    if (now_us < conn->pause_us) {
        sit_out(conn, now_us, until_us);
        return;
    }
    if (gate_opens_us(conn) > now_us) {
        wait_for_gate(conn);
        return;
    }
    conn->gate_us = (conn->gate_us > now_us ? conn->gate_us : now_us) + GATE_MS * HF_US_PER_MS;
    conn->link = hf__link_new(conn->config, conn->at, hf__after_ms(now_us, conn->config->server_timeout_ms));
    conn->opening = conn->link != NULL;
    conn->begun_us = now_us;
    if (conn->link != NULL)
        return;
    hf__fail(&conn->why, HF_EEXHAUSTED, "out of memory for a connection to Redis");
    go_without(conn);
}

/* A link was opened. */
static void on_connected(hf__conn *conn)
{
    conn->opening = conn->absent = false;
    forget_last(conn);
    if (!conn->config->is_member)
        hf__link_hurry(conn->link);
    conn->facts = *hf__link_facts(conn->link);
    if (conn->facts.has_time)
        atomic_store(&conn->offset_us, conn->facts.offset_us);
    snprintf(conn->where, sizeof conn->where, "%s", hf__link_where(conn->link));
    conn->heard_us = hf__now_us();
    atomic_fetch_add(&conn->generation, 1);
}

/* When the silence of a server that owes an answer, or a connection, makes its place doubtful; HF_NEVER_US: it does
 * not. */
static int64_t stale_due_us(const hf__conn *conn)
{
    int64_t doubt_us = hf__after_ms(conn->opening ? conn->begun_us : conn->heard_us, DOUBT_MS);

    if (conn->at->doubted == NULL || (conn->queue.head == conn->queue.sent && !conn->opening))
        return HF_NEVER_US;
    return doubt_us > conn->doubted_us ? doubt_us : conn->doubted_us;
}

static void doubt_silence(hf__conn *conn)
{
    int64_t now_us = hf__now_us();

    if (now_us < stale_due_us(conn))
        return;
    conn->doubted_us = hf__after_ms(now_us, DOUBT_AGAIN_MS);
    hf__link_doubt(conn->link);
}

static void open_link(hf__conn *conn, int64_t until_us)
{
    hf__link     *link = conn->link;
    struct pollfd want;
    bool          moves = conn->at->doubted != NULL; /* it may be left meanwhile */
    int64_t       due_us, slice_us = hf__after_ms(hf__now_us(), HF__SOCKET_SLICE_MS);
    hf_error      err;
    int           state;

    pthread_mutex_unlock(&conn->mutex);
    state = hf__link_advance(link, &err);
    if (state == HF__LINK_OPENING && until_us > 0) {
        due_us = hf__link_wants(link, &want);
        if (moves && slice_us < due_us)
            due_us = slice_us;
        hf__socket_wait(want.fd, want.events, due_us < until_us ? due_us : until_us);
    }
    if (state < 0) {
        hf__link_doubt(link);
        hf__link_reset(link);
    }
    pthread_mutex_lock(&conn->mutex);
    if (state == HF__LINK_OPEN && !conn->broken)
        on_connected(conn);
    else if (state == HF__LINK_OPENING)
        doubt_silence(conn);
    if (state >= 0)
        return;
    forget_link(conn);
    conn->absent = true;
    conn->why = err;
    go_without(conn);
}

/* ---- sending ---- */

/* Moves unsent commands into the link's buffer. False: there was none. */
static bool gather(hf__conn *conn)
{
    hf__command *command;
    size_t       bytes = 0;

    if (conn->queue.head == conn->queue.sent) /* the server owed us nothing so far */
        conn->heard_us = hf__now_us();
    while (bytes < UNSENT_MAX && conn->queue.head >= conn->blocked &&
           (command = hf__pipeline_unsent(&conn->queue)) != NULL) {
        if (!hf__link_queue(conn->link, command->text, command->len))
            break; /* no memory: when there is some again, or its deadline passes */
        bytes += command->len;
        hf__pipeline_sent(&conn->queue);
        if (command->blocks)
            conn->blocked = conn->queue.sent;
    }
    return bytes > 0;
}

void hf__conn_flush(hf__conn *conn)
{
    hf__link *link = conn->link;
    hf_error  err;
    int       status = HF_OK;

    if (conn->sending || link == NULL || conn->opening || conn->broken)
        return;
    if (!conn->unsent && hf__pipeline_unsent(&conn->queue) == NULL)
        return;
    conn->sending = true;
    while ((!conn->unsent && gather(conn)) || conn->unsent) {
        pthread_mutex_unlock(&conn->mutex);
        status = hf__link_flush(link, &err);
        pthread_mutex_lock(&conn->mutex);
        conn->unsent = status == HF_OK && hf__link_unsent(link);
        if (status < 0 || conn->unsent || conn->broken)
            break;
    }
    conn->sending = false;
    if (status < 0)
        mark_broken(conn, &err);
    if (conn->unsent || conn->broken)
        hf__pump_wake(conn->pump, &conn->part);
}

/* What a server that went away leaves behind: a link that looks open, and would swallow a command. Only where nobody
 * has a role but the caller. */
static void check_idle(hf__conn *conn)
{
    hf__link *link = conn->link;

    if (link == NULL || conn->opening || conn->sending || conn->queue.head < conn->queue.sent ||
        hf__now_us() - conn->heard_us < IDLE_US || !hf__link_is_dead(link))
        return;
    hf__fail(&conn->why, HF_EUNREACHABLE, "the Redis server %s closed the connection", conn->where);
    forget_link(conn);
    hf__link_reset(link);
}

/* ---- receiving ---- */

/* Hands up to BATCH answers to their commands. False: there are no more, or what came is no answer. */
static bool take_answers(hf__conn *conn)
{
    redisReply  *replies[BATCH];
    hf__command *commands[BATCH];
    hf__link    *link = conn->link;
    size_t       count = 0, known = 0;
    hf_error     err;
    int          status = HF_OK;

    pthread_mutex_unlock(&conn->mutex);
    while (count < BATCH && (status = hf__link_next(link, &replies[count], &err)) == HF_OK && replies[count] != NULL)
        count++;
    pthread_mutex_lock(&conn->mutex);
    conn->heard_us = hf__now_us();
    if (conn->left) { /* meanwhile: they stay in doubt */
        for (size_t i = 0; i < count; i++)
            freeReplyObject(replies[i]);
        return false;
    }
    while (known < count && hf__pipeline_answered(&conn->queue, &commands[known]))
        known++;
    pthread_mutex_unlock(&conn->mutex);
    for (size_t i = 0; i < count; i++) {
        if (i < known && commands[i] != NULL)
            commands[i]->done(commands[i], replies[i], NULL);
        else
            freeReplyObject(replies[i]);
    }
    pthread_mutex_lock(&conn->mutex);
    if (known < count)
        status =
            hf__fail(&err, HF_EUNREACHABLE, "the Redis server %s sent an answer that nobody asked for", conn->where);
    if (status < 0)
        mark_broken(conn, &err);
    wake_finished(conn);
    return status == HF_OK && count == BATCH;
}

static void receive(hf__conn *conn, int64_t until_us)
{
    hf__link *link = conn->link;
    bool      waits = conn->queue.head < conn->queue.sent;
    int64_t   stall_us = hf__after_ms(conn->heard_us, conn->config->server_timeout_ms);
    hf_error  err;
    int       filled;

    if (waits && stall_us < until_us)
        until_us = stall_us;
    pthread_mutex_unlock(&conn->mutex);
    filled = hf__link_fill(link, until_us, &err);
    pthread_mutex_lock(&conn->mutex);
    if (conn->left)
        return;
    if (filled > 0) {
        while (take_answers(conn) && !conn->broken)
            ;
        return;
    }
    if (filled == 0)
        doubt_silence(conn);
    conn->silent = filled == 0 && conn->queue.head < conn->queue.sent && hf__now_us() >= stall_us;
    if (conn->silent)
        filled = hf__fail(&err, HF_EUNREACHABLE, "the Redis server %s did not answer for %lld ms", conn->where,
                          (long long)conn->config->server_timeout_ms);
    if (filled < 0)
        mark_broken(conn, &err);
}

void hf__conn_step(hf__conn *conn, int64_t until_us, bool readable)
{
    bool blocked;

    check_idle(conn);
    if (conn->link == NULL)
        begin_link(conn, until_us);
    if (conn->opening && !conn->broken)
        open_link(conn, until_us);
    if (conn->link == NULL || (conn->opening && !conn->broken))
        return;
    hf__conn_flush(conn);
    blocked = conn->queue.head < conn->blocked;
    if (!conn->broken && readable)
        receive(conn, until_us);
    if (blocked)
        hf__conn_flush(conn);
    settle(conn);
}

/* ---- the pump's part ---- */

/* What the pump waits for: answers and the end of opening where nobody leads, room for what is unsent in any case. */
static int64_t pump_wants(hf__conn *conn, struct pollfd *want)
{
    int64_t due_us = conn->queue.due_us, stall_us;

    want->fd = -1;
    if (conn->link == NULL || (conn->leading && !conn->unsent))
        return due_us;
    if (conn->opening) {
        int64_t next_us = hf__link_wants(conn->link, want), doubt_us = stale_due_us(conn);
        due_us = next_us < due_us ? next_us : due_us;
        return doubt_us < due_us ? doubt_us : due_us;
    }
    want->events = 0;
    if (conn->unsent)
        want->events |= POLLOUT;
    if (!conn->leading && conn->queue.head < conn->queue.tail)
        want->events |= POLLIN;
    if (want->events != 0)
        want->fd = hf__link_fd(conn->link);
    stall_us = hf__after_ms(conn->heard_us, conn->config->server_timeout_ms);
    if (!conn->leading && conn->queue.head < conn->queue.sent && stall_us < due_us)
        due_us = stall_us;
    if (!conn->leading && stale_due_us(conn) < due_us)
        due_us = stale_due_us(conn);
    return due_us;
}

/* Who drove has left, and nobody waits for what is pending: the next one who drives may read it on his way. */
static bool pump_rests(const hf__conn *conn)
{
    return !conn->leading && !conn->opening && !conn->broken && !conn->unsent && conn->link != NULL &&
           conn->rest_us > hf__now_us();
}

static int64_t pump_step(void *arg, struct pollfd *poll)
{
    hf__conn *conn = arg;

    pthread_mutex_lock(&conn->mutex);
    hf__conn_expire(conn);
    if (pump_rests(conn)) {
        poll->fd = -1;
        conn->pump_due_us = conn->rest_us < conn->queue.due_us ? conn->rest_us : conn->queue.due_us;
        pthread_mutex_unlock(&conn->mutex);
        return conn->pump_due_us;
    }
    if (conn->leading) {
        hf__conn_flush(conn);
    } else if (conn->queue.head < conn->queue.tail || conn->opening || conn->broken) {
        conn->leading = true;
        hf__conn_step(conn, 0, true);
        conn->leading = false;
        if (conn->followers != NULL)
            hf__conn_hand_over(conn);
    }
    conn->pump_due_us = pump_wants(conn, poll);
    /* Nothing to poll and something to do: a link is to be made, or a broken one to be cleared away. */
    if (!conn->leading && (conn->broken || (conn->link == NULL && conn->queue.head < conn->queue.tail)))
        conn->pump_due_us = conn->broken || conn->pause_us < conn->pump_due_us ? conn->pause_us : conn->pump_due_us;
    pthread_mutex_unlock(&conn->mutex);
    return conn->pump_due_us;
}

/* ---- opening and closing ---- */

static hf__conn *make(const hf__redis_config *config, hf__at *at, const hf_store_env *env, hf__pump *pump)
{
    hf__conn *conn = calloc(1, sizeof *conn);

    if (conn == NULL)
        return NULL;
    conn->config = config;
    conn->at = at;
    conn->env = env;
    conn->pump = pump;
    conn->part.step = pump_step;
    conn->part.arg = conn;
    conn->pump_due_us = HF_NEVER_US;
    pthread_mutex_init(&conn->mutex, NULL);
    hf__pipeline_init(&conn->queue);
    /* Until a server has told its time: one that has the same wall clock. */
    atomic_init(&conn->offset_us, hf__wall_us() - hf__now_us());
    return conn;
}

static void free_conn(hf__conn *conn)
{
    hf__pipeline_finish(&conn->queue);
    pthread_mutex_destroy(&conn->mutex);
    free(conn);
}

int hf__conn_new(hf__conn **result, const hf__redis_config *config, hf__at *at, const hf_store_env *env, hf__pump *pump,
                 int64_t deadline_us, hf_error *err)
{
    hf__conn *conn = make(config, at, env, pump);
    int       status;

    *result = NULL;
    if (conn == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a connection to Redis");
    status = hf__link_open(&conn->link, config, at, deadline_us, err);
    if (status != HF_OK) {
        free_conn(conn);
        return status;
    }
    on_connected(conn);
    atomic_store(&conn->generation, 0);
    hf__pump_add(pump, &conn->part);
    *result = conn;
    return HF_OK;
}

int hf__conn_new_idle(hf__conn **result, const hf__redis_config *config, hf__at *at, const hf_store_env *env,
                      hf__pump *pump, hf_error *err)
{
    hf__conn *conn = make(config, at, env, pump);

    *result = conn;
    if (conn == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a connection to Redis");
    if (config->path != NULL || config->host_count > 0)
        snprintf(conn->where, sizeof conn->where, "%s", config->path != NULL ? config->path : config->hosts[0].name);
    hf__pump_add(pump, &conn->part);
    return HF_OK;
}

/* Completes what there is, until no thread is inside any more. */
static void empty(hf__conn *conn)
{
    const struct timespec moment = {.tv_nsec = 1000000};
    hf_error              err;

    hf__fail(&err, HF_ECLOSED, "the client was closed");
    do {
        pthread_mutex_lock(&conn->mutex);
        fail_commands(conn, hf__pipeline_take_all(&conn->queue), &err);
        pthread_mutex_unlock(&conn->mutex);
    } while (atomic_load(&conn->inside) > 0 && nanosleep(&moment, NULL) <= 0);
}

void hf__conn_end(hf__conn *conn)
{
    if (conn == NULL || conn->closing)
        return;
    hf__pump_remove(conn->pump, &conn->part);
    pthread_mutex_lock(&conn->mutex);
    conn->closing = true;
    if (conn->link != NULL && !conn->opening && conn->leading)
        hf__link_interrupt(conn->link);
    pthread_mutex_unlock(&conn->mutex);
    empty(conn);
}

void hf__conn_free(hf__conn *conn)
{
    if (conn == NULL)
        return;
    hf__conn_end(conn);
    if (conn->queue.head < conn->queue.sent)
        hf__link_reset(conn->link);
    else
        hf__link_close(conn->link);
    if (conn->undone) /* that may be on its way */
        hf__link_close(conn->last);
    else
        hf__link_reset(conn->last);
    free_conn(conn);
}

/* ---- submitting ---- */

static bool enqueue(hf__conn *conn, hf__command *const *commands, size_t count)
{
    if (conn->closing || !hf__pipeline_reserve(&conn->queue, count))
        return false;
    for (size_t i = 0; i < count; i++) {
        commands[i]->maybe_sent = false;
        hf__pipeline_add(&conn->queue, commands[i]);
    }
    return true;
}

void hf__conn_submit_all(hf__conn *conn, hf__command *const *commands, size_t count, bool driven)
{
    hf_error err;
    bool     taken;

    if (count == 0)
        return;
    pthread_mutex_lock(&conn->mutex);
    taken = enqueue(conn, commands, count);
    send_releases_on_previous(conn, commands, count);
    if (taken && !driven) {
        conn->undriven = conn->queue.tail;
        conn->rest_us = 0;
        if (!conn->leading)
            check_idle(conn);
        hf__conn_flush(conn);
        if (!conn->leading || conn->queue.due_us < conn->pump_due_us)
            hf__pump_wake(conn->pump, &conn->part);
    }
    pthread_mutex_unlock(&conn->mutex);
    if (taken)
        return;
    hf__fail(&err, HF_EEXHAUSTED, "no memory for a command, or the client is being closed");
    for (size_t i = 0; i < count; i++) {
        commands[i]->maybe_sent = false;
        commands[i]->done(commands[i], NULL, &err);
    }
}

void hf__conn_submit(hf__conn *conn, hf__command *command, bool driven)
{
    hf__conn_submit_all(conn, &command, 1, driven);
}

/* ---- driving ---- */

void hf__conn_hand_over(hf__conn *conn)
{
    hf__follower *next = conn->followers;
    hf__waking    waking;

    if (conn->leading)
        return;
    if (next == NULL) {
        if (conn->queue.head < conn->queue.tail || conn->opening || conn->broken)
            hf__pump_wake(conn->pump, &conn->part);
        return;
    }
    hf__conn_unlist(conn, next);
    waking = wake_target_of(next);
    hf__park_tell(&next->park, HF__FOLLOWER_LEADS);
    wake(waking);
}

/* Sleeps while another thread leads. True: finished, and the mutex is not held any more. */
static bool follow(hf__conn *conn, const atomic_bool *finished, int64_t until_us)
{
    hf__follower me = {.finished = finished, .listed = true};
    int          word;

    DL_APPEND(conn->followers, &me);
    pthread_mutex_unlock(&conn->mutex);
    word = hf__park_sleep(&me.park, until_us);
    if (word == HF__FOLLOWER_FINISHED)
        return true;
    pthread_mutex_lock(&conn->mutex);
    if (me.listed)
        hf__conn_unlist(conn, &me);
    return false;
}

void hf__conn_drive(hf__conn *conn, const atomic_bool *finished, int64_t until_us)
{
    bool unlocked = false;

    atomic_fetch_add(&conn->inside, 1);
    pthread_mutex_lock(&conn->mutex);
    while (!unlocked && !atomic_load(finished)) {
        int64_t now_us = hf__now_us();
        bool    late = now_us >= until_us;

        if (late)
            hf__conn_expire(conn);
        else if (conn->leading)
            hf__conn_flush(conn);
        if (atomic_load(finished))
            break;

        if (late || conn->closing || conn->queue.head == conn->queue.tail) {
            /* Another thread is about to call the command's done(). */
            unlocked = follow(conn, finished, now_us + MOMENT_US);
        } else if (conn->leading) {
            unlocked = follow(conn, finished, until_us);
        } else {
            conn->leading = true;
            do
                hf__conn_step(conn, until_us, true);
            while (!atomic_load(finished) && conn->queue.head < conn->queue.tail && !conn->closing &&
                   hf__now_us() < until_us);
            conn->leading = false;
        }
    }
    if (!unlocked) {
        hf__conn_hand_over(conn);
        pthread_mutex_unlock(&conn->mutex);
    }
    atomic_fetch_sub(&conn->inside, 1);
}

typedef struct ask {
    hf__command command;
    redisReply *reply;
    hf_error   *err;
    atomic_bool finished;
} ask;

static void ask_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    ask *a = command->owner;

    a->reply = reply;
    if (reply == NULL && a->err != NULL)
        *a->err = *err;
    atomic_store(&a->finished, true);
}

redisReply *hf__conn_talk(hf__conn *conn, const char *text, size_t len, int64_t deadline_us, hf_error *err)
{
    ask a = {.command = {.text = text, .len = len, .deadline_us = deadline_us, .done = ask_done}, .err = err};

    a.command.owner = &a;
    hf__conn_submit(conn, &a.command, true);
    hf__conn_drive(conn, &a.finished, deadline_us);
    return a.reply;
}

/* ---- what is known of the server ---- */

bool hf__conn_is_open(hf__conn *conn)
{
    bool open;

    pthread_mutex_lock(&conn->mutex);
    open = conn->link != NULL && !conn->opening && !conn->broken;
    pthread_mutex_unlock(&conn->mutex);
    return open;
}

void hf__conn_distrust(hf__conn *conn)
{
    hf_error err;

    pthread_mutex_lock(&conn->mutex);
    hf__fail(&err, HF_EUNREACHABLE, "the Redis server %s takes no writes (READONLY)", conn->where);
    if (!conn->opening)
        mark_broken(conn, &err);
    if (!conn->leading)
        hf__pump_wake(conn->pump, &conn->part);
    pthread_mutex_unlock(&conn->mutex);
}

void hf__conn_leave(hf__conn *conn, const hf_error *why)
{
    pthread_mutex_lock(&conn->mutex);
    mark_broken(conn, why);
    conn->left = conn->link != NULL;
    conn->gate_us = conn->pause_us = 0;
    conn->facts.run_id[0] = '\0'; /* news may be the first to be there */
    if (!conn->leading)
        hf__pump_wake(conn->pump, &conn->part);
    pthread_mutex_unlock(&conn->mutex);
}

void hf__conn_abandon(hf__conn *conn, const hf_error *why)
{
    hf__conn_leave(conn, why);
    pthread_mutex_lock(&conn->mutex);
    fail_commands(conn, hf__pipeline_take_all(&conn->queue), why);
    pthread_mutex_unlock(&conn->mutex);
}

void hf__conn_facts(hf__conn *conn, hf__redis_facts *facts)
{
    pthread_mutex_lock(&conn->mutex);
    *facts = conn->facts;
    pthread_mutex_unlock(&conn->mutex);
}

uint64_t hf__conn_generation(const hf__conn *conn)
{
    return atomic_load(&conn->generation);
}

int64_t hf__conn_offset_us(const hf__conn *conn)
{
    return atomic_load(&conn->offset_us);
}

/* The server read its clock between sent_us and now. An estimate that agrees with that is as good as a new one. */
void hf__conn_saw_time(hf__conn *conn, int64_t server_us, int64_t sent_us)
{
    int64_t now_us = hf__now_us(), offset_us = atomic_load(&conn->offset_us);

    if (offset_us > server_us - sent_us || offset_us < server_us - now_us)
        atomic_store(&conn->offset_us, server_us - (sent_us + (now_us - sent_us) / 2));
}

const char *hf__conn_where(hf__conn *conn, char *text, size_t size)
{
    pthread_mutex_lock(&conn->mutex);
    snprintf(text, size, "%s", conn->where);
    pthread_mutex_unlock(&conn->mutex);
    return text;
}
