/* SPDX-License-Identifier: MIT */
/*
 * A handle's extension takes over some steps of its acquires and releases, and builds them from those of
 * machines/claim_steps.h. The handle owns its grant. Periodic jobs (src/jobs/runs) are the only extension.
 *
 * An extension may hold a grant on a derived name before it asks for the handle's own name. The two are partners: the
 * core renews and loses them together. It releases the partner last, and gives it the result of hf_complete().
 */
#ifndef HF_CORE_EXTENSION_H
#define HF_CORE_EXTENSION_H

#include <holdfast/store.h>

struct hf__acquire;
struct hf__release;
enum hf__next : uint8_t;

/* Further requests that leave together with the next one of an acquire or a release, which waits for all replies. They
 * need HF_CAP_NONBLOCKING. Other stores would open a connection for each, which takes longer than it saves. */
typedef struct hf__beside {
    size_t     count;
    hf_request requests[2];
} hf__beside;

/* All functions but the first and the last run under the mutex. */
typedef struct hf__extension {
    /* Returns the wait of a call that begins now with HF_FOREVER. */
    int64_t (*default_wait_ms)(const hf_lock *lock);

    /* Two steps. The first begins an acquire that has just occupied the handle. */
    enum hf__next (*begin)(struct hf__acquire *a, int64_t now_us);
    enum hf__next (*on_reply)(struct hf__acquire *a, int64_t now_us);
    void (*on_failure)(hf_lock *lock);

    /* The grant is about to end in the client. */
    void (*on_end)(struct hf__release *release, int64_t now_us);

    /* Both partners are released. Returns true if *request is to be sent, and is then called again with the reply.
     * If `request` is NULL, the renewer must send whatever is left. */
    bool (*on_released)(struct hf__release *release, hf_request *request);

    void (*free)(void *state);
} hf__extension;

#endif
