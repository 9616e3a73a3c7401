-- The triggers that refuse autocommit and a commit in the middle of the work, and that prune.

-- The time of the client's message, if that is a single statement which calls Holdfast directly. A commit within
-- the same message is autocommit. A script or a function of the user's may rightly guard, work and commit in one message.
CREATE OR REPLACE FUNCTION holdfast_alone_at() RETURNS timestamptz LANGUAGE sql AS $$
    SELECT CASE WHEN strpos(lower(current_query() COLLATE "C"), 'holdfast_') > 0
                 AND (strpos(current_query(), ';') = 0 OR current_query() !~ E';(\\s|--[^\\n]*\\n|/\\*.*\\*/)*[\\w(]')
                THEN statement_timestamp() END
$$;

-- An older schema may be applied later, and would put its own trigger function back under the name that it knows. The
-- triggers follow a rename. New triggers would have to wait for every guarded transaction.
FOR older_function IN SELECT p.oid FROM pg_trigger t JOIN pg_proc p ON p.oid = t.tgfoid
    WHERE t.tgrelid = to_regclass('holdfast_guards') AND t.tgname = 'holdfast_at_commit' AND p.proname <> 'holdfast_check_commit'
LOOP
    EXECUTE format('ALTER FUNCTION %s RENAME TO holdfast_check_commit', older_function);
END LOOP;

-- This and holdfast_complete change their row by ON CONFLICT. An UPDATE would count as a read of the whole table or of
-- an index page, and so make unrelated transactions fail at SERIALIZABLE.
--
-- SET CONSTRAINTS fires the triggers early, and is no commit. After it, only holdfast_close notices an early commit.
--
-- The work may have changed search_path or the role. So this calls no routine of Holdfast's until it has found its own table.
CREATE OR REPLACE FUNCTION holdfast_check_commit() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    writes    boolean; -- a reader's marker, or the time of the commit
    prunes    boolean;
    weight    bigint;
    may_write boolean;
    work_path text;
    work_role text;
    noted     text;
BEGIN
    -- On a coarse clock, a later COMMIT can have the same time. An automatic commit has the guard's own text, or none.
    IF NEW.alone_at = statement_timestamp() OR current_setting('holdfast.scopes', true) <> '' THEN
        IF NEW.alone_at = statement_timestamp() AND (current_query() COLLATE "C" ~* 'holdfast_') IS NOT FALSE THEN
            RAISE 'holdfast LK004: no transaction: turn autocommit off, or send BEGIN first' USING ERRCODE = 'LK004';
        ELSIF current_setting('holdfast.scopes', true) <> '' AND current_query() !~* E'set\\s+constraints' THEN
            RAISE 'holdfast LK011: the work tried to commit before holdfast_close, and is rolled back; remove that commit' USING ERRCODE = 'LK011';
        END IF;
    END IF;
    -- One row in 256 owes the pruning for 256. Large marks count as further rows, which the transaction's first mark stands for.
    IF TG_TABLE_NAME = 'holdfast_guards' THEN
        writes := octet_length(NEW.name) > 32 OR clock_timestamp() - NEW.used_at > interval '1 ms';
        prunes := hashtextextended(NEW.name, txid_current()) & 255 = 0;
    ELSIF NEW.alone_at = '-infinity' THEN
        prunes := true;
    ELSIF current_setting('holdfast.large_marks', true) <> '' THEN
        weight := 1 + current_setting('holdfast.large_marks')::bigint;
        noted := set_config('holdfast.large_marks', '', true);
        prunes := hashtextextended(NEW.name, txid_current()) & 255 < weight;
    ELSIF hashtextextended(NEW.name, txid_current()) & 255 = 0 THEN
        prunes := true;
    ELSE
        RETURN NULL;
    END IF;
    -- Only a commit prunes. At SERIALIZABLE, the reads would make other transactions fail.
    IF prunes THEN
        prunes := current_query() COLLATE "C" ~* E'(^|;|\\*/)\\s*commit\\M[^;]*[;\\s]*$|^\\s*end[;\\s]*$' AND current_query() !~* E'set\\s+constraints'
                  AND current_setting('transaction_isolation') <> 'serializable' AND current_schema() IS NOT NULL;
    END IF;
    IF (writes OR prunes) IS NOT TRUE THEN
        RETURN NULL;
    END IF;

    -- If need be, this goes to the table's schema, and then to the role with which the session began. Any caller may do both.
    LOOP
        may_write := pg_table_is_visible(TG_RELID) AND has_any_column_privilege(TG_RELID, 'SELECT') AND has_any_column_privilege(TG_RELID, 'INSERT')
                     AND has_any_column_privilege(TG_RELID, 'UPDATE') AND current_setting('transaction_read_only') = 'off';
        EXIT WHEN may_write;
        EXIT WHEN work_role IS NOT NULL;
        IF work_path IS NULL THEN
            IF current_schema() IS NULL THEN -- as when a dump is restored, whose rows must stay as they are
                IF NEW.used_at NOT BETWEEN now() AND clock_timestamp() THEN
                    RETURN NULL;
                END IF;
            END IF;
            work_path := current_setting('search_path');
            noted := set_config('search_path', format('%I, pg_temp', TG_TABLE_SCHEMA), true);
        ELSE
            EXIT WHEN current_setting('transaction_read_only') = 'on';
            work_role := current_setting('role');
            noted := set_config('role', NULL, true);
        END IF;
    END LOOP;

    IF may_write AND writes THEN
        IF octet_length(NEW.name) > 32 THEN -- a reader's trace
            noted := holdfast_mark_shared(left(NEW.name, 32));
        ELSE -- holdfast_guard compares this time with the start of its transaction, to notice a read that came too early
            INSERT INTO holdfast_guards SELECT NEW.name, NEW.stamp, clock_timestamp()
            WHERE NEW.used_at <> now() - interval '2 minutes' -- a reader has added such a row
            ON CONFLICT (name) DO UPDATE SET used_at = excluded.used_at;
        END IF;
    ELSIF writes AND octet_length(NEW.name) > 32 THEN -- without the marker, a writer's snapshot could miss this reader's writes
        IF work_role IS NOT NULL THEN
            RAISE 'holdfast: a shared lock writes to %.holdfast_guards at the commit; first set the role that took the lock again',
                quote_ident(TG_TABLE_SCHEMA) USING ERRCODE = 'insufficient_privilege';
        ELSIF current_query() ~* E'set\\s+constraints' OR EXISTS ( -- it has written, or may still do so after its savepoint
            SELECT FROM pg_locks WHERE pid = pg_backend_pid() AND relation <> TG_RELID AND mode NOT IN ('AccessShareLock', 'RowShareLock')
                                   AND NOT EXISTS (SELECT FROM pg_class WHERE oid = relation AND relkind IN ('i', 'S'))
        ) THEN
            RAISE 'holdfast: a transaction that has a shared lock and writes must not become read-only; remove SET TRANSACTION READ ONLY'
                USING ERRCODE = 'read_only_sql_transaction';
        END IF;
    END IF;

    -- The pruned rows stay locked until the transaction ends, so this must be its very last step: the UPDATE fires this
    -- trigger once more, after all other deferred checks, which may wait.
    IF may_write AND prunes THEN
        DECLARE
            setting CONSTANT text := 'holdfast.owed_' || TG_RELID;
            owed    CONSTANT text := nullif(current_setting(setting, true), '');
        BEGIN
            IF NEW.alone_at IS DISTINCT FROM '-infinity' THEN
                noted := set_config(setting, (coalesce(owed::bigint, 0) + greatest(weight, 256))::text, true);
                IF owed IS NULL THEN
                    EXECUTE format('UPDATE %s SET alone_at = $1 WHERE name = $2', TG_RELID::regclass) USING timestamptz '-infinity', NEW.name;
                END IF;
            ELSIF owed IS NOT NULL THEN
                PERFORM holdfast_sweep(TG_TABLE_SCHEMA);
            END IF;
        EXCEPTION WHEN OTHERS THEN
            RAISE DEBUG 'holdfast: this commit does not prune: %', SQLERRM;
        END;
    END IF;

    IF work_path IS NOT NULL THEN -- the user's own deferred triggers may follow
        IF work_role IS NOT NULL THEN
            noted := set_config('role', work_role, true);
        END IF;
        noted := set_config('search_path', work_path, true);
    END IF;
    RETURN NULL;
END $$;

IF NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = to_regclass('holdfast_guards') AND tgname = 'holdfast_at_commit') THEN
    CREATE CONSTRAINT TRIGGER holdfast_at_commit AFTER INSERT OR UPDATE OF alone_at ON holdfast_guards
        INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION holdfast_check_commit();
END IF;
IF NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = to_regclass('holdfast_done') AND tgname = 'holdfast_at_commit') THEN
    CREATE CONSTRAINT TRIGGER holdfast_at_commit AFTER INSERT OR UPDATE OF alone_at ON holdfast_done
        INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION holdfast_check_commit();
END IF;
