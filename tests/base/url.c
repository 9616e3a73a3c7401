/* SPDX-License-Identifier: MIT */
/* Parsing store URLs, refusing malformed ones, and hiding passwords. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/url.h"

typedef struct expectation {
    const char *text, *scheme, *user, *password, *host, *path, *shown;
} expectation;

static void assert_same(const char *seen, const char *expected)
{
    if (expected == NULL)
        assert_null(seen);
    else
        assert_string_equal(seen, expected);
}

static void urls_are_parsed_and_redacted(void **state)
{
    static const expectation all[] = {
        {"sqlite:", "sqlite", NULL, NULL, NULL, NULL, "sqlite:"},
        {"sqlite:///var/lib/x.db", "sqlite", NULL, NULL, NULL, "/var/lib/x.db", "sqlite:///var/lib/x.db"},
        {"sqlite:relative/x.db", "sqlite", NULL, NULL, NULL, "relative/x.db", "sqlite:relative/x.db"},
        {"sqlite:/abs/a%20b.db", "sqlite", NULL, NULL, NULL, "/abs/a b.db", "sqlite:/abs/a%20b.db"},
        {"memory:world", "memory", NULL, NULL, NULL, "world", "memory:world"},
        {"redis://u:p%40w@h:6379/0", "redis", "u", "p@w", "h:6379", "/0", "redis://u:***@h:6379/0"},
        {"redis://:secret@h", "redis", NULL, "secret", "h", NULL, "redis://:***@h"},
        {"redlock://a:1,b:2,c:3/5", "redlock", NULL, NULL, "a:1,b:2,c:3", "/5", "redlock://a:1,b:2,c:3/5"},
        {"redlock://h,i?server=rediss%3A%2F%2F%3Ap%40j&a=b", "redlock", NULL, NULL, "h,i", NULL,
         "redlock://h,i?server=***&a=b"},
        {"redis://u@h/0?password=x&client=a&sslTOKEN=y", "redis", "u", NULL, "h", "/0",
         "redis://u@h/0?password=***&client=a&sslTOKEN=***"},
        {"redis://h/0?p%61ssword=x", "redis", NULL, NULL, "h", "/0", "redis://h/0?p%61ssword=***"},
        {"sqlite:x.db?secret=1", "sqlite", NULL, NULL, NULL, "x.db", "sqlite:x.db?secret=***"},
        {"zookeeper://u:p@h1,h2/chroot", "zookeeper", "u", "p", "h1,h2", "/chroot", "zookeeper://u:***@h1,h2/chroot"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        hf_url   url;
        hf_error err;
        assert_int_equal(hf__url_parse(&url, all[i].text, &err), HF_OK);
        assert_same(url.scheme, all[i].scheme);
        assert_same(url.user, all[i].user);
        assert_same(url.password, all[i].password);
        assert_same(url.host, all[i].host);
        assert_same(url.path, all[i].path);
        assert_same(url.text, all[i].shown);
        hf__url_finish(&url);
    }
}

static void parameters_are_decoded_and_validated(void **state)
{
    static const char *const known[] = {"create", "mode", NULL};
    hf_url                   url;
    hf_error                 err;

    (void)state;
    assert_int_equal(hf__url_parse(&url, "sqlite:///x.db?create=no&mode=0660", &err), HF_OK);
    assert_string_equal(hf__url_param(&url, "create"), "no");
    assert_string_equal(hf__url_param(&url, "mode"), "0660");
    assert_null(hf__url_param(&url, "mod"));
    assert_int_equal(hf__url_check_params(&url, known, &err), HF_OK);
    hf__url_finish(&url);
    assert_int_equal(hf__url_parse(&url, "sqlite:///x.db?mode=a+b%2B%20c", &err), HF_OK);
    assert_string_equal(hf__url_param(&url, "mode"), "a+b+ c");
    hf__url_finish(&url);
    assert_int_equal(hf__url_parse(&url, "sqlite:///x.db?craete=no", &err), HF_OK);
    assert_int_equal(hf__url_check_params(&url, known, &err), HF_EINVALID);
    assert_non_null(strstr(err.text, "craete"));
    hf__url_finish(&url);
}

static void malformed_urls_are_refused(void **state)
{
    static const char *const bad[] = {"",     "no-scheme",  "/a/path", "sqlite:///a b.db", "sqlite:///a%zz",
                                      "://x", "sqlite:///%"};
    char                     longest[5000];
    hf_url                   url;
    hf_error                 err;

    (void)state;
    memset(longest, 'a', sizeof longest);
    memcpy(longest, "sqlite:", 7);
    longest[sizeof longest - 1] = '\0';
    assert_int_equal(hf__url_parse(&url, longest, &err), HF_EINVALID);
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_int_equal(hf__url_parse(&url, bad[i], &err), HF_EINVALID);
}

/* The error for an unescaped '/' or '?' in a password says how to escape it, and shows no part of the password. */
static void an_unescaped_password_is_refused_and_not_shown(void **state)
{
    static const char *const known[] = {"db", NULL};
    static const char *const cut[] = {"redis://:se/cret@h", "redis://u:se?cret@h", "redis://:12?cret@h",
                                      "mysql://u:12/se?cret@h/db"};
    hf_url                   url;
    hf_error                 err;

    (void)state;
    for (size_t i = 0; i < sizeof cut / sizeof cut[0]; i++) {
        int status = hf__url_parse(&url, cut[i], &err);
        if (status == HF_OK) {
            status = hf__url_check_params(&url, known, &err);
            hf__url_finish(&url);
        }
        assert_int_equal(status, HF_EINVALID);
        assert_non_null(strstr(err.text, "%3F"));
        assert_null(strstr(err.text, "cret"));
    }
    assert_int_equal(hf__url_parse(&url, "zookeeper://[::1],h:2181/a@b", &err), HF_OK);
    hf__url_finish(&url);
}

static void durations_accept_units(void **state)
{
    static const struct {
        const char *text;
        int64_t     ms;
    } times[] = {{"sqlite:///x?t=5000", 5000}, {"sqlite:///x?t=5000ms", 5000}, {"sqlite:///x?t=10s", 10000},
                 {"sqlite:///x?t=2m", 120000}, {"sqlite:///x?t=1h", 3600000},  {"sqlite:///x?t=1d", 86400000},
                 {"sqlite:///x?other=1s", 77}};
    static const char *const bad[] = {"sqlite:///x?t=",
                                      "sqlite:///x?t=s",
                                      "sqlite:///x?t=10x",
                                      "sqlite:///x?t=-1s",
                                      "sqlite:///x?t=1.5s",
                                      "sqlite:///x?t=99ms",
                                      "sqlite:///x?t=2d",
                                      "sqlite:///x?t=1s%20",
                                      "sqlite:///x?t=99999999999d",
                                      "sqlite:///x?t=999999999999"};
    hf_url                   url;
    hf_error                 err;

    (void)state;
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++) {
        int64_t ms = 77;
        assert_int_equal(hf__url_parse(&url, times[i].text, &err), HF_OK);
        assert_int_equal(hf__url_duration(&ms, &url, "t", 100, 86400000, &err), HF_OK);
        assert_int_equal(ms, times[i].ms);
        hf__url_finish(&url);
    }
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        int64_t ms = 77;
        assert_int_equal(hf__url_parse(&url, bad[i], &err), HF_OK);
        assert_int_equal(hf__url_duration(&ms, &url, "t", 100, 86400000, &err), HF_EINVALID);
        assert_int_equal(ms, 77);
        hf__url_finish(&url);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(urls_are_parsed_and_redacted),
        cmocka_unit_test(parameters_are_decoded_and_validated),
        cmocka_unit_test(malformed_urls_are_refused),
        cmocka_unit_test(an_unescaped_password_is_refused_and_not_shown),
        cmocka_unit_test(durations_accept_units),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
