/* SPDX-License-Identifier: MIT */
/* The text of tokens. */
#include "core/values/token.h"

#include <string.h>

#include "base/base64url.h"
#include "base/sha256.h"
#include "lib/apitest.h"

/* Tokens are stored outside Holdfast, so every later version must read this one. */
#define VERSION_1 "hf1-AQAAAAAAAAAAAAAAAAAAAAIAAAAAAAAAAAAAAAAAAAAEZ3B1cwMDBALoBwUGAQeFWsrw"

static hf__token token;

static void version_1_is_read_and_written(void **state)
{
    (void)state;
    char text[HF_TOKEN_SIZE];

    assert_status(HF_OK, hf__token_parse(&token, " \t" VERSION_1 "\r\n", NULL));
    assert_int_equal(token.claim.id.bytes[0], 1);
    assert_int_equal(token.claim.origin.bytes[0], 2);
    assert_string_equal(token.claim.name, "gpus");
    assert_int_equal(token.claim.limit, 4);
    assert_int_equal(token.claim.weight, 2);
    assert_int_equal(token.claim.lease_ms, 1000);
    assert_int_equal(token.claim.cookie, 5);
    assert_int_equal(token.claim.fence, 6);
    assert_int_equal(token.not_after_us, 7);
    assert_true(token.claim.fair);
    hf__token_format(text, &token.claim, token.issue, token.not_after_us);
    assert_string_equal(text, VERSION_1);
}

static void the_longest_token_fits(void **state)
{
    (void)state;
    const hf_once_terms terms = {HF_LEASE_MAX_MS, INT64_MAX, true, {[31] = 9}};
    char                name[sizeof token.name] = "", note[sizeof token.note] = "", text[HF_TOKEN_SIZE];
    hf_claim claim = {.name = name, .note = note, .once = &terms, .kind = HF_KIND_MUTEX, .mode = HF_MODE_EXCLUSIVE};

    claim.limit = claim.weight = 1;
    claim.lease_ms = claim.cookie = claim.fence = INT64_MIN;
    memset(name, 0xff, sizeof name - 1);
    memset(note, '\n', sizeof note - 1);
    hf__token_format(text, &claim, (hf__issue){HF_EPOCH_MAX, 4102444800000}, -1);
    assert_status(HF_OK, hf__token_parse(&token, text, NULL));
    assert_true(token.issue.epoch == HF_EPOCH_MAX && token.issue.wall_ms == 4102444800000);
    assert_string_equal(token.claim.name, name);
    assert_string_equal(token.claim.note, note);
    assert_true(token.claim.cookie == INT64_MIN && token.claim.once->tries == INT64_MAX && token.claim.once->counted);
    assert_memory_equal(token.claim.once->digest, terms.digest, HF_DIGEST_SIZE);
}

static void every_cut_and_every_wrong_character_is_refused(void **state)
{
    (void)state;
    for (size_t i = 0; i < strlen(VERSION_1); i++)
        for (int c = 0; c < 256; c++) {
            char text[] = VERSION_1;
            text[i] = (char)c;
            assert_status(c == VERSION_1[i] ? HF_OK : HF_EINVALID, hf__token_parse(&token, text, NULL));
        }
}

static void assert_refused(const char *text, const char *reason)
{
    hf_error err;

    assert_status(HF_EINVALID, hf__token_parse(&token, text, &err));
    assert_non_null(strstr(err.text, reason));
}

static void a_refusal_says_what_is_wrong(void **state)
{
    (void)state;
    char endless[2 * HF_TOKEN_SIZE] = "hf1-";

    memset(endless + 4, 'A', sizeof endless - 5);
    assert_refused(endless, "damaged");
    assert_refused(VERSION_1 " x", "damaged");
    assert_refused("deploy/shop", "not a token");
    assert_refused("hf2-AAAA", "newer version");
}

static void nonsense_with_a_right_checksum_is_refused(void **state)
{
    (void)state;
    uint64_t seed = 1;

    for (size_t len = 0; len < 1490; len++) {
        unsigned char bytes[HF_TOKEN_SIZE] = {0};
        char          text[HF_TOKEN_SIZE] = "hf1-";
        for (size_t i = 0; i < len; i++)
            bytes[i] = (unsigned char)rng_next(&seed);
        hf__sha256(bytes, len, bytes + len);
        hf__base64url_encode(text + 4, bytes, len + 4);
        assert_refused(text, "does not describe a lock");
    }
}

static void a_claim_that_no_handle_makes_is_refused(void **state)
{
    (void)state;
    static const hf_once_terms terms = {.keep_ms = 1000};
    const hf_claim             mutex = {.name = "n",
                                        .note = "",
                                        .kind = HF_KIND_MUTEX,
                                        .mode = HF_MODE_EXCLUSIVE,
                                        .limit = 1,
                                        .weight = 1,
                                        .lease_ms = 1000};
    hf_claim                   claims[] = {mutex, mutex, mutex, mutex, mutex};
    char                       text[HF_TOKEN_SIZE];

    hf__token_format(text, &mutex, (hf__issue){0}, 0);
    assert_status(HF_OK, hf__token_parse(&token, text, NULL));
    claims[0].lease_ms = 0;
    claims[1].limit = 2;
    claims[2].weight = 2;
    claims[3].mode = HF_MODE_SHARED;
    claims[4].kind = HF_KIND_RW;
    claims[4].once = &terms;
    for (size_t i = 0; i < sizeof claims / sizeof claims[0]; i++) {
        hf__token_format(text, &claims[i], (hf__issue){0}, 0);
        assert_refused(text, "does not describe a lock");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(version_1_is_read_and_written),
        cmocka_unit_test(the_longest_token_fits),
        cmocka_unit_test(every_cut_and_every_wrong_character_is_refused),
        cmocka_unit_test(a_refusal_says_what_is_wrong),
        cmocka_unit_test(nonsense_with_a_right_checksum_is_refused),
        cmocka_unit_test(a_claim_that_no_handle_makes_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
