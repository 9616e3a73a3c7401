/* SPDX-License-Identifier: MIT */
/* See time_union.h. */
#include "jobs/timetables/time_union.h"

#include <stdlib.h>

#include "base/array.h"

static bool differ_in_one_field_at_most(const hf__cron *a, const hf__cron *b)
{
    int differences = (a->seconds != b->seconds) + (a->minutes != b->minutes) + (a->hours != b->hours) +
                      (a->days != b->days) + (a->months != b->months) + (a->weekdays != b->weekdays);

    return differences <= 1 && a->days_before_last == b->days_before_last && a->workdays == b->workdays &&
           a->nth_weekdays == b->nth_weekdays && a->either_day == b->either_day && a->fixed_time == b->fixed_time;
}

static void merge(hf__cron *into, const hf__cron *from)
{
    into->seconds |= from->seconds;
    into->minutes |= from->minutes;
    into->hours |= from->hours;
    into->days |= from->days;
    into->months |= from->months;
    into->weekdays |= from->weekdays;
}

/* Moves one part that fits into `part`, and returns false if there is none. Neighbouring lines are most alike. */
static bool absorb(hf__time_union *times, hf__union_part *part)
{
    for (size_t i = times->count; i-- > 0;) {
        hf__union_part *each = &times->parts[i];
        if (differ_in_one_field_at_most(&each->cron, &part->cron) && hf__zone_equal(each->zone, part->zone)) {
            merge(&part->cron, &each->cron);
            *each = times->parts[--times->count];
            return true;
        }
    }
    return false;
}

hf__time_union *hf__time_union_add(hf__time_union *times, const hf__cron *cron, const hf__zone *zone)
{
    hf__union_part part = {*cron, zone};

    if (times == NULL && (times = calloc(1, sizeof *times)) == NULL)
        return NULL;
    times->references++;
    times->is_stale = times->is_stale || !HF_RESERVE(times->parts, times->capacity, times->count + 1);
    if (times->is_stale)
        return times;
    while (absorb(times, &part))
        continue;
    times->parts[times->count++] = part;
    return times;
}

void hf__time_union_leave(hf__time_union *times)
{
    if (times == NULL)
        return;
    times->is_stale = true;
    if (--times->references == 0) {
        free(times->parts);
        free(times);
    }
}
