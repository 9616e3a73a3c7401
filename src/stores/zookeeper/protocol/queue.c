/* SPDX-License-Identifier: MIT */
/* See queue.h. */
#include "stores/zookeeper/protocol/queue.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hex.h"
#include "base/id.h"
#include "stores/shared/queue_rule.h"

#define DIGITS 10

static const struct {
    int         layout, role;
    const char *marker;
} markers[] = {
    {HF__ZK_CURATOR, HF__ZK_READER, "__READ__"}, {HF__ZK_CURATOR, HF__ZK_WRITER, "__WRIT__"},
    {HF__ZK_CURATOR, HF__ZK_PERMIT, "lease-"},   {HF__ZK_CURATOR, HF__ZK_MUTEX, "lock-"},
    {HF__ZK_KAZOO, HF__ZK_READER, "__rlock__"},  {HF__ZK_KAZOO, HF__ZK_WRITER, "__lock__"},
};
#define MARKERS (sizeof markers / sizeof markers[0])

const char *hf__zk_marker(int layout, int role)
{
    if (layout == HF__ZK_KAZOO && role == HF__ZK_MUTEX)
        role = HF__ZK_WRITER; /* Kazoo has one marker for both */
    for (size_t i = 0; i < MARKERS; i++)
        if (markers[i].layout == layout && markers[i].role == role)
            return markers[i].marker;
    return "";
}

/* Splits off the ten trailing digits. *head is the length of the rest. */
static bool split_number(const char *name, size_t len, size_t *head, int64_t *number)
{
    size_t at = len;

    while (at > 0 && name[at - 1] >= '0' && name[at - 1] <= '9')
        at--;
    if (len - at != DIGITS)
        return false;
    *number = 0;
    for (size_t i = at; i < len; i++)
        *number = *number * 10 + (name[i] - '0');
    *head = at;
    return true;
}

static bool ends_with(const char *name, size_t len, const char *marker, size_t marker_len)
{
    return len >= marker_len && marker_len > 0 && memcmp(name + len - marker_len, marker, marker_len) == 0;
}

/* True if the first `head` bytes end in the marker, or in the marker and a minus sign (a wrapped counter). A marker
 * may itself end in a dash, so a dash is a minus sign only if the marker is complete without it. */
static bool has_marker(const char *name, size_t head, const char *marker, size_t marker_len, bool *minus)
{
    *minus = head > 0 && name[head - 1] == '-' && ends_with(name, head - 1, marker, marker_len);
    return *minus || ends_with(name, head, marker, marker_len);
}

static bool is_observed(const char *observe, const char *name, size_t head, bool *minus)
{
    while (observe != NULL && *observe != '\0') {
        size_t len = strcspn(observe, ",");
        if (has_marker(name, head, observe, len, minus))
            return true;
        observe += len + (observe[len] == ',');
    }
    return false;
}

static int role_of(const hf__zk_rules *rules, const char *name, size_t head, bool *minus)
{
    for (size_t i = 0; i < MARKERS; i++)
        if ((rules == NULL || markers[i].layout == rules->layout) &&
            has_marker(name, head, markers[i].marker, strlen(markers[i].marker), minus))
            return markers[i].role;
    if (rules != NULL && is_observed(rules->observe, name, head, minus))
        return HF__ZK_OBSERVED;
    return HF__ZK_OTHER;
}

static bool parse(const hf__zk_rules *rules, const char *name, size_t len, hf__zk_contender *contender)
{
    size_t head;
    bool   minus = false;

    if (!split_number(name, len, &head, &contender->number))
        return false;
    contender->name = name;
    contender->role = role_of(rules, name, head, &minus);
    if (minus)
        contender->number = -contender->number;
    return contender->role != HF__ZK_OTHER;
}

bool hf__zk_contender_parse(const hf__zk_rules *rules, const char *name, hf__zk_contender *contender)
{
    return parse(rules, name, strlen(name), contender);
}

bool hf__zk_is_contender(const char *name, size_t len)
{
    hf__zk_contender contender;

    return parse(NULL, name, len, &contender);
}

/* A downgraded reader has its writer's number and sorts after it. The next waiter thus watches the node that stays. */
static int compare(const void *a, const void *b)
{
    const hf__zk_contender *x = a, *y = b;

    if (x->number != y->number)
        return x->number < y->number ? -1 : 1;
    if (x->role != y->role)
        return x->role == HF__ZK_WRITER ? -1 : y->role == HF__ZK_WRITER ? 1 : x->role - y->role;
    return strcmp(x->name, y->name);
}

bool hf__zk_queue_make(hf__zk_queue *queue, const hf__zk_rules *rules, char *const *names, size_t count)
{
    queue->count = 0;
    queue->contenders = calloc(count + 1, sizeof *queue->contenders);
    if (queue->contenders == NULL)
        return false;
    for (size_t i = 0; i < count; i++)
        queue->count += hf__zk_contender_parse(rules, names[i], &queue->contenders[queue->count]);
    qsort(queue->contenders, queue->count, sizeof *queue->contenders, compare);
    return true;
}

void hf__zk_queue_finish(hf__zk_queue *queue)
{
    free(queue->contenders);
    queue->contenders = NULL;
    queue->count = 0;
}

const hf__zk_contender *hf__zk_queue_find(const hf__zk_queue *queue, const char *name)
{
    for (size_t i = 0; name != NULL && i < queue->count; i++)
        if (strcmp(queue->contenders[i].name, name) == 0)
            return &queue->contenders[i];
    return NULL;
}

static bool is_exhausted(const hf__zk_queue *queue)
{
    for (size_t i = 0; i < queue->count; i++)
        if (queue->contenders[i].number < 0 || queue->contenders[i].number >= HF__ZK_NUMBER_MAX)
            return true;
    return false;
}

/* A name tells no weight or limit. A semaphore's queue admits one claim at a time, which then takes its permits. */
static hf__demand demand_of(int role)
{
    int kind = role == HF__ZK_READER || role == HF__ZK_WRITER ? HF_KIND_RW : HF_KIND_MUTEX;

    return hf__demand_of(kind, role == HF__ZK_READER ? HF_MODE_SHARED : HF_MODE_EXCLUSIVE, 1, 1);
}

static bool conflict(int a, int b)
{
    return a != HF__ZK_OBSERVED && b != HF__ZK_OBSERVED && hf__demands_conflict(demand_of(a), demand_of(b));
}

/* The last writer before `index`, or NULL. If readers watched an earlier one, each release would wake them all. */
static const hf__zk_contender *last_writer(const hf__zk_queue *queue, size_t index)
{
    for (size_t i = index; i > 0; i--)
        if (queue->contenders[i - 1].role != HF__ZK_READER)
            return &queue->contenders[i - 1];
    return NULL;
}

int64_t hf__zk_place(const hf__zk_queue *queue, size_t index)
{
    hf__tally tally = {.holders = 0};

    for (size_t i = 0; i <= index; i++)
        hf__tally_add(&tally, demand_of(queue->contenders[i].role));
    return tally.waiters;
}

hf__zk_decision hf__zk_decide(const hf__zk_queue *queue, const char *name)
{
    const hf__zk_contender *mine = hf__zk_queue_find(queue, name);
    hf__zk_decision         decision = {.answer = HF__ZK_MISSING, .head = queue->count > 0 ? queue->contenders : NULL};
    size_t                  index;

    if (mine == NULL)
        return decision;
    index = (size_t)(mine - queue->contenders);
    if (is_exhausted(queue)) {
        decision.answer = HF__ZK_EXHAUSTED;
        return decision;
    }
    for (size_t i = 0; i < index; i++) {
        if (!conflict(queue->contenders[i].role, mine->role))
            continue;
        decision.answer = HF__ZK_CONFLICT;
        decision.blocker = &queue->contenders[i];
        return decision;
    }
    decision.place = hf__zk_place(queue, index);
    if (decision.place == 0) {
        decision.answer = HF__ZK_HOLDS;
        return decision;
    }
    decision.answer = HF__ZK_WAIT;
    decision.blocker = mine->role == HF__ZK_READER ? last_writer(queue, index) : mine - 1;
    return decision;
}

void hf__zk_prefix(int layout, const hf_id *id, char prefix[HF__ZK_PREFIX_SIZE])
{
    if (layout == HF__ZK_CURATOR)
        strcpy(hf__id_uuid(id, prefix + sprintf(prefix, "_c_")), "-");
    else
        hf__id_hex(id, prefix);
}

bool hf__zk_is_kazoo_permit(const char *name)
{
    size_t len = strspn(name, HF_HEX_LOWER);

    if (len != 2 * sizeof((hf_id *)0)->bytes)
        return false;
    if (name[len] != '-')
        return name[len] == '\0';
    name += len + 1;
    return *name != '\0' && name[strspn(name, "0123456789")] == '\0';
}

void hf__zk_contender_id(const hf__zk_contender *contender, hf_id *id)
{
    const char *c = strncmp(contender->name, "_c_", 3) == 0 ? contender->name + 3 : contender->name;
    uint64_t    number = (uint64_t)contender->number;
    size_t      i;

    memset(id, 0, sizeof *id);
    for (i = 0; i < 2 * sizeof id->bytes && strspn(c, HF_HEX_LOWER) > 0; c++) {
        id->bytes[i / 2] = (unsigned char)(id->bytes[i / 2] << 4 | hf__hex_value(*c));
        i++;
        if (c[1] == '-' && i < 2 * sizeof id->bytes)
            c++;
    }
    if (i == 2 * sizeof id->bytes)
        return;
    memset(id, 0, sizeof *id);
    for (size_t byte = sizeof id->bytes; number > 0; number >>= 8)
        id->bytes[--byte] = (unsigned char)(number & 0xff);
}
