/* SPDX-License-Identifier: MIT */
/* See unconfirmed.h. */
#include "core/grants/unconfirmed.h"

#include <stdlib.h>

#include "base/error.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/lock.h"

typedef struct hf__unconfirmed {
    hf__held_grant *held; /* NULL: the retries have ended */
    hf_error        outcome;
} hf__unconfirmed;

/* A repeated release may find nothing because its first copy has arrived. Only a completion knows (contract 17). */
static void record(hf__unconfirmed *unconfirmed, const hf_request *request)
{
    if (request->status != HF_OK) {
        unconfirmed->outcome = request->err;
        unconfirmed->outcome.status = request->status == HF_EINVALID ? HF_EUNREACHABLE : request->status;
    } else if (request->release.complete && !request->verdict.found) {
        hf__fail(&unconfirmed->outcome, HF_LOST, "the grant had ended before the store could mark its work done");
    } else {
        unconfirmed->outcome.status = HF_OK;
    }
}

void hf__unconfirmed_follow(hf_lock *lock, hf__held_grant *held, const hf_request *failed)
{
    hf__unconfirmed_free(lock);
    lock->unconfirmed = held->unconfirmed = malloc(sizeof *lock->unconfirmed);
    if (lock->unconfirmed == NULL)
        return;
    lock->unconfirmed->held = held;
    record(lock->unconfirmed, failed);
}

void hf__unconfirmed_on_reply(hf__held_grant *held, const hf_request *retry)
{
    if (held->unconfirmed != NULL && !retry->release.to_shared)
        record(held->unconfirmed, retry);
}

void hf__unconfirmed_end(hf__held_grant *held)
{
    if (held->unconfirmed != NULL)
        held->unconfirmed->held = NULL;
    held->unconfirmed = NULL;
}

void hf__unconfirmed_free(hf_lock *lock)
{
    if (lock->unconfirmed != NULL && lock->unconfirmed->held != NULL)
        hf__unconfirmed_end(lock->unconfirmed->held);
    free(lock->unconfirmed);
    lock->unconfirmed = NULL;
}

static bool is_pending(const hf_lock *lock)
{
    return lock->unconfirmed != NULL && lock->unconfirmed->held != NULL && lock->unconfirmed->outcome.status < 0;
}

static int report(const hf_lock *lock, hf_error *err)
{
    if (lock->unconfirmed == NULL)
        return hf__fail(err, HF_EINVALID, "no release of this handle has failed, so there is none to wait for");
    if (err != NULL && lock->unconfirmed->outcome.status != HF_OK)
        *err = lock->unconfirmed->outcome;
    return lock->unconfirmed->outcome.status;
}

/* hf_close() does not wait for this call. It ends the pending releases, and with them the wait. */
int hf__unconfirmed_await(hf_lock *lock, int64_t until_us, hf_error *err)
{
    hf_client *client = lock->client;
    int        status;

    hf__client_lock(client);
    while (is_pending(lock) && hf__now_us() < until_us && !client->manual)
        hf__cond_wait_until(&client->idle, &client->mutex, until_us);
    status = report(lock, err);
    hf__client_unlock(client);
    return status;
}
