/* SPDX-License-Identifier: MIT */
/* The scenarios that measure hand-overs and waiting, together with the partner. */
#include <math.h>
#include <stdio.h>
#include <sys/resource.h>

#include "bench/bench.h"

#define LONG_MS 600000 /* for waits that end by cancellation */
#define POLL_NS 200000
#define SETTLE_NS 2000000
#define HERD 25 /* threads per process */
#define WAITERS 20
#define WAITERS_SETTLE_NS 300000000

/* ---- Hand-over --------------------------------------------------------------------------------------------------- */

static bool wait_for_count(const struct bench *bench, const atomic_uint_fast64_t *count, uint_fast64_t min)
{
    while (atomic_load(count) < min) {
        if (bench_is_ended(bench))
            return false;
        bench_sleep_ns(POLL_NS);
    }
    return true;
}

static bool wait_for_turn(const struct bench *bench, int turn)
{
    while (atomic_load(&bench->page->turn) != turn) {
        if (bench_is_ended(bench))
            return false;
        bench_sleep_ns(POLL_NS);
    }
    return true;
}

/* Times one hand-over, from the other process's release to the grant. HF_BUSY is no error after the scenario ends. */
static bool take_turn(struct bench *bench, hf_lock *lock)
{
    struct bench_page *page = bench->page;
    hf_error           err;

    atomic_fetch_add(&page->waits_started[bench->side], 1);
    int     status = hf_acquire(lock, BENCH_WAIT_MS, NULL, &err);
    int64_t now = bench_now_ns();
    if (status != HF_OK)
        return bench_is_ended(bench) ? false : bench_fail(bench, &err);
    bench_sample(bench, now - atomic_load(&page->released_ns));
    atomic_store(&page->turn, bench->side);
    return true;
}

/* Releases the lock once the other process is waiting. Returns false, also after releasing, when the scenario ends. */
static bool give_turn(struct bench *bench, hf_lock *lock, uint_fast64_t round)
{
    struct bench_page *page = bench->page;
    hf_error           err;

    if (wait_for_count(bench, &page->waits_started[1 - bench->side], round))
        bench_sleep_ns(page->settle_ns);
    atomic_store(&page->released_ns, bench_now_ns());
    if (hf_release(lock, &err) != HF_OK)
        return bench_fail(bench, &err);
    return wait_for_turn(bench, 1 - bench->side);
}

static void take_turns(struct bench *bench, hf_lock *lock, bool holds)
{
    for (uint_fast64_t round = 1; holds || take_turn(bench, lock); round++) {
        holds = false;
        if (!give_turn(bench, lock, round))
            return;
    }
}

/* ---- Herd -------------------------------------------------------------------------------------------------------- */

static void herd_member(struct bench_thread *thread)
{
    struct bench      *bench = thread->bench;
    struct bench_page *page = bench->page;
    hf_error           err;

    atomic_fetch_add(&page->waits_started[bench->side], 1);
    while (!bench_is_ended(bench)) {
        if (hf_acquire(thread->lock, LONG_MS, NULL, &err) != HF_OK) {
            bench_fail(bench, &err);
            return;
        }
        int64_t now = bench_now_ns();
        bench_sample(bench, now - atomic_exchange(&page->released_ns, now));
        if (hf_release(thread->lock, &err) != HF_OK) {
            bench_fail(bench, &err);
            return;
        }
    }
}

static uint64_t attempts_of(hf_client *client)
{
    hf_snapshot now = {.size = sizeof(now)};

    hf_stats(client, &now);
    return now.attempts;
}

/* Runs this process's half of the herd. `go` starts the scenario and returns when it is over. */
static bool run_herd(struct bench *bench, bool (*go)(struct bench *, hf_lock *), hf_lock *gate)
{
    struct bench_thread threads[HERD];
    uint64_t            before = attempts_of(bench->client);
    bool                ok = bench_threads_start(bench, threads, HERD, "herd", false, herd_member);

    if (ok)
        ok = go(bench, gate);
    bench_threads_end(threads, HERD);
    atomic_store(&bench->page->sides[bench->side].attempts, attempts_of(bench->client) - before);
    return ok && !atomic_load(&bench->page->failed);
}

static bool await_end(struct bench *bench, hf_lock *gate)
{
    (void)gate;
    while (!bench_is_ended(bench))
        bench_sleep_ns(1000000);
    return true;
}

/* ---- The partner's roles ---------------------------------------------------------------------------------------- */

/* Holds the lock that the main process's threads wait for. */
static void hold(struct bench *bench, hf_lock *lock)
{
    hf_error err;

    if (hf_acquire(lock, BENCH_WAIT_MS, NULL, &err) != HF_OK) {
        bench_fail(bench, &err);
        return;
    }
    atomic_store(&bench->page->turn, bench->side);
    await_end(bench, NULL);
    if (hf_release(lock, &err) != HF_OK)
        bench_fail(bench, &err);
}

static void with_lock(struct bench *bench, const char *label, void (*use)(struct bench *, hf_lock *))
{
    char     name[80];
    hf_lock *lock;
    hf_error err;

    if (hf_mutex(&lock, bench->client, bench_name(bench, label, 0, name, sizeof(name)), NULL, &err) != HF_OK) {
        bench_fail(bench, &err);
        return;
    }
    use(bench, lock);
    hf_free(lock);
}

static void take_turns_as_second(struct bench *bench, hf_lock *lock)
{
    take_turns(bench, lock, false);
}

static void handoff_role(struct bench *bench)
{
    with_lock(bench, "handoff", take_turns_as_second);
}

static void herd_role(struct bench *bench)
{
    run_herd(bench, await_end, NULL);
}

static void holder_role(struct bench *bench)
{
    with_lock(bench, "wait", hold);
}

/* ---- The main process -------------------------------------------------------------------------------------------- */

static void begin(struct bench *bench)
{
    bench_samples_clear(bench);
    atomic_store(&bench->page->turn, -1);
    atomic_store(&bench->page->waits_started[0], 0);
    atomic_store(&bench->page->waits_started[1], 0);
}

/* Creates and acquires the lock with this label. */
static hf_lock *acquire_named(struct bench *bench, const char *label)
{
    char     name[80];
    hf_lock *lock;
    hf_error err;

    if (hf_mutex(&lock, bench->client, bench_name(bench, label, 0, name, sizeof(name)), NULL, &err) != HF_OK) {
        bench_fail(bench, &err);
        return NULL;
    }
    if (hf_acquire(lock, BENCH_WAIT_MS, NULL, &err) == HF_OK)
        return lock;
    bench_fail(bench, &err);
    hf_free(lock);
    return NULL;
}

/* Ends the scenario after its time budget, counted from the partner's first wait. If there is no sample by then,
 * waits up to BENCH_PATIENCE_NS for one. */
static void *end_after_budget(void *arg)
{
    struct bench *bench = arg;
    int64_t       end, now;

    wait_for_count(bench, &bench->page->waits_started[1], 1);
    end = bench_now_ns() + bench->budget_ns;
    while (!bench_is_ended(bench) &&
           ((now = bench_now_ns()) < end || (!bench_has_samples(bench) && now < end + BENCH_PATIENCE_NS)))
        bench_sleep_ns(1000000);
    atomic_store(&bench->page->over, true);
    return NULL;
}

bool bench_handoff(struct bench *bench, struct bench_row *row)
{
    pthread_t clock;
    int64_t   started = bench_now_ns();

    if (bench_lacks_partner(bench, row))
        return true;
    begin(bench);
    hf_lock *lock = acquire_named(bench, "handoff");
    if (lock == NULL)
        return false;
    bench->page->settle_ns = SETTLE_NS + 2 * (bench_now_ns() - started);
    atomic_store(&bench->page->turn, 0);
    bool ok = bench_partner_ask(bench, handoff_role);
    if (ok) {
        bool timed = pthread_create(&clock, NULL, end_after_budget, bench) == 0;
        atomic_store(&bench->page->over, !timed);
        take_turns(bench, lock, true);
        if (timed)
            pthread_join(clock, NULL);
        ok = bench_partner_await(bench);
    }
    hf_free(lock);
    bench_summarise(bench, row, 0);
    row->per_second = NAN;
    snprintf(row->remark, sizeof(row->remark), "from the release in one process to the grant in the other");
    return ok && row->count > 0;
}

/* Releases the lock once all threads are waiting for it. */
static bool open_gate(struct bench *bench, hf_lock *gate)
{
    struct bench_page *page = bench->page;
    hf_error           err;

    if (!wait_for_count(bench, &page->waits_started[0], HERD) || !wait_for_count(bench, &page->waits_started[1], HERD))
        return false;
    bench_sleep_ns(WAITERS_SETTLE_NS);
    atomic_store(&page->released_ns, bench_now_ns());
    if (hf_release(gate, &err) != HF_OK)
        return bench_fail(bench, &err);
    int64_t started = bench_now_ns();
    end_after_budget(bench);
    bench->budget_ns = bench_now_ns() - started;
    return true;
}

bool bench_herd(struct bench *bench, struct bench_row *row)
{
    if (bench_lacks_partner(bench, row))
        return true;
    begin(bench);
    hf_lock *gate = acquire_named(bench, "herd");
    if (gate == NULL)
        return false;
    bool ok = bench_partner_ask(bench, herd_role) && run_herd(bench, open_gate, gate);
    hf_free(gate);
    ok = bench_partner_await(bench) && ok;
    bench_summarise(bench, row, bench->budget_ns);
    if (row->count > 0)
        row->attempts =
            (double)(atomic_load(&bench->page->sides[0].attempts) + atomic_load(&bench->page->sides[1].attempts)) /
            (double)row->count;
    snprintf(row->remark, sizeof(row->remark),
             "%d threads in two processes contend for one lock; %.2f attempts per hand-over", 2 * HERD, row->attempts);
    return ok && row->count > 0;
}

/* ---- Idle waiters ------------------------------------------------------------------------------------------------ */

static void wait_on(struct bench_thread *thread)
{
    hf_error err;

    atomic_fetch_add(&thread->bench->page->waits_started[0], 1);
    if (hf_acquire(thread->lock, LONG_MS, NULL, &err) == HF_OK)
        hf_release(thread->lock, NULL);
    else
        bench_fail(thread->bench, &err);
}

static double processor_us(const struct rusage *usage)
{
    return (double)(usage->ru_utime.tv_sec + usage->ru_stime.tv_sec) * 1e6 +
           (double)(usage->ru_utime.tv_usec + usage->ru_stime.tv_usec);
}

/* Measures the cost of idle waiters. This thread's own ten wake-ups are subtracted. */
static bool watch_waiters(struct bench *bench, struct bench_row *row)
{
    struct rusage before, after;

    if (!wait_for_count(bench, &bench->page->waits_started[0], WAITERS))
        return false;
    bench_sleep_ns(WAITERS_SETTLE_NS);
    uint64_t attempts = attempts_of(bench->client);
    int64_t  started = bench_now_ns();
    getrusage(RUSAGE_SELF, &before);
    for (int i = 0; i < 10 && !bench_is_ended(bench); i++)
        bench_sleep_ns(bench->budget_ns / 10);
    getrusage(RUSAGE_SELF, &after);
    double waiter_seconds = WAITERS * (double)(bench_now_ns() - started) / 1e9;
    double wakes = (double)(after.ru_nvcsw - before.ru_nvcsw - 10) / waiter_seconds;
    row->count = WAITERS;
    row->attempts = (double)(attempts_of(bench->client) - attempts) / waiter_seconds;
    row->cpu_us = (processor_us(&after) - processor_us(&before)) / waiter_seconds;
    snprintf(
        row->remark, sizeof(row->remark),
        "a waiter with a lease of %d s costs, each second, %.2f attempts, %.2f wake-ups and %.0f us of processor time",
        bench_watchdog_ms(bench) / 1000, row->attempts, wakes > 0 ? wakes : 0, row->cpu_us);
    return !bench_is_ended(bench);
}

bool bench_waits(struct bench *bench, struct bench_row *row)
{
    struct bench_thread threads[WAITERS];

    if (bench_lacks_partner(bench, row))
        return true;
    begin(bench);
    if (!bench_partner_ask(bench, holder_role))
        return false;
    bool ok = wait_for_turn(bench, 1);
    if (ok) {
        ok = bench_threads_start(bench, threads, WAITERS, "wait", false, wait_on) && watch_waiters(bench, row);
        bench_threads_end(threads, WAITERS);
    }
    return bench_partner_await(bench) && ok;
}
