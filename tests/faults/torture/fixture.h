/* SPDX-License-Identifier: MIT */
/*
 * A fixture is a private store for the torture test, with the faults that can be injected into it.
 *
 * To add one, define `const fixture fixture_x` in fixtures/x.c, and add torture_fixture(NAME x SOURCES x.c LIBS ...)
 * to CMakeLists.txt. A fixture keeps its state in static variables. Its functions run on the main thread of the
 * nemesis process, in this order:
 *
 *   begin         Starts private servers (tests/lib) in config->folder, and fills in the endpoints for the workers.
 *                 On failure it prints the reason and returns false, which cancels the run.
 *   inject, heal  Called by the schedule. Faults are drawn by weight, one every interval_ms on average. A fault with
 *                 a duration_ms is healed after 1/20 to all of that time; other faults end when inject returns. Both
 *                 may block, which delays the events that become due meanwhile. inject returns false if the fault is
 *                 impossible now, for example because the server is already down; it is then neither counted nor
 *                 healed. Random choices must come from event->random, so that the seed determines them.
 *   recover       Called after the last heal, recovery_ms before the end, while the workers still run. Waits until
 *                 the store is healthy, or returns false.
 *   leftovers     Called after the workers have ended and each name was acquired once more. Counts and prints
 *                 leftover data that hf_list() does not show.
 *   stats         Prints the fixture's own rows of the report with stat_print().
 *   end           Stops all servers.
 *
 * Some faults suspend the store's guarantee on purpose: they lose acknowledged writes or expire a session by force.
 * Such a fault calls fixture_suspend_guarantee() before and after. Overlapping grants that span this interval are
 * counted separately, as outside the guarantee. A fixture of independent servers writes the more precise
 * RECORD_DATA_LOSS instead (record.h). Every other overlap fails the run.
 */
#ifndef HF_TORTURE_FIXTURE_H
#define HF_TORTURE_FIXTURE_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast.h>

#define ROUTES_MAX 16
#define ENDPOINT_URL_MAX 512

/* The addresses of the store. The struct lies in shared memory, so it holds copies of the strings. */
typedef struct store_endpoints {
    char    url[ENDPOINT_URL_MAX];
    int     routes; /* process i connects to route[i % routes]; 0: all connect to `url` */
    char    route[ROUTES_MAX][ENDPOINT_URL_MAX];
    int     nets; /* process i runs in the network namespace at the path net[i % nets]; 0: in that of the nemesis */
    char    net[ROUTES_MAX][64];
    int     servers;         /* the number of servers that decide by majority; 0: a single store */
    int64_t linger_ms;       /* how long a claim may outlast the run if a server missed its release */
    int64_t notify_slack_ms; /* how long after the next grant a loss may be reported; 0: 250; < 0: unchecked */
} store_endpoints;

typedef struct fixture_config {
    const char *folder; /* for the servers' data; main() creates and removes it */
    int64_t     lease_ms;
    int         processes;
    uint64_t    seed;
    const char *skew;    /* the clock module built from lib/skew.c, or NULL */
    const char *query;   /* fixture_url() appends it to the URL ("replicas=1&x=y"); may be "" */
    const char *variant; /* one of the fixture's variants, or "" */
} fixture_config;

typedef struct fault_event {
    int64_t at_ms;       /* since the start of the run */
    int64_t duration_ms; /* 0: instantaneous */
    int     fault;       /* index in the table */
    int64_t random[4];   /* each from 0 to 2^31 - 1 */
} fault_event;

typedef struct fault_type {
    const char *name; /* one word, "kill-leader" */
    int         weight;
    int64_t     duration_ms; /* at most */
    bool (*inject)(const fault_event *event);
    void (*heal)(const fault_event *event); /* NULL if duration_ms is 0 */
    const char *description;
} fault_type;

typedef struct fixture {
    const char *name, *description;
    const char *variants;        /* space-separated; NULL: none */
    int64_t     interval_ms;     /* the average time between two faults */
    int64_t     recovery_ms;     /* the time reserved for recover() */
    bool        single_process;  /* only the threads of one process share the store */
    bool        uses_wall_clock; /* the servers expire leases by the machine's wall clock */
    bool        keeps_leases;    /* no fault and no session ends a grant before its lease */

    const fault_type *faults; /* ends with an entry without a name; NULL: only process faults */

    bool (*begin)(const fixture_config *config, store_endpoints *endpoints);
    bool (*recover)(void); /* this and the following functions may be NULL */
    int (*leftovers)(void);
    void (*stats)(void);
    void (*end)(void);

    /* Whether a variant uses a fault. NULL: every variant uses all faults. */
    bool (*uses_fault)(const char *variant, const fault_type *fault);

    /* Runs in main() before anything is started, and may replace the program. May be NULL. */
    void (*prepare)(const fixture_config *config, char **argv);
} fixture;

/* Find a fixture by name or by index. Both return NULL if this build has no such fixture. */
const fixture *fixture_find(const char *name);
const fixture *fixture_at(int i);

/* A fixture for an existing store. It injects no faults. */
const fixture *fixture_for_url(const char *url);

/* ---- services for fixtures ---- */

/* Formats a URL of at most ENDPOINT_URL_MAX bytes and appends config->query. Returns false if it does not fit. */
bool fixture_url(char *url, const fixture_config *config, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Records the start or the end of an interval without the guarantee, for one worker process or (< 0) for all. */
void fixture_suspend_guarantee(int process, bool begins);

/* The log's descriptor, for the fixture's own records. */
int fixture_log(void);

/* Return the first running, unstopped worker process at or after index `from`, or -1. fixture_holder() prefers a
 * process that holds a lock. */
int fixture_process(int64_t from);
int fixture_holder(int64_t from);

/* Prints one row of the report. */
void stat_print(const char *what, long long value);

#endif
