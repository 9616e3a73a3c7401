/* SPDX-License-Identifier: MIT */
/* Runs the checker on constructed logs. It must find each kind of violation, and report no false ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "checker.h"

static record  records[64];
static size_t  log_count;
static int64_t next_grant;

static record *add(int type, int pid, int64_t at_us)
{
    record *r = &records[log_count++];

    *r = (record){.type = type, .pid = pid, .at_us = at_us};
    return r;
}

/* Adds a grant of name 0 with a lease of 1 s. The owner's number is the pid. */
static record *enter(int pid, int mode, int64_t at_us, int64_t fence)
{
    record *r = add(RECORD_ENTER, pid, at_us);

    r->grant = (uint64_t)++next_grant;
    r->owner = (uint64_t)pid;
    r->mode = mode;
    r->weight = 1;
    r->limit = 1;
    r->deadline_us = at_us + 1000000;
    r->fence = fence;
    r->left_ms = 1000;
    r->lease_ms = 1000;
    return r;
}

static record *of_grant(int type, const record *grant, int64_t at_us)
{
    record *r = add(type, grant->pid, at_us);

    r->grant = grant->grant;
    return r;
}

static verdicts check_log(void)
{
    verdicts v;

    checker_run(records, log_count, 250, &v, NULL);
    return v;
}

static int reset_log(void **state)
{
    (void)state;
    log_count = 0;
    next_grant = 0;
    return 0;
}

static void consecutive_grants_are_clean(void **state)
{
    (void)state;
    record *a = enter(1, RECORD_EXCLUSIVE, 100, 10);
    of_grant(RECORD_EXIT, a, 500);
    record *b = enter(2, RECORD_EXCLUSIVE, 500, 11);
    of_grant(RECORD_EXIT, b, 900);
    verdicts v = check_log();
    assert_true(checker_clean(&v));
    assert_int_equal(v.grants, 2);
    assert_true(v.median_validity > 0.99);
}

static void two_owners_at_once_are_found(void **state)
{
    (void)state;
    record *a = enter(1, RECORD_EXCLUSIVE, 100, 10);
    enter(2, RECORD_EXCLUSIVE, 499, 11);
    of_grant(RECORD_EXIT, a, 500);
    assert_int_equal(check_log().overlaps, 1);
}

static void a_holder_past_its_deadline_is_no_holder(void **state)
{
    (void)state;
    record *a = enter(1, RECORD_EXCLUSIVE, 100, 10);
    enter(2, RECORD_EXCLUSIVE, 1000100, 11);
    of_grant(RECORD_EXIT, a, 1500000);
    verdicts v = check_log();
    assert_int_equal(v.overlaps, 0);
}

static void an_extended_deadline_counts(void **state)
{
    (void)state;
    record *a = enter(1, RECORD_EXCLUSIVE, 100, 10);
    of_grant(RECORD_EXTENDED, a, 900000)->deadline_us = 1900000;
    enter(2, RECORD_EXCLUSIVE, 1000100, 11);
    assert_int_equal(check_log().overlaps, 1);
}

/* Three of five servers and three of five have one in common; five and three have three. */
static int overlaps_after(int votes_a, int votes_b, int wiped, int64_t wiped_at_us, int *excused)
{
    log_count = 0;
    enter(1, RECORD_EXCLUSIVE, 5000, 0);
    for (int i = 0; i < wiped; i++)
        add(RECORD_DATA_LOSS, 0, wiped_at_us)->name = i;
    if (wiped > 0)
        add(RECORD_DATA_LOSS, 0, wiped_at_us)->name = 0; /* a server counts only once */
    record *b = enter(2, RECORD_EXCLUSIVE, 9000, 0);
    records[0].votes = votes_a;
    b->votes = votes_b;
    records[0].servers = b->servers = 5;
    records[0].value = b->value = RECORD_FENCELESS;
    verdicts v = check_log();
    assert_int_equal(v.fence_errors, 0);
    assert_int_equal(v.overlaps + v.excused, 1);
    *excused = (int)v.excused;
    return (int)v.overlaps;
}

static void data_loss_on_all_common_servers_excuses_an_overlap(void **state)
{
    int excused;

    (void)state;
    assert_int_equal(overlaps_after(3, 3, 0, 7000, &excused), 1);
    assert_int_equal(overlaps_after(3, 3, 1, 7000, &excused), 0);
    assert_int_equal(excused, 1);
    assert_int_equal(overlaps_after(4, 3, 1, 7000, &excused), 1);
    assert_int_equal(overlaps_after(5, 3, 2, 7000, &excused), 1);
    assert_int_equal(overlaps_after(5, 3, 3, 7000, &excused), 0);
    assert_int_equal(overlaps_after(5, 5, 4, 7000, &excused), 1);
    assert_int_equal(overlaps_after(0, 4, 1, 7000, &excused), 1); /* 0 votes count as a bare majority */
    assert_int_equal(overlaps_after(3, 3, 1, 4999, &excused), 1); /* before either began */
    assert_int_equal(overlaps_after(3, 3, 1, 9001, &excused), 1); /* after the later entry */
}

static void a_harmless_data_loss_is_no_excuse(void **state)
{
    (void)state;
    record *a = enter(1, RECORD_EXCLUSIVE, 5000, 0);
    add(RECORD_DATA_LOSS, 0, 7000)->value = 1; /* a majority of the others has name 0 */
    record *b = enter(2, RECORD_EXCLUSIVE, 9000, 0);
    a->votes = b->votes = 3;
    a->servers = b->servers = 5;
    assert_int_equal(check_log().overlaps, 1);
    assert_true(check_log().fence_errors > 0); /* RECORD_FENCELESS is not set, and the fences are 0 */
    records[1].value = 2;
    assert_int_equal(check_log().overlaps, 0);
    assert_int_equal(check_log().excused, 1);
}

static void a_grant_ends_with_its_process(void **state)
{
    (void)state;
    enter(1, RECORD_EXCLUSIVE, 100, 10);
    add(RECORD_DEATH, 1, 5000);
    enter(2, RECORD_EXCLUSIVE, 5001, 11);
    verdicts v = check_log();
    assert_true(checker_clean(&v));
    assert_int_equal(v.deaths_held, 1);
}

static void the_death_of_another_process_is_no_excuse(void **state)
{
    (void)state;
    enter(1, RECORD_EXCLUSIVE, 100, 10);
    add(RECORD_DEATH, 3, 5000);
    enter(2, RECORD_EXCLUSIVE, 5001, 11);
    assert_int_equal(check_log().overlaps, 1);
}

static void readers_share_and_writers_do_not(void **state)
{
    (void)state;
    record *a = enter(1, RECORD_SHARED, 100, 10);
    record *b = enter(2, RECORD_SHARED, 200, 11);
    of_grant(RECORD_EXIT, a, 300);
    assert_int_equal(check_log().overlaps, 0);
    enter(3, RECORD_EXCLUSIVE, 310, 12);
    of_grant(RECORD_EXIT, b, 400);
    assert_int_equal(check_log().overlaps, 1);
}

static void one_owner_does_not_clash_with_itself(void **state)
{
    (void)state;
    enter(1, RECORD_EXCLUSIVE, 100, 10);
    enter(1, RECORD_SHARED, 200, 10)->value = RECORD_CONTINUES;
    verdicts v = check_log();
    assert_true(checker_clean(&v));
    assert_int_equal(v.grants, 1);
}

static void weights_sum_up_to_the_limit(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++) {
        record *r = enter(1, RECORD_COUNTED, 100 + i, 10 + i);
        r->limit = 5;
        r->weight = i == 2 ? 1 : 2;
    }
    assert_int_equal(check_log().overlaps, 0);
    record *r = enter(1, RECORD_COUNTED, 200, 20);
    r->limit = 5;
    assert_int_equal(check_log().overlaps, 1); /* permits of the same owner count too */
}

static void other_names_do_not_matter(void **state)
{
    (void)state;
    enter(1, RECORD_EXCLUSIVE, 100, 10);
    enter(2, RECORD_EXCLUSIVE, 200, 10)->name = 1;
    verdicts v = check_log();
    assert_true(checker_clean(&v));
}

static void a_fence_that_falls_is_found(void **state)
{
    (void)state;
    record *a = enter(1, RECORD_EXCLUSIVE, 100, 10);
    of_grant(RECORD_EXIT, a, 150);
    enter(2, RECORD_EXCLUSIVE, 200, 9);
    assert_int_equal(check_log().fence_errors, 1);
}

static void a_fence_given_twice_is_found(void **state)
{
    (void)state;
    record *a = enter(1, RECORD_COUNTED, 100, 10);
    a->limit = 2;
    enter(2, RECORD_COUNTED, 200, 10)->limit = 2;
    verdicts v = check_log();
    assert_int_equal(v.overlaps, 0);
    assert_int_equal(v.fence_errors, 1);
}

static void a_grant_without_a_fence_is_found(void **state)
{
    (void)state;
    enter(1, RECORD_EXCLUSIVE, 100, 0);
    assert_int_equal(check_log().fence_errors, 1);
}

static void a_read_fence_is_above_the_last_write_fence(void **state)
{
    (void)state;
    record *w = enter(1, RECORD_EXCLUSIVE, 100, 10);
    of_grant(RECORD_EXIT, w, 150);
    record *r1 = enter(2, RECORD_SHARED, 200, 12);
    record *r2 = enter(3, RECORD_SHARED, 201, 11); /* fences of readers may be in any order */
    of_grant(RECORD_EXIT, r1, 300);
    of_grant(RECORD_EXIT, r2, 300);
    assert_int_equal(check_log().fence_errors, 0);
    enter(4, RECORD_SHARED, 400, 9);
    assert_int_equal(check_log().fence_errors, 1);
}

static void more_time_than_the_lease_is_found(void **state)
{
    (void)state;
    enter(1, RECORD_EXCLUSIVE, 100, 10)->left_ms = 1001;
    assert_int_equal(check_log().overlong, 1);
}

static void an_exit_without_an_enter_is_found(void **state)
{
    (void)state;
    add(RECORD_EXIT, 1, 100)->grant = 77;
    assert_int_equal(check_log().bad_records, 1);
}

static void losses_are_classified(void **state)
{
    (void)state;
    record *own = enter(1, RECORD_EXCLUSIVE, 100, 10);
    record *other = enter(2, RECORD_EXCLUSIVE, 100, 20);
    record *fixed = enter(3, RECORD_EXCLUSIVE, 100, 30);
    record *unexplained = enter(4, RECORD_EXCLUSIVE, 3000000, 40);
    other->name = 1;
    fixed->name = 2;
    own->value = other->value = unexplained->value = RECORD_RENEWED;
    add(RECORD_STOP, 1, 200);
    add(RECORD_CONT, 1, 2000000);
    of_grant(RECORD_LOST, own, 2000001);
    of_grant(RECORD_LOST, other, 1500000);
    of_grant(RECORD_LOST, fixed, 1500000);
    of_grant(RECORD_LOST, unexplained, 4000001);
    verdicts v = check_log();
    assert_int_equal(v.lost, 4);
    assert_int_equal(v.lost_stopped, 1);
    assert_int_equal(v.lost_other_stopped, 1);
    assert_int_equal(v.lost_fixed, 1);
    assert_int_equal(v.lost_otherwise, 1);
    assert_int_equal(v.stops_held, 1);
}

/* A grant expires at 1,000,000 us and the next begins at 1,000,100. The callback runs `late_us` after that. */
static verdicts notified_after(int64_t late_us)
{
    record *a = enter(1, RECORD_EXCLUSIVE, 0, 10);

    enter(2, RECORD_EXCLUSIVE, 1000100, 11);
    of_grant(RECORD_NOTIFIED, a, 1000100 + late_us);
    of_grant(RECORD_EXIT, a, 9000000);
    of_grant(RECORD_LOST, a, 9000000);
    return check_log();
}

static void a_late_loss_notification_is_found(void **state)
{
    verdicts v = notified_after(-50);
    assert_int_equal(v.notified_late + v.notified_after_next, 0);
    assert_int_equal(v.notified, 1);
    reset_log(state);
    v = notified_after(200000);
    assert_int_equal(v.notified_late, 0);
    assert_int_equal(v.notified_after_next, 1);
    reset_log(state);
    v = notified_after(260000);
    assert_int_equal(v.notified_late, 1);
    assert_false(checker_clean(&v));
}

static void a_missing_loss_notification_is_found(void **state)
{
    (void)state;
    record *a = enter(1, RECORD_EXCLUSIVE, 0, 10);
    enter(2, RECORD_EXCLUSIVE, 1000100, 11);
    of_grant(RECORD_LOST, a, 1000050);
    of_grant(RECORD_EXIT, a, 1300000);
    assert_int_equal(check_log().notified_late, 1);
}

static void stopped_and_dead_holders_need_no_notification(void **state)
{
    add(RECORD_STOP, 1, 500000);
    add(RECORD_CONT, 1, 1900000);
    assert_int_equal(notified_after(900000).notified_late, 0);
    reset_log(state);
    record *a = enter(1, RECORD_EXCLUSIVE, 0, 10);
    enter(2, RECORD_EXCLUSIVE, 1000100, 11);
    of_grant(RECORD_LOST, a, 1000050);
    add(RECORD_DEATH, 1, 1300000);
    assert_int_equal(check_log().notified_late, 0);
}

/* A stall of 0.3 s excuses only a limited delay. */
static void a_stall_of_the_machine_excuses_a_delay(void **state)
{
    add(RECORD_LAG, 0, 1000000)->deadline_us = 1300000;
    assert_int_equal(notified_after(700000).notified_late, 0);
    reset_log(state);
    add(RECORD_LAG, 0, 1000000)->deadline_us = 1300000;
    assert_int_equal(notified_after(900000).notified_late, 1);
}

static void a_call_that_lasts_too_long_is_found(void **state)
{
    record *w = add(RECORD_SLOW_CALL, 1, 0);
    w->left_ms = 2000;
    w->deadline_us = 2900000;
    assert_int_equal(check_log().slow, 0);
    w->deadline_us = 3100000;
    verdicts v = check_log();
    assert_int_equal(v.slow, 1);
    assert_false(checker_clean(&v));
    add(RECORD_STOP, 2, 1000);
    assert_int_equal(check_log().slow, 1);
    add(RECORD_STOP, 1, 1000);
    assert_int_equal(check_log().slow, 0);
    (void)state;
}

/* Process 1 holds the name, and process 2 enters. At `from_us` the guarantee is briefly suspended for one pid (0:
 * all). */
static verdicts suspended_at(int suspended, int64_t from_us)
{
    enter(1, RECORD_EXCLUSIVE, 1000, 10);
    add(RECORD_SUSPEND, suspended, from_us);
    add(RECORD_RESUME, suspended, from_us + 10);
    enter(2, RECORD_EXCLUSIVE, 50000, 11);
    return check_log();
}

static void a_suspension_excuses_a_falling_fence(void **state)
{
    for (int suspended = 0; suspended < 2; suspended++) {
        reset_log(state);
        record *a = enter(1, RECORD_EXCLUSIVE, 1000, 10);
        of_grant(RECORD_EXIT, a, 2000);
        if (suspended)
            add(RECORD_SUSPEND, 0, 1500);
        enter(2, RECORD_EXCLUSIVE, 50000, 9);
        verdicts v = check_log();
        assert_int_equal(v.fence_errors, suspended ? 0 : 1);
        assert_int_equal(v.fences_excused, suspended ? 1 : 0);
    }
}

static void a_suspension_excuses_an_overlap_that_spans_it(void **state)
{
    verdicts v = suspended_at(0, 20000);
    assert_int_equal(v.overlaps, 0);
    assert_int_equal(v.excused, 1);
    reset_log(state);
    assert_int_equal(suspended_at(1, 20000).excused, 1);
    reset_log(state);
    assert_int_equal(suspended_at(2, 20000).overlaps, 1);
    reset_log(state);
    assert_int_equal(suspended_at(0, 60000).overlaps, 1);
    reset_log(state);
    assert_int_equal(suspended_at(0, 500).overlaps, 1);
}

static void a_clock_step_excuses_an_overlap_that_spans_it(void **state)
{
    for (int spans = 0; spans < 2; spans++) {
        reset_log(state);
        enter(1, RECORD_EXCLUSIVE, 1000, 10);
        add(RECORD_CLOCK, 0, spans ? 20000 : 60000)->deadline_us = spans ? 21000 : 61000;
        enter(2, RECORD_EXCLUSIVE, 50000, 11);
        verdicts v = check_log();
        assert_int_equal(v.overlaps, !spans);
        assert_int_equal(v.excused, spans);
        assert_int_equal(v.clock_set, 1);
        assert_int_equal(v.suspensions, 0);
    }
}

static void a_short_lease_is_found_unless_the_acquire_was_slow(void **state)
{
    for (int slow = 0; slow < 2; slow++) {
        reset_log(state);
        record *a = enter(1, RECORD_EXCLUSIVE, slow ? 870000 : 1000, 10);
        a->value = RECORD_WHOLE_LEASE;
        a->left_ms = 130;
        verdicts v = check_log();
        assert_int_equal(v.cut_short, !slow);
        assert_int_equal(checker_clean(&v), slow);
    }
}

static verdicts check_loss_after_stop(void **state, int64_t stop_us, int64_t lost_us)
{
    reset_log(state);
    record *a = enter(1, RECORD_EXCLUSIVE, 100, 10);
    a->value = RECORD_RENEWED | RECORD_WHOLE_LEASE | RECORD_ONLY_STALLS;
    add(RECORD_STOP, 1, lost_us - stop_us);
    add(RECORD_CONT, 1, lost_us);
    of_grant(RECORD_LOST, a, lost_us);
    return check_log();
}

static void only_a_long_stall_excuses_a_loss(void **state)
{
    assert_int_equal(check_loss_after_stop(state, 160000, 170000).cut_short, 1);
    assert_int_equal(check_loss_after_stop(state, 160000, 3000000).unrenewed, 1);
    verdicts v = check_loss_after_stop(state, 700000, 3000000);
    assert_true(checker_clean(&v));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(consecutive_grants_are_clean, reset_log),
        cmocka_unit_test_setup(two_owners_at_once_are_found, reset_log),
        cmocka_unit_test_setup(a_holder_past_its_deadline_is_no_holder, reset_log),
        cmocka_unit_test_setup(an_extended_deadline_counts, reset_log),
        cmocka_unit_test_setup(data_loss_on_all_common_servers_excuses_an_overlap, reset_log),
        cmocka_unit_test_setup(a_harmless_data_loss_is_no_excuse, reset_log),
        cmocka_unit_test_setup(a_grant_ends_with_its_process, reset_log),
        cmocka_unit_test_setup(the_death_of_another_process_is_no_excuse, reset_log),
        cmocka_unit_test_setup(readers_share_and_writers_do_not, reset_log),
        cmocka_unit_test_setup(one_owner_does_not_clash_with_itself, reset_log),
        cmocka_unit_test_setup(weights_sum_up_to_the_limit, reset_log),
        cmocka_unit_test_setup(other_names_do_not_matter, reset_log),
        cmocka_unit_test_setup(a_fence_that_falls_is_found, reset_log),
        cmocka_unit_test_setup(a_fence_given_twice_is_found, reset_log),
        cmocka_unit_test_setup(a_grant_without_a_fence_is_found, reset_log),
        cmocka_unit_test_setup(a_read_fence_is_above_the_last_write_fence, reset_log),
        cmocka_unit_test_setup(more_time_than_the_lease_is_found, reset_log),
        cmocka_unit_test_setup(an_exit_without_an_enter_is_found, reset_log),
        cmocka_unit_test_setup(a_short_lease_is_found_unless_the_acquire_was_slow, reset_log),
        cmocka_unit_test_setup(only_a_long_stall_excuses_a_loss, reset_log),
        cmocka_unit_test_setup(losses_are_classified, reset_log),
        cmocka_unit_test_setup(a_late_loss_notification_is_found, reset_log),
        cmocka_unit_test_setup(a_missing_loss_notification_is_found, reset_log),
        cmocka_unit_test_setup(stopped_and_dead_holders_need_no_notification, reset_log),
        cmocka_unit_test_setup(a_stall_of_the_machine_excuses_a_delay, reset_log),
        cmocka_unit_test_setup(a_call_that_lasts_too_long_is_found, reset_log),
        cmocka_unit_test_setup(a_suspension_excuses_a_falling_fence, reset_log),
        cmocka_unit_test_setup(a_suspension_excuses_an_overlap_that_spans_it, reset_log),
        cmocka_unit_test_setup(a_clock_step_excuses_an_overlap_that_spans_it, reset_log),
    };
    return cmocka_run_group_tests_name("checker", tests, NULL, NULL);
}
