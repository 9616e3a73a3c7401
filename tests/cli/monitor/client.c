/* SPDX-License-Identifier: MIT */
/* hf_metrics(): its buffer, and its agreement with hf_stats(). test_metrics.py gives the text to a foreign parser. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>
#include <holdfast.h>

static char text[16384];

static int open_client(void **state)
{
    return hf_open((hf_client **)state, "memory:metrics", NULL, NULL);
}

static int close_client(void **state)
{
    return hf_close(*state, 0);
}

static double sample(const char *series)
{
    char line[128];

    snprintf(line, sizeof line, "\nholdfast_client_%s ", series);
    const char *at = strstr(text, line);
    assert_non_null(at);
    return strtod(at + strlen(line), NULL);
}

static void truncates_like_snprintf(void **state)
{
    int64_t length = hf_metrics(*state, NULL, 0);
    char    part[sizeof text];

    assert_int_equal(hf_metrics(*state, text, sizeof text), length);
    assert_int_equal(strlen(text), length);
    for (size_t size = 1; size <= (size_t)length + 1; size++) {
        part[size] = '!';
        assert_int_equal(hf_metrics(*state, part, size), length);
        assert_int_equal(strlen(part), size - 1);
        assert_int_equal(memcmp(part, text, size - 1), 0);
        assert_int_equal(part[size], '!');
    }
}

static void fits_the_documented_size_with_any_values(void **state)
{
    size_t longest = (size_t)hf_metrics(*state, text, sizeof text);

    for (const char *line = text; (line = strchr(line, '\n')) != NULL; line++)
        longest += strlen("18446744073709551615");
    assert_true(longest < sizeof text);
}

static void refuses_bad_arguments(void **state)
{
    strcpy(text, "old");
    assert_int_equal(hf_metrics(*state, NULL, 1), HF_EINVALID);
    assert_int_equal(hf_metrics(NULL, text, sizeof text), HF_EINVALID);
    assert_string_equal(text, "");
}

static void counts_what_happened(void **state)
{
    hf_snapshot stats = {.size = sizeof stats};
    hf_lock    *lock;
    char        bucket[64];

    assert_int_equal(hf_mutex(&lock, *state, "name", HF_OPTIONS(.owner = HF_OWNER_HANDLE), NULL), HF_OK);
    assert_int_equal(hf_acquire(lock, HF_NOWAIT, NULL, NULL), HF_OK);
    for (int i = 0; i < 3; i++)
        assert_int_equal(hf_acquire(lock, HF_NOWAIT, NULL, NULL), HF_BUSY);
    usleep(20000);
    assert_int_equal(hf_release(lock, NULL), HF_OK);
    assert_int_equal(hf_acquire(lock, HF_NOWAIT, NULL, NULL), HF_OK);
    hf_stats(*state, &stats);
    hf_metrics(*state, text, sizeof text);
    hf_free(lock);

    assert_true(sample("held") == 1 && sample("released_total") == 1 && sample("wait_seconds_count") == 2);
    assert_true(sample("acquires_total{outcome=\"acquired\"}") == 2);
    assert_true(sample("acquires_total{outcome=\"busy\"}") == 3);
    assert_int_equal((uint64_t)(sample("hold_seconds_sum") * 1e6 + 0.5), stats.held.sum_us);
    for (uint64_t bound_us = 128; bound_us <= 1 << 30; bound_us *= 2) {
        snprintf(bucket, sizeof bucket, "hold_seconds_bucket{le=\"%f\"}", (double)bound_us / 1e6);
        assert_true(sample(bucket) == (stats.held.sum_us < bound_us));
    }
}

static void counts_a_loss_that_only_the_release_finds(void **state)
{
    hf_client *other;
    hf_lock   *lock;

    assert_int_equal(hf_open(&other, "memory:metrics", NULL, NULL), HF_OK);
    assert_int_equal(hf_mutex(&lock, *state, "broken", NULL, NULL), HF_OK);
    assert_int_equal(hf_acquire(lock, HF_NOWAIT, NULL, NULL), HF_OK);
    assert_int_equal(hf_break(other, "broken", NULL, NULL, NULL), HF_OK);
    assert_int_equal(hf_release(lock, NULL), HF_LOST);
    hf_metrics(*state, text, sizeof text);
    hf_free(lock);
    hf_close(other, 0);
    assert_true(sample("lost_total") == 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(truncates_like_snprintf),
        cmocka_unit_test(fits_the_documented_size_with_any_values),
        cmocka_unit_test(refuses_bad_arguments),
        cmocka_unit_test(counts_what_happened),
        cmocka_unit_test(counts_a_loss_that_only_the_release_finds),
    };

    return cmocka_run_group_tests(tests, open_client, close_client);
}
