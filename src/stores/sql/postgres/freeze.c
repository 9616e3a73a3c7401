/* SPDX-License-Identifier: MIT */
/* See freeze.h. */
#include "stores/sql/postgres/freeze.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"

#define SETTING "default_transaction_read_only"
#define SIGHT_COLUMN "holdfast_own_default"
#define FROZEN_COLUMN "holdfast_frozen"

#define THIS_DATABASE "(SELECT oid FROM pg_database WHERE datname=current_database())"
#define OF_DATABASE(oid)                                                                                               \
    "(SELECT substring(setconfig::text,'[{,]" SETTING "=([^,}]+)')::bool FROM pg_db_role_setting"                      \
    " WHERE setrole=0 AND setdatabase=" oid ")"

/* NULL undoes each SET until the transaction ends. The result is the value that a reload of the server updates. */
#define SESSION_DEFAULT "set_config('" SETTING "',NULL,true)"

/* Each of these two takes the server about a millisecond. */
#define SETTING_ROW "pg_show_all_settings() WHERE name='" SETTING "'"
#define OF_FILES                                                                                                       \
    "(SELECT setting::bool FROM pg_show_all_file_settings() WHERE lower(name)='" SETTING "' AND error IS NULL"         \
    " ORDER BY seqno DESC LIMIT 1)"

/* A query that names pg_database fails without the right to read it, even in a branch that is not taken. */
#define OID_FROM_PATH "substring(pg_relation_filepath('pg_class'),'([0-9]+)/[0-9]+$')"

#define OWN_SOURCES "'user','database user','client','session'"
#define IS_HIDDEN "source IN ('global','database'," OWN_SOURCES ")"

/* A session that began while its database was frozen stays read-only after the thaw. That is no default of its own, so
 * its first write fails, and a new session replaces it. */
const char hf__pg_sight_query[] =
    "SELECT CASE WHEN current_setting('" SETTING "')::bool THEN (SELECT source IN (" OWN_SOURCES ") FROM " SETTING_ROW
    ") END AS " SIGHT_COLUMN ","
    "CASE WHEN has_function_privilege('pg_show_all_file_settings()','EXECUTE')"
    " THEN (SELECT " IS_HIDDEN " FROM " SETTING_ROW ") END,"
    "CASE WHEN has_table_privilege('pg_db_role_setting','SELECT') AND has_table_privilege('pg_database','SELECT')"
    " THEN " OID_FROM_PATH " END";

const char hf__pg_exempt_query[] = "SELECT NOT coalesce(" OF_DATABASE(THIS_DATABASE) "," OF_DATABASE("0") ")";

const char hf__pg_hidden_query[] =
    "SELECT CASE WHEN " SESSION_DEFAULT "<>'' THEN (SELECT source IN (" OWN_SOURCES ") FROM " SETTING_ROW ") END";

static bool begins_with_column(const PGresult *result, const char *name)
{
    return PQntuples(result) > 0 && PQnfields(result) > 0 && strcmp(PQfname(result, 0), name) == 0;
}

void hf__pg_sight_read(hf__pg_sight *sight, const PGresult *result)
{
    enum { OWN_DEFAULT, READS_FILES, DATABASE, COLUMNS };
    const char *oid;

    if (!begins_with_column(result, SIGHT_COLUMN) || PQnfields(result) != COLUMNS)
        return;
    oid = PQgetvalue(result, 0, DATABASE);
    sight->known = true;
    sight->own_default = PQgetvalue(result, 0, OWN_DEFAULT)[0] == 't';
    sight->reads_files = PQgetvalue(result, 0, READS_FILES)[0] == 't';
    snprintf(sight->database, sizeof sight->database, "%.*s", (int)strspn(oid, "0123456789"), oid);
}

/* The sessions of a pooler began at different times, so each must say where its own value comes from. */
static const char *of_server(const hf__pg_sight *sight, bool pooled)
{
    if (pooled)
        return "CASE WHEN " SESSION_DEFAULT "::bool THEN (SELECT NOT " IS_HIDDEN " FROM " SETTING_ROW ") END";
    return sight->own_default ? "false" : SESSION_DEFAULT "::bool";
}

/* Writes `start`, and then a condition that is true if the database is frozen. A pooler may lead to another server by
 * now, where the database has another oid. */
static void write_statement(char sql[HF__PG_FREEZE_SQL_SIZE], const char *start, const hf__pg_sight *sight, bool pooled)
{
    char catalog[HF__PG_FREEZE_SQL_SIZE / 2] = "";
    int  len;

    if (sight->database[0] != '\0')
        snprintf(catalog, sizeof catalog, OF_DATABASE("%s") "," OF_DATABASE("0") ",",
                 pooled ? THIS_DATABASE : sight->database);
    len = snprintf(sql, HF__PG_FREEZE_SQL_SIZE, "%s coalesce(%s%s%s,false)", start, catalog, of_server(sight, pooled),
                   sight->reads_files ? " OR " OF_FILES : "");
    HF_ASSERT(len < HF__PG_FREEZE_SQL_SIZE, "the longest statement fits");
    (void)len;
}

void hf__pg_freeze_query(char sql[HF__PG_FREEZE_SQL_SIZE], const hf__pg_sight *sight, bool pooled)
{
    write_statement(sql, "SELECT", sight, pooled);
}

void hf__pg_freeze_check(char sql[HF__PG_FREEZE_SQL_SIZE], const hf__pg_sight *sight, bool pooled)
{
    write_statement(sql, "SELECT set_config('transaction_read_only','on',true) AS " FROZEN_COLUMN " WHERE", sight,
                    pooled);
}

bool hf__pg_is_frozen(const PGresult *result)
{
    return begins_with_column(result, FROZEN_COLUMN);
}
