/* SPDX-License-Identifier: MIT */
/* The mutex guards the list of sources and `stepping`. It is never held during a step. See event_loop.h. */
#include "stores/net/event_loop.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>

#include <utlist.h>

#include "base/array.h"
#include "base/error.h"
#include "base/os/poll.h"
#include "base/os/wakeup.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"

#define INITIAL_CAPACITY 8
#define FALLBACK_POLL_MS 100 /* timeout if the poll set cannot grow to hold all sources */

struct hf__event_loop {
    pthread_t         thread;
    hf__wakeup        wakeup;       /* interrupts the poll */
    atomic_bool       wake_pending; /* `wakeup` was set since the last poll */
    atomic_bool       stop;
    pthread_mutex_t   mutex;
    pthread_cond_t    stepped;
    hf__event_source *sources;
    hf__event_source *stepping;

    /* Private to the loop's thread. */
    uint64_t       round;
    struct pollfd *fds; /* the wakeup, then the sources' descriptors */
    size_t         capacity;
};

static void wake(hf__event_loop *loop)
{
    if (!atomic_exchange(&loop->wake_pending, true))
        hf__wakeup_set(&loop->wakeup);
}

/* Clears the wakeup before the flag. The steps that follow pick up a wake between the two. */
static void clear_wake(hf__event_loop *loop)
{
    hf__wakeup_clear(&loop->wakeup);
    atomic_store(&loop->wake_pending, false);
}

/* Returns the next source that has work in this iteration. The caller holds the mutex. */
static hf__event_source *next_source(hf__event_loop *loop, int64_t now_us)
{
    hf__event_source *source;

    DL_FOREACH (loop->sources, source) {
        if (source->round == loop->round)
            continue;
        source->round = loop->round;
        if (atomic_exchange(&source->woken, false) || source->poll.revents != 0 || source->due_us <= now_us)
            return source;
    }
    return NULL;
}

static void step_sources(hf__event_loop *loop)
{
    int64_t now_us = hf__now_us();

    pthread_mutex_lock(&loop->mutex);
    loop->round++;
    while ((loop->stepping = next_source(loop, now_us)) != NULL) {
        hf__event_source *source = loop->stepping;
        pthread_mutex_unlock(&loop->mutex);
        source->due_us = source->step(source->arg, &source->poll);
        pthread_mutex_lock(&loop->mutex);
        loop->stepping = NULL;
        pthread_cond_broadcast(&loop->stepped);
    }
    pthread_mutex_unlock(&loop->mutex);
}

/* Fills loop->fds from the current sources and sets *due_us. Returns the number of descriptors. */
static size_t build_poll_set(hf__event_loop *loop, int64_t *due_us)
{
    hf__event_source *source;
    size_t            count = 1;

    *due_us = HF_NEVER_US;
    loop->fds[0] = (struct pollfd){.fd = loop->wakeup.fd, .events = POLLIN};
    pthread_mutex_lock(&loop->mutex);
    DL_FOREACH (loop->sources, source) {
        if (source->due_us < *due_us)
            *due_us = source->due_us;
        source->poll.revents = 0;
        if (source->poll.fd < 0)
            continue;
        if (HF_RESERVE(loop->fds, loop->capacity, count + 1))
            loop->fds[count++] = source->poll;
        else if (*due_us > hf__after_ms(hf__now_us(), FALLBACK_POLL_MS))
            *due_us = hf__after_ms(hf__now_us(), FALLBACK_POLL_MS);
    }
    pthread_mutex_unlock(&loop->mutex);
    return count;
}

/* Matches by descriptor, because sources may have been added or removed during the poll. */
static void distribute_events(hf__event_loop *loop, size_t count)
{
    hf__event_source *source;

    pthread_mutex_lock(&loop->mutex);
    for (size_t i = 1; i < count; i++)
        DL_FOREACH (loop->sources, source)
            if (loop->fds[i].revents != 0 && source->poll.fd == loop->fds[i].fd)
                source->poll.revents = loop->fds[i].revents;
    pthread_mutex_unlock(&loop->mutex);
}

/* poll()'s clock stops during suspend, so long waits are cut into slices. An idle loop sleeps without a timeout. */
static void poll_sources(hf__event_loop *loop)
{
    int64_t due_us, left_us;
    size_t  count = build_poll_set(loop, &due_us);

    left_us = due_us - hf__now_us();
    if (left_us > HF_WAIT_SLICE_MS * HF_US_PER_MS)
        left_us = HF_WAIT_SLICE_MS * HF_US_PER_MS;
    if (hf__poll(loop->fds, count, due_us == HF_NEVER_US ? HF_NEVER_US : left_us) <= 0)
        return;
    distribute_events(loop, count);
    if (loop->fds[0].revents != 0)
        clear_wake(loop);
}

static void *run(void *arg)
{
    hf__event_loop *loop = arg;

    while (!atomic_load(&loop->stop)) {
        step_sources(loop);
        poll_sources(loop);
    }
    return NULL;
}

int hf__event_loop_open(hf__event_loop **result, const char *thread_name, hf_error *err)
{
    hf__event_loop *loop = calloc(1, sizeof *loop);
    int             sys;

    *result = NULL;
    if (loop == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for an event loop");
    pthread_mutex_init(&loop->mutex, NULL);
    pthread_cond_init(&loop->stepped, NULL);
    loop->capacity = INITIAL_CAPACITY;
    loop->fds = calloc(loop->capacity, sizeof *loop->fds);
    if (!hf__wakeup_open(&loop->wakeup) || loop->fds == NULL)
        sys = loop->fds == NULL ? ENOMEM : errno;
    else
        sys = hf__thread_start(&loop->thread, run, loop, thread_name);
    if (sys == 0) {
        *result = loop;
        return HF_OK;
    }
    hf__wakeup_close(&loop->wakeup);
    pthread_cond_destroy(&loop->stepped);
    pthread_mutex_destroy(&loop->mutex);
    free(loop->fds);
    free(loop);
    return hf__fail_sys(err, HF_EEXHAUSTED, sys, "cannot start the thread %s", thread_name);
}

void hf__event_loop_close(hf__event_loop *loop)
{
    if (loop == NULL)
        return;
    atomic_store(&loop->stop, true);
    wake(loop);
    pthread_join(loop->thread, NULL);
    hf__wakeup_close(&loop->wakeup);
    pthread_cond_destroy(&loop->stepped);
    pthread_mutex_destroy(&loop->mutex);
    free(loop->fds);
    free(loop);
}

void hf__event_loop_add(hf__event_loop *loop, hf__event_source *source)
{
    source->due_us = 0;
    source->round = 0;
    source->poll = (struct pollfd){.fd = -1};
    pthread_mutex_lock(&loop->mutex);
    DL_APPEND(loop->sources, source);
    pthread_mutex_unlock(&loop->mutex);
    wake(loop);
}

void hf__event_loop_remove(hf__event_loop *loop, hf__event_source *source)
{
    pthread_mutex_lock(&loop->mutex);
    DL_DELETE(loop->sources, source);
    while (loop->stepping == source)
        pthread_cond_wait(&loop->stepped, &loop->mutex);
    pthread_mutex_unlock(&loop->mutex);
}

void hf__event_loop_wake(hf__event_loop *loop, hf__event_source *source)
{
    if (!atomic_exchange(&source->woken, true))
        wake(loop);
}
