/* SPDX-License-Identifier: MIT */
/* The non-blocking functions. Each validates its arguments and passes the call to the worker. */
#include "api/handle.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/drivers/all.h"
#include "core/drivers/worker.h"

static int check_start(const hf_lock *lock, hf_done_fn *done)
{
    int status = hf__lock_check(lock, NULL);

    return status == HF_OK && done == NULL ? HF_EINVALID : status;
}

static int check_client(const hf_client *client)
{
    return client != NULL ? hf__client_check_fork(client, NULL) : HF_EINVALID;
}

int hf_acquire_stoppable_start(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_done_fn *done, void *arg)
{
    int status = wait_ms < 0 ? HF_EINVALID : check_start(lock, done);

    if (status != HF_OK)
        return status;
    if (lock->all != NULL)
        return hf__all_acquire_start(lock, wait_ms, stop, done, arg);
    return hf__worker_acquire(lock, wait_ms, stop, done, arg);
}

int hf_acquire_start(hf_lock *lock, int64_t wait_ms, hf_done_fn *done, void *arg)
{
    return hf_acquire_stoppable_start(lock, wait_ms, NULL, done, arg);
}

int hf_release_start(hf_lock *lock, hf_done_fn *done, void *arg)
{
    int status = check_start(lock, done);

    if (status != HF_OK)
        return status;
    return lock->all != NULL ? hf__all_release_start(lock, done, arg) : hf__worker_release(lock, NULL, done, arg);
}

int hf_downgrade_start(hf_lock *lock, hf_done_fn *done, void *arg)
{
    int status = check_start(lock, done);

    if (status != HF_OK)
        return status;
    return lock->all != NULL ? HF_EUNSUPPORTED : hf__worker_downgrade(lock, done, arg);
}

int hf_fd(hf_client *client)
{
    int status = check_client(client);

    return status == HF_OK ? hf__worker_fd(client) : status;
}

int hf_io_fd(hf_client *client)
{
    int status = check_client(client);

    return status == HF_OK ? hf__worker_io_fd(client) : status;
}

int hf_dispatch(hf_client *client)
{
    int status = check_client(client);

    return status == HF_OK ? hf__worker_dispatch(client) : status;
}
