/* SPDX-License-Identifier: MIT */
/*
 * *Leftovers* are the processes for which `run` keeps the lock after its command was killed or stopped
 * (run/supervision/drain.h). Meanwhile it holds a companion, whose note names them. So `show` and `jobs` see them on
 * any store and machine.
 */
#ifndef CLI_LEFTOVERS_H
#define CLI_LEFTOVERS_H

#include <holdfast.h>

/* The companion of a run. All zero: there is none. */
struct leftovers_notice {
    hf_lock *lock;
    char     text[sizeof((hf_holder){0}.note)];
};

/* Makes sure that the companion of this process is held with this text, as in "rsync (pid 7) and 2 more". `is_sole`
 * says that the lock admits only one holder. It does not wait for the store, so call it again every few seconds. */
void leftovers_post(struct leftovers_notice *notice, hf_client *client, const char *name, bool is_sole,
                    const char *text);

/* Releases the companion in the background. */
void leftovers_withdraw(struct leftovers_notice *notice);

/* Gets the holder of a companion: it has the run's host and pid, and its note names the leftovers. */
typedef void leftovers_fn(const hf_holder *holder, void *arg);

/* Calls `each` for every holder of the lock that waits for leftovers. Returns HF_OK, also if the account may not list
 * the companions; or the status of an outage. */
[[nodiscard]] int leftovers_list(hf_client *client, const char *name, leftovers_fn *each, void *arg, hf_error *err);

/* Returns "rsync (pid 7) and 2 more on web1", escaped, or NULL if out of memory. The caller frees it. */
char *leftovers_describe(const hf_holder *holder);

#endif
