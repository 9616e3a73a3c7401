/* SPDX-License-Identifier: MIT */
/*
 * The loop of `run` while the command runs: publishes the deadline to the guardian, forwards signals, does job
 * control, and waits for the loss of the lock or the exit of the command. The guardian normally terminates the
 * command. This loop does so if the guardian is stopped or dead.
 */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>

#include "common/clock.h"
#include "common/duration.h"
#include "common/log.h"
#include "common/probe_file.h"
#include "run/guardian/guardian.h"
#include "run/run.h"
#include "run/supervision/drain.h"
#include "run/supervision/master.h"
#include "run/systemd/notify.h"

#define POLL_MAX_MS 5000
#define END_SLACK_MS 10   /* between two readings of the same time */
#define DRIFT_DIVISOR 100 /* a deadline is early by this fraction of the lease */
#define RETRY_MS 10       /* shortest sleep between two looks at the deadline */

/* The descriptors of the loop. All from FD_LOST on report a loss. */
enum { FD_GUARDIAN, FD_SIGNALS, FD_LOANS, FD_LOST, FD_NUMBERS };

struct supervisor {
    struct run     *run;
    struct outcome *outcome;
    struct drain    drain;
    pid_t           group;
    int             witnessed;    /* the termination signal that the witness has seen, or 0 */
    bool            had_terminal; /* the command had the terminal when it exited */
    bool            lost;         /* the lock is lost or expired */
    bool            frozen;       /* LOSS_STOP has stopped the command */
    bool            ended;
    int64_t         force_us; /* deadline for the guardian to act */
};

/* The lender's guardian enforces the deadline of a borrowed grant. This run enforces its own --lease and --max-hold. */
static int64_t borrowed_left_ms(const struct run *run)
{
    const struct run_options *options = &run->options;
    int64_t                   lease_ms = options_lease_ms(options), held_ms = (clock_now_us() - run->granted_us) / 1000;
    int64_t                   limit_ms = options->lease_ms > 0 ? lease_ms : options->max_hold_ms;

    if (loan_is_lost(run->loan))
        return 0;
    return limit_ms == 0 ? lease_ms : MIN(lease_ms, MAX(limit_ms - held_ms, 0));
}

/* Reads the clock first, so that the published deadline is never later than the real one. */
static int64_t publish_deadline(struct run *run)
{
    int64_t now_us = clock_now_us();
    int64_t left_ms = run->borrowed ? borrowed_left_ms(run) : numbers_left_ms(&run->numbers, run->lock);

    if (left_ms > 0) {
        atomic_store(&run->guardian.page->deadline_us, now_us + left_ms * 1000);
        probe_file_set_deadline(run->probe_fd, now_us + left_ms * 1000);
    }
    return left_ms;
}

/* Limits the grace to a third of the granted time. The store may grant less than the requested lease, and renewal
 * starts after a third of what it granted. */
static void set_term_lead(struct run *run, int64_t left_ms)
{
    int64_t max_us = left_ms * 1000 / 3;

    atomic_store(&run->guardian.page->term_lead_us, run->plan.grace_us < max_us ? run->plan.grace_us : max_us);
}

/* On a store with sessions, the deadline moves towards the end of a fixed lease while the command runs. */
static void publish_end(struct run *run)
{
    int64_t now_us = clock_now_us(), at_most_ms = hf_left_at_most(run->lock);

    if (at_most_ms != HF_FOREVER && at_most_ms > hf_left(run->lock) + END_SLACK_MS)
        atomic_store(&run->guardian.page->end_us, now_us + at_most_ms * 1000);
}

/* A command that nothing stops at the deadline must not be told a later time. */
static int64_t announced_deadline_us(const struct run *run)
{
    int64_t end_us = atomic_load(&run->guardian.page->end_us);

    return end_us != 0 && run->plan.policy != LOSS_IGNORE ? end_us : atomic_load(&run->guardian.page->deadline_us);
}

/* Most commands need no stamp, so the reason for a missing one goes to the command and not to the log. */
static void write_stamp(hf_lock *lock, struct guardian_page *page)
{
    char     stamp[HF_STAMP_SIZE];
    hf_error err;

    if (hf_stamp(lock, stamp, &err) == HF_OK)
        snprintf(page->stamp, sizeof(page->stamp), "HOLDFAST_STAMP=%s", stamp);
    else
        snprintf(page->stamp, sizeof(page->stamp), "HOLDFAST_NO_STAMP=%s", err.text);
}

static void write_environment(struct run *run)
{
    struct guardian_page *page = run->guardian.page;
    int64_t               deadline_ms = announced_deadline_us(run) / 1000;
    hf_period             period = once_period(run);

    snprintf(page->fence, sizeof(page->fence), "HOLDFAST_FENCE=%" PRId64, run->grant.fence);
    snprintf(page->deadline, sizeof(page->deadline), "HOLDFAST_DEADLINE=%" PRId64 ".%03" PRId64, deadline_ms / 1000,
             deadline_ms % 1000);
    snprintf(page->period, sizeof(page->period), "HOLDFAST_PERIOD=%s", period.label);
    snprintf(page->mark, sizeof(page->mark), "HOLDFAST_MARK=%s", period.name);
    write_stamp(run->lock, page);
    numbers_format(&run->numbers, page->permit, sizeof(page->permit));
}

/* Tells `holdfast probe` and systemd whether the command runs under the lock. */
static void publish_running(const struct run *run, bool running)
{
    probe_file_write(run->probe_fd, running ? PROBE_RUNNING : PROBE_WAITING);
    notify_set_running(running);
}

/* Names --max-hold or --lease if the command is ended because of that limit. The text is otherwise empty. */
static void describe_limit(const struct run *run, char *text, size_t size)
{
    const struct run_options *options = &run->options;
    bool    by_lease = options->lease_ms > 0 && (options->max_hold_ms == 0 || options->lease_ms < options->max_hold_ms);
    int64_t limit_ms = by_lease ? options->lease_ms : options->max_hold_ms;
    int64_t lead_us =
        (options_lead_ms(options) + options_lease_ms(options) / DRIFT_DIVISOR) * 1000 + 2 * run->plan.margin_us;
    char limit[32];

    *text = '\0';
    if (limit_ms > 0 && clock_now_us() + lead_us >= run->granted_us + limit_ms * 1000)
        snprintf(text, size, "; it has reached its %s of %s", by_lease ? "--lease" : "--max-hold",
                 duration_format(limit_ms, limit, sizeof(limit)));
}

/* A broken lock is lost before its deadline is near. */
static const char *suspect_dump(const struct run *run)
{
    bool is_mysql = strncmp(run->store, "mysql:", strlen("mysql:")) == 0;

    if (!is_mysql || clock_now_us() < guardian_due_us(&run->plan, run->guardian.page))
        return "";
    return "; MySQL has confirmed no renewal, as happens during a mysqldump without --single-transaction";
}

static void report_loss(struct supervisor *supervisor)
{
    static const char *const done[] = {"terminating its processes", "killing its processes", "stopping its processes",
                                       "leaving it running"};
    char                     limit[80];

    if (supervisor->outcome->lost)
        return;
    supervisor->outcome->lost = true;
    hook_send(&supervisor->run->plan.hook, HOOK_LOST);
    lender_close(&supervisor->run->lender);
    publish_running(supervisor->run, false);
    notify_status("the lock %s is lost", supervisor->run->escaped_name);
    describe_limit(supervisor->run, limit, sizeof(limit));
    log_message("the lock %s is lost or about to expire while the command runs: %s%s", supervisor->run->escaped_name,
                done[supervisor->run->options.policy], limit[0] != '\0' ? limit : suspect_dump(supervisor->run));
}

/* Returns the latest time for `run` to act, shortly after the guardian's. */
static int64_t last_us(const struct run *run)
{
    return atomic_load(&run->guardian.page->deadline_us) - run->plan.margin_us / 2;
}

static void handle_loss(struct supervisor *supervisor)
{
    const struct guardian_plan *plan = &supervisor->run->plan;
    int64_t                     last = last_us(supervisor->run);
    int64_t                     grace = plan->policy == LOSS_TERM ? plan->grace_us : 0,
                                grace_end_us = clock_now_us() + grace + plan->margin_us;

    supervisor->lost = true;
    supervisor->force_us = grace_end_us < last ? grace_end_us : last;
    guardian_ask(&supervisor->run->guardian, GUARDIAN_LOST);
    kill(supervisor->run->guardian.pid, SIGCONT);
}

/* Applies the loss policy directly, because the guardian is overdue. */
static void force(struct supervisor *supervisor)
{
    const struct guardian_plan *plan = &supervisor->run->plan;

    supervisor->force_us = clock_now_us() + plan->margin_us;
    if (plan->policy == LOSS_IGNORE || supervisor->frozen)
        supervisor->force_us = INT64_MAX;
    else
        guardian_force(&supervisor->run->guardian, plan->policy == LOSS_STOP ? SIGSTOP : SIGKILL);
    kill(supervisor->run->guardian.pid, SIGCONT);
}

/* Checks the lock and acts on a loss or expiry. The message comes last, so that it delays nothing. */
static void check_lock(struct supervisor *supervisor)
{
    struct run *run = supervisor->run;
    int64_t     left_ms = publish_deadline(run);

    if (!supervisor->lost && left_ms == 0)
        handle_loss(supervisor);
    if (!supervisor->lost)
        supervisor->force_us = last_us(run);
    bool late = clock_now_us() >= supervisor->force_us;
    if (late)
        force(supervisor);
    if (supervisor->lost || (late && run->plan.policy != LOSS_IGNORE))
        report_loss(supervisor);
}

static void forward_signal(struct supervisor *supervisor, int number)
{
    struct terminal *terminal = &supervisor->run->terminal;

    if (signals_is_termination(&supervisor->run->signals, number)) {
        supervisor->outcome->stopped_by = number;
        drain_note_stop(&supervisor->drain, number);
    } else if (!supervisor->outcome->lost) {
        drain_forward(&supervisor->drain, number);
    }
    /* The shell took the terminal while this process was stopped, and has now resumed it with `fg`. */
    if (number == SIGCONT && supervisor->group > 0 && terminal->given && terminal_is_foreground(terminal))
        terminal_give(terminal, supervisor->group);
    guardian_ask(&supervisor->run->guardian, number);
}

static void forward_signals(struct supervisor *supervisor)
{
    int number;

    while ((number = signals_next(&supervisor->run->signals)) != 0) {
        if ((supervisor->run->options.master_signals >> number & 1) == 0)
            forward_signal(supervisor, number);
        else if (!master_signal(&supervisor->drain.members, number))
            log_message("nothing is reloaded: the job has no process that handles SIG%s and that this user may signal; "
                        "it may still be starting",
                        options_signal_name(number));
    }
}

/* If the command stopped because it needs the terminal and `run` has it, the command gets it. For other job control
 * stops, `run` stops too, so that the shell notices. Both then continue together. */
static void command_stopped(struct supervisor *supervisor, int number)
{
    struct terminal *terminal = &supervisor->run->terminal;
    bool             wants = number == SIGTTIN || number == SIGTTOU, had = terminal->given;

    if (terminal->fd < 0 || (!wants && number != SIGTSTP))
        return;
    if (!wants || !terminal_is_foreground(terminal)) {
        terminal_take(terminal, supervisor->group, false);
        signals_stop_self(&supervisor->run->signals, wants ? SIGTTIN : SIGTSTP);
    }
    if ((had || wants) && terminal_is_foreground(terminal))
        terminal_give(terminal, supervisor->group);
    publish_deadline(supervisor->run);
    guardian_ask(&supervisor->run->guardian, SIGCONT);
}

/* Ends the witness, and returns the termination signal that the command's group has got, or 0. */
static int ask_witness(struct supervisor *supervisor)
{
    if (supervisor->witnessed == 0)
        supervisor->witnessed = witness_finish(&supervisor->run->plan.witness);
    return supervisor->witnessed;
}

/* A supervisor that signals all processes may have ended the command before this process has read its own signal. */
static void command_left_descendants(struct supervisor *supervisor, int status)
{
    forward_signals(supervisor);
    supervisor->had_terminal = supervisor->run->terminal.given;
    drain_begin(&supervisor->drain, status, ask_witness(supervisor) != 0 || supervisor->outcome->stopped_by != 0);
    guardian_wake(&supervisor->run->guardian); /* the group may be empty without the witness */
}

static void command_ended(struct supervisor *supervisor, int status)
{
    struct run     *run = supervisor->run;
    struct outcome *outcome = supervisor->outcome;
    bool            ours = terminal_is_ours(&run->terminal);

    supervisor->ended = true;
    outcome->status = status;
    outcome->start_errno = atomic_load(&run->guardian.page->start_errno);
    if (atomic_load(&run->guardian.page->lost) || outcome->start_errno == ETIME)
        report_loss(supervisor);
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGINT && ours) {
        outcome->interrupted = true;
        outcome->group = run->terminal.given || supervisor->had_terminal;
    }
    terminal_take(&run->terminal, supervisor->group, outcome->lost || WIFSIGNALED(status));
}

static void handle_guardian_death(struct supervisor *supervisor)
{
    struct run *run = supervisor->run;

    log_message("the guardian process was killed; terminating the command");
    hook_send(&run->plan.hook, HOOK_LOST);
    if (supervisor->group == 0) /* GUARDIAN_STARTED has not arrived, but the command may have taken the terminal */
        supervisor->group = atomic_load(&run->guardian.page->group);
    int status = guardian_take_over(&run->guardian, &run->plan, &supervisor->outcome->stopped_by);
    atomic_store(&run->guardian.page->lost, true);
    command_ended(supervisor, status);
}

static void handle_messages(struct supervisor *supervisor)
{
    struct guardian_message message;
    int                     got;

    while (!supervisor->ended && (got = guardian_receive(&supervisor->run->guardian, &message)) != 0) {
        if (got < 0)
            handle_guardian_death(supervisor);
        else if (message.type == GUARDIAN_STARTED)
            supervisor->group = supervisor->drain.group = message.value;
        else if (message.type == GUARDIAN_STOPPED)
            command_stopped(supervisor, message.value);
        else if (message.type == GUARDIAN_FROZEN)
            supervisor->frozen = true;
        else if (message.type == GUARDIAN_EXITED)
            command_left_descendants(supervisor, message.value);
        else if (message.type == GUARDIAN_ENDED)
            command_ended(supervisor, message.value);
    }
}

/* Returns the poll timeout. The published deadline is refreshed within an eighth of the time until the guardian acts,
 * so that even a renewal at the last moment saves the command. */
static int sleep_ms(const struct supervisor *supervisor)
{
    const struct run *run = supervisor->run;
    int64_t           forced = (supervisor->force_us - clock_now_us()) / 1000 + 1;
    int64_t           due = (guardian_due_us(&run->plan, run->guardian.page) - clock_now_us()) / 1000;
    int64_t           span = (due > 0 ? due : forced) / 8;

    if (span < RETRY_MS)
        span = RETRY_MS;
    if (span > POLL_MAX_MS || supervisor->lost)
        span = POLL_MAX_MS;
    if (forced < 1)
        forced = 1;
    return (int)(forced < span ? forced : span);
}

/* A run lends its grant only if its guardian would end the borrowers at a loss. */
static void start_command(struct run *run)
{
    signals_capture_job_control(&run->signals);
    set_term_lead(run, publish_deadline(run));
    publish_end(run);
    write_environment(run);
    if (run->options.kind == RUN_READER && (run->plan.policy == LOSS_TERM || run->plan.policy == LOSS_KILL))
        lender_open(&run->lender);
    publish_running(run, true);
    notify_status("holding %s", run->escaped_name);
    atomic_store(&run->guardian.page->foreground, terminal_prepare(&run->terminal));
    hook_send(&run->plan.hook, HOOK_ARM);
    guardian_begin(&run->guardian);
}

static void serve_loans(struct supervisor *supervisor)
{
    struct run *run = supervisor->run;

    atomic_store(&run->guardian.page->drains, true); /* before a borrower can start */
    lender_serve(&run->lender, run->guardian.pid);
    atomic_store(&run->guardian.page->drains, supervisor->drain.awaits != AWAITS_NONE || run->lender.count > 0);
}

/* poll() fails if the limit of descriptors is lowered below their count. No reader blocks, so all may try. */
static void await_events(struct pollfd fds[], nfds_t count, int timeout_ms)
{
    if (poll(fds, count, timeout_ms) >= 0 || errno == EINTR)
        return;
    poll(NULL, 0, MIN(timeout_ms, RETRY_MS));
    for (nfds_t i = 0; i < count; i++)
        fds[i].revents = fds[i].fd >= 0 ? POLLIN : 0;
}

void run_supervise(struct run *run, struct outcome *outcome)
{
    struct supervisor supervisor = {.run = run, .outcome = outcome, .drain.run = run};
    struct pollfd     fds[FD_NUMBERS + COMPANION_WEIGHT_MAX] = {
        [FD_GUARDIAN] = {run->guardian.socket, POLLIN, 0},
        [FD_SIGNALS] = {run->signals.fd, POLLIN, 0},
        [FD_LOST] = {run->borrowed ? run->loan : hf_lost_fd(run->lock), POLLIN, 0},
    };

    for (int i = 0; i < run->numbers.count; i++)
        fds[FD_NUMBERS + i] = (struct pollfd){hf_lost_fd(run->numbers.companions[i]), POLLIN, 0};
    supervisor.drain.members = (struct members){.guardian = run->guardian.pid, .forking = run->options.forking};
    start_command(run);
    supervisor.force_us = atomic_load(&run->guardian.page->deadline_us);
    while (!supervisor.ended) {
        fds[FD_LOANS] = (struct pollfd){run->lender.events, POLLIN, 0};
        await_events(fds, supervisor.lost ? FD_LOST : FD_NUMBERS + (nfds_t)run->numbers.count,
                     MIN(sleep_ms(&supervisor), drain_step_ms(&supervisor.drain)));
        check_lock(&supervisor);
        guardian_reap_others(&run->guardian);
        if (fds[FD_SIGNALS].revents != 0)
            forward_signals(&supervisor);
        if (fds[FD_LOANS].revents != 0)
            serve_loans(&supervisor);
        if (fds[FD_GUARDIAN].revents != 0)
            handle_messages(&supervisor);
        if (!supervisor.ended)
            drain_step(&supervisor.drain);
    }
    lender_close(&run->lender);
    drain_finish(&supervisor.drain);
    publish_running(run, false);
    if (run->options.mode == MODE_ONCE && outcome->stopped_by == 0 && !outcome->lost)
        outcome->stopped_by = ask_witness(&supervisor);
}
