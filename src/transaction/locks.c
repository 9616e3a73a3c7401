/* SPDX-License-Identifier: MIT */
#include "transaction/locks.h"

#include <stdlib.h>
#include <string.h>

#include "base/threads/chore.h"

#define PING_PAUSE_MS 1000

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* A second lock of one name would wait for the first. A job's lock is also the mutex of its name. */
static bool is_repeated(const char *const sorted[], size_t index, const hf_lock *job)
{
    return (index > 0 && strcmp(sorted[index - 1], sorted[index]) == 0) ||
           (job != NULL && strcmp(hf_name(job), sorted[index]) == 0);
}

static int create_handles(hf__tx_locks *locks, const hf__plan *plan, const hf_lock *job, hf_error *err)
{
    const char **sorted = calloc(plan->count + 1, sizeof *sorted);
    int          status = HF_OK;

    if (sorted == NULL)
        return hf__session_out_of_memory(plan->session);
    for (size_t i = 0; i < plan->count; i++)
        sorted[i] = plan->names[i];
    qsort(sorted, plan->count, sizeof *sorted, compare_names);
    for (size_t i = 0; i < plan->count && status == HF_OK; i++)
        if (!is_repeated(sorted, i, job))
            status = hf_mutex(&locks->members[locks->count++], plan->client, sorted[i], plan->options.lock, err);
    free(sorted);
    return status == HF_OK && locks->count > 1 ? hf_all(&locks->all, locks->members, locks->count, NULL, err) : status;
}

/* If the connection has broken, the transaction's first statement reports that. */
static void ping(void *arg)
{
    hf__session *session = arg;

    if (!session->adapter.in_transaction(session->connection))
        hf__session_try(session, "SELECT 1", NULL, 0);
}

/* MySQL limits an idle transaction only through wait_timeout, which also ends a connection that has none. */
int hf__tx_lock_await(const hf__plan *plan, hf_lock *lock)
{
    if (plan->dialect == &hf__scope_mysql)
        hf__chore_begin((hf__chore){ping, plan->session, PING_PAUSE_MS});
    int status = hf_acquire_stoppable(lock, hf__wait_left_ms(*plan->wait), plan->wait->stop, NULL, &plan->session->err);
    hf__chore_end();
    return status;
}

static int acquire(hf__tx_locks *locks, const hf__plan *plan)
{
    hf_lock *lock = locks->all != NULL ? locks->all : locks->members[0];
    int      status = hf__tx_lock_await(plan, lock);

    if (status == HF_OK)
        locks->held = lock;
    return status;
}

static int compare_stamps(const void *a, const void *b)
{
    return strcmp(a, b);
}

static int collect_stamps(hf__tx_locks *locks, hf_lock *job, hf_error *err)
{
    hf__stamps *stamps = &locks->stamps;
    int         status = job != NULL ? hf_stamp(job, stamps->each[stamps->count++], err) : HF_OK;

    for (size_t i = 0; i < locks->count && status == HF_OK; i++)
        status = hf_stamp(locks->members[i], stamps->each[stamps->count++], err);
    qsort(stamps->each, stamps->count, HF_STAMP_SIZE, compare_stamps);
    return status;
}

int hf__tx_locks_acquire(hf__tx_locks *locks, const hf__plan *plan, hf_lock *job)
{
    hf_error *err = &plan->session->err;
    size_t    most = plan->count + 1;

    *locks = (hf__tx_locks){.members = calloc(most, sizeof(hf_lock *)), .stamps.each = calloc(most, HF_STAMP_SIZE)};
    if (locks->members == NULL || locks->stamps.each == NULL)
        return hf__session_out_of_memory(plan->session);
    int status = create_handles(locks, plan, job, err);
    if (status == HF_OK && locks->count > 0)
        status = acquire(locks, plan);
    return status == HF_OK ? collect_stamps(locks, job, err) : status;
}

void hf__tx_locks_release(hf__tx_locks *locks)
{
    if (locks->held != NULL)
        hf_release(locks->held, NULL);
    hf_free(locks->all);
    for (size_t i = 0; i < locks->count; i++)
        hf_free(locks->members[i]);
    free(locks->members);
    free(locks->stamps.each);
}
