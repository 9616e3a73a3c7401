/* SPDX-License-Identifier: MIT */
/*
 * The list operation. The thread that does the I/O collects the entries. The caller reports them in drive(), the
 * only place where the user's callback may run.
 */
#include "stores/zookeeper/admin/admin.h"
#include "stores/zookeeper/admin/walk.h"
#include "stores/zookeeper/session/operation.h"

void hf__zk_list_start(hf__zk_op *op)
{
    hf__zk_walk_start(op, hf__zk_op_ready);
}

void hf__zk_list_report(hf__zk_op *op, const hf_request *request)
{
    const hf__zk_walk *walk = op->state;

    for (size_t i = 0; i < walk->entry_count; i++)
        if (!request->each(&walk->entries[i].entry, request->each_arg))
            return;
}
