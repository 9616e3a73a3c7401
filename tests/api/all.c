/* SPDX-License-Identifier: MIT */
/* hf_all acquires all members or none. It does not deadlock, in whatever order other callers list the members. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "suite.h"

static hf_lock *must_all(hf_lock *const members[], size_t count)
{
    hf_lock *lock;
    hf_error err;
    int      status = hf_all(&lock, members, count, NULL, &err);

    assert_status_err(HF_OK, status, &err);
    return lock;
}

static void free_members_are_granted_without_a_wait(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *members[4];

    members[0] = must_mutex(client, "free/mutex", NULL);
    members[1] = must_reader(client, "free/reader", NULL);
    members[2] = must_writer(client, "free/writer", NULL);
    members[3] = must_semaphore(client, "free/permit", 2, NULL);
    hf_lock *all = must_all(members, 4);
    for (int round = 0; round < 3; round++) {
        hf_grant grant = must_acquire(all, HF_NOWAIT);
        assert_true(grant.left_ms > 20000);
        assert_true(hf_left(all) > 20000);
        for (int i = 0; i < 4; i++) {
            assert_true(hf_left(members[i]) > 0);
            assert_true(hf_fence(members[i]) > 0);
        }
        assert_claims(client, NULL, 4, 0);
        must_release(all);
        assert_int_equal(hf_left(all), 0);
        assert_claims(client, NULL, 0, 0);
        assert_status(HF_NOT_OWNER, hf_release(all, NULL));
    }
    hf_free(all);
    for (int i = 0; i < 4; i++)
        hf_free(members[i]);
    must_close(client);
}

static void one_busy_member_keeps_all_from_being_held(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *members[3] = {must_mutex(client, "busy/1", NULL), must_mutex(client, "busy/2", NULL),
                             must_mutex(client, "busy/3", NULL)};
    hf_lock   *all = must_all(members, 3), *taken = must_mutex(other, "busy/2", NULL);
    acquirer   a;
    hf_error   err;

    must_acquire(taken, HF_NOWAIT);
    assert_status_err(HF_BUSY, hf_acquire(all, HF_NOWAIT, NULL, &err), &err);
    assert_true(err.holder.pid != 0);
    must_reach(other, NULL, 1, 0);
    assert_status(HF_BUSY, hf_acquire(all, 100, NULL, NULL));
    must_reach(other, NULL, 1, 0);
    for (int i = 0; i < 3; i++)
        assert_int_equal(hf_left(members[i]), 0);
    acquirer_start(&a, all, WAIT_MS, 0);
    must_wait_for_waiters(client, "busy/2", 1);
    sleep_ms(100);
    must_release(taken);
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    assert_status(HF_OK, a.released);
    assert_claims(other, NULL, 0, 0);
    hf_free(all);
    hf_free(taken);
    for (int i = 0; i < 3; i++)
        hf_free(members[i]);
    must_close(client);
    must_close(other);
}

/* Other owners can acquire the free members while the set waits for a busy one. */
static void a_stuck_member_blocks_no_other(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *members[2] = {must_mutex(client, "hold/1", NULL), must_mutex(client, "hold/2", NULL)};
    hf_lock   *all = must_all(members, 2);
    hf_lock   *first = must_mutex(other, "hold/1", NULL), *taken = must_mutex(other, "hold/2", NULL);
    acquirer   a;

    must_acquire(taken, HF_NOWAIT);
    acquirer_start(&a, all, HF_FOREVER, 0);
    must_wait_for_waiters(client, "hold/2", 1);
    sleep_ms(100);
    for (int i = 0; i < 20; i++) {
        must_acquire(first, PROMPT_MS);
        must_release(first);
    }
    must_release(taken);
    acquirer_join(&a);
    assert_status(HF_OK, a.status);
    assert_claims(other, NULL, 0, 0);
    hf_free(all);
    hf_free(first);
    hf_free(taken);
    hf_free(members[0]);
    hf_free(members[1]);
    must_close(client);
    must_close(other);
}

/* Each thread runs for a fixed time and at least this many rounds, so a starved thread fails the test. */
#define MIN_ROUNDS 3

typedef struct ordered_locker {
    hf_client *client;
    bool       backwards;
    int64_t    until_ms;
    int       *inside; /* atomic, one for each member */
    int        bad, rounds;
} ordered_locker;

static void *lock_in_order(void *arg)
{
    ordered_locker *c = arg;
    hf_lock        *a, *b, *all;

    if (hf_mutex(&a, c->client, "cross/a", NULL, NULL) != HF_OK ||
        hf_mutex(&b, c->client, "cross/b", NULL, NULL) != HF_OK)
        return thread_error("handles");
    hf_lock *members[2] = {c->backwards ? b : a, c->backwards ? a : b};
    if (hf_all(&all, members, 2, NULL, NULL) != HF_OK)
        return thread_error("hf_all");
    while (now_ms() < c->until_ms || c->rounds < MIN_ROUNDS) {
        int status = hf_acquire(all, WAIT_MS, NULL, NULL);
        if (status != HF_OK) {
            c->bad++;
            fprintf(stderr, "hf_acquire: %s\n", hf_status_name(status));
            break;
        }
        if (__atomic_add_fetch(&c->inside[0], 1, __ATOMIC_SEQ_CST) != 1 ||
            __atomic_add_fetch(&c->inside[1], 1, __ATOMIC_SEQ_CST) != 1)
            c->bad++;
        sleep_us(200);
        __atomic_sub_fetch(&c->inside[0], 1, __ATOMIC_SEQ_CST);
        __atomic_sub_fetch(&c->inside[1], 1, __ATOMIC_SEQ_CST);
        c->rounds++;
        if (hf_release(all, NULL) != HF_OK)
            c->bad++;
    }
    hf_free(all);
    hf_free(a);
    hf_free(b);
    return NULL;
}

static void two_orders_do_not_deadlock(void **state)
{
    (void)state;
    enum { N = 8 };
    int            inside[2] = {0}, rounds = 0;
    hf_client     *client = open_client(), *other = open_client();
    ordered_locker c[N];
    pthread_t      threads[N];

    for (int i = 0; i < N; i++) {
        c[i] = (ordered_locker){.client = i % 4 < 2 ? client : other, .backwards = i % 2, .inside = inside};
        c[i].until_ms = now_ms() + 3000;
        assert_int_equal(pthread_create(&threads[i], NULL, lock_in_order, &c[i]), 0);
    }
    for (int i = 0; i < N; i++) {
        void *failed;
        pthread_join(threads[i], &failed);
        assert_null(failed);
        assert_int_equal(c[i].bad, 0);
        rounds += c[i].rounds;
    }
    assert_true(rounds >= N * MIN_ROUNDS);
    assert_claims(client, NULL, 0, 0);
    must_close(client);
    must_close(other);
}

/* Sets that began with different members would keep refusing each other on a slow store. */
static void every_order_begins_with_the_lowest_name(void **state)
{
    (void)state;
    hf_client  *client = open_client(), *other = open_client();
    hf_lock    *members[2] = {must_mutex(client, "lowest/2", NULL), must_mutex(client, "lowest/1", NULL)};
    hf_lock    *all = must_all(members, 2), *taken = must_mutex(other, "lowest/1", NULL);
    hf_snapshot stats = {.size = sizeof stats};

    must_acquire(taken, HF_NOWAIT);
    assert_status(HF_BUSY, hf_acquire(all, HF_NOWAIT, NULL, NULL));
    assert_status(HF_OK, hf_stats(client, &stats));
    assert_int_equal(stats.acquired, 0);
    hf_free(taken);
    hf_free(all);
    hf_free(members[0]);
    hf_free(members[1]);
    must_close(client);
    must_close(other);
}

static void a_cancel_leaves_no_member_behind(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *members[3] = {must_mutex(client, "cancel/1", NULL), must_mutex(client, "cancel/2", NULL),
                             must_mutex(client, "cancel/3", NULL)};
    hf_lock   *taken = must_mutex(other, "cancel/3", NULL);
    uint64_t   rng = 50;

    must_acquire(taken, HF_NOWAIT);
    for (int i = 0; i < 60; i++) {
        hf_lock *all = must_all(members, 3);
        acquirer a;
        acquirer_start(&a, all, HF_FOREVER, 0);
        sleep_us(rng_below(&rng, 2000));
        assert_status(HF_OK, hf_cancel(all));
        acquirer_join(&a);
        assert_status(HF_CANCELLED, a.status);
        must_reach(other, NULL, 1, 0);
        hf_free(all);
    }
    must_release(taken);
    hf_lock *all = must_all(members, 3);
    must_acquire(all, HF_NOWAIT);
    must_release(all);
    assert_claims(other, NULL, 0, 0);
    hf_free(all);
    hf_free(taken);
    for (int i = 0; i < 3; i++)
        hf_free(members[i]);
    must_close(client);
    must_close(other);
}

static void members_may_belong_to_several_clients(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *members[2] = {must_mutex(client, "two/1", NULL), must_mutex(other, "two/2", NULL)};
    hf_lock   *all = must_all(members, 2);

    must_acquire(all, 10000);
    assert_claims(client, NULL, 2, 0);
    must_release(all);
    assert_claims(client, NULL, 0, 0);
    hf_free(all);
    hf_free(members[0]);
    hf_free(members[1]);
    must_close(client);
    must_close(other);
}

static void a_conflict_in_one_member_leaves_none_held(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *members[2] = {must_mutex(client, "kind/1", NULL), must_mutex(client, "kind/2", NULL)};
    hf_lock   *all = must_all(members, 2), *permit = must_semaphore(other, "kind/2", 2, NULL);

    must_acquire(permit, HF_NOWAIT);
    assert_status(HF_ECONFLICT, hf_acquire(all, 500, NULL, NULL));
    must_reach(client, NULL, 1, 0);
    must_release(permit);
    hf_free(all);
    hf_free(permit);
    hf_free(members[0]);
    hf_free(members[1]);
    must_close(client);
    must_close(other);
}

/* A rival takes one member before it gives up the other, so that each round fails, and the set pauses between them. */
static void a_set_is_granted_after_many_failed_rounds(void **state)
{
    (void)state;
    const char *names[2] = {"rounds/1", "rounds/2"};
    hf_client  *client = open_client(), *other = open_client();
    hf_lock    *members[2] = {must_mutex(client, names[0], NULL), must_mutex(client, names[1], NULL)};
    hf_lock    *rivals[2] = {must_mutex(other, names[0], NULL), must_mutex(other, names[1], NULL)};
    hf_lock    *all = must_all(members, 2);
    acquirer    a;

    must_acquire(rivals[0], HF_NOWAIT);
    acquirer_start(&a, all, HF_FOREVER, 0);
    for (int round = 0; round < 4; round++) {
        must_wait_for_waiters(client, names[round % 2], 1);
        must_acquire(rivals[1 - round % 2], WAIT_MS);
        must_release(rivals[round % 2]);
        must_reach(other, NULL, 1, 1);
    }
    must_release(rivals[0]);
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    assert_status(HF_OK, a.released);
    hf_free(all);
    for (int i = 0; i < 2; i++) {
        hf_free(members[i]);
        hf_free(rivals[i]);
    }
    must_close(client);
    must_close(other);
}

#define DEPOSITORS 6 /* on two names */
#define TURN_WAIT_MS 90000

typedef struct depositor {
    hf_lock  *lock;
    pthread_t thread;
    bool      should_end; /* atomic */
} depositor;

static void *keep_depositing(void *arg)
{
    depositor *d = arg;

    while (!__atomic_load_n(&d->should_end, __ATOMIC_RELAXED)) {
        if (hf_acquire(d->lock, TURN_WAIT_MS, NULL, NULL) != HF_OK)
            return thread_error("hf_acquire");
        sleep_ms(10);
        if (hf_release(d->lock, NULL) != HF_OK)
            return thread_error("hf_release");
    }
    return NULL;
}

static void end_depositor(depositor *d)
{
    void *failed;

    __atomic_store_n(&d->should_end, true, __ATOMIC_RELAXED);
    pthread_join(d->thread, &failed);
    assert_null(failed);
    hf_free(d->lock);
}

/* Acquires and releases it with a blocking call, and then in an event loop. */
static int take_in_both_ways(hf_client *client, hf_lock *all)
{
    int status = hf_acquire(all, TURN_WAIT_MS, NULL, NULL);

    if (status != HF_OK)
        return status;
    must_release(all);
    assert_status(HF_OK, hf_acquire_start(all, TURN_WAIT_MS, store_status, &status));
    while (hf_dispatch(client) == 0)
        sleep_ms(2);
    return status == HF_OK ? hf_release(all, NULL) : status;
}

typedef hf_lock *lock_maker(hf_client *client, const char *name, const hf_options *options);

static void get_a_turn(const char *const names[2], lock_maker *member, lock_maker *rival)
{
    const hf_options *fair = HF_OPTIONS(.fair = true);
    hf_client        *client = open_client(), *other = open_client();
    hf_lock          *members[2] = {member(client, names[0], fair), member(client, names[1], fair)};
    hf_lock          *all = must_all(members, 2);
    depositor         depositors[DEPOSITORS];

    for (int i = 0; i < DEPOSITORS; i++) {
        depositors[i] = (depositor){.lock = rival(other, names[i % 2], fair)};
        assert_int_equal(pthread_create(&depositors[i].thread, NULL, keep_depositing, &depositors[i]), 0);
    }
    WAIT_UNTIL(stats_of(other).acquired > DEPOSITORS);
    int status = take_in_both_ways(client, all);
    for (int i = 0; i < DEPOSITORS; i++)
        end_depositor(&depositors[i]);
    assert_status(HF_OK, status);
    assert_claims(client, NULL, 0, 0);
    hf_free(all);
    hf_free(members[0]);
    hf_free(members[1]);
    must_close(client);
    must_close(other);
}

static hf_lock *must_sole_permit(hf_client *client, const char *name, const hf_options *options)
{
    return must_semaphore(client, name, 1, options);
}

static void a_set_gets_names_that_always_have_queues(void **state)
{
    (void)state;
    get_a_turn((const char *[]){"turn/mutex/1", "turn/mutex/2"}, must_mutex, must_mutex);
    get_a_turn((const char *[]){"turn/rw/1", "turn/rw/2"}, must_reader, must_writer);
    get_a_turn((const char *[]){"turn/permit/1", "turn/permit/2"}, must_sole_permit, must_sole_permit);
}

static void a_renewal_reaches_every_member(void **state)
{
    (void)state;
    const hf_options *fixed = HF_OPTIONS(.lease_ms = 30000);
    hf_client        *client = open_client(), *other = open_client();
    hf_lock          *members[2] = {must_mutex(client, "renew/1", fixed), must_mutex(client, "renew/2", fixed)};
    hf_lock          *all = must_all(members, 2);

    assert_status(HF_NOT_OWNER, hf_renew(all, 0, NULL));
    must_acquire(all, HF_NOWAIT);
    assert_status(HF_OK, hf_renew(all, 60000, NULL));
    for (int i = 0; i < 2; i++)
        assert_true(hf_left(members[i]) > 30000);
    assert_status(HF_OK, hf_break(other, "renew/2", NULL, NULL, NULL));
    assert_status(HF_LOST, hf_renew(all, 60000, NULL));
    assert_int_equal(hf_left(all), 0);
    assert_status(HF_LOST, hf_release(all, NULL));
    must_reach(other, NULL, 0, 0);
    hf_free(all);
    hf_free(members[0]);
    hf_free(members[1]);
    must_close(client);
    must_close(other);
}

static void count_loss(hf_lock *lock, void *arg)
{
    (void)lock;
    __atomic_add_fetch((int *)arg, 1, __ATOMIC_RELEASE);
}

/* The set is lost when one member is lost. The member's own callback reports it. */
static void the_loss_of_a_member_is_reported(void **state)
{
    (void)state;
    int        lost = 0;
    hf_client *client = must_open_with(SHORT_WATCHDOG), *other = open_client();
    hf_options options = {.size = sizeof(options), .lost = count_loss, .lost_arg = &lost};
    hf_lock   *members[2] = {must_mutex(client, "lost/1", &options), must_mutex(client, "lost/2", &options)};
    hf_lock   *all = must_all(members, 2);

    must_acquire(all, HF_NOWAIT);
    assert_status(HF_OK, hf_break(other, "lost/2", NULL, NULL, NULL));
    WAIT_UNTIL(__atomic_load_n(&lost, __ATOMIC_ACQUIRE) > 0);
    assert_int_equal(lost, 1);
    assert_int_equal(hf_left(all), 0);
    assert_status(HF_LOST, hf_release(all, NULL));
    must_reach(other, NULL, 0, 0);
    assert_int_equal(lost, 1);
    must_acquire(all, 10000);
    must_release(all);
    assert_claims(other, NULL, 0, 0);
    hf_free(all);
    hf_free(members[0]);
    hf_free(members[1]);
    must_close(client);
    must_close(other);
}

static void a_set_may_have_a_single_member(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *member = must_mutex(client, "single", NULL), *all = must_all(&member, 1);

    must_acquire(all, HF_NOWAIT);
    must_release(all);
    assert_claims(client, NULL, 0, 0);
    hf_free(all);
    hf_free(member);
    must_close(client);
}

static void a_cancel_ends_every_wait(void **state)
{
    (void)state;
    enum { N = 8 };
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *members[2] = {must_mutex(client, "every/1", NULL), must_mutex(client, "every/2", NULL)};
    hf_lock   *all = must_all(members, 2), *taken = must_mutex(other, "every/2", NULL);
    acquirer   a[N];

    must_acquire(taken, HF_NOWAIT);
    for (int i = 0; i < N; i++)
        acquirer_start(&a[i], all, 30000, 0);
    must_wait_for_waiters(client, "every/2", N);
    int64_t from_ms = now_ms();
    assert_status(HF_OK, hf_cancel(all));
    for (int i = 0; i < N; i++) {
        acquirer_join(&a[i]);
        assert_status(HF_CANCELLED, a[i].status);
    }
    assert_true(now_ms() - from_ms < 10000);
    must_release(taken);
    must_acquire(all, 5000); /* no cancel is left pending */
    must_release(all);
    assert_claims(client, NULL, 0, 0);
    hf_free(all);
    hf_free(taken);
    hf_free(members[0]);
    hf_free(members[1]);
    must_close(client);
    must_close(other);
}

static void *release_soon(void *arg)
{
    sleep_ms(200);
    return hf_release(arg, NULL) == HF_OK ? NULL : thread_error("hf_release");
}

/* The header promises that hf_error is written only when the result is not HF_OK. */
static void rounds_that_were_refused_leave_no_error(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *members[2] = {must_mutex(client, "round/1", NULL), must_mutex(client, "round/2", NULL)};
    hf_lock   *all = must_all(members, 2);
    hf_lock   *taken = must_mutex(other, "round/2", HF_OPTIONS(.owner = HF_OWNER_HANDLE));
    hf_error   untouched, err;
    pthread_t  thread;
    void      *failed;

    memset(&untouched, 0x5a, sizeof(untouched));
    memcpy(&err, &untouched, sizeof(err));
    must_acquire(taken, HF_NOWAIT);
    assert_int_equal(pthread_create(&thread, NULL, release_soon, taken), 0);
    assert_status(HF_OK, hf_acquire(all, WAIT_MS, NULL, &err));
    pthread_join(thread, &failed);
    assert_null(failed);
    assert_memory_equal(&err, &untouched, sizeof(err));
    must_release(all);
    assert_claims(client, NULL, 0, 0);
    hf_free(all);
    hf_free(taken);
    hf_free(members[0]);
    hf_free(members[1]);
    must_close(client);
    must_close(other);
}

/* A member that the owner already holds is re-entered, and stays held when the set is released. */
static void a_held_member_is_reentered(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *members[2] = {must_mutex(client, "have/1", NULL), must_mutex(client, "have/2", NULL)};
    hf_lock   *all = must_all(members, 2);

    hf_grant grant = must_acquire(members[1], HF_NOWAIT);
    must_acquire(all, HF_NOWAIT);
    assert_claims(client, NULL, 2, 0);
    must_release(all);
    assert_claims(client, NULL, 1, 0);
    assert_true(hf_fence(members[1]) == grant.fence);
    must_release(members[1]);
    must_acquire(all, HF_NOWAIT); /* the set itself can be re-entered */
    must_acquire(all, HF_NOWAIT);
    must_release(all);
    assert_true(hf_left(all) > 0);
    must_release(all);
    assert_claims(client, NULL, 0, 0);
    hf_free(all);
    hf_free(members[0]);
    hf_free(members[1]);
    must_close(client);
}

/* A set whose members exclude each other does not wait for itself forever. */
static void a_set_that_excludes_itself_does_not_hang(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *reader = must_reader(client, "self", NULL), *writer = must_writer(client, "self", NULL);
    hf_lock   *permit = must_semaphore(client, "self/permit", 1, NULL), *all;

    all = must_all((hf_lock *[]){reader, writer}, 2);
    assert_status(HF_WOULD_DEADLOCK, hf_acquire(all, 1000, NULL, NULL));
    must_reach(client, NULL, 0, 0);
    hf_free(all);
    if (hf_all(&all, (hf_lock *[]){permit, permit}, 2, NULL, NULL) == HF_OK) {
        int64_t from_us = now_us();
        int     status = hf_acquire(all, 300, NULL, NULL);
        assert_true(status == HF_BUSY || status == HF_WOULD_DEADLOCK || status == HF_EINVALID);
        assert_true(now_us() - from_us < PROMPT_US);
        hf_free(all);
    }
    must_reach(client, NULL, 0, 0);
    hf_free(reader);
    hf_free(writer);
    hf_free(permit);
    must_close(client);
}

static void freeing_a_set_releases_its_members(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *members[2] = {must_mutex(client, "freed/1", NULL), must_mutex(client, "freed/2", NULL)};
    hf_lock   *all = must_all(members, 2);

    must_acquire(members[0], HF_NOWAIT); /* this level does not belong to the set */
    must_acquire(all, HF_NOWAIT);
    must_acquire(all, HF_NOWAIT);
    hf_free(all);
    assert_true(hf_left(members[0]) > 0);
    assert_int_equal(hf_left(members[1]), 0);
    assert_claims(client, NULL, 1, 0);
    must_release(members[0]);
    assert_status(HF_NOT_OWNER, hf_release(members[0], NULL));
    assert_claims(client, NULL, 0, 0);
    all = must_all(members, 2); /* freeing a released set releases nothing */
    must_acquire(all, HF_NOWAIT);
    must_release(all);
    must_acquire(members[0], HF_NOWAIT);
    hf_free(all);
    assert_claims(client, NULL, 1, 0);
    must_release(members[0]);
    hf_free(members[0]);
    hf_free(members[1]);
    must_close(client);
}

static void a_member_that_would_wait_for_itself_is_refused(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *handle = must_mutex(client, "twice/1", HF_OPTIONS(.owner = HF_OWNER_HANDLE));
    hf_lock   *permit = must_semaphore(client, "twice/2", 5, NULL), *mine = must_mutex(client, "twice/3", NULL), *all;

    assert_status(HF_EINVALID, hf_all(&all, (hf_lock *[]){handle, mine, handle}, 3, NULL, NULL));
    assert_null(all);
    assert_status(HF_EINVALID, hf_all(&all, (hf_lock *[]){permit, permit}, 2, NULL, NULL));
    all = must_all((hf_lock *[]){mine, handle, mine}, 3); /* a thread-owned member is re-entered */
    must_acquire(all, HF_NOWAIT);
    must_release(all);
    assert_claims(client, NULL, 0, 0);
    hf_free(all);
    hf_free(handle);
    hf_free(permit);
    hf_free(mine);
    must_close(client);
}

static void only_options_that_would_admit_too_many_are_refused(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *member = must_mutex(client, "options", HF_OPTIONS(.lease_ms = 5000)), *all;
    hf_error   err;

    assert_status(HF_EUNSUPPORTED, hf_all(&all, &member, 1, HF_OPTIONS(.min_hold_ms = 5000), &err));
    assert_non_null(strstr(err.text, "min_hold_ms"));
    assert_status(HF_EUNSUPPORTED, hf_all(&all, &member, 1, HF_OPTIONS(.weight = 2), &err));
    assert_status(HF_OK, hf_all(&all, &member, 1,
                                HF_OPTIONS(.fair = true, .owner = HF_OWNER_HANDLE, .lease_ms = 100, .max_hold_ms = 100),
                                NULL));
    hf_free(all);
    hf_free(member);
    must_close(client);
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(only_options_that_would_admit_too_many_are_refused),
    QUEUE_CASE(free_members_are_granted_without_a_wait),
    cmocka_unit_test(one_busy_member_keeps_all_from_being_held),
    cmocka_unit_test(a_stuck_member_blocks_no_other),
    cmocka_unit_test(two_orders_do_not_deadlock),
    cmocka_unit_test(every_order_begins_with_the_lowest_name),
    cmocka_unit_test(a_cancel_leaves_no_member_behind),
    cmocka_unit_test(members_may_belong_to_several_clients),
    QUEUE_CASE(a_conflict_in_one_member_leaves_none_held),
    QUEUE_CASE(a_set_is_granted_after_many_failed_rounds),
    QUEUE_CASE(a_set_gets_names_that_always_have_queues),
    cmocka_unit_test(a_renewal_reaches_every_member),
    cmocka_unit_test(the_loss_of_a_member_is_reported),
    cmocka_unit_test(a_set_may_have_a_single_member),
    cmocka_unit_test(a_cancel_ends_every_wait),
    cmocka_unit_test(rounds_that_were_refused_leave_no_error),
    cmocka_unit_test(a_held_member_is_reentered),
    QUEUE_CASE(a_set_that_excludes_itself_does_not_hang),
    cmocka_unit_test(freeing_a_set_releases_its_members),
    QUEUE_CASE(a_member_that_would_wait_for_itself_is_refused),
};
API_GROUP(group_all, "all", tests);
