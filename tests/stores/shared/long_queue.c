/* SPDX-License-Identifier: MIT */
/* A waiter far back renews its place without reading the queue (contract 34). The argument is a server's URL. */
#include <stdio.h>
#include <string.h>

#include "core/stores.h"
#include "lib/apitest.h"
#include "lib/proxy.h"
#include "stores/conformance/suite.h"

#define WAITERS 80
#define NEAR 64 /* the core lets only later waiters stay */
#define SHORT_QUEUE 5
#define LONG_QUEUE 50
#define SAMPLES 5
#define LEASE_MS 600000
#define PATIENCE_MS 60000

static proxy     *relay;
static suite_spec direct, relayed;

/* The least of a few samples, because the client also sends keepalives and polls. */
static int64_t bytes_to_stay(party *p, hf_claim *claim)
{
    int64_t least = INT64_MAX;

    must_wait(p, claim);
    for (int i = 0; i < SAMPLES; i++) {
        hf_request request = {.verb = HF_VERB_ATTEMPT, .claim = claim, .attempt.queue = true, .attempt.may_stay = true};
        int64_t    bytes = -proxy_get_stats(relay).bytes[PROXY_DOWN];
        must_succeed(p, &request);
        assert_int_equal(request.verdict.answer, HF_REFUSED);
        bytes += proxy_get_stats(relay).bytes[PROXY_DOWN];
        least = bytes < least ? bytes : least;
    }
    return least;
}

static void must_not_grow(const suite_kind *kind)
{
    party      *others = party_open(&direct, "others"), *measured = party_open(&relayed, "measured");
    const char *name = fresh_name();
    hf_claim    claims[LONG_QUEUE + 1];
    int64_t     in_short = 0;

    for (int i = 0; i <= LONG_QUEUE; i++) {
        claims[i] = i == 0 ? claim_first(kind, name) : claim_second(kind, name);
        claims[i].lease_ms = LEASE_MS;
        if (i == SHORT_QUEUE)
            in_short = bytes_to_stay(measured, &claims[i]);
        else if (i == LONG_QUEUE)
            assert_in_range(bytes_to_stay(measured, &claims[i]), 1, in_short * 3 / 2);
        else
            attempt(others, &claims[i], true);
    }
    party_close(measured);
    party_close(others);
}

static void the_reply_does_not_grow_with_the_queue(void **state)
{
    (void)state;
    for (size_t i = 0; i < suite_kind_count; i++)
        if (!suite_kinds[i].fair && suite_kinds[i].first_mode != HF_MODE_SHARED)
            must_not_grow(&suite_kinds[i]);
}

static void must_queue(acquirer *waiter, hf_client *client)
{
    int64_t until_ms = now_ms() + PATIENCE_MS;

    acquirer_start(waiter, must_mutex(client, "long", NULL), LEASE_MS, 0);
    for (; hf_wait_status(waiter->lock, NULL) != HF_BUSY; sleep_ms(1))
        assert_true(now_ms() < until_ms);
}

/* A waiter that has stayed does not know its place. */
static int count_stayed(const acquirer *waiters)
{
    int      count = 0;
    hf_error err;

    for (int i = NEAR; i < WAITERS; i++) {
        if (hf_wait_status(waiters[i].lock, &err) != HF_BUSY)
            continue;
        assert_string_equal(err.holder.note, "the holder");
        count += strstr(err.text, "in the queue") == NULL;
    }
    return count;
}

static void waiters_that_stay_know_the_holder_and_keep_their_order(void **state)
{
    static acquirer waiters[WAITERS];
    hf_client      *front = must_open(), *back = must_open_with(HF_CLIENT_OPTIONS(.watchdog_ms = 12000));
    hf_lock        *holder = must_mutex(front, "long", HF_OPTIONS(.note = "the holder"));
    int64_t         fence = must_acquire(holder, PATIENCE_MS).fence;

    (void)state;
    for (int i = 0; i < WAITERS; i++)
        must_queue(&waiters[i], i < NEAR ? front : back);
    for (int64_t until_ms = now_ms() + PATIENCE_MS; count_stayed(waiters) < (WAITERS - NEAR) / 2; sleep_ms(50))
        assert_true(now_ms() < until_ms);
    hf_free(holder);
    for (int i = 0; i < WAITERS; i++) {
        acquirer_join(&waiters[i]);
        assert_status_err(HF_OK, waiters[i].status, &waiters[i].err);
        assert_true(waiters[i].grant.fence > fence);
        fence = waiters[i].grant.fence;
        hf_free(waiters[i].lock);
    }
    must_close(front);
    must_close(back);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_reply_does_not_grow_with_the_queue),
        cmocka_unit_test(waiters_that_stay_know_the_holder_and_keep_their_order),
    };
    const char *host = argc == 2 ? strstr(argv[1], "127.0.0.1:") : NULL;
    static char scheme[32], address[32], url[300];
    hf_error    err;
    int         status;

    if (host == NULL || sscanf(argv[1], "%31[a-z]", scheme) != 1 || sscanf(host, "%31[0-9.:]", address) != 1)
        return 2;
    test_url = argv[1];
    relay = proxy_start(address);
    snprintf(url, sizeof url, "%.*s127.0.0.1:%d%s", (int)(host - test_url), test_url, proxy_port(relay),
             host + strlen(address));
    direct = relayed = (suite_spec){.store = scheme, .ops = hf__store_find(scheme, &err, &status), .url = test_url};
    relayed.url = url;
    status = cmocka_run_group_tests_name("a long queue", tests, NULL, NULL);
    proxy_end(relay);
    return status;
}
