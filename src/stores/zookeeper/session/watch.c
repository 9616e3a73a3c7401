/* SPDX-License-Identifier: MIT */
/* See watch.h. */
#include "stores/zookeeper/session/watch.h"

#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "stores/zookeeper/session/claim_state.h"

hf__zk_watch *hf__zk_watch_get(hf__zk *zk, const char *path)
{
    size_t        len = strlen(path);
    hf__zk_watch *watch;

    HASH_FIND(hh, zk->watches, path, len, watch);
    if (watch != NULL)
        return watch;
    watch = calloc(1, sizeof *watch + len + 1);
    if (watch == NULL)
        return NULL;
    memcpy(watch->path, path, len);
    watch->zk = zk;
    HASH_ADD_KEYPTR(hh, zk->watches, watch->path, len, watch);
    if (watch->hh.tbl != NULL)
        return watch;
    free(watch);
    return NULL;
}

void hf__zk_watch_leave(hf__zk_claim *claim)
{
    if (claim->watch != NULL)
        DL_DELETE2(claim->watch->claims, claim, watch_prev, watch_next);
    claim->watch = NULL;
}

void hf__zk_watch_join(hf__zk_watch *watch, hf__zk_claim *claim)
{
    if (claim->watch == watch)
        return;
    hf__zk_watch_leave(claim);
    claim->watch = watch;
    DL_APPEND2(watch->claims, claim, watch_prev, watch_next);
}

void hf__zk_watch_drop_if_idle(hf__zk_watch *watch)
{
    if (watch->armed || watch->setting > 0)
        return;
    while (watch->claims != NULL)
        hf__zk_watch_leave(watch->claims);
    HASH_DEL(watch->zk->watches, watch);
    free(watch);
}

void hf__zk_watch_call_done(hf__zk_watch *watch, bool armed)
{
    watch->setting--;
    watch->armed = watch->armed || armed;
    hf__zk_watch_drop_if_idle(watch);
}

void hf__zk_watches_drop(hf__zk *zk)
{
    hf__zk_watch *watch, *next;

    HASH_ITER (hh, zk->watches, watch, next) {
        watch->armed = false;
        watch->setting = 0;
        hf__zk_watch_drop_if_idle(watch);
    }
}
