/* SPDX-License-Identifier: MIT */
/* The state of one client. */
#ifndef HF_ETCD_SESSION_STATE_H
#define HF_ETCD_SESSION_STATE_H

#include "base/heap.h"
#include "base/threads/loop.h"
#include "stores/etcd/net/channel.h"

#define HF__ETCD_SHARED_LEASES 4
#define HF__ETCD_SPARE_SUFFIXES 512

typedef struct hf__etcd_lease {
    int64_t id; /* 0: none */
    int64_t ttl_ms;
    int64_t from_us; /* the TTL began no earlier than this */
    int64_t term;    /* the Raft term of the grant */
} hf__etcd_lease;

/* The bounds of the server's wall clock, relative to hf__now_us(). */
typedef struct hf__etcd_clock {
    bool    known;
    int64_t min_offset_ms, max_offset_ms;
    int64_t expires_us;
} hf__etcd_clock;

/* See session.h. */
typedef struct hf__etcd_session {
    hf__etcd_lease lease;
    int64_t        keepalive_ms; /* the time between keepalives */
    int64_t        guard;        /* the revision of the guard key; 0: it must be written */
} hf__etcd_session;

typedef struct hf__etcd {
    const hf_store_env *env;
    hf__etcd_config     config;
    hf__etcd_key        guard_key;
    hf__etcd_channel    channel;
    hf__loop            timer;
    hf__fair_mutex      session_update; /* held during the calls that create or renew the session */
    int64_t             term;           /* the Raft term after the last of those calls; guarded by session_update */
    atomic_size_t       batch_size;     /* the most reads or deletes in one transaction */
    atomic_size_t       deletes;        /* in flight; see deletes.h */
    hf__fair_mutex      clock_update;   /* guards `clock`; no other lock of the store is held with it */
    hf__etcd_clock      clock;

    pthread_mutex_t        mutex; /* guards the members below; never held during a call */
    hf__etcd_session       session;
    int64_t                revision; /* the highest that a transaction has returned */
    int64_t                timer_us; /* when the timer runs next */
    hf__etcd_lease         shared_leases[HF__ETCD_SHARED_LEASES];
    struct hf__etcd_claim *claims;   /* by id */
    hf__heap               expiries; /* of the claims that no operation has taken */
    pthread_cond_t         claim_returned;
    hf_id                  spare_suffixes[HF__ETCD_SPARE_SUFFIXES];
    size_t                 spare_count;

    struct hf__etcd_delete_group *gathering; /* the group that still takes members, or NULL */
} hf__etcd;

/* Makes the timer run by at_us. The caller holds the mutex. */
static inline void hf__etcd_schedule(hf__etcd *etcd, int64_t at_us)
{
    if (at_us >= etcd->timer_us)
        return;
    etcd->timer_us = at_us;
    hf__loop_wake(&etcd->timer);
}

#endif
