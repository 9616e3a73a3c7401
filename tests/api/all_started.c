/* SPDX-License-Identifier: MIT */
/* hf_all in an event loop. */
#include <poll.h>

#include "suite.h"

#define CROWD 400 /* so many that the pauses between their rounds cannot keep them apart */
#define CROWD_ON_A_SERVER 60
#define CROWD_WAIT_MS 90000

typedef struct pair {
    hf_lock *members[2], *all;
    int      calls, status;
    bool     has_grant;
} pair;

static pair pair_of(hf_client *one, const char *first, hf_client *other, const char *second)
{
    pair p = {.members = {must_mutex(one, first, NULL), must_mutex(other, second, NULL)}};

    assert_status(HF_OK, hf_all(&p.all, p.members, 2, NULL, NULL));
    return p;
}

static void pair_free(pair *p)
{
    hf_free_start(p->all);
    hf_free_start(p->members[0]);
    hf_free_start(p->members[1]);
}

static void record(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    pair *p = arg;

    assert_ptr_equal(lock, p->all);
    assert_int_equal(err != NULL ? err->status : HF_OK, status);
    p->calls++;
    p->status = status;
    p->has_grant = grant != NULL && grant->left_ms > 0;
}

static int outcome_of(hf_client *client, pair *p)
{
    assert_int_equal(poll(&(struct pollfd){.fd = hf_fd(client), .events = POLLIN}, 1, WAIT_MS), 1);
    assert_int_equal(hf_dispatch(client), 1);
    return p->status;
}

static hf_lock *take(hf_client *client, const char *name)
{
    hf_lock *lock = must_mutex(client, name, HF_OPTIONS(.owner = HF_OWNER_HANDLE));

    must_acquire(lock, WAIT_MS);
    return lock;
}

static void it_waits_without_a_member_and_then_holds_all(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *taken = take(client, "wait/2");
    pair       p = pair_of(client, "wait/1", other, "wait/2");

    assert_status(HF_OK, hf_acquire_start(p.all, HF_NOWAIT, record, &p));
    assert_status(HF_BUSY, outcome_of(client, &p));
    assert_status(HF_OK, hf_acquire_start(p.all, HF_FOREVER, record, &p));
    must_wait_for_waiters(other, "wait/2", 1);
    must_reach(client, "wait/1", 0, 0);
    hf_free(taken);
    assert_status(HF_OK, outcome_of(client, &p));
    assert_true(p.has_grant && hf_left(p.all) > 0);
    assert_status(HF_EUNSUPPORTED, hf_downgrade_start(p.all, record, &p));
    assert_status(HF_OK, hf_release_start(p.all, record, &p));
    assert_status(HF_OK, outcome_of(client, &p));
    assert_false(p.has_grant);
    assert_claims(client, NULL, 0, 0);
    assert_status(HF_OK, hf_release_start(p.all, record, &p));
    assert_status(HF_NOT_OWNER, outcome_of(client, &p));
    pair_free(&p);
    must_close(other);
    must_close(client);
}

static void a_release_reports_a_lost_member(void **state)
{
    (void)state;
    hf_client *client = open_client();
    pair       p = pair_of(client, "lost/1", client, "lost/2");

    must_acquire(p.all, WAIT_MS);
    assert_status(HF_OK, hf_break(client, "lost/1", NULL, NULL, NULL));
    assert_status(HF_OK, hf_release_start(p.all, record, &p));
    assert_status(HF_LOST, outcome_of(client, &p));
    assert_claims(client, NULL, 0, 0);
    pair_free(&p);
    must_close(client);
}

static void a_failed_round_keeps_no_member_for_its_min_hold(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *taken = take(client, "kept/2");
    pair       p = {.members = {must_mutex(client, "kept/1", HF_OPTIONS(.min_hold_ms = 10000)),
                                must_mutex(client, "kept/2", NULL)}};

    assert_status(HF_OK, hf_all(&p.all, p.members, 2, NULL, NULL));
    assert_status(HF_BUSY, hf_acquire(p.all, HF_NOWAIT, NULL, NULL));
    assert_claims(client, "kept/1", 0, 0);
    assert_status(HF_OK, hf_acquire_start(p.all, HF_NOWAIT, record, &p));
    assert_status(HF_BUSY, outcome_of(client, &p));
    assert_claims(client, "kept/1", 0, 0);
    hf_free(taken);
    must_acquire(p.all, WAIT_MS);
    assert_status(HF_OK, hf_release(p.all, NULL));
    assert_claims(client, "kept/1", 1, 0);
    assert_status(HF_OK, hf_break(client, "kept/1", NULL, NULL, NULL));
    pair_free(&p);
    must_close(client);
}

static void a_member_that_was_held_before_a_failed_round_keeps_its_min_hold(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *taken = take(client, "before/2");
    pair       p = {.members = {must_mutex(client, "before/1", HF_OPTIONS(.min_hold_ms = 10000)),
                                must_mutex(client, "before/2", NULL)}};

    assert_status(HF_OK, hf_all(&p.all, p.members, 2, NULL, NULL));
    must_acquire(p.members[0], WAIT_MS);
    assert_status(HF_BUSY, hf_acquire(p.all, HF_NOWAIT, NULL, NULL));
    assert_status(HF_OK, hf_release(p.members[0], NULL));
    assert_claims(client, "before/1", 1, 0);
    assert_status(HF_OK, hf_break(client, "before/1", NULL, NULL, NULL));
    hf_free(taken);
    pair_free(&p);
    must_close(client);
}

static void transfer(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)grant;
    assert_status_err(HF_OK, status, err);
    assert_status(HF_OK, hf_release_start(lock, record, arg));
}

static void transfers_in_opposite_orders_all_succeed(void **state)
{
    (void)state;
    static const char *const accounts[] = {"transfer/a", "transfer/b", "transfer/c"};
    hf_client               *clients[] = {open_client(), open_client()};
    pair                     pairs[CROWD];
    int                      count = store_is("sqlite:") ? CROWD : CROWD_ON_A_SERVER;

    for (int i = 0; i < count; i++) {
        pairs[i] = pair_of(clients[i % 2], accounts[i % 3], clients[i % 2], accounts[(i + 1 + i % 2) % 3]);
        assert_status(HF_OK, hf_acquire_start(pairs[i].all, CROWD_WAIT_MS, transfer, &pairs[i]));
    }
    for (int i = 0; i < count; i++) {
        for (; pairs[i].calls == 0; sleep_ms(2))
            assert_true(hf_dispatch(clients[0]) >= 0 && hf_dispatch(clients[1]) >= 0);
        assert_status(HF_OK, pairs[i].status);
        pair_free(&pairs[i]);
    }
    must_close(clients[0]);
    must_close(clients[1]);
}

/* The two handles of one name exclude each other, so the acquire is mostly in a pause. */
static void a_timeout_a_cancel_a_stop_and_a_free_end_the_rounds(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_stop    stop = HF_STOP_INIT;
    pair       p = pair_of(client, "rounds", client, "rounds");

    assert_status(HF_OK, hf_acquire_start(p.all, 200, record, &p));
    assert_status(HF_BUSY, outcome_of(client, &p));
    assert_status(HF_OK, hf_acquire_start(p.all, HF_FOREVER, record, &p));
    hf_cancel(p.all);
    assert_status(HF_CANCELLED, outcome_of(client, &p));
    assert_status(HF_OK, hf_acquire_stoppable_start(p.all, HF_FOREVER, &stop, record, &p));
    sleep_ms(50);
    hf_stop_request(&stop);
    assert_status(HF_CANCELLED, outcome_of(client, &p));
    assert_status(HF_OK, hf_acquire_start(p.all, HF_FOREVER, record, &p));
    sleep_ms(50);
    pair_free(&p);
    assert_claims(client, NULL, 0, 0);
    must_close(client);
    assert_int_equal(p.calls, 3);
}

static void closing_either_client_ends_the_wait(void **state)
{
    (void)state;
    hf_client *rival = open_client();
    hf_lock   *taken = take(rival, "close/2");

    for (int closed = 0; closed < 2; closed++) {
        hf_client *clients[] = {open_client(), open_client()};
        pair       p = pair_of(clients[0], "close/1", clients[1], "close/2");

        assert_status(HF_OK, hf_acquire_start(p.all, HF_FOREVER, record, &p));
        must_wait_for_waiters(clients[1], "close/2", 1);
        must_close(clients[closed]);
        assert_status(HF_ECLOSED, closed == 0 ? p.status : outcome_of(clients[0], &p));
        pair_free(&p);
        must_close(clients[1 - closed]);
    }
    hf_free(taken);
    assert_claims(rival, NULL, 0, 0);
    must_close(rival);
}

static void a_member_that_is_listed_twice_is_refused(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *member = must_mutex(client, "twice", NULL), *all;

    assert_status(HF_OK, hf_all(&all, (hf_lock *[]){member, member}, 2, NULL, NULL));
    assert_status(HF_EINVALID, hf_acquire_start(all, HF_FOREVER, record, NULL));
    hf_free(all);
    hf_free(member);
    must_close(client);
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(it_waits_without_a_member_and_then_holds_all),
    cmocka_unit_test(a_release_reports_a_lost_member),
    cmocka_unit_test(a_failed_round_keeps_no_member_for_its_min_hold),
    cmocka_unit_test(a_member_that_was_held_before_a_failed_round_keeps_its_min_hold),
    cmocka_unit_test(transfers_in_opposite_orders_all_succeed),
    cmocka_unit_test(a_timeout_a_cancel_a_stop_and_a_free_end_the_rounds),
    cmocka_unit_test(closing_either_client_ends_the_wait),
    cmocka_unit_test(a_member_that_is_listed_twice_is_refused),
};
API_GROUP(group_all_started, "all_started", tests);
