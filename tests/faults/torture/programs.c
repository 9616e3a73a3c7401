/* SPDX-License-Identifier: MIT */
/* Runs another program in place of the workers; see the header. */
#include "programs.h"

#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "lib/program.h"
#include "nemesis.h"
#include "record.h"
#include "worker.h"

static pid_t start_copy(const run *r, int slot)
{
    const store_endpoints *endpoints = &r->shared->endpoints;
    pid_t                  pid = fork();
    char                   number[16];

    if (pid != 0)
        return pid;
    setsid();
    worker_enter_net(r, slot);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    snprintf(number, sizeof(number), "%d", slot);
    setenv("TORTURE_SLOT", number, 1);
    setenv("HOLDFAST_STORE", endpoints->routes > 0 ? endpoints->route[slot % endpoints->routes] : endpoints->url, 1);
    execvp(r->program[0], r->program);
    perror(r->program[0]);
    _exit(3);
}

static void print_faults(const run *r)
{
    char      path[PATH_MAX];
    size_t    count;
    long long injected = 0;

    for (int i = 0; i < FAULTS_MAX; i++)
        injected += atomic_load(&r->shared->injected[i]);
    printf("faults %lld\n", injected);
    snprintf(path, sizeof(path), "%s/torture.log", r->folder);
    record *all = record_read(path, &count);
    for (size_t i = 0; i < count; i++)
        if (all[i].type == RECORD_SUSPEND || all[i].type == RECORD_RESUME)
            printf("%s %lld\n", all[i].type == RECORD_SUSPEND ? "suspend" : "resume", (long long)all[i].at_us);
    free(all);
}

int programs_run(run *r)
{
    if (!nemesis_start(r) || !worker_probe(r)) {
        nemesis_end(r);
        return 3;
    }
    for (int i = 0; i < r->processes; i++)
        atomic_store(&r->shared->pid[i], start_copy(r, i));
    bool fine = nemesis_request(r, NEMESIS_INJECTING, 10000);
    for (int i = 0; i < r->processes; i++) {
        pid_t pid = atomic_load(&r->shared->pid[i]);
        fine = pid > 0 && program_wait(pid) == 0 && fine;
    }
    fine = nemesis_request(r, NEMESIS_RECOVERED, 120000) && fine;
    print_faults(r);
    nemesis_end(r);
    return fine ? 0 : 1;
}
