/* SPDX-License-Identifier: MIT */
/* See once_helpers.h. */
#include "once_helpers.h"

#include <limits.h>
#include <stdio.h>

static const unsigned char *largest_result(void)
{
    static unsigned char result[HF_RESULT_MAX];

    for (size_t i = 0; i < sizeof result; i++)
        result[i] = (unsigned char)(i + i / 256);
    return result;
}

static hf_lock *acquire_once(hf_client *client, const char *name, const hf_once_options *options, int expected)
{
    hf_lock *lock;
    hf_error err;

    assert_status_err(HF_OK, hf_once(&lock, client, name, options != NULL ? options : FOR_A_DAY(), NULL, &err), &err);
    assert_status_err(expected, hf_acquire(lock, 20000, NULL, &err), &err);
    return lock;
}

void complete_name(hf_client *client, const char *name, const hf_once_options *options)
{
    hf_lock *lock = acquire_once(client, name, options, HF_OK);
    hf_error err;

    assert_status_err(HF_OK, hf_complete(lock, largest_result(), HF_RESULT_MAX, &err), &err);
    hf_free(lock);
}

void expect_done(hf_client *client, const char *name, const hf_once_options *options)
{
    unsigned char result[HF_RESULT_MAX];
    hf_lock      *lock = acquire_once(client, name, options, HF_DONE);

    assert_int_equal(hf_result(lock, result, sizeof result), sizeof result);
    assert_memory_equal(result, largest_result(), sizeof result);
    hf_free(lock);
}

static bool count_mark(const hf_mark *mark, void *count)
{
    (void)mark;
    ++*(int *)count;
    return true;
}

int count_marks(hf_client *client)
{
    hf_error err;
    int      count = 0;

    assert_status_err(HF_OK, hf_list_marks(client, NULL, count_mark, &count, &err), &err);
    return count;
}

void detach_name(hf_client *client, const char *name, int64_t lease_ms, char token[HF_TOKEN_SIZE])
{
    hf_lock *lock = must_mutex(client, name, NULL);
    hf_error err;

    must_acquire(lock, HF_NOWAIT);
    assert_status_err(HF_OK, hf_detach(lock, lease_ms, token, &err), &err);
    hf_free(lock);
}

void release_token(hf_client *client, const char *token)
{
    hf_lock *lock;
    hf_error err;

    assert_status_err(HF_OK, hf_attach(&lock, client, token, NULL, &err), &err);
    must_release(lock);
    hf_free(lock);
}

const char *released_schema(const char *scheme)
{
    static char text[4096];
    char        path[PATH_MAX];
    FILE       *file;

    snprintf(path, sizeof path, "%s/released_%s.sql", SCHEMA_FOLDER, scheme);
    file = fopen(path, "re");
    assert_non_null(file);
    text[fread(text, 1, sizeof text - 1, file)] = '\0';
    assert_true(feof(file));
    fclose(file);
    return text;
}
