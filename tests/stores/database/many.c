/* SPDX-License-Identifier: MIT */
/* What many names, waiters and held locks cost one client, in round trips and connections. A proxy counts them. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fixture.h"
#include "lib/proxy.h"

#define LONG_LEASE_MS 600000
#define WAIT_MS 120000
#define POLL_MOST_MS 300
#define LOCKS_MAX 1200

static proxy     *relay;
static atomic_int turns;                       /* how often the client has spoken after the server */
static atomic_int scans;                       /* of the poller */
static atomic_int shortest_scan, longest_scan; /* the bytes of their replies */

/* Locks on the names PREFIX:0, PREFIX:1 and so on. */
typedef struct locks {
    hf_client *client;
    hf_lock   *of[LOCKS_MAX];
    int        count, granted;
} locks;

static void count_scan(int bytes)
{
    if (scans++ == 0)
        shortest_scan = longest_scan = bytes;
    if (bytes < shortest_scan)
        shortest_scan = bytes;
    if (bytes > longest_scan)
        longest_scan = bytes;
}

static void count_turns(void *arg, int way, const char *bytes, size_t len)
{
    static int last_way;

    (void)arg;
    if (way != PROXY_UP && memmem(bytes, len, "first_id", strlen("first_id")) != NULL)
        count_scan((int)len);
    turns += way == PROXY_UP && last_way != PROXY_UP;
    last_way = way;
}

static int set_up(void **state)
{
    char to[32];

    (void)state;
    snprintf(to, sizeof to, "127.0.0.1:%d", server.port);
    relay = proxy_start(to);
    proxy_tap(relay, count_turns, NULL);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    proxy_end(relay);
    return 0;
}

static const char *database(void)
{
    return server.postgres ? "postgres" : "locks";
}

static hf_client *open_directly(void)
{
    return db_open_with_watchdog(db_url("app", database(), ""), LONG_LEASE_MS);
}

static hf_client *open_via_relay(const char *options, int64_t watchdog_ms)
{
    char url[128];

    snprintf(url, sizeof url, "%s://app@127.0.0.1:%d/%s%s", server.postgres ? "postgresql" : "mysql", proxy_port(relay),
             database(), options);
    return db_open_with_watchdog(url, watchdog_ms);
}

static hf_snapshot stats_of(hf_client *client)
{
    hf_snapshot snapshot = {.size = sizeof snapshot};

    assert_status(HF_OK, hf_stats(client, &snapshot));
    return snapshot;
}

#define AWAIT(condition)                                                                                               \
    for (int64_t until_ms = now_ms() + WAIT_MS; !(condition); sleep_ms(10))                                            \
    assert_true(now_ms() < until_ms)

static void on_acquired(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock, (void)grant, (void)err;
    ((locks *)arg)->granted += status == HF_OK;
}

/* Each lock asks for so many of two permits. With 0, it is a mutex. */
static void start_weighted(locks *all, hf_client *client, const char *prefix, int count, int permits)
{
    *all = (locks){.client = client, .count = count};
    for (int i = 0; i < count; i++) {
        char name[32];
        snprintf(name, sizeof name, "%s:%d", prefix, i);
        if (permits > 0)
            assert_status(HF_OK, hf_semaphore(&all->of[i], client, name, 2, HF_OPTIONS(.weight = permits), NULL));
        else
            all->of[i] = must_mutex(client, name, HF_OPTIONS(.owner = HF_OWNER_HANDLE));
        assert_status(HF_OK, hf_acquire_start(all->of[i], WAIT_MS, on_acquired, all));
    }
}

static void start_all(locks *all, hf_client *client, const char *prefix, int count)
{
    start_weighted(all, client, prefix, count, 0);
}

static void await_all(locks *all)
{
    AWAIT(hf_dispatch(all->client) >= 0 && all->granted == all->count);
}

static void close_all(locks *all)
{
    assert_status(HF_OK, hf_close(all->client, WAIT_MS));
    for (int i = 0; i < all->count; i++)
        hf_free(all->of[i]);
}

static int claims_in_table(void)
{
    return (int)strtol(db_query("SELECT COUNT(*) FROM holdfast_claim WHERE mode<>0"), NULL, 10);
}

/* ---- Waiters ----------------------------------------------------------------------------------------------------- */

static void queue_weighted(locks *held, locks *waiting, hf_client *waiter, int count, int permits)
{
    start_weighted(held, open_directly(), "order", count, permits);
    await_all(held);
    start_weighted(waiting, waiter, "order", count, permits);
    db_await("SELECT COUNT(*) FROM holdfast_claim WHERE mode<>0", 2 * count, 2 * count);
}

static void queue_behind(locks *held, locks *waiting, hf_client *waiter, int count)
{
    queue_weighted(held, waiting, waiter, count, 0);
}

static void serve(locks *held, locks *waiting)
{
    close_all(held);
    await_all(waiting);
    close_all(waiting);
}

/* There are more waiters than fit into one request. A waiter that is due early joins a request after half its time. */
static void waiters_of_many_names_share_their_polls(void **state)
{
    enum { WAITERS = 600 };
    static locks held, waiting;

    (void)state;
    queue_behind(&held, &waiting, open_via_relay("?news=no", LONG_LEASE_MS), WAITERS);
    sleep_ms(5 * POLL_MOST_MS); /* until they have backed off */
    int64_t began_ms = now_ms();
    int     before = turns;
    sleep_ms(10 * POLL_MOST_MS);
    int polls = turns - before;
    assert_in_range(polls, 0, 10 * (now_ms() - began_ms) / POLL_MOST_MS);
    serve(&held, &waiting);
}

/* Each idle waiter that enters permits one extra poll. After those, the client is as quiet as before. */
static void extra_polls_end_when_the_queues_stand_still(void **state)
{
    enum { WAITERS = 600, RELEASED = 50 };
    static locks held, waiting;

    (void)state;
    queue_behind(&held, &waiting, open_via_relay("?news=no", LONG_LEASE_MS), WAITERS);
    sleep_ms(5 * POLL_MOST_MS);
    for (int i = 0; i < RELEASED; i++)
        must_release(held.of[i]);
    AWAIT((hf_dispatch(waiting.client), waiting.granted == RELEASED));
    int64_t began_ms = now_ms();
    int     before = turns;
    sleep_ms(10 * POLL_MOST_MS);
    int polls = turns - before;
    assert_in_range(polls, 0, RELEASED + 10 * (now_ms() - began_ms) / POLL_MOST_MS);
    for (int i = RELEASED; i < WAITERS; i++)
        must_release(held.of[i]);
    AWAIT((hf_dispatch(waiting.client), waiting.granted == WAITERS));
    close_all(&held);
    close_all(&waiting);
}

/* The releases come one by one until some scan has found more than another. A slow scan delays the next for long. */
static void scans_must_find(const char *options, void (*free_name)(locks *held, int index))
{
    enum { WAITERS = 900, LEAST = 40, MOST = 350, ID_BYTES = 16 };
    static locks held, waiting;
    int          released = 0;

    queue_behind(&held, &waiting, open_via_relay(options, LONG_LEASE_MS), WAITERS);
    sleep_ms(5 * POLL_MOST_MS);
    uint64_t attempts = stats_of(waiting.client).attempts;
    int64_t  began_ms = now_ms();
    scans = shortest_scan = longest_scan = 0;
    while (released < LEAST || longest_scan - shortest_scan < ID_BYTES) {
        assert_in_range(released, 0, MOST);
        free_name(&held, released++);
        sleep_ms(released < LEAST ? 20 : 100);
    }
    AWAIT((hf_dispatch(waiting.client), waiting.granted == released));
    assert_in_range(scans, 2, released + 10 * (now_ms() - began_ms) / POLL_MOST_MS);
    assert_int_equal(stats_of(waiting.client).attempts - attempts, released);
    serve(&held, &waiting);
}

static void release(locks *held, int index)
{
    must_release(held->of[index]);
}

static void scans_wake_only_the_waiters_that_are_first(void **state)
{
    (void)state;
    scans_must_find("?news=no", release);
}

static void scans_share_a_single_connection_with_the_attempts(void **state)
{
    (void)state;
    scans_must_find("?news=no&connections=1", release);
}

/* A release that keeps the name only shortens the lease, so the waiter's own timer comes too late. */
static void shorten_lease(locks *held, int index)
{
    char sql[96];

    (void)held;
    snprintf(sql, sizeof sql, "UPDATE holdfast_claim SET expires_us=1 WHERE name='order:%d' AND entered_us>0", index);
    db_do(sql);
}

static void scans_see_a_lease_that_has_ended_early(void **state)
{
    (void)state;
    scans_must_find("?news=no", shorten_lease);
}

/* Each waiter is woken because the one ahead of it gives up, but the holder is still there. */
static void woken_waiters_that_do_not_fit_stay_in_groups(void **state)
{
    enum { WAITERS = 300 };
    static locks held, leaving, waiting;
    hf_client   *client = open_via_relay("", LONG_LEASE_MS);

    (void)state;
    queue_behind(&held, &leaving, client, WAITERS);
    start_all(&waiting, client, "order", WAITERS);
    db_await("SELECT COUNT(*) FROM holdfast_claim WHERE mode<>0", 3 * WAITERS, 3 * WAITERS);
    proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .delay_ms = 20});
    uint64_t attempts = stats_of(client).attempts;
    int      before = turns;
    for (int i = 0; i < WAITERS; i++)
        hf_free_start(leaving.of[i]);
    AWAIT(stats_of(client).attempts >= attempts + WAITERS);
    sleep_ms(2 * POLL_MOST_MS);
    print_message("%d round trips\n", turns - before);
    assert_in_range(turns - before, 0, WAITERS);
    hf_dispatch(client);
    assert_int_equal(waiting.granted, 0);
    assert_int_equal(stats_of(client).server_errors, 0);
    serve(&held, &waiting);
}

static int tables_on_disk(void)
{
    return (int)strtol(strpbrk(db_query("SHOW GLOBAL STATUS LIKE 'Created_tmp_disk_tables'"), "0123456789"), NULL, 10);
}

static void waiters_enter_without_a_table_on_disk(void **state)
{
    enum { WAITERS = 300 };
    static locks held, waiting;

    (void)state;
    queue_behind(&held, &waiting, open_via_relay("", LONG_LEASE_MS), WAITERS);
    int first = tables_on_disk(), before = tables_on_disk(); /* the query itself may need one */
    serve(&held, &waiting);
    assert_int_equal(tables_on_disk() - before, before - first);
}

/* Alone, each renewal of a place would take two round trips. Groups form only while requests take some time. */
static void places_must_be_renewed_in_groups(int permits)
{
    enum { WAITERS = 600 };
    static locks held, waiting;

    queue_weighted(&held, &waiting, open_via_relay("", 15000), WAITERS, permits);
    proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .delay_ms = 20});
    uint64_t attempts = stats_of(waiting.client).attempts;
    int      before = turns;
    AWAIT(stats_of(waiting.client).attempts >= attempts + 2 * WAITERS);
    print_message("%d round trips renewed %d places\n", turns - before, 2 * WAITERS);
    assert_in_range(turns - before, 0, WAITERS);
    assert_in_range(proxy_get_stats(relay).connections, 1, 4 + 2 + 1); /* with the listeners, and one that is closing */
    serve(&held, &waiting);
}

static void waiters_renew_their_places_in_groups(void **state)
{
    (void)state;
    places_must_be_renewed_in_groups(0);
}

static void waiters_for_permits_renew_their_places_in_groups(void **state)
{
    (void)state;
    places_must_be_renewed_in_groups(2);
}

enum { SEMAPHORES = 150 };

/* Each semaphore has two waiters that fit together, and no timer rescues the second. `fault` may be NULL. Returns the
 * round trips that they took to enter. */
static int let_waiters_for_permits_enter(const proxy_rule *fault)
{
    static locks held, first, second;

    start_weighted(&held, open_directly(), "order", SEMAPHORES, 2);
    await_all(&held);
    start_weighted(&first, open_via_relay("", LONG_LEASE_MS), "order", SEMAPHORES, 1);
    start_weighted(&second, first.client, "order", SEMAPHORES, 1);
    db_await("SELECT COUNT(*) FROM holdfast_claim WHERE mode<>0", 3 * SEMAPHORES, 3 * SEMAPHORES);
    proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .delay_ms = 20});
    int rule = fault != NULL ? proxy_add(relay, fault) : 0;
    int before = turns;
    close_all(&held);
    await_all(&first);
    await_all(&second);
    int trips = turns - before;
    assert_true(fault == NULL || proxy_hits(relay, rule) > 0);
    if (!server.postgres) /* another client's waiter would wait for such a named lock */
        db_await("SELECT COUNT(*) FROM holdfast_claim WHERE mode<>0"
                 " AND (bell=1 OR IS_USED_LOCK(CONCAT('holdfast:',LOWER(HEX(id)))) IS NOT NULL)",
                 0, 0);
    for (int i = 0; i < SEMAPHORES; i++)
        hf_free_start(second.of[i]);
    close_all(&first);
    return trips;
}

/* Alone, each would take two round trips on the connection that holds its named lock. */
static void waiters_for_permits_enter_in_groups(void **state)
{
    int trips = let_waiters_for_permits_enter(NULL);

    (void)state;
    print_message("%d round trips\n", trips);
    assert_in_range(trips, 0, SEMAPHORES);
}

/* The members of that group have entered, but other connections may still hold their named locks. */
static void a_groups_lost_reply_leaves_no_named_lock_held(void **state)
{
    (void)state;
    let_waiters_for_permits_enter(
        &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .match = "@holdfast", .times = 1});
}

/* One name never gets the last connection. Its threads must not queue for the others one by one meanwhile. */
static void threads_on_one_name_renew_their_places_in_groups(void **state)
{
    enum { THREADS = 60 };
    static acquirer waiters[THREADS];
    hf_client      *holder = open_directly(), *client = open_via_relay("", 15000);
    hf_lock        *held = must_mutex(holder, "sale", NULL);

    (void)state;
    must_acquire(held, HF_NOWAIT);
    for (int i = 0; i < THREADS; i++)
        acquirer_start(&waiters[i], must_mutex(client, "sale", NULL), WAIT_MS, 0);
    must_reach(holder, "sale", 1, THREADS);
    proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .delay_ms = 300});
    uint64_t attempts = stats_of(client).attempts;
    int      before = turns;
    AWAIT(stats_of(client).attempts >= attempts + 2 * THREADS);
    print_message("%d round trips renewed %d places\n", turns - before, 2 * THREADS);
    assert_in_range(turns - before, 0, THREADS);
    proxy_clear(relay);
    must_release(held);
    for (int i = 0; i < THREADS; i++) {
        acquirer_join(&waiters[i]);
        assert_status_err(HF_OK, waiters[i].status, &waiters[i].err);
        hf_free(waiters[i].lock);
    }
    hf_free(held);
    must_close(client);
    must_close(holder);
}

/* The release shortens the claim's lease, and nobody deletes its row. */
static void a_waiter_that_polls_enters_after_a_minimum_hold(void **state)
{
    hf_client *holder = open_directly(), *waiter = open_via_relay("?news=no", LONG_LEASE_MS);
    hf_lock   *held = must_mutex(holder, "kept", HF_OPTIONS(.min_hold_ms = 3000));
    acquirer   next;

    (void)state;
    must_acquire(held, HF_NOWAIT);
    acquirer_start(&next, must_mutex(waiter, "kept", NULL), WAIT_MS / 2, 0);
    must_reach(holder, "kept", 1, 1);
    must_release(held);
    acquirer_join(&next);
    assert_status_err(HF_OK, next.status, &next.err);
    hf_free(next.lock);
    hf_free(held);
    must_close(waiter);
    must_close(holder);
}

/* ---- Held locks -------------------------------------------------------------------------------------------------- */

/* The claim has a new ticket, as if it had been broken and a late attempt had queued it again. */
static void a_large_renewal_finds_the_one_lost_lock(void **state)
{
    static locks held;

    (void)state;
    start_all(&held, open_via_relay("", 30000), "shard", LOCKS_MAX);
    await_all(&held);
    db_do("UPDATE holdfast_claim SET ticket=ticket+1 WHERE name='shard:700'");
    AWAIT(stats_of(held.client).renewed >= LOCKS_MAX - 1 && hf_left(held.of[700]) == 0);
    assert_int_equal(stats_of(held.client).lost, 1);
    db_await("SELECT COUNT(*) FROM holdfast_claim WHERE mode<>0 AND expires_us>queued_us+33000000", LOCKS_MAX - 1,
             LOCKS_MAX - 1);
    db_do("DELETE FROM holdfast_claim WHERE name='shard:700'");
    close_all(&held);
}

/* One after the other, the releases would take three server timeouts. */
static void closing_releases_side_by_side(void **state)
{
    static locks held;

    (void)state;
    start_all(&held, open_via_relay("", LONG_LEASE_MS), "closed", 3 * DB_TIMEOUT_MS / 50);
    await_all(&held);
    proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .delay_ms = 50});
    assert_status(HF_OK, hf_close(held.client, 0));
    assert_int_equal(claims_in_table(), 0);
    for (int i = 0; i < held.count; i++)
        hf_free(held.of[i]);
}

/* ---- Round trips ------------------------------------------------------------------------------------------------- */

static int turns_of_a_pair(hf_client *client, const char *name)
{
    hf_lock *lock = must_mutex(client, name, NULL);
    int      before = turns;

    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    hf_free(lock);
    return turns - before;
}

/* The client has seen more names than it remembers. A sweep may add a few round trips. */
static void a_new_name_takes_one_round_trip(void **state)
{
    hf_client *client = open_via_relay("", LONG_LEASE_MS);
    int        late = 0;

    (void)state;
    for (int i = 0; i < 700; i++) {
        char name[32];
        snprintf(name, sizeof name, "new:%d", i);
        int taken = turns_of_a_pair(client, name);
        late += i >= 500 ? taken : 0;
    }
    assert_in_range(late, 0, 2 * 200 + 20);
    must_close(client);
}

static hf_lock *after_new_names(hf_client *client, const char *name)
{
    static int names;

    for (int i = 0; i < 20; i++) {
        char other[32];
        snprintf(other, sizeof other, "fresh:%d", names++);
        turns_of_a_pair(client, other);
    }
    return must_mutex(client, name, NULL);
}

/* After many new names a client expects another. A sweep deletes the row of a name that has been held for a day. */
static void a_held_name_is_not_taken_for_a_new_one(void **state)
{
    hf_client *client = open_directly(), *holder = open_directly();

    (void)state;
    for (int swept = 0; swept < 2; swept++) {
        const char *name = swept ? "swept" : "taken";
        hf_lock    *held = must_mutex(holder, name, NULL), *lock = after_new_names(client, name);
        must_acquire(held, HF_NOWAIT);
        db_do("DELETE FROM holdfast_lock WHERE name='swept'");
        assert_status(HF_BUSY, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
        must_release(held);
        must_acquire(lock, HF_NOWAIT);
        hf_free(lock);
        hf_free(held);
    }
    must_close(holder);
    must_close(client);
}

/* Another round trip would be a ROLLBACK, and the name's row would be locked until then. A sweep may add some. */
static void a_name_that_was_not_new_costs_one_more_round_trip(void **state)
{
    hf_client *client = open_via_relay("", LONG_LEASE_MS), *other = open_directly();
    int        least = INT_MAX;

    (void)state;
    for (int i = 0; i < 3; i++) {
        char name[32];
        snprintf(name, sizeof name, "known:%d", i);
        turns_of_a_pair(other, name);
        hf_free(after_new_names(client, name));
        int taken = turns_of_a_pair(client, name);
        least = taken < least ? taken : least;
    }
    assert_int_equal(least, 3);
    must_close(other);
    must_close(client);
}

static void a_new_names_fence_is_above_the_floor(void **state)
{
    hf_client *client = open_directly();
    hf_lock   *first = must_mutex(client, "floor:1", NULL), *lock = after_new_names(client, "floor:2");
    int64_t    floor = must_acquire(first, HF_NOWAIT).fence + 5000000;
    char       sql[80];

    (void)state;
    snprintf(sql, sizeof sql, "UPDATE holdfast_meta SET floor=%lld", (long long)floor);
    db_do(sql);
    assert_true(must_acquire(lock, HF_NOWAIT).fence > floor);
    db_do("UPDATE holdfast_meta SET floor=0");
    hf_free(lock);
    hf_free(first);
    must_close(client);
}

/* TCP's handshake is the eighth. One client in twenty also sweeps at once, so the best of several counts. */
static void a_cold_run_takes_seven_round_trips(void **state)
{
    int least = INT_MAX;

    (void)state;
    for (int i = 0; i < 8; i++) {
        int        before = turns;
        hf_client *client = open_via_relay("", LONG_LEASE_MS);
        turns_of_a_pair(client, "cold");
        least = turns - before < least ? turns - before : least;
        must_close(client);
    }
    assert_in_range(least, 1, 7);
}

/* ---- A full server ----------------------------------------------------------------------------------------------- */

static void *take_new_names(void *client)
{
    static atomic_int names;

    for (int i = 0; i < 40; i++) {
        char     name[32];
        hf_lock *lock;
        snprintf(name, sizeof name, "full:%d", names++);
        if (hf_mutex(&lock, client, name, NULL, NULL) != HF_OK)
            return thread_error("no handle");
        bool works = hf_acquire(lock, HF_NOWAIT, NULL, NULL) == HF_OK && hf_release(lock, NULL) == HF_OK;
        hf_free(lock);
        if (!works)
            return thread_error("a call failed");
    }
    return NULL;
}

static void a_refused_connection_fails_no_call(void **state)
{
    pthread_t threads[16];

    (void)state;
    db_do(server.postgres ? "CREATE ROLE small LOGIN CONNECTION LIMIT 1;"
                            "GRANT ALL ON ALL TABLES IN SCHEMA public TO small"
                          : "CREATE USER small@'%' WITH MAX_USER_CONNECTIONS 1; GRANT ALL ON locks.* TO small@'%'");
    hf_client *client = db_open(db_url("small", database(), ""));
    for (size_t i = 0; i < sizeof threads / sizeof threads[0]; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, take_new_names, client), 0);
    for (size_t i = 0; i < sizeof threads / sizeof threads[0]; i++) {
        void *failure;
        pthread_join(threads[i], &failure);
        assert_null(failure);
    }
    must_close(client);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static int run_cases(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_new_name_takes_one_round_trip),
        CASE(a_cold_run_takes_seven_round_trips),
        CASE(a_refused_connection_fails_no_call),
        CASE(waiters_of_many_names_share_their_polls),
        CASE(extra_polls_end_when_the_queues_stand_still),
        CASE(scans_wake_only_the_waiters_that_are_first),
        CASE(scans_share_a_single_connection_with_the_attempts),
        CASE(scans_see_a_lease_that_has_ended_early),
        CASE(woken_waiters_that_do_not_fit_stay_in_groups),
        CASE(waiters_renew_their_places_in_groups),
        CASE(a_waiter_that_polls_enters_after_a_minimum_hold),
        CASE(a_large_renewal_finds_the_one_lost_lock),
        CASE(closing_releases_side_by_side),
        CASE(threads_on_one_name_renew_their_places_in_groups),
        CASE(a_name_that_was_not_new_costs_one_more_round_trip),
        CASE(a_held_name_is_not_taken_for_a_new_one),
        CASE(a_new_names_fence_is_above_the_floor),
        CASE(waiters_for_permits_enter_in_groups),
        CASE(waiters_for_permits_renew_their_places_in_groups),
    };
    const struct CMUnitTest mysql_tests[] = {CASE(waiters_enter_without_a_table_on_disk),
                                             CASE(a_groups_lost_reply_leaves_no_named_lock_held)};

    int failed = cmocka_run_group_tests_name("many", tests, NULL, NULL);
    return failed + (server.postgres ? 0 : cmocka_run_group_tests_name("many-mysql", mysql_tests, NULL, NULL));
}

int main(int argc, char **argv)
{
    return db_main(argc, argv, run_cases);
}
