/* SPDX-License-Identifier: MIT */
/*
 * A master is replaced by an operator, killed or stopped. Holders keep their locks, waiters carry on, and no client
 * returns to the old master. The argument selects the topology: "sentinel" or "cluster".
 */
#include <stdio.h>

#include "stores/redis/helpers.h"
#include "stores/redis/topology.h"

#define LEASE_MS 18000 /* outlasts an election that has to be repeated */

enum fault { MANUAL_FAILOVER, KILL, STOP };

static topology servers;

static int repair(void **state)
{
    (void)state;
    assert_true(topology_repair(&servers));
    redis_do(topology_server(&servers, topology_master(&servers)), "FLUSHALL");
    return 0;
}

static hf_client *open_client(void)
{
    return must_connect(servers.url, 2 * TIMEOUT_MS, LEASE_MS);
}

/* Returns the old master's index. Lets the replicas catch up first: survival.c covers writes that they miss. */
static int inject(enum fault fault)
{
    int           old = topology_master(&servers);
    redis_server *master = topology_server(&servers, old);

    assert_soon(redis_reaches_replicas(master));
    if (fault == MANUAL_FAILOVER)
        assert_soon(topology_request_failover(&servers));
    else if (fault == KILL)
        redis_kill(master);
    else
        redis_stop(master);
    return old;
}

static int await_new_master(enum fault fault, int old)
{
    int master =
        fault == MANUAL_FAILOVER ? topology_await_switch(&servers, old) : topology_await_promotion(&servers, old);

    if (master < 0)
        fail_msg("no replica was promoted");
    return master;
}

/* One client holds two locks. After the failover it keeps the first and hands the second over to a waiter. */
static void locks_survive(enum fault fault)
{
    hf_client *a = open_client(), *b = open_client();
    hf_lock   *kept = must_mutex(a, TAG "kept", NULL), *passed = must_mutex(a, TAG "passed", NULL);
    hf_lock   *wanted = must_mutex(b, TAG "passed", NULL);
    acquirer   waiter;

    must_acquire(kept, SOON_MS);
    must_acquire(passed, SOON_MS);
    acquirer_start(&waiter, wanted, HF_FOREVER, 0);
    must_wait_for_waiters(b, TAG "passed", 1);
    must_reach(a, TAG "passed", 1, 1);

    int     master = await_new_master(fault, inject(fault));
    int64_t promoted_us = now_us();
    if (fault == MANUAL_FAILOVER && servers.sentinels) /* the old master still accepts writes, and then loses them */
        assert_soon(topology_client_uses(&servers, a, master));
    hf_release(passed, NULL); /* if this call fails, the client delivers the release later */
    acquirer_join(&waiter);
    assert_status_err(HF_OK, waiter.status, &waiter.err);
    print_message("the waiter acquired %lld ms after the promotion\n",
                  (long long)(waiter.entered_us - promoted_us) / 1000);
    assert_in_range(waiter.entered_us - promoted_us, 0, 10 * 1000000);

    must_be_renewed(kept);
    assert_int_equal(redis_int(topology_server(&servers, master), "EXISTS " TAG "kept"), 1);
    must_release(kept);
    must_reach(a, TAG "passed", 0, 0);
    must_hold(a, NULL, 0, 0);
    hf_free(kept);
    hf_free(passed);
    hf_free(wanted);
    must_close(a);
    must_close(b);
}

static void locks_survive_a_manual_failover(void **state)
{
    (void)state;
    locks_survive(MANUAL_FAILOVER);
}

static void locks_survive_a_killed_master(void **state)
{
    (void)state;
    locks_survive(KILL);
}

static void locks_survive_a_stopped_master(void **state)
{
    (void)state;
    locks_survive(STOP);
}

/* The client abandons a request to the stopped master as soon as there is a new one, long before the server timeout.
 * When the old master resumes it still considers itself the master for a while, but no client uses it. */
static void clients_leave_a_stopped_master_and_do_not_return(void **state)
{
    hf_client *client = must_connect(servers.url, 2 * ELECTION_MS, 2 * ELECTION_MS);
    hf_lock   *lock = must_mutex(client, TAG "left", NULL);
    acquirer   in_flight;

    (void)state;
    must_acquire(lock, SOON_MS);
    must_release(lock);
    int old = inject(STOP);
    acquirer_start(&in_flight, lock, HF_NOWAIT, 0);
    int     master = await_new_master(STOP, old);
    int64_t promoted_us = now_us();
    acquirer_join(&in_flight);
    /* With Sentinels, one lost reply may end a no-wait acquire. */
    if (servers.cluster || in_flight.status != HF_EUNREACHABLE)
        assert_status_err(HF_OK, in_flight.status, &in_flight.err);
    assert_true(in_flight.entered_us - promoted_us < SOON_US);
    must_acquire(lock, SOON_MS);

    redis_server *old_master = topology_server(&servers, old);
    redis_cont(old_master);
    redis_text(old_master, "PING"); /* lets it run the commands in its socket buffers */
    int64_t scripts = scripts_run(old_master);
    assert_int_equal(topology_master(&servers), master);
    hf_client *newcomer = open_client();
    hf_lock   *other = must_mutex(newcomer, TAG "left", NULL);
    assert_status(HF_BUSY, hf_acquire(other, HF_NOWAIT, NULL, NULL));
    assert_int_equal(redis_int(topology_server(&servers, master), "EXISTS " TAG "left"), 1);
    for (int i = 0; i < 20; i++) {
        must_release(lock);
        must_acquire(lock, 1000);
        sleep_ms(20);
    }
    must_release(lock);
    assert_int_equal(scripts_run(old_master), scripts);
    hf_free(lock);
    hf_free(other);
    must_close(newcomer);
    must_close(client);
}

/* The holder never releases, so the waiter depends on the lease expiring on the new master. */
static void a_lease_expires_on_the_new_master(void **state)
{
    enum { FIXED_LEASE_MS = 3000 };
    hf_client *a = open_client(), *b = open_client();
    hf_lock   *abandoned = must_mutex(a, TAG "expires", HF_OPTIONS(.lease_ms = FIXED_LEASE_MS));
    hf_lock   *wanted = must_mutex(b, TAG "expires", NULL);
    acquirer   waiter;

    (void)state;
    must_acquire(abandoned, SOON_MS);
    acquirer_start(&waiter, wanted, HF_FOREVER, 0);
    must_wait_for_waiters(b, TAG "expires", 1);
    await_new_master(KILL, inject(KILL));
    int64_t promoted_us = now_us();
    acquirer_join(&waiter);
    assert_status_err(HF_OK, waiter.status, &waiter.err);
    assert_true(waiter.entered_us - promoted_us < (FIXED_LEASE_MS + 10000) * 1000);
    hf_free(abandoned);
    hf_free(wanted);
    must_close(a);
    must_close(b);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(locks_survive_a_manual_failover, repair),
        cmocka_unit_test_setup(locks_survive_a_killed_master, repair),
        cmocka_unit_test_setup(locks_survive_a_stopped_master, repair),
        cmocka_unit_test_setup(clients_leave_a_stopped_master_and_do_not_return, repair),
        cmocka_unit_test_setup(a_lease_expires_on_the_new_master, repair),
    };

    if (argc != 2 || !topology_start(&servers, argv[1])) {
        fprintf(stderr, "usage: %s sentinel|cluster\n", argv[0]);
        return 2;
    }
    int failed = cmocka_run_group_tests_name(argv[1], tests, NULL, NULL);
    topology_stop(&servers);
    return failed;
}
