/* SPDX-License-Identifier: MIT */
/* Lost grants: the holder is notified once and in time, and the local state is clean afterwards. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "suite.h"

static bool readable(int fd, int wait_ms)
{
    struct pollfd p = {.fd = fd, .events = POLLIN};

    return poll(&p, 1, wait_ms) == 1 && (p.revents & POLLIN);
}

/* The callback, the descriptor and hf_left() all report the loss at the local deadline. */
static void an_expiry_is_reported_at_the_deadline(void **state)
{
    (void)state;
    loss_record t = {0};
    hf_client  *client = open_client();
    hf_lock    *lock =
        must_mutex(client, "deadline", HF_OPTIONS(.lease_ms = SHORT_LEASE_MS, .lost = record_loss, .lost_arg = &t));
    int fd = hf_lost_fd(lock);

    assert_true(fd >= 0);
    assert_false(readable(fd, 0));
    int64_t from_us = now_us();
    must_acquire(lock, HF_NOWAIT);
    int64_t granted_us = now_us();
    assert_false(readable(fd, 0));
    assert_true(readable(fd, WAIT_MS));
    assert_true(now_us() >= from_us + (SHORT_LEASE_MS - 200) * 1000);
    assert_true(now_us() <= granted_us + SHORT_LEASE_MS * 1000 + 3000000);
    wait_for_loss(&t);
    assert_true(t.at_us <= granted_us + SHORT_LEASE_MS * 1000 + 3000000);
    assert_ptr_equal(t.lock, lock);
    assert_false(pthread_equal(t.thread, pthread_self()));
    assert_int_equal(hf_left(lock), 0);
    assert_status(HF_LOST, hf_acquire(lock, HF_NOWAIT, NULL, NULL)); /* the lost grant must be released first */
    assert_status(HF_LOST, hf_renew(lock, 0, NULL));
    assert_status(HF_LOST, hf_release(lock, NULL));
    assert_false(readable(fd, 0)); /* reset by the release */
    assert_status(HF_NOT_OWNER, hf_release(lock, NULL));
    sleep_ms(100);
    assert_int_equal(loss_count(&t), 1);

    must_acquire(lock, PROMPT_MS); /* the handle is usable again */
    assert_true(hf_left(lock) > 0);
    assert_false(readable(fd, 0));
    must_release(lock);
    assert_claims(client, "deadline", 0, 0);
    assert_int_equal(loss_count(&t), 1);
    hf_free(lock);
    must_close(client);
}

/* The holder learns of a break at its next renewal, before its lease would end. */
static void a_break_is_reported_at_the_next_renewal(void **state)
{
    (void)state;
    loss_record t = {0};
    hf_client  *client = must_open_with(CLIENT_OPTIONS(.watchdog_ms = 6000)), *other = open_client();
    hf_lock    *lock = must_mutex(client, "broken", HF_OPTIONS(.lost = record_loss, .lost_arg = &t));
    hf_lock    *second = must_mutex(other, "broken", NULL);
    int64_t     removed = 0;
    hf_error    err;

    int64_t from_us = now_us();
    must_acquire(lock, HF_NOWAIT);
    int fd = hf_lost_fd(lock);
    assert_status_err(HF_OK, hf_break(other, "broken", NULL, &removed, &err), &err);
    assert_int_equal(removed, 1);
    must_acquire(second, HF_NOWAIT);
    wait_for_loss(&t);
    assert_true(t.at_us - from_us < 5500000); /* the renewal is due after 2 s, the deadline after 6 s */
    assert_true(readable(fd, 0));
    assert_int_equal(hf_left(lock), 0);
    assert_status(HF_LOST, hf_release(lock, NULL));
    assert_false(readable(fd, 0));
    assert_true(hf_left(second) > 0); /* the next owner's lock is untouched */
    assert_claims(other, "broken", 1, 0);
    must_release(second);
    hf_snapshot stats = {.size = sizeof(stats)};
    hf_stats(client, &stats);
    assert_int_equal(stats.lost, 1);
    assert_int_equal(stats.holds, 0);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

/* hf_renew() does not restore a removed claim, whether the name is free or has a new holder. */
static void renew_never_creates_a_claim(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *lock = must_mutex(client, "removed", HF_OPTIONS(.lease_ms = 20000)),
            *second = must_mutex(other, "removed", NULL);

    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_OK, hf_break(other, "removed", NULL, NULL, NULL));
    assert_status(HF_LOST, hf_renew(lock, 0, NULL));
    assert_int_equal(hf_left(lock), 0);
    assert_claims(other, "removed", 0, 0);
    assert_status(HF_LOST, hf_release(lock, NULL));

    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_OK, hf_break(other, "removed", NULL, NULL, NULL));
    hf_grant grant = must_acquire(second, HF_NOWAIT);
    assert_status(HF_LOST, hf_renew(lock, 20000, NULL));
    assert_claims(other, "removed", 1, 0);
    const seen_claims *seen = must_list(other, "removed");
    assert_int_equal(seen->held, 1);
    assert_true(seen->of[0].fence == grant.fence);
    assert_status(HF_LOST, hf_release(lock, NULL));
    assert_claims(other, "removed", 1, 0);
    must_release(second);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

static void a_lock_taken_again_after_a_loss_is_renewed(void **state)
{
    (void)state;
    loss_record t = {0};
    hf_client  *client = must_open_with(SHORT_WATCHDOG), *other = open_client();
    hf_lock    *lock = must_mutex(client, "after-loss", HF_OPTIONS(.lost = record_loss, .lost_arg = &t));

    for (int round = 1; round <= 2; round++) {
        must_acquire(lock, PROMPT_MS);
        assert_status(HF_OK, hf_break(other, "after-loss", NULL, NULL, NULL));
        WAIT_UNTIL(loss_count(&t) >= round);
        assert_int_equal(loss_count(&t), round);
        assert_status(HF_LOST, hf_release(lock, NULL));
    }
    must_acquire(lock, PROMPT_MS);
    sleep_ms(TWO_RENEWALS_MS);
    assert_true(hf_left(lock) > 0);
    must_release(lock);
    assert_claims(client, "after-loss", 0, 0);
    assert_int_equal(loss_count(&t), 2);
    hf_free(lock);
    must_close(client);
    must_close(other);
}

/* Whatever hf_release() returns, other threads of the process can acquire the lock afterwards. */
static void other_threads_are_not_stuck_after_an_expiry(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *lock = must_mutex(client, "expired", HF_OPTIONS(.lease_ms = 200));
    acquirer   a;

    must_acquire(lock, PROMPT_MS);
    sleep_ms(400);
    assert_status(HF_LOST, hf_release(lock, NULL));
    acquirer_start(&a, lock, PROMPT_MS, 0);
    acquirer_join(&a);
    assert_status(HF_OK, a.status);

    must_acquire(lock, PROMPT_MS); /* the same without a release */
    sleep_ms(300);
    acquirer_start(&a, lock, PROMPT_MS, 0);
    acquirer_join(&a);
    assert_status(HF_OK, a.status);
    assert_status(HF_LOST, hf_release(lock, NULL));
    must_reach(client, "expired", 0, 0);
    hf_free(lock);
    must_close(client);
}

static void a_re_entered_grant_is_lost_once(void **state)
{
    (void)state;
    loss_record t = {0};
    hf_client  *client = open_client(), *other = open_client();
    hf_options  options = {.size = sizeof(options), .lease_ms = SHORT_LEASE_MS, .lost = record_loss, .lost_arg = &t};
    hf_lock    *lock = must_mutex(client, "levels", &options);
    hf_lock    *second = must_mutex(other, "levels", NULL);

    must_acquire(lock, PROMPT_MS);
    must_acquire(lock, HF_NOWAIT);
    must_acquire(lock, HF_NOWAIT);
    wait_for_loss(&t);
    assert_status(HF_LOST, hf_release(lock, NULL));
    assert_status(HF_LOST, hf_acquire(lock, HF_NOWAIT, NULL, NULL)); /* lost until the outermost release */
    assert_status(HF_LOST, hf_release(lock, NULL));
    assert_status(HF_LOST, hf_release(lock, NULL));
    assert_status(HF_NOT_OWNER, hf_release(lock, NULL));
    must_acquire(second, 10000);
    must_release(second);
    assert_int_equal(loss_count(&t), 1);
    assert_claims(client, "levels", 0, 0);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

typedef struct two_owners {
    hf_lock          *lock;
    pthread_barrier_t taken, released;
    int               after_other; /* the descriptor was readable after the other thread's release */
    int               status;
} two_owners;

static void *second_owner(void *arg)
{
    two_owners *t = arg;

    t->status = hf_acquire(t->lock, PROMPT_MS, NULL, NULL);
    pthread_barrier_wait(&t->taken);
    pthread_barrier_wait(&t->released);
    t->after_other = readable(hf_lost_fd(t->lock), 0);
    if (t->status == HF_OK)
        t->status = hf_release(t->lock, NULL);
    return NULL;
}

/* Two threads read through one handle. The descriptor stays readable until both have released their lost grants. */
static void the_descriptor_is_readable_while_any_grant_is_lost(void **state)
{
    (void)state;
    hf_client *client = open_client();
    two_owners t = {.lock = must_reader(client, "two-lost", HF_OPTIONS(.lease_ms = 300))};
    int        fd = hf_lost_fd(t.lock);
    pthread_t  thread;

    pthread_barrier_init(&t.taken, NULL, 2);
    pthread_barrier_init(&t.released, NULL, 2);
    assert_int_equal(pthread_create(&thread, NULL, second_owner, &t), 0);
    must_acquire(t.lock, PROMPT_MS);
    pthread_barrier_wait(&t.taken);
    assert_true(readable(fd, 5000));
    WAIT_UNTIL(stats_of(client).lost == 2);
    assert_status(HF_LOST, hf_release(t.lock, NULL));
    pthread_barrier_wait(&t.released);
    pthread_join(thread, NULL);
    assert_int_equal(t.after_other, 1);
    assert_status(HF_LOST, t.status);
    assert_false(readable(fd, 0));
    pthread_barrier_destroy(&t.taken);
    pthread_barrier_destroy(&t.released);
    hf_free(t.lock);
    must_reach(client, NULL, 0, 0);
    must_close(client);
}

/* Otherwise the waiter would block forever if the thread that is to release the grant waits for it. */
static void a_waiter_on_the_same_handle_learns_of_the_loss(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock *lock = must_mutex(client, "same-handle", HF_OPTIONS(.owner = HF_OWNER_HANDLE, .lease_ms = SHORT_LEASE_MS));
    acquirer a;

    must_acquire(lock, PROMPT_MS);
    int64_t from_ms = now_ms();
    acquirer_start(&a, lock, 30000, 0);
    acquirer_join(&a);
    assert_status(HF_LOST, a.status);
    assert_true(now_ms() - from_ms < 10000);
    assert_status(HF_LOST, hf_release(lock, NULL));
    must_acquire(lock, 5000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(an_expiry_is_reported_at_the_deadline),
    cmocka_unit_test(a_break_is_reported_at_the_next_renewal),
    cmocka_unit_test(renew_never_creates_a_claim),
    cmocka_unit_test(a_lock_taken_again_after_a_loss_is_renewed),
    cmocka_unit_test(other_threads_are_not_stuck_after_an_expiry),
    cmocka_unit_test(a_re_entered_grant_is_lost_once),
    cmocka_unit_test(the_descriptor_is_readable_while_any_grant_is_lost),
    cmocka_unit_test(a_waiter_on_the_same_handle_learns_of_the_loss),
};
API_GROUP(group_loss, "loss", tests);
