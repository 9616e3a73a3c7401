/* SPDX-License-Identifier: MIT */
/* See drain.h. */
#include "run/supervision/drain.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/exit.h"
#include "common/log.h"
#include "run/systemd/notify.h"

#define STEP_MS 100
#define SURVEY_MIN_MS 250
#define SURVEY_MAX_MS 5000
#define REPORT_AFTER_US 500000 /* a quick shutdown needs no message */
#define QUIET_STOP_US 5000000  /* with -q, nor does a stop or a background process of this length */
#define POST_EVERY_US 5000000
#define CODE_TIMED_OUT 124 /* of timeout(1) */
#define TEXT_SIZE 80

/* What one step of an active drain has seen of the job. */
struct census {
    struct pids left;      /* the members that are the guardian's children */
    bool        is_listed; /* /proc has listed them all */
    bool        has_group; /* the command's process group still has a process */
};

static bool awaits_leftovers(const struct drain *drain)
{
    return drain->awaits == AWAITS_BACKGROUND || drain->awaits == AWAITS_REMAINS;
}

static void assert_state([[maybe_unused]] const struct drain *drain)
{
    assert((drain->phase != DRAIN_BEFORE || drain->awaits == AWAITS_NONE || drain->stop != 0) &&
           "while the command runs, only a termination signal decides what is awaited");
    assert((drain->members.background_of != 0) ==
               (drain->awaits == AWAITS_BACKGROUND || (drain->awaits == AWAITS_NONE && drain->phase != DRAIN_BEFORE)) &&
           "the job is only the command's group if the command has exited by itself, without --forking");
    assert((drain->awaits != AWAITS_DAEMON || drain->members.forking) && "only --forking has a daemon");
    assert((drain->awaits == AWAITS_REMAINS || (drain->stop == 0 && drain->kill_us == 0)) &&
           "only the remains of a stopped or killed command get signals from the drain");
    assert((awaits_leftovers(drain) || drain->post_us == 0) && "only leftovers are shown to other clients");
}

static void await_members(struct drain *drain, enum drain_awaits awaits, bool reports)
{
    assert((drain->awaits == AWAITS_NONE || awaits == AWAITS_REMAINS) && "only a stop changes what is awaited");
    drain->awaits = awaits;
    drain->report_us = reports ? clock_now_us() + REPORT_AFTER_US : 0;
    atomic_store(&drain->run->guardian.page->drains, true);
}

/* `is_usual`: they have got a signal to stop, or were started in the background. */
static void await_leftovers(struct drain *drain, enum drain_awaits awaits, bool is_usual)
{
    await_members(drain, awaits, true);
    drain->post_us = drain->report_us;
    if (is_usual && drain->run->options.quiet)
        drain->report_us = clock_now_us() + QUIET_STOP_US;
}

void drain_note_stop(struct drain *drain, int number)
{
    drain->stop = number;
    drain->members.background_of = 0;
    pids_free(&drain->members.told);
    members_note_sessions(&drain->members);
    await_leftovers(drain, AWAITS_REMAINS, true);
}

/* A shell or timeout(1) tells by its exit code that its command has died. But git exits with the code of SIGHUP after a
 * usage error, and with pipefail a healthy script reports SIGPIPE. */
static bool was_killed(int status)
{
    int number = WEXITSTATUS(status) - CODE_SIGNAL;

    return WIFSIGNALED(status) || WEXITSTATUS(status) == CODE_TIMED_OUT ||
           (number > SIGHUP && number <= SIGTERM && number != SIGPIPE);
}

/* On a terminal, `once` must see a Ctrl-C that ends these processes, or it would mark half of the work done. */
static void await_background(struct drain *drain)
{
    struct pids left = {0};

    drain->members.background_of = drain->group;
    members_note_sessions(&drain->members);
    if (!members_add_children(&drain->members, drain->members.guardian, &left) || left.count > 0)
        await_leftovers(drain, AWAITS_BACKGROUND, true);
    if (drain->awaits == AWAITS_BACKGROUND && drain->run->options.mode == MODE_ONCE)
        terminal_take(&drain->run->terminal, drain->group, false);
    pids_free(&left);
}

static void hint_at_forking(const struct run *run)
{
    struct pids left = {0};
    char        text[TEXT_SIZE];

    if (!run->options.quiet && isatty(STDERR_FILENO))
        process_add_children(run->guardian.pid, &left);
    if (left.count > 0)
        log_message("the command has left %s running without the lock; to hold %s until all its processes have ended, "
                    "add --forking",
                    members_describe(&left, text, sizeof(text)), run->escaped_name);
    pids_free(&left);
}

/* The groups of other members get the signal with the next step. */
static void terminate_leftovers(struct drain *drain)
{
    struct pids left = {0};
    char        text[TEXT_SIZE];

    members_add_children(&drain->members, drain->members.guardian, &left);
    if (left.count > 0)
        log_message("the command has died, but not the whole job: terminating %s",
                    members_describe(&left, text, sizeof(text)));
    pids_free(&left);
    members_note_sessions(&drain->members);
    drain->stop = SIGTERM;
    guardian_ask(&drain->run->guardian, SIGTERM);
}

static void await_after_crash(struct drain *drain)
{
    await_leftovers(drain, AWAITS_REMAINS, false);
    if (drain->run->options.kill_leftovers)
        terminate_leftovers(drain);
}

void drain_begin(struct drain *drain, int status, bool told)
{
    const struct run_options *options = &drain->run->options;

    assert(drain->phase == DRAIN_BEFORE && "the command exits once");
    drain->phase = DRAIN_ACTIVE;
    if (told)
        await_leftovers(drain, AWAITS_REMAINS, true);
    else if (was_killed(status))
        await_after_crash(drain);
    else if (options->forking)
        await_members(drain, AWAITS_DAEMON, options->verbose && !options->quiet);
    else
        await_background(drain);
}

void drain_forward(struct drain *drain, int number)
{
    struct pids left = {0}, told = {0};

    if (drain->phase != DRAIN_ACTIVE || drain->awaits == AWAITS_NONE || !pids_add(&told, drain->group))
        return;
    members_add_children(&drain->members, drain->members.guardian, &left);
    members_signal_groups(&left, number, &told);
    pids_free(&left);
    pids_free(&told);
}

/* A script starts its background commands with SIGINT ignored. */
static bool ignores_keyboard(const struct drain *drain, const struct pids *left)
{
    struct process first;

    return drain->run->terminal.given && left->count > 0 && process_read(left->at[0], &first) &&
           process_mask_has(first.ignored, SIGINT);
}

static const char *advice(const struct drain *drain, const struct pids *left)
{
    if (drain->awaits == AWAITS_BACKGROUND)
        return "; to leave a daemon running without the lock, start it with setsid";
    if (drain->run->options.kill_leftovers)
        return "";
    if (ignores_keyboard(drain, left))
        return "; it ignores Ctrl-C, so to end it press Ctrl-Z and type 'kill %'";
    return drain->awaits == AWAITS_REMAINS ? "; --kill-leftovers would end such processes" : "";
}

static const char *describe(const struct pids *left, char text[TEXT_SIZE])
{
    return left->count > 0 ? members_describe(left, text, TEXT_SIZE) : "its process group";
}

static void report(struct drain *drain, const struct pids *left)
{
    char text[TEXT_SIZE];

    if (drain->report_us == 0 || clock_now_us() < drain->report_us)
        return;
    drain->report_us = 0;
    log_message("the command has ended, but not the whole job: holding %s, and waiting for %s%s",
                drain->run->escaped_name, describe(left, text), advice(drain, left));
}

static bool spare_waiter(const hf_entry *entry, void *members)
{
    char host[HOST_NAME_MAX + 1] = "";

    gethostname(host, sizeof(host) - 1);
    if (!entry->held && strncmp(host, entry->holder.host, sizeof(entry->holder.host) - 1) == 0)
        members_spare(members, (pid_t)entry->holder.pid);
    return true;
}

/* A script may start its own successor in the background. Each of the two would wait for the other. */
static void spare_waiters(struct drain *drain)
{
    hf_scan(drain->run->client, HF_SCAN_OPTIONS(.name = drain->run->options.name), spare_waiter, &drain->members, NULL);
}

/* Tells systemd and other clients. A borrowed grant is listed under the outer run. */
static void post(struct drain *drain, const struct pids *left)
{
    struct run *run = drain->run;
    bool        is_sole = run->options.kind == RUN_MUTEX || run->options.kind == RUN_WRITER;
    char        text[TEXT_SIZE];

    if (clock_now_us() < drain->post_us)
        return;
    drain->post_us = clock_now_us() + POST_EVERY_US;
    const char *processes = describe(left, text);
    notify_status("holding %s, and waiting for %s to end", run->escaped_name, processes);
    if (!run->borrowed)
        leftovers_post(&drain->notice, run->client, run->options.name, is_sole, processes);
}

/* Each step kills again, since the guardian adopts the children of what was killed. */
static void kill_after_grace(struct drain *drain, const struct pids *left)
{
    struct pids told = {0};
    char        text[TEXT_SIZE];

    if (drain->kill_us == 0)
        drain->kill_us = clock_now_us() + drain->run->plan.grace_us;
    if (clock_now_us() < drain->kill_us)
        return;
    if (!drain->killed)
        log_message("the job has not ended within its --grace: killing %s", describe(left, text));
    drain->killed = true;
    members_signal_groups(left, SIGKILL, &told);
    guardian_ask(&drain->run->guardian, SIGKILL);
    pids_free(&told);
}

static void attend_to(struct drain *drain, const struct pids *left)
{
    report(drain, left);
    if (awaits_leftovers(drain))
        post(drain, left);
    if (drain->awaits == AWAITS_REMAINS && drain->run->options.kill_leftovers)
        kill_after_grace(drain, left);
}

/* Brings drain->members up to date, and lists them. The caller frees `left`. */
static struct census take_census(struct drain *drain)
{
    struct census census = {.has_group = kill(-drain->group, 0) == 0 || errno != ESRCH};

    if (drain->awaits == AWAITS_BACKGROUND && clock_now_us() >= drain->post_us)
        spare_waiters(drain);
    members_note_sessions(&drain->members);
    census.is_listed = members_add_children(&drain->members, drain->members.guardian, &census.left);
    return census;
}

/* Without /proc, only the command's group can be seen. With --forking every descendant is a member, so the drain lasts
 * until the guardian reports that none is left. */
static bool has_members(const struct drain *drain, const struct census *census)
{
    return census->left.count > 0 || drain->members.forking || (!census->is_listed && census->has_group);
}

/* Each process group gets a stop once. The command's own has got it from the guardian. */
static void pass_stop_on(struct drain *drain, const struct pids *left)
{
    pids_add(&drain->members.told, drain->group);
    if (drain->stop != 0)
        members_signal_groups(left, drain->stop, &drain->members.told);
}

/* One step of the wait for the members. Returns true if it goes on. */
[[nodiscard]] static bool step_members(struct drain *drain)
{
    struct census census = take_census(drain);
    bool          goes_on = has_members(drain, &census);

    pass_stop_on(drain, &census.left);
    if (!census.has_group) /* Ctrl-C would reach no process */
        terminal_take(&drain->run->terminal, drain->group, true);
    if (goes_on)
        attend_to(drain, &census.left);
    pids_free(&census.left);
    return goes_on;
}

static void let_go(struct drain *drain)
{
    if (drain->members.background_of != 0)
        hint_at_forking(drain->run);
    lender_close(&drain->run->lender);
    drain->phase = DRAIN_OVER;
    guardian_ask(&drain->run->guardian, GUARDIAN_LET_GO);
}

static int64_t held_ms(const struct drain *drain)
{
    return (clock_now_us() - drain->run->granted_us) / 1000;
}

/* Surveys become rarer as the job grows older. */
static int survey_in_ms(const struct drain *drain)
{
    int64_t pause_ms = MIN(SURVEY_MIN_MS + drain->surveyed_ms / 50, SURVEY_MAX_MS);

    if (drain->phase == DRAIN_ACTIVE || drain->awaits != AWAITS_NONE)
        return INT_MAX;
    return (int)MAX(drain->surveyed_ms + pause_ms - held_ms(drain), 0);
}

void drain_step(struct drain *drain)
{
    assert_state(drain);
    if (survey_in_ms(drain) == 0) {
        members_survey(&drain->members, drain->group);
        drain->surveyed_ms = held_ms(drain);
    }
    if (drain->phase != DRAIN_ACTIVE)
        return;
    if (drain->awaits != AWAITS_NONE && step_members(drain))
        return;
    if (drain->run->lender.count == 0)
        let_go(drain);
}

/* A daemon of --forking may serve for months. It needs no steps, unless a report is due or it has the terminal. */
int drain_step_ms(const struct drain *drain)
{
    bool serves = drain->awaits == AWAITS_DAEMON && drain->report_us == 0 && !drain->run->terminal.given;

    return drain->phase == DRAIN_ACTIVE && !serves ? STEP_MS : survey_in_ms(drain);
}

void drain_finish(struct drain *drain)
{
    leftovers_withdraw(&drain->notice);
    members_free(&drain->members);
}
