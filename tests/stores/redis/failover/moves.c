/* SPDX-License-Identifier: MIT */
/*
 * Migrates a cluster slot key by key while its locks are held, renewed, waited for, acquired and released. No lock
 * may be lost, no call may fail, and every waiter must acquire.
 *
 *     moves [--locks N] [--moves N] [--pause MS] [--lease MS] [--query TEXT]
 *
 * One client holds all names, and another waits for each of them. A migration pauses between its steps and after
 * each quarter of the keys, so that renewals and attempts meet all of its states. At the end the holder releases all
 * names.
 *
 * Exit status: 0 if all checks pass, 1 if a check fails, 2 for wrong usage.
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "churn.h"
#include "stores/redis/helpers.h"
#include "stores/redis/topology.h"

#define LOCKS_MAX 500
#define CHURNS 2

typedef struct moves {
    topology    servers;
    int         count, moves;
    int64_t     pause_ms, lease_ms;
    hf_client  *holder, *waiter;
    hf_lock    *held[LOCKS_MAX], *waited[LOCKS_MAX];
    churn       churns[CHURNS];
    atomic_int  lost;
    atomic_bool stopping;
    atomic_int  granted, failed, released_count; /* of the waiters */
    int         not_released;                    /* releases by the holder that did not return HF_OK */
    int64_t     keys_moved, slowest_ms;
    pthread_t   thread; /* the waiters' event loop */
} moves;

static void lost(hf_lock *lock, void *arg)
{
    (void)lock;
    atomic_fetch_add((atomic_int *)arg, 1);
}

static void name_of(char *name, size_t size, int i)
{
    snprintf(name, size, TAG "lock/%d", i);
}

static void check(int status, const hf_error *err, const char *what)
{
    if (status == HF_OK)
        return;
    fprintf(stderr, "moves: %s: %s: %s\n", what, hf_status_name(status), err->text);
    exit(1);
}

/* ---- waiters ---- */

static void released(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    moves *m = arg;

    (void)lock;
    (void)grant;
    if (status != HF_OK)
        fprintf(stderr, "a waiter's release: %s: %s\n", hf_status_name(status), err->text);
    m->released_count++;
}

static void acquired(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    moves *m = arg;

    (void)grant;
    if (status == HF_OK && hf_release_start(lock, released, m) == HF_OK) {
        m->granted++;
        return;
    }
    if (status != HF_OK)
        fprintf(stderr, "a waiter: %s: %s\n", hf_status_name(status), err->text);
    m->failed++;
}

static void *loop_run(void *arg)
{
    moves *m = arg;

    while (!atomic_load(&m->stopping) && m->released_count + m->failed < m->count) {
        poll(&(struct pollfd){.fd = hf_fd(m->waiter), .events = POLLIN}, 1, 50);
        hf_dispatch(m->waiter);
    }
    return NULL;
}

/* ---- migration ---- */

static void acquire_all(moves *m)
{
    hf_error err;
    char     name[64];

    check(hf_open(&m->holder, m->servers.url, HF_CLIENT_OPTIONS(.watchdog_ms = m->lease_ms), &err), &err, "holder");
    check(hf_open(&m->waiter, m->servers.url, HF_CLIENT_OPTIONS(.watchdog_ms = m->lease_ms), &err), &err, "waiter");
    for (int i = 0; i < m->count; i++) {
        name_of(name, sizeof(name), i);
        check(hf_mutex(&m->held[i], m->holder, name, HF_OPTIONS(.lost = lost, .lost_arg = &m->lost), &err), &err, name);
        check(hf_mutex(&m->waited[i], m->waiter, name, NULL, &err), &err, name);
        check(hf_acquire(m->held[i], 5000, NULL, &err), &err, name);
        check(hf_acquire_start(m->waited[i], HF_FOREVER, acquired, m), &(hf_error){.text = ""}, name);
    }
    if (pthread_create(&m->thread, NULL, loop_run, m) != 0)
        exit(3);
    for (int i = 0; i < CHURNS; i++) {
        churn *u = &m->churns[i];
        *u = (churn){.url = m->servers.url, .lease_ms = m->lease_ms, .timeout_ms = 20000};
        snprintf(u->name, sizeof(u->name), TAG "churn/%d", i);
        churn_start(u);
    }
}

/* Keys that are created on the source during the migration move with the last batch. */
static void move_slowly(moves *m, int from, int to)
{
    redis_cluster *c = m->servers.cluster;
    int64_t        quarter = redis_int(redis_cluster_node(c, from), "CLUSTER COUNTKEYSINSLOT %d", m->servers.slot) / 4;

    redis_cluster_move_begin(c, m->servers.slot, from, to);
    sleep_ms(m->pause_ms);
    for (int i = 0; i < 3; i++) {
        m->keys_moved += redis_cluster_move_keys(c, m->servers.slot, from, to, quarter);
        sleep_ms(m->pause_ms);
    }
    m->keys_moved += redis_cluster_move_keys(c, m->servers.slot, from, to, -1);
    sleep_ms(m->pause_ms);
    m->keys_moved += redis_cluster_move_keys(c, m->servers.slot, from, to, -1);
    redis_cluster_move_end(c, m->servers.slot, from, to);
    sleep_ms(m->pause_ms);
}

static bool all_were_renewed(const moves *m)
{
    hf_snapshot stats = {.size = sizeof(stats)};

    hf_stats(m->holder, &stats);
    return stats.renewed >= (uint64_t)m->count;
}

static int holders_left(moves *m)
{
    int held = 0;

    for (int i = 0; i < m->count; i++)
        held += hf_left(m->held[i]) > 0;
    return held;
}

static void release_all(moves *m)
{
    hf_error err;
    int64_t  until = now_ms() + 20000, began = now_ms();

    for (int i = 0; i < m->count; i++) {
        int status = hf_release(m->held[i], &err);
        m->not_released += status != HF_OK;
        if (status != HF_OK)
            fprintf(stderr, "a holder's release: %s: %s\n", hf_status_name(status), err.text);
    }
    while (m->released_count + m->failed < m->count && now_ms() < until)
        sleep_ms(5);
    m->slowest_ms = now_ms() - began;
    atomic_store(&m->stopping, true);
    pthread_join(m->thread, NULL);
    for (int i = 0; i < CHURNS; i++)
        churn_stop(&m->churns[i]);
}

static void print_count(const char *what, int64_t value, const char *wanted)
{
    printf("  %-62s %6lld   %s\n", what, (long long)value, wanted);
}

static bool report(moves *m, int held)
{
    hf_snapshot stats = {.size = sizeof(stats)};
    int64_t     grants = 0, failed = 0;

    for (int i = 0; i < CHURNS; i++) {
        grants += m->churns[i].grants;
        failed += m->churns[i].failed;
        if (m->churns[i].failed)
            fprintf(stderr, "churn: %s\n", m->churns[i].message);
    }
    hf_stats(m->holder, &stats);
    printf("cluster: a slot with %d locks held, renewed and waited for was moved %d times\n", m->count, m->moves);
    print_count("keys moved", m->keys_moved, "");
    print_count("renewals of a lock by its holder", (int64_t)stats.renewed, "");
    print_count("locks lost", m->count - held + atomic_load(&m->lost), "must be 0");
    print_count("releases by holders that did not return HF_OK", m->not_released, "must be 0");
    print_count("waiters that acquired", m->granted, "must be all");
    print_count("waits that failed", m->failed, "must be 0");
    print_count("time until all waiters had acquired and released, ms", m->slowest_ms, "");
    print_count("background grants", grants, "");
    print_count("  background failures", failed, "must be 0");
    bool ok = held == m->count && atomic_load(&m->lost) == 0 && m->not_released == 0 && m->granted == m->count &&
              m->failed == 0 && failed == 0 && grants > 0 && stats.renewed >= (uint64_t)m->count;
    printf("%s\n", ok ? "  all checks pass" : "  FAILED");
    return ok;
}

static void usage(void)
{
    fprintf(stderr, "usage: moves [--locks N] [--moves N] [--pause MS] [--lease MS] [--query TEXT]\n");
    exit(2);
}

static void parse_arguments(moves *m, int argc, char **argv, const char **query)
{
    for (int i = 1; i < argc; i += 2) {
        if (i + 1 == argc)
            usage();
        else if (strcmp(argv[i], "--locks") == 0)
            m->count = atoi(argv[i + 1]);
        else if (strcmp(argv[i], "--moves") == 0)
            m->moves = atoi(argv[i + 1]);
        else if (strcmp(argv[i], "--pause") == 0)
            m->pause_ms = atoll(argv[i + 1]);
        else if (strcmp(argv[i], "--lease") == 0)
            m->lease_ms = atoll(argv[i + 1]);
        else if (strcmp(argv[i], "--query") == 0)
            *query = argv[i + 1];
        else
            usage();
    }
    if (m->count < 1 || m->count > LOCKS_MAX || m->moves < 1 || m->lease_ms < 300)
        usage();
}

int main(int argc, char **argv)
{
    static moves m = {.count = 100, .moves = 8, .pause_ms = 100, .lease_ms = 1500};
    const char  *query = "";

    parse_arguments(&m, argc, argv, &query);
    if (!topology_start(&m.servers, "cluster"))
        return 3;
    strncat(m.servers.url, query, sizeof(m.servers.url) - strlen(m.servers.url) - 1);
    acquire_all(&m);
    for (int i = 0; i < m.moves; i++) {
        int from = topology_master(&m.servers);
        move_slowly(&m, from, topology_other_master(&m.servers, from));
        if (redis_cluster_await(m.servers.cluster, m.servers.slot, from, 0, 10000) < 0)
            fprintf(stderr, "moves: the servers do not agree on the slot\n");
    }
    for (int64_t until_ms = now_ms() + m.lease_ms; !all_were_renewed(&m) && now_ms() < until_ms;)
        sleep_ms(5);
    int held = holders_left(&m);
    release_all(&m);
    bool ok = report(&m, held);
    for (int i = 0; i < m.count; i++) {
        hf_free(m.held[i]);
        hf_free(m.waited[i]);
    }
    hf_close(m.holder, 1000);
    hf_close(m.waiter, 1000);
    topology_stop(&m.servers);
    return ok ? 0 : 1;
}
