/* SPDX-License-Identifier: MIT */
/*
 * Finds processes that wait for each other in a cycle. A listing shows processes and not threads, so such a cycle is
 * only a hint: two leaders whose other threads stand by for each other look the same.
 *
 * The search misses a cycle that passes through a semaphore, a token, or a waiter that the store does not list. If a
 * `run` waits inside another `run`, the search sees their connection only after the inner one has waited for 2 seconds.
 * `show` gives up the search after 2 seconds.
 */
#ifndef CLI_DEADLOCK_H
#define CLI_DEADLOCK_H

#include <holdfast.h>

#define DEADLOCK_HOLDERS_MAX 16 /* of one name; further ones are ignored */

/* Who waits for whom. All zero: empty. */
struct waits {
    struct wait_edge *edges;
    size_t            count;
    char              name[HF_NAME_MAX + 1]; /* of the last entry */
    hf_holder         holders[DEADLOCK_HOLDERS_MAX];
    size_t            holder_count;
};

/* Takes the entries of a listing, in its order. Without memory it leaves some out. */
void waits_add(struct waits *waits, const hf_entry *entry);

/* Frees the waits. Describes a cycle that the waiters of `name` (NULL: any) are in or behind, or returns NULL. The
 * caller escapes the text, and frees it. */
char *waits_find_cycle(struct waits *waits, const char *name);

/* The same for a store, with the text escaped. It gives up a listing that takes longer than max_ms. */
[[nodiscard]] int deadlock_find(char **text, hf_client *client, const char *name, int64_t max_ms, hf_error *err);

/* Looks only for a cycle through these two names, and reads only them and their companions. It begins no request after
 * until_us. Returns the escaped text, or NULL. */
char *deadlock_find_pair(hf_client *client, const char *wanted, const char *held, int64_t until_us);

#endif
