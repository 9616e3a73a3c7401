/* SPDX-License-Identifier: MIT */
/* The reply reader accepts valid replies, and rejects those that would exhaust the memory or the stack. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "stores/redis/protocol/reader.h"

/* Feeds `text` up to `times` times. Returns false and sets *reason if the reader rejects it. */
static bool feed(hf__reader *reader, const char *text, size_t times, redisReply **reply, const char **reason)
{
    *reply = NULL;
    for (size_t i = 0; i < times && *reply == NULL; i++) {
        if (!hf__reader_feed(reader, text, strlen(text)))
            return false;
        if (!hf__reader_next(reader, reply, reason))
            return false;
    }
    return true;
}

static void expect_refused(const char *text, size_t times)
{
    hf__reader  reader;
    redisReply *reply;
    const char *reason = NULL;

    assert_true(hf__reader_init(&reader));
    assert_false(feed(&reader, text, times, &reply, &reason));
    assert_null(reply);
    assert_non_null(reason);
    hf__reader_finish(&reader);
}

static void a_reply_keeps_its_shape(void **state)
{
    hf__reader  reader;
    redisReply *reply;
    const char *reason;

    (void)state;
    assert_true(hf__reader_init(&reader));
    assert_true(feed(&reader, "*4\r\n:7\r\n*2\r\n$1\r\na\r\n$-1\r\n*0\r\n+OK\r\n", 1, &reply, &reason));
    assert_non_null(reply);
    assert_int_equal(reply->elements, 4);
    assert_int_equal(reply->element[0]->integer, 7);
    assert_int_equal(reply->element[1]->elements, 2);
    assert_string_equal(reply->element[1]->element[0]->str, "a");
    assert_int_equal(reply->element[1]->element[1]->type, REDIS_REPLY_NIL);
    assert_int_equal(reply->element[2]->elements, 0);
    assert_string_equal(reply->element[3]->str, "OK");
    freeReplyObject(reply);
    assert_true(hf__reader_next(&reader, &reply, &reason));
    assert_null(reply);
    hf__reader_finish(&reader);
}

/* Freeing a reply takes one stack frame per nesting level. */
static void a_reply_of_400000_nested_arrays_does_not_end_the_process(void **state)
{
    (void)state;
    expect_refused("*1\r\n", 400000);
}

static void the_nesting_limit_is_the_same_with_every_hiredis(void **state)
{
    hf__reader  reader;
    redisReply *reply;
    const char *reason;

    (void)state;
    assert_true(hf__reader_init(&reader));
    assert_true(feed(&reader, "*1\r\n", HF__READER_DEPTH, &reply, &reason));
    assert_null(reply);
    assert_true(feed(&reader, ":1\r\n", 1, &reply, &reason));
    assert_non_null(reply);
    freeReplyObject(reply);
    hf__reader_finish(&reader);
    expect_refused("*1\r\n", HF__READER_DEPTH + 1);
}

static void an_oversized_array_is_rejected(void **state)
{
    (void)state;
    expect_refused("*1000000\r\n", 1);
    expect_refused("*2147483647\r\n", 1);
    expect_refused("*400000\r\n*400000\r\n", 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_reply_keeps_its_shape),
        cmocka_unit_test(a_reply_of_400000_nested_arrays_does_not_end_the_process),
        cmocka_unit_test(the_nesting_limit_is_the_same_with_every_hiredis),
        cmocka_unit_test(an_oversized_array_is_rejected),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
