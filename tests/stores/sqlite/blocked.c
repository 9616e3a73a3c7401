/* SPDX-License-Identifier: MIT */
/*
 * An SQLite store that is blocked or damaged: another program holds the write lock, the disk is full, or the file is
 * replaced. Every call returns in time, reports the cause, and leaves no claim behind.
 */
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/child.h"
#include "lib/sqlite_blocker.h"

#define SERVER_TIMEOUT_MS 400
#define SLACK_MS 4000 /* for a busy machine; an unbounded call would never return */

static hf_client *open_short(int64_t watchdog_ms)
{
    return must_open_with(HF_CLIENT_OPTIONS(.server_timeout_ms = SERVER_TIMEOUT_MS, .watchdog_ms = watchdog_ms));
}

static int64_t timed_acquire(hf_lock *lock, int64_t wait_ms, int *status, hf_error *err)
{
    int64_t from_ms = now_ms();

    *status = hf_acquire(lock, wait_ms, NULL, err);
    return now_ms() - from_ms;
}

/* An acquire takes at most its wait plus one server timeout, and leaves no claim. */
static void a_blocked_store_bounds_every_wait(void **state)
{
    (void)state;
    hf_client *client = open_short(0);
    hf_lock   *lock = must_mutex(client, "bounded", NULL);
    hf_error   err;
    int        status;

    block();
    int64_t took_ms = timed_acquire(lock, HF_NOWAIT, &status, &err);
    assert_status_err(HF_EUNREACHABLE, status, &err);
    assert_true(took_ms <= SERVER_TIMEOUT_MS + SLACK_MS);
    assert_true(strlen(err.text) > 20);
    took_ms = timed_acquire(lock, 600, &status, &err);
    assert_status_err(HF_EUNREACHABLE, status, &err);
    assert_true(took_ms <= 600 + SERVER_TIMEOUT_MS + SLACK_MS);
    assert_int_equal(hf_left(lock), 0);
    assert_status(HF_NOT_OWNER, hf_release(lock, NULL));
    unblock();
    must_reach(client, "bounded", 0, 0);
    hf_grant grant = must_acquire(lock, HF_NOWAIT); /* the same handle still works */
    assert_int_equal(grant.level, 1);
    must_release(lock); /* the failures added no level */
    must_hold(client, "bounded", 0, 0);
    hf_free(lock);
    must_close(client);
}

/* A short blockage does not fail a waiting acquire. */
static void a_wait_outlasts_a_short_blockage(void **state)
{
    (void)state;
    hf_client *client = open_short(0);
    hf_lock   *lock = must_mutex(client, "outlast", NULL);
    acquirer   a;

    block();
    acquirer_start(&a, lock, 20000, 0);
    sleep_ms(250);
    unblock();
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    assert_status(HF_OK, a.released);
    must_hold(client, "outlast", 0, 0);
    hf_free(lock);
    must_close(client);
}

/* Failed renewals lose no lock if the store recovers before the deadline. */
static void a_held_lock_outlasts_a_blockage(void **state)
{
    (void)state;
    hf_client  *client = open_short(4500);
    hf_snapshot stats = {.size = sizeof(stats)};
    hf_lock    *lock = must_mutex(client, "held", NULL);

    hf_grant grant = must_acquire(lock, HF_NOWAIT);
    int64_t  lease_end_ms = now_ms() + 4500;
    block();
    for (; stats.server_errors == 0 && hf_left(lock) > 0; sleep_ms(5)) /* until a renewal has failed */
        hf_stats(client, &stats);
    assert_true(hf_left(lock) > 0);
    unblock();
    while (now_ms() <= lease_end_ms)
        sleep_ms(10);
    assert_true(hf_left(lock) > 0);
    assert_true(hf_fence(lock) == grant.fence);
    must_hold(client, "held", 1, 0);
    must_release(lock);
    must_hold(client, "held", 0, 0);
    hf_free(lock);
    must_close(client);
}

static void count_loss(hf_lock *lock, void *arg)
{
    (void)lock;
    __atomic_add_fetch((int *)arg, 1, __ATOMIC_RELEASE);
}

/* The blockage outlasts the lease. The loss is reported at the local deadline, not when the store recovers. */
static void a_loss_is_reported_while_the_store_is_blocked(void **state)
{
    (void)state;
    int        lost = 0;
    hf_client *client = open_short(2000);
    hf_lock   *lock = must_mutex(client, "lost", HF_OPTIONS(.lost = count_loss, .lost_arg = &lost));

    must_acquire(lock, HF_NOWAIT);
    block();
    int64_t deadline_ms = now_ms();
    deadline_ms += hf_left(lock);
    while (__atomic_load_n(&lost, __ATOMIC_ACQUIRE) == 0 && now_ms() < deadline_ms + SLACK_MS)
        sleep_ms(5);
    assert_int_equal(lost, 1);
    assert_true(now_ms() >= deadline_ms);
    assert_int_equal(hf_left(lock), 0);
    int status = hf_release(lock, NULL); /* cleans up the local state although the store is blocked */
    assert_true(status == HF_LOST || status == HF_EUNREACHABLE);
    assert_status(HF_NOT_OWNER, hf_release(lock, NULL));
    unblock();
    must_reach(client, "lost", 0, 0);
    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    assert_int_equal(lost, 1);
    hf_free(lock);
    must_close(client);
}

/* The time from the local deadline to the callback, while a renewal is blocked with a long server timeout. */
static int64_t loss_delay_ms(void)
{
    int        lost = 0;
    hf_client *client = must_open_with(HF_CLIENT_OPTIONS(.server_timeout_ms = 20000, .watchdog_ms = 1000));
    hf_lock   *lock = must_mutex(client, "prompt", HF_OPTIONS(.lost = count_loss, .lost_arg = &lost));

    must_acquire(lock, 20000);
    block();
    int64_t deadline_ms = now_ms() + hf_left(lock);
    while (__atomic_load_n(&lost, __ATOMIC_ACQUIRE) == 0 && now_ms() < deadline_ms + SLACK_MS)
        sleep_ms(5);
    int64_t delay_ms = now_ms() - deadline_ms;
    unblock();
    assert_status(HF_LOST, hf_release(lock, NULL));
    hf_free(lock);
    must_close(client);
    return delay_ms;
}

/* A stall delays one callback. A defect would delay all of them. */
static void a_blocked_renewal_does_not_delay_the_loss(void **state)
{
    (void)state;
    for (int losses = 1; loss_delay_ms() > 300; losses++)
        assert_true(losses < 6);
}

/* The release reports its failure, and is delivered when the store recovers. */
static void an_undelivered_release_is_delivered_later(void **state)
{
    (void)state;
    hf_client  *client = open_short(0), *other = must_open();
    hf_lock    *lock = must_mutex(client, "pending", NULL), *second = must_mutex(other, "pending", NULL);
    hf_snapshot stats = {.size = sizeof(stats)};

    must_acquire(lock, HF_NOWAIT);
    block();
    int64_t from_ms = now_ms();
    assert_status(HF_EUNREACHABLE, hf_release(lock, NULL));
    assert_true(now_ms() - from_ms <= SERVER_TIMEOUT_MS + SLACK_MS);
    assert_int_equal(hf_left(lock), 0);
    assert_status(HF_NOT_OWNER, hf_release(lock, NULL));
    hf_stats(client, &stats);
    assert_int_equal(stats.undelivered, 1);
    assert_int_equal(stats.holds, 0);
    unblock();
    must_acquire(second, 10000); /* well before the lease of 30 s ends */
    must_release(second);
    for (int i = 0; i < 5000 && stats.undelivered > 0; i++) { /* the client may not have counted the reply yet */
        sleep_ms(2);
        hf_stats(client, &stats);
    }
    assert_int_equal(stats.undelivered, 0);
    must_hold(other, NULL, 0, 0);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

static void closing_is_bounded_though_the_store_is_silent(void **state)
{
    (void)state;
    hf_client *client = open_short(0);
    hf_lock   *lock = must_mutex(client, "close", HF_OPTIONS(.lease_ms = 2000));

    must_acquire(lock, HF_NOWAIT);
    block();
    int64_t from_ms = now_ms();
    assert_status(HF_EUNREACHABLE, hf_close(client, 300));
    assert_true(now_ms() - from_ms <= 300 + 2 * SERVER_TIMEOUT_MS + SLACK_MS);
    hf_free(lock);
    hf_client *refused;
    assert_true(hf_open(&refused, test_url, HF_CLIENT_OPTIONS(.server_timeout_ms = 300), NULL) <= 0);
    unblock();
    if (refused)
        hf_close(refused, 0);
    client = must_open();
    lock = must_mutex(client, "close", NULL);
    must_acquire(lock, 5000); /* the claim ends with its client, or with its lease */
    must_release(lock);
    must_hold(client, NULL, 0, 0);
    hf_free(lock);
    must_close(client);
}

/* Records the status of an asynchronous acquire. */
static void done_note(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock;
    (void)grant;
    (void)err;
    *(int *)arg = status;
}

static void start_and_dispatch_do_not_block_though_the_store_is_silent(void **state)
{
    (void)state;
    hf_client *client = must_open_with(HF_CLIENT_OPTIONS(.server_timeout_ms = 3000));
    hf_lock   *lock = must_mutex(client, "start", NULL);
    int        outcome = 999;

    block();
    int64_t from_ms = now_ms(), longest_ms = 0;
    assert_status(HF_OK, hf_acquire_start(lock, HF_NOWAIT, done_note, &outcome));
    longest_ms = now_ms() - from_ms;
    while (outcome == 999 && now_ms() - from_ms < 20000) {
        int64_t before_ms = now_ms();
        assert_true(hf_dispatch(client) >= 0);
        if (now_ms() - before_ms > longest_ms)
            longest_ms = now_ms() - before_ms;
        sleep_ms(5);
    }
    assert_status(HF_EUNREACHABLE, outcome);
    assert_true(longest_ms < 2000); /* a blocking call would take the server timeout */
    unblock();
    must_reach(client, "start", 0, 0);
    hf_free(lock);
    must_close(client);
}

/* ---- The file is removed or replaced while in use ---------------------------------------------------------------- */
static void a_replaced_file_fails_closed(void **state)
{
    (void)state;
    char       from[PATH_MAX], to[PATH_MAX];
    hf_client *client = must_open_with(HF_CLIENT_OPTIONS(.watchdog_ms = 2000));
    hf_lock   *lock = must_mutex(client, "replaced", NULL), *more = must_mutex(client, "replaced/more", NULL);
    hf_error   err;

    must_acquire(lock, HF_NOWAIT);
    snprintf(from, sizeof(from), "%s/locks.db", test_folder);
    snprintf(to, sizeof(to), "%s/old.db", test_folder);
    assert_int_equal(rename(from, to), 0);
    hf_client *newcomer = must_open(); /* creates a new file without the old claims */
    hf_lock   *second = must_mutex(newcomer, "replaced/more", NULL);
    must_acquire(second, HF_NOWAIT);
    int status = hf_acquire(more, HF_NOWAIT, NULL, &err); /* the old client grants nothing more */
    assert_status_err(HF_EREFUSED, status, &err);
    sleep_ms(2100);
    assert_int_equal(hf_left(lock), 0); /* and renews nothing */
    status = hf_release(lock, NULL);
    assert_true(status == HF_LOST || status < 0);
    must_release(second);
    must_hold(newcomer, NULL, 0, 0);
    hf_free(lock);
    hf_free(more);
    hf_free(second);
    hf_close(client, 100);
    must_close(newcomer);
}

/* ---- A full disk: a small tmpfs in a child's mount namespace ----------------------------------------------------- */
static int fill(const char *path)
{
    char block_of[4096] = "";
    int  fd;

    fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    while (write(fd, block_of, sizeof(block_of)) == (ssize_t)sizeof(block_of))
        ;
    while (write(fd, block_of, 1) == 1)
        ;
    return close(fd);
}

static int on_a_full_disk(child *self, const void *arg)
{
    char       folder[PATH_MAX], url[PATH_MAX + 32], path[PATH_MAX + 16];
    hf_client *client;
    hf_lock   *held, *lock;
    hf_error   err;
    char       name[64];
    int        status = HF_OK;

    (void)arg;
    snprintf(folder, sizeof(folder), "%s/small", test_folder);
    mkdir(folder, 0700);
    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0 ||
        mount("small", folder, "tmpfs", 0, "size=512k,mode=0700") != 0) {
        child_send(self, 77);
        return 0;
    }
    child_send(self, 0);
    snprintf(url, sizeof(url), "sqlite://%s/locks.db", folder);
    snprintf(path, sizeof(path), "%s/filler", folder);
    if ((status = hf_open(&client, url, NULL, &err)) != HF_OK) {
        fprintf(stderr, "on tmpfs: %s\n", err.text);
        return 1;
    }
    if (hf_mutex(&held, client, "held", NULL, NULL) != HF_OK || hf_acquire(held, 0, NULL, NULL) != HF_OK)
        return 2;
    fill(path);
    for (int i = 0; i < 2000 && status == HF_OK; i++) { /* until the log must grow */
        snprintf(name, sizeof(name), "full-%d", i);
        if (hf_mutex(&lock, client, name, NULL, NULL) != HF_OK)
            return 3;
        status = hf_acquire(lock, 0, NULL, &err);
        if (status != HF_OK && hf_left(lock) != 0)
            return 4;
    }
    child_send(self, status);
    if (hf_left(held) <= 0) /* the earlier lock is still held */
        return 5;
    child_send(self, hf_release(held, &err));
    unlink(path); /* frees the space */
    for (int i = 0; i < 100; i++) {
        if ((status = hf_acquire(held, 100, NULL, &err)) == HF_OK)
            break;
        sleep_ms(50);
    }
    child_send(self, status);
    if (hf_release(held, NULL) != HF_OK)
        return 6;
    return hf_close(client, 3000) == HF_OK ? 0 : 7;
}

static void a_full_disk_is_reported_and_survived(void **state)
{
    (void)state;
    child c = child_start(on_a_full_disk, NULL);

    if (child_receive(&c) != 0) {
        print_message("no right to mount a file system here\n");
        child_end(&c);
        skip();
    }
    assert_status(HF_EEXHAUSTED, (int)child_receive(&c));
    int status = (int)child_receive(&c); /* a release may need space too; then it is delivered later */
    assert_true(status == HF_OK || status < 0);
    assert_status(HF_OK, (int)child_receive(&c));
    assert_int_equal(child_end(&c), 0);
}

/* ---- A cleaner of temporary files empties the folder of FIFOs ---------------------------------------------------- */
static void clean_the_folder(bool replace)
{
    char           path[PATH_MAX], entry[2 * PATH_MAX];
    DIR           *dir;
    struct dirent *e;

    snprintf(path, sizeof(path), "%s/locks.db-clients", test_folder);
    assert_non_null(dir = opendir(path));
    while ((e = readdir(dir)) != NULL) {
        snprintf(entry, sizeof(entry), "%s/%s", path, e->d_name);
        if (e->d_name[0] == '.' || unlink(entry) != 0)
            continue;
        if (replace)
            assert_int_equal(mkfifo(entry, 0600), 0); /* without a reader, like a dead client's */
    }
    closedir(dir);
}

/* A missing or replaced FIFO does not prove a death, so only the lease decides. */
static void removed_fifos_end_no_lock(void **state)
{
    (void)state;
    hf_client *client = must_open_with(HF_CLIENT_OPTIONS(.watchdog_ms = 4500));
    hf_client *other = must_open_with(HF_CLIENT_OPTIONS(.watchdog_ms = 4500));
    hf_lock   *lock = must_mutex(client, "cleaned", NULL), *second = must_mutex(other, "cleaned", NULL);

    hf_grant grant = must_acquire(lock, HF_NOWAIT);
    for (int replace = 0; replace <= 1; replace++) {
        clean_the_folder(replace);
        assert_status(HF_BUSY, hf_acquire(second, HF_NOWAIT, NULL, NULL));
        assert_status(HF_BUSY, hf_acquire(second, 300, NULL, NULL));
        hf_client *newcomer = must_open(); /* opening removes the claims of dead clients */
        must_hold(newcomer, "cleaned", 1, 0);
        must_close(newcomer);
        assert_status(HF_OK, hf_renew(lock, 0, NULL));
        assert_true(hf_left(lock) > 0);
    }
    assert_true(hf_fence(lock) == grant.fence);
    must_release(lock);
    acquirer a;
    must_acquire(lock, HF_NOWAIT);
    acquirer_start(&a, second, 20000, 0);
    must_wait_for_waiters(other, "cleaned", 1);
    sleep_ms(200);
    must_release(lock); /* no wake can be sent, so the waiter retries on its timer */
    acquirer_join(&a);
    assert_status(HF_OK, a.status);
    must_hold(client, NULL, 0, 0);
    hf_free(lock);
    hf_free(second);
    hf_close(client, 1000);
    hf_close(other, 1000);
}

/* ---- The process itself opens and closes the file, which drops its POSIX locks ----------------------------------- */
static void a_stray_close_of_the_file_costs_nothing(void **state)
{
    (void)state;
    char       path[PATH_MAX];
    hf_client *client = must_open(), *other = must_open();
    hf_lock   *lock = must_mutex(client, "stray", NULL), *second = must_mutex(other, "stray", NULL);

    snprintf(path, sizeof(path), "%s/locks.db", test_folder);
    must_acquire(lock, HF_NOWAIT);
    for (int i = 0; i < 20; i++) {
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        close(fd);
        assert_status(HF_BUSY, hf_acquire(second, HF_NOWAIT, NULL, NULL));
    }
    must_release(lock);
    must_hold(client, NULL, 0, 0);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

static int begin(void **state)
{
    (void)state;
    store_begin("sqlite:");
    return 0;
}

static int end(void **state)
{
    (void)state;
    if (is_blocked())
        unblock();
    store_end();
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_full_disk_is_reported_and_survived, begin, end),
        cmocka_unit_test_setup_teardown(a_blocked_store_bounds_every_wait, begin, end),
        cmocka_unit_test_setup_teardown(a_wait_outlasts_a_short_blockage, begin, end),
        cmocka_unit_test_setup_teardown(a_held_lock_outlasts_a_blockage, begin, end),
        cmocka_unit_test_setup_teardown(a_loss_is_reported_while_the_store_is_blocked, begin, end),
        cmocka_unit_test_setup_teardown(a_blocked_renewal_does_not_delay_the_loss, begin, end),
        cmocka_unit_test_setup_teardown(an_undelivered_release_is_delivered_later, begin, end),
        cmocka_unit_test_setup_teardown(closing_is_bounded_though_the_store_is_silent, begin, end),
        cmocka_unit_test_setup_teardown(start_and_dispatch_do_not_block_though_the_store_is_silent, begin, end),
        cmocka_unit_test_setup_teardown(a_replaced_file_fails_closed, begin, end),
        cmocka_unit_test_setup_teardown(removed_fifos_end_no_lock, begin, end),
        cmocka_unit_test_setup_teardown(a_stray_close_of_the_file_costs_nothing, begin, end),
    };
    return cmocka_run_group_tests_name("blocked", tests, NULL, NULL);
}
