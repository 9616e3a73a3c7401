/* SPDX-License-Identifier: MIT */
/* The state of a lock handle. src/api/handle.c creates and frees it. The client's mutex guards the mutable fields, and
 * all functions here run under it. */
#ifndef HF_CORE_LOCK_H
#define HF_CORE_LOCK_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "base/os/wakeup.h"
#include "core/client/extension.h"

struct hf__acquire;
struct hf__all;
struct hf__result;
struct hf__unconfirmed;

struct hf_lock {
    hf_client   *client; /* of an hf_all: its first member's, which reports its non-blocking operations */
    hf_lost_fn  *lost;
    void        *lost_arg;
    int64_t      lease_ms; /* fixed; 0: the watchdog's */
    int64_t      max_hold_ms, min_hold_ms;
    int64_t      limit, weight;
    uint64_t     number; /* identifies the handle as an owner */
    enum hf_kind kind;
    enum hf_mode mode;
    bool         fair;
    bool         by_handle; /* owner = HF_OWNER_HANDLE */

    bool                occupied;      /* by a handle-owned acquire or grant; further acquires queue */
    bool                cancel_next;   /* hf_cancel() found no waiter */
    bool                dropped;       /* by hf_free_start(): no callback runs, and the last op frees the handle */
    struct hf__acquire *acquires;      /* in progress through this handle */
    unsigned            ops;           /* non-blocking operations in progress */
    unsigned            done_ops;      /* those that wait for hf_dispatch() */
    unsigned            level_count;   /* levels held through this handle */
    unsigned            grant_links;   /* hf__levels records that point to this handle */
    bool                lost_orphaned; /* see hf__lock_lost_orphan() */
    unsigned            lost_count;    /* lost grants that have not been released yet */
    hf__wakeup          has_lost;      /* of hf_lost_fd(); closed until its first call */

    bool               once; /* made by hf_once() */
    hf_once_terms      terms;
    struct hf__result *result; /* of the last HF_DONE, or NULL */

    const hf__extension *extension; /* or NULL */
    void                *extension_state;

    struct hf__held_grant *forced; /* of hf_force(); see grants/forced_claim.h */
    hf_lock               *prev_forced, *next_forced;

    struct hf__unconfirmed *unconfirmed; /* its last release that failed; see grants/unconfirmed.h */

    struct hf__all *all; /* hf_all only */
    size_t          name_len;
    const char     *note;
    char            name[]; /* followed by the note */
};

/* Wakes all acquires in progress through this handle. */
void hf__lock_wake_acquires(hf_lock *lock);

/* These count a lost grant and its release. The lost fd is readable while the count is above 0. */
void hf__lock_lost_add(hf_lock *lock);
void hf__lock_lost_remove(hf_lock *lock);

/* A lost grant whose thread has ended is never released. The fd stays readable until the next grant clears it. */
void hf__lock_lost_orphan(hf_lock *lock);
void hf__lock_lost_clear(hf_lock *lock);

/* Returns how many of these members of a set can share a request with the first: they have its client, and different
 * names. It is from 1 to HF_SET_MAX. Members of one name must be neighbours. */
[[nodiscard]] size_t hf__members_together(hf_lock *const members[], size_t count);

/* Whether the members of a set may share a message now (contract 36). Takes the mutex. */
[[nodiscard]] bool hf__client_takes_set(hf_client *client);

/* Returns the lease with which a grant begins. */
int64_t hf__lock_lease_ms(const hf_lock *lock);

#endif
