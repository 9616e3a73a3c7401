/* SPDX-License-Identifier: MIT */
/* See claim.h. */
#include "stores/etcd/session/claim.h"

#include <sys/param.h>

#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/etcd/session/deletes.h"
#include "stores/etcd/session/session.h"

#define RETRY_MS 200

hf__etcd_claim *hf__etcd_claim_find(hf__etcd *etcd, const hf_id *id)
{
    hf__etcd_claim *claim;

    HASH_FIND(hh, etcd->claims, id, sizeof *id, claim);
    return claim;
}

static hf__etcd_claim *add(hf__etcd *etcd, const hf_id *id, const char *key)
{
    hf__etcd_claim *claim = calloc(1, sizeof *claim + strlen(key) + 1);

    if (claim == NULL)
        return NULL;
    claim->id = *id;
    claim->taken = true;
    strcpy(claim->key, key);
    pthread_mutex_lock(&etcd->mutex);
    claim->made_at = etcd->revision;
    if (hf__heap_reserve(&etcd->expiries, HASH_COUNT(etcd->claims) + 1))
        HASH_ADD(hh, etcd->claims, id, sizeof claim->id, claim);
    if (claim->hh.tbl == NULL) {
        free(claim);
        claim = NULL;
    }
    pthread_mutex_unlock(&etcd->mutex);
    return claim;
}

static bool choose_suffix(hf__etcd *etcd, hf_id *suffix)
{
    bool reused;

    pthread_mutex_lock(&etcd->mutex);
    reused = etcd->spare_count > 0;
    if (reused)
        *suffix = etcd->spare_suffixes[--etcd->spare_count];
    pthread_mutex_unlock(&etcd->mutex);
    return reused || hf__id_random(suffix);
}

hf__etcd_claim *hf__etcd_claim_new(hf__etcd *etcd, const hf_claim *requested, int64_t lease)
{
    hf__etcd_claim *claim;
    hf__etcd_key    key;
    hf_id           suffix;
    char            hex[HF_ID_HEX];

    if (!choose_suffix(etcd, &suffix))
        return NULL;
    hf__id_hex(&suffix, hex);
    claim = add(etcd, &requested->id, hf__etcd_claim_key(&key, etcd->config.folder, requested->name, hex));
    if (claim == NULL)
        return NULL;
    claim->suffix = suffix;
    claim->value = hf__etcd_value_of(etcd->env, requested);
    claim->lease = lease;
    claim->expires_us = hf__after_ms(hf__now_us(), requested->lease_ms);
    return claim;
}

hf__etcd_claim *hf__etcd_claim_adopt(hf__etcd *etcd, const char *key, int64_t modified, int64_t ttl_ms)
{
    hf_id           id;
    hf__etcd_claim *claim = hf__id_random(&id) ? add(etcd, &id, key) : NULL;

    if (claim == NULL)
        return NULL;
    claim->moved = true;
    claim->modified = modified;
    claim->expires_us = hf__after_ms(hf__now_us(), ttl_ms);
    return claim;
}

static hf__etcd_claim *take(hf__etcd *etcd, hf__etcd_claim *claim)
{
    claim->taken = true;
    hf__heap_remove(&etcd->expiries, &claim->timer);
    return claim;
}

int hf__etcd_claim_take(hf__etcd_op *op, const hf_id *id, hf__etcd_claim **claim)
{
    hf__etcd       *etcd = op->etcd;
    hf__etcd_claim *found;

    pthread_mutex_lock(&etcd->mutex);
    while ((found = hf__etcd_claim_find(etcd, id)) != NULL && found->taken && hf__now_us() < op->call.deadline_us)
        hf__cond_wait_until(&etcd->claim_returned, &etcd->mutex, op->call.deadline_us);
    *claim = found != NULL && !found->taken ? take(etcd, found) : NULL;
    pthread_mutex_unlock(&etcd->mutex);
    return *claim == found ? HF_OK : hf__etcd_blocked(op);
}

hf__etcd_claim *hf__etcd_claim_take_expired(hf__etcd *etcd, int64_t by_us)
{
    hf__etcd_claim *claim;

    pthread_mutex_lock(&etcd->mutex);
    claim = (hf__etcd_claim *)hf__heap_top(&etcd->expiries);
    claim = claim != NULL && claim->timer.at_us <= by_us ? take(etcd, claim) : NULL;
    pthread_mutex_unlock(&etcd->mutex);
    return claim;
}

static void forget(hf__etcd *etcd, hf__etcd_claim *claim)
{
    if (!claim->in_doubt && !claim->moved && etcd->spare_count < HF__ETCD_SPARE_SUFFIXES)
        etcd->spare_suffixes[etcd->spare_count++] = claim->suffix;
    HASH_DEL(etcd->claims, claim);
    hf__buffer_finish(&claim->still_blocked);
    free(claim);
}

void hf__etcd_claim_return(hf__etcd_op *op, hf__etcd_claim *claim)
{
    hf__etcd *etcd = op->etcd;

    if (claim == NULL)
        return;
    pthread_mutex_lock(&etcd->mutex);
    claim->in_doubt |= op->call.in_doubt;
    claim->taken = false;
    if (claim->finished) {
        forget(etcd, claim);
    } else {
        int64_t at_us = claim->expires_us != 0 ? claim->expires_us : hf__after_ms(hf__now_us(), RETRY_MS);
        hf__heap_set(&etcd->expiries, &claim->timer, at_us);
        hf__etcd_schedule(etcd, at_us);
    }
    pthread_cond_broadcast(&etcd->claim_returned);
    pthread_mutex_unlock(&etcd->mutex);
}

void hf__etcd_claims_free(hf__etcd *etcd)
{
    hf__etcd_claim *claim, *next;

    hf__heap_finish(&etcd->expiries);
    HASH_ITER (hh, etcd->claims, claim, next)
        forget(etcd, claim);
}

bool hf__etcd_claim_is_live(const hf__etcd_claim *claim)
{
    return claim != NULL && claim->value.state == HF__ETCD_ACTIVE && hf__now_us() < claim->expires_us;
}

bool hf__etcd_claim_is_held(const hf__etcd_claim *claim)
{
    return hf__etcd_claim_is_live(claim) && claim->value.fence != 0;
}

int64_t hf__etcd_claim_extend(const hf__etcd_op *op, hf__etcd_claim *claim, const hf__etcd_session *session,
                              int64_t lease_ms)
{
    int64_t now_us = hf__now_us(), validity_ms = hf__etcd_session_validity_ms(session, claim->lease), left_ms, valid_ms;

    claim->expires_us = MAX(claim->expires_us, hf__after_ms(now_us, lease_ms));
    left_ms = hf__ms_until(claim->expires_us, now_us);
    claim->capped |= left_ms > validity_ms;
    valid_ms = MIN(left_ms, validity_ms);
    if (valid_ms == 0)
        return 0;
    valid_ms += hf__ms_until(now_us, op->begun_us);
    return lease_ms > 0 ? MIN(valid_ms, MAX(lease_ms, left_ms)) : valid_ms;
}

int64_t hf__etcd_claim_again_ms(const hf__etcd_claim *claim, const hf__etcd_session *session)
{
    return claim->capped ? hf__ms_until(hf__etcd_session_due_us(session), hf__now_us()) + 1 : 0;
}

int hf__etcd_claim_commit(hf__etcd_op *op, hf__etcd_claim *claim)
{
    int64_t guard;
    int     status;

    if (!claim->join_in_doubt)
        return hf__etcd_commit(op);
    guard = hf__etcd_session_now(op->etcd).guard;
    hf__etcd_delete(&op->call.request, HF__THEN, op->etcd->guard_key.text);
    status = hf__etcd_commit(op);
    claim->join_in_doubt = !hf__etcd_succeeded(op->call.reply);
    hf__etcd_session_guard_lost(op->etcd, guard);
    return status;
}

/* The condition keeps a late copy of this write from undoing a later one. */
int hf__etcd_claim_write(hf__etcd_op *op, hf__etcd_claim *claim, const hf__etcd_value *value, int64_t lease,
                         bool *found)
{
    hf__etcd_kv stored;
    int         status;

    *found = false;
    claim->moved |= lease != claim->lease;
    for (;;) {
        hf__etcd_if_modified(&op->call.request, claim->key, claim->modified);
        hf__etcd_put_value(&op->call.request, claim->key, lease, value);
        hf__etcd_get(&op->call.request, HF__ELSE, claim->key);
        if ((status = hf__etcd_claim_commit(op, claim)) != HF_OK)
            return status;
        if (hf__etcd_succeeded(op->call.reply))
            break;
        stored = hf__etcd_next_get(&op->call.reply);
        if (stored.created != claim->created)
            return HF_OK;
        claim->modified = stored.modified;
    }
    *found = true;
    claim->value = *value;
    claim->modified = hf__etcd_revision(op->call.reply);
    claim->moved = lease != claim->lease;
    claim->outdated = false;
    return HF_OK;
}

/* Only a mark's key may have been rewritten by another client. */
static int delete_key(hf__etcd_op *op, hf__etcd_claim *claim, bool *deleted)
{
    int status;

    if (claim->value.state >= HF__ETCD_TRIED)
        hf__etcd_if_modified(&op->call.request, claim->key, claim->modified);
    else if (!claim->join_in_doubt)
        return hf__etcd_delete_key(op, claim->key, deleted);
    hf__etcd_delete(&op->call.request, HF__THEN, claim->key);
    status = hf__etcd_claim_commit(op, claim);
    *deleted = hf__etcd_deleted(op->call.reply);
    return status;
}

int hf__etcd_claim_remove(hf__etcd_op *op, hf__etcd_claim *claim, bool *found)
{
    hf__etcd_session session = hf__etcd_session_now(op->etcd);
    bool             was_live = hf__etcd_claim_is_live(claim) && (claim->moved || claim->lease == session.lease.id);
    bool             deleted;
    int              status;

    claim->expires_us = 0;
    claim->finished = claim->modified == 0 && !claim->may_exist;
    if (claim->finished)
        return HF_OK;
    if ((status = delete_key(op, claim, &deleted)) != HF_OK)
        return status;
    claim->finished = true;
    /* If a repeated delete finds nothing while the lease runs, then its first copy has deleted the key. */
    if (found != NULL && was_live)
        *found = deleted ||
                 (op->call.in_doubt && (claim->moved || hf__etcd_session_validity_ms(&session, claim->lease) > 0));
    return HF_OK;
}
