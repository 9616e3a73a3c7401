/* SPDX-License-Identifier: MIT */
/*
 * Watches: one per path, however many claims wait on it. Call under the mutex.
 *
 * The server keeps a watch until the node changes or the connection ends. After a reconnect each waiter repeats its
 * attempt, which sets its watch again. So the store does not need the protocol's request that restores watches.
 * That request could also exceed the server's message limit, and the server would then close every new connection.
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
void hf__zk_watch_call_done(hf__zk_watch *watch, bool armed); /* ends a call that sets it; may free the watch */
void hf__zk_watches_drop(hf__zk *zk);                         /* after the connection was closed */

/* Frees the watch, unless the server has it or a call that sets it is in flight. */
void hf__zk_watch_drop_if_idle(hf__zk_watch *watch);

#endif
