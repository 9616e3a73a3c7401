/* SPDX-License-Identifier: MIT */
/* Time bounds, assertions and lock kinds for the Redis and Redlock tests that use the public API. */
#ifndef HF_TESTS_STORES_REDIS_HELPERS_H
#define HF_TESTS_STORES_REDIS_HELPERS_H

#include "lib/apitest.h"
#include "lib/redis_server.h"

/* ---- time: each value allows for a thread or a server that stalls for a second ---- */

#define TIMEOUT_MS 2000                /* the server timeout, unless a test needs another one */
#define IN_TIME_MS (TIMEOUT_MS + 3000) /* bounds a call that waits for one server timeout */
#define SHORT_LEASE_MS 2100            /* the shortest lease that a busy machine can keep renewing */

/* Bounds an event that should happen at once. It is less than a third of the default lease, which is when a waiter
 * retries without a notification. */
#define SOON_MS 8000
#define SOON_US (SOON_MS * INT64_C(1000))

/* The limit for waking a thread that has just gone to sleep. A sleeping thread checks its state every 2.5 s
 * (HF_WAIT_SLICE_MS), so a wider limit would hide a lost wake. */
#define WAKE_US 2200000

/* Polls the condition until it is true. Fails the test after wait_ms. */
#define assert_within(wait_ms, condition)                                                                              \
    do {                                                                                                               \
        for (int64_t give_up_ms = now_ms() + (wait_ms); !(condition); sleep_ms(5))                                     \
            if (now_ms() > give_up_ms)                                                                                 \
                fail_msg("still false after %d ms: %s", (int)(wait_ms), #condition);                                   \
    } while (0)
#define assert_soon(condition) assert_within(SOON_MS, condition)

/* ---- clients and locks ---- */

/* A time of 0 selects the library's default. */
hf_client *must_connect(const char *url, int64_t timeout_ms, int64_t watchdog_ms);

/* hf_open() must fail with this status, and its message must contain `text`. */
void must_not_connect(const char *url, int status, const char *text);

void must_be_renewed(hf_lock *lock); /* waits until a renewal has moved the grant's deadline */
void must_be_lost(hf_lock *lock);    /* waits until the client considers the grant lost */

enum lock_kind { KIND_MUTEX, KIND_FAIR, KIND_WRITER, KIND_READER, KIND_SEMAPHORE, KIND_COUNT };
extern const char *const kind_names[KIND_COUNT];

hf_lock *lock_of_kind(hf_client *client, int kind, const char *name, int64_t lease_ms);
hf_lock *handle_owned_lock(hf_client *client, int kind, const char *name, int64_t lease_ms);
int      conflicting(int kind); /* a kind that cannot hold a name together with this one */

/* One client and one lock per kind, so that all kinds can sit through a timeout or a lease together. Each lock is
 * named kind_names[kind] and is owned by its handle. */
typedef struct all_kinds {
    hf_client *clients[KIND_COUNT];
    hf_lock   *locks[KIND_COUNT];
    acquirer   acquirers[KIND_COUNT];
} all_kinds;

void all_kinds_open(all_kinds *all, const char *url, int64_t watchdog_ms);
void all_kinds_close(all_kinds *all);

/* Acquires all locks in parallel. Each acquire must return `expected`. */
void all_kinds_acquire(all_kinds *all, int64_t wait_ms, int expected);
void all_kinds_release(all_kinds *all);

/* ---- servers ---- */

int64_t scripts_run(redis_server *server); /* calls of EVAL and EVALSHA */

/* Runs the first "ACL SETUSER" line after a heading of a documentation page, and clears the ACL log. */
void run_documented_acl(redis_server *server, const char *page_path, const char *heading);

/* A loopback port that refuses connections. It stays bound until the program ends, so no other test can use it. */
int closed_port(void);

#endif
