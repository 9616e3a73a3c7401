/* SPDX-License-Identifier: MIT */
/*
 * Arbitrary bytes as an etcd reply and as a stored value. Whatever the readers return must lie inside the input and
 * within its range. The holders of any queue must be compatible, and each waiter must have something to wait for.
 */
#include "faults/fuzz/fuzz.h"
#include "stores/etcd/protocol/queue.h"

static void check_value(hf__bytes bytes)
{
    hf__etcd_value value;

    if (!hf__etcd_value_read(&value, bytes))
        return;
    NEED(value.weight >= 1 && value.weight <= HF_LIMIT_MAX && value.limit >= 0 && value.limit <= HF_LIMIT_MAX);
    NEED(value.holder.left_ms >= 0 && value.holder.left_ms <= value.lease_ms);
    NEED(strlen(value.holder.note) < sizeof value.holder.note);
    NEED(value.result.len == 0 ||
         (value.result.at >= bytes.at && value.result.at + value.result.len <= bytes.at + bytes.len));
}

static void check_queue(const hf__etcd_queue *queue)
{
    size_t  holders = hf__etcd_holders(queue->entries, queue->count);
    int64_t weights = 0;

    NEED(holders <= queue->count && (holders > 0) == (queue->count > 0));
    for (size_t i = 0; i < queue->count; i++) {
        const hf__etcd_entry *entry = &queue->entries[i];
        weights += entry->value.weight;
        NEED(i == 0 || entry[-1].created <= entry->created);
        NEED(hf__etcd_conflict(queue->entries, entry) != &entry->value);
        if (i >= holders)
            NEED(hf__etcd_blocker_of(queue->entries, entry).changes >= 1);
        else if (holders > 1)
            NEED(entry->value.mode == HF_MODE_SHARED ||
                 (entry->value.mode == HF_MODE_COUNTED && weights <= entry->value.limit));
    }
}

static void check_round_trip(hf__bytes input)
{
    hf__buffer out = {0};
    int64_t    number = 0;

    memcpy(&number, input.at, input.len < sizeof number ? input.len : sizeof number);
    hf__pb_add_bytes(&out, 1, input);
    hf__pb_add_int(&out, 64, number);
    hf__pb_wrap(&out, 2, 0);
    hf__bytes message = hf__pb_bytes((hf__bytes){out.bytes, out.len}, 2), copy = hf__pb_bytes(message, 1);
    NEED(hf__pb_int(message, 64) == number && copy.len == input.len && memcmp(copy.at, input.at, input.len) == 0);
    hf__buffer_finish(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    hf__bytes      input = {size > 0 ? (const char *)data : "", size};
    hf__etcd_queue queue = {0};

    check_round_trip(input);
    check_value(input);
    for (hf__bytes response = input; response.len > 0;) {
        NEED(hf__etcd_queue_read(&queue, hf__etcd_next_range(&response), "n/"));
        check_queue(&queue);
    }
    hf__etcd_queue_finish(&queue);
    return 0;
}
