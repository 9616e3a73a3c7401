/* SPDX-License-Identifier: MIT */
/* The checks after a run; see the header. */
#include "final_checks.h"

#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "guarded.h"
#include "lib/apitest.h"
#include "worker.h"

static int lock_make(hf_lock **lock, hf_client *client, const name_plan *n)
{
    hf_options o = HF_OPTIONS_INIT;

    o.fair = n->kind == NAME_FAIR;
    o.weight = n->kind == NAME_SEMAPHORE ? n->limit : 0;
    if (n->kind == NAME_SEMAPHORE)
        return hf_semaphore(lock, client, n->name, n->limit, &o, NULL);
    if (n->kind == NAME_RW)
        return hf_writer(lock, client, n->name, &o, NULL);
    return hf_mutex(lock, client, n->name, &o, NULL);
}

static bool claim_print(const hf_entry *entry, void *arg)
{
    fprintf(stderr, "left behind: %.*s, held %d, fence %lld, pid %lld, %lld ms left\n", (int)entry->name_len,
            entry->name, entry->held, (long long)entry->fence, (long long)entry->holder.pid,
            (long long)entry->holder.left_ms);
    *(int *)arg += 1;
    return true;
}

static bool claim_count(const hf_entry *entry, void *arg)
{
    (void)entry;
    *(int *)arg += 1;
    return true;
}

/* A store from --store may have other users, so only the run's own names are listed there. */
static int claims_list(const run *r, hf_client *client, hf_entry_fn *each, int *count)
{
    hf_error err;
    int      status = HF_OK;

    if (!r->store)
        status = hf_list(client, NULL, each, count, &err);
    for (int i = 0; r->store && i < name_count && status == HF_OK; i++)
        status = hf_list(client, names[i].name, each, count, &err);
    return status;
}

/* Counts the leftover claims. A server that was down may have missed a release, and keeps that claim until it
 * expires. */
static int claims_left(const run *r, hf_client *client)
{
    int64_t until_ms = now_ms() + r->shared->endpoints.linger_ms;
    int     left = 0;

    for (int count = 1; count > 0 && now_ms() < until_ms; sleep_ms(20)) {
        count = 0;
        claims_list(r, client, claim_count, &count);
    }
    return claims_list(r, client, claim_print, &left) == HF_OK ? left : left + 1;
}

static int name_take(const run *r, hf_client *client, int i)
{
    hf_lock *lock = NULL;
    hf_error err = {0};
    int64_t  from_ms = now_ms();
    int      status = lock_make(&lock, client, &names[i]);

    if (status == HF_OK)
        status = hf_acquire(lock, r->lease_ms + 5000, NULL, &err);
    if (status == HF_OK)
        status = hf_release(lock, &err);
    if (status == HF_LOST && now_ms() - from_ms >= r->lease_ms * 9 / 10)
        status = HF_OK; /* the name was free, but this process stalled for a lease */
    if (status != HF_OK)
        fprintf(stderr, "final check, %s: %s: %s\n", names[i].name, hf_status_name(status), err.text);
    hf_free(lock);
    return status != HF_OK;
}

static int check_names(const run *r)
{
    hf_client *client;
    hf_error   err;
    int        stuck = 0;

    worker_enter_net(r, -1);
    if (run_open_client(r, &client, &err) != HF_OK) {
        fprintf(stderr, "final check: %s\n", err.text);
        return 1;
    }
    for (int i = 0; i < name_count; i++)
        stuck += run_supports(r, i) ? name_take(r, client, i) : 0;
    stuck += claims_left(r, client);
    hf_close(client, 1000);
    return stuck;
}

int final_check_names(const run *r)
{
    int   wait_status = -1;
    pid_t pid = fork();

    if (pid == 0) {
        int stuck = check_names(r);
        _exit(stuck < 100 ? stuck : 100);
    }
    if (pid < 0 || waitpid(pid, &wait_status, 0) != pid || !WIFEXITED(wait_status))
        return 1;
    return WEXITSTATUS(wait_status);
}

int64_t final_updates_lost(const run *r, int64_t *accepted)
{
    int64_t lost = 0;

    *accepted = 0;
    for (int i = 0; i < name_count; i++) {
        int           fd = run_counter(r, i);
        guarded_state state = guarded_inspect(fd);
        lost += state.accepted - state.value;
        *accepted += state.accepted;
        close(fd);
    }
    return lost;
}
