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
CREATE OR REPLACE FUNCTION holdfast_check_commit() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    weight bigint;
    noted  text;
BEGIN
    -- On a coarse clock, a later COMMIT can have the same time. An automatic commit has the guard's own text, or none.
    IF NEW.alone_at = statement_timestamp() OR current_setting('holdfast.scopes', true) <> '' THEN
        IF NEW.alone_at = statement_timestamp() AND (current_query() COLLATE "C" ~* 'holdfast_') IS NOT FALSE THEN
            PERFORM holdfast_refuse('LK004', 'no transaction: turn autocommit off, or send BEGIN first');
        ELSIF current_setting('holdfast.scopes', true) <> '' AND current_query() !~* E'set\\s+constraints' THEN
            PERFORM holdfast_refuse('LK011', 'the work tried to commit before holdfast_close, and is rolled back; remove that commit');
        END IF;
    END IF;
    -- One row in 256 owes the pruning for 256. Large marks count as further rows, which the transaction's first mark stands for.
    IF TG_TABLE_NAME = 'holdfast_guards' THEN
        -- The next holder compares this time with the start of its own transaction. A dump is restored without a search_path.
        IF octet_length(NEW.name) > 32 THEN -- a reader's trace
            IF current_schema() IS NOT NULL THEN
                noted := holdfast_mark_shared(left(NEW.name, 32));
            END IF;
        ELSIF clock_timestamp() - NEW.used_at > interval '1 ms' AND current_schema() IS NOT NULL THEN
            INSERT INTO holdfast_guards SELECT NEW.name, NEW.stamp, clock_timestamp()
            WHERE NEW.used_at <> now() - interval '2 minutes' -- a reader has added such a row
            ON CONFLICT (name) DO UPDATE SET used_at = excluded.used_at;
        END IF;
        IF hashtextextended(NEW.name, txid_current()) & 255 <> 0 THEN
            RETURN NULL;
        END IF;
    ELSIF NEW.alone_at = '-infinity' THEN
        NULL;
    ELSIF current_setting('holdfast.large_marks', true) <> '' THEN
        weight := 1 + current_setting('holdfast.large_marks')::bigint;
        noted := set_config('holdfast.large_marks', '', true);
        IF hashtextextended(NEW.name, txid_current()) & 255 >= weight THEN
            RETURN NULL;
        END IF;
    ELSIF hashtextextended(NEW.name, txid_current()) & 255 <> 0 THEN
        RETURN NULL;
    END IF;
    -- The pruned rows stay locked until the transaction ends, so this must be its very last step: the UPDATE fires this
    -- trigger once more, after all other deferred checks, which may wait. At SERIALIZABLE, the reads would make other
    -- transactions fail.
    IF current_query() COLLATE "C" ~* E'(^|;|\\*/)\\s*commit\\M[^;]*[;\\s]*$|^\\s*end[;\\s]*$' AND current_query() !~* E'set\\s+constraints'
       AND current_setting('transaction_isolation') <> 'serializable' AND current_schema() IS NOT NULL THEN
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
