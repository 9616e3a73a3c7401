/* SPDX-License-Identifier: MIT */
/* hf_detach() and hf_attach(). */
#include <string.h>

#include "suite.h"

#define TOKEN_MS INT64_C(600000)

static char token[HF_TOKEN_SIZE];

/* Acquires the lock, writes `token`, frees the handle, and returns the fence. */
static int64_t lock_and_detach(hf_lock *lock)
{
    hf_grant grant = must_acquire(lock, WAIT_MS);
    hf_error err;

    assert_status_err(HF_OK, hf_detach(lock, TOKEN_MS, token, &err), &err);
    assert_status(HF_NOT_OWNER, hf_release(lock, NULL));
    hf_free(lock);
    return grant.fence;
}

static hf_lock *must_attach(hf_client *client)
{
    hf_lock *lock;
    hf_grant grant;
    hf_error err;

    assert_status_err(HF_OK, hf_attach(&lock, client, token, &grant, &err), &err);
    assert_int_equal(grant.lease_ms, TOKEN_MS);
    assert_true(grant.left_ms > TOKEN_MS / 2);
    return lock;
}

static void unlock(hf_client *client)
{
    hf_lock *lock = must_attach(client);

    must_release(lock);
    hf_free(lock);
}

static void assert_travels(hf_lock *lock, hf_client *to)
{
    int64_t fence = lock_and_detach(lock);

    lock = must_attach(to);
    assert_string_equal(hf_name(lock), "travels");
    assert_int_equal(hf_fence(lock), fence);
    assert_claims(to, "travels", 1, 0);
    must_release(lock);
    assert_claims(to, "travels", 0, 0);
    hf_free(lock);
}

static void every_kind_of_lock_has_a_token(hf_client *a, hf_client *b)
{
    assert_travels(must_mutex(a, "travels", NULL), a);
    assert_travels(must_mutex(a, "travels", NULL), b);
    assert_travels(must_reader(a, "travels", NULL), b);
    assert_travels(must_writer(a, "travels", NULL), b);
    if (store_is("redlock:"))
        return;
    assert_travels(must_mutex(a, "travels", HF_OPTIONS(.fair = true)), b);
    assert_travels(must_semaphore(a, "travels", 3, HF_OPTIONS(.weight = 2)), b);
}

static void only_a_release_ends_the_grant(hf_client *a, hf_client *b)
{
    hf_client *step = open_client();
    hf_lock   *rival = must_mutex(b, "deploy", NULL), *lock;

    lock_and_detach(must_mutex(step, "deploy", NULL));
    must_close(step);
    step = open_client();
    hf_free(must_attach(step));
    lock = must_attach(step);
    assert_status(HF_OK, hf_renew(lock, 3 * TOKEN_MS, NULL));
    must_close(step);
    hf_free(lock);
    assert_status(HF_BUSY, hf_acquire(rival, 50, NULL, NULL));
    lock = must_attach(a);
    assert_true(hf_left(lock) > 2 * TOKEN_MS);
    assert_status(HF_OK, hf_detach(lock, 0, token, NULL));
    hf_free(lock);
    unlock(a);
    must_acquire(rival, WAIT_MS);
    hf_free(rival);
}

static void a_waiter_of_the_first_client_follows_the_unlock(hf_client *a, hf_client *b)
{
    hf_lock *lock = must_mutex(a, "window", NULL);
    acquirer waiter;

    must_acquire(lock, WAIT_MS);
    acquirer_start(&waiter, lock, WAIT_MS, 0);
    must_wait_for_waiters(a, "window", 1);
    assert_status(HF_OK, hf_detach(lock, TOKEN_MS, token, NULL));
    sleep_ms(100);
    int64_t before_us = now_us();
    unlock(b);
    int64_t after_us = now_us();
    acquirer_join(&waiter);
    assert_status(HF_OK, waiter.status);
    assert_in_range(waiter.entered_us, before_us, after_us + PROMPT_US);
    hf_free(lock);
}

static void a_token_of_a_lost_lock_harms_nobody(hf_client *a, hf_client *b)
{
    hf_lock *next = must_mutex(a, "stale", NULL), *lock;

    lock_and_detach(must_mutex(a, "stale", NULL));
    lock = must_attach(b);
    assert_status(HF_OK, hf_break(a, "stale", NULL, NULL, NULL));
    must_acquire(next, WAIT_MS);
    assert_status(HF_LOST, hf_renew(lock, 0, NULL));
    assert_status(HF_LOST, hf_release(lock, NULL));
    hf_free(lock);
    assert_status(HF_LOST, hf_attach(&lock, b, token, NULL, NULL));
    assert_null(lock);
    must_release(next);
    hf_free(next);
}

static void a_refused_detach_leaves_the_release_to_the_owner(hf_client *a, hf_client *b)
{
    hf_lock *lock = must_mutex(a, "kept", NULL),
            *bounded = must_mutex(a, "bounded", HF_OPTIONS(.max_hold_ms = TOKEN_MS)), *all;

    assert_status(HF_OK, hf_all(&all, (hf_lock *[]){lock, bounded}, 2, NULL, NULL));
    assert_null(hf_name(all));
    must_acquire(all, WAIT_MS);
    assert_status(HF_EUNSUPPORTED, hf_detach(all, 0, token, NULL));
    assert_status(HF_EUNSUPPORTED, hf_detach(bounded, 0, token, NULL));
    assert_status(HF_EINVALID, hf_detach(lock, 99, token, NULL));
    assert_status(HF_EINVALID, hf_detach(lock, 0, NULL, NULL));
    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_EINVALID, hf_detach(lock, 0, token, NULL));
    must_release(all);
    assert_status(HF_OK, hf_break(b, "kept", NULL, NULL, NULL));
    assert_status(HF_LOST, hf_detach(lock, 0, token, NULL));
    assert_string_equal(token, "");
    assert_status(HF_LOST, hf_release(lock, NULL));
    hf_free(all);
    hf_free(bounded);
    hf_free(lock);
}

static int probe_both(hf_client *client, hf_error *err)
{
    int status = probe_once(client, err);

    return status == HF_OK ? probe_tokens(client, err) : status;
}

static void another_client_completes_the_work(hf_client *a, hf_client *b)
{
    const hf_once_options *once = FOR_A_DAY(.request = "v2");
    hf_lock               *late = must_once(a, "migration", once, NULL), *lock;
    hf_error               err;

    lock_and_detach(must_once(a, "migration", once, HF_OPTIONS(.note = "step 1")));
    lock = must_attach(b);
    assert_status(HF_OK, hf_complete(lock, "ok", 2, NULL));
    assert_status(HF_DONE, hf_acquire(late, HF_NOWAIT, NULL, &err));
    assert_string_equal(err.holder.note, "step 1");
    hf_free(lock);
    hf_free(late);
}

static void a_token_keeps_the_stamp_and_the_next_is_higher(hf_client *a, hf_client *b)
{
    hf_lock *lock = must_mutex(a, "stamped", NULL), *attached;
    char     first[HF_STAMP_SIZE], later[HF_STAMP_SIZE];

    must_acquire(lock, WAIT_MS);
    assert_status(HF_OK, hf_stamp(lock, first, NULL));
    assert_status(HF_OK, hf_detach(lock, TOKEN_MS, token, NULL));
    assert_status(HF_NOT_OWNER, hf_stamp(lock, later, NULL));
    attached = must_attach(b);
    assert_status(HF_OK, hf_stamp(attached, later, NULL));
    assert_string_equal(later, first);
    must_release(attached);
    must_acquire(lock, WAIT_MS);
    assert_status(HF_OK, hf_stamp(lock, later, NULL));
    assert_true(strcmp(later, first) > 0);
    hf_free(attached);
    hf_free(lock);
}

static const struct CMUnitTest tests[] = {
    PAIR_CASE(every_kind_of_lock_has_a_token, probe_tokens),
    PAIR_CASE(only_a_release_ends_the_grant, probe_tokens),
    PAIR_CASE(a_waiter_of_the_first_client_follows_the_unlock, probe_tokens),
    PAIR_CASE(a_token_of_a_lost_lock_harms_nobody, probe_tokens),
    PAIR_CASE(a_refused_detach_leaves_the_release_to_the_owner, probe_tokens),
    PAIR_CASE(a_token_keeps_the_stamp_and_the_next_is_higher, probe_tokens),
    PAIR_CASE(another_client_completes_the_work, probe_both),
};

API_GROUP(group_tokens, "tokens", tests);
