/* SPDX-License-Identifier: MIT */
/* Hiding passwords in mistyped URLs and in messages, and leaving everything else alone. */
#include <holdfast.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

/* What stands before and after the password. */
static const char *const urls[][2] = {
    {"redis://:", "@h:6379"},
    {"jdbc:mysql://joe:", "@h/db?ssl=true"},
    {"postgresql://joe@server:", "@h/db?user=a@b"},
    {"postgresql:/joe:", "@h/db"},
    {"postgresql//joe:", "@h/db"},
    {"postgresql;//joe:", "@h/db"},
    {"postgresql:///joe:", "@h/db"},
    {"postgress://joe:", "@h/db"},
    {"rdis://joe:", "@h:1"},
    {"--url=etcd://joe:", "@h:1,i:2"},
    {"redlock:?server=redis://h&server=redis://:", "@i:1"},
    {"joe:", "@tcp(h:1)/db"},
    {"redis://h?password=", "&db=1"},
    {"redis://h:1&password=", ""},
    {"redis://h?db=1?sentinel-password=", ""},
    {"redis://h?password:", ""},
    {"mysql://h/db;PWD=", ""},
    {"mysql://h/db/password=", ""},
    {"h:6380,password=", ",ssl=True"},
    {"host=h password=", " dbname=db"},
    {"host=h password = '", "' dbname=db"},
};

static void check(char *(*redact)(char *, size_t), const char *given, const char *expected)
{
    char text[200];

    snprintf(text, sizeof text, "%s", given);
    assert_string_equal(redact(text, sizeof text), expected);
    assert_string_equal(redact(text, sizeof text), expected);
}

static void check_url_and_message(const char *url, const char *shown)
{
    char given[200], expected[200];

    check(hf_redact_url, url, shown);
    snprintf(given, sizeof given, "cannot use \"%s\": no such thing", url);
    snprintf(expected, sizeof expected, "cannot use \"%s\": no such thing", shown);
    check(hf_redact, given, expected);
}

static void each_password_is_hidden_in_each_url(void **state)
{
    static const char *const passwords[] = {"x",   "1234", "long-and_secret", "a@b", "a/b+c==", "/ab",   "12/ab", "a?b",
                                            "a#b", "a:b",  "a@b/c",           "a&b", "a;b",     "a%40b", "ü(ö"};
    char                     url[100], shown[100];

    (void)state;
    for (size_t i = 0; i < COUNT(urls); i++) {
        snprintf(shown, sizeof shown, "%s***%s", urls[i][0], urls[i][1]);
        for (size_t j = 0; j < COUNT(passwords); j++) {
            snprintf(url, sizeof url, "%s%s%s", urls[i][0], passwords[j], urls[i][1]);
            check_url_and_message(url, shown);
        }
    }
}

static void a_damaged_login_is_hidden(void **state)
{
    (void)state;
    check_url_and_message("mysql://joe;secret@h:1/db", "mysql://joe;***@h:1/db");
    check_url_and_message("mysql://joe:two words@h/db", "mysql://joe:***@h/db");
    check_url_and_message("mysql://joe:portal/x@h/db", "mysql://joe:***@h/db");
    check_url_and_message("mysql://joe:cut-of", "mysql://joe:***");
    check(hf_redact, "at redis://secret@h/0", "at redis://***@h/0");
    check(hf_redact, "at rediss://a/b+c=@h", "at rediss://***@h");
    check(hf_redact, "at 'redis://cut-of...'", "at 'redis://***...'");
    check(hf_redact_url, "joe:secret@h/db", "joe:***@h/db");
    check(hf_redact_url, "postgresql:joe:secret@h/db", "postgresql:***@h/db");
}

static void a_text_without_a_password_stays(void **state)
{
    static const char *const plain[] = {"redis://joe@h:6379/0?password-file=/run/secret&client-name=a@b",
                                        "zookeeper://[::1]:2181,h:2181/a@b",
                                        "redis+unix:///run/redis@main/socket",
                                        "sqlite:locks@2.db",
                                        "joe@tcp(h:1)/db?allowNativePasswords=true",
                                        "h:6380,user=a@b,password=,ssl=True",
                                        "host=::1 user=a@b",
                                        "kubernetes:?context=admin@prod",
                                        "postgresql://user:password@host:port/database"};
    static const char *const names[] = {"user:joe@example.com", "mysql:backup:shop@db1", "tenant://acme:orders",
                                        "s3://bucket/a?token=1", "bypass=1"};

    (void)state;
    for (size_t i = 0; i < COUNT(plain); i++)
        check_url_and_message(plain[i], plain[i]);
    for (size_t i = 0; i < COUNT(names); i++)
        check(hf_redact, names[i], names[i]);
}

static void a_full_buffer_loses_the_end_of_the_text(void **state)
{
    char url[] = "redis://:x@host", message[] = "with pwd=x";

    (void)state;
    assert_string_equal(hf_redact_url(url, sizeof url), "redis://:***@ho");
    assert_string_equal(hf_redact(message, sizeof message), "with pwd=*");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_password_is_hidden_in_each_url),
        cmocka_unit_test(a_damaged_login_is_hidden),
        cmocka_unit_test(a_text_without_a_password_stays),
        cmocka_unit_test(a_full_buffer_loses_the_end_of_the_text),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
