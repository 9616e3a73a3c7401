/* SPDX-License-Identifier: MIT */
/* Reader/writer locks: sharing, downgrade, and the upgrade that would deadlock. */
#include <stdio.h>
#include <stdlib.h>

#include "suite.h"

static void readers_share_and_a_writer_does_not(void **state)
{
    (void)state;
    hf_client *clients[4];
    hf_lock   *readers[4], *writers[4];

    for (int i = 0; i < 4; i++) {
        clients[i] = open_client();
        readers[i] = must_reader(clients[i], "rw", NULL);
        writers[i] = must_writer(clients[i], "rw", NULL);
    }
    for (int i = 0; i < 3; i++)
        must_acquire(readers[i], HF_NOWAIT);
    const seen_claims *seen = must_list(clients[0], "rw");
    assert_int_equal(seen->held, 3);
    assert_int_equal(seen->of[0].kind, HF_KIND_RW);
    assert_int_equal(seen->of[0].mode, HF_MODE_SHARED);
    assert_status(HF_BUSY, hf_acquire(writers[3], HF_NOWAIT, NULL, NULL));
    for (int i = 0; i < 3; i++)
        must_release(readers[i]);
    must_acquire(writers[3], HF_NOWAIT);
    assert_claims(clients[0], "rw", 1, 0);
    assert_int_equal(must_list(clients[0], "rw")->of[0].mode, HF_MODE_EXCLUSIVE);
    assert_status(HF_BUSY, hf_acquire(readers[0], HF_NOWAIT, NULL, NULL));
    assert_status(HF_BUSY, hf_acquire(writers[0], HF_NOWAIT, NULL, NULL));
    must_release(writers[3]);
    assert_claims(clients[0], "rw", 0, 0);
    for (int i = 0; i < 4; i++) {
        hf_free(readers[i]);
        hf_free(writers[i]);
        must_close(clients[i]);
    }
}

typedef struct reader_group {
    hf_lock          *reader;
    pthread_barrier_t may_release;
} reader_group;

static void *read_until_barrier(void *arg)
{
    reader_group *group = arg;
    int           status = hf_acquire(group->reader, WAIT_MS, NULL, NULL);

    pthread_barrier_wait(&group->may_release);
    return status == HF_OK && hf_release(group->reader, NULL) == HF_OK ? NULL : thread_error("reader");
}

static void threads_of_one_client_read_together(void **state)
{
    (void)state;
    enum { N = 6 };
    hf_client   *client = open_client();
    hf_lock     *reader = must_reader(client, "rw-threads", NULL), *writer = must_writer(client, "rw-threads", NULL);
    reader_group group = {.reader = reader};
    pthread_t    threads[N];
    acquirer     w;

    pthread_barrier_init(&group.may_release, NULL, N + 1);
    must_acquire(reader, HF_NOWAIT);
    for (int i = 0; i < N; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, read_until_barrier, &group), 0);
    WAIT_UNTIL(stats_of(client).holds == N + 1);
    acquirer_start(&w, writer, WAIT_MS, 0);
    must_wait_for_waiters(client, "rw-threads", 1);
    pthread_barrier_wait(&group.may_release);
    for (int i = 0; i < N; i++) {
        void *failed;
        pthread_join(threads[i], &failed);
        assert_null(failed);
    }
    int64_t last_release_us = now_us();
    must_release(reader);
    acquirer_join(&w);
    assert_status(HF_OK, w.status);
    assert_true(w.entered_us >= last_release_us);
    pthread_barrier_destroy(&group.may_release);
    assert_claims(client, "rw-threads", 0, 0);
    hf_free(reader);
    hf_free(writer);
    must_close(client);
}

/* A reader that requests the write lock would wait for itself. */
static void an_upgrade_would_deadlock(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *reader = must_reader(client, "upgrade", NULL), *writer = must_writer(client, "upgrade", NULL);
    hf_error   err;

    must_acquire(reader, HF_NOWAIT);
    int64_t from_us = now_us();
    assert_status(HF_WOULD_DEADLOCK, hf_acquire(writer, HF_FOREVER, NULL, &err));
    assert_true(now_us() - from_us < PROMPT_US);
    assert_int_equal(err.status, HF_WOULD_DEADLOCK);
    assert_status(HF_WOULD_DEADLOCK, hf_acquire(writer, HF_NOWAIT, NULL, NULL));
    assert_true(hf_left(reader) > 0);
    assert_claims(client, "upgrade", 1, 0);
    must_release(reader);
    must_acquire(writer, HF_NOWAIT);
    must_release(writer);
    assert_claims(client, "upgrade", 0, 0);
    hf_free(reader);
    hf_free(writer);
    must_close(client);
}

/* Waits until a downgrade is visible. One of several servers may process it a moment after the others. */
static void must_become_shared(hf_client *client, const char *name)
{
    WAIT_UNTIL(must_list(client, name)->of[0].mode == HF_MODE_SHARED);
}

/* The owner acquires the writer, then the reader, and releases the writer first. */
static void a_downgrade_admits_no_writer_and_is_renewed(void **state)
{
    (void)state;
    hf_client *client = must_open_with(SHORT_WATCHDOG), *other = open_client();
    hf_lock   *writer = must_writer(client, "downgrade", NULL), *reader = must_reader(client, "downgrade", NULL);
    hf_lock   *other_writer = must_writer(other, "downgrade", NULL),
            *other_reader = must_reader(other, "downgrade", NULL);
    acquirer queued;

    must_acquire(writer, HF_NOWAIT);
    hf_grant inner = must_acquire(reader, HF_NOWAIT);
    assert_true(inner.left_ms > 0);
    assert_claims(other, "downgrade", 1, 0); /* the reader needs no claim of its own */
    acquirer_start(&queued, other_writer, WAIT_MS, 0);
    must_wait_for_waiters(other, "downgrade", 1);
    must_release(writer);
    assert_true(hf_left(reader) > 0);
    must_become_shared(other, "downgrade");
    sleep_ms(TWO_RENEWALS_MS);
    assert_int_equal(__atomic_load_n(&queued.entered_us, __ATOMIC_RELAXED), 0); /* the writer still waits */
    assert_true(hf_left(reader) > 0);
    const seen_claims *seen = must_list(other, "downgrade");
    assert_int_equal(seen->held, 1);
    int64_t left_us = now_us();
    must_release(reader);
    acquirer_join(&queued);
    assert_status(HF_OK, queued.status);
    assert_true(queued.entered_us >= left_us);
    assert_claims(other, "downgrade", 0, 0);

    must_acquire(writer, HF_NOWAIT); /* a downgrade admits other readers */
    must_acquire(reader, HF_NOWAIT);
    assert_status(HF_BUSY, hf_acquire(other_reader, HF_NOWAIT, NULL, NULL));
    must_release(writer);
    must_acquire(other_reader, PROMPT_MS);
    must_release(other_reader);
    must_release(reader);
    assert_claims(other, "downgrade", 0, 0);
    hf_free(writer);
    hf_free(reader);
    hf_free(other_writer);
    hf_free(other_reader);
    must_close(client);
    must_close(other);
}

static void releasing_a_nested_reader_keeps_the_write_lock(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *writer = must_writer(client, "inside", NULL), *reader = must_reader(client, "inside", NULL);
    hf_lock   *other_reader = must_reader(other, "inside", NULL);

    must_acquire(writer, HF_NOWAIT);
    must_acquire(reader, HF_NOWAIT);
    must_release(reader);
    assert_int_equal(must_list(other, "inside")->of[0].mode, HF_MODE_EXCLUSIVE);
    assert_status(HF_BUSY, hf_acquire(other_reader, HF_NOWAIT, NULL, NULL));
    assert_true(hf_left(writer) > 0);
    must_release(writer);
    must_acquire(other_reader, HF_NOWAIT);
    must_release(other_reader);
    assert_claims(other, "inside", 0, 0);
    hf_free(writer);
    hf_free(reader);
    hf_free(other_reader);
    must_close(client);
    must_close(other);
}

/* After a downgrade, requesting the write lock again would deadlock. */
static void a_downgraded_owner_is_a_reader(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *writer = must_writer(client, "downgraded", NULL), *reader = must_reader(client, "downgraded", NULL);

    must_acquire(writer, HF_NOWAIT);
    must_acquire(writer, HF_NOWAIT);
    must_acquire(reader, HF_NOWAIT);
    must_release(writer);
    assert_int_equal(must_list(client, "downgraded")->of[0].mode, HF_MODE_EXCLUSIVE); /* one level is left */
    must_release(writer);
    must_become_shared(client, "downgraded");
    assert_status(HF_WOULD_DEADLOCK, hf_acquire(writer, HF_NOWAIT, NULL, NULL));
    assert_status(HF_NOT_OWNER, hf_release(writer, NULL));
    must_acquire(reader, HF_NOWAIT);
    must_release(reader);
    must_release(reader);
    assert_claims(client, "downgraded", 0, 0);
    hf_free(writer);
    hf_free(reader);
    must_close(client);
}

static void a_short_reader_shortens_no_other_lease(void **state)
{
    (void)state;
    hf_client *a = open_client(), *b = open_client(), *c = open_client();
    hf_lock   *long_reader = must_reader(a, "short-reader", HF_OPTIONS(.lease_ms = 20000));
    hf_lock   *short_reader = must_reader(b, "short-reader", HF_OPTIONS(.lease_ms = 200));
    hf_lock   *writer = must_writer(c, "short-reader", NULL);

    must_acquire(long_reader, HF_NOWAIT);
    must_acquire(short_reader, PROMPT_MS);
    sleep_ms(500);
    assert_status(HF_BUSY, hf_acquire(writer, HF_NOWAIT, NULL, NULL));
    assert_true(hf_left(long_reader) > 15000);
    assert_status(HF_LOST, hf_release(short_reader, NULL));
    assert_status(HF_BUSY, hf_acquire(writer, HF_NOWAIT, NULL, NULL));
    must_release(long_reader);
    /* Clients of ZooKeeper and etcd, and a minority of Redlock's servers, may remove a claim late. */
    must_acquire(writer, store_is("zookeeper:") || store_is("etcd:") || store_is("redlock:") ? PROMPT_MS : HF_NOWAIT);
    must_release(writer);
    assert_claims(c, "short-reader", 0, 0);
    hf_free(long_reader);
    hf_free(short_reader);
    hf_free(writer);
    must_close(a);
    must_close(b);
    must_close(c);
}

static void a_live_reader_renews_no_dead_one(void **state)
{
    (void)state;
    hf_client *a = open_client(), *b = must_open_with(SHORT_WATCHDOG), *c = open_client();
    hf_lock   *dead = must_reader(a, "dead-reader", HF_OPTIONS(.lease_ms = SHORT_LEASE_MS));
    hf_lock   *live = must_reader(b, "dead-reader", NULL), *writer = must_writer(c, "dead-reader", NULL);

    must_acquire(dead, PROMPT_MS);
    must_acquire(live, HF_NOWAIT);
    sleep_ms(ONE_RENEWAL_MS);
    assert_int_equal(hf_left(dead), 0);
    assert_true(hf_left(live) > 0);
    must_release(live);
    must_acquire(writer, 10000);
    assert_status(HF_LOST, hf_release(dead, NULL));
    assert_claims(c, "dead-reader", 1, 0);
    must_release(writer);
    hf_free(dead);
    hf_free(live);
    hf_free(writer);
    must_close(a);
    must_close(b);
    must_close(c);
}

/* Checks hf_left() and the grant's level in each state. */
static void one_owner_may_nest_readers_and_writers(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *writer = must_writer(client, "states", NULL), *reader = must_reader(client, "states", NULL);

    assert_int_equal(hf_left(reader), 0);
    assert_int_equal(hf_left(writer), 0);
    assert_int_equal(must_acquire(reader, HF_NOWAIT).level, 1);
    assert_true(hf_left(reader) > 0);
    assert_int_equal(must_acquire(reader, HF_NOWAIT).level, 2);
    must_release(reader);
    must_release(reader);
    assert_int_equal(hf_left(reader), 0);
    assert_status(HF_NOT_OWNER, hf_release(reader, NULL));
    hf_grant outer = must_acquire(writer, HF_NOWAIT);
    assert_int_equal(outer.level, 1);
    hf_grant inner = must_acquire(reader, HF_NOWAIT);
    assert_true(inner.fence == outer.fence);
    assert_true(hf_left(writer) > 0);
    assert_true(hf_left(reader) > 0);
    must_release(reader);
    must_release(writer);
    assert_int_equal(hf_left(reader), 0);
    assert_int_equal(hf_left(writer), 0);
    assert_claims(client, "states", 0, 0);
    hf_free(writer);
    hf_free(reader);
    must_close(client);
}

typedef struct reader_loop {
    hf_lock *reader;
    int     *stop; /* atomic */
    int      failed;
} reader_loop;

static void *keep_reading(void *arg)
{
    reader_loop *s = arg;

    while (!__atomic_load_n(s->stop, __ATOMIC_RELAXED)) {
        if (hf_acquire(s->reader, WAIT_MS, NULL, NULL) != HF_OK)
            s->failed++;
        sleep_ms(20);
        if (hf_release(s->reader, NULL) != HF_OK)
            s->failed++;
    }
    return NULL;
}

/* The readers overlap, so that the read lock is almost always held. */
static void a_waiting_writer_is_not_starved(void **state)
{
    (void)state;
    enum { N = 4 };
    int         stop = 0;
    hf_client  *client = open_client(), *others[N];
    hf_lock    *writer = must_writer(client, "starve", NULL);
    reader_loop loops[N];
    pthread_t   threads[N];

    for (int i = 0; i < N; i++) {
        others[i] = open_client();
        loops[i] = (reader_loop){.reader = must_reader(others[i], "starve", NULL), .stop = &stop};
        assert_int_equal(pthread_create(&threads[i], NULL, keep_reading, &loops[i]), 0);
        sleep_ms(5);
    }
    for (int i = 0; i < 5; i++) {
        must_acquire(writer, WAIT_MS);
        must_release(writer);
        sleep_ms(20);
    }
    __atomic_store_n(&stop, 1, __ATOMIC_RELAXED);
    for (int i = 0; i < N; i++) {
        pthread_join(threads[i], NULL);
        assert_int_equal(loops[i].failed, 0);
    }
    assert_claims(client, "starve", 0, 0);
    for (int i = 0; i < N; i++) {
        hf_free(loops[i].reader);
        must_close(others[i]);
    }
    hf_free(writer);
    must_close(client);
}

/* One of many clients that read and write at random. */
typedef struct rw_user {
    uint64_t seed;
    int     *readers, *writers; /* atomic: the number of holders */
    int     *bad;
} rw_user;

static void hold_briefly(rw_user *c, hf_lock *lock, bool writes)
{
    if (hf_acquire(lock, 30000, NULL, NULL) != HF_OK) {
        __atomic_add_fetch(c->bad, 1, __ATOMIC_RELAXED);
        return;
    }
    int others = __atomic_add_fetch(writes ? c->writers : c->readers, 1, __ATOMIC_SEQ_CST);
    if ((writes && others != 1) || __atomic_load_n(writes ? c->readers : c->writers, __ATOMIC_SEQ_CST) != 0)
        __atomic_add_fetch(c->bad, 1, __ATOMIC_RELAXED);
    sleep_us(200);
    __atomic_sub_fetch(writes ? c->writers : c->readers, 1, __ATOMIC_SEQ_CST);
    if (hf_release(lock, NULL) != HF_OK)
        __atomic_add_fetch(c->bad, 1, __ATOMIC_RELAXED);
}

static void *read_and_write(void *arg)
{
    rw_user   *c = arg;
    hf_client *client;
    hf_lock   *reader, *writer;

    if (hf_open(&client, test_url, CLIENT_OPTIONS(), NULL) != HF_OK ||
        hf_reader(&reader, client, "random-rw", NULL, NULL) != HF_OK ||
        hf_writer(&writer, client, "random-rw", NULL, NULL) != HF_OK)
        return thread_error("set-up");
    for (int i = 0; i < 60; i++) {
        bool writes = rng_below(&c->seed, 4) == 0;
        hold_briefly(c, writes ? writer : reader, writes);
    }
    hf_free(reader);
    hf_free(writer);
    return hf_close(client, WAIT_MS) == HF_OK ? NULL : thread_error("close");
}

static void random_readers_and_writers_exclude_each_other(void **state)
{
    (void)state;
    enum { N = 10 };
    int        readers = 0, writers = 0, bad = 0;
    rw_user    users[N];
    pthread_t  threads[N];
    hf_client *a = open_client(), *b = open_client();
    hf_lock   *writer = must_writer(a, "random-rw", NULL), *reader = must_reader(b, "random-rw", NULL);

    for (int i = 0; i < N; i++) {
        users[i] = (rw_user){.seed = (uint64_t)i, .readers = &readers, .writers = &writers, .bad = &bad};
        assert_int_equal(pthread_create(&threads[i], NULL, read_and_write, &users[i]), 0);
    }
    for (int i = 0; i < N; i++) {
        void *failed;
        pthread_join(threads[i], &failed);
        assert_null(failed);
    }
    assert_int_equal(bad, 0);
    must_acquire(reader, HF_NOWAIT);
    must_release(reader);
    must_acquire(writer, HF_NOWAIT);
    assert_status(HF_BUSY, hf_acquire(reader, HF_NOWAIT, NULL, NULL));
    must_release(writer);
    assert_claims(a, "random-rw", 0, 0);
    hf_free(reader);
    hf_free(writer);
    must_close(a);
    must_close(b);
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(readers_share_and_a_writer_does_not),
    cmocka_unit_test(threads_of_one_client_read_together),
    cmocka_unit_test(an_upgrade_would_deadlock),
    cmocka_unit_test(a_downgrade_admits_no_writer_and_is_renewed),
    cmocka_unit_test(releasing_a_nested_reader_keeps_the_write_lock),
    cmocka_unit_test(a_downgraded_owner_is_a_reader),
    cmocka_unit_test(a_short_reader_shortens_no_other_lease),
    cmocka_unit_test(a_live_reader_renews_no_dead_one),
    cmocka_unit_test(one_owner_may_nest_readers_and_writers),
    cmocka_unit_test(a_waiting_writer_is_not_starved),
    cmocka_unit_test(random_readers_and_writers_exclude_each_other),
};
API_GROUP(group_rw, "rw", tests);
