/* SPDX-License-Identifier: MIT */
/* See folders.h. */
#include "stores/zookeeper/session/folders.h"

#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "base/time/clock.h"
#include "stores/zookeeper/session/call.h"

#define KEPT_MS 30000      /* a name that is used again within this time finds its folder */
#define KEPT_MAX 2048      /* the servers remove as many in half a minute */
#define FORGOTTEN_MS 60000 /* by then the servers may have removed it, and someone else may have created another */
#define REMOVALS_MAX 2     /* for each new container */

struct hf__zk_folder {
    hf__zk_folder *prev, *next;
    int64_t        created_us;
    char           path[];
};

static void delete_folder(hf__zk *zk, const char *path)
{
    hf__zk_op *op = zk->connected ? hf__zk_op_new(zk, NULL, NULL, false) : NULL;

    if (op == NULL || !hf__zk_batch(op, 1, hf__zk_op_done))
        return;
    hf__zk_delete(op, path);
    hf__zk_batch_sent(op);
}

static void forget_oldest(hf__zk *zk)
{
    hf__zk_folder *oldest = zk->folders;

    DL_DELETE(zk->folders, oldest);
    zk->folder_count--;
    free(oldest);
}

static bool has_older_than(const hf__zk *zk, int64_t ms)
{
    return zk->folders != NULL && hf__after_ms(zk->folders->created_us, ms) < hf__now_us();
}

static void remove_old(hf__zk *zk)
{
    while (has_older_than(zk, FORGOTTEN_MS))
        forget_oldest(zk);
    for (int i = 0; i < REMOVALS_MAX && (zk->folder_count >= KEPT_MAX || has_older_than(zk, KEPT_MS)); i++) {
        delete_folder(zk, zk->folders->path);
        forget_oldest(zk);
    }
}

/* When out of memory, leaves the folder to the servers. */
static void remember(hf__zk *zk, const char *path)
{
    size_t         size = strlen(path) + 1;
    hf__zk_folder *folder = malloc(sizeof *folder + size);

    remove_old(zk);
    if (folder == NULL)
        return;
    folder->created_us = hf__now_us();
    memcpy(folder->path, path, size);
    DL_APPEND(zk->folders, folder);
    zk->folder_count++;
}

/* Children come before their parents. The servers may keep a container for ever if it has never had a child, so one
 * that has taken the rest of a quota is deleted at once. */
void hf__zk_folders_note(const hf__zk_op *op)
{
    bool is_over_quota = hf__zk_batch_has_rc(op, ZQUOTAEXCEEDED);

    for (size_t i = op->count; i > 0; i--) {
        const hf__zk_call *call = &op->calls[i - 1];
        if (call->type != HF__ZK_CREATE_CONTAINER_OP || call->rc != ZOK)
            continue;
        if (is_over_quota)
            delete_folder(op->zk, call->path);
        else
            remember(op->zk, call->path);
    }
}

void hf__zk_folders_finish(hf__zk *zk)
{
    while (zk->folders != NULL)
        forget_oldest(zk);
}
