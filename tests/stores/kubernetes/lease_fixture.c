/* SPDX-License-Identifier: MIT */
/* See lease_fixture.h. */
#include "lease_fixture.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/time/clock.h"
#include "base/url/url.h"
#include "stores/kubernetes/record/state.h"

extern const hf_store_ops hf__kubernetes_ops;

suite_spec                lease_spec = {"kubernetes", &hf__kubernetes_ops, .server_timeout_ms = WAIT_MS};
hf__kube_client          *admin;
party                    *a, *b;
hf__record_backend        spied;
const hf__record_backend *real;
atomic_int                reads, writes, watches;
atomic_llong              wall_offset_us, stopped_us;

static json_t *last_lease;

static int64_t read_us(clockid_t clock)
{
    struct timespec now;

    clock_gettime(clock, &now);
    return now.tv_sec * HF_US_PER_S + now.tv_nsec / 1000;
}

static int64_t test_now_us(void)
{
    return stopped_us != 0 ? stopped_us : read_us(CLOCK_BOOTTIME);
}

static int64_t test_wall_us(void)
{
    return read_us(CLOCK_REALTIME) + wall_offset_us;
}

static int count_get(hf_store *store, const char *name, hf__record *record, hf__record_deadline deadline, hf_error *err)
{
    reads++;
    return real->get(store, name, record, deadline, err);
}

static int count_put(hf_store *store, const hf__record *record, const hf__moment *at, hf__record *stored,
                     hf__record_deadline deadline, hf_error *err)
{
    writes++;
    return real->put(store, record, at, stored, deadline, err);
}

static void *count_watch(hf_store *store, const char *name)
{
    watches++;
    return real->watch_open(store, name);
}

int lease_case_begin(void **state)
{
    hf__record_store *store;

    (void)state;
    a = party_open(&lease_spec, "a");
    b = party_open(&lease_spec, "b");
    store = (hf__record_store *)party_store(a);
    real = store->backend;
    spied = *real;
    spied.get = count_get;
    spied.put = count_put;
    spied.watch_open = count_watch;
    store->backend = &spied;
    reads = writes = watches = 0;
    return 0;
}

int lease_case_end(void **state)
{
    (void)state;
    wall_offset_us = stopped_us = 0;
    party_close(a);
    party_close(b);
    return 0;
}

int lease_tests_run(int argc, char **argv, const struct CMUnitTest *tests, size_t count)
{
    static const hf__clock clock = {test_now_us, test_wall_us};
    hf_url                 url;
    hf_error               err;
    int                    failed;

    hf__clock_replace(&clock);
    if (argc != 2 || hf__url_parse(&url, argv[1], &err) != HF_OK ||
        hf__kube_client_open(&admin, &url, NULL, &err) != HF_OK)
        return 2;
    lease_spec.url = argv[1];
    failed = _cmocka_run_group_tests(argv[0], tests, count, NULL, NULL);
    json_decref(last_lease);
    hf__kube_client_close(admin);
    hf__url_finish(&url);
    return failed != 0;
}

/* Leaves the reply in last_lease, and returns its code. */
static int call(const char *method, const char *name, const json_t *body)
{
    hf__kube_request request = {method, name, body != NULL ? "fieldManager=other" : NULL, body, ends_after(WAIT_MS)};
    hf__kube_reply   reply;
    hf_error         err;

    if (hf__kube_call(admin, &request, &reply, &err) != HF_OK || (reply.code >= 300 && reply.code != 404))
        fail_msg("%s failed: %s", method, err.text);
    json_decref(last_lease);
    last_lease = reply.body;
    return reply.code;
}

json_t *lease_get(const char *name)
{
    return call("GET", name, NULL) == 200 ? last_lease : NULL;
}

void lease_edit(const char *name, const char *format, ...)
{
    json_t *lease = json_incref(lease_get(name)), *changes;
    bool    exists = lease != NULL;
    char   *text;
    va_list args;

    va_start(args, format);
    assert_true(vasprintf(&text, format, args) > 0);
    va_end(args);
    for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    changes = json_loads(text, JSON_ALLOW_NUL, NULL);
    if (!exists)
        lease = json_pack("{s{ss}}", "metadata", "name", name);
    assert_int_equal(json_object_update_recursive(lease, changes), 0);
    assert_int_equal(call(exists ? "PUT" : "POST", exists ? name : NULL, lease), exists ? 200 : 201);
    json_decref(lease);
    json_decref(changes);
    free(text);
}

void lease_delete(const char *name)
{
    assert_int_equal(call("DELETE", name, NULL), 200);
}

json_t *lease_member(const char *name, const char *first, const char *second, const char *third)
{
    json_t *member = json_object_get(json_object_get(lease_get(name), first), second);

    return third != NULL ? json_object_get(member, third) : member;
}

const char *lease_holder(const char *name)
{
    return json_string_value(lease_member(name, "spec", "holderIdentity", NULL));
}

hf_claim mutex_claim(const char *name, int64_t lease_ms)
{
    hf_claim claim = claim_first(&kind_mutex, name);

    claim.lease_ms = lease_ms;
    return claim;
}

int one_shot(const char *name)
{
    party   *p = party_open(&lease_spec, "one-shot");
    hf_claim claim = mutex_claim(name, LONG_MS);
    int      answer = attempt(p, &claim, false).answer;

    if (answer == HF_GRANTED)
        release(p, &claim);
    party_close(p);
    return answer;
}

void must_fail(party *p, hf_claim *claim, int status, const char *words)
{
    hf_request request = {.verb = HF_VERB_ATTEMPT, .claim = claim, .attempt.queue = true};

    party_request(p, &request);
    if (request.status != status || strstr(request.err.text, words) == NULL)
        fail_msg("status %d, '%s'; expected %d, '%s'", request.status, request.err.text, status, words);
}
