/* SPDX-License-Identifier: MIT */
/* A program that has its own hiredis, and an SQLite without threads. The loader prefers its functions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include <holdfast.h>

#define EXPORTED __attribute__((visibility("default")))

EXPORTED void *redisReaderCreate(void);
EXPORTED int   sqlite3_threadsafe(void);

static const char *redis_url;

void *redisReaderCreate(void)
{
    return NULL;
}

int sqlite3_threadsafe(void)
{
    return 0;
}

static void the_hiredis_of_the_program_is_not_used(void **state)
{
    hf_client *client;
    hf_lock   *lock;

    (void)state;
    assert_int_equal(hf_open(&client, redis_url, NULL, NULL), HF_OK);
    assert_int_equal(hf_mutex(&lock, client, "own", NULL, NULL), HF_OK);
    assert_int_equal(hf_acquire(lock, 20000, NULL, NULL), HF_OK);
    assert_int_equal(hf_release(lock, NULL), HF_OK);
    hf_free(lock);
    hf_close(client, 5000);
}

static void an_sqlite_without_threads_is_refused(void **state)
{
    hf_client *client;
    hf_error   err;

    (void)state;
    assert_int_equal(hf_open(&client, "sqlite:./locks.db", NULL, &err), HF_EUNSUPPORTED);
    assert_non_null(strstr(err.text, "SQLITE_THREADSAFE=0"));
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_hiredis_of_the_program_is_not_used),
        cmocka_unit_test(an_sqlite_without_threads_is_refused),
    };

    redis_url = argv[argc - 1];
    return cmocka_run_group_tests(tests, NULL, NULL);
}
