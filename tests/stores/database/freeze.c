/* SPDX-License-Identifier: MIT */
/*
 * An operator makes the server read-only, in each way that it knows, while an account that could override that has open
 * connections. No request may succeed or change a row until the thaw. switchover.py moves the address too.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fixture.h"
#include "lib/pgbouncer.h"
#include "lib/server.h"
#include "stores/sql/once_helpers.h"

#define LEASE_MS 120000
#define WAIT_MS 30000
#define CROWD 8

typedef struct freeze {
    const char *user;
    const char *begin, *end;       /* SQL that freezes and thaws */
    const char *set_up, *clean_up; /* may be NULL */
    bool        pooled;
    bool        thorough; /* tries every kind of request, and not only the first few */
} freeze;

static pid_t pooler;
static int   pooler_port;

/* ---- The operator ------------------------------------------------------------------------------------------------ */

/* A session that PostgreSQL starts after a reload proves that the older ones have got their signal. */
static void administer(const char *sql)
{
    char text[512];

    if (sql == NULL)
        return;
    if (!server.postgres) {
        db_do(sql);
    } else if (strncmp(sql, "ALTER SYSTEM", strlen("ALTER SYSTEM")) == 0) {
        snprintf(text, sizeof text, "SELECT (pg_conf_load_time()>'%s')::int", db_query("SELECT pg_conf_load_time()"));
        db_do(sql);
        assert_true(dbserver_reload(&server));
        db_await(text, 1, 1);
    } else {
        snprintf(text, sizeof text, "BEGIN READ WRITE; %s; COMMIT", sql);
        db_do(text);
    }
}

/* A text that changes with every row of the four tables. Uses a static buffer. */
static const char *contents(void)
{
    return db_query("SELECT CONCAT((SELECT CONCAT(COUNT(*),' ',SUM(tail)) FROM holdfast_lock),"
                    "' ',(SELECT CONCAT(COUNT(*),' ',SUM(expires_us+entered_us)) FROM holdfast_claim),"
                    "' ',(SELECT CONCAT(COUNT(*),' ',SUM(written_us)) FROM holdfast_mark),"
                    "' ',(SELECT CONCAT(floor,' ',swept_us) FROM holdfast_meta))");
}

static const char *url_of(const freeze *how)
{
    static char url[128];

    if (!how->pooled)
        return db_url(how->user, server.postgres ? "postgres" : "locks", "");
    snprintf(url, sizeof url, "postgresql://%s@127.0.0.1:%d/postgres", how->user, pooler_port);
    return url;
}

/* ---- The requests ------------------------------------------------------------------------------------------------ */

/* A refusal closes its connection. So each request has a client of its own, which has connected before the freeze. */
typedef struct caller {
    hf_client *client;
    hf_lock   *lock;
    char       name[64], token[HF_TOKEN_SIZE];
    hf_error   err;
} caller;

static void use_name(caller *c)
{
    c->lock = must_mutex(c->client, c->name, NULL);
    for (int i = 0; i < 2; i++) { /* the second and later acquires take the path of an uncontended name */
        must_acquire(c->lock, WAIT_MS);
        must_release(c->lock);
    }
}

static void name_only(caller *c)
{
    c->lock = must_mutex(c->client, c->name, NULL);
}

static void hold(caller *c)
{
    c->lock = must_mutex(c->client, c->name, HF_OPTIONS(.lease_ms = LEASE_MS));
    must_acquire(c->lock, WAIT_MS);
}

static void plan_work(caller *c)
{
    assert_status(HF_OK, hf_once(&c->lock, c->client, c->name, FOR_A_DAY(), HF_OPTIONS(.lease_ms = LEASE_MS), NULL));
}

static void begin_work(caller *c)
{
    plan_work(c);
    must_acquire(c->lock, WAIT_MS);
}

static void finish_work(caller *c)
{
    complete_name(c->client, c->name, NULL);
    plan_work(c);
}

static void make_token(caller *c)
{
    detach_name(c->client, c->name, LEASE_MS, c->token);
}

static int try_acquire(caller *c)
{
    return hf_acquire(c->lock, HF_NOWAIT, NULL, &c->err);
}

static int try_renew(caller *c)
{
    return hf_renew(c->lock, 2 * LEASE_MS, &c->err);
}

static int try_release(caller *c)
{
    return hf_release(c->lock, &c->err);
}

static int try_complete(caller *c)
{
    return hf_complete(c->lock, NULL, 0, &c->err);
}

static int try_detach(caller *c)
{
    return hf_detach(c->lock, 2 * LEASE_MS, c->token, &c->err);
}

static int try_attach(caller *c)
{
    return hf_attach(&c->lock, c->client, c->token, NULL, &c->err);
}

static int try_break(caller *c)
{
    return hf_break(c->client, c->name, NULL, NULL, &c->err);
}

/* So many requests at once are sent as groups. Returns the first result that is not the expected one. */
static int try_in_a_crowd(caller *c)
{
    acquirer crowd[CROWD];
    int      status = HF_EUNREACHABLE;

    for (int i = 0; i < CROWD; i++)
        acquirer_start(&crowd[i], must_semaphore(c->client, c->name, CROWD, NULL), HF_NOWAIT, 0);
    for (int i = 0; i < CROWD; i++) {
        acquirer_join(&crowd[i]);
        status = status == HF_EUNREACHABLE ? crowd[i].status : status;
        c->err = crowd[i].err;
        hf_free(crowd[i].lock);
    }
    return status;
}

static void gather_crowd(caller *c)
{
    assert_status(HF_OK, try_in_a_crowd(c));
}

static const struct {
    const char *name;
    void (*before)(caller *c);
    int (*request)(caller *c);
} requests[] = {
    {"uncontended", use_name, try_acquire},  {"renew", hold, try_renew},
    {"attach", make_token, try_attach},      {"break", hold, try_break},
    {"once", plan_work, try_acquire},        {"done", finish_work, try_acquire},
    {"new name", name_only, try_acquire},    {"release", hold, try_release},
    {"complete", begin_work, try_complete},  {"detach", hold, try_detach},
    {"crowd", gather_crowd, try_in_a_crowd},
};

#define FEW_REQUESTS 2
#define REQUESTS (sizeof requests / sizeof requests[0])

static void must_be_refused(caller *c, int status)
{
    if (status != HF_EUNREACHABLE || !hf_error_is_temporary(&c->err) || strstr(c->err.text, "takes writes") == NULL)
        fail_msg("%s: status %d, '%s'", c->name, status, c->err.text);
}

/* ---- The cases --------------------------------------------------------------------------------------------------- */

static bool count_danger(const hf_finding *finding, void *dangers)
{
    *(int *)dangers += finding->severity == HF_DANGER && strcmp(finding->topic, "writes") == 0;
    return true;
}

static int dangers_of(hf_client *client)
{
    int dangers = 0;

    assert_status(HF_OK, hf_check(client, count_danger, &dangers, NULL));
    return dangers;
}

/* The client finds an unfinished sweep, and tries to continue it at once. */
static hf_client *open_while_frozen(const freeze *how, const char *held_name)
{
    hf_client *client = db_open(url_of(how));

    assert_int_equal(dangers_of(client), 1);
    must_hold(client, held_name, 1, 0);
    return client;
}

static void a_freeze_stops_every_request(void **state)
{
    static int    number;
    const freeze *how = *state;
    caller        callers[REQUESTS] = {{NULL}}, *holder = &callers[1];
    size_t        count = how->thorough ? REQUESTS : FEW_REQUESTS;
    char          before[256];
    acquirer      waiter;
    hf_client    *late;

    number++;
    for (size_t i = 0; i < count; i++) {
        snprintf(callers[i].name, sizeof callers[i].name, "%d/%s", number, requests[i].name);
        callers[i].client = db_open(url_of(how));
        requests[i].before(&callers[i]);
    }
    assert_int_equal(dangers_of(holder->client), 0);
    administer("UPDATE holdfast_meta SET swept_us=1");
    administer(how->begin);
    snprintf(before, sizeof before, "%s", contents());

    for (size_t i = 0; i < count; i++)
        must_be_refused(&callers[i], requests[i].request(&callers[i]));
    late = open_while_frozen(how, holder->name);
    acquirer_start(&waiter, must_mutex(late, callers[0].name, NULL), WAIT_MS, 0);
    assert_string_equal(contents(), before);

    administer(how->end);
    acquirer_join(&waiter);
    assert_status_err(HF_OK, waiter.status, &waiter.err);
    assert_status_err(HF_OK, try_renew(holder), &holder->err);
    assert_int_equal(dangers_of(late), 0);
    hf_free(waiter.lock);
    must_close(late);
    for (size_t i = 0; i < count; i++) {
        hf_free(callers[i].lock);
        assert_status(HF_OK, hf_close(callers[i].client, WAIT_MS));
    }
}

static int set_up(void **state)
{
    const freeze *how = *state;

    administer(how->set_up);
    if (how->pooled)
        pooler = pgbouncer_start(&server, 4, &pooler_port);
    return how->pooled && pooler == 0;
}

static int clean_up(void **state)
{
    const freeze *how = *state;

    server_kill(&pooler);
    administer(how->end);
    administer(how->clean_up);
    return 0;
}

static int create_tables(void **state)
{
    (void)state;
    must_close(db_open(server.url));
    return 0;
}

#define FREEZE(name, ...)                                                                                              \
    ((struct CMUnitTest){name, a_freeze_stops_every_request, set_up, clean_up, &(freeze){__VA_ARGS__}})

/* ---- PostgreSQL -------------------------------------------------------------------------------------------------- */

#define SETTING "default_transaction_read_only"
#define SET_AND_RESET(what, value) "ALTER " what " SET " SETTING "=" value, "ALTER " what " RESET " SETTING
#define SYSTEM SET_AND_RESET("SYSTEM", "on")
#define DATABASE SET_AND_RESET("DATABASE postgres", "true")

static void must_note(const char *url, const char *words)
{
    hf_client  *client = db_open(url);
    const char *text = db_doctor(client, "switchover");
    char        token[HF_TOKEN_SIZE];

    if (words[0] != '\0' ? strstr(text, words) == NULL : text[0] != '\0')
        fail_msg("'%s' should say '%s'", text, words);
    assert_int_equal(dangers_of(client), 0);
    detach_name(client, "noted", LEASE_MS, token);
    release_token(client, token);
    must_close(client);
}

static void doctor_notes_a_freeze_that_would_not_be_seen(void **state)
{
    (void)state;
    must_note(db_url("plain", "postgres", ""), "");
    must_note(db_url("plain", "postgres", "?options=-c" SETTING "%3Don"), "hides the server's");
    must_note(db_url("app", "postgres", "?options=-c" SETTING "%3Don"), "");
    administer("ALTER ROLE plain SET " SETTING "=off");
    must_note(db_url("plain", "postgres", ""), "hides the server's");
    administer("ALTER ROLE plain RESET " SETTING);
    administer("REVOKE SELECT ON pg_database FROM PUBLIC");
    must_note(db_url("plain", "postgres", ""), "cannot see that ALTER DATABASE");
    administer("GRANT SELECT ON pg_database TO PUBLIC");
}

static void a_database_may_stay_writable_on_a_read_only_server(void **state)
{
    (void)state;
    administer("ALTER DATABASE postgres SET " SETTING "=off");
    administer("ALTER SYSTEM SET " SETTING "=on");
    must_note(db_url("app", "postgres", ""), "goes on granting");
    administer("ALTER SYSTEM RESET " SETTING);
    administer("ALTER DATABASE postgres RESET " SETTING);
}

static int run_postgresql_cases(void)
{
    const struct CMUnitTest cases[] = {
        FREEZE("ALTER SYSTEM", "plain", SYSTEM, .thorough = true),
        FREEZE("ALTER DATABASE", "app", DATABASE),
        FREEZE("ALTER ROLE ALL", "app", SET_AND_RESET("ROLE ALL", "on")),
        FREEZE("ALTER SYSTEM, a writable superuser", "app", SYSTEM, SET_AND_RESET("ROLE app", "off")),
        FREEZE("ALTER SYSTEM, a read-only role", "reader", SYSTEM, SET_AND_RESET("ROLE reader", "on")),
        FREEZE("ALTER DATABASE, a read-only role", "plain", DATABASE, SET_AND_RESET("ROLE plain", "on")),
        FREEZE("ALTER SYSTEM, PgBouncer", "app", SYSTEM, .pooled = true),
        FREEZE("ALTER DATABASE, PgBouncer", "app", DATABASE, .pooled = true, .thorough = true),
        FREEZE("ALTER SYSTEM, PgBouncer, a read-only role", "app", SYSTEM, SET_AND_RESET("ROLE app", "on"), true),
        cmocka_unit_test(doctor_notes_a_freeze_that_would_not_be_seen),
        cmocka_unit_test(a_database_may_stay_writable_on_a_read_only_server),
    };

    if (!dbserver_sql(&server,
                      "CREATE ROLE plain LOGIN; ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO plain;"
                      "CREATE ROLE reader LOGIN IN ROLE plain;"
                      "GRANT EXECUTE ON FUNCTION pg_show_all_file_settings() TO reader",
                      NULL, 0))
        return 1;
    return cmocka_run_group_tests_name("freezes", cases, create_tables, NULL);
}

/* ---- MySQL ------------------------------------------------------------------------------------------------------- */

static bool is_mariadb(void)
{
    return getenv("HF_MYSQLD") == NULL;
}

/* The trigger freezes the server after the request has begun, so a copy that is taken at once may lack its commit. */
static void must_doubt_a_write_to(const char *table, caller *c, int (*request)(caller *c))
{
    char sql[256];

    snprintf(sql, sizeof sql, "CREATE TRIGGER freeze AFTER INSERT ON %s FOR EACH ROW SET GLOBAL %s=1", table,
             is_mariadb() ? "tx_read_only" : "transaction_read_only");
    db_do(sql);
    int status = request(c);
    db_do("SET SESSION TRANSACTION READ WRITE; DROP TRIGGER freeze; SET GLOBAL TRANSACTION READ WRITE");
    must_be_refused(c, status);
    hf_free(c->lock);
    assert_status(HF_OK, hf_close(c->client, WAIT_MS));
}

static void a_commit_after_the_freeze_does_not_count(void **state)
{
    caller taker = {db_open(server.url), .name = "late grant"}, worker = {db_open(server.url), .name = "late mark"};

    (void)state;
    use_name(&taker);
    begin_work(&worker);
    must_doubt_a_write_to("holdfast_claim", &taker, try_acquire);
    must_doubt_a_write_to("holdfast_mark", &worker, try_complete);
}

/* init_connect is to MySQL what a role's setting is to PostgreSQL. */
static void a_session_that_is_read_only_by_default_works(void **state)
{
    (void)state;
    db_do("CREATE USER plain; GRANT ALL ON locks.* TO plain;"
          "SET GLOBAL init_connect='SET SESSION TRANSACTION READ ONLY'");
    db_must_work(db_url("plain", "locks", ""), "default");
    db_do("SET GLOBAL init_connect=''");
}

static int run_mysql_cases(void)
{
    const struct CMUnitTest cases[] = {
        FREEZE("read_only", "app", "SET GLOBAL read_only=1", "SET GLOBAL read_only=0", .thorough = true),
        FREEZE("transaction_read_only", "app", "SET GLOBAL TRANSACTION READ ONLY", "SET GLOBAL TRANSACTION READ WRITE"),
        cmocka_unit_test(a_commit_after_the_freeze_does_not_count),
        cmocka_unit_test(a_session_that_is_read_only_by_default_works),
    };
    const struct CMUnitTest of_mysql[] = {
        FREEZE("super_read_only", "app", "SET GLOBAL super_read_only=1", "SET GLOBAL read_only=0"),
        FREEZE("ALTER DATABASE", "app", "ALTER DATABASE locks READ ONLY=1", "ALTER DATABASE locks READ ONLY=0"),
    };
    int failed = cmocka_run_group_tests_name("freezes", cases, create_tables, NULL);

    return is_mariadb() ? failed : failed + cmocka_run_group_tests_name("freezes of MySQL", of_mysql, NULL, NULL);
}

static int run_cases(void)
{
    return server.postgres ? run_postgresql_cases() : run_mysql_cases();
}

int main(int argc, char **argv)
{
    return db_main(argc, argv, run_cases);
}
