/* SPDX-License-Identifier: MIT */
/*
 * The engine in stores/database, tested through the store interface: late attempts, the uncontended fast path, the
 * sweep, the order of requests, and binary names.
 */
#include <stdio.h>
#include <string.h>

#include "base/time/clock.h"
#include "internals.h"
#include "stores/conformance/suite.h"
#include "stores/sql/server/admin/sweep.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/database.h"
#include "stores/sql/server/driver/statements.h"

static suite_spec spec;
static party     *a, *b;

static void submit(party *p, hf_request *request)
{
    const hf_store_ops *ops = party_store(p)->ops;

    if (request->not_after_us == 0)
        request->not_after_us = ops->clock_us(party_store(p)) + 10 * HF_US_PER_S;
    party_request(p, request);
}

static void sweep_all(party *p)
{
    hf__db      *db = (hf__db *)party_store(p);
    int64_t      deadline_us = hf__after_ms(hf__now_us(), 10000);
    hf__db_conn *conn;
    hf__batch    batch;

    assert_int_equal(hf__db_checkout(db, HF__POOL_ANY, deadline_us, &conn, &batch, NULL), HF_OK);
    assert_int_equal(hf__db_sweep(db, conn, -HF_US_PER_S, -HF_US_PER_S, deadline_us, NULL), HF_OK);
    hf__db_checkin(db, conn, &batch);
}

static int64_t count(party *p, const char *sql)
{
    hf__db      *db = (hf__db *)party_store(p);
    int64_t      deadline_us = hf__after_ms(hf__now_us(), 10000);
    hf__db_conn *conn;
    hf__batch    batch;
    char         text[64];

    assert_int_equal(hf__db_checkout(db, HF__POOL_ANY, deadline_us, &conn, &batch, NULL), HF_OK);
    assert_int_equal(hf__db_query(db, conn, sql, text, sizeof text, deadline_us, NULL), HF_OK);
    hf__db_checkin(db, conn, &batch);
    return strtoll(text, NULL, 10);
}

/* Ends the lease of the claim with this ticket. */
static void expire(int64_t ticket)
{
    char sql[100];

    snprintf(sql, sizeof sql, "UPDATE holdfast_claim SET expires_us=1 WHERE ticket=%lld", (long long)ticket);
    count(b, sql);
}

/* A delayed attempt arrives after its claim was released (rule 3 of <holdfast/store.h>). */
static void an_attempt_after_its_release_is_refused(void **state)
{
    hf_claim   one = claim_first(&kind_mutex, "late:release"), two = claim_first(&kind_mutex, "late:release");
    hf_request gone = {.verb = HF_VERB_RELEASE, .claim = &one, .release.unanswered = true};
    hf_request late = {.verb = HF_VERB_ATTEMPT, .claim = &one, .attempt.queue = true};

    (void)state;
    submit(a, &gone);
    assert_int_equal(gone.status, HF_OK);
    assert_false(gone.verdict.found);
    late.not_after_us = gone.not_after_us;
    submit(a, &late);
    assert_int_equal(late.status, HF_EUNREACHABLE);
    assert_holds(b, "late:release", 0, 0);
    must_grant(b, &two); /* the tombstone blocks no other claim */
    assert_true(release(b, &two).found);
}

/* The same, but the first attempt was granted and its reply was lost. */
static void a_release_in_doubt_leaves_nothing(void **state)
{
    hf_claim   one = claim_first(&kind_rw, "late:doubt");
    hf_request gone = {.verb = HF_VERB_RELEASE, .claim = &one, .release.unanswered = true};
    hf_request late = {.verb = HF_VERB_ATTEMPT, .claim = &one, .attempt.queue = true};

    (void)state;
    must_grant(a, &one);
    one.cookie = 0;
    submit(a, &gone);
    assert_int_equal(gone.status, HF_OK);
    assert_true(gone.verdict.found);
    one.cookie = 0;
    submit(a, &late);
    assert_int_equal(late.status, HF_EUNREACHABLE);
    assert_holds(b, "late:doubt", 0, 0);
}

static void an_attempt_after_its_deadline_is_refused(void **state)
{
    hf_claim   one = claim_first(&kind_mutex, "late:time");
    hf_request late = {.verb = HF_VERB_ATTEMPT, .claim = &one, .attempt.queue = true};

    (void)state;
    late.not_after_us = party_store(a)->ops->clock_us(party_store(a)) - 5 * HF_US_PER_S;
    submit(a, &late);
    assert_int_equal(late.status, HF_EUNREACHABLE);
    assert_true(late.attempt.late);
    assert_holds(b, "late:time", 0, 0);
}

/* Without an idle column, the client caches the names that it left idle. */
static bool has_idle_column(void)
{
    return ((hf__db *)party_store(b))->driver->dialect->has_idle_column;
}

static int64_t idle_names(void)
{
    return has_idle_column() ? count(b, "SELECT COUNT(*) FROM holdfast_lock WHERE idle=1") : 0;
}

static void assert_idle(int64_t expected)
{
    assert_int_equal(idle_names(), has_idle_column() ? expected : 0);
}

/* The column is set only while the queue is empty, and it enables the fast path. */
static void the_idle_column_tracks_an_empty_queue(void **state)
{
    const char *name = "idle:row";
    hf_claim    one = claim_first(&kind_mutex, name), two = claim_first(&kind_mutex, name);
    int64_t     before = idle_names(), fence = 0;

    (void)state;
    for (int i = 0; i < 3; i++) { /* the slow path first, then the fast path */
        int64_t next = must_grant(a, &one);
        assert_true(next > fence);
        fence = next;
        assert_idle(before);
        assert_holds(b, name, 1, 0);
        assert_true(release(a, &one).found);
        assert_idle(before + 1);
        assert_holds(b, name, 0, 0);
        one = claim_new_id(one);
    }
    must_grant(a, &one); /* the fast path, and then another claim joins */
    must_wait(b, &two);
    assert_true(release(a, &one).found);
    assert_idle(before);
    assert_true(must_grant(b, &two) > fence);
    assert_true(release(b, &two).found);
    assert_idle(before);
    assert_holds(b, name, 0, 0);
}

/* MySQL does not count them without its performance schema. */
static bool counts_selects(void)
{
    return count(a, "SELECT VERSION() LIKE '%MariaDB%'") == 1;
}

/* Uses the server's count of SELECTs; the fast path has none. Background work of other clients can cause a false
 * "true", but never a false "false". */
static bool reads_a_queue(hf_claim *claim, int64_t *fence)
{
    static const char selects[] =
        "SELECT variable_value FROM information_schema.global_status WHERE variable_name='COM_SELECT'";
    bool    counts = counts_selects(); /* itself a SELECT */
    int64_t before = counts ? count(a, selects) : 0;

    *fence = must_grant(a, claim);
    return counts && count(a, selects) - before > 1;
}

/* A client takes the fast path into a name that it left, until another client draws a ticket. */
static void a_cached_idle_name_skips_the_queue(void **state)
{
    hf_claim one = claim_first(&kind_mutex, "left:row"), two = claim_first(&kind_mutex, "left:row");
    int64_t  fence, last;
    int      queue_reads = 0;

    (void)state;
    if (has_idle_column())
        return; /* the_idle_column_tracks_an_empty_queue covers this store */
    assert_true(reads_a_queue(&one, &last) || !counts_selects());
    for (int i = 0; i < 6; i++, last = fence) {
        assert_true(release(a, &one).found);
        one = claim_new_id(one);
        queue_reads += reads_a_queue(&one, &fence);
        assert_true(fence > last);
        assert_holds(b, "left:row", 1, 0);
    }
    assert_true(queue_reads < 3);
    assert_true(release(a, &one).found);
    assert_true(must_grant(b, &two) > last); /* another client joins and stays */
    one = claim_new_id(one);
    must_wait(a, &one);
    assert_true(release(b, &two).found);
    must_grant(a, &one);
    assert_true(release(a, &one).found);
    assert_holds(b, "left:row", 0, 0);
}

static void a_tombstone_is_not_idle(void **state)
{
    const char *name = "idle:stone";
    hf_claim    one = claim_first(&kind_mutex, name), two = claim_first(&kind_mutex, name);
    hf_request  gone = {.verb = HF_VERB_RELEASE, .claim = &one, .release.unanswered = true};
    hf_request  late = {.verb = HF_VERB_ATTEMPT, .claim = &one, .attempt.queue = true};
    int64_t     before = idle_names();

    (void)state;
    must_grant(a, &two);
    release(a, &two);
    assert_idle(before + 1);
    submit(a, &gone);
    assert_int_equal(gone.status, HF_OK);
    assert_idle(before);
    two = claim_new_id(two);
    must_grant(a, &two); /* the tombstone remains, so the release must not set `idle` */
    release(a, &two);
    assert_idle(before);
    late.not_after_us = gone.not_after_us;
    submit(a, &late);
    assert_int_equal(late.status, HF_EUNREACHABLE);
    assert_holds(b, name, 0, 0);
}

/* A repeated attempt finds the grant of the fast path, with the same fence. */
static void a_fast_path_attempt_is_idempotent(void **state)
{
    hf_claim one = claim_first(&kind_mutex, "idle:lost");
    int64_t  fence;

    (void)state;
    must_grant(a, &one);
    release(a, &one);
    one = claim_new_id(one);
    fence = must_grant(a, &one);
    one.cookie = 0;
    assert_int_equal(must_grant(a, &one), fence);
    assert_holds(b, "idle:lost", 1, 0);
    assert_true(release(a, &one).found);
    assert_holds(b, "idle:lost", 0, 0);
}

/* A release on the fast path also deletes the row of an expired claim. */
static void an_expired_claim_leaves_no_row(void **state)
{
    hf_claim one = claim_first(&kind_mutex, "idle:expired");
    int64_t  rows = count(b, "SELECT COUNT(*) FROM holdfast_claim"), before;

    (void)state;
    must_grant(a, &one);
    release(a, &one);
    before = idle_names();
    one = claim_new_id(one);
    expire(must_grant(a, &one));
    assert_false(release(a, &one).found);
    assert_int_equal(count(b, "SELECT COUNT(*) FROM holdfast_claim"), rows);
    assert_idle(before - 1);
}

static void the_sweep_deletes_idle_names_and_expired_claims(void **state)
{
    hf_claim held = claim_first(&kind_mutex, "sweep:held"), idle = claim_first(&kind_mutex, "sweep:idle"), more;
    hf_claim dead = claim_first(&kind_mutex, "sweep:dead");
    int64_t  fence;

    (void)state;
    must_grant(a, &held);
    fence = must_grant(a, &idle);
    release(a, &idle);
    expire(must_grant(a, &dead));
    sweep_all(b);
    assert_int_equal(count(a, "SELECT COUNT(*) FROM holdfast_lock"), 0);
    assert_int_equal(count(a, "SELECT COUNT(*) FROM holdfast_claim WHERE mode<>0"), 1); /* the one that is held */
    assert_int_equal(renew(a, &held, LONG_MS), HF_RENEWAL_RENEWED);
    more = claim_first(&kind_mutex, "sweep:held");
    must_wait(b, &more);
    assert_true(release(a, &held).found);
    must_grant(b, &more);
    release(b, &more);
    more = claim_first(&kind_mutex, "sweep:idle");
    assert_true(must_grant(b, &more) > fence);
    release(b, &more);
}

/* Only the connection that holds a named lock can release it, so the break must find that connection. */
static void a_break_on_another_connection_wakes_the_waiter(void **state)
{
    hf_claim     one = claim_first(&kind_mutex, "break:elsewhere"), two = claim_second(&kind_mutex, "break:elsewhere");
    hf__db      *db = (hf__db *)party_store(a);
    unsigned     seen = 0;
    hf__db_conn *conn;
    hf__batch    batch;

    (void)state;
    assert_int_equal(hf__db_checkout(db, 0, hf__after_ms(hf__now_us(), 10000), &conn, &batch, NULL), HF_OK);
    must_grant(a, &one);
    hf__db_checkin(db, conn, &batch);
    for (int i = 0; i < 20; i++) {
        seen = party_notifications(b, &two);
        must_wait(b, &two);
        watch(b, &two);
        if (!party_await(b, &two, seen, 60))
            break;
    }
    break_claims(a, one.name, NULL);
    assert_true(party_await(b, &two, seen, 10000));
    must_grant(b, &two);
    unwatch(b, &two);
    assert_true(release(b, &two).found);
}

/* A waiter with a long lease retries rarely, and must still find its tombstone (rule 14 of <holdfast/store.h>). */
static void a_break_is_remembered_as_long_as_the_place(void **state)
{
    hf_claim one = claim_first(&kind_mutex, "break:long"), two = claim_second(&kind_mutex, "break:long");
    listing  l;

    (void)state;
    one.lease_ms = two.lease_ms = 600000;
    must_grant(a, &one);
    must_wait(b, &two);
    list_name(a, one.name, one.name_len, &l);
    assert_int_equal(break_claims(a, one.name, l.entries[1].claim), 1);
    assert_int_equal(count(a, "SELECT COUNT(*) FROM holdfast_claim WHERE mode=0 AND expires_us>queued_us+590000000"),
                     1);
    assert_true(release(a, &one).found);
}

#define WORKERS 2 /* as in workers.c */
#define BURST 20

static struct {
    atomic_int  attempts_done, attempts_before_renewal;
    atomic_bool renewed;
    int64_t     until_us;
} burst;

/* The later attempts hold their worker until the renewal is done, so the result does not depend on scheduling. */
static void burst_attempt_done(hf_request *request)
{
    (void)request;
    if (++burst.attempts_done <= WORKERS)
        return;
    while (!burst.renewed && hf__now_us() < burst.until_us)
        sleep_ms(1);
}

static void burst_renewal_done(hf_request *request)
{
    (void)request;
    burst.attempts_before_renewal = burst.attempts_done;
    burst.renewed = true;
}

/* The test holds all connections while it queues the attempts, and then the renewal. */
static void renewals_go_before_queued_attempts(void **state)
{
    hf__db      *db = (hf__db *)party_store(a);
    int64_t      deadline_us = hf__after_ms(hf__now_us(), 60000);
    hf_claim     held = claim_first(&kind_mutex, "burst"), claims[BURST];
    hf_renewal   renewal = {.claim = &held, .lease_ms = LONG_MS};
    hf_request   attempts[BURST];
    hf_request   renewing = {.verb = HF_VERB_RENEW,
                             .renew.renewals = &renewal,
                             .renew.count = 1,
                             .deadline_us = deadline_us,
                             .done = burst_renewal_done};
    hf__db_conn *conns[HF__POOL_SIZE];

    (void)state;
    must_grant(a, &held);
    burst.until_us = hf__after_ms(hf__now_us(), 20000);
    for (int i = 0; i < HF__POOL_SIZE; i++)
        conns[i] = hf__pool_take(&db->pool, (hf__pool_wish){.number = i}, deadline_us);
    for (int i = 0; i < BURST; i++) {
        claims[i] = claim_second(&kind_mutex, "burst");
        attempts[i] = (hf_request){
            .verb = HF_VERB_ATTEMPT, .claim = &claims[i], .deadline_us = deadline_us, .done = burst_attempt_done};
        hf__db_begin(&db->base, &attempts[i]);
    }
    hf__db_begin(&db->base, &renewing);
    for (int i = 0; i < HF__POOL_SIZE; i++)
        hf__pool_return(&db->pool, conns[i]);
    while (!burst.renewed || burst.attempts_done < BURST)
        sleep_ms(1);
    assert_in_range(burst.attempts_before_renewal, 0, 2 * WORKERS);
    assert_int_equal(renewal.answer, HF_RENEWAL_RENEWED);
    assert_true(release(a, &held).found);
}

static atomic_int queued_together;

static void count_queued(hf_request *request)
{
    (void)request;
    queued_together++;
}

/* The waiters are refused in one group, faster than a thread can start. On MySQL, two get a listener each. */
static void waiters_that_queue_together_are_all_woken(void **state)
{
    enum { WAITERS = 8 };
    hf__db      *db = (hf__db *)party_store(b);
    int64_t      deadline_us = hf__after_ms(hf__now_us(), 60000);
    char         names[WAITERS][16];
    hf_claim     held[WAITERS], waiting[WAITERS];
    hf_request   attempts[WAITERS];
    hf__db_conn *conns[HF__POOL_SIZE];

    (void)state;
    for (int i = 0; i < HF__POOL_SIZE; i++)
        conns[i] = hf__pool_take(&db->pool, (hf__pool_wish){.number = i}, deadline_us);
    for (int i = 0; i < WAITERS; i++) {
        snprintf(names[i], sizeof names[i], "together:%d", i);
        held[i] = claim_first(&kind_mutex, names[i]);
        waiting[i] = claim_second(&kind_mutex, names[i]);
        must_grant(a, &held[i]);
        attempts[i] = (hf_request){.verb = HF_VERB_ATTEMPT,
                                   .claim = &waiting[i],
                                   .attempt.queue = true,
                                   .deadline_us = deadline_us,
                                   .done = count_queued};
    }
    for (int i = 0; i < WAITERS; i++)
        hf__db_begin(&db->base, &attempts[i]);
    for (int i = 0; i < HF__POOL_SIZE; i++)
        hf__pool_return(&db->pool, conns[i]);
    while (queued_together < WAITERS)
        sleep_ms(1);
    watch(b, &waiting[0]); /* PostgreSQL starts its only listener here */
    for (int i = WAITERS - 1; i >= 0; i--) {
        unsigned seen = party_notifications(b, &waiting[i]);

        assert_int_equal(attempts[i].verdict.answer, HF_REFUSED);
        release(a, &held[i]);
        assert_true(party_await(b, &waiting[i], seen, 10000));
    }
    unwatch(b, &waiting[0]);
    for (int i = 0; i < WAITERS; i++)
        release(b, &waiting[i]);
}

/* Names that differ in case, trailing spaces, encoding, or the last of 1,024 bytes are different locks. */
static void names_are_bytes(void **state)
{
    static char long_one[HF_NAME_MAX + 1], long_two[HF_NAME_MAX + 1];
    const char *list[] = {"Job",
                          "job",
                          "job ",
                          "J\xc3\xb6"
                          "b",
                          "J\xf6"
                          "b",
                          "';--",
                          "%s%n\\",
                          long_one,
                          long_two};
    hf_claim    claims[sizeof list / sizeof list[0]];

    (void)state;
    for (size_t i = 0; i < HF_NAME_MAX; i++)
        long_one[i] = long_two[i] = (char)(1 + i % 255);
    long_two[HF_NAME_MAX - 1]++;
    for (size_t i = 0; i < sizeof list / sizeof list[0]; i++) {
        claims[i] = claim_first(&kind_mutex, list[i]);
        must_grant(i % 2 == 0 ? a : b, &claims[i]);
    }
    for (size_t i = 0; i < sizeof list / sizeof list[0]; i++) {
        listing l;
        list_name(a, list[i], strlen(list[i]), &l);
        assert_int_equal(l.held, 1);
        assert_string_equal(l.names[0], list[i]);
        assert_true(release(i % 2 == 0 ? a : b, &claims[i]).found);
    }
}

/* An unfinished sweep resets the time of the last sweep in this way. The statement subtracts its third argument. */
static void a_negative_number_may_follow_a_minus(void **state)
{
    hf__db       *db = (hf__db *)party_store(a);
    int64_t       deadline_us = hf__after_ms(hf__now_us(), 10000), changed = 0;
    hf__sql_value args[] = {HF__NUMBER(2), HF__NUMBER(0), HF__NUMBER(-(INT64_C(1) << 60))};
    hf__reply     reply = {.changed = &changed, .capacity = 1};
    hf__db_conn  *conn;
    hf__batch     batch;

    (void)state;
    sweep_all(a);
    assert_int_equal(hf__db_checkout(db, HF__POOL_ANY, deadline_us, &conn, &batch, NULL), HF_OK);
    hf__batch_add(&batch, HF__DB_BEGIN_SWEEP, args, 3);
    assert_int_equal(hf__db_round_trip(db, conn, &batch, deadline_us, &reply, NULL), HF_OK);
    hf__db_checkin(db, conn, &batch);
    assert_int_equal(changed, 1);
}

static void the_sweep_deletes_expired_marks(void **state)
{
    (void)state;
    count(a, "INSERT INTO holdfast_mark VALUES ('sweep:expired','','',1,1,1,1,1,'','','',0,''),"
             "('sweep:expired too','','',0,1,1,1,1,'','','',0,''),"
             "('sweep:live','','',1,1,1,9000000000000000,1,'','','',0,'')");
    sweep_all(a);
    assert_int_equal(count(a, "SELECT COUNT(*) FROM holdfast_mark WHERE expires_us=1"), 0);
    assert_int_equal(count(a, "SELECT COUNT(*) FROM holdfast_mark WHERE name='sweep:live'"), 1);
    count(a, "ALTER TABLE holdfast_mark RENAME TO aside");
    sweep_all(a); /* succeeds without the table */
    count(a, "ALTER TABLE aside RENAME TO holdfast_mark");
}

static int open_parties(void **state)
{
    (void)state;
    a = party_open(&spec, "a");
    b = party_open(&spec, "b");
    return 0;
}

static int close_parties(void **state)
{
    (void)state;
    party_close(a);
    party_close(b);
    return 0;
}

int db_internals_run(const hf_store_ops *ops, const char *url)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waiters_that_queue_together_are_all_woken),
        cmocka_unit_test(an_attempt_after_its_release_is_refused),
        cmocka_unit_test(a_release_in_doubt_leaves_nothing),
        cmocka_unit_test(an_attempt_after_its_deadline_is_refused),
        cmocka_unit_test(the_idle_column_tracks_an_empty_queue),
        cmocka_unit_test(a_cached_idle_name_skips_the_queue),
        cmocka_unit_test(a_tombstone_is_not_idle),
        cmocka_unit_test(a_fast_path_attempt_is_idempotent),
        cmocka_unit_test(an_expired_claim_leaves_no_row),
        cmocka_unit_test(the_sweep_deletes_idle_names_and_expired_claims),
        cmocka_unit_test(a_negative_number_may_follow_a_minus),
        cmocka_unit_test(the_sweep_deletes_expired_marks),
        cmocka_unit_test(a_break_on_another_connection_wakes_the_waiter),
        cmocka_unit_test(a_break_is_remembered_as_long_as_the_place),
        cmocka_unit_test(renewals_go_before_queued_attempts),
        cmocka_unit_test(names_are_bytes),
    };

    spec = (suite_spec){ops->scheme, ops, url};
    return cmocka_run_group_tests_name(ops->scheme, tests, open_parties, close_parties);
}
