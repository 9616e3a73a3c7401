/* SPDX-License-Identifier: MIT */
/*
 * Operating a database store: the printed schema, create=no, URLs, the view and the doctor. The program also runs
 * the groups of sessions.c, doctor.c, tls.c and poolers.c on the same server.
 *
 * Usage: test_database_operation mysql|postgresql
 */
#include "fixture.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- The schema -------------------------------------------------------------------------------------------------- */

/* A namespace for tables: a database on MySQL, a schema on PostgreSQL. */
static const char *namespace_url(const char *space, const char *more)
{
    static char text[160];

    if (!server.postgres)
        return db_url("app", space, more);
    snprintf(text, sizeof text, "?options=-csearch_path%%3D%s%s%s", space, more[0] != '\0' ? "&" : "",
             more[0] != '\0' ? more + 1 : "");
    return db_url("app", "postgres", text);
}

static void namespace_create(const char *space)
{
    char sql[64];

    snprintf(sql, sizeof sql, "CREATE %s %s", server.postgres ? "SCHEMA" : "DATABASE", space);
    db_do(sql);
}

/* Columns, keys, options of the tables and the text of the view, as the server knows them. */
static const char *const fingerprint_mysql =
    "SET group_concat_max_len=100000; SELECT SHA2(CONCAT_WS('\\n',"
    "(SELECT GROUP_CONCAT(CONCAT_WS('|',table_name,column_name,ordinal_position,column_type,is_nullable,column_key,"
    "IFNULL(collation_name,''),column_comment) ORDER BY table_name,ordinal_position) FROM information_schema.columns"
    " WHERE table_schema='%s'),"
    "(SELECT GROUP_CONCAT(CONCAT_WS('|',table_name,table_type,engine,row_format) ORDER BY table_name)"
    " FROM information_schema.tables WHERE table_schema='%s'),"
    "(SELECT REPLACE(view_definition,table_schema,'') FROM information_schema.views WHERE table_schema='%s'),"
    "(SELECT COUNT(*) FROM %s.holdfast_meta WHERE version=1)),256)";
static const char *const fingerprint_postgres =
    "SET search_path=%s; SELECT md5(concat_ws(E'\\n',"
    "(SELECT string_agg(concat_ws('|',table_name,column_name,ordinal_position,data_type,is_nullable,column_default),','"
    " ORDER BY table_name,ordinal_position) FROM information_schema.columns WHERE table_schema='%s'),"
    "(SELECT string_agg(concat_ws('|',relname,relkind,reloptions::text),',' ORDER BY relname) FROM pg_class"
    " WHERE relnamespace='%s'::regnamespace),"
    "(SELECT string_agg(pg_get_constraintdef(oid),',' ORDER BY conname) FROM pg_constraint"
    " WHERE connamespace='%s'::regnamespace),"
    "pg_get_viewdef('holdfast_view'::regclass),(SELECT count(*) FROM holdfast_meta WHERE version=1)))";

static void fingerprint(const char *space, char *text, size_t size)
{
    char sql[2048];

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    snprintf(sql, sizeof sql, server.postgres ? fingerprint_postgres : fingerprint_mysql, space, space, space, space);
#pragma GCC diagnostic pop
    snprintf(text, size, "%s", db_query(sql));
    assert_int_equal(strlen(text), server.postgres ? 32 : 64);
}

static void the_printed_schema_matches_the_created_one(void **state)
{
    const char *schema = hf_schema(server.postgres ? "postgresql" : "mysql");
    char        sql[10000], printed[80], made[80];

    (void)state;
    assert_non_null(schema);
    must_close(db_open(server.url)); /* the other cases use these tables */
    namespace_create("printed");
    namespace_create("made");
    snprintf(sql, sizeof sql, server.postgres ? "SET search_path=printed;\n%s" : "SET NAMES utf8mb4; USE printed;\n%s",
             schema);
    db_do(sql);
    if (server.postgres)
        db_do("COMMENT ON TABLE printed.holdfast_lock IS 'holdfast: separate'");
    must_close(db_open(namespace_url("made", "")));
    fingerprint("printed", printed, sizeof printed);
    fingerprint("made", made, sizeof made);
    assert_string_equal(printed, made);
    db_do(sql); /* the statements are idempotent */
    db_must_work(namespace_url("printed", "?create=no"), "printed");
    /* Control: the fingerprint detects an added column. */
    db_do(server.postgres ? "ALTER TABLE made.holdfast_lock ADD COLUMN more int"
                          : "ALTER TABLE made.holdfast_lock ADD COLUMN more INT");
    fingerprint("made", made, sizeof made);
    assert_string_not_equal(printed, made);
}

static void create_no_makes_nothing(void **state)
{
    hf_client *client;
    hf_error   err;

    (void)state;
    namespace_create("bare");
    assert_status_err(HF_EREFUSED, hf_open(&client, namespace_url("bare", "?create=no"), DB_OPTIONS(), &err), &err);
    assert_non_null(strstr(err.text, "holdfast schema"));
    assert_string_equal(db_query("SELECT COUNT(*) FROM information_schema.tables WHERE table_schema='bare'"), "0");
    must_close(db_open(namespace_url("bare", "")));
    assert_string_equal(db_query("SELECT COUNT(*) FROM information_schema.tables WHERE table_schema='bare'"), "5");
}

/* A permanent error is reported as a refusal, not as an unreachable server. */
static void a_wrong_database_or_login_is_refused(void **state)
{
    const char *wrong[] = {db_url("app", "nowhere", ""),
                           server.postgres ? db_url("nobody", "postgres", "") : db_url("locked:wrong", "locks", "")};

    (void)state;
    if (!server.postgres)
        db_do("CREATE USER locked@'%' IDENTIFIED BY 'secret'");
    for (size_t i = 0; i < 2; i++) {
        hf_client *client;
        hf_error   err;
        assert_status_err(HF_EREFUSED, hf_open(&client, wrong[i], DB_OPTIONS(), &err), &err);
        assert_null(strstr(err.text, ":wrong@"));
    }
}

/* ---- URLs -------------------------------------------------------------------------------------------------------- */

/* Reserves a port that refuses connections. Returns the socket that holds it. */
static int reserve_closed_port(int *port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t          size = sizeof address;
    int                fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_int_equal(bind(fd, (struct sockaddr *)&address, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &size), 0);
    *port = ntohs(address.sin_port);
    return fd;
}

/* A socket directory below the test's own folder that does not exist, percent-encoded. */
#define MISSING_FOLDER "%2Fproc%2Fself%2Fcwd%2Fnowhere"

static void must_reach_server(const char *url)
{
    hf_client *client = db_open(url);
    hf_lock   *lock = must_mutex(client, "url", NULL);

    must_acquire(lock, HF_NOWAIT);
    assert_string_equal(db_query("SELECT COUNT(*) FROM holdfast_claim"), "1");
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

/* Some cloud providers use socket directories with colons in their names, and no port. */
static void urls_of_sockets(void)
{
    hf_client *client;
    hf_error   err;

    assert_status(HF_EUNREACHABLE, hf_open(&client, "postgresql://app@" MISSING_FOLDER "%2Fp%3Ar%3Ai/db", NULL, &err));
    assert_non_null(strstr(err.text, "/nowhere/p:r:i/.s.PGSQL.5432"));
    assert_status(HF_EUNREACHABLE,
                  hf_open(&client, "postgresql://app@" MISSING_FOLDER "%2Fp%3Ar%3Ai:5433/db", NULL, &err));
    assert_non_null(strstr(err.text, "/nowhere/p:r:i/.s.PGSQL.5433"));
}

/* Hosts from a service file also default to the one that accepts writes. */
static void urls_of_services(int closed_port, const char *port)
{
    hf_client *client;
    hf_error   err;
    FILE      *file = fopen("services", "we");

    assert_non_null(file);
    fprintf(file, "[two]\nhost=127.0.0.1,127.0.0.1\nport=%d,%s\ndbname=postgres\n", closed_port, port);
    assert_int_equal(fclose(file), 0);
    db_do("CREATE ROLE reader LOGIN SUPERUSER; ALTER ROLE reader SET default_transaction_read_only=on");
    setenv("PGSERVICEFILE", "services", 1);
    must_reach_server("postgresql://app@/?service=two");
    assert_status(HF_EUNREACHABLE, hf_open(&client, "postgresql://reader@/?service=two", NULL, &err));
    unsetenv("PGSERVICEFILE");
}

/* The forms that libpq accepts: both schemes, parameters that override the other parts, and the environment. */
static void urls_of_libpq(void)
{
    char url[256], port[16];
    int  closed_port, closed_fd = reserve_closed_port(&closed_port);

    snprintf(port, sizeof port, "%d", server.port);
    snprintf(url, sizeof url, "postgres://app@127.0.0.1:%s/postgres", port);
    must_reach_server(url);
    snprintf(url, sizeof url, "postgresql:///?host=127.0.0.1&port=%s&user=app&dbname=postgres", port);
    must_reach_server(url);
    snprintf(url, sizeof url, "postgresql://nobody@%s:%d/else?host=127.0.0.1&port=%s&user=app&dbname=postgres",
             MISSING_FOLDER, closed_port, port);
    must_reach_server(url);
    snprintf(url, sizeof url, "postgresql://app@127.0.0.1:%d,127.0.0.1:%s/postgres", closed_port, port);
    must_reach_server(url);
    urls_of_sockets();
    urls_of_services(closed_port, port);
    close(closed_fd);
    setenv("PGHOST", "127.0.0.1", 1);
    setenv("PGPORT", port, 1);
    setenv("PGUSER", "app", 1);
    setenv("PGDATABASE", "postgres", 1);
    must_reach_server("postgresql:");
    must_reach_server("postgresql://");
    unsetenv("PGHOST");
    unsetenv("PGPORT");
    unsetenv("PGUSER");
    unsetenv("PGDATABASE");
}

/* Unix sockets and percent-encoding. */
static void urls_of_mysql(void)
{
    char url[PATH_MAX + 64];

    snprintf(url, sizeof url, "mysql://app@localhost/locks?socket=%s/data/server.sock", server.folder);
    must_reach_server(url);
    snprintf(url, sizeof url, "mysql://app@/locks?socket=%s/data/server.sock", server.folder);
    must_reach_server(url);
    snprintf(url, sizeof url, "mysql://%%61pp@localhost:%d/lo%%63ks", server.port);
    must_reach_server(url);
}

static void all_url_forms_reach_the_server(void **state)
{
    (void)state;
    server.postgres ? urls_of_libpq() : urls_of_mysql();
}

/* ---- The view ---------------------------------------------------------------------------------------------------- */

/* The view has the usual columns of a lock table, with times in UTC. */
static void the_view_has_the_classic_columns(void **state)
{
    hf_client *a = db_open(db_url("app", server.postgres ? "postgres" : "locks", "")), *b;
    hf_lock   *mutex = must_mutex(a,
                                  "view/J\xc3\xb6"
                                  "b",
                                  HF_OPTIONS(.lease_ms = 60000, .note = "it's \"x\""));
    hf_lock   *binary = must_mutex(a, "view/\xff", NULL), *reader = must_reader(a, "view/rw", NULL);
    hf_lock   *permits = must_semaphore(a, "view/permits", 5, HF_OPTIONS(.weight = 2)), *writer;
    acquirer   w;

    (void)state;
    b = db_open(db_url("app", server.postgres ? "postgres" : "locks", ""));
    writer = must_writer(b, "view/rw", NULL);
    must_acquire(mutex, 5000);
    must_acquire(binary, 5000);
    must_acquire(reader, 5000);
    must_acquire(permits, 5000);
    acquirer_start(&w, writer, 20000, 0);
    must_reach(a, "view/rw", 1, 1);
    assert_string_equal(db_query("SELECT COUNT(*) FROM holdfast_view"), "5"); /* even with invalid UTF-8 */
    assert_string_equal(
        db_query(server.postgres ? "SELECT string_agg(kind||' '||mode||' '||state||' '||place,', ' ORDER BY kind,place)"
                                   " FROM holdfast_view"
                                 : "SELECT GROUP_CONCAT(CONCAT_WS(' ',kind,mode,state,place) ORDER BY kind,place"
                                   " SEPARATOR ', ') FROM holdfast_view"),
        "mutex exclusive holds 1, mutex exclusive holds 1, reader/writer shared holds 1, reader/writer exclusive waits"
        " 2, semaphore 2 of 5 holds 1");
    /* A lease of a minute, created now. */
    assert_string_equal(
        db_query(
            server.postgres
                ? "SELECT count(*) FROM holdfast_view WHERE note='it''s \"x\"' AND expired_time-created_time"
                  " BETWEEN interval '59s' AND interval '90s' AND (now() AT TIME ZONE 'UTC')-created_time"
                  " BETWEEN interval '-1s' AND interval '30s' AND lock_by LIKE host||'%'||pid AND key='view/J\xc3\xb6"
                  "b'"
                : "SELECT COUNT(*) FROM holdfast_view WHERE note='it''s \"x\"' AND `key` LIKE 'view/J\xc3\xb6"
                  "b' AND"
                  " TIMESTAMPDIFF(SECOND,created_time,expired_time) BETWEEN 59 AND 90 AND"
                  " TIMESTAMPDIFF(SECOND,created_time,UTC_TIMESTAMP()) BETWEEN -1 AND 30 AND"
                  " lock_by LIKE CONCAT(host,'%',pid)"),
        "1");
    must_release(mutex);
    must_release(binary);
    must_release(permits);
    must_release(reader);
    acquirer_join(&w);
    assert_status_err(HF_OK, w.status, &w.err);
    assert_string_equal(db_query("SELECT COUNT(*) FROM holdfast_view"), "0");
    hf_lock *const all[] = {mutex, binary, reader, permits, writer};
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        hf_free(all[i]);
    must_close(a);
    must_close(b);
}

/* ---- The doctor -------------------------------------------------------------------------------------------------- */

static void doctor_says_how_waiting_works(void **state)
{
    const char *database = server.postgres ? "postgres" : "locks", *wanted = server.postgres ? "LISTEN" : "GET_LOCK";
    hf_client  *client = db_open(db_url("app", database, ""));

    (void)state;
    assert_non_null(strstr(db_doctor(client, "waiting"), wanted));
    assert_non_null(strstr(db_doctor(client, "session"), "read committed"));
    assert_null(strstr(db_doctor(client, "session"), "OFF"));
    must_close(client);
    client = db_open(db_url("app", database, "?news=no"));
    assert_string_equal(db_doctor(client, "waiting"), "by polling: the URL says news=no");
    must_close(client);
}

static int run_cases(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_printed_schema_matches_the_created_one), cmocka_unit_test(create_no_makes_nothing),
        cmocka_unit_test(a_wrong_database_or_login_is_refused),       cmocka_unit_test(all_url_forms_reach_the_server),
        cmocka_unit_test(the_view_has_the_classic_columns),           cmocka_unit_test(doctor_says_how_waiting_works),
    };
    int failed = cmocka_run_group_tests_name("operation", tests, NULL, NULL);

    failed += db_sessions_group();
    failed += db_doctor_group();
    failed += db_tls_group();
    return failed + db_poolers_group();
}

int main(int argc, char **argv)
{
    if (argc > 1)
        db_tls_make(argv[1]);
    return db_main(argc, argv, run_cases);
}
