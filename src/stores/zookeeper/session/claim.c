/* SPDX-License-Identifier: MIT */
/* See claim.h. */
#include "stores/zookeeper/session/claim.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/time/clock.h"
#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/protocol/queue.h"
#include "stores/zookeeper/session/watch.h"

#define NODE_BYTES (4 + 1 + 9 + 10) /* the length of a path, a slash, the longest marker, and the sequence number */

static void claim_free(hf__zk_claim *claim)
{
    hf__zk_claim_reset(claim);
    free(claim->dir);
    free(claim->queue_dir);
    free(claim->permit_dir);
    free(claim->mark_path);
    free(claim->bucket_path);
    free(claim);
}

hf__zk_claim *hf__zk_claim_ref(hf__zk_claim *claim)
{
    claim->refs++;
    return claim;
}

void hf__zk_claim_unref(hf__zk_claim *claim)
{
    if (--claim->refs == 0)
        claim_free(claim);
}

hf__zk_claim *hf__zk_claim_find(hf__zk *zk, const hf_id *id)
{
    hf__zk_claim *claim;

    HASH_FIND(hh, zk->claims, id, sizeof *id, claim);
    return claim;
}

/* Curator keeps a semaphore's queue and permits in two subfolders of the name. Kazoo keeps the permits in the name's
 * folder, and the queue in a sibling folder. */
static bool make_dirs(hf__zk *zk, hf__zk_claim *claim, const hf_claim *from)
{
    claim->dir = hf__zk_path(zk->config.root, from->name, from->name_len);
    if (claim->dir == NULL)
        return false;
    if (from->kind != HF_KIND_SEMAPHORE) {
        claim->queue_dir = strdup(claim->dir);
        return claim->queue_dir != NULL;
    }
    if (zk->config.rules.layout == HF__ZK_KAZOO) {
        claim->queue_dir = hf__zk_kazoo_queue_dir(claim->dir);
        claim->permit_dir = strdup(claim->dir);
    } else {
        claim->queue_dir = hf__zk_join(claim->dir, "locks");
        claim->permit_dir = hf__zk_join(claim->dir, "leases");
    }
    return claim->queue_dir != NULL && claim->permit_dir != NULL;
}

bool hf__zk_claim_make_mark_paths(hf__zk *zk, hf__zk_claim *claim, const hf_claim *from)
{
    if (from->once == NULL || claim->mark_path != NULL)
        return true;
    claim->bucket = hf__zk_bucket_of(from->name, from->name_len);
    if (claim->bucket_path == NULL)
        claim->bucket_path = hf__zk_bucket_path(zk->config.buckets_dir, claim->bucket);
    if (claim->bucket_path != NULL)
        claim->mark_path = hf__zk_mark_path(zk->config.buckets_dir, from->name, from->name_len);
    return claim->mark_path != NULL;
}

hf__zk_claim *hf__zk_claim_make(hf__zk *zk, const hf_claim *from)
{
    hf__zk_claim *claim = calloc(1, sizeof *claim);

    if (claim == NULL)
        return NULL;
    claim->id = from->id;
    claim->kind = from->kind;
    claim->mode = from->mode;
    claim->limit = from->limit;
    claim->weight = from->weight;
    claim->refs = 1;
    hf__zk_prefix(zk->config.rules.layout, &claim->id, claim->prefix);
    if (make_dirs(zk, claim, from) && hf__zk_claim_make_mark_paths(zk, claim, from) &&
        hf__heap_reserve(&zk->leases, HASH_COUNT(zk->claims) + 1))
        HASH_ADD(hh, zk->claims, id, sizeof claim->id, claim);
    claim->in_table = claim->hh.tbl != NULL;
    if (claim->in_table)
        return claim;
    claim_free(claim);
    return NULL;
}

void hf__zk_claim_reset(hf__zk_claim *claim)
{
    for (size_t i = 0; i < claim->permit_count; i++)
        free(claim->permits[i]);
    free(claim->permits);
    free(claim->node);
    claim->permits = NULL;
    claim->permit_count = 0;
    claim->node = NULL;
    hf__zk_watch_leave(claim);
    claim->held = false;
    claim->valid_until_us = 0;
    claim->fence = 0;
}

void hf__zk_claim_enter_session(hf__zk *zk, hf__zk_claim *claim)
{
    if (claim->session == zk->session)
        return;
    hf__zk_claim_reset(claim);
    claim->in_doubt = false;
    claim->session = zk->session;
}

bool hf__zk_claim_reserve(hf__zk *zk, hf__zk_claim *claim, int64_t nodes)
{
    size_t  dir_len = MAX(strlen(claim->queue_dir), claim->permit_dir != NULL ? strlen(claim->permit_dir) : 0);
    int64_t bytes = nodes * (int64_t)(dir_len + strlen(claim->prefix) + NODE_BYTES);
    int64_t total = zk->claim_bytes - claim->bytes + bytes;

    if (zk->config.session_bytes > 0 && total > zk->config.session_bytes)
        return false;
    zk->claim_bytes = total;
    claim->bytes = bytes;
    return true;
}

static int64_t expiry_us(const hf__zk_claim *claim)
{
    bool has_validity = claim->held && claim->valid_until_us != 0 && !claim->kept && !claim->dead;

    return has_validity && claim->valid_until_us < claim->lease_end_us ? claim->valid_until_us : claim->lease_end_us;
}

static void set_timer(hf__zk *zk, hf__zk_claim *claim)
{
    int64_t at_us = expiry_us(claim);

    hf__heap_set(&zk->leases, &claim->lease, at_us);
    if (at_us >= zk->timer_next_us)
        return;
    zk->timer_next_us = at_us;
    hf__loop_wake(&zk->timer_loop);
}

void hf__zk_claim_extend(hf__zk *zk, hf__zk_claim *claim, int64_t lease_ms)
{
    if ((!claim->kept || claim->dead) && claim->lease_end_us < hf__after_ms(hf__now_us(), lease_ms))
        hf__zk_claim_set_lease(zk, claim, lease_ms);
}

void hf__zk_claim_set_lease(hf__zk *zk, hf__zk_claim *claim, int64_t left_ms)
{
    if (!claim->in_table)
        return;
    claim->lease_end_us = hf__after_ms(hf__now_us(), left_ms);
    set_timer(zk, claim);
}

void hf__zk_claim_clear_lease(hf__zk *zk, hf__zk_claim *claim)
{
    hf__heap_remove(&zk->leases, &claim->lease);
    claim->lease_end_us = 0;
}

void hf__zk_claim_extend_validity(hf__zk *zk, hf__zk_claim *claim, int64_t valid_ms)
{
    int64_t until_us = hf__after_ms(hf__now_us(), valid_ms);

    if (until_us > claim->valid_until_us)
        claim->valid_until_us = until_us;
    if (claim->lease.position != 0)
        set_timer(zk, claim);
}

bool hf__zk_claim_check_expiry(hf__zk *zk, hf__zk_claim *claim, int64_t now_us)
{
    if (expiry_us(claim) <= now_us)
        return true;
    set_timer(zk, claim);
    return false;
}

bool hf__zk_claim_is_granted(hf__zk *zk, hf__zk_claim *claim)
{
    return claim->in_table && claim->held && !claim->dead && !claim->kept && claim->session == zk->session &&
           !hf__zk_claim_check_expiry(zk, claim, hf__now_us());
}

int64_t hf__zk_claim_left_ms(const hf__zk_claim *claim)
{
    return claim->lease_end_us != 0 ? hf__ms_until(claim->lease_end_us, hf__now_us()) : 0;
}

void hf__zk_claim_set_node(hf__zk_claim *claim, const char *path)
{
    free(claim->node);
    claim->node = strdup(path);
    if (claim->node == NULL)
        claim->in_doubt = claim->lost_create = true;
}

bool hf__zk_claim_add_permit(hf__zk_claim *claim, const char *path)
{
    char **more = realloc(claim->permits, (claim->permit_count + 1) * sizeof *more);
    char  *copy = strdup(path);

    if (more != NULL)
        claim->permits = more;
    if (more == NULL || copy == NULL) {
        free(copy);
        claim->in_doubt = claim->lost_create = true;
        return false;
    }
    claim->permits[claim->permit_count++] = copy;
    return true;
}

bool hf__zk_claim_has_prefix(const hf__zk_claim *claim, const char *child)
{
    return strncmp(child, claim->prefix, strlen(claim->prefix)) == 0;
}

bool hf__zk_claim_is_permit(const hf__zk_claim *claim, const char *path)
{
    size_t len = claim->permit_dir != NULL ? strlen(claim->permit_dir) : 0;

    return len > 0 && strncmp(path, claim->permit_dir, len) == 0 && path[len] == '/';
}
