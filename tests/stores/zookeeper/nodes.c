/* SPDX-License-Identifier: MIT */
/*
 * Other clients interfere with the nodes: they delete them, protect them, write arbitrary data, remove folders, or
 * use another kind of lock. Exclusion must hold, and the client must leave no node behind.
 */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fixture.h"

#define BY_HANDLE HF_OPTIONS(.owner = HF_OWNER_HANDLE) /* acquired on one thread, released on another */

static int set_rights(const char *path, int rights)
{
    char              world[] = "world", anyone[] = "anyone";
    struct ACL        one[] = {{rights, {world, anyone}}};
    struct ACL_vector acl = {1, one};

    return zoo_set_acl(raw, path, -1, &acl);
}

/* The head of the queue is deleted while its list is in flight. It must not take a permit beside the new head. */
static void a_deleted_queue_node_gets_no_permit(void **state)
{
    (void)state;
    hf_client *client = open_via_proxy("session=20s"), *other = open_directly("");
    hf_lock   *lock = must_semaphore(client, "removed-place", 1, NULL);
    hf_lock   *second = must_semaphore(other, "removed-place", 1, NULL);
    acquirer   a = {0};
    char       first[300];

    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_HOLD});
    acquirer_start(&a, lock, 1500, -1);
    assert_true(raw_await_count(raw, folder_of("removed-place/locks"), 1));
    raw_count(raw, folder_of("removed-place/locks"), first, sizeof first);
    assert_int_equal(zoo_delete(raw, first, -1), ZOK);
    must_acquire(second, HF_NOWAIT);
    net_heal(server_proxy);
    acquirer_join(&a);
    assert_status(HF_BUSY, a.status);
    assert_int_equal(raw_count(raw, folder_of("removed-place/leases"), NULL, 0), 1);
    must_release(second);
    must_acquire(lock, 20000);
    must_release(lock);
    assert_true(raw_await_count(raw, folder_of("removed-place/leases"), 0));
    hf_free(lock);
    hf_free(second);
    close_client(client);
    close_client(other);
}

/* The waiter creates its permit and leaves the queue. The reply arrives after the timeout, but before the next
 * attempt. */
static void a_permit_is_recovered_after_a_late_reply(void **state)
{
    (void)state;
    enum { DELAYS = 5 }; /* tried side by side, so that some reply falls between the timeout and the retry */
    hf_client *other = open_directly(""), *clients[DELAYS];
    hf_lock   *held[DELAYS], *locks[DELAYS];
    proxy     *proxies[DELAYS];
    acquirer   waiters[DELAYS] = {0};
    char       name[40];

    for (int i = 0; i < DELAYS; i++) {
        proxy_rule late = {.way = PROXY_DOWN, .what = PROXY_DELAY, .match = "/leases/", .times = 1};

        late.delay_ms = SHORT_TIMEOUT_MS + 10 + 20 * i;
        proxies[i] = start_proxy(server.port);
        proxy_add(proxies[i], &late);
        clients[i] = open_at(proxy_port(proxies[i]), "session=20s", 0, SHORT_TIMEOUT_MS);
        snprintf(name, sizeof name, "late-%d", i);
        held[i] = must_semaphore(other, name, 1, NULL);
        locks[i] = must_semaphore(clients[i], name, 1, NULL);
        must_acquire(held[i], HF_NOWAIT);
        acquirer_start(&waiters[i], locks[i], 60000, 0);
    }
    assert_eventually(zk_server_stat(&server, "zk_watch_count") >= DELAYS);
    for (int i = 0; i < DELAYS; i++)
        must_release(held[i]);
    for (int i = 0; i < DELAYS; i++) {
        acquirer_join(&waiters[i]);
        assert_status_err(HF_OK, waiters[i].status, &waiters[i].err);
        snprintf(name, sizeof name, "late-%d/leases", i);
        assert_true(raw_await_count(raw, folder_of(name), 0));
        hf_free(held[i]);
        hf_free(locks[i]);
        close_client(clients[i]);
        proxy_end(proxies[i]);
    }
    close_client(other);
}

/* The nodes of one id are not adjacent in the queue. */
static void break_removes_all_nodes_of_one_id(void **state)
{
    (void)state;
    hf_client *client = open_directly("");
    hf_lock   *lock = must_semaphore(client, "one-id", 100, NULL);
    int64_t    removed = 0;
    char       path[200];

    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    for (int i = 0; i < 40; i++) {
        snprintf(path, sizeof path, "/faults/one-id/leases/_c_00000000-0000-4000-8000-0000000000%02d-lease-%010d",
                 i % 2 == 0 ? 0 : i, i);
        assert_int_equal(zoo_create(raw, path, "", 0, &ZOO_OPEN_ACL_UNSAFE, 0, NULL, 0), ZOK);
    }
    assert_status(HF_OK, hf_break(client, "one-id", NULL, &removed, NULL));
    assert_true(raw_await_count(raw, folder_of("one-id/leases"), 0));
    hf_free(lock);
    close_client(client);
}

static void extreme_node_data_causes_no_busy_loop(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "holdfast 1\nlease=9223372036854775807\nsince=1\nlimit=9223372036854775807\nweight=9223372036854775807\n",
        "holdfast 1\nlease=-9223372036854775808\nsince=-9223372036854775808\nlimit=-1\nweight=-9223372036854775808\n",
        "holdfast 1\nlease=1\nsince=-9223372036854775808\npid=99999999999999999999\nlimit=0\n",
    };
    hf_client *client = open_directly("");
    hf_lock *lock = must_mutex(client, "numbers", NULL), *permits = must_semaphore(client, "numbers-permits", 1, NULL);
    hf_snapshot before = {.size = sizeof before}, after = before;
    char        mutex[300], permit[300], queued[300];
    int64_t     from_ms;

    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    must_acquire(permits, HF_NOWAIT);
    must_release(permits);
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        snprintf(mutex, sizeof mutex, "/faults/numbers/_c_00000000-0000-4000-8000-000000000000-lock-0000000000");
        snprintf(permit, sizeof permit,
                 "/faults/numbers-permits/leases/_c_00000000-0000-4000-8000-000000000000-lease-0000000000");
        snprintf(queued, sizeof queued,
                 "/faults/numbers-permits/locks/_c_00000000-0000-4000-8000-000000000001-lock-0000000000");
        assert_int_equal(zoo_create(raw, mutex, texts[i], (int)strlen(texts[i]), &ZOO_OPEN_ACL_UNSAFE, 0, NULL, 0),
                         ZOK);
        assert_int_equal(zoo_create(raw, permit, "holdfast 1\nlimit=1\n", 19, &ZOO_OPEN_ACL_UNSAFE, 0, NULL, 0), ZOK);
        assert_int_equal(zoo_create(raw, queued, texts[i], (int)strlen(texts[i]), &ZOO_OPEN_ACL_UNSAFE, 0, NULL, 0),
                         ZOK);
        assert_status(HF_OK, hf_stats(client, &before));
        from_ms = now_ms();
        assert_status(HF_BUSY, hf_acquire(lock, 300, NULL, NULL));
        assert_status(HF_BUSY, hf_acquire(permits, 300, NULL, NULL));
        assert_status(HF_OK, hf_stats(client, &after));
        if (after.attempts - before.attempts > 8 + (uint64_t)(now_ms() - from_ms) / 25) /* pauses of 50 ms or more */
            fail_msg("%d attempts in %d ms", (int)(after.attempts - before.attempts), (int)(now_ms() - from_ms));
        must_list(client, "numbers-permits");
        assert_int_equal(zoo_delete(raw, mutex, -1), ZOK);
        assert_int_equal(zoo_delete(raw, permit, -1), ZOK);
        assert_int_equal(zoo_delete(raw, queued, -1), ZOK);
    }
    hf_free(lock);
    hf_free(permits);
    close_client(client);
}

/* The server refuses deletes for a while. This affects a kept grant and a refused attempt. */
static void a_refused_delete_is_retried(void **state)
{
    (void)state;
    hf_client *client = open_directly("session=60s"), *other = open_directly("session=60s");
    hf_lock   *kept = must_mutex(client, "no-right", HF_OPTIONS(.min_hold_ms = 2000));
    hf_lock   *refused = must_mutex(other, "no-right", NULL);

    must_acquire(refused, HF_NOWAIT); /* creates the folder */
    must_release(refused);
    assert_int_equal(set_rights("/faults/no-right", ZOO_PERM_ALL & ~ZOO_PERM_DELETE), ZOK);
    must_acquire(kept, HF_NOWAIT);
    must_release(kept);
    assert_status(HF_BUSY, hf_acquire(refused, HF_NOWAIT, NULL, NULL));
    sleep_ms(2300); /* until the client has tried to delete the kept node */
    assert_int_equal(raw_count(raw, folder_of("no-right"), NULL, 0), 2);
    assert_int_equal(set_rights("/faults/no-right", ZOO_PERM_ALL), ZOK);
    assert_true(raw_await_count(raw, folder_of("no-right"), 0));
    hf_free(kept);
    hf_free(refused);
    close_client(client);
    close_client(other);
}

typedef struct remover {
    atomic_bool stop;
    zhandle_t  *raw;
    atomic_int  removed;
} remover;

static void *keep_removing_folders(void *arg)
{
    remover *r = arg;

    while (!atomic_load(&r->stop)) {
        if (zoo_delete(r->raw, "/faults/folders/leases", -1) == ZOK)
            atomic_fetch_add(&r->removed, 1);
        zoo_delete(r->raw, "/faults/folders/locks", -1);
        zoo_delete(r->raw, "/faults/folders", -1);
    }
    return NULL;
}

static void *keep_counting(void *arg)
{
    hf_lock *lock;
    hf_error err;

    if (hf_semaphore(&lock, arg, "folders", 9, HF_OPTIONS(.weight = 3), NULL) != HF_OK)
        return thread_error("no handle");
    for (int i = 0; i < 120; i++) {
        int status = hf_acquire(lock, 20000, NULL, &err);
        if (status != HF_OK)
            return thread_error(strdup(err.text));
        if (hf_release(lock, &err) != HF_OK)
            return thread_error("lost");
        sleep_us(1000);
    }
    hf_free(lock);
    return NULL;
}

static void no_permit_leaks_while_folders_are_deleted(void **state)
{
    (void)state;
    hf_client *clients[3] = {open_directly("session=60s"), open_directly("session=60s"), open_directly("session=60s")};
    remover    r = {.raw = raw};
    pthread_t  removing, locking[3];
    void      *error;

    assert_int_equal(pthread_create(&removing, NULL, keep_removing_folders, &r), 0);
    for (int i = 0; i < 3; i++)
        assert_int_equal(pthread_create(&locking[i], NULL, keep_counting, clients[i]), 0);
    for (int i = 0; i < 3; i++) {
        pthread_join(locking[i], &error);
        if (error != NULL)
            print_error("%s\n", (char *)error);
        assert_null(error);
    }
    atomic_store(&r.stop, true);
    pthread_join(removing, NULL);
    assert_true(raw_await_count(raw, folder_of("folders/leases"), 0));
    for (int i = 0; i < 3; i++)
        close_client(clients[i]);
}

typedef struct competitor {
    hf_lock    *lock;
    atomic_int *inside;
    int         overlaps, grants;
} competitor;

static void *keep_trying(void *arg)
{
    competitor *r = arg;

    for (int i = 0; i < 1500; i++) {
        int status = hf_acquire(r->lock, HF_NOWAIT, NULL, NULL);
        if (status != HF_OK)
            continue;
        r->grants++;
        if (atomic_fetch_add(r->inside, 1) > 0)
            r->overlaps++;
        sleep_us(300);
        atomic_fetch_sub(r->inside, 1);
        hf_release(r->lock, NULL);
    }
    return NULL;
}

/* A semaphore's claim must stay visible while it moves from the queue to its permits. */
static void a_mutex_and_a_semaphore_never_hold_together(void **state)
{
    (void)state;
    hf_client *client = open_directly(""), *other = open_directly("");
    atomic_int inside = 0;
    competitor one = {must_mutex(client, "kinds", NULL), &inside, 0, 0},
               two = {must_semaphore(other, "kinds", 1, NULL), &inside, 0, 0};
    pthread_t  a, b;

    pthread_create(&a, NULL, keep_trying, &one);
    pthread_create(&b, NULL, keep_trying, &two);
    pthread_join(a, NULL);
    pthread_join(b, NULL);
    assert_int_equal(one.overlaps + two.overlaps, 0);
    hf_free(one.lock);
    hf_free(two.lock);
    close_client(client);
    close_client(other);
}

/* The holder and the waiter each keep their node, and create no other. */
static void nodes_survive_flapping_connections(void **state)
{
    (void)state;
    hf_client *client = open_via_proxy("session=12s"), *other = open_via_proxy("session=12s");
    hf_lock   *holds = must_mutex(client, "flaps", NULL), *waits = must_mutex(other, "flaps", BY_HANDLE);
    acquirer   a = {0};
    char       second[300];
    int64_t    czxid;

    must_acquire(holds, HF_NOWAIT);
    acquirer_start(&a, waits, 60000, -1);
    assert_true(raw_await_count(raw, folder_of("flaps"), 2));
    for (int i = 0; i < 15; i++) {
        int64_t connections = proxy_get_stats(server_proxy).accepted;
        proxy_drop(server_proxy, PROXY_RST);
        assert_eventually(proxy_get_stats(server_proxy).accepted >= connections + 2);
        sleep_ms(i % 3 * 5); /* sometimes hits the repeated attempt */
        assert_int_equal(raw_count(raw, folder_of("flaps"), NULL, 0), 2);
    }
    assert_true(hf_left(holds) > 0);
    must_release(holds);
    acquirer_join(&a);
    assert_status(HF_OK, a.status);
    assert_int_equal(raw_count(raw, folder_of("flaps"), second, sizeof second), 1);
    assert_int_equal(raw_owner(raw, second, &czxid), raw_session_of(other));
    assert_int_equal(a.grant.fence, czxid);
    must_release(waits);
    hf_free(holds);
    hf_free(waits);
    close_client(client);
    close_client(other);
}

/* The waiter lists again and keeps its place. */
static void a_predecessor_may_leave_between_list_and_watch(void **state)
{
    (void)state;
    hf_client *client = open_via_proxy("session=20s"), *other = open_directly("");
    hf_lock   *holds = must_writer(other, "between", NULL);
    hf_lock   *waits[] = {must_writer(client, "between", BY_HANDLE), must_reader(client, "between", BY_HANDLE)};
    acquirer   a = {0};
    char       before[300], mine[300];
    int64_t    czxid;

    for (int i = 0; i < 2; i++) {
        must_acquire(holds, 20000);
        assert_int_equal(raw_count(raw, folder_of("between"), before, sizeof before), 1);
        int rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = before});
        acquirer_start(&a, waits[i], 20000, -1);
        assert_true(proxy_await(server_proxy, rule, 1, 10000)); /* the request that sets the watch */
        must_release(holds);
        assert_int_equal(raw_count(raw, folder_of("between"), mine, sizeof mine), 1);
        raw_owner(raw, mine, &czxid);
        net_heal(server_proxy);
        acquirer_join(&a);
        assert_status(HF_OK, a.status);
        assert_int_equal(a.grant.fence, czxid);
        must_release(waits[i]);
    }
    hf_free(holds);
    hf_free(waits[0]);
    hf_free(waits[1]);
    close_client(client);
    close_client(other);
}

/* The two contenders' names sort opposite to their numbers. The waiter watches only the last one, and wakes once. */
static void a_waiter_watches_its_predecessor_by_number(void **state)
{
    (void)state;
    hf_client *client = open_at(server.port, "session=120s", 600000, 0); /* no periodic attempts */
    hf_lock   *lock = must_mutex(client, "by-hand", BY_HANDLE);
    acquirer   a = {0};
    uint64_t   attempts;
    char       first[300], last[300];

    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    assert_int_equal(zoo_create(raw, "/faults/by-hand/x-zz-lock-", "", 0, &ZOO_OPEN_ACL_UNSAFE,
                                ZOO_EPHEMERAL_SEQUENTIAL, first, sizeof first),
                     ZOK);
    assert_int_equal(zoo_create(raw, "/faults/by-hand/x-aa-lock-", "", 0, &ZOO_OPEN_ACL_UNSAFE,
                                ZOO_EPHEMERAL_SEQUENTIAL, last, sizeof last),
                     ZOK);
    acquirer_start(&a, lock, 20000, -1);
    assert_eventually(zk_server_stat(&server, "zk_watch_count") == 1);
    attempts = stats_of(client).attempts;
    assert_int_equal(zoo_delete(raw, first, -1), ZOK);
    sleep_ms(300);
    assert_int_equal(stats_of(client).attempts, attempts);
    assert_int_equal(raw_count(raw, folder_of("by-hand"), NULL, 0), 2);
    assert_int_equal(zoo_delete(raw, last, -1), ZOK);
    acquirer_join(&a);
    assert_status(HF_OK, a.status);
    assert_int_equal(stats_of(client).attempts, attempts + 1);
    must_release(lock);
    hf_free(lock);
    close_client(client);
}

/* An ephemeral node cannot have children. Each kind of lock reports that at once. */
static void a_name_below_an_ephemeral_node_is_refused(void **state)
{
    (void)state;
    hf_client *client = open_directly("");
    hf_lock   *locks[] = {must_mutex(client, "leaf/below", NULL), must_semaphore(client, "leaf/below", 1, NULL)};
    hf_error   err;

    zoo_create(raw, "/faults", "", 0, &ZOO_OPEN_ACL_UNSAFE, 0, NULL, 0); /* missing if this case runs alone */
    assert_int_equal(zoo_create(raw, "/faults/leaf", "", 0, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL, NULL, 0), ZOK);
    for (int i = 0; i < 2; i++) {
        assert_status(HF_EREFUSED, hf_acquire(locks[i], 5000, NULL, &err));
        assert_non_null(strstr(err.text, "phemeral"));
    }
    assert_int_equal(zoo_delete(raw, "/faults/leaf", -1), ZOK);
    for (int i = 0; i < 2; i++) {
        must_acquire(locks[i], 20000);
        must_release(locks[i]);
        hf_free(locks[i]);
    }
    close_client(client);
}

/* Each kind of lock waits for nodes with a marker from ?observe=. */
static void observed_nodes_are_waited_for(void **state)
{
    (void)state;
    hf_client *client = open_directly("observe=__lock__,x-"), *unaware = open_directly("");
    hf_lock   *locks[] = {must_mutex(client, "observed", NULL), must_writer(client, "observed", NULL),
                          must_reader(client, "observed", NULL)};
    hf_lock   *other = must_mutex(unaware, "observed", NULL);
    acquirer   a = {0};
    char       path[300];

    must_acquire(other, HF_NOWAIT);
    must_release(other);
    for (int i = 0; i < 3; i++) {
        const char *name = i == 1 ? "/faults/observed/x-" : "/faults/observed/0123456789abcdef0123456789abcdef__lock__";
        assert_int_equal(
            zoo_create(raw, name, "", 0, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL_SEQUENTIAL, path, sizeof path), ZOK);
        must_acquire(other, HF_NOWAIT); /* a client without observe= ignores the node */
        must_release(other);
        assert_status(HF_BUSY, hf_acquire(locks[i], HF_NOWAIT, NULL, NULL));
        acquirer_start(&a, locks[i], 20000, 0);
        assert_true(raw_await_count(raw, folder_of("observed"), 2));
        assert_int_equal(zoo_delete(raw, path, -1), ZOK);
        acquirer_join(&a);
        assert_status(HF_OK, a.status);
        hf_free(locks[i]);
    }
    hf_free(other);
    close_client(client);
    close_client(unaware);
}

/* The folder of the idle mutex "jobs/nightly" must not count as a permit of the semaphore "jobs". */
static void a_folder_below_a_semaphore_takes_no_permit(void **state)
{
    (void)state;
    static const char *const options[] = {"layout=kazoo", "layout=curator"};
    static const char *const below[] = {"below-kazoo/nightly", "below-curator/leases/nightly"};
    static const char *const above[] = {"below-kazoo", "below-curator"};

    for (int i = 0; i < 2; i++) {
        hf_client *client = open_directly(options[i]), *other = open_directly(options[i]);
        hf_lock   *mutex = must_mutex(client, below[i], NULL);
        hf_lock   *lock = must_semaphore(client, above[i], 1, NULL), *second = must_semaphore(other, above[i], 1, NULL);
        must_acquire(mutex, HF_NOWAIT);
        must_release(mutex);
        must_acquire(lock, HF_NOWAIT);
        assert_status(HF_BUSY, hf_acquire(second, HF_NOWAIT, NULL, NULL));
        must_release(lock);
        must_acquire(second, 20000);
        must_release(second);
        hf_free(mutex);
        hf_free(lock);
        hf_free(second);
        close_client(client);
        close_client(other);
    }
}

static void kazoo_semaphores_may_have_reserved_names(void **state)
{
    (void)state;
    static const char *const names[] = {"../below", "..", "zookeeper/below", "zookeeper"};
    hf_client               *client;
    char                     url[100];

    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d/?layout=kazoo", server.port);
    assert_status(HF_OK, hf_open(&client, url, PATIENT_CLIENT, NULL));
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        hf_lock *lock = must_semaphore(client, names[i], 1, NULL);

        must_acquire(lock, HF_NOWAIT);
        must_release(lock);
        hf_free(lock);
    }
    close_client(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_deleted_queue_node_gets_no_permit),
        cmocka_unit_test(a_permit_is_recovered_after_a_late_reply),
        cmocka_unit_test(break_removes_all_nodes_of_one_id),
        cmocka_unit_test(extreme_node_data_causes_no_busy_loop),
        cmocka_unit_test(a_refused_delete_is_retried),
        cmocka_unit_test(no_permit_leaks_while_folders_are_deleted),
        cmocka_unit_test(a_mutex_and_a_semaphore_never_hold_together),
        cmocka_unit_test(nodes_survive_flapping_connections),
        cmocka_unit_test(a_predecessor_may_leave_between_list_and_watch),
        cmocka_unit_test(a_waiter_watches_its_predecessor_by_number),
        cmocka_unit_test(a_name_below_an_ephemeral_node_is_refused),
        cmocka_unit_test(observed_nodes_are_waited_for),
        cmocka_unit_test(a_folder_below_a_semaphore_takes_no_permit),
        cmocka_unit_test(kazoo_semaphores_may_have_reserved_names),
    };

    return cmocka_run_group_tests(tests, fixture_setup, fixture_teardown);
}
