/* SPDX-License-Identifier: MIT */
/* Completions of many threads share their syncs. This program replaces the system calls, and counts them. */
#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/apitest.h"

#define THREADS 16
#define LONG_MS 600000

static hf_client  *client;
static atomic_bool counting, failing;
static atomic_int  syncs;

static bool all_are_completing(void)
{
    hf_snapshot stats = {.size = sizeof stats};

    return hf_stats(client, &stats) == HF_OK && stats.released == THREADS;
}

/* The first sync lasts until all threads have begun their completions. */
__attribute__((visibility("default"))) int fsync(int fd)
{
    (void)fd;
    if (!counting)
        return 0;
    syncs++;
    do
        sleep_ms(20);
    while (!all_are_completing());
    errno = EIO;
    return failing ? -1 : 0;
}

__attribute__((visibility("default"))) int fdatasync(int fd)
{
    return fsync(fd);
}

static void *complete(void *lock)
{
    return (void *)(intptr_t)hf_complete(lock, "", 0, NULL);
}

/* Returns how many completions have succeeded. */
static int complete_together(void)
{
    hf_lock  *locks[THREADS];
    pthread_t threads[THREADS];
    int       succeeded = 0;

    for (int i = 0; i < THREADS; i++) {
        char name[32];
        snprintf(name, sizeof name, "order%d", i);
        assert_status(HF_OK, hf_once(&locks[i], client, name, FOR_A_DAY(), HF_OPTIONS(.owner = HF_OWNER_HANDLE), NULL));
        must_acquire(locks[i], HF_NOWAIT);
    }
    counting = true;
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, complete, locks[i]), 0);
    for (int i = 0; i < THREADS; i++) {
        void *status;
        pthread_join(threads[i], &status);
        succeeded += (intptr_t)status == HF_OK;
    }
    counting = false;
    for (int i = 0; i < THREADS; i++)
        hf_free(locks[i]);
    return succeeded;
}

static void completions_share_a_sync(void **state)
{
    (void)state;
    assert_int_equal(complete_together(), THREADS);
    assert_in_range(syncs, 1, THREADS - 1);
}

static void a_failed_sync_fails_all_of_its_completions(void **state)
{
    (void)state;
    failing = true;
    assert_int_equal(complete_together(), 0);
}

static int begin(void **state)
{
    (void)state;
    store_begin("sqlite:");
    client = must_open_with(HF_CLIENT_OPTIONS(.watchdog_ms = LONG_MS, .server_timeout_ms = LONG_MS));
    return 0;
}

static int end(void **state)
{
    int status = hf_close(client, LONG_MS);

    (void)state;
    store_end();
    return status;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(completions_share_a_sync, begin, end),
        cmocka_unit_test_setup_teardown(a_failed_sync_fails_all_of_its_completions, begin, end),
    };

    umask(077);
    return cmocka_run_group_tests_name("sqlite, syncs", tests, NULL, NULL);
}
