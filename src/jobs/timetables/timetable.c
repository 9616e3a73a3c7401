/* SPDX-License-Identifier: MIT */
/* See timetable.h. */
#include "jobs/timetables/timetable.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/name.h"
#include "base/time/clock.h"
#include "base/time/date.h"
#include "jobs/calendar/calendar.h"
#include "jobs/calendar/cron_text.h"

#define MINUTE_MS INT64_C(60000)
#define DAY_MINUTES 1440
#define LAST_MS INT64_C(253402214400000) /* the last day of the year 9999 */

/* A date, with or without a time, is the label of a day or of a minute in UTC. */
static bool parse_local_time(const char *text, int64_t *local_ms)
{
    bool          has_time = strlen(text) > strlen("2026-03-29");
    char          label[32];
    hf__calendar *calendar;
    hf__period    period = {0};
    bool          found;

    snprintf(label, sizeof label, "%.20s%s", text, has_time ? "Z" : "");
    found = hf__calendar_new(&calendar, has_time ? "minute" : "day", "UTC", 0, NULL) == HF_OK &&
            hf__calendar_find(calendar, label, &period);
    hf__calendar_free(calendar);
    *local_ms = period.start_ms;
    return found;
}

/* A mistyped year would silence the job's alarm for good. */
static int set_since(hf_timetable *timetable, const char *since, hf_error *err)
{
    char    shown[60];
    int64_t local_ms;

    hf__name_show(since, strlen(since), shown, sizeof shown);
    if (!parse_local_time(since, &local_ms))
        return hf__fail(err, HF_EINVALID, "invalid date \"%s\"; write it as 2026-03-29 or 2026-03-29T14:30", shown);
    timetable->since_ms = hf__zone_utc_ms(&timetable->zone, local_ms);
    if (timetable->since_ms - hf__wall_us() / HF_US_PER_MS > HF_LEASE_MAX_MS)
        return hf__fail(err, HF_EINVALID, "the date %s is more than 366 days ahead; check its year", shown);
    return HF_OK;
}

int hf_timetable_new(hf_timetable **timetable, const char *cron, const char *zone, const char *since, hf_error *err)
{
    hf_timetable *made;
    int           status;

    if (timetable != NULL)
        *timetable = NULL;
    if (timetable == NULL || cron == NULL)
        return hf__fail(err, HF_EINVALID, "hf_timetable_new needs a place for the timetable, and cron's fields");
    if ((made = calloc(1, sizeof *made)) == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a timetable");
    made->next = made->previous = made;
    status = hf__cron_parse(&made->cron, cron, err);
    if (status == HF_OK)
        status = hf__zone_load(&made->zone, zone, err);
    if (status == HF_OK)
        status = hf__cron_check_zone(&made->cron, &made->zone, err);
    if (status == HF_OK && since != NULL)
        status = set_since(made, since, err);
    if (status == HF_OK)
        *timetable = made;
    else
        hf_timetable_free(made);
    return status;
}

static void leave_ring(hf_timetable *timetable)
{
    timetable->previous->next = timetable->next;
    timetable->next->previous = timetable->previous;
    timetable->next = timetable->previous = timetable;
    hf__time_union_leave(timetable->of_ring);
    timetable->of_ring = NULL;
}

void hf_timetable_free(hf_timetable *timetable)
{
    if (timetable == NULL)
        return;
    leave_ring(timetable);
    hf__zone_finish(&timetable->zone);
    free(timetable);
}

void hf_timetable_set_strict(hf_timetable *timetable, bool strict)
{
    if (timetable != NULL)
        timetable->strict = strict;
}

void hf_timetable_join(hf_timetable *timetable, hf_timetable *other)
{
    if (timetable == NULL || other == NULL || timetable == other)
        return;
    leave_ring(timetable);
    if (other->next == other) {
        leave_ring(other); /* it may still have the stale union of former members */
        other->of_ring = hf__time_union_add(NULL, &other->cron, &other->zone);
    }
    if (other->of_ring != NULL)
        timetable->of_ring = hf__time_union_add(other->of_ring, &timetable->cron, &timetable->zone);
    timetable->next = other->next;
    timetable->previous = other;
    other->next->previous = timetable;
    other->next = timetable;
}

/* Returns found_ms, or this expression's time if that is nearer to at_ms. Both lie after it, or else before. */
static int64_t nearer_ms(int64_t found_ms, const hf__cron *cron, const hf__zone *zone, int64_t at_ms, bool after)
{
    int64_t own_ms = after ? hf__cron_next(cron, zone, at_ms) : hf__cron_latest(cron, zone, at_ms - 1);

    return after && found_ms != 0 && own_ms != 0 ? MIN(found_ms, own_ms) : MAX(found_ms, own_ms);
}

static int64_t nearest_ms(const hf_timetable *timetable, int64_t at_ms, bool after)
{
    const hf__time_union *times = timetable->of_ring;
    const hf_timetable   *each = timetable;
    int64_t               found_ms = 0;

    if (timetable->next != timetable && times != NULL && !times->is_stale) {
        for (size_t i = 0; i < times->count; i++)
            found_ms = nearer_ms(found_ms, &times->parts[i].cron, times->parts[i].zone, at_ms, after);
        return found_ms;
    }
    do
        found_ms = nearer_ms(found_ms, &each->cron, &each->zone, at_ms, after);
    while ((each = each->next) != timetable);
    return found_ms;
}

int64_t hf__timetables_after(const hf_timetable *timetable, int64_t at_ms)
{
    return nearest_ms(timetable, at_ms, true);
}

int64_t hf__timetables_before(const hf_timetable *timetable, int64_t at_ms)
{
    return nearest_ms(timetable, at_ms, false);
}

bool hf__timetables_have(const hf_timetable *timetable, int64_t at_ms)
{
    return at_ms > 0 && hf__timetables_before(timetable, at_ms + 1) == at_ms;
}

int64_t hf_timetable_latest(const hf_timetable *timetable, int64_t at_ms)
{
    int64_t latest_ms;

    if (timetable == NULL || at_ms <= 0 || at_ms > LAST_MS)
        return 0;
    latest_ms = hf__cron_latest(&timetable->cron, &timetable->zone, at_ms);
    return latest_ms >= timetable->since_ms ? latest_ms : 0;
}

int64_t hf__timetable_first(const hf_timetable *timetable, int64_t from_ms, int64_t until_ms)
{
    int64_t first_ms = hf__cron_next(&timetable->cron, &timetable->zone, MAX(from_ms, timetable->since_ms) - 1);

    return first_ms < until_ms ? first_ms : 0;
}

void hf__timetable_format(const hf_timetable *timetable, int64_t at_ms, char *text, size_t size)
{
    int64_t  minute = hf__zone_local_ms(&timetable->zone, at_ms) / MINUTE_MS;
    hf__date date = hf__date_of(minute / DAY_MINUTES);
    int      of_day = (int)(minute % DAY_MINUTES), east = (int)(minute - at_ms / MINUTE_MS);
    char     second[8] = "";

    if (at_ms % MINUTE_MS != 0)
        snprintf(second, sizeof second, ":%02d", (int)(at_ms % MINUTE_MS / 1000));
    snprintf(text, size, "%04d-%02d-%02d %02d:%02d%s %c%02d%02d", date.year, date.month, date.day, of_day / 60,
             of_day % 60, second, east < 0 ? '-' : '+', abs(east) / 60, abs(east) % 60);
}
