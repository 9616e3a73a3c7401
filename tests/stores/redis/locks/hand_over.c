/* SPDX-License-Identifier: MIT */
/*
 * A release grants a mutex to its first waiter, which enters without another attempt (contract 21). The argument is
 * the layout, or "cluster".
 *
 * All leases are so long that no waiter retries on its own timer during a test.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "lib/child.h"
#include "lib/redis_cluster.h"
#include "stores/redis/fixture.h"

#define NAME "passed"
#define WAKE_LIST "holdfast_wake:{" NAME "}"
#define TERMS WAKE_LIST ":holdfast_terms"
#define LEASE_MS 600000
#define FIRST_LEASE_MS 4000
#define WAIT_MS 30000
#define ROUNDS 5 /* a waiter that stalls for a second makes another attempt, but not in every round */

static const char    *layout;
static redis_cluster *cluster;
static char           direct_url[200];

typedef struct contender {
    hf_client *client;
    hf_lock   *lock;
    acquirer   acquirer;
} contender;

static contender open_with(const char *base_url, const char *query, hf_options *options)
{
    contender c = {0};
    char      url[300];

    snprintf(url, sizeof url, "%s?layout=%s%s", base_url, layout, query);
    options->owner = HF_OWNER_HANDLE;
    c.client = must_connect(url, WAIT_MS, LEASE_MS);
    c.lock = must_mutex(c.client, NAME, options);
    return c;
}

static contender open_at(const char *base_url)
{
    return open_with(base_url, "", HF_OPTIONS(.note = "my note"));
}

static contender open_holder(void)
{
    contender c = open_with(direct_url, "", HF_OPTIONS(.note = NULL));

    must_acquire(c.lock, HF_NOWAIT);
    return c;
}

static void finish(contender *c)
{
    hf_free(c->lock);
    must_close(c->client);
}

static uint64_t attempts(const contender *c)
{
    hf_snapshot stats = {.size = sizeof stats};

    hf_stats(c->client, &stats);
    return stats.attempts;
}

/* Returns when `terms` waiters accept a hand-over. */
static void start_waiting(contender *c, int terms)
{
    acquirer_start(&c->acquirer, c->lock, WAIT_MS, -1);
    assert_soon(redis_int(server, "HLEN " TERMS) == terms);
}

/* For the first wait of a client. Its second attempt follows its subscription. */
static void start_waiting_without_terms(contender *c)
{
    int64_t joins = redis_calls(server, "zadd"); /* each refused attempt joins the wake list */

    acquirer_start(&c->acquirer, c->lock, WAIT_MS, -1);
    assert_soon(attempts(c) >= 2 && redis_calls(server, "zadd") >= joins + 2);
}

static hf_grant must_enter(contender *c)
{
    acquirer_join(&c->acquirer);
    assert_status_err(HF_OK, c->acquirer.status, &c->acquirer.err);
    return c->acquirer.grant;
}

/* Releases the lock while the proxy holds back or drops the message. */
static void release_unheard(contender *holder, int what)
{
    int rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = what, .match = "\r\nmessage\r\n"});

    must_release(holder->lock);
    assert_true(proxy_await(server_proxy, rule, 1, SOON_MS));
    proxy_remove(server_proxy, rule);
}

/* ---- hand-overs ---- */

static void a_waiter_enters_without_another_attempt(void **state)
{
    contender both[] = {open_at(direct_url), open_at(direct_url)};
    int64_t   fence = must_acquire(both[0].lock, HF_NOWAIT).fence;
    int       handed_over = 0;

    (void)state;
    for (int i = 0; i < ROUNDS; i++) {
        contender *holder = &both[i % 2], *waiter = &both[1 - i % 2];

        start_waiting(waiter, 1);
        uint64_t before = attempts(waiter);
        must_release(holder->lock);
        assert_status(HF_BUSY, hf_acquire(holder->lock, HF_NOWAIT, NULL, NULL));
        hf_grant grant = must_enter(waiter);
        handed_over += attempts(waiter) == before && grant.left_ms < FIRST_LEASE_MS;
        assert_true(grant.fence > fence);
        fence = grant.fence;

        assert_soon(hf_left(waiter->lock) > LEASE_MS / 2);
        assert_true(redis_pttl(server, "holdfast_holders:{" NAME "}") > LEASE_MS / 2);
        const seen_claims *seen = must_list(holder->client, NAME);
        assert_int_equal(seen->total, 1);
        assert_int_equal(seen->of[0].fence, fence);
        assert_string_equal(seen->of[0].note, "my note");
        assert_int_equal(redis_int(server, "EXISTS " WAKE_LIST " " TERMS), 0);
    }
    assert_true(handed_over > 0);
    finish(&both[0]);
    finish(&both[1]);
}

static void a_delayed_message_does_not_move_the_deadline(void **state)
{
    enum { DELAY_MS = 400 };
    contender holder = open_holder(), waiter = open_at(proxied_url());

    (void)state;
    start_waiting(&waiter, 1);
    uint64_t before = attempts(&waiter);
    release_unheard(&holder, PROXY_HOLD);
    sleep_ms(DELAY_MS);
    proxy_release(server_proxy);
    assert_true(must_enter(&waiter).left_ms <= FIRST_LEASE_MS - DELAY_MS || attempts(&waiter) > before);
    finish(&holder);
    finish(&waiter);
}

/* The waiter does not enter on a lease that is partly used up. */
static void a_waiter_that_stalls_for_a_second_gets_its_full_lease(void **state)
{
    contender holder = open_holder(), waiter = open_at(proxied_url());

    (void)state;
    start_waiting(&waiter, 1);
    release_unheard(&holder, PROXY_HOLD);
    sleep_ms(1100);
    proxy_release(server_proxy);
    assert_true(must_enter(&waiter).left_ms > LEASE_MS / 2);
    finish(&holder);
    finish(&waiter);
}

static void a_first_renewal_that_stalls_for_a_second_loses_nothing(void **state)
{
    contender holder = open_holder(), waiter = open_at(proxied_url());

    (void)state;
    start_waiting(&waiter, 1);
    proxy_add(server_proxy,
              &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .match = NAME, .times = 1, .delay_ms = 1000});
    must_release(holder.lock);
    must_enter(&waiter);
    assert_soon(hf_left(waiter.lock) > LEASE_MS / 2);
    must_release(waiter.lock);
    finish(&holder);
    finish(&waiter);
}

/* ---- waiters that do not take their grant ---- */

static void a_waiter_that_gives_up_passes_its_grant_on(void **state)
{
    contender holder = open_holder(), first = open_at(proxied_url()), second = open_at(direct_url);

    (void)state;
    start_waiting(&first, 1);
    start_waiting(&second, 2);
    release_unheard(&holder, PROXY_HOLD);
    hf_cancel(first.lock);
    acquirer_join(&first.acquirer);
    assert_status(HF_CANCELLED, first.acquirer.status);
    must_hold(holder.client, NAME, 1, 0);
    proxy_release(server_proxy);
    must_enter(&second);
    must_release(second.lock);
    must_hold(holder.client, NAME, 0, 0);
    finish(&holder);
    finish(&first);
    finish(&second);
}

/* The second waiter records no terms, like a client of an earlier version. */
static void a_lost_message_blocks_the_next_waiter_only_for_the_first_lease(void **state)
{
    contender holder = open_holder(), first = open_at(proxied_url());
    contender second = open_with(direct_url, "&hand-over=off", HF_OPTIONS(.note = NULL));

    (void)state;
    start_waiting(&first, 1);
    start_waiting_without_terms(&second);
    release_unheard(&holder, PROXY_SWALLOW);
    must_enter(&second);
    hf_cancel(first.lock);
    acquirer_join(&first.acquirer);
    must_release(second.lock);
    finish(&holder);
    finish(&first);
    finish(&second);
}

/* The terms of the second waiter promise a retry in time, but its client has no subscription. */
static void a_dead_second_waiter_does_not_delay_the_third(void **state)
{
    static const char dead[] = "00000000-0000-8000-8000-000000000000:1";
    contender         holder = open_holder(), first = open_at(proxied_url()), third = open_at(direct_url);

    (void)state;
    start_waiting(&first, 1);
    redis_do(server, "ZUNIONSTORE " WAKE_LIST " 1 " WAKE_LIST " WEIGHTS 0"); /* the first score becomes 0 */
    redis_do(server, "ZADD " WAKE_LIST " 1 %s", dead);
    redis_do(server, "HSET " TERMS " %s %s", dead, "1 1 ");
    start_waiting(&third, 3);
    release_unheard(&holder, PROXY_SWALLOW);
    must_enter(&third);
    hf_cancel(first.lock);
    acquirer_join(&first.acquirer);
    finish(&holder);
    finish(&first);
    finish(&third);
}

/* Contract 14. */
static void a_waiter_whose_unread_grant_is_broken_stops_waiting(void **state)
{
    contender holder = open_holder(), waiter = open_at(proxied_url());
    int64_t   removed = 0;

    (void)state;
    start_waiting(&waiter, 1);
    seen_claim waiting = must_list(holder.client, NAME)->of[1];
    release_unheard(&holder, PROXY_HOLD);
    assert_status(HF_OK, hf_break(holder.client, NAME, waiting.claim, &removed, NULL));
    assert_int_equal(removed, 1);
    sleep_ms(1100); /* the message becomes too old to enter on */
    proxy_release(server_proxy);
    acquirer_join(&waiter.acquirer);
    assert_status(HF_CANCELLED, waiter.acquirer.status);
    must_hold(holder.client, NAME, 0, 0);
    finish(&holder);
    finish(&waiter);
}

/* As after a failover: the server has lost the grant and refused a later attempt when the old message arrives. */
static void a_grant_for_an_earlier_attempt_is_not_entered(void **state)
{
    contender holder = open_holder(), waiter = open_at(direct_url);
    char      uuid[40], claim[48], sent[24];

    (void)state;
    start_waiting(&waiter, 1);
    const char *terms =
        redis_text(server, "EVAL %s 1 " TERMS, "return table.concat(redis.call('HGETALL', KEYS[1]), ' ')");
    assert_int_equal(sscanf(terms, "%36s:%40s %*s %*s %23s", uuid, claim, sent), 3);
    redis_do(server, "DEL " TERMS);
    redis_do(server, "PUBLISH holdfast_news:%s c%s", uuid, claim);
    assert_soon(redis_int(server, "DEL " TERMS) == 1);

    char message[160];
    snprintf(message, sizeof message, "g%s 1 4000 %s 0 %lld", claim, sent, (now_us() - atoll(sent)) * 100 / 99);
    redis_do(server, "PUBLISH holdfast_news:%s %s", uuid, message);
    assert_soon(redis_int(server, "EXISTS " TERMS) == 1); /* it has asked again */
    must_release(holder.lock);
    assert_true(must_enter(&waiter).fence > 1);
    finish(&holder);
    finish(&waiter);
}

static int wait_in_child(child *self, const void *arg)
{
    contender c = open_at(direct_url);

    (void)arg;
    child_receive(self);
    child_send(self, must_acquire(c.lock, 2 * WAIT_MS).fence);
    finish(&c);
    return 0;
}

static void a_stopped_waiter_is_passed_and_does_not_enter_on_its_expired_grant(void **state)
{
    child     first = child_start(wait_in_child, NULL);
    contender holder = open_holder(), second = open_at(direct_url);

    (void)state;
    child_send(&first, 0);
    assert_soon(redis_int(server, "HLEN " TERMS) == 1);
    start_waiting(&second, 2);
    child_signal(&first, SIGSTOP);
    assert_int_equal(waitpid(first.pid, NULL, WUNTRACED), first.pid);
    must_release(holder.lock);
    int64_t fence = must_enter(&second).fence;
    child_signal(&first, SIGCONT);
    assert_soon(must_list(holder.client, NAME)->waiting == 1);
    must_release(second.lock);
    assert_true(child_receive(&first) > fence);
    assert_int_equal(child_end(&first), 0);
    finish(&holder);
    finish(&second);
}

static void a_dead_waiter_gets_no_grant(void **state)
{
    child     first = child_start(wait_in_child, NULL);
    contender holder = open_holder();

    (void)state;
    child_send(&first, 0);
    assert_soon(redis_int(server, "HLEN " TERMS) == 1);
    child_kill(&first);
    assert_soon(redis_channels(server) == 0);
    must_release(holder.lock);
    assert_int_equal(redis_int(server, "EXISTS " NAME " " WAKE_LIST " " TERMS), 0);
    finish(&holder);
}

static void the_terms_of_vanished_waiters_are_swept(void **state)
{
    contender holder = open_holder(), waiter = open_at(direct_url);

    (void)state;
    for (int i = 0; i < 63; i++)
        redis_do(server, "HSET " TERMS " gone:%d terms", i);
    start_waiting(&waiter, 1);
    must_release(holder.lock);
    must_enter(&waiter);
    finish(&holder);
    finish(&waiter);
}

/* ---- waiters that are only woken ---- */

/* The first waiter keeps its turn, although the one behind it accepts a hand-over. */
static void must_be_woken(const char *query, hf_options *options)
{
    contender holder = open_holder(), first = open_with(direct_url, query, options), second = open_at(direct_url);

    start_waiting_without_terms(&first);
    start_waiting(&second, 1);
    must_release(holder.lock);
    assert_true(must_enter(&first).left_ms > LEASE_MS / 2);
    must_release(first.lock);
    must_enter(&second);
    finish(&holder);
    finish(&first);
    finish(&second);
}

static void waiters_without_terms_enter_with_their_full_lease(void **state)
{
    (void)state;
    must_be_woken("", HF_OPTIONS(.lease_ms = LEASE_MS));
    must_be_woken("", HF_OPTIONS(.max_hold_ms = LEASE_MS));
    must_be_woken("&hand-over=off", HF_OPTIONS(.note = NULL));
}

static void release_as_earlier_version(void)
{
    bool  plain = strcmp(layout, "plain") == 0;
    FILE *file = fopen(plain ? RELEASED "/plain.lua" : RELEASED "/redisson.lua", "r");
    char  script[16384] = "";

    assert_non_null(file);
    assert_in_range(fread(script, 1, sizeof script - 1, file), 1, sizeof script - 2);
    fclose(file);
    if (plain)
        redis_do(server, "EVAL %s 3 " NAME " " WAKE_LIST " tombstone %s owner 0 0", script,
                 redis_text(server, "GET " NAME));
    else
        redis_do(server, "EVAL %s 5 " NAME " " WAKE_LIST " queue scores tombstone %s channel 5000 0 0", script,
                 redis_text(server, "EVAL %s 1 " NAME, "return redis.call('HKEYS', KEYS[1])[1]"));
}

static void the_release_of_an_earlier_version_wakes_a_waiter_with_terms(void **state)
{
    contender holder = open_holder(), waiter = open_at(direct_url);

    (void)state;
    start_waiting(&waiter, 1);
    release_as_earlier_version();
    assert_true(must_enter(&waiter).left_ms > LEASE_MS / 2);
    assert_int_equal(redis_int(server, "EXISTS " WAKE_LIST " " TERMS), 0);
    finish(&holder);
    finish(&waiter);
}

/* The server has no replica, so the waiter could enter only by a hand-over. */
static void a_waiter_that_needs_replicas_gets_no_unconfirmed_grant(void **state)
{
    contender holder = open_holder();
    contender waiter = open_with(direct_url, "&replicas=1&replicas-timeout=100ms", HF_OPTIONS(.note = NULL));

    (void)state;
    start_waiting_without_terms(&waiter);
    uint64_t before = attempts(&waiter);
    must_release(holder.lock);
    assert_soon(attempts(&waiter) >= before + 2);
    hf_cancel(waiter.lock);
    acquirer_join(&waiter.acquirer);
    assert_status(HF_CANCELLED, waiter.acquirer.status);
    finish(&holder);
    finish(&waiter);
}

static void the_lock_becomes_free_while_a_redisson_client_waits(void **state)
{
    contender     holder = open_holder(), waiter = open_at(direct_url);
    redisContext *redisson = redisConnect("127.0.0.1", redis_port(server));

    (void)state;
    freeReplyObject(
        redisCommand(redisson, "%s redisson_lock__channel:{" NAME "}", cluster != NULL ? "SSUBSCRIBE" : "SUBSCRIBE"));
    start_waiting(&waiter, 1);
    must_release(holder.lock);
    assert_true(must_enter(&waiter).left_ms > LEASE_MS / 2);
    assert_int_equal(redis_int(server, "EXISTS " WAKE_LIST " " TERMS), 0);
    redisFree(redisson);
    finish(&holder);
    finish(&waiter);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest everywhere[] = {
        cmocka_unit_test(a_stopped_waiter_is_passed_and_does_not_enter_on_its_expired_grant),
        cmocka_unit_test(a_dead_waiter_gets_no_grant),
        cmocka_unit_test(a_grant_for_an_earlier_attempt_is_not_entered),
        cmocka_unit_test(the_terms_of_vanished_waiters_are_swept),
        cmocka_unit_test(a_waiter_enters_without_another_attempt),
        cmocka_unit_test(waiters_without_terms_enter_with_their_full_lease),
        cmocka_unit_test(a_waiter_that_needs_replicas_gets_no_unconfirmed_grant),
    };
    const struct CMUnitTest with_proxy[] = {
        fixture_test(a_delayed_message_does_not_move_the_deadline),
        fixture_test(a_waiter_that_stalls_for_a_second_gets_its_full_lease),
        fixture_test(a_first_renewal_that_stalls_for_a_second_loses_nothing),
        fixture_test(a_waiter_whose_unread_grant_is_broken_stops_waiting),
        fixture_test(a_dead_second_waiter_does_not_delay_the_third),
        fixture_test(the_release_of_an_earlier_version_wakes_a_waiter_with_terms),
        fixture_test(a_waiter_that_gives_up_passes_its_grant_on),
        fixture_test(a_lost_message_blocks_the_next_waiter_only_for_the_first_lease),
    };
    const struct CMUnitTest with_redisson[] = {cmocka_unit_test(the_lock_becomes_free_while_a_redisson_client_waits)};
    const char             *variant = argc > 1 ? argv[1] : "redisson";
    int                     failed;

    layout = strcmp(variant, "plain") == 0 ? "plain" : "redisson";
    if (strcmp(variant, "cluster") == 0) {
        cluster = redis_cluster_start(&(redis_cluster_setup){.replicas = -1, .node_timeout_ms = WAIT_MS});
        server = redis_cluster_node(cluster,
                                    redis_cluster_owner(cluster, redis_cluster_slot(cluster, NAME, strlen(NAME)), 0));
        snprintf(direct_url, sizeof direct_url, "redis-cluster://%s", redis_cluster_hosts(cluster));
    } else {
        server = redis_start(NULL); /* without the proxy's thread, because the first tests fork */
        snprintf(direct_url, sizeof direct_url, "%s", redis_url(server));
    }
    failed = cmocka_run_group_tests(everywhere, NULL, NULL);
    if (strcmp(layout, "redisson") == 0)
        failed += cmocka_run_group_tests(with_redisson, NULL, NULL);
    if (cluster != NULL) {
        redis_cluster_end(cluster);
        return failed;
    }
    redis_end(server);
    fixture_start(NULL);
    snprintf(direct_url, sizeof direct_url, "%s", redis_url(server));
    return failed + cmocka_run_group_tests(with_proxy, NULL, fixture_stop);
}
