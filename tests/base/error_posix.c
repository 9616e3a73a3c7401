/* SPDX-License-Identifier: MIT */
/* The sentences of hf_error on a system without GNU's extensions. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/error.h"

static void messages_ended_in_null_on_musl(void **state)
{
    hf_error err;

    (void)state;
    assert_int_equal(hf__fail_sys(&err, HF_EREFUSED, EACCES, "cannot open %s", "x"), HF_EREFUSED);
    assert_string_equal(err.text, "cannot open x: Permission denied");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(messages_ended_in_null_on_musl)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
