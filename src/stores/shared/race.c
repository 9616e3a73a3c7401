/* SPDX-License-Identifier: MIT */
/* See race.h. */
#include "stores/shared/race.h"

#include <stdatomic.h>

#include <holdfast.h>

#include "base/os/poll.h"
#include "base/os/wakeup.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"

#define RUNNING INT32_MIN

typedef struct runner {
    struct race_state *state;
    pthread_t          thread;
    atomic_int         status;
} runner;

typedef struct race_state {
    const hf__race *race;
    hf__wakeup      returned, stop;
    runner          runners[HF__RACE_MAX];
    int             started;
    int64_t         started_us; /* of the last runner */
    bool            exhausted;  /* a thread could not be started */
} race_state;

/* The runners that have been started, by their results so far. */
typedef struct standings {
    int  running, unreachable;
    bool refused, decided;
} standings;

/*
 * A thread hf-race connects to one of several hosts, while others try the rest. On a database it also runs a renewal,
 * or repeats a slow renewal on a new connection.
 */
static void *runner_run(void *arg)
{
    runner     *self = arg;
    race_state *state = self->state;

    atomic_store(&self->status, state->race->run(state->race->arg, (int)(self - state->runners), state->stop.fd));
    hf__wakeup_set(&state->returned);
    return NULL;
}

static void start_next(race_state *state)
{
    runner *next = &state->runners[state->started];

    next->state = state;
    atomic_init(&next->status, RUNNING);
    state->exhausted = hf__thread_start(&next->thread, runner_run, next, "hf-race") != 0;
    state->started += !state->exhausted;
    state->started_us = hf__now_us();
}

static standings read_standings(race_state *state)
{
    standings now = {.running = 0};

    for (int i = 0; i < state->started; i++) {
        int  status = atomic_load(&state->runners[i].status);
        bool final = status != RUNNING && status != HF_EUNREACHABLE;
        now.decided = now.decided || status == HF_OK || (final && now.running == 0);
        now.refused = now.refused || final;
        now.running += status == RUNNING;
        now.unreachable += status == HF_EUNREACHABLE;
    }
    return now;
}

/* Waits until a runner returns. Returns false if the race was cancelled. */
static bool await_runner(race_state *state, int64_t until_us)
{
    struct pollfd fds[] = {{.fd = state->returned.fd, .events = POLLIN},
                           {.fd = state->race->stop_fd, .events = POLLIN}};

    hf__poll(fds, state->race->stop_fd > 0 ? 2 : 1, until_us == HF_NEVER_US ? HF_NEVER_US : until_us - hf__now_us());
    hf__wakeup_clear(&state->returned);
    return fds[1].revents == 0;
}

static void referee(race_state *state)
{
    int replaced = 0; /* failures that have started a runner */

    for (;;) {
        standings now = read_standings(state);
        bool      more = state->started < state->race->count && !now.refused && !state->exhausted;
        int64_t   next_us = more ? state->started_us + state->race->stagger_us : HF_NEVER_US;
        if (now.decided || (now.running == 0 && !more))
            return;
        if (more && (now.running == 0 || now.unreachable > replaced || hf__now_us() >= next_us)) {
            replaced += now.unreachable > replaced;
            start_next(state);
        } else if (!await_runner(state, next_us)) {
            return;
        }
    }
}

bool hf__race_run(const hf__race *race)
{
    race_state state = {.race = race, .returned = HF__WAKEUP_CLOSED, .stop = HF__WAKEUP_CLOSED};

    if (hf__wakeup_open(&state.returned) && hf__wakeup_open(&state.stop))
        referee(&state);
    hf__wakeup_set(&state.stop);
    for (int i = 0; i < state.started; i++)
        pthread_join(state.runners[i].thread, NULL);
    hf__wakeup_close(&state.returned);
    hf__wakeup_close(&state.stop);
    return state.started > 0;
}
