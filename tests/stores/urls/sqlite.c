/* SPDX-License-Identifier: MIT */
/* Pasted SQLite URLs, and texts that are no URL of any store. */
#include <unistd.h>

#include <holdfast/store.h>

#include "table.h"

#define FILE_URL "sqlite://<folder>/app.db"

static const url_row rows[] = {
    {"SQLAlchemy", "sqlite:///<folder>/app.db", FILE_URL},
    {"SQLAlchemy", "sqlite+aiosqlite:///<folder>/app.db?check_same_thread=false&timeout=20", FILE_URL,
     "have no effect: check_same_thread timeout"},
    {"SQLAlchemy", "sqlite:///.<folder>/app.db", FILE_URL, "three slashes begin an absolute path"},
    {"SQLAlchemy", "sqlite+pysqlite:///app.db", NULL, "write the whole path"},
    {"SQLAlchemy", "sqlite+pysqlite://", NULL, "memory:"},
    {"Rails", "sqlite3:app.db?pool=5&timeout=5000", FILE_URL},
    {"Rails", "sqlite3://<folder>/app.db", FILE_URL},
    {"Rails", "sqlite3::memory:", NULL, "memory:"},
    {"Rails", "sqlite::memory:", NULL, "sqlite:./:memory:"},
    {"SQLAlchemy", "sqlite:///:memory:", NULL, "sqlite:./:memory:"},
    {"sqlx", "sqlite://:memory:", NULL, "sqlite:./:memory:"},
    {"sqlx", "sqlite:file::memory:?cache=shared", NULL, "sqlite:./:memory:"},
    {"Holdfast", "sqlite:./:memory:", "sqlite://<folder>/:memory:"},
    {".env", "\"" FILE_URL "\" # the \"locks\"", NULL, "has a comment"},
    {".env", "'" FILE_URL "' # the locks", NULL, "has a comment"},
    {".env", FILE_URL " # the locks", NULL, "has a comment"},
    {"Prisma", "file:<folder>/app.db?connection_limit=1", FILE_URL},
    {"Prisma", "file:./app.db", NULL, "write the whole path"},
    {"JDBC", "jdbc:sqlite:<folder>/app.db", FILE_URL},
    {"sqlx", "sqlite:app.db?mode=rwc", FILE_URL},
    {"sqlx", "sqlite:app.db?mode=ro", NULL, "\"0600\" or \"0660\""},
    {".env", "\"" FILE_URL "\"\r", FILE_URL},
    {".env", " '" FILE_URL "' \n", FILE_URL},
    {".env", "\xef\xbb\xbf" FILE_URL "\r\n", FILE_URL},
    {".env", "\"" FILE_URL, NULL, "quote"},
    {".env", "\"\"", NULL, "only blanks or quotes"},
    {".env", "${DATABASE_URL}", NULL, "not expanded"},
    {".env", "export DATABASE_URL=\"mysql://app:" SECRET "@h/db\"", NULL, "variable's name"},
    {"libpq", "host=h user=app password=" SECRET, NULL, "postgresql://user:password@host"},
    {"ADO.NET", "Server=h;User Id=app;Password=" SECRET, NULL, "key=value"},
    {"Prisma", "prisma+postgres://h/?api_key=" SECRET, NULL, "HTTP proxy"},
    {"Celery", "sentinel://:" SECRET "@h1:26379;sentinel://h2:26379", NULL, "redis-sentinel://"},
    {"JDBC", "jdbc:sqlserver://h;password=" SECRET, NULL, "no store sqlserver:"},
    {"JDBC", "jdbc:mysql://h/db;password=" SECRET, NULL, "write a JDBC URL"},
    {"JDBC", "jdbc:mysql://(host=h,password=" SECRET "@)/db", NULL, "write a JDBC URL"},
    {NULL},
};

static void pasted_urls_work_or_say_why_not(void **state)
{
    (void)state;
    table_run(rows);
}

static int refuse_to_open(hf_store *store, const hf_url *url, hf_error *err)
{
    (void)store, (void)url, (void)err;
    return HF_ENOQUORUM;
}

static void never_close(hf_store *store)
{
    (void)store;
}

static void never_begin(hf_store *store, hf_request *request)
{
    (void)store, (void)request;
}

static int64_t no_clock(hf_store *store)
{
    (void)store;
    return 0;
}

static void a_registered_store_keeps_the_scheme_of_an_alias(void **state)
{
    static const hf_store_ops own = {.abi = HF_STORE_ABI,
                                     .scheme = "valkey",
                                     .size = sizeof(hf_store),
                                     .open = refuse_to_open,
                                     .close = never_close,
                                     .begin = never_begin,
                                     .clock_us = no_clock};
    hf_client                *client;

    (void)state;
    assert_status(HF_OK, hf_store_register(&own));
    assert_status(HF_ENOQUORUM, hf_open(&client, "valkey://h/not-a-number", NULL, NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(pasted_urls_work_or_say_why_not),
                                       cmocka_unit_test(a_registered_store_keeps_the_scheme_of_an_alias)};
    int                     failed;

    store_begin("sqlite:");
    if (chdir(test_folder) != 0)
        return 3;
    table_define("<folder>", "%s", test_folder);
    failed = cmocka_run_group_tests_name("pasted-urls-sqlite", tests, NULL, NULL);
    store_end();
    return failed;
}
