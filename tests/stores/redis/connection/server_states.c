/* SPDX-License-Identifier: MIT */
/* The states that a Redis server can be in: which ones the client retries, what it reports, and whether locks
 * survive. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "stores/redis/fixture.h"

/* The acquire must fail in time with this status, and its message must contain `word`. */
static void must_fail(hf_lock *lock, int64_t wait_ms, int expected, const char *word)
{
    hf_error err = {0};
    int64_t  from = now_ms();
    int      status = hf_acquire(lock, wait_ms, NULL, &err);

    assert_true(now_ms() - from < wait_ms + IN_TIME_MS);
    if (status == HF_OK) {
        hf_release(lock, NULL);
        fail_msg("granted, and it should have failed: %s", word);
    }
    assert_status_err(expected, status, &err);
    if (strcasestr(err.text, word) == NULL)
        fail_msg("'%s' does not say '%s'", err.text, word);
}

/* Checks a transient state. A short acquire fails as unreachable, and a long one succeeds when the state ends. */
static void must_be_waited_out(const char *word, void (*enter)(void), void (*leave)(void))
{
    hf_client *client = open_proxied();
    hf_lock   *lock = must_mutex(client, "state", NULL), *held = must_mutex(client, "held", NULL);
    hf_grant   grant = must_acquire(held, 2000);
    acquirer   a;

    enter();
    must_fail(lock, HF_NOWAIT, HF_EUNREACHABLE, word);
    must_fail(lock, 400, HF_EUNREACHABLE, word);
    acquirer_start(&a, lock, 20000, 0);
    sleep_ms(700);
    assert_true(hf_left(held) > 0); /* a transient state ends no grant */
    leave();
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    assert_status(HF_OK, a.released);
    assert_true(hf_left(held) > 0);
    assert_int_equal(hf_fence(held), grant.fence);
    must_release(held);
    must_become_free("state");
    must_become_free("held");
    hf_free(lock);
    hf_free(held);
    must_close(client);
}

/* ---- the server replies with errors ---- */

static pid_t script_client;

/* Starts an endless script. It comes from another process, because its connection blocks. */
static void busy_enter(void)
{
    char port[16];

    redis_do(server, "CONFIG SET busy-reply-threshold 20");
    snprintf(port, sizeof(port), "%d", redis_port(server));
    script_client = fork();
    if (script_client == 0) {
        execlp("redis-cli", "redis-cli", "-p", port, "EVAL", "while true do end", "0", (char *)NULL);
        _exit(127);
    }
    assert_soon(strncmp(redis_text(server, "PING"), "BUSY", 4) == 0);
}

static void busy_leave(void)
{
    redis_do(server, "SCRIPT KILL");
    kill(script_client, SIGKILL);
    waitpid(script_client, NULL, 0);
    assert_soon(strncmp(redis_text(server, "PING"), "BUSY", 4) != 0);
    redis_do(server, "CONFIG SET busy-reply-threshold 5000");
}

static void a_busy_script_is_waited_out(void **state)
{
    (void)state;
    must_be_waited_out("BUSY", busy_enter, busy_leave);
}

static void replica_enter(void)
{
    redis_do(server, "REPLICAOF 127.0.0.1 %d", closed_port());
}

static void replica_leave(void)
{
    redis_do(server, "REPLICAOF NO ONE");
}

static void a_demotion_to_replica_is_waited_out(void **state)
{
    (void)state;
    must_be_waited_out("replica", replica_enter, replica_leave);
}

static void masterdown_enter(void)
{
    redis_do(server, "CONFIG SET replica-serve-stale-data no");
    redis_do(server, "REPLICAOF 127.0.0.1 %d", closed_port());
}

static void masterdown_leave(void)
{
    redis_do(server, "REPLICAOF NO ONE");
    redis_do(server, "CONFIG SET replica-serve-stale-data yes");
}

static void a_replica_without_its_master_is_waited_out(void **state)
{
    (void)state;
    must_be_waited_out("replica", masterdown_enter, masterdown_leave);
}

static void noreplicas_enter(void)
{
    redis_do(server, "CONFIG SET min-replicas-to-write 1");
}

static void noreplicas_leave(void)
{
    redis_do(server, "CONFIG SET min-replicas-to-write 0");
}

static void a_shortage_of_replicas_is_waited_out(void **state)
{
    (void)state;
    must_be_waited_out("NOREPLICAS", noreplicas_enter, noreplicas_leave);
}

/* The server refuses writes after a failed snapshot. A directory in place of dump.rdb makes the snapshot fail. */
static void misconf_enter(void)
{
    char path[4200];

    snprintf(path, sizeof(path), "%s/dump.rdb", redis_folder(server));
    remove(path);
    mkdir(path, 0700);
    redis_do(server, "CONFIG SET save %s", "3600 1");
    redis_do(server, "SET dirty 1");
    redis_text(server, "BGSAVE");
    assert_soon(strncmp(redis_text(server, "SET probe 1"), "MISCONF", 7) == 0);
}

static void misconf_leave(void)
{
    char path[4200];

    redis_do(server, "CONFIG SET save %s", "");
    snprintf(path, sizeof(path), "%s/dump.rdb", redis_folder(server));
    rmdir(path);
    for (int i = 0; i < 1000 && strncmp(redis_text(server, "SET probe 1"), "MISCONF", 7) == 0; i++) {
        redis_text(server, "BGSAVE");
        sleep_ms(10);
    }
    redis_text(server, "DEL probe dirty");
}

/* Acquires and releases fail. The client delivers the release when the server accepts writes again. */
static void a_release_is_delivered_after_a_failed_snapshot(void **state)
{
    (void)state;
    hf_client *client = open_proxied();
    hf_lock   *lock = must_mutex(client, "misconf", NULL), *other = must_mutex(client, "other", NULL);
    hf_error   err = {0};

    must_acquire(lock, 2000);
    misconf_enter();
    int acquired = hf_acquire(other, HF_NOWAIT, NULL, &err);
    assert_true(acquired < 0);
    assert_non_null(strcasestr(err.text, "MISCONF"));
    int released = hf_release(lock, &err);
    assert_true(released < 0); /* neither HF_OK nor HF_NOT_OWNER */
    assert_non_null(strcasestr(err.text, "MISCONF"));
    assert_status(HF_NOT_OWNER, hf_release(lock, NULL)); /* the release is only pending on the server */
    misconf_leave();
    must_become_free("misconf"); /* the lease is 30 s */
    must_become_free("other");
    hf_free(lock);
    hf_free(other);
    must_close(client);
}

/* An acquire reports OOM or succeeds completely: the server lets a script finish once it has written something. */
static void renew_and_release_work_when_the_server_is_out_of_memory(void **state)
{
    (void)state;
    hf_client *client = open_proxied();

    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_lock *lock = lock_of_kind(client, kind, "oom", 0), *held = lock_of_kind(client, kind, "oom/held", 0);
        must_acquire(held, 2000);
        redis_do(server, "CONFIG SET maxmemory 1");
        int status = hf_acquire(lock, HF_NOWAIT, NULL, NULL);
        if (status == HF_OK)
            must_release(lock);
        else
            must_fail(lock, HF_NOWAIT, HF_EEXHAUSTED, "OOM");
        assert_true(status == HF_EEXHAUSTED || kind == KIND_SEMAPHORE);
        assert_status(HF_OK, hf_renew(held, 60000, NULL));
        assert_status(HF_OK, hf_release(held, NULL));
        redis_do(server, "CONFIG SET maxmemory 0");
        must_become_free("oom");
        must_become_free("oom/held");
        hf_free(lock);
        hf_free(held);
    }
    must_close(client);
}

static void downgrade_and_min_hold_work_when_the_server_is_out_of_memory(void **state)
{
    (void)state;
    hf_client *client = open_proxied();
    hf_lock   *writer = must_writer(client, "oom", NULL), *reader = must_reader(client, "oom", NULL);
    hf_lock   *kept = must_semaphore(client, "oom/kept", 1, HF_OPTIONS(.min_hold_ms = 400));

    must_acquire(writer, 2000);
    must_acquire(reader, 2000);
    must_acquire(kept, 2000);
    redis_do(server, "CONFIG SET maxmemory 1");
    must_release(writer);
    must_release(reader);
    must_release(kept);
    redis_do(server, "CONFIG SET maxmemory 0");
    must_become_free("oom");
    must_become_free("oom/kept");
    hf_free(writer);
    hf_free(reader);
    hf_free(kept);
    must_close(client);
}

/* The next renewal detects the eviction. */
static void an_evicted_lock_is_reported_as_lost(void **state)
{
    (void)state;
    hf_client *client = open_proxied_with(SHORT_LEASE_MS);
    hf_lock   *lock = must_mutex(client, "evicted", NULL);
    char       value[1024];

    must_acquire(lock, 2000);
    memset(value, 'x', sizeof(value));
    redis_do(server, "CONFIG SET maxmemory-policy volatile-ttl");
    redis_do(server, "CONFIG SET maxmemory 3000000");
    for (int i = 0; i < 6000 && redis_int(server, "EXISTS evicted") == 1; i++)
        redis_text(server, "SET filler:%d %b", i, value, sizeof(value));
    redis_do(server, "CONFIG SET maxmemory 0");
    redis_do(server, "CONFIG SET maxmemory-policy noeviction");
    assert_int_equal(redis_int(server, "EXISTS evicted"), 0);
    must_be_lost(lock);
    assert_status(HF_LOST, hf_release(lock, NULL));
    must_acquire(lock, 1000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

/* ---- the server is down ---- */

/* Every call returns in time, and the held lock is lost at its deadline. The same handles work after a restart. */
static void calls_fail_in_time_while_the_server_is_dead(void **state)
{
    (void)state;
    hf_client       *client = open_proxied_with(5000);
    hf_lock         *lock = must_mutex(client, "killed", NULL), *held = must_mutex(client, "killed/held", NULL);
    struct sigaction before, after;

    sigaction(SIGPIPE, NULL, &before);
    must_acquire(held, 2000);
    redis_kill(server);
    assert_status(HF_EUNREACHABLE, hf_renew(held, 0, NULL));
    int64_t left_ms = hf_left(held), deadline = now_ms() + left_ms;
    assert_status(HF_EUNREACHABLE, hf_renew(held, 0, NULL)); /* a second write would raise SIGPIPE */
    must_fail(lock, HF_NOWAIT, HF_EUNREACHABLE, "");
    must_fail(lock, 300, HF_EUNREACHABLE, "");
    assert_true(hf_left(held) > 0);
    while (now_ms() < deadline + 5)
        sleep_ms(5);
    assert_int_equal(hf_left(held), 0);
    assert_status(HF_LOST, hf_release(held, NULL));
    sigaction(SIGPIPE, NULL, &after);
    assert_true(before.sa_handler == after.sa_handler);
    redis_restart(server);
    must_acquire(lock, 5000);
    must_release(lock);
    must_acquire(held, 5000);
    must_release(held);
    hf_free(lock);
    hf_free(held);
    must_close(client);
}

/* A renewal does not recreate the key, and another client can acquire the name. */
static void a_restart_without_data_is_reported_as_a_loss(void **state)
{
    (void)state;
    hf_client *client = open_proxied_with(SHORT_LEASE_MS);
    hf_lock   *lock = must_mutex(client, "restart", NULL);

    hf_grant grant = must_acquire(lock, 2000);
    redis_restart(server);
    int64_t until = now_ms() + 3000;
    while (hf_left(lock) > 0 && now_ms() < until) {
        assert_int_equal(redis_int(server, "EXISTS restart"), 0);
        sleep_ms(10);
    }
    must_be_lost(lock);
    must_be_acquirable(KIND_MUTEX, "restart");
    assert_status(HF_LOST, hf_release(lock, NULL));
    assert_true(must_acquire(lock, 2000).fence > grant.fence); /* although the server forgot the last fence */
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static void locks_survive_a_restart_with_data(void **state)
{
    static const char *const args[] = {"--appendonly", "yes", "--appendfsync", "no", NULL};

    (void)state;
    redis_set_args(server, args);
    redis_restart(server);
    hf_client *client = open_proxied_with(9000);
    hf_lock   *locks[KIND_COUNT];
    hf_grant   grants[KIND_COUNT];
    char       name[32];
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        snprintf(name, sizeof(name), "aof/%d", kind);
        locks[kind] = lock_of_kind(client, kind, name, 0);
        grants[kind] = must_acquire(locks[kind], 2000);
    }
    for (int i = 0; i < 2; i++) {
        redis_restart(server);
        sleep_ms(600);
    }
    must_be_renewed(locks[0]);
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        assert_soon(hf_left(locks[kind]) > 8000); /* only a renewal after the restarts leaves so much */
        assert_int_equal(hf_fence(locks[kind]), grants[kind].fence);
        must_release(locks[kind]);
        hf_free(locks[kind]);
    }
    assert_int_equal(must_list(client, NULL)->total, 0);
    must_close(client);
    redis_set_args(server, NULL);
    redis_restart(server);
}

/* Calls return in time, and the lock is renewed when the server resumes. */
static void locks_survive_a_stop_shorter_than_the_lease(void **state)
{
    (void)state;
    hf_client *client = open_proxied_with(7500);
    hf_lock   *lock = must_mutex(client, "stopped", NULL), *held = must_mutex(client, "stopped/held", NULL);

    hf_grant grant = must_acquire(held, 2000);
    for (int i = 0; i < 2; i++) {
        redis_stop(server);
        must_fail(lock, i == 0 ? HF_NOWAIT : 500, HF_EUNREACHABLE, "");
        redis_cont(server);
        must_be_renewed(held);
    }
    assert_int_equal(hf_fence(held), grant.fence);
    must_become_free("stopped"); /* the client undoes the attempts that it sent during the stop */
    must_acquire(lock, 2000);
    must_release(lock);
    must_release(held);
    hf_free(lock);
    hf_free(held);
    must_close(client);
}

static void a_lock_is_lost_at_its_deadline_while_the_server_is_stopped(void **state)
{
    (void)state;
    hf_client *client = open_proxied_with(SHORT_LEASE_MS);
    hf_lock   *lock = must_mutex(client, "silent", NULL);

    must_acquire(lock, 2000);
    redis_stop(server);
    sleep_ms(100); /* the reply to a renewal may still be in flight */
    sleep_ms(hf_left(lock) + 1);
    assert_within(1000, hf_left(lock) == 0); /* long before TCP would notice */
    sleep_ms(5);                             /* hf_left() rounds down */
    int64_t from = now_ms();
    int     status = hf_release(lock, NULL);
    assert_status(HF_LOST, status);
    assert_true(now_ms() - from < IN_TIME_MS);
    redis_cont(server);
    must_acquire(lock, 5000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

/* Waits until the server replies LOADING. */
static bool is_loading(void)
{
    for (int i = 0; i < 5000; i++) {
        redisReply *reply = redis_query(server, "GET x");
        bool        loading = reply && reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, "LOADING", 7) == 0;
        if (reply)
            freeReplyObject(reply);
        if (loading)
            return true;
        sleep_ms(2);
    }
    return false;
}

/* The server loads its snapshot slowly until the test removes the delay. */
static void a_loading_server_is_waited_out(void **state)
{
    static const char *const loading[] = {
        "--appendonly", "no", "--key-load-delay", "1000", "--loading-process-events-interval-bytes", "1024", NULL};

    (void)state;
    hf_client *client = open_proxied();
    hf_lock   *lock = must_mutex(client, "loading", NULL);

    must_acquire(lock, 2000);
    must_release(lock);
    redis_do(server, "DEBUG POPULATE 30000");
    redis_do(server, "SAVE");
    redis_set_args(server, loading);
    redis_restart_nowait(server);
    assert_true(is_loading());
    must_fail(lock, HF_NOWAIT, HF_EUNREACHABLE, "");
    hf_client *late; /* a new client opens, or fails as unreachable */
    hf_error   err;
    int        status = hf_open(&late, proxied_url(), HF_CLIENT_OPTIONS(.server_timeout_ms = 100), &err);
    if (status == HF_OK)
        must_close(late);
    else
        assert_status_err(HF_EUNREACHABLE, status, &err);
    redis_do(server, "CONFIG SET key-load-delay 0");
    must_acquire(lock, 20000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
    redis_do(server, "FLUSHALL");
    redis_do(server, "SAVE");
    redis_set_args(server, NULL);
    redis_restart(server);
}

/* ---- keys and scripts are changed on the server ---- */

/* A renewal does not recreate the key. */
static void a_flushed_or_deleted_lock_is_reported_as_lost(void **state)
{
    /* Deleting the main key does not remove a semaphore's permits, so the last command leaves that kind out. */
    static const char *const commands[] = {"FLUSHALL", "FLUSHDB", "DEL"};
    all_kinds                all;

    (void)state;
    all_kinds_open(&all, proxied_url(), SHORT_LEASE_MS);
    for (size_t i = 0; i < 3; i++) {
        bool by_key = strcmp(commands[i], "DEL") == 0;
        int  kinds = by_key ? KIND_SEMAPHORE : KIND_COUNT;

        all_kinds_acquire(&all, 2000, HF_OK);
        if (!by_key)
            redis_do(server, commands[i]);
        for (int kind = 0; by_key && kind < kinds; kind++)
            redis_do(server, "DEL %s", kind_names[kind]);
        for (int kind = 0; kind < kinds; kind++) {
            must_be_lost(all.locks[kind]);
            assert_int_equal(redis_int(server, "EXISTS %s", kind_names[kind]), 0);
            assert_status(HF_LOST, hf_release(all.locks[kind], NULL));
            assert_status(HF_NOT_OWNER, hf_release(all.locks[kind], NULL));
        }
    }
    must_release(all.locks[KIND_SEMAPHORE]);
    all_kinds_close(&all);
}

/* The key holds application data, so the acquire fails. hf_break() is not tried on the string: it could be a lock of
 * the plain layout, which an operator may break. */
static void a_key_of_another_type_is_left_untouched(void **state)
{
    static const char *const create[] = {"RPUSH data x",    "SADD data x",           "ZADD data 1 x",
                                         "XADD data * a b", "HSET data field value", "SET data text"};
    enum { TYPES = sizeof(create) / sizeof(create[0]) };

    (void)state;
    hf_client *client = open_proxied();
    for (size_t i = 0; i < TYPES; i++) {
        for (int kind = 0; kind < KIND_COUNT; kind++) {
            hf_lock *lock = lock_of_kind(client, kind, "data", 0);
            hf_error err = {0};
            redis_do(server, "DEL data");
            redis_do(server, create[i]);
            int status = hf_acquire(lock, 300, NULL, &err);
            if (status != HF_ECONFLICT && status != HF_EREFUSED)
                fail_msg("%s, %s: %s: %s", create[i], kind_names[kind], hf_status_name(status), err.text);
            assert_int_equal(redis_pttl(server, "data"), -1);
            if (i != TYPES - 1)
                hf_break(client, "data", NULL, NULL, NULL);
            assert_int_equal(redis_int(server, "EXISTS data"), 1);
            assert_int_equal(redis_pttl(server, "data"), -1);
            hf_free(lock);
        }
    }
    redis_do(server, "DEL data");
    must_close(client);
}

static void a_renewal_restores_a_removed_ttl(void **state)
{
    (void)state;
    hf_client *client = open_proxied_with(SHORT_LEASE_MS);
    hf_lock   *lock = must_mutex(client, "persisted", NULL);

    must_acquire(lock, 2000);
    redis_do(server, "PERSIST persisted");
    assert_soon(redis_pttl(server, "persisted") != -1);
    assert_in_range(redis_pttl(server, "persisted"), 1, SHORT_LEASE_MS);
    must_release(lock);
    must_become_free("persisted");
    hf_free(lock);
    must_close(client);
}

static void every_operation_survives_a_flushed_script_cache(void **state)
{
    (void)state;
    hf_client *client = open_proxied();

    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_lock *lock = lock_of_kind(client, kind, "noscript", 0),
                *second = lock_of_kind(client, kind, "noscript/2", 0);
        int64_t removed = 0;
        redis_do(server, "SCRIPT FLUSH");
        must_acquire(lock, 2000);
        redis_do(server, "SCRIPT FLUSH");
        assert_status(HF_OK, hf_renew(lock, 60000, NULL));
        redis_do(server, "SCRIPT FLUSH");
        assert_int_equal(must_list(client, "noscript")->held, 1);
        redis_do(server, "SCRIPT FLUSH");
        assert_status(HF_OK, hf_release(lock, NULL));
        must_acquire(second, 2000);
        redis_do(server, "SCRIPT FLUSH");
        assert_status(HF_OK, hf_break(client, "noscript/2", NULL, &removed, NULL));
        assert_int_equal(removed, 1);
        hf_release(second, NULL);
        hf_free(lock);
        hf_free(second);
    }
    hf_lock *writer = must_writer(client, "noscript", NULL), *reader = must_reader(client, "noscript", NULL);
    must_acquire(writer, 2000);
    must_acquire(reader, 2000);
    redis_do(server, "SCRIPT FLUSH");
    must_release(writer);
    must_release(reader);
    hf_free(writer);
    hf_free(reader);
    must_close(client);
}

static void a_burst_sends_a_missing_script_once(void **state)
{
    enum { BURST = 20 };
    hf_client *client = open_proxied();
    hf_lock   *first = must_mutex(client, "burst", NULL);
    acquirer   callers[BURST];

    (void)state;
    must_acquire(first, 2000); /* after a slow handshake, the first attempt has the source anyway */
    must_release(first);
    hf_free(first);
    redis_do(server, "SCRIPT FLUSH");
    redis_do(server, "CONFIG RESETSTAT");
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_HOLD});
    for (int i = 0; i < BURST; i++) {
        char name[16];
        snprintf(name, sizeof name, "burst/%d", i);
        acquirer_start(&callers[i], must_mutex(client, name, NULL), 20000, -1);
    }
    assert_soon(redis_reply_contains(server, "INFO errorstats", "NOSCRIPT:count=20"));
    proxy_clear(server_proxy);
    proxy_release(server_proxy);
    for (int i = 0; i < BURST; i++) {
        acquirer_join(&callers[i]);
        assert_status(HF_OK, callers[i].status);
    }
    assert_true(redis_reply_contains(server, "INFO commandstats", "cmdstat_eval:calls=1,"));
    must_close(client);
    for (int i = 0; i < BURST; i++)
        hf_free(callers[i].lock);
}

/* ---- connections ---- */

static void a_server_at_maxclients_is_retried(void **state)
{
    (void)state;
    hf_client *client;
    hf_error   err = {0};

    redis_do(server, "CONFIG SET maxclients 1");
    int64_t from = now_ms();
    int     status = hf_open(&client, proxied_url(), HF_CLIENT_OPTIONS(.server_timeout_ms = TIMEOUT_MS), &err);
    assert_true(status == HF_EUNREACHABLE || status == HF_EEXHAUSTED);
    assert_true(now_ms() - from < IN_TIME_MS);
    assert_non_null(strcasestr(err.text, "clients"));
    redis_do(server, "CONFIG SET maxclients 10000");

    client = open_proxied();
    hf_lock *lock = must_mutex(client, "crowded", NULL);
    must_acquire(lock, 2000);
    must_release(lock);
    redis_do(server, "CONFIG SET maxclients 1");
    redis_do(server, "CLIENT KILL TYPE normal SKIPME yes");
    int64_t before = proxy_get_stats(server_proxy).accepted;
    must_fail(lock, 1000, HF_EUNREACHABLE, "");
    assert_true(proxy_get_stats(server_proxy).accepted - before < 40); /* reconnects are rate-limited */
    redis_do(server, "CONFIG SET maxclients 10000");
    must_acquire(lock, 5000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static void locks_survive_killed_connections(void **state)
{
    (void)state;
    hf_client *client = open_proxied_with(4500);
    hf_lock   *lock = must_mutex(client, "killed-link", NULL), *held = must_mutex(client, "killed-link/held", NULL);

    hf_grant grant = must_acquire(held, 2000);
    for (int i = 0; i < 12; i++) {
        redis_do(server, "CLIENT KILL TYPE normal SKIPME yes");
        must_acquire(lock, 3000);
        redis_do(server, "CLIENT KILL TYPE normal SKIPME yes");
        int status = hf_release(lock, NULL);
        assert_true(status == HF_OK || status == HF_EUNREACHABLE);
        sleep_ms(90);
    }
    must_be_renewed(held);
    assert_int_equal(hf_fence(held), grant.fence);
    int status = hf_release(held, NULL); /* the last kill may be noticed only now */
    assert_true(status == HF_OK || status == HF_EUNREACHABLE);
    must_become_free("killed-link/held");
    must_become_free("killed-link");
    hf_free(lock);
    hf_free(held);
    must_close(client);
}

/* The same handle acquires again and holds beyond one lease. The renewals stop after the release. */
static void a_lock_acquired_again_after_a_loss_is_renewed(void **state)
{
    (void)state;
    hf_client *client = open_proxied_with(SHORT_LEASE_MS);
    hf_lock   *lock = must_mutex(client, "again", NULL);

    must_acquire(lock, 2000);
    redis_do(server, "CLIENT KILL TYPE normal SKIPME yes");
    redis_do(server, "DEL again");
    must_be_lost(lock);
    assert_status(HF_LOST, hf_release(lock, NULL));
    hf_grant grant = must_acquire(lock, 2000);
    sleep_ms(SHORT_LEASE_MS + 200);
    assert_true(hf_left(lock) > 0);
    assert_int_equal(hf_fence(lock), grant.fence);
    assert_int_equal(redis_int(server, "EXISTS again"), 1);
    must_release(lock);
    redis_reset_stats(server);
    sleep_ms(SHORT_LEASE_MS / 2);
    assert_int_equal(scripts_run(server), 0);
    hf_free(lock);
    must_close(client);
}

/* CLIENT PAUSE delays renewals, so that some are still in flight when their lock is released. */
static void a_delayed_renewal_revives_no_released_lock(void **state)
{
    (void)state;
    hf_client *client = open_proxied_with(300);
    uint64_t   rng = 31;
    int64_t    until = now_ms() + 2500, pause_at = 0;

    while (now_ms() < until) {
        hf_lock *lock = lock_of_kind(client, (int)rng_below(&rng, KIND_COUNT), "paused", 0);
        if (now_ms() >= pause_at) {
            redis_do(server, "CLIENT PAUSE 150 %s", rng_below(&rng, 2) ? "ALL" : "WRITE");
            pause_at = now_ms() + 500;
        }
        if (hf_acquire(lock, 500, NULL, NULL) == HF_OK) {
            sleep_us(rng_below(&rng, 150000));
            hf_release(lock, NULL);
        }
        hf_free(lock); /* it may still have a pending release */
    }
    sleep_ms(600);
    must_become_free("paused");
    redis_reset_stats(server);
    sleep_ms(500);
    assert_int_equal(scripts_run(server), 0);
    must_close(client);
}

static void calls_fail_in_time_on_a_silent_connection(void **state)
{
    (void)state;
    hf_client *client = open_proxied();
    hf_lock   *lock = must_mutex(client, "silent-link", NULL);

    must_acquire(lock, 2000);
    must_release(lock);
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_STALL});
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW});
    must_fail(lock, HF_NOWAIT, HF_EUNREACHABLE, "");
    must_fail(lock, 700, HF_EUNREACHABLE, "");
    proxy_clear(server_proxy);
    must_acquire(lock, 5000);
    must_release(lock);
    must_become_free("silent-link");
    hf_free(lock);
    int64_t from = now_ms();
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW});
    hf_close(client, 300);
    assert_true(now_ms() - from < IN_TIME_MS);
}

static void *heal_once_free(void *name)
{
    for (int64_t until = now_ms() + SOON_MS; redis_int(server, "EXISTS %s", name) != 0 && now_ms() < until;)
        sleep_ms(5);
    proxy_clear(server_proxy);
    proxy_release(server_proxy);
    return NULL;
}

/* The release goes over the silent connection, and again over the new one, where it finds nothing. */
static void a_release_that_its_own_copy_has_done_is_no_loss(void **state)
{
    static char name[] = "copied";
    hf_client  *client = open_proxied();
    hf_lock    *lock = must_mutex(client, name, HF_OPTIONS(.lease_ms = 60000));
    pthread_t   healer;

    (void)state;
    must_acquire(lock, 2000);
    must_release(lock); /* the server now has the script */
    must_acquire(lock, 2000);
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_HOLD});
    assert_status(HF_EUNREACHABLE, hf_renew(lock, 0, NULL));
    assert_int_equal(pthread_create(&healer, NULL, heal_once_free, name), 0);
    assert_int_not_equal(hf_release(lock, NULL), HF_LOST);
    pthread_join(healer, NULL);
    hf_free(lock);
    must_close(client);
}

static void refused_connections_are_retried_without_spinning(void **state)
{
    (void)state;
    hf_client *client = open_proxied();
    hf_lock   *lock = must_mutex(client, "refusing", NULL);
    acquirer   a;

    proxy_refuse(server_proxy, true);
    proxy_drop(server_proxy, PROXY_RST);
    must_fail(lock, HF_NOWAIT, HF_EUNREACHABLE, "");
    acquirer_start(&a, lock, 20000, 0);
    int64_t cpu = cpu_us();
    sleep_ms(1000);
    assert_true(cpu_us() - cpu < 300000);
    proxy_refuse(server_proxy, false);
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    hf_free(lock);
    must_close(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(a_busy_script_is_waited_out),
        fixture_test(a_demotion_to_replica_is_waited_out),
        fixture_test(a_replica_without_its_master_is_waited_out),
        fixture_test(a_shortage_of_replicas_is_waited_out),
        fixture_test(a_release_is_delivered_after_a_failed_snapshot),
        fixture_test(renew_and_release_work_when_the_server_is_out_of_memory),
        fixture_test(downgrade_and_min_hold_work_when_the_server_is_out_of_memory),
        fixture_test(an_evicted_lock_is_reported_as_lost),
        fixture_test(calls_fail_in_time_while_the_server_is_dead),
        fixture_test(a_restart_without_data_is_reported_as_a_loss),
        fixture_test(locks_survive_a_restart_with_data),
        fixture_test(locks_survive_a_stop_shorter_than_the_lease),
        fixture_test(a_lock_is_lost_at_its_deadline_while_the_server_is_stopped),
        fixture_test(a_loading_server_is_waited_out),
        fixture_test(a_flushed_or_deleted_lock_is_reported_as_lost),
        fixture_test(a_key_of_another_type_is_left_untouched),
        fixture_test(a_renewal_restores_a_removed_ttl),
        fixture_test(every_operation_survives_a_flushed_script_cache),
        fixture_test(a_burst_sends_a_missing_script_once),
        fixture_test(a_server_at_maxclients_is_retried),
        fixture_test(locks_survive_killed_connections),
        fixture_test(a_lock_acquired_again_after_a_loss_is_renewed),
        fixture_test(a_delayed_renewal_revives_no_released_lock),
        fixture_test(calls_fail_in_time_on_a_silent_connection),
        fixture_test(a_release_that_its_own_copy_has_done_is_no_loss),
        fixture_test(refused_connections_are_retried_without_spinning),
    };
    return cmocka_run_group_tests_name("redis, states of the server", tests, fixture_start, fixture_stop);
}
