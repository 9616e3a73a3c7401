/* SPDX-License-Identifier: MIT */
/* Starts the workers, kills and stops them at random, and replaces or resumes them. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/timing.h"
#include "run.h"

#define POLL_MS 5
#define KEYS_PER_FAULT 50 /* for the planned faults, and again for those from outside */
#define FAULTS_MIN 8
#define SELF_STOP_MAX_MS 10000 /* on SQLite, a stopped process may block its own successor */
#define HANG_MS 90000

struct process {
    pid_t   pid;             /* 0: finished */
    int64_t resume_ms;       /* the end of a stop from outside; 0: none */
    int64_t self_stopped_ms; /* 0: it has not stopped itself */
};

static int fault_count(const struct run *run)
{
    return run->key_count > FAULTS_MIN * KEYS_PER_FAULT ? run->key_count / KEYS_PER_FAULT : FAULTS_MIN;
}

/* The keys are random. Each signal comes equally often at each point. */
static void plan_faults(struct run *run)
{
    int stride = run->key_count / fault_count(run);

    for (int i = 0; i < fault_count(run); i++)
        run->keys[i * stride + rand() % stride].signals[i / 2 % POINTS] = i % 2 == 0 ? SIGKILL : SIGSTOP;
}

static struct process start(struct run *run, int worker)
{
    run->stopped_on[worker] = NULL;
    fflush(stdout);

    pid_t parent = getpid(), pid = fork();
    if (pid > 0)
        return (struct process){.pid = pid};
    if (pid < 0) {
        perror("fork");
        exit(2);
    }
    setpgid(0, 0); /* a stopped process gets SIGHUP if its group is orphaned, as when the run's shell exits */
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() == parent)
        work(run, worker);
    _exit(0);
}

static void signal_at_random(struct run *run, struct process processes[])
{
    int             worker = rand() % WORKERS;
    struct process *process = &processes[worker];

    if (process->pid == 0 || run->stopped_on[worker] != NULL)
        return;
    if (rand() % 2 == 0) {
        kill(process->pid, SIGKILL);
        return;
    }
    kill(process->pid, SIGSTOP);
    process->resume_ms = timing_now_ms() + rand() % (2 * LEASE_MS);
    run->stops++;
}

/* A worker that has stopped itself resumes at the worst moment: when another one has done its key. */
static void resume_if_due(struct process *process, const struct key *stopped_on)
{
    int64_t now_ms = timing_now_ms();
    bool    due = process->resume_ms != 0 && now_ms >= process->resume_ms;

    if (stopped_on == NULL)
        process->self_stopped_ms = 0;
    else if (process->self_stopped_ms == 0)
        process->self_stopped_ms = now_ms;
    else
        due = stopped_on->first_answer != 0 || now_ms - process->self_stopped_ms > SELF_STOP_MAX_MS;
    if (!due)
        return;
    process->resume_ms = 0;
    kill(process->pid, SIGCONT);
}

/* Returns false if the worker has failed. */
static bool tend(struct run *run, struct process *process, int worker)
{
    int status = 0;

    if (waitpid(process->pid, &status, WNOHANG) == 0) {
        resume_if_due(process, run->stopped_on[worker]);
        return true;
    }
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL) {
        run->kills++;
        *process = start(run, worker);
        return true;
    }
    process->pid = 0;
    if (status != 0)
        fprintf(stderr, "a worker ended with wait status %#x\n", (unsigned)status);
    return status == 0;
}

/* Returns the number of unfinished workers, or -1 if one has failed. */
static int tend_all(struct run *run, struct process processes[])
{
    int running = 0;

    for (int i = 0; i < WORKERS; i++) {
        if (processes[i].pid != 0 && !tend(run, &processes[i], i))
            return -1;
        running += processes[i].pid != 0;
    }
    return running;
}

bool supervise(struct run *run)
{
    struct process processes[WORKERS];
    int            stride = run->key_count * CONCURRENT / fault_count(run), next_fault = 0, running;
    int64_t        progress_ms = timing_now_ms();

    plan_faults(run);
    for (int i = 0; i < WORKERS; i++)
        processes[i] = start(run, i);
    while ((running = tend_all(run, processes)) > 0 && timing_now_ms() - progress_ms < HANG_MS) {
        if (run->answered > next_fault) {
            signal_at_random(run, processes);
            next_fault += stride;
            progress_ms = timing_now_ms();
        }
        timing_sleep_ms(POLL_MS);
    }
    if (running > 0)
        fprintf(stderr, "the workers hang after %d answers\n", (int)run->answered);
    return running == 0;
}
