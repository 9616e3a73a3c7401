/* SPDX-License-Identifier: MIT */
/*
 * The thread leads each multiplexer that has no leader, sends on all of them, and then waits in one poll(). Where
 * another thread leads, it is a follower. It is woken through a wakeup, because it sleeps in poll() and not in a
 * park.
 */
#include "stores/redis/connection/group.h"

#include <poll.h>
#include <time.h>

#include "base/os/poll.h"
#include "base/time/clock.h"
#include "stores/redis/connection/multiplexer_io.h"

#define DEFER_US (5 * HF_US_PER_MS)
#define SLICE_US (100 * HF_US_PER_MS) /* poll()'s clock stops in suspend, and a multiplexer may shut down */

typedef struct member {
    hf__multiplexer *mux;
    hf__follower     follower;
    struct pollfd    want;
    int64_t          due_us; /* next deadline of a command or of connecting */
    bool             leads;
} member;

typedef struct driver {
    const hf__group *group;
    member           members[HF__GROUP_MAX];
    int64_t          decide_us; /* HF_NEVER_US until the request is ready */
    bool             follows;   /* another thread leads at least one multiplexer */
} driver;

/* Works out what to poll for on one multiplexer, and until when. */
static void update_poll(member *m)
{
    hf__multiplexer *mux = m->mux;

    m->want = (struct pollfd){.fd = -1};
    m->due_us = mux->queue.due_us;
    if (m->leads && mux->conn == NULL && mux->queue.head < mux->queue.tail && mux->reconnect.pause_us < m->due_us)
        m->due_us = mux->reconnect.pause_us; /* the next connection attempt */
    if (!m->leads || mux->conn == NULL)
        return;
    if (hf__mux_is_unfinished(mux)) {
        int64_t next_us = hf__connection_poll_for(mux->conn, &m->want);
        m->due_us = next_us < m->due_us ? next_us : m->due_us;
        return;
    }
    if (mux->queue.head < mux->queue.tail)
        m->want.events = POLLIN;
    if (mux->unsent)
        m->want.events |= POLLOUT;
    if (m->want.events != 0)
        m->want.fd = hf__connection_fd(mux->conn);
}

/* Takes the lead if it is free, and registers as a follower otherwise. The caller holds the mutex. */
static void lead_or_follow(driver *d, member *m)
{
    hf__multiplexer *mux = m->mux;

    if (!m->leads && !mux->leading) {
        if (m->follower.listed)
            hf__multiplexer_remove_follower(mux, &m->follower);
        mux->leading = m->leads = true;
    }
    d->follows = d->follows || !m->leads;
    if (m->leads || m->follower.listed)
        return;
    m->follower.listed = true;
    DL_APPEND(mux->followers, &m->follower);
}

static void step_member(driver *d, member *m)
{
    hf__multiplexer *mux = m->mux;

    pthread_mutex_lock(&mux->mutex);
    lead_or_follow(d, m);
    if (mux->queue.due_us <= hf__now_us())
        hf__multiplexer_expire(mux);
    if (m->leads)
        hf__multiplexer_step(mux, 0, m->want.revents != 0);
    else
        hf__multiplexer_flush(mux);
    update_poll(m);
    pthread_mutex_unlock(&mux->mutex);
}

/* Sends the commands that completions submitted in this iteration, before the thread waits. */
static void flush_all(driver *d)
{
    for (size_t i = 0; i < d->group->count; i++) {
        hf__multiplexer *mux = d->members[i].mux;
        if (!d->members[i].leads)
            continue;
        pthread_mutex_lock(&mux->mutex);
        hf__multiplexer_flush(mux);
        update_poll(&d->members[i]);
        pthread_mutex_unlock(&mux->mutex);
    }
}

/* Decides a ready request after the linger time, or at once if another thread reads some of the remaining replies. */
static void decide_in_time(driver *d)
{
    const hf__group *group = d->group;

    if (atomic_load(group->finished) || !atomic_load(group->ready))
        return;
    int64_t now_us = hf__now_us(), linger_us = (now_us - group->started_us) / 2;
    if (d->decide_us == HF_NEVER_US)
        d->decide_us = d->follows ? now_us : now_us + (linger_us < group->linger_us ? linger_us : group->linger_us);
    if (now_us >= d->decide_us)
        group->decide(group->arg);
}

static bool is_over(const driver *d)
{
    return atomic_load(d->group->finished) || hf__now_us() >= d->group->until_us;
}

static void wait_for_any(driver *d)
{
    const hf__group *group = d->group;
    struct pollfd    fds[HF__GROUP_MAX + 1];
    int64_t          left_us, until_us = group->until_us < d->decide_us ? group->until_us : d->decide_us;

    for (size_t i = 0; i < group->count; i++) {
        d->members[i].want.revents = 0;
        fds[i] = d->members[i].want;
        if (d->members[i].due_us < until_us)
            until_us = d->members[i].due_us;
    }
    fds[group->count] = (struct pollfd){.fd = d->follows ? group->wakeup.fd : -1, .events = POLLIN};
    left_us = until_us - hf__now_us();
    left_us = left_us > SLICE_US ? SLICE_US : left_us;
    if (hf__poll(fds, group->count + 1, left_us) <= 0)
        return;
    for (size_t i = 0; i < group->count; i++)
        d->members[i].want.revents = fds[i].revents;
    if (fds[group->count].revents != 0)
        hf__wakeup_clear(&group->wakeup);
}

/* If only replies that their driver no longer needs are pending, the event loop reads them a little later, unless
 * the next driver does. This avoids waking the loop after every round. The caller holds the mutex. */
static bool defer_reading(hf__multiplexer *mux)
{
    const hf__pipeline *queue = &mux->queue;

    if (mux->followers != NULL || mux->state != HF__MUX_OPEN || mux->unsent)
        return false;
    if (queue->head == queue->tail || queue->sent < queue->tail || mux->plan.undriven > queue->head)
        return false;
    mux->plan.defer_until_us = hf__now_us() + DEFER_US;
    if (mux->plan.due_us > mux->plan.defer_until_us)
        hf__event_loop_wake(mux->loop, &mux->source);
    return true;
}

static void leave_member(member *m, bool finished)
{
    hf__multiplexer *mux = m->mux;

    pthread_mutex_lock(&mux->mutex);
    if (m->follower.listed)
        hf__multiplexer_remove_follower(mux, &m->follower);
    if (m->leads)
        mux->leading = false;
    if (!m->leads || !finished || !defer_reading(mux))
        hf__multiplexer_pass_lead(mux);
    pthread_mutex_unlock(&mux->mutex);
    atomic_fetch_sub(&mux->drivers, 1);
}

static void run(driver *d)
{
    size_t count = d->group->count;

    for (decide_in_time(d); !is_over(d); decide_in_time(d)) {
        d->follows = false;
        for (size_t i = 0; i < count; i++)
            step_member(d, &d->members[i]);
        decide_in_time(d);
        if (is_over(d))
            return;
        flush_all(d);
        wait_for_any(d);
    }
}

void hf__group_drive(const hf__group *group)
{
    driver d = {.group = group, .decide_us = HF_NEVER_US};

    for (size_t i = 0; i < group->count; i++) {
        d.members[i] = (member){.mux = group->muxes[i],
                                .follower = {.finished = group->finished, .wakeup = &group->wakeup},
                                .want = {.fd = -1},
                                .due_us = HF_NEVER_US};
        atomic_fetch_add(&group->muxes[i]->drivers, 1);
    }
    run(&d);
    for (size_t i = 0; i < group->count; i++)
        leave_member(&d.members[i], atomic_load(group->finished));
}
