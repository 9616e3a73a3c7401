/* SPDX-License-Identifier: MIT */
/* Long queues, of which an operation reads only an excerpt. A list in memory says what the whole queue would answer. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fixture.h"

#define QUEUE_MAX 60
#define STEPS 1500
#define LIMIT 12 /* of the semaphore */
#define WRITER 1000000

static const char *folder;
static party      *client;
static hf_claim    claims[QUEUE_MAX]; /* in the order of the queue */
static int         count;
static unsigned    seed;

static int below(int bound)
{
    return rand_r(&seed) % bound;
}

static int64_t weight_of(const hf_claim *claim)
{
    if (claim->mode == HF_MODE_EXCLUSIVE)
        return WRITER;
    return claim->mode == HF_MODE_SHARED ? 1 : claim->weight;
}

static int holders(void)
{
    int64_t room = count > 0 && claims[0].kind == HF_KIND_SEMAPHORE ? LIMIT : WRITER;
    int     held = 0;

    while (held < count && (room -= weight_of(&claims[held])) >= 0)
        held++;
    return held;
}

static void check_attempt(int index)
{
    hf_verdict verdict = attempt(client, &claims[index], true);

    assert_int_equal(verdict.answer, index < holders() ? HF_GRANTED : HF_REFUSED);
    assert_int_equal(verdict.place, index < holders() ? 0 : index - holders() + 1);
}

static void join(const suite_kind *kind)
{
    hf_claim claim =
        kind == &kind_semaphore ? claim_counted("line", LIMIT, below(4) > 0 ? 1 : LIMIT) : claim_first(kind, "line");

    if (kind == &kind_rw)
        claim.mode = below(12) > 0 ? HF_MODE_SHARED : HF_MODE_EXCLUSIVE;
    claims[count++] = claim;
    check_attempt(count - 1);
}

static void forget(int index)
{
    memmove(&claims[index], &claims[index + 1], (size_t)(--count - index) * sizeof claims[0]);
}

/* Each waiter that enters is notified. So is the successor of a waiter that leaves, since it has a new blocker. */
static void leave(int index)
{
    int  held = holders();
    bool waited = index >= held;

    party_reset_notifications(client);
    assert_true(release(client, &claims[index]).found);
    forget(index);
    for (int i = held - !waited; i < count; i++)
        if (i < holders() || (waited && i == index))
            assert_int_equal(party_notifications(client, &claims[i]), 1);
}

static void downgrade(void)
{
    party_reset_notifications(client);
    assert_true(release_shared(client, &claims[0]).found);
    claims[0].mode = HF_MODE_SHARED;
    for (int i = 1; i < holders(); i++)
        assert_int_equal(party_notifications(client, &claims[i]), 1);
}

static void change_row(int index, const char *assignment)
{
    char text[200];

    snprintf(text, sizeof text, "UPDATE holdfast_claim SET %s WHERE ticket = %lld", assignment,
             (long long)claims[index].cookie);
    sql(folder, text);
}

static int setup(void **state)
{
    (void)state;
    folder = fresh_folder();
    client = open_url(url_in(folder, "l.db"));
    count = 0;
    seed = 1;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    while (count > 0)
        release(client, &claims[--count]);
    party_close(client);
    return 0;
}

static void random_operations_agree_with_the_whole_queue(void **state)
{
    const suite_kind *kinds[] = {&kind_mutex, &kind_rw, &kind_semaphore};

    (void)state;
    for (int k = 0; k < 3; k++) {
        for (int step = 0; step < STEPS; step++) {
            if (below(QUEUE_MAX) >= count)
                join(kinds[k]);
            else if (below(2) == 0)
                check_attempt(below(count));
            else if (kinds[k] == &kind_rw && claims[0].mode == HF_MODE_EXCLUSIVE && below(2) == 0)
                downgrade();
            else
                leave(below(2) == 0 ? 0 : below(count));
        }
        while (count > 0)
            leave(0);
    }
}

static void fill(void)
{
    while (count < QUEUE_MAX)
        join(&kind_mutex);
}

/* The first 40 claims are gone, except one that no excerpt for the next claim shows. */
static void nobody_passes_the_hidden_waiter(const char *assignment)
{
    fill();
    for (int i = 0; i < 40; i++)
        if (i != 20)
            change_row(i, assignment);
    assert_int_equal(attempt(client, &claims[40], true).answer, HF_REFUSED);
    assert_int_equal(attempt(client, &claims[20], true).answer, HF_GRANTED);
    release(client, &claims[20]);
    assert_int_equal(attempt(client, &claims[40], true).answer, HF_GRANTED);
}

static void expired_claims_let_nobody_pass_a_waiter(void **state)
{
    (void)state;
    nobody_passes_the_hidden_waiter("expires_us = 1");
}

static void dead_clients_let_nobody_pass_a_waiter(void **state)
{
    char assignment[100], fifo[PATH_MAX];

    (void)state;
    snprintf(fifo, sizeof fifo, "%s/l.db-clients/%032d", folder, 11);
    assert_int_equal(mkfifo(fifo, 0600), 0);
    struct stat made;
    assert_int_equal(stat(fifo, &made), 0);
    snprintf(assignment, sizeof assignment, "client = x'%032d', life_inode = %llu", 11,
             (unsigned long long)made.st_ino);
    nobody_passes_the_hidden_waiter(assignment);
}

/* Only an operation that read this row would remove it. */
static void a_hand_over_does_not_read_the_middle(void **state)
{
    (void)state;
    fill();
    change_row(30, "expires_us = 1");
    leave(0);
    check_attempt(0);
    join(&kind_mutex);
    change_row(29, "expires_us = 1 << 60");
    check_attempt(29);
}

static void a_waiter_that_has_lost_its_row_joins_at_the_end(void **state)
{
    (void)state;
    fill();
    hf_claim lost = claims[30];
    change_row(30, "name = x'00'");
    forget(30);
    claims[count++] = lost;
    check_attempt(count - 1);
    assert_true(claims[count - 1].cookie > claims[count - 2].cookie);
}

static void a_place_far_back_is_not_counted(void **state)
{
    hf_verdict verdict = {0};

    (void)state;
    for (int i = 0; i < 600; i++) {
        hf_claim claim = claim_first(&kind_mutex, "long");
        verdict = attempt(client, &claim, true);
        assert_true(verdict.place == i || (i > 500 && verdict.place == 0));
    }
    assert_int_equal(verdict.answer, HF_REFUSED);
    assert_int_equal(verdict.place, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(random_operations_agree_with_the_whole_queue, setup, teardown),
        cmocka_unit_test_setup_teardown(expired_claims_let_nobody_pass_a_waiter, setup, teardown),
        cmocka_unit_test_setup_teardown(dead_clients_let_nobody_pass_a_waiter, setup, teardown),
        cmocka_unit_test_setup_teardown(a_hand_over_does_not_read_the_middle, setup, teardown),
        cmocka_unit_test_setup_teardown(a_waiter_that_has_lost_its_row_joins_at_the_end, setup, teardown),
        cmocka_unit_test_setup_teardown(a_place_far_back_is_not_counted, setup, teardown),
    };

    fixture_folder();
    return cmocka_run_group_tests_name("sqlite, long queues", tests, NULL, NULL);
}
