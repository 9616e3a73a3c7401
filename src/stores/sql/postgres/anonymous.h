/* SPDX-License-Identifier: MIT */
/* Finds tables that are open to all roles, or to those with which Supabase and PostgREST serve the web. */
#ifndef HF_STORES_POSTGRES_ANONYMOUS_H
#define HF_STORES_POSTGRES_ANONYMOUS_H

#define HF__PG_WEB_ROLES "('anon','web_anon','anonymous','authenticated')"
#define HF__PG_STORE_TABLES "holdfast_lock,holdfast_claim,holdfast_mark,holdfast_meta,holdfast_view"

/* A query for the text of one finding, which gives no row if these tables are safe. Commas separate them. */
#define HF__PG_ANONYMOUS_QUERY(tables)                                                                                 \
    "SELECT format('an anonymous role can read or change locks and marks%s send REVOKE ALL ON %s FROM %s',chr(59),"    \
    "string_agg(DISTINCT name,', '),string_agg(DISTINCT who,', '))"                                                    \
    " FROM unnest('{" tables "}'::text[]) name JOIN pg_class c ON c.oid=to_regclass(name),"                            \
    "(SELECT oid,rolname FROM pg_roles WHERE rolname IN " HF__PG_WEB_ROLES                                             \
    " UNION ALL SELECT 0,'public') roles(id,who)"                                                                      \
    " WHERE has_schema_privilege(who,relnamespace,'USAGE')"                                                            \
    " AND has_table_privilege(who,c.oid,'SELECT,INSERT,UPDATE,DELETE')"                                                \
    " AND (NOT relrowsecurity OR EXISTS(SELECT FROM pg_policy WHERE polrelid=c.oid AND polroles&&ARRAY[0,id]))"        \
    " HAVING count(*)>0"

#endif
