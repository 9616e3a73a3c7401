/* SPDX-License-Identifier: MIT */

/*
 * Each process of a run opens the input, the shared state, the two databases and its own lock client. The client is
 * created after the exec, because a client cannot be used across a fork.
 */
#include "demo/run.h"

#include "db/db.h"
#include "support/die.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const struct mode modes[] = {
    {.name = "locked", .title = "with lock", .locked = true},
    {.name = "once", .title = "with once", .locked = true, .once = true},
    {.name = "unlocked", .title = "without lock"},
    {.name = "short-leases", .title = "short leases", .locked = true, .by_version = true},
    {.name = "unversioned", .title = "no version", .locked = true, .by_version = true, .any_version = true},
};

const struct mode *mode_find(const char *name)
{
    for (size_t i = 0; i < sizeof modes / sizeof *modes; i++)
        if (strcmp(modes[i].name, name) == 0)
            return &modes[i];
    die("unknown mode '%s'", name);
}

void run_path(char path[PATH_MAX], const char *folder, const char *file)
{
    if (snprintf(path, PATH_MAX, "%s/%s", folder, file) >= PATH_MAX)
        die("the name of the folder is too long: %s", folder);
}

bool run_is_single_db(void)
{
    return db_is_server(getenv("HOLDFAST_STORE"));
}

void run_location(char location[PATH_MAX], const char *folder, const char *file)
{
    if (!run_is_single_db())
        run_path(location, folder, file);
    else if (snprintf(location, PATH_MAX, "%s", getenv("HOLDFAST_STORE")) >= PATH_MAX)
        die("the store's URL is too long");
}

static hf_client *run_client(void)
{
    hf_client *client;
    hf_error   err;
    if (hf_open(&client, NULL, HF_CLIENT_OPTIONS(.note = "settlement example", .watchdog_ms = LEASE_MS), &err) != HF_OK)
        die("%s", err.text);
    return client;
}

static void run_count_lost(void *arg)
{
    struct run *run = arg;
    atomic_fetch_add(&run->shared->lost, 1);
}

void run_open(struct run *run, const char *folder, const char *input, const struct mode *mode)
{
    char path[PATH_MAX];
    *run = (struct run){.mode = mode};
    srand((unsigned)getpid());
    requests_read(&run->requests, input);
    run_path(path, folder, "shared");
    run->shared = shared_open(path);
    run_location(path, folder, "orders.db");
    run->job.orders = orders_open(path);
    run_location(path, folder, "ledger.db");
    run->job.ledger = ledger_open(path, LEDGER_DELAY_US);
    run->job.client = mode->locked ? run_client() : NULL;
    run->job.once_prefix = mode->once ? run->shared->once_prefix : NULL;
    run->job.by_version = mode->by_version;
    run->job.any_version = mode->any_version;
    run->job.lease_ms = mode->by_version ? SHORT_LEASE_MS : 0;
    run->job.slow_us = mode->by_version ? SHORT_SLOW_US : 0;
    run->job.lost = run_count_lost;
    run->job.arg = run;
}

void run_close(struct run *run)
{
    hf_close(run->job.client, 1000);
    ledger_close(run->job.ledger);
    orders_close(run->job.orders);
    shared_close(run->shared);
    requests_free(&run->requests);
}
