/* SPDX-License-Identifier: MIT */
/* hf_list() and hf_break() on keys that only resemble locks, and the times that keys and waiters have left. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "stores/redis/fixture.h"

static hf_client *open_with_query(const char *options)
{
    char url[128];

    snprintf(url, sizeof(url), "%s%s", redis_url(server), options);
    return must_connect(url, TIMEOUT_MS, 0);
}

/* An idle lock leaves its fence behind: a string of 16 digits, which resembles another library's random token. */
static void the_plain_layout_does_not_mistake_a_fence_for_a_lock(void **state)
{
    hf_client *client = must_open(), *plain = open_with_query("?layout=plain");
    hf_lock   *lock = must_mutex(client, "job", NULL);
    int64_t    removed = 0, fence;

    (void)state;
    must_acquire(lock, 1000);
    must_release(lock);
    fence = redis_int(server, "GET redisson_lock_token:{job}");
    assert_int_equal(must_list(plain, NULL)->total, 0);
    hf_break(plain, "redisson_lock_token:{job}", NULL, &removed, NULL);
    assert_int_equal(removed, 0);
    assert_int_equal(redis_int(server, "GET redisson_lock_token:{job}"), fence);
    hf_free(lock);
    must_close(client);
    must_close(plain);
}

/* The names {q} and q share all keys except the main one. */
static void a_semaphore_in_braces_is_listed_by_its_own_name(void **state)
{
    static const char *const names[] = {"{q}", "q"};
    hf_client               *client = must_open();

    (void)state;
    for (int i = 0; i < 2; i++) {
        for (int kind = 0; kind < KIND_COUNT; kind++) {
            hf_lock           *lock = lock_of_kind(client, kind, names[i], 0);
            const seen_claims *seen;
            must_acquire(lock, 1000);
            seen = must_list(client, NULL);
            assert_int_equal(seen->total, 1);
            assert_string_equal(seen->of[0].name, names[i]);
            assert_int_equal(must_list(client, names[i])->total, 1);
            assert_int_equal(must_list(client, names[1 - i])->total, 0);
            assert_status(HF_OK, hf_break(client, names[1 - i], NULL, NULL, NULL));
            assert_int_equal(must_list(client, names[i])->held, 1);
            must_release(lock);
            hf_free(lock);
            redis_do(server, "FLUSHALL"); /* an idle semaphore leaves its count */
        }
    }
    must_close(client);
}

static void semaphore_keys_expire_within_fence_keep(void **state)
{
    hf_client  *client = open_with_query("?fence-keep=50s");
    hf_lock    *lock = must_semaphore(client, "kept", 3, HF_OPTIONS(.lease_ms = 10000));
    redisReply *keys;

    (void)state;
    must_acquire(lock, 1000);
    assert_status(HF_OK, hf_renew(lock, 20000, NULL));
    must_release(lock);
    keys = redis_query(server, "KEYS *kept*");
    assert_non_null(keys);
    assert_true(keys->elements > 0);
    for (size_t i = 0; i < keys->elements; i++)
        assert_in_range(redis_pttl(server, keys->element[i]->str), 1, 50000);
    freeReplyObject(keys);
    hf_free(lock);
    must_close(client);
}

static bool note_time_left(const hf_entry *entry, void *arg)
{
    if (!entry->held)
        *(int64_t *)arg = entry->holder.left_ms;
    return true;
}

/* `holdfast ls` shows it as LEFT. */
static void a_waiter_is_listed_with_its_remaining_time(void **state)
{
    hf_client *client = must_open(), *other = must_open();

    (void)state;
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_lock *held = lock_of_kind(client, conflicting(kind), "left", 20000);
        hf_lock *wanted = lock_of_kind(other, kind, "left", 20000);
        acquirer a;
        int64_t  left_ms = -1;
        must_acquire(held, 1000);
        acquirer_start(&a, wanted, 20000, 0);
        must_reach(client, "left", 1, 1);
        assert_status(HF_OK, hf_list(client, "left", note_time_left, &left_ms, NULL));
        assert_in_range(left_ms, 1, 20000);
        must_release(held);
        acquirer_join(&a);
        assert_status_err(HF_OK, a.status, &a.err);
        hf_free(held);
        hf_free(wanted);
    }
    must_close(client);
    must_close(other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(the_plain_layout_does_not_mistake_a_fence_for_a_lock),
        fixture_test(a_semaphore_in_braces_is_listed_by_its_own_name),
        fixture_test(semaphore_keys_expire_within_fence_keep),
        fixture_test(a_waiter_is_listed_with_its_remaining_time),
    };

    return cmocka_run_group_tests(tests, fixture_start, fixture_stop);
}
