/* SPDX-License-Identifier: MIT */
/* Marks: contracts 15 to 18, 22, 23, 29 and 30. */
#include <stdlib.h>
#include <string.h>

#include "base/id.h"
#include "base/time/clock.h"
#include "stores/conformance/suite.h"

#define KEEP_MS 600000

static const hf_once_terms plain = {.keep_ms = KEEP_MS};
static const hf_once_terms two_tries = {.keep_ms = KEEP_MS, .tries = 2, .counted = true};
static const hf_once_terms request_x = {.keep_ms = KEEP_MS, .counted = true, .digest = {0xff, 0, '\'', [31] = 1}};
static const hf_once_terms request_y = {.keep_ms = KEEP_MS, .counted = true, .digest = {0xff, 0, '\'', [31] = 2}};

/* The last mark that an attempt or a listing has reported. */
static struct {
    int           count;
    hf_mark       mark;
    unsigned char digest[HF_DIGEST_SIZE];
    char          result[HF_RESULT_MAX];
} seen;

static void on_marked(hf_request *request, const hf_mark *mark, const unsigned char digest[HF_DIGEST_SIZE],
                      const void *result)
{
    (void)request;
    seen.count++;
    seen.mark = *mark;
    memcpy(seen.digest, digest, HF_DIGEST_SIZE);
    if (mark->result_len > 0)
        memcpy(seen.result, result, mark->result_len);
}

static bool on_listed(const hf_mark *mark, void *arg)
{
    (void)arg;
    seen.count++;
    seen.mark = *mark;
    return true;
}

static hf_claim claim_once(const char *name, const hf_once_terms *terms)
{
    hf_claim claim = claim_first(&kind_mutex, name);

    claim.once = terms;
    return claim;
}

static int answer(party *p, hf_claim *claim)
{
    hf_request request = {.verb = HF_VERB_ATTEMPT, .claim = claim, .attempt.queue = true, .attempt.marked = on_marked};

    seen.count = 0;
    must_succeed(p, &request);
    assert_int_equal(seen.count > 0, request.verdict.answer == HF_MARKED);
    if (request.verdict.answer == HF_GRANTED)
        claim->fence = request.verdict.fence;
    return request.verdict.answer;
}

/* A new claim whose first attempt must get this answer. */
static hf_claim expect(int expected, party *p, const char *name, const hf_once_terms *terms)
{
    hf_claim claim = claim_once(name, terms);

    assert_int_equal(answer(p, &claim), expected);
    return claim;
}

static bool complete(party *p, hf_claim *claim, const void *result, size_t len)
{
    hf_request request = {.verb = HF_VERB_RELEASE,
                          .claim = claim,
                          .release.complete = true,
                          .release.result = result,
                          .release.result_len = len};

    must_succeed(p, &request);
    return request.verdict.found;
}

static void fail_a_try(party *p, const char *name, const hf_once_terms *terms)
{
    hf_claim claim = expect(HF_GRANTED, p, name, terms);

    assert_true(release(p, &claim).found);
}

static int count_marks(party *p, const char *name)
{
    hf_request request = {
        .verb = HF_VERB_LIST_MARKS, .name = name, .name_len = strlen(name), .list.each_mark = on_listed};

    seen.count = 0;
    must_succeed(p, &request);
    return seen.count;
}

static void assert_done_by(const hf_claim *claim, size_t result_len)
{
    int64_t now_ms = hf__wall_us() / HF_US_PER_MS;

    assert_true(seen.mark.done);
    assert_int_equal(seen.mark.tries, 1);
    assert_int_equal(seen.mark.fence, claim->fence);
    assert_int_equal(seen.mark.result_len, result_len);
    assert_string_equal(seen.mark.holder.host, "the-host");
    assert_string_equal(seen.mark.holder.program, "the-program");
    assert_string_equal(seen.mark.holder.note, "the-note");
    assert_in_range(seen.mark.holder.since_ms, now_ms - LONG_MS, now_ms + LONG_MS);
    assert_in_range(seen.mark.holder.left_ms, KEEP_MS - LONG_MS, KEEP_MS + LONG_MS);
}

static void a_done_mark_answers_with_its_result(suite_state *s)
{
    static const size_t lengths[] = {0, 1, HF_RESULT_MAX};
    static char         result[HF_RESULT_MAX];

    for (size_t i = 0; i < sizeof result; i++)
        result[i] = (char)i;
    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        hf_claim first = expect(HF_GRANTED, s->a, fresh_name(), &plain);
        assert_true(complete(s->a, &first, result, lengths[i]));
        expect(HF_MARKED, s->b, first.name, &plain);
        assert_done_by(&first, lengths[i]);
        assert_memory_equal(seen.result, result, lengths[i]);
        assert_memory_equal(seen.digest, plain.digest, HF_DIGEST_SIZE);
        assert_int_equal(count_marks(s->b, first.name), 1);
        assert_done_by(&first, lengths[i]);
        assert_holds(s->b, first.name, 0, 0);
    }
}

static void a_marked_waiter_leaves_the_queue(suite_state *s)
{
    hf_claim first = claim_once(fresh_name(), &plain), waiter;

    first.fair = (party_caps(s->a) & HF_CAP_FAIR) != 0;
    waiter = claim_new_id(first);
    assert_int_equal(answer(s->a, &first), HF_GRANTED);
    assert_int_equal(answer(s->b, &waiter), HF_REFUSED);
    assert_true(complete(s->a, &first, "", 0));
    assert_int_equal(answer(s->b, &waiter), HF_MARKED);
    assert_holds(s->a, first.name, 0, 0);
}

/* The repeated attempt finds its place gone, which must not look like a break (contract 14). */
static void a_waiter_that_missed_its_answer_gets_it_again(suite_state *s)
{
    hf_claim first = expect(HF_GRANTED, s->a, fresh_name(), &plain);
    hf_claim waiter = expect(HF_REFUSED, s->b, first.name, &plain);

    assert_true(complete(s->a, &first, "", 0));
    for (int i = 0; i < 2; i++) {
        hf_request request = {
            .verb = HF_VERB_ATTEMPT, .claim = &waiter, .attempt.queue = true, .attempt.marked = on_marked};
        request.attempt.place_until_us = ends_after(LONG_MS / 2);
        must_succeed(s->b, &request);
        assert_int_equal(request.verdict.answer, HF_MARKED);
    }
}

static void ordinary_claims_ignore_the_mark(suite_state *s)
{
    hf_claim first = expect(HF_GRANTED, s->a, fresh_name(), &plain);
    hf_claim ordinary = expect(HF_REFUSED, s->b, first.name, NULL);

    assert_true(complete(s->a, &first, "", 0));
    assert_int_equal(answer(s->b, &ordinary), HF_GRANTED);
    expect(HF_MARKED, s->a, first.name, &plain);
    assert_true(release(s->b, &ordinary).found);
    expect(HF_MARKED, s->b, first.name, &plain);
}

static void another_digest_is_marked_from_the_first_grant_on(suite_state *s)
{
    hf_claim first = expect(HF_GRANTED, s->a, fresh_name(), &request_x);

    expect(HF_MARKED, s->b, first.name, &request_y);
    assert_false(seen.mark.done);
    assert_memory_equal(seen.digest, request_x.digest, HF_DIGEST_SIZE);
    assert_holds(s->b, first.name, 1, 0);
    assert_true(release(s->a, &first).found);
    expect(HF_MARKED, s->b, first.name, &plain);
    first = expect(HF_GRANTED, s->b, first.name, &request_x);
    assert_true(complete(s->b, &first, "", 0));
    expect(HF_MARKED, s->a, first.name, &request_y);
    assert_memory_equal(seen.digest, request_x.digest, HF_DIGEST_SIZE);
    assert_int_equal(seen.mark.tries, 2);
}

static void a_mark_expires(suite_state *s)
{
    const hf_once_terms brief = {.keep_ms = HF_LEASE_MIN_MS, .tries = 1, .counted = true};
    hf_claim            first = expect(HF_GRANTED, s->a, fresh_name(), &brief);
    int64_t             until_us = ends_after(LONG_MS / 2);

    assert_true(complete(s->a, &first, "old", 3));
    sleep_ms(2 * brief.keep_ms);
    while (count_marks(s->b, first.name) > 0 && hf__now_us() < until_us)
        sleep_ms(50);
    fail_a_try(s->b, first.name, &request_x);
    assert_int_equal(count_marks(s->a, first.name), 1);
    assert_false(seen.mark.done);
    assert_int_equal(seen.mark.tries, 1);
    assert_int_equal(seen.mark.result_len, 0);
}

static void each_grant_uses_one_try(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    last, waiter;

    fail_a_try(s->a, name, &two_tries);
    last = expect(HF_GRANTED, s->a, name, &two_tries);
    assert_int_equal(answer(s->a, &last), HF_GRANTED);
    waiter = expect(HF_REFUSED, s->b, name, &two_tries); /* the last try may still succeed */
    assert_true(release(s->a, &last).found);
    assert_int_equal(answer(s->b, &waiter), HF_MARKED);
    expect(HF_MARKED, s->a, name, &two_tries);
    assert_false(seen.mark.done);
    assert_int_equal(seen.mark.tries, 2);
    assert_holds(s->a, name, 0, 0);
}

static void an_uncounted_try_leaves_no_mark(suite_state *s)
{
    const char *name = fresh_name();

    fail_a_try(s->a, name, &plain);
    assert_int_equal(count_marks(s->b, name), 0);
}

static void an_uncounted_success_adds_to_the_tries_of_others(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    last;

    fail_a_try(s->a, name, &two_tries);
    fail_a_try(s->a, name, &two_tries);
    last = expect(HF_GRANTED, s->b, name, &plain);
    assert_true(complete(s->b, &last, NULL, 0));
    expect(HF_MARKED, s->a, name, &plain);
    assert_true(seen.mark.done);
    assert_int_equal(seen.mark.tries, 3);
}

static void a_complete_may_be_repeated(suite_state *s)
{
    hf_claim first = expect(HF_GRANTED, s->a, fresh_name(), &request_x);

    assert_true(complete(s->a, &first, "r", 1));
    assert_true(complete(s->a, &first, "r", 1));
    expect(HF_MARKED, s->b, first.name, &request_x);
    assert_done_by(&first, 1);
}

static void an_expired_grant_marks_nothing(suite_state *s)
{
    hf_claim sleeper = claim_once(fresh_name(), &plain);

    sleeper.lease_ms = SHORT_MS;
    if (!grant_short_lease(s, &sleeper, &sleeper.fence))
        return;
    wait_for_expiry(s, &sleeper, sleeper.lease_ms);
    assert_false(complete(s->a, &sleeper, "late", 4));
    assert_int_equal(count_marks(s->b, sleeper.name), 0);
}

static void a_lost_grant_does_not_touch_its_successor(suite_state *s)
{
    hf_claim lost = expect(HF_GRANTED, s->a, fresh_name(), &plain), next;

    assert_int_equal(break_claims(s->b, lost.name, NULL), 1);
    next = expect(HF_GRANTED, s->b, lost.name, &plain);
    assert_false(complete(s->a, &lost, "late", 4));
    assert_int_equal(count_marks(s->b, lost.name), 0);
    assert_true(complete(s->b, &next, "r", 1));
    assert_false(complete(s->a, &lost, "late", 4));
    expect(HF_MARKED, s->a, lost.name, &plain);
    assert_done_by(&next, 1);
}

static bool forget(party *p, const hf_claim *grant)
{
    char       hex[HF_ID_HEX];
    hf_request request = {.verb = HF_VERB_BREAK,
                          .name = grant->name,
                          .name_len = grant->name_len,
                          .breaking.claim_hex = hex,
                          .breaking.forgets = true};

    hf__id_hex(&grant->id, hex);
    must_succeed(p, &request);
    return request.verdict.found;
}

static void remove_mark(party *p, const char *name)
{
    hf_claim grant = expect(HF_GRANTED, p, name, NULL);

    assert_true(forget(p, &grant));
    release(p, &grant);
}

static void a_break_keeps_the_mark(suite_state *s)
{
    hf_claim first = expect(HF_GRANTED, s->a, fresh_name(), &plain);

    assert_true(complete(s->a, &first, "", 0));
    assert_int_equal(break_claims(s->b, first.name, NULL), 0);
    expect(HF_GRANTED, s->a, first.name, NULL);
    assert_int_equal(break_claims(s->b, first.name, NULL), 1);
    expect(HF_MARKED, s->a, first.name, &plain);
}

static void a_break_of_one_claim_keeps_the_mark(suite_state *s)
{
    hf_claim first = expect(HF_GRANTED, s->a, fresh_name(), &request_x);
    char     hex[HF_ID_HEX];

    hf__id_hex(&first.id, hex);
    assert_int_equal(break_claims(s->b, first.name, hex), 1);
    assert_false(complete(s->a, &first, "", 0));
    assert_int_equal(count_marks(s->b, first.name), 1);
    assert_false(seen.mark.done);
}

static bool end_try(party *p, hf_claim *claim, int try_end)
{
    hf_request request = {.verb = HF_VERB_RELEASE, .claim = claim, .release.try_end = try_end};

    must_succeed(p, &request);
    return request.verdict.found;
}

static int64_t tries_of(party *p, const char *name)
{
    return count_marks(p, name) > 0 ? seen.mark.tries : 0;
}

static void a_later_attempt_counts_the_try(suite_state *s)
{
    const hf_once_terms uncounted = {.keep_ms = KEEP_MS, .tries = 2};
    const char         *name = fresh_name();

    for (int used = 0; used < 2; used++) {
        hf_once_terms terms = uncounted;
        hf_claim      claim = expect(HF_GRANTED, s->a, name, &terms);
        assert_int_equal(tries_of(s->b, name), used);
        terms.counted = true;
        assert_int_equal(answer(s->a, &claim), HF_GRANTED);
        assert_int_equal(answer(s->a, &claim), HF_GRANTED);
        assert_int_equal(tries_of(s->b, name), used + 1);
        assert_true(end_try(s->a, &claim, HF_TRY_FAILED));
    }
    expect(HF_MARKED, s->b, name, &uncounted);
    assert_holds(s->a, name, 0, 0);
}

static void an_unused_try_is_taken_back_once(suite_state *s)
{
    hf_claim unused = expect(HF_GRANTED, s->a, fresh_name(), &request_x);

    assert_true(end_try(s->a, &unused, HF_TRY_UNUSED));
    assert_int_equal(count_marks(s->b, unused.name), 0);
    fail_a_try(s->b, unused.name, &two_tries);
    unused = expect(HF_GRANTED, s->a, unused.name, &two_tries);
    end_try(s->a, &unused, HF_TRY_UNUSED);
    end_try(s->a, &unused, HF_TRY_UNUSED);
    assert_int_equal(tries_of(s->b, unused.name), 1);
    fail_a_try(s->b, unused.name, &two_tries);
    expect(HF_MARKED, s->a, unused.name, &two_tries);
}

static void a_failed_try_is_kept_from_its_failure(suite_state *s)
{
    hf_claim failed = expect(HF_GRANTED, s->a, fresh_name(), &two_tries);

    assert_true(end_try(s->a, &failed, HF_TRY_FAILED));
    end_try(s->a, &failed, HF_TRY_FAILED);
    assert_int_equal(tries_of(s->b, failed.name), 1);
    assert_false(seen.mark.done);
    assert_in_range(seen.mark.holder.left_ms, KEEP_MS - LONG_MS, KEEP_MS + LONG_MS / 10);
}

/* The uncounted attempt stands for a mark that has expired during a long try. */
static void a_failed_try_that_outlasted_its_mark_counts(suite_state *s)
{
    hf_once_terms terms = {.keep_ms = KEEP_MS, .tries = 1};
    hf_claim      failed = expect(HF_GRANTED, s->a, fresh_name(), &terms);

    terms.counted = true;
    assert_true(end_try(s->a, &failed, HF_TRY_FAILED));
    expect(HF_MARKED, s->b, failed.name, &terms);
    assert_int_equal(seen.mark.tries, 1);
}

static void the_end_of_a_try_spares_the_marks_of_others(suite_state *s)
{
    hf_claim lost = expect(HF_GRANTED, s->a, fresh_name(), &two_tries), next, waiter;

    break_claims(s->b, lost.name, NULL);
    remove_mark(s->b, lost.name);
    end_try(s->a, &lost, HF_TRY_FAILED);
    assert_int_equal(count_marks(s->b, lost.name), 0);
    next = expect(HF_GRANTED, s->b, lost.name, &two_tries);
    waiter = expect(HF_REFUSED, s->a, lost.name, &two_tries);
    end_try(s->a, &waiter, HF_TRY_UNUSED);
    assert_int_equal(tries_of(s->b, lost.name), 1);
    assert_true(complete(s->b, &next, "r", 1));
    end_try(s->a, &lost, HF_TRY_FAILED);
    expect(HF_MARKED, s->a, lost.name, &two_tries);
    assert_done_by(&next, 1);
}

static void a_store_without_marks_says_why(suite_state *s)
{
    assert_true((party_caps(s->a) & HF_CAP_ONCE) != 0 || party_store(s->a)->lacks != NULL);
}

static void a_forget_keeps_its_grant_and_may_be_repeated(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    run = expect(HF_GRANTED, s->b, name, &plain), own;

    assert_true(complete(s->b, &run, "", 0));
    own = expect(HF_GRANTED, s->a, name, NULL);
    for (int i = 0; i < 2; i++) {
        assert_true(forget(s->a, &own));
        assert_int_equal(count_marks(s->b, name), 0);
    }
    assert_true(release(s->a, &own).found);
}

static void a_forgets_grant_may_get_terms(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    run = expect(HF_GRANTED, s->b, name, &plain), own;

    assert_true(complete(s->b, &run, "", 0));
    own = expect(HF_GRANTED, s->a, name, NULL);
    assert_true(forget(s->a, &own));
    own.once = &two_tries;
    assert_int_equal(answer(s->a, &own), HF_GRANTED);
    assert_int_equal(count_marks(s->b, name), 1);
    assert_true(complete(s->a, &own, "", 0));
    expect(HF_MARKED, s->b, name, &two_tries);
}

static void a_late_forget_spares_the_next_run(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    own = expect(HF_GRANTED, s->a, name, NULL), run;

    release(s->a, &own);
    run = expect(HF_GRANTED, s->b, name, &two_tries);
    assert_false(forget(s->a, &own));
    assert_int_equal(count_marks(s->b, name), 1);
    assert_true(complete(s->b, &run, "", 0));
    assert_false(forget(s->a, &own));
    expect(HF_MARKED, s->b, name, &two_tries);
}

static void a_late_release_spares_the_next_run(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    first = expect(HF_GRANTED, s->a, name, &two_tries), next;
    char        hex[HF_ID_HEX];

    assert_true(complete(s->a, &first, "", 0));
    remove_mark(s->b, name);
    next = expect(HF_GRANTED, s->b, name, &two_tries);
    hf__id_hex(&first.id, hex);
    assert_false(complete(s->a, &first, "", 0));
    assert_false(release(s->a, &first).found);
    assert_int_equal(break_claims(s->a, name, hex), 0);
    assert_int_equal(count_marks(s->b, name), 1);
    assert_false(seen.mark.done);
    assert_true(complete(s->b, &next, "", 0));
}

static void a_try_has_a_number_a_bound_and_a_last_note(suite_state *s)
{
    const hf_once_terms three = {.keep_ms = LONG_MS, .tries = 3, .counted = true};
    hf_claim            first = expect(HF_GRANTED, s->a, fresh_name(), &three), second = claim_once(first.name, &three);
    hf_request          attempt = {.verb = HF_VERB_ATTEMPT, .claim = &second, .attempt.marked = on_marked};

    release(s->a, &first);
    must_succeed(s->b, &attempt);
    assert_int_equal(attempt.attempt.tries, 2);
    assert_int_equal(count_marks(s->a, first.name), 1);
    assert_int_equal(seen.mark.result_len, 3);
    release(s->b, &second);
    must_succeed(
        s->b, &(hf_request){
                  .verb = HF_VERB_RELEASE, .claim = &second, .release.try_end = HF_TRY_FAILED, .release.note = "own"});
    must_succeed(
        s->a, &(hf_request){
                  .verb = HF_VERB_RELEASE, .claim = &first, .release.try_end = HF_TRY_FAILED, .release.note = "late"});
    assert_int_equal(count_marks(s->a, first.name), 1);
    assert_string_equal(seen.mark.holder.note, "own");
    assert_int_equal(seen.mark.result_len, 3);
}

static void a_marked_waiter_does_not_stay(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    holder = expect(HF_GRANTED, s->a, name, &plain), waiters[4];
    hf_request  again = {
        .verb = HF_VERB_ATTEMPT, .claim = &waiters[3], .attempt.queue = true, .attempt.marked = on_marked};

    for (int i = 0; i < 4; i++)
        waiters[i] = expect(HF_REFUSED, s->b, name, &plain);
    assert_true(complete(s->a, &holder, "", 0));
    again.attempt.may_stay = true;
    must_succeed(s->b, &again);
    assert_int_equal(again.verdict.answer, HF_MARKED);
}

static void a_momentary_grant_counts_and_leaves_the_name_free(suite_state *s)
{
    const char *name = fresh_name();

    for (int tries = 1; tries <= 2; tries++) {
        hf_claim claim = claim_once(name, &request_x);
        for (int copy = 0; copy < 2; copy++) {
            hf_request request = {
                .verb = HF_VERB_ATTEMPT, .claim = &claim, .attempt.marked = on_marked, .attempt.momentary = true};
            must_succeed(s->a, &request);
            assert_int_equal(request.verdict.answer, HF_GRANTED);
            assert_int_equal(request.attempt.tries, tries);
            assert_true(request.attempt.clock_ms == 0 ||
                        llabs(request.attempt.clock_ms - hf__wall_us() / HF_US_PER_MS) < KEEP_MS);
            assert_holds(s->b, name, !request.attempt.released, 0);
        }
        release(s->a, &claim);
    }
    expect(HF_MARKED, s->b, name, &request_y);
}

const suite_entry suite_marks[] = {
    {"15: a done mark answers with its result", a_done_mark_answers_with_its_result, false, HF_CAP_ONCE},
    {"15: a marked waiter leaves the queue", a_marked_waiter_leaves_the_queue, false, HF_CAP_ONCE},
    {"15: a waiter that missed its answer gets it again", a_waiter_that_missed_its_answer_gets_it_again, false,
     HF_CAP_ONCE},
    {"15: ordinary claims ignore the mark", ordinary_claims_ignore_the_mark, false, HF_CAP_ONCE},
    {"15: another digest is marked from the first grant on", another_digest_is_marked_from_the_first_grant_on, false,
     HF_CAP_ONCE},
    {"15: a mark expires", a_mark_expires, false, HF_CAP_ONCE},
    {"16: each grant uses one try", each_grant_uses_one_try, false, HF_CAP_ONCE},
    {"16: an uncounted try leaves no mark", an_uncounted_try_leaves_no_mark, false, HF_CAP_ONCE},
    {"17: an uncounted success adds to the tries of others", an_uncounted_success_adds_to_the_tries_of_others, false,
     HF_CAP_ONCE},
    {"17: a complete may be repeated", a_complete_may_be_repeated, false, HF_CAP_ONCE},
    {"17: an expired grant marks nothing", an_expired_grant_marks_nothing, false, HF_CAP_ONCE},
    {"17: a lost grant does not touch its successor", a_lost_grant_does_not_touch_its_successor, false, HF_CAP_ONCE},
    {"18: a break keeps the mark", a_break_keeps_the_mark, false, HF_CAP_ONCE},
    {"18: a break of one claim keeps the mark", a_break_of_one_claim_keeps_the_mark, false, HF_CAP_ONCE},
    {"22: a later attempt counts the try", a_later_attempt_counts_the_try, false, HF_CAP_ONCE},
    {"23: an unused try is taken back once", an_unused_try_is_taken_back_once, false, HF_CAP_ONCE},
    {"23: a failed try is kept from its failure", a_failed_try_is_kept_from_its_failure, false, HF_CAP_ONCE},
    {"23: a failed try that outlasted its mark counts", a_failed_try_that_outlasted_its_mark_counts, false,
     HF_CAP_ONCE},
    {"23: the end of a try spares the marks of others", the_end_of_a_try_spares_the_marks_of_others, false,
     HF_CAP_ONCE},
    {"29: a late release spares the next run", a_late_release_spares_the_next_run, false, HF_CAP_ONCE},
    {"30: a forget keeps its grant and may be repeated", a_forget_keeps_its_grant_and_may_be_repeated, false,
     HF_CAP_ONCE},
    {"30: the grant of a forget may get terms", a_forgets_grant_may_get_terms, false, HF_CAP_ONCE},
    {"30: a late forget spares the next run", a_late_forget_spares_the_next_run, false, HF_CAP_ONCE},
    {"32, 33: a try has a number, a bound and a last note", a_try_has_a_number_a_bound_and_a_last_note, false,
     HF_CAP_ONCE},
    {"15: a store without marks says why", a_store_without_marks_says_why, false, 0},
    {"34 a waiter that a mark refuses does not stay", a_marked_waiter_does_not_stay, false, HF_CAP_ONCE},
    {"37, 38: a momentary grant counts, and leaves the name free", a_momentary_grant_counts_and_leaves_the_name_free,
     false, HF_CAP_ONCE},
    {NULL, NULL, false, 0},
};
