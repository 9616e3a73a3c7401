/* SPDX-License-Identifier: MIT */
/* Hand-overs, counted exactly: inside a local queue, and by a grant that the store has made and posted. */
#include "base/time/clock.h"
#include "hooked_store.h"

#define LOCAL_GRANTS_MAX 16
#define WAITERS_MAX 6
#define POSTED_MS 2000

static hf_lock *holder;
static int      attempts;
static hf_id    last_claim;

static void on_acquired(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)grant;
    (void)arg;
    assert_status_err(HF_OK, status, err);
    holder = lock;
}

static void start(hf_lock *lock)
{
    assert_status(HF_OK, hf_acquire_start(lock, HF_FOREVER, on_acquired, NULL));
    hooked_pass(0);
}

static int grants;

static void check_yield(hf_request *request)
{
    hooked_execute(request);
    if (request->verb != HF_VERB_ATTEMPT || request->verdict.answer != HF_GRANTED)
        return;
    assert_int_equal(request->attempt.yield, grants > 0 && grants % LOCAL_GRANTS_MAX == 0);
    grants++;
}

static hf_lock *must_permit(hf_client *client, const char *name, const hf_options *options)
{
    return must_semaphore(client, name, 1, options);
}

static void take_turns(hf_lock *(*make)(hf_client *, const char *, const hf_options *), int count)
{
    hf_lock *locks[WAITERS_MAX];

    grants = 0;
    hooked.hook = check_yield;
    for (int i = 0; i < count; i++)
        start(locks[i] = make(hooked.client, "n", NULL));
    for (int turn = 0; turn < 10 * LOCAL_GRANTS_MAX; turn++) {
        assert_ptr_equal(holder, locks[turn % count]);
        must_release(holder);
        hooked_pass(0);
        start(locks[turn % count]);
    }
    assert_int_equal(grants, 10 * LOCAL_GRANTS_MAX + 1);
    hooked.hook = hooked_execute;
    for (int i = 0; i < count; i++)
        hf_free(locks[i]);
}

static void every_sixteenth_hand_over_yields(void **state)
{
    (void)state;
    for (int count = 2; count <= WAITERS_MAX; count++) {
        take_turns(must_mutex, count);
        take_turns(must_writer, count);
        take_turns(must_permit, count);
    }
}

/* Grants every attempt in the store, but reports the first as refused. */
static void refuse_first(hf_request *request)
{
    hooked_execute(request);
    if (request->verb != HF_VERB_ATTEMPT || ++attempts > 1)
        return;
    last_claim = request->claim->id;
    request->verdict = (hf_verdict){.answer = HF_REFUSED, .again_ms = 10 * POSTED_MS};
}

static void enter_by_post(void)
{
    attempts = 0;
    holder = NULL;
    hooked.hook = refuse_first;
    start(must_mutex(hooked.client, "n", NULL));
    hooked_pass(POSTED_MS);
    hooked.env->post_claim(hooked.env->core, &last_claim);
    hooked_pass(0);
}

static void a_posted_grant_gets_its_whole_lease_from_an_attempt(void **state)
{
    (void)state;
    enter_by_post();
    assert_int_equal(attempts, 2);
    assert_int_equal(hf_left(holder), hooked.env->watchdog_ms);
    hf_free(holder);
}

static void withhold_reply(hf_request *request)
{
    hooked_execute(request);
    hooked.pending = request;
}

static void a_hung_renewal_of_another_lock_does_not_lose_a_posted_grant(void **state)
{
    hf_lock *other = must_mutex(hooked.client, "other", NULL);
    int64_t  lease_ms = must_acquire(other, HF_NOWAIT).lease_ms;

    (void)state;
    hooked.hook = withhold_reply;
    hooked_pass(lease_ms / 3);
    hf_request *renewal = hooked.pending;
    assert_non_null(renewal);
    enter_by_post();
    hooked_pass(2 * POSTED_MS);
    assert_true(hf_left(holder) > POSTED_MS);
    hooked.pending = NULL;
    renewal->done(renewal);
    hf_free(holder);
    hf_free(other);
}

static void fail_request(hf_request *request)
{
    request->status = HF_EUNREACHABLE;
}

static void a_short_renewal_does_not_put_off_the_watchdog(void **state)
{
    (void)state;
    enter_by_post();
    hooked.hook = fail_request;
    hooked_pass(hf_left(holder) - POSTED_MS);
    hooked.hook = hooked_execute;
    assert_status(HF_OK, hf_renew(holder, 2 * POSTED_MS, NULL));
    assert_int_equal(hf_left(holder), 2 * POSTED_MS);
    hooked_pass(3 * POSTED_MS);
    assert_true(hf_left(holder) > POSTED_MS);
    hf_free(holder);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        HOOKED_TEST(every_sixteenth_hand_over_yields),
        HOOKED_TEST(a_posted_grant_gets_its_whole_lease_from_an_attempt),
        HOOKED_TEST(a_hung_renewal_of_another_lock_does_not_lose_a_posted_grant),
        HOOKED_TEST(a_short_renewal_does_not_put_off_the_watchdog),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
