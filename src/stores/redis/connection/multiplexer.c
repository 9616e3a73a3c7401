/* SPDX-License-Identifier: MIT */
/*
 * Decides which thread does the I/O of multiplexer_io.h. First read the states and roles in multiplexer_state.h.
 *
 * Static functions are called with the mutex held, unless they take it themselves. They may release it temporarily.
 */
#include "stores/redis/connection/multiplexer.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/time/clock.h"
#include "stores/redis/connection/lending.h"
#include "stores/redis/connection/multiplexer_io.h"
#include "stores/redis/net/unsafe.h"

#define RECHECK_US (2 * HF_US_PER_MS)

/* While this many commands await replies, and replies keep coming, the next commands gather for one write. The next
 * reply sends them, or else the event loop's timer. */
#define BUSY_COMMANDS 4
#define GATHER_US HF_US_PER_MS

/* After a command that no caller drives, the event loop polls the connection for this long. The next such command then
 * need not wake it. */
#define WATCH_US (100 * HF_US_PER_MS)

static bool is_busy(const hf__multiplexer *mux)
{
    return mux->queue.sent - mux->queue.head >= BUSY_COMMANDS;
}

/* ---- the event source ---- */

/* The event loop polls for replies and connection progress only if there is no leader. It always polls for POLLOUT
 * if data is unsent. */
static int64_t loop_poll_for(hf__multiplexer *mux, struct pollfd *want)
{
    int64_t due_us = mux->queue.due_us, stale_us;

    want->fd = -1;
    if (mux->conn == NULL || (mux->leading && !mux->unsent))
        return due_us;
    stale_us = hf__reconnect_stale_us(&mux->reconnect, hf__multiplexer_answer_due_us(mux));
    if (hf__mux_is_unfinished(mux)) {
        int64_t next_us = hf__connection_poll_for(mux->conn, want);
        due_us = next_us < due_us ? next_us : due_us;
        return stale_us < due_us ? stale_us : due_us;
    }
    want->events = 0;
    if (mux->unsent)
        want->events |= POLLOUT;
    if (!mux->leading && mux->queue.head < mux->queue.tail)
        want->events |= POLLIN;
    if (want->events != 0)
        want->fd = hf__connection_fd(mux->conn);
    if (!mux->leading)
        due_us = MIN(due_us, hf__mux_silent_from_us(mux));
    if (!mux->leading && stale_us < due_us)
        due_us = stale_us;
    if (!mux->leading && is_busy(mux) && mux->last_reply_us + GATHER_US > hf__now_us())
        due_us = MIN(due_us, mux->last_reply_us + GATHER_US);
    return due_us;
}

/* The last driver has left, and no thread waits for the pending replies. The next driver can read them along the
 * way. */
static bool reading_is_deferred(const hf__multiplexer *mux)
{
    return !mux->leading && mux->state == HF__MUX_OPEN && !mux->unsent && mux->plan.defer_until_us > hf__now_us();
}

/* Input that no command awaits is left for the next leader. It would wake the loop again and again, so it ends the
 * watch. */
static void end_watch_at_stray_input(hf__multiplexer *mux, const struct pollfd *poll)
{
    if (poll->revents != 0 && (mux->leading || mux->queue.head == mux->queue.tail))
        mux->plan.watch_until_us = 0;
}

static void watch_if_recently_used(hf__multiplexer *mux, struct pollfd *poll)
{
    if (mux->state != HF__MUX_OPEN || mux->leading || mux->unsent || mux->plan.watch_until_us <= hf__now_us())
        return;
    *poll = (struct pollfd){.fd = hf__connection_fd(mux->conn), .events = POLLIN};
    mux->plan.due_us = MIN(mux->plan.due_us, mux->plan.watch_until_us);
    mux->plan.reads = true;
}

/* Whether all commands are sent, and the event loop will see their replies and deadlines without a wake. */
static bool loop_is_prepared(hf__multiplexer *mux)
{
    struct pollfd want;

    return mux->plan.reads && mux->queue.sent == mux->queue.tail && mux->plan.due_us <= loop_poll_for(mux, &want);
}

/* Does the I/O that is possible without a wait. The caller leaves the remaining work to the event loop. */
static void lead_once(hf__multiplexer *mux)
{
    HF_ASSERT(!mux->leading, "there is one leader at most");
    mux->leading = true;
    hf__multiplexer_step(mux, 0, true);
    hf__multiplexer_flush(mux); /* what has gathered meanwhile */
    mux->leading = false;
    if (mux->followers != NULL)
        hf__multiplexer_pass_lead(mux);
}

static int64_t loop_step(void *arg, struct pollfd *poll)
{
    hf__multiplexer *mux = arg;

    pthread_mutex_lock(&mux->mutex);
    mux->plan.reads = false;
    end_watch_at_stray_input(mux, poll);
    hf__multiplexer_expire(mux);
    hf__lending_review(mux);
    if (mux->lending.is_active || reading_is_deferred(mux)) {
        poll->fd = -1;
        mux->plan.due_us =
            MIN(mux->lending.is_active ? mux->lending.until_us : mux->plan.defer_until_us, mux->queue.due_us);
        pthread_mutex_unlock(&mux->mutex);
        return mux->plan.due_us;
    }
    if (mux->leading)
        hf__multiplexer_flush(mux);
    else if (hf__mux_has_work(mux))
        lead_once(mux);
    mux->plan.due_us = loop_poll_for(mux, poll);
    watch_if_recently_used(mux, poll);
    /* There is work but no descriptor to poll: a connection must be opened, or a broken one torn down. */
    if (!mux->leading && (hf__mux_is_given_up(mux) || (mux->conn == NULL && hf__mux_has_work(mux))))
        mux->plan.due_us = MIN(mux->plan.due_us, mux->reconnect.pause_us);
    pthread_mutex_unlock(&mux->mutex);
    return mux->plan.due_us;
}

/* ---- opening and closing ---- */

static hf__multiplexer *mux_new(const hf__redis_config *config, hf__endpoint *endpoint, const hf_store_env *env,
                                hf__event_loop *loop)
{
    hf__multiplexer *mux = calloc(1, sizeof *mux);

    if (mux == NULL)
        return NULL;
    mux->config = config;
    mux->endpoint = endpoint;
    mux->env = env;
    mux->loop = loop;
    mux->source.step = loop_step;
    mux->source.arg = mux;
    mux->late_source = (hf__event_source){.step = hf__multiplexer_late_step, .arg = mux};
    mux->plan.due_us = HF_NEVER_US;
    pthread_mutex_init(&mux->mutex, NULL);
    hf__pipeline_init(&mux->queue);
    /* Until the server reports its time, assume that it has the same wall clock. */
    atomic_init(&mux->offset_us, hf__wall_us() - hf__now_us());
    return mux;
}

static void free_mux(hf__multiplexer *mux)
{
    hf__poll_set_free(mux->borrower);
    hf__pipeline_finish(&mux->queue);
    pthread_mutex_destroy(&mux->mutex);
    free(mux);
}

int hf__multiplexer_new(hf__multiplexer **result, const hf__redis_config *config, hf__endpoint *endpoint,
                        const hf_store_env *env, hf__event_loop *loop, int64_t deadline_us, hf_error *err)
{
    hf__multiplexer *mux = mux_new(config, endpoint, env, loop);
    int              status;

    *result = NULL;
    if (mux == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a connection to Redis");
    status = hf__connection_open(&mux->conn, config, endpoint, deadline_us, err);
    if (status != HF_OK) {
        free_mux(mux);
        return status;
    }
    mux->state = HF__MUX_OPENING;
    hf__multiplexer_on_connected(mux);
    atomic_store(&mux->generation, 0);
    hf__event_loop_add(loop, &mux->source);
    hf__event_loop_add(loop, &mux->late_source);
    *result = mux;
    return HF_OK;
}

int hf__multiplexer_new_lazy(hf__multiplexer **result, const hf__redis_config *config, hf__endpoint *endpoint,
                             const hf_store_env *env, hf__event_loop *loop, hf_error *err)
{
    hf__multiplexer *mux = mux_new(config, endpoint, env, loop);

    *result = mux;
    if (mux == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a connection to Redis");
    if (config->path != NULL || config->host_count > 0)
        snprintf(mux->address, sizeof mux->address, "%s", config->path != NULL ? config->path : config->hosts[0].name);
    hf__event_loop_add(loop, &mux->source);
    hf__event_loop_add(loop, &mux->late_source);
    return HF_OK;
}

/* Fails pending commands until all drivers have left. */
static void drain(hf__multiplexer *mux)
{
    const struct timespec moment = {.tv_nsec = 1000000};
    hf_error              err;

    hf__fail(&err, HF_ECLOSED, "the client was closed");
    do {
        pthread_mutex_lock(&mux->mutex);
        hf__multiplexer_fail_commands(mux, hf__pipeline_take_all(&mux->queue), &err);
        pthread_mutex_unlock(&mux->mutex);
    } while (atomic_load(&mux->drivers) > 0 && nanosleep(&moment, NULL) <= 0);
}

void hf__multiplexer_shutdown(hf__multiplexer *mux)
{
    if (mux == NULL || mux->closing)
        return;
    hf__event_loop_remove(mux->loop, &mux->source);
    hf__event_loop_remove(mux->loop, &mux->late_source);
    pthread_mutex_lock(&mux->mutex);
    mux->closing = true;
    if (hf__mux_has_opened(mux) && mux->leading)
        hf__connection_interrupt(mux->conn);
    pthread_mutex_unlock(&mux->mutex);
    drain(mux);
}

void hf__multiplexer_free(hf__multiplexer *mux)
{
    if (mux == NULL)
        return;
    hf__multiplexer_shutdown(mux);
    HF_ASSERT(!mux->leading && !mux->sending && mux->followers == nullptr,
              "no thread uses a multiplexer that is freed");
    if (mux->queue.head < mux->queue.sent)
        hf__connection_reset(mux->conn);
    else
        hf__connection_close(mux->conn);
    hf__silent_finish(&mux->previous);
    free_mux(mux);
}

/* ---- submitting ---- */

static bool enqueue(hf__multiplexer *mux, hf__command *const *commands, size_t count)
{
    if (mux->closing || !hf__pipeline_reserve(&mux->queue, count))
        return false;
    for (size_t i = 0; i < count; i++) {
        commands[i]->maybe_sent = false;
        commands[i]->late_reply = 0;
        hf__pipeline_add(&mux->queue, commands[i]);
    }
    return true;
}

static bool must_wake_loop(hf__multiplexer *mux, bool is_lent)
{
    if (is_lent)
        return mux->plan.reads || MIN(mux->lending.until_us, mux->queue.due_us) < mux->plan.due_us;
    return mux->leading ? mux->queue.due_us < mux->plan.due_us : !loop_is_prepared(mux);
}

/* Sends the commands that no caller drives, or makes sure that the event loop does. */
static void send_undriven(hf__multiplexer *mux)
{
    mux->plan.undriven = mux->queue.tail;
    mux->plan.defer_until_us = 0;
    mux->plan.watch_until_us = hf__now_us() + WATCH_US;
    if (is_busy(mux) && mux->plan.due_us <= hf__now_us() + GATHER_US)
        return;
    if (!mux->leading)
        hf__multiplexer_check_idle(mux);
    if (mux->leading || mux->queue.head == mux->queue.sent) /* or else the event loop sends many in one write */
        hf__multiplexer_flush(mux);
    if (must_wake_loop(mux, hf__lending_begin(mux)))
        hf__event_loop_wake(mux->loop, &mux->source);
}

void hf__multiplexer_submit_all(hf__multiplexer *mux, hf__command *const *commands, size_t count, bool driven)
{
    hf_error err;
    bool     taken;

    if (count == 0)
        return;
    pthread_mutex_lock(&mux->mutex);
    taken = enqueue(mux, commands, count);
    hf__multiplexer_send_releases_on_previous(mux, commands, count);
    if (taken && !driven)
        send_undriven(mux);
    pthread_mutex_unlock(&mux->mutex);
    if (taken)
        return;
    hf__fail(&err, HF_EEXHAUSTED, "out of memory for a command, or the client is being closed");
    for (size_t i = 0; i < count; i++) {
        commands[i]->maybe_sent = false;
        commands[i]->done(commands[i], NULL, &err);
    }
}

void hf__multiplexer_submit(hf__multiplexer *mux, hf__command *command, bool driven)
{
    hf__multiplexer_submit_all(mux, &command, 1, driven);
}

/* ---- driving ---- */

/* Sleeps while another thread leads. Returns true, with the mutex released, if the command has finished. */
static bool follow(hf__multiplexer *mux, const atomic_bool *finished, int64_t until_us)
{
    hf__follower me = {.finished = finished, .listed = true};
    int          state;

    DL_APPEND(mux->followers, &me);
    pthread_mutex_unlock(&mux->mutex);
    state = hf__park_sleep(&me.park, until_us);
    if (state == HF__FOLLOWER_FINISHED)
        return true;
    pthread_mutex_lock(&mux->mutex);
    if (me.listed)
        hf__multiplexer_remove_follower(mux, &me);
    return false;
}

/* *until_us may move while the mutex is released. */
static void drive(hf__multiplexer *mux, const atomic_bool *finished, const int64_t *until_us)
{
    bool unlocked = false;

    atomic_fetch_add(&mux->drivers, 1);
    pthread_mutex_lock(&mux->mutex);
    while (!unlocked && !atomic_load(finished)) {
        int64_t now_us = hf__now_us();
        bool    late = now_us >= *until_us;

        if (late)
            hf__multiplexer_expire(mux);
        else if (mux->leading)
            hf__multiplexer_flush(mux);
        if (atomic_load(finished))
            break;

        if (late || mux->closing || mux->queue.head == mux->queue.tail) {
            /* Another thread is about to call the command's done(). This one may then leave without the mutex. */
            if (hf__mux_has_work(mux) && !mux->closing)
                hf__multiplexer_pass_lead(mux);
            unlocked = follow(mux, finished, now_us + RECHECK_US);
        } else if (mux->leading) {
            unlocked = follow(mux, finished, *until_us);
        } else {
            mux->leading = true;
            do
                hf__multiplexer_step(mux, *until_us, true);
            while (!atomic_load(finished) && mux->queue.head < mux->queue.tail && !mux->closing &&
                   hf__now_us() < *until_us);
            mux->leading = false;
        }
    }
    if (!unlocked) {
        hf__multiplexer_pass_lead(mux);
        pthread_mutex_unlock(&mux->mutex);
    }
    atomic_fetch_sub(&mux->drivers, 1);
}

void hf__multiplexer_drive(hf__multiplexer *mux, const atomic_bool *finished, int64_t until_us)
{
    drive(mux, finished, &until_us);
}

int hf__multiplexer_share_input(hf__multiplexer *mux, int fd)
{
    hf__poll_set *set = hf__poll_set_new();

    if (set == NULL || hf__poll_set_fd(set) < 0 || !hf__poll_set_add(set, fd, true, 0)) {
        hf__poll_set_free(set);
        return -1;
    }
    atomic_store(&mux->borrower, set);
    return hf__poll_set_fd(set);
}

/* Input that this thread cannot read would wake the program again and again, so it ends the lending. */
void hf__multiplexer_read_input(hf__multiplexer *mux)
{
    pthread_mutex_lock(&mux->mutex);
    bool was_lent = mux->lending.is_active;
    hf__lending_review(mux);
    if (mux->lending.is_active && !mux->leading && mux->queue.head < mux->queue.sent)
        lead_once(mux);
    else
        hf__lending_end(mux);
    hf__lending_review(mux);
    if (was_lent && !mux->lending.is_active && mux->queue.head < mux->queue.tail)
        hf__event_loop_wake(mux->loop, &mux->source);
    pthread_mutex_unlock(&mux->mutex);
}

typedef struct blocking_call {
    hf__command command;
    redisReply *reply;
    hf_error   *err;
    atomic_bool finished;
} blocking_call;

static void call_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    blocking_call *call = command->owner;

    call->reply = reply;
    if (reply == NULL && call->err != NULL)
        *call->err = *err;
    atomic_store(&call->finished, true);
}

redisReply *hf__multiplexer_call(hf__multiplexer *mux, const char *text, size_t len, int64_t deadline_us, hf_error *err)
{
    blocking_call call = {.command = {.text = text, .len = len, .deadline_us = deadline_us, .done = call_done},
                          .err = err};

    call.command.owner = &call;
    call.command.patient = true;
    hf__multiplexer_submit(mux, &call.command, true);
    drive(mux, &call.finished, &call.command.deadline_us);
    return call.reply;
}

/* ---- server state ---- */

bool hf__multiplexer_is_open(hf__multiplexer *mux)
{
    bool open;

    pthread_mutex_lock(&mux->mutex);
    open = mux->state == HF__MUX_OPEN;
    pthread_mutex_unlock(&mux->mutex);
    return open;
}

void hf__multiplexer_reconnect(hf__multiplexer *mux, const char *reason)
{
    hf_error err;

    pthread_mutex_lock(&mux->mutex);
    hf__fail(&err, HF_EUNREACHABLE, "the Redis server %s %s", mux->address, reason);
    hf__multiplexer_give_up(mux, HF__MUX_BROKEN, &err);
    if (!mux->leading)
        hf__event_loop_wake(mux->loop, &mux->source);
    pthread_mutex_unlock(&mux->mutex);
}

void hf__multiplexer_switch_server(hf__multiplexer *mux, const hf_error *cause)
{
    pthread_mutex_lock(&mux->mutex);
    hf__multiplexer_leave_server(mux, cause);
    mux->previous.server_moved = true;
    hf__pipeline_forget_late(&mux->queue);
    hf__reconnect_reset(&mux->reconnect);
    mux->info.run_id[0] = '\0'; /* the listener may reach the new server first */
    if (!mux->leading)
        hf__event_loop_wake(mux->loop, &mux->source);
    pthread_mutex_unlock(&mux->mutex);
}

void hf__multiplexer_abandon(hf__multiplexer *mux, const hf_error *cause)
{
    hf__multiplexer_switch_server(mux, cause);
    pthread_mutex_lock(&mux->mutex);
    hf__multiplexer_fail_commands(mux, hf__pipeline_take_all(&mux->queue), cause);
    pthread_mutex_unlock(&mux->mutex);
}

void hf__multiplexer_server_info(hf__multiplexer *mux, hf__server_info *info)
{
    pthread_mutex_lock(&mux->mutex);
    *info = mux->info;
    pthread_mutex_unlock(&mux->mutex);
}

int hf__multiplexer_refuse_if_unsafe(hf__multiplexer *mux, hf_error *err)
{
    pthread_mutex_lock(&mux->mutex);
    int status = hf__refuse_if_unsafe(&mux->info, mux->config, mux->address, err);
    pthread_mutex_unlock(&mux->mutex);
    return status;
}

uint64_t hf__multiplexer_generation(const hf__multiplexer *mux)
{
    return atomic_load(&mux->generation);
}

int64_t hf__multiplexer_round_trip_us(const hf__multiplexer *mux)
{
    return atomic_load(&mux->round_trip_us);
}

bool hf__multiplexer_take_first_use(hf__multiplexer *mux, const hf__script *script)
{
    uint64_t bit = UINT64_C(1) << script->index;

    return (atomic_load(&mux->scripts_used) & bit) == 0 && (atomic_fetch_or(&mux->scripts_used, bit) & bit) == 0;
}

bool hf__multiplexer_take_reload(hf__multiplexer *mux, const hf__script *script, int64_t sent_us)
{
    if (atomic_load(&mux->reloaded_us[script->index]) > sent_us)
        return false;
    atomic_store(&mux->reloaded_us[script->index], hf__now_us());
    return true;
}

int64_t hf__multiplexer_offset_us(const hf__multiplexer *mux)
{
    return atomic_load(&mux->offset_us);
}

/* The server read its clock between sent_us and now. An estimate that is consistent with that is kept. */
void hf__multiplexer_update_clock(hf__multiplexer *mux, int64_t server_us, int64_t sent_us)
{
    int64_t now_us = hf__now_us(), offset_us = atomic_load(&mux->offset_us);

    if (offset_us > server_us - sent_us || offset_us < server_us - now_us)
        atomic_store(&mux->offset_us, server_us - (sent_us + (now_us - sent_us) / 2));
}

const char *hf__multiplexer_address(hf__multiplexer *mux, char *text, size_t size)
{
    pthread_mutex_lock(&mux->mutex);
    snprintf(text, size, "%s", mux->address);
    pthread_mutex_unlock(&mux->mutex);
    return text;
}
