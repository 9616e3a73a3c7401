/* SPDX-License-Identifier: MIT */
/* hf_once(), hf_complete(), hf_result(), and the listings of marks. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "suite.h"

#define CROWD 500
#define HOUR_MS 3600000

static void must_complete(hf_lock *lock, const char *result)
{
    hf_error err;

    assert_status_err(HF_OK, hf_complete(lock, result, strlen(result), &err), &err);
}

static void assert_result(hf_lock *lock, const char *expected)
{
    char result[32] = "";

    assert_int_equal(hf_result(lock, result, sizeof result - 1), strlen(expected));
    assert_string_equal(result, expected);
}

/* Returns the outcome of one acquire. If it is granted, the try fails. */
static int try_once(hf_client *client, const char *name, const hf_once_options *once)
{
    hf_lock *lock = must_once(client, name, once, NULL);
    int      status = hf_acquire(lock, WAIT_MS, NULL, NULL);

    hf_free(lock);
    return status;
}

static uint64_t requests_of(hf_client *client)
{
    return stats_of(client).attempts + stats_of(client).releases;
}

static void a_late_caller_gets_the_result_in_one_request(hf_client *a, hf_client *b)
{
    hf_lock *first = must_once(a, "report", NULL, HF_OPTIONS(.note = "the first"));
    hf_lock *late = must_once(b, "report", NULL, NULL);
    char     part[] = "....";
    hf_error err;

    must_acquire(first, WAIT_MS);
    must_complete(first, "42 rows");
    assert_int_equal(requests_of(a), 2);
    assert_int_equal(hf_result(late, NULL, 0), HF_EINVALID);
    assert_status(HF_DONE, hf_acquire(late, WAIT_MS, NULL, &err));
    assert_int_equal(requests_of(b), 1);
    assert_int_equal(err.holder.pid, getpid());
    assert_non_null(strstr(err.text, "(the first) at 20"));
    assert_in_range(err.holder.left_ms, 23 * HOUR_MS, 25 * HOUR_MS);
    assert_result(late, "42 rows");
    assert_int_equal(hf_result(late, part, 2), 7);
    assert_string_equal(part, "42..");
    assert_status(HF_NOT_OWNER, hf_complete(late, "", 0, NULL));
    assert_status(HF_DONE, hf_acquire(first, HF_NOWAIT, NULL, NULL));
    assert_claims(a, "report", 0, 0);
    hf_free(first);
    hf_free(late);
}

static void a_waiter_takes_over_after_a_failure(hf_client *a, hf_client *b)
{
    hf_lock *first = must_once(a, "retried", NULL, NULL), *second = must_once(b, "retried", NULL, NULL);
    acquirer waiter;

    must_acquire(first, HF_NOWAIT);
    assert_status(HF_BUSY, hf_acquire(second, HF_NOWAIT, NULL, NULL));
    acquirer_start(&waiter, second, WAIT_MS, -1);
    must_wait_for_waiters(b, "retried", 1);
    must_release(first);
    acquirer_join(&waiter);
    assert_status(HF_OK, waiter.status);
    must_complete(second, "second");
    assert_status(HF_DONE, hf_acquire(first, HF_NOWAIT, NULL, NULL));
    assert_result(first, "second");
    hf_free(first);
    hf_free(second);
}

/* With this lease, a waiter that is not notified sleeps beyond its wait. Database servers get a smaller crowd. */
static void every_waiter_learns_of_the_success(hf_client *a, hf_client *b)
{
    static acquirer   waiters[CROWD];
    const hf_options *options = HF_OPTIONS(.lease_ms = HOUR_MS);
    hf_lock          *first = must_once(a, "crowded", NULL, options);
    unsigned          count = store_is("memory:") || store_is("redis:") ? CROWD : CROWD / 20;

    must_acquire(first, WAIT_MS);
    for (unsigned i = 0; i < count; i++)
        acquirer_start(&waiters[i], must_once(i % 2 ? a : b, "crowded", NULL, options), 3 * WAIT_MS, 0);
    WAIT_UNTIL(stats_of(a).waiting + stats_of(b).waiting == count);
    must_complete(first, "shared");
    WAIT_UNTIL(stats_of(a).waiting + stats_of(b).waiting == 0);
    for (unsigned i = 0; i < count; i++) {
        acquirer_join(&waiters[i]);
        assert_status(HF_DONE, waiters[i].status);
        assert_result(waiters[i].lock, "shared");
        hf_free(waiters[i].lock);
    }
    assert_claims(a, "crowded", 0, 0);
    hf_free(first);
}

static void a_name_is_bound_to_its_request(hf_client *a, hf_client *b)
{
    hf_lock *first = must_once(a, "bound", FOR_A_DAY(.request = "pay 5"), NULL);
    hf_lock *other = must_once(a, "bound", FOR_A_DAY(.request = "pay 6"), NULL);

    must_acquire(first, WAIT_MS);
    assert_status(HF_MISMATCH, hf_acquire(other, PROMPT_MS, NULL, NULL));
    must_complete(first, "paid");
    assert_status(HF_MISMATCH, hf_acquire(other, HF_NOWAIT, NULL, NULL));
    assert_int_equal(hf_result(other, NULL, 0), HF_EINVALID);
    assert_status(HF_MISMATCH, try_once(b, "bound", NULL));
    assert_status(HF_MISMATCH, try_once(b, "bound", FOR_A_DAY(.request = "pay 5", .request_len = 6)));
    assert_status(HF_DONE, try_once(b, "bound", FOR_A_DAY(.request = "pay 50", .request_len = 5)));
    hf_free(first);
    hf_free(other);
}

static void tries_run_out_until_the_mark_is_forgotten(hf_client *a, hf_client *b)
{
    const hf_once_options *once = FOR_A_DAY(.tries = 2);

    assert_status(HF_OK, try_once(a, "failing", once));
    assert_status(HF_OK, try_once(b, "failing", once));
    assert_status(HF_GAVE_UP, try_once(a, "failing", once));
    assert_status(HF_OK, hf_break(b, "failing", NULL, NULL, NULL));
    assert_status(HF_GAVE_UP, try_once(a, "failing", once));
    assert_status(HF_OK, forget_mark(b, "failing", NULL));
    assert_status(HF_OK, try_once(a, "failing", once));
}

static void a_broken_grant_cannot_complete(hf_client *a, hf_client *b)
{
    hf_lock *lock = must_once(a, "broken-once", NULL, NULL);

    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_OK, hf_break(b, "broken-once", NULL, NULL, NULL));
    assert_status(HF_LOST, hf_complete(lock, "late", 4, NULL));
    assert_status(HF_OK, try_once(b, "broken-once", NULL));
    hf_free(lock);
}

/* Collects the last letters of the names "marks/?", and stops after two. */
static bool collect_two(const hf_mark *mark, void *letters)
{
    if (mark->name_len == 7 && memcmp(mark->name, "marks/", 6) == 0)
        strncat(letters, mark->name + 6, 1);
    return strlen(letters) < 2;
}

static void marks_are_listed_by_name(hf_client *a, hf_client *b)
{
    static const char *const names[] = {"marks/\xff", "marks/a", "marks/B"};
    char                     all[8] = "", one[8] = "";

    for (size_t i = 0; i < 3; i++)
        assert_status(HF_OK, try_once(a, names[i], FOR_A_DAY(.tries = 1)));
    assert_status(HF_OK, hf_list_marks(b, NULL, collect_two, all, NULL));
    assert_string_equal(all, "Ba");
    assert_status(HF_OK, hf_list_marks(b, "marks/", collect_two, one, NULL));
    assert_status(HF_OK, hf_list_marks(b, names[0], collect_two, one, NULL));
    assert_string_equal(one, "\xff");
}

#define SCANNED_SIZE 200

static bool note_name(char *text, const char *name, size_t len)
{
    snprintf(text + strlen(text), SCANNED_SIZE - strlen(text), "%.*s ", (int)len, name);
    return true;
}

static bool note_entry(const hf_entry *entry, void *text)
{
    return note_name(text, entry->name, entry->name_len);
}

static bool note_mark(const hf_mark *mark, void *text)
{
    return note_name(text, mark->name, mark->name_len);
}

static void assert_scanned(hf_client *client, const hf_scan_options *options, const char *expected)
{
    char claims[SCANNED_SIZE] = "", marks[SCANNED_SIZE] = "";

    assert_status(HF_OK, hf_scan(client, options, note_entry, claims, NULL));
    assert_status(HF_OK, hf_scan_marks(client, options, note_mark, marks, NULL));
    assert_string_equal(claims, expected);
    assert_string_equal(marks, expected);
}

/* The names have the special characters of SQL, of Redis's patterns and keys, and of a range's end. */
static void a_scan_selects_by_prefix_or_name(hf_client *a, hf_client *b)
{
    static const char *const names[] = {"scan", "scan/[*", "scan/%_", "scan/{a}b", "scan/\xff\xff", "scan0"};
    hf_lock                 *locks[sizeof names / sizeof names[0]];

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        locks[i] = must_once(a, names[i], FOR_A_DAY(.tries = 1), NULL);
        must_acquire(locks[i], WAIT_MS);
    }
    assert_scanned(b, HF_SCAN_OPTIONS(.prefix = "scan/"), "scan/%_ scan/[* scan/{a}b scan/\xff\xff ");
    assert_scanned(b, HF_SCAN_OPTIONS(.prefix = "scan/["), "scan/[* ");
    assert_scanned(b, HF_SCAN_OPTIONS(.prefix = "scan/%"), "scan/%_ ");
    assert_scanned(b, HF_SCAN_OPTIONS(.prefix = "scan/{a"), "scan/{a}b ");
    assert_scanned(b, HF_SCAN_OPTIONS(.prefix = "scan/\xff"), "scan/\xff\xff ");
    assert_scanned(b, HF_SCAN_OPTIONS(.prefix = "can"), "");
    assert_scanned(b, HF_SCAN_OPTIONS(.name = "scan"), "scan ");
    assert_status(HF_EINVALID, hf_scan(b, HF_SCAN_OPTIONS(.prefix = "a", .name = "a"), note_entry, NULL, NULL));
    assert_status(HF_EINVALID, hf_scan_marks(b, HF_SCAN_OPTIONS(.name = ""), note_mark, NULL, NULL));
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        hf_free(locks[i]);
}

static void record_status(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock;
    (void)grant;
    (void)err;
    *(int *)arg = status;
}

static void an_event_loop_completes_and_waits(hf_client *a, hf_client *b)
{
    hf_lock *first = must_once(a, "looped", NULL, NULL), *second = must_once(b, "looped", NULL, NULL);
    char     result[] = "copied";
    int      completed, acquired;

    must_acquire(first, HF_NOWAIT);
    assert_status(HF_OK, hf_acquire_start(second, WAIT_MS, record_status, &acquired));
    assert_status(HF_OK, hf_complete_start(first, result, strlen(result), record_status, &completed));
    result[0] = '?';
    WAIT_UNTIL(hf_dispatch(a) == 1);
    WAIT_UNTIL(hf_dispatch(b) == 1);
    assert_status(HF_OK, completed);
    assert_status(HF_DONE, acquired);
    assert_result(second, "copied");
    hf_free(first);
    hf_free(second);
}

static void bad_input_keeps_the_grant(hf_client *a, hf_client *b)
{
    static const char large[HF_RESULT_MAX + 1];
    hf_lock          *once = must_once(a, "careful", NULL, NULL), *mutex = must_mutex(b, "careful", NULL), *none;

    assert_status(HF_EINVALID, hf_once(&none, a, "n", HF_ONCE_OPTIONS(.keep_ms = 99), NULL, NULL));
    assert_status(HF_EINVALID, hf_once(&none, a, "n", NULL, NULL, NULL));
    assert_status(HF_EINVALID, hf_once(&none, a, "n", HF_ONCE_OPTIONS(.tries = 1), NULL, NULL));
    assert_status(HF_EINVALID, hf_once(&none, a, "n", FOR_A_DAY(.tries = -1), NULL, NULL));
    assert_status(HF_EINVALID, hf_once(&none, a, "n", FOR_A_DAY(.request_len = 1), NULL, NULL));
    assert_null(none);
    assert_status(HF_EUNSUPPORTED, hf_all(&none, (hf_lock *[]){mutex, once}, 2, NULL, NULL));
    assert_status(HF_EINVALID, hf_complete(mutex, "", 0, NULL));
    must_acquire(once, HF_NOWAIT);
    assert_status(HF_EINVALID, hf_complete(once, large, sizeof large, NULL));
    assert_status(HF_EINVALID, hf_complete(once, NULL, 1, NULL));
    assert_status(HF_EINVALID, hf_complete_start(once, "", 0, NULL, NULL));
    assert_status(HF_OK, hf_complete(once, NULL, 0, NULL));
    hf_free(once);
    hf_free(mutex);
}

static const struct CMUnitTest tests[] = {
    PAIR_CASE(a_late_caller_gets_the_result_in_one_request, probe_once),
    PAIR_CASE(a_waiter_takes_over_after_a_failure, probe_once),
    PAIR_CASE(every_waiter_learns_of_the_success, probe_once),
    PAIR_CASE(a_name_is_bound_to_its_request, probe_once),
    PAIR_CASE(tries_run_out_until_the_mark_is_forgotten, probe_once),
    PAIR_CASE(a_broken_grant_cannot_complete, probe_once),
    PAIR_CASE(marks_are_listed_by_name, probe_once),
    PAIR_CASE(a_scan_selects_by_prefix_or_name, probe_once),
    PAIR_CASE(an_event_loop_completes_and_waits, probe_once),
    PAIR_CASE(bad_input_keeps_the_grant, probe_once),
};

API_GROUP(group_once, "once", tests);
