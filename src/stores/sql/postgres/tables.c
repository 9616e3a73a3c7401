/* SPDX-License-Identifier: MIT */
/* See tables.h. */
#include "stores/sql/postgres/tables.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/error.h"
#include "stores/sql/postgres/anonymous.h"
#include "stores/sql/postgres/state.h"
#include "stores/sql/server/client/opening.h"
#include "stores/sql/server/client/round_trip.h"

#define SEPARATE "'holdfast: separate'"

/* The catalog also lists the schemas that this role cannot use. */
#define SETS "pg_class WHERE relname='holdfast_lock' AND relkind IN ('r','p','v') AND relpersistence<>'t'"

#define IS_COMMON "obj_description(oid,'pg_class') IS DISTINCT FROM " SEPARATE

/* A pooler may drop the URL's options, and $user names another schema for each role. */
#define OPTIONS_NAME_SCHEMA                                                                                            \
    "(SELECT source IN ('client','session') AND strpos(setting,'$user')=0 FROM pg_settings WHERE name='search_path')"

/* A separate set on this role's search_path is a candidate too, because its owner may count on sharing it. The driver
 * takes a statement that begins with WITH for a write. */
#define SEARCH                                                                                                         \
    "SELECT * FROM (WITH u AS (SELECT %s AS named),s AS (SELECT relnamespace AS id,relowner,"                          \
    "relnamespace::regnamespace::text AS name,pg_table_is_visible(oid) AS seen," IS_COMMON " AS common FROM " SETS ")" \
    " SELECT (SELECT named::int FROM u),count(*),string_agg(name,', ' ORDER BY id),"                                   \
    "bool_and(NOT common AND pg_has_role(relowner,'USAGE'))::int,"                                                     \
    "bool_and(has_schema_privilege(id,'USAGE') AND NOT EXISTS(SELECT FROM pg_class WHERE relname='holdfast_meta'"      \
    " AND relnamespace=id AND NOT has_any_column_privilege(oid,'SELECT')))::int,"                                      \
    "(SELECT string_agg(rolname,',') FROM pg_roles WHERE rolname IN " HF__PG_WEB_ROLES " AND rolname<>current_user),"  \
    "CASE WHEN count(*)=1 THEN set_config('search_path',min(name),%s) END"                                             \
    " FROM s WHERE seen OR common AND NOT (SELECT named FROM u)) found"

typedef struct search {
    bool    is_named;       /* the URL names a schema */
    int64_t count;          /* the sets that this URL may mean */
    char    schemas[160];   /* of those, as SQL quotes them */
    bool    is_adoptable;   /* they are separate, and this role may change that */
    bool    is_usable;      /* this role may read them */
    char    web_roles[100]; /* those of HF__PG_WEB_ROLES that exist */
} search;

static bool on_search_row(void *arg, const hf__sql_value *columns, int count)
{
    enum { NAMED, COUNT, SCHEMAS, ADOPTABLE, USABLE, WEB_ROLES, PATH, COLUMNS };
    search *found = arg;

    if (count != COLUMNS)
        return true;
    found->is_named = columns[NAMED].number != 0;
    found->count = columns[COUNT].number;
    found->is_adoptable = columns[ADOPTABLE].number != 0;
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
    hf__buffer_print(&sql, SEARCH, target->search_path != NULL ? "true" : is_named,
                     ((const hf__pg_conn *)conn->native)->pooled ? "true" : "false");
    return run(db, conn, &sql, deadline_us, &(hf__reply){.row = on_search_row, .arg = found}, err);
}

/* Creates a set, or makes the separate set that was found the common one. It is one transaction, so that no client
 * finds half a set. The division fails if another client has been faster. */
static int establish(hf__db *db, hf__db_conn *conn, int64_t deadline_us, const search *found, hf_error *err)
{
    hf__buffer sql = {.bytes = NULL};

    hf__buffer_print(&sql, "BEGIN;SELECT pg_advisory_xact_lock(hashtext('holdfast_lock'));");
    hf__buffer_print(&sql, "SELECT 1/(count(*)=0)::int AS is_first_to_create_tables FROM " SETS " AND %s;",
                     found->is_named ? "pg_table_is_visible(oid)" : IS_COMMON);
    if (found->count == 0)
        hf__buffer_print(&sql, "%s;%s;", db->driver->dialect->schema, db->driver->dialect->view);
    if (found->count == 0 && found->web_roles[0] != '\0')
        hf__buffer_print(&sql, "REVOKE ALL ON " HF__PG_STORE_TABLES " FROM %s;", found->web_roles);
    hf__buffer_print(&sql, "COMMENT ON TABLE holdfast_lock IS %s;COMMIT", found->is_named ? SEPARATE : "NULL");
    return run(db, conn, &sql, deadline_us, &(hf__reply){.row = NULL}, err);
}

/* A refusal counts only if no other client has been faster. */
static int establish_and_look(hf__db *db, hf__db_conn *conn, int64_t deadline_us, search *found, hf_error *err)
{
    int established = establish(db, conn, deadline_us, found, err), status;

    if (established != HF_OK && established != HF_EREFUSED)
        return established;
    if ((status = look(db, conn, deadline_us, found, err)) != HF_OK)
        return status;
    return found->count > 0 ? HF_OK : established;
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
                        "the schemas %.64s each have a set of locks, whose clients do not exclude each other; give "
                        "all clients the same schema=NAME, drop the unused sets' tables, or keep a set for the URLs "
                        "that name it with COMMENT ON TABLE NAME.holdfast_lock IS " SEPARATE " (the lock database %s)",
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
    search found = {.count = 0};
    int    status = look(db, conn, deadline_us, &found, err);

    /* Once a URL without a schema uses a separate set, all such URLs must, or they would not exclude each other. */
    bool adopts = found.count == 1 && found.is_adoptable && !found.is_named;

    if (status == HF_OK && db->create && (found.count == 0 || adopts))
        status = establish_and_look(db, conn, deadline_us, &found, err);
    return status == HF_OK ? choose(db, &found, err) : status;
}
