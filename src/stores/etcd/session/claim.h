/* SPDX-License-Identifier: MIT */
/*
 * The keys that this client must delete. The server knows only the session, so the client ends each claim's lease.
 *
 * An operation takes a claim, works on it alone, and returns it. The members of a claim that is not taken are guarded
 * by the client's mutex.
 *
 * etcd's index keeps each deleted key until a compaction, and a range read walks over all of them. So a client reuses
 * the suffixes of its keys. It never reuses one that a late request could still touch.
 */
#ifndef HF_ETCD_SESSION_CLAIM_H
#define HF_ETCD_SESSION_CLAIM_H

#include "base/table.h"
#include "stores/etcd/session/operation.h"

typedef struct hf__etcd_claim {
    hf__timer      timer; /* first, so that a timer can be cast to its claim */
    UT_hash_handle hh;
    hf_id          id;
    bool           taken;

    hf_id            suffix;
    hf__etcd_value   value;             /* its fence is 0 until the grant */
    int64_t          lease;             /* of the session in which the claim was made */
    int64_t          created, modified; /* the key's revisions; 0: the key is not known to exist */
    int64_t          made_at;           /* a revision before the claim; a key that is not newer is a leftover */
    int64_t          expires_us;
    hf__etcd_blocker blocker;       /* of the last refusal */
    hf__buffer       still_blocked; /* see locks/stay.h */
    bool             in_doubt;      /* a request for the key may still be executed */
    bool             join_in_doubt; /* that request would create the key, and its guard may still exist */
    bool             may_exist;     /* a failed request may have created the key */
    bool             outdated;      /* the stored value shows an old fence or lease */
    bool             moved;         /* the key may be on another lease than the session's */
    bool             capped;        /* the holder was told less than its lease, because the session is shorter */
    bool             finished;      /* the claim is forgotten when it is returned */
    char             key[];
} hf__etcd_claim;

/* The caller holds the mutex. */
hf__etcd_claim *hf__etcd_claim_find(hf__etcd *etcd, const hf_id *id);

/* Returns a new claim that is taken, or NULL if out of memory. */
hf__etcd_claim *hf__etcd_claim_new(hf__etcd *etcd, const hf_claim *requested, int64_t lease);

/* The same for an existing key on a lease of its own. The claim gets a new id, so that no request finds it. */
hf__etcd_claim *hf__etcd_claim_adopt(hf__etcd *etcd, const char *key, int64_t modified, int64_t ttl_ms);

/* Waits while another operation has the claim. *claim is NULL if there is none. */
[[nodiscard]] int hf__etcd_claim_take(hf__etcd_op *op, const hf_id *id, hf__etcd_claim **claim);

/* Takes the claim that expires first, if it does so by by_us. */
hf__etcd_claim *hf__etcd_claim_take_expired(hf__etcd *etcd, int64_t by_us);

void hf__etcd_claim_return(hf__etcd_op *op, hf__etcd_claim *claim); /* NULL is allowed */
void hf__etcd_claims_free(hf__etcd *etcd);

/* A live claim has neither expired nor been released. Both accept NULL. */
bool hf__etcd_claim_is_live(const hf__etcd_claim *claim);
bool hf__etcd_claim_is_held(const hf__etcd_claim *claim);

/* Never shortens the lease. Returns how much of it the holder may rely on, counted from the start of the operation.
 * The core counts from no later time, so a slow reply costs the holder nothing twice. */
int64_t hf__etcd_claim_extend(const hf__etcd_op *op, hf__etcd_claim *claim, const hf__etcd_session *session,
                              int64_t lease_ms);

/* The again_ms of a grant. All grants that the session limits are renewed together, right after its keepalive. */
int64_t hf__etcd_claim_again_ms(const hf__etcd_claim *claim, const hf__etcd_session *session);

/* Commits a transaction that the caller has built. If a join is in doubt, its success also deletes the guard. */
[[nodiscard]] int hf__etcd_claim_commit(hf__etcd_op *op, hf__etcd_claim *claim);

/* Stores `value` under the claim's key, on `lease`. *found is false if the key is gone. */
[[nodiscard]] int hf__etcd_claim_write(hf__etcd_op *op, hf__etcd_claim *claim, const hf__etcd_value *value,
                                       int64_t lease, bool *found);

/* Deletes the key and finishes the claim. After a failure the timer tries again. `found` may be NULL. */
[[nodiscard]] int hf__etcd_claim_remove(hf__etcd_op *op, hf__etcd_claim *claim, bool *found);

#endif
