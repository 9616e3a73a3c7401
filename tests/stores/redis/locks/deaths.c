/* SPDX-License-Identifier: MIT */
/*
 * Processes die while they hold locks on Redis. Each kind of lock becomes free when its lease ends at the latest.
 * Other holders are not affected, and every key that a dead process wrote expires.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/child.h"
#include "stores/redis/fixture.h"

#define LEASE_MS SHORT_LEASE_MS

typedef struct holder_spec {
    const char *name;
    int         kind;
    bool        exec; /* the holder starts a program that outlives it */
} holder_spec;

static int acquire_and_pause(child *self, const void *arg)
{
    const holder_spec *w = arg;
    hf_client         *client = child_open(HF_CLIENT_OPTIONS(.watchdog_ms = LEASE_MS));
    hf_lock           *lock = lock_of_kind(client, w->kind, w->name, 0);
    int                status = hf_acquire(lock, 5000, NULL, NULL);
    pid_t              grandchild = 0;

    if (w->exec && (grandchild = fork()) == 0) {
        execlp("sleep", "sleep", "20", (char *)NULL);
        _exit(127);
    }
    child_send(self, w->exec ? grandchild : status);
    pause();
    return 0;
}

static void a_waiter_acquires_when_the_lease_of_a_dead_holder_ends(void **state)
{
    child    holders[KIND_COUNT];
    hf_lock *locks[KIND_COUNT];
    acquirer waiters[KIND_COUNT];

    (void)state;
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        holders[kind] = child_start(acquire_and_pause, &(holder_spec){.name = kind_names[kind], .kind = kind});
        assert_int_equal(child_receive(&holders[kind]), HF_OK);
    }
    hf_client *client = must_open();
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        locks[kind] = lock_of_kind(client, conflicting(kind), kind_names[kind], 0);
        assert_status(HF_BUSY, hf_acquire(locks[kind], HF_NOWAIT, NULL, NULL));
        acquirer_start(&waiters[kind], locks[kind], HF_FOREVER, 0);
    }
    must_wait_for_waiters(client, NULL, KIND_COUNT);
    sleep_ms(LEASE_MS); /* the holders renew meanwhile */
    int64_t killed_us = now_us();
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        assert_int_equal(must_list(client, kind_names[kind])->held, 1);
        assert_int_equal(child_kill(&holders[kind]), -SIGKILL);
    }
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        acquirer_join(&waiters[kind]);
        assert_status_err(HF_OK, waiters[kind].status, &waiters[kind].err);
        assert_in_range(waiters[kind].entered_us - killed_us, 0, (LEASE_MS + 3000) * 1000);
        must_hold(client, kind_names[kind], 0, 0);
        hf_free(locks[kind]);
    }
    must_close(client);
}

static void a_live_reader_does_not_keep_a_dead_one_alive(void **state)
{
    (void)state;
    holder_spec w = {.name = "readers", .kind = KIND_READER};
    child       dead = child_start(acquire_and_pause, &w);

    assert_int_equal(child_receive(&dead), HF_OK);
    hf_client *live_client = must_open(), *client = must_open(); /* their leases last 30 s */
    hf_lock   *live = must_reader(live_client, "readers", NULL), *writer = must_writer(client, "readers", NULL);
    must_acquire(live, 1000);
    must_hold(client, "readers", 2, 0);
    assert_int_equal(child_kill(&dead), -SIGKILL);
    must_reach(client, "readers", 1, 0);
    assert_status(HF_BUSY, hf_acquire(writer, HF_NOWAIT, NULL, NULL));
    must_release(live);
    must_acquire(writer, 1000);
    must_release(writer);
    must_hold(client, NULL, 0, 0);
    hf_free(live);
    hf_free(writer);
    must_close(live_client);
    must_close(client);
}

static void expired_permits_return_exactly_once(void **state)
{
    (void)state;
    hf_client *client = must_open();
    hf_lock   *one = must_semaphore(client, "permits", 3, NULL);
    hf_lock   *all = must_semaphore(client, "permits", 3, HF_OPTIONS(.weight = 3)), *more[3];

    must_acquire(all, 1000);
    must_release(all);
    for (int round = 0; round < 2; round++) {
        hf_client *dying = must_open_with(HF_CLIENT_OPTIONS(.watchdog_ms = LEASE_MS));
        for (int i = 0; i < 3; i++) {
            more[i] = must_semaphore(dying, "permits", 3, HF_OPTIONS(.lease_ms = LEASE_MS));
            must_acquire(more[i], 1000);
        }
        assert_status(HF_BUSY, hf_acquire(one, HF_NOWAIT, NULL, NULL));
        must_acquire(all, SOON_MS); /* when all three have expired */
        assert_status(HF_BUSY, hf_acquire(one, HF_NOWAIT, NULL, NULL));
        must_release(all);
        for (int i = 0; i < 3; i++) {
            assert_status(HF_LOST, hf_release(more[i], NULL)); /* must not add a permit */
            hf_free(more[i]);
        }
        must_acquire(all, 1000);
        assert_status(HF_BUSY, hf_acquire(one, HF_NOWAIT, NULL, NULL));
        must_release(all);
        must_close(dying);
    }
    must_hold(client, "permits", 0, 0);
    hf_free(one);
    hf_free(all);
    must_close(client);
}

/* Skips the standard descriptors, which the test runner may have made sockets. */
static int sockets_of(pid_t pid)
{
    int count = 0;

    for (int fd = 3; fd < 256; fd++) {
        char    path[64], to[64] = "";
        ssize_t len;
        snprintf(path, sizeof(path), "/proc/%d/fd/%d", (int)pid, fd);
        if ((len = readlink(path, to, sizeof(to) - 1)) > 0)
            count += strncmp(to, "socket:", 7) == 0;
    }
    return count;
}

/* The program outlives the holder that started it. */
static void a_spawned_program_inherits_no_socket_and_no_lock(void **state)
{
    (void)state;
    holder_spec w = {.name = "exec", .kind = KIND_MUTEX, .exec = true};
    child       holder = child_start(acquire_and_pause, &w);
    pid_t       grandchild = (pid_t)child_receive(&holder);

    assert_true(grandchild > 0);
    assert_int_equal(child_kill(&holder), -SIGKILL);
    assert_soon(redis_clients(server) == 0);
    assert_soon(sockets_of(grandchild) == 0);
    must_be_acquirable(KIND_MUTEX, "exec");
    assert_int_equal(kill(grandchild, 0), 0);
    kill(grandchild, SIGKILL);
}

static int churn(child *self, const void *arg)
{
    hf_client *client = child_open(HF_CLIENT_OPTIONS(.watchdog_ms = 700));
    uint64_t   rng = *(const uint64_t *)arg;

    child_send(self, 0);
    while (getppid() > 0) { /* always true */
        hf_lock *lock = lock_of_kind(client, (int)rng_below(&rng, KIND_COUNT), "churn", 0);
        if (hf_acquire(lock, 5000, NULL, NULL) == HF_OK)
            hf_release(lock, NULL);
        hf_free(lock);
    }
    return 0;
}

/* Kills a process at random points of its acquires and releases. Every lock key must have a TTL at all times, and
 * the name must become free within a lease. */
static void a_kill_at_any_moment_leaves_no_permanent_key(void **state)
{
    enum { KILLS = 60 };
    uint64_t   rng = 33;
    int64_t    samples;
    char       first[256];
    ttl_watch *w = ttl_watch_begin(server);

    (void)state;
    for (int i = 0; i < KILLS; i++) {
        child c = child_start(churn, &rng);
        assert_int_equal(child_receive(&c), 0);
        sleep_us(2000 + rng_below(&rng, 12000));
        assert_int_equal(child_kill(&c), -SIGKILL);
    }
    hf_client *client = must_open();
    assert_soon(must_list(client, "churn")->held == 0);
    must_be_acquirable(KIND_FAIR, "churn"); /* skips the waiters that died in the queue */
    for (int kind = 0; kind < KIND_COUNT; kind++)
        must_be_acquirable(kind, "churn");
    must_reach(client, "churn", 0, 0);
    must_close(client);
    int64_t without_ttl = ttl_watch_end(w, &samples, first, sizeof(first));
    if (without_ttl)
        print_error("%lld of %lld samples had a key without a TTL: %s\n", (long long)without_ttl, (long long)samples,
                    first);
    assert_int_equal(without_ttl, 0);
    /* Every remaining key has a TTL. */
    assert_int_equal(redis_int(server, "EVAL %s 0",
                               "local n = 0\n"
                               "for _, key in ipairs(redis.call('keys', '*')) do\n"
                               "  if redis.call('pttl', key) == -1 then n = n + 1 end\n"
                               "end\n"
                               "return n"),
                     0);
}

static int acquire_and_report(child *self, const void *arg)
{
    hf_client *client = child_open(NULL);
    hf_lock   *lock = child_mutex(client, arg, NULL);

    child_send(self, getpid());
    child_send(self, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    child_receive(self);
    child_send(self, hf_release(lock, NULL));
    return 0;
}

/* Both processes have the same host name and the same pid. */
static void pid_1_in_two_containers_makes_two_owners(void **state)
{
    (void)state;
    child first = child_start_as_first(acquire_and_report, "pid-1");

    if (first.pid == 0)
        skip();
    assert_int_equal(child_receive(&first), 1);
    assert_int_equal(child_receive(&first), HF_OK);
    child second = child_start_as_first(acquire_and_report, "pid-1");
    assert_int_equal(child_receive(&second), 1);
    assert_int_equal(child_receive(&second), HF_BUSY);
    child_send(&second, 0);
    assert_int_equal(child_receive(&second), HF_NOT_OWNER);
    child_send(&first, 0);
    assert_int_equal(child_receive(&first), HF_OK);
    assert_int_equal(child_end(&first), 0);
    assert_int_equal(child_end(&second), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(a_kill_at_any_moment_leaves_no_permanent_key),
        fixture_test(a_waiter_acquires_when_the_lease_of_a_dead_holder_ends),
        fixture_test(a_live_reader_does_not_keep_a_dead_one_alive),
        fixture_test(expired_permits_return_exactly_once),
        fixture_test(a_spawned_program_inherits_no_socket_and_no_lock),
        fixture_test(pid_1_in_two_containers_makes_two_owners),
    };
    return cmocka_run_group_tests_name("redis, deaths", tests, fixture_start, fixture_stop);
}
