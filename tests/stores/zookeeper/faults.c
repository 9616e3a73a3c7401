/* SPDX-License-Identifier: MIT */
/* Connections, sessions and nodes that are lost at the worst moment. Most cases are known bugs of other libraries. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fixture.h"

#define SHORT "session=4s" /* a grant is valid for 3 s at most */

static void on_lost(hf_lock *lock, void *arg)
{
    (void)lock;
    __atomic_store_n((int64_t *)arg, now_us(), __ATOMIC_RELEASE);
}

static int64_t must_report_loss(int64_t *at_us, int64_t within_ms)
{
    int64_t until = now_ms() + within_ms, lost_us;

    while ((lost_us = __atomic_load_n(at_us, __ATOMIC_ACQUIRE)) == 0 && now_ms() < until)
        sleep_ms(2);
    assert_true(lost_us != 0);
    return lost_us;
}

/* The session survives, so the client finds the node by its claim id. */
static void a_node_is_recovered_after_a_lost_reply(void **state)
{
    (void)state;
    hf_client *client = open_via_proxy("session=20s");
    hf_lock   *lock = must_mutex(client, "recovered", NULL);
    acquirer   a = {0};
    char       first[300];
    int64_t    czxid;

    must_acquire(lock, HF_NOWAIT); /* creates the folders */
    must_release(lock);
    net_drop_replies(server_proxy);
    acquirer_start(&a, lock, 20000, -1);
    assert_true(raw_await_count(raw, folder_of("recovered"), 1));
    raw_count(raw, folder_of("recovered"), first, sizeof first);
    assert_int_equal(raw_owner(raw, first, &czxid), raw_session_of(client));
    net_heal_and_reset(server_proxy);
    acquirer_join(&a);
    assert_int_equal(a.status, HF_OK);
    assert_int_equal(a.grant.fence, czxid); /* the same node */
    assert_int_equal(raw_count(raw, folder_of("recovered"), NULL, 0), 1);
    hf_free(lock);
    close_client(client);
    assert_true(raw_await_count(raw, folder_of("recovered"), 0));
}

/* The reply is lost and the caller gives up. The client removes the node, although the session survives. */
static void the_node_of_an_abandoned_attempt_is_removed(void **state)
{
    (void)state;
    hf_client *client = open_at(proxy_port(server_proxy), "session=60s", 0, SHORT_TIMEOUT_MS),
              *other = open_directly("");
    hf_lock *lock = must_mutex(client, "orphan", NULL), *second = must_mutex(other, "orphan", NULL);
    hf_lock *permits = must_semaphore(client, "orphan-permits", 2, NULL);

    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    must_acquire(permits, HF_NOWAIT);
    must_release(permits);
    for (int i = 0; i < 2; i++) {
        net_drop_replies(server_proxy);
        assert_status(HF_EUNREACHABLE, hf_acquire(i == 0 ? lock : permits, HF_NOWAIT, NULL, NULL));
        net_heal_and_reset(server_proxy);
        assert_true(raw_await_count(raw, folder_of("orphan"), 0));
        assert_true(raw_await_count(raw, folder_of("orphan-permits/locks"), 0));
        assert_true(raw_await_count(raw, folder_of("orphan-permits/leases"), 0));
    }
    must_acquire(second, 20000);
    must_release(second);
    hf_free(lock);
    hf_free(second);
    hf_free(permits);
    close_client(client);
    close_client(other);
}

/* The reply and the session are both lost. The new session creates its own node. */
static void a_node_of_an_earlier_session_is_not_recovered(void **state)
{
    (void)state;
    hf_client *client = open_via_proxy("session=20s");
    hf_lock   *lock = must_mutex(client, "foreign", NULL);
    acquirer   a = {0};
    char       first[300];
    int64_t    earlier = raw_session_of(client), czxid;

    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    net_drop_replies(server_proxy);
    acquirer_start(&a, lock, 20000, -1);
    assert_true(raw_await_count(raw, folder_of("foreign"), 1));
    assert_true(raw_expire(client, server.port));
    net_heal_and_reset(server_proxy);
    acquirer_join(&a);
    assert_int_equal(a.status, HF_OK);
    assert_int_equal(raw_count(raw, folder_of("foreign"), first, sizeof first), 1);
    assert_int_equal(raw_owner(raw, first, &czxid), raw_session_of(client));
    assert_true(raw_session_of(client) != earlier);
    assert_int_equal(a.grant.fence, czxid);
    hf_free(lock);
    close_client(client);
}

static void session_expiry_ends_grants_and_requeues_waiters(void **state)
{
    (void)state;
    int64_t    lost_us = 0;
    hf_client *client = open_directly("session=9s"), *other = open_directly("");
    hf_lock   *lock = must_mutex(client, "expired", HF_OPTIONS(.lost = on_lost, .lost_arg = &lost_us));
    hf_lock   *waits = must_writer(client, "expired-rw", NULL), *holds = must_reader(other, "expired-rw", NULL);
    acquirer   a = {0};

    must_acquire(lock, HF_NOWAIT);
    must_acquire(holds, HF_NOWAIT);
    acquirer_start(&a, waits, 20000, 0);
    assert_true(raw_await_count(raw, folder_of("expired-rw"), 2));
    assert_true(raw_expire(client, server.port));
    must_report_loss(&lost_us, 20000);
    assert_int_equal(hf_left(lock), 0);
    assert_status(HF_LOST, hf_release(lock, NULL));
    assert_true(raw_await_count(raw, folder_of("expired-rw"), 2)); /* the waiter has queued again */
    must_acquire(lock, 20000);
    must_release(lock);
    must_release(holds);
    acquirer_join(&a);
    assert_int_equal(a.status, HF_OK);
    assert_int_equal(a.released, HF_OK);
    hf_free(lock);
    hf_free(waits);
    hf_free(holds);
    close_client(client);
    close_client(other);
}

/* The partition lasts longer than the session timeout. */
static void a_partitioned_holder_is_notified_before_the_next_grant(void **state)
{
    (void)state;
    int64_t    lost_us = 0, acquired_ms, cut_us;
    hf_client *client = open_via_proxy("session=6s"), *other = open_directly("");
    hf_lock   *lock = must_mutex(client, "partition", HF_OPTIONS(.lost = on_lost, .lost_arg = &lost_us));
    hf_lock   *second = must_mutex(other, "partition", NULL);
    acquirer   a = {0};

    must_acquire(lock, HF_NOWAIT);
    acquired_ms = now_ms();
    assert_in_range(hf_left(lock), 1, 4500); /* not the default lease of 30 s */
    /* Renewals extend the grant beyond one session timeout. */
    assert_eventually(now_ms() + hf_left(lock) > acquired_ms + 6000);
    assert_true(hf_left(lock) > 0);
    acquirer_start(&a, second, 40000, 0);
    assert_true(raw_await_count(raw, folder_of("partition"), 2));
    cut_us = now_us();
    net_partition(server_proxy);
    acquirer_join(&a);
    assert_int_equal(a.status, HF_OK);
    assert_in_range(must_report_loss(&lost_us, 0), cut_us, a.entered_us);
    assert_int_equal(hf_left(lock), 0);
    net_heal(server_proxy);
    assert_status(HF_LOST, hf_release(lock, NULL));
    assert_true(raw_await_count(raw, folder_of("partition"), 0));
    hf_free(lock);
    hf_free(second);
    close_client(client);
    close_client(other);
}

/* A frozen server expires no sessions. The client must remove the node of a grant that it lost in the meantime. */
static void a_grant_lost_on_a_frozen_server_is_removed(void **state)
{
    (void)state;
    int64_t    lost_us = 0;
    hf_client *client = open_directly("session=60s");
    hf_lock   *lock = must_mutex(client, "frozen", HF_OPTIONS(.lost = on_lost, .lost_arg = &lost_us, .lease_ms = 2000));

    must_acquire(lock, 20000);
    zk_server_freeze(&server);
    must_report_loss(&lost_us, 20000);
    zk_server_thaw(&server);
    assert_true(raw_await_count(raw, folder_of("frozen"), 0)); /* without a release */
    assert_status(HF_LOST, hf_release(lock, NULL));
    hf_free(lock);
    close_client(client);
}

/* Renewals fail while the session survives. The node is removed without a release, and long before its lease
 * ends. */
static void a_grant_that_cannot_be_renewed_is_removed(void **state)
{
    (void)state;
    int64_t    lost_us = 0;
    hf_client *client = open_at(proxy_port(server_proxy), SHORT, 120000, 0);
    hf_lock   *lock = must_mutex(client, "unrenewed", HF_OPTIONS(.lost = on_lost, .lost_arg = &lost_us));
    char       node[300];

    must_acquire(lock, HF_NOWAIT);
    assert_int_equal(raw_count(raw, folder_of("unrenewed"), node, sizeof node), 1);
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_CUT, .match = node});
    must_report_loss(&lost_us, 20000);
    net_heal(server_proxy);
    assert_true(raw_await_count(raw, folder_of("unrenewed"), 0));
    assert_status(HF_LOST, hf_release(lock, NULL));
    hf_free(lock);
    close_client(client);
}

/* With no other server the client would stay for two thirds of the session timeout, which is 40 s here. */
static void the_client_fails_over_from_a_silent_server(void **state)
{
    (void)state;
    proxy     *first = start_proxy(server.port), *second = start_proxy(server.port), *used;
    hf_client *client;
    hf_lock   *lock;
    hf_error   err;
    char       url[200];

    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d,127.0.0.1:%d/faults?session=60s", proxy_port(first),
             proxy_port(second));
    if (hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = 3000), &err) != HF_OK)
        fail_msg("%s", err.text);
    lock = must_mutex(client, "silent", NULL);
    must_acquire(lock, 20000);
    must_release(lock);
    used = proxy_get_stats(first).accepted > 0 ? first : second;
    net_partition(used);
    must_acquire(lock, 25000);
    must_release(lock);
    assert_true(proxy_get_stats(first).accepted > 0 && proxy_get_stats(second).accepted > 0);
    net_heal(used);
    hf_free(lock);
    close_client(client);
    proxy_end(first);
    proxy_end(second);
}

/* The order of the servers is random, so the silent ones come first in most rounds. What they cost does not
 * grow with the server timeout. */
static void open_passes_silent_servers(void **state)
{
    (void)state;
    proxy *first = start_proxy(server.port), *second = start_proxy(server.port);
    char   url[200];

    net_partition(first);
    net_partition(second);
    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d/faults", proxy_port(first),
             proxy_port(second), server.port);
    for (int i = 0; i < 5; i++) {
        hf_client *client;
        hf_error   err;
        int64_t    from_ms = now_ms();
        assert_status_err(
            HF_OK,
            hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = i < 2 ? 4000 : 5 * SERVER_TIMEOUT_MS), &err),
            &err);
        assert_true(now_ms() - from_ms < SERVER_TIMEOUT_MS);
        close_client(client);
    }
    proxy_end(first);
    proxy_end(second);
}

/* A server that resumes a session takes it from the other, so the client would lose the connection that has won. */
static void a_session_is_resumed_on_one_server_at_a_time(void **)
{
    proxy     *ways[] = {start_proxy(server.port), start_proxy(server.port)};
    int        holds[2];
    int64_t    accepted[2];
    hf_client *client;
    hf_error   err;
    char       url[200];

    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d,127.0.0.1:%d/faults?session=60s", proxy_port(ways[0]),
             proxy_port(ways[1]));
    assert_status_err(HF_OK, hf_open(&client, url, PATIENT_CLIENT, &err), &err);
    hf_lock *lock = must_mutex(client, "resumed", NULL);
    must_acquire(lock, 20000);
    assert_eventually(proxy_get_stats(ways[0]).connections + proxy_get_stats(ways[1]).connections == 1);
    size_t used = proxy_get_stats(ways[0]).connections == 0;
    for (int i = 0; i < 2; i++) {
        accepted[i] = proxy_get_stats(ways[i]).accepted;
        holds[i] = proxy_add(ways[i], &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD});
    }
    proxy_drop(ways[used], PROXY_RST);
    assert_eventually(proxy_get_stats(ways[0]).accepted > accepted[0] &&
                      proxy_get_stats(ways[1]).accepted > accepted[1]);
    sleep_ms(300); /* a second handshake would arrive */
    assert_int_equal(proxy_hits(ways[0], holds[0]) + proxy_hits(ways[1], holds[1]), 1);
    net_heal(ways[0]);
    net_heal(ways[1]);
    must_release(lock);
    hf_free(lock);
    close_client(client);
    proxy_end(ways[0]);
    proxy_end(ways[1]);
}

/* The server has removed the node, so a second request would not find it. */
static void a_release_whose_reply_is_lost_reports_no_loss(void **state)
{
    (void)state;
    hf_client *client = open_via_proxy("session=60s");
    hf_lock   *locks[] = {must_mutex(client, "cut-release", NULL), must_semaphore(client, "cut-permit", 2, NULL), NULL};
    const char *folders[] = {"cut-release", "cut-permit/leases", "cut-once"};

    assert_status(HF_OK, hf_once(&locks[2], client, "cut-once", FOR_A_DAY(.tries = 3), NULL, NULL));
    for (size_t i = 0; i < sizeof locks / sizeof locks[0]; i++) {
        int rule;
        must_acquire(locks[i], 20000);
        rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .times = 1});
        assert_int_not_equal(hf_release(locks[i], NULL), HF_LOST);
        assert_true(proxy_await(server_proxy, rule, 1, 20000));
        assert_eventually(stats_of(client).undelivered == 0);
        assert_true(raw_await_count(raw, folder_of(folders[i]), 0));
        hf_free(locks[i]);
    }
    net_heal(server_proxy);
    assert_int_equal(stats_of(client).lost, 0);
    close_client(client);
}

/* The client sends nothing but pings for longer than its session timeout. */
static void pings_keep_an_idle_session_and_its_connection(void **state)
{
    (void)state;
    hf_client *client = open_via_proxy("session=3s");
    int64_t    session = raw_session_of(client), connections = proxy_get_stats(server_proxy).accepted;

    sleep_ms(5000);
    assert_int_equal(raw_session_of(client), session);
    assert_true(proxy_get_stats(server_proxy).accepted <= connections + 1); /* a busy machine may cost one */
    close_client(client);
}

/* The client closes while it is removing the nodes of threads that have exited. Its session must still end, which
 * removes the remaining nodes. */
static void a_close_with_replies_in_flight_ends_the_session(void **state)
{
    (void)state;
    for (int round = 0; round < 40; round++) {
        hf_client  *client = open_at(server.port, "session=60s", 200, 0);
        hf_lock    *lock = must_reader(client, "left", NULL);
        hf_snapshot stats = {.size = sizeof stats};
        int64_t     until_ms;
        for (int i = 0; i < 10; i++) {
            acquirer a = {0};
            acquirer_start(&a, lock, 20000, -1);
            acquirer_join(&a);
            assert_status(HF_OK, a.status);
        }
        until_ms = now_ms() + 10000;
        do {
            sleep_ms(1);
            hf_stats(client, &stats);
        } while ((stats.lost < 10 || stats.holds > 0) && now_ms() < until_ms);
        hf_free(lock);
        close_client(client);
        assert_true(raw_await_count(raw, folder_of("left"), 0)); /* long before the session would time out */
    }
}

static void holder_and_waiter_survive_a_server_restart(void **state)
{
    (void)state;
    hf_client *one = open_at(server.port, "session=60s", 60000, 0),
              *two = open_at(server.port, "session=60s", 60000, 0);
    hf_lock *first = must_mutex(one, "restart", NULL), *second = must_mutex(two, "restart", NULL);
    acquirer a = {0};

    must_acquire(first, HF_NOWAIT);
    acquirer_start(&a, second, 90000, 0);
    assert_true(raw_await_count(raw, folder_of("restart"), 2));
    zk_server_kill(&server);
    assert_true(zk_server_restart(&server));
    assert_true(hf_left(first) > 0); /* the session has survived */
    hf_release(first, NULL);
    acquirer_join(&a);
    assert_int_equal(a.status, HF_OK);
    assert_true(raw_await_count(raw, folder_of("restart"), 0));
    hf_free(first);
    hf_free(second);
    close_client(one);
    close_client(two);
}

typedef struct remover {
    atomic_bool stop;
    zhandle_t  *raw;
} remover;

static atomic_int folders_removed;

static void *keep_removing(void *arg)
{
    remover *r = arg;

    while (!atomic_load(&r->stop)) {
        if (zoo_delete(r->raw, "/faults/parents/deep", -1) == ZOK)
            atomic_fetch_add(&folders_removed, 1);
        zoo_delete(r->raw, "/faults/parents", -1);
    }
    return NULL;
}

static void *keep_locking(void *arg)
{
    hf_lock *lock;
    hf_error err;

    if (hf_mutex(&lock, arg, "parents/deep", NULL, NULL) != HF_OK)
        return thread_error("no handle");
    for (int i = 0; i < 60 || (atomic_load(&folders_removed) == 0 && i < 6000); i++) {
        if (hf_acquire(lock, 20000, NULL, &err) != HF_OK)
            return thread_error(strdup(err.text));
        if (hf_release(lock, &err) != HF_OK)
            return thread_error("lost");
        sleep_us(3000); /* leaves the folder empty now and then, so that it can be deleted */
    }
    hf_free(lock);
    return NULL;
}

static void a_mutex_works_while_its_folders_are_deleted(void **state)
{
    (void)state;
    hf_client *client = open_directly(""), *other = open_directly("");
    remover    r = {.raw = raw};
    pthread_t  removing, locking[2];
    void      *error;

    assert_int_equal(pthread_create(&removing, NULL, keep_removing, &r), 0);
    for (int i = 0; i < 2; i++)
        assert_int_equal(pthread_create(&locking[i], NULL, keep_locking, i % 2 == 0 ? client : other), 0);
    for (int i = 0; i < 2; i++) {
        pthread_join(locking[i], &error);
        if (error != NULL)
            print_error("%s\n", (char *)error);
        assert_null(error);
    }
    atomic_store(&r.stop, true);
    pthread_join(removing, NULL);
    assert_true(atomic_load(&folders_removed) > 0);
    close_client(client);
    close_client(other);
}

/* The error says what to do, and the attempt leaves no node behind. */
static void exhausted_sequence_numbers_are_refused(void **state)
{
    (void)state;
    hf_client *client = open_directly("");
    hf_lock   *lock = must_mutex(client, "used-up", NULL);
    hf_error   err;
    const char node[] = "/faults/used-up/_c_00000000-0000-4000-8000-000000000000-lock-2147483647";

    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    assert_int_equal(zoo_create(raw, node, "", 0, &ZOO_OPEN_ACL_UNSAFE, 0, NULL, 0), ZOK);
    assert_status(HF_EEXHAUSTED, hf_acquire(lock, 1000, NULL, &err));
    assert_non_null(strstr(err.text, "sequence numbers"));
    assert_true(raw_await_count(raw, folder_of("used-up"), 1));
    assert_int_equal(zoo_delete(raw, node, -1), ZOK);
    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    hf_free(lock);
    close_client(client);
}

static void foreign_children_do_not_block_a_mutex(void **state)
{
    (void)state;
    static const char *const children[] = {"0000", "-x", "foo", "a-b-c", "0000000001", "lock-1"};
    hf_client               *client = open_directly("");
    hf_lock                 *lock = must_mutex(client, "foreign-children", NULL);
    char                     path[200];

    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    for (size_t i = 0; i < 6; i++) {
        snprintf(path, sizeof path, "/faults/foreign-children/%s", children[i]);
        assert_int_equal(zoo_create(raw, path, "", 0, &ZOO_OPEN_ACL_UNSAFE, 0, NULL, 0), ZOK);
    }
    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    assert_true(raw_await_count(raw, folder_of("foreign-children"), 6));
    hf_free(lock);
    close_client(client);
}

static void ignore_result(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock;
    (void)status;
    (void)grant;
    (void)err;
    (void)arg;
}

static void a_close_during_a_create_leaves_no_node(void **state)
{
    (void)state;
    for (int i = 0; i < 40; i++) {
        hf_client *client = open_directly("session=60s");
        hf_lock   *lock = must_mutex(client, "closing", NULL);
        assert_status(HF_OK, hf_acquire_start(lock, 1000, ignore_result, NULL));
        sleep_us(i * 50);
        hf_close(client, 1000);
        assert_status(HF_ECLOSED, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
        hf_free(lock);
    }
    assert_true(raw_await_count(raw, folder_of("closing"), 0));
}

/* The close takes bounded time, and the name is free once the session has expired. */
static void a_close_during_a_partition_returns(void **state)
{
    (void)state;
    hf_client *client = open_at(proxy_port(server_proxy), SHORT, 0, SHORT_TIMEOUT_MS);
    hf_lock   *lock = must_mutex(client, "cut-off", NULL);
    int64_t    from_ms;

    must_acquire(lock, HF_NOWAIT);
    net_partition(server_proxy);
    from_ms = now_ms();
    assert_status(HF_EUNREACHABLE, hf_close(client, 100));
    assert_true(now_ms() - from_ms < 20000);
    proxy_drop(server_proxy, PROXY_RST);
    net_heal(server_proxy);
    assert_true(raw_await_count(raw, folder_of("cut-off"), 0));
    hf_free(lock);
}

/* In the second round a reply is lost during the downgrade. */
static void a_downgrade_keeps_the_next_writer_out(void **state)
{
    (void)state;
    hf_client *client = open_at(proxy_port(server_proxy), "session=20s", 0, SHORT_TIMEOUT_MS),
              *other = open_directly("");
    hf_lock *writer = must_writer(client, "downgrade", NULL), *reader = must_reader(client, "downgrade", NULL);
    hf_lock *next = must_writer(other, "downgrade", NULL);
    acquirer a = {0};
    char     head[300];
    int64_t  released_us;

    for (int lossy = 0; lossy < 2; lossy++) {
        must_acquire(writer, HF_NOWAIT);
        must_acquire(reader, HF_NOWAIT);
        acquirer_start(&a, next, 30000, 0);
        assert_true(raw_await_count(raw, folder_of("downgrade"), 2));
        if (lossy == 1)
            net_drop_replies(server_proxy);
        assert_status(lossy ? HF_EUNREACHABLE : HF_OK, hf_release(writer, NULL));
        if (lossy)
            net_heal_and_reset(server_proxy);
        assert_eventually(raw_count(raw, folder_of("downgrade"), head, sizeof head) == 2 &&
                          strstr(head, "__READ__") != NULL);
        sleep_ms(300); /* time for the next writer to enter wrongly */
        assert_true(hf_left(reader) > 0);
        must_reach(other, "downgrade", 1, 1); /* the writer still waits */
        assert_true(raw_await_count(raw, folder_of("downgrade"), 2));
        released_us = now_us();
        must_release(reader);
        acquirer_join(&a);
        assert_int_equal(a.status, HF_OK);
        assert_true(a.entered_us > released_us);
        assert_true(raw_await_count(raw, folder_of("downgrade"), 0));
    }
    hf_free(writer);
    hf_free(reader);
    hf_free(next);
    close_client(client);
    close_client(other);
}

/* A waiter's lease expires while its repeated attempt is in flight. */
static void a_lease_that_expires_in_flight_leaves_no_node(void **state)
{
    (void)state;
    hf_client *client = open_via_proxy("session=60s"), *other = open_directly("");
    hf_lock   *lock = must_mutex(client, "overtaken", HF_OPTIONS(.lease_ms = 300));
    hf_lock   *second = must_mutex(other, "overtaken", NULL);
    acquirer   a = {0};

    must_acquire(second, HF_NOWAIT);
    acquirer_start(&a, lock, 60000, 0);
    assert_true(raw_await_count(raw, folder_of("overtaken"), 2));
    for (int i = 0; i < 8; i++) {
        net_partition(server_proxy);
        sleep_ms(320 + 20 * i);
        net_heal(server_proxy);
        sleep_ms(100);
    }
    must_release(second);
    acquirer_join(&a);
    assert_int_equal(a.status, HF_OK);
    assert_true(raw_await_count(raw, folder_of("overtaken"), 0));
    hf_free(lock);
    hf_free(second);
    close_client(client);
    close_client(other);
}

/* A lock that was acquired twice and released once is still held. Another client can break it. */
static void a_reentered_lock_stays_held_until_it_is_broken(void **state)
{
    (void)state;
    hf_client *client = open_directly(""), *other = open_directly("");
    hf_lock   *lock = must_mutex(client, "levels", NULL), *second = must_mutex(other, "levels", NULL);
    int64_t    removed = 0;

    must_acquire(lock, HF_NOWAIT);
    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    assert_status(HF_BUSY, hf_acquire(second, HF_NOWAIT, NULL, NULL));
    assert_true(raw_await_count(raw, folder_of("levels"), 1)); /* the refused attempt left no node */
    assert_status(HF_OK, hf_break(other, "levels", NULL, &removed, NULL));
    assert_int_equal(removed, 1);
    must_acquire(second, 20000);
    must_release(second);
    assert_status(HF_LOST, hf_release(lock, NULL));
    hf_free(lock);
    hf_free(second);
    close_client(client);
    close_client(other);
}

/* ---- Kazoo's semaphore: permits without numbers ---- */

#define KAZOO "layout=kazoo&session=20s"

/* A text that occurs only in the requests and replies that create a permit. The queue's path does not contain it. */
static const char *permit_of(const char *name)
{
    static char path[200];

    snprintf(path, sizeof path, "/faults/%s/", name);
    return path;
}

static void create_folders(hf_lock *lock)
{
    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
}

/* Starts an acquire, and returns once the proxy holds the reply that names its new permit. Later replies wait behind
 * it. If they arrived, the client would notice the gap and reconnect before the test resets the connection. */
static void hold_reply_of_permit(acquirer *a, hf_lock *lock, const char *name, int64_t wait_ms)
{
    int rule;

    create_folders(lock);
    rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_HOLD, .match = permit_of(name)});
    acquirer_start(a, lock, wait_ms, -1);
    assert_true(proxy_await(server_proxy, rule, 1, 10000));
}

/* The session survives, so a caller that still waits recovers the permit. */
static void a_kazoo_permit_is_recovered_after_a_lost_reply(void **state)
{
    (void)state;
    hf_client *client = open_via_proxy(KAZOO);
    hf_lock   *lock = must_semaphore(client, "k-recovered", 2, NULL);
    acquirer   a = {0};
    char       child[300];
    int64_t    czxid;

    hold_reply_of_permit(&a, lock, "k-recovered", 20000);
    assert_eventually(raw_count(raw, folder_of("k-recovered"), child, sizeof child) == 1);
    assert_int_equal(raw_owner(raw, child, &czxid), raw_session_of(client));
    net_heal_and_reset(server_proxy);
    acquirer_join(&a);
    assert_status(HF_OK, a.status);
    assert_int_equal(a.grant.fence, czxid);
    assert_int_equal(raw_count(raw, folder_of("k-recovered"), NULL, 0), 1);
    must_release(lock);
    hf_free(lock);
    close_client(client);
}

/* The reply is lost and the caller gives up. The client removes the permit, although the session survives. */
static void the_kazoo_permit_of_an_abandoned_attempt_is_removed(void **state)
{
    (void)state;
    hf_client *client = open_at(proxy_port(server_proxy), KAZOO, 0, SHORT_TIMEOUT_MS);
    hf_lock   *lock = must_semaphore(client, "k-orphan", 2, NULL);
    acquirer   a = {0};

    hold_reply_of_permit(&a, lock, "k-orphan", HF_NOWAIT);
    acquirer_join(&a);
    assert_status(HF_EUNREACHABLE, a.status);
    net_heal_and_reset(server_proxy);
    assert_true(raw_await_count(raw, folder_of("k-orphan"), 0));
    assert_true(raw_await_count(raw, "/faults/k-orphan-__lock__", 0));
    hf_free(lock);
    close_client(client);
}

/* The node has this claim's id but another owner. The client removes it and creates its own. */
static void a_kazoo_permit_of_another_session_is_not_recovered(void **state)
{
    (void)state;
    hf_client *client = open_at(server.port, KAZOO, 0, 0), *other = open_directly(KAZOO);
    hf_lock   *waits = must_semaphore(client, "k-foreign", 2, NULL);
    hf_lock   *holds = must_semaphore(other, "k-foreign", 2, HF_OPTIONS(.weight = 2));
    acquirer   a = {0};
    char       child[300], path[400];
    int64_t    czxid;

    must_acquire(holds, HF_NOWAIT);
    acquirer_start(&a, waits, 20000, -1);
    assert_true(raw_await_count(raw, "/faults/k-foreign-__lock__", 1));
    raw_count(raw, "/faults/k-foreign-__lock__", child, sizeof child);
    snprintf(path, sizeof path, "/faults/k-foreign/%.32s", strrchr(child, '/') + 1);
    assert_int_equal(zoo_create(raw, path, "", 0, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL, NULL, 0), ZOK);
    must_release(holds);
    acquirer_join(&a);
    assert_status(HF_OK, a.status);
    assert_int_equal(raw_owner(raw, path, &czxid), raw_session_of(client));
    assert_int_equal(a.grant.fence, czxid);
    must_release(waits);
    assert_true(raw_await_count(raw, folder_of("k-foreign"), 0));
    hf_free(waits);
    hf_free(holds);
    close_client(client);
    close_client(other);
}

/* Waits until the queue has a single node other than `earlier`. */
static bool queues_again(const char *queue, const char *earlier)
{
    char now[300] = "";

    for (int64_t until = now_ms() + 10000; now_ms() < until; sleep_ms(5))
        if (raw_count(raw, queue, now, sizeof now) == 1 && strcmp(now, earlier) != 0)
            return true;
    return false;
}

/* While the create of a permit is in flight, another client bypasses the queue and adds a permit or a mutex. The
 * client sees that node and withdraws its own. */
static void a_client_that_bypasses_the_kazoo_queue_is_detected(void **state)
{
    (void)state;
    hf_client *client = open_via_proxy(KAZOO);
    hf_lock   *lock = must_semaphore(client, "k-passed", 1, NULL);
    acquirer   a = {0};
    char       path[200], place[300];

    create_folders(lock);
    for (int i = 0; i < 2; i++) {
        int rule =
            proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = permit_of("k-passed")});
        acquirer_start(&a, lock, 20000, -1);
        assert_true(proxy_await(server_proxy, rule, 1, 10000));
        assert_int_equal(zoo_create(raw,
                                    i == 0 ? "/faults/k-passed/0123456789abcdef0123456789abcdef"
                                           : "/faults/k-passed/0123456789abcdef0123456789abcdef__lock__",
                                    "", 0, &ZOO_OPEN_ACL_UNSAFE, i == 0 ? ZOO_EPHEMERAL : ZOO_EPHEMERAL_SEQUENTIAL,
                                    path, sizeof path),
                         ZOK);
        assert_int_equal(raw_count(raw, "/faults/k-passed-__lock__", place, sizeof place), 1);
        net_heal(server_proxy);
        if (i == 0) {
            assert_true(queues_again("/faults/k-passed-__lock__", place));
            assert_int_equal(raw_count(raw, folder_of("k-passed"), NULL, 0), 1);
            assert_int_equal(zoo_delete(raw, path, -1), ZOK);
        }
        acquirer_join(&a);
        assert_status(i == 0 ? HF_OK : HF_ECONFLICT, a.status);
        if (i == 0)
            must_release(lock);
    }
    assert_true(raw_await_count(raw, folder_of("k-passed"), 1)); /* only the mutex */
    assert_true(raw_await_count(raw, "/faults/k-passed-__lock__", 0));
    assert_int_equal(zoo_delete(raw, path, -1), ZOK);
    hf_free(lock);
    close_client(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_is_recovered_after_a_lost_reply),
        cmocka_unit_test(the_node_of_an_abandoned_attempt_is_removed),
        cmocka_unit_test(a_node_of_an_earlier_session_is_not_recovered),
        cmocka_unit_test(session_expiry_ends_grants_and_requeues_waiters),
        cmocka_unit_test(a_partitioned_holder_is_notified_before_the_next_grant),
        cmocka_unit_test(a_grant_lost_on_a_frozen_server_is_removed),
        cmocka_unit_test(a_grant_that_cannot_be_renewed_is_removed),
        cmocka_unit_test(the_client_fails_over_from_a_silent_server),
        cmocka_unit_test(open_passes_silent_servers),
        cmocka_unit_test(a_session_is_resumed_on_one_server_at_a_time),
        cmocka_unit_test(a_release_whose_reply_is_lost_reports_no_loss),
        cmocka_unit_test(pings_keep_an_idle_session_and_its_connection),
        cmocka_unit_test(a_close_with_replies_in_flight_ends_the_session),
        cmocka_unit_test(holder_and_waiter_survive_a_server_restart),
        cmocka_unit_test(a_mutex_works_while_its_folders_are_deleted),
        cmocka_unit_test(exhausted_sequence_numbers_are_refused),
        cmocka_unit_test(foreign_children_do_not_block_a_mutex),
        cmocka_unit_test(a_close_during_a_create_leaves_no_node),
        cmocka_unit_test(a_close_during_a_partition_returns),
        cmocka_unit_test(a_downgrade_keeps_the_next_writer_out),
        cmocka_unit_test(a_lease_that_expires_in_flight_leaves_no_node),
        cmocka_unit_test(a_reentered_lock_stays_held_until_it_is_broken),
        cmocka_unit_test(a_kazoo_permit_is_recovered_after_a_lost_reply),
        cmocka_unit_test(the_kazoo_permit_of_an_abandoned_attempt_is_removed),
        cmocka_unit_test(a_kazoo_permit_of_another_session_is_not_recovered),
        cmocka_unit_test(a_client_that_bypasses_the_kazoo_queue_is_detected),
    };

    return cmocka_run_group_tests(tests, fixture_setup, fixture_teardown);
}
