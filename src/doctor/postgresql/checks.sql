---- tables
SELECT 'danger', format('%s is missing from the search_path %s', name, current_schemas(false)),
       coalesce((SELECT format('the schema %s has it, so correct search_path or grant USAGE, or else install the schema', relnamespace::regnamespace)
                 FROM pg_class WHERE relname = name LIMIT 1),
                CASE WHEN to_regproc('holdfast_guard') IS NULL THEN 'install the schema' ELSE 'restore it, as docs/operation/schema.md says' END)
FROM unnest('{holdfast_done,holdfast_guards}'::text[]) name WHERE to_regclass(name) IS NULL
---- tables
SELECT 'danger', format('%s was altered: %s', name, fault), 'undo that change'
FROM (VALUES ('holdfast_guards', 'name text, stamp text, used_at timestamptz, alone_at timestamptz'),
             ('holdfast_done', 'name text, request text, result bytea, keep interval, expires_at timestamptz, alone_at timestamptz')) ours (name, columns)
JOIN pg_class c ON c.oid = to_regclass(name),
LATERAL (SELECT CASE
    WHEN columns <> (SELECT string_agg(attname || ' ' || typname, ', ' ORDER BY attnum)
                     FROM pg_attribute JOIN pg_type t ON t.oid = atttypid WHERE attrelid = c.oid AND attnum > 0) THEN 'its columns must be ' || columns
    WHEN NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisunique AND indkey::text = '1') THEN 'name is not its primary key'
    WHEN relpersistence <> 'p' THEN 'it is unlogged, so a crash empties it' END AS fault) faults
WHERE fault IS NOT NULL
---- schema
SELECT 'danger', format('the trigger %s of %s is disabled', tgname, tgrelid::regclass), 'enable it with ALTER TABLE'
FROM pg_trigger
WHERE tgrelid IN ('holdfast_guards'::regclass, 'holdfast_done'::regclass) AND starts_with(tgname, 'holdfast_') AND tgenabled IN ('D', 'R')
---- schema
SELECT 'note', 'the sequence holdfast_turn is missing, so the readers of a shared lock can starve a writer', 'install the schema again as its owner'
WHERE to_regclass('holdfast_turn') IS NULL AND to_regproc('holdfast_read_turn') IS NOT NULL
---- rights
SELECT 'note', format('%s lacks %s on the sequence holdfast_turn, so the readers of a shared lock can starve a writer', current_user, string_agg(privilege, ', ')),
       'grant that, or install the schema again as its owner'
FROM unnest('{SELECT,UPDATE}'::text[]) privilege WHERE NOT has_sequence_privilege(to_regclass('holdfast_turn'), privilege) HAVING count(*) > 0
---- rights
-- The trial names only the first right that it misses. It also meets no refusal, and writes to no protected table.
SELECT 'danger', current_user || ' lacks ' || array_to_string((array_agg(needed))[1:6], ', ')
                              || CASE WHEN count(*) > 6 THEN format(' and %s more', count(*) - 6) ELSE '' END, 'grant that'
FROM (SELECT privilege || ' on ' || name
      FROM unnest('{holdfast_guards,holdfast_done}'::text[]) name, unnest('{SELECT,INSERT,UPDATE}'::text[]) privilege
      WHERE NOT has_table_privilege(name, privilege)
      UNION ALL
      SELECT 'EXECUTE on holdfast_' || name
      FROM unnest('{open,close,guard,join,open_mark,close_mark,mark_name,refuse,alone_at,is_recent,has_read,limit_wait,ms_since}'::text[]
                  || ARRAY(SELECT name FROM unnest('{may_write,may_update,may_write_in,may_update_in,has_columns}'::text[]) name WHERE to_regproc('holdfast_' || name) IN (
                               SELECT refobjid FROM pg_depend WHERE classid = 'pg_trigger'::regclass AND refclassid = 'pg_proc'::regclass))) name
      WHERE NOT has_function_privilege(to_regproc('holdfast_' || name), 'EXECUTE')) missing (needed)
HAVING count(*) > 0
---- rights
SELECT 'danger', format('row-level security hides all rows of %s from %s', c.oid::regclass, current_user), 'disable it, or add a policy'
FROM pg_class c WHERE oid IN ('holdfast_guards'::regclass, 'holdfast_done'::regclass) AND row_security_active(oid)
                  AND NOT EXISTS (SELECT FROM pg_policy WHERE polrelid = c.oid)
---- rules
-- The first verdict that applies counts. A rule of 0.6.0 has no record, so only what is left of it can reveal a lost column.
-- The checks follow a renamed column. The catalog forgets the names that it had in between, so any new name may be one of them.
SELECT verdict[1],
       format('%s: the rule %s', t.target, verdict[2])
           || coalesce(' (' || array_to_string(operations, ', ') || coalesce(', watching ' || left(array_to_string(columns, ', '), 50), '')
                       || ', with ' || coalesce('the lock ' || left(lock, 60), 'any lock or key')
                       || coalesce(', bound to the schema ' || bound, '') || ')', ''),
       verdict[3]
FROM (SELECT coalesce(CASE WHEN tgparentid <> 0 THEN pg_partition_root(tgrelid) END, tgrelid::regclass) AS target,
             array_agg(tgname::text) AS names, min(tgrelid::regclass::text) FILTER (WHERE tgenabled IN ('D', 'R')) AS disabled,
             array_agg(oid) AS triggers,
             (min(convert_from(substr(tgargs, 1, length(tgargs) - 1), getdatabaseencoding())) FILTER (WHERE tgname = 'holdfast_protect_columns'))::jsonb AS record
      FROM pg_trigger WHERE tgfoid IN (to_regproc('holdfast_unguarded'), to_regproc('holdfast_broken')) AND (tgparentid = 0 OR tgenabled IN ('D', 'R'))
      GROUP BY 1) t
LEFT JOIN holdfast_protected() rule USING (target),
LATERAL (SELECT min(refobjid::regnamespace::text) AS bound FROM pg_depend
         WHERE classid = 'pg_trigger'::regclass AND objid = ANY (triggers) AND refclassid = 'pg_namespace'::regclass) of_schema,
LATERAL (SELECT (columns || ARRAY(SELECT (parse_ident(token[1]))[1]
                                  FROM regexp_matches(lock, $r$'[^']*'|"[^"]*"|\mROW\.\s*(("[^"]*")+|[\w$\u0080-\uffff]+)$r$, 'gi') token
                                  WHERE token[1] IS NOT NULL AND operations && '{locked_insert,update,delete}'))::name[] AS named) of_rule,
LATERAL (SELECT min(attname) FILTER (WHERE NOT is_checked AND attname = ANY (named)) AS replaced,
                min(attname) FILTER (WHERE is_checked AND attname <> ALL (named)) AS renamed,
                min(attname) FILTER (WHERE NOT is_checked AND NOT record->'table_columns' @> to_jsonb(attname)) AS added
         FROM pg_attribute, LATERAL (SELECT attnum IN (SELECT refobjsubid FROM pg_depend WHERE classid = 'pg_trigger'::regclass
                                                       AND objid = ANY (triggers) AND refobjid = attrelid) AS is_checked) checked
         WHERE attrelid = t.target AND attnum > 0 AND NOT attisdropped) of_table,
LATERAL (SELECT CASE
    WHEN disabled IS NOT NULL THEN ARRAY['danger', 'is not in force, because a trigger of ' || disabled || ' is disabled', 'enable it with ALTER TABLE']
    WHEN mode = 'broken' OR replaced IS NOT NULL OR 'holdfast_protect_update_lock' = ANY (names) AND columns IS NULL
         OR lock IS NOT NULL AND cardinality(names) = 2 AND names @> '{holdfast_protect_insert,holdfast_protect_truncate}'
        THEN ARRAY['danger', 'is broken, because it has lost a column or a trigger', 'protect the table again']
    WHEN current_setting('session_replication_role') = 'replica'
        THEN ARRAY['danger', 'is not in force for this account', 'remove the setting session_replication_role']
    WHEN current_setting('holdfast.bypass', true) = 'true'
        THEN ARRAY['danger', 'is not in force for this account', 'remove the setting holdfast.bypass']
    WHEN 2 > (SELECT count(*) FROM pg_trigger WHERE tgfoid = to_regproc('holdfast_note_pass') AND tgenabled IN ('O', 'A'))
        THEN ARRAY['danger', 'objects to correct writes too', 'repair the schema']
    WHEN EXISTS (SELECT FROM pg_class c, parse_ident(record->>'table') made_for
                 WHERE relname = made_for[2] AND relnamespace = to_regnamespace(quote_ident(made_for[1])) AND relkind IN ('r', 'p')
                   AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND starts_with(tgname, 'holdfast_protect_')))
        THEN ARRAY['danger', format('was made for %s, which is now another table without a rule', record->>'table'), 'protect that table']
    WHEN renamed IS NOT NULL AND added IS NOT NULL
        THEN ARRAY['danger', format('checks a column that is now named %I, and a column such as %I may have replaced it', renamed, added), 'protect the table again']
    WHEN mode = 'warn' THEN ARRAY['note', 'only warns', 'the log of the server has its warnings']
    WHEN renamed IS NOT NULL
        THEN ARRAY['note', format('checks a column that is now named %I, and cannot notice a replacement of it', renamed), 'protect the table again']
    WHEN EXISTS (SELECT FROM pg_inherits WHERE inhparent = t.target AND NOT EXISTS (
                     SELECT FROM pg_trigger WHERE tgrelid = inhrelid AND starts_with(tgname, 'holdfast_protect_')))
        THEN ARRAY['note', 'is in force, but not in the tables that inherit from this one', 'protect each of them']
    WHEN 'holdfast_protect_columns' <> ALL (names)
        THEN ARRAY['note', 'is in force, but an older Holdfast has made it', 'protect the table again, so that it notices a lost column']
    WHEN bound IS NULL THEN ARRAY['note', 'is in force, but also accepts the guards of other schemas', 'protect the table again']
    ELSE ARRAY['fine', 'is in force', ''] END AS verdict) verdicts
ORDER BY 2
---- rules
-- The account finds these tables on its search_path, but their rules were made with the guards of another schema.
SELECT DISTINCT CASE WHEN refobjid IS NULL THEN 'note' ELSE 'danger' END,
       format('%s: the rule belongs to the guards of the schema %s, and %s this account''s writes', tgrelid::regclass, pronamespace::regnamespace,
              CASE WHEN refobjid IS NULL THEN 'may refuse' ELSE 'refuses' END),
       format('put %s first in search_path, or protect the table again with this account''s guards', pronamespace::regnamespace)
FROM pg_trigger t JOIN pg_proc p ON p.oid = tgfoid
LEFT JOIN pg_depend ON classid = t.tableoid AND objid = t.oid AND refclassid = 'pg_namespace'::regclass
WHERE proname = 'holdfast_unguarded' AND tgfoid <> to_regproc('holdfast_unguarded') AND tgparentid = 0 AND tgname <> 'holdfast_protect_truncate'
  AND pg_table_is_visible(tgrelid) AND (has_table_privilege(tgrelid, 'DELETE') OR has_any_column_privilege(tgrelid, 'INSERT, UPDATE'))
---- rules
SELECT 'note', 'no table is protected, so a write that forgets its lock passes', 'see docs/guide/protect.md'
WHERE NOT EXISTS (SELECT FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid WHERE proname IN ('holdfast_unguarded', 'holdfast_broken')
                                                                           AND (pg_function_is_visible(tgfoid) OR pg_table_is_visible(tgrelid)))
---- marks
SELECT CASE count(*) WHEN 0 THEN 'fine' ELSE 'danger' END,
       coalesce(count(*) || ' unfinished, such as ' || quote_literal(left(min(name), 100)), 'no mark is unfinished'),
       CASE count(*) WHEN 0 THEN '' ELSE 'such work has committed halfway, so repair its data, and delete its row from holdfast_done' END
FROM holdfast_done WHERE starts_with(request, '#holdfast-open-') AND expires_at > now()
---- pruning
-- Pruning follows the calls, so a quiet database always has some old rows.
SELECT CASE WHEN is_behind THEN 'note' ELSE 'fine' END,
       CASE WHEN is_behind THEN 'rows that are overdue by more than 2 days: ' || overdue ELSE 'pruning keeps up' END,
       CASE WHEN is_behind THEN 'send CALL holdfast_prune() now, and daily if all your transactions are SERIALIZABLE or in autocommit' ELSE '' END
FROM (SELECT sum(overdue) AS overdue, bool_or(overdue > greatest(10000, total / 2)) AS is_behind
      FROM (SELECT count(*) FILTER (WHERE expires_at < now() - interval '2 days'), count(*) FROM holdfast_done
            UNION ALL SELECT count(*) FILTER (WHERE used_at < now() - interval '10 days'), count(*) FROM holdfast_guards) tables (overdue, total)) counts
---- holders
SELECT CASE WHEN is_watched THEN 'fine' ELSE 'note' END,
       CASE WHEN NOT is_watched THEN 'take-over cannot watch sessions, so a dead or frozen holder can block a name for hours'
            WHEN silence_s > 0 THEN format('take-over also ends the holder of a transaction lock, once it has been silent for %s s', silence_s)
            ELSE 'take-over ends a holder that has lost a store''s lock, once it has been silent for 5 s' END,
       CASE WHEN is_watched THEN '' ELSE 'turn track_activities on' END
FROM (SELECT reset_val = 'on' AS is_watched FROM pg_settings WHERE name = 'track_activities') settings,
     (SELECT max(substring(prosrc FROM '[0-9]+')::int) AS silence_s FROM pg_proc WHERE oid = to_regproc('holdfast_silence')) take_over
---- sessions
-- A superuser is taken for an administrator. So is the tables' owner, unless it is connected to this database.
SELECT 'note', format('take-over cannot end the sessions of %s, which may hold locks too', left(string_agg(rolname, ', ' ORDER BY rolname), 80)),
       format('send GRANT pg_signal_backend, pg_read_all_stats TO %I', current_user)
FROM pg_roles r JOIN pg_class c ON c.oid = 'holdfast_guards'::regclass
WHERE rolcanlogin AND NOT rolsuper AND has_table_privilege(r.oid, c.oid, 'UPDATE') AND rolname <> session_user AND NOT pg_has_role(r.oid, 'USAGE')
  AND NOT (pg_has_role('pg_signal_backend', 'USAGE') AND pg_has_role('pg_read_all_stats', 'USAGE'))
  AND (NOT pg_has_role(r.oid, relowner, 'USAGE') OR r.oid IN (SELECT usesysid FROM pg_stat_activity WHERE datname = current_database()))
HAVING count(*) > 0
---- sessions
-- Only a guard that must wait calls these, so the trial does not.
SELECT 'note', format('for take-over, %s lacks EXECUTE on %s', current_user, string_agg('holdfast_' || name, ', ')), 'grant it'
FROM unnest('{await_name,earlier_holder,end_if_silent,take_until,has_room,pass_unannounced}'::text[]) name
WHERE NOT has_function_privilege(to_regproc('holdfast_' || name), 'EXECUTE') HAVING count(*) > 0
