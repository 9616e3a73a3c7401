-- The checks of a bound rule, which accepts only the guards and marks of one schema. Its triggers have that schema as a
-- constant, so the rule follows a renamed schema, and a dump. These functions have names of their own, because an older
-- client may put its own protection_checks.sql back.

-- Like holdfast_note_pass, but each entry begins with '<', the schema's id and ':'. Rules that are not bound accept it too.
CREATE OR REPLACE FUNCTION holdfast_note_bound_pass() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    passed text := coalesce(current_setting('holdfast.passed', true), '');
    entry  text := '<' || to_regnamespace(quote_ident(TG_TABLE_SCHEMA))::oid || ':';
BEGIN
    IF TG_TABLE_NAME = 'holdfast_guards' THEN
        entry := CASE WHEN NEW.used_at > now() - interval '1 minute' THEN entry || NEW.name || ',' END;
    END IF;
    IF strpos(passed, entry) = 0 THEN
        passed := set_config('holdfast.passed', passed || entry, true);
    END IF;
    RETURN NULL;
END $$;

-- Like holdfast_may_write.
CREATE OR REPLACE FUNCTION holdfast_may_write_in(place regnamespace, locks text[]) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
DECLARE
    passed  text := current_setting('holdfast.passed', true);
    prefix  text := '<' || place::oid || ':';
    has_all boolean := strpos(passed, prefix) > 0;
    lock    text;
BEGIN
    FOREACH lock IN ARRAY locks LOOP
        has_all := has_all AND strpos(passed, prefix || left(encode(sha256(convert_to(lock, 'UTF8')), 'hex'), 32)) > 0;
    END LOOP;
    RETURN (has_all OR current_setting('holdfast.bypass', true) = 'true') IS TRUE;
END $$;

-- Like holdfast_may_update.
CREATE OR REPLACE FUNCTION holdfast_may_update_in(place regnamespace, is_changed boolean, old_lock text, new_lock text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (NOT is_changed AND old_lock IS NOT DISTINCT FROM new_lock
            OR strpos(current_setting('holdfast.passed', true), '<' || place::oid || ':' || left(encode(sha256(convert_to(old_lock, 'UTF8')), 'hex'), 32)) > 0
               AND (new_lock = old_lock
                    OR strpos(current_setting('holdfast.passed', true), '<' || place::oid || ':' || left(encode(sha256(convert_to(new_lock, 'UTF8')), 'hex'), 32)) > 0)
            OR current_setting('holdfast.bypass', true) = 'true') IS TRUE;
END $$;
