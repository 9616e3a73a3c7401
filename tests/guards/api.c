/* SPDX-License-Identifier: MIT */
/* The C functions of the guards, with stamps of real grants. */
#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>
#include <holdfast/guard.h>

static char earlier[HF_STAMP_SIZE], later[HF_STAMP_SIZE], path[64];
static char steps[64];          /* f: a file was synced; d: a folder; r: a rename */
static bool overtake_at_rename; /* the later holder arrives after the last check */

/* The library calls these two in place of the C library's. */
HF_API int fsync(int fd)
{
    struct stat file;

    assert_int_equal(fstat(fd, &file), 0);
    strcat(steps, S_ISDIR(file.st_mode) ? "d" : "f");
    return (int)syscall(SYS_fsync, fd);
}

HF_API int renameat(int from_folder, const char *from, int to_folder, const char *to)
{
    if (overtake_at_rename)
        assert_int_equal(hf_guard_file(path, later, NULL), HF_OK);
    strcat(steps, "r");
    return (int)syscall(SYS_renameat2, from_folder, from, to_folder, to, 0);
}

static int write_first_content(void **state)
{
    char       folder[] = "case-XXXXXX";
    hf_client *client;
    hf_lock   *lock;

    (void)state;
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/file", folder);
    assert_int_equal(hf_open(&client, "memory:", NULL, NULL), HF_OK);
    assert_int_equal(hf_mutex(&lock, client, "file", NULL, NULL), HF_OK);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(hf_acquire(lock, HF_NOWAIT, NULL, NULL), HF_OK);
        assert_int_equal(hf_stamp(lock, i == 0 ? earlier : later, NULL), HF_OK);
        assert_int_equal(hf_release(lock, NULL), HF_OK);
    }
    hf_free(lock);
    hf_close(client, 0);
    steps[0] = '\0';
    overtake_at_rename = false;
    return hf_guard_replace(path, earlier, "first", 5, NULL);
}

static void assert_size(off_t size)
{
    struct stat file;

    assert_int_equal(stat(path, &file), 0);
    assert_int_equal(file.st_size, size);
}

static void content_and_stamp_are_durable_before_the_rename(void **state)
{
    (void)state;
    assert_string_equal(steps, "fddrd");
}

static void holder_overtaken_after_its_check_is_refused(void **state)
{
    (void)state;
    overtake_at_rename = true;
    assert_int_equal(hf_guard_replace(path, earlier, "x", 1, NULL), HF_STALE);
    assert_size(5);
}

static void failed_write_keeps_the_file(void **state)
{
    struct rlimit usual;
    hf_error      err;

    (void)state;
    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &usual);
    setrlimit(RLIMIT_FSIZE, &(struct rlimit){2, usual.rlim_max});
    int status = hf_guard_replace(path, later, "abc", 3, &err);
    setrlimit(RLIMIT_FSIZE, &usual);
    assert_int_equal(status, HF_EREFUSED);
    assert_int_equal(err.sys, EFBIG);
    assert_size(5);
}

static void arguments_are_checked(void **state)
{
    (void)state;
    assert_int_equal(hf_guard_file(NULL, later, NULL), HF_EINVALID);
    assert_int_equal(hf_guard_file(path, NULL, NULL), HF_EINVALID);
    assert_int_equal(hf_guard_replace(path, later, NULL, 1, NULL), HF_EINVALID);
    assert_int_equal(hf_guard_replace(path, later, NULL, 0, NULL), HF_OK);
    assert_size(0);
}

static void texts_are_found_by_dialect(void **state)
{
    (void)state;
    assert_string_equal(hf_guard_statement("Postgres", "guard"), "SELECT holdfast_guard($1)");
    assert_string_equal(hf_guard_statement("mariadb", "join"), "CALL holdfast_join(?, ?)");
    assert_string_equal(hf_guard_statement("sqlite", "complete"), "INSERT INTO holdfast_complete VALUES (?, ?)");
    assert_null(hf_guard_statement("redis", "once"));
    assert_null(hf_guard_statement("sqlite", NULL));
    assert_null(hf_guard_schema(NULL, 0));
    assert_null(hf_guard_schema("postgresql", 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(content_and_stamp_are_durable_before_the_rename, write_first_content),
        cmocka_unit_test_setup(holder_overtaken_after_its_check_is_refused, write_first_content),
        cmocka_unit_test_setup(failed_write_keeps_the_file, write_first_content),
        cmocka_unit_test_setup(arguments_are_checked, write_first_content),
        cmocka_unit_test(texts_are_found_by_dialect),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
