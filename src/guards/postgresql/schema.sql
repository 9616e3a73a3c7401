-- Holdfast's guards for PostgreSQL: see holdfast-guards(7). This is one statement, so it is applied whole or not at all.
DO $schema$ BEGIN
PERFORM pg_advisory_xact_lock(hashtext('holdfast_guards'));
SET LOCAL client_min_messages = warning;

-- The highest stamp of each name. used_at has no index, so that an update stays within its page.
CREATE TABLE IF NOT EXISTS holdfast_guards (
    name     text COLLATE "C" PRIMARY KEY,
    stamp    text COLLATE "C" NOT NULL,
    used_at  timestamptz NOT NULL,
    alone_at timestamptz
) WITH (fillfactor = 90);

CREATE TABLE IF NOT EXISTS holdfast_done (
    name       text COLLATE "C" PRIMARY KEY,
    request    text COLLATE "C" NOT NULL,
    result     bytea,
    keep       interval NOT NULL,
    expires_at timestamptz NOT NULL,
    alone_at   timestamptz
);

CREATE OR REPLACE FUNCTION holdfast_refuse(code text, reason text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    RAISE USING ERRCODE = replace(code, 'LK008', '40001'), MESSAGE = 'holdfast ' || code || ': ' || reason;
END $$;

-- The time of the client's message, if that is a single statement which calls Holdfast directly. A commit within
-- the same message is autocommit. A script or a function of the user's may rightly guard, work and commit in one message.
CREATE OR REPLACE FUNCTION holdfast_alone_at() RETURNS timestamptz LANGUAGE sql AS $$
    SELECT CASE WHEN strpos(lower(current_query() COLLATE "C"), 'holdfast_') > 0
                 AND (strpos(current_query(), ';') = 0 OR current_query() !~ E';(\\s|--[^\\n]*\\n|/\\*.*\\*/)*[\\w(]')
                THEN statement_timestamp() END
$$;

-- An older schema may be applied later, and would put its own holdfast_at_commit back. The triggers follow a rename.
IF EXISTS (SELECT FROM pg_proc WHERE proname = 'holdfast_at_commit' AND pronamespace::regnamespace::text = quote_ident(current_schema))
   AND to_regproc(quote_ident(current_schema) || '.holdfast_before_commit') IS NULL THEN
    ALTER FUNCTION holdfast_at_commit() RENAME TO holdfast_before_commit;
END IF;

-- This and holdfast_complete change their row by ON CONFLICT. An UPDATE would count as a read of the whole table or of
-- an index page, and so make unrelated transactions fail at SERIALIZABLE.
CREATE OR REPLACE FUNCTION holdfast_before_commit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF NEW.alone_at = statement_timestamp() THEN
        PERFORM holdfast_refuse('LK004', 'no transaction: turn autocommit off, or send BEGIN first');
    ELSIF TG_TABLE_NAME = 'holdfast_guards' THEN
        -- The next holder compares this time with the start of its own transaction.
        IF clock_timestamp() - NEW.used_at > interval '1 ms' THEN
            INSERT INTO holdfast_guards VALUES (NEW.name, NEW.stamp, clock_timestamp())
            ON CONFLICT (name) DO UPDATE SET used_at = excluded.used_at;
        END IF;
    END IF;
    RETURN NULL;
END $$;

IF NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = to_regclass('holdfast_guards') AND tgname = 'holdfast_at_commit') THEN
    CREATE CONSTRAINT TRIGGER holdfast_at_commit AFTER INSERT OR UPDATE OF alone_at ON holdfast_guards
        INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION holdfast_before_commit();
END IF;
IF NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = to_regclass('holdfast_done') AND tgname = 'holdfast_at_commit') THEN
    CREATE CONSTRAINT TRIGGER holdfast_at_commit AFTER INSERT OR UPDATE OF alone_at ON holdfast_done
        INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION holdfast_before_commit();
END IF;

-- A transaction keeps a lock on each table that it has used. System tables have ids below 16384.
CREATE OR REPLACE FUNCTION holdfast_has_read() RETURNS boolean LANGUAGE sql AS $$
    SELECT EXISTS (SELECT FROM pg_locks l JOIN pg_class c ON c.oid = l.relation
                   WHERE l.pid = pg_backend_pid() AND c.oid >= 16384 AND NOT starts_with(c.relname, 'holdfast_'))
$$;

-- An older grant may have had a successor whose row is pruned by now.
CREATE OR REPLACE FUNCTION holdfast_is_recent(stamp text) RETURNS boolean LANGUAGE sql AS $$
    SELECT date_part('epoch', clock_timestamp()) - substr(stamp, 58, 10)::float8 BETWEEN -86400 AND 7 * 86400
$$;

-- Writes the name's row, and so locks it until the transaction ends.
CREATE OR REPLACE FUNCTION holdfast_guard(mine text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    highest text COLLATE "C";
BEGIN
    IF (mine COLLATE "C" LIKE 'hs1-________________________________-___________________-_____________-________________'
        AND mine COLLATE "C" ~ '^hs1-[0-9a-f]+-0*[1-9][0-9]*-[0-9]+-[0-9a-f]+$') IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'not a stamp: pass the text of hf_stamp(), lock.stamp or HOLDFAST_STAMP');
    END IF;

    -- The usual case: the grant is recent, and its predecessor had finished when this transaction began.
    IF holdfast_is_recent(mine) THEN
        INSERT INTO holdfast_guards AS g VALUES (substr(mine, 5, 32), mine, clock_timestamp(), holdfast_alone_at())
        ON CONFLICT (name) DO UPDATE SET stamp = mine, used_at = excluded.used_at, alone_at = excluded.alone_at
            WHERE g.stamp <= mine AND g.used_at < now();
        IF FOUND THEN
            RETURN;
        END IF;
    END IF;

    SELECT stamp INTO highest FROM holdfast_guards WHERE name = substr(mine, 5, 32) FOR UPDATE;
    IF highest = mine THEN
        NULL;
    ELSIF highest > mine AND substr(highest, 58, 13) < substr(mine, 58, 13) THEN
        PERFORM holdfast_refuse('LK002', 'fences fell: if the lock store was restored or replaced, raise epoch= in its URL; see docs/restore.md');
    ELSIF highest > mine THEN
        PERFORM holdfast_refuse('LK001', 'stale: a later holder of the lock has been here; acquire it again and start over');
    ELSIF highest IS NULL OR NOT holdfast_is_recent(mine) THEN
        PERFORM holdfast_refuse('LK005', 'the grant is over 7 days old, or the clocks differ by over a day; acquire the lock again');
    ELSIF holdfast_has_read() THEN
        PERFORM holdfast_refuse('LK008', 'this transaction has read before its guard, and may have missed a write; retry with the guard first');
    END IF;
    UPDATE holdfast_guards SET stamp = mine, used_at = clock_timestamp(), alone_at = holdfast_alone_at()
    WHERE name = substr(mine, 5, 32);
END $$;

-- The SET clause of the calling function restores the session's own timeout, in which 0 means for ever.
CREATE OR REPLACE FUNCTION holdfast_limit_wait(wait_ms bigint) RETURNS text LANGUAGE sql AS $$
    SELECT set_config('lock_timeout', least(greatest(wait_ms, 1), 2147483647)::text, true)
$$;

-- The guard for a transaction that may have read before. It waits at most wait_ms for another transaction.
CREATE OR REPLACE FUNCTION holdfast_join(mine text, wait_ms bigint) RETURNS void LANGUAGE plpgsql SET lock_timeout = 0 AS $$
DECLARE
    wait text := holdfast_limit_wait(wait_ms);
BEGIN
    IF mine COLLATE "C" LIKE 'hs1-________________________________-___________________-_____________-________________'
       AND mine COLLATE "C" ~ '^hs1-[0-9a-f]+-0*[1-9][0-9]*-[0-9]+-[0-9a-f]+$' THEN
        INSERT INTO holdfast_guards AS g
        SELECT substr(mine, 5, 32), mine, clock_timestamp(), holdfast_alone_at() WHERE holdfast_is_recent(mine)
        ON CONFLICT (name) DO UPDATE SET stamp = mine, used_at = excluded.used_at, alone_at = excluded.alone_at
            WHERE g.stamp <= mine;
    END IF;
    IF NOT FOUND THEN
        PERFORM holdfast_guard(mine); -- it raises the refusal, or admits an old grant that has had no successor
    END IF;
END $$;

CREATE OR REPLACE FUNCTION holdfast_once(job text, digest text, keep_ms bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    span interval := keep_ms * interval '1 ms';
BEGIN
    IF (octet_length(job) BETWEEN 1 AND 2048 AND octet_length(digest) <= 255 AND keep_ms BETWEEN 1 AND 1e14) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'pass a key of 1 to 2048 bytes, a request of 0 to 255 bytes, and keep_ms from 1 to 10^14');
    END IF;
    INSERT INTO holdfast_done AS d VALUES (job, digest, NULL, span, clock_timestamp() + span, holdfast_alone_at())
    ON CONFLICT (name) DO UPDATE
        SET request = digest, result = NULL, keep = span, expires_at = clock_timestamp() + span, alone_at = excluded.alone_at
        WHERE d.expires_at <= statement_timestamp();
    IF FOUND THEN
        RETURN;
    ELSIF (SELECT request <> digest FROM holdfast_done WHERE name = job) THEN
        PERFORM holdfast_refuse('LK007', 'mismatch: this key was done for another request; use a new key');
    END IF;
    PERFORM holdfast_refuse('LK006', 'already done: roll back, and use the stored result');
END $$;

-- Like holdfast_once, but it answers 'run', 'done' or 'mismatch', so the transaction can go on.
CREATE OR REPLACE FUNCTION holdfast_try_once(job text, digest text, keep_ms bigint, wait_ms bigint, OUT state text, OUT result bytea)
LANGUAGE plpgsql SET lock_timeout = 0 SET enable_seqscan = off AS $$
DECLARE
    wait text := holdfast_limit_wait(wait_ms);
    span interval := keep_ms * interval '1 ms';
BEGIN
    IF (octet_length(job) BETWEEN 1 AND 2048 AND octet_length(digest) <= 255 AND keep_ms BETWEEN 1 AND 1e14) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'pass a key of 1 to 2048 bytes, a request of 0 to 255 bytes, and keep_ms from 1 to 10^14');
    END IF;
    INSERT INTO holdfast_done AS d VALUES (job, digest, NULL, span, clock_timestamp() + span, holdfast_alone_at())
    ON CONFLICT (name) DO UPDATE
        SET request = digest, result = NULL, keep = span, expires_at = clock_timestamp() + span, alone_at = excluded.alone_at
        WHERE d.expires_at <= statement_timestamp();
    IF FOUND THEN
        state := 'run';
    ELSE
        SELECT CASE d.request WHEN digest THEN 'done' ELSE 'mismatch' END, CASE d.request WHEN digest THEN coalesce(d.result, '') END
        INTO state, result FROM holdfast_done d WHERE d.name = job;
    END IF;
END $$;

CREATE OR REPLACE FUNCTION holdfast_complete(job text, outcome bytea) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    is_open boolean;
BEGIN
    INSERT INTO holdfast_done AS d VALUES (coalesce(job, ''), '', NULL, '0', '-infinity')
    ON CONFLICT (name) DO UPDATE SET result = coalesce(outcome, ''), expires_at = clock_timestamp() + d.keep
        WHERE d.result IS NULL
    RETURNING d.result IS NOT NULL INTO is_open;
    IF is_open IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'this key has no open mark: call holdfast_once first, in the same transaction');
    END IF;
END $$;

-- Commits after each batch, and passes over rows that are in use.
CREATE OR REPLACE PROCEDURE holdfast_prune() LANGUAGE plpgsql AS $$
DECLARE
    batch text[] := ARRAY[''];
BEGIN
    WHILE cardinality(batch) > 0 LOOP
        batch := ARRAY(SELECT name FROM holdfast_guards
                       WHERE name > batch[cardinality(batch)] AND used_at < now() - interval '192 hours'
                       ORDER BY name LIMIT 1000 FOR UPDATE SKIP LOCKED);
        DELETE FROM holdfast_guards WHERE name = ANY (batch);
        COMMIT;
    END LOOP;
    batch := ARRAY[''];
    WHILE cardinality(batch) > 0 LOOP
        batch := ARRAY(SELECT name FROM holdfast_done WHERE name > batch[cardinality(batch)] AND expires_at < now()
                       ORDER BY name LIMIT 1000 FOR UPDATE SKIP LOCKED);
        DELETE FROM holdfast_done WHERE name = ANY (batch);
        COMMIT;
    END LOOP;
END $$;
END $schema$
