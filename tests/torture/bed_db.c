/* SPDX-License-Identifier: MIT */
/*
 * One MariaDB or PostgreSQL server behind a proxy. The proxy delays, cuts and resets connections. The server kills
 * connections, is stopped, and is killed and restarted on its files. A restart resets the server's deadlock counter,
 * so the fixture reads it before each kill. After the run, a sweep must remove all leftover rows.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "bed.h"
#include "bed_link.h"
#include "lib/apitest.h"
#include "lib/dbserver.h"

static dbserver server;
static bool     stopped;
static int64_t  deadlocks, rows_before, rows_after;

static bool begin(const char *kind, const bed_order *order, bed_place *place)
{
    char upstream[64];
    int  port;

    if (!dbserver_start(&server, kind, false))
        return false;
    snprintf(upstream, sizeof upstream, "127.0.0.1:%d", server.port);
    port = link_begin(upstream);
    place->sides = 1;
    return bed_url(place->url, order, "%s", server.url) &&
           bed_url(place->side[0], order,
                   server.postgres ? "postgresql://app@127.0.0.1:%d/postgres" : "mysql://app@127.0.0.1:%d/locks", port);
}

static bool begin_mysql(const bed_order *order, bed_place *place)
{
    return begin("mysql", order, place);
}

static bool begin_postgresql(const bed_order *order, bed_place *place)
{
    return begin("postgresql", order, place);
}

/* ------------------------------------------------------------------ queries ----------------------------------- */

static int64_t ask(const char *text)
{
    char answer[64] = "";

    return dbserver_sql(&server, text, answer, sizeof answer) ? atoll(answer) : -1;
}

static void count_deadlocks(void)
{
    int64_t counted = ask(server.postgres ? "SELECT sum(deadlocks) FROM pg_stat_database"
                                          : "SELECT variable_value FROM information_schema.global_status"
                                            " WHERE variable_name='INNODB_DEADLOCKS'");

    deadlocks += counted > 0 ? counted : 0;
}

/* ------------------------------------------------------------------ connections ------------------------------- */

static bool cut_all(const blow *b)
{
    (void)b;
    return !stopped && dbserver_cut(&server);
}

/* The event's random number picks one of the current connections. */
static bool cut_one(const blow *b)
{
    char sql[300];

    if (stopped)
        return false;
    if (server.postgres) {
        snprintf(sql, sizeof sql,
                 "SELECT count(pg_terminate_backend(pid)) FROM (SELECT pid FROM pg_stat_activity WHERE"
                 " application_name='holdfast' ORDER BY md5(pid::text||'%lld') LIMIT 1) one",
                 (long long)b->n[0]);
        return ask(sql) > 0;
    }
    snprintf(sql, sizeof sql,
             "SELECT id FROM information_schema.processlist WHERE db='locks' AND id<>CONNECTION_ID()"
             " ORDER BY SHA2(CONCAT(id,'%lld'),256) LIMIT 1",
             (long long)b->n[0]);
    int64_t id = ask(sql);
    snprintf(sql, sizeof sql, "KILL %lld", (long long)id);
    return id > 0 && dbserver_sql(&server, sql, NULL, 0);
}

/* ------------------------------------------------------------------ the server -------------------------------- */

/* Also signals the server's children, which are PostgreSQL's sessions. The server comes first, so it forks no more. */
static void signal_server(int number)
{
    char  path[64];
    FILE *children;
    int   pid;

    kill(server.pid, number);
    snprintf(path, sizeof path, "/proc/%d/task/%d/children", (int)server.pid, (int)server.pid);
    children = fopen(path, "re");
    if (children == NULL)
        return;
    while (fscanf(children, "%d", &pid) == 1)
        kill((pid_t)pid, number);
    fclose(children);
}

static bool stop_strike(const blow *b)
{
    (void)b;
    if (stopped || server.pid <= 0)
        return false;
    signal_server(SIGSTOP);
    stopped = true;
    return true;
}

static void stop_heal(const blow *b)
{
    (void)b;
    signal_server(SIGCONT);
    stopped = false;
}

static bool restart_strike(const blow *b)
{
    if (stopped)
        return false;
    count_deadlocks();
    dbserver_kill(&server);
    sleep_ms(b->n[0] % 300);
    dbserver_again(&server); /* recover() checks the result */
    return true;
}

/* ------------------------------------------------------------------ after the run ----------------------------- */

static bool mend(void)
{
    link_clear();
    return ask("SELECT 1") == 1;
}

/* Counts claims and expired rows. The tombstone of a release may stay until it expires. */
static int64_t rows_counted(void)
{
    return ask(server.postgres ? "SELECT count(*) FROM holdfast_claim WHERE mode<>0 OR"
                                 " expires_us<extract(epoch FROM clock_timestamp())*1000000"
                               : "SELECT count(*) FROM holdfast_claim WHERE mode<>0 OR"
                                 " expires_us<TIMESTAMPDIFF(MICROSECOND,'1970-01-01 00:00:00',UTC_TIMESTAMP(6))");
}

/* If a sweep is due, one hf_open() in twenty runs it at once. */
static void sweep_until_clean(void)
{
    for (int opened = 0; rows_after > 0 && opened < 400; opened++) {
        hf_client *client;
        ask("UPDATE holdfast_meta SET swept_us=0");
        if (hf_open(&client, server.url, NULL, NULL) != HF_OK)
            continue;
        sleep_ms(20);
        hf_close(client, 1000);
        rows_after = rows_counted();
    }
}

static int traces(void)
{
    rows_after = rows_before = rows_counted();
    sweep_until_clean();
    if (rows_after != 0)
        fprintf(stderr, "rows of claims left after sweeping: %lld\n", (long long)rows_after);
    count_deadlocks();
    return rows_after != 0;
}

static void figures(void)
{
    figure_print("chunks delayed, cut or dropped by the proxy", link_struck());
    figure_print("rows left, before a sweep", rows_before);
    figure_print("rows left, after a sweep", rows_after);
    figure_print("deadlocks by the server's own count", deadlocks);
}

static void end(void)
{
    if (stopped)
        stop_heal(NULL);
    link_end();
    dbserver_end(&server);
}

static const bed_fault faults[] = {
    {"delay", 4, 300, link_delay, link_heal, "a fifth of one direction is delayed by up to 62 ms"},
    {"cut-reply", 6, 300, link_cut_reply, link_heal, "all or part of a reply is lost, and the connection ends"},
    {"cut-request", 4, 300, link_cut_request, link_heal, "requests are cut at any byte, and the connection ends"},
    {"reset", 2, 0, link_reset, NULL, "all connections end"},
    {"kill-one", 4, 0, cut_one, NULL, "the server ends one connection"},
    {"kill-all", 2, 0, cut_all, NULL, "the server ends all connections"},
    {"stop", 1, 400, stop_strike, stop_heal, "the server is stopped for up to 0.4 s"},
    {"restart", 2, 0, restart_strike, NULL, "the server is killed and started again on its files"},
    {.name = NULL},
};

const bed bed_mysql = {
    .name = "mysql",
    .about = "one MariaDB server behind a proxy",
    .pace_ms = 350,
    .calm_ms = 1500,
    .by_wall = true,
    .faults = faults,
    .begin = begin_mysql,
    .mend = mend,
    .traces = traces,
    .figures = figures,
    .end = end,
};

const bed bed_postgresql = {
    .name = "postgresql",
    .about = "one PostgreSQL server behind a proxy",
    .pace_ms = 350,
    .calm_ms = 1500,
    .by_wall = true,
    .faults = faults,
    .begin = begin_postgresql,
    .mend = mend,
    .traces = traces,
    .figures = figures,
    .end = end,
};
