/* SPDX-License-Identifier: MIT */
/* Waiting for a lock on Redis. No fault of pub/sub makes a waiter miss a release, and an idle waiter is cheap. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lib/child.h"
#include "stores/redis/fixture.h"

#define FOREIGN "5d3f2a10-7c1b-4e6f-9a57-0d1c2b3a4f5e:17" /* an owner in Redisson's format */
#define FAIR_WAIT_MS 2000 /* how long an entry in a fair queue lives without a refresh */

static void await_subscribed_waiters(hf_client *client, const char *name, int count)
{
    must_wait_for_waiters(client, name, count);
    assert_soon(redis_channels(server) > 0);
    sleep_ms(100); /* a waiter makes one more attempt after it has subscribed */
}

static void a_release_between_attempt_and_subscribe_is_not_missed(void **state)
{
    (void)state;
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_client *a = must_open(), *b = open_proxied();
        hf_lock   *holder = lock_of_kind(a, conflicting(kind), "gap", 0);
        hf_lock   *waiter = lock_of_kind(b, kind, "gap", 0);
        acquirer   w;

        must_acquire(holder, 2000);
        int rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = "SUBSCRIBE"});
        acquirer_start(&w, waiter, 20000, 0);
        assert_true(proxy_await(server_proxy, rule, 1, 5000));
        int64_t from = now_us();
        must_release(holder);
        proxy_remove(server_proxy, rule);
        proxy_release(server_proxy);
        acquirer_join(&w);
        assert_status_err(HF_OK, w.status, &w.err);
        assert_true(w.entered_us - from < SOON_US);
        proxy_clear(server_proxy);
        hf_free(holder);
        hf_free(waiter);
        must_close(a);
        must_close(b);
    }
}

static void wait_once(hf_client *client, hf_client *rival, int kind)
{
    hf_lock *holder = lock_of_kind(rival, kind, kind_names[kind], 0);
    hf_lock *waiter = lock_of_kind(client, kind, kind_names[kind], 0);
    acquirer w;

    must_acquire(holder, 2000);
    acquirer_start(&w, waiter, 20000, 0);
    sleep_ms(200);
    must_release(holder);
    acquirer_join(&w);
    assert_status_err(HF_OK, w.status, &w.err);
    hf_free(holder);
    hf_free(waiter);
}

static bool note_polling(const hf_finding *finding, void *polls)
{
    *(bool *)polls |= strcmp(finding->topic, "news") == 0 && finding->severity != HF_FINE;
    return true;
}

/* The client leaves the writer's channel 2 s after that wait, when no thread waits. The reply is then over a second old
 * at the last wait, and the wait in between keeps the connection open. */
static void leaving_a_channel_between_waits_keeps_notifications_on(void **state)
{
    hf_client *client = must_open(), *rival = must_open();
    bool       polls = false;

    (void)state;
    wait_once(client, rival, KIND_WRITER);
    sleep_ms(1500);
    wait_once(client, rival, KIND_MUTEX);
    sleep_ms(1600);
    wait_once(client, rival, KIND_MUTEX);
    assert_status(HF_OK, hf_check(client, note_polling, &polls, NULL));
    assert_false(polls);
    must_close(client);
    must_close(rival);
}

typedef struct contender {
    const char *url;
    int         kind;
    int         rounds;
    int64_t     longest_us;
    const char *failed;
    pthread_t   thread;
} contender;

/* A caller may lose an unfair lock many times in a row, so its wait counts only from the last release. */
static _Atomic int64_t released_us;

static void *contend(void *arg)
{
    contender *p = arg;
    hf_client *client = NULL;
    hf_lock   *lock = NULL;

    if (hf_open(&client, p->url, NULL, NULL) != HF_OK) {
        p->failed = "open";
        return NULL;
    }
    if (p->kind == KIND_FAIR)
        hf_mutex(&lock, client, "pingpong", HF_OPTIONS(.fair = true), NULL);
    else if (p->kind == KIND_WRITER)
        hf_writer(&lock, client, "pingpong", NULL, NULL);
    else if (p->kind == KIND_SEMAPHORE)
        hf_semaphore(&lock, client, "pingpong", 1, NULL, NULL);
    else
        hf_mutex(&lock, client, "pingpong", NULL, NULL);
    for (int i = 0; i < p->rounds && !p->failed; i++) {
        int64_t from = now_us();
        if (hf_acquire(lock, 20000, NULL, NULL) != HF_OK)
            p->failed = "acquire";
        int64_t took = now_us() - (released_us > from ? released_us : from);
        if (took > p->longest_us)
            p->longest_us = took;
        sleep_us(200); /* lets the other clients start waiting */
        released_us = now_us();
        if (!p->failed && hf_release(lock, NULL) != HF_OK)
            p->failed = "release";
    }
    hf_free(lock);
    hf_close(client, 1000);
    return NULL;
}

/* Three clients contend for one lock. */
static void no_handover_waits_for_a_retry(void **state)
{
    (void)state;
    static const int kinds[] = {KIND_MUTEX, KIND_FAIR, KIND_WRITER, KIND_SEMAPHORE};

    for (size_t k = 0; k < 4; k++) {
        contender p[3];
        for (int i = 0; i < 3; i++) {
            p[i] = (contender){.url = redis_url(server), .kind = kinds[k], .rounds = 300};
            assert_int_equal(pthread_create(&p[i].thread, NULL, contend, &p[i]), 0);
        }
        int64_t longest = 0;
        for (int i = 0; i < 3; i++) {
            pthread_join(p[i].thread, NULL);
            if (p[i].failed)
                fail_msg("%s: %s failed", kind_names[kinds[k]], p[i].failed);
            longest = p[i].longest_us > longest ? p[i].longest_us : longest;
        }
        print_message("%-10s 900 hand-overs, the longest wait %.1f ms\n", kind_names[kinds[k]], (double)longest / 1000);
        assert_true(longest < WAKE_US);
    }
}

static void without_notifications_a_waiter_retries_when_the_lease_ends(void **state)
{
    hf_client *client = must_open();
    hf_lock   *holders[KIND_COUNT];
    all_kinds  waiters;

    (void)state;
    all_kinds_open(&waiters, proxied_url(), 0);
    int64_t from = now_us();
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        holders[kind] = lock_of_kind(client, conflicting(kind), kind_names[kind], 4000);
        must_acquire(holders[kind], 2000);
        acquirer_start(&waiters.acquirers[kind], waiters.locks[kind], 20000, 0);
    }
    for (int kind = 0; kind < KIND_COUNT; kind++)
        await_subscribed_waiters(waiters.clients[kind], kind_names[kind], 1);
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW, .match = "\r\nmessage\r\n"});
    for (int kind = 0; kind < KIND_COUNT; kind++)
        must_release(holders[kind]);
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        acquirer *w = &waiters.acquirers[kind];
        acquirer_join(w);
        assert_status_err(HF_OK, w->status, &w->err);
        assert_true(w->entered_us - from < SOON_US);
        hf_free(holders[kind]);
    }
    all_kinds_close(&waiters);
    must_close(client);
}

/* The waiter makes a new attempt when it has subscribed again. */
static void a_release_while_pubsub_is_disconnected_is_not_missed(void **state)
{
    (void)state;
    hf_client *a = must_open(), *b = open_proxied();
    hf_lock   *holder = must_mutex(a, "cut", NULL), *waiter = must_mutex(b, "cut", NULL);
    acquirer   w;

    must_acquire(holder, 2000);
    acquirer_start(&w, waiter, 25000, 0);
    await_subscribed_waiters(b, "cut", 1);
    proxy_refuse(server_proxy, true);
    redis_do(server, "CLIENT KILL TYPE pubsub");
    sleep_ms(100);
    int64_t from = now_us();
    must_release(holder);
    sleep_ms(200);
    proxy_refuse(server_proxy, false);
    acquirer_join(&w);
    assert_status_err(HF_OK, w.status, &w.err);
    assert_true(w.entered_us - from < SOON_US);
    hf_free(holder);
    hf_free(waiter);
    must_close(a);
    must_close(b);
}

/* The traffic stays low even if the pub/sub connection is killed repeatedly. */
static void idle_waiters_use_little_traffic_and_cpu(void **state)
{
    (void)state;
    hf_client *a = must_open(), *b = open_proxied();
    hf_lock   *holder = must_mutex(a, "cheap", NULL), *waiter = must_mutex(b, "cheap", NULL);
    acquirer   w[4];

    must_acquire(holder, 2000);
    for (int i = 0; i < 4; i++)
        acquirer_start(&w[i], waiter, 60000, 0);
    await_subscribed_waiters(b, "cheap", 4);
    sleep_ms(200);
    redis_reset_stats(server);
    int64_t cpu = cpu_us(), up = proxy_get_stats(server_proxy).bytes[PROXY_UP];
    sleep_ms(2000);
    assert_true(cpu_us() - cpu < 100000);
    assert_true(redis_calls(server, "evalsha") <= 4);
    assert_true(proxy_get_stats(server_proxy).bytes[PROXY_UP] - up < 20000);

    int64_t accepted = proxy_get_stats(server_proxy).accepted;
    for (int i = 0; i < 4; i++) {
        redis_do(server, "CLIENT KILL TYPE pubsub");
        sleep_ms(400);
    }
    assert_true(proxy_get_stats(server_proxy).accepted - accepted <= 12);
    assert_true(redis_calls(server, "evalsha") < 60);
    must_release(holder);
    for (int i = 0; i < 4; i++) {
        acquirer_join(&w[i]);
        assert_status_err(HF_OK, w[i].status, &w[i].err);
    }
    hf_free(holder);
    hf_free(waiter);
    must_close(a);
    must_close(b);
}

/* The waits end by a grant, a timeout or a cancel. None leaks a subscription, connection, thread or descriptor. */
static void finished_waits_leak_nothing(void **state)
{
    (void)state;
    enum { WAITS = 120 };
    hf_client *a = must_open(), *b = open_proxied();
    hf_lock   *holder = must_mutex(a, "waits", NULL);
    char       name[32];

    must_acquire(holder, 2000);
    int fds = fds_open(), threads = threads_running();
    for (int i = 0; i < WAITS; i++) {
        hf_lock *lock;
        acquirer w;
        snprintf(name, sizeof(name), i % 3 ? "waits" : "waits/%d", i);
        lock = lock_of_kind(b, i % 3 ? KIND_MUTEX : KIND_FAIR, name, 0);
        hf_lock *other = i % 3 ? NULL : must_mutex(a, name, HF_OPTIONS(.fair = true));
        if (other)
            must_acquire(other, 2000);
        acquirer_start(&w, lock, i % 3 == 1 ? 5 : 20000, 0);
        sleep_ms(rand() % 4);
        if (i % 3 == 2)
            hf_cancel(lock);
        if (other)
            must_release(other);
        acquirer_join(&w);
        assert_true(w.status == HF_OK || w.status == HF_BUSY || w.status == HF_CANCELLED);
        hf_free(lock);
        hf_free(other);
    }
    must_release(holder);
    for (int i = 0; i < 1000 && redis_channels(server) > 0; i++)
        sleep_ms(10);
    if (redis_channels(server) > 0) {
        redisReply *left = redis_query(server, "PUBSUB CHANNELS");
        print_error("%s is still subscribed to\n", left->element[0]->str);
        print_error("%s\n", redis_text(server, "CLIENT LIST TYPE pubsub"));
    }
    assert_int_equal(redis_channels(server), 0);
    must_not_leak(fds + 2, threads + 1); /* the listener's connection and the event loop may remain */
    hf_free(holder);
    must_close(a);
    must_close(b);
    assert_soon(redis_clients(server) == 0);
    must_become_free("waits");
}

/* DEL publishes nothing. The waiter retries within a third of its own lease. */
static void a_waiter_notices_a_deleted_key(void **state)
{
    (void)state;
    for (int kind = 0; kind < KIND_SEMAPHORE; kind++) {
        hf_client *b = open_proxied_with(SHORT_LEASE_MS);
        hf_lock   *waiter = lock_of_kind(b, kind, "deleted", 0);
        acquirer   w;

        if (kind == KIND_WRITER || kind == KIND_READER) {
            redis_do(server, "HSET deleted mode write %s:write 1", FOREIGN);
        } else {
            redis_do(server, "HSET deleted %s 1", FOREIGN);
        }
        redis_do(server, "PEXPIRE deleted 60000");
        acquirer_start(&w, waiter, 30000, 0);
        must_wait_for_waiters(b, "deleted", 1);
        redis_do(server, "DEL deleted");
        int64_t from = now_us();
        acquirer_join(&w);
        assert_status_err(HF_OK, w.status, &w.err);
        if (w.entered_us - from >= 5000000)
            print_error("%s: %.1f s\n", kind_names[kind], (double)(w.entered_us - from) / 1e6);
        assert_true(w.entered_us - from < 5000000);
        hf_free(waiter);
        must_close(b);
    }
}

/* Redisson publishes on its own channels, with its own payloads. */
static void a_redisson_release_wakes_a_waiter(void **state)
{
    static const char *const channel[] = {"redisson_lock__channel:{foreign}", NULL, "redisson_rwlock:{foreign}",
                                          "redisson_rwlock:{foreign}"};

    (void)state;
    for (int kind = 0; kind < KIND_SEMAPHORE; kind++) {
        hf_client *b = open_proxied();
        hf_lock   *waiter = lock_of_kind(b, kind, "foreign", 0);
        acquirer   w;

        if (!channel[kind]) { /* a fair lock has a channel per waiter; tests/compat/interop covers that */
            hf_free(waiter);
            must_close(b);
            continue;
        }
        if (kind >= KIND_WRITER)
            redis_do(server, "HSET foreign mode write %s:write 1", FOREIGN);
        else
            redis_do(server, "HSET foreign %s 1", FOREIGN);
        redis_do(server, "PEXPIRE foreign 60000");
        acquirer_start(&w, waiter, 30000, 0);
        await_subscribed_waiters(b, "foreign", 1);
        int64_t from = now_us();
        redis_do(server, "EVAL %s 1 foreign %s %s",
                 "redis.call('del', KEYS[1]) redis.call('publish', ARGV[1], ARGV[2])", channel[kind],
                 kind >= KIND_WRITER ? "1" : "0");
        acquirer_join(&w);
        assert_status_err(HF_OK, w.status, &w.err);
        assert_true(w.entered_us - from < WAKE_US);
        hf_free(waiter);
        must_close(b);
    }
}

/* Redisson adds a permit and publishes that. The waiter wakes and fails, because the limit has changed. An acquire
 * with the new limit succeeds. */
static void a_permit_added_by_redisson_wakes_a_waiter(void **state)
{
    (void)state;
    hf_client *b = open_proxied();
    hf_lock   *waiter = must_semaphore(b, "added", 2, NULL), *next = must_semaphore(b, "added", 3, NULL);
    acquirer   w;

    redis_do(server, "SET added 0");
    redis_do(server, "ZADD {added}:timeout 922337203685477 0123456789abcdef 922337203685477 fedcba9876543210");
    acquirer_start(&w, waiter, 30000, 0);
    must_wait_for_waiters(b, "added", 1);
    int64_t from = now_us();
    redis_do(server, "SET added 1");
    redis_do(server, "PUBLISH redisson_sc:{added} 1");
    acquirer_join(&w);
    assert_status_err(HF_ECONFLICT, w.status, &w.err);
    assert_non_null(strstr(w.err.text, "limit of 3"));
    assert_true(now_us() - from < 4000000); /* without the notification it would retry after 5 s */
    must_acquire(next, HF_NOWAIT);
    must_release(next);
    assert_int_equal(redis_int(server, "GET added"), 1);
    hf_free(waiter);
    hf_free(next);
    must_close(b);
}

/* ---- fair queues ---- */

static const char *short_fair_url(void)
{
    static char url[96];

    snprintf(url, sizeof(url), "%s?fair-wait=%dms", redis_url(server), FAIR_WAIT_MS);
    return url;
}

static hf_client *open_url(const char *url)
{
    return must_connect(url, TIMEOUT_MS, 0);
}

/* The lock is held for much longer than fair-wait, so the waiters must refresh their entries. */
static void fair_waiters_keep_their_order_during_a_long_hold(void **state)
{
    (void)state;
    enum { WAITERS = 5 };
    hf_client *clients[2] = {open_url(short_fair_url()), open_url(short_fair_url())};
    hf_client *a = open_url(short_fair_url());
    hf_lock   *holder = must_mutex(a, "order", HF_OPTIONS(.fair = true)), *locks[WAITERS];
    acquirer   w[WAITERS];

    must_acquire(holder, 2000);
    for (int i = 0; i < WAITERS; i++) {
        locks[i] = must_mutex(clients[i % 2], "order", HF_OPTIONS(.fair = true, .owner = HF_OWNER_HANDLE));
        acquirer_start(&w[i], locks[i], 30000, 30);
        must_reach(a, "order", 1, i + 1);
    }
    sleep_ms(FAIR_WAIT_MS * 5 / 2);
    must_hold(a, "order", 1, WAITERS);
    must_release(holder);
    for (int i = 0; i < WAITERS; i++) {
        acquirer_join(&w[i]);
        assert_status_err(HF_OK, w[i].status, &w[i].err);
        if (i > 0)
            assert_true(w[i].entered_us > w[i - 1].entered_us);
        hf_free(locks[i]);
    }
    must_be_free("order"); /* at once, because a leftover entry would soon expire */
    hf_free(holder);
    must_close(a);
    must_close(clients[0]);
    must_close(clients[1]);
}

static void a_queue_entry_expires_independently_of_the_wait_time(void **state)
{
    static const int64_t waits[] = {10000, 30000, HF_FOREVER};
    hf_client           *a = open_url(short_fair_url()), *b = open_url(short_fair_url());
    hf_lock             *holder = must_mutex(a, "entries", HF_OPTIONS(.fair = true)), *locks[3];
    acquirer             w[3];

    (void)state;
    must_acquire(holder, 1000);
    for (int i = 0; i < 3; i++) {
        locks[i] = must_mutex(b, "entries", HF_OPTIONS(.fair = true, .owner = HF_OWNER_HANDLE));
        acquirer_start(&w[i], locks[i], waits[i], 0);
        must_reach(a, "entries", 1, i + 1);
    }
    redisReply *scores = redis_query(server, "ZRANGE redisson_lock_timeout:{entries} 0 -1 WITHSCORES");
    int64_t     last = 0;
    int64_t     now = atoll(redis_text(server, "EVAL %s 0",
                                       "local t = redis.call('time') return t[1] .. "
                                       "string.format('%03d', math.floor(t[2] / 1000))"));
    assert_non_null(scores);
    assert_int_equal(scores->elements, 6);
    for (size_t i = 1; i < 6; i += 2) {
        int64_t score = atoll(scores->element[i]->str);
        assert_in_range(score - now, 1, FAIR_WAIT_MS * (int64_t)(i / 2 + 1) + 1500);
        assert_true(score >= last);
        last = score;
    }
    freeReplyObject(scores);
    must_release(holder);
    for (int i = 0; i < 3; i++) {
        acquirer_join(&w[i]);
        assert_status_err(HF_OK, w[i].status, &w[i].err);
        hf_free(locks[i]);
    }
    hf_free(holder);
    must_close(a);
    must_close(b);
}

static int wait_and_die(child *self, const void *arg)
{
    hf_client *client = open_url(arg);
    hf_lock   *lock = child_mutex(client, "killed", HF_OPTIONS(.fair = true));

    child_receive(self);
    hf_acquire(lock, HF_FOREVER, NULL, NULL);
    pause();
    return 0;
}

/* Each dead waiter delays the next acquire by at most fair-wait, and that acquire does not spin. */
static void killed_waiters_at_the_head_of_the_queue_are_skipped(void **state)
{
    (void)state;
    enum { DEAD = 3 };
    child dead[DEAD];

    hf_client *a = NULL;
    hf_lock   *holder = NULL;
    for (int i = 0; i < DEAD; i++)
        dead[i] = child_start(wait_and_die, short_fair_url());
    a = open_url(short_fair_url());
    holder = must_mutex(a, "killed", HF_OPTIONS(.fair = true));
    must_acquire(holder, 2000);
    for (int i = 0; i < DEAD; i++)
        child_send(&dead[i], 0);
    must_reach(a, "killed", 1, DEAD);
    for (int i = 0; i < DEAD; i++)
        assert_int_equal(child_kill(&dead[i]), -SIGKILL);
    must_release(holder);
    redis_reset_stats(server);
    int64_t from = now_ms();
    must_acquire(holder, 20000);
    int64_t took = now_ms() - from, calls = redis_calls(server, "evalsha");
    print_message("%d dead at the head: %.1f s, %lld scripts\n", DEAD, (double)took / 1000, (long long)calls);
    assert_true(took < (DEAD + 1) * FAIR_WAIT_MS + 2000);
    assert_true(calls < 60);
    must_release(holder);
    must_become_free("killed");
    hf_free(holder);
    must_close(a);
}

/* The lock is free, but a dead Redisson client heads the queue. The acquire waits for that entry without spinning. */
static void a_dead_redisson_waiter_is_skipped_when_its_entry_expires(void **state)
{
    (void)state;
    hf_client *b = open_url(short_fair_url());
    hf_lock   *lock = must_mutex(b, "java", HF_OPTIONS(.fair = true));
    int64_t    from = now_ms();
    int64_t    now = atoll(redis_text(server, "EVAL %s 0",
                                      "local t = redis.call('time') return t[1] .. "
                                      "string.format('%03d', math.floor(t[2] / 1000))"));
    char       score[32];

    snprintf(score, sizeof(score), "%lld", (long long)now + 1500);
    redis_do(server, "RPUSH redisson_lock_queue:{java} %s", FOREIGN);
    redis_do(server, "ZADD redisson_lock_timeout:{java} %s %s", score, FOREIGN);
    redis_reset_stats(server);
    must_acquire(lock, 20000);
    int64_t took = now_ms() - from, calls = redis_calls(server, "evalsha");
    print_message("a dead Java client at the head: %.1f s, %lld scripts\n", (double)took / 1000, (long long)calls);
    assert_true(took > 1000 && took < 6000);
    assert_true(calls < 60);
    must_release(lock);
    assert_int_equal(redis_int(server, "EXISTS redisson_lock_queue:{java} redisson_lock_timeout:{java}"), 0);
    hf_free(lock);
    must_close(b);
}

/* ---- servers without SUBSCRIBE or EVALSHA ---- */

static bool note_finding(const hf_finding *finding, void *arg)
{
    if (strcasestr(finding->text, "subscri") != NULL || strcmp(finding->topic, "news") == 0)
        *(int *)arg += finding->severity > 0;
    return true;
}

/* Waiters must poll at a bounded rate, and hf_check() must warn about it. */
static void wait_by_polling(const char *url)
{
    hf_client *a = must_open(), *b = open_url(url);

    for (int kind = 0; kind < KIND_COUNT; kind += kind == KIND_FAIR ? 2 : 1) { /* writers poll like readers */
        hf_lock *holder = lock_of_kind(a, conflicting(kind), "polled", 0);
        hf_lock *waiter = lock_of_kind(b, kind, "polled", 0);
        acquirer w;
        must_acquire(holder, 2000);
        acquirer_start(&w, waiter, 20000, 0);
        must_wait_for_waiters(b, "polled", 1);
        redis_reset_stats(server);
        sleep_ms(700);
        assert_soon(scripts_run(server) > 0);
        int64_t calls = scripts_run(server);
        assert_in_range(calls, 1, 30);
        int64_t from = now_us();
        must_release(holder);
        acquirer_join(&w);
        assert_status_err(HF_OK, w.status, &w.err);
        assert_true(w.entered_us - from < 4000000);
        hf_free(holder);
        hf_free(waiter);
    }
    int      warnings = 0;
    hf_error err;
    assert_status_err(HF_OK, hf_check(b, note_finding, &warnings, &err), &err);
    assert_true(warnings > 0);
    must_close(a);
    must_close(b);
}

static void waiters_poll_when_notifications_are_switched_off(void **state)
{
    char url[96];

    (void)state;
    snprintf(url, sizeof(url), "%s?news=off", redis_url(server));
    wait_by_polling(url);
}

#define WITHOUT(command) "--rename-command", command, ""

/* The server lacks WAIT too, which only ?replicas= needs. */
static void waiters_poll_when_the_server_lacks_subscribe(void **state)
{
    static const char *const args[] = {WITHOUT("SUBSCRIBE"), WITHOUT("SSUBSCRIBE"), WITHOUT("PSUBSCRIBE"),
                                       WITHOUT("WAIT"), NULL};

    (void)state;
    redis_set_args(server, args);
    redis_restart(server);
    wait_by_polling(redis_url(server));
    redis_set_args(server, NULL);
    redis_restart(server);
}

/* The delay makes the server distant, so the first call of each script has its source, and the second does not. The
 * server's errors quote the lock's name, "LOADING", which the client must not mistake for an error code. */
static void lock_without_evalsha(void)
{
    for (int64_t delay_ms = 60; delay_ms >= 0; delay_ms -= 60) {
        proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_DELAY, .delay_ms = delay_ms});
        hf_client *client = open_proxied();
        hf_lock   *lock = must_mutex(client, "LOADING", NULL);
        for (int i = 0; i < 2; i++) {
            assert_status(HF_OK, hf_acquire(lock, SOON_MS, NULL, NULL));
            assert_status(HF_OK, hf_renew(lock, 60000, NULL));
            assert_status(HF_OK, hf_renew(lock, 60000, NULL));
            must_release(lock);
            must_be_free("LOADING");
        }
        hf_free(lock);
        hf_close(client, 500);
        proxy_clear(server_proxy);
    }
}

static void locks_work_when_the_server_lacks_evalsha(void **state)
{
    static const char *const args[] = {WITHOUT("EVALSHA"), NULL};

    (void)state;
    redis_set_args(server, args);
    redis_restart(server);
    lock_without_evalsha();
    redis_set_args(server, NULL);
    redis_restart(server);
}

static void locks_work_when_the_server_denies_evalsha(void **state)
{
    (void)state;
    redis_do(server, "ACL SETUSER default -evalsha");
    lock_without_evalsha();
    redis_do(server, "ACL SETUSER default +evalsha");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        /* This test comes first because it forks, which is safest with few threads. */
        fixture_test(killed_waiters_at_the_head_of_the_queue_are_skipped),
        fixture_test(a_release_between_attempt_and_subscribe_is_not_missed),
        fixture_test(leaving_a_channel_between_waits_keeps_notifications_on),
        fixture_test(no_handover_waits_for_a_retry),
        fixture_test(without_notifications_a_waiter_retries_when_the_lease_ends),
        fixture_test(a_release_while_pubsub_is_disconnected_is_not_missed),
        fixture_test(idle_waiters_use_little_traffic_and_cpu),
        fixture_test(finished_waits_leak_nothing),
        fixture_test(a_waiter_notices_a_deleted_key),
        fixture_test(a_redisson_release_wakes_a_waiter),
        fixture_test(a_permit_added_by_redisson_wakes_a_waiter),
        fixture_test(fair_waiters_keep_their_order_during_a_long_hold),
        fixture_test(a_queue_entry_expires_independently_of_the_wait_time),
        fixture_test(a_dead_redisson_waiter_is_skipped_when_its_entry_expires),
        fixture_test(waiters_poll_when_notifications_are_switched_off),
        fixture_test(waiters_poll_when_the_server_lacks_subscribe),
        fixture_test(locks_work_when_the_server_lacks_evalsha),
        fixture_test(locks_work_when_the_server_denies_evalsha),
    };
    return cmocka_run_group_tests_name("redis, waiting", tests, fixture_start, fixture_stop);
}
