/* SPDX-License-Identifier: MIT */
/*
 * Rule 3 of the store contract, tested on the wire. The proxy holds a request back and resets its connection. The
 * claim carries on over another connection, and then the proxy delivers the old request. A late attempt must find
 * its id dead, a late renewal must revive nothing, and a late release must not affect the next holder.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/time/clock.h"
#include "lib/proxy.h"
#include "lib/redis_server.h"
#include "stores/conformance/suite.h"

extern const hf_store_ops hf__redis_ops;

static redis_server *server;
static proxy        *server_proxy; /* between the client under test and the server */
static suite_spec    proxied, direct;

static int start_server(void **state)
{
    static char url[64];

    (void)state;
    server = redis_start(NULL);
    server_proxy = proxy_start(redis_upstream(server));
    snprintf(url, sizeof url, "redis://127.0.0.1:%d", proxy_port(server_proxy));
    proxied = (suite_spec){"redis", &hf__redis_ops, url};
    direct = (suite_spec){"redis", &hf__redis_ops, redis_url(server)};
    return 0;
}

static int stop_server(void **state)
{
    (void)state;
    proxy_end(server_proxy);
    redis_end(server);
    return 0;
}

/* ---- requests that the proxy holds back ---- */

typedef struct background_request {
    party      *p;
    hf_request  request;
    pthread_t   thread;
    atomic_bool done;
} background_request;

static int copies; /* how many copies of the last request the proxy holds */

static void *send_request(void *arg)
{
    background_request *s = arg;

    party_request(s->p, &s->request);
    atomic_store(&s->done, true);
    return NULL;
}

/*
 * Sends the request on another thread. The proxy holds back each copy and resets its connection, so the store must
 * report an unknown outcome. The request's deadline is far away: only later operations on the claim can stop the
 * server from running it.
 */
static void hold_back(party *p, const hf_request *request)
{
    background_request s = {.p = p, .request = *request};
    int rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = "the-late-name"});

    s.request.deadline_us = hf__after_ms(hf__now_us(), 20000);
    assert_int_equal(pthread_create(&s.thread, NULL, send_request, &s), 0);
    for (copies = 0; !atomic_load(&s.done);) {
        if (!proxy_await(server_proxy, rule, copies + 1, 20))
            continue;
        proxy_drop_clients(server_proxy, PROXY_RST);
        copies++;
    }
    assert_true(copies > 0);
    pthread_join(s.thread, NULL);
    if (request->verb == HF_VERB_RENEW) {
        assert_int_equal(request->renew.renewals[0].answer, HF_RENEWAL_UNKNOWN);
    } else {
        assert_int_equal(s.request.status, HF_EUNREACHABLE);
        assert_true(s.request.err.text[0] != '\0');
    }
    proxy_remove(server_proxy, rule);
}

/* Delivers the held copies, and waits until the server has run all of them. */
static void deliver(void)
{
    int64_t before = redis_calls(server, "evalsha") + redis_calls(server, "eval");

    proxy_release(server_proxy);
    for (int i = 0; i < 1000 && redis_calls(server, "evalsha") + redis_calls(server, "eval") < before + copies; i++)
        sleep_ms(5);
    assert_int_equal(redis_calls(server, "evalsha") + redis_calls(server, "eval"), before + copies);
}

static void assert_free(party *p, const suite_kind *kind)
{
    hf_claim probe = claim_first(kind, "the-late-name");

    if (kind->kind == HF_KIND_RW)
        probe.mode = HF_MODE_EXCLUSIVE;
    assert_holds(p, "the-late-name", 0, 0);
    must_grant(p, &probe);
    release(p, &probe);
    assert_holds(p, "the-late-name", 0, 0);
}

typedef struct scenario {
    party   *a, *b;
    hf_claim one;
} scenario;

static scenario scenario_begin(const suite_kind *kind)
{
    scenario s = {party_open(&proxied, "a"), party_open(&direct, "b"), claim_first(kind, "the-late-name")};
    hf_claim warm = claim_first(kind, "warm");

    redis_do(server, "FLUSHALL");
    must_grant(s.a, &warm); /* caches the scripts, so that each request is one command */
    assert_int_equal(renew(s.a, &warm, LONG_MS), HF_RENEWAL_RENEWED);
    release(s.a, &warm);
    return s;
}

static void scenario_end(scenario *s)
{
    proxy_clear(server_proxy);
    proxy_drop(server_proxy, PROXY_FIN);
    party_close(s->a);
    party_close(s->b);
}

static bool release_unanswered(party *p, hf_claim *claim)
{
    hf_request request = {.verb = HF_VERB_RELEASE, .claim = claim, .release.unanswered = true};

    request.deadline_us = hf__after_ms(hf__now_us(), 20000); /* no earlier than the attempt's deadline */
    party_request(p, &request);
    assert_int_equal(request.status, HF_OK);
    return request.verdict.found;
}

/* ---- attempts ---- */

static void attempt_after_its_release(const suite_kind *kind)
{
    scenario   s = scenario_begin(kind);
    hf_request request = {.verb = HF_VERB_ATTEMPT, .claim = &s.one, .attempt.queue = true};

    hold_back(s.a, &request);
    assert_holds(s.b, "the-late-name", 0, 0);
    must_grant(s.a, &s.one); /* repeated */
    assert_true(release_unanswered(s.a, &s.one));
    deliver();
    assert_free(s.b, kind);
    scenario_end(&s);
}

static void attempt_after_a_release_that_found_nothing(const suite_kind *kind)
{
    scenario   s = scenario_begin(kind);
    hf_request request = {.verb = HF_VERB_ATTEMPT, .claim = &s.one, .attempt.queue = true};

    hold_back(s.a, &request);
    assert_false(release_unanswered(s.a, &s.one));
    deliver();
    assert_free(s.b, kind);
    scenario_end(&s);
}

/* The claim is still in use. The late attempt finds its grant, and creates no second grant or fence. */
static void attempt_during_its_grant(const suite_kind *kind)
{
    scenario   s = scenario_begin(kind);
    hf_request request = {.verb = HF_VERB_ATTEMPT, .claim = &s.one, .attempt.queue = true};

    hold_back(s.a, &request);
    int64_t fence = must_grant(s.a, &s.one);
    deliver();
    assert_holds(s.b, "the-late-name", 1, 0);
    assert_int_equal(must_grant(s.a, &s.one), fence);
    assert_true(release(s.a, &s.one).found);
    assert_free(s.b, kind);
    scenario_end(&s);
}

/* The late attempt must leave no queue entry. */
static void attempt_of_a_waiter_that_gave_up(const suite_kind *kind)
{
    scenario   s = scenario_begin(kind);
    hf_claim   holder = claim_first(kind, "the-late-name");
    hf_request request = {.verb = HF_VERB_ATTEMPT, .claim = &s.one, .attempt.queue = true};

    s.one.mode = kind->second_mode;
    must_grant(s.b, &holder);
    hold_back(s.a, &request);
    assert_false(release_unanswered(s.a, &s.one));
    deliver();
    assert_holds(s.b, "the-late-name", 1, 0);
    assert_true(release(s.b, &holder).found);
    assert_free(s.b, kind);
    scenario_end(&s);
}

/* The server rejects the attempt by its deadline alone. No release is needed. */
static void attempt_after_its_deadline(const suite_kind *kind)
{
    scenario   s = scenario_begin(kind);
    hf_request late = {.verb = HF_VERB_ATTEMPT, .claim = &s.one, .attempt.queue = true};
    proxy_rule fault = {.way = PROXY_UP, .what = PROXY_HOLD, .match = "the-late-name", .times = 1};
    int        rule = proxy_add(server_proxy, &fault);

    late.deadline_us = hf__after_ms(hf__now_us(), 1200);
    party_request(s.a, &late);
    assert_int_equal(late.status, HF_EUNREACHABLE);
    assert_true(proxy_await(server_proxy, rule, 1, 10000));
    copies = proxy_hits(server_proxy, rule);
    assert_int_equal(copies, 1);
    sleep_ms(200); /* the store's estimate of the server's clock is not exact */
    deliver();
    assert_free(s.b, kind);
    scenario_end(&s);
}

/* ---- renewals and releases ---- */

static void renewal_after_the_release(const suite_kind *kind)
{
    scenario   s = scenario_begin(kind);
    hf_renewal renewal = {.claim = &s.one, .lease_ms = LONG_MS, .answer = 77};
    hf_request request = {.verb = HF_VERB_RENEW, .renew.renewals = &renewal, .renew.count = 1};

    must_grant(s.a, &s.one);
    hold_back(s.a, &request);
    assert_true(release(s.a, &s.one).found);
    deliver();
    assert_free(s.b, kind);
    scenario_end(&s);
}

static void release_during_the_next_grant(const suite_kind *kind)
{
    scenario   s = scenario_begin(kind);
    hf_claim   next = claim_first(kind, "the-late-name");
    hf_request request = {.verb = HF_VERB_RELEASE, .claim = &s.one};

    must_grant(s.a, &s.one);
    hold_back(s.a, &request);
    assert_true(release(s.a, &s.one).found);
    must_grant(s.b, &next);
    int64_t pttl = redis_pttl(server, "the-late-name");
    deliver();
    assert_true(holds_claim(s.b, &next, true));
    assert_true(redis_pttl(server, "the-late-name") > pttl - 5000);
    assert_true(release(s.b, &next).found);
    assert_free(s.b, kind);
    scenario_end(&s);
}

/* ---- every scenario with every kind of lock ---- */

static void each_kind(void (*run)(const suite_kind *))
{
    for (size_t i = 0; i < suite_kind_count; i++) {
        print_message("           %s\n", suite_kinds[i].name);
        run(&suite_kinds[i]);
    }
}

#define EACH_KIND(what)                                                                                                \
    static void harmless_late_##what(void **state)                                                                     \
    {                                                                                                                  \
        (void)state;                                                                                                   \
        each_kind(what);                                                                                               \
    }

EACH_KIND(attempt_after_its_release)
EACH_KIND(attempt_after_a_release_that_found_nothing)
EACH_KIND(attempt_during_its_grant)
EACH_KIND(attempt_of_a_waiter_that_gave_up)
EACH_KIND(attempt_after_its_deadline)
EACH_KIND(renewal_after_the_release)
EACH_KIND(release_during_the_next_grant)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(harmless_late_attempt_after_its_release),
        cmocka_unit_test(harmless_late_attempt_after_a_release_that_found_nothing),
        cmocka_unit_test(harmless_late_attempt_during_its_grant),
        cmocka_unit_test(harmless_late_attempt_of_a_waiter_that_gave_up),
        cmocka_unit_test(harmless_late_attempt_after_its_deadline),
        cmocka_unit_test(harmless_late_renewal_after_the_release),
        cmocka_unit_test(harmless_late_release_during_the_next_grant),
    };
    return cmocka_run_group_tests_name("redis, late", tests, start_server, stop_server);
}
