/* SPDX-License-Identifier: MIT */
/*
 * Watches: one per path, however many claims wait on it. Call under the mutex.
 *
 * The C client and the server keep one watch per path and context, until the node changes. Sharing the context keeps
 * abandoned waits from piling up there.
 */
#ifndef HF_ZOOKEEPER_SESSION_WATCH_H
#define HF_ZOOKEEPER_SESSION_WATCH_H

#include "stores/zookeeper/session/state.h"

struct hf__zk_watch {
    UT_hash_handle hh;
    hf__zk        *zk;
    bool           armed;   /* set on the server */
    unsigned       setting; /* calls in flight that set it */
    hf__zk_claim  *claims;  /* the claims that wait on it */
    char           path[];
};

hf__zk_watch *hf__zk_watch_get(hf__zk *zk, const char *path); /* finds or creates it; NULL: out of memory */
void          hf__zk_watch_join(hf__zk_watch *watch, hf__zk_claim *claim);
void          hf__zk_watch_leave(hf__zk_claim *claim);
void   hf__zk_watch_call_done(hf__zk_watch *watch, bool armed); /* ends a call that sets it; may free the watch */
void   hf__zk_watches_drop(hf__zk *zk);                         /* after the handle was closed */
size_t hf__zk_watches_size(const hf__zk *zk);                   /* total length of the paths */

/* Frees the watch, unless the server has it or a call that sets it is in flight. */
void hf__zk_watch_drop_if_idle(hf__zk_watch *watch);

#endif
