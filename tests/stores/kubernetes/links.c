/* SPDX-License-Identifier: MIT */
/* A real API server behind a link that is slow, dead or cut. */
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/time/clock.h"
#include "base/url/url.h"
#include "lease_fixture.h"
#include "lib/kube_server.h"
#include "lib/proxy.h"

#define HOUR_MS 3600000
#define TIMEOUT_MS 3000

static proxy *line;
static party *far;
static char   far_url[KUBE_URL_SIZE];

static int connect_far(void **state)
{
    static suite_spec spec;
    const char       *host = strstr(lease_spec.url, "//") + 2, *path = strchr(host, '/');
    char              upstream[64];

    snprintf(upstream, sizeof upstream, "%.*s", (int)(path - host), host);
    line = proxy_start(upstream);
    snprintf(far_url, sizeof far_url, "kubernetes://127.0.0.1:%d%s", proxy_port(line), path);
    spec = lease_spec;
    spec.url = far_url;
    far = party_open(&spec, "far");
    ((hf_store_env *)(uintptr_t)party_store(far)->env)->server_timeout_ms = TIMEOUT_MS;
    return lease_case_begin(state);
}

static int disconnect_far(void **state)
{
    party_close(far);
    proxy_end(line);
    return lease_case_end(state);
}

static void delay_replies(int64_t delay_ms)
{
    proxy_add(line, &(proxy_rule){PROXY_DOWN, PROXY_DELAY, .delay_ms = delay_ms});
}

static int renew_patiently(hf_claim *claim)
{
    hf_renewal renewal = {claim, HOUR_MS};
    hf_request request = {.verb = HF_VERB_RENEW, .renew.renewals = &renewal, .renew.count = 1};

    request.deadline_us = ends_after(TIMEOUT_MS);
    request.renew.useful_until_us = ends_after(2 * WAIT_MS);
    must_succeed(far, &request);
    return renewal.answer;
}

static void a_slow_renewal_counts(void **state)
{
    hf_claim claim = mutex_claim("slow", HOUR_MS);

    (void)state;
    must_grant(far, &claim);
    delay_replies(TIMEOUT_MS + 500);
    assert_int_equal(renew_patiently(&claim), HF_RENEWAL_RENEWED);
}

static void a_renewal_leaves_a_dead_connection(void **state)
{
    hf_claim claim = mutex_claim("dead", HOUR_MS);

    (void)state;
    one_shot(claim.name); /* or the sweep would add a connection */
    must_grant(far, &claim);
    for (int way = PROXY_UP; way <= PROXY_DOWN; way++) {
        int rule = proxy_add(line, &(proxy_rule){way, PROXY_SWALLOW, .times = 1});
        assert_int_equal(renew_patiently(&claim), HF_RENEWAL_RENEWED);
        assert_int_equal(proxy_hits(line, rule), 1);
    }
}

static atomic_bool overlapped;

static int put_slowly(hf_store *store, const hf__record *record, const hf__moment *at, hf__record *stored,
                      hf__record_deadline deadline, hf_error *err)
{
    static atomic_int running;

    if (running++ > 0)
        overlapped = true;
    sleep_ms(1000);
    running--;
    return real->put(store, record, at, stored, deadline, err);
}

static void slow_renewals_run_side_by_side(void **state)
{
    hf_claim   claims[] = {mutex_claim("side-a", HOUR_MS), mutex_claim("side-b", HOUR_MS)};
    hf_renewal renewals[] = {{&claims[0], HOUR_MS}, {&claims[1], HOUR_MS}};

    (void)state;
    must_grant(a, &claims[0]);
    must_grant(a, &claims[1]);
    ((hf_store_env *)(uintptr_t)party_store(a)->env)->server_timeout_ms = TIMEOUT_MS;
    spied.put = put_slowly;
    renew(a, &claims[0], HOUR_MS);
    must_succeed(a, &(hf_request){.verb = HF_VERB_RENEW, .renew.renewals = renewals, .renew.count = 2});
    assert_true(overlapped);
}

static void *request_from_far(void *request)
{
    party_request(far, request);
    return NULL;
}

/* The request frees the name. Its reply is lost, and many writes follow before libcurl repeats it. */
static void lose_the_reply(hf_request *request, hf_claim *successor)
{
    pthread_t thread;
    int       rule = proxy_add(line, &(proxy_rule){PROXY_DOWN, PROXY_HOLD});

    request->deadline_us = ends_after(4 * WAIT_MS);
    assert_int_equal(pthread_create(&thread, NULL, request_from_far, request), 0);
    assert_true(proxy_await(line, rule, 1, WAIT_MS));
    for (int i = 0; i <= HF__RECORD_WRITES; i++)
        must_grant(b, successor);
    proxy_clear(line);
    proxy_drop(line, PROXY_FIN);
    pthread_join(thread, NULL);
}

static void a_release_whose_reply_is_lost_reports_no_loss(void **state)
{
    hf_claim   claim = mutex_claim("released", HOUR_MS), successor = claim_new_id(claim);
    hf_request request = {.verb = HF_VERB_RELEASE, .claim = &claim};

    (void)state;
    one_shot(claim.name);
    must_grant(far, &claim);
    lose_the_reply(&request, &successor);
    assert_int_equal(request.status, HF_OK);
    assert_true(request.verdict.found);
}

static void a_break_whose_reply_is_lost_spares_the_next_holder(void **state)
{
    hf_claim   claim = mutex_claim("broken", HOUR_MS), successor = claim_new_id(claim);
    hf_request request = {.verb = HF_VERB_BREAK, .name = claim.name, .name_len = claim.name_len};

    (void)state;
    one_shot(claim.name);
    must_grant(far, &claim);
    lose_the_reply(&request, &successor);
    assert_int_equal(request.status, HF_EUNREACHABLE);
    assert_true(holds_claim(b, &successor, true));
}

static bool ignore_finding(const hf_finding *finding, void *arg)
{
    (void)finding, (void)arg;
    return true;
}

static void a_check_goes_on_while_replies_arrive(void **state)
{
    (void)state;
    delay_replies(300);
    must_succeed(
        far,
        &(hf_request){.verb = HF_VERB_CHECK, .check.finding = ignore_finding, .deadline_us = ends_after(TIMEOUT_MS)});
}

static void a_break_goes_on_while_replies_arrive(void **state)
{
    hf_claim   claim = mutex_claim("distant", HOUR_MS);
    hf_request request = {.verb = HF_VERB_BREAK, .name = claim.name, .name_len = claim.name_len};

    (void)state;
    must_grant(b, &claim);
    delay_replies(TIMEOUT_MS / 2 + 50);
    request.deadline_us = ends_after(TIMEOUT_MS);
    must_succeed(far, &request);
    assert_int_equal(request.verdict.removed, 1);
}

/* Returns how many connections the request has opened. */
static int64_t connections_for(hf__kube_client *client, int purpose)
{
    hf__kube_request request = {"GET", "none", .deadline_us = ends_after(WAIT_MS), .purpose = purpose};
    hf__kube_reply   reply;
    hf_error         err;
    int64_t          before = proxy_get_stats(line).accepted;

    assert_int_equal(hf__kube_call(client, &request, &reply, &err), HF_OK);
    json_decref(reply.body);
    return proxy_get_stats(line).accepted - before;
}

static void the_sweep_leaves_a_connection_to_the_locks(void **state)
{
    hf__kube_client *client;
    hf_url           url;
    hf_error         err;

    (void)state;
    assert_int_equal(hf__url_parse(&url, far_url, &err), HF_OK);
    assert_int_equal(hf__kube_client_open(&client, &url, NULL, &err), HF_OK);
    assert_int_equal(connections_for(client, HF__KUBE_LOCK), 1);
    assert_int_equal(connections_for(client, HF__KUBE_SWEEP), 1);
    assert_int_equal(connections_for(client, HF__KUBE_SWEEP), 0);
    hf__kube_client_close(client);
    hf__url_finish(&url);
}

#define CASE(run) cmocka_unit_test_setup_teardown(run, connect_far, disconnect_far)

int main(int argc, char **argv)
{
    static const struct CMUnitTest tests[] = {
        CASE(a_slow_renewal_counts),
        CASE(a_renewal_leaves_a_dead_connection),
        CASE(slow_renewals_run_side_by_side),
        CASE(a_release_whose_reply_is_lost_reports_no_loss),
        CASE(a_break_whose_reply_is_lost_spares_the_next_holder),
        CASE(a_check_goes_on_while_replies_arrive),
        CASE(a_break_goes_on_while_replies_arrive),
        CASE(the_sweep_leaves_a_connection_to_the_locks),
    };

    return lease_tests_run(argc, argv, tests, sizeof tests / sizeof tests[0]);
}
