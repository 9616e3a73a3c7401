/* SPDX-License-Identifier: MIT */
/*
 * The list operation. Listing one name takes one round trip. To list all names, the client passes over the keys with
 * SCAN (never KEYS). It recognizes a lock by the names of its companion keys or by the shape of its value, so it also
 * finds the locks of Redisson and of plain clients. It then fetches the details in batches. A listing of marks works
 * in the same way.
 *
 * Each SCAN and each batch is a page with its own deadline. If the names exceed the window, the search is repeated.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "stores/redis/admin/admin.h"
#include "stores/redis/connection/errors.h"
#include "stores/redis/protocol/reply.h"
#include "stores/shared/name_window.h"

#define SCAN_COUNT 2000 /* keys examined per SCAN */
#define LOCK_BATCH 50   /* names fetched per round trip */
#define MARK_BATCH 500
#define MATCH_TEXT_MAX 64 /* bytes of a name in the pattern of a SCAN */

typedef struct search {
    const hf__admin *admin;
    hf__name_window  window; /* a name's tag is its index into admin->nodes in a cluster */
    hf__listing      listing;
    char             pattern[sizeof HF__ONCE_MARK ":**" + (size_t)2 * MATCH_TEXT_MAX];
    size_t           node; /* the node being scanned */
} search;

static int found_add(search *s, const char *name, size_t len)
{
    hf_request *request = s->admin->request;

    if (len == 0 || len > HF_NAME_MAX || memchr(name, '\0', len) != NULL || !hf__listing_wants(request, name, len))
        return HF_OK;
    if (hf__name_window_add(&s->window, name, len, (uint32_t)s->node))
        return HF_OK;
    return hf__fail(&request->err, HF_EEXHAUSTED, "out of memory after %zu names of the list", s->window.count);
}

/* Strips the URL's prefix from a lock's key and adds the name. Keys with another prefix are ignored. */
static int add_key(search *s, const char *key, size_t len)
{
    const char *prefix = s->admin->config->prefix;
    size_t      prefix_len = strlen(prefix);
    hf__buffer  read = {.bytes = NULL};
    int         status = HF_OK;

    if (s->admin->config->cluster && hf__layout_key_read(&read, key, len)) {
        key = read.bytes;
        len = read.len;
    }
    if (len >= prefix_len && memcmp(key, prefix, prefix_len) == 0)
        status = found_add(s, key + prefix_len, len - prefix_len);
    hf__buffer_finish(&read);
    return status;
}

/* The tag "{N}" can belong to the name N or to the name "{N}". Both are added, and list.lua finds out which exists.
 * Any other name with a brace is its own tag. */
static int add_tagged(search *s, const char *tag, size_t len)
{
    int status = HF_OK;

    if (len > 2 && tag[0] == '{' && tag[len - 1] == '}' && memchr(tag + 1, '{', len - 1) == NULL)
        status = add_key(s, tag + 1, len - 2);
    return status == HF_OK && memchr(tag, '{', len) != NULL ? add_key(s, tag, len) : status;
}

/* Derives a lock name from a key that the layout has for a zset. */
static int add_companion_key(search *s, const char *key, size_t len)
{
    static const char *const words[] = {"redisson_lock_timeout:", "holdfast_wake:"};
    static const char        permits[] = ":timeout";
    size_t                   tail = sizeof permits - 1;

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        size_t head = strlen(words[i]);
        if (len > head && memcmp(key, words[i], head) == 0)
            return add_tagged(s, key + head, len - head);
    }
    if (len > tail && memcmp(key + len - tail, permits, tail) == 0)
        return add_tagged(s, key, len - tail);
    return HF_OK;
}

static bool lists_marks(const hf__admin *admin)
{
    return admin->request->verb == HF_VERB_LIST_MARKS;
}

/* The key of a mark ends with "{N}", or with "N:" if the name contains a brace. */
static int add_mark_key(search *s, const char *key, size_t len)
{
    size_t head = strlen(HF__ONCE_MARK ":");

    if (len < head + 2)
        return HF_OK;
    head += key[len - 1] == '}';
    return add_key(s, key + head, len - head - 1);
}

/* A listing of a whole cluster passes keys of many slots to list.lua. Redis does not allow these as KEYS, so they
 * are passed at the end of ARGV. */
static bool has_many_slots(const hf__admin *admin)
{
    return admin->config->cluster && admin->request->name == NULL;
}

static void add_words(hf__buffer *text, const char *first, const char *second)
{
    hf__resp_text(text, first);
    hf__resp_text(text, second);
}

static void begin_script(const hf__admin *admin, hf__buffer *text, size_t keys, const char *action, const char *layout)
{
    bool many = has_many_slots(admin);

    hf__resp_script(text, &hf__script_list, many ? 0 : keys, many ? 2 + keys : 2);
    if (many)
        add_words(text, action, layout);
}

static void end_script(const hf__admin *admin, hf__buffer *text, const char *action, const char *layout)
{
    if (!has_many_slots(admin))
        add_words(text, action, layout);
}

static bool starts_with(const redisReply *key, const char *prefix)
{
    return strncmp(key->str, prefix, strlen(prefix)) == 0;
}

/* Other keys are not passed to the script, because an ACL may deny them. */
static bool may_be_lock(const search *s, const redisReply *key)
{
    return starts_with(key, HF__ESCAPED_PREFIX) ||
           (starts_with(key, s->admin->config->prefix) && !starts_with(key, HF__ONCE_MARK ":") &&
            !starts_with(key, HF__WAKE ":"));
}

/* Adds those keys of a page whose values have the shape of a lock. */
static int add_locks(search *s, const redisReply *keys)
{
    hf__buffer  text = {.bytes = NULL};
    redisReply *reply;
    int         status;
    size_t      count = 0;

    for (size_t i = 0; i < keys->elements; i++)
        count += may_be_lock(s, keys->element[i]);
    if (count == 0)
        return HF_OK;
    begin_script(s->admin, &text, count, "shape", s->admin->config->layout == HF__LAYOUT_PLAIN ? "plain" : "");
    for (size_t i = 0; i < keys->elements; i++)
        if (may_be_lock(s, keys->element[i]))
            hf__resp_bytes(&text, keys->element[i]->str, keys->element[i]->len);
    end_script(s->admin, &text, "shape", s->admin->config->layout == HF__LAYOUT_PLAIN ? "plain" : "");
    reply = hf__admin_call(s->admin, &hf__script_list, &text, &status);
    for (size_t i = 0, at = 0; reply != NULL && status == HF_OK && i < keys->elements && at < reply->elements; i++) {
        if (may_be_lock(s, keys->element[i]) && hf__reply_number(reply->element[at++], 0) == 1)
            status = add_key(s, keys->element[i]->str, keys->element[i]->len);
    }
    freeReplyObject(reply);
    return status;
}

static int add_page(search *s, const redisReply *keys)
{
    int (*add)(search *, const char *, size_t) = lists_marks(s->admin) ? add_mark_key : add_companion_key;
    int status = lists_marks(s->admin) ? HF_OK : add_locks(s, keys);

    for (size_t i = 0; status == HF_OK && i < keys->elements; i++)
        status = add(s, keys->element[i]->str, keys->element[i]->len);
    return status;
}

static bool all_text(const redisReply *reply)
{
    if (reply->type != REDIS_REPLY_ARRAY)
        return false;
    for (size_t i = 0; i < reply->elements; i++) {
        if (reply->element[i]->type != REDIS_REPLY_STRING)
            return false;
    }
    return true;
}

/* Each key of a name contains the name, in which a cluster may have escaped some characters. */
static void make_pattern(search *s)
{
    const hf_request *request = s->admin->request;
    const char       *text = request->list.prefix != NULL ? request->list.prefix : "";
    size_t            len = MIN(strcspn(text, "{}%"), MATCH_TEXT_MAX);
    char             *at = stpcpy(s->pattern, lists_marks(s->admin) ? HF__ONCE_MARK ":*" : "*");

    for (size_t i = 0; i < len; i++) {
        if (strchr("*?[\\", text[i]) != NULL)
            *at++ = '\\';
        *at++ = text[i];
    }
    strcpy(at, len > 0 ? "*" : "");
}

static redisReply *call_scan(const search *s, const char *cursor, int *status)
{
    const hf__script *script = lists_marks(s->admin) ? NULL : &hf__script_scan_locks;
    hf__buffer        text = {.bytes = NULL};

    if (script != NULL) {
        hf__resp_script(&text, script, 0, 5);
    } else {
        hf__resp_begin(&text, 6);
        hf__resp_text(&text, "SCAN");
    }
    hf__resp_text(&text, cursor);
    hf__resp_text(&text, "COUNT");
    hf__resp_number(&text, SCAN_COUNT);
    add_words(&text, "MATCH", s->pattern);
    return hf__admin_call(s->admin, script, &text, status);
}

/* Scans the next page. `cursor` becomes "0" after the last one. */
static int scan_page(search *s, char cursor[32])
{
    int         status;
    redisReply *reply = call_scan(s, cursor, &status);

    if (reply == NULL)
        return status;
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2 || reply->element[0]->type != REDIS_REPLY_STRING ||
        reply->element[0]->len >= 32 || !all_text(reply->element[1])) {
        status = hf__reply_unexpected(s->admin->node->mux, &s->admin->request->err);
    } else {
        memcpy(cursor, reply->element[0]->str, reply->element[0]->len + 1);
        status = add_page(s, reply->element[1]);
    }
    freeReplyObject(reply);
    return status;
}

static int find_all(search *s)
{
    char cursor[32] = "0";
    bool more = !s->listing.stopped;
    int  status = HF_OK;

    while (more && (status = scan_page(s, cursor)) == HF_OK) {
        more = strcmp(cursor, "0") != 0;
        more = hf__listing_next_page(&s->listing, s->admin->request, more ? SCAN_COUNT : 0) && more;
    }
    return status;
}

static redisReply *fetch_marks(const hf__admin *admin, const hf__listed_name *names, size_t count, int *status)
{
    size_t     keys = has_many_slots(admin) ? 0 : count;
    hf__buffer text = {.bytes = NULL};

    hf__resp_script(&text, &hf__script_list_marks, keys, count - keys);
    for (size_t i = 0; i < count; i++)
        hf__admin_mark_key(admin, &text, names[i].name, names[i].len);
    return hf__admin_call(admin, &hf__script_list_marks, &text, status);
}

/* Runs the listing's script for these names. Returns the reply, or NULL. */
static redisReply *fetch_names(const hf__admin *admin, const hf__listed_name *names, size_t count, int *status)
{
    bool        plain = admin->config->layout == HF__LAYOUT_PLAIN;
    const char *layout = !plain ? "" : admin->request->name != NULL ? "any" : "plain";
    hf__buffer  text = {.bytes = NULL};

    if (lists_marks(admin))
        return fetch_marks(admin, names, count, status);
    begin_script(admin, &text, count * HF__ADMIN_KEYS, "show", layout);
    for (size_t i = 0; i < count; i++)
        hf__admin_keys(admin, &text, names[i].name, names[i].len);
    end_script(admin, &text, "show", layout);
    return hf__admin_call(admin, &hf__script_list, &text, status);
}

/* Fetches from each node its share of these names, in order. */
static int fetch_across(const hf__admin *admin, const hf__listed_name *names, size_t count, redisReply **replies)
{
    hf__listed_name *some = calloc(count, sizeof *some);
    hf__admin        one = *admin;
    int              status = HF_OK;

    if (some == NULL)
        return hf__fail(&admin->request->err, HF_EEXHAUSTED, "out of memory for %zu names", count);
    for (size_t n = 0; n < admin->node_count && status == HF_OK; n++) {
        size_t used = 0;
        for (size_t i = 0; i < count; i++)
            if (names[i].node == n)
                some[used++] = names[i];
        one.node = admin->nodes[n];
        if (used > 0)
            replies[n] = fetch_names(&one, some, used, &status);
    }
    free(some);
    return status;
}

/* Adds names from several nodes, up to the first that its node's reply does not cover. */
static int add_across(const hf__admin *admin, const hf__listed_name *names, size_t count, hf__listing *listing,
                      size_t *added)
{
    redisReply **replies = calloc(admin->node_count, sizeof(redisReply *));
    size_t      *used = calloc(admin->node_count, sizeof *used), covered = 1;
    hf__admin    one = *admin;
    int          status = HF_EEXHAUSTED;

    if (replies != NULL && used != NULL)
        status = fetch_across(admin, names, count, replies);
    else
        hf__fail(&admin->request->err, HF_EEXHAUSTED, "out of memory for %zu names", count);
    for (*added = 0; status == HF_OK && *added < count && covered > 0; *added += covered) {
        size_t n = names[*added].node;
        one.node = admin->nodes[n];
        status = hf__list_add(&one, replies[n], used[n]++, &names[*added], 1, listing, &covered);
    }
    for (size_t n = 0; replies != NULL && n < admin->node_count; n++)
        freeReplyObject(replies[n]);
    free(replies);
    free(used);
    return status;
}

static int add_from_node(const hf__admin *admin, const hf__listed_name *names, size_t count, hf__listing *listing,
                         size_t *added)
{
    int         status;
    redisReply *reply = fetch_names(admin, names, count, &status);

    if (reply != NULL)
        status = hf__list_add(admin, reply, 0, names, count, listing, added);
    freeReplyObject(reply);
    return status;
}

/* Fetches and delivers the first *added of these sorted names. */
static int show(search *s, const hf__listed_name *names, size_t count, size_t *added)
{
    int status = (s->admin->nodes != NULL ? add_across : add_from_node)(s->admin, names, count, &s->listing, added);

    return hf__listing_deliver(&s->listing, s->admin->request, status);
}

static int show_found(search *s)
{
    hf__listed_name names[MARK_BATCH];
    size_t          batch = lists_marks(s->admin) ? MARK_BATCH : LOCK_BATCH;
    int             status = HF_OK;

    hf__name_window_sort(&s->window);
    for (size_t at = 0, added = 0; at < s->window.count && status == HF_OK; at += added) {
        size_t count = MIN(s->window.count - at, batch);
        if (!hf__listing_next_page(&s->listing, s->admin->request, added))
            break;
        for (size_t i = 0; i < count; i++) {
            const hf__window_name *name = s->window.names[at + i];
            names[i] = (hf__listed_name){name->bytes, name->len, name->tag};
        }
        status = show(s, names, count, &added);
    }
    return status;
}

/* Scans each node in turn. */
static int find_across(search *s)
{
    const hf__admin *all = s->admin;
    hf__admin        one = *all;
    int              status = HF_OK;

    s->admin = &one;
    for (s->node = 0; s->node < all->node_count && status == HF_OK; s->node++) {
        one.node = all->nodes[s->node];
        status = find_all(s);
    }
    s->admin = all;
    return status;
}

int hf__redis_list(const hf__admin *admin)
{
    hf_request *request = admin->request;
    search      s = {.admin = admin, .window.budget = HF__NAME_WINDOW_BYTES};
    size_t      added;
    int         status;

    if (request->name != NULL)
        return show(&s, &(hf__listed_name){request->name, request->name_len, 0}, 1, &added);
    make_pattern(&s);
    do {
        status = admin->nodes == NULL ? find_all(&s) : find_across(&s);
        if (status == HF_OK)
            status = show_found(&s);
    } while (status == HF_OK && hf__name_window_advance(&s.window) && hf__listing_next_page(&s.listing, request, 0));
    hf__name_window_finish(&s.window);
    return status;
}
