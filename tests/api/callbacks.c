/* SPDX-License-Identifier: MIT */
/* The lost callback: when it is called, and which functions it may call. */
#include "suite.h"

/* The grants are released close to their deadline, so that the release races with the callback. */
static void the_callback_never_comes_after_the_release(void **state)
{
    (void)state;
    loss_record t = {0};
    hf_client  *client = open_client();
    hf_lock    *lock = must_mutex(client, "late", HF_OPTIONS(.lease_ms = 100, .lost = record_loss, .lost_arg = &t));
    uint64_t    rng = 5;

    for (int i = 0; i < 20; i++) {
        int64_t from_us = now_us();
        int     before = loss_count(&t);
        must_acquire(lock, WAIT_MS);
        sleep_us(from_us + 94000 + rng_below(&rng, 9000) - now_us());
        int status = hf_release(lock, NULL);
        int after = loss_count(&t);
        assert_true(status == HF_OK || status == HF_LOST);
        assert_true(after - before <= 1);
        sleep_ms(10);
        assert_int_equal(loss_count(&t), after);
    }
    must_reach(client, "late", 0, 0);
    hf_free(lock);
    must_close(client);
}

typedef struct caller {
    hf_client *client;
    hf_lock   *other;
    int        calls;
    int        acquire, release, lost_release, listed;
    int64_t    left_ms;
} caller;

static bool count_entry(const hf_entry *entry, void *arg)
{
    (void)entry;
    *(int *)arg += 1;
    return true;
}

static void lost_calls(hf_lock *lock, void *arg)
{
    caller *c = arg;

    c->left_ms = hf_left(lock);
    c->acquire = hf_acquire(c->other, 1000, NULL, NULL);
    c->release = hf_release(c->other, NULL);
    c->lost_release = hf_release(lock, NULL); /* any thread may release a handle-owned grant */
    hf_list(c->client, NULL, count_entry, &c->listed, NULL);
    __atomic_add_fetch(&c->calls, 1, __ATOMIC_RELEASE);
}

static void the_callback_may_call_the_library(void **state)
{
    (void)state;
    hf_client *client = open_client();
    caller     c = {.client = client, .other = must_mutex(client, "callback-other", NULL)};
    hf_options options = {.size = sizeof(options), .lease_ms = 200, .owner = HF_OWNER_HANDLE, .lost = lost_calls};

    options.lost_arg = &c;
    hf_lock *lock = must_mutex(client, "callback", &options);
    must_acquire(lock, WAIT_MS);
    WAIT_UNTIL(__atomic_load_n(&c.calls, __ATOMIC_ACQUIRE) > 0);
    assert_int_equal(c.calls, 1);
    assert_int_equal(c.left_ms, 0);
    assert_status(HF_OK, c.acquire);
    assert_status(HF_OK, c.release);
    assert_status(HF_LOST, c.lost_release);
    must_reach(client, NULL, 0, 0);
    hf_free(lock);
    hf_free(c.other);
    must_close(client);
}

typedef struct reacquirer {
    int     calls; /* atomic */
    int     acquired, released;
    int64_t took_us;
    bool    expired; /* the new grant may have ended before the callback released it */
} reacquirer;

static void lost_reacquire(hf_lock *lock, void *arg)
{
    reacquirer *r = arg;

    __atomic_add_fetch(&r->calls, 1, __ATOMIC_RELEASE);
    sleep_ms(200); /* meanwhile the main thread calls hf_release(), which waits for this callback */
    int64_t from_us = now_us();
    r->acquired = hf_acquire(lock, WAIT_MS, NULL, NULL);
    r->took_us = now_us() - from_us;
    r->released = r->acquired == HF_OK ? hf_release(lock, NULL) : HF_OK;
    r->expired = now_us() - from_us > 190000;
}

/* The callback acquires the lock again while hf_release() waits for the callback. They must not deadlock. */
static void the_callback_may_reacquire_the_lock(void **state)
{
    (void)state;
    hf_client *client = open_client();

    for (int owner = HF_OWNER_THREAD; owner <= HF_OWNER_HANDLE; owner++) {
        reacquirer r = {0};
        hf_options o = {.size = sizeof(o), .lease_ms = 200, .owner = owner, .lost = lost_reacquire, .lost_arg = &r};
        hf_lock   *lock = must_mutex(client, "retake", &o);
        must_acquire(lock, WAIT_MS);
        WAIT_UNTIL(__atomic_load_n(&r.calls, __ATOMIC_ACQUIRE) > 0);
        int64_t from_us = now_us();
        assert_status(HF_LOST, hf_release(lock, NULL));
        assert_true(now_us() - from_us < PROMPT_US);
        assert_true(r.took_us < PROMPT_US);
        assert_true(r.acquired == HF_OK || r.acquired == HF_LOST || r.acquired == HF_BUSY);
        assert_true(r.released == HF_OK || (r.released == HF_LOST && r.expired));
        hf_free(lock);
        must_reach(client, "retake", 0, 0);
    }
    must_close(client);
}

enum { NOT_CALLED, RUNNING, RETURNED };

/* A slow callback delays other callbacks, but neither renewals nor hf_left(). */
static void lost_slow(hf_lock *lock, void *arg)
{
    (void)lock;
    __atomic_store_n((int *)arg, RUNNING, __ATOMIC_RELEASE);
    sleep_ms(ONE_RENEWAL_MS + 200);
    __atomic_store_n((int *)arg, RETURNED, __ATOMIC_RELEASE);
}

static void a_slow_callback_delays_no_renewal(void **state)
{
    (void)state;
    int        phase = NOT_CALLED;
    hf_client *client = must_open_with(SHORT_WATCHDOG);
    hf_lock   *lost = must_mutex(client, "slow", HF_OPTIONS(.lease_ms = 100, .lost = lost_slow, .lost_arg = &phase));
    hf_lock   *kept = must_mutex(client, "kept", NULL);

    must_acquire(kept, HF_NOWAIT);
    must_acquire(lost, WAIT_MS);
    WAIT_UNTIL(__atomic_load_n(&phase, __ATOMIC_ACQUIRE) != NOT_CALLED);
    for (int i = 0; i < 15; i++) {
        sleep_ms(ONE_RENEWAL_MS / 15);
        assert_true(hf_left(kept) > 0);
    }
    assert_int_equal(hf_left(lost), 0);
    must_release(kept);
    assert_status(HF_LOST, hf_release(lost, NULL)); /* waits for the running callback */
    assert_int_equal(__atomic_load_n(&phase, __ATOMIC_ACQUIRE), RETURNED);
    hf_free(lost);
    hf_free(kept);
    must_close(client);
}

/* No callback for a grant that was released, freed or closed in time. */
static void no_callback_without_a_loss(void **state)
{
    (void)state;
    loss_record t = {0};
    hf_client  *client = must_open_with(SHORT_WATCHDOG);
    hf_options  options = {.size = sizeof(options), .lost = record_loss, .lost_arg = &t};
    hf_lock    *released = must_mutex(client, "n1", &options), *freed = must_mutex(client, "n2", &options);
    hf_lock    *closed = must_mutex(client, "n3", &options);

    must_acquire(released, HF_NOWAIT);
    must_acquire(freed, HF_NOWAIT);
    must_acquire(closed, HF_NOWAIT);
    must_release(released);
    hf_free(freed);
    sleep_ms(ONE_RENEWAL_MS);
    must_close(client);
    assert_int_equal(loss_count(&t), 0);
    hf_free(released);
    hf_free(closed);
}

static void lost_busy(hf_lock *lock, void *arg)
{
    loss_record *t = arg;

    __atomic_add_fetch(&t->calls, 1, __ATOMIC_RELEASE);
    (void)lock;
    sleep_ms(800);
}

/* A handle gets no callback after its release, even if the owner still has a level through another handle. */
static void no_callback_after_the_release_of_a_nested_handle(void **state)
{
    (void)state;
    loss_record outer_loss = {0}, inner_loss = {0};
    hf_client  *client = open_client();
    hf_options  options = {
        .size = sizeof(options), .lease_ms = SHORT_LEASE_MS, .lost = lost_busy, .lost_arg = &outer_loss};
    hf_lock *outer = must_mutex(client, "nested-lost", &options);
    hf_lock *inner = must_mutex(client, "nested-lost", HF_OPTIONS(.lost = record_loss, .lost_arg = &inner_loss));

    must_acquire(outer, WAIT_MS);
    must_acquire(inner, HF_NOWAIT);
    wait_for_loss(&outer_loss); /* the inner callback is queued behind the running one */
    assert_status(HF_LOST, hf_release(inner, NULL));
    int before = loss_count(&inner_loss);
    sleep_ms(1000);
    assert_int_equal(loss_count(&inner_loss), before);
    assert_status(HF_LOST, hf_release(outer, NULL));
    hf_free(inner);
    hf_free(outer);
    must_reach(client, NULL, 0, 0);
    must_close(client);
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(the_callback_never_comes_after_the_release),
    cmocka_unit_test(the_callback_may_call_the_library),
    cmocka_unit_test(the_callback_may_reacquire_the_lock),
    cmocka_unit_test(a_slow_callback_delays_no_renewal),
    cmocka_unit_test(no_callback_without_a_loss),
    cmocka_unit_test(no_callback_after_the_release_of_a_nested_handle),
};
API_GROUP(group_callbacks, "callbacks", tests);
