/* SPDX-License-Identifier: MIT */
/* See walk.h. */
#include "stores/zookeeper/admin/walk.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/id.h"
#include "stores/shared/queue_rule.h"
#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/protocol/queue.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/claim.h"

#define BATCH_MAX 128 /* calls in one batch */

static hf__zk_step on_listed, on_fetched;

static void walk_free(void *state)
{
    hf__zk_walk *walk = state;

    for (size_t i = 0; i < walk->todo_count; i++)
        free(walk->todo[i]);
    for (size_t i = 0; i < walk->node_count; i++) {
        free(walk->nodes[i].path);
        free(walk->nodes[i].dir);
    }
    free(walk->todo);
    free(walk->nodes);
    free(walk->entries);
    free(walk);
}

/* Takes ownership of `path`. */
static bool add_todo(hf__zk_walk *walk, char *path)
{
    if (path == NULL || !HF_RESERVE(walk->todo, walk->todo_capacity, walk->todo_count + 1)) {
        free(path);
        return false;
    }
    walk->todo[walk->todo_count++] = path;
    return true;
}

static hf__zk_walk_node *add_node(hf__zk_walk *walk)
{
    if (!HF_RESERVE(walk->nodes, walk->node_capacity, walk->node_count + 1))
        return NULL;
    memset(&walk->nodes[walk->node_count], 0, sizeof *walk->nodes);
    return &walk->nodes[walk->node_count++];
}

static void list_more(hf__zk_op *op)
{
    hf__zk_walk *walk = op->state;
    size_t       count = walk->todo_count - walk->next;

    walk->batch_size = count < BATCH_MAX ? count : BATCH_MAX;
    if (!hf__zk_batch(op, walk->batch_size, on_listed))
        return;
    for (size_t i = 0; i < walk->batch_size; i++)
        hf__zk_children(op, walk->todo[walk->next + i], NULL);
    hf__zk_batch_sent(op);
}

static void start_at(hf__zk_op *op, hf__zk_walk *walk)
{
    const char *root = op->zk->config.root;
    char       *path;
    bool        ok;

    walk->all_names = op->request->name == NULL;
    walk->kazoo = op->zk->config.rules.layout == HF__ZK_KAZOO;
    if (walk->all_names)
        path = strdup(root[0] != '\0' ? root : "/");
    else
        path = hf__zk_path(root, op->request->name, op->request->name_len);
    ok = add_todo(walk, path);
    if (ok && walk->kazoo && !walk->all_names)
        ok = add_todo(walk, hf__zk_kazoo_queue_dir(path));
    if (!ok)
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a listing");
    else
        list_more(op);
}

void hf__zk_walk_start(hf__zk_op *op, hf__zk_step *on_complete)
{
    hf__zk_walk *walk;

    if (op->request == NULL) {
        hf__zk_op_done(op);
        return;
    }
    walk = calloc(1, sizeof *walk);
    if (walk == NULL) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a listing");
        return;
    }
    walk->on_complete = on_complete;
    op->state = walk;
    op->free_state = walk_free;
    start_at(op, walk);
}

static bool ends_in(const char *dir, const char *child)
{
    return strcmp(hf__zk_basename(dir), child) == 0;
}

/* "/name/leases" -> "/name"; "/name-__lock__" -> "/name" */
static char *semaphore_dir(const char *dir)
{
    size_t kazoo_len = hf__zk_kazoo_semaphore_len(dir);

    if (kazoo_len > 0)
        return strndup(dir, kazoo_len);
    return strndup(dir, (size_t)(strrchr(dir, '/') - dir));
}

static char *child_path(const char *dir, const char *child)
{
    return hf__zk_join(strcmp(dir, "/") == 0 ? "" : dir, child);
}

/* "locks" is a semaphore's queue only if it has a sibling "leases". Otherwise it is the last component of a name. */
static bool is_semaphore_folder(const hf__zk_walk *walk, const char *dir)
{
    char *parent;
    bool  has_leases = false;

    if (walk->kazoo)
        return hf__zk_kazoo_semaphore_len(dir) > 0;
    if (ends_in(dir, "leases"))
        return true;
    if (!ends_in(dir, "locks"))
        return false;
    parent = semaphore_dir(dir);
    for (size_t i = 0; parent != NULL && i < walk->todo_count && !has_leases; i++)
        has_leases = strncmp(walk->todo[i], parent, strlen(parent)) == 0 &&
                     strcmp(walk->todo[i] + strlen(parent), "/leases") == 0;
    free(parent);
    return has_leases;
}

static bool add_contender(hf__zk_walk *walk, const char *dir, const hf__zk_contender *contender)
{
    bool              semaphore = is_semaphore_folder(walk, dir);
    hf__zk_walk_node *node = add_node(walk);

    if (node == NULL)
        return false;
    node->path = child_path(dir, contender->name);
    node->dir = semaphore ? semaphore_dir(dir) : strdup(dir);
    node->role = semaphore ? HF__ZK_PERMIT : contender->role;
    node->queued = semaphore && (walk->kazoo || ends_in(dir, "locks"));
    node->number = contender->number;
    hf__zk_contender_id(contender, &node->id);
    if (node->path == NULL || node->dir == NULL)
        return false;
    node->child = hf__zk_basename(node->path);
    return true;
}

/* Adds a Kazoo permit, or a folder that is named like one. Its stat will tell which. */
static bool add_kazoo_permit(hf__zk_walk *walk, const char *dir, const char *child)
{
    hf__zk_contender  contender = {.name = child};
    hf__zk_walk_node *node = add_node(walk);

    if (node == NULL)
        return false;
    node->path = child_path(dir, child);
    node->dir = strdup(dir);
    node->role = HF__ZK_PERMIT;
    node->kazoo_permit = true;
    hf__zk_contender_id(&contender, &node->id);
    if (node->path == NULL || node->dir == NULL)
        return false;
    node->child = hf__zk_basename(node->path);
    return true;
}

/* A walk of one name enters only its semaphore's folders. All other subfolders are other names. */
static bool should_visit(const hf__zk_op *op, const hf__zk_walk *walk, size_t depth, const char *dir, const char *child)
{
    if (!walk->all_names)
        return depth == 0 && !walk->kazoo && (strcmp(child, "leases") == 0 || strcmp(child, "locks") == 0);
    if (strcmp(child, HF__ZK_MARKS_ROOT) == 0)
        return false;
    return !(strcmp(dir, "/") == 0 && op->zk->config.root[0] == '\0' && strcmp(child, "zookeeper") == 0);
}

static bool add_children(hf__zk_op *op, hf__zk_walk *walk, size_t at, const hf__zk_call *call)
{
    const char      *dir = walk->todo[at];
    hf__zk_contender contender;
    bool             ok = true;

    for (size_t i = 0; ok && i < call->count; i++) {
        if (walk->kazoo && hf__zk_is_kazoo_permit(call->names[i]))
            ok = add_kazoo_permit(walk, dir, call->names[i]);
        if (!ok)
            break;
        if (hf__zk_contender_parse(&op->zk->config.rules, call->names[i], &contender))
            ok = add_contender(walk, dir, &contender);
        else if (should_visit(op, walk, at, dir, call->names[i]))
            ok = add_todo(walk, child_path(dir, call->names[i]));
        dir = walk->todo[at];
    }
    return ok;
}

static void fetch_more(hf__zk_op *op)
{
    hf__zk_walk *walk = op->state;
    size_t       count = walk->node_count - walk->fetched;

    walk->batch_size = count < BATCH_MAX ? count : BATCH_MAX;
    if (!hf__zk_batch(op, walk->batch_size, on_fetched))
        return;
    for (size_t i = 0; i < walk->batch_size; i++)
        hf__zk_get(op, walk->nodes[walk->fetched + i].path, NULL);
    hf__zk_batch_sent(op);
}

/* In a walk of all names, each batch is a page. */
static void go_on(hf__zk_op *op, hf__zk_step *next)
{
    if (((const hf__zk_walk *)op->state)->all_names)
        hf__zk_op_pause(op, next);
    else
        next(op);
}

static void on_listed(hf__zk_op *op)
{
    hf__zk_walk *walk = op->state;
    int          rc = hf__zk_batch_rc(op);
    bool         ok = true;

    /* A walk of all names skips unreadable folders, except for the root. */
    if (hf__zk_is_lost(rc) || (rc != ZOK && (!walk->all_names || walk->next == 0))) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    for (size_t i = 0; ok && i < walk->batch_size; i++)
        ok = add_children(op, walk, walk->next + i, &op->calls[i]);
    walk->next += walk->batch_size;
    if (!ok)
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a listing");
    else
        go_on(op, walk->next < walk->todo_count ? list_more : fetch_more);
}

/* Sorts by name, with the permits before the queue. */
static int compare(const void *a, const void *b)
{
    const hf__zk_walk_node *x = a, *y = b;
    int                     order = strcmp(x->dir, y->dir);

    if (order != 0)
        return order;
    if (x->queued != y->queued)
        return x->queued ? 1 : -1;
    if (x->role == HF__ZK_PERMIT && !x->queued && memcmp(&x->id, &y->id, sizeof x->id) != 0)
        return x->number < y->number ? -1 : 1;
    if (x->number != y->number)
        return x->number < y->number ? -1 : 1;
    return x->role == HF__ZK_WRITER ? -1 : y->role == HF__ZK_WRITER ? 1 : strcmp(x->child, y->child);
}

static int kind_of(const hf__zk_walk_node *node)
{
    if (node->role == HF__ZK_PERMIT)
        return HF_KIND_SEMAPHORE;
    return node->role == HF__ZK_READER || node->role == HF__ZK_WRITER ? HF_KIND_RW : HF_KIND_MUTEX;
}

static void fill_entry(hf__zk *zk, hf__zk_entry *e, const hf__zk_walk_node *node)
{
    const hf__zk_claim *own = hf__zk_claim_find(zk, &node->id);

    e->entry.kind = kind_of(node);
    e->entry.mode = node->role == HF__ZK_PERMIT   ? HF_MODE_COUNTED
                    : node->role == HF__ZK_READER ? HF_MODE_SHARED
                                                  : HF_MODE_EXCLUSIVE;
    e->entry.weight = node->queued && node->data.weight > 0 ? node->data.weight : 1;
    e->entry.limit = node->data.limit;
    e->entry.fence = node->czxid;
    e->entry.holder = node->data.holder;
    if (own != NULL) /* the node's data dates from its creation */
        e->entry.holder.left_ms = hf__zk_claim_left_ms(own);
    hf__id_hex(&node->id, e->entry.claim);
}

/* The permits of one claim form one entry. */
static bool is_same_grant(const hf__zk_entry *e, const hf__zk_walk_node *first, const hf__zk_walk_node *node)
{
    return e != NULL && !node->queued && !first->queued && node->role == HF__ZK_PERMIT &&
           strcmp(first->dir, node->dir) == 0 && hf__id_equal(&first->id, &node->id);
}

static bool has_permits(const hf__zk_walk *walk, const hf__zk_walk_node *queued)
{
    for (size_t i = 0; i < walk->node_count; i++) {
        const hf__zk_walk_node *node = &walk->nodes[i];
        if (node->role == HF__ZK_PERMIT && !node->queued && node->exists && hf__id_equal(&node->id, &queued->id) &&
            strcmp(node->dir, queued->dir) == 0)
            return true;
    }
    return false;
}

/* A claim with permits holds, wherever its nodes are. The queue rule decides about all others. */
static void find_holders(hf__zk_walk *walk)
{
    hf__tally tally = {.holders = 0};

    for (size_t i = 0; i < walk->entry_count; i++) {
        hf_entry               *entry = &walk->entries[i].entry;
        const hf__zk_walk_node *node = &walk->nodes[walk->entries[i].first];
        if (i > 0 && strcmp(walk->nodes[walk->entries[i - 1].first].dir, node->dir) != 0)
            tally = (hf__tally){.holders = 0};
        entry->held = node->role == HF__ZK_PERMIT && !node->queued;
        if (entry->held)
            tally.weight += entry->weight;
        else
            entry->held =
                hf__tally_add(&tally, hf__demand_of(entry->kind, entry->mode, entry->limit, entry->weight)) == 0;
    }
}

static void build_entries(hf__zk_op *op, hf__zk_walk *walk)
{
    hf__zk_entry *e = NULL;

    for (size_t i = 0; i < walk->node_count; i++) {
        const hf__zk_walk_node *node = &walk->nodes[i];
        if (!node->exists || (node->queued && has_permits(walk, node)))
            continue;
        if (e != NULL && is_same_grant(e, &walk->nodes[e->first], node) && e->first + e->count == i) {
            e->count++;
            e->entry.weight++;
            continue;
        }
        e = &walk->entries[walk->entry_count++];
        e->first = i;
        e->count = 1;
        fill_entry(op->zk, e, node);
    }
    find_holders(walk);
}

static void on_fetched(hf__zk_op *op)
{
    hf__zk_walk *walk = op->state;
    int          rc = hf__zk_batch_rc(op);

    if (hf__zk_is_lost(rc)) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    for (size_t i = 0; i < walk->batch_size; i++) {
        hf__zk_walk_node  *node = &walk->nodes[walk->fetched + i];
        const hf__zk_call *call = &op->calls[i];
        node->exists = call->rc != ZNONODE;
        node->czxid = call->stat.czxid;
        if (node->kazoo_permit) {
            node->exists = call->rc == ZOK && call->stat.owner != 0;
            node->number = call->stat.czxid;
        }
        hf__zk_node_data_read(call->data, call->data_len, &node->data);
        if (node->data.holder.since_ms == 0)
            node->data.holder.since_ms = call->stat.ctime;
    }
    walk->fetched += walk->batch_size;
    if (walk->fetched < walk->node_count) {
        go_on(op, fetch_more);
        return;
    }
    if (walk->node_count > 0)
        qsort(walk->nodes, walk->node_count, sizeof *walk->nodes, compare);
    walk->entries = calloc(walk->node_count + 1, sizeof *walk->entries);
    if (walk->entries == NULL) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a listing");
        return;
    }
    build_entries(op, walk);
    walk->on_complete(op);
}
