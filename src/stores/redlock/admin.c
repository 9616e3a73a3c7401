/* SPDX-License-Identifier: MIT */
/*
 * List, break and check. List and check query the servers one by one and merge the results. A claim on several servers
 * becomes one entry, and each finding names its server.
 */
#include "stores/redlock/admin.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/redlock/quorum/servers.h"
#include "stores/redlock/quorum/votes.h"
#include "stores/shared/findings.h"
#include "stores/shared/listing.h"

#define LISTED_MAX (1u << 21) /* the merged claims, and those of one more server */

typedef struct admin {
    hf__redlock *store;
    hf_request  *request;
    hf__server  *server; /* the one that is being asked */
    hf__listing  listing;
    hf__findings findings;
    size_t       answered, refused;
    int          refusal;     /* the status of a permanent error */
    char         errors[400]; /* messages of the servers that failed */
    size_t       errors_len;
} admin;

/* ---- commands ---- */

static void ignore_done(hf_request *request)
{
    (void)request;
}

static void add_error(admin *a, const char *text)
{
    size_t capacity = sizeof a->errors - a->errors_len;
    int    len = snprintf(a->errors + a->errors_len, capacity, "%s%.120s", a->errors_len > 0 ? "; " : "", text);

    a->errors_len += (size_t)len < capacity ? (size_t)len : capacity - 1;
}

/* The order brings the entries of one claim together. */
static bool on_entry(const hf_entry *entry, void *arg)
{
    admin   *a = arg;
    hf_entry own = *entry;

    if (!a->store->fenced) /* one server's fence means nothing for the others */
        own.fence = 0;
    own.votes = 1;
    a->listing.failed |= a->listing.count >= LISTED_MAX;
    return hf__listing_add_claim(&a->listing, &own, !own.held) != NULL;
}

static bool on_finding(const hf_finding *finding, void *arg)
{
    admin *a = arg;

    hf__report(&a->findings, finding->severity, finding->topic, "%s", finding->text);
    return !a->findings.stopped;
}

static int64_t server_deadline_us(const admin *a, int64_t now_us)
{
    bool    late = hf__server_is_skippable(a->server, now_us);
    int64_t deadline_us =
        hf__server_deadline_us(a->server, now_us, a->store->reply_timeout_ms * HF_US_PER_MS * (late ? 1 : 2));

    return MIN(deadline_us, a->request->deadline_us);
}

/* Each page counts as a reply, or a long listing would make its server look silent. */
static int64_t on_page(void *arg, int64_t examined)
{
    admin  *a = arg;
    int64_t deadline_us;

    hf__server_on_done(a->server, HF_OK, 0);
    deadline_us =
        hf__listing_next_page(&a->listing, a->request, (size_t)examined) ? server_deadline_us(a, hf__now_us()) : 0;
    hf__server_on_sent(a->server, hf__now_us());
    return deadline_us;
}

/* Runs the request on one server, using `one` as its copy. */
static void ask_server(admin *a, hf__server *server, hf_request *one)
{
    int64_t now_us = hf__now_us();

    a->server = server;
    *one = *a->request;
    one->driven = false;
    one->done = ignore_done;
    if (one->verb == HF_VERB_CHECK)
        one->check = (hf_check_part){.finding = on_finding, .arg = a};
    else if (one->verb == HF_VERB_LIST)
        one->list = (hf_list_part){.each = on_entry, .arg = a, .prefix = one->list.prefix, .next_page = on_page};
    one->deadline_us = server_deadline_us(a, now_us);
    hf__server_on_sent(server, now_us);
    a->findings.label = server->label;
    hf__redis_ops.begin(server->redis, one);
    a->findings.label = NULL;
    hf__server_on_done(server, one->status, one->deadline_us);
}

/* Returns true on success. */
static bool count_answer(admin *a, const hf_request *one)
{
    a->answered += one->status == HF_OK;
    if (one->status == HF_OK)
        a->request->deadline_us = hf__after_ms(hf__now_us(), a->store->base.env->server_timeout_ms);
    else
        add_error(a, one->err.text);
    if (one->status != HF_OK && one->status != HF_EUNREACHABLE) {
        a->refused++;
        a->refusal = one->status;
    }
    return one->status == HF_OK;
}

static bool call_server(admin *a, hf__server *server, hf_request *one)
{
    ask_server(a, server, one);
    return count_answer(a, one);
}

static int outcome(const admin *a)
{
    if (a->answered >= a->store->majority)
        return HF_OK;
    return hf__fail(&a->request->err, a->refused >= a->store->majority ? a->refusal : HF_ENOQUORUM,
                    "%zu of %zu Redis servers answered: %.300s", a->answered, a->store->count, a->errors);
}

/* ---- list ---- */

/* Finds the fence that a majority has. A server that granted late has drawn a fence of its own, higher or lower. */
static void vote_for_fence(hf__listed *item, int64_t fence)
{
    if (item->fence_lead < 0)
        item->entry.fence = fence;
    item->fence_lead += fence == item->entry.fence ? 1 : -1;
}

/* Merges two servers' entries for one claim: the earliest place and the longest lease. */
static void merge(hf_entry *into, const hf_entry *from)
{
    if (from->place > 0 && (into->place == 0 || from->place < into->place))
        into->place = from->place;
    if (from->holder.left_ms > into->holder.left_ms)
        into->holder.left_ms = from->holder.left_ms;
    if (into->holder.host[0] == '\0')
        into->holder = from->holder;
    into->detached |= from->detached;
    into->votes++;
}

static bool is_same_claim(const hf__listed *a, const hf__listed *b)
{
    return hf__listed_same_name(a, b) && a->entry.held == b->entry.held && strcmp(a->entry.claim, b->entry.claim) == 0;
}

static void merge_entries(hf__listing *listing)
{
    hf__listing_sort(listing);
    for (hf__listed *item = listing->items; item != NULL; item = item->next)
        while (item->next != NULL && is_same_claim(item, item->next)) {
            merge(&item->entry, &item->next->entry);
            vote_for_fence(item, item->next->entry.fence);
            hf__listing_remove(listing, item->next);
        }
}

/* A claim on a minority of the servers is left over from an attempt that is being undone. Servers that did not reply
 * are assumed to have the claim. The others are put in the order of their places. */
static void keep_majorities(admin *a)
{
    size_t silent = a->store->count - a->answered;

    for (hf__listed *item = a->listing.items, *next; item != NULL; item = next) {
        next = item->next;
        item->order = item->entry.place;
        if ((size_t)item->entry.votes + silent < a->store->majority)
            hf__listing_remove(&a->listing, item);
    }
}

static int list(admin *a)
{
    hf_request one;

    for (size_t i = 0; i < a->store->count && !a->listing.failed && !a->listing.stopped; i++) {
        call_server(a, &a->store->servers[i], &one);
        merge_entries(&a->listing);
    }
    keep_majorities(a);
    /* If memory has run out, the delivery says so, and not that servers are missing. */
    return hf__listing_deliver(&a->listing, a->request, a->listing.failed || a->listing.stopped ? HF_OK : outcome(a));
}

/* ---- break ---- */

typedef struct breaker {
    admin      admin;
    hf_request one;
    pthread_t  thread;
    bool       has_thread;
} breaker;

/* A thread hf-break removes a claim from one server, while one for each other server does the same there. */
static void *break_one(void *arg)
{
    breaker *b = arg;

    ask_server(&b->admin, b->admin.server, &b->one);
    return NULL;
}

/* All servers are asked at once. One after the other, a renewal would restore the claim behind the break. A claim on a
 * minority of the servers was not a lock. It is removed but not counted. */
static int break_all(admin *a)
{
    breaker *breakers = calloc(a->store->count, sizeof *breakers);
    int64_t  removed[HF__REDLOCK_SERVERS_MAX];
    size_t   count = 0;

    if (breakers == NULL)
        return hf__fail(&a->request->err, HF_EEXHAUSTED, "out of memory");
    for (size_t i = 0; i < a->store->count; i++) {
        breaker *b = &breakers[i];

        b->admin = (admin){.store = a->store, .request = a->request, .server = &a->store->servers[i]};
        b->has_thread = hf__thread_start(&b->thread, break_one, b, "hf-break") == 0;
        if (!b->has_thread)
            break_one(b);
    }
    for (size_t i = 0; i < a->store->count; i++)
        if (breakers[i].has_thread)
            pthread_join(breakers[i].thread, NULL);
    for (size_t i = 0; i < a->store->count; i++)
        if (count_answer(a, &breakers[i].one))
            removed[count++] = breakers[i].one.verdict.removed;
    free(breakers);
    a->request->verdict.removed = hf__votes_common(removed, count, a->store->count);
    return outcome(a);
}

/* ---- check ---- */

static void report_majority(admin *a, size_t voters)
{
    hf__redlock *store = a->store;
    size_t       spare = voters > store->majority ? voters - store->majority : 0;

    if (voters < store->majority)
        hf__report(&a->findings, HF_DANGER, "majority",
                   "%zu of %zu servers can vote, and %zu are needed: nothing can be locked; start the others, and wait "
                   "until they vote",
                   voters, store->count, store->majority);
    else
        hf__report(&a->findings, spare > 0 ? HF_FINE : HF_NOTABLE, "majority",
                   "%zu of %zu servers can vote, and %zu are needed: %zu more may fail", voters, store->count,
                   store->majority, spare);
    if (store->count % 2 == 0)
        hf__report(&a->findings, HF_NOTABLE, "servers", "%zu servers survive no more failures than %zu", store->count,
                   store->count - 1);
    if (store->durable)
        hf__report(
            &a->findings, HF_NOTABLE, "durable",
            "durable=yes: a server that restarts votes at once; that is safe only where each server keeps every write "
            "(appendfsync always)");
    hf__report(&a->findings, HF_FINE, "fence",
               store->fenced ? "fence=majority: grants carry a fence"
                             : "none: a guarded resource cannot use a fence to reject a late write");
}

static void report_skew(admin *a, uint16_t answered)
{
    int64_t     min = INT64_MAX, max = INT64_MIN;
    const char *ahead = "", *behind = "";

    for (size_t i = 0; i < a->store->count; i++) {
        int64_t offset_us = hf__multiplexer_offset_us(hf__redlock_server_mux(a->store->servers[i].redis));
        if ((answered & 1u << i) == 0)
            continue;
        if (offset_us < min) {
            min = offset_us;
            behind = a->store->servers[i].label;
        }
        if (offset_us > max) {
            max = offset_us;
            ahead = a->store->servers[i].label;
        }
    }
    if (min > max)
        return;
    if (max - min > HF__CLOCKS_APART_US)
        hf__report(&a->findings, HF_NOTABLE, "clocks",
                   "the servers' clocks are %.3f s apart: ahead is %.60s, behind %.60s", (double)(max - min) / 1e6,
                   ahead, behind);
    else
        hf__report(&a->findings, HF_FINE, "clocks", "the servers' clocks are %.3f s apart", (double)(max - min) / 1e6);
}

static int check(admin *a)
{
    hf__redlock *store = a->store;
    hf_request   one;
    uint16_t     answered = 0;
    size_t       voters = 0;
    char         reason[160];

    for (size_t i = 0; i < store->count && !a->findings.stopped; i++) {
        hf__server *server = &store->servers[i];
        if (!call_server(a, server, &one)) {
            hf__report(&a->findings, HF_DANGER, "server", "%.80s: %.180s; start it, or correct the URL", server->label,
                       one.err.text);
            continue;
        }
        answered |= (uint16_t)(1u << i);
        if (hf__server_votes(server, reason, sizeof reason))
            voters++;
        else
            hf__report(&a->findings, HF_NOTABLE, "vote", "%.80s %.160s", server->label, reason);
    }
    report_skew(a, answered);
    report_majority(a, voters);
    return HF_OK;
}

void hf__redlock_admin(hf__redlock *store, hf_request *request)
{
    admin a = {.store = store, .request = request};

    if (request->verb == HF_VERB_CHECK)
        a.findings = hf__findings_of(request);
    memset(&request->verdict, 0, sizeof request->verdict);
    request->status = request->verb == HF_VERB_LIST    ? list(&a)
                      : request->verb == HF_VERB_BREAK ? break_all(&a)
                                                       : check(&a);
    hf__redis_complete(request, request->status, NULL);
}
