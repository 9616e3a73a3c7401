/* SPDX-License-Identifier: MIT */
/* The pauses, the rate limit and the timer of staleness, at given times. */
#include "stores/redis/net/reconnect.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/time/clock.h"

static int64_t at_ms(int64_t ms)
{
    return (10000 + ms) * HF_US_PER_MS;
}

static void pauses_double_up_to_their_limit(void **state)
{
    hf__reconnect reconnect = {0};

    (void)state;
    for (int i = 0; i < 100; i++) {
        int64_t ms = i < 5 ? 250 << i : 5000;

        hf__reconnect_back_off(&reconnect, 250, 5000, at_ms(0));
        assert_in_range(reconnect.pause_us, at_ms(ms / 2), at_ms(ms));
    }
    hf__reconnect_reset(&reconnect);
    assert_int_equal(reconnect.pause_us, 0);
    hf__reconnect_back_off(&reconnect, 250, 5000, at_ms(0));
    assert_in_range(reconnect.pause_us, at_ms(125), at_ms(250));
}

static void a_burst_of_three_is_followed_by_ten_per_second(void **state)
{
    hf__reconnect reconnect = {0};

    (void)state;
    for (int i = 0; i < 3; i++) {
        assert_true(hf__reconnect_allowed_us(&reconnect) <= at_ms(0));
        hf__reconnect_count_attempt(&reconnect, at_ms(0));
    }
    for (int64_t ms = 100; ms <= 1000; ms += 100) {
        assert_int_equal(hf__reconnect_allowed_us(&reconnect), at_ms(ms));
        hf__reconnect_count_attempt(&reconnect, at_ms(ms));
    }
    hf__reconnect_reset(&reconnect);
    assert_true(hf__reconnect_allowed_us(&reconnect) <= 0);
}

static void silence_makes_the_endpoint_stale_again_and_again(void **state)
{
    hf__reconnect reconnect = {0};

    (void)state;
    assert_false(hf__reconnect_take_stale(&reconnect, at_ms(0), at_ms(499)));
    assert_true(hf__reconnect_take_stale(&reconnect, at_ms(0), at_ms(500)));
    assert_false(hf__reconnect_take_stale(&reconnect, at_ms(0), at_ms(749)));
    assert_true(hf__reconnect_take_stale(&reconnect, at_ms(0), at_ms(750)));
    assert_int_equal(hf__reconnect_stale_us(&reconnect, HF_NEVER_US), HF_NEVER_US);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pauses_double_up_to_their_limit),
        cmocka_unit_test(a_burst_of_three_is_followed_by_ten_per_second),
        cmocka_unit_test(silence_makes_the_endpoint_stale_again_and_again),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
