/* SPDX-License-Identifier: MIT */
/* The check operation: reports the server's settings that matter for locks. */
#include "stores/sql/postgres/check.h"

#include <stdio.h>
#include <string.h>

#include "base/time/clock.h"
#include "base/url/tls_config.h"
#include "stores/sql/postgres/anonymous.h"
#include "stores/sql/postgres/state.h"
#include "stores/sql/postgres/survey.h"
#include "stores/sql/server/admin/check.h"

static void check_server(hf__db_check *c)
{
    char text[128];

    hf__db_check_query(c, "SHOW server_version", text, sizeof text);
    hf__report(&c->findings, HF_FINE, "server", "PostgreSQL %s, %s", text, c->db->url);
    hf__db_check_query(c, "SHOW transaction_isolation", text, sizeof text);
    bool is_right = strcmp(text, "read committed") == 0;
    hf__report(&c->findings, is_right ? HF_FINE : HF_DANGER, "session", "%s%s", text,
               is_right ? "" : "; locks need read committed, so connect without a proxy that changes the level");
}

static bool is_true(hf__db_check *c, const char *sql)
{
    char text[8];

    hf__db_check_query(c, sql, text, sizeof text);
    return text[0] == 't';
}

/* Other products speak this protocol too. A monitor's role may lack the right to try. */
static void check_engine(hf__db_check *c)
{
    if (is_true(c, "SELECT count(*)>=0 FROM (SELECT xmin,ctid FROM holdfast_lock LIMIT 1) l") ||
        c->conn->error_class != HF__ERROR_REFUSED)
        return;
    hf__report(&c->findings, HF_DANGER, "engine",
               "the tables lack PostgreSQL's columns xmin and ctid, as on YugabyteDB, so no lock can be acquired; see "
               "docs/stores/managed.md");
}

static bool is_frozen(hf__db_check *c)
{
    const hf__pg_conn *conn = c->conn->native;
    char               sql[HF__PG_FREEZE_SQL_SIZE];

    hf__pg_freeze_query(sql, &conn->sight, conn->pooled);
    return is_true(c, sql);
}

/* These are notes, because they do no harm until a switchover. */
static void check_unseen_freezes(hf__db_check *c)
{
    const hf__pg_sight sight = ((const hf__pg_conn *)c->conn->native)->sight;

    if (sight.database[0] == '\0')
        hf__report(&c->findings, HF_NOTABLE, "switchover",
                   "this role cannot see that ALTER DATABASE has made the database read-only, and may go on granting "
                   "locks; grant it SELECT on pg_db_role_setting and pg_database");
    else if (is_true(c, hf__pg_exempt_query))
        hf__report(&c->findings, HF_NOTABLE, "switchover",
                   "the database has default_transaction_read_only=off, so it goes on granting locks when the server "
                   "is made read-only; RESET that setting with ALTER DATABASE or ALTER ROLE ALL");
    if (!sight.reads_files && is_true(c, hf__pg_hidden_query))
        hf__report(&c->findings, HF_NOTABLE, "switchover",
                   "the default_transaction_read_only of this role or URL hides the server's, so locks are granted "
                   "after that is turned on; remove it, or grant EXECUTE on pg_show_all_file_settings()");
}

static void check_writes(hf__db_check *c)
{
    if (is_true(c, "SELECT pg_is_in_recovery()")) {
        hf__report(&c->findings, HF_DANGER, "writes",
                   "the server is a standby: locks cannot be acquired or released; name the primary in the URL");
    } else if (is_frozen(c)) {
        hf__report(&c->findings, HF_DANGER, "writes",
                   "the server or the database was made read-only by default_transaction_read_only: no lock is "
                   "granted, renewed or released; reset that setting, or name the new primary in the URL");
    } else if (c->status == HF_OK) {
        hf__report(&c->findings, HF_FINE, "writes", "the server takes writes");
        check_unseen_freezes(c);
    }
}

static void check_tls(hf__db_check *c)
{
    const hf__pg_target *target = &((const hf__postgres *)c->db)->target;
    const char          *risk = hf__tls_risk(target->verify);

    if (target->unused_option != NULL)
        hf__report(&c->findings, HF_NOTABLE, "tls",
                   "sslmode=disable leaves %s= unused, so the connection is in plaintext and no certificate is checked",
                   target->unused_option);
    if (risk != NULL)
        hf__report(&c->findings, HF_NOTABLE, "verification", "%s", risk);
}

static void check_unlogged(hf__db_check *c)
{
    static const char sql[] = "SELECT string_agg(relname,', ' ORDER BY relname) FROM pg_class WHERE relpersistence='u'"
                              " AND relname IN ('holdfast_lock','holdfast_claim','holdfast_mark','holdfast_meta')"
                              " AND pg_table_is_visible(oid)";
    char              tables[100];

    hf__db_check_query(c, sql, tables, sizeof tables);
    if (tables[0] != '\0')
        hf__report(&c->findings, HF_NOTABLE, "durability",
                   "a crash empties these unlogged tables: %s; convert them with ALTER TABLE ... SET LOGGED", tables);
}

/* Deleted claims stay in the table while a transaction may see them, and each attempt on their name passes them. The
 * age counts transactions, because a role may not read the times of other roles' sessions. */
static void check_snapshots(hf__db_check *c)
{
    static const char sql[] =
        "SELECT format('process %s (%s, %s) has been in one transaction for %s writes of the server',pid,"
        "left(usename,20),left(coalesce(nullif(application_name,''),'no name'),20),writes)"
        " FROM (SELECT *,greatest(age(backend_xid),CASE WHEN datname=current_database() THEN age(backend_xmin) END)"
        " AS writes FROM pg_stat_activity WHERE usename IS NOT NULL AND pid<>pg_backend_pid()) a"
        " WHERE writes>1000 ORDER BY writes DESC LIMIT 1";
    char oldest[160];

    hf__db_check_query(c, sql, oldest, sizeof oldest);
    if (oldest[0] != '\0')
        hf__report(&c->findings, HF_NOTABLE, "snapshots",
                   "%s, which slows busy names ever more; end it, or give the locks their own database", oldest);
}

/* The listener starts only with the first waiter, so the check may have to probe by itself. */
static void check_waiting(hf__db_check *c)
{
    hf__pg_listener *listener = c->db->notifier_state;
    char             reason[200];
    hf_error         err = {0};
    bool             ready;

    pthread_mutex_lock(&c->db->waiters.mutex);
    ready = listener->ready;
    snprintf(reason, sizeof reason, "%s", listener->reason);
    pthread_mutex_unlock(&c->db->waiters.mutex);
    if (!ready && !listener->off && c->status == HF_OK) {
        ready = hf__pg_listener_probe(listener, &err) == HF_OK;
        c->conn->heard_us = hf__now_us(); /* the probe must not use up the time of the next query */
        snprintf(reason, sizeof reason, "%.190s", err.text);
    }
    if (ready)
        hf__report(&c->findings, HF_FINE, "waiting", "by notifications (LISTEN), on one connection of a client");
    else
        hf__report(&c->findings, HF_NOTABLE, "waiting", "by polling: %s", reason);
}

static void check_anonymous(hf__db_check *c)
{
    static const char sql[] = HF__PG_ANONYMOUS_QUERY(HF__PG_STORE_TABLES);
    char              text[256];

    hf__db_check_query(c, sql, text, sizeof text);
    if (text[0] != '\0')
        hf__report(&c->findings, HF_NOTABLE, "anonymous", "%s", text);
}

int hf__postgres_check(hf__db *db, hf__db_conn *conn, hf_request *request)
{
    hf__db_check c = {.db = db, .conn = conn, .request = request, .findings = hf__findings_of(request)};

    check_server(&c);
    check_engine(&c);
    check_writes(&c);
    check_tls(&c);
    hf__report(&c.findings, HF_FINE, "tables", "in the schema %s", ((const hf__postgres *)db)->schema);
    check_anonymous(&c);
    hf__db_check_survey(&c, hf__pg_survey);
    check_unlogged(&c);
    check_snapshots(&c);
    hf__db_check_clock(&c);
    check_waiting(&c);
    hf__db_check_claims(&c);
    hf__db_check_marks(&c);
    return c.status;
}
