/* SPDX-License-Identifier: MIT */
/*
 * A master becomes a replica while clients are connected to it. Its data may be out of date from then on, so no answer
 * that rests on it may reach a caller.
 */
#include <stdio.h>

#include "stores/redis/fixture.h"

#define LEASE_MS 60000

static void demote(void)
{
    redis_do(server, "REPLICAOF 127.0.0.1 %d", closed_port());
}

static int promote(void **state)
{
    (void)state;
    redis_do(server, "REPLICAOF NO ONE");
    redis_do(server, "CONFIG SET replica-read-only yes");
    return 0;
}

static void a_replica_refuses_no_attempt(void **state)
{
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_client *a = must_open(), *b = must_open();
        hf_lock   *holder = lock_of_kind(a, conflicting(kind), "taken", 0), *other = lock_of_kind(b, kind, "taken", 0);

        must_acquire(holder, 2000);
        demote();
        assert_status(HF_EUNREACHABLE, hf_acquire(other, 0, NULL, NULL));
        promote(state);
        hf_free(other);
        hf_free(holder);
        must_close(a);
        must_close(b);
    }
}

/* The lease is long enough already, so the renewal has nothing to write. */
static void a_replica_confirms_no_lease(void **state)
{
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_client *client = must_open();
        hf_lock   *lock = lock_of_kind(client, kind, kind_names[kind], LEASE_MS);

        must_acquire(lock, 2000);
        demote();
        assert_status(HF_EUNREACHABLE, hf_renew(lock, LEASE_MS / 2, NULL));
        promote(state);
        hf_free(lock);
        must_close(client);
    }
}

/* The replica lacks the grants, as it would during a full synchronization. */
static void a_replica_reports_no_loss(void **state)
{
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_client *client = must_open();
        hf_lock   *lock = lock_of_kind(client, kind, kind_names[kind], LEASE_MS);

        must_acquire(lock, 2000);
        redis_do(server, "FLUSHALL");
        demote();
        assert_status(HF_EUNREACHABLE, hf_renew(lock, LEASE_MS, NULL));
        promote(state);
        hf_free(lock);
        must_close(client);
    }
}

static void a_replica_answers_no_plain_release(void **state)
{
    char       url[128];
    hf_client *client;
    hf_lock   *lock;

    snprintf(url, sizeof url, "%s?layout=plain", redis_url(server));
    client = must_connect(url, 0, 0);
    lock = must_mutex(client, "plain", NULL);
    must_acquire(lock, 2000);
    redis_do(server, "FLUSHALL");
    demote();
    assert_status(HF_EUNREACHABLE, hf_release(lock, NULL));
    promote(state);
    hf_free(lock);
    must_close(client);
}

static void a_replica_answers_no_break(void **state)
{
    hf_client *client = must_open();

    (void)state;
    demote();
    assert_status(HF_EUNREACHABLE, hf_break(client, "unknown", "0123456789abcdef0123456789abcdef", NULL, NULL));
    must_close(client);
}

/* With `replica-read-only no`, every write succeeds, and is lost at the next synchronization. */
static void demote_but_stay_writable(void)
{
    redis_do(server, "CONFIG SET replica-read-only no");
    demote();
}

static void a_writable_replica_grants_and_renews_nothing(void **state)
{
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_client *a = must_open(), *b = must_open();
        hf_lock   *held = lock_of_kind(a, kind, "held", LEASE_MS), *wanted = lock_of_kind(b, kind, "wanted", 0);

        must_acquire(held, 2000);
        demote_but_stay_writable();
        assert_status(HF_EUNREACHABLE, hf_acquire(wanted, 0, NULL, NULL));
        assert_status(HF_EUNREACHABLE, hf_renew(held, 2 * LEASE_MS, NULL));
        promote(state);
        hf_free(wanted);
        hf_free(held);
        must_close(a);
        must_close(b);
    }
}

static void a_writable_replica_takes_no_mark(void **state)
{
    hf_client *client = must_open();
    hf_lock   *lock;

    assert_status(HF_OK, hf_once(&lock, client, "work", FOR_A_DAY(), NULL, NULL));
    must_acquire(lock, 2000);
    demote_but_stay_writable();
    assert_status(HF_EUNREACHABLE, hf_complete(lock, NULL, 0, NULL));
    promote(state);
    hf_free(lock);
    must_close(client);
}

#define demotion_test(f) cmocka_unit_test_setup_teardown(f, fixture_reset, promote)

int main(void)
{
    const struct CMUnitTest tests[] = {
        demotion_test(a_replica_refuses_no_attempt),     demotion_test(a_replica_confirms_no_lease),
        demotion_test(a_replica_reports_no_loss),        demotion_test(a_replica_answers_no_plain_release),
        demotion_test(a_replica_answers_no_break),       demotion_test(a_writable_replica_grants_and_renews_nothing),
        demotion_test(a_writable_replica_takes_no_mark),
    };

    return cmocka_run_group_tests(tests, fixture_start, fixture_stop);
}
