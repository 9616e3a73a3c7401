/* SPDX-License-Identifier: MIT */
/* The process that runs the fixture; see the header. */
#include "nemesis.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/apitest.h"
#include "record.h"
#include "schedule.h"

/* ------------------------------------------------------------------ services for fixtures --------------------- */

/* Set only in the nemesis process. */
static run *current;
static int  log_fd = -1;

int fixture_log(void)
{
    return log_fd;
}

/* The end record uses the pid of the start record, since the worker may be replaced in between. */
void fixture_suspend_guarantee(int process, bool begins)
{
    static int32_t suspended_pid[SLOTS_MAX];
    record         r = {.type = begins ? RECORD_SUSPEND : RECORD_RESUME, .at_us = now_us()};

    if (process >= 0 && begins)
        suspended_pid[process] = atomic_load(&current->shared->pid[process]);
    r.pid = process < 0 ? 0 : suspended_pid[process];
    if (process >= 0 && r.pid <= 0)
        return; /* no worker runs in this slot, and pid 0 would mean all */
    record_write(log_fd, &r);
}

int fixture_process(int64_t from)
{
    for (int k = 0; k < current->processes; k++) {
        int i = (int)((from + k) % current->processes);
        if (atomic_load(&current->shared->pid[i]) > 0 && !atomic_load(&current->shared->stopped[i]))
            return i;
    }
    return -1;
}

int fixture_holder(int64_t from)
{
    for (int k = 0; k < current->processes; k++) {
        int i = (int)((from + k) % current->processes);
        if (atomic_load(&current->shared->holding[i]) > 0 && fixture_process(i) == i)
            return i;
    }
    return fixture_process(from);
}

void stat_print(const char *what, long long value)
{
    printf("  %-58s %10lld\n", what, value);
}

/* ------------------------------------------------------------------ the process ------------------------------- */

static void state_await(const run *r, int wanted)
{
    while (atomic_load(&r->shared->wanted) < wanted)
        sleep_ms(2);
}

static void inject_faults(run *r)
{
    schedule processes, servers;
    injector s = {.schedule = &servers, .begun_ms = now_ms(), .injected = r->shared->injected};

    run_schedules(r, &processes, &servers);
    atomic_store(&r->shared->state, NEMESIS_INJECTING);
    while (atomic_load(&r->shared->wanted) < NEMESIS_RECOVERED) {
        injector_step(&s);
        sleep_ms(3);
    }
    injector_heal(&s);
    schedule_free(&processes);
    schedule_free(&servers);
}

static int nemesis_run(run *r)
{
    const fixture *store = r->fixture;
    shared_page   *shared = r->shared;

    current = r;
    log_fd = run_log(r);
    if (!store->begin(&r->config, &shared->endpoints)) {
        atomic_store(&shared->state, NEMESIS_FAILED);
        if (store->end)
            store->end();
        return 3;
    }
    atomic_store(&shared->state, NEMESIS_READY);
    state_await(r, NEMESIS_INJECTING);
    inject_faults(r);
    bool healthy = !store->recover || store->recover();
    if (!healthy)
        fprintf(stderr, "torture: %s did not recover\n", store->name);
    atomic_store(&shared->state, healthy ? NEMESIS_RECOVERED : NEMESIS_FAILED);
    state_await(r, NEMESIS_INSPECTED);
    if (store->leftovers && r->program == NULL)
        atomic_store(&shared->leftovers, store->leftovers());
    atomic_store(&shared->state, NEMESIS_INSPECTED);
    state_await(r, NEMESIS_STATS_PRINTED);
    if (store->stats && !r->json && atomic_load(&shared->wanted) == NEMESIS_STATS_PRINTED)
        store->stats();
    fflush(stdout);
    atomic_store(&shared->state, NEMESIS_STATS_PRINTED);
    state_await(r, NEMESIS_DONE);
    if (store->end)
        store->end();
    atomic_store(&shared->state, NEMESIS_DONE);
    return healthy ? 0 : 1;
}

/* ------------------------------------------------------------------ called by the coordinator ----------------- */

bool nemesis_start(run *r)
{
    pid_t parent = getpid(), pid = fork();

    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL); /* the servers in turn die with the nemesis */
        if (getppid() != parent)
            _exit(3);
        exit(nemesis_run(r));
    }
    atomic_store(&r->shared->nemesis, pid);
    return pid > 0 && nemesis_request(r, NEMESIS_READY, 120000);
}

bool nemesis_reached(const run *r, int state)
{
    int now = atomic_load(&r->shared->state);

    return now >= state && now != NEMESIS_FAILED;
}

bool nemesis_failed(run *r)
{
    int pid = atomic_load(&r->shared->nemesis);

    if (pid > 0 && waitpid(pid, NULL, WNOHANG) == pid) {
        atomic_store(&r->shared->nemesis, -1);
        if (atomic_load(&r->shared->state) != NEMESIS_DONE)
            atomic_store(&r->shared->state, NEMESIS_FAILED);
    }
    return atomic_load(&r->shared->state) == NEMESIS_FAILED;
}

bool nemesis_request(run *r, int state, int64_t wait_ms)
{
    int64_t until_ms = now_ms() + wait_ms;

    if (atomic_load(&r->shared->wanted) < state)
        atomic_store(&r->shared->wanted, state);
    while (!nemesis_reached(r, state) && !nemesis_failed(r) && now_ms() < until_ms)
        sleep_ms(2);
    return nemesis_reached(r, state);
}

void nemesis_end(run *r)
{
    int     pid = atomic_load(&r->shared->nemesis);
    int64_t until_ms = now_ms() + 20000;

    atomic_store(&r->shared->wanted, NEMESIS_DONE);
    while (pid > 0 && now_ms() < until_ms && waitpid(pid, NULL, WNOHANG) == 0)
        sleep_ms(5);
    if (pid > 0 && now_ms() >= until_ms) {
        fprintf(stderr, "torture: the nemesis did not end\n");
        kill(pid, SIGKILL);
        waitpid(pid, NULL, 0);
    }
    atomic_store(&r->shared->nemesis, 0);
}
