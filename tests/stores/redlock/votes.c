/* SPDX-License-Identifier: MIT */
/*
 * Checks the invariants of vote counting for every combination of replies from three, four and five servers, and for
 * two competing claims.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "stores/redlock/quorum/votes.h"

static size_t count_of(const uint8_t *votes, size_t servers, uint8_t vote)
{
    size_t count = 0;

    for (size_t i = 0; i < servers; i++)
        count += votes[i] == vote;
    return count;
}

static bool next(uint8_t *votes, size_t servers)
{
    for (size_t i = 0; i < servers; i++) {
        if (++votes[i] < HF__VOTES)
            return true;
        votes[i] = 0;
    }
    return false;
}

static void check_outcome(const uint8_t *votes, size_t servers)
{
    enum hf__outcome outcome = hf__votes_outcome(votes, servers);
    size_t           majority = servers / 2 + 1;
    size_t           granted = count_of(votes, servers, HF__VOTE_GRANTED);
    size_t pending = count_of(votes, servers, HF__VOTE_PENDING), late = count_of(votes, servers, HF__VOTE_LATE);
    size_t skipped = count_of(votes, servers, HF__VOTE_SKIPPED);
    size_t refused = count_of(votes, servers, HF__VOTE_REFUSED);
    size_t conflict = count_of(votes, servers, HF__VOTE_CONFLICT);

    assert_int_equal(outcome == HF__OUTCOME_GRANTED, granted >= majority);
    if (outcome == HF__OUTCOME_WAIT) /* a server may still reply */
        assert_true(pending + late > 0);
    if (outcome == HF__OUTCOME_NEED_SKIPPED)
        assert_true(skipped > 0 && granted + late < majority && granted + late + skipped >= majority);
    if (outcome > HF__OUTCOME_GRANTED) { /* the remaining servers cannot make it a grant */
        assert_int_equal(pending, 0);
        assert_true(granted + late + skipped < majority);
    }
    if (outcome == HF__OUTCOME_REFUSED)
        assert_true(refused > 0 && granted + refused + conflict >= majority);
    if (outcome == HF__OUTCOME_CONFLICT)
        assert_true(conflict > 0);
    if (outcome == HF__OUTCOME_NO_QUORUM)
        assert_true(granted + refused + conflict < majority);
}

static void every_combination_of_votes_keeps_the_invariants(void **state)
{
    (void)state;
    for (size_t servers = 3; servers <= 5; servers++) {
        uint8_t votes[5] = {0};
        size_t  seen = 0;
        do {
            check_outcome(votes, servers);
            seen++;
        } while (next(votes, servers));
        assert_true(seen > 500);
    }
}

/* Each server grants at most one of the two claims. */
static void two_claims_are_never_both_granted(void **state)
{
    (void)state;
    for (size_t servers = 3; servers <= 7; servers++)
        for (unsigned mine = 0; mine < 1u << servers; mine++) {
            uint8_t a[7], b[7];
            for (size_t i = 0; i < servers; i++) {
                a[i] = mine & 1u << i ? HF__VOTE_GRANTED : HF__VOTE_REFUSED;
                b[i] = mine & 1u << i ? HF__VOTE_REFUSED : HF__VOTE_GRANTED;
            }
            assert_false(hf__votes_outcome(a, servers) == HF__OUTCOME_GRANTED &&
                         hf__votes_outcome(b, servers) == HF__OUTCOME_GRANTED);
        }
}

static void a_release_finds_a_claim_unless_no_majority_had_it(void **state)
{
    (void)state;
    for (size_t servers = 3; servers <= 7; servers++)
        for (size_t found = 0; found <= servers; found++)
            for (size_t absent = 0; found + absent <= servers; absent++)
                for (size_t pending = 0; found + absent + pending <= servers; pending++) {
                    int answer = hf__votes_found(servers, found, absent, pending);
                    if (answer == 1) /* a majority may have held it */
                        assert_true(servers - absent >= servers / 2 + 1);
                    if (answer == 0)
                        assert_true(servers - absent < servers / 2 + 1);
                    if (answer < 0)
                        assert_true(pending > 0);
                }
}

static void majority_values_are_selected(void **state)
{
    (void)state;
    int64_t leases[] = {9, 3, 7, 5, 1}, few[] = {9, 8}, times[] = {5, 1, 4, 2, 3};

    assert_int_equal(hf__votes_common(leases, 5, 5), 5); /* three values are at least 5 */
    assert_int_equal(hf__votes_common(few, 2, 5), 0);
    assert_int_equal(hf__votes_soonest(times, 5, 5), 3); /* three values are at most 3 */
    assert_true(hf__votes_soonest(few, 2, 5) == INT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_combination_of_votes_keeps_the_invariants),
        cmocka_unit_test(two_claims_are_never_both_granted),
        cmocka_unit_test(a_release_finds_a_claim_unless_no_majority_had_it),
        cmocka_unit_test(majority_values_are_selected),
    };
    return cmocka_run_group_tests_name("votes of several servers", tests, NULL, NULL);
}
