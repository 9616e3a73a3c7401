/* SPDX-License-Identifier: MIT */
/* Failures of several servers in one message: no address twice, no word cut in the middle. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "stores/redis/protocol/reason.h"

static void the_server_is_named_once(void **state)
{
    char text[200];

    (void)state;
    hf__reason_add(text, sizeof text, "", "h:1", "cannot connect to the Redis server h:1: Connection refused");
    assert_string_equal(text, "h:1: cannot connect to it: Connection refused");
    hf__reason_add(text, sizeof text, "; ", "h:1", "the Sentinel h:1 did not answer in time");
    assert_string_equal(text, "; h:1: it did not answer in time");
    hf__reason_add(text, sizeof text, "", "h:1", "h:1 did not answer in time");
    assert_string_equal(text, "h:1: it did not answer in time");
    hf__reason_add(text, sizeof text, "", "h:1", "the server of x:2 is another one");
    assert_string_equal(text, "h:1: the server of x:2 is another one");
}

static void a_long_message_is_cut_at_a_word(void **state)
{
    static const char reason[] = "cannot connect to it: Connection refused";
    char              text[64];

    (void)state;
    for (size_t size = 1; size <= sizeof text; size++) {
        size_t len = hf__reason_truncate(text, size, reason, "");
        size_t kept = len >= 3 ? len - 3 : 0;
        assert_true(len < size && strlen(text) == len);
        if (strcmp(text, reason) == 0 || len == 0)
            continue;
        assert_string_equal(text + kept, "...");
        assert_memory_equal(text, reason, kept);
        assert_true(kept == 0 || strchr(" :", reason[kept]) != NULL);
    }
    assert_string_equal(text, reason);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_server_is_named_once),
        cmocka_unit_test(a_long_message_is_cut_at_a_word),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
