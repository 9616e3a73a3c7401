/* SPDX-License-Identifier: MIT */
/* Each figure appears under its own name in the text. The linker replaces the sources of the figures. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/apitest.h"

#include <holdfast/admin.h>

int fake_stats(hf_client *client, hf_snapshot *snapshot) __asm__("__wrap_hf_stats");
int fake_prefix_stats(hf_client *client, hf_prefix_waits rows[], size_t capacity) __asm__("__wrap_hf_prefix_stats");
int fake_process_stats(hf_process_snapshot *snapshot) __asm__("__wrap_hf_process_stats");

static char text[1 << 16];

int fake_stats(hf_client *, hf_snapshot *snapshot)
{
    *snapshot = (hf_snapshot){.holds = 1,
                              .waiting = 2,
                              .unanswered = 3,
                              .unconfirmed = 4,
                              .undelivered = 5,
                              .acquired = 6,
                              .reentered = 7,
                              .busy = 8,
                              .cancelled = 9,
                              .failed = 10,
                              .released = 11,
                              .lost = 12,
                              .renewed = 13,
                              .attempts = 14,
                              .releases = 15,
                              .renewals = 16,
                              .unrecorded = 17,
                              .server_errors = 18,
                              .news = 19,
                              .waited = {.count = 20, .sum_us = 21'000'000},
                              .held = {.count = 22, .sum_us = 23'000'000},
                              .lingers_ms = 1500};
    return HF_OK;
}

int fake_prefix_stats(hf_client *, hf_prefix_waits rows[], size_t)
{
    rows[0] = (hf_prefix_waits){.label = "order", .waiting = 1, .waits = 2, .waited_us = 3'000'000};
    return 1;
}

int fake_process_stats(hf_process_snapshot *snapshot)
{
    *snapshot = (hf_process_snapshot){
        .committed = 1, .repeated = 2, .stale = 3, .busy = 4, .retried = 5, .unknown = 6, .failed = 7, .take_overs = 8};
    return HF_OK;
}

static void must_show(const char *series, double value)
{
    char start[128];

    snprintf(start, sizeof start, "\nholdfast_client_%s ", series);
    const char *at = strstr(text, start);
    if (at == nullptr || strtod(at + strlen(start), nullptr) != value)
        fail_msg("%s is not %g in\n%s", series, value, text);
}

/* The series stand in the order of the values above. */
static void must_show_sum_of(int clients)
{
    static const char *const series[] = {"held",
                                         "waiting",
                                         "unanswered_acquires",
                                         "unconfirmed_acquires",
                                         "undelivered_releases",
                                         "acquires_total{outcome=\"acquired\"}",
                                         "acquires_total{outcome=\"reentered\"}",
                                         "acquires_total{outcome=\"busy\"}",
                                         "acquires_total{outcome=\"cancelled\"}",
                                         "acquires_total{outcome=\"failed\"}",
                                         "released_total",
                                         "lost_total",
                                         "renewed_total",
                                         "requests_total{operation=\"attempt\"}",
                                         "requests_total{operation=\"release\"}",
                                         "requests_total{operation=\"renew\"}",
                                         "unrecorded_total",
                                         "request_errors_total",
                                         "notifications_total",
                                         "wait_seconds_count",
                                         "wait_seconds_sum",
                                         "hold_seconds_count",
                                         "hold_seconds_sum",
                                         nullptr};

    for (int i = 0; series[i] != nullptr; i++)
        must_show(series[i], clients * (i + 1));
    must_show("linger_seconds", 1.5); /* the longest, and no sum */
}

static void the_text_of_a_client_has_each_figure(void **)
{
    assert_in_range(hf_metrics(nullptr, text, sizeof text), 1, sizeof text - 1);
    must_show_sum_of(1);
}

static void the_text_of_a_process_has_each_sum(void **)
{
    assert_in_range(hf_process_metrics((hf_client *[2]){}, 2, text, sizeof text), 1, sizeof text - 1);
    must_show_sum_of(2);
    must_show("prefix_waiting{prefix=\"order\"}", 3); /* the transaction locks are the third source */
    must_show("prefix_waits_total{prefix=\"order\"}", 6);
    must_show("prefix_wait_seconds_total{prefix=\"order\"}", 9);
    must_show("transactions_total{outcome=\"committed\"}", 1);
    must_show("transactions_total{outcome=\"repeated\"}", 2);
    must_show("transactions_total{outcome=\"stale\"}", 3);
    must_show("transactions_total{outcome=\"busy\"}", 4);
    must_show("transactions_total{outcome=\"retried\"}", 5);
    must_show("transactions_total{outcome=\"unknown\"}", 6);
    must_show("transactions_total{outcome=\"failed\"}", 7);
    must_show("take_overs_total", 8);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_text_of_a_client_has_each_figure),
        cmocka_unit_test(the_text_of_a_process_has_each_sum),
    };

    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
