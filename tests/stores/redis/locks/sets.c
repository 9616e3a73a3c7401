/* SPDX-License-Identifier: MIT */
/* The members of a set share one script on a single server, if all of them are free. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "stores/redis/fixture.h"

typedef struct set {
    hf_lock *all;
    size_t   count;
    hf_lock *members[];
} set;

static set *set_new(hf_client *client, size_t count, const hf_options *options)
{
    set *made = calloc(1, sizeof *made + count * sizeof made->members[0]);
    char name[32];

    made->count = count;
    for (size_t i = 0; i < count; i++) {
        snprintf(name, sizeof name, "item:%04zu", i);
        made->members[i] = must_mutex(client, name, options);
    }
    assert_status(HF_OK, hf_all(&made->all, made->members, count, nullptr, nullptr));
    return made;
}

static void set_free(set *s)
{
    hf_free(s->all);
    for (size_t i = 0; i < s->count; i++)
        hf_free(s->members[i]);
    free(s);
}

static void take_and_release(set *s)
{
    must_acquire(s->all, HF_NOWAIT);
    must_release(s->all);
}

static void a_pair_is_two_scripts_and_each_name_has_its_key_and_fence(void **)
{
    hf_client *client = must_open(), *other = must_open();
    set       *s = set_new(client, 100, HF_OPTIONS(.note = "stocktaking"));
    int64_t    last_fence = 0;

    take_and_release(s);
    for (int pair = 0; pair < 3; pair++) {
        redis_reset_stats(server);
        must_acquire(s->all, HF_NOWAIT);
        assert_int_equal(scripts_run(server), 1);
        const seen_claims *seen = must_list(other, "item:0042");
        assert_int_equal(seen->held, 1);
        assert_string_equal(seen->of[0].note, "stocktaking");
        assert_true(seen->of[0].fence > last_fence);
        last_fence = seen->of[0].fence;
        must_hold(other, nullptr, 100, 0);
        redis_reset_stats(server);
        must_release(s->all);
        assert_int_equal(scripts_run(server), 1);
        must_hold(other, nullptr, 0, 0);
    }
    set_free(s);
    must_close(client);
    must_close(other);
}

static void a_taken_member_is_named_and_its_release_wakes_both_ways(void **)
{
    hf_client *client = must_open(), *other = must_open();
    set       *s = set_new(client, 10, nullptr);
    hf_lock   *member = must_mutex(other, "item:0007", nullptr);
    acquirer   a;
    hf_error   err;

    must_acquire(member, HF_NOWAIT);
    assert_status(HF_BUSY, hf_acquire(s->all, HF_NOWAIT, nullptr, &err));
    assert_non_null(strstr(err.text, "item:0007"));
    assert_int_not_equal(err.holder.pid, 0);
    must_hold(other, nullptr, 1, 0);
    must_release(member);
    must_acquire(s->all, HF_NOWAIT);
    acquirer_start(&a, member, SOON_MS, 0);
    must_reach(client, "item:0007", 1, 1);
    must_release(s->all);
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    hf_free(member);
    set_free(s);
    must_close(client);
    must_close(other);
}

static void one_of_two_callers_that_do_not_wait_gets_the_set(void **)
{
    hf_client *clients[] = {must_open(), must_open()};
    set       *sets[] = {set_new(clients[0], 600, nullptr), set_new(clients[1], 600, nullptr)};
    acquirer   a[2];

    for (int round = 0; round < 10; round++) {
        for (int i = 0; i < 2; i++)
            acquirer_start(&a[i], sets[i]->all, HF_NOWAIT, 0);
        for (int i = 0; i < 2; i++)
            acquirer_join(&a[i]);
        assert_true(a[0].status == HF_OK || a[1].status == HF_OK);
    }
    for (int i = 0; i < 2; i++) {
        set_free(sets[i]);
        must_close(clients[i]);
    }
}

static void a_lost_reply_changes_no_outcome(void **)
{
    static const proxy_rule lose_reply = {.way = PROXY_DOWN, .what = PROXY_CUT, .times = 1};
    hf_client              *client = open_proxied(), *other = must_open();
    set                    *s = set_new(client, 20, nullptr);

    take_and_release(s);
    int rule = proxy_add(server_proxy, &lose_reply);
    must_acquire(s->all, HF_NOWAIT);
    assert_int_equal(proxy_hits(server_proxy, rule), 1);
    must_hold(other, nullptr, 20, 0);
    must_release(s->all);
    must_acquire(s->all, HF_NOWAIT);
    rule = proxy_add(server_proxy, &lose_reply);
    must_release(s->all);
    assert_int_equal(proxy_hits(server_proxy, rule), 1);
    must_hold(other, nullptr, 0, 0);
    set_free(s);
    must_close(client);
    must_close(other);
}

static void a_late_copy_takes_no_released_member(void **)
{
    hf_client *client = open_proxied(), *other = must_open();
    set       *s = set_new(client, 20, nullptr);
    acquirer   a;

    take_and_release(s);
    int rule =
        proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = "item:", .times = 1});
    acquirer_start(&a, s->all, SOON_MS, 0);
    assert_true(proxy_await(server_proxy, rule, 1, SOON_MS));
    proxy_drop_clients(server_proxy, PROXY_RST);
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    redis_reset_stats(server);
    proxy_release(server_proxy);
    assert_soon(scripts_run(server) > 0);
    must_hold(other, nullptr, 0, 0);
    set_free(s);
    must_close(client);
    must_close(other);
}

static void a_broken_member_is_reported_at_the_release(void **)
{
    hf_client *client = must_open();
    set       *s = set_new(client, 5, nullptr);
    hf_error   err;

    must_acquire(s->all, HF_NOWAIT);
    redis_do(server, "DEL item:0003");
    assert_status(HF_LOST, hf_release(s->all, &err));
    assert_non_null(strstr(err.text, "item:0003"));
    must_hold(client, nullptr, 0, 0);
    set_free(s);
    must_close(client);
}

/* The proxy stands in for one that has several shards behind it. */
static void a_server_that_refuses_the_script_gets_the_members_one_by_one(void **)
{
    static const char refusal[] = "*3\r\n$4\r\nEVAL\r\n$37\r\nreturn redis.error_reply('CROSSSLOT')\r\n$1\r\n0\r\n";
    hf_client        *client = open_proxied(), *other = must_open();
    set              *s = set_new(client, 3, nullptr);

    take_and_release(s);
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP,
                                          .what = PROXY_REPLACE,
                                          .match = "item:0002",
                                          .times = 1,
                                          .with = refusal,
                                          .with_len = sizeof refusal - 1});
    for (int pair = 0; pair < 2; pair++) {
        must_acquire(s->all, HF_NOWAIT);
        must_hold(other, nullptr, 3, 0);
        must_release(s->all);
    }
    redis_reset_stats(server);
    take_and_release(s);
    assert_int_equal(scripts_run(server), 6);
    set_free(s);
    must_close(client);
    must_close(other);
}

/* One request for each 64 names would take 79 round trips of 200 ms, which is more than the server timeout. */
static void thousands_of_free_names_need_no_wait_far_from_the_server(void **)
{
    hf_client *client = must_connect(proxied_url(), 12000, 60000);
    set       *s = set_new(client, 5000, HF_OPTIONS(.lease_ms = 60000));

    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_DELAY, .delay_ms = 200});
    must_acquire(s->all, HF_NOWAIT);
    assert_status(HF_OK, hf_renew(s->all, 600000, nullptr));
    assert_true(redis_pttl(server, "item:0000") > 500000 && redis_pttl(server, "item:4999") > 500000);
    must_release(s->all);
    must_hold(client, nullptr, 0, 0);
    set_free(s);
    must_close(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(a_pair_is_two_scripts_and_each_name_has_its_key_and_fence),
        fixture_test(a_taken_member_is_named_and_its_release_wakes_both_ways),
        fixture_test(one_of_two_callers_that_do_not_wait_gets_the_set),
        fixture_test(a_lost_reply_changes_no_outcome),
        fixture_test(a_late_copy_takes_no_released_member),
        fixture_test(a_broken_member_is_reported_at_the_release),
        fixture_test(a_server_that_refuses_the_script_gets_the_members_one_by_one),
        fixture_test(thousands_of_free_names_need_no_wait_far_from_the_server),
    };

    return cmocka_run_group_tests_name("redis, sets", tests, fixture_start, fixture_stop);
}
