/* SPDX-License-Identifier: MIT */
/* Finding, reading and renewing the calling owner's grant. */
#include "core/grants/accessors.h"

#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "core/client/call.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/grants/held_grant.h"

/* In order of preference: the thread's grant through this handle, the handle's own grant, and the thread's grant
 * through another handle of the name. */
hf__held_grant *hf__caller_grant(hf_lock *lock)
{
    hf__thread     *thread = lock->by_handle ? NULL : hf__thread_self();
    hf__held_grant *of_thread = NULL;
    hf__held_grant *held;

    if (thread != NULL)
        of_thread = hf__held_grant_find(lock->client, hf__thread_number(thread), lock->name, lock->name_len);
    if (of_thread != NULL && of_thread->claim.kind != lock->kind)
        of_thread = NULL;
    if (of_thread != NULL && hf__held_grant_has_level(of_thread, lock))
        return of_thread;
    held = hf__held_grant_find(lock->client, lock->number, lock->name, lock->name_len);
    return held != NULL ? held : of_thread;
}

int64_t hf__caller_left_ms(hf_lock *lock, hf__left_fn *left)
{
    hf__held_grant *held;
    int64_t         now_us = hf__now_us();
    int64_t         left_ms = 0;

    hf__client_lock(lock->client);
    held = hf__caller_grant(lock);
    if (held != NULL && !hf__held_grant_is_lost(held, now_us))
        left_ms = left(held, now_us);
    hf__client_unlock(lock->client);
    return left_ms;
}

void hf__caller_waive_min_hold(hf_lock *lock)
{
    hf__held_grant *held;

    hf__client_lock(lock->client);
    held = hf__caller_grant(lock);
    if (held != NULL && hf__held_grant_all_levels(held) == 1)
        held->min_hold_ms = 0;
    hf__client_unlock(lock->client);
}

/* A grant's partner is renewed too. */
typedef struct renew_call {
    hf__held_grant *grants[2]; /* references */
    hf_claim        claims[2];
    hf_renewal      renewals[2];
    hf_request      request;
    int64_t         sent_us;
    int64_t         end_us; /* of the requested lease; a store with a session may report less */
} renew_call;

/* Under the mutex. */
static void renew_add(renew_call *renew, hf__held_grant *held, int64_t lease_ms)
{
    size_t      i = renew->request.count++;
    hf_renewal *renewal = &renew->renewals[i];
    int64_t     remaining_ms = hf__ms_until(held->hold_until_us, renew->sent_us);

    renew->grants[i] = hf__held_grant_ref(held);
    renew->claims[i] = held->claim;
    renewal->claim = &renew->claims[i];
    renewal->lease_ms = lease_ms > 0 ? lease_ms : held->claim.lease_ms;
    if (remaining_ms < renewal->lease_ms)
        renewal->lease_ms = remaining_ms;
    renewal->left_ms = hf__ms_until(held->deadline_us, renew->sent_us);
    hf__held_grant_note_request(held, renewal->lease_ms, renew->request.deadline_us);
}

/* Under the mutex. */
static int renew_begin(renew_call *renew, hf_lock *lock, int64_t lease_ms, int64_t bound_us, hf_error *err)
{
    hf__held_grant *held = hf__caller_grant(lock);
    int64_t         now_us = hf__now_us();

    if (held == NULL)
        return hf__fail(err, HF_NOT_OWNER, "the calling owner holds nothing through this handle");
    if (hf__held_grant_is_lost(held, now_us))
        return hf__fail(err, HF_LOST, "the grant has ended");
    memset(renew, 0, sizeof *renew);
    renew->request.verb = HF_VERB_RENEW;
    renew->request.renewals = renew->renewals;
    renew->request.deadline_us = hf__after_ms(now_us, lock->client->server_timeout_ms);
    if (bound_us < renew->request.deadline_us)
        renew->request.deadline_us = bound_us;
    renew->sent_us = now_us;
    renew_add(renew, held, lease_ms);
    renew->end_us = hf__held_grant_deadline(held, renew->renewals[0].lease_ms, now_us);
    if (held->partner != NULL)
        renew_add(renew, held->partner, lease_ms);
    lock->client->stats.renewals++;
    return HF_OK;
}

/* Under the mutex. */
static int renew_finish(renew_call *renew, hf_error *err)
{
    hf__held_grant *held = renew->grants[0];
    int             status = renew->request.status;
    bool            unknown = false;

    for (size_t i = 0; i < renew->request.count; i++) {
        if (status != HF_OK)
            renew->renewals[i].answer = HF_RENEWAL_UNKNOWN; /* the results of a failed request are not trusted */
        unknown = unknown || renew->renewals[i].answer == HF_RENEWAL_UNKNOWN;
        hf__held_grant_renewed(renew->grants[i], &renew->renewals[i], renew->sent_us, hf__now_us());
    }
    if (status != HF_OK) {
        held->client->stats.server_errors++;
        hf__client_name_timeout(held->client, renew->sent_us, &renew->request.err);
        if (err != NULL)
            *err = renew->request.err;
    } else if (held->state != HF__GRANT_HELD) {
        status = hf__fail(err, HF_LOST, "the grant has ended");
    } else if (unknown) {
        status = hf__fail(err, HF_EUNREACHABLE, "the store did not reply to the renewal");
    } else {
        held->fixed_end_us = MAX(held->fixed_end_us, renew->end_us);
    }
    for (size_t i = 0; i < renew->request.count; i++)
        hf__held_grant_unref(renew->grants[i]);
    return status;
}

int hf__renew_until(hf_lock *lock, int64_t lease_ms, int64_t bound_us, hf_error *err)
{
    hf_client *client = lock->client;
    renew_call renew;
    int        status;

    hf__client_lock(client);
    status = hf__client_enter(client, err);
    if (status == HF_OK) {
        status = renew_begin(&renew, lock, lease_ms, bound_us, err);
        if (status == HF_OK) {
            hf__client_unlock(client);
            hf__call(client, &renew.request, NULL, NULL);
            hf__client_lock(client);
            status = renew_finish(&renew, err);
        }
        hf__client_leave(client);
    }
    hf__client_unlock(client);
    return status;
}
