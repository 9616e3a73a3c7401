/* SPDX-License-Identifier: MIT */
/* `holdfast run` and `holdfast once`: acquire the lock, run the command, release, and compute the exit code. */
#include "run/run.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/exit.h"
#include "common/log.h"
#include "common/run_metrics.h"
#include "common/subcommands.h"
#include "common/text.h"
#include "run/guardian/command.h"
#include "run/options/stray_words.h"
#include "run/systemd/notify.h"

#define LINGER_MS 60000      /* longest sleep while staying alive for --at-least */
#define FLUSH_MS 500         /* a slow reader of messages delays the command this long at most */
#define STANDBY_PAUSE_MS 500 /* between two turns, so that repeated losses do not spin */

static int64_t clamp(int64_t value, int64_t min, int64_t max)
{
    return value < min ? min : value > max ? max : value;
}

static int make_plan(struct run *run)
{
    const struct run_options *options = &run->options;

    if (!guardian_map(&run->guardian))
        return log_errno("cannot map memory");
    char **envp = command_environment(options, run->guardian.page, notify_variable());
    if (envp == NULL)
        return log_errno("cannot build the command's environment");
    run->plan = (struct guardian_plan){
        .argv = options->argv,
        .envp = envp,
        .signals = &run->signals,
        .terminal = run->terminal.fd,
        .forking = options->forking,
        .has_strangers = getpid() == 1 || waitid(P_ALL, 0, &(siginfo_t){0}, WEXITED | WNOHANG | WNOWAIT) == 0,
        .policy = options->policy,
        .grace_us = options->grace_ms * 1000,
        .margin_us = clamp(options_lease_ms(options) * 1000 / 20, 20000, 500000),
    };
    return -1;
}

/* The store must be open, so that the guardian inherits the descriptor that keeps the claim alive. The password must
 * be wiped, so that no helper inherits it. The order keeps the relay's pipe and the guardian's socket from the other
 * helpers. */
static int start_helpers(struct run *run)
{
    const struct run_options *options = &run->options;
    struct guardian_plan     *plan = &run->plan;
    int                       code = make_plan(run);

    if (code >= 0)
        return code;
    if (options->kind == RUN_READER && (run->loan = loan_socket()) < 0)
        return log_errno("cannot create a socket");
    if (options->on_end[0] != NULL && !hook_start(&plan->hook, options->on_end, plan->envp, &run->signals))
        return log_errno("cannot start the process for --on-end");
    if ((options->mode == MODE_ONCE || run->terminal.fd >= 0) && !witness_start(&plan->witness, &run->signals))
        return log_errno("cannot start the witness process");
    if (result_needs_relay(options) && (plan->output = relay_start(&run->relay)) < 0)
        return log_errno("cannot start the relay process");
    if (!guardian_start(&run->guardian, plan))
        code = log_errno("cannot start the guardian process");
    if (plan->output > 0)
        close(plan->output);
    return code;
}

/* Returns the errno value of writing the command's output, or 0. */
static int end_helpers(struct run *run)
{
    (void)hook_finish(&run->plan.hook); /* if the script has run, await_hook() has reported its status */
    witness_finish(&run->plan.witness);
    guardian_finish(&run->guardian);
    if (run->loan >= 0)
        close(run->loan);
    run->loan = -1;
    run->borrowed = false;
    command_environment_free((char **)run->plan.envp);
    run->plan = (struct guardian_plan){0};
    return relay_finish(&run->relay, &run->signals);
}

static int code_of(const struct run *run, const struct outcome *outcome)
{
    if (outcome->lost)
        return options_code(&run->options, CODE_LOST);
    if (outcome->start_errno != 0) {
        char *command = text_escape(run->options.argv[0], strlen(run->options.argv[0]));
        log_message("cannot run %s: %s%s", command != NULL ? command : "the command", strerror(outcome->start_errno),
                    run->options.argv[0][0] == '-' ? "; put options before the lock's name" : "");
        free(command);
        return options_code(&run->options, WEXITSTATUS(outcome->status));
    }
    if (run->options.mode == MODE_ONCE && outcome->status == 0)
        return options_code(&run->options, once_report_stop(run, outcome->stopped_by));
    if (WIFSIGNALED(outcome->status))
        return CODE_SIGNAL + WTERMSIG(outcome->status);
    return WEXITSTATUS(outcome->status);
}

/* A failure of the script does not change the exit code. */
static void await_hook(struct run *run)
{
    int status = hook_finish(&run->plan.hook);

    if (WIFSIGNALED(status))
        log_message("the script of --on-end ran for over a minute or was killed (signal %d)", WTERMSIG(status));
    else if (status != 0)
        log_message("the script of --on-end exited with %d", WEXITSTATUS(status));
}

/* The numbers go first, so that the next holder finds them free. Only a loss affects the exit code. */
static void release_lock(struct run *run, struct outcome *outcome)
{
    bool numbers_held = numbers_release(&run->numbers, run->client);
    int  status = session_release(run, run->options.min_hold_ms - (clock_now_us() - run->granted_us) / 1000);

    if ((status == HF_LOST || !numbers_held) && !outcome->lost) {
        log_message("the lock %s was lost while the command ran", run->escaped_name);
        outcome->lost = true;
    }
    if (status >= 0 && run->options.verbose)
        log_message("released %s", run->escaped_name);
}

/* Far from the store, the acquire may have used up much of the lease. The command would then get a short grace period,
 * or SIGTERM before the first renewal is answered. After a failure the old deadline applies. */
static void refresh_lease(struct run *run)
{
    if (!run->borrowed && run->options.lease_ms == 0 && hf_left(run->lock) < options_lease_ms(&run->options) * 2 / 3)
        hf_renew(run->lock, 0, NULL);
}

/* Runs the command under the lock and releases it. Returns the exit code. */
static int execute(struct run *run, struct outcome *outcome)
{
    int code = result_prepare(run);

    if (code >= 0) {
        release_lock(run, outcome);
        return options_code(&run->options, code);
    }
    log_flush(FLUSH_MS); /* so that the messages so far precede the command's output */
    refresh_lease(run);
    run_supervise(run, outcome);
    periodic_note_exit(run, outcome);
    await_hook(run);
    if (run->options.mode == MODE_ONCE && !outcome->lost && outcome->status == 0 && outcome->stopped_by == 0)
        return options_code(&run->options, once_complete(run, outcome));
    if (!run->borrowed)
        release_lock(run, outcome);
    return code_of(run, outcome);
}

static void record_metrics(const struct run *run, const struct outcome *outcome, int code)
{
    int64_t            now_us = clock_now_us(), granted_us = run->granted_us != 0 ? run->granted_us : now_us;
    struct run_figures figures = {
        .acquired = run->granted_us != 0,
        .lost = outcome->lost,
        .exit_code = code,
        .waited_us = granted_us - run->began_us,
        .held_us = now_us - granted_us,
    };

    run_metrics_record(run->options.metrics_dir, run->options.name, &figures);
}

/* One wait, and one run of the command. Returns the exit code. */
static int take_turn(struct run *run, struct outcome *outcome)
{
    int code = run->client == NULL ? session_open(run, outcome) : -1;

    if (code < 0)
        code = start_helpers(run);
    if (code < 0)
        code = run->options.work_count > 0 ? latch_then_lock(run, outcome) : run_wait(run, outcome);
    code = code < 0 ? execute(run, outcome) : options_code(&run->options, code);
    int write_errno = end_helpers(run);
    if (code == CODE_OK)
        code = options_code(&run->options, result_check_output(write_errno));
    else if (write_errno == ENOSPC || write_errno == EDQUOT || write_errno == EFBIG)
        log_message("the command has failed, and its output cannot be written: %s", strerror(write_errno));
    record_metrics(run, outcome, code);
    return code;
}

/* Prepares the next turn of --standby. Returns false if there is none. The pause belongs to the wait, so a signal
 * in it replaces *code, unless that tells of a loss. */
static bool stand_by(struct run *run, struct outcome *outcome, int *code)
{
    bool again = outcome->lost || (outcome->unreachable && run->options.wait_ms == HF_FOREVER);

    if (!run->options.standby || !again || outcome->stopped_by != 0 || outcome->interrupted)
        return false;
    signals_release_job_control(&run->signals);
    int ended_by = signals_pause(&run->signals, STANDBY_PAUSE_MS);
    if (ended_by != 0) {
        int signalled = run_ended(run, outcome, ended_by);
        if (!outcome->lost)
            *code = options_code(&run->options, signalled);
        return false;
    }
    if (outcome->lost || !run->stands_by)
        log_message("standing by for %s", run->escaped_name);
    run->was_refused = outcome->unreachable;
    *outcome = (struct outcome){0};
    run->began_us = clock_now_us();
    run->granted_us = 0;
    run->stands_by = true;
    return true;
}

/* Some stores honour --at-least only while the client is connected. Stays alive that long, or until a termination
 * signal arrives. */
static void linger(struct run *run)
{
    hf_snapshot stats = {.size = sizeof(stats)};
    int         ended_by = 0;

    while (ended_by == 0 && hf_stats(run->client, &stats) == HF_OK && stats.lingers_ms > 0)
        ended_by = signals_pause(&run->signals, stats.lingers_ms < LINGER_MS ? (int)stats.lingers_ms + 1 : LINGER_MS);
}

static int take_turns(struct run *run, struct outcome *outcome)
{
    int code;

    do {
        code = take_turn(run, outcome);
    } while (stand_by(run, outcome, &code));
    periodic_await_records(run, outcome);
    if (run->granted_us != 0 && !outcome->ended)
        linger(run);
    return code;
}

int run_main(int argc, char **argv)
{
    struct run     run = RUN_INIT;
    struct outcome outcome = {0};
    int            code = options_parse(&run.options, argc, argv);

    if (code < 0)
        code = stray_words_check_line(&run.options);
    if (code < 0 && run.options.request != NULL)
        code = request_load(&run.request, run.options.request, run.options.request_source);
    code = code < 0 ? take_turns(&run, &outcome) : options_code(&run.options, code);
    session_close(&run, &outcome);
    return code;
}
