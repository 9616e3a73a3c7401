/* SPDX-License-Identifier: MIT */
/* Marks, tokens and kept names after the server has started their leases anew. */
#include <stdatomic.h>
#include <stdio.h>
#include <time.h>

#include "base/time/clock.h"
#include "fixture.h"
#include "lib/server.h"

#define SHORT_MS 3000

static etcd_server  server;
static atomic_llong skew_ms;

static int64_t skewed_wall_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return now.tv_sec * HF_US_PER_S + now.tv_nsec / 1000 + skew_ms * HF_US_PER_MS;
}

static hf_client *open_folder(const char *folder)
{
    return open_url(WAIT_MS, "etcd://%s/%s" QUIET, server.address, folder);
}

static hf_lock *once_of(hf_client *client, int64_t keep_ms)
{
    hf_lock *once;

    assert_status(HF_OK, hf_once(&once, client, "mark", HF_ONCE_OPTIONS(.keep_ms = keep_ms), NULL, NULL));
    return owned(once);
}

/* Leaves the names "mark", "token" and "kept" taken for `ms`. */
static void leave_keys(const char *folder, int64_t ms, char token[HF_TOKEN_SIZE])
{
    hf_client *client = open_folder(folder);
    hf_lock   *once = once_of(client, ms), *detached = owned(must_mutex(client, "token", HF_OPTIONS(.lease_ms = ms)));
    hf_lock   *kept = owned(must_mutex(client, "kept", HF_OPTIONS(.min_hold_ms = ms)));

    must_acquire(once, WAIT_MS);
    assert_status(HF_OK, hf_complete(once, NULL, 0, NULL));
    must_acquire(detached, WAIT_MS);
    assert_status(HF_OK, hf_detach(detached, ms, token, NULL));
    must_acquire(kept, WAIT_MS);
    must_release(kept);
    close_all(NULL);
}

static void restart_after(int64_t ms)
{
    server_kill(&server.pid);
    sleep_ms(ms);
    etcd_launch(&server);
    assert_true(etcd_await(&server));
}

static bool count_mark(const hf_mark *mark, void *count)
{
    (void)mark;
    ++*(int *)count;
    return true;
}

/* A key must end without the help of the server's history. */
static void compact_history(void)
{
    hf__buffer txn = {0}, request = {0};

    hf__etcd_put(&txn, "compacted", 0, 0);
    hf__pb_add_int(&request, 1, hf__etcd_revision(raw_call(&server, "KV/Txn", &txn, WAIT_MS)));
    assert_int_not_equal(raw_call(&server, "KV/Compact", &request, WAIT_MS).len, 0);
}

static void keys_end_at_their_recorded_time(void **state)
{
    char     token[HF_TOKEN_SIZE];
    hf_lock *attached;
    int      marks = 0;

    (void)state;
    leave_keys("ended", SHORT_MS, token);
    compact_history();
    restart_after(SHORT_MS + 6000); /* roundings, and slow replies about the time */
    hf_client *client = open_folder("ended");
    must_hold(client, NULL, 0, 0);
    must_hold(client, "token", 0, 0);
    assert_status(HF_OK, hf_list_marks(client, NULL, count_mark, &marks, NULL));
    assert_int_equal(marks, 0);
    assert_status(HF_LOST, hf_attach(&attached, client, token, NULL, NULL));
    must_acquire(once_of(client, HOUR_MS), HF_NOWAIT);
    must_acquire(mutex_of(client, "token"), HF_NOWAIT);
    must_acquire(mutex_of(client, "kept"), HF_NOWAIT);
}

static void wrong_clocks_neither_shorten_nor_extend_a_key(void **state)
{
    char     token[HF_TOKEN_SIZE];
    hf_lock *attached;

    (void)state;
    skew_ms = -2 * HOUR_MS;
    leave_keys("skewed", HOUR_MS, token);
    restart_after(5000);
    skew_ms = 2 * HOUR_MS;
    hf_client *client = open_folder("skewed");
    assert_status(HF_DONE, hf_acquire(once_of(client, HOUR_MS), HF_NOWAIT, NULL, NULL));
    assert_status(HF_BUSY, hf_acquire(mutex_of(client, "token"), HF_NOWAIT, NULL, NULL));
    assert_status(HF_BUSY, hf_acquire(mutex_of(client, "kept"), HF_NOWAIT, NULL, NULL));
    assert_status(HF_OK, hf_attach(&attached, client, token, NULL, NULL));
    assert_in_range(hf_left(owned(attached)), HOUR_MS / 2, HOUR_MS / 100 * 99 - 500); /* 1 % is for drift */
}

int main(void)
{
    static const hf__clock  skewed = {now_us, skewed_wall_us};
    const struct CMUnitTest tests[] = {
        CASE(keys_end_at_their_recorded_time),
        CASE(wrong_clocks_neither_shorten_nor_extend_a_key),
    };

    hf__clock_replace(&skewed);
    int failed =
        etcd_start(&server, ".", &(etcd_setup){.durable = true}) ? cmocka_run_group_tests(tests, NULL, NULL) : 2;

    etcd_end(&server);
    return failed;
}
