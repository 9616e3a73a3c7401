/* SPDX-License-Identifier: MIT */
/* See clock.h. */
#include "jobs/values/clock.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/time/clock.h"
#include "jobs/values/job.h"

#define AGREE_MS 10000   /* clocks count as equal within this, which also covers the writer's unknown lease */
#define DELAYED_MS 30000 /* a record whose writing was retried looks as if its clock were behind */

/* Returns when the record was written, on the reader's clock. Its remaining lifetime tells its age. */
static int64_t written_at_ms(const hf__period *period, const hf_holder *writer, int64_t now_ms)
{
    int64_t keep_ms = hf__job_record_keep_ms(period);
    int64_t at_ms = now_ms - (keep_ms + HF_JOB_RECORD_LEASE_MS - writer->left_ms);

    return keep_ms > 0 && llabs(at_ms - writer->since_ms) > AGREE_MS ? at_ms : writer->since_ms;
}

static int64_t length_ms(const hf__period *period)
{
    return MAX(period->end_ms - period->start_ms, 1);
}

/* Counts the periods from this one to that of an instant. */
static int64_t periods_until(const hf__period *period, int64_t at_ms)
{
    int64_t after_ms = at_ms - period->start_ms;

    return after_ms / length_ms(period) - (after_ms % length_ms(period) < 0);
}

/* A clock that is less than a period ahead has done the next period early, and the other hosts will skip that one. */
static int64_t shift_ms(const hf__period *period, int64_t clock_ms, int64_t written_ms)
{
    int64_t ahead_ms = clock_ms - written_ms;

    if (llabs(ahead_ms) <= AGREE_MS)
        return 0;
    if (ahead_ms > 0 && ahead_ms < length_ms(period))
        return MIN(written_ms - period->start_ms, 0);
    return (periods_until(period, written_ms) - periods_until(period, clock_ms)) * length_ms(period);
}

/* Without clock_ms, only a period that had not begun proves a wrong clock. */
static int64_t skew_ms(const hf__period *period, int64_t clock_ms, int64_t store_ms)
{
    int64_t ahead_ms = clock_ms != 0 ? clock_ms - store_ms : MAX(period->start_ms - store_ms, 0);

    return ahead_ms > AGREE_MS || ahead_ms < -DELAYED_MS ? ahead_ms : 0;
}

static hf__job_times move_by(const hf__period *period, int64_t by_ms, int64_t ahead_ms)
{
    return (hf__job_times){period->start_ms + by_ms, period->end_ms + by_ms, period->next_end_ms + by_ms, ahead_ms};
}

/* The store's own clock has been set back, as SQLite's is with that of its host. The record's age is then unknown, so
 * a period beyond the next one counts as long over. */
static hf__job_times times_of_future(const hf__period *period, int64_t written_ms, int64_t now_ms)
{
    int64_t periods = periods_until(period, now_ms);

    return move_by(period, periods < -1 ? (periods - 2) * length_ms(period) : 0, written_ms - now_ms);
}

hf__job_times hf__job_times_of(const hf__period *period, int64_t clock_ms, const hf_holder *writer)
{
    int64_t now_ms = hf__wall_us() / HF_US_PER_MS;
    int64_t written_ms = clock_ms != 0 ? written_at_ms(period, writer, now_ms) : writer->since_ms;

    if (writer->since_ms <= 0)
        return move_by(period, 0, 0);
    if (written_ms > now_ms + AGREE_MS)
        return times_of_future(period, written_ms, now_ms);
    return move_by(period, shift_ms(period, clock_ms != 0 ? clock_ms : MAX(period->start_ms, written_ms), written_ms),
                   skew_ms(period, clock_ms, writer->since_ms));
}
