/* SPDX-License-Identifier: MIT */
/*
 * Redlock with servers that are stopped, killed or recently restarted, or that lose a lock or a reply. The tests
 * inspect the keys on each server. A silent minority must never cost a server timeout.
 */
#include <stdio.h>
#include <string.h>

#include "lib/proxy.h"
#include "lib/redis_set.h"
#include "stores/redis/helpers.h"

#define SERVERS 5
#define LEASE_MS 30000
#define FOREIGN "8bf9dbb2-9a8a-4f42-8a4e-111111111111:1" /* an owner in Redisson's format */

static redis_set *set;

static const char *url_with(const char *options)
{
    static char url[600];

    snprintf(url, sizeof url, "redlock://%s?%s", redis_set_hosts(set), options);
    return url;
}

static hf_client *open_url(const char *url)
{
    return must_connect(url, TIMEOUT_MS, 0);
}

static hf_client *open_durable(void)
{
    return open_url(url_with("durable=yes"));
}

static int64_t holds(int i, const char *name)
{
    return redis_int(redis_set_of(set, i), "EXISTS %s", name);
}

static int holding(const char *name)
{
    int count = 0;

    for (int i = 0; i < SERVERS; i++)
        count += holds(i, name) == 1;
    return count;
}

/* A server that was slow at the start counts as silent, and would make a majority with two stopped ones. */
static void await_all_votes(hf_client *client)
{
    hf_lock *lock = must_mutex(client, "all-votes", NULL);

    for (int64_t until_ms = now_ms() + SOON_MS; must_acquire(lock, SOON_MS).votes < SERVERS; must_release(lock))
        assert_true(now_ms() < until_ms);
    must_release(lock);
    assert_soon(holding("all-votes") == 0);
    hf_free(lock);
}

static void suspend(int from, int to)
{
    for (int i = from; i <= to; i++)
        redis_stop(redis_set_of(set, i));
}

static void resume(int from, int to)
{
    for (int i = from; i <= to; i++)
        redis_cont(redis_set_of(set, i));
}

/* ---- stopped servers ---- */

static void a_stopped_minority_is_not_waited_for(void **state)
{
    (void)state;
    hf_client *client = must_connect(url_with("durable=yes"), 2 * SOON_MS, 0);
    hf_lock   *lock = must_mutex(client, "stopped", NULL);

    await_all_votes(client);
    must_acquire(lock, HF_NOWAIT); /* the stopped servers keep this grant until they resume */
    assert_soon(holding("stopped") == SERVERS);
    suspend(3, 4);
    int64_t begun_ms = now_ms();
    must_release(lock);
    for (int i = 0; i < 50; i++) {
        hf_grant grant = must_acquire(lock, HF_NOWAIT);
        assert_in_range(grant.votes, 3, 5);
        must_release(lock);
    }
    assert_true(now_ms() - begun_ms < SOON_MS);
    assert_int_equal(holds(0, "stopped") + holds(1, "stopped") + holds(2, "stopped"), 0);
    resume(3, 4);
    assert_soon(holding("stopped") == 0);
    hf_free(lock);
    must_close(client);
}

static void a_majority_that_answers_after_the_lease_grants_nothing(void **state)
{
    (void)state;
    hf_client *client = must_connect(url_with("durable=yes"), 2 * SOON_MS, 0);
    hf_lock   *lock = must_mutex(client, "slow", HF_OPTIONS(.lease_ms = SHORT_LEASE_MS));
    acquirer   a;

    await_all_votes(client);
    suspend(2, 4);
    acquirer_start(&a, lock, HF_NOWAIT, 0);
    assert_soon(holds(0, "slow") == 1);
    assert_soon(holds(0, "slow") == 0);
    resume(2, 4);
    acquirer_join(&a);
    assert_status_err(HF_ENOQUORUM, a.status, &a.err);
    assert_non_null(strstr(a.err.text, "longer to answer than the lease"));
    assert_soon(holding("slow") == 0);
    hf_free(lock);
    must_close(client);
}

static void without_a_majority_nothing_is_granted(void **state)
{
    (void)state;
    hf_client *client = open_durable();
    hf_lock   *lock = must_mutex(client, "short", NULL);
    hf_error   err;

    suspend(2, 4);
    int64_t begun_ms = now_ms();
    int     status = hf_acquire(lock, 100, NULL, &err);
    assert_status_err(HF_ENOQUORUM, status, &err);
    assert_true(now_ms() - begun_ms < 100 + 2 * TIMEOUT_MS - 200);
    for (int i = 0; i < SERVERS; i++) /* the message names every server */
        assert_non_null(strstr(err.text, redis_upstream(redis_set_of(set, i))));
    resume(2, 4);
    assert_soon(holding("short") == 0);
    must_acquire(lock, 5000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static void count_release(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *count)
{
    (void)lock, (void)grant;
    assert_status_err(HF_OK, status, err);
    ++*(int *)count;
}

static void *resume_later(void *arg)
{
    sleep_ms(200);
    resume(0, SERVERS - 1);
    return arg;
}

/* The servers have many requests pending, and have not answered for longer than it takes to count as silent. */
static void a_release_waits_for_busy_servers(void **state)
{
    enum { PENDING = 64 };
    hf_client *client = must_connect(url_with("durable=yes"), 600000, 600000);
    hf_lock   *locks[PENDING + 1];
    int        released = 0;
    pthread_t  thread;

    (void)state;
    await_all_votes(client);
    for (int i = 0; i <= PENDING; i++) {
        char name[32];
        snprintf(name, sizeof name, "busy%d", i);
        locks[i] = must_mutex(client, name, HF_OPTIONS(.owner = HF_OWNER_HANDLE));
        must_acquire(locks[i], SOON_MS);
    }
    suspend(0, SERVERS - 1);
    for (int i = 0; i < PENDING; i++)
        assert_status(HF_OK, hf_release_start(locks[i], count_release, &released));
    sleep_ms(100);
    assert_int_equal(pthread_create(&thread, NULL, resume_later, NULL), 0);
    must_release(locks[PENDING]);
    pthread_join(thread, NULL);
    assert_soon(hf_dispatch(client) >= 0 && released == PENDING);
    for (int i = 0; i <= PENDING; i++)
        hf_free(locks[i]);
    must_close(client);
}

/* Waits for a busy lock while server 4 is silent. Returns the EVAL calls that this server has run so far. */
static int64_t evals_after_a_refusal(hf_lock *busy, hf_lock *other)
{
    suspend(4, 4);
    must_acquire(other, SOON_MS); /* the client now treats server 4 as silent and only probes it */
    sleep_ms(TIMEOUT_MS / 2);
    assert_status(HF_BUSY, hf_acquire(busy, 300, NULL, NULL));
    resume(4, 4);
    must_release(other);
    assert_soon(holding("order-other") == 0);
    return redis_calls(redis_set_of(set, 4), "eval");
}

/*
 * After a refusal the client sends an undo to each silent server, which may still grant the attempt. The claim's
 * next attempt can follow at once, and must not overtake the undo. A NOSCRIPT retry would allow that, so the undo
 * uses EVAL.
 */
static void an_undo_carries_its_script_to_stay_in_order(void **state)
{
    (void)state;
    hf_client *holder = open_durable(), *client = open_durable();
    hf_lock   *held = must_mutex(holder, "order", NULL), *lock = must_mutex(client, "order", NULL);
    hf_lock   *other = must_mutex(client, "order-other", NULL);

    must_acquire(lock, HF_NOWAIT); /* caches the scripts on all servers */
    assert_soon(holding("order") == SERVERS);
    must_release(lock);
    assert_soon(holding("order") == 0);
    must_acquire(held, HF_NOWAIT);
    assert_soon(holding("order") == SERVERS);
    redis_reset_stats(redis_set_of(set, 4));
    /* A silent server gets one probe at a time, and that may be another request than the attempt. */
    assert_within(4 * SOON_MS, evals_after_a_refusal(lock, other) > 0);
    must_release(held);
    assert_soon(holding("order") == 0);
    hf_free(held);
    hf_free(lock);
    hf_free(other);
    must_close(holder);
    must_close(client);
}

static void a_refused_release_is_retried_with_backoff(void **state)
{
    (void)state;
    redis_server *refusing = redis_set_of(set, 4);
    hf_client    *client = open_durable();
    hf_lock      *lock = must_mutex(client, "refused", NULL);

    must_acquire(lock, HF_NOWAIT);
    assert_soon(holding("refused") == SERVERS);
    redis_do(refusing, "ACL SETUSER default -evalsha -eval");
    redis_reset_stats(refusing);
    must_release(lock);
    sleep_ms(1500);
    assert_soon(redis_errors(refusing, "NOPERM") >= 2);
    assert_in_range(redis_errors(refusing, "NOPERM"), 2, 60);
    redis_do(refusing, "ACL SETUSER default +evalsha +eval");
    assert_soon(holding("refused") == 0);
    hf_free(lock);
    must_close(client);
}

/* ---- servers that lack a grant ---- */

/* The grant has three votes, and then one of those servers loses it. Unless the client has extended the grant to the
 * other two servers, another client can win a majority. */
static void a_grant_is_extended_to_the_servers_that_refused_it(void **state)
{
    (void)state;
    hf_client *a = open_durable(), *b = open_durable();
    hf_lock   *mine = must_mutex(a, "missing", HF_OPTIONS(.lease_ms = LEASE_MS));
    hf_lock   *other = must_mutex(b, "missing", NULL);

    for (int i = 3; i <= 4; i++)
        redis_do(redis_set_of(set, i), "HSET missing %s 1", FOREIGN);
    for (int i = 3; i <= 4; i++)
        redis_do(redis_set_of(set, i), "PEXPIRE missing 60000");
    hf_grant grant = must_acquire(mine, HF_NOWAIT);
    assert_int_equal(grant.votes, 3);
    for (int i = 3; i <= 4; i++) {
        assert_soon(scripts_run(redis_set_of(set, i)) > 0);
        redis_do(redis_set_of(set, i), "DEL missing");
    }
    assert_soon(holding("missing") == 5);
    for (int i = 3; i <= 4; i++) { /* they get only the rest of the lease */
        assert_in_range(redis_pttl(redis_set_of(set, i), "missing"), 1000, LEASE_MS);
        assert_int_equal(redis_int(redis_set_of(set, i), "HLEN missing"), 1);
    }
    redis_do(redis_set_of(set, 2), "DEL missing");
    assert_status(HF_BUSY, hf_acquire(other, 300, NULL, NULL));
    must_release(mine);
    assert_soon(holding("missing") == 0);
    hf_free(mine);
    hf_free(other);
    must_close(a);
    must_close(b);
}

/* Two servers refuse the attempt only after the other three have granted it. */
static void a_grant_is_extended_to_servers_that_refuse_it_late(void **state)
{
    (void)state;
    hf_client *client = open_durable();
    hf_lock   *lock = must_mutex(client, "late", HF_OPTIONS(.lease_ms = LEASE_MS));

    must_acquire(lock, HF_NOWAIT); /* caches the script on all servers */
    assert_soon(holding("late") == SERVERS);
    must_release(lock);
    assert_soon(holding("late") == 0);
    for (int i = 3; i <= 4; i++) {
        redis_do(redis_set_of(set, i), "HSET late %s 1", FOREIGN);
        redis_reset_stats(redis_set_of(set, i));
    }
    suspend(3, 4);
    assert_int_equal(must_acquire(lock, HF_NOWAIT).votes, 3);
    resume(3, 4);
    for (int i = 3; i <= 4; i++) {
        assert_soon(scripts_run(redis_set_of(set, i)) > 0);
        redis_do(redis_set_of(set, i), "DEL late");
    }
    assert_soon(holding("late") == SERVERS);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

/* The acquire skips two silent servers, and a renewal extends the grant to them later. */
static void a_release_reaches_servers_that_a_renewal_added(void **state)
{
    (void)state;
    static const char *const names[] = {"added", "added-2", "added-3"};
    hf_client               *client = open_durable();
    hf_lock                 *locks[3], *first = must_mutex(client, "first", NULL);

    for (int i = 0; i < 3; i++)
        locks[i] = must_mutex(client, names[i], HF_OPTIONS(.lease_ms = LEASE_MS));
    await_all_votes(client);
    suspend(3, 4);
    must_acquire(first, HF_NOWAIT);
    must_release(first);
    sleep_ms(150); /* after this much silence the client skips them */
    for (int i = 0; i < 3; i++)
        must_acquire(locks[i], HF_NOWAIT);
    resume(3, 4);
    for (int i = 0; i < 3; i++)
        assert_soon(holding(names[i]) == 5);
    for (int i = 0; i < 3; i++)
        must_release(locks[i]);
    for (int i = 0; i < 3; i++)
        assert_soon(holding(names[i]) == 0);
    for (int i = 0; i < 3; i++)
        hf_free(locks[i]);
    hf_free(first);
    must_close(client);
}

static void a_lost_minority_is_regained_and_a_lost_majority_is_reported(void **state)
{
    (void)state;
    hf_client *client;
    hf_lock   *lock;
    hf_error   err;

    assert_status(HF_OK, hf_open(&client, url_with("durable=yes"),
                                 HF_CLIENT_OPTIONS(.watchdog_ms = 9000, .server_timeout_ms = TIMEOUT_MS), &err));
    lock = must_mutex(client, "lost", NULL);
    must_acquire(lock, HF_NOWAIT);
    assert_soon(holding("lost") == 5);
    redis_do(redis_set_of(set, 0), "DEL lost");
    redis_do(redis_set_of(set, 1), "DEL lost");
    assert_soon(holding("lost") == 5);
    assert_true(hf_left(lock) > 0);
    for (int i = 0; i < 3; i++)
        redis_do(redis_set_of(set, i), "DEL lost");
    must_be_lost(lock); /* a renewal detects it, and must not recreate the keys */
    assert_true(holding("lost") <= 2);
    assert_status(HF_LOST, hf_release(lock, NULL));
    assert_soon(holding("lost") == 0);
    hf_free(lock);
    must_close(client);
}

/* ---- killed and restarted servers ---- */

static void a_restarted_server_does_not_vote_for_max_lease(void **state)
{
    (void)state;
    hf_client *client;
    hf_lock   *lock, *longer;
    hf_error   err;
    client = open_url(url_with("max-lease=5s"));
    lock = must_mutex(client, "young", HF_OPTIONS(.lease_ms = 4500));
    assert_soon(hf_acquire(lock, HF_NOWAIT, NULL, NULL) == HF_OK); /* once all servers are old enough */
    must_release(lock);
    assert_soon(holding("young") == 0);
    suspend(3, 4);
    int64_t restarted_ms = now_ms();
    redis_set_restart(set, 0, false);
    assert_status(HF_ENOQUORUM, hf_acquire(lock, HF_NOWAIT, NULL, NULL)); /* reconnects */
    assert_status_err(HF_ENOQUORUM, hf_acquire(lock, 200, NULL, &err), &err);
    assert_non_null(strstr(err.text, "restarted"));
    assert_within(5000 + SOON_MS, hf_acquire(lock, HF_NOWAIT, NULL, NULL) == HF_OK);
    assert_true(hf_left(lock) > 0);
    assert_true(now_ms() - restarted_ms >= 5000);
    assert_status_err(HF_EINVALID, hf_renew(lock, 5100, &err), &err);
    assert_non_null(strstr(err.text, "max-lease"));
    assert_true(hf_left(lock) <= 4500);
    must_release(lock);
    resume(3, 4);
    longer = must_mutex(client, "long", HF_OPTIONS(.lease_ms = 5100));
    assert_status(HF_EINVALID, hf_acquire(longer, HF_NOWAIT, NULL, &err));
    hf_free(longer);
    assert_non_null(strstr(err.text, "max-lease"));
    hf_free(lock);
    must_close(client);
}

static void killed_servers_vote_again_after_their_restart(void **state)
{
    (void)state;
    hf_client *client;
    hf_lock   *lock;
    hf_grant   grant = {.votes = 0};

    redis_kill(redis_set_of(set, 3));
    redis_kill(redis_set_of(set, 4));
    client = open_durable(); /* hf_open() tolerates a minority that is down */
    lock = must_mutex(client, "killed", NULL);
    grant = must_acquire(lock, HF_NOWAIT);
    assert_int_equal(grant.votes, 3);
    must_release(lock);
    redis_set_restart(set, 3, false);
    redis_set_restart(set, 4, false);
    for (int64_t until_ms = now_ms() + 30000; grant.votes < 5 && now_ms() < until_ms; sleep_ms(20)) {
        grant = must_acquire(lock, HF_NOWAIT);
        must_release(lock);
    }
    assert_int_equal(grant.votes, 5);
    assert_soon(holding("killed") == 0);
    hf_free(lock);
    must_close(client);
}

/* ---- opening ---- */

static void invalid_server_lists_and_options_are_refused(void **state)
{
    (void)state;
    hf_client *client;
    hf_error   err;
    char       url[300];
    int        port = redis_port(redis_set_of(set, 0));

    /* The third server is down, because the open does not wait for a slow one once it has a majority. */
    snprintf(url, sizeof url, "redlock://127.0.0.1:%d,localhost:%d,127.0.0.1:%d?durable=yes", port, port,
             closed_port());
    assert_status(HF_EINVALID, hf_open(&client, url, NULL, &err));
    assert_non_null(strstr(err.text, "one Redis server"));

    char closed[2][32];
    for (int i = 0; i < 2; i++)
        snprintf(closed[i], sizeof closed[i], "127.0.0.1:%d", closed_port());
    snprintf(url, sizeof url, "redlock://%s,%s,%s", redis_upstream(redis_set_of(set, 1)), closed[0], closed[1]);
    assert_status(HF_ENOQUORUM, hf_open(&client, url, NULL, &err));
    for (int i = 0; i < 2; i++) { /* the message names each address exactly once */
        const char *found = strstr(err.text, closed[i]);
        assert_non_null(found);
        assert_null(strstr(found + 1, closed[i]));
    }

    snprintf(url, sizeof url, "redlock://%s", redis_upstream(redis_set_of(set, 1)));
    assert_status(HF_EINVALID, hf_open(&client, url, NULL, &err));
    assert_status(HF_EINVALID, hf_open(&client, url_with("max-lease=never"), NULL, &err));
    must_close(open_url(url_with("max-lease=1m")));
    assert_status(HF_EINVALID, hf_open(&client, url_with("replicas=1"), NULL, &err));
    assert_status(HF_EINVALID, hf_open(&client, url_with("server=memory%3A"), NULL, &err));
    must_not_connect(url_with("ca=ca.pem"), HF_EINVALID, "requires TLS");
    must_not_connect(url_with("cert=cert.pem&key=key.pem"), HF_EINVALID, "requires TLS");
    must_not_connect(url_with("tls-name=cache"), HF_EINVALID, "requires TLS");
    snprintf(url, sizeof url, "redlock:///2?server=redis://%s&server=redis://%s&server=redis://127.0.0.1:%d", closed[0],
             closed[1], port);
    must_not_connect(url, HF_EINVALID, "write it in each server=");
}

static void other_kinds_are_refused_with_the_reason(void **state)
{
    (void)state;
    hf_client *client = open_durable();
    hf_lock   *lock;
    hf_error   err;

    assert_status(HF_EUNSUPPORTED, hf_semaphore(&lock, client, "s", 3, NULL, &err));
    assert_non_null(strstr(err.text, "no common count"));
    assert_status(HF_EUNSUPPORTED, hf_mutex(&lock, client, "f", HF_OPTIONS(.fair = true), &err));
    assert_non_null(strstr(err.text, "no common order"));
    must_close(client);
}

static void a_name_in_use_as_another_kind_conflicts(void **state)
{
    (void)state;
    hf_client *client = open_durable(), *other = open_durable();
    hf_lock   *mutex = must_mutex(client, "kinds", NULL), *writer = must_writer(other, "kinds", NULL);
    hf_error   err;

    must_acquire(mutex, HF_NOWAIT);
    assert_soon(holding("kinds") == SERVERS);
    assert_status_err(HF_ECONFLICT, hf_acquire(writer, SOON_MS, NULL, &err), &err);
    assert_non_null(strstr(err.text, "mutex"));
    must_release(mutex);
    must_acquire(writer, SOON_MS);
    must_release(writer);
    hf_free(mutex);
    hf_free(writer);
    must_close(client);
    must_close(other);
}

/* ---- lost replies ---- */

/* Two servers are behind proxies that reset the connection in place of each reply. */
/* The holder renews several times while the operator's request is on its way. */
static void a_distant_break_is_not_undone_by_renewals(void **state)
{
    (void)state;
    proxy     *proxies[SERVERS];
    char       url[400] = "redlock://";
    int64_t    removed = 0;
    hf_client *near = must_connect(url_with("durable=yes"), TIMEOUT_MS, 900);
    hf_lock   *lock = must_mutex(near, "broken", NULL);

    for (int i = 0; i < SERVERS; i++) {
        proxies[i] = proxy_start(redis_upstream(redis_set_of(set, i)));
        snprintf(url + strlen(url), sizeof url - strlen(url), "127.0.0.1:%d%s", proxy_port(proxies[i]),
                 i + 1 < SERVERS ? "," : "?durable=yes");
        proxy_add(proxies[i], &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .delay_ms = 400});
    }
    hf_client *far = must_connect(url, SOON_MS, 0);

    must_acquire(lock, SOON_MS);
    assert_soon(holding("broken") == SERVERS);
    assert_int_equal(hf_break(far, "broken", NULL, &removed, NULL), HF_OK);
    assert_int_equal(removed, 1);
    assert_soon(hf_left(lock) == 0);
    must_close(far);
    for (int i = 0; i < SERVERS; i++)
        proxy_end(proxies[i]);
    hf_free(lock);
    must_close(near);
}

static void lost_replies_leave_no_keys(void **state)
{
    (void)state;
    proxy     *proxies[2] = {proxy_start(redis_upstream(redis_set_of(set, 3))),
                             proxy_start(redis_upstream(redis_set_of(set, 4)))};
    char       url[400];
    hf_client *client;
    hf_lock   *lock;
    proxy_rule lose = {.way = PROXY_DOWN, .what = PROXY_CUT, .end = PROXY_RST};

    snprintf(url, sizeof url,
             "redlock://"
             "%s,%s,%s?durable=yes&server=redis%%3A%%2F%%2F127.0.0.1%%3A%d&server=redis%%3A%%2F%%2F127.0.0.1%%3A%d",
             redis_upstream(redis_set_of(set, 0)), redis_upstream(redis_set_of(set, 1)),
             redis_upstream(redis_set_of(set, 2)), proxy_port(proxies[0]), proxy_port(proxies[1]));
    client = open_url(url);
    lock = must_mutex(client, "replies", HF_OPTIONS(.lease_ms = LEASE_MS));
    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    for (int i = 0; i < 2; i++)
        proxy_add(proxies[i], &lose);
    for (int i = 0; i < 5; i++) {
        hf_grant grant = must_acquire(lock, 2000);
        assert_in_range(grant.votes, 3, 5);
        must_release(lock);
    }
    for (int i = 0; i < 2; i++)
        proxy_clear(proxies[i]);
    assert_soon(holding("replies") == 0); /* long before the lease would end */
    hf_free(lock);
    must_close(client);
    proxy_end(proxies[0]);
    proxy_end(proxies[1]);
}

/* ---- waiting ---- */

static void a_release_wakes_a_waiter(void **state)
{
    (void)state;
    hf_client *a = open_durable(), *b = open_durable();
    hf_lock   *mine = must_mutex(a, "waits", NULL), *other = must_mutex(b, "waits", NULL);
    acquirer   waiter;

    for (int i = 0; i < 5; i++) {
        must_acquire(mine, 5000);
        acquirer_start(&waiter, other, 30000, 0);
        must_wait_for_waiters(b, "waits", 1);
        sleep_ms(100);
        int64_t released_us = now_us();
        must_release(mine);
        acquirer_join(&waiter);
        assert_status_err(HF_OK, waiter.status, &waiter.err);
        assert_true(waiter.entered_us - released_us < WAKE_US);
    }
    assert_soon(holding("waits") == 0);
    hf_free(mine);
    hf_free(other);
    must_close(a);
    must_close(b);
}

/* One server's replies are lost for a while. An undo on the abandoned connection must not remove the grant of a
 * later attempt of the same claim. */
static void a_late_undo_removes_no_vote(void **state)
{
    (void)state;
    proxy     *server_proxy = proxy_start(redis_upstream(redis_set_of(set, 0)));
    char       url[300];
    hf_client *holder = open_durable(), *client;
    hf_lock   *held = must_mutex(holder, "late-undo", NULL), *lock;
    acquirer   waiter;

    snprintf(url, sizeof url, "redlock://127.0.0.1:%d,%s,%s?durable=yes", proxy_port(server_proxy),
             redis_upstream(redis_set_of(set, 1)), redis_upstream(redis_set_of(set, 2)));
    client = open_url(url);
    lock = must_mutex(client, "late-undo", HF_OPTIONS(.lease_ms = 10000));
    must_acquire(held, HF_NOWAIT);
    int lost = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW});
    acquirer_start(&waiter, lock, HF_FOREVER, -1);
    sleep_ms(2 * TIMEOUT_MS); /* the first connection is silent by now */
    int late = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = "late-undo"});
    sleep_ms(3 * TIMEOUT_MS);
    proxy_remove(server_proxy, late);
    proxy_remove(server_proxy, lost);
    sleep_ms(2 * TIMEOUT_MS);
    must_release(held);
    acquirer_join(&waiter);
    assert_status_err(HF_OK, waiter.status, &waiter.err);
    assert_soon(holds(0, "late-undo") == 1);
    proxy_release(server_proxy);
    sleep_ms(50);
    assert_int_equal(holds(0, "late-undo"), 1);
    hf_free(lock);
    must_close(client);
    hf_free(held);
    must_close(holder);
    proxy_end(server_proxy);
}

/* The waiter gets only server 0 at first. Its undo is held back while its connection ends, and arrives once the claim
 * holds the lock with servers 0 and 1. */
static void delay_an_undo(const char *layout,
                          int (*create)(hf_lock **, hf_client *, const char *, const hf_options *, hf_error *))
{
    proxy   *link = proxy_start(redis_upstream(redis_set_of(set, 0)));
    char     url[300];
    hf_lock *lock, *other;
    acquirer waiter;

    snprintf(url, sizeof url, "redlock://127.0.0.1:%d,%s,%s?durable=yes&layout=%s", proxy_port(link),
             redis_upstream(redis_set_of(set, 1)), redis_upstream(redis_set_of(set, 2)), layout);
    hf_client *client = open_url(url), *rival = open_url(url);
    assert_status(HF_OK, create(&lock, client, "undo", HF_OPTIONS(.owner = HF_OWNER_HANDLE), NULL));
    assert_status(HF_OK, create(&other, rival, "undo", HF_OPTIONS(.lease_ms = 600000), NULL));
    must_acquire(other, SOON_MS);
    assert_soon(holding("undo") == 3);
    redis_do(redis_set_of(set, 0), "DEL undo");
    assert_status(HF_BUSY, hf_acquire(lock, 100, NULL, NULL)); /* loads the scripts */
    assert_soon(holds(0, "undo") == 0);

    proxy_rule hold = {.way = PROXY_UP, .what = PROXY_HOLD, .match = "{undo}", .skip = 1, .times = 1};
    int        rule = proxy_add(link, &hold);
    acquirer_start(&waiter, lock, HF_FOREVER, -1);
    assert_true(proxy_await(link, rule, 1, SOON_MS));
    redis_do(redis_set_of(set, 1), "DEL undo");
    proxy_drop_clients(link, PROXY_RST);
    acquirer_join(&waiter);
    assert_status_err(HF_OK, waiter.status, &waiter.err);
    proxy_release(link);
    for (int i = 0; i < 20; i++, sleep_ms(10))
        assert_int_equal(holds(0, "undo"), 1);
    hf_free(lock);
    hf_free(other);
    must_close(client);
    must_close(rival);
    proxy_end(link);
    assert_soon(holding("undo") == 0);
}

static void an_undo_that_outlives_its_connection_removes_no_vote(void **state)
{
    (void)state;
    delay_an_undo("redisson", hf_mutex);
    delay_an_undo("redisson", hf_writer);
    delay_an_undo("plain", hf_mutex);
}

/* Four clients split the votes, so they must undo their partial grants. */
static void contending_clients_acquire_one_after_another(void **state)
{
    (void)state;
    hf_client *clients[4];
    hf_lock   *locks[4];
    acquirer   all[4];

    for (int i = 0; i < 4; i++) {
        clients[i] = open_durable();
        locks[i] = must_mutex(clients[i], "crowd", NULL);
    }
    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < 4; i++)
            acquirer_start(&all[i], locks[i], 20000, 5);
        for (int i = 0; i < 4; i++) {
            acquirer_join(&all[i]);
            assert_status_err(HF_OK, all[i].status, &all[i].err);
            for (int j = 0; j < i; j++) /* no two grants overlap */
                assert_true(all[i].entered_us >= all[j].left_us || all[j].entered_us >= all[i].left_us);
        }
    }
    assert_soon(holding("crowd") == 0);
    for (int i = 0; i < 4; i++) {
        hf_free(locks[i]);
        must_close(clients[i]);
    }
}

/* ---- fence ---- */

/* The changed keys stand for servers that granted after the fence was chosen. */
static void a_listing_shows_the_fence_of_the_grant(void **state)
{
    (void)state;
    hf_client *client = open_url(url_with("durable=yes&fence=majority"));
    hf_lock   *lock = must_mutex(client, "listed", NULL);
    int64_t    fence = must_acquire(lock, SOON_MS).fence;

    assert_soon(holding("listed") == SERVERS);
    for (int late = 0; late < SERVERS; late++) {
        for (int i = 0; i < SERVERS; i++)
            redis_do(redis_set_of(set, i), "SET redisson_lock_token:{listed} %lld",
                     (long long)fence + (i == late) - (i == (late + 1) % SERVERS));
        assert_int_equal(must_list(client, "listed")->of[0].fence, fence);
    }
    hf_free(lock);
    must_close(client);
}

/* The first server draws the highest number, which becomes the fence. The changed key then stands for a server that
 * granted late and drew a still higher one. */
static void a_listing_shows_the_fence_of_a_reader(void **state)
{
    (void)state;
    hf_client *client = open_url(url_with("durable=yes&fence=majority"));
    hf_lock   *lock = must_reader(client, "read", NULL);

    await_all_votes(client);
    redis_do(redis_set_of(set, 0), "SET redisson_lock_token:{read} 3000000000000000");
    int64_t fence = must_acquire(lock, SOON_MS).fence;

    assert_soon(holding("read") == SERVERS);
    redis_do(redis_set_of(set, 1), "EVAL %s 0 %lld",
             "return redis.call('INCRBY', redis.call('KEYS', '{read}:*:rwlock_timeout:1')[1], ARGV[1])",
             (long long)fence);
    assert_int_equal(must_list(client, "read")->of[0].fence, fence);
    hf_free(lock);
    must_close(client);
}

/* Each round stops two other servers, so consecutive majorities share few servers. The servers start with very
 * different fences, as they would with skewed clocks. */
static void the_fence_of_a_majority_rises(void **state)
{
    (void)state;
    hf_client *client = open_url(url_with("durable=yes&fence=majority"));
    hf_lock   *lock = must_mutex(client, "fence", NULL);
    int64_t    last = 0;

    redis_do(redis_set_of(set, 0), "SET redisson_lock_token:{fence} 3000000000000000");
    redis_do(redis_set_of(set, 4), "SET redisson_lock_token:{fence} 2500000000000000");
    for (int i = 0; i < 6; i++) {
        int first = i % SERVERS, second = (i + 2) % SERVERS;
        suspend(first, first);
        suspend(second, second);
        hf_grant grant = must_acquire(lock, 5000);
        assert_true(grant.fence > last);
        last = grant.fence;
        must_release(lock);
        resume(first, first);
        resume(second, second);
    }
    assert_true(last > 2500000000000000);
    hf_free(lock);
    must_close(client);

    client = open_durable();
    lock = must_mutex(client, "no fence", NULL);
    assert_int_equal(must_acquire(lock, HF_NOWAIT).fence, 0);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static int start_servers(void **state)
{
    (void)state;
    set = redis_set_start(NULL);
    return 0;
}

static int stop_servers(void **state)
{
    (void)state;
    redis_set_end(set);
    return 0;
}

static int reset(void **state)
{
    (void)state;
    for (int i = 0; i < SERVERS; i++) {
        redis_cont(redis_set_of(set, i));
        redis_do(redis_set_of(set, i), "FLUSHALL");
        redis_reset_stats(redis_set_of(set, i));
    }
    return 0;
}

#define TEST(f) cmocka_unit_test_setup(f, reset)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_stopped_minority_is_not_waited_for),
        TEST(without_a_majority_nothing_is_granted),
        TEST(a_majority_that_answers_after_the_lease_grants_nothing),
        TEST(a_release_waits_for_busy_servers),
        TEST(an_undo_carries_its_script_to_stay_in_order),
        TEST(a_refused_release_is_retried_with_backoff),
        TEST(a_grant_is_extended_to_the_servers_that_refused_it),
        TEST(a_grant_is_extended_to_servers_that_refuse_it_late),
        TEST(a_lost_minority_is_regained_and_a_lost_majority_is_reported),
        TEST(a_release_reaches_servers_that_a_renewal_added),
        TEST(invalid_server_lists_and_options_are_refused),
        TEST(other_kinds_are_refused_with_the_reason),
        TEST(a_name_in_use_as_another_kind_conflicts),
        TEST(a_distant_break_is_not_undone_by_renewals),
        TEST(lost_replies_leave_no_keys),
        TEST(a_release_wakes_a_waiter),
        TEST(a_late_undo_removes_no_vote),
        TEST(an_undo_that_outlives_its_connection_removes_no_vote),
        TEST(contending_clients_acquire_one_after_another),
        TEST(a_listing_shows_the_fence_of_the_grant),
        TEST(a_listing_shows_the_fence_of_a_reader),
        TEST(the_fence_of_a_majority_rises),
        TEST(a_restarted_server_does_not_vote_for_max_lease),
        TEST(killed_servers_vote_again_after_their_restart),
    };
    return cmocka_run_group_tests_name("redlock", tests, start_servers, stop_servers);
}
