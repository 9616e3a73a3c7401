/* SPDX-License-Identifier: MIT */
/* See sweep.h. A sweep that fails is not repeated: the next one does its work. */
#include "stores/zookeeper/marks/sweep.h"

#include <stdlib.h>

#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/zookeeper/marks/mark_scan.h"
#include "stores/zookeeper/session/call.h"

#define EVERY_CLAIMS 256
#define EVERY_MS 60000
#define CLOSE_WAIT_MS 500

typedef struct sweep {
    hf__zk_scan scan;
    hf__zk     *zk;
    size_t      live; /* marks that were read and stay */
} sweep;

bool hf__zk_sweep_is_due(const hf__zk_stat *before, const hf__zk_stat *after)
{
    return after->version % EVERY_CLAIMS == 0 || after->mtime / EVERY_MS != before->mtime / EVERY_MS;
}

static void sweep_free(void *state)
{
    sweep *self = state;

    self->zk->sweeping = false;
    pthread_cond_broadcast(&self->zk->changed);
    hf__zk_scan_finish(&self->scan);
    free(self);
}

/* The mark's own version is no guard: a mark that was deleted and written again has the same one. */
static void delete_if_unchanged(hf__zk_op *op, const hf__zk_scanned *entry)
{
    hf__zk_change changes[] = {
        {.type = HF__ZK_CHECK_OP, .path = entry->bucket_path, .version = entry->bucket_version},
        {.type = HF__ZK_DELETE_OP, .path = entry->path},
    };

    hf__zk_multi(op, changes, 2);
}

static void on_deleted(hf__zk_op *op)
{
    const sweep *self = op->state;

    if (self->live >= EVERY_CLAIMS || hf__zk_is_lost(hf__zk_batch_rc(op)))
        hf__zk_op_done(op);
    else
        hf__zk_scan_next(op);
}

static void on_page(hf__zk_op *op)
{
    sweep *self = op->state;

    if (!hf__zk_batch(op, self->scan.page_count, on_deleted))
        return;
    for (size_t i = 0; i < self->scan.page_count; i++) {
        if (self->scan.page[i].state == HF__ZK_MARK_EXPIRED && !self->scan.local_clock)
            delete_if_unchanged(op, &self->scan.page[i]);
        else
            self->live++;
    }
    hf__zk_batch_sent(op);
}

void hf__zk_sweep_start(hf__zk *zk)
{
    sweep     *self = zk->connected && !zk->sweeping ? calloc(1, sizeof *self) : NULL;
    hf__zk_op *op = self != NULL ? hf__zk_op_new(zk, NULL, NULL, false) : NULL;

    if (op == NULL) {
        free(self);
        return;
    }
    zk->sweeping = true;
    self->zk = zk;
    self->scan.on_page = on_page;
    self->scan.on_complete = hf__zk_op_done;
    op->state = self;
    op->free_state = sweep_free;
    hf__zk_scan_start(op);
}

void hf__zk_sweep_await(hf__zk *zk)
{
    int64_t timeout_ms = zk->base.env->server_timeout_ms;
    int64_t until_us = hf__after_ms(hf__now_us(), timeout_ms < CLOSE_WAIT_MS ? timeout_ms : CLOSE_WAIT_MS);

    hf__zk_lock(zk);
    while (zk->sweeping && hf__now_us() < until_us)
        hf__cond_wait_until(&zk->changed, &zk->mutex, until_us);
    hf__zk_unlock(zk);
}
