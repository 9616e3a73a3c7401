-- Holdfast's guards for PostgreSQL: see holdfast-guards(7). This is one statement, so it is applied whole or not at all.
DO $schema$
DECLARE
    revision CONSTANT int := 13; -- rises with each change of this schema
    here     CONSTANT oid := (SELECT oid FROM pg_namespace WHERE nspname = current_schema());
    go_on    CONSTANT text := format('start afresh: CREATE TABLE %s.holdfast_afresh (id int)', here::regnamespace);
    receipt        text[];
    missing        name[];
    was_installed  boolean;
    is_afresh      boolean;
    other          record;
    has_rows       boolean;
    older_function regprocedure;
BEGIN
\ir schema/before_install.sql

\ir schema/tables.sql

\ir schema/web_roles.sql

\ir schema/helpers.sql

\ir schema/check_commit.sql

\ir schema/take_over.sql

\ir schema/guard.sql

\ir schema/open_close.sql

\ir schema/transaction_lock.sql

\ir schema/turn.sql

\ir schema/shared_lock.sql

\ir schema/prune.sql

\ir schema/table_locks.sql

\ir schema/protection_checks.sql

\ir schema/protection_rules.sql

\ir schema/protection_upgrade.sql

-- Changes if a routine or a trigger is dropped or altered.
CREATE OR REPLACE FUNCTION holdfast_schema_digest(place oid) RETURNS text LANGUAGE sql STABLE AS $$
    WITH routines AS (SELECT oid, proname, prosrc FROM pg_proc WHERE pronamespace = place AND proname IN (
\ir schema/routine_names.sql
    )), triggers AS (SELECT proname FROM pg_trigger JOIN routines ON routines.oid = tgfoid)
    SELECT encode(sha256(convert_to(concat(
        (SELECT string_agg(proname || CASE proname WHEN 'holdfast_silence' THEN '' ELSE prosrc END, ',' ORDER BY proname, prosrc) FROM routines),
        count(*) FILTER (WHERE proname = 'holdfast_check_commit'),
        count(*) FILTER (WHERE proname = 'holdfast_note_pass') = 2 OR count(*) FILTER (WHERE proname = 'holdfast_unguarded') = 0
    ), 'UTF8')), 'hex') FROM triggers
$$;
EXECUTE format('COMMENT ON FUNCTION holdfast_schema_digest(oid) IS %L',
               format('revision %s, digest %s', revision, holdfast_schema_digest(here)));
END $schema$
