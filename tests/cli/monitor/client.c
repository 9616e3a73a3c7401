/* SPDX-License-Identifier: MIT */
/* hf_metrics(): its buffer, and its agreement with hf_stats(). test_metrics.py gives the text to a foreign parser. */
#include <pthread.h>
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

static void counts_each_other_outcome(void **state)
{
    hf_stop  stop = HF_STOP_INIT;
    hf_lock *lock, *permit, *stopped;

    assert_int_equal(hf_mutex(&lock, *state, "outcomes", nullptr, nullptr), HF_OK);
    assert_int_equal(hf_semaphore(&permit, *state, "outcomes", 2, nullptr, nullptr), HF_OK);
    assert_int_equal(hf_mutex(&stopped, *state, "stopped", nullptr, nullptr), HF_OK);
    hf_stop_request(&stop);
    for (int i = 0; i < 2; i++)
        assert_int_equal(hf_acquire(lock, HF_NOWAIT, nullptr, nullptr), HF_OK);
    for (int i = 0; i < 2; i++)
        assert_int_equal(hf_acquire(permit, HF_NOWAIT, nullptr, nullptr), HF_ECONFLICT);
    for (int i = 0; i < 3; i++)
        assert_int_equal(hf_acquire_stoppable(stopped, HF_FOREVER, &stop, nullptr, nullptr), HF_CANCELLED);
    hf_metrics(*state, text, sizeof text);
    hf_free(stopped);
    hf_free(permit);
    hf_free(lock);

    assert_true(sample("acquires_total{outcome=\"reentered\"}") == 1);
    assert_true(sample("acquires_total{outcome=\"failed\"}") == 2);
    assert_true(sample("acquires_total{outcome=\"cancelled\"}") == 3);
}

static void *acquire_and_release(void *lock)
{
    if (hf_acquire(lock, 60000, nullptr, nullptr) == HF_OK)
        hf_release(lock, nullptr);
    return nullptr;
}

static double sample_now(hf_client *client, const char *series)
{
    hf_metrics(client, text, sizeof text);
    return sample(series);
}

static void counts_the_notification_of_a_waiter(void **state)
{
    hf_client *other;
    hf_lock   *held, *awaited;
    pthread_t  waiter;

    assert_int_equal(hf_open(&other, "memory:metrics", nullptr, nullptr), HF_OK);
    assert_int_equal(hf_mutex(&held, *state, "awaited", nullptr, nullptr), HF_OK);
    assert_int_equal(hf_mutex(&awaited, other, "awaited", nullptr, nullptr), HF_OK);
    assert_true(sample_now(other, "notifications_total") == 0);
    /* In some rounds, the waiter may find the lock free before it listens. */
    for (int i = 1; i <= 100 && sample_now(other, "notifications_total") == 0; i++) {
        assert_int_equal(hf_acquire(held, HF_NOWAIT, nullptr, nullptr), HF_OK);
        assert_int_equal(pthread_create(&waiter, nullptr, acquire_and_release, awaited), 0);
        usleep(i * 5000);
        assert_int_equal(hf_release(held, nullptr), HF_OK);
        pthread_join(waiter, nullptr);
    }
    assert_true(sample_now(other, "notifications_total") > 0);
    hf_free(awaited);
    hf_free(held);
    hf_close(other, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(truncates_like_snprintf),
        cmocka_unit_test(fits_the_documented_size_with_any_values),
        cmocka_unit_test(refuses_bad_arguments),
        cmocka_unit_test(counts_what_happened),
        cmocka_unit_test(counts_a_loss_that_only_the_release_finds),
        cmocka_unit_test(counts_each_other_outcome),
        cmocka_unit_test(counts_the_notification_of_a_waiter),
    };

    return cmocka_run_group_tests(tests, open_client, close_client);
}
