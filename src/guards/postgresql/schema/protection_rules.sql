-- How holdfast_protect turns a rule into triggers. Those call the functions of protection_checks.sql.

-- Adds or removes the triggers that keep holdfast.passed. Either change waits for the guarded transactions that are open.
CREATE OR REPLACE FUNCTION holdfast_note_passes(is_on boolean) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    tables regclass[] := '{holdfast_guards,holdfast_done}'::text[];
    own    regclass;
BEGIN
    FOREACH own IN ARRAY tables LOOP
        CONTINUE WHEN is_on = EXISTS (SELECT FROM pg_trigger WHERE tgrelid = own AND tgname = 'holdfast_note_pass');
        IF is_on THEN
            PERFORM holdfast_lock_tables(tables, 'SHARE ROW EXCLUSIVE');
            EXECUTE format('CREATE TRIGGER holdfast_note_pass AFTER INSERT OR UPDATE OF alone_at ON %s FOR EACH ROW EXECUTE FUNCTION holdfast_note_pass()', own);
        ELSIF current_setting('transaction_isolation') = 'read committed' -- an older snapshot may miss a protected table
              AND (SELECT pg_has_role(relowner, 'USAGE') FROM pg_class WHERE oid = own) THEN
            PERFORM holdfast_lock_tables(tables, 'ACCESS EXCLUSIVE');
            -- The second is from a bound rule of 0.9.0.
            EXECUTE format('DROP TRIGGER holdfast_note_pass ON %s; DROP TRIGGER IF EXISTS holdfast_note_bound_pass ON %1$s', own);
        END IF;
    END LOOP;
END $$;

-- Puts row_name in place of each ROW in a lock's expression, but not within quotes.
CREATE OR REPLACE FUNCTION holdfast_lock_of(lock text, row_name text) RETURNS text LANGUAGE sql STRICT AS $$
    SELECT '(' || string_agg(CASE lower(token[1]) WHEN 'row.' THEN row_name || '.' ELSE token[1] END, '' ORDER BY place)
           || ')::text COLLATE "C"'
    FROM regexp_matches(lock, $r$'[^']*'|"[^"]*"|\w+\.|\w+|.$r$, 'g') WITH ORDINALITY AS tokens (token, place)
$$;

-- SQL for the array of locks that an operation needs. No transaction can hold the lock NULL.
CREATE OR REPLACE FUNCTION holdfast_locks_for(operation text, lock text, old_row text, new_row text) RETURNS text LANGUAGE sql AS $$
    SELECT format('ARRAY[%s]::text[]', CASE WHEN lock IS NULL OR operation = 'insert' THEN ''
                                            WHEN operation = 'locked_insert' THEN holdfast_lock_of(lock, new_row)
                                            WHEN operation = 'truncate' THEN 'NULL'
                                            WHEN operation = 'delete' THEN holdfast_lock_of(lock, old_row)
                                            ELSE holdfast_lock_of(lock, old_row) || ', ' || holdfast_lock_of(lock, new_row) END)
$$;

-- The check is the trigger's WHEN, so a correct write queues no event. The trigger runs AFTER the write, and so sees what
-- other triggers have changed. With `watched`, it checks only an update that changes that expression or its lock.
CREATE OR REPLACE FUNCTION holdfast_create_check(target regclass, name text, rule jsonb, watched text, bound regnamespace)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    operation text := rule->>'operation';
    lock      text := rule->>'lock';
    changes   text := coalesce(holdfast_lock_of(watched, 'OLD') || ' IS DISTINCT FROM ' || holdfast_lock_of(watched, 'NEW'), 'true');
    is_wrong  text := CASE WHEN operation = 'update' AND lock IS NOT NULL
        THEN format('NOT holdfast_may_update_in(%L, %s, %s, %s)', bound, changes, holdfast_lock_of(lock, 'OLD'), holdfast_lock_of(lock, 'NEW'))
        ELSE format('%s AND NOT holdfast_may_write_in(%L, %s)', changes, bound, holdfast_locks_for(operation, lock, 'OLD', 'NEW')) END;
    action    text := format('%s ON %s FOR EACH %s WHEN (%s) EXECUTE FUNCTION holdfast_unguarded(%L)', replace(operation, 'locked_', ''),
                             target, CASE operation WHEN 'truncate' THEN 'STATEMENT' ELSE 'ROW' END, is_wrong, rule);
    -- The server refuses to change the type of a column that a trigger uses. Its error shows only the trigger's name.
    remedy    text := ' (turn the rule off first)';
BEGIN
    EXECUTE format('CREATE TRIGGER %I AFTER %s', 'holdfast_protect_' || name || remedy, action);
    -- An update that moves its row to another partition fires no AFTER UPDATE.
    IF operation = 'update' AND (SELECT relkind = 'p' OR relispartition FROM pg_class WHERE oid = target) THEN
        EXECUTE format('CREATE TRIGGER %I BEFORE %s', 'holdfast_protect_' || name || '_move' || remedy, action);
    END IF;
END $$;

-- With columns, an update is checked only if it changes one of them, or the name of the row's lock.
CREATE OR REPLACE FUNCTION holdfast_create_checks(target regclass, operation text, lock text, columns text[], mode text, bound regnamespace)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    rule jsonb := jsonb_build_object('operation', operation, 'lock', lock, 'mode', mode,
                                     'names', holdfast_locks_for(operation, lock, '($1)', '($2)'));
BEGIN
    IF operation <> 'update' OR columns IS NULL THEN
        PERFORM holdfast_create_check(target, operation, rule, NULL, bound);
        RETURN;
    END IF;
    PERFORM holdfast_create_check(target, operation, rule || jsonb_build_object('columns', columns),
                                  format('ROW(%s)', string_agg(format('ROW.%I', name), ', ')), bound)
    FROM unnest(columns) name;
END $$;

CREATE OR REPLACE FUNCTION holdfast_check_rule(target regclass, lock text, operations text[], columns text[], mode text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF (mode IN ('refuse', 'warn', 'off')) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'the mode is refuse, warn or off');
    ELSIF (operations <@ '{insert,locked_insert,update,delete,truncate}' AND cardinality(operations) > 0) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'the operations are one or more of insert, locked_insert, update, delete and truncate');
    ELSIF lock IS NULL AND 'locked_insert' = ANY (operations) THEN
        PERFORM holdfast_refuse('LK003', $m$locked_insert needs the lock of a row, such as 'card:' || ROW.card_id$m$);
    ELSIF cardinality(columns) = 0 OR columns IS NOT NULL AND 'update' <> ALL (operations) THEN
        PERFORM holdfast_refuse('LK003', 'columns limits the check of updates; name a column, and protect the operation update');
    ELSIF (SELECT relkind IN ('r', 'p') AND NOT starts_with(relname, 'holdfast_') FROM pg_class WHERE oid = target) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', format('%s is not a table of your application; for a view, protect its tables', target));
    ELSIF mode = 'off' THEN
        RETURN;
    ELSIF (SELECT relkind = 'r' FROM pg_class WHERE oid = target) AND EXISTS (SELECT FROM pg_inherits WHERE inhparent = target) THEN
        RAISE WARNING 'holdfast: the tables that inherit from % do not inherit its protection; protect each of them', target;
    END IF;
    IF lock IS NOT NULL THEN -- the copy makes a column without ROW ambiguous, as it is in a trigger
        EXECUTE format('SELECT (%s) FROM %s AS "ROW", %2$s AS holdfast_copy WHERE false', holdfast_lock_of(lock, '"ROW"'), target);
    END IF;
EXCEPTION WHEN syntax_error_or_access_rule_violation THEN
    PERFORM holdfast_refuse('LK003', format($m$the lock must be an SQL expression such as 'account:' || ROW.id, but %s gives: %s$m$,
                                            lock, SQLERRM));
END $$;

-- Adds the trigger that records the whole rule, and watches the columns of its checks. It depends on no column itself, so
-- it outlives a DROP COLUMN ... CASCADE. Triggers fire in the order of their names, so its error comes before a check's.
CREATE OR REPLACE FUNCTION holdfast_record_rule(target regclass, lock text, operations text[], columns text[], mode text)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    checks oid[] := ARRAY(SELECT oid FROM pg_trigger WHERE tgrelid = target AND starts_with(tgname, 'holdfast_protect_'));
    events text := (SELECT coalesce(string_agg(replace(operation, 'locked_', ''), ' OR '), 'update')
                    FROM unnest(operations) operation WHERE operation NOT IN ('insert', 'truncate'));
    timing text := (SELECT CASE WHEN relkind = 'p' OR relispartition THEN 'BEFORE' ELSE 'AFTER' END FROM pg_class WHERE oid = target);
    names  text[];
    places int[];
BEGIN
    SELECT coalesce(array_agg(attname ORDER BY attnum), '{}'), array_agg(attnum ORDER BY attnum) INTO names, places FROM pg_attribute
    WHERE attrelid = target AND attnum > 0
      AND attnum IN (SELECT refobjsubid FROM pg_depend WHERE classid = 'pg_trigger'::regclass AND objid = ANY (checks) AND refobjid = target);
    EXECUTE format('CREATE TRIGGER holdfast_protect_columns %s %s ON %s FOR EACH ROW WHEN (%s) EXECUTE FUNCTION holdfast_broken(%L)',
        timing, events, target,
        CASE names WHEN '{}' THEN 'false' ELSE format('NOT holdfast_has_columns(%L, %L, %L, %L)', target, names, target::oid, places) END,
        jsonb_build_object('lock', lock, 'operations', operations, 'columns', columns, 'mode', mode, 'names', names, 'checks', cardinality(checks),
                           'table', (pg_identify_object('pg_class'::regclass, target, 0)).identity,
                           'table_columns', ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = target AND attnum > 0 AND NOT attisdropped)));
END $$;

-- The protected tables. A partition that has the rule of its parent is left out, and so is a trigger that is disabled.
-- A rule that has lost a column or a trigger has the mode 'broken'.
CREATE OR REPLACE FUNCTION holdfast_protected()
RETURNS TABLE (target regclass, lock text, operations text[], columns text[], mode text) LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN QUERY
    WITH triggers AS MATERIALIZED (
        SELECT tgrelid::regclass, tgenabled, tgname = 'holdfast_protect_columns' AS is_record,
               convert_from(substr(tgargs, 1, length(tgargs) - 1), getdatabaseencoding())::json AS argument
        FROM pg_trigger WHERE tgfoid IN (to_regproc('holdfast_unguarded'), to_regproc('holdfast_broken')) AND tgparentid = 0
    ), broken AS (
        SELECT t.tgrelid, rule.lock, rule.operations, rule.columns, 'broken'::text
        FROM triggers t, json_to_record(CASE WHEN is_record THEN argument END) AS rule (lock text, operations text[], columns text[], names text[], checks int)
        WHERE CASE WHEN is_record THEN NOT holdfast_has_columns(t.tgrelid, rule.names, NULL, NULL)
                                       OR rule.checks > (SELECT count(*) FROM triggers c WHERE c.tgrelid = t.tgrelid AND NOT c.is_record) END
    ), whole AS (
        SELECT tgrelid, rule.lock, array_agg(DISTINCT rule.operation),
               array_agg(DISTINCT watched) FILTER (WHERE watched IS NOT NULL), rule.mode
        FROM triggers, json_to_record(argument) AS rule (operation text, lock text, columns text[], column_name text, mode text),
             unnest(rule.columns || rule.column_name) watched -- a rule of 0.6.0 has one trigger for each column
        WHERE NOT is_record AND tgenabled <> 'D' AND tgrelid NOT IN (SELECT tgrelid FROM broken) GROUP BY 1, 2, 5
    )
    SELECT * FROM (TABLE broken UNION ALL TABLE whole) rules ORDER BY tgrelid::text;
END $$;

-- Replaces the table's rule. It locks Holdfast's tables before the user's, in the order of a guarded transaction. Their
-- triggers stay after the last rule, because dropping them would block all guards until the migration ends.
CREATE OR REPLACE FUNCTION holdfast_set_rule(target regclass, lock text, operations text[], columns text[], mode text, bound regnamespace)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    own_tables   regclass[] := ARRAY[to_regclass('holdfast_guards'), to_regclass('holdfast_done')];
    old_triggers text[];
    lock_mode    text;
    name         text;
BEGIN
    operations := ARRAY(SELECT DISTINCT lower(operation COLLATE "C") FROM unnest(operations) operation ORDER BY 1);
    IF 'locked_insert' = ANY (operations) THEN
        operations := array_remove(operations, 'insert');
    END IF;
    PERFORM pg_advisory_xact_lock(hashtext('holdfast_guards')); -- before the check, which reads the table
    PERFORM holdfast_check_rule(target, lock, operations, columns, mode);
    old_triggers := ARRAY(SELECT tgname FROM pg_trigger WHERE tgrelid = target AND starts_with(tgname, 'holdfast_protect_'));
    lock_mode := CASE old_triggers WHEN '{}' THEN 'SHARE ROW EXCLUSIVE' ELSE 'ACCESS EXCLUSIVE' END;
    IF mode <> 'off' AND 2 > (SELECT count(*) FROM pg_trigger WHERE tgname = 'holdfast_note_pass' AND tgrelid = ANY (own_tables)) THEN
        PERFORM holdfast_lock_tables(own_tables || target, lock_mode);
        PERFORM holdfast_note_passes(true);
    ELSIF mode <> 'off' OR old_triggers <> '{}' THEN
        PERFORM holdfast_lock_tables(ARRAY[target], lock_mode);
    END IF;
    FOREACH name IN ARRAY old_triggers LOOP
        EXECUTE format('DROP TRIGGER %I ON %s', name, target);
    END LOOP;
    PERFORM holdfast_create_checks(target, operation, lock, columns, mode, bound) FROM unnest(operations) operation WHERE mode <> 'off';
    PERFORM holdfast_record_rule(target, lock, operations, columns, mode) WHERE mode <> 'off';
END $$;

-- The rule is bound to the schema in which this session finds Holdfast's tables, and accepts only that schema's guards.
CREATE OR REPLACE FUNCTION holdfast_protect(target regclass, lock text DEFAULT NULL,
    operations text[] DEFAULT '{insert,update,delete,truncate}', columns text[] DEFAULT NULL, mode text DEFAULT 'refuse')
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    bound  regnamespace := (SELECT relnamespace FROM pg_class WHERE oid = 'holdfast_guards'::text::regclass);
    beside regnamespace := (SELECT guards.relnamespace FROM pg_class guards JOIN pg_class own USING (relnamespace)
                            WHERE own.oid = target AND guards.relname = 'holdfast_guards');
BEGIN
    IF beside <> bound AND mode <> 'off' THEN
        PERFORM holdfast_refuse('LK003', format('the schema of %s has guards of its own, but this session uses those of %s; put %s first in search_path',
                                                target, bound, beside));
    END IF;
    PERFORM holdfast_set_rule(target, lock, operations, columns, mode, bound);
END $$;

GRANT EXECUTE ON FUNCTION holdfast_blocks_others, holdfast_await_blockers, holdfast_lock_tables, holdfast_has_columns, holdfast_broken,
    holdfast_record_rule, holdfast_may_write_in, holdfast_may_update_in, holdfast_note_passes, holdfast_create_check,
    holdfast_create_checks, holdfast_set_rule, holdfast_has_older_checks TO PUBLIC;
