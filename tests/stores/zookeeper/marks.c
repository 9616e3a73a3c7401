/* SPDX-License-Identifier: MIT */
/* Marks on ZooKeeper: round trips, clocks, the sweep, lost replies, and nodes that change under a holder. */
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/time/clock.h"
#include "fixture.h"
#include "stores/zookeeper/protocol/mark_data.h"

#define BUCKETS_DIR "/faults/holdfast%marks/lock-0000000000"
#define DAY_US (86400 * HF_US_PER_S)

static const char *mark_of(const char *name)
{
    static char path[200];

    snprintf(path, sizeof path, "%s/%02u/%s", BUCKETS_DIR, hf__zk_bucket_of(name, strlen(name)), name);
    return path;
}

static bool has_node(const char *name)
{
    return raw_owner(raw, mark_of(name), NULL) == 0;
}

static hf_lock *hold_once(hf_client *client, const char *name, const hf_once_options *once)
{
    hf_lock *lock;

    assert_status(HF_OK, hf_once(&lock, client, name, once != NULL ? once : FOR_A_DAY(), NULL, NULL));
    must_acquire(lock, 20000);
    return lock;
}

static bool keep_mark(const hf_mark *mark, void *arg)
{
    *(hf_mark *)arg = *mark;
    return true;
}

/* The last mark of the list, or all zero. */
static hf_mark listed(hf_client *client, const char *name)
{
    hf_mark mark = {0};

    assert_status(HF_OK, hf_list_marks(client, name, keep_mark, &mark, NULL));
    return mark;
}

/* ---- round trips ---- */

static int batches;

/* The linker routes the store's calls through this. Each batch with a call is one round trip. */
void __real_hf__zk_batch_sent(struct hf__zk_op *op);
void __wrap_hf__zk_batch_sent(struct hf__zk_op *op);

void __wrap_hf__zk_batch_sent(struct hf__zk_op *op)
{
    if (is_trip_of_a_claim(op))
        batches++;
    __real_hf__zk_batch_sent(op);
}

static int trips_of(const char *name, const hf_once_options *once, int expected)
{
    hf_client *client = open_directly("");

    batches = 0;
    assert_status(expected, run_once(client, name, once));
    close_client(client);
    print_message("%s, %s: %d round trips\n", name, expected == HF_OK ? "free" : "done", batches);
    return batches;
}

static void a_free_key_takes_two_trips_and_a_done_key_one(void **state)
{
    (void)state;
    const hf_once_options *counted = FOR_A_DAY(.request = "request");

    assert_int_equal(trips_of("trips/plain", NULL, HF_OK), 2);
    assert_int_equal(trips_of("trips/plain", NULL, HF_DONE), 1);
    assert_int_equal(trips_of("trips/counted", counted, HF_OK), 2);
    assert_int_equal(trips_of("trips/counted", counted, HF_DONE), 1);
}

/* Contract 22. */
static void a_bound_on_the_tries_takes_one_more_trip(void **state)
{
    (void)state;
    assert_int_equal(trips_of("trips/bounded", FOR_A_DAY(.tries = 3), HF_OK), 3);
    assert_int_equal(trips_of("trips/bounded", FOR_A_DAY(.tries = 3), HF_DONE), 1);
}

/* The servers do this within a minute or so. */
static void reap_folder(const char *name)
{
    int rc = zoo_delete(raw, folder_of(name), -1);

    assert_true(rc == ZOK || rc == ZNONODE);
}

static void fail_a_try(const char *name, const hf_once_options *once)
{
    hf_client *client = open_directly("");
    hf_lock   *lock = hold_once(client, name, once);

    must_release(lock);
    hf_free(lock);
    close_client(client);
    reap_folder(name);
}

static int trips_of_a_mutex(const char *name)
{
    hf_client *client = open_directly("");
    hf_lock   *lock = must_mutex(client, name, NULL);

    batches = 0;
    must_acquire(lock, 20000);
    must_release(lock);
    hf_free(lock);
    close_client(client);
    print_message("%s: %d round trips\n", name, batches);
    return batches;
}

static void a_nightly_key_takes_no_more_trips_than_a_nightly_mutex(void **state)
{
    (void)state;
    const hf_once_options *counted = FOR_A_DAY(.request = "r");
    int                    pair = trips_of_a_mutex("nightly/mutex");

    for (int night = 0; night < 3; night++) {
        assert_in_range(trips_of("nightly/plain", HF_ONCE_OPTIONS(.keep_ms = 100), HF_OK), 2, pair);
        assert_in_range(trips_of("nightly/counted", HF_ONCE_OPTIONS(.keep_ms = 100, .request = "r"), HF_OK), 2, pair);
        reap_folder("nightly/plain");
        reap_folder("nightly/counted");
        sleep_ms(150);
    }
    fail_a_try("nightly/failed", counted);
    assert_in_range(trips_of("nightly/failed", counted, HF_OK), 2, pair);
}

/* Takes a lock and releases it. Returns the round trips of the acquire. */
static int trips_to_acquire(hf_lock *lock, int expected)
{
    int trips;

    batches = 0;
    assert_status(expected, hf_acquire(lock, 20000, NULL, NULL));
    trips = batches;
    hf_free(lock);
    return trips;
}

static hf_lock *once_of(hf_client *client, const char *name, const hf_once_options *once)
{
    hf_lock *lock;

    assert_status(HF_OK, hf_once(&lock, client, name, once != NULL ? once : FOR_A_DAY(), NULL, NULL));
    return lock;
}

static void a_far_client_takes_fewer_trips(void **state)
{
    (void)state;
    const hf_once_options *counted = FOR_A_DAY(.request = "r"), *twice = FOR_A_DAY(.tries = 2);
    proxy                 *far = start_far_proxy(server.port, 105);
    hf_client             *client = open_at(proxy_port(far), "", 90000, 4000);

    assert_int_equal(trips_to_acquire(must_mutex(client, "far/new/mutex", NULL), HF_OK), 1);
    assert_int_equal(trips_to_acquire(must_semaphore(client, "far/new/permits", 2, NULL), HF_OK), 2);
    assert_int_equal(trips_to_acquire(once_of(client, "far/counted", counted), HF_OK), 1);
    assert_int_equal(trips_to_acquire(once_of(client, "far/counted", counted), HF_OK), 2);
    assert_int_equal(listed(client, "far/counted").tries, 2);
    assert_status(HF_OK, run_once(client, "far/counted", counted));
    assert_int_equal(trips_to_acquire(once_of(client, "far/counted", counted), HF_DONE), 2);
    assert_int_equal(raw_count(raw, folder_of("far/counted"), NULL, 0), 0);
    for (int i = 0; i < 3; i++)
        assert_int_equal(trips_to_acquire(once_of(client, "far/twice", twice), i < 2 ? HF_OK : HF_GAVE_UP), 2);
    close_client(client);
    proxy_end(far);
}

static void tries_on_new_folders_end_at_the_limit(void **state)
{
    (void)state;
    const hf_once_options *twice = FOR_A_DAY(.tries = 2);
    hf_client             *client = open_directly("");

    fail_a_try("limit", twice);
    fail_a_try("limit", twice);
    assert_status(HF_GAVE_UP, run_once(client, "limit", twice));
    assert_int_equal(listed(client, "limit").tries, 2);
    close_client(client);
}

/* The name is completed between the claim's read of the old mark and its write of the try. */
static void a_late_try_spares_a_new_mark(void **state)
{
    (void)state;
    const hf_once_options *counted = FOR_A_DAY(.request = "r");
    hf_client             *late = open_via_proxy(""), *client = open_directly("");
    hf_lock               *lock;
    acquirer               a = {0};
    int                    rule;

    fail_a_try("overtaken", counted);
    rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_HOLD, .match = "mark 1 done=0"});
    assert_status(HF_OK, hf_once(&lock, late, "overtaken", counted, NULL, NULL));
    acquirer_start(&a, lock, 60000, -1);
    assert_true(proxy_await(server_proxy, rule, 1, 20000));
    assert_status(HF_OK, run_once(client, "overtaken", counted));
    net_heal(server_proxy);
    acquirer_join(&a);
    assert_status(HF_DONE, a.status);
    hf_free(lock);
    close_client(late);
    close_client(client);
}

/* ---- expiry ---- */

static atomic_llong skew_us;

static int64_t skewed_wall_us(void)
{
    return time(NULL) * HF_US_PER_S + skew_us;
}

static void marks_expire_by_the_servers_clock(void **state)
{
    (void)state;
    static const hf__clock skewed = {now_us, skewed_wall_us};
    hf_client             *client;

    hf__clock_replace(&skewed);
    client = open_directly("");
    skew_us = -DAY_US;
    assert_status(HF_OK, run_once(client, "hour", HF_ONCE_OPTIONS(.keep_ms = 3600000)));
    skew_us = DAY_US;
    assert_status(HF_DONE, run_once(client, "hour", NULL));
    assert_in_range(listed(client, "hour").holder.left_ms, 3000000, 3600000);
    assert_status(HF_OK, run_once(client, "moment", HF_ONCE_OPTIONS(.keep_ms = 100)));
    skew_us = -DAY_US;
    sleep_ms(150);
    assert_status(HF_OK, run_once(client, "moment", NULL));
    close_client(client);
    hf__clock_replace(NULL);
}

/* Returns false if the client's own sweep has already deleted the mark. */
static bool leave_expired_mark(const char *name)
{
    hf_client *client = open_directly("");

    assert_status(HF_OK, run_once(client, name, HF_ONCE_OPTIONS(.keep_ms = 100)));
    close_client(client);
    sleep_ms(150);
    return has_node(name);
}

static void new_keys_sweep_expired_marks(void **state)
{
    (void)state;
    hf_client *client = open_directly("");
    char       name[32];

    assert_status(HF_OK, run_once(client, "stays", NULL));
    assert_eventually(leave_expired_mark("goes"));
    for (int i = 0; i < 2000 && has_node("goes"); i++) {
        snprintf(name, sizeof name, "new-%d", i);
        assert_status(HF_OK, run_once(client, name, HF_ONCE_OPTIONS(.keep_ms = 100)));
    }
    assert_false(has_node("goes"));
    assert_true(has_node("stays"));
    close_client(client);
}

static bool is_swept_by_a_short_client(const char *name)
{
    hf_client *client = open_directly("");

    listed(client, NULL);
    close_client(client);
    return !has_node(name);
}

static void a_list_sweeps_expired_marks(void **state)
{
    (void)state;
    assert_eventually(leave_expired_mark("listed"));
    assert_eventually(is_swept_by_a_short_client("listed"));
}

/* The sweep's delete is held back, while the mark is broken and written again. The path passes the proxy three times:
 * the list reads it, the sweep reads it, and the sweep deletes it. */
static void a_late_sweep_spares_a_new_mark(void **state)
{
    (void)state;
    hf_client *sweeper = open_via_proxy(""), *client = open_directly("");
    int        rule;

    assert_eventually(leave_expired_mark("reborn"));
    rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = "reborn", .skip = 2});
    listed(sweeper, NULL);
    assert_true(proxy_await(server_proxy, rule, 1, 20000));
    assert_status(HF_OK, forget_mark(client, "reborn", NULL));
    assert_status(HF_OK, run_once(client, "reborn", NULL));
    net_heal(server_proxy);
    assert_status(HF_DONE, run_once(sweeper, "reborn", NULL));
    close_client(sweeper);
    close_client(client);
}

/* ---- faults ---- */

static void lose_next_reply(void)
{
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .times = 1});
}

static void lost_replies_count_one_try_and_keep_the_result(void **state)
{
    (void)state;
    hf_client *client = open_via_proxy("");
    hf_lock   *lock;
    int64_t    fence;
    char       result[8] = "";

    lose_next_reply();
    lock = hold_once(client, "lost", FOR_A_DAY(.tries = 1));
    fence = hf_fence(lock);
    lose_next_reply();
    assert_int_not_equal(hf_complete(lock, "first", 5, NULL), HF_LOST);
    assert_eventually(stats_of(client).undelivered == 0);
    assert_status(HF_DONE, hf_acquire(lock, 20000, NULL, NULL));
    assert_int_equal(hf_result(lock, result, sizeof result), 5);
    assert_string_equal(result, "first");
    assert_int_equal(listed(client, "lost").tries, 1);
    assert_int_equal(listed(client, "lost").fence, fence);
    assert_true(raw_await_count(raw, folder_of("lost"), 0));
    hf_free(lock);
    close_client(client);
}

static void an_expired_session_marks_nothing(void **state)
{
    (void)state;
    hf_client *client = open_directly("");
    hf_lock   *lock = hold_once(client, "expired", NULL);
    char       node[300];
    int64_t    czxid;

    assert_int_equal(raw_count(raw, folder_of("expired"), node, sizeof node), 1);
    assert_int_equal(raw_owner(raw, node, &czxid), raw_session_of(client));
    assert_int_equal(czxid, hf_fence(lock));
    assert_true(raw_expire(client, server.port));
    assert_int_not_equal(hf_complete(lock, "late", 4, NULL), HF_OK);
    hf_free(lock);
    close_client(client);
    assert_false(has_node("expired"));
}

static void delete_tree(const char *path)
{
    struct String_vector children;
    char                 child[300];

    if (zoo_get_children(raw, path, 0, &children) != ZOK)
        return;
    for (int i = 0; i < children.count; i++) {
        snprintf(child, sizeof child, "%s/%s", path, children.data[i]);
        delete_tree(child);
    }
    deallocate_String_vector(&children);
    zoo_delete(raw, path, -1);
}

static void an_operator_may_delete_all_marks(void **state)
{
    (void)state;
    const hf_once_options *counted = FOR_A_DAY(.tries = 2);
    hf_client             *client = open_directly("");
    hf_lock               *lock = hold_once(client, "deleted", counted);

    delete_tree("/faults/holdfast%marks");
    assert_status(HF_OK, hf_complete(lock, NULL, 0, NULL));
    assert_status(HF_DONE, run_once(client, "deleted", counted));
    delete_tree("/faults/holdfast%marks");
    assert_status(HF_OK, run_once(client, "deleted", counted));
    hf_free(lock);
    close_client(client);
}

static void a_damaged_mark_is_refused_until_it_is_broken(void **state)
{
    (void)state;
    hf_client *client = open_directly("");

    assert_status(HF_OK, run_once(client, "damaged", NULL));
    assert_int_equal(zoo_set(raw, mark_of("damaged"), "mark 1 done=1\n", 15, -1), ZOK);
    assert_status(HF_EREFUSED, run_once(client, "damaged", NULL));
    assert_status(HF_OK, forget_mark(client, "damaged", NULL));
    assert_status(HF_OK, run_once(client, "damaged", NULL));
    close_client(client);
}

static int acquire_forced(hf_client *client, const char *name)
{
    hf_lock *lock;
    int      status;

    assert_status(HF_OK, hf_once(&lock, client, name, FOR_A_DAY(), NULL, NULL));
    assert_status(HF_OK, hf_force(lock, 20000, NULL, NULL));
    status = hf_acquire(lock, 20000, NULL, NULL);
    hf_free(lock);
    return status;
}

/* The work must not begin if its mark cannot be written. */
static void a_user_without_write_permission_can_only_list(void **state)
{
    (void)state;
    hf_client        *client = open_directly("");
    struct ACL        read_only = {ZOO_PERM_READ | ZOO_PERM_ADMIN, ZOO_ANYONE_ID_UNSAFE};
    struct ACL_vector acl = {1, &read_only};

    assert_status(HF_OK, run_once(client, "readable", NULL));
    assert_int_equal(zoo_set_acl(raw, "/faults/holdfast%marks", -1, &acl), ZOK);
    assert_true(listed(client, "readable").done);
    assert_status(HF_EREFUSED, run_once(client, "forbidden", NULL));
    assert_status(HF_EREFUSED, acquire_forced(client, "forbidden"));
    assert_true(raw_await_count(raw, folder_of("forbidden"), 0));
    assert_status(HF_OK, hf_break(client, "forbidden", NULL, NULL, NULL));
    assert_int_equal(zoo_set_acl(raw, "/faults/holdfast%marks", -1, &ZOO_OPEN_ACL_UNSAFE), ZOK);
    close_client(client);
}

static void a_token_is_refused_with_the_reason(void **state)
{
    (void)state;
    hf_client *client = open_directly("");
    hf_lock   *lock = must_mutex(client, "token", NULL);
    char       token[HF_TOKEN_SIZE];
    hf_error   err;

    must_acquire(lock, 20000);
    assert_status(HF_EUNSUPPORTED, hf_detach(lock, 0, token, &err));
    assert_non_null(strstr(err.text, "session"));
    must_release(lock);
    hf_free(lock);
    close_client(client);
}

static void assert_refused_without_write(hf_client *client, const char *name, const char *path)
{
    struct ACL no_write = {ZOO_PERM_ALL & ~ZOO_PERM_WRITE, ZOO_ANYONE_ID_UNSAFE};
    hf_lock   *lock;

    assert_int_equal(zoo_set_acl(raw, path, -1, &(struct ACL_vector){1, &no_write}), ZOK);
    assert_status(HF_OK, hf_once(&lock, client, name, FOR_A_DAY(), NULL, NULL));
    assert_status(HF_EREFUSED, hf_acquire(lock, 20000, NULL, NULL));
    assert_true(raw_await_count(raw, folder_of(name), 0));
    assert_int_equal(zoo_set_acl(raw, path, -1, &ZOO_OPEN_ACL_UNSAFE), ZOK);
    hf_free(lock);
}

static void a_read_only_mark_or_bucket_refuses_the_work(void **state)
{
    (void)state;
    hf_client *client = open_directly("");
    char       path[200];

    fail_a_try("protected", FOR_A_DAY(.tries = 2));
    snprintf(path, sizeof path, "%s", mark_of("protected"));
    assert_refused_without_write(client, "protected", path);
    assert_int_equal(zoo_delete(raw, path, -1), ZOK);
    *strrchr(path, '/') = '\0';
    assert_refused_without_write(client, "protected", path);
    close_client(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_free_key_takes_two_trips_and_a_done_key_one),
        cmocka_unit_test(a_nightly_key_takes_no_more_trips_than_a_nightly_mutex),
        cmocka_unit_test(a_far_client_takes_fewer_trips),
        cmocka_unit_test(tries_on_new_folders_end_at_the_limit),
        cmocka_unit_test(a_late_try_spares_a_new_mark),
        cmocka_unit_test(marks_expire_by_the_servers_clock),
        cmocka_unit_test(a_list_sweeps_expired_marks),
        cmocka_unit_test(a_late_sweep_spares_a_new_mark),
        cmocka_unit_test(lost_replies_count_one_try_and_keep_the_result),
        cmocka_unit_test(an_expired_session_marks_nothing),
        cmocka_unit_test(an_operator_may_delete_all_marks),
        cmocka_unit_test(a_damaged_mark_is_refused_until_it_is_broken),
        cmocka_unit_test(a_user_without_write_permission_can_only_list),
        cmocka_unit_test(a_read_only_mark_or_bucket_refuses_the_work),
        cmocka_unit_test(a_bound_on_the_tries_takes_one_more_trip),
        cmocka_unit_test(a_token_is_refused_with_the_reason),
        cmocka_unit_test(new_keys_sweep_expired_marks),
    };

    return cmocka_run_group_tests(tests, fixture_setup, fixture_teardown);
}
