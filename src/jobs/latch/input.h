/* SPDX-License-Identifier: MIT */
/* Which period of its input a periodic job uses. The job that waits, such as a report, is called the consumer. */
#ifndef HF_JOBS_INPUT_H
#define HF_JOBS_INPUT_H

#include "jobs/calendar/calendar.h"

typedef struct hf__consumer {
    hf__period period;        /* of the call; all zero if there is no consumer */
    hf__period last;          /* of its last success, if that is an earlier one whose input must not be used again */
    int64_t    last_start_ms; /* when the run of that success began */
    bool       is_named;      /* the call names a period of its cron expression */
} hf__consumer;

/*
 * For an input with the consumer's length of period. `known` is any period of the input, and called_ms is the start of
 * the consumer's call. Returns false if the consumer's last success has used up the latest period that could count.
 *
 * The period of the call counts, with two exceptions. If it is later than the consumer's, the one before it counts. If
 * the last success has used it, the next one does.
 *
 * A period is later only if it has a later label and also began after the consumer's. Take a report at 23:00 in Berlin,
 * and an import at 06:30 in Tokyo, which has the next day's label. In winter the import begins at 22:30 in Berlin, and
 * the report uses it. In summer it begins at 23:30, so the report uses that of the evening before. On the first Sunday
 * of summer time, Saturday's report has used that one already, and the result is false.
 */
bool hf__job_choose_input(hf__period *chosen, const hf__consumer *consumer, const hf__period *known, int64_t called_ms);

/* For a consumer with a cron expression, whose scheduled time lies before `known`. Gives the input's period at that
 * time, and takes the consumer's zone for the input's. Returns false for any other consumer. */
bool hf__job_input_of_past_time(hf__period *chosen, const hf__consumer *consumer, const hf__period *known);

/* Whether the input's periods are shorter than the consumer's. Those of a cron expression have no one length, so the
 * input's period must then end within the consumer's. */
bool hf__job_input_is_shorter(const hf__consumer *consumer, const hf__period *input);

#endif
