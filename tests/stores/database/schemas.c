/* SPDX-License-Identifier: MIT */
/* One database of PostgreSQL has one set of locks, unless a URL names a schema. */
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "fixture.h"
#include "lib/pgbouncer.h"
#include "lib/server.h"
#include "stores/sql/once_helpers.h"

#define RACERS 6

static void do_quietly(const char *sql)
{
    char text[10000];

    snprintf(text, sizeof text, "SET client_min_messages=error;\n%s", sql);
    db_do(text);
}

static int create_schemas(void **state)
{
    (void)state;
    do_quietly("DROP SCHEMA IF EXISTS public, web, batch, tenant CASCADE; CREATE SCHEMA public; CREATE SCHEMA tenant;"
               "CREATE SCHEMA AUTHORIZATION web; CREATE SCHEMA AUTHORIZATION batch; ALTER ROLE batch SUPERUSER");
    return 0;
}

static const char *url_of(const char *role, const char *more)
{
    return db_url(role, "postgres", more);
}

static void make_as_released(const char *schema)
{
    char text[9000];

    snprintf(text, sizeof text, "SET search_path=%s;\n%s", schema, released_schema("postgresql"));
    do_quietly(text);
}

/* Closes both clients. */
static bool exclude_each_other(hf_client *first, hf_client *second)
{
    hf_lock *held = must_mutex(first, "both", NULL), *other = must_mutex(second, "both", NULL);

    must_acquire(held, DB_TIMEOUT_MS);
    int status = hf_acquire(other, HF_NOWAIT, NULL, NULL);
    assert_true(status == HF_OK || status == HF_BUSY);
    if (status == HF_OK)
        must_release(other);
    must_release(held);
    hf_free(held);
    hf_free(other);
    must_close(first);
    must_close(second);
    return status == HF_BUSY;
}

static bool share_locks(const char *first_url, const char *second_url)
{
    hf_client *first = db_open(first_url);

    return exclude_each_other(first, db_open(second_url));
}

static void must_be_refused(const char *url, const char *words)
{
    hf_client *client;
    hf_error   err;

    assert_status_err(HF_EREFUSED, hf_open(&client, url, DB_OPTIONS(), &err), &err);
    if (strstr(err.text, words) == NULL || strstr(err.text, "schema=") == NULL)
        fail_msg("'%s' does not say '%s' and the remedy", err.text, words);
}

static void must_have_sets(const char *count)
{
    assert_string_equal(db_query("SELECT count(*) FROM pg_class WHERE relname='holdfast_lock'"), count);
}

static void roles_with_their_own_schemas_share_the_locks(void **state)
{
    (void)state;
    assert_true(share_locks(url_of("web", ""), url_of("batch", "")));
    assert_true(share_locks(url_of("web", ""), url_of("batch", "?options=-csearch_path%3D%24user")));
    must_have_sets("1");
}

static void a_role_without_rights_makes_no_second_set(void **state)
{
    (void)state;
    db_do("ALTER ROLE batch NOSUPERUSER");
    must_close(db_open(url_of("web", "")));
    must_be_refused(url_of("batch", ""), "in the schema web; GRANT");
    db_do("GRANT USAGE ON SCHEMA web TO batch");
    must_be_refused(url_of("batch", ""), "in the schema web; GRANT");
    db_do("GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA web TO batch");
    assert_true(share_locks(url_of("web", ""), url_of("batch", "")));
    must_have_sets("1");
}

static void an_earlier_release_with_one_set_is_found(void **state)
{
    (void)state;
    make_as_released("tenant");
    assert_true(share_locks(url_of("batch", ""), url_of("app", "?schema=tenant")));
    must_have_sets("1");
}

static void several_sets_of_an_earlier_release_are_refused(void **state)
{
    (void)state;
    make_as_released("web");
    make_as_released("batch");
    must_be_refused(url_of("batch", ""), "the schemas web, batch each");
    must_be_refused(url_of("app", ""), "COMMENT ON TABLE NAME.holdfast_lock IS 'holdfast: separate'");
    assert_true(share_locks(url_of("batch", "?schema=web"), url_of("app", "?options=-csearch_path%3Dweb")));
    db_do("COMMENT ON TABLE batch.holdfast_lock IS 'holdfast: separate'");
    assert_true(share_locks(url_of("app", ""), url_of("batch", "?schema=web")));
}

static void a_url_that_names_a_schema_disturbs_no_other(void **state)
{
    (void)state;
    assert_false(share_locks(url_of("web", ""), url_of("app", "?schema=tenant")));
    assert_true(share_locks(url_of("web", ""), url_of("batch", "")));
    must_have_sets("2");
}

static void a_named_schema_is_separate_also_if_it_comes_first(void **state)
{
    (void)state;
    assert_false(share_locks(url_of("app", "?schema=tenant"), url_of("app", "")));
    assert_true(share_locks(url_of("app", ""), url_of("batch", "")));
    must_have_sets("2");
}

static void a_named_schema_that_a_plain_url_uses_serves_all_plain_urls(void **state)
{
    (void)state;
    assert_true(share_locks(url_of("app", "?schema=public"), url_of("app", "")));
    assert_true(share_locks(url_of("app", ""), url_of("batch", "?options=-csearch_path%3D%24user")));
    must_have_sets("1");
}

/* The role's next client could mean either set. */
static void a_client_stays_with_the_set_that_it_has_found(void **state)
{
    (void)state;
    must_close(db_open(url_of("app", "")));
    hf_client *running = db_open(url_of("batch", "")),
              *reconnecting = db_open(url_of("batch", "?application_name=cut"));
    must_close(db_open(url_of("batch", "?schema=batch")));
    must_be_refused(url_of("batch", ""), "each have a set of locks");
    db_do("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name='cut'");
    assert_true(exclude_each_other(running, db_open(url_of("app", ""))));
    assert_true(exclude_each_other(reconnecting, db_open(url_of("app", ""))));
}

typedef struct racer {
    char       url[200];
    hf_client *client;
    hf_error   err;
    int        status;
    pthread_t  thread;
} racer;

static void *open_as_racer(void *arg)
{
    racer *self = arg;

    self->status = hf_open(&self->client, self->url, DB_OPTIONS(), &self->err);
    return NULL;
}

/* An unfinished transaction keeps the racers back until each has seen that there are no tables. */
static void roles_that_start_at_once_make_one_set(void **state)
{
    racer racers[RACERS];

    (void)state;
    db_do("ALTER ROLE web SUPERUSER");
    pid_t gate = dbserver_sql_start(&server, "SET application_name=gate; SELECT"
                                             " pg_advisory_xact_lock(hashtext('holdfast_lock')), pg_sleep(300)");
    db_await("SELECT count(*) FROM pg_stat_activity WHERE application_name='gate' AND wait_event='PgSleep'", 1, 1);
    for (int i = 0; i < RACERS; i++) {
        snprintf(racers[i].url, sizeof racers[i].url, "%s", url_of(i % 2 ? "web" : "batch", ""));
        assert_int_equal(pthread_create(&racers[i].thread, NULL, open_as_racer, &racers[i]), 0);
    }
    db_await("SELECT count(DISTINCT usename) FROM pg_stat_activity WHERE wait_event='advisory'", 2, 2);
    db_do("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name='gate'");
    waitpid(gate, NULL, 0);
    for (int i = 0; i < RACERS; i++)
        pthread_join(racers[i].thread, NULL);
    db_do("ALTER ROLE web NOSUPERUSER");
    for (int i = 0; i < RACERS; i++) {
        assert_status_err(HF_OK, racers[i].status, &racers[i].err);
        must_close(racers[i].client);
    }
    must_have_sets("1");
}

static void a_pooler_leads_to_a_schema_of_any_name(void **state)
{
    char  pooled[100];
    int   port;
    pid_t pooler = pgbouncer_start(&server, 2, &port);

    (void)state;
    assert_true(pooler > 0);
    snprintf(pooled, sizeof pooled, "postgresql://app@127.0.0.1:%d/postgres", port);
    must_close(db_open(url_of("web", "")));
    db_do("ALTER SCHEMA web RENAME TO \"It's; a \\ \"\"name\"\"?1\"");
    assert_true(share_locks(pooled, url_of("batch", "")));
    must_have_sets("1");
    db_do("ALTER SCHEMA \"It's; a \\ \"\"name\"\"?1\" RENAME TO web");
    server_kill(&pooler);
}

static void new_tables_are_closed_to_the_web(void **state)
{
    (void)state;
    db_do("CREATE ROLE anon; GRANT USAGE ON SCHEMA public TO anon;"
          "ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO anon");
    hf_client *client = db_open(url_of("app", ""));
    assert_string_equal(db_doctor(client, "anonymous"), "");
    db_do("GRANT SELECT ON holdfast_mark TO anon");
    assert_non_null(strstr(db_doctor(client, "anonymous"), "holdfast_mark"));
    must_close(client);
}

static int run_cases(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(roles_with_their_own_schemas_share_the_locks, create_schemas),
        cmocka_unit_test_setup(a_role_without_rights_makes_no_second_set, create_schemas),
        cmocka_unit_test_setup(an_earlier_release_with_one_set_is_found, create_schemas),
        cmocka_unit_test_setup(several_sets_of_an_earlier_release_are_refused, create_schemas),
        cmocka_unit_test_setup(a_url_that_names_a_schema_disturbs_no_other, create_schemas),
        cmocka_unit_test_setup(a_named_schema_is_separate_also_if_it_comes_first, create_schemas),
        cmocka_unit_test_setup(a_named_schema_that_a_plain_url_uses_serves_all_plain_urls, create_schemas),
        cmocka_unit_test_setup(a_client_stays_with_the_set_that_it_has_found, create_schemas),
        cmocka_unit_test_setup(roles_that_start_at_once_make_one_set, create_schemas),
        cmocka_unit_test_setup(a_pooler_leads_to_a_schema_of_any_name, create_schemas),
        cmocka_unit_test_setup(new_tables_are_closed_to_the_web, create_schemas),
    };

    db_do("CREATE ROLE web LOGIN; CREATE ROLE batch LOGIN");
    return cmocka_run_group_tests_name("schemas", tests, NULL, NULL);
}

int main(int argc, char **argv)
{
    return db_main(argc, argv, run_cases);
}
