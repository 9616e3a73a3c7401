/* SPDX-License-Identifier: MIT */
/* What Holdfast assumes of macOS from Apple's manual and source alone. See checks.h. */
#include <signal.h>
#include <time.h>

#include "self_test/checks.h"

#define SIGNAL_WAIT_NS 200000000
#define SLEEP_MIN_S 60
#define DRIFT_PARTS 1000 /* two clocks may drift apart by one such part of the time since the boot */

/* The agent blocks these signals, and assumes that the threads which macOS adds to a process do so too. */
static void check_signals(struct trial *trial)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGTERM};
    struct peer     *holder = trial_agent(trial, LONG_LEASE_MS);
    int64_t          id = trial_ask(trial, holder, "mutex", false);

    if (trial_expect(trial, holder, id, "HF_OK", "taking a free lock") == NULL)
        return;
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        kill((pid_t)holder->child.pid, numbers[i]);
    nanosleep(&(struct timespec){.tv_nsec = SIGNAL_WAIT_NS}, NULL);
    trial_release(trial, holder, id);
    trial_report(trial, PASSED, "an agent kept its lock after SIGHUP, SIGINT and SIGTERM");
}

/* The clock of the leases must have counted the Mac's sleeps since the boot. It has counted either all or none. */
static void check_sleep(struct trial *trial)
{
    struct boot_clocks clocks = system_boot_clocks();
    long long          slept_s = clocks.whole_s - clocks.awake_s, counted_s = clocks.leases_s - clocks.awake_s;
    long long          drift_s = clocks.whole_s / DRIFT_PARTS;

    if (slept_s < SLEEP_MIN_S + 2 * drift_s)
        trial_report(trial, SKIPPED, "let this Mac sleep for %lld minutes, and run the self-test again",
                     (SLEEP_MIN_S + 2 * drift_s) / 60 + 2);
    else
        trial_report(trial, 2 * counted_s >= slept_s ? PASSED : FAILED,
                     "this Mac has slept for %lld s since it started, and the clock of the leases has counted %lld s",
                     slept_s, counted_s);
}

const struct check system_checks[] = {{"signals", check_signals}, {"sleep", check_sleep}, {NULL, NULL}};
