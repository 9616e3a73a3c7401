/* SPDX-License-Identifier: MIT */
/*
 * `holdfast lock`: acquires a lock and prints its token. It waits with a short, renewed lease, and asks for the long
 * one only with the token. A waiter that is killed therefore blocks no other for hours.
 */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/exit.h"
#include "common/log.h"
#include "common/subcommands.h"
#include "run/run.h"

#define RETRY_MS 250

/* A store without tokens refuses even a handle that holds nothing, so the user learns it before the wait. */
static int check_support(struct run *run)
{
    char     token[HF_TOKEN_SIZE];
    hf_error err;

    return hf_detach(run->lock, 0, token, &err) == HF_EUNSUPPORTED ? log_error(&err) : -1;
}

/* Returns 0 when standard output is writable, or the signal that arrived first. */
static int await_output(const struct signals *signals)
{
    struct pollfd fds[] = {{STDOUT_FILENO, POLLOUT, 0}, {signals->fd, POLLIN, 0}};

    poll(fds, 2, -1);
    return signals_next(signals);
}

static int print_token(struct run *run, struct outcome *outcome, const char *token)
{
    char line[HF_TOKEN_SIZE + 32], fence[24] = "";
    int  ended_by = await_output(&run->signals);

    if (ended_by != 0)
        return run_ended(run, outcome, ended_by);
    if (run->options.fence)
        snprintf(fence, sizeof(fence), " %" PRId64, run->grant.fence);
    snprintf(line, sizeof(line), "%s%s\n", token, fence);
    signal(SIGXFSZ, SIG_IGN);
    errno = write_all(STDOUT_FILENO, line, strlen(line));
    return errno == 0 ? CODE_OK : log_errno("releasing the lock, because its token cannot be printed");
}

static void release_token(struct run *run, const char *token)
{
    hf_lock *lock;
    hf_error err;
    int      status = hf_attach(&lock, run->client, token, NULL, &err);

    if (status == HF_OK)
        status = hf_release(lock, &err);
    if (status < 0)
        log_message("%s could not be released: %s; free it with 'holdfast break'", run->escaped_name, err.text);
    hf_free(lock);
}

/* A failure that may pass does not cost a caller the rest of its wait. */
static int detach(struct run *run, char token[HF_TOKEN_SIZE], int *ended_by, hf_error *err)
{
    for (;;) {
        int status = hf_detach(run->lock, run->options.token_lease_ms, token, err);
        if (status >= 0 || !hf_error_is_temporary(err) || run_wait_left_ms(run) == 0)
            return status;
        *ended_by = signals_pause(&run->signals, RETRY_MS);
        if (*ended_by != 0 || hf_left(run->lock) == 0)
            return status;
    }
}

static int detach_and_print(struct run *run, struct outcome *outcome)
{
    char     token[HF_TOKEN_SIZE];
    hf_error err;
    int      ended_by = 0, status = detach(run, token, &ended_by, &err);

    if (status != HF_OK) {
        int code = ended_by != 0 ? run_ended(run, outcome, ended_by) : log_error(&err);
        /* A detach without a reply may have extended the lease. session_close() reports a failed release. */
        (void)session_release(run, run->options.token_lease_ms);
        return code;
    }
    int code = print_token(run, outcome, token);
    if (code != CODE_OK)
        release_token(run, token);
    return code;
}

int lock_main(int argc, char **argv)
{
    struct run     run = RUN_INIT;
    struct outcome outcome = {0};
    int            code = options_parse(&run.options, argc, argv);

    if (code < 0)
        code = session_open(&run, &outcome);
    if (code < 0)
        code = check_support(&run);
    if (code < 0)
        code = run_wait(&run, &outcome);
    if (code < 0)
        code = detach_and_print(&run, &outcome);
    session_close(&run, &outcome);
    return options_code(&run.options, code);
}
