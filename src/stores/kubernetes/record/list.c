/* SPDX-License-Identifier: MIT */
/* See list.h. A claim is listed until this client can prove that it has expired. */
#include "stores/kubernetes/record/list.h"

#include <string.h>

#include "base/error.h"
#include "base/id.h"
#include "stores/kubernetes/record/names.h"
#include "stores/shared/listing.h"

#define RECORDS_PER_DEADLINE 100

typedef struct collector {
    hf__record_reader reader;
    hf__record_store *store;
    hf_request       *request;
    hf__listing       listing;
    size_t            examined;
} collector;

static void add_claim(collector *c, const hf__record *record, const hf__record_claim *claim, const hf__moment *at)
{
    hf_entry entry = {.name = record->name,
                      .name_len = strlen(record->name),
                      .kind = claim->kind,
                      .mode = claim->mode,
                      .held = claim->held,
                      .weight = claim->weight,
                      .limit = claim->limit,
                      .fence = claim->ticket,
                      .holder = claim->holder,
                      .detached = claim->detached};

    entry.holder.left_ms = hf__term_left_ms(&claim->term, at);
    hf__id_hex(&claim->id, entry.claim);
    hf__listing_add_claim(&c->listing, &entry, claim->ticket);
}

static void add_mark(collector *c, const hf__record *record, const hf__moment *at)
{
    hf_mark mark = record->mark.info;

    mark.name = record->name;
    mark.name_len = strlen(record->name);
    mark.holder.left_ms = hf__term_left_ms(&record->mark_term, at);
    hf__listing_add_mark(&c->listing, &mark);
}

static void add_record(collector *c, hf__record *record)
{
    hf__moment at;

    hf__known_names_start_timers(c->store, record);
    at = hf__moment_now(&record->time, c->store->skew_ms);
    hf__record_expire(record, &at);
    if (c->request->verb == HF_VERB_LIST_MARKS && record->has_mark)
        add_mark(c, record, &at);
    for (size_t i = 0; c->request->verb == HF_VERB_LIST && i < record->count; i++)
        if (record->claims[i].held || record->claims[i].state == HF__CLAIM_LIVE)
            add_claim(c, record, &record->claims[i], &at);
}

/* The server's order is not that of the names, so nothing is delivered before the end. */
static bool read_record(hf__record_reader *reader, hf__record *record)
{
    collector *c = (collector *)reader;

    if (hf__listing_wants(c->request, record->name, strlen(record->name)))
        add_record(c, record);
    if (++c->examined % RECORDS_PER_DEADLINE == 0 &&
        !hf__listing_next_page(&c->listing, c->request, RECORDS_PER_DEADLINE))
        return false;
    reader->deadline_us = c->request->deadline_us;
    return true;
}

static int add_name(collector *c, hf_request *request)
{
    hf__known_name *name = hf__known_name_enter(c->store, request->name, request->name_len);
    hf__record      record = {.count = 0};
    int             status;

    if (name == NULL)
        return hf__fail(&request->err, HF_EEXHAUSTED, "out of memory for a name");
    status = hf__known_name_read(c->store, name, &record, (hf__record_deadline){request->deadline_us}, &request->err);
    if (status == HF_OK)
        add_record(c, &record);
    hf__record_finish(&record);
    hf__known_name_leave(c->store, name);
    return status;
}

int hf__record_list(hf__record_store *store, hf_request *request)
{
    collector c = {{read_record, request->deadline_us}, .store = store, .request = request};
    int       status =
        request->name != NULL ? add_name(&c, request) : store->backend->list(&store->base, &c.reader, &request->err);

    return hf__listing_deliver(&c.listing, request, status);
}
