/* SPDX-License-Identifier: MIT */
/*
 * The store's only background thread. It does the work that no calling thread does: it reads the replies to undriven
 * commands, reads notifications when no thread dozes, and runs timers. Each such job is an event source.
 *
 * A source's step function does the work that is due and names a descriptor and a time to wait for. The loop calls
 * it when the source is added, when the descriptor is ready, when the time has come, after a wake, and sometimes
 * spuriously. A step must not block, because that would delay the other sources.
 *
 * Another thread may close a descriptor while the loop polls it. Poll events are therefore only hints, and a source
 * checks its own state under its own lock. While another thread reads from the descriptor, the source sets fd to -1
 * until it is woken.
 */
#ifndef HF_TRANSPORT_EVENT_LOOP_H
#define HF_TRANSPORT_EVENT_LOOP_H

#include <poll.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <holdfast.h>

typedef struct hf__event_loop hf__event_loop;

typedef struct hf__event_source hf__event_source;
struct hf__event_source {
    /* Set by the owner. On entry, `poll` has the revents for the previous request, or 0. The step sets fd (-1: none)
     * and events. It returns the latest time for the next step (hf__now_us), or HF_NEVER_US. It runs on the loop's
     * thread with no lock held, and may take its owner's locks. */
    int64_t (*step)(void *arg, struct pollfd *poll);
    void *arg;

    /* Private to the event loop; initially zero. */
    int64_t           due_us;
    atomic_bool       woken;
    struct pollfd     poll;
    uint64_t          round; /* the last iteration that examined this source */
    hf__event_source *prev, *next;
};

/* Starts the thread. Returns HF_OK or HF_EEXHAUSTED. */
[[nodiscard]] int hf__event_loop_open(hf__event_loop **loop, const char *thread_name, hf_error *err);

/* Call after all sources have been removed. NULL is allowed. */
void hf__event_loop_close(hf__event_loop *loop);

/* The source must stay valid until it is removed. */
void hf__event_loop_add(hf__event_loop *loop, hf__event_source *source);

/* Waits for a running step of the source to end. Do not call it from the source's step, or with a lock that a step
 * takes. */
void hf__event_loop_remove(hf__event_loop *loop, hf__event_source *source);

/* Schedules a step. Any thread may call it, with any lock held. It is cheap if a wake is already pending. */
void hf__event_loop_wake(hf__event_loop *loop, hf__event_source *source);

#endif
