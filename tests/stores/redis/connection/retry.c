/* SPDX-License-Identifier: MIT */
/*
 * A connection breaks during a call while the server is up. The client resends the request within the call's
 * timeout, and the caller sees no error. If the first copy arrives later, it has no effect.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "stores/redis/fixture.h"

/* Resets the connection in place of the next reply. */
static void lose_next_reply(void)
{
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .times = 1, .end = PROXY_RST});
}

/* Delivers the request that the proxy holds, and waits until the server has run it. */
static void deliver_first_copy(void)
{
    int64_t before = scripts_run(server);

    proxy_release(server_proxy);
    assert_soon(scripts_run(server) > before);
}

static void a_connection_lost_during_a_call_fails_no_call(void **state)
{
    hf_client *client = open_proxied();
    hf_error   err;

    (void)state;
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_lock *lock = lock_of_kind(client, kind, "again", 30000);
        must_acquire(lock, 2000);
        must_release(lock);
        lose_next_reply();
        assert_status_err(HF_OK, hf_acquire(lock, HF_NOWAIT, NULL, &err), &err);
        lose_next_reply();
        assert_status_err(HF_OK, hf_renew(lock, 30000, &err), &err);
        lose_next_reply();
        assert_status_err(HF_OK, hf_release(lock, &err), &err);
        must_be_free("again");
        hf_free(lock);
    }
    must_close(client);
}

static void a_connection_lost_while_locks_are_listed_fails_no_list(void **state)
{
    hf_client *client = open_proxied();
    hf_lock   *lock = lock_of_kind(client, KIND_MUTEX, "listed", 30000);

    (void)state;
    must_acquire(lock, 2000);
    for (int i = 0; i < 4; i++) {
        lose_next_reply();
        assert_int_equal(must_list(client, i % 2 == 0 ? "listed" : NULL)->held, 1);
    }
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

/* The connections break faster than the client's rate limit allows it to reconnect. */
static void connections_that_break_often_fail_no_call(void **state)
{
    hf_client *client = open_proxied();
    hf_lock   *lock = lock_of_kind(client, KIND_MUTEX, "often", 30000);
    hf_error   err;

    (void)state;
    for (int i = 0; i < 12; i++) {
        proxy_drop(server_proxy, PROXY_RST);
        assert_status_err(HF_OK, hf_acquire(lock, HF_NOWAIT, NULL, &err), &err);
        lose_next_reply();
        assert_status_err(HF_OK, hf_release(lock, &err), &err);
    }
    hf_free(lock);
    must_close(client);
}

/* The first copy of the attempt arrives after the second was granted and released. */
static void an_attempt_that_was_sent_twice_leaves_no_lock_behind(void **state)
{
    hf_client *client = open_proxied();

    (void)state;
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_lock *lock = lock_of_kind(client, kind, "twice", 30000);
        acquirer a;
        must_acquire(lock, 2000);
        must_release(lock);
        int rule =
            proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = "twice", .times = 1});
        acquirer_start(&a, lock, HF_NOWAIT, 0);
        assert_true(proxy_await(server_proxy, rule, 1, SOON_MS));
        proxy_drop_clients(server_proxy, PROXY_RST);
        acquirer_join(&a);
        assert_status_err(HF_OK, a.status, &a.err);
        assert_int_equal(a.released, HF_OK);
        must_be_free("twice");
        deliver_first_copy();
        must_be_free("twice");
        proxy_remove(server_proxy, rule);
        hf_free(lock);
    }
    must_close(client);
}

/* The second copy of the attempt is refused, and the name is free when the first copy arrives. */
static void an_attempt_that_was_refused_by_its_second_copy_is_not_granted_later(void **state)
{
    hf_client *client = open_proxied(), *other = must_open();

    (void)state;
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_lock *lock = lock_of_kind(client, kind, "later", 30000);
        hf_lock *holder = lock_of_kind(other, conflicting(kind), "later", 30000);
        acquirer a;
        must_acquire(holder, 2000);
        int rule =
            proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = "later", .times = 1});
        acquirer_start(&a, lock, HF_NOWAIT, 0);
        assert_true(proxy_await(server_proxy, rule, 1, SOON_MS));
        proxy_drop_clients(server_proxy, PROXY_RST);
        acquirer_join(&a);
        assert_true(a.status == HF_BUSY || a.status == HF_EUNREACHABLE);
        must_release(holder);
        deliver_first_copy();
        must_be_free("later");
        proxy_remove(server_proxy, rule);
        hf_free(lock);
        hf_free(holder);
    }
    must_close(client);
    must_close(other);
}

/* Some managed clusters send this error while they move a slot. */
static void a_non_local_key_error_is_retried(void **state)
{
    static const char error[] = "-ERR Script attempted to access a non local key in a cluster node\r\n";
    hf_client        *client = open_proxied();
    hf_lock          *lock = must_mutex(client, "moving", NULL);
    proxy_rule        inject = {
        .way = PROXY_DOWN, .what = PROXY_REPLACE, .with = error, .with_len = sizeof(error) - 1, .times = 1};

    (void)state;
    int rule = proxy_add(server_proxy, &inject);
    must_acquire(lock, SOON_MS);
    assert_int_equal(proxy_hits(server_proxy, rule), 1);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(a_connection_lost_during_a_call_fails_no_call),
        fixture_test(a_connection_lost_while_locks_are_listed_fails_no_list),
        fixture_test(connections_that_break_often_fail_no_call),
        fixture_test(an_attempt_that_was_sent_twice_leaves_no_lock_behind),
        fixture_test(an_attempt_that_was_refused_by_its_second_copy_is_not_granted_later),
        fixture_test(a_non_local_key_error_is_retried),
    };

    return cmocka_run_group_tests(tests, fixture_start, fixture_stop);
}
