/* SPDX-License-Identifier: MIT */
/*
 * Turns a reply of list.lua into entries, or one of list_marks.lua into marks. The shape of the reply is not trusted,
 * because a server or a proxy may send anything.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/id.h"
#include "base/table.h"
#include "base/time/clock.h"
#include "stores/redis/admin/admin.h"
#include "stores/redis/connection/errors.h"
#include "stores/redis/protocol/reply.h"

#define UUID_LEN (HF__UUID_TEXT - 1)
#define FOREIGN_WAITERS_MAX 100000         /* listed of one name; the server tells only their number */
#define FENCE_US INT64_C(1000000000000000) /* a fence above this is a time (2001 and later) */

/* The fields of one name's reply. list.lua describes them. */
enum { SHAPE, LEFT, FENCE, TOTAL, GRANTS, QUEUE, WAKE, FOREIGN_WAITERS, FIELDS };

/* The parsed info of one client. */
typedef struct client_info {
    UT_hash_handle hh;
    hf_holder      holder;
    const char    *uuid; /* points into the reply */
} client_info;

typedef struct reader {
    const hf__admin  *admin;
    const redisReply *name; /* the reply for the current name */
    client_info      *clients;
    hf_entry          entry; /* the fields that all entries of this name share */
    const char       *shape;
    hf__listing      *listing;
} reader;

/* Returns element i as a string, or "" if it is not one. */
static const char *text_at(const redisReply *list, size_t i, size_t *len)
{
    const redisReply *item = i < list->elements ? list->element[i] : NULL;
    bool              text = item != NULL && item->type == REDIS_REPLY_STRING;

    *len = text ? item->len : 0;
    return text ? item->str : "";
}

/* Returns element i as a number, or 0 if it is not numeric. */
static int64_t number_at(const redisReply *list, size_t i)
{
    return i < list->elements ? hf__reply_number(list->element[i], 0) : 0;
}

static const redisReply *list_at(const redisReply *list, size_t i)
{
    static const redisReply none = {.type = REDIS_REPLY_ARRAY};

    return i < list->elements && list->element[i]->type == REDIS_REPLY_ARRAY ? list->element[i] : &none;
}

static void clients_read(reader *r, const redisReply *list)
{
    for (size_t i = 0; i + 1 < list->elements; i += 2) {
        size_t       len, info_len;
        const char  *uuid = text_at(list, i, &len), *info = text_at(list, i + 1, &info_len);
        client_info *client = len == UUID_LEN ? calloc(1, sizeof *client) : NULL;
        if (client == NULL)
            continue; /* its claims are listed without client info */
        client->uuid = uuid;
        hf__reply_holder(&client->holder, info, info_len);
        HASH_ADD_KEYPTR(hh, r->clients, client->uuid, UUID_LEN, client);
        if (client->hh.tbl == NULL)
            free(client);
    }
}

static void clients_free(reader *r)
{
    client_info *client, *next;

    HASH_ITER (hh, r->clients, client, next) {
        HASH_DEL(r->clients, client);
        free(client);
    }
}

/* Looks up an owner's client info. If there is none, the note shows the owner, which can be found in that client's
 * logs. */
static void owner_describe(const reader *r, hf_holder *holder, const char *owner, size_t len)
{
    client_info *client = NULL;

    if (len >= UUID_LEN)
        HASH_FIND(hh, r->clients, owner, UUID_LEN, client);
    if (client != NULL) {
        *holder = client->holder;
        return;
    }
    *holder = (hf_holder){.pid = 0};
    if (len < UUID_LEN)
        return;
    snprintf(holder->note, sizeof holder->note, "%.*s", (int)len, owner);
}

static int64_t left_of(int64_t ms)
{
    return ms < 0 ? HF_LEASE_MAX_MS : ms; /* negative: no expiry */
}

/* A fence is the time of its grant, unless an earlier fence has pushed it ahead. */
static int64_t since_of(int64_t fence_us)
{
    return fence_us >= FENCE_US ? fence_us / HF_US_PER_MS : 0;
}

/* Uses the claim id from the script, or else the one in the owner. */
static void claim_write(hf_entry *entry, const char *owner, size_t owner_len, const char *id, size_t id_len)
{
    hf_id claim;

    if (id_len > 0)
        snprintf(entry->claim, HF_ID_HEX, "%.*s", (int)id_len, id);
    else if (hf__layout_claim(&claim, owner, owner_len))
        hf__id_hex(&claim, entry->claim);
}

static void add(reader *r, const hf_entry *entry)
{
    hf__listing_add_claim(r->listing, entry, (int64_t)r->listing->count);
}

/* Reads the owner at index i and the claim id after it. */
static void read_owner(const reader *r, hf_entry *entry, const redisReply *list, size_t i)
{
    size_t      owner_len, id_len;
    const char *owner = text_at(list, i, &owner_len), *id = text_at(list, i + 1, &id_len);

    owner_describe(r, &entry->holder, owner, owner_len);
    claim_write(entry, owner, owner_len, id, id_len);
}

/* A claim's own note overrides that of its client. */
static void read_note(hf_entry *entry, const redisReply *list, size_t i)
{
    size_t      len;
    const char *note = text_at(list, i, &len);

    hf__reply_note(&entry->holder, note, len);
    entry->detached = hf__reply_note_is_detached(note, len);
}

static void add_grants(reader *r)
{
    const redisReply *grants = list_at(r->name, GRANTS);
    bool              counted = r->entry.kind == HF_KIND_SEMAPHORE;

    for (size_t i = 0; i + 5 < grants->elements; i += 6) {
        hf_entry    entry = r->entry;
        size_t      mark_len;
        const char *mark = text_at(grants, i + 2, &mark_len);

        read_owner(r, &entry, grants, i);
        entry.held = true;
        entry.mode = counted ? HF_MODE_COUNTED : *mark == 's' ? HF_MODE_SHARED : HF_MODE_EXCLUSIVE;
        entry.weight = counted ? number_at(grants, i + 2) : 1;
        entry.fence = number_at(grants, i + 4);
        entry.holder.left_ms = left_of(number_at(grants, i + 3));
        entry.holder.since_ms = since_of(entry.fence);
        read_note(&entry, grants, i + 5);
        add(r, &entry);
    }
}

static void add_queue(reader *r)
{
    const redisReply *queue = list_at(r->name, QUEUE);

    for (size_t i = 0; i + 3 < queue->elements; i += 4) {
        hf_entry entry = r->entry;

        read_owner(r, &entry, queue, i);
        read_note(&entry, queue, i + 3);
        entry.mode = HF_MODE_EXCLUSIVE;
        entry.weight = 1;
        entry.holder.left_ms = left_of(number_at(queue, i + 2));
        add(r, &entry);
    }
}

/* The suffix of a wake list member says what the claim waits for. It is empty, ":write" or a number of permits. */
static void wake_describe(hf_entry *entry, const char *rest)
{
    entry->weight = 1;
    entry->mode = HF_MODE_EXCLUSIVE;
    if (rest[0] == ':' && rest[1] >= '1' && rest[1] <= '9') {
        entry->kind = HF_KIND_SEMAPHORE;
        entry->mode = HF_MODE_COUNTED;
        entry->weight = strtoll(rest + 1, NULL, 10);
    } else if (rest[0] == ':') {
        entry->kind = HF_KIND_RW;
    } else if (entry->kind == HF_KIND_RW) {
        entry->mode = HF_MODE_SHARED;
    }
}

static void add_wake(reader *r)
{
    const redisReply *wake = list_at(r->name, WAKE);

    for (size_t i = 0; i + 4 < wake->elements; i += 5) {
        hf_entry entry = r->entry;
        size_t   rest_len;
        int64_t  at_us = number_at(wake, i + 3);

        read_owner(r, &entry, wake, i);
        wake_describe(&entry, text_at(wake, i + 2, &rest_len));
        entry.holder.left_ms = left_of(number_at(wake, i + 4));
        if (entry.kind != HF_KIND_SEMAPHORE)
            entry.holder.since_ms = at_us / HF_US_PER_MS;
        add(r, &entry);
    }
}

static void kind_read(reader *r)
{
    size_t len;

    r->shape = text_at(r->name, SHAPE, &len);
    r->entry.kind = strcmp(r->shape, "rw") == 0        ? HF_KIND_RW
                    : strcmp(r->shape, "permits") == 0 ? HF_KIND_SEMAPHORE
                                                       : HF_KIND_MUTEX;
    r->entry.limit = r->entry.kind == HF_KIND_SEMAPHORE ? number_at(r->name, TOTAL) : 0;
}

/* Adds a plain lock, whose value is a token. Only Holdfast's tokens identify their holder. */
static void add_token(reader *r)
{
    const redisReply *grants = list_at(r->name, GRANTS);
    hf_entry          entry = r->entry;
    size_t            token_len, id_len;
    const char       *token = text_at(grants, 0, &token_len), *id = text_at(grants, 1, &id_len);
    size_t            head = sizeof "holdfast:" - 1;

    if (token_len > head && memcmp(token, "holdfast:", head) == 0)
        owner_describe(r, &entry.holder, token + head, token_len - head);
    claim_write(&entry, "", 0, id, id_len);
    read_note(&entry, grants, 2);
    entry.held = true;
    entry.mode = HF_MODE_EXCLUSIVE;
    entry.weight = 1;
    entry.fence = number_at(r->name, FENCE);
    entry.holder.left_ms = left_of(number_at(r->name, LEFT));
    entry.holder.since_ms = since_of(entry.fence);
    add(r, &entry);
}

/* Redisson's waiters are in no queue. They are visible only as subscribers of the lock's channel. */
static void add_foreign_waiters(reader *r)
{
    int64_t count = number_at(r->name, FOREIGN_WAITERS);

    if (list_at(r->name, GRANTS)->elements == 0)
        return; /* the lock is free; they just have not unsubscribed yet */
    for (int64_t i = 0; i < count && i < FOREIGN_WAITERS_MAX; i++) {
        hf_entry entry = r->entry;
        entry.mode = entry.kind == HF_KIND_SEMAPHORE ? HF_MODE_COUNTED : HF_MODE_EXCLUSIVE;
        entry.weight = 1;
        add(r, &entry);
    }
}

static void add_claims(reader *r)
{
    kind_read(r);
    if (strcmp(r->shape, "token") == 0)
        add_token(r);
    else
        add_grants(r);
    add_queue(r);
    add_wake(r);
    add_foreign_waiters(r);
}

static void add_name(reader *r)
{
    hf_mark mark = {.name = r->entry.name, .name_len = r->entry.name_len};

    if (r->admin->request->verb != HF_VERB_LIST_MARKS)
        add_claims(r);
    else if (hf__reply_mark(&mark, r->name))
        hf__listing_add_mark(r->listing, &mark);
}

int hf__list_add(const hf__admin *admin, const redisReply *reply, size_t first, const hf__listed_name *names,
                 size_t count, hf__listing *listing, size_t *added)
{
    reader r = {.admin = admin, .listing = listing};

    *added = 0;
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements < 2)
        return hf__reply_unexpected(admin->node->mux, &admin->request->err);
    clients_read(&r, list_at(reply, 0));
    for (; *added < count && 1 + first + *added < reply->elements; ++*added) {
        r.name = list_at(reply, 1 + first + *added);
        r.entry = (hf_entry){.name = names[*added].name, .name_len = names[*added].len};
        add_name(&r);
    }
    clients_free(&r);
    return HF_OK;
}
