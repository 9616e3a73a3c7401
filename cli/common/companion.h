/* SPDX-License-Identifier: MIT */
/*
 * A companion is a numbered mutex that goes with a lock, such as "gpus#holdfast-permit-0". Companions give permits
 * their numbers and --queue its places, on every store. Listings leave them out.
 *
 * --supersede breaks such a place. A nested waiter names its outer runs by one, so that a listing shows a cycle through
 * them.
 *
 * During an outage, the store can lose count of a waiter of --queue. That waiter goes on waiting and another caller is
 * let in, so three may be waiting with --queue 2.
 *
 * --lease and --max-hold count from the first lock, so each further lock uses about 5 round trips of that time before
 * the job starts. --queue and --every take one further lock each, --supersede takes two, and a semaphore takes one for
 * each permit of its --weight.
 */
#ifndef CLI_COMPANION_H
#define CLI_COMPANION_H

#include <holdfast.h>

#define COMPANION_WEIGHT_MAX 16 /* a heavier grant gets no numbers, since each number costs a lock */

enum companion_kind {
    COMPANION_PERMIT,
    COMPANION_QUEUE,
    COMPANION_INSIDE,    /* held by a waiter that runs inside the `run` with this pid */
    COMPANION_WHOLE,     /* a mark: the result that the `once` with this pid has stored is not cut */
    COMPANION_NEWEST,    /* remembers the newest caller with --supersede */
    COMPANION_LEFTOVERS, /* held while the lock waits for leftovers; see leftovers.h */
    COMPANION_KINDS
};

/* Writes the name of a companion into `text`, and returns it. Clients of all versions must agree on these names. */
const char *companion_name(const char *lock_name, enum companion_kind kind, int64_t number, char text[HF_NAME_MAX + 1]);

/* Returns a number for this process on this host. Containers may all have the same pid. */
int64_t companion_number_of(const hf_holder *holder);

bool companion_is_name(const char *name, size_t length);

/* Returns false unless the name is of a companion of this kind. */
[[nodiscard]] bool companion_read_number(const char *name, enum companion_kind kind, int64_t *number);

/* Frees the numbers of broken permits. Otherwise, or if this fails, the next holder waits until the old one notices. */
void companion_break_permits(hf_client *client, const char *lock_name, const hf_entry *broken, size_t count);

/* For hf_list(). Copies each entry to `arg`, and stops at the first that is held. */
bool companion_copy_grant(const hf_entry *entry, void *arg);

#endif
