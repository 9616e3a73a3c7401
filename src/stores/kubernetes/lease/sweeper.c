/* SPDX-License-Identifier: MIT */
/* See sweeper.h. The label only selects candidates. The record decides, and the deletion names its version. */
#include "stores/kubernetes/lease/sweeper.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/kubernetes/lease/calls.h"
#include "stores/kubernetes/lease/object.h"

#define SWEEP_MAX_MS 60000
#define PAUSE_MS 60000
#define CLOSE_WAIT_MIN_MS 300
#define CLOSE_WAIT_MAX_MS 1000
#define CLOSE_WAIT_TRIPS 3 /* a sweep needs that many before its first deletion */

typedef struct sweep {
    hf__record_reader        reader;
    const hf__lease_sweeper *sweeper;
} sweep;

static bool delete_if_idle(hf__record_reader *reader, hf__record *record)
{
    sweep     *s = (sweep *)reader;
    hf__moment at = hf__moment_now(&record->time, s->sweeper->skew_ms);
    hf_error   err;

    hf__record_start_timers(record, &(hf__record){.count = 0}, at.now_us);
    hf__record_expire(record, &at);
    return record->count > 0 || record->has_mark ||
           hf__lease_delete(s->sweeper->client, record, reader->deadline_us, &err) == HF_OK;
}

static void *sweeper_run(void *arg)
{
    hf__lease_sweeper *sweeper = arg;
    sweep    s = {{delete_if_idle, hf__after_ms(hf__now_us(), SWEEP_MAX_MS), .skips_unreadable = true}, sweeper};
    char     selector[sizeof HF__LEASE_IDLE_LABEL + 32];
    hf_error err;

    snprintf(selector, sizeof selector, "%s%%3C%" PRId64, HF__LEASE_IDLE_LABEL, sweeper->time.date_us / HF_US_PER_S);
    (void)hf__lease_select(sweeper->client, selector, &s.reader, &err); /* the next sweep finds what is left */
    pthread_mutex_lock(&sweeper->mutex);
    sweeper->running = false;
    pthread_cond_broadcast(&sweeper->ended);
    pthread_mutex_unlock(&sweeper->mutex);
    return NULL;
}

void hf__lease_sweeper_init(hf__lease_sweeper *sweeper, hf__kube_client *client, int64_t skew_ms)
{
    *sweeper = (hf__lease_sweeper){.client = client, .skew_ms = skew_ms};
    pthread_mutex_init(&sweeper->mutex, NULL);
    hf__cond_init(&sweeper->ended);
}

void hf__lease_sweeper_start(hf__lease_sweeper *sweeper, const hf__server_time *time)
{
    pthread_mutex_lock(&sweeper->mutex);
    if (!sweeper->running && hf__now_us() >= sweeper->next_us) {
        if (sweeper->joinable)
            pthread_join(sweeper->thread, NULL);
        sweeper->time = *time;
        sweeper->next_us = hf__after_ms(hf__now_us(), PAUSE_MS);
        sweeper->running = hf__thread_start(&sweeper->thread, sweeper_run, sweeper, "hf-sweeper") == 0;
        sweeper->joinable = sweeper->running;
    }
    pthread_mutex_unlock(&sweeper->mutex);
}

void hf__lease_sweeper_wait(hf__lease_sweeper *sweeper)
{
    int64_t trips_ms, until_us;

    pthread_mutex_lock(&sweeper->mutex);
    trips_ms = CLOSE_WAIT_TRIPS * hf__ms_until(sweeper->time.received_us, sweeper->time.sent_us);
    until_us = hf__after_ms(hf__now_us(), MIN(MAX(trips_ms, CLOSE_WAIT_MIN_MS), CLOSE_WAIT_MAX_MS));
    while (sweeper->running && hf__now_us() < until_us)
        hf__cond_wait_until(&sweeper->ended, &sweeper->mutex, until_us);
    pthread_mutex_unlock(&sweeper->mutex);
}

void hf__lease_sweeper_finish(hf__lease_sweeper *sweeper)
{
    if (sweeper->joinable)
        pthread_join(sweeper->thread, NULL);
    pthread_cond_destroy(&sweeper->ended);
    pthread_mutex_destroy(&sweeper->mutex);
}
