/* SPDX-License-Identifier: MIT */
/* See mark_data.h. */
#include "stores/zookeeper/protocol/mark_data.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hex.h"
#include "base/id.h"
#include "stores/zookeeper/protocol/node_data.h"
#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/protocol/queue.h"

#define HEADER_MAX 256

/* FNV-1a. Stored marks depend on it. */
unsigned hf__zk_bucket_of(const char *name, size_t name_len)
{
    uint32_t hash = 2166136261U;

    for (size_t i = 0; i < name_len; i++)
        hash = (hash ^ (unsigned char)name[i]) * 16777619U;
    return (hash ^ hash >> 16) % HF__ZK_BUCKETS;
}

char *hf__zk_buckets_dir(const char *marks_root, int layout)
{
    char child[32];

    snprintf(child, sizeof child, "%s0000000000", hf__zk_marker(layout, HF__ZK_MUTEX));
    return hf__zk_join(marks_root, child);
}

char *hf__zk_bucket_path(const char *buckets_dir, unsigned bucket)
{
    char child[16];

    snprintf(child, sizeof child, "%02u", bucket);
    return hf__zk_join(buckets_dir, child);
}

char *hf__zk_mark_path(const char *buckets_dir, const char *name, size_t name_len)
{
    char *bucket = hf__zk_bucket_path(buckets_dir, hf__zk_bucket_of(name, name_len));
    char *path = bucket != NULL ? hf__zk_flat_path(bucket, name, name_len) : NULL;

    free(bucket);
    return path;
}

bool hf__zk_mark_format(const hf__stored_mark *mark, const hf_store_env *env, const hf_claim *claim, hf__buffer *data)
{
    char header[HEADER_MAX], holder[HF__ZK_NODE_DATA_MAX], id[HF_ID_HEX], digest[2 * HF_DIGEST_SIZE + 1];

    hf__id_hex(&mark->claim, id);
    hf__hex_write(digest, mark->digest, HF_DIGEST_SIZE);
    snprintf(header, sizeof header,
             "mark 1 done=%d tries=%" PRId64 " fence=%" PRId64 " keep=%" PRId64 " claim=%s digest=%s\n",
             mark->info.done, mark->info.tries, mark->info.fence, mark->info.holder.left_ms, id, digest);
    hf__buffer_add(data, header, strlen(header));
    hf__buffer_add(data, holder, hf__zk_node_data_write(env, claim, holder) + 1);
    if (mark->info.result_len > 0)
        hf__buffer_add(data, mark->result, mark->info.result_len);
    return !data->failed;
}

/* Any client can write node data. The widths keep later sums from overflowing. */
static bool parse_header(const char *text, hf__stored_mark *mark)
{
    char done[2], tries[19], fence[20], keep[13], id[HF_ID_HEX], digest[2 * HF_DIGEST_SIZE + 1];

    if (sscanf(text, "mark 1 done=%1[01] tries=%18[0-9] fence=%19[0-9] keep=%12[0-9] claim=%32s digest=%64[0-9a-f]",
               done, tries, fence, keep, id, digest) != 6 ||
        strlen(digest) != sizeof digest - 1)
        return false;
    mark->info.done = done[0] == '1';
    mark->info.tries = strtoll(tries, NULL, 10);
    mark->info.fence = strtoll(fence, NULL, 10);
    mark->info.holder.left_ms = strtoll(keep, NULL, 10);
    return hf__hex_read(mark->digest, HF_DIGEST_SIZE, digest) && hf__id_parse(&mark->claim, id);
}

bool hf__zk_mark_parse(const char *data, size_t len, hf__stored_mark *mark)
{
    const char      *nul = len > 0 ? memchr(data, '\0', len) : NULL;
    const char      *newline = nul != NULL ? strchr(data, '\n') : NULL;
    hf__zk_node_data node;

    memset(mark, 0, sizeof *mark);
    if (newline == NULL || !parse_header(data, mark))
        return false;
    hf__zk_node_data_read(newline + 1, strlen(newline + 1), &node);
    node.holder.left_ms = mark->info.holder.left_ms;
    mark->info.holder = node.holder;
    mark->result = nul + 1;
    mark->info.result_len = len - (size_t)(nul + 1 - data);
    return mark->info.result_len <= HF_RESULT_MAX;
}
