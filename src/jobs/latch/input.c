/* SPDX-License-Identifier: MIT */
/* See input.h. The store does not record which input a success has used, so the choice is repeated for it. */
#include "jobs/latch/input.h"

#include <string.h>

#include "jobs/values/job.h"

#define STEPS_MAX 2 /* a consumer's period of 25 hours may touch three of its input's */

static hf__period period_at(const hf__period *known, int64_t at_ms)
{
    hf__period period;

    hf__calendar_extend(&period, known, NULL, at_ms);
    return period;
}

/* In a zone further east, the input that is current when the consumer's period begins may have the next label. */
static bool is_later(const hf__period *input, const hf__period *own)
{
    return strcmp(input->label, own->label) > 0 && input->start_ms > own->start_ms + hf__job_tolerance_ms(own);
}

static hf__period latest_for(const hf__period *own, const hf__period *known, int64_t at_ms)
{
    hf__period input = period_at(known, at_ms + hf__job_tolerance_ms(known));

    for (int i = 0; i < STEPS_MAX && is_later(&input, own); i++)
        input = period_at(known, input.start_ms - 1);
    return input;
}

bool hf__job_choose_input(hf__period *chosen, const hf__consumer *consumer, const hf__period *known, int64_t called_ms)
{
    hf__period used;

    *chosen = latest_for(&consumer->period, known, called_ms);
    if (consumer->last.label[0] == '\0')
        return true;
    used = latest_for(&consumer->last, known, consumer->last_start_ms);
    if (strcmp(chosen->label, used.label) > 0)
        return true;
    *chosen = period_at(known, used.end_ms);
    return !is_later(chosen, &consumer->period);
}

bool hf__job_input_of_past_time(hf__period *chosen, const hf__consumer *consumer, const hf__period *known)
{
    int64_t           at_ms = consumer->period.scheduled_ms + hf__job_tolerance_ms(known);
    hf__cron_schedule own;

    return at_ms < known->start_ms && hf__cron_decode(&own, consumer->period.code) &&
           hf__calendar_extend(chosen, known, &(hf__zone){.rule = own.rule}, at_ms);
}

bool hf__job_input_is_shorter(const hf__consumer *consumer, const hf__period *input)
{
    const hf__period *own = &consumer->period;

    if (hf__every_is_cron(input->every) || hf__every_is_cron(own->every))
        return input->end_ms <= own->end_ms;
    return strcmp(input->every, own->every) != 0 && input->end_ms - input->start_ms < own->end_ms - own->start_ms;
}
