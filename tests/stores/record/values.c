/* SPDX-License-Identifier: MIT */
/* The clock rule on a simulated server, and the stored format. */
#include <stdlib.h>
#include <string.h>

#include "base/time/clock.h"
#include "lib/apitest.h"
#include "stores/kubernetes/record/crowd.h"
#include "stores/kubernetes/record/format.h"
#include "stores/kubernetes/record/rules.h"

#define START_US (INT64_C(1800000000) * HF_US_PER_S)
#define SKEW_MS 1000
#define ROUND_TRIP_MAX_US 200000

static int64_t  true_us, wall_error_us;
static uint64_t seed = 1;

static int64_t simulated_now_us(void)
{
    return true_us - START_US / 2;
}

static int64_t simulated_wall_us(void)
{
    return true_us + wall_error_us;
}

/* A client with a wrong wall clock asks one of several servers for the time. */
static hf__moment ask_a_server(void)
{
    hf__server_time time = {.sent_us = hf__now_us()};

    true_us += rng_below(&seed, ROUND_TRIP_MAX_US / 2);
    time.date_us = (true_us + rng_below(&seed, SKEW_MS * HF_US_PER_MS)) / HF_US_PER_S * HF_US_PER_S;
    true_us += rng_below(&seed, ROUND_TRIP_MAX_US / 2);
    time.received_us = hf__now_us();
    wall_error_us = rng_below(&seed, 200 * HF_US_PER_S) - 100 * HF_US_PER_S;
    return hf__moment_now(&time, SKEW_MS);
}

/* Renews a term a few times, through different clients. Returns the end of what they were promised. */
static int64_t write_term(hf__term *term)
{
    int64_t promised_us = 0;

    *term = (hf__term){.span_ms = 0};
    for (int i = 0; i < 3; i++) {
        hf__moment at = ask_a_server();
        int64_t    lease_ms = 100 + rng_below(&seed, 5000), ends_us = hf__after_ms(true_us, lease_ms);
        hf__term_extend(term, lease_ms, &at);
        promised_us = ends_us > promised_us ? ends_us : promised_us;
    }
    return promised_us;
}

static void no_proof_comes_early_or_very_late(void **state)
{
    static const hf__clock clock = {simulated_now_us, simulated_wall_us};

    (void)state;
    true_us = START_US;
    hf__clock_replace(&clock);
    for (int i = 0; i < 5000; i++) {
        hf__term   term;
        int64_t    promised_us = write_term(&term);
        hf__moment at;
        if (i % 2 == 0)
            term.seen_us = HF_NEVER_US;
        do
            at = ask_a_server();
        while (hf__term_at_most_ms(&term, &at) > 0);
        assert_in_range(true_us, promised_us, promised_us + 4 * HF_US_PER_S + 3 * ROUND_TRIP_MAX_US);
    }
    hf__clock_replace(NULL);
}

/* Returns the lease that an attach reports. The client's wall clock is right. */
static int64_t attach(hf__record *record)
{
    hf_claim        claim = {.id = record->claims[0].id};
    hf_request      request = {.verb = HF_VERB_ATTACH, .claim = &claim};
    hf__server_time time = {true_us / HF_US_PER_S * HF_US_PER_S, hf__now_us(), hf__now_us()};
    hf__change      change = {.request = &request, .record = *record, .at = hf__moment_now(&time, 0)};

    assert_int_equal(hf__change_apply(&change), HF_OK);
    return request.verdict.lease_ms;
}

/* The server's whole seconds prove nothing of such a lease, once the next second has begun. */
static void a_token_of_a_second_can_be_attached_until_it_ends(void **state)
{
    static const hf__clock clock = {simulated_now_us, simulated_wall_us};
    const int64_t          written_us = START_US + 900 * HF_US_PER_MS, ends_us = written_us + HF_US_PER_S;
    hf__record_claim       token = {.weight = 1, .held = true, .detached = true};
    hf__record             record = {.claims = &token, .count = 1};

    (void)state;
    true_us = written_us;
    wall_error_us = 0;
    hf__clock_replace(&clock);
    hf__moment at = hf__moment_now(&(hf__server_time){START_US, hf__now_us(), hf__now_us()}, 0);
    token.term = hf__term_new(1000, &at);
    token.term.seen_us = HF_NEVER_US;
    for (; true_us < ends_us + 2 * HF_US_PER_S; true_us += 100 * HF_US_PER_MS) {
        int64_t left_ms = hf__ms_until(ends_us, true_us), lease_ms = attach(&record);
        assert_in_range(lease_ms, left_ms / 2, left_ms + 1);
        assert_true(lease_ms == 0 || token.term.expires_us >= hf__after_ms(true_us, lease_ms));
    }
    assert_true(token.term.expires_us <= ends_us + HF_US_PER_S);
    hf__clock_replace(NULL);
}

/* Records like this one are on servers, so it must stay readable. */
static const char stored[] =
    "{\"format\":1,\"name\":\"a%FF%25\",\"ticket\":7,\"writes\":[5,3],\"claims\":[{\"id\":"
    "\"000102030405060708090a0b0c0d0e0f\",\"state\":0,\"kind\":3,\"mode\":3,\"limit\":4,\"weight\":2,\"ticket\":7,"
    "\"held\":true,\"renewed\":true,\"detached\":false,\"term\":[9000,8000,6],\"holder\":[\"h\",\"p\",\"n%22\",1,2]}],"
    "\"mark\":{\"claim\":\"000102030405060708090a0b0c0d0e0f\",\"done\":true,\"tries\":1,\"fence\":6,\"term\":[3,2,1],"
    "\"holder\":[\"h\",\"p\",\"\",1,2],\"digest\":\"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\",\"result\":\"b2s\"}}";

static void the_format_is_stable(void **state)
{
    hf__record record = {.count = 0};
    char      *text;

    (void)state;
    assert_int_equal(hf__record_parse(&record, stored), HF_OK);
    assert_string_equal(record.name, "a\xff%");
    assert_string_equal(record.claims[0].holder.note, "n\"");
    assert_int_equal(record.claims[0].term.expires_us, 9000);
    assert_memory_equal(record.mark.result, "ok", 2);
    text = hf__record_format(&record);
    assert_string_equal(text, stored);
    free(text);
    hf__record_finish(&record);
}

static void the_size_of_a_claim_is_not_underestimated(void **state)
{
    hf__record       record = {.count = 0};
    hf__record_claim claim = {.limit = HF_LIMIT_MAX,
                              .weight = HF_LIMIT_MAX,
                              .ticket = INT64_MAX,
                              .term = {INT64_MAX, INT64_MAX, INT64_MAX},
                              .holder = {"\n", "\n", "\n", INT64_MAX, INT64_MAX}};
    char            *empty = hf__record_format(&record), *text;

    (void)state;
    assert_true(hf__record_append(&record, &claim));
    text = hf__record_format(&record);
    assert_in_range(strlen(text) - strlen(empty) + 1, 1, hf__record_claims_bytes(&record));
    free(text);
    free(empty);
    hf__record_finish(&record);
}

/* A text that is accepted must be one that the next client accepts too, after this one has written it back. */
static void damaged_texts_are_refused_or_harmless(void **state)
{
    static const char bytes[] = "-9%\"[}0e";
    int               refused = 0;

    (void)state;
    for (size_t i = 0; i < (sizeof stored - 1) * (sizeof bytes - 1); i++) {
        hf__record record = {.count = 0}, again = {.count = 0};
        char       damaged[sizeof stored], *text = NULL;
        memcpy(damaged, stored, sizeof stored);
        damaged[i / (sizeof bytes - 1)] = bytes[i % (sizeof bytes - 1)];
        if (hf__record_parse(&record, damaged) == HF_OK)
            assert_int_equal(hf__record_parse(&again, text = hf__record_format(&record)), HF_OK);
        else
            refused++;
        free(text);
        hf__record_finish(&record);
        hf__record_finish(&again);
    }
    assert_true(refused > 2000);
}

#define CROWD 100

/* Waiters on one record, without a server. */
typedef struct crowd {
    hf__record record;
    int64_t    since_ms[CROWD];
    int        processes;
    bool       fair;
} crowd;

static hf_verdict apply(crowd *c, int who, int verb)
{
    hf_store_env env = {.host = "host", .program = "program", .note = "", .pid = 1 + who % c->processes};
    hf_claim     claim = {.id = {{(unsigned char)(1 + who)}},
                          .kind = HF_KIND_MUTEX,
                          .mode = HF_MODE_EXCLUSIVE,
                          .fair = c->fair,
                          .weight = 1,
                          .lease_ms = 30000};
    hf_request   request = {.verb = verb, .claim = &claim, .attempt.queue = verb == HF_VERB_ATTEMPT};
    int64_t      now_us = true_us += HF_US_PER_MS;
    hf__change   change = {.env = &env,
                           .request = &request,
                           .record = c->record,
                           .at = {now_us, now_us, now_us, now_us, 0},
                           .since_ms = c->since_ms[who]};

    assert_int_equal(hf__change_apply(&change), HF_OK);
    c->record = change.record;
    c->since_ms[who] = change.polls ? change.since_ms : 0;
    return request.verdict;
}

static void gather(crowd *c)
{
    true_us = START_US;
    for (int who = 0; who < CROWD; who++)
        apply(c, who, HF_VERB_ATTEMPT);
}

static void threads_and_fair_waiters_all_have_a_place(void **state)
{
    crowd crowds[] = {{.processes = HF__CROWD_QUEUED_MAX}, {.processes = CROWD, .fair = true}};

    (void)state;
    for (int i = 0; i < 2; i++) {
        gather(&crowds[i]);
        for (int who = 0; who < CROWD; who++)
            assert_int_equal(apply(&crowds[i], who, HF_VERB_ATTEMPT).place, who);
        hf__record_finish(&crowds[i].record);
    }
}

static void only_the_head_of_a_slow_queue_watches(void **state)
{
    crowd c = {.processes = CROWD};

    (void)state;
    gather(&c);
    assert_int_equal(c.since_ms[HF__CROWD_QUEUED_MAX], 0);
    true_us += 5 * HF_US_PER_S;
    for (int who = 1; who < CROWD; who++) {
        assert_int_equal(apply(&c, who, HF_VERB_ATTEMPT).place, who <= HF__CROWD_QUEUED_MAX ? who : 0);
        assert_int_equal(c.since_ms[who] == 0, who <= 3);
    }
    hf__record_finish(&c.record);
}

/* Each holder queues again before anyone outside sees the free place. */
static void nobody_starves_outside_a_queue_that_stays_full(void **state)
{
    crowd c = {.processes = CROWD};
    int   grants[CROWD] = {0};

    (void)state;
    gather(&c);
    for (int turn = 0; turn < 3 * CROWD; turn++) {
        int holder = c.record.claims[0].id.bytes[0] - 1;
        grants[holder]++;
        apply(&c, holder, HF_VERB_RELEASE);
        for (int i = 0; i < CROWD; i++)
            apply(&c, (holder + 37 * i) % CROWD, HF_VERB_ATTEMPT);
        assert_true(c.record.count < CROWD / 2);
    }
    for (int who = 0; who < CROWD; who++)
        assert_true(grants[who] > 0);
    hf__record_finish(&c.record);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_proof_comes_early_or_very_late),
        cmocka_unit_test(a_token_of_a_second_can_be_attached_until_it_ends),
        cmocka_unit_test(the_format_is_stable),
        cmocka_unit_test(the_size_of_a_claim_is_not_underestimated),
        cmocka_unit_test(damaged_texts_are_refused_or_harmless),
        cmocka_unit_test(threads_and_fair_waiters_all_have_a_place),
        cmocka_unit_test(only_the_head_of_a_slow_queue_watches),
        cmocka_unit_test(nobody_starves_outside_a_queue_that_stays_full),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
