/* SPDX-License-Identifier: MIT */
/* `holdfast wait`, and the wait of `once --after`. It waits a second at a time, to show what is missing. */
#include <poll.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/job.h"
#include "common/log.h"
#include "common/lost_output.h"
#include "common/store.h"
#include "common/subcommands.h"
#include "run/options/stray_words.h"
#include "run/run.h"
#include "run/systemd/notify.h"

#define STEP_MS 1000
#define FRESH_US 250000 /* a latch reads no more often than this */
#define EXPIRY_MARGIN_MS 5000

struct latch {
    struct run *run;
    hf_latch   *handle;
    hf_stop     stop;
    int         ended_by;
    bool        done;        /* the current step has ended */
    hf_error    last, shown; /* the outcomes of the last step, and of the last one that was reported */
};

static void on_step_done(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    struct latch *latch = arg;

    (void)lock, (void)grant;
    latch->done = true;
    latch->last = err != NULL ? *err : (hf_error){.status = status};
}

static void step(struct latch *latch)
{
    struct run   *run = latch->run;
    struct pollfd fds[] = {{hf_fd(run->client), POLLIN, 0}, {run->signals.fd, POLLIN, 0}};
    int64_t       wait_ms = run->granted_us != 0 ? HF_NOWAIT : MIN(run_wait_left_ms(run), STEP_MS);

    latch->done =
        fds[0].fd < 0 || hf_latch_wait_start(latch->handle, wait_ms, &latch->stop, on_step_done, latch) != HF_OK;
    latch->last = (hf_error){.status = HF_EEXHAUSTED, .text = "cannot wait: out of memory, threads or descriptors"};
    while (!latch->done) {
        poll(fds, 2, STEP_MS);
        int number = signals_next_ending(&run->signals);
        if (number != 0) {
            latch->ended_by = number;
            hf_stop_request(&latch->stop);
        }
        guardian_reap_others(&run->guardian);
        hf_dispatch(run->client);
    }
}

/* An outage is reported once, also without a terminal. */
static void show(struct latch *latch)
{
    const struct run_options *options = &latch->run->options;
    const hf_error           *last = &latch->last;
    bool                      tells = options->verbose || (!options->quiet && isatty(STDERR_FILENO));

    if (last->status < 0 ? latch->shown.status < 0 : strcmp(last->text, latch->shown.text) == 0)
        return;
    latch->shown = *last;
    notify_status("waiting: %s", last->text);
    if (tells || last->status < 0)
        log_message("waiting: %s", last->text);
}

static bool goes_on(const struct latch *latch)
{
    return latch->ended_by == 0 && run_wait_left_ms(latch->run) > 0 && !periodic_is_too_late(latch->run) &&
           (latch->last.status == HF_BUSY || hf_error_is_temporary(&latch->last));
}

static int report(const struct latch *latch, struct outcome *outcome)
{
    const struct run *run = latch->run;
    int               status = latch->last.status;

    if (latch->ended_by != 0)
        return run_ended(run, outcome, latch->ended_by);
    outcome->unreachable = store_is_down(status);
    if (status <= HF_OK)
        return status == HF_OK ? -1 : log_error(&latch->last);
    if (status == HF_BUSY && run->options.quiet)
        return CODE_BUSY;
    if (run->options.mode == MODE_ONCE)
        log_message("%s was not started because of --after%s: %s; store %s%s", run->escaped_name,
                    periodic_is_too_late(run) ? ", and its period is long over" : "", latch->last.text, run->store,
                    status == HF_BUSY ? periodic_wait_advice(run) : "");
    else
        log_message("%s; store %s", latch->last.text, run->store);
    return status == HF_BUSY ? CODE_BUSY : CODE_GAVE_UP;
}

/* The schedule of `once` is its own. Only a period that it makes up applies to the other jobs too, unless that is a
 * time of a cron expression. */
static bool shares_label(const struct run *run)
{
    hf_period period = once_period(run);

    return run->options.period != NULL && !job_has_cron(run->options.name, &period);
}

static hf_latch_options options_of(const struct run *run)
{
    const struct run_options *options = &run->options;
    hf_latch_options latch = *HF_LATCH_OPTIONS(.needed = (size_t)options->count, .begun_ms = options->called_ms);

    if (options->mode == MODE_WAIT || shares_label(run)) {
        latch.every = options->every;
        latch.zone = options->zone;
        latch.offset_ms = options->offset_ms;
        latch.period = options->period;
    } else if (options->every != NULL) {
        latch.consumer = run->lock;
        latch.reuse = options->force;
    }
    return latch;
}

static void give_lock_back(struct run *run)
{
    if (run->granted_us != 0)
        hf_release(run->lock, NULL);
    run->granted_us = 0;
}

static int open_latch(struct latch *latch)
{
    struct run      *run = latch->run;
    hf_latch_options options = options_of(run);

    if (hf_latch_new(&latch->handle, run->client, run->options.works, run->options.work_count, &options,
                     &latch->last) == HF_OK)
        return -1;
    return log_error(&latch->last);
}

/* A caller that has the lock keeps it only if it need not wait. */
static int wait_for_works(struct latch *latch, struct outcome *outcome)
{
    for (step(latch); goes_on(latch); step(latch)) {
        give_lock_back(latch->run);
        show(latch);
    }
    return report(latch, outcome);
}

/* A work may be undone while the caller waits for its lock, so the works are then read again. */
static int wait_for_works_and_lock(struct latch *latch, struct outcome *outcome)
{
    struct run *run = latch->run;
    int64_t     read_us;
    int         code;

    do {
        code = latch->handle != NULL ? wait_for_works(latch, outcome) : -1;
        if (code >= 0 || run->granted_us != 0)
            return code;
        read_us = clock_now_us();
        code = run_wait(run, outcome);
    } while (code < 0 && run->granted_us - read_us > FRESH_US);
    return code;
}

static bool copy_mark(const hf_mark *mark, void *copy)
{
    *(hf_mark *)copy = *mark;
    return false;
}

static bool is_done(const struct run *run, const char *name, bool needs_output)
{
    hf_mark mark = {0};

    hf_list_marks(run->client, name, copy_mark, &mark, NULL);
    return mark.done && mark.holder.left_ms > EXPIRY_MARGIN_MS && !(needs_output && lost_output(&mark.holder));
}

/* A label means nothing to a plain work, which must be done already, or to a job with periods of another length. */
static int choose_works_of_period(struct run *run, const hf_period *period)
{
    struct run_options *options = &run->options;
    const char         *every = period->name + strlen(options->name) + strlen(HF_PERIOD_INFIX);
    size_t              kept = 0;

    for (size_t i = 0; i < options->work_count; i++) {
        hf_job job;
        int    status = job_find(run->client, options->works[i], &job, NULL);
        if (job.name_len > 0 && (strncmp(every, job.every, strlen(job.every)) != 0 || every[strlen(job.every)] != '-'))
            return log_usage("once",
                             "a job of --after runs every %s, so it has no period %s; use 'holdfast wait' for it",
                             job_every(&job), period->label);
        if (status != HF_OK || job.name_len > 0 || !is_done(run, options->works[i], true))
            options->works[kept++] = options->works[i];
    }
    options->work_count = kept;
    return -1;
}

/* Work that is done need not wait, and the marks of its inputs may have expired. If its own mark is removed at that
 * moment, it gets the lock before it has looked at them. */
int latch_then_lock(struct run *run, struct outcome *outcome)
{
    struct latch latch = {.run = run, .stop = HF_STOP_INIT};
    hf_period    period = once_period(run);
    int          code = stray_words_check_store(&run->options, run->client);

    if (code >= 0)
        return code;
    if (!run->options.force && is_done(run, period.name, false) && (code = run_wait(run, outcome)) >= 0)
        return code;
    code = shares_label(run) ? choose_works_of_period(run, &period) : -1;
    if (code < 0 && run->options.work_count > 0)
        code = open_latch(&latch);
    if (code < 0)
        code = wait_for_works_and_lock(&latch, outcome);
    if (code >= 0)
        give_lock_back(run);
    hf_latch_free(latch.handle);
    return code;
}

int wait_main(int argc, char **argv)
{
    struct run     run = RUN_INIT;
    struct latch   latch = {.run = &run, .stop = HF_STOP_INIT};
    struct outcome outcome = {0};
    int            code = options_parse(&run.options, argc, argv);

    if (code < 0)
        code = session_open(&run, &outcome);
    if (code < 0)
        code = open_latch(&latch);
    if (code < 0)
        code = wait_for_works(&latch, &outcome);
    hf_latch_free(latch.handle);
    session_close(&run, &outcome);
    return code < 0 ? CODE_OK : options_code(&run.options, code);
}
