/* SPDX-License-Identifier: MIT */
/* What marks and detached grants need on Redis beyond the store contract. */
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "stores/redis/fixture.h"

#define HOUR_MS 3600000

static hf_lock *must_once(hf_client *client, const char *name)
{
    hf_lock *lock;

    assert_status(HF_OK, hf_once(&lock, client, name, FOR_A_DAY(.tries = 1), NULL, NULL));
    return lock;
}

static void must_do(hf_client *client, const char *name)
{
    hf_lock *lock = must_once(client, name);

    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_OK, hf_complete(lock, name, strlen(name), NULL));
    assert_status(HF_DONE, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    assert_int_equal(hf_result(lock, NULL, 0), strlen(name));
    hf_free(lock);
}

static bool append_name(const hf_mark *mark, void *arg)
{
    strncat(arg, mark->name, mark->name_len);
    strcat(arg, " ");
    return true;
}

static void names_that_share_their_other_keys_have_separate_marks(void **state)
{
    hf_client *client = must_open();
    char       names[64] = "";

    (void)state;
    must_do(client, "a");
    must_do(client, "{a}");
    must_do(client, "{a}:");
    assert_status(HF_OK, hf_list_marks(client, NULL, append_name, names, NULL));
    assert_string_equal(names, "a {a} {a}: ");
    must_hold(client, NULL, 0, 0);
    must_close(client);
}

static void each_step_of_once_is_one_script(void **state)
{
    hf_client *client = must_open();

    (void)state;
    must_do(client, "loads the scripts");
    redis_reset_stats(server);
    must_do(client, "counted");
    assert_int_equal(scripts_run(server), 4); /* grant, count of the try, completion, answer from the mark */
    must_close(client);
}

static void lose_next_reply(void)
{
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .times = 1});
}

static void lost_replies_change_no_outcome(void **state)
{
    hf_client *client = open_proxied();
    hf_lock   *done = must_once(client, "done"), *broken = must_once(client, "broken");

    (void)state;
    must_do(client, "loads the scripts");
    lose_next_reply();
    must_acquire(done, SOON_MS);
    lose_next_reply();
    assert_status(HF_OK, hf_complete(done, NULL, 0, NULL));

    must_acquire(broken, SOON_MS);
    redis_do(server, "DEL broken");
    lose_next_reply();
    assert_status(HF_LOST, hf_complete(broken, NULL, 0, NULL));
    hf_free(done);
    hf_free(broken);
    must_close(client);
}

/* Contract 3. The mark answers the repeated attempt, and is gone when the first copy arrives. */
static void a_late_copy_of_an_attempt_that_found_the_mark_takes_nothing(void **state)
{
    hf_client *client = must_connect(proxied_url(), 30000, 0);
    hf_lock   *lock = must_once(client, "done");
    acquirer   late;

    (void)state;
    must_do(client, "done");
    int rule =
        proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = "EVALSHA", .times = 1});
    acquirer_start(&late, lock, HF_NOWAIT, -1);
    assert_true(proxy_await(server_proxy, rule, 1, SOON_MS));
    proxy_drop_clients(server_proxy, PROXY_RST);
    acquirer_join(&late);
    assert_status_err(HF_DONE, late.status, &late.err);

    assert_status(HF_OK, forget_mark(client, "done", NULL));
    int64_t before = scripts_run(server);
    proxy_release(server_proxy);
    assert_soon(scripts_run(server) > before);
    must_do(client, "done"); /* the lock is free, and its only try is unused */
    hf_free(lock);
    must_close(client);
}

static bool copy_entry(const hf_entry *entry, void *arg)
{
    *(hf_entry *)arg = *entry;
    return true;
}

static void detach_and_leave(int kind, const char *name)
{
    hf_client *client = must_open_with(HF_CLIENT_OPTIONS(.note = "deploy"));
    hf_lock   *lock = lock_of_kind(client, kind, name, 0);
    char       token[HF_TOKEN_SIZE];

    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_OK, hf_detach(lock, HOUR_MS, token, NULL));
    hf_free(lock);
    must_close(client);
    redis_do(server, "EVAL %s 0", "redis.call('DEL', unpack(redis.call('KEYS', 'holdfast_client:*')))");
}

static void must_be_listed_as_detached(hf_client *client, const char *name)
{
    hf_entry entry = {0};

    assert_status(HF_OK, hf_list(client, name, copy_entry, &entry, NULL));
    assert_true(entry.detached);
    assert_string_not_equal(entry.holder.host, "");
    assert_string_equal(entry.holder.note, "deploy");
    assert_true(redis_int(server, "PTTL holdfast_holders:{%s}", name) > HOUR_MS / 2);
}

static void a_detached_grant_is_described_after_its_client_info_has_expired(void **state)
{
    hf_client *client = must_open();
    hf_lock   *reader = must_reader(client, kind_names[KIND_READER], HF_OPTIONS(.note = "passes by"));

    (void)state;
    for (int kind = 0; kind < KIND_COUNT; kind++)
        detach_and_leave(kind, kind_names[kind]);
    for (int i = 0; i < 70; i++) { /* enough notes to be pruned */
        must_acquire(reader, HF_NOWAIT);
        assert_status(HF_OK, hf_renew(reader, 0, NULL));
        must_release(reader);
    }
    assert_true(redis_int(server, "HLEN holdfast_holders:{reader}") < 64);
    for (int kind = 0; kind < KIND_COUNT; kind++)
        must_be_listed_as_detached(client, kind_names[kind]);
    hf_free(reader);
    must_close(client);
}

/* From the reply to the counting attempt on, the client hears nothing. The server lacks the release's script. */
static void a_try_is_taken_back_although_no_reply_arrives(void **state)
{
    hf_client *deaf = open_proxied(), *healthy = must_open();
    hf_lock   *loads = must_once(healthy, "loads the attempt"), *lock = must_once(deaf, "job");

    (void)state;
    redis_do(server, "SCRIPT FLUSH");
    must_acquire(loads, HF_NOWAIT);
    int rule =
        proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW, .match = "*4\r\n:1\r\n"});
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW, .match = "NOSCRIPT"});
    assert_status(HF_EUNREACHABLE, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    assert_true(proxy_await(server_proxy, rule, 1, SOON_MS));
    must_become_free("job");
    must_do(healthy, "job");
    hf_free(loads);
    hf_free(lock);
    hf_close(deaf, 0);
    must_close(healthy);
}

static void count_sources(void *sources, int way, const char *bytes, size_t len)
{
    static const char eval[] = "\r\nEVAL\r\n";

    for (size_t i = 0; way == PROXY_UP && i + sizeof eval <= len; i++)
        *(atomic_int *)sources += memcmp(bytes + i, eval, sizeof eval - 1) == 0;
}

static void count_end(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *ended)
{
    (void)lock, (void)status, (void)grant, (void)err;
    ++*(atomic_int *)ended;
}

/* A script is ten times as long as a request, and the server may be silent because it is overloaded. */
static void few_releases_of_unanswered_attempts_carry_their_script(void **state)
{
    enum { CALLS = 40 };
    static atomic_int sources, ended;
    hf_lock          *locks[CALLS];

    (void)state;
    proxy_tap(server_proxy, count_sources, &sources);
    hf_client *deaf = open_proxied();
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW});
    for (int i = 0; i < CALLS; i++) {
        char name[16];
        snprintf(name, sizeof name, "order/%d", i);
        locks[i] = must_mutex(deaf, name, NULL);
        assert_status(HF_OK, hf_acquire_start(locks[i], HF_NOWAIT, count_end, &ended));
    }
    assert_within(4 * SOON_MS, hf_dispatch(deaf) >= 0 && ended == CALLS && sources > 0);
    hf_close(deaf, TIMEOUT_MS);
    proxy_tap(server_proxy, NULL, NULL);
    assert_in_range(sources, 1, CALLS / 4);
    for (int i = 0; i < CALLS; i++)
        hf_free(locks[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(names_that_share_their_other_keys_have_separate_marks),
        fixture_test(each_step_of_once_is_one_script),
        fixture_test(lost_replies_change_no_outcome),
        fixture_test(a_late_copy_of_an_attempt_that_found_the_mark_takes_nothing),
        fixture_test(a_detached_grant_is_described_after_its_client_info_has_expired),
        fixture_test(a_try_is_taken_back_although_no_reply_arrives),
        fixture_test(few_releases_of_unanswered_attempts_carry_their_script),
    };
    return cmocka_run_group_tests_name("redis, once and tokens", tests, fixture_start, fixture_stop);
}
