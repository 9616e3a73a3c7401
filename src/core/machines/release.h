/* SPDX-License-Identifier: MIT */
/* Releasing grants. The local part cannot fail. If the store's part fails, it becomes a pending release. */
#ifndef HF_CORE_RELEASE_H
#define HF_CORE_RELEASE_H

#include <stdint.h>

#include <holdfast/store.h>

#include "core/client/extension.h"
#include "core/client/window.h"

struct hf__acquire;
struct hf__held_grant;
struct hf__result;

enum hf__release_kind : uint8_t {
    HF__RELEASE_PLAIN,      /* the grant ends. This is also what hf_complete() does with a grant that is lost */
    HF__RELEASE_COMPLETION, /* it ends, and the store marks its work as done */
    HF__RELEASE_DOWNGRADE,  /* it stays, in shared mode */
};

/*
 * What the request of a release is for. Most releases have one request. Only a handle with an extension has a pair of
 * grants and an epilogue; client/extension.h explains those words with an example.
 *
 *      NONE -> SOLE -> NONE            NONE -> FIRST -> PARTNER -> EPILOGUE -> NONE
 */
enum hf__release_stage : uint8_t {
    /* There is no request: the local part has needed none, or the last reply is in. `held` is NULL. */
    HF__STAGE_NONE,

    /* It releases or downgrades `held`, which has no partner. */
    HF__STAGE_SOLE,

    /* It releases `held`, the grant on the handle's own name. `partner` has ended in the client too, and is next. */
    HF__STAGE_FIRST,

    /* It releases the grant on the derived name, which is `held` now. The status is that of the first release. */
    HF__STAGE_PARTNER,

    /* It belongs to the extension, as do any `beside` it. `held` is NULL, and no reply changes the status any more. */
    HF__STAGE_EPILOGUE,
};

/* One release in progress. */
typedef struct hf__release {
    hf_lock               *lock;
    enum hf__release_kind  kind;
    enum hf__release_stage stage;
    int                    status;         /* final after the last reply */
    bool                   was_lost;       /* `held` had ended before its request */
    bool                   vacates_handle; /* the grant still occupies the handle, until the last reply at most */
    struct hf__held_grant *held;           /* a reference */
    struct hf__result     *result;         /* of hf_complete(), until the grant takes it over */
    hf_claim               claim;          /* a copy for a downgrade, because the grant lives on */

    /* For the driver. */
    hf_request          request;
    hf__window_entry    entry;  /* the driver zeroes it, and sets `wake` if the release may wait */
    struct hf__acquire *next;   /* or NULL: a local waiter whose attempt follows the first request */
    hf__beside         *beside; /* or NULL: requests of the epilogue that leave together with `request` */

    /* For a pair. */
    struct hf__held_grant *partner; /* a reference in HF__STAGE_FIRST, and otherwise NULL */
    hf__epilogue           epilogue;
} hf__release;

/* Does the local part of a release. If the stage is HF__STAGE_NONE afterwards, the returned status is final. Otherwise
 * the caller begins release->request, then the request of release->next if there is one, and calls
 * hf__release_on_reply() after the reply. If entry.wake is set, the caller first waits for the window. Takes over
 * `result`, which is NULL except for hf_complete(). */
[[nodiscard]] int hf__release_begin(hf__release *release, hf_lock *lock, struct hf__result *result, hf_error *err);

/* The same for hf_downgrade(). */
[[nodiscard]] int hf__release_begin_downgrade(hf__release *release, hf_lock *lock, hf_error *err);

/* The same for one level that any owner holds through a handle that is being freed. */
void hf__release_begin_drop(hf__release *release, hf_lock *lock);

/* Under the mutex. Returns until when the request waits for room in the window, or 0 if it does not wait. */
int64_t hf__release_waits_until(const hf__release *release);

/* Call instead of beginning a request that may have waited. Returns true if it is to be begun now. Otherwise it has
 * failed unsent, and the caller calls hf__release_on_reply(). */
[[nodiscard]] bool hf__release_end_wait(hf__release *release);

/* Handles the store's reply, or its absence. Returns true if release->request is to be begun again, which happens only
 * with an extension. Otherwise release->status is final. */
[[nodiscard]] bool hf__release_on_reply(hf__release *release, hf_error *err);

/* Implements hf_release() for a single lock. After bound_us the release becomes a pending release. */
[[nodiscard]] int hf__release_until(hf_lock *lock, int64_t bound_us, hf_error *err);

/* Implements hf_downgrade(). */
[[nodiscard]] int hf__downgrade(hf_lock *lock, hf_error *err);

/* Implements hf_complete(). Takes over `result`. */
[[nodiscard]] int hf__complete(hf_lock *lock, struct hf__result *result, hf_error *err);

/* Under the mutex, which it may unlock to wait for a callback. Ends a grant locally and leaves it in the store. */
void hf__release_forget(struct hf__held_grant *held);

/* Releases all levels that any owner holds through this handle, but forgets an attached grant. Then frees the handle,
 * which must have no operations left. */
void hf__release_and_free(hf_lock *lock);

/* Releases all grants of a closing client, but forgets attached ones. bound_us is as in hf__release_until(). */
void hf__release_all_of_client(hf_client *client, int64_t bound_us);

#endif
