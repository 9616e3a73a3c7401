/* SPDX-License-Identifier: MIT */
/*
 * Tests of the public interface, for every store. The cases use only <holdfast.h> and a URL. main.c runs groups of
 * cases on one store, and CMakeLists.txt pairs groups with stores.
 */
#ifndef HF_TESTS_API_SUITE_H
#define HF_TESTS_API_SUITE_H

#include "lib/apitest.h"

typedef struct api_group {
    const char              *name;
    const struct CMUnitTest *tests;
    size_t                   count;
} api_group;

#define API_GROUP(variable, title, list) const api_group variable = {title, list, sizeof(list) / sizeof((list)[0])}

extern const api_group group_input;       /* bad input, options, opening */
extern const api_group group_names;       /* names of locks */
extern const api_group group_basic;       /* one lock, one owner after the other */
extern const api_group group_owners;      /* threads and handles as owners */
extern const api_group group_leases;      /* leases, renewal, bounds */
extern const api_group group_loss;        /* lost grants */
extern const api_group group_callbacks;   /* the lost callback */
extern const api_group group_waiting;     /* waits, their cost, and cancelling */
extern const api_group group_queues;      /* order of service */
extern const api_group group_local_queue; /* many waiters of one client */
extern const api_group group_soak;        /* many threads, many rounds */
extern const api_group group_rw;          /* readers and writers */
extern const api_group group_permits;     /* semaphores */
extern const api_group group_all;         /* hf_all */
extern const api_group group_all_started; /* hf_all in an event loop */
extern const api_group group_all_large;   /* hf_all of many members */
extern const api_group group_event_loop;  /* the non-blocking calls */
extern const api_group group_process;     /* fork, signals, descriptors */
extern const api_group group_children;    /* forked children with clients of their own */
extern const api_group group_operator;    /* list, break, check, stats */
extern const api_group group_once;        /* work that is done once */
extern const api_group group_periods;     /* once in each period */
extern const api_group group_latches;     /* waits for works, and histories */
extern const api_group group_tokens;      /* lock here, unlock there */
extern const api_group group_servers;     /* stops, dropped requests, hf_downgrade */

/* ---- Durations. The cases must pass even if a thread or a server stalls for a second. */

/* The limit for an event that must happen. Only a failing case waits this long. */
#define WAIT_MS 20000

/* The limit for "at once". A waiter that missed its notification needs 10 s, a third of the default lease. */
#define PROMPT_MS 5000
#define PROMPT_US (PROMPT_MS * 1000)

/* The limit for waking a thread that has just gone to sleep. A sleeping thread checks its state every 2.5 s
 * (HF_WAIT_SLICE_MS), so a wider limit would hide a lost wake. */
#define WAKE_US 2200000

/* The longest loops stop after this time, so a busy machine does fewer rounds instead of timing out. */
#define LOOP_BUDGET_MS 20000

/* A fixed lease that a case first uses and then lets expire. */
#define SHORT_LEASE_MS 1500

/* A fixed lease above the default watchdog's, which Redlock still allows. */
#define LONG_LEASE_MS 60000

/* A renewed lease. The renewal is sent after a third of it, and may take the other two thirds. */
#define SHORT_WATCHDOG_MS 2000

/* A grant with that lease needs at least one renewal, or two, to last this long. */
#define ONE_RENEWAL_MS (SHORT_WATCHDOG_MS + 100)
#define TWO_RENEWALS_MS (SHORT_WATCHDOG_MS * 3 / 2)

/* ---- Helpers (support.c) */

/* No case is about an unreachable store, so clients get a long server timeout. */
#define CLIENT_OPTIONS(...) HF_CLIENT_OPTIONS(.server_timeout_ms = WAIT_MS, __VA_ARGS__)
#define SHORT_WATCHDOG CLIENT_OPTIONS(.watchdog_ms = SHORT_WATCHDOG_MS)

/* Polls until the condition is true. Fails the case after WAIT_MS. */
#define WAIT_UNTIL(condition)                                                                                          \
    do {                                                                                                               \
        for (int64_t limit_ms = now_ms() + WAIT_MS; !(condition); sleep_ms(2))                                         \
            if (now_ms() > limit_ms)                                                                                   \
                fail_msg("timed out waiting for %s", #condition);                                                      \
    } while (0)

hf_client  *open_client(void);
hf_snapshot stats_of(hf_client *client);

/* Like must_hold(), but waits on Redlock, where a call may return before a minority of servers has processed it. */
void assert_claims(hf_client *client, const char *name, int held, int waiting);

/* A case with two clients, about a feature that some stores lack. On those it checks the refusal of `probe` instead. */
typedef struct pair_case {
    void (*run)(hf_client *a, hf_client *b);
    int (*probe)(hf_client *client, hf_error *err);
} pair_case;

#define PAIR_CASE(run, probe) {#run, run_pair_case, NULL, NULL, (&(pair_case){run, probe})}

/* A case that needs a fair lock or a semaphore. On Redlock it checks the refusal of both instead. */
typedef struct queue_case {
    CMUnitTestFunction run;
} queue_case;

#define QUEUE_CASE(run) {#run, run_queue_case, NULL, NULL, (&(queue_case){run})}

void run_pair_case(void **state);
void run_queue_case(void **state);
int  probe_once(hf_client *client, hf_error *err);
int  probe_tokens(hf_client *client, hf_error *err);

hf_lock *must_once(hf_client *client, const char *name, const hf_once_options *once, const hf_options *options);

/* The callback of a started acquire. `arg` is an int. */
void store_status(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg);

/* The calls of a lost callback. */
typedef struct loss_record {
    int       calls; /* atomic */
    int64_t   at_us;
    hf_lock  *lock;
    pthread_t thread;
} loss_record;

void record_loss(hf_lock *lock, void *arg); /* an hf_lost_fn; `arg` is a loss_record */
int  loss_count(const loss_record *record);
void wait_for_loss(const loss_record *record); /* waits for the callback, and asserts that it ran once */

#endif
