/* SPDX-License-Identifier: MIT */
/* See calls.h. */
#include "stores/kubernetes/lease/calls.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/buffer.h"
#include "base/error.h"
#include "base/time/clock.h"
#include "stores/kubernetes/client/document.h"
#include "stores/kubernetes/client/rights.h"
#include "stores/kubernetes/lease/object.h"
#include "stores/shared/json.h"

#define PAGE "limit=200"

enum { FORBIDDEN = 403, NOT_FOUND = 404, CONFLICT = 409, GONE = 410, TOO_LARGE = 413, INVALID = 422 };

static bool succeeded(const hf__kube_reply *reply)
{
    return reply->code / 100 == 2;
}

/* The client has left the server's own words in *err. A refusal for which there is no advice may pass. */
static int refused(const hf__kube_reply *reply, int status, const char *advice, hf_error *err)
{
    hf_error server = *err;

    hf__fail(err, status, "%s%.250s", advice, server.text);
    err->sys = reply->code;
    return advice[0] == '\0' ? hf__error_set_temporary(err) : status;
}

/* After HF_OK the caller owns reply->body. */
static int call(hf__kube_client *client, const hf__kube_request *request, hf__kube_reply *reply, hf_error *err)
{
    int status = hf__kube_call(client, request, reply, err);

    if (status != HF_OK || reply->date_s > 0)
        return status;
    json_decref(reply->body);
    hf__fail(err, HF_EREFUSED,
             "the replies of %s have no Date header, by which leases expire; connect without the proxy that removes it",
             hf__kube_server(client));
    return succeeded(reply) ? HF_EREFUSED : hf__error_set_temporary(err); /* a proxy's own refusal has none */
}

static hf__server_time time_of(const hf__kube_reply *reply)
{
    return (hf__server_time){reply->date_s * HF_US_PER_S, reply->sent_us, reply->received_us};
}

/* A Lease without an annotation does not know its lock's name. */
static int read_named(hf__record *record, const json_t *lease, const char *name, hf_error *err)
{
    int status = lease != NULL ? hf__lease_read(record, lease, err) : HF_OK;

    snprintf(record->name, sizeof record->name, "%s", name);
    return status;
}

static hf__kube_request request_on(const char *lease_name, const char *method, hf__record_deadline deadline)
{
    return (hf__kube_request){method,
                              lease_name,
                              .deadline_us = deadline.at_us,
                              .purpose = deadline.until_us != NULL ? HF__KUBE_RENEW : HF__KUBE_LOCK,
                              .until_us = deadline.until_us,
                              .resend_ms = deadline.resend_ms};
}

/* A request that names no version is answered from the cluster's etcd, never from the server's cache. */
int hf__lease_get(hf__kube_client *client, const char *name, hf__record *record, hf__record_deadline deadline,
                  hf_error *err)
{
    char             lease_name[HF__LEASE_NAME_SIZE] = "";
    hf__kube_request request = request_on(lease_name, "GET", deadline);
    hf__kube_reply   reply;
    int              status;

    hf__lease_name(lease_name, name);
    status = call(client, &request, &reply, err);
    if (status != HF_OK)
        return status;
    record->time = time_of(&reply);
    if (succeeded(&reply) || reply.code == NOT_FOUND)
        status = read_named(record, succeeded(&reply) ? reply.body : NULL, name, err);
    else
        status = refused(&reply, HF_EREFUSED, "", err);
    json_decref(reply.body);
    return status;
}

/* Only a creation shows that the namespace is missing. A read gets the same answer as for a free name. */
static int put_refused(const hf__kube_reply *reply, bool creates, hf_error *err)
{
    if (reply->code == CONFLICT || (reply->code == NOT_FOUND && !creates))
        return reply->repeated ? HF__RECORD_REPEATED : HF__RECORD_CHANGED;
    if (reply->code == NOT_FOUND)
        return refused(reply, HF_EREFUSED, "create the namespace, or name another in the store's URL: ", err);
    if (reply->code == TOO_LARGE || (reply->code == INVALID && strstr(err->text, "Too long") != NULL))
        return refused(reply, HF_EEXHAUSTED,
                       "the Lease is too large; remove other programs' annotations from it: ", err);
    return refused(reply, HF_EREFUSED, "", err);
}

int hf__lease_put(hf__kube_client *client, const hf__record *record, const hf__moment *at, hf__record *stored,
                  hf__record_deadline deadline, hf_error *err)
{
    char             lease_name[HF__LEASE_NAME_SIZE];
    json_t          *lease = hf__lease_write(record, at);
    hf__kube_request request = request_on(lease_name, "PUT", deadline);
    hf__kube_reply   reply;
    int              status;

    if (lease == NULL)
        return hf__kube_no_memory(err);
    hf__lease_name(lease_name, record->name);
    request.query = "fieldManager=holdfast";
    request.body = lease;
    status = call(client, &request, &reply, err);
    json_decref(lease);
    if (status != HF_OK)
        return status;
    if (succeeded(&reply)) {
        stored->time = time_of(&reply);
        status = read_named(stored, reply.body, record->name, err);
    } else {
        status = put_refused(&reply, record->envelope == NULL, err);
    }
    json_decref(reply.body);
    return status;
}

int hf__lease_delete(hf__kube_client *client, const hf__record *record, int64_t deadline_us, hf_error *err)
{
    json_t *lease = json_loads(record->envelope, JSON_ALLOW_NUL, NULL);
    json_t *metadata = hf__json_get(lease, "metadata");
    json_t *options = json_pack("{s{sO sO}}", "preconditions", "uid", hf__json_get(metadata, "uid"), "resourceVersion",
                                hf__json_get(metadata, "resourceVersion"));
    const char      *lease_name = json_string_value(hf__json_get(metadata, "name"));
    hf__kube_request request = {"DELETE", lease_name, NULL, options, deadline_us, .purpose = HF__KUBE_SWEEP};
    hf__kube_reply   reply;
    int              status = options != NULL ? HF_OK : hf__kube_no_memory(err);

    if (status == HF_OK)
        status = call(client, &request, &reply, err);
    if (status == HF_OK)
        json_decref(reply.body);
    json_decref(options);
    json_decref(lease);
    return status;
}

/* ---- Listing ----------------------------------------------------------------------------------------------------- */

static void add_text(hf__buffer *query, const char *text)
{
    hf__buffer_add(query, text, strlen(text));
}

/* `token` continues a listing; it is NULL for the first page. */
static void build_query(hf__buffer *query, const char *selector, const char *token)
{
    query->len = 0;
    add_text(query, PAGE "&labelSelector=");
    add_text(query, selector);
    add_text(query, "&continue=");
    for (const char *c = token; c != NULL && *c != '\0'; c++) {
        char encoded[4];
        snprintf(encoded, sizeof encoded, "%%%02X", (unsigned char)*c);
        add_text(query, encoded);
    }
}

typedef struct listing {
    hf__kube_client   *client;
    int                purpose;
    hf__record_reader *reader;
    int64_t            timeout_ms;
    hf_error          *err;
    size_t             requests;
} listing;

/* Contract 25. The first request has only the reader's deadline. */
static int fetch(listing *l, const char *lease_name, const char *query, hf__kube_reply *reply)
{
    int64_t          deadline_us = l->requests++ > 0 ? hf__after_ms(hf__now_us(), l->timeout_ms) : 0;
    hf__kube_request request = {"GET", lease_name, query, .deadline_us = MAX(deadline_us, l->reader->deadline_us),
                                .purpose = l->purpose};

    return call(l->client, &request, reply, l->err);
}

/* Returns HF_CANCELLED if the reader wants no more. */
static int read_item(const listing *l, const hf__kube_reply *reply, const json_t *lease)
{
    hf__record record = {.time = time_of(reply)};
    int        status = hf__lease_read(&record, lease, l->err);

    if (status == HF_OK && !l->reader->each(l->reader, &record))
        status = HF_CANCELLED;
    hf__record_finish(&record);
    return status == HF_EREFUSED && l->reader->skips_unreadable ? HF_OK : status;
}

static int read_page(const listing *l, const hf__kube_reply *reply)
{
    const json_t *items = hf__json_get(reply->body, "items");
    int           status = HF_OK;

    if (!succeeded(reply))
        return refused(reply, reply->code == GONE ? HF_EUNREACHABLE : HF_EREFUSED, "", l->err);
    for (size_t i = 0; i < json_array_size(items) && status == HF_OK; i++)
        status = read_item(l, reply, json_array_get(items, i));
    return status;
}

static int list_pages(listing *l, const char *selector)
{
    hf__buffer query = {.bytes = NULL};
    int        status = HF_OK;

    build_query(&query, selector, NULL);
    for (bool more = true; more && status == HF_OK;) {
        hf__kube_reply reply;
        const char    *token;

        status = query.failed ? hf__kube_no_memory(l->err) : fetch(l, NULL, query.bytes, &reply);
        if (status != HF_OK)
            break;
        status = read_page(l, &reply);
        token = json_string_value(hf__json_get(hf__json_get(reply.body, "metadata"), "continue"));
        more = token != NULL && token[0] != '\0';
        build_query(&query, selector, token);
        json_decref(reply.body);
    }
    hf__buffer_finish(&query);
    return status;
}

static int list_one(listing *l, const char *lease_name)
{
    hf__kube_reply reply;
    int            status = fetch(l, lease_name, NULL, &reply);

    if (status != HF_OK)
        return status;
    if (succeeded(&reply))
        status = read_item(l, &reply, reply.body);
    else if (reply.code != NOT_FOUND)
        status = refused(&reply, HF_EREFUSED, "", l->err);
    json_decref(reply.body);
    return status;
}

/* The server has forbidden the list. That refusal stands unless the login's Roles name their Leases. */
static int list_named(listing *l)
{
    json_t  *names;
    hf_error ignored;
    int      status = HF_OK;

    if (hf__kube_named_leases(l->client, &names, l->timeout_ms, &ignored) != HF_OK || names == NULL)
        return HF_EREFUSED;
    while (json_object_size(names) > 0 && status == HF_OK) {
        const char *name = json_object_iter_key(json_object_iter(names));
        status = list_one(l, name);
        json_object_del(names, name);
    }
    json_decref(names);
    return status;
}

int hf__lease_list(hf__kube_client *client, hf__record_reader *reader, int64_t timeout_ms, hf_error *err)
{
    listing l = {client, HF__KUBE_INSPECT, reader, timeout_ms, err};
    int     status = list_pages(&l, "");

    if (status == HF_EREFUSED && err->sys == FORBIDDEN)
        status = list_named(&l);
    return status == HF_CANCELLED ? HF_OK : status;
}

int hf__lease_select(hf__kube_client *client, const char *selector, hf__record_reader *reader, hf_error *err)
{
    int status = list_pages(&(listing){client, HF__KUBE_SWEEP, reader, .err = err}, selector);

    return status == HF_CANCELLED ? HF_OK : status;
}

int hf__lease_server_time(hf__kube_client *client, hf__server_time *time, int64_t deadline_us, hf_error *err)
{
    hf__kube_reply reply;
    int status = call(client, &(hf__kube_request){"GET", .deadline_us = deadline_us, .path = "/version"}, &reply, err);

    if (status != HF_OK)
        return status;
    *time = time_of(&reply);
    json_decref(reply.body);
    return HF_OK;
}

/* ---- Watching ---------------------------------------------------------------------------------------------------- */

/* The stream names no version, so none can be too old, or too new after a restore. It begins with the present one. */
hf__kube_watch *hf__lease_watch(hf__kube_client *client, const char *name)
{
    char lease_name[HF__LEASE_NAME_SIZE], query[HF__LEASE_NAME_SIZE + 40];

    if (name == NULL)
        return hf__kube_watch_new(client, "fieldSelector=");
    hf__lease_name(lease_name, name);
    snprintf(query, sizeof query, "fieldSelector=metadata.name%%3D%s", lease_name);
    return hf__kube_watch_new(client, query);
}

/* Leaves the record empty if it is unreadable. Its waiters learn that from their next attempts. */
static int read_event(hf__record *record, const char *type, const json_t *object)
{
    hf__record deleted = {.count = 0};
    hf_error   err;
    int        status;

    if (type == NULL || strcmp(type, "ERROR") == 0) /* such as 410 Gone */
        return HF_EUNREACHABLE;
    status = hf__lease_read(record, object, &err);
    if (status == HF_OK && strcmp(type, "DELETED") != 0)
        return HF_OK;
    if (status == HF_OK) {
        strcpy(deleted.name, record->name);
        deleted.serial = record->serial;
    }
    hf__record_finish(record);
    *record = deleted;
    return status == HF_EEXHAUSTED ? status : HF_OK;
}

int hf__lease_watch_next(hf__kube_watch *watch, hf__record *record, int64_t until_us)
{
    hf_error err;
    json_t  *event = NULL;
    int      status = hf__kube_watch_next(watch, until_us, &event, &err);

    if (status == HF_OK && event != NULL)
        status = read_event(record, json_string_value(hf__json_get(event, "type")), hf__json_get(event, "object"));
    json_decref(event);
    return status;
}
