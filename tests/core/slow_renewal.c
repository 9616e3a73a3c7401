/* SPDX-License-Identifier: MIT */
/* Renewals that the store lets run past their deadline, or has no time for (contracts 26 and 28). */
#include <stdio.h>
#include <string.h>

#include "base/time/clock.h"
#include "hooked_store.h"

static void hold_the_reply_for_slow(hf_request *request)
{
    hooked_execute(request);
    if (request->verb == HF_VERB_RENEW && strcmp(request->renew.renewals[0].claim->name, "slow") == 0)
        hooked.pending = request;
}

static void deliver_the_reply(void)
{
    hf_request *request = hooked.pending;

    assert_true(hf__now_us() > request->deadline_us && hf__now_us() < request->renew.useful_until_us);
    hooked.pending = NULL;
    hooked.hook = hooked_execute;
    request->done(request);
    hooked_pass(0);
}

static void a_late_reply_counts_and_holds_up_no_other_grant(void **state)
{
    (void)state;
    hf_lock *slow = must_mutex(hooked.client, "slow", NULL);
    hf_lock *other = must_mutex(hooked.client, "other", HF_OPTIONS(.lease_ms = 9000));

    hooked.hook = hold_the_reply_for_slow;
    must_acquire(slow, HF_NOWAIT);
    hooked_pass(10000);
    assert_non_null(hooked.pending);
    must_acquire(other, HF_NOWAIT);
    assert_status(HF_OK, hf_break(hooked.other, "other", NULL, NULL, NULL));
    hooked_pass(3000);
    assert_int_equal(hf_left(other), 0); /* its check was sent on time */

    hooked_pass(16000);
    deliver_the_reply();
    assert_true(hf_left(slow) > 10000);
    hf_free(slow);
    hf_free(other);
}

/* The hook's server needs a second for a renewal, and has room for only its most urgent claim. */
static void renew_one_each_second(hf_request *request)
{
    if (request->verb != HF_VERB_RENEW) {
        hooked_execute(request);
        return;
    }
    hf_renewal *all = request->renew.renewals;
    size_t      count = request->renew.count;
    request->renew.renewals += count - 1;
    request->renew.count = 1;
    hooked_execute(request);
    request->renew.renewals = all;
    request->renew.count = count;
    for (size_t i = 0; i + 1 < count; i++)
        all[i].answer = HF_RENEWAL_DEFERRED;
    hooked.pending = request;
}

static void pass_seconds(int seconds)
{
    for (int i = 0; i < seconds; i++) {
        hooked_pass(1000);
        hf_request *request = hooked.pending;
        hooked.pending = NULL;
        if (request != NULL)
            request->done(request);
        hooked_pass(0);
    }
}

/* With the default lease of 30 s, such a server can keep fewer than 30 locks. */
static void a_client_that_is_behind_keeps_its_locks_and_takes_no_more(void **state)
{
    enum { WANTED = 40 };
    hf_lock *locks[WANTED];
    int      held = 0;
    hf_error err;

    (void)state;
    hooked.hook = renew_one_each_second;
    for (int i = 0; i < WANTED; i++) {
        char name[16];
        snprintf(name, sizeof name, "many:%d", i);
        locks[i] = must_mutex(hooked.client, name, NULL);
    }
    for (int second = 0; second < 400; second += 4) {
        held += hf_acquire(locks[held], HF_NOWAIT, NULL, &err) == HF_OK;
        assert_true(held < WANTED);
        pass_seconds(4);
    }
    assert_int_equal(err.status, HF_EEXHAUSTED);
    assert_non_null(strstr(err.text, "cannot renew more"));
    assert_true(held >= 10);
    for (int i = 0; i < held; i++) {
        assert_true(hf_left(locks[i]) > 0);
        must_release(locks[i]);
    }
    pass_seconds(5);
    must_acquire(locks[0], HF_NOWAIT);
    for (int i = 0; i < WANTED; i++)
        hf_free(locks[i]);
}

enum { CROWD = 70000 };

/* The hook's server times out on a renewal of more than 20,000 claims. pass_seconds() delivers its replies. */
static void renew_up_to_20000(hf_request *request)
{
    if (request->verb == HF_VERB_RENEW && request->renew.count > 20000)
        request->status = request->err.status = HF_EUNREACHABLE;
    else
        hooked_execute(request);
    if (request->verb == HF_VERB_RENEW)
        hooked.pending = request;
}

/* Acquires CROWD locks at once, and passes a lease. Returns whether the client has refused a further lock meanwhile. */
static bool is_refused_beside_a_crowd(int renewal_ms)
{
    static hf_lock *locks[CROWD];
    hf_lock        *further = must_mutex(hooked.client, "further", NULL);
    bool            refused = false;

    hooked.hook = renew_up_to_20000;
    for (int i = 0; i < CROWD; i++) {
        char name[16];
        snprintf(name, sizeof name, "crowd:%d", i);
        locks[i] = must_mutex(hooked.client, name, NULL);
        must_acquire(locks[i], HF_NOWAIT);
    }
    for (int ms = 0; ms < 32000; ms += renewal_ms) {
        hooked_pass(renewal_ms - 1000);
        pass_seconds(1);
        refused = hf_acquire(further, HF_NOWAIT, NULL, NULL) == HF_EEXHAUSTED || refused;
        hf_release(further, NULL);
    }
    hooked.hook = hooked_execute;
    pass_seconds(1);
    for (int i = 0; i < CROWD; i++) {
        must_release(locks[i]);
        hf_free(locks[i]);
    }
    hf_free(further);
    return refused;
}

static void a_crowd_is_renewed_in_parts(void **state)
{
    (void)state;
    assert_false(is_refused_beside_a_crowd(1000));
}

static void a_crowd_whose_parts_are_late_takes_no_more(void **state)
{
    (void)state;
    assert_true(is_refused_beside_a_crowd(1900));
}

static void need_100_ms_for_a_renewal(hf_request *request)
{
    if (request->verb == HF_VERB_RENEW && request->deadline_us < hf__after_ms(hf__now_us(), 100))
        request->status = request->err.status = HF_EUNREACHABLE;
    else
        hooked_execute(request);
}

/* One of the other grants is always within 50 ms of its end. */
static void grants_that_expire_do_not_cut_renewals_short(void **state)
{
    enum { BRIEF = 40 };
    hf_lock *leader = must_mutex(hooked.client, "leader", NULL), *brief[BRIEF];

    (void)state;
    hooked.hook = need_100_ms_for_a_renewal;
    must_acquire(leader, HF_NOWAIT);
    for (int i = 0; i < BRIEF; i++) {
        char name[16];
        snprintf(name, sizeof name, "brief:%d", i);
        brief[i] = must_mutex(hooked.client, name, HF_OPTIONS(.lease_ms = 1500));
    }
    for (int step = 0; step < 45000 / 50; step++) {
        hf_release(brief[step % BRIEF], NULL);
        must_acquire(brief[step % BRIEF], HF_NOWAIT);
        hooked_pass(50);
    }
    assert_true(hf_left(leader) > 0);
    for (int i = 0; i < BRIEF; i++)
        hf_free(brief[i]);
    hf_free(leader);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        HOOKED_TEST(a_late_reply_counts_and_holds_up_no_other_grant),
        HOOKED_TEST(a_client_that_is_behind_keeps_its_locks_and_takes_no_more),
        HOOKED_TEST(a_crowd_is_renewed_in_parts),
        HOOKED_TEST(a_crowd_whose_parts_are_late_takes_no_more),
        HOOKED_TEST(grants_that_expire_do_not_cut_renewals_short),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
