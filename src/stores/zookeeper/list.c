/* SPDX-License-Identifier: MIT */
/*
 * The list operation. The thread that does the I/O collects the entries. The caller reports them in drive(), the
 * only place where the user's callback may run.
 */
#include "base/clock.h"
#include "base/error.h"
#include "base/thread.h"
#include "stores/zookeeper/drive.h"
#include "stores/zookeeper/walk.h"

static hf__zk_step on_walked;

void hf__zk_list_start(hf__zk_op *op)
{
    hf__zk_walk_start(op, on_walked);
}

static void on_walked(hf__zk_op *op)
{
    ((hf__zk_walk *)op->state)->ready = true;
    hf__zk_op_ready(op);
}

void hf__zk_list_report(hf__zk_op *op, const hf_request *request)
{
    const hf__zk_walk *walk = op->state;

    for (size_t i = 0; i < walk->entry_count; i++)
        if (!request->each(&walk->entries[i].entry, request->each_arg))
            return;
}
