/* SPDX-License-Identifier: MIT */
/* See turns.h. */
#include "jobs/values/turns.h"

#include <string.h>

#include "jobs/calendar/cron_period.h"

static hf__period period_at(const hf__period *known, int64_t at_ms)
{
    hf__period period;

    return hf__calendar_extend(&period, known, NULL, at_ms) ? period : (hf__period){0};
}

hf__period hf__job_period_before(const hf__period *period)
{
    return period_at(period, period->start_ms - 1);
}

static bool has_other_run_twice(const hf__job_turns *turns, const hf__period *ran)
{
    return turns->other_ms != 0 && turns->other_ms < ran->scheduled_ms;
}

/* The caller's expression was in use at the wanted time, or it has left out no time while the other ran twice. */
static bool add_own(hf__job_turns *turns, int64_t at_ms, const hf__period *wanted, const hf__period *ran)
{
    turns->own_ms = at_ms;
    return at_ms == wanted->scheduled_ms ||
           (at_ms == hf__job_period_before(wanted).scheduled_ms && has_other_run_twice(turns, ran));
}

/* The other expression has left out no time while the caller's ran. */
static bool add_other(hf__job_turns *turns, int64_t at_ms, const hf__period *ran)
{
    bool surrounds_own = turns->own_ms != 0 && turns->other_ms != 0 &&
                         period_at(ran, at_ms).end_ms == period_at(ran, turns->other_ms).start_ms;

    *turns = (hf__job_turns){.other_ms = at_ms};
    return surrounds_own;
}

bool hf__job_turns_add(hf__job_turns *turns, const hf__history_entry *entry, const hf__period *wanted,
                       const hf__period *ran)
{
    if (entry->run.state == HF_RUN_UNUSED)
        return false;
    if (strcmp(entry->every, wanted->every) == 0)
        return add_own(turns, hf__cron_label_ms(entry->run.period), wanted, ran);
    return strcmp(entry->every, ran->every) == 0 && add_other(turns, hf__cron_label_ms(entry->run.period), ran);
}

bool hf__job_turns_need_mark(const hf__job_turns *turns, const hf__period *wanted, const hf__period *ran)
{
    int64_t before_ms = hf__job_period_before(wanted).scheduled_ms;

    return before_ms != 0 && before_ms < turns->other_ms && has_other_run_twice(turns, ran) &&
           period_at(ran, before_ms).scheduled_ms != before_ms;
}
