/* SPDX-License-Identifier: MIT */
/* One server behind a proxy: lost replies, late requests, lost leases, restarts and a full database. */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "fixture.h"
#include "lib/server.h"

#define GUARD "/clients/" /* a part of each guard's key */

enum { FRAME_HEADER = 9, FRAME_DATA = 0, GRPC_PREFIX = 5 };

static etcd_server server;
static proxy      *front;

/* The first request with the text `wanted` that has passed the proxy. A test delivers it again later. */
static struct {
    pthread_mutex_t mutex;
    const char     *wanted;
    hf__buffer      request;
} recorded = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static void record_request(void *arg, int way, const char *bytes, size_t len)
{
    (void)arg;
    pthread_mutex_lock(&recorded.mutex);
    for (size_t at = 0; way == PROXY_UP && recorded.wanted != NULL && at + FRAME_HEADER < len;) {
        const unsigned char *frame = (const unsigned char *)bytes + at;
        size_t               size = (size_t)frame[0] << 16 | (size_t)frame[1] << 8 | frame[2];
        at += FRAME_HEADER + size;
        if (at <= len && frame[3] == FRAME_DATA &&
            memmem(frame + FRAME_HEADER, size, recorded.wanted, strlen(recorded.wanted))) {
            hf__buffer_add(&recorded.request, frame + FRAME_HEADER + GRPC_PREFIX, size - GRPC_PREFIX);
            recorded.wanted = NULL;
        }
    }
    pthread_mutex_unlock(&recorded.mutex);
}

static void record_next(const char *text)
{
    pthread_mutex_lock(&recorded.mutex);
    recorded.wanted = text;
    recorded.request.len = 0;
    pthread_mutex_unlock(&recorded.mutex);
}

/* The next request with this text gets no reply, and does not reach the server yet. */
static void delay_request(const char *text)
{
    record_next(text);
    proxy_add(front, &(proxy_rule){.way = PROXY_UP, .what = PROXY_CUT, .match = text, .times = 1});
}

/* Executes the delayed transaction. Without the guard, an attempt is like that of Go's concurrency.Mutex. */
static void deliver_txn(bool with_guard)
{
    hf__buffer txn = {0};
    hf__bytes  part;

    pthread_mutex_lock(&recorded.mutex);
    for (int field = 1; field <= HF__ELSE; field++)
        for (hf__bytes rest = {recorded.request.bytes, recorded.request.len}; hf__pb_next(&rest, field, &part);)
            if (with_guard || memmem(part.at, part.len, GUARD, strlen(GUARD)) == NULL)
                hf__pb_add_bytes(&txn, field, part);
    pthread_mutex_unlock(&recorded.mutex);
    assert_true(txn.len > 0);
    assert_true(raw_call(&server, "KV/Txn", &txn, WAIT_MS).len > 0);
}

static hf_client *open_direct(void)
{
    return open_url(WAIT_MS, "etcd://%s" QUIET, server.address);
}

static hf_client *open_proxied(void)
{
    proxy_clear(front);
    return open_url(WAIT_MS, "etcd://127.0.0.1:%d" QUIET, proxy_port(front));
}

#define RELEASERS 100

static pthread_barrier_t releasers_start;

static void *release_with_the_others(void *lock)
{
    pthread_barrier_wait(&releasers_start);
    return (void *)(intptr_t)hf_release(lock, NULL);
}

/* The replies are held back meanwhile, so that the deletes pile up. Returns the number of writes that they took. */
static int64_t release_together(hf_client *client, bool loses_replies, int broken)
{
    hf_client *other = open_direct();
    hf_lock   *locks[RELEASERS];
    pthread_t  threads[RELEASERS];
    char       name[32];

    for (int i = 0; i < RELEASERS; i++) {
        snprintf(name, sizeof name, "together-%d", i);
        locks[i] = held_mutex(client, name);
    }
    snprintf(name, sizeof name, "together-%d", broken);
    assert_status(HF_OK, hf_break(other, name, NULL, NULL, NULL));
    int64_t before = hf_fence(held_mutex(other, "revision before"));
    proxy_add(front, &(proxy_rule){.way = PROXY_DOWN, .what = loses_replies ? PROXY_SWALLOW : PROXY_HOLD});
    pthread_barrier_init(&releasers_start, NULL, RELEASERS);
    for (int i = 0; i < RELEASERS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, release_with_the_others, locks[i]), 0);
    WAIT_UNTIL(lease_below(&server, "together-") == 0);
    proxy_clear(front);
    if (loses_replies)
        proxy_drop(front, PROXY_RST);
    else
        proxy_release(front);
    for (int i = 0; i < RELEASERS; i++) {
        void *status;
        pthread_join(threads[i], &status);
        assert_status(i == broken ? HF_LOST : HF_OK, (int)(intptr_t)status);
    }
    pthread_barrier_destroy(&releasers_start);
    return hf_fence(held_mutex(other, "revision after")) - before - 1;
}

static void many_releases_share_writes_and_keep_their_outcomes(void **state)
{
    (void)state;
    assert_in_range(release_together(open_proxied(), false, RELEASERS / 2), 1, RELEASERS - 2);
}

static void shared_releases_whose_replies_are_lost_report_no_loss(void **state)
{
    (void)state;
    release_together(open_proxied(), true, RELEASERS);
}

static void a_late_attempt_leaves_no_key(void **state)
{
    hf_client *client = open_proxied();

    (void)state;
    delay_request("ghost/");
    must_release(held_mutex(client, "ghost"));
    held_mutex(client, "writes a new guard");
    deliver_txn(true);
    must_hold(client, "ghost", 0, 0);

    deliver_txn(false); /* the control: the name is now blocked for as long as the client lives */
    assert_status(HF_BUSY, hf_acquire(mutex_of(open_direct(), "ghost"), HF_NOWAIT, NULL, NULL));
}

static void a_late_attempt_of_a_refused_claim_leaves_no_key(void **state)
{
    hf_client *client = open_proxied();
    hf_lock   *holder = held_mutex(open_direct(), "refused");

    (void)state;
    delay_request("refused/");
    assert_status(HF_BUSY, hf_acquire(mutex_of(client, "refused"), HF_NOWAIT, NULL, NULL));
    must_release(holder);
    deliver_txn(true);
    must_hold(client, "refused", 0, 0);
}

static void a_late_release_spares_the_next_grant(void **state)
{
    hf_lock *lock = held_mutex(open_proxied(), "again");

    (void)state;
    assert_status(HF_OK, hf_renew(lock, 2 * HOUR_MS, NULL)); /* after a write, the release is always a plain delete */
    delay_request("again/");
    must_release(lock);
    must_acquire(lock, HF_NOWAIT);
    assert_true(raw_call(&server, "KV/DeleteRange", &recorded.request, WAIT_MS).len > 0);
    assert_status(HF_OK, hf_renew(lock, 0, NULL));
}

/* The late write would move the key back to the session's lease. */
static void a_late_write_does_not_undo_a_detach(void **state)
{
    hf_client *client = open_proxied();
    hf_lock   *lock = held_mutex(client, "moved");
    char       token[HF_TOKEN_SIZE];

    (void)state;
    delay_request("holdfast\n"); /* a value, which the longer lease rewrites */
    assert_status(HF_OK, hf_renew(lock, 2 * HOUR_MS, NULL));
    assert_status(HF_OK, hf_detach(lock, 0, token, NULL));
    deliver_txn(true);
    assert_status(HF_OK, hf_attach(&lock, client, token, NULL, NULL));
    must_release(owned(lock));
}

/* Loses the replies until the server has executed a request. Returns the status of the call. */
static int with_lost_reply(hf_client *client, void *(*call)(void *), hf_lock *lock, int holders)
{
    hf_client *observer = open_direct();
    pthread_t  thread;
    void      *status;

    must_list(client, hf_name(lock)); /* a client that has yet to connect again would lose its handshake instead */
    int swallow = proxy_add(front, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW});
    assert_int_equal(pthread_create(&thread, NULL, call, lock), 0);
    WAIT_UNTIL(must_list(observer, hf_name(lock))->held == holders);
    assert_true(proxy_await(front, swallow, 1, WAIT_MS));
    proxy_clear(front);
    proxy_drop(front, PROXY_RST);
    pthread_join(thread, &status);
    return (int)(intptr_t)status;
}

static void *call_acquire(void *lock)
{
    return (void *)(intptr_t)hf_acquire(lock, HF_NOWAIT, NULL, NULL);
}

static void *call_release(void *lock)
{
    return (void *)(intptr_t)hf_release(lock, NULL);
}

static void *call_complete(void *lock)
{
    return (void *)(intptr_t)hf_complete(lock, "", 0, NULL);
}

static void lost_replies_change_no_outcome(void **state)
{
    hf_client *client = open_proxied();
    hf_lock   *lock = mutex_of(client, "deaf");

    (void)state;
    assert_status(HF_OK, with_lost_reply(client, call_acquire, lock, 1));
    assert_status(HF_OK, with_lost_reply(client, call_release, lock, 0));
    assert_status(HF_OK, hf_once(&lock, client, "creates the lease of the marks", FOR_A_DAY(), NULL, NULL));
    must_acquire(owned(lock), HF_NOWAIT);
    assert_status(HF_OK, hf_complete(lock, "", 0, NULL));
    assert_status(HF_OK, hf_once(&lock, client, "deaf", FOR_A_DAY(), NULL, NULL));
    must_acquire(owned(lock), HF_NOWAIT);
    assert_status(HF_OK, with_lost_reply(client, call_complete, lock, 0));
}

/* Returns a rule whose hits are the requests that name a guard. */
static int count_guard_requests(void)
{
    return proxy_add(front, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .match = GUARD});
}

static void a_lost_attempt_deletes_the_guard_only_once(void **state)
{
    hf_lock *lock = mutex_of(open_proxied(), "doubted");

    (void)state;
    delay_request("doubted/");
    must_acquire(lock, WAIT_MS);
    int guard = count_guard_requests();
    assert_status(HF_OK, hf_renew(lock, 2 * HOUR_MS, NULL)); /* the longer lease rewrites the key */
    int deletes = proxy_hits(front, guard);
    assert_true(deletes > 0);
    must_release(lock);
    assert_int_equal(proxy_hits(front, guard), deletes);
}

static void a_lost_read_spares_the_guard(void **state)
{
    hf_lock *holder = held_mutex(open_direct(), "unread"), *lock = mutex_of(open_proxied(), "unread");
    int      guard = count_guard_requests(); /* the older rule, so the join passes */
    int      cut = proxy_add(front, &(proxy_rule){.way = PROXY_UP, .what = PROXY_CUT, .match = "unread/", .times = 2});
    acquirer waiter;

    (void)state;
    acquirer_start(&waiter, lock, 2 * WAIT_MS, 0);
    assert_true(proxy_await(front, cut, 2, WAIT_MS)); /* the watch, and the read after it */
    bool join_was_repeated = proxy_hits(front, guard) > 1;
    must_release(holder);
    assert_enters(&waiter);
    assert_true(join_was_repeated || proxy_hits(front, guard) == 1);
}

/* A follower with a stalled disk behaves like this: it forwards keepalives, and answers no read. */
static void a_session_whose_reads_are_lost_expires(void **state)
{
    (void)state;
    proxy_clear(front);
    hf_lock *lock = held_mutex(open_url(1000, "etcd://127.0.0.1:%d?session=3s", proxy_port(front)), "unconfirmed");
    proxy_add(front, &(proxy_rule){.way = PROXY_UP, .what = PROXY_CUT, .match = GUARD});
    held_mutex(open_direct(), "unconfirmed");
    assert_int_equal(hf_left(lock), 0);
}

static bool grant_outlasts_a_hung_host(void)
{
    close_all(NULL);
    proxy_clear(front);
    hf_client *client = open_url(WAIT_MS, "etcd://127.0.0.1:%d,%s?session=3s", proxy_port(front), server.address);
    hf_lock   *lock = held_mutex(client, "hung");
    int        hang = proxy_add(front, &(proxy_rule){.way = PROXY_UP, .what = PROXY_SWALLOW});
    sleep_ms(3000);
    return proxy_hits(front, hang) > 0 && hf_left(lock) > 0;
}

/* A stall of the machine may end so short a session. But with the usual first try of 2 s, no round can succeed. */
static void a_short_session_moves_to_the_next_host_in_time(void **state)
{
    (void)state;
    WAIT_UNTIL(grant_outlasts_a_hung_host());
}

static void a_release_and_a_compaction_before_the_watch_wake_the_waiter(void **state)
{
    hf_lock   *holder = held_mutex(open_direct(), "compacted");
    hf_client *client = open_proxied();
    acquirer   waiter;

    (void)state;
    int watch = proxy_add(front, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = "compacted/", .skip = 1});
    acquirer_start(&waiter, mutex_of(client, "compacted"), WAIT_MS, 0);
    assert_true(proxy_await(front, watch, 1, WAIT_MS));
    must_release(holder);
    assert_true(etcd_compact(&server, ""));
    proxy_clear(front);
    proxy_release(front);
    assert_enters(&waiter);
}

static void a_waiter_whose_lease_ended_queues_again(void **state)
{
    hf_client *client = open_direct(), *expiring = open_direct();
    hf_lock   *holder = held_mutex(client, "expired"), *other = held_mutex(expiring, "other");
    acquirer   first, second;

    (void)state;
    start_waiter(&first, expiring, "expired", 1);
    start_waiter(&second, client, "expired", 2);
    assert_non_null(etcdctl(&server, "lease revoke %" PRIx64, lease_below(&server, "other/")));
    must_release(holder);
    assert_enters(&first);
    assert_enters(&second);
    assert_true(first.entered_us >= second.left_us);
    assert_status(HF_LOST, hf_renew(other, 0, NULL));
}

static void restart(const char *script)
{
    char command[2 * PATH_MAX];

    server_kill(&server.pid);
    snprintf(command, sizeof command, "cd '%s' && %s", server.folder, script);
    assert_int_equal(system(command), 0);
    etcd_launch(&server);
    assert_true(etcd_await(&server));
}

static void holders_and_waiters_survive_a_restart(void **state)
{
    hf_lock *holder = held_mutex(open_direct(), "restart");
    acquirer waiter;

    (void)state;
    start_waiter(&waiter, open_direct(), "restart", 1);
    restart("true");
    assert_status(HF_OK, hf_renew(holder, 0, NULL));
    must_release(holder);
    assert_enters(&waiter);
}

/* The old data brings back a released key, on the lease of a client that still lives. */
static void a_restore_ends_the_session(void **state)
{
    hf_client *client = open_direct();
    hf_lock   *released = held_mutex(client, "released"), *kept = held_mutex(client, "kept");

    (void)state;
    restart("cp -r --sparse=always data backup");
    must_release(released);
    restart("rm -r data && mv backup data");
    assert_status(HF_LOST, hf_renew(kept, 0, NULL));
    held_mutex(client, "new");
    assert_true(lease_below(&server, "new/") != lease_below(&server, "released/"));
}

/* Other writes hide this restore. The writer reuses the restored reader's key, which is at the head of the queue. */
static void a_claim_does_not_inherit_a_restored_place(void **state)
{
    hf_client *client = open_direct();
    hf_lock   *reader = owned(must_reader(client, "heir", NULL));

    (void)state;
    must_acquire(reader, HF_NOWAIT);
    restart("cp -r --sparse=always data backup");
    must_hold(client, "heir", 1, 0); /* reconnects, so that the release is not in doubt */
    must_release(reader);
    restart("rm -r data && mv backup data");
    must_acquire(owned(must_reader(open_direct(), "heir", NULL)), HF_NOWAIT);
    assert_status(HF_BUSY, hf_acquire(owned(must_writer(client, "heir", NULL)), 100, NULL, NULL));
}

static void count_failure(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *count)
{
    (void)lock, (void)grant, (void)err;
    *(int *)count += status == HF_EUNREACHABLE;
}

static void calls_to_a_stopped_server_end_in_time(void **state)
{
    enum { CALLS = 200, TIMEOUT_MS = 1000 };
    hf_client *client = open_url(TIMEOUT_MS, "etcd://%s" QUIET, server.address), *observer = open_direct();
    int        failures = 0;
    hf_error   err;

    (void)state;
    etcd_signal(&server, SIGSTOP);
    int64_t from_ms = now_ms();
    for (int i = 0; i < CALLS; i++)
        assert_status(HF_OK, hf_acquire_start(mutex_of(client, "stopped"), HF_NOWAIT, count_failure, &failures));
    assert_status(HF_EUNREACHABLE, hf_acquire(mutex_of(client, "stopped"), HF_NOWAIT, NULL, &err));
    assert_contains(err.text, server.address);
    WAIT_UNTIL(hf_dispatch(client) >= 0 && failures == CALLS);
    assert_true(now_ms() - from_ms < 10 * TIMEOUT_MS);
    etcd_signal(&server, SIGCONT);
    held_mutex(observer, "stopped");
}

static void set_space_alarm(bool raised)
{
    enum { ACTION = 1, MEMBER_ID = 2, ALARM = 3, ACTIVATE = 1, DEACTIVATE = 2, NOSPACE = 1 };
    hf__buffer request = {0};

    hf__pb_add_int(&request, ACTION, raised ? ACTIVATE : DEACTIVATE);
    hf__pb_add_int(&request, MEMBER_ID, 1);
    hf__pb_add_int(&request, ALARM, NOSPACE);
    assert_true(raw_call(&server, "Maintenance/Alarm", &request, WAIT_MS).len > 0);
}

/* etcd both executes and refuses a transaction that crosses its quota. Here it executes a copy, and refuses the
 * original. */
static void an_attempt_that_fills_the_database_leaves_no_key(void **state)
{
    hf_lock *lock = mutex_of(open_proxied(), "crossing");
    int      join = proxy_add(front, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = "crossing/"});
    acquirer attempt;

    (void)state;
    record_next("crossing/");
    acquirer_start(&attempt, lock, HF_NOWAIT, 0);
    assert_true(proxy_await(front, join, 1, WAIT_MS));
    deliver_txn(true);
    assert_true(lease_below(&server, "crossing/") != 0);
    set_space_alarm(true);
    proxy_clear(front);
    proxy_release(front);
    acquirer_join(&attempt);
    set_space_alarm(false);
    assert_status(HF_EEXHAUSTED, attempt.status);
    held_mutex(open_direct(), "crossing");
}

static void a_full_database_still_renews_and_releases(void **state)
{
    hf_lock *lock = held_mutex(open_direct(), "full");
    hf_error err;

    (void)state;
    assert_true(etcd_fill(&server, ""));
    assert_status(HF_OK, hf_renew(lock, 0, NULL));
    must_release(lock);
    assert_status(HF_EEXHAUSTED, hf_acquire(lock, HF_NOWAIT, NULL, &err));
    assert_contains(err.text, "alarm disarm");
    assert_contains(findings_of(open_direct()), "NOSPACE");
    assert_contains(findings_of(open_direct()), "its quota is 1 MiB");
    assert_true(etcd_free_space(&server, ""));
    must_acquire(lock, HF_NOWAIT);
}

static void count_grant(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *count)
{
    (void)lock, (void)grant;
    assert_status_err(HF_OK, status, err);
    ++*(int *)count;
}

/* A call in flight needs a thread. */
static void non_blocking_calls_do_not_wait_for_each_other(void **state)
{
    const int  calls = 12;
    hf_client *client = open_proxied();
    int        threads = threads_running(), granted = 0;

    (void)state;
    proxy_add(front, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_HOLD});
    for (int i = 0; i < calls; i++) {
        char name[32];
        snprintf(name, sizeof name, "order%d", i);
        assert_status(HF_OK, hf_acquire_start(mutex_of(client, name), HF_FOREVER, count_grant, &granted));
    }
    WAIT_UNTIL(threads_running() >= threads + calls);
    proxy_clear(front);
    proxy_release(front);
    WAIT_UNTIL(hf_dispatch(client) >= 0 && granted == calls);
}

/* Each copy of a request adds to the load of a busy server, until it answers none in time. */
static void a_request_is_not_repeated_while_replies_are_slow(void **state)
{
    hf_client *client = open_proxied();
    proxy_rule slow = {.way = PROXY_UP, .what = PROXY_DELAY, .match = "slow-one/", .delay_ms = 2400};

    (void)state;
    proxy_add(front, &slow);
    held_mutex(client, "slow-one");
    slow.match = "slow-two/";
    int copies = proxy_add(front, &slow);
    held_mutex(client, "slow-two");
    assert_int_equal(proxy_hits(front, copies), 1);
    proxy_clear(front);
}

/* The thread that reads for all calls may reach its own deadline amid a long reply. The waits grow, because on a
 * slow machine the shortest one is over before the reader has looked at its socket. */
static void a_reader_that_times_out_spares_the_connection(void **state)
{
    static const char value[100000];
    hf__buffer        txn = {0}, reply = {0};
    hf__grpc_stream   stream;
    int               code = HF__GRPC_TIMEOUT, wait_us = 5;

    (void)state;
    hf__buffer_add(&txn, value, sizeof value);
    hf__etcd_put(&txn, "large", 0, 0);
    for (int i = 0; i < 10; i++)
        hf__etcd_get(&txn, HF__THEN, "large");
    raw_send(&stream, &server, "KV/Txn", &txn);
    for (int64_t until_ms = now_ms() + WAIT_MS; code == HF__GRPC_TIMEOUT && now_ms() < until_ms; sleep_ms(2))
        code = hf__grpc_receive(&stream, &reply, now_us() + wait_us++);
    hf__grpc_end(&stream);
    assert_int_equal(code, HF__GRPC_OK);
    assert_true(reply.len > 10 * sizeof value);
    hf__buffer_finish(&reply);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_late_attempt_leaves_no_key),
        CASE(a_late_attempt_of_a_refused_claim_leaves_no_key),
        CASE(a_late_release_spares_the_next_grant),
        CASE(a_late_write_does_not_undo_a_detach),
        CASE(lost_replies_change_no_outcome),
        CASE(many_releases_share_writes_and_keep_their_outcomes),
        CASE(shared_releases_whose_replies_are_lost_report_no_loss),
        CASE(a_lost_attempt_deletes_the_guard_only_once),
        CASE(a_lost_read_spares_the_guard),
        CASE(a_session_whose_reads_are_lost_expires),
        CASE(non_blocking_calls_do_not_wait_for_each_other),
        CASE(a_request_is_not_repeated_while_replies_are_slow),
        CASE(a_reader_that_times_out_spares_the_connection),
        CASE(a_short_session_moves_to_the_next_host_in_time),
        CASE(a_release_and_a_compaction_before_the_watch_wake_the_waiter),
        CASE(a_waiter_whose_lease_ended_queues_again),
        CASE(holders_and_waiters_survive_a_restart),
        CASE(a_restore_ends_the_session),
        CASE(a_claim_does_not_inherit_a_restored_place),
        CASE(calls_to_a_stopped_server_end_in_time),
        CASE(an_attempt_that_fills_the_database_leaves_no_key),
        CASE(a_full_database_still_renews_and_releases),
    };
    int failed = 2;

    if (etcd_start(&server, ".", &(etcd_setup){.settings = "quota-backend-bytes: 2000000\n", .durable = true})) {
        front = proxy_start(server.address);
        proxy_tap(front, record_request, NULL);
        failed = cmocka_run_group_tests(tests, NULL, NULL);
    }
    proxy_end(front);
    etcd_end(&server);
    return failed;
}
