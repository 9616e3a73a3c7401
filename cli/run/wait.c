/* SPDX-License-Identifier: MIT */
/*
 * Acquires the lock. The main thread polls the client, the signals and the guardian in one loop, so a signal cancels
 * the wait at once and leaves no entry in the queue.
 */
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "common/duration.h"
#include "common/exit.h"
#include "common/holder.h"
#include "common/log.h"
#include "run/clock.h"
#include "run/display.h"
#include "run/run.h"

struct acquire_result {
    bool     done;
    int      status;
    hf_grant grant;
    hf_error err;
};

static void on_acquire_done(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    struct acquire_result *result = arg;

    (void)lock;
    result->done = true;
    result->status = status;
    if (status == HF_OK)
        result->grant = *grant;
    else if (err != NULL)
        result->err = *err;
}

/* Waits for the result of the acquire. `fd` is the client's descriptor. Returns the signal that cancelled the wait,
 * SIGKILL if the guardian died, or 0. */
static int await(struct run *run, int fd, struct acquire_result *result, struct display *display)
{
    struct pollfd fds[] = {{fd, POLLIN, 0}, {run->signals.fd, POLLIN, 0}, {run->guardian.socket, POLLIN, 0}};
    int           ended_by = 0;

    while (!result->done) {
        poll(fds, 3, ended_by != 0 ? -1 : display_tick(display));
        int number = (fds[1].revents & POLLIN) ? signals_next(&run->signals) : 0;
        if (number == 0 && fds[2].revents != 0)
            number = SIGKILL;
        if (number != 0 && ended_by == 0) {
            ended_by = number;
            fds[2].fd = -1;
            hf_cancel(run->lock);
        }
        if (fds[0].revents != 0)
            hf_dispatch(run->client);
    }
    return ended_by;
}

static int log_busy(const struct run *run, const hf_error *err)
{
    char *holder = err->holder.pid != 0 || err->holder.host[0] != '\0' ? holder_format(&err->holder) : NULL;

    if (!run->options.quiet)
        log_message("%s is held%s%s; not acquired in store %s", run->escaped_name, holder != NULL ? " " : "",
                    holder != NULL ? holder : "", run->store);
    free(holder);
    return CODE_BUSY;
}

int run_ended(const struct run *run, struct outcome *outcome, int ended_by)
{
    outcome->ended = true;
    outcome->interrupted = ended_by == SIGINT && terminal_is_ours(&run->terminal);
    return CODE_SIGNAL + ended_by;
}

static int stopped_waiting(struct run *run, struct outcome *outcome, const struct acquire_result *result, int ended_by)
{
    if (result->status == HF_OK)
        hf_release(run->lock, NULL);
    outcome->ended = true;
    if (ended_by == SIGKILL) {
        log_message("the guardian process was killed");
        return CODE_SYSTEM;
    }
    return run_ended(run, outcome, ended_by);
}

static void log_acquired(const struct run *run)
{
    char waited[32];

    log_message("acquired %s after %s, fence %" PRId64 ", store %s", run->escaped_name,
                duration_format(run->grant.waited_us / 1000, waited, sizeof(waited)), run->grant.fence, run->store);
}

int run_wait(struct run *run, struct outcome *outcome)
{
    struct acquire_result result = {0};
    struct display        display;
    int                   fd = hf_fd(run->client);
    int                   status = fd;

    /* Without a descriptor the result could never be delivered. */
    if (fd >= 0)
        status = hf_acquire_start(run->lock, run->options.wait_ms, on_acquire_done, &result);
    if (status != HF_OK) {
        log_message("cannot acquire %s: %s", run->escaped_name, hf_status_name(status));
        return exit_code_of(status);
    }
    display_begin(&display, run->client, run->options.name, run->escaped_name, run->store, run->options.verbose);
    int ended_by = await(run, fd, &result, &display);
    display_end(&display);
    if (ended_by != 0)
        return stopped_waiting(run, outcome, &result, ended_by);
    if (result.status == HF_BUSY)
        return log_busy(run, &result.err);
    if (result.status == HF_CANCELLED) {
        log_message("%s; store %s", result.err.text, run->store);
        return CODE_REMOVED;
    }
    if (result.status != HF_OK) {
        outcome->unreachable = result.status == HF_EUNREACHABLE || result.status == HF_ENOQUORUM;
        return log_error(&result.err);
    }
    run->grant = result.grant;
    run->granted_us = clock_now_us();
    if (run->options.verbose)
        log_acquired(run);
    return -1;
}
