/* SPDX-License-Identifier: MIT */
/* The pure functions of the command: durations, escaping of untrusted text, passwords in URLs. */
#include <locale.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "admin/loopback.h"
#include "common/duration.h"
#include "common/secret.h"
#include "common/text.h"

static void durations_are_parsed(void **state)
{
    static const struct {
        const char *text;
        int64_t     ms; /* -1: refused */
    } cases[] = {
        {"0", 0},
        {"5", 5000},
        {"0.25", 250},
        {".5", 500},
        {"5.", 5000},
        {"1s", 1000},
        {"250ms", 250},
        {"1.5ms", 2},
        {"0.0001", 1},
        {"0.0000000001", 1},
        {"1.0000000000", 1000},
        {"2m", 120000},
        {"1.5h", 5400000},
        {"366d", INT64_C(31622400000)},
        {"007", 7000},
        {"9223372036854773", INT64_C(9223372036854773000)},
        {"9223372036854774", -1},
        {"99999999999999999999", -1},
        {"9223372036854775807d", -1},
        {"", -1},
        {".", -1},
        {"-1", -1},
        {"+1", -1},
        {" 1", -1},
        {"1 s", 1000},
        {"1e3", -1},
        {"0x10", -1},
        {"inf", -1},
        {"nan", -1},
        {"1,5", -1},
        {"1x", -1},
        {"s", -1},
        {"1.2.3", -1},
        {"1S", 1000},
        {"1h30m", 5400000},
        {"1 hour 30 min", 5400000},
        {"90min", 5400000},
        {"1w", 604800000},
        {"PT10M", 600000},
        {"PT0.5S", 500},
        {"P1W", 604800000},
        {"P1DT12H", 129600000},
        {"1h30", -1},
        {"1M", -1},
        {"1y", -1},
        {"P1M", -1},
        {"P1H", -1},
        {"PT1D", -1},
        {"P", -1},
        {"PT", -1},
        {"P1DT", -1},
        {"PT10", -1},
        {"9223372036854773s9223372036854773s", -1},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        int64_t ms = -1;
        bool    good = duration_parse(cases[i].text, &ms);
        if (good != (cases[i].ms >= 0) || (good && ms != cases[i].ms))
            fail_msg("'%s' was read as %lld (%d)", cases[i].text, (long long)ms, good);
    }
}

static void durations_are_formatted(void **state)
{
    char text[32];

    (void)state;
    assert_string_equal(duration_format(0, text, sizeof(text)), "0.00s");
    assert_string_equal(duration_format(1259, text, sizeof(text)), "1.25s");
    assert_string_equal(duration_format(42999, text, sizeof(text)), "42s");
    assert_string_equal(duration_format(190000, text, sizeof(text)), "3m10s");
    assert_string_equal(duration_format(7500000, text, sizeof(text)), "2h05m");
    assert_string_equal(duration_format(INT64_MAX, text, sizeof(text)), "2562047788015h12m");
}

static void check_escape(const char *bytes, const char *expected)
{
    char *text = text_escape(bytes, strlen(bytes));

    assert_string_equal(text, expected);
    free(text);
}

static void untrusted_text_is_escaped_for_a_terminal(void **state)
{
    (void)state;
    assert_non_null(setlocale(LC_CTYPE, "C.UTF-8"));
    check_escape("order:1001", "order:1001");
    check_escape("", "");
    check_escape("a\033[31mb\n\t\177", "a\\x1b[31mb\\x0a\\x09\\x7f");
    check_escape("back\\slash", "back\\x5cslash");
    check_escape("caf\303\251 \344\270\255", "caf\303\251 \344\270\255");
    check_escape("\377\376", "\\xff\\xfe");
    check_escape("cut \303", "cut \\xc3");
    check_escape("overlong \300\257", "overlong \\xc0\\xaf");
    check_escape("surrogate \355\240\200", "surrogate \\xed\\xa0\\x80");
    check_escape("too high \364\220\200\200", "too high \\xf4\\x90\\x80\\x80");
    check_escape("C1 \302\233", "C1 \\xc2\\x9b");
    check_escape("bidi \342\200\256x", "bidi \\xe2\\x80\\xaex");
    check_escape("no width \342\200\213x", "no width \\xe2\\x80\\x8bx");
    assert_non_null(setlocale(LC_CTYPE, "C"));
    check_escape("caf\303\251", "caf\\xc3\\xa9");
    assert_non_null(setlocale(LC_CTYPE, "C.UTF-8"));
}

static void untrusted_text_is_sanitized_for_json(void **state)
{
    char *text = text_utf8("a\377\303\251\303", 5), *hex = text_hex("a\377\n", 3);

    (void)state;
    assert_string_equal(text, "a\357\277\275\303\251\357\277\275");
    assert_string_equal(hex, "61ff0a");
    assert_true(text_is_json_safe("caf\303\251\n", 6));
    assert_false(text_is_json_safe("caf\303", 4));
    assert_true(text_is_json_safe("", 0));
    assert_false(text_is_json_safe("\302\233", 2));
    assert_false(text_is_json_safe("\177", 1));
    assert_false(text_is_json_safe("\342\200\256", 3));
    free(text);
    free(hex);
    text = text_utf8("DEL\177 C1\302\233 bidi\342\200\256 esc\033\\", 23);
    assert_string_equal(text, "DEL\357\277\275 C1\357\277\275 bidi\357\277\275 esc\033\\");
    free(text);
}

static void check_truncate(const char *given, size_t columns, const char *expected)
{
    char *text = strdup(given);

    text_truncate(text, columns);
    assert_string_equal(text, expected);
    free(text);
}

static void lines_are_truncated_by_display_width(void **state)
{
    (void)state;
    assert_non_null(setlocale(LC_CTYPE, "C.UTF-8"));
    check_truncate("abcdef", 10, "abcdef");
    check_truncate("abcdef", 3, "abc");
    check_truncate("caf\303\251s", 4, "caf\303\251");
    check_truncate("\344\270\255\346\226\207", 3, "\344\270\255"); /* two columns each */
    check_truncate("abc", 0, "");
}

static void check_secret(const char *given, const char *left)
{
    char  *url = strdup(given);
    size_t length = strlen(given);
    char  *copy = secret_take(url);

    assert_string_equal(copy, given);
    assert_string_equal(url, left);
    /* No part of the password remains after the new terminator. */
    for (size_t i = strlen(left); i <= length; i++)
        assert_int_equal(url[i], '\0');
    secret_free(copy);
    free(url);
}

static void passwords_are_removed_from_urls(void **state)
{
    (void)state;
    check_secret("redis://localhost", "redis://localhost");
    check_secret("redis://joe:secret@host/0", "redis://joe@host/0");
    check_secret("redis://:secret@host", "redis://@host");
    check_secret("redis://joe@host", "redis://joe@host");
    check_secret("redis://joe:a@b:c@h1:1,h2:2/x", "redis://joe@h1:1,h2:2/x");
    check_secret("redis://host:6379/a:b@c", "redis://host:6379/a:b@c");
    check_secret("mysql://h/db?password=x&a=1", "mysql://h/db?password=&a=1");
    check_secret("redlock://h1,h2?server=redis%3A%2F%2F%3Ap%40h3&a=1", "redlock://h1,h2?server=&a=1");
    check_secret("mysql://h/db?a=1&password=secret", "mysql://h/db?a=1&password=");
    check_secret("mysql://j:p@h/db?password=one&password=two#x", "mysql://j@h/db?password=&password=#x");
    check_secret("jdbc:mysql://h/db?user=j&Password=x&p%61ss_word=y",
                 "jdbc:mysql://h/db?user=j&Password=&p%61ss_word=");
    check_secret(" \"redis://h?password=x\"\r", " \"redis://h?password=\"\r");
    check_secret("h:6380,password=a/b?c&d#e=,ssl=True", "h:6380,password=,ssl=True");
    check_secret("'h:6380, ssl=True, Password = x'", "'h:6380, ssl=True, Password ='");
    check_secret("sqlite:a,password=b", "sqlite:a,password=b");
    check_secret("joe:a/b?c,d@e://f@tcp(h:3306)/db?loc=UTC", "joe@tcp(h:3306)/db?loc=UTC");
    check_secret("\"joe:x@unix(/run/s)/db\"", "\"joe@unix(/run/s)/db\"");
    check_secret("joe:x@/db", "joe@/db");
    check_secret("mysql://joe:x@tcp(h)/db", "mysql://joe@tcp(h)/db");
    check_secret("sqlite:a:b@tcp(h)/db", "sqlite:a:b@tcp(h)/db");
    check_secret("redis+unix:/run/a@/s", "redis+unix:/run/a@/s");
    check_secret("host=h password=a?b,c dbname=db", "host=h  dbname=db");
    check_secret("\"password = 'a \\' b' dbname=db sslpassword=x\"", "\" dbname=db \"");
    check_secret("dbname=db password='open", "dbname=db ");
    check_secret("sqlite:", "sqlite:");
    check_secret("sqlite:///a:b@c", "sqlite:///a:b@c");
    check_secret("", "");
    check_secret("://", "://");
    check_secret("x://:@", "x://@");
}

static void only_urls_of_this_host_are_loopback(void **state)
{
    static const char *const here[] = {"redis://localhost",
                                       "redis://app@LOCALHOST:6380/2",
                                       "redis://:6380",
                                       "redis+unix:///run/redis.sock",
                                       "etcd://127.0.0.1:1,[::1]:2/jobs",
                                       "postgresql:///shop?host=/run/postgresql",
                                       "postgresql://%2Frun/shop",
                                       "mysql://localhost/locks?socket=/run/mysqld.sock"};
    static const char *const elsewhere[] = {"redis://localhost.example",
                                            "redis://127.example",
                                            "redis://localhost@cache",
                                            "redlock://localhost,h2,h3",
                                            "redlock://localhost?server=redis%3A%2F%2Fh2",
                                            "postgresql:///shop?host=db",
                                            "postgresql://?service=shop",
                                            "kubernetes:jobs",
                                            "etcd://[::10]"};

    (void)state;
    for (size_t i = 0; i < sizeof here / sizeof here[0]; i++)
        if (!url_is_loopback(here[i]))
            fail_msg("%s", here[i]);
    for (size_t i = 0; i < sizeof elsewhere / sizeof elsewhere[0]; i++)
        if (url_is_loopback(elsewhere[i]))
            fail_msg("%s", elsewhere[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_urls_of_this_host_are_loopback),
        cmocka_unit_test(durations_are_parsed),
        cmocka_unit_test(durations_are_formatted),
        cmocka_unit_test(untrusted_text_is_escaped_for_a_terminal),
        cmocka_unit_test(untrusted_text_is_sanitized_for_json),
        cmocka_unit_test(lines_are_truncated_by_display_width),
        cmocka_unit_test(passwords_are_removed_from_urls),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
