/* SPDX-License-Identifier: MIT */
/*
 * A handle's extension takes over some steps of its acquires and releases, and builds them from those of
 * machines/claim_steps.h. The handle owns its grant. Periodic jobs (src/jobs/runs) are the only extension.
 *
 * An extension may hold a grant on a *derived* name, which it makes from the handle's, before it asks for the handle's
 * own name. The two grants are *partners*: the core renews and loses them together. It releases the derived one last,
 * and gives it the result of hf_complete(). The extension may then send requests of its own, the *epilogue*.
 *
 * The daily job "report", for example, holds "report#holdfast-period-day-2026-03-01", which gets the mark that the day
 * is done, and then "report", which keeps the runs of different days apart. Its epilogue records how the run has ended.
 */
#ifndef HF_CORE_EXTENSION_H
#define HF_CORE_EXTENSION_H

#include <holdfast/store.h>

struct hf__acquire;
struct hf__held_grant;
struct hf__release;
enum hf__next : uint8_t;

/* Further requests that leave together with the next one of an acquire or a release, which waits for all replies. They
 * need HF_CAP_NONBLOCKING. Other stores would open a connection for each, which takes longer than it saves. */
typedef struct hf__beside {
    size_t     count;
    hf_request requests[2];
} hf__beside;

/* What an extension keeps in a release, from on_end() to the last on_released(). The core never reads it. The handle
 * could not keep it, because the next acquire may occupy the handle while a lost grant is still being released. */
typedef struct hf__epilogue {
    struct hf__held_grant *record;  /* the claim that the epilogue's present request is about, or NULL */
    struct hf__held_grant *entry;   /* of the run in the job's history, until it becomes `record`; or NULL */
    int64_t                took_ms; /* by the run; -1: unknown */
} hf__epilogue;

/* All functions but the first and the last run under the mutex. */
typedef struct hf__extension {
    /* Returns the wait of a call that begins now with HF_FOREVER. */
    int64_t (*default_wait_ms)(const hf_lock *lock);

    /* Two steps. The first begins an acquire that has just occupied the handle. */
    enum hf__next (*begin)(struct hf__acquire *a, int64_t now_us);
    enum hf__next (*on_reply)(struct hf__acquire *a, int64_t now_us);
    void (*on_failure)(hf_lock *lock);

    /* Both partners are about to end in the client. It sets release->epilogue. */
    void (*on_end)(struct hf__release *release, int64_t now_us);

    /* A step of the epilogue. At first *request has the reply to the partner's release. Returns true if *request is to
     * be sent, and is then called again with the reply. If `request` is NULL, the renewer must send what is left. */
    bool (*on_released)(struct hf__release *release, hf_request *request);

    void (*free)(void *state);
} hf__extension;

#endif
