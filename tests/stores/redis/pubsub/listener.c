/* SPDX-License-Identifier: MIT */
/*
 * The listener against a real server: subscribing and unsubscribing, which waiter is woken on which thread, and
 * connections that are killed, refused, silent or half open.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/id.h"
#include "base/time/clock.h"
#include "listener_fixture.h"

static redis_server *server;

static int set_up(void **state)
{
    (void)state;
    server = redis_start(NULL);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    redis_end(server);
    return 0;
}

/* ---- normal operation ---- */

static void a_confirmation_wakes_the_waiter(void **state)
{
    fixture  f;
    hf_claim a, b;

    (void)state;
    fixture_open(&f, server, "", true);
    a = claim_refused(&f, "a", HF__LISTEN_OWN);
    b = claim_refused(&f, "b", HF__LISTEN_OWN); /* refused before anything was confirmed, watched later */
    hf__listener_watch(f.listener, &a, false, 0);
    assert_true(fixture_await(&f, 1));
    assert_memory_equal(&f.last_claim, &a.id, sizeof a.id);
    assert_int_equal(redis_channels(server), 1);
    fixture_reset_posts(&f);
    hf__listener_watch(f.listener, &b, false, 0);
    assert_int_equal(fixture_posts(&f), 1);
    assert_memory_equal(&f.last_claim, &b.id, sizeof b.id);
    fixture_close(&f);
}

/* In the steady state, a watch sends no command and causes no retry. */
static void a_confirmed_channel_costs_nothing_to_watch(void **state)
{
    fixture  f;
    hf_claim a;

    (void)state;
    fixture_open(&f, server, "", true);
    a = claim_refused(&f, "a", HF__LISTEN_OWN);
    hf__listener_watch(f.listener, &a, false, 0);
    fixture_await_subscribed(&f);
    redis_reset_stats(server);
    for (int i = 0; i < 100; i++) {
        a = claim_refused(&f, "a", HF__LISTEN_OWN);
        hf__listener_watch(f.listener, &a, false, 0);
        hf__listener_watch(f.listener, &a, true, 0);
        hf__listener_unwatch(f.listener, &a);
        hf__listener_unwatch(f.listener, &a);
    }
    sleep_ms(100);
    assert_int_equal(fixture_posts(&f), 0);
    assert_int_equal(redis_commands(server), 0);
    fixture_close(&f);
}

static void messages_wake_the_named_lock_or_claim(void **state)
{
    fixture  f;
    hf_claim a;

    (void)state;
    fixture_open(&f, server, "prefix=p:", true);
    a = claim_refused(&f, "a", HF__LISTEN_OWN);
    hf__listener_watch(f.listener, &a, false, 0);
    fixture_await_subscribed(&f);
    publish(&f, "n", "some name");
    assert_true(fixture_await(&f, 1));
    assert_string_equal(f.last_name, "some name");
    publish_claim(&f, &a);
    assert_true(fixture_await(&f, 2));
    assert_int_equal(f.claims, 1);
    assert_memory_equal(&f.last_claim, &a.id, sizeof a.id);
    /* Malformed messages are ignored. */
    publish(&f, "", "");
    publish(&f, "n", "");
    publish(&f, "c", "12");
    publish(&f, "c", "99999999999999999999999999999999999999999");
    publish(&f, "x", "a");
    redis_do(server, "PUBLISH %s %b", f.channel, "n\0b", (size_t)3);
    assert_true(fixture_await(&f, 3)); /* the last one counts as a name */
    sleep_ms(50);
    assert_int_equal(fixture_posts(&f), 3);
    fixture_close(&f);
}

static void redisson_channels_wake_waiters(void **state)
{
    fixture  f;
    hf_claim mutex, fair, sem, same;

    (void)state;
    fixture_open(&f, server, "prefix=p:", true);
    mutex = claim_refused(&f, "m", HF__LISTEN_SHARED);
    fair = claim_refused(&f, "f", HF__LISTEN_FAIR);
    fair.fair = true;
    sem = claim_refused(&f, "s", HF__LISTEN_SHARED);
    sem.kind = HF_KIND_SEMAPHORE;
    sem.mode = HF_MODE_COUNTED;
    same = sem;
    assert_true(hf__id_random(&same.id));
    hf__listener_watch(f.listener, &mutex, false, 0);
    hf__listener_watch(f.listener, &fair, false, 0);
    hf__listener_watch(f.listener, &sem, false, 0);
    hf__listener_watch(f.listener, &same, false, 0);
    assert_true(fixture_await_channels(&f, 4, 20000));
    fixture_await_subscribed(&f);
    assert_int_equal(redis_int(server, "PUBLISH redisson_lock__channel:{p:m} 0"), 1);
    assert_true(fixture_await(&f, 1));
    assert_string_equal(f.last_name, "m");
    assert_int_equal(redis_int(server, "PUBLISH redisson_sc:{p:s} 3"), 1);
    assert_true(fixture_await(&f, 2));
    assert_string_equal(f.last_name, "s");
    char owner[HF__OWNER_TEXT];
    hf__layout_owner(&f.env.client, &fair, owner);
    assert_int_equal(redis_int(server, "PUBLISH redisson_lock__channel:{p:f}:%s 0", owner), 1);
    assert_true(fixture_await(&f, 3));
    assert_int_equal(f.claims, 1);
    assert_memory_equal(&f.last_claim, &fair.id, sizeof fair.id);
    fixture_close(&f);
}

/* On a busy machine the server may notice a closed connection only after the next test has begun. */
static void await_no_clients(void)
{
    for (int i = 0; i < 2000 && redis_clients(server) > 0; i++)
        sleep_ms(10);
    assert_int_equal(redis_clients(server), 0);
}

/* Neither subscriptions nor the connection are left behind. */
static void unused_channels_are_unsubscribed(void **state)
{
    fixture  f;
    hf_claim a, b;

    (void)state;
    await_no_clients();
    clock_use_real_speed();
    fixture_open(&f, server, "", true);
    a = claim_refused(&f, "a", HF__LISTEN_SHARED);
    b = claim_refused(&f, "b", HF__LISTEN_OWN);
    hf__listener_watch(f.listener, &a, true, 0); /* no thread dozes, so the event loop must do it */
    hf__listener_watch(f.listener, &b, false, 0);
    assert_true(fixture_await_channels(&f, 2, 20000));
    assert_int_equal(redis_clients(server), 1);
    hf__listener_unwatch(f.listener, &a);
    assert_true(fixture_await_channels(&f, 1, 20000));
    assert_int_equal(redis_clients(server), 1);
    hf__listener_unwatch(f.listener, &b);
    assert_true(fixture_await_channels(&f, 0, 20000));
    await_no_clients();
    fixture_close(&f);
}

/* Runs once with the client's own channel, and once with a channel per name. Nothing is left afterwards. */
static void five_thousand_waiters_leave_nothing_behind(void **state)
{
    enum { MANY = 5000 };
    static hf_claim claims[MANY];
    static char     names[MANY][24];
    int64_t         began_ms;
    fixture         f;

    (void)state;
    clock_use_real_speed();
    fixture_open(&f, server, "", true);
    for (int listen_on = HF__LISTEN_OWN; listen_on <= HF__LISTEN_SHARED; listen_on++) {
        began_ms = real_ms();
        for (int i = 0; i < MANY; i++) {
            snprintf(names[i], sizeof names[i], "name:%d", i);
            claims[i] = claim_refused(&f, names[i], (enum hf__listen_on)listen_on);
            hf__listener_watch(f.listener, &claims[i], false, 0);
        }
        assert_true(fixture_await_channels(&f, listen_on == HF__LISTEN_OWN ? 1 : 1 + MANY, 20000));
        for (int i = 0; i < MANY; i++)
            hf__listener_unwatch(f.listener, &claims[i]);
        print_message("%d waiters, %s channel each: %d ms\n", MANY, listen_on == HF__LISTEN_OWN ? "no" : "a",
                      (int)(real_ms() - began_ms));
    }
    assert_true(fixture_await_channels(&f, 0, 20000));
    await_no_clients();
    fixture_close(&f);
}

/* ---- dozing ---- */

typedef struct dozer {
    fixture  *fixture;
    pthread_t thread;
    int64_t   doze_ms;
    int       posts;   /* the thread ends after this many posts */
    int64_t   took_ms; /* how long it ran */
} dozer;

static void *doze_run(void *arg)
{
    dozer  *d = arg;
    int64_t began_ms = real_ms();

    while (fixture_posts(d->fixture) < d->posts && real_ms() < began_ms + d->doze_ms)
        hf__listener_doze(d->fixture->listener, hf__after_ms(hf__now_us(), began_ms + d->doze_ms - real_ms()));
    d->took_ms = real_ms() - began_ms;
    return NULL;
}

static void a_dozing_thread_reads_the_messages(void **state)
{
    fixture  f;
    hf_claim a;
    dozer    d = {.fixture = &f, .doze_ms = 10000, .posts = 1};

    (void)state;
    fixture_open(&f, server, "", true);
    a = claim_refused(&f, "a", HF__LISTEN_OWN);
    hf__listener_watch(f.listener, &a, true, 0);
    for (int round = 0; round < 50; round++) {
        assert_int_equal(pthread_create(&d.thread, NULL, doze_run, &d), 0);
        if (round > 0) { /* the first is woken by the confirmation */
            publish_claim(&f, &a);
        }
        pthread_join(d.thread, NULL);
        assert_int_equal(fixture_posts(&f), 1);
        assert_true(pthread_equal(f.last_thread, d.thread));
        assert_true(d.took_ms < 5000);
        fixture_reset_posts(&f);
    }
    fixture_close(&f);
}

static void a_doze_ends_in_time(void **state)
{
    fixture f;
    dozer   d = {.fixture = &f, .doze_ms = 300, .posts = 1};
    int64_t began_ms;

    (void)state;
    clock_use_real_speed();
    fixture_open(&f, server, "", true);
    doze_run(&d);
    assert_in_range(d.took_ms, 300, 10000);
    began_ms = real_ms();
    hf__listener_wake(f.listener); /* before the doze */
    hf__listener_doze(f.listener, hf__after_ms(hf__now_us(), 10000));
    assert_true(real_ms() - began_ms < 5000);
    fixture_close(&f);
}

static void *one_doze(void *arg)
{
    fixture *f = arg;

    hf__listener_doze(f->listener, hf__after_ms(hf__now_us(), 20000));
    return NULL;
}

static void a_wake_ends_a_doze(void **state)
{
    fixture   f;
    pthread_t thread;
    int64_t   began_ms = real_ms();

    (void)state;
    fixture_open(&f, server, "", true);
    for (int i = 0; i < 200; i++) {
        assert_int_equal(pthread_create(&thread, NULL, one_doze, &f), 0);
        if (i % 2 == 0)
            sleep_ms(1);
        hf__listener_wake(f.listener);
        pthread_join(thread, NULL);
    }
    assert_true(real_ms() - began_ms < 19000);
    fixture_close(&f);
}

/* Many threads watch and unwatch while messages arrive. As in the core, one dozes at a time, and some waiters are
 * asynchronous. */
typedef struct stress {
    fixture        *fixture;
    pthread_mutex_t mutex;
    bool            taken;
    atomic_bool     stop;
    atomic_int      waits;
} stress;

static void *stress_run(void *arg)
{
    stress  *b = arg;
    fixture *f = b->fixture;
    unsigned seed = (unsigned)(uintptr_t)&seed;

    while (!b->stop) {
        bool     dozes = rand_r(&seed) % 4 != 0, mine = false;
        hf_claim claim = claim_refused(f, "crowd", rand_r(&seed) % 3 == 0 ? HF__LISTEN_SHARED : HF__LISTEN_OWN);
        hf__listener_watch(f->listener, &claim, dozes, 0);
        pthread_mutex_lock(&b->mutex);
        if (dozes && !b->taken)
            b->taken = mine = true;
        pthread_mutex_unlock(&b->mutex);
        if (mine)
            hf__listener_doze(f->listener, hf__after_ms(hf__now_us(), rand_r(&seed) % 50));
        else
            sleep_ms(rand_r(&seed) % 3);
        pthread_mutex_lock(&b->mutex);
        if (mine)
            b->taken = false;
        else if (b->taken && rand_r(&seed) % 4 == 0)
            hf__listener_wake(f->listener);
        pthread_mutex_unlock(&b->mutex);
        hf__listener_unwatch(f->listener, &claim);
        b->waits++;
    }
    return NULL;
}

static void many_threads_can_watch_and_doze(void **state)
{
    enum { THREADS = 6 };
    fixture   f;
    stress    b = {.fixture = &f};
    pthread_t threads[THREADS];
    int64_t   until_ms;

    (void)state;
    clock_use_real_speed();
    fixture_open(&f, server, "", true);
    pthread_mutex_init(&b.mutex, NULL);
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, stress_run, &b), 0);
    until_ms = real_ms() + 1500;
    for (int i = 0; real_ms() < until_ms || b.waits <= 100 || f.names <= 100; i++) {
        assert_true(real_ms() < until_ms + 30000);
        publish(&f, "n", "crowd");
        redis_do(server, "PUBLISH redisson_lock__channel:{crowd} 0");
        if (i % 150 == 149)
            redis_do(server, "CLIENT KILL TYPE pubsub");
    }
    b.stop = true;
    for (int i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
    print_message("%d waits, %d posts\n", b.waits, fixture_posts(&f));
    assert_true(b.waits > 100);
    assert_true(f.names > 100);
    assert_true(fixture_await_channels(&f, 0, 10000));
    fixture_close(&f);
    pthread_mutex_destroy(&b.mutex);
}

/* ---- faults ---- */

/* After each kill the listener subscribes again and wakes its waiters, and does nothing more. */
static void a_killed_connection_is_replaced(void **state)
{
    fixture  f;
    hf_claim a, b;
    int64_t  cpu, commands, kills = 0;

    (void)state;
    fixture_open(&f, server, "", false);
    a = claim_refused(&f, "a", HF__LISTEN_SHARED);
    b = claim_refused(&f, "b", HF__LISTEN_OWN);
    hf__listener_watch(f.listener, &a, false, 0);
    hf__listener_watch(f.listener, &b, false, 0);
    assert_true(fixture_await_channels(&f, 2, 20000));
    fixture_await_subscribed(&f);
    redis_reset_stats(server);
    cpu = cpu_ms();
    for (; kills < 5; kills++) {
        fixture_reset_posts(&f);
        clock_jump_ms(500); /* past the rate limit for connections */
        redis_do(server, "CLIENT KILL TYPE pubsub");
        assert_true(fixture_await(&f, 3)); /* two posts for the own channel, one for Redisson's */
        sleep_ms(100);
        assert_in_range(fixture_posts(&f), 3, 3);
        assert_int_equal(redis_channels(server), 2);
    }
    commands = redis_commands(server) - kills;
    print_message("5 kills: %d commands, %d ms of CPU\n", (int)commands, (int)(cpu_ms() - cpu));
    assert_true(commands <= 10 * kills);
    assert_true(cpu_ms() - cpu < 500);
    assert_int_equal(proxy_get_stats(f.proxy).accepted, 1 + kills);
    assert_false(hf__listener_unavailable(f.listener));
    fixture_close(&f);
}

static void an_outage_causes_no_connection_storm(void **state)
{
    fixture  f;
    hf_claim a;
    int64_t  before, cpu;
    char     reason[256];

    (void)state;
    clock_use_real_speed();
    fixture_open(&f, server, "", false);
    a = claim_refused(&f, "a", HF__LISTEN_OWN);
    hf__listener_watch(f.listener, &a, false, 0);
    fixture_await_subscribed(&f);
    proxy_add(f.proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_CUT, .end = PROXY_RST});
    before = proxy_get_stats(f.proxy).accepted;
    cpu = cpu_ms();
    proxy_drop(f.proxy, PROXY_RST);
    assert_true(fixture_await(&f, 1)); /* the waiter is woken so that it polls */
    assert_true(hf__listener_unavailable_reason(f.listener, reason, sizeof reason));
    print_message("away: %s\n", reason);
    sleep_ms(1000);
    assert_true(proxy_get_stats(f.proxy).accepted - before <= 15);
    assert_true(cpu_ms() - cpu < 500);
    fixture_reset_posts(&f);
    proxy_clear(f.proxy);
    assert_true(fixture_await(&f, 1));
    assert_false(hf__listener_unavailable(f.listener));
    fixture_close(&f);
}

/* The wake after the confirmation makes up for messages that were published before it. */
static void a_late_confirmation_covers_missed_messages(void **state)
{
    fixture  f;
    hf_claim a;
    int      rule;

    (void)state;
    fixture_open(&f, server, "", false);
    rule = proxy_add(f.proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = "SUBSCRIBE"});
    a = claim_refused(&f, "a", HF__LISTEN_OWN);
    hf__listener_watch(f.listener, &a, false, 0);
    assert_true(proxy_await(f.proxy, rule, 1, 20000));
    assert_int_equal(redis_int(server, "PUBLISH %s na", f.channel), 0); /* lost */
    sleep_ms(50);
    assert_int_equal(fixture_posts(&f), 0);
    proxy_release(f.proxy);
    assert_true(fixture_await(&f, 1));
    assert_memory_equal(&f.last_claim, &a.id, sizeof a.id);
    assert_false(hf__listener_unavailable(f.listener));
    fixture_close(&f);
}

/* Waits until the listener has dropped its first connection, and skips the pause before the next one. */
static void skip_backoff(fixture *f)
{
    int64_t until_ms = real_ms() + 20000;

    for (; proxy_get_stats(f->proxy).connections > 0 && proxy_get_stats(f->proxy).accepted < 2; sleep_ms(1))
        assert_true(real_ms() < until_ms);
    clock_jump_ms(250);
}

/* The proxy swallows SUBSCRIBE. */
static void an_unanswered_subscribe_makes_waiters_poll(void **state)
{
    fixture  f;
    hf_claim a;
    int      rule;
    char     reason[256];

    (void)state;
    fixture_open(&f, server, "", false);
    rule = proxy_add(f.proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_SWALLOW, .match = "SUBSCRIBE"});
    a = claim_refused(&f, "a", HF__LISTEN_OWN);
    hf__listener_watch(f.listener, &a, false, 0);
    assert_true(proxy_await(f.proxy, rule, 1, 20000));
    clock_jump_ms(1000);
    assert_true(fixture_await(&f, 1));
    assert_int_equal(f.broadcasts, 1);
    assert_true(hf__listener_unavailable_reason(f.listener, reason, sizeof reason));
    print_message("says nothing: %s\n", reason);
    assert_non_null(strstr(reason, "SUBSCRIBE"));
    /* Only a claim that was refused before the outage became known must retry. */
    fixture_reset_posts(&f);
    hf__listener_watch(f.listener, &a, false, 0);
    assert_int_equal(fixture_posts(&f), 1);
    a.cookie = hf__redis_cookie_make(HF__LISTEN_OWN, hf__listener_event_count(f.listener), 0);
    hf__listener_watch(f.listener, &a, false, 0);
    assert_int_equal(fixture_posts(&f), 1);
    proxy_clear(f.proxy);
    clock_jump_ms(SERVER_TIMEOUT_MS - 1000);
    skip_backoff(&f);
    assert_true(fixture_await(&f, 2)); /* a new connection follows a server timeout */
    assert_false(hf__listener_unavailable(f.listener));
    fixture_close(&f);
}

/* The ACL denies all channels at first, and is then corrected. */
static void a_denied_subscribe_is_retried_later(void **state)
{
    fixture  f;
    hf_claim a, b;
    char     reason[256];

    (void)state;
    redis_do(server, "ACL SETUSER default resetchannels");
    fixture_open(&f, server, "", false);
    a = claim_refused(&f, "a", HF__LISTEN_SHARED);
    hf__listener_watch(f.listener, &a, false, 0);
    assert_true(fixture_await(&f, 1));
    assert_true(hf__listener_unavailable_reason(f.listener, reason, sizeof reason));
    print_message("not allowed: %s\n", reason);
    assert_non_null(strstr(reason, "NOPERM"));
    fixture_reset_posts(&f);
    redis_reset_stats(server);
    for (int i = 0; i < 10; i++) {
        b = claim_refused(&f, "b", HF__LISTEN_SHARED);
        hf__listener_watch(f.listener, &b, false, 0);
        sleep_ms(20);
        hf__listener_unwatch(f.listener, &b);
    }
    assert_int_equal(redis_commands(server), 0); /* no retries during the pause */
    assert_int_equal(fixture_posts(&f), 0);
    redis_do(server, "ACL SETUSER default allchannels");
    clock_jump_ms(31000);
    b = claim_refused(&f, "b", HF__LISTEN_OWN);
    hf__listener_watch(f.listener, &b, false, 0);
    assert_true(fixture_await(&f, 1));
    assert_true(fixture_await_channels(&f, 2, 20000));
    fixture_await_subscribed(&f);
    assert_false(hf__listener_unavailable(f.listener));
    fixture_close(&f);
}

static void news_off_opens_no_connection(void **state)
{
    fixture  f;
    hf_claim a;
    char     reason[256];

    (void)state;
    fixture_open(&f, server, "news=off", false);
    assert_true(hf__listener_unavailable(f.listener));
    assert_true(hf__listener_unavailable_reason(f.listener, reason, sizeof reason));
    a = claim_refused(&f, "a", HF__LISTEN_SHARED);
    hf__listener_watch(f.listener, &a, true, 0);
    hf__listener_doze(f.listener, hf__after_ms(hf__now_us(), 50));
    hf__listener_unwatch(f.listener, &a);
    assert_int_equal(proxy_get_stats(f.proxy).accepted, 0);
    assert_int_equal(fixture_posts(&f), 0);
    fixture_close(&f);
}

/* A clock jump does not wake the event loop. This does, so that the test need not wait for its next timer. */
static void wake_listener(fixture *f, const hf_claim *claim)
{
    hf__listener_unwatch(f->listener, claim);
    hf__listener_watch(f->listener, claim, false, 0);
}

static void ping_detects_a_half_open_connection(void **state)
{
    fixture  f;
    hf_claim a;
    int      rule, pings, pongs;

    (void)state;
    fixture_open(&f, server, "", false);
    a = claim_refused(&f, "a", HF__LISTEN_OWN);
    hf__listener_watch(f.listener, &a, false, 0);
    fixture_await_subscribed(&f);
    pongs = proxy_add(f.proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_DELAY, .match = "pong", .times = 1});
    pings = proxy_add(f.proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .match = "PING"});
    clock_jump_ms(76000);
    wake_listener(&f, &a);
    assert_true(proxy_await(f.proxy, pings, 1, 20000));
    assert_true(proxy_await(f.proxy, pongs, 1, 20000));
    publish(&f, "n", "a");
    fixture_await_subscribed(&f); /* the listener has read the reply to PING */
    assert_int_equal(proxy_hits(f.proxy, pings), 1);
    assert_int_equal(proxy_get_stats(f.proxy).accepted, 1);
    rule = proxy_add(f.proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW, .times = 1});
    clock_jump_ms(76000);
    wake_listener(&f, &a);
    assert_true(proxy_await(f.proxy, rule, 1, 20000));
    fixture_reset_posts(&f);
    clock_jump_ms(SERVER_TIMEOUT_MS);
    assert_true(fixture_await(&f, 1)); /* after a server timeout it reconnects and wakes the waiter */
    assert_int_equal(proxy_get_stats(f.proxy).accepted, 2);
    assert_false(hf__listener_unavailable(f.listener));
    fixture_close(&f);
}

static void an_unexpected_reply_causes_a_reconnect(void **state)
{
    static const char *const nonsense[] = {"+OK\r\n", "*1\r\n$1\r\nx\r\n", "*3\r\n$9\r\nsubscribe\r\n$1\r\nx\r\n:1\r\n",
                                           "$-1\r\n", "?\r\n"};
    fixture                  f;
    hf_claim                 a;
    int                      rule;

    (void)state;
    for (size_t i = 0; i < sizeof nonsense / sizeof nonsense[0]; i++) {
        fixture_open(&f, server, "", false);
        rule = proxy_add(f.proxy, &(proxy_rule){.way = PROXY_DOWN,
                                                .what = PROXY_REPLACE,
                                                .match = "subscribe",
                                                .times = 1,
                                                .with = nonsense[i],
                                                .with_len = strlen(nonsense[i])});
        a = claim_refused(&f, "a", HF__LISTEN_OWN);
        hf__listener_watch(f.listener, &a, false, 0);
        assert_true(proxy_await(f.proxy, rule, 1, 20000));
        skip_backoff(&f);
        assert_true(fixture_await(&f, 1));
        assert_int_equal(f.claims, 1);
        assert_int_equal(proxy_get_stats(f.proxy).accepted, 2);
        fixture_close(&f);
    }
}

/* Closes the listener at varying points of connecting and subscribing. */
static void closing_is_clean_in_any_state(void **state)
{
    fixture  f;
    hf_claim a;

    (void)state;
    for (int i = 0; i < 30; i++) {
        fixture_open(&f, server, "", i % 2 == 0);
        a = claim_refused(&f, "a", HF__LISTEN_SHARED);
        hf__listener_watch(f.listener, &a, i % 3 == 0, 0);
        sleep_ms(i % 5);
        if (i % 4 == 0)
            hf__listener_unwatch(f.listener, &a);
        fixture_close(&f);
    }
    await_no_clients();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_confirmation_wakes_the_waiter),
        cmocka_unit_test(a_confirmed_channel_costs_nothing_to_watch),
        cmocka_unit_test(messages_wake_the_named_lock_or_claim),
        cmocka_unit_test(redisson_channels_wake_waiters),
        cmocka_unit_test(unused_channels_are_unsubscribed),
        cmocka_unit_test(five_thousand_waiters_leave_nothing_behind),
        cmocka_unit_test(a_dozing_thread_reads_the_messages),
        cmocka_unit_test(a_doze_ends_in_time),
        cmocka_unit_test(a_wake_ends_a_doze),
        cmocka_unit_test(many_threads_can_watch_and_doze),
        cmocka_unit_test(a_killed_connection_is_replaced),
        cmocka_unit_test(an_outage_causes_no_connection_storm),
        cmocka_unit_test(a_late_confirmation_covers_missed_messages),
        cmocka_unit_test(an_unanswered_subscribe_makes_waiters_poll),
        cmocka_unit_test(a_denied_subscribe_is_retried_later),
        cmocka_unit_test(news_off_opens_no_connection),
        cmocka_unit_test(ping_detects_a_half_open_connection),
        cmocka_unit_test(an_unexpected_reply_causes_a_reconnect),
        cmocka_unit_test(closing_is_clean_in_any_state),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
