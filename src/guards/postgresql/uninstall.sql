-- This acts on the first schema of search_path, as the installation does. It fails whole if an object of yours needs one of Holdfast's.
DO $uninstall$
DECLARE
    here     CONSTANT regnamespace := (SELECT oid FROM pg_namespace WHERE nspname = current_schema());
    routines CONSTANT regprocedure[] := ARRAY(SELECT oid FROM pg_proc WHERE pronamespace = here AND proname IN (
\ir schema/routine_names.sql
    ));
    own      record;
BEGIN
    IF routines = '{}' THEN
        RAISE WARNING 'holdfast: the schema % has no guards; if another has them, put it first in search_path', here;
        RETURN;
    END IF;
    IF current_setting('lock_timeout') = '0' THEN -- new transactions queue behind this one's wait
        SET LOCAL lock_timeout = '5s';
    END IF;
    PERFORM pg_advisory_xact_lock(hashtext('holdfast_guards'));
    EXECUTE format('DROP TABLE IF EXISTS %s.holdfast_guards, %1$s.holdfast_done', here);
    EXECUTE format('DROP SEQUENCE IF EXISTS %s.holdfast_turn', here);
    FOR own IN SELECT tgname, tgrelid::regclass FROM pg_trigger WHERE tgfoid = ANY (routines) AND tgparentid = 0 LOOP
        EXECUTE format('DROP TRIGGER %I ON %s', own.tgname, own.tgrelid);
    END LOOP;
    EXECUTE 'DROP ROUTINE ' || array_to_string(routines, ', ');
END $uninstall$
