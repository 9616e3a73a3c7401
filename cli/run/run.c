/* SPDX-License-Identifier: MIT */
/* `holdfast run`: opens the store, acquires the lock, runs the command, releases and computes the exit code. */
#include "run/run.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>

#include "common/exit.h"
#include "common/holder.h"
#include "common/log.h"
#include "common/secret.h"
#include "common/store.h"
#include "common/subcommands.h"
#include "common/text.h"
#include "run/clock.h"
#include "run/command.h"
#include "run/nested.h"

#define DRAIN_MS 1000      /* time to retry a release that the store did not answer */
#define FLUSH_STEP_MS 100  /* interval of signal checks while flushing messages */
#define OPEN_RETRY_MS 250  /* pause between attempts to open the store */
#define LINGER_MS 60000    /* longest sleep while staying alive for --at-least */
#define SHORT_FLUSH_MS 500 /* flush timeout where a slow reader must not delay the next step */

static int64_t clamp(int64_t value, int64_t min, int64_t max)
{
    return value < min ? min : value > max ? max : value;
}

static int log_errno(const char *what)
{
    log_message("%s: %s", what, strerror(errno));
    return CODE_SYSTEM;
}

/* Builds the environment and forks the guardian. The store must be open, so that the guardian inherits the
 * descriptor that keeps the claim alive. The password must be wiped, so that the guardian does not inherit it. */
static int make_guardian(struct run *run)
{
    const struct run_options *options = &run->options;

    if (!guardian_map(&run->guardian))
        return log_errno("cannot map memory");
    char **envp = command_environment(options->name, run->guardian.page, options->lease_ms > 0);
    if (envp == NULL)
        return log_errno("cannot build the command's environment");
    run->plan = (struct guardian_plan){
        .argv = options->argv,
        .envp = envp,
        .signals = &run->signals,
        .terminal = run->terminal.fd,
        .policy = options->policy,
        .grace_us = options->grace_ms * 1000,
        .margin_us = clamp(options_lease_ms(options) * 1000 / 20, 20000, 500000),
    };
    if (!guardian_start(&run->guardian, &run->plan))
        return log_errno("cannot start the guardian process");
    return -1;
}

/* The default note is the name of the command. Its arguments are left out, because they may be confidential. */
static const char *note_of(const struct run_options *options)
{
    if (options->note != NULL)
        return options->note;
    return options->argv == options->shell ? NULL : basename(options->argv[0]);
}

/* Subtracts the time elapsed since from_us from the remaining wait. */
static void deduct_wait(struct run *run, int64_t from_us)
{
    int64_t left_ms = run->options.wait_ms - (clock_now_us() - from_us) / 1000;

    run->options.wait_ms = left_ms > 0 ? left_ms : HF_NOWAIT;
}

/* Retries an unreachable store (a server that is loading or at its client limit) for the duration of -w. Without -w
 * it fails at once, so that a wrong address is noticed. Sets *ended_by to the signal that interrupted it. */
static int open_client(struct run *run, const hf_client_options *options, int *ended_by, hf_error *err)
{
    struct pollfd signal = {.fd = run->signals.fd, .events = POLLIN};

    for (;;) {
        int64_t from_us = clock_now_us();
        int     status = hf_open(&run->client, run->options.store, options, err);
        if (status != HF_EUNREACHABLE || run->options.wait_ms == HF_FOREVER)
            return status;
        deduct_wait(run, from_us);
        if (run->options.wait_ms == HF_NOWAIT)
            return status;
        from_us = clock_now_us();
        if (poll(&signal, 1, (int)clamp(run->options.wait_ms, 1, OPEN_RETRY_MS)) > 0)
            *ended_by = signals_next(&run->signals);
        if (signals_is_termination(*ended_by))
            return status;
        deduct_wait(run, from_us);
    }
}

static int open_store(struct run *run, struct outcome *outcome)
{
    hf_error          err;
    char             *inherited = secret_take_environment(); /* even with --store: the command must not inherit it */
    hf_client_options options = HF_CLIENT_OPTIONS_INIT;

    if (run->options.store == NULL)
        run->options.store = inherited;
    else
        secret_free(inherited);
    if (run->options.revocable &&
        (run->options.store = secret_append_parameter(run->options.store, "revoke=heed")) == NULL)
        return log_errno("cannot start");
    options.note = note_of(&run->options);
    options.watchdog_ms = run->options.watchdog_ms;
    bool removed = secret_was_removed(run->options.store);
    int  ended_by = 0, status = open_client(run, &options, &ended_by, &err);
    secret_wipe_environment();
    secret_free(run->options.store);
    run->options.store = NULL;
    if (signals_is_termination(ended_by))
        return run_ended(run, outcome, ended_by);
    if (status != HF_OK)
        return store_log_open_error(&err, removed);
    run->store = store_describe(run->client);
    return run->store != NULL ? -1 : log_errno("cannot start");
}

static int make_lock(struct run *run)
{
    const struct run_options *options = &run->options;
    hf_options                lock_options = HF_OPTIONS_INIT;
    hf_error                  err;
    int                       status;

    lock_options.fair = options->fair;
    lock_options.owner = HF_OWNER_HANDLE;
    lock_options.lease_ms = options->lease_ms;
    lock_options.max_hold_ms = options->max_hold_ms;
    lock_options.min_hold_ms = options->min_hold_ms;
    lock_options.weight = options->weight;
    if (options->kind == RUN_READER)
        status = hf_reader(&run->lock, run->client, options->name, &lock_options, &err);
    else if (options->kind == RUN_WRITER)
        status = hf_writer(&run->lock, run->client, options->name, &lock_options, &err);
    else if (options->kind == RUN_SEMAPHORE)
        status = hf_semaphore(&run->lock, run->client, options->name, options->permits, &lock_options, &err);
    else
        status = hf_mutex(&run->lock, run->client, options->name, &lock_options, &err);
    return status == HF_OK ? -1 : log_error(&err);
}

/* A nested run is a mistake and not a busy lock, so it is reported even with --quiet. */
static int check_nested(const struct run *run)
{
    pid_t holder = nested_holder(run->client, &run->options);

    if (holder == 0)
        return -1;
    log_message("%s is held by the outer 'holdfast run' (pid %d), so waiting would deadlock; use another name, or "
                "remove the inner 'holdfast run'",
                run->escaped_name, (int)holder);
    return CODE_NESTED;
}

static int prepare(struct run *run, struct outcome *outcome)
{
    int code;

    if (!signals_capture(&run->signals))
        return log_errno("cannot set up signal handling");
    run->escaped_name = text_escape(run->options.name, strlen(run->options.name));
    if (run->escaped_name == NULL)
        return log_errno("cannot start");
    code = open_store(run, outcome);
    if (code < 0)
        code = check_nested(run);
    if (code < 0)
        code = make_lock(run);
    if (code < 0)
        code = make_guardian(run);
    if (code < 0 && !log_start_thread())
        code = log_errno("cannot start a thread");
    return code;
}

static int code_of(const struct run *run, const struct outcome *outcome)
{
    if (outcome->lost)
        return options_code(&run->options, CODE_LOST);
    if (outcome->start_errno != 0) {
        char *command = text_escape(run->options.argv[0], strlen(run->options.argv[0]));
        log_message("cannot run %s: %s", command != NULL ? command : "the command", strerror(outcome->start_errno));
        free(command);
        return options_code(&run->options, WEXITSTATUS(outcome->status));
    }
    if (WIFSIGNALED(outcome->status))
        return CODE_SIGNAL + WTERMSIG(outcome->status);
    return WEXITSTATUS(outcome->status);
}

/* Returns the wall-clock time until which the store keeps the lock if the release does not arrive. */
static int64_t taken_until_ms(const struct run *run)
{
    int64_t left_ms = hf_left(run->lock);
    int64_t kept_ms = run->options.min_hold_ms - (clock_now_us() - run->granted_us) / 1000;

    return (int64_t)time(NULL) * 1000 + (left_ms > kept_ms ? left_ms : kept_ms);
}

/* Releases the lock after the command has exited. The result affects the exit code only if the lock was lost. */
static void release_lock(struct run *run, struct outcome *outcome)
{
    int64_t until_ms = taken_until_ms(run);
    int     status = hf_release(run->lock, &run->release_error);

    if (status == HF_LOST && !outcome->lost) {
        log_message("the lock %s was lost while the command ran", run->escaped_name);
        outcome->lost = true;
    }
    if (status < 0)
        run->taken_until_ms = until_ms;
    else if (run->options.verbose)
        log_message("released %s", run->escaped_name);
}

/* Some stores honour --at-least only while the client is connected. Stays alive that long, or until a termination
 * signal arrives. */
static void linger(struct run *run, bool ended)
{
    hf_snapshot   stats = {.size = sizeof(stats)};
    struct pollfd signal = {.fd = run->signals.fd, .events = POLLIN};

    while (!ended && hf_stats(run->client, &stats) == HF_OK && stats.lingers_ms > 0) {
        int wait_ms = stats.lingers_ms < LINGER_MS ? (int)stats.lingers_ms + 1 : LINGER_MS;
        if (poll(&signal, 1, wait_ms) > 0)
            ended = signals_is_termination(signals_next(&run->signals));
    }
}

/* The lock is no longer held, so this can wait for the reader indefinitely. A termination signal ends the wait. */
static void flush(struct run *run, bool ended)
{
    while (!log_flush(ended ? SHORT_FLUSH_MS : FLUSH_STEP_MS) && !ended)
        ended = signals_is_termination(signals_next(&run->signals));
}

static void finish(struct run *run, const struct outcome *outcome)
{
    char until[32];

    hf_free(run->lock);
    /* hf_close() makes the last attempt to deliver a failed release. */
    if (hf_close(run->client, outcome->unreachable ? 0 : DRAIN_MS) != HF_OK && run->taken_until_ms > 0)
        log_message("%s could not be released: %s; it may stay taken until %s, unless 'holdfast break' frees it",
                    run->escaped_name, run->release_error.text, holder_time(run->taken_until_ms, until, sizeof(until)));
    guardian_finish(&run->guardian);
    command_environment_free((char **)run->plan.envp);
    terminal_close(&run->terminal);
    secret_free(run->options.store);
    free(run->escaped_name);
    free(run->store);
}

int run_main(int argc, char **argv)
{
    struct run     run = {.guardian = {.socket = -1}};
    struct outcome outcome = {0};
    int            code = options_parse(&run.options, argc, argv);

    if (code >= 0) {
        secret_free(run.options.store);
        return options_code(&run.options, code);
    }
    terminal_open(&run.terminal);
    code = prepare(&run, &outcome);
    if (code < 0)
        code = run_wait(&run, &outcome);
    if (code >= 0) {
        code = options_code(&run.options, code);
    } else {
        /* Flush first, so that these messages precede the command's output. */
        log_flush(SHORT_FLUSH_MS);
        run_supervise(&run, &outcome);
        release_lock(&run, &outcome);
        linger(&run, outcome.ended);
        code = code_of(&run, &outcome);
    }
    finish(&run, &outcome);
    flush(&run, outcome.ended);
    /* A shell aborts its script on Ctrl-C only if the shell received SIGINT too and its child died of it. */
    if (outcome.interrupted)
        signals_kill_self(&run.signals, SIGINT, outcome.group);
    return code;
}
