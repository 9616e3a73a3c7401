/* SPDX-License-Identifier: MIT */
/* A worker process; see the header. */
#include "worker.h"

#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/apitest.h"
#include "library.h"
#include "rounds.h"

#define PROBE_LEASE_MS 500

/* ------------------------------------------------------------------ namespaces -------------------------------- */

static bool same_namespace(const char *ours, const char *theirs)
{
    struct stat a, b;

    return stat(ours, &a) == 0 && stat(theirs, &b) == 0 && a.st_ino == b.st_ino;
}

static void namespace_enter(const char *path, int type)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0 || setns(fd, type) != 0) {
        perror(path);
        _exit(3);
    }
    close(fd);
}

/* If the nemesis lacked the right to create network namespaces, it created a user namespace first. */
void worker_enter_net(const run *r, int slot)
{
    const store_endpoints *endpoints = &r->shared->endpoints;
    char                   path[64];
    int                    nemesis = atomic_load(&r->shared->nemesis);

    snprintf(path, sizeof(path), "/proc/%d/ns/user", nemesis);
    if (nemesis > 0 && !same_namespace("/proc/self/ns/user", path))
        namespace_enter(path, CLONE_NEWUSER);
    snprintf(path, sizeof(path), "/proc/%d/ns/net", nemesis);
    if (slot >= 0 && endpoints->nets > 0)
        snprintf(path, sizeof(path), "%s", endpoints->net[slot % endpoints->nets]);
    if (nemesis > 0 && !same_namespace("/proc/self/ns/net", path))
        namespace_enter(path, CLONE_NEWNET);
}

/* ------------------------------------------------------------------ threads ----------------------------------- */

static void *worker_run(void *arg)
{
    worker *w = arg;
    int     status = w->run->control ? HF_OK : handles_make_all(w);

    w->result = 1;
    for (int i = 0; i < NAMES && status == HF_OK; i++)
        if ((w->counters[i] = run_counter(w->run, w->first + i)) < 0)
            status = HF_EEXHAUSTED;
    while (status == HF_OK && !atomic_load(&w->run->shared->ending))
        round_any(w);
    if (status == HF_OK)
        w->result = 0;
    else
        fprintf(stderr, "worker: cannot create a handle: %s\n", hf_status_name(status));
    handles_free(w);
    for (int i = 0; i < NAMES; i++)
        close(w->counters[i]);
    return NULL;
}

/* Transient failures: another worker is stopped inside a transaction, or servers are down or cut off. */
static bool is_transient(int status)
{
    return status == HF_EUNREACHABLE || status == HF_EEXHAUSTED || status == HF_ENOQUORUM;
}

static int client_open(const run *r, int slot, hf_client **client)
{
    const store_endpoints *endpoints = &r->shared->endpoints;
    hf_error               err;

    int status =
        library.hf_open(client, endpoints->routes ? endpoints->route[slot % endpoints->routes] : endpoints->url,
                        HF_CLIENT_OPTIONS(.watchdog_ms = r->lease_ms, .server_timeout_ms = SERVER_TIMEOUT_MS), &err);
    if (status != HF_OK && !is_transient(status))
        fprintf(stderr, "worker: %s\n", err.text);
    return status;
}

int worker_process(const run *r, int slot, uint64_t seed)
{
    hf_client *client = NULL;
    worker    *all = calloc((size_t)r->threads, sizeof(*all));
    int        result = 0, log = run_log(r), status = HF_OK;

    worker_enter_net(r, slot);
    if (r->other_library != NULL && slot % 2 == 1 && !library_load(r->other_library))
        _exit(3);
    if (!r->control)
        status = client_open(r, slot, &client);
    if (status != HF_OK || !all) {
        free(all);
        sleep_ms(20);
        return !is_transient(status);
    }
    for (int i = 0; i < r->threads; i++) {
        worker *w = &all[i];
        w->run = r;
        w->client = client;
        w->slot = slot;
        w->log = log;
        w->first = i * NAMES % name_count;
        w->rng = seed + (uint64_t)i * 7919;
        w->owner = ((uint64_t)getpid() << 16) | (uint64_t)i;
        if (pthread_create(&w->thread, NULL, worker_run, w) != 0)
            _exit(3);
    }
    for (int i = 0; i < r->threads; i++) {
        pthread_join(all[i].thread, NULL);
        result |= all[i].result;
    }
    library.hf_close(client, 1000);
    close(log);
    free(all);
    return result;
}

/* ------------------------------------------------------------------ probing the store ------------------------- */

static unsigned unsupported_kinds(hf_client *client)
{
    unsigned mask = 0;

    for (int i = 0; i < NAMES; i++) {
        hf_options o = HF_OPTIONS_INIT;
        hf_lock   *lock = NULL;
        int        status = HF_OK;
        o.fair = names[i].kind == NAME_FAIR;
        if (names[i].kind == NAME_SEMAPHORE)
            status = hf_semaphore(&lock, client, names[i].name, names[i].limit, &o, NULL);
        else if (names[i].kind == NAME_RW)
            status = hf_reader(&lock, client, names[i].name, &o, NULL);
        else
            status = hf_mutex(&lock, client, names[i].name, &o, NULL);
        if (status == HF_EUNSUPPORTED)
            mask |= 1U << names[i].kind;
        hf_free(lock);
    }
    return mask;
}

/* Lets a lease expire. A short run may have no other loss that its holder survives. */
static int probe_loss(const run *r, hf_client *client, hf_error *err)
{
    handle     h = {0};
    hf_options o = HF_OPTIONS_INIT;

    o.lease_ms = MIN(r->lease_ms, PROBE_LEASE_MS);
    o.lost = handle_on_lost;
    o.lost_arg = &h;
    int status = hf_mutex(&h.lock, client, names[1].name, &o, err);
    if (status == HF_OK)
        status = hf_acquire(h.lock, 20000, NULL, err);
    if (status == HF_OK) {
        sleep_ms(o.lease_ms);
        if (hf_left(h.lock) > 0)
            unexpected_result(&(worker){.run = r}, "time left after the lease", HF_OK);
        handle_await_callback(r, &h);
        hf_release(h.lock, NULL);
    }
    hf_free(h.lock);
    return status;
}

/* Writes the results to the shared page. Returns 0 on success. */
static int probe(const run *r)
{
    hf_client *client = NULL;
    hf_lock   *lock = NULL;
    hf_grant   grant;
    hf_error   err;

    worker_enter_net(r, -1);
    int status = run_open_client(r, &client, &err);
    if (status == HF_OK)
        status = probe_loss(r, client, &err);
    if (status == HF_OK)
        status = hf_mutex(&lock, client, names[0].name, NULL, &err);
    if (status == HF_OK)
        status = hf_acquire(lock, 20000, &grant, &err);
    if (status != HF_OK) {
        fprintf(stderr, "torture: %s\n", err.text);
        return 1;
    }
    atomic_store(&r->shared->fenceless, grant.fence == 0);
    atomic_store(&r->shared->unsupported_kinds, unsupported_kinds(client));
    hf_release(lock, NULL);
    hf_free(lock);
    hf_close(client, 1000);
    return 0;
}

bool worker_probe(const run *r)
{
    int   wait_status = -1;
    pid_t pid = fork();

    if (pid == 0)
        _exit(probe(r));
    return pid > 0 && waitpid(pid, &wait_status, 0) == pid && wait_status == 0;
}
