/* SPDX-License-Identifier: MIT */
/*
 * `holdfast bench` measures the user's store. It needs two processes, because threads of one client may hand a lock
 * over without waiting for the store. The second process, the partner, is forked before any thread starts, and the
 * two share a memory page. Each has one client with short leases, so the locks of a killed benchmark expire soon.
 */
#ifndef CLI_BENCH_H
#define CLI_BENCH_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include <holdfast.h>

#define BENCH_WATCHDOG_MS 3000
#define BENCH_WAIT_MS 5000 /* wait for a lock that is free or about to be released */
#define BENCH_SAMPLES 131072
#define BENCH_PATIENCE_NS INT64_C(15000000000) /* for a first sample, and for the partner's end */

/* The scenarios that run only if they are named. */
#define BENCH_THREADS_MAX 9000
#define BENCH_SERVICE_THREADS_MAX 900 /* with the service's 100 held locks, 1,000 at once */
#define BENCH_ORDERS_MAX 100000       /* a store may keep the fence of each name for a day */

/* The samples of one process, in nanoseconds. Samples beyond the capacity are only counted. */
struct bench_side {
    atomic_uint_fast64_t count;
    int64_t              ns[BENCH_SAMPLES];
    atomic_uint_fast64_t attempts; /* attempts that the client sent to the store */
};

/* Shared by both processes. */
struct bench_page {
    atomic_bool          stop;   /* a signal arrived */
    atomic_bool          failed; /* `error` has the reason once `error_ready` is set */
    atomic_bool          error_ready;
    hf_error             error;
    atomic_bool          over;             /* the current scenario has ended */
    atomic_bool          measuring;        /* a sale has warmed up */
    atomic_int_fast64_t  failed_calls;     /* of a sale */
    hf_error             first_failure;    /* of those; read after the threads have ended */
    atomic_int           turn;             /* last holder: 0 the main process, 1 the partner, -1 none yet */
    atomic_uint_fast64_t waits_started[2]; /* number of waits that each process has started */
    atomic_int_fast64_t  released_ns;      /* when the last release began */
    int64_t              settle_ns;        /* time allowed for a new waiter to reach the store's queue */
    struct bench_side    sides[2];
};

struct bench {
    hf_client         *client;
    int                side; /* 0, or 1 for the partner */
    struct bench_page *page;
    char               prefix[40]; /* prefix of every lock name */
    int64_t            budget_ns;  /* duration of the current scenario */
    int                threads;    /* from --threads; 0: the scenario's default */
    int                channel;    /* socket to the other process, or -1 */
    pid_t              partner;
    bool               in_process; /* the store is in-process, so the partner cannot share it */
};

/* The result of a scenario. Unknown values are NAN or -1. */
struct bench_row {
    const char *scenario;
    int64_t     count;
    double      median_ns, p99_ns, per_second;
    double      bytes;    /* memory per held lock */
    double      attempts; /* per hand-over, or per waiter and second */
    double      cpu_us;   /* processor time per waiter and second */
    int64_t     threads;
    int64_t     failed;      /* calls */
    int64_t     lost;        /* locks that were held throughout */
    bool        unsupported; /* the store cannot run the scenario; `remark` has the reason */
    char        remark[400];
};

/* A scenario fills its row. It returns false if it was interrupted or has called bench_fail(). */
typedef bool bench_fn(struct bench *bench, struct bench_row *row);

struct bench_scenario {
    const char *name;
    int         share; /* relative share of the total time */
    const char *label;
    bench_fn   *run;
};

bench_fn bench_mutex, bench_fair, bench_reader, bench_semaphore, bench_reentry, bench_names, bench_renewal,
    bench_threads;                               /* uncontended.c */
bench_fn bench_handoff, bench_herd, bench_waits; /* contended.c */
bench_fn bench_service;                          /* service.c */
bench_fn bench_hot, bench_zipf;                  /* sale.c */

/* ---- Common (support.c) ------------------------------------------------------------------------------------------ */

int64_t bench_now_ns(void);
void    bench_sleep_ns(int64_t ns);

/* Returns true if the scenario must end now. */
bool bench_is_ended(const struct bench *bench);

/* Records the first failure of either process, and returns false. HF_CANCELLED is not recorded, because it only
 * signals the end of a scenario. */
bool bench_fail(struct bench *bench, const hf_error *err);

/* Builds a lock name with the prefix of this run. */
const char *bench_name(const struct bench *bench, const char *label, size_t number, char *name, size_t size);

void bench_sample(struct bench *bench, int64_t ns);
void bench_samples_clear(struct bench *bench);
bool bench_has_samples(const struct bench *bench);

/* Computes median, 99th percentile, count and rate from the samples of both processes. */
void bench_summarise(struct bench *bench, struct bench_row *row, int64_t elapsed_ns);

/* Returns the heap bytes in use, or NAN if the C library does not report them. The build picks a heap_*.c. */
double bench_heap_bytes(void);

/* ---- Threads (support.c) ----------------------------------------------------------------------------------------- */

/* A thread with its own lock handle. The threads share one name, or have one each. */
struct bench_thread {
    struct bench *bench;
    pthread_t     thread;
    hf_lock      *lock;
    atomic_bool   ended;
    void (*run)(struct bench_thread *);
};

/* Returns false after calling bench_fail(). The caller must call bench_threads_end() in either case. */
[[nodiscard]] bool bench_threads_start(struct bench *bench, struct bench_thread *threads, size_t count,
                                       const char *label, bool own, void (*run)(struct bench_thread *));

/* Cancels the threads' waits until all have exited, and frees their handles. Setting page->over ends their loops. */
void bench_threads_end(struct bench_thread *threads, size_t count);

/* ---- The partner (partner.c) ------------------------------------------------------------------------------------- */

/* Each waiter renews its place three times in a lease, so a large crowd gets a longer one. */
static inline int bench_watchdog_ms(const struct bench *bench)
{
    return bench->threads > BENCH_SERVICE_THREADS_MAX ? 10 * BENCH_WATCHDOG_MS : BENCH_WATCHDOG_MS;
}

/* Forks the partner. Call it before starting threads. Returns false and sets errno on failure. */
[[nodiscard]] bool bench_partner_start(struct bench *bench, const char *url, int64_t timeout_ms);
void               bench_partner_end(struct bench *bench);

/* The partner's part of a scenario. It returns once bench_is_ended(). */
typedef void bench_role(struct bench *bench);

/* The first begins the role. The second ends the scenario on both sides, and returns whether it has succeeded. */
[[nodiscard]] bool bench_partner_ask(struct bench *bench, bench_role *role);
[[nodiscard]] bool bench_partner_await(struct bench *bench);

/* Returns true, and says so in the row, if the partner cannot share the store. */
bool bench_lacks_partner(const struct bench *bench, struct bench_row *row);

#endif
