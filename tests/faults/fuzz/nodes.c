/* SPDX-License-Identifier: MIT */
/*
 * Fuzzes the contents of a ZooKeeper tree, which any program may have written: children's names, node data and
 * paths. The queue must be sorted by sequence number, its head must hold, and a writer must hold alone. Names must
 * round-trip through paths, and no text or number may be out of bounds.
 *
 * The first input byte selects the layout and the meaning of the rest: children's names (one per line), node data,
 * or a lock name.
 */
#include <limits.h>
#include <string.h>

#include "faults/fuzz/fuzz.h"
#include "stores/zookeeper/protocol/node_data.h"
#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/protocol/queue.h"

#define CHILDREN_MAX 64

/* ---- Names of children ------------------------------------------------------------------------------------------ */

typedef struct children {
    char  *text; /* all names, one after the other */
    char  *names[CHILDREN_MAX];
    size_t count;
} children;

static void children_make(children *all, const uint8_t *data, size_t size)
{
    char *at, *end;

    all->count = 0;
    all->text = malloc(size + 1);
    NEED(all->text != NULL);
    memcpy(all->text, data, size);
    all->text[size] = '\0';
    for (at = all->text; all->count < CHILDREN_MAX && at <= all->text + size; at = end + 1) {
        end = at + strcspn(at, "\n");
        *end = '\0';
        all->names[all->count++] = at;
    }
}

static bool is_reader(const hf__zk_queue *queue, size_t index)
{
    return queue->contenders[index].role == HF__ZK_READER;
}

static void check_order(const hf__zk_queue *queue)
{
    for (size_t i = 0; i < queue->count; i++) {
        hf_id id;
        NEED(queue->contenders[i].role > HF__ZK_OTHER && queue->contenders[i].role <= HF__ZK_OBSERVED);
        NEED(i == 0 || queue->contenders[i - 1].number <= queue->contenders[i].number);
        NEED(hf__zk_queue_find(queue, queue->contenders[i].name) != NULL);
        hf__zk_contender_id(&queue->contenders[i], &id);
    }
}

/* The holders are a prefix of the queue, and only readers share. */
static void check_holders(const hf__zk_queue *queue)
{
    NEED(queue->count == 0 || hf__zk_place(queue, 0) == 0);
    for (size_t i = 1; i < queue->count; i++) {
        NEED(hf__zk_place(queue, i) > 0 || hf__zk_place(queue, i - 1) == 0);
        NEED(hf__zk_place(queue, i) > 0 || (is_reader(queue, i) && is_reader(queue, i - 1)));
    }
}

static void check_waiter(const hf__zk_queue *queue, const hf__zk_decision *decision, size_t index)
{
    NEED(decision->place >= 1 && (size_t)decision->place <= index);
    NEED(decision->blocker >= queue->contenders && decision->blocker < queue->contenders + index);
    NEED(hf__zk_place(queue, index) > 0);
}

static void check_decision(const hf__zk_queue *queue, const char *name)
{
    hf__zk_decision         decision = hf__zk_decide(queue, name);
    const hf__zk_contender *mine = hf__zk_queue_find(queue, name);
    size_t                  index = mine != NULL ? (size_t)(mine - queue->contenders) : 0;

    NEED((decision.answer == HF__ZK_MISSING) == (mine == NULL));
    NEED(decision.head == (queue->count > 0 ? queue->contenders : NULL));
    if (decision.answer == HF__ZK_HOLDS)
        NEED(hf__zk_place(queue, index) == 0 && mine->number >= 0 && mine->number < HF__ZK_NUMBER_MAX);
    if (decision.answer == HF__ZK_WAIT)
        check_waiter(queue, &decision, index);
    if (decision.answer == HF__ZK_CONFLICT)
        NEED(decision.blocker >= queue->contenders && decision.blocker < queue->contenders + index);
}

static void check_children(const hf__zk_rules *rules, const uint8_t *data, size_t size)
{
    children     all;
    hf__zk_queue queue;

    children_make(&all, data, size);
    NEED(hf__zk_queue_make(&queue, rules, all.names, all.count));
    NEED(queue.count <= all.count);
    check_order(&queue);
    check_holders(&queue);
    for (size_t i = 0; i < all.count; i++) {
        hf__zk_contender contender;
        NEED(hf__zk_contender_parse(rules, all.names[i], &contender) ==
             (hf__zk_queue_find(&queue, all.names[i]) != NULL));
        check_decision(&queue, all.names[i]);
    }
    hf__zk_queue_finish(&queue);
    free(all.text);
}

/* A node name of this store parses back to its id, role and sequence number. */
static void check_own_name(const hf__zk_rules *rules, const uint8_t *data, size_t size)
{
    static const int roles[] = {HF__ZK_MUTEX, HF__ZK_READER, HF__ZK_WRITER, HF__ZK_PERMIT};
    char             prefix[HF__ZK_PREFIX_SIZE], name[128];
    int              role = roles[size % 4];
    hf__zk_contender contender;
    hf_id            id = {{0}}, read;

    if (rules->layout == HF__ZK_KAZOO && role == HF__ZK_PERMIT)
        return;
    memcpy(id.bytes, data, size < sizeof id.bytes ? size : sizeof id.bytes);
    hf__zk_prefix(rules->layout, &id, prefix);
    snprintf(name, sizeof name, "%s%s%010u", prefix, hf__zk_marker(rules->layout, role), id.bytes[0] * 7u);
    NEED(hf__zk_contender_parse(rules, name, &contender) && contender.number == id.bytes[0] * 7);
    NEED(contender.role == (rules->layout == HF__ZK_KAZOO && role == HF__ZK_MUTEX ? HF__ZK_WRITER : role));
    hf__zk_contender_id(&contender, &read);
    NEED(memcmp(&read, &id, sizeof id) == 0);
    NEED(hf__zk_is_contender(name, strlen(name)));
}

/* ---- Data of nodes ---------------------------------------------------------------------------------------------- */

static void check_bounds(const hf__zk_node_data *note)
{
    NEED(memchr(note->holder.host, '\0', sizeof note->holder.host) != NULL);
    NEED(memchr(note->holder.program, '\0', sizeof note->holder.program) != NULL);
    NEED(memchr(note->holder.note, '\0', sizeof note->holder.note) != NULL);
    NEED(note->holder.pid >= 0 && note->holder.since_ms >= 0 && note->holder.left_ms >= 0);
    NEED(note->lease_ms >= 0 && note->holder.left_ms <= note->lease_ms);
    NEED(note->limit >= 0 && note->limit <= HF_LIMIT_MAX && note->weight >= 0 && note->weight <= HF_LIMIT_MAX);
}

static void check_data(const uint8_t *data, size_t size)
{
    hf__zk_node_data note;

    hf__zk_node_data_read((const char *)data, size, &note);
    check_bounds(&note);
    NEED(hf__zk_limit_read((const char *)data, size) >= -1);
    NEED(size > 0 || hf__zk_limit_read((const char *)data, size) == 0);
}

/* Node data of this store round-trips, as far as it fits. */
static void check_own_data(const uint8_t *data, size_t size)
{
    char         text[HF__ZK_NODE_DATA_MAX], words[96] = "";
    hf_store_env env = {.host = "host", .program = "program", .note = "", .pid = INT_MAX};
    hf_claim     claim = {.note = words, .lease_ms = HF_LEASE_MAX_MS, .limit = HF_LIMIT_MAX, .weight = HF_LIMIT_MAX};
    hf__zk_node_data note;

    memcpy(words, data, size < sizeof words - 1 ? size : sizeof words - 1);
    hf__zk_node_data_read(text, hf__zk_node_data_write(&env, &claim, text), &note);
    check_bounds(&note);
    NEED(strcmp(note.holder.host, "host") == 0 && strcmp(note.holder.program, "program") == 0);
    NEED(strcmp(note.holder.note, words) == 0);
    NEED(note.holder.pid == INT_MAX && note.lease_ms == HF_LEASE_MAX_MS);
    NEED(note.limit == HF_LIMIT_MAX && note.weight == HF_LIMIT_MAX);
}

/* ---- Paths ------------------------------------------------------------------------------------------------------ */

/* The server's rules: the path is absolute, with no empty, "." or ".." component and no control character. */
static void check_path(const char *path, const char *root)
{
    const char *at = path + strlen(root);

    NEED(strncmp(path, root, strlen(root)) == 0 && *at == '/');
    while (*at == '/') {
        size_t len = strcspn(at + 1, "/");
        NEED(len > 0 && !(len == 1 && at[1] == '.') && !(len == 2 && at[1] == '.' && at[2] == '.'));
        NEED(!hf__zk_is_contender(at + 1, len));
        at += 1 + len;
    }
    for (const char *c = path; *c != '\0'; c++)
        NEED((unsigned char)*c >= ' ' && *c != 0x7f);
}

static void check_name(const char *root, const uint8_t *data, size_t size)
{
    char   back[HF_NAME_MAX];
    size_t len = size < HF_NAME_MAX ? size : HF_NAME_MAX;
    char  *path, *queue_dir;

    if (len == 0 || memchr(data, '\0', len) != NULL)
        return;
    path = hf__zk_path(root, (const char *)data, len);
    NEED(path != NULL);
    check_path(path, root);
    NEED(hf__zk_name(root, path, back, sizeof back) == len && memcmp(back, data, len) == 0);
    queue_dir = hf__zk_kazoo_queue_dir(path);
    NEED(queue_dir != NULL && hf__zk_kazoo_semaphore_len(queue_dir) == strlen(path));
    free(queue_dir);
    free(path);
}

/* A foreign path maps to no name, or to one that fits the buffer. */
static void check_foreign_path(const char *root, const uint8_t *data, size_t size)
{
    char  *path = malloc(strlen(root) + size + 2), *name = malloc(size + 1), *joined;
    size_t len;

    NEED(path != NULL && name != NULL);
    len = (size_t)sprintf(path, "%s/", root);
    memcpy(path + len, data, size);
    path[len + size] = '\0';
    len = hf__zk_name(root, path, name, size);
    NEED(len <= size && memchr(name, '\0', len) == NULL);
    joined = hf__zk_join(path, path);
    NEED(joined != NULL && strlen(joined) == 2 * strlen(path) + 1);
    free(joined);
    free(name);
    free(path);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t      choice = size > 0 ? data[0] : 0;
    hf__zk_rules rules = {.layout = choice & 1 ? HF__ZK_KAZOO : HF__ZK_CURATOR,
                          .observe = choice & 2 ? "latch-,,foreign__" : ""};
    const char  *root = choice & 4 ? "/a/b" : "";

    if (size == 0)
        return 0;
    data++;
    size--;
    switch (choice >> 3 & 3) {
    case 0:
    case 1:
        check_children(&rules, data, size);
        check_own_name(&rules, data, size);
        break;
    case 2:
        check_data(data, size);
        check_own_data(data, size);
        break;
    case 3:
        check_name(root, data, size);
        check_foreign_path(root, data, size);
        break;
    }
    return 0;
}
