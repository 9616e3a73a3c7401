/* SPDX-License-Identifier: MIT */
/* The worker processes; see the header. */
#include "processes.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/apitest.h"
#include "record.h"
#include "worker.h"

typedef struct slot {
    pid_t pid;
    bool  killed; /* killed on purpose, so its end is no crash */
    bool  stopped;
} slot;

static run     *current;
static int      log_fd;
static uint64_t generation;
static slot     slots[SLOTS_MAX];
static int      crashed, stuck;

static void worker_start(int i)
{
    uint64_t seed = current->seed * 1000003 + ++generation;
    pid_t    parent = getpid();
    pid_t    pid;

    atomic_store(&current->shared->holding[i], 0);
    atomic_store(&current->shared->stopped[i], false);
    atomic_store(&current->shared->pid[i], 0);
    pid = fork();
    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL); /* workers die with the coordinator */
        if (getppid() != parent)
            _exit(0);
        atomic_store(&current->shared->pid[i], getpid());
        setsid(); /* its own share of the processors; and a stopped worker gets no SIGHUP when the run's shell exits */
        close(log_fd);
        _exit(worker_process(current, i, seed));
    }
    if (pid < 0) {
        perror("fork");
        exit(3);
    }
    slots[i] = (slot){.pid = pid};
}

/* ------------------------------------------------------------------ faults ------------------------------------ */

static void signal_record(const slot *s, int type)
{
    record r = {.type = type, .pid = s->pid, .at_us = now_us()};

    record_write(log_fd, &r);
}

/* A worker publishes its pid after it has set PR_SET_PDEATHSIG. If stopped earlier, it could outlive this process. */
static bool is_eligible(int i, bool holder)
{
    const slot *s = &slots[i];

    return s->pid > 0 && atomic_load(&current->shared->pid[i]) == s->pid && !s->killed && !s->stopped &&
           (!holder || atomic_load(&current->shared->holding[i]) > 0);
}

/* Picks a worker, or returns -1. Half of the events prefer a holder. The others may hit a worker inside a
 * transaction. */
static int victim(const fault_event *event)
{
    for (int holder = (int)(event->random[1] % 2); holder >= 0; holder--)
        for (int k = 0; k < current->processes; k++) {
            int i = (int)((event->random[0] + k) % current->processes);
            if (is_eligible(i, holder))
                return i;
        }
    return -1;
}

static bool process_kill(const fault_event *event)
{
    int i = victim(event);

    if (i < 0)
        return false;
    signal_record(&slots[i], RECORD_DEATH);
    slots[i].killed = true;
    kill(slots[i].pid, SIGKILL);
    return true;
}

/* The event that stopped each worker. */
static const fault_event *stopped_by[SLOTS_MAX];

static bool process_stop(const fault_event *event)
{
    int i = victim(event);

    if (i < 0)
        return false;
    signal_record(&slots[i], RECORD_STOP);
    slots[i].stopped = true;
    atomic_store(&current->shared->stopped[i], true);
    kill(slots[i].pid, SIGSTOP);
    stopped_by[i] = event;
    return true;
}

static void process_cont(const fault_event *event)
{
    for (int i = 0; i < current->processes; i++) {
        slot *s = &slots[i];
        if (stopped_by[i] != event || !s->stopped)
            continue;
        kill(s->pid, SIGCONT);
        s->stopped = false;
        atomic_store(&current->shared->stopped[i], false);
        signal_record(s, RECORD_CONT);
    }
}

static bool stop_all(const fault_event *event)
{
    bool any = false;

    while (process_stop(event))
        any = true;
    return any;
}

const fault_type stall_faults[] = {
    {.name = "stall",
     .weight = 1,
     .inject = stop_all,
     .heal = process_cont,
     .description = "all client processes are stopped for the time of --stall"},
    {.name = NULL},
};

/* run_schedules() derives the duration of a stop from the lease. */
const fault_type process_faults[] = {
    {.name = "process-kill",
     .weight = 1,
     .inject = process_kill,
     .description = "a client process is killed with SIGKILL"},
    {.name = "process-stop",
     .weight = 1,
     .duration_ms = 1,
     .inject = process_stop,
     .heal = process_cont,
     .description = "a client process is stopped for up to 2.2 leases, and continued"},
    {.name = NULL},
};

/* ------------------------------------------------------------------ starting and ending ----------------------- */

void processes_begin(run *r, int log)
{
    current = r;
    log_fd = log;
    for (int i = 0; i < r->processes; i++)
        worker_start(i);
}

int processes_reap(bool restart)
{
    int running = 0;

    for (int i = 0; i < current->processes; i++) {
        slot *s = &slots[i];
        int   wait_status;
        if (s->pid <= 0)
            continue;
        if (waitpid(s->pid, &wait_status, WNOHANG) != s->pid) {
            running++;
            continue;
        }
        if (!s->killed && !(WIFEXITED(wait_status) && WEXITSTATUS(wait_status) == 0)) {
            fprintf(stderr, "worker %d crashed: status 0x%x\n", (int)s->pid, wait_status);
            crashed++;
        }
        s->pid = 0;
        atomic_store(&current->shared->pid[i], 0);
        if (restart) {
            worker_start(i);
            running++;
        }
    }
    return running;
}

void processes_end(void)
{
    int64_t until_us = now_us() + 20000000;

    atomic_store(&current->shared->ending, 1);
    while (processes_reap(false) > 0 && now_us() < until_us)
        sleep_ms(5);
    for (int i = 0; i < current->processes; i++)
        if (slots[i].pid > 0) {
            fprintf(stderr, "worker %d did not end\n", (int)slots[i].pid);
            stuck++;
            kill(slots[i].pid, SIGKILL);
            while (waitpid(slots[i].pid, NULL, 0) < 0 && errno == EINTR)
                continue;
        }
}

int processes_crashed(void)
{
    return crashed;
}

int processes_stuck(void)
{
    return stuck;
}
