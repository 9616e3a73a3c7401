/* SPDX-License-Identifier: MIT */
/*
 * The list operation. The thread that does the I/O collects the entries. The caller reports them in drive(), the
 * only place where the user's callback may run.
 */
#include "stores/shared/listing.h"
#include "stores/zookeeper/admin/admin.h"
#include "stores/zookeeper/admin/walk.h"
#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/session/operation.h"

void hf__zk_list_start(hf__zk_op *op)
{
    hf__zk_walk_start(op, hf__zk_op_ready);
}

bool hf__zk_list_report(hf__zk_op *op, hf_request *request)
{
    const hf__zk_walk *walk = op->state;
    hf__listing        listing = {.items = NULL};
    char               name[HF_NAME_MAX];

    if (op->paused)
        return hf__listing_next_page(&listing, request, walk->batch_size);
    for (size_t i = 0; i < walk->entry_count; i++) {
        hf_entry entry = walk->entries[i].entry;
        entry.name = name;
        entry.name_len = hf__zk_name(op->zk->config.root, walk->nodes[walk->entries[i].first].dir, name, sizeof name);
        if (entry.name_len > 0)
            hf__listing_add_claim(&listing, &entry, (int64_t)i);
    }
    request->status = hf__listing_deliver(&listing, request, HF_OK);
    return false;
}
