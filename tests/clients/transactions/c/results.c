/* SPDX-License-Identifier: MIT */
/* C reads and writes the results of tests/clients/vectors/results.json, whose path is the program's argument. */
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/hex.h"
#include "base/unicode.h"
#include "lib/apitest.h"
#include "transaction/values/result.h"
#include "transaction/values/text.h"

static json_t *vectors;

/* The buffer has no bytes if the field is not a text. */
static hf__buffer field_of(json_t *vector, const char *name)
{
    hf__buffer bytes = {0};
    json_t    *text = json_object_get(vector, name);
    char       hex_name[32];

    snprintf(hex_name, sizeof hex_name, "%s_hex", name);
    if (json_is_string(text))
        hf__buffer_add(&bytes, json_string_value(text), json_string_length(text));
    else if (json_is_string(json_object_get(vector, hex_name)))
        hf__hex_add_decoded(&bytes, json_string_value(json_object_get(vector, hex_name)));
    return bytes;
}

static bool is_written_by(json_t *vector, const char *writer)
{
    json_t *writers = json_object_get(vector, "writers");

    for (size_t i = 0; i < json_array_size(writers); i++)
        if (strcmp(json_string_value(json_array_get(writers, i)), writer) == 0)
            return true;
    return false;
}

static void assert_bytes(hf__buffer expected, const char *bytes, size_t len)
{
    assert_int_equal(len, expected.len);
    assert_memory_equal(bytes, expected.bytes, len + 1);
}

/* C reads the text where there is one, and otherwise the bytes. */
static void check(json_t *vector)
{
    hf__buffer stored = field_of(vector, "stored"), bytes = field_of(vector, "bytes"), text = field_of(vector, "text");
    hf__buffer written = {0};
    hf_outcome outcome = HF_OUTCOME_INIT;

    puts(json_string_value(json_object_get(vector, "name")));
    assert_status(bytes.bytes != NULL ? HF_OK : HF_RESULT_LOST, hf__tx_result_decode(&stored, &outcome, NULL));
    if (bytes.bytes != NULL)
        assert_bytes(text.bytes != NULL ? text : bytes, outcome.result, outcome.result_len);
    if (json_is_string(json_object_get(vector, "json")))
        assert_int_equal(outcome.is_json, text.bytes == NULL);
    if (is_written_by(vector, "bytes") && hf__tx_result_encode(&written, bytes.bytes, bytes.len))
        assert_bytes(stored, written.bytes, written.len);
    hf_outcome_free(&outcome);
    hf__buffer_finish(&written);
    hf__buffer_finish(&text);
    hf__buffer_finish(&bytes);
    hf__buffer_finish(&stored);
}

static void the_vectors_hold(void **state)
{
    (void)state;
    json_t *results = json_object_get(vectors, "results");

    assert_true(json_array_size(results) > 0);
    for (size_t i = 0; i < json_array_size(results); i++)
        check(json_array_get(results, i));
}

static void broken_text_is_recognised(void **state)
{
    (void)state;
    static const char *const not_utf8[] = {"\x80",         "\xc0\xaf",         "\xe2\x82",
                                           "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xf8\x90\x80\x80"};
    static const char *const not_strings[] = {"", "\"", "\"\\", "\"\\u12", "\"\\ud83d\\u0041\"", "\"a\"b"};
    hf__buffer               text = {0};

    assert_true(hf__is_utf8("Größe 東京 😀"));
    for (size_t i = 0; i < sizeof not_utf8 / sizeof not_utf8[0]; i++)
        assert_false(hf__is_utf8(not_utf8[i]));
    for (size_t i = 0; i < sizeof not_strings / sizeof not_strings[0]; i++)
        assert_false(hf__text_add_unquoted(&text, not_strings[i]));
    hf__buffer_finish(&text);
}

int main(int argc, char *argv[])
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_vectors_hold), cmocka_unit_test(broken_text_is_recognised)};

    vectors = json_load_file(argv[argc - 1], JSON_ALLOW_NUL, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
