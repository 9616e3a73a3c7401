/* SPDX-License-Identifier: MIT */
/*
 * See multiplexer_io.h.
 *
 * Static functions are called with the mutex held, unless they take it themselves. They may release it temporarily.
 */
#include "stores/redis/connection/multiplexer_io.h"

#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/time/clock.h"
#include "stores/net/socket.h"
#include "stores/redis/connection/lending.h"

#define BATCH 64
#define WAKES 64
#define LATE_BATCH 512
#define LATE_CHECK_MS 100     /* how often to check whether a replaced connection is still needed */
#define UNSENT_MAX (1u << 20) /* bytes buffered at once; a buffered command cannot be withdrawn at its deadline */
#define IDLE_US 500           /* a connection that was idle this long is checked before use */

#define PAUSE_MS 50      /* between connection attempts while commands wait for a new address */
#define PAUSE_POLL_MS 10 /* how often the leader checks whether the pause has ended */

/* ---- states ---- */

/* All transitions. See multiplexer_state.h for their meaning. */
static bool may_follow(enum hf__mux_state from, enum hf__mux_state to)
{
    switch (from) {
    case HF__MUX_CLOSED:
    case HF__MUX_DOWN:
        return to == HF__MUX_OPENING || to == HF__MUX_OPEN || to == HF__MUX_DOWN;
    case HF__MUX_OPENING:
        return to == HF__MUX_OPEN || to == HF__MUX_CALLED_OFF || to == HF__MUX_DOWN;
    case HF__MUX_OPEN:
        return to == HF__MUX_BROKEN || to == HF__MUX_SILENT || to == HF__MUX_CLOSED;
    case HF__MUX_BROKEN:
    case HF__MUX_SILENT:
        return to == HF__MUX_MOVED || to == HF__MUX_CLOSED;
    case HF__MUX_MOVED:
    case HF__MUX_CALLED_OFF:
        return to == HF__MUX_CLOSED;
    }
    return false;
}

static void enter(hf__multiplexer *mux, enum hf__mux_state state)
{
    HF_ASSERT(may_follow(mux->state, state), "a multiplexer makes only the transitions of may_follow()");
    mux->state = state;
    HF_ASSERT((mux->conn == nullptr) == (state == HF__MUX_CLOSED || state == HF__MUX_DOWN),
              "only CLOSED and DOWN have no connection");
    HF_ASSERT(hf__mux_has_opened(mux) || (!mux->sending && !mux->unsent && !mux->lending.is_active),
              "only a connection that has opened is written to or lent");
}

/* ---- completing ---- */

void hf__multiplexer_remove_follower(hf__multiplexer *mux, hf__follower *follower)
{
    HF_ASSERT(follower->listed, "a follower is woken once");
    DL_DELETE(mux->followers, follower);
    follower->listed = false;
}

/* How to wake a follower. It is a copy, because the wake may happen after the mutex is released and the follower is
 * gone. */
typedef struct wake_target {
    const hf__park *park;
    hf__wakeup      wakeup; /* closed: use the park */
} wake_target;

static wake_target wake_target_of(const hf__follower *follower)
{
    return (wake_target){&follower->park, follower->wakeup != NULL ? *follower->wakeup : HF__WAKEUP_CLOSED};
}

static void wake(wake_target target)
{
    if (target.wakeup.fd >= 0)
        hf__wakeup_set(&target.wakeup);
    else
        hf__park_wake(target.park);
}

void hf__multiplexer_pass_lead(hf__multiplexer *mux)
{
    hf__follower *next = mux->followers;
    wake_target   target;

    if (mux->leading)
        return;
    if (next == NULL) {
        if (hf__mux_has_work(mux))
            hf__event_loop_wake(mux->loop, &mux->source);
        return;
    }
    hf__multiplexer_remove_follower(mux, next);
    target = wake_target_of(next);
    hf__park_set(&next->park, HF__FOLLOWER_LEADS);
    wake(target);
}

/* Wakes the followers whose commands are done. */
static void wake_finished(hf__multiplexer *mux)
{
    wake_target   wakes[WAKES];
    hf__follower *follower, *next;
    size_t        count;

    do {
        count = 0;
        DL_FOREACH_SAFE (mux->followers, follower, next) {
            if (count == WAKES || !atomic_load(follower->finished))
                continue;
            hf__multiplexer_remove_follower(mux, follower);
            wakes[count] = wake_target_of(follower);
            if (wakes[count].wakeup.fd >= 0) /* wake now: after the unlock the descriptor may be closed and reused */
                wake(wakes[count]);
            else
                count++;
            hf__park_set(&follower->park, HF__FOLLOWER_FINISHED);
        }
        if (count == 0)
            return;
        pthread_mutex_unlock(&mux->mutex);
        for (size_t i = 0; i < count; i++)
            wake(wakes[i]);
        pthread_mutex_lock(&mux->mutex);
    } while (count == WAKES);
}

/* Completes commands without a reply, and wakes the threads that wait for them. */
void hf__multiplexer_fail_commands(hf__multiplexer *mux, hf__command *list, const hf_error *cause)
{
    hf_error copy = *cause;

    if (list == NULL)
        return;
    pthread_mutex_unlock(&mux->mutex);
    while (list != NULL) {
        hf__command *command = list;
        list = command->next;
        command->done(command, NULL, &copy);
    }
    pthread_mutex_lock(&mux->mutex);
    wake_finished(mux);
}

static void describe_no_connection(hf__multiplexer *mux, hf_error *err)
{
    char text[sizeof err->text];

    hf__fail(err, HF_EUNREACHABLE, "no connection to the Redis server %s in time", mux->address);
    if (mux->endpoint->describe_outage == NULL)
        return;
    mux->endpoint->describe_outage(mux->endpoint->arg, mux->cause.status != HF_OK ? mux->cause.text : "", text,
                                   sizeof text);
    hf__fail(err, HF_EUNREACHABLE, "%s", text);
}

/* Whether the server has answered all commands but a WAIT, which still has time. */
static bool awaits_replicas(const hf__multiplexer *mux)
{
    return mux->queue.head + 1 == mux->blocked && hf__pipeline_oldest(&mux->queue) != NULL;
}

void hf__multiplexer_expire(hf__multiplexer *mux)
{
    hf__command *list = hf__pipeline_take_due(&mux->queue, hf__now_us());
    hf_error     err;

    if (list == NULL)
        return;
    hf__fail(&err, HF_EUNREACHABLE, "the Redis server %s did not answer in time", mux->address);
    if (!hf__mux_has_opened(mux))
        describe_no_connection(mux, &err);
    else if (awaits_replicas(mux) || hf__now_us() < mux->held_until_us)
        hf__fail(
            &err, HF_EUNREACHABLE,
            "the Redis server %s is still waiting for its replicas to confirm earlier requests; check the replicas",
            mux->address);
    hf__multiplexer_fail_commands(mux, list, &err);
}

/* ---- losing a connection ---- */

void hf__multiplexer_give_up(hf__multiplexer *mux, enum hf__mux_state state, const hf_error *cause)
{
    if (mux->state != HF__MUX_OPEN)
        return;
    enter(mux, state);
    mux->cause = *cause;
    atomic_store(&mux->scripts_used, 0);
    if (state == HF__MUX_BROKEN)
        hf__connection_interrupt(mux->conn); /* the leader may be waiting for input */
}

void hf__multiplexer_leave_server(hf__multiplexer *mux, const hf_error *cause)
{
    hf__multiplexer_give_up(mux, HF__MUX_BROKEN, cause);
    if (mux->state == HF__MUX_OPENING) {
        enter(mux, HF__MUX_CALLED_OFF);
        mux->cause = *cause;
        atomic_store(&mux->scripts_used, 0);
    } else if (mux->state == HF__MUX_BROKEN || mux->state == HF__MUX_SILENT) {
        enter(mux, HF__MUX_MOVED);
    }
}

/* `state` is CLOSED or DOWN. The caller disposes of the connection. */
static void forget_conn(hf__multiplexer *mux, enum hf__mux_state state)
{
    hf__lending_end(mux);
    mux->conn = NULL;
    mux->unsent = mux->plan.reads = false;
    enter(mux, state);
}

static void drop_previous(hf__multiplexer *mux)
{
    hf__silent_drop(&mux->previous);
    hf__pipeline_forget_late(&mux->queue);
}

void hf__multiplexer_send_releases_on_previous(hf__multiplexer *mux, hf__command *const *commands, size_t count)
{
    for (size_t i = 0; i < count && !mux->config->is_redlock_server; i++)
        if (commands[i]->is_release && !hf__silent_send_release(&mux->previous, commands[i]))
            drop_previous(mux); /* further releases would only pile up */
}

/* Whether a silent connection becomes `previous`, instead of being reset. There are two reasons against that:
 *  - It carries an undo, by which Redlock takes back a vote. The claim tries again, so the undo must not come late.
 *  - A renewal still awaits its reply on the present `previous`, which is older and will answer first. */
static bool is_worth_keeping(const hf__multiplexer *mux)
{
    if (mux->undone > mux->queue.head)
        return false;
    return mux->state == HF__MUX_SILENT && !hf__pipeline_awaits_late(&mux->queue);
}

/* The leader tears down a connection that was given up. Sent commands fail with an unknown outcome, and unsent ones
 * wait for the next connection. The reset comes first, so that the server does not run commands that it has not read
 * yet. A silent connection is kept. */
static void tear_down(hf__multiplexer *mux)
{
    hf__connection *conn = mux->conn, *to_reset = conn;
    hf__command    *list;
    hf_error        cause = mux->cause;

    if (!hf__mux_is_given_up(mux))
        return;
    if (mux->sending) { /* the sender never blocks, so this is brief */
        pthread_mutex_unlock(&mux->mutex);
        sched_yield();
        pthread_mutex_lock(&mux->mutex);
        return;
    }
    if (is_worth_keeping(mux)) {
        to_reset = mux->previous.conn;
        mux->previous = (hf__silent_connection){.conn = conn, .sent = mux->queue.sent - mux->queue.head};
        hf__pipeline_await_late(&mux->queue);
        hf__event_loop_wake(mux->loop, &mux->late_source);
    }
    forget_conn(mux, HF__MUX_CLOSED);
    mux->blocked = mux->undone = 0;
    list = hf__pipeline_take_sent(&mux->queue);
    hf__connection_set_stale(conn); /* `conn` may be freed once the mutex is released */
    pthread_mutex_unlock(&mux->mutex);
    hf__connection_reset(to_reset);
    pthread_mutex_lock(&mux->mutex);
    hf__multiplexer_fail_commands(mux, list, &cause);
}

/* ---- connecting ---- */

/* Connecting has failed. Commands wait if a new address may be announced or they await a late reply. Others fail. */
static void pause_or_fail(hf__multiplexer *mux)
{
    hf_error cause = mux->cause;
    bool     may_move = mux->endpoint->describe_outage != NULL && cause.status == HF_EUNREACHABLE;

    if (may_move || hf__pipeline_awaits_late(&mux->queue))
        mux->reconnect.pause_us = hf__after_ms(hf__now_us(), PAUSE_MS);
    if (!may_move)
        hf__multiplexer_fail_commands(mux, hf__pipeline_take_late(&mux->queue, 0, 0), &cause);
}

/* Called by the leader. */
static void sleep_in_pause(hf__multiplexer *mux, int64_t now_us, int64_t until_us)
{
    int64_t poll_us = hf__after_ms(now_us, PAUSE_POLL_MS);

    if (until_us == 0)
        return;
    pthread_mutex_unlock(&mux->mutex);
    hf__socket_wait(-1, 0, poll_us < until_us ? poll_us : until_us);
    pthread_mutex_lock(&mux->mutex);
    hf__multiplexer_expire(mux);
}

/* The rate limit was hit. If the last attempt failed, the server counts as still down. Otherwise the commands wait. */
static void throttle_connect(hf__multiplexer *mux)
{
    if (mux->state == HF__MUX_DOWN)
        pause_or_fail(mux);
    else
        mux->reconnect.pause_us = hf__reconnect_allowed_us(&mux->reconnect);
}

static void start_connect(hf__multiplexer *mux, int64_t until_us)
{
    int64_t now_us = hf__now_us();

    if (mux->queue.head == mux->queue.tail)
        return;
    if (now_us < mux->reconnect.pause_us) {
        sleep_in_pause(mux, now_us, until_us);
        return;
    }
    if (hf__reconnect_allowed_us(&mux->reconnect) > now_us) {
        throttle_connect(mux);
        return;
    }
    hf__reconnect_count_attempt(&mux->reconnect, now_us);
    mux->conn = hf__connection_new(mux->config, mux->endpoint, hf__after_ms(now_us, mux->config->server_timeout_ms));
    enter(mux, mux->conn != NULL ? HF__MUX_OPENING : HF__MUX_DOWN);
    mux->started_us = now_us;
    if (mux->conn != NULL)
        return;
    hf__fail(&mux->cause, HF_EEXHAUSTED, "out of memory for a connection to Redis");
    pause_or_fail(mux);
}

void hf__multiplexer_on_connected(hf__multiplexer *mux)
{
    HF_ASSERT(mux->queue.head == mux->queue.sent, "no reply is due on a new connection");
    enter(mux, HF__MUX_OPEN);
    mux->previous.replaced = true;
    if (hf__pipeline_awaits_late(&mux->queue))
        hf__event_loop_wake(mux->loop, &mux->late_source);
    else
        drop_previous(mux);
    if (!mux->config->is_redlock_server)
        hf__connection_set_ack_timeout(mux->conn);
    mux->info = *hf__connection_server_info(mux->conn);
    hf__endpoint_note_server(mux->endpoint, &mux->info);
    if (mux->info.has_time)
        atomic_store(&mux->offset_us, mux->info.offset_us);
    snprintf(mux->address, sizeof mux->address, "%s", hf__connection_address(mux->conn));
    mux->last_reply_us = hf__now_us();
    mux->last_trip_us = mux->info.round_trip_us;
    atomic_store(&mux->round_trip_us, mux->last_trip_us);
    atomic_store(&mux->scripts_used, 0);
    atomic_fetch_add(&mux->generation, 1);
}

/* A server that is slower than the server timeout completes no handshake, but can still renew on the old connection. */
static void resume_previous(hf__multiplexer *mux)
{
    if (!hf__silent_has_recovered(&mux->previous))
        return;
    if (!mux->previous.has_renewed && !hf__pipeline_has_renewal(&mux->queue))
        return;
    HF_ASSERT(!hf__mux_has_opened(mux), "a connection that has opened replaces the previous one for good");
    hf__connection_reset(mux->conn);
    mux->conn = mux->previous.conn;
    enter(mux, HF__MUX_OPEN);
    mux->previous = (hf__silent_connection){.conn = NULL};
    mux->reconnect.pause_us = 0;
}

/* When a healthy server would have answered. HF_NEVER_US if no answer is expected, or the endpoint cannot move. */
int64_t hf__multiplexer_answer_due_us(const hf__multiplexer *mux)
{
    int64_t trip_us = atomic_load(&mux->round_trip_us);

    if (mux->endpoint->on_stale == NULL)
        return HF_NEVER_US;
    if (mux->state == HF__MUX_OPENING)
        return mux->started_us + HF__OPENING_TRIPS * trip_us;
    return mux->queue.head < mux->queue.sent ? mux->last_reply_us + trip_us : HF_NEVER_US;
}

static void set_stale_if_silent(hf__multiplexer *mux)
{
    if (hf__reconnect_take_stale(&mux->reconnect, hf__multiplexer_answer_due_us(mux), hf__now_us()))
        hf__connection_set_stale(mux->conn);
}

static void continue_connect(hf__multiplexer *mux, int64_t until_us)
{
    hf__connection *conn = mux->conn;
    struct pollfd   want;
    bool            may_move = mux->endpoint->on_stale != NULL; /* the address may change during the wait */
    int64_t         due_us, slice_us = hf__after_ms(hf__now_us(), HF__SOCKET_SLICE_MS);
    int64_t         before_us = hf__connection_answered_us(conn), gained_us;
    hf_error        err;
    int             state;

    pthread_mutex_unlock(&mux->mutex);
    state = hf__connection_advance(conn, &err);
    gained_us = hf__connection_answered_us(conn) - before_us;
    if (state == HF__CONNECTION_OPENING && until_us > 0 && gained_us == 0) {
        due_us = hf__connection_poll_for(conn, &want);
        if (may_move && slice_us < due_us)
            due_us = slice_us;
        hf__socket_wait(want.fd, want.events, due_us < until_us ? due_us : until_us);
    }
    if (state < 0) {
        hf__connection_set_stale(conn);
        hf__connection_reset(conn);
    }
    pthread_mutex_lock(&mux->mutex);
    if (gained_us > 0)
        hf__pipeline_postpone(&mux->queue, gained_us);
    if (state == HF__CONNECTION_OPEN && mux->state == HF__MUX_OPENING)
        hf__multiplexer_on_connected(mux);
    else if (state == HF__CONNECTION_OPENING)
        set_stale_if_silent(mux);
    if (state >= 0)
        return;
    if (mux->state == HF__MUX_CALLED_OFF) { /* the failure says nothing about the new server */
        forget_conn(mux, HF__MUX_CLOSED);
        return;
    }
    forget_conn(mux, HF__MUX_DOWN);
    mux->cause = err;
    pause_or_fail(mux);
}

/* ---- sending ---- */

/* Moves unsent commands into the connection's buffer. Returns false if it moved none. */
static bool buffer_commands(hf__multiplexer *mux)
{
    hf__command *command;
    size_t       bytes = 0;

    HF_ASSERT(mux->sending && mux->state == HF__MUX_OPEN, "only the sender sends, and only on an open connection");
    if (mux->queue.head < mux->blocked || !hf__pipeline_end_batch(&mux->queue, &mux->info))
        return false;
    if (mux->queue.head == mux->queue.sent) { /* no reply was outstanding */
        mux->last_reply_us = hf__now_us();
        mux->timing = true;
    }
    while (bytes < UNSENT_MAX && mux->queue.head >= mux->blocked &&
           (command = hf__pipeline_unsent(&mux->queue)) != NULL) {
        if (!hf__connection_queue(mux->conn, command->text, command->len))
            break; /* out of memory: retried until the command's deadline */
        bytes += command->len;
        hf__pipeline_sent(&mux->queue);
        if (command->blocks)
            mux->blocked = mux->queue.sent;
        if (command->is_undo)
            mux->undone = mux->queue.sent;
    }
    return bytes > 0;
}

void hf__multiplexer_flush(hf__multiplexer *mux)
{
    hf__connection *conn = mux->conn;
    hf_error        err;
    int             status = HF_OK;

    if (mux->sending || mux->state != HF__MUX_OPEN)
        return;
    if (!mux->unsent && hf__pipeline_unsent(&mux->queue) == NULL)
        return;
    mux->sending = true;
    while ((!mux->unsent && buffer_commands(mux)) || mux->unsent) {
        pthread_mutex_unlock(&mux->mutex);
        status = hf__connection_flush(conn, &err);
        pthread_mutex_lock(&mux->mutex);
        mux->unsent = status == HF_OK && hf__connection_has_unsent(conn);
        if (status < 0 || mux->unsent || mux->state != HF__MUX_OPEN)
            break;
    }
    mux->sending = false;
    if (status < 0)
        hf__multiplexer_give_up(mux, HF__MUX_BROKEN, &err);
    if (mux->unsent || hf__mux_is_given_up(mux))
        hf__event_loop_wake(mux->loop, &mux->source);
}

/* Drops an idle connection that the server has closed, which would otherwise lose a command. No other thread may be
 * the leader. */
void hf__multiplexer_check_idle(hf__multiplexer *mux)
{
    hf__connection *conn = mux->conn;

    if (mux->state != HF__MUX_OPEN || mux->sending || mux->queue.head < mux->queue.sent ||
        hf__now_us() - mux->last_reply_us < IDLE_US || !hf__connection_is_dead(conn))
        return;
    hf__fail(&mux->cause, HF_EUNREACHABLE, "the Redis server %s closed the connection", mux->address);
    forget_conn(mux, HF__MUX_CLOSED);
    hf__connection_reset(conn);
}

/* ---- receiving ---- */

/* The round trip is the lower of the last two measurements, so that one stall does not count. */
static void note_reply(hf__multiplexer *mux)
{
    int64_t now_us = hf__now_us(), trip_us = now_us - mux->last_reply_us;

    if (awaits_replicas(mux))
        mux->held_until_us = now_us + trip_us;
    mux->last_reply_us = now_us;
    if (!mux->timing)
        return;
    atomic_store_explicit(&mux->round_trip_us, MIN(trip_us, mux->last_trip_us), memory_order_relaxed);
    mux->last_trip_us = trip_us;
    mux->timing = false;
}

/* Passes up to BATCH replies to their commands. Returns true if more may be waiting. */
static bool dispatch_replies(hf__multiplexer *mux)
{
    redisReply     *replies[BATCH];
    hf__command    *commands[BATCH];
    hf__connection *conn = mux->conn;
    size_t          count = 0, known = 0;
    hf_error        err;
    int             status = HF_OK;

    pthread_mutex_unlock(&mux->mutex);
    while (count < BATCH && (status = hf__connection_next(conn, &replies[count], &err)) == HF_OK &&
           replies[count] != NULL)
        count++;
    pthread_mutex_lock(&mux->mutex);
    if (count > 0) /* after a wrong length, the parser swallows all later replies */
        note_reply(mux);
    if (mux->state == HF__MUX_MOVED) { /* replies from the old server do not count */
        for (size_t i = 0; i < count; i++)
            freeReplyObject(replies[i]);
        return false;
    }
    while (known < count && hf__pipeline_answered(&mux->queue, &commands[known]))
        known++;
    pthread_mutex_unlock(&mux->mutex);
    for (size_t i = 0; i < count; i++) {
        if (i < known && commands[i] != NULL)
            commands[i]->done(commands[i], replies[i], NULL);
        else
            freeReplyObject(replies[i]);
    }
    pthread_mutex_lock(&mux->mutex);
    if (known < count)
        status = hf__fail(&err, HF_EUNREACHABLE, "the Redis server %s sent an unsolicited reply", mux->address);
    if (status < 0)
        hf__multiplexer_give_up(mux, HF__MUX_BROKEN, &err);
    wake_finished(mux);
    return status == HF_OK && count == BATCH;
}

static void receive(hf__multiplexer *mux, int64_t until_us)
{
    hf__connection *conn = mux->conn;
    hf_error        err;
    int             filled;

    until_us = MIN(until_us, hf__mux_silent_from_us(mux));
    pthread_mutex_unlock(&mux->mutex);
    filled = hf__connection_fill(conn, until_us, &err);
    pthread_mutex_lock(&mux->mutex);
    if (mux->state == HF__MUX_MOVED)
        return;
    if (filled > 0) {
        while (dispatch_replies(mux) && mux->state == HF__MUX_OPEN)
            ;
        return;
    }
    if (filled < 0) {
        hf__multiplexer_give_up(mux, HF__MUX_BROKEN, &err);
        return;
    }
    set_stale_if_silent(mux);
    if (hf__now_us() >= hf__mux_silent_from_us(mux)) {
        hf__fail(&err, HF_EUNREACHABLE, "the Redis server %s did not answer for %lld ms", mux->address,
                 (long long)mux->config->server_timeout_ms);
        hf__multiplexer_give_up(mux, HF__MUX_SILENT, &err);
    }
}

void hf__multiplexer_step(hf__multiplexer *mux, int64_t until_us, bool readable)
{
    bool blocked;

    HF_ASSERT(mux->leading, "only the leader connects and reads");
    resume_previous(mux);
    hf__multiplexer_check_idle(mux);
    if (mux->conn == NULL)
        start_connect(mux, until_us);
    if (mux->state == HF__MUX_OPENING)
        continue_connect(mux, until_us);
    if (mux->conn == NULL || mux->state == HF__MUX_OPENING)
        return;
    hf__multiplexer_flush(mux);
    blocked = mux->queue.head < mux->blocked;
    if (mux->state == HF__MUX_OPEN && readable)
        receive(mux, until_us);
    if (blocked)
        hf__multiplexer_flush(mux);
    tear_down(mux);
}

/* Completes the commands that await replies on the previous connection. Returns true if more may be waiting. */
static bool dispatch_late_replies(hf__multiplexer *mux)
{
    redisReply  *replies[LATE_BATCH];
    uint64_t     first = mux->previous.received + 1;
    size_t       count;
    bool         works = hf__silent_read(&mux->previous, replies, LATE_BATCH, &count);
    hf__command *list = count > 0 ? hf__pipeline_take_late(&mux->queue, first, mux->previous.received) : NULL;

    mux->previous.has_renewed |= list != NULL;
    if (!works)
        drop_previous(mux);
    pthread_mutex_unlock(&mux->mutex);
    while (list != NULL) {
        hf__command *command = list;
        redisReply  *reply = replies[command->late_reply - first];

        replies[command->late_reply - first] = NULL;
        list = command->next;
        command->done(command, reply, NULL);
    }
    for (size_t i = 0; i < count; i++)
        freeReplyObject(replies[i]);
    pthread_mutex_lock(&mux->mutex);
    wake_finished(mux);
    return count == LATE_BATCH;
}

/* Only the event loop reads the previous connection. */
int64_t hf__multiplexer_late_step(void *arg, struct pollfd *poll)
{
    hf__multiplexer *mux = arg;
    int64_t          due_us = HF_NEVER_US;

    pthread_mutex_lock(&mux->mutex);
    if (hf__silent_is_readable(&mux->previous) && dispatch_late_replies(mux))
        due_us = 0;
    if (mux->previous.replaced && !hf__pipeline_awaits_late(&mux->queue))
        drop_previous(mux);
    if (hf__silent_has_recovered(&mux->previous))
        hf__event_loop_wake(mux->loop, &mux->source);
    if (mux->previous.replaced)
        due_us = MIN(due_us, hf__after_ms(hf__now_us(), LATE_CHECK_MS));
    poll->fd = hf__silent_is_readable(&mux->previous) ? hf__connection_fd(mux->previous.conn) : -1;
    poll->events = poll->fd >= 0 && hf__connection_has_unsent(mux->previous.conn) ? POLLIN | POLLOUT : POLLIN;
    pthread_mutex_unlock(&mux->mutex);
    return due_us;
}
