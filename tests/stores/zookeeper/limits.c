/* SPDX-License-Identifier: MIT */
/* The servers' limits: the size of a transaction, quotas, and the rate at which containers are removed. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fixture.h"

#define WEIGHT 500
#define GRANTS_MAX 20 /* their paths take 3.7 MB */
#define DEPTH 100

typedef struct search {
    const char *topic;
    bool        found;
} search;

static bool find_topic(const hf_finding *finding, void *arg)
{
    search *s = arg;

    s->found = s->found || (strcmp(finding->topic, s->topic) == 0 && finding->severity != HF_FINE);
    return true;
}

static bool warns_of(hf_client *client, const char *topic)
{
    search s = {.topic = topic};

    assert_status(HF_OK, hf_check(client, find_topic, &s, NULL));
    return s.found;
}

static void make_node(const char *path, const char *data)
{
    int rc = zoo_create(raw, path, data, (int)strlen(data), &ZOO_OPEN_ACL_UNSAFE, 0, NULL, 0);

    assert_true(rc == ZOK || rc == ZNODEEXISTS);
}

/* The restarted server reads the transaction that has ended the full session. */
static void a_full_session_refuses_locks_and_can_end(void **state)
{
    (void)state;
    hf_client *client = open_at(server.port, "session=120s", 90000, 0);
    hf_lock   *locks[GRANTS_MAX];
    hf_error   err;
    char       name[400];
    int        count = 0, status = HF_OK;

    for (; count < GRANTS_MAX && status == HF_OK; count++) {
        snprintf(name, sizeof name, "%0300d", count);
        locks[count] = must_semaphore(client, name, WEIGHT, HF_OPTIONS(.weight = WEIGHT));
        status = hf_acquire(locks[count], 60000, NULL, &err);
    }
    assert_status(HF_EEXHAUSTED, status);
    assert_non_null(strstr(err.text, "session-bytes="));
    assert_int_equal(count, 11);
    must_hold(client, name, 0, 0);
    must_release(locks[0]);
    must_acquire(locks[count - 1], 60000);
    assert_true(raw_expire(client, server.port));
    zk_server_kill(&server);
    assert_true(zk_server_restart(&server));
    while (count > 0)
        hf_free(locks[--count]);
    close_client(client);
    zookeeper_close(raw);
    assert_non_null(raw = raw_open(server.port, 60000, NULL));
}

static void the_url_sets_the_size_of_a_session(void **state)
{
    (void)state;
    hf_client *client = open_directly("session-bytes=100");
    hf_lock   *first = must_mutex(client, "first", NULL), *second = must_mutex(client, "second", NULL);

    for (int i = 0; i < 3; i++) {
        must_acquire(first, 20000);
        assert_status(HF_EEXHAUSTED, hf_acquire(second, 20000, NULL, NULL));
        must_release(first);
    }
    must_acquire(second, 20000);
    must_release(second);
    hf_free(first);
    hf_free(second);
    close_client(client);
}

/* A limit of -1 is none. The folder itself counts as one node. */
static hf_client *open_with_quota(const char *folder, int nodes, int bytes)
{
    hf_client *client;
    char       path[100], text[100];

    make_node(folder, "");
    snprintf(path, sizeof path, "/zookeeper/quota%s", folder);
    make_node(path, "");
    snprintf(path, sizeof path, "/zookeeper/quota%s/zookeeper_limits", folder);
    snprintf(text, sizeof text, "count=-1,bytes=-1=;byteHardLimit=%d;countHardLimit=%d", bytes, nodes);
    make_node(path, text);
    snprintf(path, sizeof path, "/zookeeper/quota%s/zookeeper_stats", folder);
    make_node(path, "count=0,bytes=0");
    snprintf(text, sizeof text, "zookeeper://127.0.0.1:%d%s", server.port, folder);
    assert_status(HF_OK, hf_open(&client, text, PATIENT_CLIENT, NULL));
    return client;
}

static void assert_over_quota(hf_lock *lock)
{
    hf_error err;

    assert_status_err(HF_EREFUSED, hf_acquire(lock, 5000, NULL, &err), &err);
    assert_non_null(strstr(err.text, "quota"));
    hf_free(lock);
}

static void a_full_quota_refuses_new_locks_but_no_renewal(void **state)
{
    (void)state;
    hf_client *client = open_with_quota("/few-nodes", 3, -1);
    hf_lock   *held = must_mutex(client, "held", NULL), *once;

    must_acquire(held, 20000);
    assert_over_quota(must_mutex(client, "mutex", NULL));
    assert_over_quota(must_semaphore(client, "semaphore", 2, NULL));
    assert_status(HF_OK, hf_once(&once, client, "once", FOR_A_DAY(), NULL, NULL));
    assert_over_quota(once);
    assert_true(warns_of(client, "quota"));
    assert_status(HF_OK, hf_renew(held, 0, NULL));
    must_release(held);
    hf_free(held);
    close_client(client);
}

/* The servers would never remove that folder. */
static void a_refused_lock_leaves_no_folder_in_the_quota(void **state)
{
    (void)state;
    hf_client *client = open_with_quota("/few-bytes", -1, 10);

    assert_over_quota(must_mutex(client, "mutex", NULL));
    assert_true(raw_await_count(raw, "/few-bytes", 0));
    close_client(client);
}

/* This server removes no container. Deep names reach many folders in few round trips. */
static void a_client_removes_its_old_folders(void **state)
{
    (void)state;
    hf_client *client = open_directly("");
    hf_lock   *held = must_mutex(client, "old/held", NULL);
    char       name[400];

    must_acquire(held, 20000);
    for (int i = 0; i < 90; i++) {
        int      len = snprintf(name, sizeof name, "old/%d", i);
        hf_lock *lock;
        for (int depth = 1; depth < DEPTH; depth++)
            len += snprintf(name + len, sizeof name - (size_t)len, "/a");
        lock = must_mutex(client, name, NULL);
        must_acquire(lock, 20000);
        must_release(lock);
        hf_free(lock);
    }
    assert_eventually(raw_count(raw, folder_of("old/0"), NULL, 0) == -1);
    assert_int_equal(raw_count(raw, folder_of("old/89"), NULL, 0), 1);
    must_release(held);
    hf_free(held);
    close_client(client);
}

static void ignore_created(int rc, const char *path, const void *arg)
{
    (void)rc;
    (void)path;
    (void)arg;
}

static void check_warns_of_many_folders(void **state)
{
    (void)state;
    hf_client *client = open_directly("");
    char       path[100];

    make_node("/faults", "");
    assert_false(warns_of(client, "folders"));
    for (int i = 0; i <= 10000; i++) {
        snprintf(path, sizeof path, "/faults/%d", i);
        assert_int_equal(zoo_acreate(raw, path, "", 0, &ZOO_OPEN_ACL_UNSAFE, 0, ignore_created, NULL), ZOK);
    }
    make_node(path, ""); /* waits for the others */
    assert_true(warns_of(client, "folders"));
    close_client(client);
}

static int setup(void **state)
{
    setenv("JAVA_TOOL_OPTIONS", "-Dzookeeper.enforceQuota=true", 1);
    return fixture_setup(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_url_sets_the_size_of_a_session),
        cmocka_unit_test(a_full_quota_refuses_new_locks_but_no_renewal),
        cmocka_unit_test(a_refused_lock_leaves_no_folder_in_the_quota),
        cmocka_unit_test(a_full_session_refuses_locks_and_can_end),
        cmocka_unit_test(a_client_removes_its_old_folders),
        cmocka_unit_test(check_warns_of_many_folders),
    };

    return cmocka_run_group_tests(tests, setup, fixture_teardown);
}
