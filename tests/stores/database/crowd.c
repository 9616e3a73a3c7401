/* SPDX-License-Identifier: MIT */
/*
 * Contention: 16 threads of four clients compete for four names. The server must count no deadlock, and fences must
 * rise.
 *
 * Usage: test_database_crowd mysql|postgresql SECONDS
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/apitest.h"
#include "lib/dbserver.h"

static dbserver server;

static int64_t deadlocks_counted(void)
{
    char        result[64] = "";
    const char *sql = "SELECT variable_value FROM information_schema.global_status"
                      " WHERE variable_name='INNODB_DEADLOCKS'";
    bool        ok;

    if (getenv("HF_MYSQLD") != NULL) /* MySQL instead of MariaDB */
        sql = "SELECT count FROM information_schema.innodb_metrics WHERE name='lock_deadlocks' AND status='enabled'";
    ok = dbserver_sql(&server, server.postgres ? "SELECT sum(deadlocks) FROM pg_stat_database" : sql, result,
                      sizeof result) &&
         result[0] != '\0';

    return ok ? atoll(result) : -1;
}

#define CROWD 16
#define CROWD_NAMES 4

typedef struct worker {
    hf_client    *client;
    int           number;
    int64_t       until_ms, grants, failures;
    atomic_llong *fences;
    pthread_t     thread;
} worker;

static void *worker_run(void *arg)
{
    static const char *const names[CROWD_NAMES] = {"crowd/1", "crowd/2", "crowd/3", "crowd/4"};
    worker                  *w = arg;
    uint64_t                 rng = (uint64_t)w->number + 1;
    hf_lock                 *locks[CROWD_NAMES];

    for (int i = 0; i < CROWD_NAMES; i++)
        if (hf_mutex(&locks[i], w->client, names[i], NULL, NULL) != HF_OK)
            return thread_error("no handle");
    while (now_ms() < w->until_ms) {
        int      i = (int)rng_below(&rng, CROWD_NAMES);
        hf_grant grant;
        if (hf_acquire(locks[i], 20000, &grant, NULL) != HF_OK) {
            w->failures++;
            continue;
        }
        w->failures += atomic_exchange(&w->fences[i], grant.fence) >= grant.fence;
        w->failures += hf_release(locks[i], NULL) != HF_OK;
        w->grants++;
    }
    for (int i = 0; i < CROWD_NAMES; i++)
        hf_free(locks[i]);
    return NULL;
}

/* Four clients of four threads each. */
static int crowd(int64_t seconds)
{
    hf_client   *clients[4];
    worker       workers[CROWD];
    atomic_llong fences[CROWD_NAMES] = {0};
    int64_t      grants = 0, failures = 0, until_ms;

    for (int i = 0; i < 4; i++)
        if (hf_open(&clients[i], server.url, HF_CLIENT_OPTIONS(.server_timeout_ms = 10000), NULL) != HF_OK)
            return 1;
    until_ms = now_ms() + seconds * 1000;
    for (int i = 0; i < CROWD; i++) {
        workers[i] = (worker){.client = clients[i / 4], .number = i, .until_ms = until_ms, .fences = fences};
        pthread_create(&workers[i].thread, NULL, worker_run, &workers[i]);
    }
    for (int i = 0; i < CROWD; i++) {
        void *error;
        pthread_join(workers[i].thread, &error);
        failures += workers[i].failures + (error != NULL);
        grants += workers[i].grants;
    }
    for (int i = 0; i < 4; i++)
        hf_close(clients[i], 1000);
    int64_t deadlocks = deadlocks_counted();
    printf("%d threads on %d names, %lld s: %lld grants; failures and fences that did not rise %lld, deadlocks by the"
           " server's own count %lld   must be 0\n",
           CROWD, CROWD_NAMES, (long long)seconds, (long long)grants, (long long)failures, (long long)deadlocks);
    return grants == 0 || failures != 0 || deadlocks != 0;
}

int main(int argc, char **argv)
{
    int result = 3;

    if (argc != 3) {
        fprintf(stderr, "usage: test_database_crowd mysql|postgresql SECONDS\n");
        return 2;
    }
    if (dbserver_start(&server, argv[1], false))
        result = crowd(atoll(argv[2]));
    dbserver_end(&server);
    return result;
}
