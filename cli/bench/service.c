/* SPDX-License-Identifier: MIT */
/*
 * The load of a service: many threads of one client lock a new name for each order, while the client holds other
 * locks. The scenario may overload the store, so it counts failed calls and lost locks and goes on.
 */
#include <inttypes.h>
#include <stdio.h>

#include "bench/bench.h"

#define THREADS 64
#define HELD 100
#define PAUSE_NS 10000000 /* after a failed call, so that a store that refuses at once is not flooded */

struct service {
    struct bench       *bench;
    int                 thread_count;
    pthread_mutex_t     start; /* locked until all threads exist */
    int64_t             begin_ns;
    atomic_size_t       orders;
    atomic_int_fast64_t failed;
    hf_error            first_error; /* read after the threads have ended */
    int64_t             lost;
    int                 releasing;
    hf_lock            *held[HELD];
    pthread_t           threads[BENCH_SERVICE_THREADS_MAX];
};

static void count_failure(struct service *service, const hf_error *err)
{
    if (atomic_fetch_add(&service->failed, 1) == 0)
        service->first_error = *err;
}

/* ---- Orders ------------------------------------------------------------------------------------------------------ */

static bool time_order(struct bench *bench, size_t number, hf_error *err)
{
    char     name[80];
    hf_lock *lock;
    int64_t  begin = bench_now_ns();

    if (hf_mutex(&lock, bench->client, bench_name(bench, "order", number, name, sizeof(name)), NULL, err) != HF_OK)
        return false;
    bool ok = hf_acquire(lock, BENCH_WAIT_MS, NULL, err) == HF_OK && hf_release(lock, err) == HF_OK;
    hf_free(lock);
    if (ok)
        bench_sample(bench, bench_now_ns() - begin);
    return ok;
}

static void *take_orders(void *arg)
{
    struct service *service = arg;
    struct bench   *bench = service->bench;
    hf_error        err;
    size_t          number;

    pthread_mutex_lock(&service->start);
    pthread_mutex_unlock(&service->start);
    while (!bench_is_ended(bench) && (number = atomic_fetch_add(&service->orders, 1)) < BENCH_ORDERS_MAX) {
        if (!time_order(bench, number, &err)) {
            count_failure(service, &err);
            bench_sleep_ns(PAUSE_NS);
        }
        if (bench_now_ns() - service->begin_ns >= bench->budget_ns)
            break;
    }
    return NULL;
}

/* The rate counts the time until the last order has ended. */
static void run_threads(struct service *service, struct bench_row *row)
{
    struct bench *bench = service->bench;
    hf_error      err = {.status = HF_EEXHAUSTED, .text = "cannot start a thread; lower --threads"};
    int           count = 0;

    bench_samples_clear(bench);
    pthread_mutex_lock(&service->start);
    while (count < service->thread_count && pthread_create(&service->threads[count], NULL, take_orders, service) == 0)
        count++;
    if (count < service->thread_count)
        bench_fail(bench, &err);
    service->begin_ns = bench_now_ns();
    pthread_mutex_unlock(&service->start);
    for (int i = 0; i < count; i++)
        pthread_join(service->threads[i], NULL);
    bench_summarise(bench, row, bench_now_ns() - service->begin_ns);
}

/* ---- The held locks ---------------------------------------------------------------------------------------------- */

static bool hold_all(struct service *service)
{
    struct bench *bench = service->bench;
    char          name[80];
    hf_error      err;

    for (size_t i = 0; i < HELD && !bench_is_ended(bench); i++) {
        bench_name(bench, "held", i, name, sizeof(name));
        if (hf_mutex(&service->held[i], bench->client, name, HF_OPTIONS(.owner = HF_OWNER_HANDLE), &err) != HF_OK ||
            hf_acquire(service->held[i], BENCH_WAIT_MS, NULL, &err) != HF_OK)
            return bench_fail(bench, &err);
    }
    return !bench_is_ended(bench);
}

static void on_released(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    struct service *service = arg;

    (void)lock;
    (void)grant;
    if (status == HF_LOST)
        service->lost++;
    else if (status != HF_OK)
        count_failure(service, err);
    service->releasing--;
}

/* The releases run side by side. One after the other, they would wait 100 timeouts for a store that hangs. */
static void release_all(struct service *service)
{
    hf_client *client = service->bench->client;

    for (size_t i = 0; i < HELD && service->held[i] != NULL; i++)
        service->releasing += hf_release_start(service->held[i], on_released, service) == HF_OK;
    while (hf_dispatch(client) >= 0 && service->releasing > 0)
        bench_sleep_ns(1000000);
    for (size_t i = 0; i < HELD; i++)
        hf_free(service->held[i]);
}

/* ---- The scenario ------------------------------------------------------------------------------------------------ */

static bool report(struct service *service, struct bench_row *row)
{
    row->threads = service->thread_count;
    row->failed = atomic_load(&service->failed);
    row->lost = service->lost;
    if (row->count == 0)
        return bench_fail(service->bench, &service->first_error);
    snprintf(row->remark, sizeof(row->remark),
             "threads: %" PRId64 "; failed calls: %" PRId64 "; lost locks: %" PRId64 " of %d%s%s%.250s", row->threads,
             row->failed, row->lost, HELD,
             atomic_load(&service->orders) > BENCH_ORDERS_MAX ? "; ended at the limit of names" : "",
             row->failed > 0 ? "; first failure: " : "", service->first_error.text);
    return true;
}

bool bench_service(struct bench *bench, struct bench_row *row)
{
    struct service service = {.bench = bench, .start = PTHREAD_MUTEX_INITIALIZER};

    service.thread_count = bench->threads != 0 ? bench->threads : THREADS;
    if (hold_all(&service))
        run_threads(&service, row);
    release_all(&service);
    pthread_mutex_destroy(&service.start);
    return !bench_is_ended(bench) && report(&service, row);
}
