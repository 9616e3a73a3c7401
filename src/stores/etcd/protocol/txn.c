/* SPDX-License-Identifier: MIT */
/* See txn.h. The numbers are those of etcd's rpc.proto and kv.proto. */
#include "stores/etcd/protocol/txn.h"

enum { RESPONSE_HEADER = 1, HEADER_REVISION = 3, HEADER_TERM = 4 };
enum { TXN_COMPARE = 1, TXN_SUCCEEDED = 2, TXN_RESPONSES = 3 };
enum { COMPARE_TARGET = 2, COMPARE_KEY = 3, COMPARE_CREATED = 5, COMPARE_MODIFIED = 6, COMPARE_END = 64 };
enum { TARGET_CREATED = 1, TARGET_MODIFIED = 2 };
enum { OP_RANGE = 1, OP_PUT = 2, OP_DELETE = 3 };
enum {
    KEY = 1,
    PUT_VALUE = 2,
    PUT_LEASE = 3,
    RANGE_END = 2,
    RANGE_LIMIT = 3,
    RANGE_AT = 4,
    RANGE_KEYS_ONLY = 8,
    RANGE_MAX_CREATED = 13
};
enum { RANGE_KVS = 2, RANGE_MORE = 3, RANGE_COUNT = 4, DELETE_COUNT = 2 };
enum { KV_CREATED = 2, KV_MODIFIED = 3, KV_VALUE = 5, KV_LEASE = 6 };

/* One NUL is the lowest key. As the end of a range it means "no end". */
static hf__bytes bound_of(const char *prefix)
{
    return prefix[0] != '\0' ? hf__bytes_of(prefix) : (hf__bytes){"", 1};
}

void hf__etcd_add_prefix_end(hf__buffer *out, int field, const char *prefix)
{
    hf__pb_add_bytes(out, field, bound_of(prefix));
    if (prefix[0] != '\0' && !out->failed)
        out->bytes[out->len - 1]++;
}

static void end_compare(hf__buffer *txn, size_t start, const char *key, int target, int64_t revision)
{
    hf__pb_add_int(txn, COMPARE_TARGET, target);
    hf__pb_add_bytes(txn, COMPARE_KEY, hf__bytes_of(key));
    hf__pb_add_int(txn, target == TARGET_CREATED ? COMPARE_CREATED : COMPARE_MODIFIED, revision);
    hf__pb_wrap(txn, TXN_COMPARE, start);
}

void hf__etcd_if_created(hf__buffer *txn, const char *key, int64_t revision)
{
    end_compare(txn, txn->len, key, TARGET_CREATED, revision);
}

void hf__etcd_if_modified(hf__buffer *txn, const char *key, int64_t revision)
{
    end_compare(txn, txn->len, key, TARGET_MODIFIED, revision);
}

void hf__etcd_if_empty(hf__buffer *txn, const char *prefix)
{
    size_t start = txn->len;

    hf__etcd_add_prefix_end(txn, COMPARE_END, prefix);
    end_compare(txn, start, prefix, TARGET_CREATED, 0);
}

static void end_op(hf__buffer *txn, size_t start, hf__etcd_branch branch, int op, hf__bytes key)
{
    hf__pb_add_bytes(txn, KEY, key);
    hf__pb_wrap(txn, op, start);
    hf__pb_wrap(txn, (int)branch, start);
}

void hf__etcd_get(hf__buffer *txn, hf__etcd_branch branch, const char *key)
{
    end_op(txn, txn->len, branch, OP_RANGE, hf__bytes_of(key));
}

void hf__etcd_delete(hf__buffer *txn, hf__etcd_branch branch, const char *key)
{
    end_op(txn, txn->len, branch, OP_DELETE, hf__bytes_of(key));
}

void hf__etcd_put(hf__buffer *txn, const char *key, int64_t lease, size_t start)
{
    hf__pb_wrap(txn, PUT_VALUE, start);
    hf__pb_add_int(txn, PUT_LEASE, lease);
    end_op(txn, start, HF__THEN, OP_PUT, hf__bytes_of(key));
}

void hf__etcd_get_range(hf__buffer *txn, hf__etcd_branch branch, const hf__etcd_range *range)
{
    size_t start = txn->len;

    if (range->to.len > 0)
        hf__pb_add_bytes(txn, RANGE_END, range->to);
    else
        hf__etcd_add_prefix_end(txn, RANGE_END, range->prefix);
    hf__pb_add_nonzero(txn, RANGE_LIMIT, range->limit);
    hf__pb_add_nonzero(txn, RANGE_AT, range->revision);
    hf__pb_add_nonzero(txn, RANGE_KEYS_ONLY, range->keys_only);
    hf__pb_add_nonzero(txn, RANGE_MAX_CREATED, range->max_created);
    end_op(txn, start, branch, OP_RANGE, range->from.len > 0 ? range->from : bound_of(range->prefix));
}

int64_t hf__etcd_revision(hf__bytes response)
{
    return hf__pb_int(hf__pb_bytes(response, RESPONSE_HEADER), HEADER_REVISION);
}

int64_t hf__etcd_term(hf__bytes response)
{
    return hf__pb_int(hf__pb_bytes(response, RESPONSE_HEADER), HEADER_TERM);
}

bool hf__etcd_succeeded(hf__bytes response)
{
    return hf__pb_int(response, TXN_SUCCEEDED) != 0;
}

bool hf__etcd_deleted(hf__bytes response)
{
    return hf__etcd_next_deleted(&response);
}

bool hf__etcd_next_deleted(hf__bytes *response)
{
    hf__bytes op;

    return hf__pb_next(response, TXN_RESPONSES, &op) && hf__pb_int(hf__pb_bytes(op, OP_DELETE), DELETE_COUNT) > 0;
}

hf__bytes hf__etcd_next_range(hf__bytes *response)
{
    hf__bytes op, range;

    while (hf__pb_next(response, TXN_RESPONSES, &op))
        if (hf__pb_next(&op, OP_RANGE, &range))
            return range;
    return hf__bytes_of("");
}

hf__etcd_kv hf__etcd_next_get(hf__bytes *response)
{
    return hf__etcd_kv_read(hf__pb_bytes(hf__etcd_next_range(response), RANGE_KVS));
}

bool hf__etcd_range_has_more(hf__bytes range)
{
    return hf__pb_int(range, RANGE_MORE) != 0;
}

int64_t hf__etcd_range_count(hf__bytes range)
{
    return hf__pb_int(range, RANGE_COUNT);
}

bool hf__etcd_range_next(hf__bytes *range, hf__etcd_kv *kv)
{
    hf__bytes message;

    if (!hf__pb_next(range, RANGE_KVS, &message))
        return false;
    *kv = hf__etcd_kv_read(message);
    return true;
}

hf__etcd_kv hf__etcd_kv_read(hf__bytes message)
{
    return (hf__etcd_kv){.key = hf__pb_bytes(message, KEY),
                         .value = hf__pb_bytes(message, KV_VALUE),
                         .created = hf__pb_int(message, KV_CREATED),
                         .modified = hf__pb_int(message, KV_MODIFIED),
                         .lease = hf__pb_int(message, KV_LEASE)};
}
