-- Protected tables. The setting holdfast.passed lists the guards and marks that this transaction has passed. Each entry has
-- '<', the id of their schema and ':', and for a guard its name and a comma. The setting is local, so it ends with the lock
-- on the guard's row. A trigger keeps the list, so a database without rules does not pay for it.
--
-- Each use of a setting copies and searches it whole. So after about 100 guards, the entries go to one of 256 further lists,
-- by their name's hash.
CREATE OR REPLACE FUNCTION holdfast_note_pass() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    list    text := 'holdfast.passed';
    passed  text := current_setting(list, true);
    entry   text := '<' || to_regnamespace(quote_ident(TG_TABLE_SCHEMA))::oid || ':';
    further text;
BEGIN
    IF TG_TABLE_NAME = 'holdfast_guards' THEN
        IF octet_length(passed) > 4096 AND strpos(passed, entry) > 0 THEN
            further := 'holdfast.passed_' || (hashtext(NEW.name) & 255);
            IF current_setting(further, true) <> '' THEN
                list := further;
            ELSIF NOT holdfast_has_older_checks() THEN
                list := further;
            END IF;
            passed := current_setting(list, true);
        END IF;
        -- The old rows of a dump would make the lists so long that the restore stalls. A reader's rows are old, or have longer names.
        entry := CASE WHEN NEW.used_at > now() - interval '1 minute' AND octet_length(NEW.name) = 32 THEN entry || NEW.name || ',' END;
    END IF;
    IF strpos(coalesce(passed, ''), entry) = 0 THEN
        passed := set_config(list, concat(passed, entry), true);
    END IF;
    RETURN NULL;
END $$;

-- Whether a rule that is not bound may still have the checks of 0.9.0, which read only the first list.
CREATE OR REPLACE FUNCTION holdfast_has_older_checks() RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    RETURN EXISTS (SELECT FROM pg_proc p JOIN pg_depend ON refclassid = p.tableoid AND refobjid = p.oid
                   WHERE proname IN ('holdfast_may_write', 'holdfast_may_update'));
EXCEPTION WHEN insufficient_privilege THEN
    RETURN true;
END $$;

-- Lets this transaction write to protected tables.
CREATE OR REPLACE FUNCTION holdfast_bypass(is_on boolean DEFAULT true) RETURNS boolean LANGUAGE sql AS $$
    SELECT set_config('holdfast.bypass', is_on::text, true) = 'true'
$$;

-- Whether this transaction has passed a guard or opened a mark of this schema, and has passed its guards of all these locks.
-- It reads no table, so it works with any search_path. A rule's triggers have the schema as a constant, so the rule follows
-- a renamed schema, and a dump.
CREATE OR REPLACE FUNCTION holdfast_may_write_in(place regnamespace, locks text[]) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
DECLARE
    passed  text := current_setting('holdfast.passed', true);
    prefix  text := '<' || place::oid || ':';
    has_all boolean := strpos(passed, prefix) > 0;
    lock    text;
    digest  text;
BEGIN
    FOREACH lock IN ARRAY locks LOOP
        digest := left(encode(sha256(convert_to(lock, 'UTF8')), 'hex'), 32);
        has_all := has_all AND (strpos(current_setting('holdfast.passed_' || (hashtext(digest) & 255), true), prefix || digest) > 0
                                OR strpos(passed, prefix || digest) > 0);
    END LOOP;
    RETURN (has_all OR current_setting('holdfast.bypass', true) = 'true') IS TRUE;
END $$;

-- The same for an update, which needs no lock if it changes neither a watched column nor its lock. The server prepares
-- a trigger's WHEN for each statement, so comparing the locks there would cost a tenth of a short transaction.
CREATE OR REPLACE FUNCTION holdfast_may_update_in(place regnamespace, is_changed boolean, old_lock text, new_lock text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (NOT is_changed AND old_lock IS NOT DISTINCT FROM new_lock
            OR new_lock = old_lock
               AND strpos(current_setting('holdfast.passed', true), '<' || place::oid || ':' || left(encode(sha256(convert_to(old_lock, 'UTF8')), 'hex'), 32)) > 0
            OR current_setting('holdfast.bypass', true) = 'true'
            OR holdfast_may_write_in(place, ARRAY[old_lock, new_lock])) IS TRUE;
END $$;

-- Runs only for a write that has failed the check. Its argument is the rule as JSON.
CREATE OR REPLACE FUNCTION holdfast_unguarded() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    rule    json := TG_ARGV[0];
    warned  text := coalesce(current_setting('holdfast.warned', true), '');
    place   text := format('<%s %s>', TG_OP, TG_RELID);
    locks   text;
    bound   regnamespace;
    remedy  text := 'write inside a Holdfast transaction, through its connection';
    message text;
    hint    text := 'In a migration, a fixture or a repair, send SELECT holdfast_bypass() first, in the same transaction.';
BEGIN
    IF rule->>'mode' = 'warn' AND strpos(warned, place) > 0 THEN
        RETURN NEW;
    END IF;
    IF rule->>'lock' IS NULL OR rule->>'operation' = 'insert' THEN
        locks := 'a lock or a key';
    ELSIF TG_OP = 'TRUNCATE' THEN
        locks := 'the locks of all rows';
        remedy := 'use DELETE, or holdfast_bypass()';
    ELSE
        BEGIN
            EXECUTE format($q$SELECT string_agg(DISTINCT 'the lock ' || quote_nullable(name), ' and ') FROM unnest(%s) name$q$,
                           rule->>'names') INTO locks USING OLD, NEW;
        EXCEPTION WHEN syntax_error_or_access_rule_violation THEN
            locks := 'the lock ' || (rule->>'lock'); -- the check follows a renamed column, but this text does not
        END;
    END IF;
    SELECT refobjid INTO bound FROM pg_trigger t JOIN pg_depend ON classid = t.tableoid AND objid = t.oid
    WHERE tgrelid IN (SELECT TG_RELID UNION SELECT pg_partition_ancestors(TG_RELID)) AND tgname = TG_NAME AND refclassid = 'pg_namespace'::regclass;
    IF TG_OP <> 'TRUNCATE' AND EXISTS (SELECT FROM pg_class WHERE relname = 'holdfast_guards' AND relnamespace <> bound) THEN
        remedy := format('%s, with the guards of the schema %s', remedy, bound);
    END IF;
    IF NOT EXISTS (SELECT FROM pg_trigger JOIN pg_class c ON c.oid = tgrelid -- as after a restore of this table alone
                   WHERE tgname = 'holdfast_note_pass' AND relnamespace = coalesce(bound, relnamespace)) THEN
        remedy := 'install the schema of the guards again, because its own triggers are missing';
    END IF;
    message := format('holdfast LK012: %s of %I.%I in the database %I needs %s; %s',
                      TG_OP, TG_TABLE_SCHEMA, TG_TABLE_NAME, current_database(), locks, remedy);
    IF rule->>'mode' = 'refuse' THEN
        RAISE USING ERRCODE = 'LK012', MESSAGE = message, HINT = hint, SCHEMA = TG_TABLE_SCHEMA, TABLE = TG_TABLE_NAME;
    END IF;
    RAISE WARNING USING MESSAGE = message, HINT = hint, DETAIL = coalesce(left(current_query(), 200), '');
    warned := set_config('holdfast.warned', warned || place, true);
    RETURN NEW;
END $$;

-- Whether the checks still have all their columns, and no other column has taken one of these names. The shortcut reads
-- no table: in the table for which the rule was made, and not in a restored copy, each name is still at its place.
-- IMMUTABLE makes the server evaluate a trigger's WHEN once for each statement, and not for each row.
CREATE OR REPLACE FUNCTION holdfast_has_columns(target regclass, names text[], made_for oid, places int[]) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    FOR i IN 1 .. cardinality(names) LOOP
        CONTINUE WHEN target = made_for AND (pg_identify_object_as_address('pg_class'::regclass, target, places[i])).object_names[3] = names[i];
        RETURN (SELECT count(used) = cardinality(names) AND bool_and(used IS NOT NULL OR attname <> ALL (names))
                FROM pg_attribute LEFT JOIN (
                    SELECT DISTINCT refobjsubid AS used FROM pg_trigger t JOIN pg_depend ON classid = t.tableoid AND objid = t.oid
                    WHERE tgrelid = target AND starts_with(tgname, 'holdfast_protect_') AND refobjid = target) checks ON used = attnum
                WHERE attrelid = target AND attnum > 0);
    END LOOP;
    RETURN true;
END $$;

-- Runs for each write after a rule has lost a column. Its argument is the whole rule as JSON.
CREATE OR REPLACE FUNCTION holdfast_broken() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    rule    json := TG_ARGV[0];
    warned  text := coalesce(current_setting('holdfast.warned', true), '');
    place   text := format('<%s>', TG_RELID);
    message text := format('holdfast LK012: the rule of %I.%I is broken, because one of the columns %s was dropped or replaced; protect the table again',
                           TG_TABLE_SCHEMA, TG_TABLE_NAME, rule->>'names');
BEGIN
    IF current_setting('holdfast.bypass', true) = 'true' THEN
        NULL;
    ELSIF rule->>'mode' = 'refuse' THEN
        RAISE USING ERRCODE = 'LK012', MESSAGE = message, SCHEMA = TG_TABLE_SCHEMA, TABLE = TG_TABLE_NAME,
            HINT = 'holdfast_protected() shows the rule, and holdfast_protect() replaces it.';
    ELSIF strpos(warned, place) = 0 THEN
        RAISE WARNING USING MESSAGE = message;
        warned := set_config('holdfast.warned', warned || place, true);
    END IF;
    RETURN CASE TG_OP WHEN 'DELETE' THEN OLD ELSE NEW END;
END $$;
