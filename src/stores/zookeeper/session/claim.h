/* SPDX-License-Identifier: MIT */
/*
 * The table of claims. For each claim of the core it records the nodes that this client has, or may have, on the
 * server. It also tracks the lease, because the server knows only sessions. Call under the mutex.
 */
#ifndef HF_ZOOKEEPER_SESSION_CLAIM_H
#define HF_ZOOKEEPER_SESSION_CLAIM_H

#include "stores/zookeeper/protocol/queue.h"
#include "stores/zookeeper/session/state.h"

struct hf__zk_claim {
    UT_hash_handle hh;
    hf_id          id;
    unsigned       refs;           /* held by the table and by operations */
    bool           in_table;       /* it can be found by its id */
    hf__timer      lease;          /* when to check for expiry */
    int64_t        lease_end_us;   /* 0: no lease */
    int64_t        valid_until_us; /* end of the grant as reported to the core; 0: none yet */
    int64_t        session;        /* the session that owns its nodes */
    bool           in_doubt;       /* the reply to a create is lost or still pending */
    unsigned       creating;       /* creates in flight */
    bool           lost_create;    /* one of them got no reply */
    bool           held;           /* was granted */
    bool           downgrading;    /* the outcome of a downgrade is still unknown */
    bool           lease_capped;   /* the session's validity is shorter than the lease */
    bool           revoked;        /* its node contained __REVOKE__ */
    bool           kept;           /* released with keep_ms; no longer renewed */
    bool           dead;           /* released or expired: its nodes must be removed */
    bool           cleaning_up;    /* an operation is removing them */
    int            kind, mode;
    int64_t        limit, weight, fence;
    char          *dir;       /* the lock's folder */
    char          *queue_dir; /* the folder of its queue node */
    char          *permit_dir;
    char           prefix[HF__ZK_PREFIX_SIZE];
    char          *node;              /* full path of its queue node; NULL: none known */
    unsigned       queued_generation; /* zk->generation when it was last seen in the queue */
    char         **permits;           /* full paths */
    size_t         permit_count;
    int64_t        bytes; /* reserved for its nodes */
    hf__zk_watch  *watch; /* the watch that it waits on */
    hf__zk_claim  *watch_prev, *watch_next;
    bool           watching, pending; /* watched by the core; notified since the last verdict */
    hf__zk_op     *after_cleanup;     /* operations that wait for the cleanup */

    /* Only with `once`. */
    char    *mark_path, *bucket_path;
    unsigned bucket;
    bool     has_mark;  /* the mark's node existed when it was last seen */
    bool     uncounted; /* it was granted, and no write of its try has been sent */
    int64_t  tries;     /* including this claim's */
};

hf__zk_claim *hf__zk_claim_find(hf__zk *zk, const hf_id *id);
hf__zk_claim *hf__zk_claim_make(hf__zk *zk, const hf_claim *claim); /* adds it; NULL: out of memory */
hf__zk_claim *hf__zk_claim_ref(hf__zk_claim *claim);
void          hf__zk_claim_unref(hf__zk_claim *claim);
void          hf__zk_claim_reset(hf__zk_claim *claim); /* forgets its nodes */

/* Moves the claim to the current session, and forgets the nodes of an earlier one. */
void hf__zk_claim_enter_session(hf__zk *zk, hf__zk_claim *claim);

/* Reserves room in the session for this many nodes of the claim, in place of what it had. Returns false if there is
 * none. The servers end a session with one transaction that lists the paths of all its nodes. If that is too long for
 * them to read, they all stop, and do not start again. */
bool hf__zk_claim_reserve(hf__zk *zk, hf__zk_claim *claim, int64_t nodes);

/* Extends the lease to lease_ms from now. Never shortens it. */
void hf__zk_claim_extend(hf__zk *zk, hf__zk_claim *claim, int64_t lease_ms);
/* Sets the lease to end in left_ms, even if that shortens it. */
void hf__zk_claim_set_lease(hf__zk *zk, hf__zk_claim *claim, int64_t left_ms);
void hf__zk_claim_clear_lease(hf__zk *zk, hf__zk_claim *claim);

/* Records that the core was promised the grant for valid_ms. After that the core treats it as lost, even if the
 * lease runs longer. */
void hf__zk_claim_extend_validity(hf__zk *zk, hf__zk_claim *claim, int64_t valid_ms);

/* Call when the claim's timer fires. Returns true if the claim has expired, and otherwise rearms the timer. */
bool hf__zk_claim_check_expiry(hf__zk *zk, hf__zk_claim *claim, int64_t now_us);

bool    hf__zk_claim_is_granted(hf__zk *zk, hf__zk_claim *claim); /* and neither expired nor released */
int64_t hf__zk_claim_left_ms(const hf__zk_claim *claim);

void hf__zk_claim_set_node(hf__zk_claim *claim, const char *path);
bool hf__zk_claim_add_permit(hf__zk_claim *claim, const char *path);
bool hf__zk_claim_has_prefix(const hf__zk_claim *claim, const char *child);

/* True if `path` is in the claim's permit folder. */
bool hf__zk_claim_is_permit(const hf__zk_claim *claim, const char *path);

#endif
