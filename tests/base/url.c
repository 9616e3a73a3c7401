/* SPDX-License-Identifier: MIT */
/* Parsing store URLs, refusing malformed ones, and hiding passwords. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/url/url.h"
#include "base/url/url_options.h"
#include "base/url/url_paste.h"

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

typedef struct fields {
    bool    create;
    int     count, colour;
    int64_t ms;
    char   *text;
} fields;

static const hf__url_option options[] = {
    {"create", HF__AS_FLAG(fields, create)},
    {"count number", HF__AS_NUMBER(fields, count, 9)},
    {"colour", HF__AS_CHOICE(fields, colour, "red green blue")},
    {"t", HF__AS_TIME(fields, ms, 100, 86400000)},
    {"long-name", HF__AS_TEXT(fields, text)},
    {"sky", HF__MEANS({"colour", "blue"}, {"count", NULL}), .when = "3"},
    {"sky", HF__REFUSED("is too high")},
    {"mode", HF__IGNORED},
    {NULL},
};

static int read_options(fields *to, const hf_url *url, hf_error *err)
{
    return hf__url_options_read(url, (const hf__option_group[]){{options, to, NULL}, {NULL}}, err);
}

static int check_options(const hf_url *url, hf_error *err)
{
    return read_options(&(fields){0}, url, err);
}

static void parameters_are_decoded_and_validated(void **state)
{
    hf_url   url;
    hf_error err;

    (void)state;
    assert_int_equal(hf__url_parse(&url, "sqlite:///x.db?create=no&mode=0660", &err), HF_OK);
    assert_string_equal(hf__url_param(&url, "create"), "no");
    assert_string_equal(hf__url_param(&url, "mode"), "0660");
    assert_null(hf__url_param(&url, "mod"));
    assert_int_equal(check_options(&url, &err), HF_OK);
    hf__url_finish(&url);
    assert_int_equal(hf__url_parse(&url, "sqlite:///x.db?mode=a+b%2B%20c", &err), HF_OK);
    assert_string_equal(hf__url_param(&url, "mode"), "a+b+ c");
    hf__url_finish(&url);
    assert_int_equal(hf__url_parse(&url, "sqlite:///x.db?craete=no", &err), HF_OK);
    assert_int_equal(check_options(&url, &err), HF_EINVALID);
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
    assert_int_equal(hf__url_parse(&url, "sqlite:C:\\data\\locks.db", &err), HF_EINVALID);
    assert_non_null(strstr(err.text, "write a path with /"));
}

/* The error for an unescaped '/' or '?' in a password says how to escape it, and shows no part of the password. */
static void an_unescaped_password_is_refused_and_not_shown(void **state)
{
    static const char *const cut[] = {"redis://:se/cret@h", "redis://u:se?cret@h", "redis://:12?cret@h",
                                      "mysql://u:12/se?cret@h/db"};
    hf_url                   url;
    hf_error                 err;

    (void)state;
    for (size_t i = 0; i < sizeof cut / sizeof cut[0]; i++) {
        int status = hf__url_parse(&url, cut[i], &err);
        if (status == HF_OK) {
            status = check_options(&url, &err);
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
    } times[] = {{"sqlite:///x?t=100ms", 100},   {"sqlite:///x?t=5000ms", 5000}, {"sqlite:///x?t=10s", 10000},
                 {"sqlite:///x?t=2m", 120000},   {"sqlite:///x?t=1h", 3600000},  {"sqlite:///x?t=1d", 86400000},
                 {"sqlite:///x?mode=1s", 77},    {"sqlite:///x?t=1.5s", 1500},   {"sqlite:///x?t=1h30m", 5400000},
                 {"sqlite:///x?t=PT10M", 600000}};
    static const char *const bad[] = {"sqlite:///x?t=",    "sqlite:///x?t=s",     "sqlite:///x?t=10x",
                                      "sqlite:///x?t=-1s", "sqlite:///x?t=1h30",  "sqlite:///x?t=99ms",
                                      "sqlite:///x?t=2d",  "sqlite:///x?t=%201s", "sqlite:///x?t=99999999999d",
                                      "sqlite:///x?t=5000"};
    hf_url                   url;
    hf_error                 err;

    (void)state;
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++) {
        fields seen = {.ms = 77};
        assert_int_equal(hf__url_parse(&url, times[i].text, &err), HF_OK);
        assert_int_equal(read_options(&seen, &url, &err), HF_OK);
        assert_int_equal(seen.ms, times[i].ms);
        hf__url_finish(&url);
    }
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        fields seen = {.ms = 77};
        assert_int_equal(hf__url_parse(&url, bad[i], &err), HF_OK);
        assert_int_equal(read_options(&seen, &url, &err), HF_EINVALID);
        assert_int_equal(seen.ms, 77);
        hf__url_finish(&url);
    }
}

static void every_spelling_sets_the_same_field(void **state)
{
    static const char *const all[] = {
        "x:?create=yes&count=3&colour=blue&long-name=A", "x:?create=on&number=3&colour=BLUE&long_name=A",
        "x:?Create=True&sky=3&longName=A&count=3", "x:?create=1&create=yes&count=3&count=3&sky=3&LONGNAME=A"};

    (void)state;
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        fields seen = {0};
        hf_url url;
        assert_int_equal(hf__url_parse(&url, all[i], NULL), HF_OK);
        assert_int_equal(read_options(&seen, &url, NULL), HF_OK);
        assert_true(seen.create && seen.count == 3 && seen.colour == 3);
        assert_string_equal(seen.text, "A");
        free(seen.text);
        hf__url_finish(&url);
    }
}

static void a_refusal_gives_the_cause(void **state)
{
    static const char *const all[][2] = {
        {"x:?create=", "\"no\" or \"yes\""},
        {"x:?colour=yes", "\"red\", \"green\" or \"blue\""},
        {"x:?count=10", "from 0 to 9"},
        {"x:?t=99", "from 100ms to 1d"},
        {"x:?sky=4", "\"sky\" of the x URL is too high"},
        {"x:?create=yes&create=no", "\"create\" different values"},
        {"x:?count=3&count=4", "\"count\" different values"},
        {"x:?count=1&number=2", "\"count\" and \"number\""},
        {"x:?colour=red&sky=3", "\"colour\" and \"sky\""},
        {"x:?other=1", "its own are: epoch create count colour t long-name"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        hf_url   url;
        hf_error err;
        assert_int_equal(hf__url_parse(&url, all[i][0], NULL), HF_OK);
        assert_int_equal(check_options(&url, &err), HF_EINVALID);
        if (strstr(err.text, all[i][1]) == NULL)
            fail_msg("%s is refused with: %s", all[i][0], err.text);
        hf__url_finish(&url);
    }
}

static bool is_store(const char *scheme)
{
    return hf__url_option_is(scheme, "mysql postgres postgresql redis redis+unix sqlite tidb");
}

static void connection_strings_become_urls(void **state)
{
    static const struct {
        const char *given, *shown, *password;
    } cases[] = {
        {"joe:a/b?c#d%41 @tcp(x)/@tcp(h:1)/db?loc=UTC", "mysql://joe:***@h:1/db?loc=UTC", "a/b?c#d%41 @tcp(x)/"},
        {"mysql:x@tcp(localhost)/db", "mysql://mysql:***@localhost:3306/db", "x"},
        {"'joe:x,y=z@tcp6([::1])/db'", "mysql://joe:***@[::1]:3306/db", "x,y=z"},
        {"joe@tcp(:1)/db?ca=/a/b&x=a+b", "mysql://joe@127.0.0.1:1/db?ca=/a/b&x=a%20b", NULL},
        {"tcp(h)/db", "mysql://h:3306/db", NULL},
        {"joe:x@/db", "mysql://joe:***@127.0.0.1:3306/db", "x"},
        {"joe:x@unix(/run/s)/db?loc=UTC", "mysql://joe:***@localhost/db?loc=UTC&socket=%2Frun%2Fs", "x"},
        {"mysql://joe:a%2Fb@tcp(h:1)/db", "mysql://joe:***@h:1/db", "a/b"},
        {"host=a,b  dbname = 'my \\'db' password=x&y", "postgresql:///?host=a%2Cb&dbname=my%20%27db&password=***",
         NULL},
        /* These only look like one. */
        {"mysql://joe:a@tcp(b)@h/db", "mysql://joe:***@h/db", "a@tcp(b)"},
        {"postgres://joe:x@/db?host=/run", "postgres://joe:***@/db?host=/run", "x"},
        {"sqlite:a@tcp(b)/c", "sqlite:a@tcp(b)/c", NULL},
        {"sqlite3:a@/c", "sqlite:a@/c", NULL},
        {"tidb:a@tcp(b)/c", "tidb:a@tcp(b)/c", NULL},
        {"redis+socket:/run/a@/s", "redis+unix:/run/a@/s", NULL},
        {"h:1,password=a@/b", "redis://h:1?password=***", NULL},
    };
    hf_url   url;
    hf_error err;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(hf__url_parse_pasted(&url, cases[i].given, is_store, &err), HF_OK);
        assert_string_equal(url.text, cases[i].shown);
        assert_same(url.password, cases[i].password);
        hf__url_finish(&url);
    }
}

static void a_bad_connection_string_is_refused_and_not_shown(void **state)
{
    static const char *const cases[] = {"joe:s3cret@cloudsql(a:b:c)/db", "dbname=db password='s3cret",
                                        "dbname=db password=two s3cret", "DSN=joe:s3cret@tcp(h)/db"};
    hf_url                   url;
    hf_error                 err;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(hf__url_parse_pasted(&url, cases[i], is_store, &err), HF_EINVALID);
        assert_null(strstr(err.text, "s3cret"));
    }
}

static void a_path_needs_no_escapes(void **state)
{
    static const char *const same[][2] = {
        {"sqlite:///My Downloads/é.db?mode=0660", "sqlite:///My%20Downloads/%C3%A9.db?mode=0660"},
        {"jdbc:sqlite:/a b/c", "sqlite:/a%20b/c"},
        {"unix:///a b/c", "redis+unix:///a%20b/c"},
        {"rediss://h?ca=/a b/c&db=1", "rediss://h?ca=/a%20b/c&db=1"}};
    static const char *const mistakes[] = {"sqlite: /a",           "sqlite:///a mode=0660", "sqlite:///a ?mode=0660",
                                           "sqlite:///a --wait 5", "mysql://h/db job",      "rediss://h?ca=/a db=1",
                                           "redis://h?prefix=a b"};
    hf_url                   url;

    (void)state;
    for (size_t i = 0; i < sizeof same / sizeof same[0]; i++) {
        assert_int_equal(hf__url_parse_pasted(&url, same[i][0], is_store, NULL), HF_OK);
        assert_string_equal(url.text, same[i][1]);
        hf__url_finish(&url);
    }
    for (size_t i = 0; i < sizeof mistakes / sizeof mistakes[0]; i++)
        assert_int_equal(hf__url_parse_pasted(&url, mistakes[i], is_store, NULL), HF_EINVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(urls_are_parsed_and_redacted),
        cmocka_unit_test(parameters_are_decoded_and_validated),
        cmocka_unit_test(malformed_urls_are_refused),
        cmocka_unit_test(a_path_needs_no_escapes),
        cmocka_unit_test(an_unescaped_password_is_refused_and_not_shown),
        cmocka_unit_test(durations_accept_units),
        cmocka_unit_test(every_spelling_sets_the_same_field),
        cmocka_unit_test(a_refusal_gives_the_cause),
        cmocka_unit_test(connection_strings_become_urls),
        cmocka_unit_test(a_bad_connection_string_is_refused_and_not_shown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
