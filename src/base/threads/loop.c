/* SPDX-License-Identifier: MIT */
/* Between steps the thread sleeps on an alarm and an optional descriptor. */
#include "base/threads/loop.h"

#include <errno.h>

#include "base/threads/thread.h"
#include "base/time/clock.h"

void hf__loop_init(hf__loop *loop, hf__step_fn *step, void *arg)
{
    *loop = (hf__loop){.step = step, .arg = arg, .fd = -1};
}

/* Either this sees `woken`, or hf__loop_wake() sees `asleep`. */
static void sleep_until(hf__loop *loop, int64_t until_us)
{
    hf__alarm_set(loop->alarm, until_us);
    atomic_store(&loop->asleep, true);
    if (!atomic_load(&loop->woken))
        hf__alarm_sleep(loop->alarm, loop->fd, loop->events);
    atomic_store(&loop->asleep, false);
}

/* Returns false if the thread must end. A stop that this misses sets `woken` again. */
static bool begin_step(hf__loop *loop)
{
    atomic_store(&loop->woken, false);
    return !atomic_load(&loop->stop);
}

static void *loop_run(void *arg)
{
    hf__loop *loop = arg;

    while (begin_step(loop)) {
        int64_t next_us = loop->step(loop->arg);

        if (!atomic_load(&loop->woken))
            sleep_until(loop, next_us);
    }
    return NULL;
}

static void free_alarm(hf__loop *loop)
{
    hf__alarm_free(loop->alarm);
    loop->alarm = NULL;
}

int hf__loop_start(hf__loop *loop, const char *name)
{
    int result;

    if (loop->started)
        return 0;
    loop->alarm = hf__alarm_new();
    result = loop->alarm == NULL ? errno : hf__thread_start(&loop->thread, loop_run, loop, name);
    if (result != 0)
        free_alarm(loop);
    else
        loop->started = true;
    return result;
}

void hf__loop_wake(hf__loop *loop)
{
    if (!atomic_exchange(&loop->woken, true) && atomic_load(&loop->asleep))
        hf__alarm_ring(loop->alarm);
}

void hf__loop_wake_at(hf__loop *loop, int64_t at_us)
{
    if (at_us > hf__now_us() && atomic_load(&loop->asleep))
        hf__alarm_set(loop->alarm, at_us);
    else
        hf__loop_wake(loop);
}

void hf__loop_stop(hf__loop *loop)
{
    if (!loop->started)
        return;
    atomic_store(&loop->stop, true);
    hf__loop_wake(loop);
    pthread_join(loop->thread, NULL);
    loop->started = false;
}

void hf__loop_finish(hf__loop *loop)
{
    hf__loop_stop(loop);
    free_alarm(loop);
}
