/* SPDX-License-Identifier: MIT */
/* The rounds of an hf_all on a virtual clock. Each member has a queue that takes a fixed time. */
#include "core/machines/rounds.h"

#include <sys/param.h>

#include "base/time/clock.h"
#include "core/drivers/acquire_blocking.h"
#include "hooked_store.h"

#define MEMBERS_MAX 8
#define CALL_MS 600000
#define SERVER_TIMEOUT_MS 2000
#define END (-1)
#define QUEUES(...) ((const int64_t[]){__VA_ARGS__, END})

typedef struct call {
    hf_lock   *members[MEMBERS_MAX], *held[MEMBERS_MAX];
    int64_t    queue_ms[MEMBERS_MAX];
    hf__rounds rounds;
    int64_t    longest_hold_ms, total_hold_ms; /* of members, while the call waited */
} call;

static void begin(call *c, const int64_t queue_ms[], const hf_options *options)
{
    *c = (call){.rounds = {.members = c->members, .held = c->held, .bounds.until_us = HF_NEVER_US}};
    c->rounds.until_us = hf__after_ms(hf__now_us(), CALL_MS);
    for (size_t i = 0; queue_ms[i] != END; i++) {
        c->members[i] = must_mutex(hooked.client, (char[]){(char)('a' + i), '\0'}, options);
        c->queue_ms[i] = queue_ms[i];
        c->rounds.count++;
    }
    hf__rounds_begin(&c->rounds);
}

static int stand_in_queue(call *c, hf_lock *member, hf_error *err)
{
    const hf__rounds *r = &c->rounds;
    int64_t           queue_ms = c->queue_ms[hf_name(member)[0] - 'a'], waited_ms = MIN(queue_ms, r->wait_ms);

    hooked_pass(waited_ms);
    if (r->taken > 0) {
        c->total_hold_ms += waited_ms;
        c->longest_hold_ms = MAX(c->longest_hold_ms, hf__ms_until(hf__now_us(), r->granted_us));
    }
    hooked_pass(waited_ms == 0); /* even a try takes time */
    return waited_ms < queue_ms ? HF_BUSY : hf__acquire_blocking(member, HF_NOWAIT, &r->bounds, NULL, err);
}

static void step(call *c)
{
    hf__rounds *r = &c->rounds;
    hf_error    err = {0};

    if (r->step == HF__ROUNDS_PAUSE)
        hooked_pass(hf__ms_until(r->wake_us, hf__now_us()) + 1);
    for (size_t i = 0; r->step == HF__ROUNDS_ACQUIRE && i < r->batch_size; i++)
        hf__rounds_note(r, r->batch[i], stand_in_queue(c, r->batch[i], &err), &err);
    for (size_t i = 0; r->step == HF__ROUNDS_RELEASE && i < r->batch_size; i++)
        must_release(r->batch[i]);
    hf__rounds_advance(r);
}

static int finish(call *c)
{
    while (c->rounds.step != HF__ROUNDS_DONE)
        step(c);
    for (size_t i = 0; i < c->rounds.count; i++)
        hf_free(c->members[i]);
    return c->rounds.status;
}

static unsigned rounds_for(const int64_t queue_ms[])
{
    call c;

    begin(&c, queue_ms, NULL);
    assert_status(HF_OK, finish(&c));
    return c.rounds.round;
}

static void equal_queues_take_three_rounds(void **state)
{
    (void)state;
    assert_int_equal(rounds_for(QUEUES(2, 2)), 3);
    assert_int_equal(rounds_for(QUEUES(1900, 1900)), 3);
    assert_int_equal(rounds_for(QUEUES(0, 400, 400)), 3);
    assert_int_equal(rounds_for(QUEUES(200, 200, 200, 200, 200, 200, 200, 200)), 3);
}

static void a_pair_needs_only_one_short_queue(void **state)
{
    (void)state;
    for (int64_t ms = 1; ms < 60000; ms += ms / 4 + 1) {
        assert_in_range(rounds_for(QUEUES(ms, 1500)), 3, 5);
        assert_in_range(rounds_for(QUEUES(1500, ms)), 3, 5);
    }
}

static void very_unequal_queues_are_passed_in_the_end(void **state)
{
    (void)state;
    assert_in_range(rounds_for(QUEUES(900, 5, 900)), 3, 17);
    assert_in_range(rounds_for(QUEUES(5, 900, 900)), 3, 17);
    assert_in_range(rounds_for(QUEUES(5, 5, 900)), 3, 17);
}

static int64_t longest_hold_ms(const int64_t queue_ms[], const hf_options *options)
{
    call c;

    begin(&c, queue_ms, options);
    assert_status(HF_BUSY, finish(&c));
    return c.longest_hold_ms;
}

static void a_round_holds_members_for_a_limited_time(void **state)
{
    (void)state;
    assert_int_equal(longest_hold_ms(QUEUES(5000, 5000), NULL), SERVER_TIMEOUT_MS);
    assert_int_equal(longest_hold_ms(QUEUES(1500, 1500, 1500), NULL), SERVER_TIMEOUT_MS);
    assert_int_equal(longest_hold_ms(QUEUES(900, 900), HF_OPTIONS(.lease_ms = 3000)), 300);
    assert_int_equal(longest_hold_ms(QUEUES(900, 900), HF_OPTIONS(.max_hold_ms = 4000)), 400);
}

static void a_member_that_gets_stuck_costs_the_other_one_wait(void **state)
{
    (void)state;
    call c;

    begin(&c, QUEUES(100, 100), NULL);
    while (c.rounds.round < 3)
        step(&c);
    c.queue_ms[1] = INT64_MAX;
    assert_status(HF_BUSY, finish(&c));
    assert_in_range(c.total_hold_ms, 100, 200);
}

/* That is how a caller who nests the two locks makes them look. */
static void a_round_does_not_hold_a_quick_member_for_a_slow_one(void **state)
{
    (void)state;
    call c;

    begin(&c, QUEUES(20, 500), NULL);
    assert_status(HF_OK, finish(&c));
    assert_int_equal(c.total_hold_ms, 20);
}

static int fair_attempts;

static void count_fair_attempts(hf_request *request)
{
    fair_attempts += request->verb == HF_VERB_ATTEMPT && request->claim->fair;
    hooked_execute(request);
}

static void only_a_wait_with_held_members_is_made_fair(void **state)
{
    (void)state;
    hooked.hook = count_fair_attempts;
    rounds_for(QUEUES(100, 100));
    assert_int_equal(fair_attempts, 1);
    hooked_reopen_without(HF_CAP_FIFO | HF_CAP_FAIR);
    rounds_for(QUEUES(100, 100));
    assert_int_equal(fair_attempts, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        HOOKED_TEST(equal_queues_take_three_rounds),
        HOOKED_TEST(a_pair_needs_only_one_short_queue),
        HOOKED_TEST(very_unequal_queues_are_passed_in_the_end),
        HOOKED_TEST(a_round_holds_members_for_a_limited_time),
        HOOKED_TEST(a_member_that_gets_stuck_costs_the_other_one_wait),
        HOOKED_TEST(a_round_does_not_hold_a_quick_member_for_a_slow_one),
        HOOKED_TEST(only_a_wait_with_held_members_is_made_fair),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
