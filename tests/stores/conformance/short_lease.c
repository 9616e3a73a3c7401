/* SPDX-License-Identifier: MIT */
/* Short leases whose length adapts to the speed of the machine; see suite.h. */
#include "base/time/clock.h"
#include "stores/conformance/suite.h"

#define INITIAL_MS 80
#define MAX_RUNS 7

int64_t suite_short_ms = INITIAL_MS;

void run_with_short_leases(suite_state *s, suite_test *test)
{
    suite_short_ms = INITIAL_MS;
    s->again = false;
    test(s);
    for (int times = 1; s->again; times++) {
        if (times == MAX_RUNS)
            fail_msg("the machine is too slow: leases of %lld ms expire before the test can observe them",
                     (long long)suite_short_ms);
        suite_short_ms *= 2;
        s->again = false;
        test(s);
    }
}

int64_t ends_after(int64_t lease_ms)
{
    return hf__after_ms(hf__now_us(), lease_ms);
}

bool too_late(suite_state *s, int64_t ends_us)
{
    s->again = hf__now_us() >= ends_us;
    return s->again;
}

static bool attempt_short_lease(suite_state *s, hf_claim *claim, int answer, int64_t *fence)
{
    hf_request request = {.verb = HF_VERB_ATTEMPT, .claim = claim, .attempt.queue = true};
    int64_t    half_us = ends_after(claim->lease_ms / 2);

    party_request(s->a, &request);
    if (request.status != HF_OK && too_late(s, half_us))
        return false;
    assert_int_equal(request.status, HF_OK);
    assert_int_equal(request.verdict.answer, answer);
    if (fence != NULL)
        *fence = request.verdict.fence;
    return true;
}

bool grant_short_lease(suite_state *s, hf_claim *claim, int64_t *fence)
{
    return attempt_short_lease(s, claim, HF_GRANTED, fence);
}

bool queue_short_lease(suite_state *s, hf_claim *claim)
{
    return attempt_short_lease(s, claim, HF_REFUSED, NULL);
}

bool waits_behind_short_lease(suite_state *s, int64_t ends_us, party *p, hf_claim *claim)
{
    int answer = attempt(p, claim, true).answer;

    if (too_late(s, ends_us))
        return false;
    assert_int_equal(answer, HF_REFUSED);
    return true;
}

void wait_for_expiry(suite_state *s, const hf_claim *claim, int64_t lease_ms)
{
    int64_t latest_us = hf__after_ms(hf__now_us(), lease_ms + 10000);

    sleep_ms(lease_ms + SHORT_MS);
    while (s->spec->clients_end_leases && hf__now_us() < latest_us &&
           (holds_claim(s->b, claim, true) || holds_claim(s->b, claim, false)))
        sleep_ms(10);
}
