/* SPDX-License-Identifier: MIT */
/* See tables.h. */
#include "stores/postgres/tables.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/error.h"
#include "stores/postgres/anonymous.h"
#include "stores/postgres/state.h"
#include "stores/shared/database/client/opening.h"
#include "stores/shared/database/client/round_trip.h"

#define SEPARATE "'holdfast: separate'"

/* The catalog also lists the schemas that this role cannot use. */
#define SETS "pg_class WHERE relname='holdfast_lock' AND relkind IN ('r','p','v') AND relpersistence<>'t'"

/* A pooler may drop the URL's options, and $user names another schema for each role. */
#define OPTIONS_NAME_SCHEMA                                                                                            \
    "(SELECT source IN ('client','session') AND strpos(setting,'$user')=0 FROM pg_settings WHERE name='search_path')"

/* A separate set on this role's search_path is a candidate too, because its owner may count on sharing it. The driver
 * takes a statement that begins with WITH for a write. */
#define SEARCH                                                                                                         \
    "SELECT * FROM (WITH s AS (SELECT relnamespace AS id,relnamespace::regnamespace::text AS name,"                    \
    "pg_table_is_visible(oid) AS seen,obj_description(oid,'pg_class') IS DISTINCT FROM " SEPARATE " AS common"         \
    " FROM " SETS ") SELECT (SELECT count(*) FROM s),count(*),string_agg(name,', ' ORDER BY id),"                      \
    "bool_and(has_schema_privilege(id,'USAGE') AND NOT EXISTS(SELECT FROM pg_class WHERE relname='holdfast_meta'"      \
    " AND relnamespace=id AND NOT has_any_column_privilege(oid,'SELECT')))::int,"                                      \
    "(SELECT string_agg(rolname,',') FROM pg_roles WHERE rolname IN " HF__PG_WEB_ROLES " AND rolname<>current_user),"  \
    "CASE WHEN count(*)=1 THEN set_config('search_path',min(name),%s) END"                                             \
    " FROM s WHERE seen OR NOT %s AND (common OR NOT EXISTS(SELECT FROM s WHERE common))) found"

typedef struct search {
    int64_t total;          /* the sets of the database */
    int64_t count;          /* the sets that this URL may mean */
    char    schemas[160];   /* of those, as SQL quotes them */
    bool    is_usable;      /* this role may read them */
    char    web_roles[100]; /* those of HF__PG_WEB_ROLES that exist */
} search;

static bool on_search_row(void *arg, const hf__sql_value *columns, int count)
{
    enum { TOTAL, COUNT, SCHEMAS, USABLE, WEB_ROLES, PATH, COLUMNS };
    search *found = arg;

    if (count != COLUMNS)
        return true;
    found->total = columns[TOTAL].number;
    found->count = columns[COUNT].number;
    found->is_usable = columns[USABLE].number != 0;
    snprintf(found->schemas, sizeof found->schemas, "%.*s", (int)columns[SCHEMAS].len,
             (const char *)columns[SCHEMAS].bytes);
    snprintf(found->web_roles, sizeof found->web_roles, "%.*s", (int)columns[WEB_ROLES].len,
             (const char *)columns[WEB_ROLES].bytes);
    return true;
}

/* Finishes `sql`. */
static int run(hf__db *db, hf__db_conn *conn, hf__buffer *sql, int64_t deadline_us, hf__reply *reply, hf_error *err)
{
    hf__batch batch;
    int       status;

    hf__batch_init(&batch, db->driver->dialect, false);
    hf__batch_add_text(&batch, sql->failed ? "" : sql->bytes);
    batch.failed |= sql->failed;
    status = hf__db_round_trip(db, conn, &batch, deadline_us, reply, err);
    hf__batch_free(&batch);
    hf__buffer_finish(sql);
    return status;
}

/* If there is one candidate, this also makes it the search_path of the session, unless that is a pooler's. */
static int look(hf__db *db, hf__db_conn *conn, int64_t deadline_us, search *found, hf_error *err)
{
    const hf__pg_target *target = db->target;
    const char          *is_named = hf__pg_options_have_path(target) ? OPTIONS_NAME_SCHEMA : "false";
    hf__buffer           sql = {.bytes = NULL};
    int                  status = hf__db_ensure_open(db, conn, deadline_us, err);

    if (status != HF_OK)
        return status;
    hf__buffer_print(&sql, SEARCH, ((const hf__pg_conn *)conn->native)->pooled ? "true" : "false",
                     target->search_path != NULL ? "true" : is_named);
    return run(db, conn, &sql, deadline_us, &(hf__reply){.row = on_search_row, .arg = found}, err);
}

/* One transaction, so that no client finds half a set. The division fails if another client has made the first set. */
static int create(hf__db *db, hf__db_conn *conn, int64_t deadline_us, const search *found, hf_error *err)
{
    hf__buffer sql = {.bytes = NULL};

    hf__buffer_print(&sql, "BEGIN;SELECT pg_advisory_xact_lock(hashtext('holdfast_lock'));");
    if (found->total == 0)
        hf__buffer_print(&sql, "SELECT 1/(count(*)=0)::int AS is_first_to_create_tables FROM " SETS ";");
    hf__buffer_print(&sql, "%s;%s;", db->driver->dialect->schema, db->driver->dialect->view);
    if (found->total > 0)
        hf__buffer_print(&sql, "COMMENT ON TABLE holdfast_lock IS " SEPARATE ";");
    if (found->web_roles[0] != '\0')
        hf__buffer_print(&sql, "REVOKE ALL ON " HF__PG_STORE_TABLES " FROM %s;", found->web_roles);
    hf__buffer_print(&sql, "COMMIT");
    return run(db, conn, &sql, deadline_us, &(hf__reply){.row = NULL}, err);
}

/* A refusal counts only if no other client has been faster. */
static int create_and_look(hf__db *db, hf__db_conn *conn, int64_t deadline_us, search *found, hf_error *err)
{
    bool was_empty = found->total == 0;
    int  created = create(db, conn, deadline_us, found, err), status;

    if (created != HF_OK && created != HF_EREFUSED)
        return created;
    if ((status = look(db, conn, deadline_us, found, err)) != HF_OK)
        return status;
    return found->count > 0 || (was_empty && found->total > 0) ? HF_OK : created;
}

/* A schema's name may have any character, so the text for E'...' has escapes. */
static int keep_schema(hf__postgres *store, const char *schema, hf_error *err)
{
    hf__buffer path = {.bytes = NULL};

    snprintf(store->schema, sizeof store->schema, "%s", schema);
    for (; *schema != '\0'; schema++)
        hf__buffer_print(&path, strchr("';\\", *schema) != NULL ? "\\%03o" : "%c", *schema);
    if (path.failed) {
        hf__buffer_finish(&path);
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a store URL");
    }
    free(store->target.search_path);
    store->target.search_path = path.bytes;
    return HF_OK;
}

static int choose(hf__db *db, const search *found, hf_error *err)
{
    if (found->count > 1)
        return hf__fail(err, HF_EREFUSED,
                        "the schemas %.80s each have a set of locks, and their clients do not exclude each other; give "
                        "all clients the same schema=NAME in their URL, or stop them and drop the other sets' tables "
                        "(the lock database %s)",
                        found->schemas, db->url);
    if (found->count == 1 && !found->is_usable)
        return hf__fail(err, HF_EREFUSED,
                        "permission denied for the locks in the schema %.64s; GRANT this role USAGE on it and the "
                        "privileges in docs/stores/databases.md, or give the URL another schema=NAME for locks that "
                        "exclude only each other (the lock database %s)",
                        found->schemas, db->url);
    return found->count == 1 ? keep_schema((hf__postgres *)db, found->schemas, err) : HF_OK;
}

int hf__pg_find_tables(hf__db *db, hf__db_conn *conn, int64_t deadline_us, hf_error *err)
{
    search found = {.total = 0};
    int    status = look(db, conn, deadline_us, &found, err);

    /* A URL that names its schema needs a second round if it has lost the race for the first set. */
    for (int round = 0; round < 2 && status == HF_OK && found.count == 0 && db->create; round++)
        status = create_and_look(db, conn, deadline_us, &found, err);
    return status == HF_OK ? choose(db, &found, err) : status;
}
