/* SPDX-License-Identifier: MIT */
/* What a store reports to its caller: listings and findings. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/time/clock.h"
#include "stores/shared/findings.h"
#include "stores/shared/listing.h"
#include "stores/shared/name_window.h"

/* What the callbacks have received. They ask to stop after `left` more calls. */
typedef struct seen {
    char text[1000];
    int  left;
} seen;

__attribute__((format(printf, 2, 3))) static bool note(seen *s, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(s->text + strlen(s->text), sizeof s->text - strlen(s->text), format, args);
    va_end(args);
    return --s->left != 0;
}

static bool on_entry(const hf_entry *entry, void *arg)
{
    assert_int_equal(entry->held, entry->place == 0);
    return note(arg, "%.*s:%s@%d ", (int)entry->name_len, entry->name, entry->claim, (int)entry->place);
}

static bool on_mark(const hf_mark *mark, void *arg)
{
    return note(arg, "%.*s ", (int)mark->name_len, mark->name);
}

static bool on_finding(const hf_finding *finding, void *arg)
{
    return note(arg, "%d %s: %s\n", finding->severity, finding->topic, finding->text);
}

static hf_request request_for(seen *s)
{
    return (hf_request){.verb = HF_VERB_LIST, .list = {.each = on_entry, .each_mark = on_mark, .arg = s}};
}

/* The name's memory is gone before the delivery. */
static void add_claim(hf__listing *listing, const char *name, int mode, char id, int64_t order)
{
    char    *copy = strdup(name);
    hf_entry entry = {.name = copy, .name_len = strlen(name), .kind = HF_KIND_RW, .mode = mode, .claim = {id}};

    assert_non_null(hf__listing_add_claim(listing, &entry, order));
    memset(copy, '?', entry.name_len);
    free(copy);
}

static void add_mark(hf__listing *listing, const char *name)
{
    assert_non_null(hf__listing_add_mark(listing, &(hf_mark){.name = name, .name_len = strlen(name)}));
}

static void claims_come_by_name_and_place(void **state)
{
    seen        s = {.left = -1};
    hf_request  request = request_for(&s);
    hf__listing listing = {.items = NULL};

    (void)state;
    add_claim(&listing, "\xc3\xa4", HF_MODE_EXCLUSIVE, 'h', 1);
    add_claim(&listing, "ab", HF_MODE_EXCLUSIVE, 'g', 7);
    add_claim(&listing, "ab", HF_MODE_EXCLUSIVE, 'f', 7);
    add_claim(&listing, "a", HF_MODE_SHARED, 'b', INT64_MAX);
    add_claim(&listing, "a", HF_MODE_EXCLUSIVE, 'c', 30);
    add_claim(&listing, "a", HF_MODE_SHARED, 'd', 20);
    add_claim(&listing, "a", HF_MODE_SHARED, 'e', 10);
    hf__listing_find_holders(&listing);
    assert_int_equal(hf__listing_deliver(&listing, &request, HF_OK), HF_OK);
    assert_string_equal(s.text, "a:e@0 a:d@0 a:c@1 a:b@2 ab:f@0 ab:g@1 \xc3\xa4:h@0 ");
    assert_int_equal(listing.count, 0);
}

static void a_stop_lasts_beyond_its_page(void **state)
{
    static const char *const pages[][2] = {{"b", "a"}, {"d", "c"}, {"e", "f"}};
    seen                     s = {.left = 3};
    hf_request               request = request_for(&s);
    hf__listing              listing = {.items = NULL};

    (void)state;
    for (size_t i = 0; i < 3; i++) {
        add_mark(&listing, pages[i][0]);
        add_mark(&listing, pages[i][1]);
        assert_int_equal(hf__listing_deliver(&listing, &request, HF_OK), HF_OK);
        assert_int_equal(listing.stopped, i > 0);
    }
    assert_string_equal(s.text, "a b c ");
}

static void an_incomplete_page_is_not_delivered(void **state)
{
    seen        s = {.left = -1};
    hf_request  request = request_for(&s);
    hf__listing listing = {.items = NULL};

    (void)state;
    add_mark(&listing, "a");
    assert_int_equal(hf__listing_deliver(&listing, &request, HF_EUNREACHABLE), HF_EUNREACHABLE);
    add_mark(&listing, "b");
    listing.failed = true;
    assert_null(hf__listing_add_mark(&listing, &(hf_mark){.name = "c", .name_len = 1}));
    assert_int_equal(hf__listing_deliver(&listing, &request, HF_OK), HF_EEXHAUSTED);
    assert_string_equal(request.err.text, "out of memory after 1 entries of a listing");
    assert_string_equal(s.text, "");
}

static void findings_have_labels_and_stop(void **state)
{
    seen         s = {.left = 2};
    hf_request   request = {.verb = HF_VERB_CHECK, .check = {on_finding, &s}};
    hf__findings findings = hf__findings_of(&request);

    (void)state;
    hf__report(&findings, HF_FINE, "a", "%d", 1);
    findings.label = "host";
    findings.brief = true;
    hf__report(&findings, HF_FINE, "b", "%d", 2);
    hf__report(&findings, HF_DANGER, "c", "%d", 3);
    hf__report(&findings, HF_DANGER, "d", "%d", 4);
    assert_string_equal(s.text, "0 a: 1\n2 c: host: 3\n");
}

static void clocks_and_round_trips(void **state)
{
    static const struct {
        hf__clock_probes probes;
        const char      *risk, *text;
    } rows[] = {
        {{7, 100000, 250000, 1000000},
         "risk",
         "0 round trip: 100.00 ms, at worst 250.00 ms of 7\n"
         "0 clock: the server's clock is 1.000 s ahead of this machine's: leases use only the server's\n"},
        {{1, 100010, 100010, -1001000},
         "risk",
         "1 round trip: 100.01 ms, at worst 100.01 ms of 1: each acquire and each release takes one; choose leases "
         "much longer than that\n"
         "1 clock: the server's clock is 1.001 s behind this machine's: risk\n"},
        {{1, 50, 50, 60000000},
         NULL,
         "0 round trip: 0.05 ms, at worst 0.05 ms of 1\n"
         "0 clock: the server's clock is 60.000 s ahead of this machine's: leases use only the server's\n"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        seen         s = {.left = -1};
        hf_request   request = {.verb = HF_VERB_CHECK, .check = {on_finding, &s}};
        hf__findings findings = hf__findings_of(&request);
        hf__report_round_trip(&findings, &rows[i].probes);
        hf__report_clock(&findings, &rows[i].probes, rows[i].risk);
        assert_string_equal(s.text, rows[i].text);
    }
}

/* The times are hours, so a stall of this process does not matter. */
static void the_fastest_round_trip_tells_the_offset(void **state)
{
    const int64_t    hour_us = 3600 * HF_US_PER_S;
    hf__clock_probes probes = {.count = 0};

    (void)state;
    hf__clock_probes_add(&probes, hf__now_us() - 8 * hour_us, hf__wall_us());
    hf__clock_probes_add(&probes, hf__now_us() - 2 * hour_us, hf__wall_us() + 9 * hour_us);
    hf__clock_probes_add(&probes, hf__now_us() - 4 * hour_us, hf__wall_us());
    assert_int_equal(probes.count, 3);
    assert_int_equal(probes.best_us / hour_us, 2);
    assert_int_equal(probes.worst_us / hour_us, 8);
    assert_int_equal((probes.ahead_us + hour_us / 2) / hour_us, 10);
}

/* Each pass offers every name twice, in a scrambled order. */
static void a_window_yields_each_name_once_and_in_order(void **state)
{
    enum { NAMES = 1009, BUDGET = 5000 };
    hf__name_window window = {.budget = BUDGET};
    int             next = 0, passes = 0;
    char            name[16];

    (void)state;
    do {
        for (int i = 0; i < 2 * NAMES; i++) {
            snprintf(name, sizeof name, "%04d", i * 389 % NAMES);
            assert_true(hf__name_window_add(&window, name, 4, (uint32_t)(i * 389 % NAMES)));
            assert_in_range(window.used, 0, BUDGET);
        }
        hf__name_window_sort(&window);
        for (size_t i = 0; i < window.count; i++)
            assert_int_equal(window.names[i]->tag, next++);
        passes++;
    } while (hf__name_window_advance(&window));
    hf__name_window_finish(&window);
    assert_int_equal(next, NAMES);
    assert_in_range(passes, 9, 13);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(claims_come_by_name_and_place),
        cmocka_unit_test(a_stop_lasts_beyond_its_page),
        cmocka_unit_test(an_incomplete_page_is_not_delivered),
        cmocka_unit_test(a_window_yields_each_name_once_and_in_order),
        cmocka_unit_test(findings_have_labels_and_stop),
        cmocka_unit_test(clocks_and_round_trips),
        cmocka_unit_test(the_fastest_round_trip_tells_the_offset),
    };

    return cmocka_run_group_tests_name("reports", tests, NULL, NULL);
}
