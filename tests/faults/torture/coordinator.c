/* SPDX-License-Identifier: MIT */
/*
 * The course of a run. The nemesis starts the fixture, the workers start, and faults are injected into both. Then
 * the store recovers, the workers exit, every name is acquired once more, and the log is checked. This process
 * forks, so it stays single-threaded.
 */
#include "coordinator.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "final_checks.h"
#include "lib/apitest.h"
#include "nemesis.h"
#include "processes.h"
#include "report.h"
#include "worker.h"

#define AMPLE_GRANTS 5000
#define CONTROL_OVERLAPS 100 /* a control run with this many overlaps also loses an update */
#define LAG_US 20000         /* a sleep of 4 ms that takes this long means that the machine stalled */
#define WALL_STEP_US 2000
#define WALL_READ_US 200 /* two clocks are compared only if both were read within this time */

static void print_progress(const run *r, int64_t until_us)
{
    long long injected = 0;

    for (int i = 0; i < FAULTS_MAX; i++)
        injected += atomic_load(&r->shared->injected[i]) + atomic_load(&r->shared->injected_process[i]);
    fprintf(stderr, "torture on %s: %lld s left, %llu grants, %lld faults\n", r->fixture->name,
            (long long)((until_us - now_us()) / 1000000), (unsigned long long)atomic_load(&r->shared->next_grant),
            injected);
}

/* Sleeps briefly and logs a late wake-up. The checker excuses other delays during such a stall. */
static void sleep_and_log_lag(int log)
{
    int64_t before_us = now_us();
    record  lag = {.type = RECORD_LAG, .at_us = before_us};

    sleep_ms(4);
    lag.deadline_us = now_us();
    if (lag.deadline_us - before_us > LAG_US)
        record_write(log, &lag);
}

typedef struct wall_clock {
    int64_t ahead_us, seen_us; /* the offset from CLOCK_BOOTTIME, and when it was measured */
} wall_clock;

/* Logs forward steps of the wall clock. The host of a virtual machine may cause them. */
static void watch_wall_clock(const run *r, int log, wall_clock *w)
{
    record          set = {.type = RECORD_CLOCK, .at_us = w->seen_us};
    int64_t         before_us = now_us(), ahead_us;
    struct timespec t;

    clock_gettime(CLOCK_REALTIME, &t);
    set.deadline_us = now_us();
    if (!r->fixture->uses_wall_clock || set.deadline_us - before_us > WALL_READ_US)
        return;
    ahead_us = (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000 - set.deadline_us;
    if (w->seen_us != 0 && ahead_us > w->ahead_us + WALL_STEP_US)
        record_write(log, &set);
    *w = (wall_clock){ahead_us, set.deadline_us};
}

/* Whether the run has seen enough for a verdict. A slow machine needs more time for that. */
static bool has_enough_data(const run *r)
{
    verdicts v;
    char     path[PATH_MAX];
    size_t   count;

    /* Checking a long log would hold up the schedule. A downgrade counts twice in next_grant. */
    if (!r->must_break && (int64_t)atomic_load(&r->shared->next_grant) >= 2 * r->min_grants + AMPLE_GRANTS)
        return true;
    snprintf(path, sizeof(path), "%s/torture.log", r->folder);
    record *all = record_read(path, &count);
    checker_run(all, count, -1, &v, NULL);
    free(all);
    if (r->control)
        return v.overlaps >= CONTROL_OVERLAPS;
    if (r->must_break && v.excused == 0)
        return false;
    return (int64_t)v.grants >= r->min_grants && v.median_validity >= r->min_validity;
}

/* The main phase of the run. Returns false if the nemesis failed. */
static bool inject_faults(run *r, int log, injector *s)
{
    int64_t    until_us = now_us() + r->seconds * 1000000, progress_us = now_us() + 10000000;
    int64_t    recover_us = until_us - r->fixture->recovery_ms * 1000;
    bool       recovering = false;
    wall_clock w = {0};
    int        extensions = r->must_break ? BREAK_EXTENSIONS : MAX_EXTENSIONS + (r->control ? 0 : CALM_EXTENSIONS);

    s->begun_ms = now_ms();
    while (now_us() < until_us) {
        sleep_and_log_lag(log);
        watch_wall_clock(r, log, &w);
        processes_reap(true);
        injector_step(s);
        if (!recovering && now_us() >= recover_us && extensions > 0 && !has_enough_data(r)) {
            extensions--;
            recover_us += r->seconds * 1000000;
            until_us += r->seconds * 1000000;
        } else if (!recovering && now_us() >= recover_us) {
            atomic_store(&r->shared->wanted, NEMESIS_RECOVERED);
            recovering = true;
        }
        if (nemesis_failed(r))
            return false;
        if (now_us() >= progress_us) {
            print_progress(r, until_us);
            progress_us += 10000000;
        }
    }
    return true;
}

static bool execute(run *r, int log, findings *f)
{
    schedule processes = *f->processes;
    injector s = {.schedule = &processes, .injected = r->shared->injected_process};

    if (!nemesis_start(r) || !worker_probe(r)) {
        nemesis_end(r);
        return false;
    }
    processes_begin(r, log);
    bool healthy = nemesis_request(r, NEMESIS_INJECTING, 10000) && inject_faults(r, log, &s);
    injector_heal(&s);
    healthy = healthy && nemesis_request(r, NEMESIS_RECOVERED, 120000);
    processes_end();
    f->nemesis_failed = !healthy;
    f->crashed = processes_crashed();
    f->stuck = processes_stuck();
    if (healthy && !r->control)
        f->stuck += final_check_names(r);
    if (healthy && nemesis_request(r, NEMESIS_INSPECTED, 120000))
        f->leftovers = atomic_load(&r->shared->leftovers);
    else
        f->nemesis_failed = true;
    return true;
}

static void check_log(const run *r, findings *f)
{
    char    path[PATH_MAX];
    int64_t slack_ms = r->shared->endpoints.notify_slack_ms ? r->shared->endpoints.notify_slack_ms : NOTIFY_SLACK_MS;
    size_t  count;

    if (r->slack_ms > 0 && slack_ms > 0)
        slack_ms = r->slack_ms;
    f->updates_lost = final_updates_lost(r, &f->accepted);
    snprintf(path, sizeof(path), "%s/torture.log", r->folder);
    record *all = record_read(path, &count);
    checker_run(all, count, slack_ms, &f->v, r->json ? stderr : stdout);
    free(all);
}

static void report(run *r, const findings *f)
{
    if (r->json) {
        report_json(r, f);
        return;
    }
    report_print(r, f);
    fflush(stdout);
    if (!f->nemesis_failed)
        nemesis_request(r, NEMESIS_STATS_PRINTED, 5000);
    report_verdict(r, f);
    fflush(stdout);
}

int coordinator_run(run *r)
{
    schedule processes, servers;
    findings f = {.processes = &processes, .servers = &servers};
    int      log = run_log(r), result = 3;

    run_schedules(r, &processes, &servers);
    if (r->plan_only) {
        schedules_print(&processes, &servers, stdout);
        result = 0;
    } else if (execute(r, log, &f)) {
        check_log(r, &f);
        report(r, &f);
        nemesis_end(r);
        result = report_passed(r, &f) ? 0 : 1;
    }
    schedule_free(&processes);
    schedule_free(&servers);
    close(log);
    return result;
}
