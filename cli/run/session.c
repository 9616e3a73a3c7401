/* SPDX-License-Identifier: MIT */
/* The start and the end of `run`, `once`, `lock` and `wait`: signals, the client and the handle. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/clock.h"
#include "common/exit.h"
#include "common/holder.h"
#include "common/log.h"
#include "common/probe_file.h"
#include "common/secret.h"
#include "common/store.h"
#include "common/text.h"
#include "run/run.h"
#include "run/systemd/notify.h"
#include "run/waiting/nested.h"

#define DRAIN_MS 1000         /* time to retry a release that the store did not answer */
#define LONG_DRAIN_MS 10000   /* the same, if the name would stay taken for more than LONG_LEASE_MS */
#define HISTORY_DRAIN_MS 3000 /* far from the store, a run is still being added to its history */
#define LONG_LEASE_MS 30000
#define FLUSH_STEP_MS 100 /* interval of signal checks while flushing messages */
#define RETRY_MIN_MS 250  /* bounds of the backoff between attempts to open the store */
#define RETRY_MAX_MS 2000
#define SHORT_FLUSH_MS 500 /* flush timeout after a termination signal */

/* The default note is the name of the command. Its arguments, or a URL in its place, may be confidential. */
static const char *note_of(const struct run_options *options)
{
    if (options->note != NULL)
        return options->note;
    if (options->argv == NULL || options->argv == options->shell || strstr(options->argv[0], "://") != NULL)
        return NULL;
    const char *slash = strrchr(options->argv[0], '/');
    return slash != NULL ? slash + 1 : options->argv[0];
}

/* The jitter keeps callers that started together from returning together. */
static int backoff_ms(const struct run *run)
{
    int64_t waited_us = clock_now_us() - run->began_us, max_ms = RETRY_MIN_MS + waited_us / 4000;
    int64_t pause_ms = 1 + waited_us % (max_ms < RETRY_MAX_MS ? max_ms : RETRY_MAX_MS), left_ms = run_wait_left_ms(run);

    return (int)(left_ms < pause_ms ? left_ms : pause_ms);
}

static int open_once(struct run *run, const hf_client_options *options, hf_error *err)
{
    signals_begin_exit_at_once(&run->signals, terminal_is_ours(&run->terminal));
    int status = hf_open(&run->client, run->options.store, options, err);
    signals_end_exit_at_once(&run->signals);
    return status;
}

/* A scheduled job would lose its run, so it waits for the store until its period ends. Returns that time, or 0. */
static int64_t announce_wait_for_store(const struct run *run, const hf_error *err)
{
    const struct run_options *options = &run->options;
    int64_t                   end_ms;
    char                      end[32];

    if (options->mode != MODE_ONCE || options->every == NULL || options->wait_ms != HF_FOREVER ||
        (end_ms = periodic_end_ms(options)) == 0)
        return 0;
    log_message("%s; waiting for the store until the period of %s ends at %s", err->text, run->escaped_name,
                holder_time(end_ms, end, sizeof(end)));
    return end_ms;
}

/* Retries an unreachable store (a server that is loading or at its client limit) for the duration of -w. Without -w,
 * --every and --standby it fails at once, so that a wrong address is noticed. Sets *ended_by to the signal that ended
 * it. */
static int open_client(struct run *run, const hf_client_options *options, int *ended_by, hf_error *err)
{
    int64_t until_ms = 0;

    for (bool first = true;; first = false) {
        int     status = open_once(run, options, err);
        int64_t left_ms = run_wait_left_ms(run);
        bool    may_pass =
            store_may_recover(status, err, first && !run->options.standby ? PATIENCE_FRESH : PATIENCE_BEGUN);
        if (first && may_pass)
            until_ms = announce_wait_for_store(run, err);
        bool waits = left_ms != HF_FOREVER ? left_ms > 0 : run->options.standby || clock_epoch_ms() < until_ms;
        if (!may_pass || !waits)
            return status;
        notify_status("waiting for the store of %s: %s", run->escaped_name, err->text);
        if (first && run->options.standby) {
            log_message("%s; standing by for %s", err->text, run->escaped_name);
            notify_standing_by();
        }
        guardian_reap_others(&run->guardian);
        *ended_by = signals_pause(&run->signals, backoff_ms(run));
        if (*ended_by != 0)
            return status;
    }
}

static int open_store(struct run *run, struct outcome *outcome)
{
    hf_error          err;
    hf_client_options options = HF_CLIENT_OPTIONS_INIT;
    bool              is_plain = run->options.mode == MODE_RUN && !run->options.standby;
    int               code = store_choose(&run->options.store, is_plain ? STORE_OR_LOCAL : STORE_NAMED);

    if (code >= 0)
        return code;
    if (run->options.revocable &&
        (run->options.store = secret_append_parameter(run->options.store, "revoke=heed")) == NULL)
        return log_errno("cannot start");
    options.note = note_of(&run->options);
    options.watchdog_ms = options_watchdog_ms(&run->options);
    options.server_timeout_ms = run->options.server_timeout_ms;
    options.require_shared = run->options.require_shared;
    options.grace_ms = options_lead_ms(&run->options);
    options.pipe_wait_ms = store_pipe_wait_ms(run->options.wait_ms);
    bool removed = secret_was_removed(run->options.store);
    int  ended_by = 0, status = open_client(run, &options, &ended_by, &err);
    secret_wipe_environment();
    secret_free(run->options.store);
    run->options.store = NULL;
    if (ended_by != 0)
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
    if (options->mode == MODE_ONCE)
        status = hf_once(
            &run->lock, run->client, options->name,
            HF_ONCE_OPTIONS(.keep_ms = options->keep_ms, .tries = options->tries, .request = run->request.bytes,
                            .request_len = run->request.length, .every = options->every, .zone = options->zone,
                            .offset_ms = options->offset_ms,
                            .begun_ms = options->every != NULL ? options->called_ms : 0, .period = options->period),
            &lock_options, &err);
    else if (options->kind == RUN_READER)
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
                "remove the inner 'holdfast %s'",
                run->escaped_name, (int)holder, run->options.subcommand);
    return CODE_NESTED;
}

int session_open(struct run *run, struct outcome *outcome)
{
    int code;

    run->began_us = clock_now_us();
    terminal_open(&run->terminal);
    run->signals.reloads = run->options.reload_signals | run->options.master_signals;
    if (!signals_capture(&run->signals))
        return log_errno("cannot set up signal handling");
    run->escaped_name = text_escape(run->options.name, strlen(run->options.name));
    if (run->escaped_name == NULL)
        return log_errno("cannot start");
    if (run->options.probe_file != NULL && (run->probe_fd = probe_file_create(run->options.probe_file)) < 0)
        return CODE_USAGE;
    if (run->options.argv != NULL && !notify_start(run->options.standby))
        return log_errno("cannot set up the notifications to systemd");
    code = open_store(run, outcome);
    if (code < 0 && run->options.mode != MODE_WAIT)
        code = check_nested(run);
    if (code < 0 && run->options.mode != MODE_WAIT)
        code = make_lock(run);
    if (code < 0)
        periodic_limit_wait(run);
    if (code < 0 && !log_start_thread())
        code = log_errno("cannot start a thread");
    return code;
}

int session_release(struct run *run, int64_t kept_ms)
{
    int64_t left_ms = hf_left(run->lock);
    int64_t until_ms = (int64_t)time(NULL) * 1000 + (left_ms > kept_ms ? left_ms : kept_ms);
    int     status = hf_release(run->lock, &run->release_error);

    run->taken_until_ms = status < 0 ? until_ms : 0;
    return status;
}

/* The lock is no longer held, so this can wait for the reader indefinitely. A termination signal ends the wait. */
static void flush(struct run *run, bool ended)
{
    while (!log_flush(ended ? SHORT_FLUSH_MS : FLUSH_STEP_MS) && !ended)
        ended = signals_is_termination(&run->signals, signals_next(&run->signals));
}

/* The client retries a failed release in the background. A termination signal ends the wait for that. */
static void await_release(struct run *run)
{
    hf_snapshot stats = {.size = sizeof(stats)};
    int64_t     until_us = clock_now_us() + INT64_C(1000) * (LONG_DRAIN_MS - DRAIN_MS);

    if (run->taken_until_ms - clock_epoch_ms() <= LONG_LEASE_MS || !hf_error_is_temporary(&run->release_error))
        return;
    while (hf_stats(run->client, &stats) == HF_OK && stats.undelivered > 0 && clock_now_us() < until_us)
        if (signals_pause(&run->signals, FLUSH_STEP_MS) != 0)
            return;
}

static int drain_ms(const struct run *run, const struct outcome *outcome)
{
    bool has_run = run->options.every != NULL && run->granted_us != 0 && run->taken_until_ms == 0 && !outcome->lost;

    return outcome->unreachable ? 0 : has_run && !outcome->ended ? HISTORY_DRAIN_MS : DRAIN_MS;
}

void session_close(struct run *run, const struct outcome *outcome)
{
    char until[32];

    hf_free(run->lock);
    hf_free(run->place);
    if (!outcome->ended)
        await_release(run);
    /* hf_close() makes the last attempt to deliver a failed release. */
    if (hf_close(run->client, drain_ms(run, outcome)) != HF_OK && run->taken_until_ms > 0)
        log_message("%s could not be released: %s; it may stay taken until %s, unless 'holdfast break' frees it",
                    run->escaped_name, run->release_error.text, holder_time(run->taken_until_ms, until, sizeof(until)));
    terminal_close(&run->terminal);
    secret_free(run->options.store);
    free(run->escaped_name);
    free(run->store);
    free(run->request.bytes);
    free(run->options.works);
    flush(run, outcome->ended);
    notify_finish();
    /* A shell aborts its script on Ctrl-C only if the shell received SIGINT too and its child died of it. */
    if (outcome->interrupted)
        signals_kill_self(&run->signals, SIGINT, outcome->group);
}
