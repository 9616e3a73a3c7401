/* SPDX-License-Identifier: MIT */
/* See object.h. A record's envelope is the Lease as it was read, so a write keeps the fields of others. */
#include "stores/kubernetes/lease/object.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/id.h"
#include "base/name.h"
#include "base/sha256.h"
#include "base/time/clock.h"
#include "base/time/date.h"
#include "stores/kubernetes/record/format.h"
#include "stores/shared/json.h"

#define RECORD_KEY "holdfast/record"
#define HOLDER_KEY "holdfast/holder" /* the holderIdentity that Holdfast wrote; any other is foreign */

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyz0123456789"
#define HASH_MARK ".hf-"
#define READABLE_MAX 40 /* characters of a lock's name in a Lease name with a hash */
#define IDLE_S 600      /* a Lease stays this long after its last claim or mark */
#define SERIAL_MAX INT64_C(4000000000000000)

static const char *text_at(const json_t *object, const char *key)
{
    const char *text = json_string_value(hf__json_get(object, key));

    return text != NULL ? text : "";
}

static hf_id hash_of(const char *text)
{
    unsigned char digest[HF_SHA256_SIZE];
    hf_id         id;

    hf__sha256(text, strlen(text), digest);
    memcpy(id.bytes, digest, sizeof id.bytes);
    return id;
}

/* ---- Names ------------------------------------------------------------------------------------------------------- */

static bool ends_like_a_hash(const char *name)
{
    const char *last = strrchr(name, '.');

    return last != NULL && strncmp(last, HASH_MARK, strlen(HASH_MARK)) == 0 &&
           strlen(last) == strlen(HASH_MARK) + HF_ID_HEX - 1;
}

void hf__lease_name(char lease_name[HF__LEASE_NAME_SIZE], const char *name)
{
    char   readable[READABLE_MAX + 1], hex[HF_ID_HEX];
    size_t len = 0;
    hf_id  hash;

    if (hf__kube_is_name(name) && !ends_like_a_hash(name)) {
        strcpy(lease_name, name);
        return;
    }
    for (const char *c = name; *c != '\0' && len < READABLE_MAX; c++) {
        char lower = *c >= 'A' && *c <= 'Z' ? (char)(*c - 'A' + 'a') : *c;
        if (strchr(ALPHANUMERIC, lower) != NULL)
            readable[len++] = lower;
        else if (len > 0 && readable[len - 1] != '-')
            readable[len++] = '-';
    }
    readable[len - (len > 0 && readable[len - 1] == '-')] = '\0';
    hash = hash_of(name);
    hf__id_hex(&hash, hex);
    snprintf(lease_name, HF__LEASE_NAME_SIZE, "%s" HASH_MARK "%s", len > 0 ? readable : "lock", hex);
}

/* ---- Times ------------------------------------------------------------------------------------------------------- */

/* Whole seconds since 1970, or 0. The server writes all times in UTC. */
static int64_t parse_time(const char *text)
{
    int year, month, day, hour, minute, second;

    if (sscanf(text, "%4d-%2d-%2dT%2d:%2d:%2d", &year, &month, &day, &hour, &minute, &second) != 6 || year <= 1970 ||
        month < 1 || month > 12)
        return 0;
    return hf__utc_seconds((hf__date){year, month, day}, hour, minute, second);
}

/* The server insists on six decimals. */
static json_t *time_text(int64_t us)
{
    int      second = (int)(us / HF_US_PER_S % HF_DAY_S);
    hf__date date = hf__date_of(us / HF_US_PER_S / HF_DAY_S);
    char     text[96];

    snprintf(text, sizeof text, "%04d-%02d-%02dT%02d:%02d:%02d.%06dZ", date.year, date.month, date.day, second / 3600,
             second / 60 % 60, second % 60, (int)(us % HF_US_PER_S));
    return json_string(text);
}

/* ---- Reading ----------------------------------------------------------------------------------------------------- */

/* When the server last saw the holder or its renewTime change, at the latest; or HF_NEVER_US. The value of renewTime is
 * from the holder's clock, and so proves nothing. */
static int64_t renewed_by_us(const json_t *metadata)
{
    const json_t *managers = hf__json_get(metadata, "managedFields");
    int64_t       latest_s = 0;
    bool          known = false;

    for (size_t i = 0; i < json_array_size(managers); i++) {
        const json_t *manager = json_array_get(managers, i);
        const json_t *fields = hf__json_get(hf__json_get(manager, "fieldsV1"), "f:spec");
        int64_t       changed_s = parse_time(text_at(manager, "time"));
        known = known || (hf__json_get(fields, "f:renewTime") != NULL && changed_s > 0);
        if (hf__json_get(fields, "f:renewTime") != NULL || hf__json_get(fields, "f:holderIdentity") != NULL)
            latest_s = MAX(latest_s, changed_s);
    }
    return known ? (latest_s + 1) * HF_US_PER_S : HF_NEVER_US;
}

static bool add_foreign_holder(hf__record *record, const json_t *metadata, const json_t *spec)
{
    int64_t   duration_s = json_integer_value(hf__json_get(spec, "leaseDurationSeconds"));
    hf__term  term = {.span_ms = MIN(MAX(duration_s, 0), INT32_MAX) * 1000};
    hf_holder holder = {.since_ms = parse_time(text_at(spec, "acquireTime")) * 1000};
    char     *text = json_dumps(spec, JSON_COMPACT | JSON_SORT_KEYS);
    hf_id     id;

    if (text == NULL)
        return false;
    id = hash_of(text);
    free(text);
    term.expires_us = term.likely_us = hf__after_ms(renewed_by_us(metadata), term.span_ms);
    snprintf(holder.host, sizeof holder.host, "%s", text_at(spec, "holderIdentity"));
    return hf__record_add_foreign(record, &id, &term, &holder);
}

/* Versions are numbers on every known server. Some hosted ones count nanoseconds, which would not fit a fence. */
static int64_t serial_of(const json_t *metadata)
{
    int64_t serial = strtoll(text_at(metadata, "resourceVersion"), NULL, 10);

    return serial > SERIAL_MAX ? serial / 1000 : MAX(serial, 0);
}

/* The server keeps managedFields if a write omits them. */
static char *envelope_of(const json_t *lease)
{
    json_t *copy = json_deep_copy(lease), *metadata = hf__json_get(copy, "metadata");
    char   *text;

    json_object_del(metadata, "managedFields");
    json_object_del(hf__json_get(metadata, "annotations"), RECORD_KEY);
    text = json_dumps(copy, JSON_COMPACT);
    json_decref(copy);
    return text;
}

static int read_annotation(hf__record *record, const char *lease_name, const char *text)
{
    char expected[HF__LEASE_NAME_SIZE];
    int  status = hf__record_parse(record, text);

    if (status != HF_OK)
        return status;
    hf__lease_name(expected, record->name);
    return record->name[0] != '\0' && strcmp(expected, lease_name) == 0 ? HF_OK : HF_EREFUSED;
}

int hf__lease_read(hf__record *record, const json_t *lease, hf_error *err)
{
    const json_t *metadata = hf__json_get(lease, "metadata"), *spec = hf__json_get(lease, "spec");
    const json_t *annotations = hf__json_get(metadata, "annotations");
    const char   *lease_name = text_at(metadata, "name"), *text = text_at(annotations, RECORD_KEY);
    const char   *holder = text_at(spec, "holderIdentity");
    bool          ours = text[0] != '\0' && strcmp(holder, text_at(annotations, HOLDER_KEY)) == 0;
    int           status;

    if (!hf__kube_is_name(lease_name) || !json_is_object(spec) || text_at(metadata, "uid")[0] == '\0' ||
        text_at(metadata, "resourceVersion")[0] == '\0')
        return hf__fail(err, HF_EREFUSED, "the server's reply is no Lease; is it a Kubernetes API server?");
    strcpy(record->name, lease_name);
    record->serial = serial_of(metadata);
    status = text[0] != '\0' ? read_annotation(record, lease_name, text) : HF_OK;
    if (status == HF_EREFUSED)
        return hf__fail(err, HF_EREFUSED,
                        "the annotation " RECORD_KEY " of the Lease %s is damaged, copied from another Lease, or from "
                        "a newer Holdfast; upgrade, or delete the Lease while nobody uses it",
                        lease_name);
    if (status != HF_OK || (holder[0] != '\0' && !ours && !add_foreign_holder(record, metadata, spec)) ||
        (record->envelope = envelope_of(lease)) == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a Lease");
    return HF_OK;
}

/* ---- Writing. The functions return 0, or -1 if memory has run out. ----------------------------------------------- */

static json_t *member_object(json_t *object, const char *key)
{
    if (!json_is_object(hf__json_get(object, key)))
        json_object_set_new(object, key, json_object());
    return hf__json_get(object, key);
}

/* A PUT with a version and no uid creates the Lease, or fails if it exists. A Role can allow it by name. */
static json_t *new_lease(const hf__record *record)
{
    char lease_name[HF__LEASE_NAME_SIZE];

    hf__lease_name(lease_name, record->name);
    return json_pack("{s{ss ss s{ss}}}", "metadata", "name", lease_name, "resourceVersion", "1", "labels",
                     HF__LEASE_IDLE_LABEL, "");
}

static json_t *identity_of(const hf__record_claim *claim)
{
    const hf_holder *holder = &claim->holder;
    char             host[sizeof holder->host], program[sizeof holder->program], hex[HF_ID_HEX], text[160];

    hf__id_hex(&claim->id, hex);
    snprintf(text, sizeof text, "%s_%s_%" PRId64 "_%.8s",
             hf__name_show(holder->host, strlen(holder->host), host, sizeof host),
             hf__name_show(holder->program, strlen(holder->program), program, sizeof program), holder->pid, hex);
    return json_string(text);
}

/* client-go restarts its timer only if `spec` has changed, and compares times in whole seconds. So it may count from an
 * earlier write that shows the same second. That write is at most missed_us older. */
static int64_t duration_s(const hf__record *record, const hf__moment *at)
{
    int64_t missed_us = at->latest_us - at->earliest_us + HF_US_PER_S + at->skew_us, longest_ms = 0;

    for (size_t i = 0; i < record->count; i++)
        if (record->claims[i].held)
            longest_ms = MAX(longest_ms, hf__term_at_most_ms(&record->claims[i].term, at));
    return MIN((longest_ms + missed_us / HF_US_PER_MS + 999) / 1000, INT32_MAX);
}

static int write_holder(json_t *spec, json_t *annotations, const hf__record_claim *first, const hf__record *record,
                        const hf__moment *at)
{
    json_int_t transitions = json_integer_value(hf__json_get(spec, "leaseTransitions"));
    json_t    *identity = identity_of(first);
    int        failed = 0;

    if (!json_equal(identity, hf__json_get(spec, "holderIdentity"))) {
        failed |= json_object_set_new(spec, "acquireTime", time_text(at->earliest_us));
        failed |= json_object_set_new(spec, "leaseTransitions", json_integer(MIN(transitions, INT32_MAX - 1) + 1));
    }
    failed |= json_object_set_new(spec, "renewTime", time_text(at->earliest_us));
    failed |= json_object_set_new(spec, "leaseDurationSeconds", json_integer(duration_s(record, at)));
    failed |= json_object_set(annotations, HOLDER_KEY, identity);
    return failed | json_object_set_new(spec, "holderIdentity", identity);
}

/* A foreign holder's `spec` stays as it is, and its Lease is no longer Holdfast's to delete. */
static int write_spec(json_t *lease, json_t *annotations, const hf__record *record, const hf__moment *at)
{
    json_t                 *spec = member_object(lease, "spec");
    const hf__record_claim *first = NULL;

    for (size_t i = 0; i < record->count && first == NULL; i++)
        if (record->claims[i].held)
            first = &record->claims[i];
    json_object_del(annotations, HOLDER_KEY);
    if (first == NULL)
        return json_object_set_new(spec, "holderIdentity", json_string(""));
    if (first->state != HF__CLAIM_FOREIGN)
        return write_holder(spec, annotations, first, record, at);
    json_object_del(hf__json_get(hf__json_get(lease, "metadata"), "labels"), HF__LEASE_IDLE_LABEL);
    return 0;
}

static int write_label(json_t *labels, const hf__record *record, const hf__moment *at)
{
    int64_t last_us = MAX(at->latest_us, record->has_mark ? record->mark_term.expires_us : 0);
    char    text[24];

    if (hf__json_get(labels, HF__LEASE_IDLE_LABEL) == NULL)
        return 0;
    for (size_t i = 0; i < record->count; i++)
        last_us = MAX(last_us, record->claims[i].term.expires_us);
    snprintf(text, sizeof text, "%" PRId64, last_us / HF_US_PER_S + IDLE_S);
    return json_object_set_new(labels, HF__LEASE_IDLE_LABEL, json_string(text));
}

json_t *hf__lease_write(const hf__record *record, const hf__moment *at)
{
    json_t *lease = record->envelope != NULL ? json_loads(record->envelope, JSON_ALLOW_NUL, NULL) : new_lease(record);
    json_t *metadata = hf__json_get(lease, "metadata"), *annotations = member_object(metadata, "annotations");
    char   *text = hf__record_format(record);
    int     failed = json_object_set_new(annotations, RECORD_KEY, json_string(text));

    free(text);
    failed |= json_object_set_new(lease, "apiVersion", json_string("coordination.k8s.io/v1"));
    failed |= json_object_set_new(lease, "kind", json_string("Lease"));
    failed |= write_spec(lease, annotations, record, at);
    failed |= write_label(hf__json_get(metadata, "labels"), record, at);
    if (failed == 0)
        return lease;
    json_decref(lease);
    return NULL;
}
