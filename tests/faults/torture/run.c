/* SPDX-License-Identifier: MIT */
/* The files and schedules that all processes of a run share; see the header. */
#include "run.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "guarded.h"
#include "schedule.h"

int run_log(const run *r)
{
    char path[PATH_MAX];
    int  fd;

    snprintf(path, sizeof(path), "%s/torture.log", r->folder);
    fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd >= 0)
        return fd;
    perror(path);
    _exit(3);
}

int run_counter(const run *r, int i)
{
    char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s/counter-%d", r->folder, i);
    return guarded_open(path);
}

bool run_supports(const run *r, int i)
{
    return !(atomic_load(&r->shared->unsupported_kinds) & (1U << names[i].kind));
}

int run_open_client(const run *r, hf_client **client, hf_error *err)
{
    int64_t lease_ms = r->lease_ms;

    /* 2 s is the Redlock fixture's max-lease. The limit of a store from --store is unknown. */
    if (!r->store && lease_ms < 2000)
        lease_ms = 2000;
    return hf_open(client, r->shared->endpoints.url,
                   HF_CLIENT_OPTIONS(.watchdog_ms = lease_ms, .server_timeout_ms = 10000), err);
}

/* The value of --only. */
static const char *only;

static bool is_wanted(const char *variant, const fault_type *fault)
{
    const char *found = only;
    size_t      len = strlen(fault->name);

    (void)variant;
    while ((found = strstr(found, fault->name)) != NULL) {
        bool begins = found == only || found[-1] == ',', ends = found[len] == '\0' || found[len] == ',';
        if (begins && ends)
            return true;
        found += len;
    }
    return false;
}

static void schedule_stalls(const run *r, int64_t end_ms, schedule *stalls)
{
    schedule_setup setup = {.faults = r->process_faults, .seed = r->seed, .from_ms = 1000, .until_ms = end_ms};

    setup.interval_ms = r->lease_ms;
    schedule_make(stalls, &setup);
    for (int i = 0; i < stalls->count; i++)
        stalls->events[i].duration_ms = r->stall_ms;
}

void run_schedules(const run *r, schedule *processes, schedule *servers)
{
    static fault_type own[8];
    int               extensions = r->must_break ? BREAK_EXTENSIONS : r->plan_only ? 0 : MAX_EXTENSIONS;
    int64_t           end_ms = r->seconds * 1000 * (1 + extensions);
    schedule_setup    setup = {.faults = own, .seed = r->seed, .from_ms = 200, .until_ms = end_ms, .interval_ms = 250};

    *servers = (schedule){0};
    if (r->stall_ms > 0) {
        schedule_stalls(r, end_ms, processes);
        return;
    }
    for (int i = 0; i < 8 && (i == 0 || own[i - 1].name); i++) {
        own[i] = r->process_faults[i];
        if (own[i].duration_ms > 0)
            own[i].duration_ms = r->lease_ms * 22 / 10;
    }
    only = r->only;
    setup.uses_fault = only ? is_wanted : NULL;
    if (r->calm)
        setup.until_ms = 0;
    schedule_make(processes, &setup);
    setup.faults = r->fixture->faults;
    setup.seed ^= UINT64_C(0x9e3779b97f4a7c15);
    setup.interval_ms = r->fixture->interval_ms;
    setup.until_ms = r->calm ? 0 : end_ms - r->fixture->recovery_ms;
    setup.uses_fault = only ? is_wanted : r->fixture->uses_fault;
    setup.variant = r->config.variant;
    if (setup.faults)
        schedule_make(servers, &setup);
}
