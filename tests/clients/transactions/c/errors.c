/* SPDX-License-Identifier: MIT */
/* C reads the errors of tests/clients/vectors/errors.json, whose path is the program's argument. */
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "lib/apitest.h"
#include "transaction/session/errors.h"

static json_t *vectors;

static const char *text_of(json_t *vector, const char *name)
{
    const char *text = json_string_value(json_object_get(vector, name));

    return text != NULL ? text : "";
}

static bool has(json_t *vector, const char *name, const char *text)
{
    return strcmp(text_of(vector, name), text) == 0;
}

static void check(json_t *vector)
{
    bool          has_code = !has(vector, "code", "");
    int           number = (int)json_integer_value(json_object_get(vector, "number"));
    hf__sql_error error;
    hf_error      err;

    printf("%s: %s\n", text_of(vector, "dialect"), text_of(vector, "name"));
    hf__sql_error_set(&error, text_of(vector, "sqlstate"), number, text_of(vector, "message"));
    int status = hf__sql_error_of_own(&error, &err);
    assert_string_equal(hf_status_name(status), has_code ? text_of(vector, "code") : "HF_EDATABASE");
    assert_non_null(strstr(err.text, text_of(vector, "advice")));
    if (!has(vector, "wrong_advice", ""))
        assert_null(strstr(err.text, text_of(vector, "wrong_advice")));
    assert_int_equal(hf__sql_error_is_lost_connection(&error), has(vector, "next", "note take-over"));
}

static void the_vectors_hold(void **state)
{
    (void)state;
    json_t *errors = json_object_get(vectors, "errors");

    assert_true(json_array_size(errors) > 0);
    for (size_t i = 0; i < json_array_size(errors); i++)
        check(json_array_get(errors, i));
}

int main(int argc, char *argv[])
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_vectors_hold)};

    vectors = json_load_file(argv[argc - 1], 0, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
