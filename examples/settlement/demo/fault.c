/* SPDX-License-Identifier: MIT */

/*
 * Fault injection. A signal from outside would usually arrive at a harmless instruction, so each worker signals
 * itself at a critical point. SIGKILL and SIGSTOP cannot be caught: the whole process, including its renewal thread,
 * behaves as if the machine had crashed or frozen.
 *
 * Workers are killed on orders with a single request, so that only the sweep can finish them. The other faults use
 * orders with five requests, so that duplicates wait for them. If the input has no such order, any other is used.
 */
#include "demo/fault.h"

#include "support/clock.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

#define SLOW_MS 5000 /* longer than the lease, so the library has to renew it */

static const struct {
    enum fault_kind kind;
    enum point      point;
    int             copies;     /* number of requests for the order */
    int             thousandth; /* position in the input */
} plan[FAULTS] = {
    {FAULT_STOP, POINT_CHARGE, 5, 200}, /* freezes beyond its lease: the late charge must be refused */
    {FAULT_KILL, POINT_FINISH, 1, 100}, /* charged, not committed */
    {FAULT_KILL, POINT_CHARGE, 1, 300}, /* marked settling, not charged */
    {FAULT_STOP, POINT_FINISH, 5, 400}, /* charged, not committed, then wakes up late */
    {FAULT_SLOW, POINT_CHARGE, 5, 500}, /* the gateway is slow: duplicates get "processing" */
};

static bool fault_is_planned(const struct shared_state *shared, const char *order)
{
    for (int i = 0; i < FAULTS; i++)
        if (strcmp(shared->faults[i].order, order) == 0)
            return true;
    return false;
}

/* Assigns the first order at or after `line` that has this many requests and no fault yet. */
static void fault_assign(struct shared_state *shared, struct fault *fault, struct orders *orders, int64_t line,
                         int copies)
{
    char order[sizeof fault->order];
    for (; orders_find(orders, &line, copies, LEDGER_MAX_CENTS, order); line++)
        if (!fault_is_planned(shared, order)) {
            strcpy(fault->order, order);
            return;
        }
}

/* Each fault needs its own order, so a short input gets only the first faults of the plan. */
void faults_plan(struct shared_state *shared, struct orders *orders)
{
    for (int i = 0; i < FAULTS; i++) {
        struct fault *fault = &shared->faults[i];
        fault->kind = plan[i].kind;
        fault->point = plan[i].point;
        fault_assign(shared, fault, orders, (int64_t)shared->requests * plan[i].thousandth / 1000, plan[i].copies);
        if (*fault->order == '\0')
            fault_assign(shared, fault, orders, 0, 0);
    }
}

/* The worker leaves the job's process group meanwhile. If the shell exits, a job with a stopped member gets SIGHUP. */
static void fault_stop(void)
{
    pid_t group = getpgrp();
    setpgid(0, 0);
    kill(getpid(), SIGSTOP);
    setpgid(0, group);
}

static void fault_trigger(struct fault *fault)
{
    switch (fault->kind) {
    case FAULT_KILL:
        kill(getpid(), SIGKILL);
        break;
    case FAULT_STOP:
        fault_stop();
        break;
    case FAULT_SLOW:
        clock_sleep_us(SLOW_MS * 1000);
        atomic_store(&fault->over, true);
        break;
    }
}

void faults_inject(struct shared_state *shared, enum point point, const char *order)
{
    for (int i = 0; i < FAULTS; i++) {
        struct fault *fault = &shared->faults[i];
        int           no_pid = 0;
        if (fault->point == point && strcmp(fault->order, order) == 0 &&
            atomic_compare_exchange_strong(&fault->pid, &no_pid, getpid()))
            fault_trigger(fault);
    }
}

struct fault *fault_of(struct shared_state *shared, pid_t pid)
{
    for (int i = 0; i < FAULTS; i++) {
        struct fault *fault = &shared->faults[i];
        if (atomic_load(&fault->pid) == pid && !atomic_load(&fault->over))
            return fault;
    }
    return NULL;
}

int faults_missing(const struct shared_state *shared)
{
    int count = 0;
    for (int i = 0; i < FAULTS; i++)
        count += *shared->faults[i].order != '\0' && atomic_load(&shared->faults[i].pid) == 0;
    return count;
}

int faults_count(const struct shared_state *shared, enum fault_kind kind)
{
    int count = 0;
    for (int i = 0; i < FAULTS; i++)
        count += shared->faults[i].kind == kind && atomic_load(&shared->faults[i].pid) != 0;
    return count;
}
