/* SPDX-License-Identifier: MIT */
/* The check operation: reports the server's settings that matter for locks. */
#include "stores/sql/mysql/check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "stores/sql/mysql/named_lock_notify.h"
#include "stores/sql/mysql/survey.h"
#include "stores/sql/server/admin/check.h"

#define UNPURGED_MAX 5000 /* transactions */

/* Other products speak this protocol too, and name themselves in their version. */
static void check_engine(hf__db_check *c, const char *version)
{
    if (strstr(version, "TiDB") != NULL)
        hf__report(&c->findings, HF_DANGER, "engine",
                   "TiDB refuses or ignores the row locks that this store relies on; see docs/stores/managed.md");
    else if (strstr(version, "Vitess") != NULL || strstr(version, "PlanetScale") != NULL)
        hf__report(&c->findings, HF_NOTABLE, "engine",
                   "Vitess is not tested, and has no stored procedures for guards; see docs/stores/managed.md");
}

static void check_server(hf__db_check *c)
{
    char text[128];

    hf__db_check_query(c, "SELECT VERSION()", text, sizeof text);
    hf__report(&c->findings, HF_FINE, "server", "%s, %s", text, c->db->url);
    check_engine(c, text);
    hf__db_check_query(c, "SELECT CONCAT(@@autocommit+0,' ',@@hostname)", text, sizeof text);
    hf__report(&c->findings, text[0] == '1' ? HF_FINE : HF_DANGER, "session",
               "autocommit %s, read committed, on host %.80s%s",
               text[0] == '1' ? "on" : "OFF: grants are not committed", text[0] != '\0' ? text + 2 : "?",
               text[0] == '1' ? "" : "; connect without a proxy that turns it off");
}

/* A variable that this server does not know is off. */
static bool is_on(hf__db_check *c, const char *variable)
{
    char sql[64], text[64];

    snprintf(sql, sizeof sql, "SELECT @@global.%s", variable);
    hf__db_check_query(c, sql, text, sizeof text);
    return text[0] != '\0' && strcmp(text, "0") != 0 && strcmp(text, "OFF") != 0;
}

/* Only MySQL can make one database read-only. */
static bool is_database_read_only(hf__db_check *c)
{
    char options[64];

    hf__db_check_query(c, "SELECT options FROM information_schema.schemata_extensions WHERE schema_name=DATABASE()",
                       options, sizeof options);
    return strstr(options, "READ ONLY=1") != NULL;
}

/* Returns NULL if the server takes writes. */
static const char *why_no_writes(hf__db_check *c)
{
    const hf__my_conn *conn = c->conn->native;

    if (is_on(c, "read_only"))
        return "the server is read-only: locks cannot be acquired or released";
    if (is_on(c, conn->says_tx ? "tx_read_only" : "transaction_read_only"))
        return "the server's transactions are read-only by default: locks cannot be acquired or released";
    if (is_on(c, "innodb_read_only"))
        return "innodb_read_only=ON, as on the reader of a cluster: locks cannot be acquired or released";
    if (is_on(c, "offline_mode"))
        return "offline_mode=ON: only administrators can connect";
    return is_database_read_only(c) ? "the database is read-only: locks cannot be acquired or released" : NULL;
}

static void check_writes(hf__db_check *c)
{
    const char *reason = why_no_writes(c);

    hf__report(&c->findings, reason != NULL ? HF_DANGER : HF_FINE, "writes", "%s%s",
               reason != NULL ? reason : "the server takes writes",
               reason != NULL ? "; turn that off, or name the primary in the URL" : "");
}

/* A dump that locks the whole database locks these tables too, which blocks all renewals. */
static void check_tables(hf__db_check *c)
{
    char text[64];

    hf__db_check_query(c,
                       "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema=DATABASE()"
                       " AND table_name NOT IN"
                       " ('holdfast_lock','holdfast_claim','holdfast_mark','holdfast_meta','holdfast_view')",
                       text, sizeof text);
    if (strcmp(text, "0") == 0)
        hf__report(&c->findings, HF_FINE, "tables", "in a database of their own");
    else
        hf__report(&c->findings, HF_NOTABLE, "tables",
                   "share a database with %s other tables: a dump without --single-transaction blocks renewals, and "
                   "locks are lost if it outlasts their leases; use a separate database",
                   text);
}

static void check_table_engines(hf__db_check *c)
{
    char tables[100];

    hf__db_check_query(c,
                       "SELECT GROUP_CONCAT(table_name ORDER BY table_name SEPARATOR ', ')"
                       " FROM information_schema.tables WHERE table_schema=DATABASE() AND engine<>'InnoDB'"
                       " AND table_name IN ('holdfast_lock','holdfast_claim','holdfast_mark','holdfast_meta')",
                       tables, sizeof tables);
    if (tables[0] != '\0')
        hf__report(&c->findings, HF_NOTABLE, "durability",
                   "a crash can lose the rows of %s; use ALTER TABLE ... ENGINE = InnoDB", tables);
}

static void check_log_format(hf__db_check *c)
{
    char text[64];

    hf__db_check_query(c, "SELECT @@global.binlog_format", text, sizeof text);
    hf__report(&c->findings, strcmp(text, "STATEMENT") == 0 ? HF_DANGER : HF_FINE, "binary log", "format %s%s", text,
               strcmp(text, "STATEMENT") == 0 ? ": READ COMMITTED cannot be written to it; use ROW or MIXED" : "");
}

/* Deleted claims stay in the table while a transaction may see them, and each attempt on their name passes them. The
 * tables of InnoDB need the privilege PROCESS. Without it, only MariaDB tells how much is left to purge. */
static void check_snapshots(hf__db_check *c)
{
    char unpurged[32], oldest[32];

    hf__db_check_query(c, "SELECT count FROM information_schema.innodb_metrics WHERE name='trx_rseg_history_len'",
                       unpurged, sizeof unpurged);
    if (unpurged[0] == '\0')
        hf__db_check_query(c,
                           "SELECT variable_value FROM information_schema.global_status"
                           " WHERE variable_name='INNODB_HISTORY_LIST_LENGTH'",
                           unpurged, sizeof unpurged);
    if (strtoll(unpurged, NULL, 10) <= UNPURGED_MAX)
        return;
    hf__db_check_query(c, "SELECT trx_mysql_thread_id FROM information_schema.innodb_trx ORDER BY trx_started LIMIT 1",
                       oldest, sizeof oldest);
    hf__report(&c->findings, HF_NOTABLE, "snapshots",
               "%s old transactions are not purged, which slows busy names; end the oldest open one (%s%s), or give "
               "the locks their own server",
               unpurged, oldest[0] != '\0' ? "connection " : "see information_schema.innodb_trx", oldest);
}

static void check_waiting(hf__db_check *c)
{
    const hf__my_notify *notify = c->db->notifier_state;

    if (notify->reason[0] == '\0')
        hf__report(&c->findings, HF_FINE, "waiting",
                   "by named locks (GET_LOCK), %d connections at most; beyond that by polling", HF__MY_LISTENERS_MAX);
    else
        hf__report(&c->findings, HF_NOTABLE, "waiting", "by polling: %s", notify->reason);
}

int hf__mysql_check(hf__db *db, hf__db_conn *conn, hf_request *request)
{
    hf__db_check c = {.db = db, .conn = conn, .request = request, .findings = hf__findings_of(request)};

    check_server(&c);
    check_writes(&c);
    check_tables(&c);
    hf__db_check_survey(&c, hf__my_survey);
    check_table_engines(&c);
    check_log_format(&c);
    check_snapshots(&c);
    hf__db_check_clock(&c);
    check_waiting(&c);
    hf__db_check_claims(&c);
    hf__db_check_marks(&c);
    return c.status;
}
