/* SPDX-License-Identifier: MIT */
/* Releasing grants. The local part cannot fail. If the store's part fails, it becomes a pending release. */
#ifndef HF_CORE_RELEASE_H
#define HF_CORE_RELEASE_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "core/client/extension.h"
#include "core/client/window.h"

struct hf__acquire;
struct hf__held_grant;
struct hf__result;

/* One release in progress. */
typedef struct hf__release {
    struct hf__held_grant *held; /* a reference; NULL: nothing is to be sent */
    hf_lock               *lock;
    struct hf__result     *result; /* of hf_complete(), until the grant takes it over */
    hf_request             request;
    hf__window_entry       entry;       /* the driver zeroes it, and sets `wake` if the release may wait */
    struct hf__acquire    *next;        /* the local waiter to hand over to, or NULL */
    hf_claim               claim;       /* a copy for a downgrade, because the grant lives on */
    struct hf__held_grant *partner;     /* until it replaces `held` */
    const hf__extension   *extension;   /* or NULL; it sets the next four */
    hf__beside            *beside;      /* or NULL */
    struct hf__held_grant *record;      /* the claim whose request follows the release */
    struct hf__held_grant *last_record; /* until it becomes `record` */
    int64_t                took_ms;
    bool                   completes;
    int                    status; /* so far */
    bool                   was_lost;
    bool                   downgrade; /* the grant stays, in shared mode */
    bool                   vacates_handle;
} hf__release;

/* Does the local part of a release. If release->held is NULL afterwards, the returned status is final. Otherwise the
 * caller begins release->request, then the request of release->next if there is one, and calls hf__release_on_reply()
 * after the reply. If entry.wake is set, the caller first waits for the window. Takes over `result`, which is NULL
 * except for hf_complete(). */
int hf__release_begin(hf__release *release, hf_lock *lock, struct hf__result *result, hf_error *err);

/* The same for hf_downgrade(). */
int hf__release_begin_downgrade(hf__release *release, hf_lock *lock, hf_error *err);

/* The same for one level that any owner holds through a handle that is being freed. */
void hf__release_begin_drop(hf__release *release, hf_lock *lock);

/* Under the mutex. Returns until when the request waits for room in the window, or 0 if it does not wait. */
int64_t hf__release_waits_until(const hf__release *release);

/* Call instead of beginning a request that may have waited. Returns true if it is to be begun now. Otherwise it has
 * failed unsent, and the caller calls hf__release_on_reply(). */
bool hf__release_end_wait(hf__release *release);

/* Handles the store's reply, or its absence. Returns true if release->request is to be begun again, which happens only
 * with an extension. Otherwise release->status is final. */
bool hf__release_on_reply(hf__release *release, hf_error *err);

/* Implements hf_release() for a single lock. After bound_us the release becomes a pending release. */
int hf__release_until(hf_lock *lock, int64_t bound_us, hf_error *err);

/* Implements hf_downgrade(). */
int hf__downgrade(hf_lock *lock, hf_error *err);

/* Implements hf_complete(). Takes over `result`. */
int hf__complete(hf_lock *lock, struct hf__result *result, hf_error *err);

/* Under the mutex, which it may unlock to wait for a callback. Ends a grant locally and leaves it in the store. */
void hf__release_forget(struct hf__held_grant *held);

/* Releases all levels that any owner holds through this handle, but forgets an attached grant. Then frees the handle,
 * which must have no operations left. */
void hf__release_and_free(hf_lock *lock);

/* Releases all grants of a closing client, but forgets attached ones. bound_us is as in hf__release_until(). */
void hf__release_all_of_client(hf_client *client, int64_t bound_us);

#endif
