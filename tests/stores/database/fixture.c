/* SPDX-License-Identifier: MIT */
/* See fixture.h. */
#include "fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

dbserver server;

const char *db_query(const char *sql)
{
    static char result[4096];

    result[0] = '\0';
    assert_true(dbserver_sql(&server, sql, result, sizeof result));
    return result;
}

void db_do(const char *sql)
{
    assert_true(dbserver_sql(&server, sql, NULL, 0));
}

void db_await(const char *sql, int64_t min, int64_t max)
{
    int64_t until_ms = now_ms() + 30000, count;

    while (((count = atoll(db_query(sql))) < min || count > max) && now_ms() < until_ms)
        sleep_ms(50);
    assert_in_range(count, min, max);
}

/* PostgreSQL does not show the channels of other sessions. A waiter that has stopped polling is listening. */
void db_await_listening(void)
{
    if (server.postgres)
        db_await("SELECT count(*) FROM pg_stat_activity WHERE application_name='holdfast'"
                 " AND state_change > clock_timestamp() - interval '1s'",
                 0, 0);
    else
        db_await("SELECT COUNT(*) FROM information_schema.processlist WHERE state='User lock'", 1, INT_MAX);
}

const char *db_url(const char *user, const char *database, const char *more)
{
    static char urls[4][1024];
    static int  next;
    char       *url = urls[next++ % 4];

    snprintf(url, sizeof urls[0], "%s://%s@127.0.0.1:%d/%s%s", server.postgres ? "postgresql" : "mysql", user,
             server.port, database, more);
    return url;
}

hf_client *db_open_with_watchdog(const char *url, int64_t watchdog_ms)
{
    hf_client *client;
    hf_error   err;

    assert_status_err(HF_OK, hf_open(&client, url, DB_OPTIONS(.watchdog_ms = watchdog_ms), &err), &err);
    return client;
}

hf_client *db_open(const char *url)
{
    return db_open_with_watchdog(url, 0);
}

void db_must_work(const char *url, const char *name)
{
    hf_client *a = db_open(url), *b = db_open(url);
    hf_lock   *holder = must_mutex(a, name, NULL), *waiter = must_mutex(b, name, NULL);
    acquirer   w;

    for (int i = 0; i < 3; i++) {
        hf_grant grant = must_acquire(holder, 5000);
        assert_status(HF_BUSY, hf_acquire(waiter, HF_NOWAIT, NULL, NULL));
        acquirer_start(&w, waiter, 20000, 0);
        must_wait_for_waiters(b, name, 1);
        must_release(holder);
        acquirer_join(&w);
        assert_status_err(HF_OK, w.status, &w.err);
        assert_true(w.grant.fence > grant.fence);
    }
    hf_free(holder);
    hf_free(waiter);
    must_close(a);
    must_close(b);
}

typedef struct finding_filter {
    const char *topic;
    char       *text;
} finding_filter;

static bool on_finding(const hf_finding *finding, void *arg)
{
    finding_filter *s = arg;

    if (strcmp(finding->topic, s->topic) == 0)
        snprintf(s->text, sizeof finding->text, "%s", finding->text);
    return true;
}

const char *db_doctor(hf_client *client, const char *topic)
{
    static char    text[sizeof((hf_finding *)NULL)->text];
    finding_filter s = {topic, text};
    hf_error       err;

    text[0] = '\0';
    assert_status_err(HF_OK, hf_check(client, on_finding, &s, &err), &err);
    return text;
}

int db_main(int argc, char **argv, int (*run_cases)(void))
{
    int failed = 1;

    if (argc < 2) {
        fprintf(stderr, "usage: %s mysql|postgresql\n", argv[0]);
        return 2;
    }
    if (dbserver_start(&server, argv[1], false))
        failed = run_cases();
    dbserver_end(&server);
    return failed != 0;
}
