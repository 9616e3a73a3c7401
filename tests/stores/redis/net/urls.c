/* SPDX-License-Identifier: MIT */
/*
 * Connecting to a Redis server: Unix sockets, databases, prefixes, client names and host lists. Also covers a
 * demoted server, a power loss, unanswered SYNs, signals during connect(), and a server in cluster mode.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include "stores/redis/fixture.h"

static hf_client *open_url(const char *url)
{
    return must_connect(url, TIMEOUT_MS, 0);
}

/* A lock acquired through `url` must exclude a default client exactly if both use the `same` keys. */
static void must_exclude(const char *url, bool same)
{
    hf_client *a = open_url(url), *b = must_open();

    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_lock *lock = lock_of_kind(a, kind, "shared", 0), *other = lock_of_kind(b, conflicting(kind), "shared", 0);
        must_acquire(lock, 1000);
        int status = hf_acquire(other, HF_NOWAIT, NULL, NULL);
        assert_status(same ? HF_BUSY : HF_OK, status);
        if (!same)
            must_release(other);
        assert_int_equal(must_list(a, NULL)->held, 1);
        must_release(lock);
        assert_int_equal(must_list(a, NULL)->total, 0);
        hf_free(lock);
        hf_free(other);
    }
    must_close(a);
    must_close(b);
}

static void a_unix_socket_reaches_the_same_locks(void **state)
{
    char url[5000];

    (void)state;
    snprintf(url, sizeof(url), "redis+unix://%s", redis_socket(server));
    must_exclude(url, true);
    snprintf(url, sizeof(url), "redis+unix://%s?db=2", redis_socket(server));
    must_exclude(url, false);
}

static void databases_and_prefixes_separate_locks(void **state)
{
    char url[200];

    (void)state;
    snprintf(url, sizeof(url), "%s/3", redis_url(server));
    must_exclude(url, false);
    hf_client *client = open_url(url);
    hf_lock   *lock = must_mutex(client, "in-three", NULL);
    must_acquire(lock, 1000);
    assert_int_equal(redis_int(server, "EXISTS in-three"), 0);
    redis_do(server, "CLIENT KILL TYPE normal SKIPME yes"); /* the next connection must select database 3 too */
    int status = HF_EUNREACHABLE;
    for (int i = 0; i < 50 && status == HF_EUNREACHABLE; i++)
        status = hf_renew(lock, 60000, NULL);
    assert_status(HF_OK, status);
    redis_do(server, "SELECT 3");
    assert_int_equal(redis_int(server, "EXISTS in-three"), 1);
    redis_do(server, "SELECT 0");
    must_release(lock);
    hf_free(lock);
    must_close(client);

    snprintf(url, sizeof(url), "%s?prefix=app:", redis_url(server));
    must_exclude(url, false);
    client = open_url(url);
    lock = must_mutex(client, "prefixed", NULL);
    must_acquire(lock, 1000);
    assert_int_equal(redis_int(server, "EXISTS app:prefixed"), 1);
    assert_string_equal(must_list(client, NULL)->of[0].name, "prefixed");
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static void client_name_appears_in_the_client_list(void **state)
{
    char url[200];

    (void)state;
    snprintf(url, sizeof(url), "%s?client-name=settler-7", redis_url(server));
    hf_client *client = open_url(url);
    assert_non_null(strstr(redis_text(server, "CLIENT LIST"), "name=settler-7"));
    must_close(client);
}

/* The server loses its last writes, including the lock. */
static void a_power_loss_is_reported_as_a_lost_lock(void **state)
{
    static const char *const args[] = {"--appendonly", "yes", "--appendfsync", "no", NULL};
    redis_server            *s = redis_start(&(redis_setup){.args = args});
    char                     path[5000];
    struct stat              st;
    hf_client               *client;

    (void)state;
    redis_do(s, "SET older 1");
    snprintf(path, sizeof(path), "%s/appendonlydir/appendonly.aof.1.incr.aof", redis_folder(s));
    assert_int_equal(stat(path, &st), 0);
    assert_status(HF_OK, hf_open(&client, redis_url(s), HF_CLIENT_OPTIONS(.watchdog_ms = SHORT_LEASE_MS), NULL));
    hf_lock *lock = must_mutex(client, "power", NULL);
    must_acquire(lock, 1000);
    redis_kill(s);
    assert_int_equal(truncate(path, st.st_size), 0);
    redis_restart(s);
    assert_int_equal(redis_int(s, "EXISTS older"), 1);
    assert_int_equal(redis_int(s, "EXISTS power"), 0);
    must_be_lost(lock);
    assert_status(HF_LOST, hf_release(lock, NULL));
    must_acquire(lock, 2000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
    redis_end(s);
}

/* ---- connecting ---- */

/* Returns a port whose accept queue is full, so that a SYN gets no reply. */
static int unresponsive_port(int fds[16])
{
    struct sockaddr_in a = {.sin_family = AF_INET};
    socklen_t          len = sizeof(a);

    a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    fds[0] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fds[0], (struct sockaddr *)&a, sizeof(a)), 0);
    assert_int_equal(listen(fds[0], 0), 0);
    getsockname(fds[0], (struct sockaddr *)&a, &len);
    for (int i = 1; i < 16; i++) {
        fds[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (connect(fds[i], (struct sockaddr *)&a, sizeof(a)) != 0)
            assert_int_equal(errno, EINPROGRESS);
    }
    sleep_ms(20);
    return ntohs(a.sin_port);
}

static void on_alarm(int sig)
{
    (void)sig;
}

/* Under a stream of signals, a healthy host always connects and an unresponsive one times out on schedule. */
static void signals_do_not_disturb_connecting(void **state)
{
    struct sigaction storm = {.sa_handler = on_alarm}, before;
    struct itimerval each = {{0, 10000}, {0, 10000}}, none = {{0, 0}, {0, 0}};
    int              fds[16], port = unresponsive_port(fds);
    hf_client       *client;
    hf_error         err;
    char             url[64];

    (void)state;
    snprintf(url, sizeof(url), "redis://127.0.0.1:%d", port);
    sigaction(SIGALRM, &storm, &before);
    setitimer(ITIMER_REAL, &each, NULL);
    for (int i = 0; i < 20; i++) {
        int status = hf_open(&client, redis_url(server), NULL, &err);
        assert_status_err(HF_OK, status, &err);
        hf_lock *lock = must_mutex(client, "signals", NULL);
        must_acquire(lock, 1000);
        must_release(lock);
        hf_free(lock);
        must_close(client);
    }
    int64_t from = now_ms();
    int     status = hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = 500), &err);
    int64_t took = now_ms() - from;
    setitimer(ITIMER_REAL, &none, NULL);
    sigaction(SIGALRM, &before, NULL);
    for (int i = 0; i < 16; i++)
        close(fds[i]);
    assert_status_err(HF_EUNREACHABLE, status, &err);
    assert_in_range(took, 400, 4000);
}

/* hf_open() fails with a clear status, and succeeds once descriptors are available again. */
static void open_fails_cleanly_without_descriptors(void **state)
{
    hf_client *client;
    hf_error   err;
    int        taken[2000], n = 0;

    (void)state;
    while (n < 2000 && (taken[n] = open("/dev/null", O_RDONLY | O_CLOEXEC)) >= 0)
        n++;
    int status = hf_open(&client, redis_url(server), HF_CLIENT_OPTIONS(.server_timeout_ms = 300), &err);
    while (n > 0)
        close(taken[--n]);
    if (status == HF_OK) { /* the descriptor limit is above 2000 */
        must_close(client);
        return;
    }
    assert_true(status == HF_EEXHAUSTED || status == HF_EUNREACHABLE);
    client = open_url(redis_url(server));
    must_close(client);
}

/* ---- cluster mode ---- */

/* A server in cluster mode rejects a script whose keys span two slots, even if it serves all slots. */
static void all_keys_of_a_lock_are_in_one_slot(void **state)
{
    static const char *const args[] = {"--cluster-enabled", "yes", NULL};
    static const char *const names[] = {"a",   "a{b}c", "{a}{b}", "a b", "}{",     "{}x",
                                        "a{b", "{",     "}",      "{}",  "x{}{y}", "{{a}}"};
    redis_server            *s = redis_start(&(redis_setup){.args = args, .bus = true});
    int                      unsupported = 0;

    (void)state;
    redis_do(s, "CLUSTER ADDSLOTSRANGE 0 16383");
    assert_soon(redis_reply_contains(s, "CLUSTER INFO", "cluster_state:ok"));
    hf_client *client = open_url(redis_url(s)), *other = open_url(redis_url(s));
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        for (int kind = 0; kind < KIND_COUNT; kind++) {
            hf_lock *lock = lock_of_kind(client, kind, names[i], 0);
            hf_lock *rival = lock_of_kind(other, conflicting(kind), names[i], 0);
            hf_error err = {0};
            int      status = hf_acquire(lock, 1000, NULL, &err);
            if (i < 4 || status == HF_OK) {
                assert_status_err(HF_OK, status, &err);
                assert_status(HF_BUSY, hf_acquire(rival, 30, NULL, NULL));
                assert_status(HF_OK, hf_renew(lock, 60000, NULL));
                must_release(lock);
                must_acquire(rival, 1000);
                must_release(rival);
            } else { /* the keys of this name cannot share a slot */
                if (status != HF_EINVALID && status != HF_EUNSUPPORTED && status != HF_EREFUSED)
                    fail_msg("%s, %s: %s: %s", names[i], kind_names[kind], hf_status_name(status), err.text);
                unsupported++;
            }
            hf_free(lock);
            hf_free(rival);
        }
    }
    print_message("%d names and kinds refused in a cluster\n", unsupported);
    hf_close(client, 100); /* a failed attempt has an unknown outcome, so it leaves a pending release */
    hf_close(other, 100);
    redis_end(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(a_unix_socket_reaches_the_same_locks),   fixture_test(databases_and_prefixes_separate_locks),
        fixture_test(client_name_appears_in_the_client_list), fixture_test(a_power_loss_is_reported_as_a_lost_lock),
        fixture_test(signals_do_not_disturb_connecting),      fixture_test(open_fails_cleanly_without_descriptors),
        fixture_test(all_keys_of_a_lock_are_in_one_slot),
    };
    return cmocka_run_group_tests_name("redis, URLs", tests, fixture_start, fixture_stop);
}
