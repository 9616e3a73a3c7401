/* SPDX-License-Identifier: MIT */
/*
 * A release only wakes the first waiter, whose own attempt gets the whole lease. The argument is the
 * layout, or "cluster".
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
#define LEASE_MS 600000
#define WAIT_MS 30000
#define STALL_MS 5000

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

/* For the first wait of a client. Its second attempt follows its subscription. */
static void start_waiting(contender *c)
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

static void must_enter_with_whole_lease(contender *c)
{
    assert_true(must_enter(c).left_ms > LEASE_MS - WAIT_MS);
    assert_true(redis_pttl(server, NAME) > LEASE_MS - WAIT_MS);
}

/* Releases the lock while the proxy holds back the message. */
static void release_unheard(contender *holder)
{
    int rule =
        proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_HOLD, .match = "\r\nmessage\r\n"});

    must_release(holder->lock);
    assert_true(proxy_await(server_proxy, rule, 1, SOON_MS));
    proxy_remove(server_proxy, rule);
}

/* ---- waiters that enter ---- */

static void a_waiter_enters_with_its_whole_lease(void **state)
{
    (void)state;
    contender holder = open_holder(), waiter = open_with(direct_url, "", HF_OPTIONS(.note = NULL));

    start_waiting(&waiter);
    must_release(holder.lock);
    must_enter_with_whole_lease(&waiter);
    assert_int_equal(redis_int(server, "EXISTS " WAKE_LIST), 0);
    finish(&holder);
    finish(&waiter);
}

static void a_stall_right_after_the_grant_loses_nothing(void **state)
{
    contender holder = open_holder(), waiter = open_at(direct_url);

    (void)state;
    start_waiting(&waiter);
    must_release(holder.lock);
    must_enter(&waiter);
    redis_stop(server);
    sleep_ms(STALL_MS);
    redis_cont(server);
    assert_status(HF_BUSY, hf_acquire(holder.lock, HF_NOWAIT, NULL, NULL));
    must_release(waiter.lock);
    finish(&holder);
    finish(&waiter);
}

/* ---- waiters that are slow or gone ---- */

static void a_caller_that_does_not_wait_finds_the_lock_free_between_holders(void **state)
{
    contender holder = open_holder(), waiter = open_at(proxied_url());

    (void)state;
    start_waiting(&waiter);
    release_unheard(&holder);
    int64_t fence = must_acquire(holder.lock, HF_NOWAIT).fence;
    must_release(holder.lock);
    proxy_release(server_proxy);
    assert_true(must_enter(&waiter).fence > fence);
    finish(&holder);
    finish(&waiter);
}

static void a_waiter_that_gives_up_passes_its_turn_on(void **state)
{
    contender holder = open_holder(), first = open_at(proxied_url()), second = open_at(direct_url);

    (void)state;
    start_waiting(&first);
    start_waiting(&second);
    release_unheard(&holder);
    hf_cancel(first.lock);
    acquirer_join(&first.acquirer);
    assert_status(HF_CANCELLED, first.acquirer.status);
    proxy_release(server_proxy);
    must_enter_with_whole_lease(&second);
    finish(&holder);
    finish(&first);
    finish(&second);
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

static void start_waiting_in(const child *waiter)
{
    int64_t joins = redis_calls(server, "zadd");

    child_send(waiter, 0);
    assert_soon(redis_calls(server, "zadd") >= joins + 2);
}

static void a_stopped_waiter_does_not_block_a_free_lock(void **state)
{
    child     waiter = child_start(wait_in_child, NULL);
    contender holder = open_holder();

    (void)state;
    start_waiting_in(&waiter);
    child_signal(&waiter, SIGSTOP);
    assert_int_equal(waitpid(waiter.pid, NULL, WUNTRACED), waiter.pid);
    must_release(holder.lock);
    int64_t fence = must_acquire(holder.lock, HF_NOWAIT).fence;
    must_release(holder.lock);
    assert_true(redis_int(server, "DEL redisson_lock_token:{" NAME "} holdfast_fence:{" NAME "}") > 0);
    child_signal(&waiter, SIGCONT);
    assert_true(child_receive(&waiter) > fence);
    assert_int_equal(child_end(&waiter), 0);
    finish(&holder);
}

static void a_dead_waiter_is_removed(void **state)
{
    child     waiter = child_start(wait_in_child, NULL);
    contender holder = open_holder();

    (void)state;
    start_waiting_in(&waiter);
    child_kill(&waiter);
    assert_soon(redis_channels(server) == 0);
    must_release(holder.lock);
    assert_int_equal(redis_int(server, "EXISTS " NAME " " WAKE_LIST), 0);
    finish(&holder);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest everywhere[] = {
        cmocka_unit_test(a_stopped_waiter_does_not_block_a_free_lock),
        cmocka_unit_test(a_dead_waiter_is_removed),
        cmocka_unit_test(a_waiter_enters_with_its_whole_lease),
    };
    const struct CMUnitTest with_proxy[] = {
        fixture_test(a_stall_right_after_the_grant_loses_nothing),
        fixture_test(a_caller_that_does_not_wait_finds_the_lock_free_between_holders),
        fixture_test(a_waiter_that_gives_up_passes_its_turn_on),
    };
    const char *variant = argc > 1 ? argv[1] : "redisson";
    int         failed;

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
    if (cluster != NULL) {
        redis_cluster_end(cluster);
        return failed;
    }
    redis_end(server);
    fixture_start(NULL);
    snprintf(direct_url, sizeof direct_url, "%s", redis_url(server));
    return failed + cmocka_run_group_tests(with_proxy, NULL, fixture_stop);
}
