/* SPDX-License-Identifier: MIT */
/* The C agent of ../service.py and ../sale.py. It knows the commands `open`, `orders` and `sale` of ../agents.py. */
#include "orders.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define MAX_THREADS 4096
#define ORDER_WAIT_MS 5000
#define SALE_WAIT_MS 60000
#define SALE_WORK_US 1000
#define NS_PER_MS INT64_C(1000000)

static char              word[512]; /* the URL, or the prefix of the names */
static pthread_barrier_t start;
static int64_t           begin_ns, end_ns; /* of the measurement */
static atomic_long       orders, failed;

static struct {
    int             names; /* 0: there is no sale */
    _Atomic int64_t longest_wait_ns;
} sale;
static _Thread_local int64_t asked_ns;

static int64_t now_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static void *take_orders(void *arg)
{
    char name[sizeof word + 24];

    pthread_barrier_wait(&start);
    do {
        snprintf(name, sizeof name, "%s-%ld", word, orders++);
        if (!orders_pair(name, ORDER_WAIT_MS))
            failed++;
    } while (now_ns() < end_ns);
    return arg;
}

void orders_work(void)
{
    if (sale.names == 0)
        return;
    int64_t at_ns = now_ns(), wait_ns = at_ns - asked_ns, longest_ns = sale.longest_wait_ns;
    while (wait_ns > longest_ns && !atomic_compare_exchange_weak(&sale.longest_wait_ns, &longest_ns, wait_ns))
        continue;
    orders += at_ns >= begin_ns && at_ns < end_ns;
    usleep(SALE_WORK_US);
}

static int pick_name(unsigned *seed)
{
    for (;;) {
        int index = rand_r(seed) % sale.names;
        if (rand_r(seed) % (index + 1) == 0)
            return index;
    }
}

static void *buy(void *arg)
{
    char     name[sizeof word + 24];
    unsigned seed = (unsigned)now_ns();

    pthread_barrier_wait(&start);
    while ((asked_ns = now_ns()) < end_ns) {
        snprintf(name, sizeof name, "%s-%d", word, pick_name(&seed));
        if (!orders_pair(name, SALE_WAIT_MS))
            failed++;
    }
    return arg;
}

/* Returns the time until the last thread has ended. */
static int64_t run_threads(void *(*run)(void *), int threads, int warm_up_ms, int ms)
{
    static pthread_t thread[MAX_THREADS];

    if (threads < 1 || threads > MAX_THREADS)
        agent_fail("orders", "invalid number of threads");
    orders = failed = 0;
    pthread_barrier_init(&start, NULL, (unsigned)threads + 1);
    for (int i = 0; i < threads; i++)
        if (pthread_create(&thread[i], NULL, run, NULL) != 0)
            agent_fail("orders", "cannot start a thread");
    begin_ns = now_ns() + warm_up_ms * NS_PER_MS;
    end_ns = begin_ns + ms * NS_PER_MS;
    pthread_barrier_wait(&start);
    for (int i = 0; i < threads; i++)
        pthread_join(thread[i], NULL);
    int64_t took_ns = now_ns() - begin_ns;
    pthread_barrier_destroy(&start);
    return took_ns;
}

static void measure_orders(int threads, int ms)
{
    sale.names = 0;
    orders_begin();
    int64_t took_ns = run_threads(take_orders, threads, 0, ms);
    printf("ok %ld %lld %ld %d\n", orders - failed, (long long)took_ns, (long)failed, orders_end());
}

static void measure_sale(int threads, int warm_up_ms, int ms, int names)
{
    sale.names = names;
    sale.longest_wait_ns = 0;
    run_threads(buy, threads, warm_up_ms, ms);
    printf("ok %ld %ld %lld\n", (long)orders, (long)failed, (long long)sale.longest_wait_ns);
}

int main(int argc, char **argv)
{
    char line[1024], command[16];

    while (fgets(line, sizeof line, stdin) != NULL) {
        int n[4], count = sscanf(line, "%15s %511s %d %d %d %d", command, word, &n[0], &n[1], &n[2], &n[3]);
        if (count == 2 && strcmp(command, "open") == 0)
            printf("ok %s\n", orders_open(word, argc > 1 ? argv[1] : ""));
        else if (count == 4 && strcmp(command, "orders") == 0)
            measure_orders(n[0], n[1]);
        else if (count == 6 && strcmp(command, "sale") == 0)
            measure_sale(n[0], n[1], n[2], n[3]);
        else
            agent_fail("unknown command", line);
        fflush(stdout);
    }
    _Exit(0); /* the server is discarded too */
}
