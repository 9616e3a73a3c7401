/* SPDX-License-Identifier: MIT */
/* A latch polls. Each tick finds the periods of jobs, reads the marks, and looks for works that were given up. */
#include "jobs/latch/latch.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/name.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/values/holder.h"
#include "jobs/timeline/timeline.h"
#include "jobs/values/job.h"

#define TICK_MS 250
#define HOLDERS_TICK_MS 750
#define SLICE_MS 25 /* of a pause, which a stop or hf_close() may end */
#define EXPIRY_MARGIN_MS 2000
#define SHOWN_NAMES 4
#define SHOWN_NAME 70
#define TRACED_NAMES_MAX 20 /* with more missing, the wait does not look for unknown names */

static void set_period(hf__work *work, const hf__period *period)
{
    hf_period described;

    hf__job_describe_period(&described, work->name, period);
    memcpy(work->mark, described.name, strlen(described.name) + 1);
}

bool hf__work_init(hf__work *work, const char *name, const hf__period *period, int64_t begun_ms,
                   const hf__consumer *consumer)
{
    size_t len = strlen(name), room = len + sizeof HF_PERIOD_INFIX + sizeof period->every + sizeof period->label;
    char  *names = calloc(4, room);

    if (names == NULL)
        return false;
    *work = (hf__work){.name = names,
                       .mark = names + room,
                       .record = names + 2 * room,
                       .success = names + 3 * room,
                       .begun_ms = begun_ms,
                       .consumer = consumer};
    memcpy(work->name, name, len + 1);
    memcpy(work->mark, name, len + 1);
    if (period != NULL)
        set_period(work, period);
    else if (len <= HF_JOB_NAME_MAX)
        snprintf(work->record, room, HF_JOB_BEGUN "%s", name);
    return true;
}

static void choose_input(hf__work *work, const hf__period *recorded)
{
    hf__period wanted;

    work->used_up = !hf__job_choose_input(&wanted, work->consumer, recorded, work->begun_ms);
    set_period(work, &wanted);
    if (work->used_up)
        work->mark[0] = '\0';
}

/* The schedule may have changed since the record, so a period is settled only once it has a mark. */
static void on_record(const hf_mark *mark, void *arg)
{
    hf__work  *work = arg;
    hf__period recorded, wanted;
    int64_t    clock_ms;

    if (!hf__job_note_parse(&recorded, &clock_ms, mark->holder.note))
        return;
    work->known = true;
    work->success[0] = '\0';
    if (hf__job_input_is_shorter(work->consumer, &recorded))
        stpcpy(stpcpy(work->success, HF_JOB_DONE), work->name);
    if (!hf__job_infer_period(&wanted, &recorded, work->begun_ms) &&
        !hf__job_input_of_past_time(&wanted, work->consumer, &recorded)) {
        if (strcmp(work->mark, work->name) == 0)
            work->mark[0] = '\0';
    } else if (strcmp(recorded.every, work->consumer->period.every) == 0 && !hf__every_is_cron(recorded.every)) {
        choose_input(work, &recorded);
    } else {
        set_period(work, &wanted);
    }
}

/* The mark of that period still decides, because the success may have lost its output or been removed. */
static void on_success(const hf_mark *mark, void *arg)
{
    hf__work  *work = arg;
    hf__period done;
    int64_t    clock_ms;

    if (!hf__job_note_parse(&done, &clock_ms, mark->holder.note) || !hf__job_input_is_shorter(work->consumer, &done) ||
        done.start_ms <= work->begun_ms + hf__job_tolerance_ms(&done))
        return;
    work->record[0] = '\0';
    set_period(work, &done);
}

static void on_mark(const hf_mark *mark, void *arg)
{
    hf__work *work = arg;

    work->record[0] = '\0';
    work->seen = work->known = true;
    work->last = mark->holder;
    work->expiry_us = hf__after_ms(hf__now_us(), MAX(mark->holder.left_ms - EXPIRY_MARGIN_MS, 0));
    if (mark->done)
        work->state = hf__has_lost_output(mark->holder.note) ? HF__WORK_LOST_OUTPUT : HF__WORK_DONE;
    else if (hf__mark_has_no_try_left(mark))
        work->state = work->idle ? HF__WORK_GAVE_UP : HF__WORK_LAST_TRY;
    else
        work->state = HF__WORK_MISSING;
}

static void on_holder(void *work)
{
    ((hf__work *)work)->idle = false;
}

static bool is_cancelled(const void *arg)
{
    const hf_latch *latch = arg;

    return latch->freed || hf_stop_requested(latch->stop);
}

void hf__latch_init(hf_latch *latch, hf_client *client)
{
    latch->records = latch->successes = latch->marks = latch->holders =
        (hf__survey){.client = client, .is_interrupted = is_cancelled, .owner = latch};
    latch->records.on_mark = on_record;
    latch->successes.on_mark = on_success;
    latch->marks.on_mark = on_mark;
    latch->holders.on_holder = on_holder;
}

/* ------------------------------------------------------------------ one tick ---------------------------------- */

/* Prepares a work for a survey. Returns the name to read, or "" to leave the work out. */
typedef const char *choose_fn(hf__work *work);

static const char *choose_record(hf__work *work)
{
    return work->record;
}

static const char *choose_success(hf__work *work)
{
    return work->state != HF__WORK_DONE ? work->success : "";
}

/* A mark that expires still counts. One that is removed does not, since its work is to run again. */
static bool is_done_for_good(const hf__work *work)
{
    return work->state == HF__WORK_DONE && hf__now_us() >= work->expiry_us;
}

static const char *choose_unexpired(hf__work *work)
{
    work->seen = work->idle = false;
    return is_done_for_good(work) ? "" : work->mark;
}

static const char *choose_last_try(hf__work *work)
{
    work->idle = work->state == HF__WORK_LAST_TRY;
    return work->idle ? work->mark : "";
}

static const char *choose_idle(hf__work *work)
{
    return work->idle ? work->mark : "";
}

static int run_survey(hf_latch *latch, hf__survey *survey, choose_fn *choose, hf_error *err)
{
    size_t count = 0;

    for (size_t i = 0; i < latch->count; i++) {
        latch->items[count] = (hf__survey_item){choose(&latch->works[i]), &latch->works[i]};
        count += latch->items[count].name[0] != '\0';
    }
    return hf__survey_run(survey, latch->items, count, err);
}

/* Only a survey that succeeds shows that a mark is gone. */
static int read_marks(hf_latch *latch, hf_error *err)
{
    int status = run_survey(latch, &latch->marks, choose_unexpired, err);

    for (hf__work *work = latch->works; status == HF_OK && work < latch->works + latch->count; work++)
        if (!work->seen && !is_done_for_good(work))
            work->state = HF__WORK_MISSING;
    return status;
}

static size_t count_of(const hf_latch *latch, int state)
{
    size_t count = 0;

    for (size_t i = 0; i < latch->count; i++)
        count += latch->works[i].state == state;
    return count;
}

/* Whether the latch cannot open without the works in this state. */
static bool depends_on(const hf_latch *latch, int state)
{
    return latch->count - count_of(latch, state) - count_of(latch, HF__WORK_LOST_OUTPUT) < latch->needed;
}

/* A last try that has no holder may have succeeded just now, so its mark is read again. */
static int find_given_up(hf_latch *latch, hf_error *err)
{
    int status = run_survey(latch, &latch->holders, choose_last_try, err);

    latch->holders_due_us = hf__after_ms(hf__now_us(), HOLDERS_TICK_MS);
    return status == HF_OK ? run_survey(latch, &latch->marks, choose_idle, err) : status;
}

static int fail_given_up(const hf_latch *latch, hf_error *err)
{
    const hf__work *work = latch->works;
    char            name[SHOWN_NAME], holder[HF_SHOWN_HOLDER];

    while (work->state != HF__WORK_GAVE_UP && work->state != HF__WORK_LOST_OUTPUT)
        work++;
    hf__holder_show(&work->last, "at", holder);
    hf__fail(err, HF_GAVE_UP, "\"%s\" %s by %s; to run it again, add --force to its usual options",
             hf__name_show(work->name, strlen(work->name), name, sizeof name),
             work->state == HF__WORK_GAVE_UP ? "has failed all its tries, the last" : "has lost its output in the run",
             holder);
    err->holder = work->last;
    return HF_GAVE_UP;
}

/* A work that runs for the first time has only its lock, and a job may have only one of its records. A failure to
 * read them proves nothing. */
static bool has_trace(hf__series *s, const char *name)
{
    hf__job_records records;

    return hf__series_holder(s, name).held || hf__job_records_read(s, name, &records) || s->status != HF_OK;
}

static const hf__work *find_unknown(hf_latch *latch)
{
    hf__series s = {.client = latch->marks.client};

    if (latch->count - count_of(latch, HF__WORK_DONE) > TRACED_NAMES_MAX)
        return NULL;
    for (hf__work *work = latch->works; work < latch->works + latch->count && !is_cancelled(latch); work++) {
        work->known = work->known || has_trace(&s, work->name);
        if (!work->known)
            return work;
    }
    return NULL;
}

/* The reader of a message cannot easily tell which scheduled time an input needs. */
static void name_missing_time(const hf_latch *latch, char *text, size_t size)
{
    static const char infix[] = HF_PERIOD_INFIX HF_CRON_EVERY "-";
    const hf__work   *work = latch->works;
    const char       *found;

    while (work + 1 < latch->works + latch->count && work->state == HF__WORK_DONE)
        work++;
    if (!work->seen && (found = strstr(work->mark, infix)) != NULL)
        snprintf(text, size, "; the first is not done for %.20s, or that mark has expired", found + strlen(infix));
}

/* Adds a cause to the text of fail_missing(), if more waiting is unlikely to help. */
static int explain_missing(hf_latch *latch, hf_error *err)
{
    const hf__work *work = latch->works, *end = work + latch->count;
    size_t          len = strlen(err->text);
    char            name[SHOWN_NAME];

    while (work < end && !work->used_up)
        work++;
    if (work < end)
        snprintf(err->text + len, sizeof err->text - len,
                 "; the last success has already used \"%s\", whose next period is too late; --force uses it again",
                 hf__name_show(work->name, strlen(work->name), name, sizeof name));
    else if ((work = find_unknown(latch)) != NULL)
        snprintf(err->text + len, sizeof err->text - len, "; the store has no trace of \"%s\" yet, so check that name",
                 hf__name_show(work->name, strlen(work->name), name, sizeof name));
    else
        name_missing_time(latch, err->text + len, sizeof err->text - len);
    return HF_BUSY;
}

static int fail_missing(const hf_latch *latch, hf_error *err)
{
    char   names[SHOWN_NAMES * (SHOWN_NAME + 2)] = "", name[SHOWN_NAME], more[40] = "";
    size_t used = 0, missing = 0;

    for (const hf__work *work = latch->works; work < latch->works + latch->count; work++)
        if (work->state != HF__WORK_DONE && ++missing <= SHOWN_NAMES)
            used += (size_t)snprintf(names + used, sizeof names - used, "%s%s", used > 0 ? ", " : "",
                                     hf__name_show(work->name, strlen(work->name), name, sizeof name));
    if (missing > SHOWN_NAMES)
        snprintf(more, sizeof more, " and %zu more", missing - SHOWN_NAMES);
    return hf__fail(err, HF_BUSY, "%zu of %zu done; missing: %s%s", latch->count - missing, latch->needed, names, more);
}

/* A success of the consumer's own period or of a later one has not used this call's input up. */
static int read_consumer(hf_latch *latch, hf_error *err)
{
    hf__series        s = {.client = latch->marks.client};
    const hf__period *own = &latch->consumer.period;
    hf__job_record    done;

    if (latch->consumer_name == NULL)
        return HF_OK;
    if (hf__series_record(&s, latch->consumer_name, HF_JOB_DONE, &done) && strcmp(done.period.every, own->every) == 0 &&
        strcmp(done.period.label, own->label) < 0) {
        latch->consumer.last = done.period;
        latch->consumer.last_start_ms = (done.clock_ms != 0 ? done.clock_ms : done.mark.holder.since_ms) -
                                        MAX(hf__job_note_duration_ms(done.mark.holder.note), 0);
    }
    hf__series_ignore_refusal(&s);
    if (s.status == HF_OK) {
        free(latch->consumer_name);
        latch->consumer_name = NULL;
    }
    return hf__series_end(&s, err);
}

/* When a period is made up, an input may so far have run only for past periods too. It then has only that record. */
static int read_other_records(hf_latch *latch, hf_error *err)
{
    hf__series     s = {.client = latch->marks.client};
    hf__job_record other;

    for (hf__work *work = latch->works; work < latch->works + latch->count && !is_cancelled(latch); work++)
        if (!work->seen && strcmp(work->mark, work->name) == 0 &&
            hf__series_record(&s, work->name, HF_HISTORY_OTHER, &other))
            on_record(&other.mark, work);
    return hf__series_end(&s, err);
}

static int find_periods(hf_latch *latch, hf_error *err)
{
    int status = read_consumer(latch, err);

    if (status == HF_OK)
        status = run_survey(latch, &latch->records, choose_record, err);
    if (status == HF_OK && latch->consumer.is_named)
        status = read_other_records(latch, err);
    return status == HF_OK ? run_survey(latch, &latch->successes, choose_success, err) : status;
}

/* An account that may not read records can still wait for plain works. */
static int tick(hf_latch *latch, hf_error *err)
{
    int status = find_periods(latch, err);

    if (status == HF_OK || (status == HF_EREFUSED && !hf_error_is_temporary(err)))
        status = read_marks(latch, err);
    if (status == HF_OK && depends_on(latch, HF__WORK_LAST_TRY) &&
        hf__now_us() >= MIN(latch->holders_due_us, latch->until_us))
        status = find_given_up(latch, err);
    if (status != HF_OK)
        return status;
    latch->has_read = true;
    if (count_of(latch, HF__WORK_DONE) >= latch->needed)
        return HF_OK;
    return depends_on(latch, HF__WORK_GAVE_UP) ? fail_given_up(latch, err) : fail_missing(latch, err);
}

/* ------------------------------------------------------------------ waiting ----------------------------------- */

static bool is_closed(hf_client *client)
{
    bool closed;

    hf__client_lock(client);
    closed = client->closed;
    hf__client_unlock(client);
    return closed;
}

static void pause_until(const hf_latch *latch, int64_t until_us)
{
    do
        poll(NULL, 0, SLICE_MS);
    while (hf__now_us() < until_us && !is_cancelled(latch) && !is_closed(latch->marks.client));
}

int hf__latch_wait(hf_latch *latch, hf_error *err)
{
    while (!is_cancelled(latch)) {
        int64_t next_us = hf__after_ms(hf__now_us(), TICK_MS);
        int     status = tick(latch, err);
        bool    may_pass = status == HF_BUSY || (status < 0 && latch->has_read && hf_error_is_temporary(err));
        if (!may_pass || hf__now_us() >= latch->until_us)
            return status == HF_BUSY ? explain_missing(latch, err) : status;
        pause_until(latch, MIN(next_us, latch->until_us));
    }
    return hf__fail(err, HF_CANCELLED, "the wait was cancelled");
}
