/* SPDX-License-Identifier: MIT */
/*
 * Concurrent requests share round trips and commits. A case takes all connections of its client, lets the requests
 * queue, and returns the connections. So the groups do not depend on the machine's speed. A proxy counts the traffic.
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "core/client/client.h"
#include "core/machines/acquire.h"
#include "fixture.h"
#include "lib/proxy.h"
#include "stores/sql/server/groups/group.h"

#define CALLS 40
#define PATIENCE_MS 60000
#define LONG_LEASE_MS 600000 /* nothing is renewed, and a waiter that misses its wake outlasts the patience */
#define PENDING 1000         /* no status */

typedef struct call {
    hf_lock *lock;
    int      status;
    int64_t  fence;
    hf_error err;
} call;

typedef struct party {
    hf_client   *client;
    hf__db      *db;
    hf__db_conn *conns[HF__POOL_SIZE_MAX];
    call         calls[CALLS];
} party;

static proxy     *relay;
static atomic_int commits;
static hf_client *observer;

/* ---- Helpers ----------------------------------------------------------------------------------------------------- */

static void count_commits(void *arg, int way, const char *bytes, size_t len)
{
    (void)arg;
    if (memmem(bytes, len, "READ WRITE;SELECT c.", 20) != NULL) /* a lone read of the queue commits nothing */
        return;
    if (memmem(bytes, len, "SELECT name,id,weight", 21) != NULL) /* nor does a poll */
        return;
    for (const char *at = bytes; way == PROXY_UP && (at = memmem(at, len - (size_t)(at - bytes), ";COMMIT", 7)); at++)
        commits++;
}

static const char *database(void)
{
    return server.postgres ? "postgres" : "locks";
}

static void open_party(party *p, int connections)
{
    char     url[160];
    hf_error err;

    snprintf(url, sizeof url, "%s://app@127.0.0.1:%d/%s?connections=%d%s", server.postgres ? "postgresql" : "mysql",
             proxy_port(relay), database(), connections, server.postgres ? "&sslmode=disable" : "");
    *p = (party){.client = NULL};
    assert_status_err(HF_OK,
                      hf_open(&p->client, url,
                              HF_CLIENT_OPTIONS(.server_timeout_ms = PATIENCE_MS, .watchdog_ms = LONG_LEASE_MS), &err),
                      &err);
    p->db = (hf__db *)p->client->store;
    hf__loop_stop(&p->db->sweeper); /* a sweep would add traffic, and take a connection */
    assert_int_equal(p->db->pool.size, connections);
}

static void free_locks(party *p)
{
    for (int i = 0; i < CALLS; i++) {
        hf_free(p->calls[i].lock);
        p->calls[i].lock = NULL;
    }
}

static void close_party(party *p)
{
    free_locks(p);
    must_close(p->client);
}

static const char *name_of(const char *prefix, int index)
{
    static char name[64];

    snprintf(name, sizeof name, "%s/%02d", prefix, index);
    return name;
}

/* The last name is as long as a name can be. */
static const char *key_of(const char *prefix, int index)
{
    static char name[HF_NAME_MAX + 1];

    snprintf(name, sizeof name, "%-*s", index == CALLS - 1 ? HF_NAME_MAX : 0, name_of(prefix, index));
    return name;
}

static void make_mutexes(party *p, const char *prefix)
{
    for (int i = 0; i < CALLS; i++)
        p->calls[i].lock = must_mutex(p->client, key_of(prefix, i), HF_OPTIONS(.owner = HF_OWNER_HANDLE));
}

static void make_onces(party *p, const char *prefix, const hf_once_options *once)
{
    free_locks(p);
    for (int i = 0; i < CALLS; i++)
        assert_status(HF_OK, hf_once(&p->calls[i].lock, p->client, key_of(prefix, i), once != NULL ? once : FOR_A_DAY(),
                                     NULL, NULL));
}

static void take_conns(party *p)
{
    for (int i = 0; i < p->db->pool.size; i++) {
        p->conns[i] = hf__pool_take(&p->db->pool, (hf__pool_wish){.number = i}, now_us() + PATIENCE_MS * 1000);
        assert_non_null(p->conns[i]);
    }
}

static void await_queued(party *p, size_t count)
{
    size_t queued = 0;

    for (int64_t until_ms = now_ms() + PATIENCE_MS; queued < count; sleep_ms(2)) {
        assert_true(now_ms() < until_ms);
        pthread_mutex_lock(&p->db->sharing.mutex);
        queued = p->db->sharing.queued;
        pthread_mutex_unlock(&p->db->sharing.mutex);
    }
}

static void return_conns(party *p, size_t when_queued)
{
    await_queued(p, when_queued);
    commits = 0;
    for (int i = 0; i < p->db->pool.size; i++)
        hf__pool_return(&p->db->pool, p->conns[i]);
}

static void on_done(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    call *c = arg;

    (void)lock;
    c->status = status;
    c->fence = grant != NULL ? grant->fence : c->fence;
    c->err = err != NULL ? *err : (hf_error){0};
}

static void start_acquire(call *c, int64_t wait_ms)
{
    c->status = PENDING;
    assert_status(HF_OK, hf_acquire_start(c->lock, wait_ms, on_done, c));
}

static void start_release(call *c)
{
    c->status = PENDING;
    assert_status(HF_OK, hf_release_start(c->lock, on_done, c));
}

/* Waits for the calls with the indexes from `first` to below `end`. */
static void expect(party *p, int first, int end, int status)
{
    int64_t until_ms = now_ms() + PATIENCE_MS;

    for (call *c = &p->calls[first]; c < &p->calls[end]; c++) {
        for (; c->status == PENDING; hf_dispatch(p->client)) {
            assert_true(now_ms() < until_ms);
            poll(&(struct pollfd){.fd = hf_fd(p->client), .events = POLLIN}, 1, 100);
        }
        assert_status_err(status, c->status, &c->err);
    }
}

static void acquire_together(party *p, int64_t wait_ms)
{
    take_conns(p);
    for (int i = 0; i < CALLS; i++)
        start_acquire(&p->calls[i], wait_ms);
    return_conns(p, CALLS);
}

static void release_together(party *p, int first, int end)
{
    take_conns(p);
    for (int i = first; i < end; i++)
        start_release(&p->calls[i]);
    return_conns(p, (size_t)(end - first));
    expect(p, first, end, HF_OK);
}

static int64_t pieces_sent(void)
{
    return proxy_get_stats(relay).pieces[PROXY_UP];
}

/* A long batch arrives in several pieces. A request that runs alone adds at least one. */
static void must_have_shared(int64_t pieces_before, int groups)
{
    assert_int_equal(commits, groups);
    assert_in_range(pieces_sent() - pieces_before, groups, CALLS / 2);
}

static void await_no_claims(void)
{
    db_await("SELECT count(*) FROM holdfast_claim WHERE mode<>0", 0, 0);
}

/* ---- Sharing ----------------------------------------------------------------------------------------------------- */

static void attempts_and_releases_share_a_commit(void **state)
{
    party   p;
    int64_t pieces, fence = 0;

    (void)state;
    open_party(&p, 1);
    make_mutexes(&p, "plain");
    for (int round = 0; round < 2; round++) { /* new names, then known ones */
        pieces = pieces_sent();
        acquire_together(&p, 0);
        expect(&p, 0, CALLS, HF_OK);
        must_have_shared(pieces, 1);
        must_hold(observer, NULL, CALLS, 0);
        assert_true(p.calls[0].fence > fence);
        fence = p.calls[0].fence;
        pieces = pieces_sent();
        release_together(&p, 0, CALLS);
        must_have_shared(pieces, 1);
        must_hold(observer, NULL, 0, 0);
    }
    close_party(&p);
}

static void blocking_calls_share_a_commit(void **state)
{
    static acquirer threads[CALLS];
    party           p;
    int64_t         pieces;

    (void)state;
    open_party(&p, 1);
    make_mutexes(&p, "threads");
    pieces = pieces_sent();
    take_conns(&p);
    for (int i = 0; i < CALLS; i++)
        acquirer_start(&threads[i], p.calls[i].lock, PATIENCE_MS, -1);
    return_conns(&p, CALLS);
    for (int i = 0; i < CALLS; i++) {
        acquirer_join(&threads[i]);
        assert_status_err(HF_OK, threads[i].status, &threads[i].err);
    }
    must_have_shared(pieces, 1);
    close_party(&p);
}

static void a_lone_request_joins_no_group(void **state)
{
    party p;

    (void)state;
    open_party(&p, 4);
    make_mutexes(&p, "lone");
    must_acquire(p.calls[0].lock, 0);
    must_release(p.calls[0].lock);
    assert_false(p.db->sharing.timeouts.joinable);
    close_party(&p);
}

static int threads_of(hf__db_sharing *sharing)
{
    int count;

    pthread_mutex_lock(&sharing->mutex);
    count = sharing->timeouts.running;
    for (int i = 0; i < HF__POOL_SIZE_MAX; i++)
        count += sharing->senders[i].thread.running;
    pthread_mutex_unlock(&sharing->mutex);
    return count;
}

static void idle_senders_end_and_start_again(void **state)
{
    party p;

    (void)state;
    open_party(&p, 4);
    make_mutexes(&p, "idle");
    acquire_together(&p, 0);
    expect(&p, 0, CALLS, HF_OK);
    for (int64_t until_ms = now_ms() + PATIENCE_MS; threads_of(&p.db->sharing) > 0; sleep_ms(10))
        assert_true(now_ms() < until_ms);
    release_together(&p, 0, CALLS);
    close_party(&p);
}

/* The queue rule holds between the members of one group. Its notes need both forms of a literal. */
static void claims_of_one_name_keep_their_order(void **state)
{
    enum { PERMITS = 7, READERS = 20 };
    const hf_options *options[] = {HF_OPTIONS(.note = "plain"), HF_OPTIONS(.note = "it's; ?0 \xc3\xa9")};
    party             p;
    int64_t           pieces;

    (void)state;
    open_party(&p, 1);
    for (int i = 0; i < CALLS - 2; i++)
        p.calls[i].lock = i < READERS ? must_reader(p.client, "rw", options[i % 2])
                                      : must_semaphore(p.client, "permits", PERMITS, options[i % 2]);
    p.calls[CALLS - 2].lock = must_writer(p.client, "rw", NULL);
    p.calls[CALLS - 1].lock = must_semaphore(p.client, "permits", PERMITS + 1, NULL);
    pieces = pieces_sent();
    acquire_together(&p, 0);
    expect(&p, 0, READERS + PERMITS, HF_OK);
    expect(&p, READERS + PERMITS, CALLS - 1, HF_BUSY);
    expect(&p, CALLS - 1, CALLS, HF_ECONFLICT);
    must_have_shared(pieces, 1);
    for (int i = 1; i < READERS; i++)
        assert_true(p.calls[i].fence > p.calls[i - 1].fence);
    release_together(&p, 0, READERS + PERMITS);
    must_hold(observer, NULL, 0, 0);
    close_party(&p);
}

static void once_shares_its_steps(void **state)
{
    party   p;
    int64_t pieces;
    char    result[64];

    (void)state;
    open_party(&p, 1);
    make_onces(&p, "once", FOR_A_DAY(.request = "a"));
    pieces = pieces_sent();
    acquire_together(&p, 0);
    expect(&p, 0, CALLS, HF_OK);
    must_have_shared(pieces, 1);
    assert_int_equal(atoi(db_query("SELECT count(*) FROM holdfast_mark WHERE tries=1 AND done=0")), CALLS);
    pieces = pieces_sent();
    take_conns(&p);
    for (int i = 0; i < CALLS; i++) {
        p.calls[i].status = PENDING;
        assert_status(HF_OK, hf_complete_start(p.calls[i].lock, name_of("result", i), 10, on_done, &p.calls[i]));
    }
    return_conns(&p, CALLS);
    expect(&p, 0, CALLS, HF_OK);
    must_have_shared(pieces, 1);
    assert_int_equal(atoi(db_query("SELECT count(*) FROM holdfast_mark WHERE tries=1 AND done=1")), CALLS);
    pieces = pieces_sent();
    acquire_together(&p, 0);
    expect(&p, 0, CALLS, HF_DONE);
    must_have_shared(pieces, 1);
    for (int i = 0; i < CALLS; i++) {
        assert_int_equal(hf_result(p.calls[i].lock, result, sizeof result), 10);
        assert_string_equal(result, name_of("result", i));
    }
    make_onces(&p, "once", FOR_A_DAY(.request = "b"));
    acquire_together(&p, 0);
    expect(&p, 0, CALLS, HF_MISMATCH);
    must_hold(observer, NULL, 0, 0);
    close_party(&p);
}

/* The second attempts, which count the tries, queue behind each other. */
static void tries_are_counted_once(void **state)
{
    party p;

    (void)state;
    open_party(&p, 1);
    make_onces(&p, "tries", FOR_A_DAY(.tries = 2));
    for (int round = 0; round < 2; round++) {
        acquire_together(&p, 0);
        expect(&p, 0, CALLS, HF_OK);
        for (int i = 0; i < CALLS; i++)
            must_release(p.calls[i].lock);
    }
    int64_t pieces = pieces_sent();
    acquire_together(&p, 0);
    expect(&p, 0, CALLS, HF_GAVE_UP);
    assert_true(pieces_sent() - pieces > CALLS); /* a group may skip another client's join, so each asks again */
    assert_int_equal(atoi(db_query("SELECT count(*) FROM holdfast_mark WHERE tries=2 AND done=0")), CALLS);
    close_party(&p);
}

static bool all_acquires_sleep(hf_client *client)
{
    bool sleep = true;

    hf__client_lock(client);
    for (const hf__acquire *a = client->acquires; a != NULL; a = a->client_next)
        sleep = sleep && (a->phase == HF__PHASE_WAIT || a->phase == HF__PHASE_BACKOFF);
    hf__client_unlock(client);
    return sleep;
}

/* An attempt that has already chosen to run alone would wait for a connection, and never join a group. */
static void take_conns_between_attempts(party *p)
{
    int64_t until_ms = now_ms() + PATIENCE_MS;

    for (take_conns(p); !all_acquires_sleep(p->client); take_conns(p)) {
        return_conns(p, 0);
        assert_true(now_ms() < until_ms);
        sleep_ms(10);
    }
}

/* On MySQL, the claims' named locks belong to another connection than the one that releases the claims. */
static void a_shared_release_wakes_the_waiters(void **state)
{
    enum { WAITERS = 2 }; /* as many as MySQL has listeners */
    party holder, waiter;

    (void)state;
    open_party(&holder, 2);
    open_party(&waiter, 4);
    make_mutexes(&holder, "wake");
    make_mutexes(&waiter, "wake");
    for (int i = 0; i < WAITERS; i++) {
        must_acquire(holder.calls[i].lock, 0);
        start_acquire(&waiter.calls[i], PATIENCE_MS * 2);
    }
    must_reach(observer, NULL, WAITERS, WAITERS);
    db_await_listening();
    take_conns(&holder);
    take_conns_between_attempts(&waiter);
    for (int i = 0; i < WAITERS; i++)
        start_release(&holder.calls[i]);
    await_queued(&holder, WAITERS);
    hf__pool_return(&holder.db->pool, holder.conns[1]);
    expect(&holder, 0, WAITERS, HF_OK);
    hf__pool_return(&holder.db->pool, holder.conns[0]);
    return_conns(&waiter, WAITERS);
    expect(&waiter, 0, WAITERS, HF_OK);
    assert_int_equal(commits, 1);
    close_party(&holder);
    close_party(&waiter);
}

/* One commit reads the marks, and one removes the claims. The expired claim is left over, and is removed alone. */
static void duplicates_that_waited_leave_together(void **state)
{
    enum { WAITERS = 4 };
    const char *named_locks = "SELECT COUNT(IS_USED_LOCK(CONCAT('holdfast:',LOWER(HEX(id))))) FROM former_claim";
    party       holder, waiter;
    char        result[64];

    (void)state;
    open_party(&holder, 2);
    open_party(&waiter, 4);
    make_onces(&holder, "duplicate", NULL);
    make_onces(&waiter, "duplicate", NULL);
    for (int i = 0; i < WAITERS; i++) {
        must_acquire(holder.calls[i].lock, 0);
        start_acquire(&waiter.calls[i], PATIENCE_MS * 2);
    }
    db_await("SELECT count(*) FROM holdfast_claim WHERE mode<>0", 2 * WAITERS, 2 * WAITERS);
    db_await_listening();
    db_do("CREATE TABLE former_claim AS SELECT id FROM holdfast_claim WHERE mode<>0");
    if (!server.postgres)
        db_await(named_locks, 2 * WAITERS, 2 * WAITERS);
    take_conns_between_attempts(&waiter);
    for (int i = 0; i < WAITERS; i++)
        assert_status(HF_OK, hf_complete(holder.calls[i].lock, name_of("result", i), 10, NULL));
    if (!server.postgres) /* two of the waiters rely on the poller, which has no connection now */
        waiter.db->base.env->post(waiter.db->base.env->core, NULL, 0);
    await_queued(&waiter, WAITERS);
    db_do("UPDATE holdfast_claim SET expires_us=1 WHERE name='duplicate/00'");
    return_conns(&waiter, WAITERS);
    expect(&waiter, 0, WAITERS, HF_DONE);
    assert_int_equal(commits, 2);
    assert_string_equal(db_query("SELECT count(*) FROM holdfast_claim WHERE mode<>0"), "0");
    for (int i = 0; i < WAITERS; i++) {
        assert_int_equal(hf_result(waiter.calls[i].lock, result, sizeof result), 10);
        assert_string_equal(result, name_of("result", i));
    }
    if (!server.postgres)
        db_await(named_locks, 0, 0);
    close_party(&holder);
    close_party(&waiter);
}

static void a_claim_that_was_broken_is_reported_as_lost(void **state)
{
    party p;

    (void)state;
    open_party(&p, 1);
    make_mutexes(&p, "broken");
    acquire_together(&p, 0);
    expect(&p, 0, CALLS, HF_OK);
    db_do("DELETE FROM holdfast_claim WHERE name='broken/00'; UPDATE holdfast_claim SET expires_us=1"
          " WHERE name='broken/01'");
    take_conns(&p);
    for (int i = 0; i < CALLS; i++)
        start_release(&p.calls[i]);
    return_conns(&p, CALLS);
    expect(&p, 0, 2, HF_LOST);
    expect(&p, 2, CALLS, HF_OK);
    await_no_claims();
    close_party(&p);
}

/* ---- Members do not harm each other ------------------------------------------------------------------------------ */

static const char *sleeping_session(void)
{
    return server.postgres ? "SELECT coalesce(max(pid),0) FROM pg_stat_activity WHERE wait_event='PgSleep'"
                           : "SELECT COALESCE(MAX(id),0) FROM information_schema.processlist WHERE state='User sleep'";
}

static void await_pool_waiter(hf__pool *pool)
{
    bool found = false;

    for (int64_t until_ms = now_ms() + PATIENCE_MS; !found; sleep_ms(2)) {
        assert_true(now_ms() < until_ms);
        pthread_mutex_lock(&pool->mutex);
        found = pool->waiters != NULL;
        pthread_mutex_unlock(&pool->mutex);
    }
}

static int conns_of_attempts(hf__pool *pool)
{
    int count = 0;

    pthread_mutex_lock(&pool->mutex);
    for (int i = 0; i < pool->size; i++)
        count += pool->conns[i].name != 0;
    pthread_mutex_unlock(&pool->mutex);
    return count;
}

/* Locks rows until end_sleep(). */
static pid_t sleep_after(const char *statements)
{
    char  sql[300];
    pid_t pid;

    snprintf(sql, sizeof sql, "SET SESSION %s; BEGIN; %s; SELECT %s(200); COMMIT",
             server.postgres ? "jit=off" : "TRANSACTION ISOLATION LEVEL READ COMMITTED", statements,
             server.postgres ? "pg_sleep" : "SLEEP");
    pid = dbserver_sql_start(&server, sql);
    db_await(sleeping_session(), 1, INT_MAX);
    return pid;
}

/* The server may keep the rows locked for a moment after the client has exited. */
static void end_sleep(pid_t pid)
{
    int  session = atoi(db_query(sleeping_session()));
    char sql[96];

    snprintf(sql, sizeof sql, server.postgres ? "SELECT pg_cancel_backend(%d)" : "KILL QUERY %d", session);
    db_do(sql);
    waitpid(pid, NULL, 0);
    snprintf(sql, sizeof sql, "SELECT count(*) FROM %s=%d",
             server.postgres ? "pg_stat_activity WHERE pid" : "information_schema.processlist WHERE id", session);
    db_await(sql, 0, 0);
}

/* The first group of the queued calls meets the locked rows of `sleeper`. The second finds them free. */
static void must_share_after_a_skip(party *p, pid_t sleeper)
{
    await_queued(p, CALLS);
    await_pool_waiter(&p->db->pool);
    hf__pool_return(&p->db->pool, p->conns[0]);
    p->conns[0] = hf__pool_take(&p->db->pool, (hf__pool_wish){.urgent = true}, now_us() + PATIENCE_MS * 1000);
    assert_non_null(p->conns[0]);
    end_sleep(sleeper);
    int64_t before = pieces_sent();
    return_conns(p, CALLS);
    expect(p, 0, CALLS, HF_OK);
    must_have_shared(before, 1);
}

/* The rows are locked as by a renewal. */
static void skipped_releases_share_another_commit(void **state)
{
    party p;
    pid_t pid;

    (void)state;
    open_party(&p, 1);
    make_mutexes(&p, "renewed");
    acquire_together(&p, 0);
    expect(&p, 0, CALLS, HF_OK);
    pid = sleep_after("UPDATE holdfast_claim SET pid=1 WHERE name LIKE 'renewed/%'");
    take_conns(&p);
    for (int i = 0; i < CALLS; i++)
        start_release(&p.calls[i]);
    must_share_after_a_skip(&p, pid);
    await_no_claims();
    close_party(&p);
}

/* The name's row is locked as by another group. No permit needs a request of its own, though each has a successor. */
static void skipped_claims_share_another_commit(void **state)
{
    party p;
    pid_t pid;

    (void)state;
    open_party(&p, 1);
    for (int i = 0; i < CALLS; i++)
        p.calls[i].lock = must_semaphore(p.client, "wanted", CALLS, HF_OPTIONS(.owner = HF_OWNER_HANDLE));
    must_acquire(p.calls[0].lock, 0);
    must_release(p.calls[0].lock);
    pid = sleep_after("UPDATE holdfast_lock SET tail=tail+1 WHERE name='wanted'");
    take_conns(&p);
    for (int i = 0; i < CALLS; i++)
        start_acquire(&p.calls[i], 0);
    must_share_after_a_skip(&p, pid);
    close_party(&p);
}

/* Another program locks all rows of one name. More attempts want that name than there are connections. */
static void a_blocked_name_holds_up_no_other(void **state)
{
    enum { BLOCKED = 7, HELD = BLOCKED - 1 };
    static acquirer threads[HELD];
    party           p;
    pid_t           pid;
    int             others;

    (void)state;
    open_party(&p, 4);
    make_mutexes(&p, "beside");
    for (int i = 0; i < BLOCKED; i++) {
        hf_free(p.calls[i].lock);
        p.calls[i].lock = must_reader(p.client, "blocked", HF_OPTIONS(.owner = HF_OWNER_HANDLE));
    }
    must_acquire(p.calls[HELD].lock, 0);
    pid = sleep_after("UPDATE holdfast_lock SET tail=tail+1 WHERE name='blocked';"
                      " UPDATE holdfast_claim SET pid=1 WHERE name='blocked'");
    take_conns(&p);
    for (int i = 0; i < HELD; i++)
        acquirer_start(&threads[i], p.calls[i].lock, 0, 0);
    for (int i = BLOCKED; i < CALLS; i++)
        start_acquire(&p.calls[i], 0);
    others =
        proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .match = "6265736964652f" /* beside/ */});
    return_conns(&p, CALLS - 1);
    expect(&p, BLOCKED, CALLS, HF_OK);
    assert_in_range(proxy_hits(relay, others), 1, CALLS / 2); /* their group did not fail */
    proxy_clear(relay);
    /* A blocked attempt that came late could take the connection that a lone release has just chosen. */
    for (int64_t until_ms = now_ms() + PATIENCE_MS; conns_of_attempts(&p.db->pool) < 3; sleep_ms(2))
        assert_true(now_ms() < until_ms);
    for (int i = BLOCKED; i < CALLS; i++) {
        must_release(p.calls[i].lock);
        must_acquire(p.calls[i].lock, 0);
    }
    must_hold(observer, "blocked", 1, 0);
    end_sleep(pid);
    for (int i = 0; i < HELD; i++) {
        acquirer_join(&threads[i]);
        assert_status_err(HF_OK, threads[i].status, &threads[i].err);
    }
    close_party(&p);
}

/* The release finds the connection of its named lock taken, so it becomes a group of one on the other. */
static void a_blocked_release_waits_only_on_its_own_connection(void **state)
{
    party p;
    pid_t pid;

    (void)state;
    open_party(&p, 2);
    make_mutexes(&p, "own");
    must_acquire(p.calls[0].lock, 0);
    pid = sleep_after("UPDATE holdfast_claim SET pid=1 WHERE name='own/00'");
    int deletes = proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .match = "DELETE"});
    take_conns(&p);
    start_release(&p.calls[0]);
    await_queued(&p, 1);
    hf__pool_return(&p.db->pool, p.conns[1]);
    for (int64_t until_ms = now_ms() + PATIENCE_MS; proxy_hits(relay, deletes) == 0; sleep_ms(2))
        assert_true(now_ms() < until_ms);
    assert_int_equal(db_query("SELECT COUNT(*) FROM information_schema.processlist WHERE info LIKE 'DELETE%'")[0], '0');
    proxy_clear(relay);
    end_sleep(pid);
    hf__pool_return(&p.db->pool, p.conns[0]);
    expect(&p, 0, 1, HF_OK);
    await_no_claims();
    close_party(&p);
}

static void a_failing_member_fails_alone(void **state)
{
    party p;

    (void)state;
    open_party(&p, 4);
    make_mutexes(&p, "failing");
    db_do("ALTER TABLE holdfast_claim ADD CONSTRAINT refusal CHECK (name<>'failing/00')");
    acquire_together(&p, 0);
    expect(&p, 0, 1, HF_EREFUSED);
    expect(&p, 1, CALLS, HF_OK);
    assert_non_null(strstr(p.calls[0].err.text, "refusal"));
    db_do("ALTER TABLE holdfast_claim DROP CONSTRAINT refusal");
    close_party(&p);
}

/* The client never learns of the failure, as if it had been stopped. So it sends no ROLLBACK. */
static void fail_unnoticed(const char *prefix, int count)
{
    party p;
    int   held;

    open_party(&p, 1);
    for (int i = 0; i < count; i++)
        p.calls[i].lock = must_mutex(p.client, name_of(prefix, i), HF_OPTIONS(.note = i == 0 ? "refused" : ""));
    db_do("ALTER TABLE holdfast_claim ADD CONSTRAINT refusal CHECK (note<>'refused')");
    held = proxy_add(relay, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_HOLD, .match = "refusal"});
    if (count > 1)
        take_conns(&p);
    for (int i = 0; i < count; i++)
        start_acquire(&p.calls[i], 0);
    if (count > 1)
        return_conns(&p, (size_t)count);
    assert_true(proxy_await(relay, held, 1, PATIENCE_MS));
    for (int i = 0; i < count; i++) {
        hf_lock *lock = must_mutex(observer, name_of(prefix, i), NULL);
        must_acquire(lock, 0);
        hf_free(lock);
    }
    proxy_clear(relay);
    proxy_release(relay);
    expect(&p, 0, 1, HF_EREFUSED);
    expect(&p, 1, count, HF_OK);
    db_do("ALTER TABLE holdfast_claim DROP CONSTRAINT refusal");
    close_party(&p);
}

static void a_failed_transaction_does_not_wait_for_its_client(void **state)
{
    (void)state;
    fail_unnoticed("unnoticed/group", CALLS);
    fail_unnoticed("unnoticed/alone", 1);
}

/* The proxy delivers both groups at once. */
static void two_clients_with_crossed_names_do_not_deadlock(void **state)
{
    party p[2];
    char  prefix[32];

    (void)state;
    open_party(&p[0], 1);
    open_party(&p[1], 1);
    for (int round = 0; round < 6; round++) {
        int held = proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = ";COMMIT"});
        snprintf(prefix, sizeof prefix, "crossed/%d", round / 2); /* new names, then known ones */
        for (int i = 0; i < CALLS; i++) {
            p[0].calls[i].lock = must_reader(p[0].client, name_of(prefix, i), NULL);
            p[1].calls[i].lock = must_reader(p[1].client, name_of(prefix, CALLS - 1 - i), NULL);
        }
        acquire_together(&p[0], 0);
        acquire_together(&p[1], 0);
        assert_true(proxy_await(relay, held, 2, PATIENCE_MS));
        proxy_clear(relay);
        proxy_release(relay);
        for (int k = 0; k < 2; k++)
            expect(&p[k], 0, CALLS, HF_OK);
        for (int k = 0; k < 2; k++) {
            release_together(&p[k], 0, CALLS);
            free_locks(&p[k]);
        }
    }
    close_party(&p[0]);
    close_party(&p[1]);
    assert_string_equal(db_query(server.postgres ? "SELECT sum(deadlocks) FROM pg_stat_database"
                                 : getenv("HF_MYSQLD") != NULL
                                     ? "SELECT count FROM information_schema.innodb_metrics WHERE name='lock_deadlocks'"
                                     : "SELECT variable_value FROM information_schema.global_status"
                                       " WHERE variable_name='INNODB_DEADLOCKS'"),
                        "0");
}

/* ---- Lost and late batches --------------------------------------------------------------------------------------- */

/* Breaks the connection when the server has done what the batch asked for. */
static void lose_reply(int claims)
{
    db_await("SELECT count(*) FROM holdfast_claim WHERE mode<>0", claims, claims);
    proxy_clear(relay);
    proxy_drop(relay, PROXY_RST);
}

static void a_lost_reply_grants_each_claim_once(void **state)
{
    party p;

    (void)state;
    open_party(&p, 1);
    make_mutexes(&p, "lost");
    take_conns(&p);
    proxy_add(relay, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW});
    for (int i = 0; i < CALLS; i++)
        start_acquire(&p.calls[i], PATIENCE_MS);
    return_conns(&p, CALLS);
    lose_reply(CALLS);
    expect(&p, 0, CALLS, HF_OK);
    must_hold(observer, NULL, CALLS, 0);
    close_party(&p);
    await_no_claims();
}

static void a_lost_reply_to_releases_reports_no_loss(void **state)
{
    party p;

    (void)state;
    open_party(&p, 1);
    make_mutexes(&p, "unconfirmed");
    acquire_together(&p, 0);
    expect(&p, 0, CALLS, HF_OK);
    take_conns(&p);
    proxy_add(relay, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW});
    for (int i = 0; i < CALLS; i++)
        start_release(&p.calls[i]);
    return_conns(&p, CALLS);
    lose_reply(0);
    expect(&p, 0, CALLS, HF_OK);
    close_party(&p);
}

/* Holds the next group in the network, and breaks its connection. */
static void delay_group(party *p)
{
    int held;

    take_conns(p);
    held = proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = ";COMMIT", .times = 1});
    for (int i = 0; i < 2; i++) /* few enough for one piece */
        start_acquire(&p->calls[i], 0);
    return_conns(p, 2);
    assert_true(proxy_await(relay, held, 1, PATIENCE_MS));
    proxy_drop_clients(relay, PROXY_RST);
}

/* The late group draws tickets, which shows that it has run. */
static void deliver_late_group(const char *prefix)
{
    char    sql[200];
    int64_t tail;

    snprintf(sql, sizeof sql, "SELECT tail FROM holdfast_lock WHERE name='%s'", name_of(prefix, 0));
    tail = atoll(db_query(sql));
    proxy_release(relay);
    db_await(sql, tail + 1, INT64_MAX);
    must_hold(observer, NULL, 0, 0);
    proxy_clear(relay);
}

static void a_late_copy_of_a_group_creates_no_claim(void **state)
{
    party p;

    (void)state;
    open_party(&p, 1);
    make_mutexes(&p, "late");
    delay_group(&p);
    expect(&p, 0, 2, HF_OK);
    for (int i = 0; i < 2; i++)
        must_release(p.calls[i].lock);
    deliver_late_group("late");
    close_party(&p);
}

/* The client believes that the server's clock is an hour behind, so its limit has passed when the group arrives. */
static void the_server_refuses_a_group_after_its_limit(void **state)
{
    party p;

    (void)state;
    open_party(&p, 1);
    make_mutexes(&p, "overdue");
    take_conns(&p);
    p.db->offset_us -= INT64_C(3600000000);
    for (int i = 0; i < CALLS; i++)
        start_acquire(&p.calls[i], 0);
    await_queued(&p, CALLS);
    proxy_add(relay, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_HOLD});
    return_conns(&p, CALLS);
    db_await("SELECT count(*) FROM holdfast_lock WHERE name LIKE 'overdue/%'", CALLS, CALLS);
    must_hold(observer, NULL, 0, 0);
    proxy_clear(relay);
    proxy_release(relay);
    expect(&p, 0, CALLS, HF_OK); /* the core corrects the clock and tries again */
    close_party(&p);
}

/* ---- Overload ---------------------------------------------------------------------------------------------------- */

/* The attempts are older, and do not wait. They succeed only because the releases of their names overtake them. */
static void releases_go_before_attempts(void **state)
{
    enum { HALF = CALLS / 2 };
    party p;

    (void)state;
    open_party(&p, 1);
    for (int i = 0; i < HALF; i++) {
        p.calls[i].lock = must_semaphore(p.client, name_of("order", i), 1, HF_OPTIONS(.owner = HF_OWNER_HANDLE));
        p.calls[HALF + i].lock = must_semaphore(p.client, name_of("order", i), 1, NULL);
        must_acquire(p.calls[i].lock, 0);
    }
    take_conns(&p);
    for (int i = HALF; i < CALLS; i++)
        start_acquire(&p.calls[i], 0);
    await_queued(&p, HALF);
    for (int i = 0; i < HALF; i++)
        start_release(&p.calls[i]);
    return_conns(&p, CALLS);
    expect(&p, 0, CALLS, HF_OK);
    close_party(&p);
}

static void record_status(hf_request *request)
{
    *(atomic_int *)request->owner = request->status;
}

/* Lets an attempt time out behind taken connections. */
static hf_error time_out_in_queue(party *p, int64_t answered_us)
{
    atomic_int status = PENDING;
    hf_claim   claim = {.name = "unsent", .name_len = 6, .kind = HF_KIND_MUTEX, .mode = HF_MODE_EXCLUSIVE, .weight = 1};
    hf_request request = {.verb = HF_VERB_ATTEMPT,
                          .claim = &claim,
                          .deadline_us = now_us() + 50000,
                          .done = record_status,
                          .owner = &status};

    take_conns(p);
    p->db->answered_us = answered_us;
    p->db->base.ops->begin(&p->db->base, &request);
    for (int64_t until_ms = now_ms() + PATIENCE_MS; atomic_load(&status) == PENDING; sleep_ms(5))
        assert_true(now_ms() < until_ms);
    return_conns(p, 0);
    assert_status(HF_EUNREACHABLE, status);
    return request.err;
}

static void a_timeout_in_the_queue_says_why(void **state)
{
    party    p;
    hf_error err;

    (void)state;
    open_party(&p, 2);
    err = time_out_in_queue(&p, INT64_MAX);
    assert_non_null(strstr(err.text, "timed out in this client's own queue"));
    err = time_out_in_queue(&p, 0);
    assert_non_null(strstr(err.text, "earlier requests got no reply"));
    close_party(&p);
}

/* A cookie cannot name the last connection, so its claims must do without a named lock. */
static void the_url_sets_the_number_of_connections(void **state)
{
    enum { MANY = 9 };
    party      p;
    hf_client *client;

    (void)state;
    assert_status(HF_EINVALID, hf_open(&client, db_url("app", database(), "?connections=0"), NULL, NULL));
    assert_status(HF_EINVALID, hf_open(&client, db_url("app", database(), "?connections=33"), NULL, NULL));
    open_party(&p, MANY);
    make_mutexes(&p, "many");
    take_conns(&p);
    hf__pool_return(&p.db->pool, p.conns[MANY - 1]);
    must_acquire(p.calls[0].lock, 0);
    if (!server.postgres)
        assert_string_equal(db_query("SELECT bell FROM holdfast_claim WHERE name='many/00'"), "0");
    must_release(p.calls[0].lock);
    for (int i = 0; i < MANY - 1; i++)
        hf__pool_return(&p.db->pool, p.conns[i]);
    must_hold(observer, NULL, 0, 0);
    close_party(&p);
}

static int set_up(void **state)
{
    char to[32];

    (void)state;
    snprintf(to, sizeof to, "127.0.0.1:%d", server.port);
    relay = proxy_start(to);
    proxy_tap(relay, count_commits, NULL);
    assert_status(HF_OK, hf_open(&observer, server.url, HF_CLIENT_OPTIONS(.server_timeout_ms = PATIENCE_MS), NULL));
    hf__loop_stop(&((hf__db *)observer->store)->sweeper);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    hf_close(observer, 0);
    proxy_end(relay);
    return 0;
}

static int run_cases(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(attempts_and_releases_share_a_commit),
        cmocka_unit_test(blocking_calls_share_a_commit),
        cmocka_unit_test(a_lone_request_joins_no_group),
        cmocka_unit_test(idle_senders_end_and_start_again),
        cmocka_unit_test(claims_of_one_name_keep_their_order),
        cmocka_unit_test(once_shares_its_steps),
        cmocka_unit_test(tries_are_counted_once),
        cmocka_unit_test(a_shared_release_wakes_the_waiters),
        cmocka_unit_test(duplicates_that_waited_leave_together),
        cmocka_unit_test(a_claim_that_was_broken_is_reported_as_lost),
        cmocka_unit_test(skipped_releases_share_another_commit),
        cmocka_unit_test(skipped_claims_share_another_commit),
        cmocka_unit_test(a_blocked_name_holds_up_no_other),
        cmocka_unit_test(a_failing_member_fails_alone),
        cmocka_unit_test(a_failed_transaction_does_not_wait_for_its_client),
        cmocka_unit_test(two_clients_with_crossed_names_do_not_deadlock),
        cmocka_unit_test(a_lost_reply_grants_each_claim_once),
        cmocka_unit_test(a_lost_reply_to_releases_reports_no_loss),
        cmocka_unit_test(a_late_copy_of_a_group_creates_no_claim),
        cmocka_unit_test(the_server_refuses_a_group_after_its_limit),
        cmocka_unit_test(releases_go_before_attempts),
        cmocka_unit_test(a_timeout_in_the_queue_says_why),
        cmocka_unit_test(the_url_sets_the_number_of_connections),
    };
    const struct CMUnitTest mysql_tests[] = {cmocka_unit_test(a_blocked_release_waits_only_on_its_own_connection)};
    int                     failed = cmocka_run_group_tests_name("sharing", tests, set_up, tear_down);

    return failed +
           (server.postgres ? 0 : cmocka_run_group_tests_name("sharing-mysql", mysql_tests, set_up, tear_down));
}

int main(int argc, char **argv)
{
    return db_main(argc, argv, run_cases);
}
