-- What an installation does for the rules that are there.

-- Holdfast's tables may have been dropped with their triggers, and created again above.
IF EXISTS (SELECT FROM pg_trigger WHERE tgfoid = to_regproc('holdfast_unguarded')) THEN
    PERFORM holdfast_note_passes(true);
END IF;

-- Up to 0.9.0, a rule could accept the guards of any schema. This binds it where no other schema can be meant. It waits less
-- than a second in all, and a rule that it leaves goes on working with its release's functions. It also locks Holdfast's
-- tables, because a guard that is already open has not noted its schema. This must be the last step that takes long.
DECLARE
    own_wait CONSTANT text := current_setting('lock_timeout');
    deadline CONSTANT timestamptz := clock_timestamp() + interval '600 ms';
    rule     record;
BEGIN
    FOR rule IN
        SELECT tgrelid::regclass AS target, string_agg(format('DROP TRIGGER %I ON %s; %s', tgname, tgrelid::regclass,
                   regexp_replace(pg_get_triggerdef(t.oid), 'holdfast_may_(write|update)[(]',
                                  format(E'holdfast_may_\\1_in(''%s'', ', here))), '; ') AS change
        FROM pg_trigger t JOIN pg_class c ON c.oid = tgrelid
        WHERE tgfoid = to_regproc('holdfast_unguarded') AND tgparentid = 0
          AND t.oid NOT IN (SELECT objid FROM pg_depend WHERE classid = 'pg_trigger'::regclass AND refclassid = 'pg_namespace'::regclass)
          AND (relnamespace = here OR NOT EXISTS (SELECT FROM pg_class WHERE relname = 'holdfast_guards' AND relnamespace <> here))
          AND NOT EXISTS (SELECT FROM pg_trigger part WHERE part.tgfoid = t.tgfoid AND part.tgenabled <> 'O' -- a new trigger is enabled
                                                        AND part.tgrelid IN (SELECT c.oid UNION SELECT relid FROM pg_partition_tree(c.oid)))
        GROUP BY tgrelid
    LOOP
        BEGIN
            PERFORM holdfast_limit_wait(least(200, -holdfast_ms_since(deadline)));
            LOCK TABLE holdfast_guards, holdfast_done IN SHARE ROW EXCLUSIVE MODE;
            EXECUTE rule.change;
        EXCEPTION WHEN lock_not_available OR deadlock_detected OR insufficient_privilege THEN
            RAISE WARNING 'holdfast: the rule of % still accepts the guards of any schema (%); protect the table again', rule.target, SQLERRM;
        END;
    END LOOP;
    PERFORM set_config('lock_timeout', own_wait, true);
END;
