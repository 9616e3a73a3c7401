/* SPDX-License-Identifier: MIT */
/* The data of hf_once(): results, and the meaning of a mark for an acquire. */
#ifndef HF_CORE_ONCE_H
#define HF_CORE_ONCE_H

#include <holdfast/store.h>

struct hf__held_grant;

typedef struct hf__result {
    char   note[sizeof((hf_holder *)0)->note]; /* for the mark; empty: that of the claim */
    size_t len;
    char   bytes[];
} hf__result;

/* The parts of a claim that a pending hf_complete() needs after the handle is freed. */
typedef struct hf__once {
    hf_once_terms terms;
    char          note[sizeof((hf_holder *)0)->note];
    hf__result   *result;  /* given to hf_complete(); NULL: a release marks nothing */
    bool          entered; /* the caller has had the grant, so a release without a result ends a failed try */

    /* For a claim whose only purpose is its mark. The renewer calls on_settled() after its last attempt, and releases
     * the claim unless that returns true. */
    bool (*on_settled)(struct hf__held_grant *held, const hf_request *attempt);
    struct hf__held_grant *follower;  /* a reference to the claim that is written next, or NULL */
    const char            *last_note; /* for the release, or NULL */
    void                  *state;     /* of the claim's creator; freed with the claim */
} hf__once;

/* A copy of the mark that an attempt has met. */
typedef struct hf__mark {
    int         status; /* HF_DONE, HF_MISMATCH or HF_GAVE_UP */
    bool        done;
    int64_t     tries;
    hf_holder   holder;
    hf__result *result; /* NULL: out of memory */
} hf__mark;

/* These return NULL if out of memory. Free a result with free(). */
hf__result *hf__result_new(const void *bytes, size_t len);
hf__once   *hf__once_new(const hf_once_terms *terms, const char *note);
void        hf__once_free(hf__once *once);

/* Tells the store how the work has ended: with a result, failed, or never begun. `once` may be NULL. */
void hf__once_fill_release(const hf__once *once, hf_request *release);

/* Replaces *copy by the arguments of hf_request.marked(). */
void hf__mark_copy(hf__mark *copy, const hf_once_terms *terms, const hf_mark *mark, const unsigned char *digest,
                   const void *result);

/* Under the mutex. Returns the acquire's status and fills *err. For HF_DONE, moves the result to the handle.
 * The message names the period, unless that is NULL. */
[[nodiscard]] int hf__mark_report(hf__mark *mark, hf_lock *lock, const char *period, hf_error *err);

#endif
