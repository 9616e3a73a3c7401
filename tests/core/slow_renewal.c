/* SPDX-License-Identifier: MIT */
/* A renewal that the store lets run past its deadline (contract 26). */
#include <string.h>

#include "base/clock.h"
#include "hooked_store.h"

static void hold_the_reply_for_slow(hf_request *request)
{
    hooked_execute(request);
    if (request->verb == HF_VERB_RENEW && strcmp(request->renewals[0].claim->name, "slow") == 0)
        hooked.pending = request;
}

static void deliver_the_reply(void)
{
    hf_request *request = hooked.pending;

    assert_true(hf__now_us() > request->deadline_us && hf__now_us() < request->useful_until_us);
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

int main(void)
{
    const struct CMUnitTest tests[] = {HOOKED_TEST(a_late_reply_counts_and_holds_up_no_other_grant)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
