/* SPDX-License-Identifier: MIT */
/* Stamps and epochs. */
#include "core/values/stamp.h"

#include <string.h>

#include "lib/apitest.h"

static char     stamp[HF_STAMP_SIZE];
static hf_error err;

static hf_client *open_url(const char *url)
{
    hf_client *client;

    assert_status_err(HF_OK, hf_open(&client, url, NULL, &err), &err);
    return client;
}

/* Resources store stamps, so every later version must write this one. */
static void the_text_is_fixed(void **state)
{
    (void)state;
    hf_claim claim = {.name = "abc", .name_len = 3, .mode = HF_MODE_EXCLUSIVE, .fence = 7};

    assert_status(HF_OK, hf__stamp_format(stamp, &claim, (hf__issue){2, 1234}, NULL));
    assert_string_equal(stamp,
                        "hs1-ba7816bf8f01cfea414140de5dae2223-0020000000000000007-0000000001234-374708fff7719dd5");
}

static void assert_no_stamp(int mode, int64_t fence, int64_t wall_ms, const char *reason)
{
    hf_claim claim = {.name = "n", .name_len = 1, .mode = mode, .fence = fence};

    assert_status(HF_EUNSUPPORTED, hf__stamp_format(stamp, &claim, (hf__issue){1, wall_ms}, &err));
    assert_non_null(strstr(err.text, reason));
}

static void a_grant_without_a_stamp_says_why(void **state)
{
    (void)state;
    assert_no_stamp(HF_MODE_SHARED, 1, 1, "read lock");
    assert_no_stamp(HF_MODE_COUNTED, 1, 1, "semaphore");
    assert_no_stamp(HF_MODE_EXCLUSIVE, 0, 1, "no fence");
    assert_no_stamp(HF_MODE_EXCLUSIVE, 1, 0, "token");
}

static bool copy_fence(const hf_entry *entry, void *fence)
{
    *(int64_t *)fence = entry->fence;
    return true;
}

static void an_epoch_raises_every_fence(void **state)
{
    (void)state;
    hf_client *client = open_url("memory:?epoch=899");
    hf_lock   *lock = must_mutex(client, "n", NULL);
    int64_t    fence = must_acquire(lock, HF_NOWAIT).fence, listed = 0;

    assert_int_equal(fence / HF_EPOCH_FENCES, 899);
    assert_int_equal(hf_fence(lock), fence);
    assert_status(HF_OK, hf_list(client, "n", copy_fence, &listed, NULL));
    assert_int_equal(listed, fence);
    assert_non_null(strstr(hf_client_url(client), "epoch=899"));
    hf_free(lock);
    hf_close(client, 0);
}

static void a_bad_epoch_is_refused(void **state)
{
    (void)state;
    const char *urls[] = {"memory:?epoch=", "memory:?epoch=-1", "memory:?epoch=900", "memory:?epoch=1x",
                          "memory:?epoch=1&epoch=2"};
    hf_client  *client;

    for (size_t i = 0; i < sizeof urls / sizeof *urls; i++) {
        assert_status(HF_EINVALID, hf_open(&client, urls[i], NULL, &err));
        assert_non_null(strstr(err.text, "\"epoch\""));
    }
}

static void a_token_ends_with_its_epoch(void **state)
{
    (void)state;
    hf_client *before = open_url("memory:?epoch=1"), *after = open_url("memory:?epoch=2");
    hf_lock   *lock = must_mutex(before, "n", NULL);
    char       token[HF_TOKEN_SIZE];

    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_OK, hf_detach(lock, 0, token, NULL));
    hf_free(lock);
    assert_status(HF_LOST, hf_attach(&lock, after, token, NULL, &err));
    assert_non_null(strstr(err.text, "epoch 1"));
    assert_status(HF_OK, hf_attach(&lock, before, token, NULL, NULL));
    must_release(lock);
    hf_free(lock);
    hf_close(before, 0);
    hf_close(after, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_text_is_fixed),           cmocka_unit_test(a_grant_without_a_stamp_says_why),
        cmocka_unit_test(an_epoch_raises_every_fence), cmocka_unit_test(a_bad_epoch_is_refused),
        cmocka_unit_test(a_token_ends_with_its_epoch),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
