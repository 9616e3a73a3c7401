/* SPDX-License-Identifier: MIT */
/* The state of a claim, which the table of claims (claim.h) and the watches (watch.h) share. */
#ifndef HF_ZOOKEEPER_SESSION_CLAIM_STATE_H
#define HF_ZOOKEEPER_SESSION_CLAIM_STATE_H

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
    enum hf_kind   kind;
    enum hf_mode   mode;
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
    bool     has_mark;          /* the mark's node existed when it was last seen */
    bool     has_tested_rights; /* on marks */
    bool     uncounted;         /* it was granted, and no write of its try has been sent */
    int64_t  tries;             /* including this claim's */
};

#endif
