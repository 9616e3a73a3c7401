/* SPDX-License-Identifier: MIT */
/*
 * One run: its options, and the memory page that its processes share.
 *
 * The coordinator (coordinator.c) is the parent process. It starts, kills and stops the workers, and checks the log
 * at the end. Another child, the nemesis (nemesis.c), runs the fixture's servers and injects their faults. All
 * children die with the coordinator.
 */
#ifndef HF_TORTURE_RUN_H
#define HF_TORTURE_RUN_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "fixture.h"
#include "names.h"

#define SLOTS_MAX 64
#define FAULTS_MAX 64
#define SERVER_TIMEOUT_MS 2000 /* of the workers' clients: the library's own default */
#define NOTIFY_SLACK_MS 250
#define MAX_EXTENSIONS 4    /* how often a run with too little data is extended by its duration */
#define CALM_EXTENSIONS 12  /* further ones without new faults: on a starved machine, those outpace each recovery */
#define BREAK_EXTENSIONS 12 /* in place of both, for a run that waits for a rare overlap */

enum nemesis_state {
    NEMESIS_STARTING,
    NEMESIS_READY, /* the endpoints are filled in */
    NEMESIS_INJECTING,
    NEMESIS_RECOVERED,
    NEMESIS_INSPECTED, /* the leftovers are counted */
    NEMESIS_STATS_PRINTED,
    NEMESIS_DONE,
    NEMESIS_FAILED
};

/* Shared between all processes of a run. */
typedef struct shared_page {
    atomic_int    ending;
    atomic_ullong next_grant;
    atomic_int    pid[SLOTS_MAX];     /* written by the worker itself; 0: none runs */
    atomic_bool   stopped[SLOTS_MAX]; /* by the coordinator */
    atomic_int    holding[SLOTS_MAX]; /* grants that the process holds; faults prefer holders */
    atomic_ulong  unexpected;         /* results that the header does not allow; must stay 0 */
    atomic_ulong  unreported;         /* losses without a callback; must stay 0 */
    atomic_ulong  statuses[16];       /* failures by status, -status as the index */
    atomic_ulong  rounds[5];          /* by enum name_kind */
    atomic_ulong  reentries, downgrades, pairs;

    atomic_int       nemesis; /* its pid; 0: none runs */
    store_endpoints  endpoints;
    atomic_int       state;             /* enum nemesis_state */
    atomic_int       wanted;            /* the state that the coordinator requests */
    atomic_int       leftovers;         /* as counted by the fixture */
    atomic_uint      unsupported_kinds; /* a mask of 1 << enum name_kind */
    atomic_bool      fenceless;
    _Atomic(int64_t) injected[FAULTS_MAX];         /* counts of the fixture's faults */
    _Atomic(int64_t) injected_process[FAULTS_MAX]; /* counts of the process faults */
} shared_page;

typedef struct run {
    const fixture    *fixture;
    const fault_type *process_faults;
    const char       *store; /* the URL from --store, or NULL */
    fixture_config    config;
    const char       *folder; /* of the log and the counters */
    int               processes;
    int               threads; /* per process */
    int64_t           seconds;
    int64_t           lease_ms;
    int64_t           stall_ms; /* unless 0, the only fault is a stop of all workers for this time */
    int64_t           min_grants;
    double            min_validity; /* of the median grant; slow replies lower it */
    int64_t           slack_ms;     /* overrides the slack for loss notifications, unless 0 */
    uint64_t          seed;
    bool              control; /* run without locking */
    bool              busy;    /* hold very briefly, so that stops hit the store's transactions */
    bool              calm;    /* inject no faults */
    bool              must_break;
    bool              json, plan_only, keep;
    const char       *only;          /* comma-separated names of the faults to use; NULL: all */
    const char       *other_library; /* every second process uses this libholdfast; may be NULL */
    char            **program;       /* runs in place of the workers (programs.h); may be NULL */
    shared_page      *shared;
} run;

/* Opens the log for appending. Exits on failure. */
int run_log(const run *r);

/* Opens the counter that name `i` guards. */
int run_counter(const run *r, int i);

/* Whether the store supports the kind of name `i`. */
bool run_supports(const run *r, int i);

/* Opens a client for the steps before and after the run, with limits that a busy machine can keep. */
int run_open_client(const run *r, hf_client **client, hf_error *err);

/* Builds the schedules of the process faults (for the coordinator) and of the fixture's faults (for the nemesis). */
struct schedule;
void run_schedules(const run *r, struct schedule *processes, struct schedule *servers);

#endif
