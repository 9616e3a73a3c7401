/* SPDX-License-Identifier: MIT */
/* What `holdfast once` adds to `run`: it marks a success, and reports the mark of an earlier run. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/duration.h"
#include "common/exit.h"
#include "common/holder.h"
#include "common/log.h"
#include "common/lost_output.h"
#include "run/run.h"

#define CONFIRM_MAX_MS 30000 /* longest wait for a store that has not answered a completion */
#define CONFIRM_STEP_MS 250

static int report_done(struct run *run, const hf_error *err, const char *holder, const char *left)
{
    const struct run_options *options = &run->options;
    bool                      tells = options->verbose || (!options->quiet && isatty(STDERR_FILENO));
    hf_period                 period = once_period(run);

    if (lost_output(&err->holder) && !options->result) {
        log_message("%s was done %s, but its output is incomplete; " LOST_OUTPUT_REMEDY, run->escaped_name, holder);
        return CODE_CUT;
    }
    if (tells && options->every != NULL)
        log_message("%s was already done for %s %s in store %s", run->escaped_name, period.label, holder, run->store);
    else if (tells)
        log_message("%s was already done %s; remembered for another %s in store %s", run->escaped_name, holder, left,
                    run->store);
    return options->result ? result_print(run, &err->holder) : CODE_OK;
}

static int report_mismatch(const struct run *run, const char *holder)
{
    log_message("%s was used for another request %s; use a new name, or forget that one with 'holdfast forget'",
                run->escaped_name, holder);
    return CODE_MISMATCH;
}

static int report_gave_up(const struct run *run, const char *holder, const char *left)
{
    log_message("%s has failed all its tries (--tries %" PRId64 "), the last %s; it can run again in %s, or "
                "with --force%s",
                run->escaped_name, run->options.tries, holder, run->options.every != NULL ? "the next period" : left,
                run->options.period == NULL ? ", or after 'holdfast forget'" : "");
    return CODE_GAVE_UP;
}

int once_report_mark(struct run *run, const hf_error *err)
{
    char       *text = holder_format_at(&err->holder), left[32];
    const char *holder = text != NULL ? text : "earlier";

    duration_format(err->holder.left_ms, left, sizeof(left));
    int code = err->status == HF_DONE       ? report_done(run, err, holder, left)
               : err->status == HF_MISMATCH ? report_mismatch(run, holder)
                                            : report_gave_up(run, holder, left);
    free(text);
    return code;
}

int once_report_stop(const struct run *run, int number)
{
    log_message("%s is not marked done: the command exited with 0, but signal %d (%s) had told it to stop; if that "
                "signal means something else to the command, add --reload-signal %s",
                run->escaped_name, number, strsignal(number), options_signal_name(number));
    return CODE_SIGNAL + number;
}

/* The client retries a failed completion only while this process lives. */
static int confirm(struct run *run, struct outcome *outcome, int64_t until_us, hf_error *err)
{
    int status;

    do {
        outcome->ended = signals_pause(&run->signals, CONFIRM_STEP_MS) != 0;
        status = hf_await_release(run->lock, HF_NOWAIT, err);
    } while (status < 0 && hf_error_is_temporary(err) && !outcome->ended && clock_now_us() < until_us);
    return status;
}

static const char *note_loss(int error, char *note, size_t size)
{
    snprintf(note, size, HF_LOST_OUTPUT_NOTE "%s", strerror(error));
    return error != 0 ? note : NULL;
}

int once_complete(struct run *run, struct outcome *outcome)
{
    hf_error    err;
    char        text[sizeof(err.holder.note)];
    size_t      length = result_collect(run);
    const char *note = note_loss(result_find_loss(run, outcome, &length), text, sizeof(text));
    int64_t     left_ms = hf_left(run->lock);
    int64_t     until_us = clock_now_us() + 1000 * (left_ms < CONFIRM_MAX_MS ? left_ms : CONFIRM_MAX_MS);

    if (note != NULL)
        hf_once_set_exit(run->lock, CODE_SYSTEM, 0);
    int status = hf_complete_with_note(run->lock, length > 0 ? run->relay.page->record : "", length, note, &err);
    if (status < 0 && hf_error_is_temporary(&err))
        status = confirm(run, outcome, until_us, &err);
    if (status == HF_LOST) {
        log_message("the lock %s was lost before the success was recorded; the command may run again",
                    run->escaped_name);
        outcome->lost = true;
        return CODE_LOST;
    }
    if (status != HF_OK) {
        log_message("the command succeeded, but %s may not be marked done and may run again: %s; if 'holdfast show' "
                    "finds no mark later, add it as docs/operation/restore.md says",
                    run->escaped_name, err.text);
        return exit_code_of(status);
    }
    if (run->options.verbose)
        log_message("marked %s done", run->escaped_name);
    return CODE_OK;
}
