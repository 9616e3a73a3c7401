/* SPDX-License-Identifier: MIT */
/* What `holdfast once --every` tells of its period and of the job's records. */
#include <stdio.h>
#include <sys/param.h>

#include "common/clock.h"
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

void periodic_warn_if_old(const struct run *run)
{
    hf_period period = once_period(run);
    int64_t   length_ms = period.end_ms - period.start_ms;
    int64_t   grace_ms = length_ms > HOUR_MS ? 48 * HOUR_MS : MAX(length_ms, 60000);

    if (run->options.period == NULL || run->options.force ||
        clock_epoch_ms() <= MAX(period.end_ms + grace_ms, period.start_ms + run->options.keep_ms))
        return;
    log_message("warning: %s is older than the marks of %s, so it may have been done before; a longer --keep on "
                "every call would tell",
                period.label, run->escaped_name);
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
