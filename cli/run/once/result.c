/* SPDX-License-Identifier: MIT */
/* The result of `holdfast once`: the beginning of the command's output. */
#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/exit.h"
#include "common/full_result.h"
#include "common/log.h"
#include "common/lost_output.h"
#include "run/run.h"

#define FLUSH_STEP_MS 50
#define TRAILING_MS 250 /* the tee of `exec > >(tee log)` writes just after the shell's exit */

bool result_needs_relay(const struct run_options *options)
{
    return options->mode == MODE_ONCE && (options->result || !isatty(STDOUT_FILENO));
}

/* An earlier run with this process id, as in a container, may have marked its result as whole. That mark must go before
 * the work begins, because afterwards it would be too late to fail. */
int result_prepare(struct run *run)
{
    hf_error err;
    bool     is_whole;

    if (!run->options.result)
        return -1;
    hf_period period = once_period(run);
    int       status = full_result_is_whole(run->client, period.name, getpid(), &is_whole, &err);
    if (status == HF_EREFUSED) /* a login that may not read the companion, as on Kubernetes, never trusts it */
        return -1;
    if (status == HF_OK && is_whole)
        status = full_result_forget(run->client, period.name, getpid(), &err);
    if (status == HF_OK)
        return -1;
    log_message("the command was not started, because an earlier result of %s cannot be cleared: %s", run->escaped_name,
                err.text);
    hf_once_set_exit(run->lock, exit_code_of(status), 0);
    return exit_code_of(status);
}

size_t result_collect(struct run *run)
{
    int length = run->relay.page != NULL ? relay_record(&run->relay) : 0;

    if (!run->options.result)
        return 0;
    if (length > 0 && length < HF_RESULT_MAX)
        return (size_t)length;
    hf_period period = once_period(run);
    if (length == 0 || length == HF_RESULT_MAX)
        full_result_mark_whole(run->client, period.name, getpid(),
                               MAX(run->options.keep_ms, period.end_ms - clock_epoch_ms()));
    else if (length < 0)
        log_message("the relay process was killed or stopped, so the result of %s is cut", run->escaped_name);
    else
        log_message("the output of %s is over 64 KiB, so its result is cut; a later --result exits with %d",
                    run->escaped_name, CODE_CUT);
    return length == 0 ? 0 : HF_RESULT_MAX;
}

static bool output_has_reader(void)
{
    struct stat file;

    return isatty(STDOUT_FILENO) ||
           (fstat(STDOUT_FILENO, &file) == 0 && (S_ISFIFO(file.st_mode) || S_ISSOCK(file.st_mode)));
}

/* A lease that is not renewed must leave time for the mark. */
static int await_file(struct run *run)
{
    int64_t needed_ms = hf_left(run->lock) / 3;
    int     error;

    while ((error = relay_flush(&run->relay, &run->signals, FLUSH_STEP_MS)) == ETIME && hf_left(run->lock) > needed_ms)
        ;
    return error == ETIME ? error : relay_await_rest(&run->relay, (int)MIN(TRAILING_MS, needed_ms / 2));
}

int result_find_loss(struct run *run, struct outcome *outcome, size_t *length)
{
    if (run->relay.page == NULL)
        return 0;
    bool has_reader = output_has_reader();
    int  error = has_reader ? relay_flush(&run->relay, &run->signals, 0) : await_file(run);
    outcome->ended = outcome->ended || error == EINTR;
    if (error == 0 || (has_reader && error != EIO)) /* a reader may be slow, or close early */
        return 0;
    if (run->options.result)
        *length = MAX(*length, (size_t)run->relay.page->length);
    return error;
}

static bool is_whole(const struct run *run, const hf_holder *writer)
{
    hf_period period = once_period(run);
    bool      whole;

    return full_result_is_whole(run->client, period.name, writer->pid, &whole, NULL) == HF_OK && whole;
}

int result_check_output(int error)
{
    if (error == 0 || error == EPIPE)
        return CODE_OK;
    log_message("the work is done, but its output cannot be written: %s", strerror(error));
    return CODE_SYSTEM;
}

static int report_missing(const struct run *run)
{
    log_message("%s is done, but that run has stored no result; give --result to every call, and repeat this work "
                "with --force, or accept it with -E %d=0",
                run->escaped_name, CODE_CUT);
    return CODE_CUT;
}

/* No lock is held, so a signal may end this process while it waits for the reader. */
int result_print(struct run *run, const hf_holder *writer)
{
    static char result[HF_RESULT_MAX];
    int64_t     length = hf_result(run->lock, result, sizeof(result));
    sigset_t    blocked;

    sigprocmask(SIG_SETMASK, &run->signals.mask, &blocked);
    int error = write_all(STDOUT_FILENO, result, length > 0 ? (size_t)length : 0);
    sigprocmask(SIG_SETMASK, &blocked, NULL);
    if ((length > 0 && length < HF_RESULT_MAX) || is_whole(run, writer))
        return result_check_output(error);
    if (length <= 0)
        return report_missing(run);
    log_message("%s is done, but its result is cut: the output reached 64 KiB, or could not be recorded; %s, or accept "
                "it with -E %d=0",
                run->escaped_name,
                lost_output(writer) ? "the run lost output too, so repeat it with --force"
                                    : "let the command save long output elsewhere",
                CODE_CUT);
    return CODE_CUT;
}
