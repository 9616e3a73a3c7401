/* SPDX-License-Identifier: MIT */
/* What `holdfast once --every` tells of its period and of the job's records. */
#include <stdio.h>
#include <sys/param.h>
#include <sys/wait.h>

#include "common/clock.h"
#include "common/job.h"
#include "common/log.h"
#include "run/run.h"

#define HOUR_MS INT64_C(3600000)
#define RECORD_MS 8000 /* a writer that has died blocks a record for 5 s */
#define RECORD_STEP_MS 10

hf_period once_period(const struct run *run)
{
    hf_period period = {0};

    if (run->options.every != NULL)
        hf_once_period(run->lock, &period);
    else
        snprintf(period.name, sizeof(period.name), "%s", run->options.name);
    return period;
}

static int64_t grace_ms(const struct run *run, const hf_period *period)
{
    int64_t length_ms = period->end_ms - period->start_ms;

    if (job_has_cron(run->options.name, period))
        return MIN(100 * length_ms, 48 * HOUR_MS);
    return length_ms > HOUR_MS ? 48 * HOUR_MS : MAX(length_ms, 60000);
}

/* A handle needs a client, so one of memory: stands in for the store. */
int64_t periodic_end_ms(const struct run_options *options)
{
    const hf_once_options *schedule = HF_ONCE_OPTIONS(.every = options->every, .zone = options->zone,
                                                      .offset_ms = options->offset_ms, .begun_ms = options->called_ms);
    hf_client             *client = NULL;
    hf_lock               *job = NULL;
    hf_period              period = {0};

    if (hf_open(&client, "memory:", NULL, NULL) == HF_OK &&
        hf_once(&job, client, options->name, schedule, NULL, NULL) == HF_OK)
        hf_once_period(job, &period);
    hf_free(job);
    hf_close(client, 0);
    return period.end_ms;
}

void periodic_limit_wait(struct run *run)
{
    const struct run_options *options = &run->options;

    if (options->mode == MODE_ONCE && options->period == NULL && options->wait_ms == HF_FOREVER)
        run->period_end_ms = once_period(run).end_ms;
}

const char *periodic_wait_advice(const struct run *run)
{
    return run->period_end_ms != 0 ? "; this call's period has ended; to wait longer, give it -w" : "";
}

bool periodic_is_too_late(const struct run *run)
{
    if (run->options.mode != MODE_ONCE || run->options.every == NULL || run->options.period != NULL)
        return false;
    hf_period period = once_period(run);
    return clock_epoch_ms() >= period.end_ms + grace_ms(run, &period) / 2;
}

/* A command that exits with 0 after it was told to stop has failed because of that signal. */
void periodic_note_exit(const struct run *run, const struct outcome *outcome)
{
    int status = outcome->status;

    if (WIFSIGNALED(status))
        hf_once_set_exit(run->lock, 0, WTERMSIG(status));
    else
        hf_once_set_exit(run->lock, WEXITSTATUS(status), status == 0 ? outcome->stopped_by : 0);
}

void periodic_await_records(struct run *run, struct outcome *outcome)
{
    hf_snapshot stats = {.size = sizeof(stats)};
    int64_t     until_us = clock_now_us() + RECORD_MS * INT64_C(1000);

    if (run->options.every == NULL || run->granted_us == 0 || run->taken_until_ms != 0 || outcome->lost)
        return;
    while (hf_stats(run->client, &stats) == HF_OK && stats.undelivered > 0 && !outcome->ended &&
           clock_now_us() < until_us)
        outcome->ended = signals_pause(&run->signals, RECORD_STEP_MS) != 0;
    if (stats.undelivered > 0 || stats.unrecorded > 0)
        log_message(
            "warning: this run of %s could not be recorded, so 'holdfast show' and the alert of a missed period "
            "may be wrong; the store must answer, and allow marks whose names begin with " HF_JOB_INFIX,
            run->escaped_name);
}
