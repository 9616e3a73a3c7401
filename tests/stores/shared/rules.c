/* SPDX-License-Identifier: MIT */
/* The queue rule and the mark rules, as tables. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/array.h"
#include "stores/shared/mark_rule.h"
#include "stores/shared/queue_rule.h"

/* ---- The queue rule ---------------------------------------------------------------------------------------------- */

/* "M" is a mutex, "R" a reader, "W" a writer, and "2/3" takes two of three permits. */
static hf_claim claim_of(const char *word)
{
    hf_claim claim = {.name = "a\n", .name_len = 2, .kind = HF_KIND_RW, .limit = 1, .weight = 1};
    char    *slash;

    claim.mode = *word == 'R' ? HF_MODE_SHARED : HF_MODE_EXCLUSIVE;
    if (*word == 'M')
        claim.kind = HF_KIND_MUTEX;
    if (strchr("MRW", *word) != NULL)
        return claim;
    claim.kind = HF_KIND_SEMAPHORE;
    claim.mode = HF_MODE_COUNTED;
    claim.weight = strtoll(word, &slash, 10);
    claim.limit = strtoll(slash + 1, NULL, 10);
    return claim;
}

static hf__demand demand_of(const char *word)
{
    hf_claim claim = claim_of(word);

    return hf__claim_demand(&claim);
}

static void places_in_a_queue(void **state)
{
    static const struct {
        const char *queue[7], *places;
    } rows[] = {
        {{"M"}, "0"},
        {{"M", "M", "M"}, "012"},
        {{"R", "R", "R"}, "000"},
        {{"W", "W"}, "01"},
        {{"W", "R", "R"}, "012"},
        {{"R", "R", "W", "R"}, "0012"}, /* a reader does not pass a waiting writer */
        {{"1/3", "1/3", "1/3", "1/3"}, "0001"},
        {{"3/3", "1/3"}, "01"},
        {{"2/3", "2/3", "1/3"}, "012"}, /* nor does a small claim pass a large one */
        {{"1/1", "1/1"}, "01"},
        {{"2147483647/2147483647", "2147483647/2147483647"}, "01"},
        {{"M", "R"}, "01"}, /* a claim in conflict never holds, although its weight would fit */
        {{"M", "1/3"}, "01"},
        {{"1/3", "R"}, "01"},
        {{"R", "1/1000000"}, "01"},
        {{"1/3", "1/4", "1/3"}, "012"},
        {{"1/0", "1/3"}, "12"}, /* the limit of another library's waiter is unknown */
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        hf__tally tally = {.holders = 0};
        char      places[8] = "";
        for (size_t k = 0; rows[i].queue[k] != NULL; k++)
            places[k] = (char)('0' + hf__tally_add(&tally, demand_of(rows[i].queue[k])));
        assert_string_equal(places, rows[i].places);
        assert_int_equal(tally.holders, strspn(places, "0"));
        assert_int_equal(tally.holders + tally.waiters, strlen(places));
    }
}

/* Released clients find these numbers in the rows of the SQL stores. */
static void a_writer_weighs_a_million_readers(void **state)
{
    hf__tally tally = {.holders = 0};

    (void)state;
    assert_int_equal(demand_of("W").weight, 1000000);
    assert_int_equal(demand_of("W").capacity, 1000000);
    for (int i = 0; i <= 1000000; i++)
        hf__tally_add(&tally, demand_of("R"));
    assert_int_equal(tally.holders, 1000000);
    assert_int_equal(tally.waiters, 1);
}

/* All queues of six claims out of these, without each one of their claims. */
static void a_removal_never_ends_a_grant(void **state)
{
    const hf__demand demands[] = {demand_of("R"), demand_of("W"), demand_of("1/3"), demand_of("2/3")};

    (void)state;
    for (unsigned queue = 0; queue < 1u << 12; queue++)
        for (unsigned gone = 0; gone < 6; gone++) {
            hf__tally before = {.holders = 0}, after = {.holders = 0};
            for (unsigned i = 0; i < 6; i++) {
                hf__demand demand = demands[queue >> 2 * i & 3];
                int64_t    place = hf__tally_add(&before, demand);
                assert_true(i == gone || hf__tally_add(&after, demand) == 0 || place > 0);
            }
        }
}

static void conflicts_say_how_the_name_is_in_use(void **state)
{
    static const struct {
        const char *holder, *claim, *text;
    } rows[] = {
        {"M", "M", NULL},
        {"R", "W", NULL},
        {"1/3", "3/3", NULL},
        {"M", "W", "'a\\x0a' is in use as a mutex"},
        {"M", "1/1", "'a\\x0a' is in use as a mutex"},
        {"R", "M", "'a\\x0a' is in use as a reader/writer lock"},
        {"W", "1/1000000", "'a\\x0a' is in use as a reader/writer lock"},
        {"1/3", "1/4", "'a\\x0a' is in use as a semaphore with a limit of 3"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        hf_claim   claim = claim_of(rows[i].claim);
        hf_request attempt = {.claim = &claim};
        assert_int_equal(hf__demands_conflict(demand_of(rows[i].holder), hf__claim_demand(&claim)),
                         rows[i].text != NULL);
        if (rows[i].text == NULL)
            continue;
        hf__answer_conflict(&attempt, demand_of(rows[i].holder));
        assert_int_equal(attempt.verdict.answer, HF_CONFLICTED);
        assert_string_equal(attempt.err.text, rows[i].text);
    }
}

static void a_weight_must_fit_the_limit(void **state)
{
    static const struct {
        const char *claim;
        int         status;
    } rows[] = {{"M", HF_OK},         {"R", HF_OK},         {"W", HF_OK},         {"3/3", HF_OK},
                {"4/3", HF_EINVALID}, {"0/3", HF_EINVALID}, {"-1/3", HF_EINVALID}};

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        hf_claim claim = claim_of(rows[i].claim);
        assert_int_equal(hf__claim_check_weight(&claim, NULL), rows[i].status);
    }
}

/* ---- The mark rules ---------------------------------------------------------------------------------------------- */

static const hf_id own_id = {{1}}, other_id = {{2}};

/* "none", or "own" or "other" with the tries. "done" and "digest" (another one) may follow. */
static const hf__stored_mark *mark_of(const char *text, hf__stored_mark *mark)
{
    if (strcmp(text, "none") == 0)
        return NULL;
    *mark = (hf__stored_mark){.claim = strstr(text, "own") != NULL ? own_id : other_id};
    mark->info.tries = strtoll(strchr(text, ' '), NULL, 10);
    mark->info.done = strstr(text, "done") != NULL;
    mark->digest[HF_DIGEST_SIZE - 1] = strstr(text, "digest") != NULL;
    return mark;
}

static void a_mark_and_an_attempt(void **state)
{
    static const struct {
        const char *mark;
        int64_t     bound;
        bool        counted;
        bool        refuses_waiter, refuses_holder, must_count;
        int64_t     tries_with;
    } rows[] = {
        {"none", 0, false, false, false, false, 1},
        {"none", 0, true, false, false, true, 1},
        {"none", 1, true, false, false, true, 1},
        {"other 1 done", 0, false, true, true, false, 2},
        {"own 1 done", 0, true, true, true, false, 1},
        {"other 1 digest", 0, true, true, true, false, 2},
        {"other 9", 0, false, false, false, false, 10},
        {"other 9", 0, true, false, false, true, 10},
        {"other 1", 2, true, false, false, true, 2},
        {"other 2", 2, true, false, true, false, 3},  /* a waiter stays, because the last try may still succeed */
        {"other 2", 2, false, false, true, false, 3}, /* contract 22: the bound applies before the try is counted */
        {"own 2", 2, true, false, false, false, 2},   /* a repeated attempt does not count again */
        {"own 3", 2, true, false, true, false, 3},
        {"other 9223372036854775807", 2, true, false, true, false, INT64_MAX},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        hf__stored_mark        storage;
        const hf__stored_mark *mark = mark_of(rows[i].mark, &storage);
        hf_once_terms          terms = {.tries = rows[i].bound, .counted = rows[i].counted};
        hf_claim               claim = {.id = own_id, .once = &terms}, plain = {.id = own_id};
        if (hf__mark_refuses(mark, &claim, false) != rows[i].refuses_waiter ||
            hf__mark_refuses(mark, &claim, true) != rows[i].refuses_holder ||
            hf__mark_must_count(mark, &claim) != rows[i].must_count ||
            hf__mark_tries_with(mark, &claim) != rows[i].tries_with)
            fail_msg("row %zu: %s", i, rows[i].mark);
        assert_false(hf__mark_refuses(mark, &plain, true) || hf__mark_must_count(mark, &plain));
    }
}

static void a_mark_and_a_release(void **state)
{
    enum { SAME = HF__MARK_UNCHANGED };
    static const struct {
        const char *mark;
        bool        holds;
        int64_t     after_failed, after_unused;
        bool        done_by;
    } rows[] = {
        {"none", true, 1, SAME, false},
        {"none", false, SAME, SAME, false},
        {"own 1", true, 1, 0, false},
        {"own 3", true, 3, 2, false},
        {"own 3", false, 3, 2, false},
        {"own 0", true, 0, 0, false},
        {"other 3", true, SAME, SAME, false},
        {"own 3 done", true, SAME, SAME, true},
        {"other 3 done", false, SAME, SAME, false},
    };
    hf_claim   claim = {.id = own_id};
    hf_request failed = {.verb = HF_VERB_RELEASE, .claim = &claim, .release.try_end = HF_TRY_FAILED},
               unused = {.verb = HF_VERB_RELEASE, .claim = &claim, .release.try_end = HF_TRY_UNUSED};

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        hf__stored_mark        storage;
        const hf__stored_mark *mark = mark_of(rows[i].mark, &storage);
        if (hf__mark_tries_after(mark, &failed, rows[i].holds) != rows[i].after_failed ||
            hf__mark_tries_after(mark, &unused, rows[i].holds) != rows[i].after_unused ||
            hf__mark_done_by(mark, &claim) != rows[i].done_by)
            fail_msg("row %zu: %s", i, rows[i].mark);
    }
}

static void the_mark_of_a_grant_outlasts_its_lease(void **state)
{
    hf_claim claim = {.lease_ms = 30, .once = &(hf_once_terms){.keep_ms = 500}};

    (void)state;
    assert_int_equal(hf__mark_lifetime_ms(&(hf_request){.verb = HF_VERB_ATTEMPT, .claim = &claim}), 530);
    assert_int_equal(hf__mark_lifetime_ms(&(hf_request){.verb = HF_VERB_RELEASE, .claim = &claim}), 500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(places_in_a_queue),
        cmocka_unit_test(a_writer_weighs_a_million_readers),
        cmocka_unit_test(a_removal_never_ends_a_grant),
        cmocka_unit_test(conflicts_say_how_the_name_is_in_use),
        cmocka_unit_test(a_weight_must_fit_the_limit),
        cmocka_unit_test(a_mark_and_an_attempt),
        cmocka_unit_test(a_mark_and_a_release),
        cmocka_unit_test(the_mark_of_a_grant_outlasts_its_lease),
    };

    return cmocka_run_group_tests_name("rules", tests, NULL, NULL);
}
