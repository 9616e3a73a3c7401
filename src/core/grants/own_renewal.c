/* SPDX-License-Identifier: MIT */
/* See own_renewal.h. The static functions run under the client's mutex. */
#include "core/grants/own_renewal.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "core/client/call.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/grants/accessors.h"
#include "core/grants/held_grant.h"

typedef struct entry {
    hf__held_grant *held; /* a reference */
    hf_claim        claim;
    int64_t         end_us; /* of the requested lease, which a store with a session may shorten; 0 for a partner */
    bool            is_partner;
} entry;

typedef struct renew_call {
    hf_client  *client;
    int64_t     lease_ms, deadline_us, sent_us;
    size_t      count; /* of the grants that still need an answer */
    entry      *entries;
    hf_renewal *renewals;
    hf_request  request;
} renew_call;

/* A grant's partner is renewed too. */
static int add_grants(renew_call *call, hf_lock *lock, hf_error *err)
{
    hf__held_grant *held = hf__caller_grant(lock);

    if (held == NULL)
        return hf__fail(err, HF_NOT_OWNER, "the calling owner holds nothing through this handle");
    if (hf__held_grant_is_lost(held, hf__now_us()))
        return hf__fail(err, HF_LOST, "the grant has ended");
    call->entries[call->count++] = (entry){.held = hf__held_grant_ref(held)};
    if (held->partner != NULL)
        call->entries[call->count++] = (entry){.held = hf__held_grant_ref(held->partner), .is_partner = true};
    return HF_OK;
}

static void fill_request(renew_call *call)
{
    call->sent_us = hf__now_us();
    call->request = (hf_request){.verb = HF_VERB_RENEW,
                                 .renew.renewals = call->renewals,
                                 .renew.count = call->count,
                                 .deadline_us = call->deadline_us};
    for (size_t i = 0; i < call->count; i++) {
        entry  *each = &call->entries[i];
        int64_t lease_ms = MIN(call->lease_ms > 0 ? call->lease_ms : each->held->claim.lease_ms,
                               hf__ms_until(each->held->hold_until_us, call->sent_us));

        hf__held_grant_note_request(each->held, lease_ms, call->deadline_us);
        each->claim = each->held->claim;
        each->end_us = each->is_partner ? 0 : hf__held_grant_deadline(each->held, lease_ms, call->sent_us);
        call->renewals[i] = (hf_renewal){.claim = &each->claim,
                                         .lease_ms = lease_ms,
                                         .left_ms = hf__ms_until(each->held->deadline_us, call->sent_us)};
    }
    call->client->stats.renewals++;
}

/* Keeps only the grants that the store has deferred (contract 28). Returns HF_OK, HF_LOST or HF_EUNREACHABLE. */
static int take_answers(renew_call *call)
{
    size_t deferred = 0;
    bool   is_lost = false, is_unknown = false;

    for (size_t i = 0; i < call->count; i++) {
        entry      *each = &call->entries[i];
        hf_renewal *renewal = &call->renewals[i];

        if (call->request.status != HF_OK)
            renewal->answer = HF_RENEWAL_UNKNOWN; /* the results of a failed request are not trusted */
        if (renewal->answer == HF_RENEWAL_DEFERRED) {
            call->entries[deferred++] = *each;
            continue;
        }
        hf__held_grant_renewed(each->held, renewal, call->sent_us, hf__now_us());
        is_lost |= !each->is_partner && each->held->state != HF__GRANT_HELD;
        is_unknown |= renewal->answer == HF_RENEWAL_UNKNOWN;
        if (each->held->state == HF__GRANT_HELD && renewal->answer != HF_RENEWAL_UNKNOWN)
            each->held->fixed_end_us = MAX(each->held->fixed_end_us, each->end_us);
        hf__held_grant_unref(each->held);
    }
    call->count = deferred;
    return is_lost                                                             ? HF_LOST
           : is_unknown || (deferred > 0 && hf__now_us() >= call->deadline_us) ? HF_EUNREACHABLE
                                                                               : HF_OK;
}

/* Unlocks the mutex meanwhile. */
static int send_request(renew_call *call, hf_error *err)
{
    fill_request(call);
    hf__client_unlock(call->client);
    hf__call(call->client, &call->request, NULL, NULL);
    hf__client_lock(call->client);
    int status = take_answers(call);
    if (call->request.status != HF_OK) {
        call->client->stats.server_errors++;
        hf__client_name_timeout(call->client, call->sent_us, &call->request.err);
        if (err != NULL)
            *err = call->request.err;
        return call->request.status;
    }
    if (status == HF_OK)
        return HF_OK;
    return hf__fail(err, status, "%s",
                    status == HF_LOST ? "the grant has ended" : "the store did not reply to the renewal");
}

static int renew(renew_call *call, hf_lock *const locks[], size_t count, hf_error *err)
{
    int status = hf__client_enter(call->client, err);

    if (status != HF_OK)
        return status;
    for (size_t i = 0; i < count && status == HF_OK; i++)
        status = add_grants(call, locks[i], err);
    while (status == HF_OK && call->count > 0)
        status = send_request(call, err);
    while (call->count > 0)
        hf__held_grant_unref(call->entries[--call->count].held);
    hf__client_leave(call->client);
    return status;
}

/* A single lock needs no memory, so its holder can renew it when there is none left. */
int hf__renew_until(hf_lock *const locks[], size_t count, int64_t lease_ms, int64_t bound_us, hf_error *err)
{
    hf_client *client = locks[0]->client;
    entry      entries[2];
    hf_renewal renewals[2];
    renew_call call = {.client = client,
                       .lease_ms = lease_ms,
                       .deadline_us = MIN(hf__after_ms(hf__now_us(), client->server_timeout_ms), bound_us),
                       .entries = count > 1 ? calloc(2 * count, sizeof *entries) : entries,
                       .renewals = count > 1 ? calloc(2 * count, sizeof *renewals) : renewals};
    int        status;

    if (call.entries == NULL || call.renewals == NULL) {
        status = hf__fail(err, HF_EEXHAUSTED, "out of memory for renewals");
    } else {
        hf__client_lock(client);
        status = renew(&call, locks, count, err);
        hf__client_unlock(client);
    }
    if (count > 1) {
        free(call.entries);
        free(call.renewals);
    }
    return status;
}
