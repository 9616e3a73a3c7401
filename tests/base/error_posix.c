/* SPDX-License-Identifier: MIT */
/* Error messages on a system without GNU extensions, such as musl. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/error.h"

static void errno_text_is_appended_with_posix_strerror_r(void **state)
{
    hf_error err;

    (void)state;
    assert_int_equal(hf__fail_sys(&err, HF_EREFUSED, EACCES, "cannot open %s", "x"), HF_EREFUSED);
    assert_string_equal(err.text, "cannot open x: Permission denied");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(errno_text_is_appended_with_posix_strerror_r)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
