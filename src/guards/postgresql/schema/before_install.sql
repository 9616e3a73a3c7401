-- Returns if the schema is current, and fails if its tables were lost.

-- One query, so that it sees all or nothing of another installer's work.
SELECT ARRAY(SELECT unnest('{holdfast_done,holdfast_guards}'::name[]) AS name
             EXCEPT SELECT relname FROM pg_class WHERE relnamespace = here ORDER BY name),
       EXISTS (SELECT FROM pg_proc WHERE proname = 'holdfast_guard' AND pronamespace = here),
       EXISTS (SELECT FROM pg_class WHERE relname = 'holdfast_afresh' AND relnamespace = here),
       (SELECT regexp_match(obj_description(oid, 'pg_proc'), '^revision ([0-9]+), digest (.+)$')
        FROM pg_proc WHERE proname = 'holdfast_schema_digest' AND pronamespace = here)
INTO missing, was_installed, is_afresh, receipt;

-- Nothing is to do if this revision or a later one was installed, and is unchanged. Drizzle drops sequences that it does not
-- know, and a dump may lack their rights. Locks work without holdfast_turn, so an account that cannot mend it goes on.
IF missing = '{}' AND NOT is_afresh AND receipt IS NOT NULL THEN
    IF receipt[2] = holdfast_schema_digest(here) AND receipt[1]::int >= revision AND (
        SELECT bool_or(NOT pg_has_role(relowner, 'USAGE') OR CASE relkind WHEN 'S' THEN
                       has_sequence_privilege('public', oid, 'SELECT') AND has_sequence_privilege('public', oid, 'UPDATE') ELSE false END)
        FROM pg_class WHERE relname IN ('holdfast_turn', 'holdfast_guards') AND relnamespace = here
    ) THEN
        RETURN;
    END IF;
END IF;

PERFORM pg_advisory_xact_lock(hashtext('holdfast_guards'));

-- New tables must not take the place of others, unless the database already keeps them in a schema for each tenant.
IF missing <> '{}' AND NOT is_afresh THEN
    FOR other IN SELECT oid, format('%s.%I', relnamespace::regnamespace, relname) AS name FROM pg_class
        WHERE relname = ANY (missing) AND relnamespace <> here AND pg_table_is_visible(oid)
            AND (SELECT count(*) FROM pg_class WHERE relname = 'holdfast_done' AND relnamespace <> here) < 2 ORDER BY relname
    LOOP
        has_rows := true;
        IF has_table_privilege(other.oid, 'SELECT') THEN
            EXECUTE format('SELECT EXISTS (SELECT FROM %s)', other.name) INTO has_rows;
        END IF;
        IF has_rows THEN
            RAISE 'holdfast LK014: new tables would hide the rows of %; put that schema first in search_path, or %',
                other.name, go_on USING ERRCODE = 'LK014';
        END IF;
    END LOOP;
    IF was_installed THEN
        RAISE 'holdfast LK014: %.% was dropped; restore it, or %', here::regnamespace, missing[1], go_on USING ERRCODE = 'LK014';
    END IF;
    -- The default search_path gives each role its own schema, although nobody has asked for separate locks.
    FOR other IN SELECT nspname AS name FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
        WHERE relname = 'holdfast_done' AND relname = ANY (missing) AND relnamespace <> here
            AND strpos(current_setting('search_path'), '$user') > 0
            AND (current_schema = current_user OR nspname = pg_get_userbyid(relowner))
    LOOP
        RAISE 'holdfast LK014: locks and keys in the schema % would not exclude those in the schema %; put that one first in search_path, or %',
            here::regnamespace, quote_ident(other.name), go_on USING ERRCODE = 'LK014';
    END LOOP;
    -- Nothing tells a new tenant from a search_path that has lost its schema.
    FOR other IN SELECT relnamespace::regnamespace AS name FROM pg_class
        WHERE relname = 'holdfast_done' AND relname = ANY (missing) AND relnamespace <> here ORDER BY oid LIMIT 1
    LOOP
        RAISE WARNING 'holdfast: the new tables in the schema % lack the marks of the schema %; if they should have them, correct search_path',
            here::regnamespace, other.name;
    END LOOP;
END IF;

SET LOCAL client_min_messages = warning;
IF is_afresh THEN
    EXECUTE format('DROP TABLE IF EXISTS %s.holdfast_afresh', here::regnamespace);
END IF;
