/* SPDX-License-Identifier: MIT */
/* See term.h. */
#include "stores/kubernetes/record/term.h"

#include <sys/param.h>

#include "base/time/clock.h"

#define DRIFT_DIVISOR 100 /* the two clocks' rates differ by less than this fraction, as the core assumes */

hf__moment hf__moment_now(const hf__server_time *time, int64_t skew_ms)
{
    int64_t    now_us = hf__now_us(), wall_us = hf__wall_us();
    int64_t    least_us = now_us - time->received_us, most_us = now_us - time->sent_us;
    hf__moment at = {
        .now_us = now_us,
        .earliest_us = time->date_us + least_us - least_us / DRIFT_DIVISOR,
        .latest_us = time->date_us + HF_US_PER_S + most_us + most_us / DRIFT_DIVISOR,
        .skew_us = skew_ms * HF_US_PER_MS,
    };

    at.likely_us = MIN(MAX(wall_us, at.earliest_us), at.latest_us);
    return at;
}

hf__term hf__term_new(int64_t span_ms, const hf__moment *at)
{
    return (hf__term){hf__after_ms(at->latest_us, span_ms), hf__after_ms(at->likely_us, span_ms), span_ms, at->now_us};
}

void hf__term_extend(hf__term *term, int64_t span_ms, const hf__moment *at)
{
    hf__term fresh = hf__term_new(span_ms, at);
    int64_t  rest_ms = MIN(hf__term_at_most_ms(term, at), term->span_ms);

    term->expires_us = MAX(fresh.expires_us, term->expires_us + (term->expires_us < HF_NEVER_US));
    term->likely_us = MAX(fresh.likely_us, term->likely_us);
    term->span_ms = MAX(span_ms, rest_ms);
    if (term->seen_us != HF_NEVER_US)
        term->seen_us = at->now_us;
}

static int64_t ms_until_rounded_up(int64_t then_us, int64_t now_us)
{
    return then_us <= now_us ? 0 : (then_us - now_us - 1) / HF_US_PER_MS + 1;
}

int64_t hf__term_at_most_ms(const hf__term *term, const hf__moment *at)
{
    int64_t by_server_ms = ms_until_rounded_up(term->expires_us, at->earliest_us - at->skew_us);

    if (term->seen_us == HF_NEVER_US)
        return by_server_ms;
    return MIN(by_server_ms, ms_until_rounded_up(hf__after_ms(term->seen_us, term->span_ms), at->now_us));
}

int64_t hf__term_at_least_ms(const hf__term *term, const hf__moment *at)
{
    return MIN(hf__ms_until(term->expires_us, at->latest_us), hf__term_left_ms(term, at));
}

int64_t hf__term_left_ms(const hf__term *term, const hf__moment *at)
{
    int64_t left_ms = MIN(hf__ms_until(term->likely_us, at->likely_us), term->span_ms);

    left_ms = MIN(left_ms, hf__term_at_most_ms(term, at));
    return MAX(left_ms, 1);
}
