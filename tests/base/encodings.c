/* SPDX-License-Identifier: MIT */
/* SHA-256 and base64url against known answers. */
#include <stdio.h>
#include <string.h>

#include "base/base64url.h"
#include "base/sha256.h"
#include "lib/apitest.h"

/* Runs of 'a' whose padding lies around the end of a block. The digests are from Python's hashlib. */
static void sha256_gives_the_known_digests(void **state)
{
    (void)state;
    static const struct {
        size_t      len;
        const char *hex;
    } known[] = {
        {0, "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"},
        {1, "ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb"},
        {55, "9f4390f8d30c2dd92ec9f095b65e2b9ae9b0a925a5258e241c9f1e910f734318"},
        {56, "b35439a4ac6f0948b6d6f9e3c6af0f5f590ce20f1bde7090ef7970686ec6738a"},
        {63, "7d3e74a05d7db15bce4ad9ec0658ea98e3f06eeecf16b4c6fff2da457ddc2f34"},
        {64, "ffe054fe7ae0cb6dc65c3af9b61d5209f439851db43d0ba5997337df154668eb"},
        {65, "635361c48bb9eab14198e76ea8ab7f1a41685d6ad62aa9146d301d4f17eb0ae0"},
        {1000, "41edece42d63e8d9bf515a9ba6932e1c20cbc9f5a5d134645adb5db1b9737ea3"},
    };
    char          text[1000], hex[2 * HF_SHA256_SIZE + 1];
    unsigned char digest[HF_SHA256_SIZE];

    memset(text, 'a', sizeof text);
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        hf__sha256(text, known[i].len, digest);
        for (size_t j = 0; j < sizeof digest; j++)
            snprintf(hex + 2 * j, 3, "%02x", digest[j]);
        assert_string_equal(hex, known[i].hex);
    }
}

static void base64url_has_one_text_for_given_bytes(void **state)
{
    (void)state;
    static const unsigned char bytes[] = {0xfb, 0xff, 0x00, 'f'};
    static const char *const   texts[] = {"", "-w", "-_8", "-_8A", "-_8AZg"};
    static const char *const   wrong[] = {"A", "-x", "-_9", "+/8A", "-w=="};
    unsigned char              decoded[8];
    char                       text[8];
    size_t                     len;

    for (size_t i = 0; i <= sizeof bytes; i++) {
        hf__base64url_encode(text, bytes, i);
        assert_string_equal(text, texts[i]);
        assert_true(hf__base64url_decode(decoded, &len, text, HF_BASE64URL_LEN(i)));
        assert_int_equal(len, i);
        assert_memory_equal(decoded, bytes, i);
        assert_false(hf__base64url_decode(decoded, &len, wrong[i], strlen(wrong[i])));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sha256_gives_the_known_digests),
        cmocka_unit_test(base64url_has_one_text_for_given_bytes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
