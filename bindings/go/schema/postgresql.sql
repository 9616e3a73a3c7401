-- Code generated from src/guards/postgresql/schema.sql by "go generate". DO NOT EDIT.
-- Holdfast's guards for PostgreSQL: see holdfast-guards(7). This is one statement, so it is applied whole or not at all.
DO $schema$
DECLARE
    revision CONSTANT int := 13; -- rises with each change of this schema
    here     CONSTANT oid := (SELECT oid FROM pg_namespace WHERE nspname = current_schema());
    go_on    CONSTANT text := format('start afresh: CREATE TABLE %s.holdfast_afresh (id int)', here::regnamespace);
    receipt        text[];
    missing        name[];
    was_installed  boolean;
    is_afresh      boolean;
    other          record;
    has_rows       boolean;
    older_function regprocedure;
BEGIN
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

-- Supabase and PostgREST serve a schema to the web through these roles, which default privileges may give each new table.
-- Revisions before 13 left that as it was. If a role has just the rights that an application needs, with or without those
-- for pruning, the owner has meant it, unless they are its default privileges.
FOR other IN SELECT c.oid::regclass AS name, rolname
    FROM pg_class c, pg_roles r,
        LATERAL (SELECT array_agg(DISTINCT privilege_type ORDER BY privilege_type) AS rights
                 FROM aclexplode(relacl) WHERE grantee = r.oid) given,
        LATERAL (SELECT array_agg(DISTINCT privilege_type ORDER BY privilege_type) AS rights
                 FROM pg_default_acl, aclexplode(defaclacl)
                 WHERE defaclrole = relowner AND defaclnamespace IN (0, here) AND defaclobjtype = 'r' AND grantee = r.oid) usual
    WHERE relnamespace = here AND relname IN ('holdfast_guards', 'holdfast_done') AND given.rights IS NOT NULL
        AND rolname IN ('anon', 'web_anon', 'anonymous', 'authenticated') AND rolname <> current_user AND r.oid <> relowner
        AND (relname = ANY (missing) OR coalesce(receipt[1]::int, 0) < 13
            AND (given.rights = usual.rights OR array_remove(given.rights, 'DELETE') <> '{INSERT,SELECT,UPDATE}'))
LOOP
    EXECUTE format('REVOKE ALL ON %s FROM %I', other.name, other.rolname);
END LOOP;

-- Refusals and waits, for all other routines.

CREATE OR REPLACE FUNCTION holdfast_refuse(code text, reason text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    RAISE USING ERRCODE = replace(code, 'LK008', '40001'), MESSAGE = 'holdfast ' || code || ': ' || reason;
END $$;

CREATE OR REPLACE FUNCTION holdfast_ms_since(began timestamptz) RETURNS bigint LANGUAGE sql AS $$
    SELECT (1000 * date_part('epoch', clock_timestamp() - began))::bigint
$$;

-- The SET clause of the calling function restores the session's own timeout, in which 0 means for ever. The wait ends
-- before statement_timeout does, because that error looks like a cancellation.
CREATE OR REPLACE FUNCTION holdfast_limit_wait(wait_ms bigint) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    IF current_setting('statement_timeout') <> '0' THEN
        wait_ms := least(greatest(wait_ms, 1),
            (900 * date_part('epoch', current_setting('statement_timeout')::interval))::bigint - holdfast_ms_since(statement_timestamp()));
    END IF;
    RETURN set_config('lock_timeout', least(greatest(wait_ms, 1), 2147483647)::text, true);
END $$;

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

-- Take-over. Its setting is this function, which the planner turns into a constant. So a guard reads no table for it,
-- and a change waits for no transaction. 0 is the default: 5 seconds for the holder of a store's lock, whose loss a higher
-- fence proves, and no take-over from the holder of a transaction lock, which may be healthy.
IF to_regproc(format('%s.holdfast_silence', here::regnamespace)) IS NULL THEN
    CREATE OR REPLACE FUNCTION holdfast_silence() RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 0';
END IF;

-- Lets a waiter end any holder that has been silent for this many seconds, also that of a transaction lock.
CREATE OR REPLACE FUNCTION holdfast_take_over(seconds numeric) RETURNS int LANGUAGE plpgsql AS $$
DECLARE
    guard pg_proc;
BEGIN
    SELECT * INTO guard FROM pg_proc WHERE oid = 'holdfast_guard(text)'::regprocedure;
    IF (seconds BETWEEN 0 AND 86400 AND seconds = round(seconds)) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'pass the silence in whole seconds, from 1 to 86400, or 0 for the default');
    ELSIF seconds > 0 AND strpos(guard.prosrc, 'holdfast_announce') = 0 THEN
        PERFORM holdfast_refuse('LK003', 'an older Holdfast has put its own routines back; install the schema of the guards again');
    ELSIF seconds <> holdfast_silence() THEN
        PERFORM pg_advisory_xact_lock(hashtext('holdfast_guards'));
        EXECUTE format('CREATE OR REPLACE FUNCTION %s.holdfast_silence() RETURNS int LANGUAGE sql IMMUTABLE AS %L',
                       guard.pronamespace::regnamespace, 'SELECT ' || seconds::int);
    END IF;
    RETURN seconds;
END $$;

-- Nobody can read an uncommitted stamp, so a transaction announces it with three advisory locks. The exclusive one stands
-- for the name. The keys of two shared ones end with the fence's first 9 and last 10 digits, which are part 0 and part 1.
CREATE OR REPLACE FUNCTION holdfast_fence_base(name_key bigint, part int) RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
    SELECT (name_key & 268435455) * 20000000000 + part * 10000000000
$$;

-- The process that has announced this name with a lower fence, or NULL. Any other lock that happens to lie in the same
-- range can only make that fence seem higher. A transaction lock has the fence 0, which counts only with a setting.
CREATE OR REPLACE FUNCTION holdfast_earlier_holder(name_key bigint, mine text) RETURNS int LANGUAGE sql AS $$
    SELECT pid
    FROM pg_locks, LATERAL (SELECT classid::bigint << 32 | objid::bigint AS key) keys,
         holdfast_fence_base(name_key, 0) high, holdfast_fence_base(name_key, 1) low
    WHERE locktype = 'advisory' AND objsubid = 1 AND granted
      AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
    GROUP BY pid
    HAVING bool_or(key = name_key)
       AND max(key - high) FILTER (WHERE key BETWEEN high AND high + 9999999999) * 1e10
           + max(key - low) FILTER (WHERE key BETWEEN low AND low + 9999999999)
           BETWEEN (holdfast_silence() = 0)::int AND greatest(substr(mine, 38, 19)::numeric - 1, 0)
$$;

-- Ends the process if it has waited this long for its client. Otherwise it says why not, and when to look again. The
-- server does not note when a query began to send its result, so worked_at has the last time that it was seen at work.
CREATE OR REPLACE FUNCTION holdfast_end_if_silent(blocker int, seconds int, INOUT worked_at timestamptz, OUT obstacle text, OUT due timestamptz)
LANGUAGE plpgsql AS $$
DECLARE
    own_role text := current_setting('role');
    other    record;
BEGIN
    -- The right to end a session belongs to the account that has logged in, and not to the role of a SET ROLE. Only a
    -- role that may guard borrows it, because PostgREST lets anybody call this function under such a role.
    PERFORM pg_stat_clear_snapshot();
    PERFORM set_config('role', 'none', true) FROM pg_stat_activity
    WHERE pid = blocker AND usename = session_user AND own_role <> 'none' AND has_table_privilege('holdfast_guards', 'UPDATE');
    SELECT * INTO other FROM pg_stat_activity WHERE pid = blocker;
    IF other.state = 'disabled' THEN
        obstacle := 'cannot be watched, because track_activities is off';
    ELSIF FOUND AND other.state IS NULL THEN
        RAISE insufficient_privilege;
    ELSIF (other.wait_event_type = 'Client' AND other.state <> 'idle') IS NOT TRUE THEN
        obstacle := 'is running a statement';
        worked_at := clock_timestamp();
    ELSIF greatest(other.state_change, worked_at) + seconds * interval '1 s' > clock_timestamp() THEN
        obstacle := format('has not yet been silent for %s s', seconds);
        due := greatest(other.state_change, worked_at) + seconds * interval '1 s';
    ELSIF pg_terminate_backend(blocker) THEN
        -- All waiters of a transaction lock come here at once, and one of them reports it.
        IF pg_try_advisory_xact_lock(hashtext('holdfast_take_over'), blocker) THEN
            RAISE WARNING 'holdfast: take-over has ended process % (% at %), an earlier holder that was silent for % s',
                blocker, other.usename, coalesce(host(other.client_addr), 'a local socket'),
                floor(date_part('epoch', clock_timestamp() - other.state_change))
                USING HINT = 'If that holder still had its lock, two lock stores or prefixes use the same name in this schema.';
        END IF;
    END IF;
    PERFORM set_config('role', own_role, true) WHERE current_setting('role') <> own_role;
EXCEPTION WHEN insufficient_privilege THEN
    obstacle := 'belongs to an account whose sessions this one may not end';
END $$;

-- Takes an advisory lock, and returns false if the time is up first.
CREATE OR REPLACE FUNCTION holdfast_take_until(key bigint, shares boolean, deadline timestamptz) RETURNS boolean
LANGUAGE plpgsql SET lock_timeout = 0 AS $$
BEGIN
    PERFORM holdfast_limit_wait(1 - holdfast_ms_since(deadline));
    PERFORM CASE WHEN shares THEN pg_advisory_xact_lock_shared(key) ELSE pg_advisory_xact_lock(key) END;
    RETURN true;
EXCEPTION WHEN lock_not_available THEN
    RETURN false;
END $$;

-- Waits for the name's advisory lock as long as lock_timeout allows, and ends an earlier holder that is silent. A reader
-- appends '-shared' to `mine`.
CREATE OR REPLACE FUNCTION holdfast_await_name(name_key bigint, mine text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    deadline timestamptz := clock_timestamp() + nullif(current_setting('lock_timeout')::interval, '0');
    -- The server would not notice a deadlock in a shorter wait.
    pause    interval := current_setting('deadlock_timeout')::interval + interval '200 ms';
    silence  int := coalesce(nullif(holdfast_silence(), 0), 5);
    blocker  int;
    ended    int;
    obstacle text;
    due      timestamptz;
    worked   timestamptz;
    shares   boolean := right(mine, 7) = '-shared';
BEGIN
    -- The waiters of a transaction lock form a queue, and one that stops to look at the holder loses its place.
    IF substr(mine, 38, 19)::numeric = 0 THEN
        IF holdfast_has_row(substr(mine, 5, 32)) THEN -- whoever has the advisory lock is waiting for this transaction
            RETURN;
        ELSIF holdfast_silence() = 0 THEN
            PERFORM CASE WHEN shares THEN pg_advisory_xact_lock_shared(name_key) ELSE pg_advisory_xact_lock(name_key) END;
            RETURN;
        END IF;
        pause := greatest(pause, silence * interval '1 s' / 3);
    END IF;
    LOOP
        blocker := holdfast_earlier_holder(name_key, mine);
        due := NULL;
        IF blocker IS NULL THEN
            obstacle := NULL;
        ELSIF blocker IS DISTINCT FROM ended THEN
            SELECT * INTO worked, obstacle, due FROM holdfast_end_if_silent(blocker, silence, worked);
            IF obstacle IS NULL THEN
                ended := blocker;
                obstacle := 'is still ending';
                deadline := deadline + interval '1 s';
            END IF;
        END IF;
        due := least(deadline, due, clock_timestamp() + pause);
        IF holdfast_take_until(name_key, shares, due) THEN
            RETURN;
        ELSIF clock_timestamp() >= deadline THEN
            RAISE lock_not_available USING MESSAGE = 'lock timeout; take-over is on, but ' ||
                coalesce('process ' || blocker || ' ' || obstacle, 'it has found no earlier holder' ||
                         CASE holdfast_silence() WHEN 0 THEN ' of a store''s lock' ELSE '' END);
        END IF;
    END LOOP;
END $$;

-- Whether less than a quarter of the server's table of locks is in use.
CREATE OR REPLACE FUNCTION holdfast_has_room() RETURNS boolean LANGUAGE sql AS $$
    SELECT 4 * count(*) < current_setting('max_locks_per_transaction')::bigint * current_setting('max_connections')::int
    FROM pg_locks WHERE NOT fastpath
$$;

-- One of 8 advisory locks, which readers try. There are several, so that their attempts seldom meet.
CREATE OR REPLACE FUNCTION holdfast_unannounced_key(number int) RETURNS bigint LANGUAGE sql STABLE AS $$
    SELECT hashtextextended('holdfast_unannounced', 'holdfast_guards'::regclass::oid::bigint) # (number & 7)
$$;

-- Tells later readers that this transaction has rows without their advisory locks, so that they lock the rows too.
CREATE OR REPLACE FUNCTION holdfast_go_unannounced() RETURNS void LANGUAGE plpgsql SET lock_timeout = '10s' AS $$
BEGIN
    PERFORM pg_advisory_xact_lock_shared(holdfast_unannounced_key(number)) FROM generate_series(0, 7) number;
END $$;

-- Announces a stamp before its guard. The setting holdfast.announced counts the stamps. From 16 on, that count may double
-- only while the server has room, so that many names cannot fill its table of locks. After that, the setting is -1.
CREATE OR REPLACE FUNCTION holdfast_announce(mine text) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    -- The table's id keeps tenants apart.
    name_key   bigint := hashtextextended(split_part(mine, '-', 2) COLLATE "C", 'holdfast_guards'::regclass::oid::bigint);
    fence      text := split_part(mine, '-', 3);
    announced  int;
    needs_room boolean;
    total      text;
BEGIN
    IF (CASE WHEN current_setting('holdfast.announced', true) <> '' THEN true ELSE NOT pg_try_advisory_xact_lock(name_key) END) THEN
        announced := nullif(current_setting('holdfast.announced', true), '')::int;
        needs_room := announced < 0 OR announced >= 16 AND announced & (announced - 1) = 0;
        total := announced + 1;
        IF announced = 0 AND fence::numeric > 0 THEN -- a key came first, and has turned the keepalive on
            PERFORM set_config(name, NULL, true) FROM unnest('{tcp_keepalives_idle,tcp_keepalives_interval,tcp_keepalives_count}'::text[]) name;
        END IF;
        IF (CASE WHEN needs_room THEN true ELSE NOT pg_try_advisory_xact_lock(name_key) END) THEN
            BEGIN
                IF (CASE WHEN announced < 0 THEN true WHEN needs_room THEN NOT holdfast_has_room() END) THEN
                    PERFORM holdfast_go_unannounced() WHERE announced > 0;
                    PERFORM set_config('holdfast.announced', '-1', true), holdfast_pass_unannounced(name_key, mine);
                    RETURN false;
                ELSIF NOT pg_try_advisory_xact_lock(name_key) THEN
                    PERFORM holdfast_await_name(name_key, mine);
                    IF current_setting('transaction_isolation') <> 'read committed' THEN
                        PERFORM holdfast_keep_turn(split_part(mine, '-', 2));
                    END IF;
                END IF;
            EXCEPTION WHEN insufficient_privilege THEN -- as for pg_locks; the caller then waits for the row
                PERFORM holdfast_go_unannounced(), holdfast_pass_unwatched(name_key, mine);
                RETURN false;
            END;
        END IF;
    END IF;
    RETURN set_config('holdfast.announced', coalesce(total, '1'), true) IS NOT NULL
        AND pg_try_advisory_xact_lock_shared(holdfast_fence_base(name_key, 0) + left(fence, 9)::bigint)
        AND pg_try_advisory_xact_lock_shared(holdfast_fence_base(name_key, 1) + right(fence, 10)::bigint);
END $$;

-- Like holdfast_await_name, but it keeps no lock. Only a rollback can give that lock back.
CREATE OR REPLACE FUNCTION holdfast_pass_unannounced(name_key bigint, mine text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF NOT pg_try_advisory_xact_lock(name_key) THEN
        PERFORM holdfast_await_name(name_key, mine);
    END IF;
    RAISE raise_exception;
EXCEPTION WHEN raise_exception THEN
    RETURN;
END $$;

-- The same for an account that may not read pg_locks. Readers may have only the advisory lock.
CREATE OR REPLACE FUNCTION holdfast_pass_unwatched(name_key bigint, mine text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF NOT pg_try_advisory_xact_lock(name_key) AND NOT holdfast_has_row(substr(mine, 5, 32)) THEN
        PERFORM pg_advisory_xact_lock(name_key);
    END IF;
    RAISE raise_exception;
EXCEPTION WHEN raise_exception THEN
    RETURN;
END $$;

-- The idle time, interval and count of TCP's probes that notice a dead machine within these seconds. The probes take the last
-- two thirds of the time. The planner turns a call with a constant into a constant.
CREATE OR REPLACE FUNCTION holdfast_probes(seconds int) RETURNS text[] LANGUAGE sql IMMUTABLE AS $$
    SELECT ARRAY[(seconds + 2) / 3, (seconds + 14) / 15, ceil(seconds / 1.5 / ((seconds + 14) / 15))]::text[]
$$;

-- Nothing proves that the holder of a transaction lock, or of a key without a lock, is gone. So for this transaction, TCP
-- must notice a machine that no longer answers, unless the session does that sooner. tcp_user_timeout would also end a
-- client that reads a result slowly.
CREATE OR REPLACE FUNCTION holdfast_keep_alive() RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    probes text[] := holdfast_probes(coalesce(nullif(holdfast_silence(), 0), 30));
BEGIN
    RETURN CASE WHEN current_setting('tcp_keepalives_idle')::bigint
                     + current_setting('tcp_keepalives_interval')::bigint * current_setting('tcp_keepalives_count')::int
                     > coalesce(nullif(holdfast_silence(), 0), 30) THEN
        concat(set_config('tcp_keepalives_idle', probes[1], true), set_config('tcp_keepalives_interval', probes[2], true),
               set_config('tcp_keepalives_count', probes[3], true)) END;
END $$;

-- An account that was granted the older routines one by one must not need these. They run with their caller's rights.
GRANT EXECUTE ON FUNCTION holdfast_silence, holdfast_fence_base, holdfast_earlier_holder, holdfast_end_if_silent, holdfast_take_until,
    holdfast_await_name, holdfast_has_room, holdfast_announce, holdfast_pass_unannounced, holdfast_probes, holdfast_keep_alive,
    holdfast_unannounced_key, holdfast_go_unannounced, holdfast_pass_unwatched TO PUBLIC;

-- Guards. holdfast_open calls holdfast_join, and plain SQL may call either guard.

-- A transaction keeps a lock on each table that it has used. System tables have ids below 16384.
CREATE OR REPLACE FUNCTION holdfast_has_read() RETURNS boolean LANGUAGE sql AS $$
    SELECT EXISTS (SELECT FROM pg_locks l JOIN pg_class c ON c.oid = l.relation
                   WHERE l.pid = pg_backend_pid() AND c.oid >= 16384 AND NOT starts_with(c.relname, 'holdfast_'))
$$;

-- Whether the grant's age is between -1 and 7 days. An older grant may have had a successor whose row is pruned by now.
CREATE OR REPLACE FUNCTION holdfast_is_recent(stamp text) RETURNS boolean LANGUAGE sql AS $$
    SELECT abs(date_part('epoch', clock_timestamp()) - split_part(stamp, '-', 4)::float8 / 1000 - 3 * 86400) <= 4 * 86400
$$;

-- Writes the name's row, and so locks it until the transaction ends.
CREATE OR REPLACE FUNCTION holdfast_guard(mine text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    highest      text COLLATE "C";
    is_announced boolean;
    done         text;
BEGIN
    IF (mine COLLATE "C" LIKE 'hs1-________________________________-___________________-_____________-________________'
        AND mine COLLATE "C" ~ '^[^-]+-[0-9a-f]+-0*[1-9][0-9]*-[0-9]+-[0-9a-f]+$') IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'not a stamp: pass the text of hf_stamp(), lock.stamp or HOLDFAST_STAMP');
    END IF;
    is_announced := holdfast_announce(mine);

    -- The usual case: the grant is recent, and its predecessor had finished when this transaction began.
    IF holdfast_is_recent(mine) THEN
        INSERT INTO holdfast_guards AS g VALUES (split_part(mine, '-', 2), mine, clock_timestamp(), holdfast_alone_at())
        ON CONFLICT (name) DO UPDATE SET stamp = mine, used_at = excluded.used_at, alone_at = excluded.alone_at
            WHERE g.stamp <= mine AND g.used_at < now();
        IF FOUND THEN
            IF current_setting('transaction_isolation') <> 'read committed' THEN
                done := holdfast_check_readers(substr(mine, 5, 32));
            END IF;
            RETURN;
        END IF;
    END IF;

    SELECT stamp INTO highest FROM holdfast_guards WHERE name = substr(mine, 5, 32) FOR UPDATE;
    IF highest = mine THEN
        NULL;
    ELSIF highest > mine AND substr(highest, 58, 13) < substr(mine, 58, 13) THEN
        PERFORM holdfast_refuse('LK002', 'fences fell: if the lock store was restored or replaced, set epoch='
            || substr(highest, 38, 3)::int + 1 || ' or more in its URL; see docs/operation/restore.md');
    ELSIF highest > mine THEN
        PERFORM holdfast_refuse('LK001', 'stale: a later holder of the lock has been here; acquire it again and start over');
    ELSIF highest IS NULL OR NOT holdfast_is_recent(mine) THEN
        PERFORM holdfast_refuse('LK005', 'the grant is over 7 days old, or the clocks differ by over a day; acquire the lock again');
    ELSIF holdfast_has_read() THEN
        PERFORM holdfast_refuse('LK008', 'this transaction has read before its guard, and may have missed a write; retry with the guard first');
    END IF;
    UPDATE holdfast_guards SET stamp = mine, used_at = clock_timestamp(), alone_at = holdfast_alone_at()
    WHERE name = substr(mine, 5, 32);
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        done := holdfast_check_readers(substr(mine, 5, 32));
    END IF;
END $$;

-- The guard for a transaction that may have read before. It waits at most wait_ms for another transaction.
CREATE OR REPLACE FUNCTION holdfast_join(mine text, wait_ms bigint) RETURNS void LANGUAGE plpgsql SET lock_timeout = 0 AS $$
DECLARE
    wait         text := holdfast_limit_wait(wait_ms);
    is_announced boolean;
BEGIN
    IF mine COLLATE "C" LIKE 'hs1-________________________________-___________________-_____________-________________'
       AND mine COLLATE "C" ~ '^[^-]+-[0-9a-f]+-0*[1-9][0-9]*-[0-9]+-[0-9a-f]+$' THEN
        is_announced := holdfast_announce(mine);
        IF is_announced AND wait_ms < 1000 THEN -- the name is free, but its row may be being pruned
            wait := holdfast_limit_wait(1000);
        END IF;
        INSERT INTO holdfast_guards AS g
        SELECT split_part(mine, '-', 2), mine, clock_timestamp(), holdfast_alone_at() WHERE holdfast_is_recent(mine)
        ON CONFLICT (name) DO UPDATE SET stamp = mine, used_at = excluded.used_at, alone_at = excluded.alone_at
            WHERE g.stamp <= mine;
    END IF;
    IF NOT FOUND THEN
        PERFORM holdfast_guard(mine); -- it raises the refusal, or admits an old grant that has had no successor
    ELSIF current_setting('transaction_isolation') <> 'read committed' THEN
        wait := holdfast_check_readers(substr(mine, 5, 32));
    END IF;
END $$;

-- The scope of a guarded transaction. Clients call holdfast_open before the work, and holdfast_close after it.

-- The name of a key's mark. A key that this database's text cannot hold unchanged is replaced by its digest.
CREATE OR REPLACE FUNCTION holdfast_mark_name(hex_key text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    key     bytea := decode(hex_key, 'hex');
    escaped text := encode(key, 'escape');
BEGIN
    IF octet_length(escaped) = length(key) THEN -- it is ASCII, so it needs no handler, which costs a subtransaction
        RETURN escaped;
    END IF;
    BEGIN
        IF convert_to(convert_from(key, 'UTF8'), 'UTF8') = key THEN
            RETURN convert_from(key, 'UTF8');
        END IF;
    EXCEPTION WHEN character_not_in_repertoire OR untranslatable_character THEN
        NULL;
    END;
    RETURN '#holdfast-sha256-' || encode(sha256(key), 'hex');
END $$;

-- Writes an open mark and returns 'run', or describes the mark that is there. The request of an open mark begins with
-- '#holdfast-open-' and the nonce.
CREATE OR REPLACE FUNCTION holdfast_open_mark(nonce text, job text, digest text, keep_ms bigint, wait_ms bigint) RETURNS text
LANGUAGE plpgsql SET lock_timeout = 0 SET enable_seqscan = off AS $$
DECLARE
    wait text := holdfast_limit_wait(wait_ms);
    span interval := keep_ms * interval '1 ms';
    tcp  text;
BEGIN
    IF coalesce(current_setting('holdfast.announced', true), '') = '' THEN -- the transaction has no lock
        tcp := set_config('holdfast.announced', '0', true) || holdfast_keep_alive();
    END IF;
    -- The key may be free while its row is being pruned. At SERIALIZABLE, a read would make other keys conflict.
    IF wait_ms < 1000 THEN
        IF (CASE WHEN current_setting('transaction_isolation') = 'serializable' THEN true
                 ELSE EXISTS (SELECT FROM holdfast_done WHERE name = job AND expires_at < clock_timestamp()) END) THEN
            wait := holdfast_limit_wait(1000);
        END IF;
    END IF;
    INSERT INTO holdfast_done AS d
    VALUES (job, '#holdfast-open-' || nonce || digest, '', span, clock_timestamp() + span, holdfast_alone_at())
    ON CONFLICT (name) DO UPDATE
        SET request = excluded.request, result = '', keep = span, expires_at = clock_timestamp() + span, alone_at = excluded.alone_at
        WHERE d.expires_at <= statement_timestamp();
    IF FOUND THEN
        RETURN 'run';
    END IF;
    RETURN (SELECT CASE WHEN starts_with(request, '#holdfast-open-') THEN 'unfinished'
                        WHEN request <> digest THEN 'mismatch'
                        WHEN result IS NULL THEN 'bare'
                        ELSE 'done:' || encode(result, 'hex') END
            FROM holdfast_done WHERE name = job);
END $$;

-- Guards the stamps and opens the key's mark; '-' stands for none. It answers 'hf1:NONCE:' and a state of
-- holdfast_open_mark. Only 'run' opens a scope, which holdfast_close must close before the commit.
--
-- The setting holdfast.scopes lists the open scopes, innermost first. It is local, so it ends with the transaction, and
-- with a rollback to an earlier savepoint.
CREATE OR REPLACE FUNCTION holdfast_open(nonce text, stamps text, hex_key text, digest text, keep_ms bigint, wait_ms bigint)
RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    began timestamptz := clock_timestamp();
    mine  text[] := string_to_array(nullif(stamps, '-'), ',');
    stamp text;
    state text := 'run';
    done  text;
BEGIN
    IF (octet_length(nonce) = 32 AND nonce ~ '^[0-9a-f]+$' AND stamps <> '' AND (stamps <> '-' OR hex_key <> '-')
        AND hex_key ~ '^(-|[0-9a-f]+)$' AND (hex_key = '-' OR octet_length(hex_key) % 2 = 0) AND octet_length(hex_key) <= 4096
        AND digest ~ '^(-|[0-9a-f]+)$' AND octet_length(digest) <= 128 AND keep_ms BETWEEN 1 AND 1e14 AND wait_ms >= 0) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'pass a nonce, stamps or a key of 1 to 2048 bytes, a request, keep_ms from 1 to 10^14, and wait_ms');
    END IF;
    SET CONSTRAINTS holdfast_at_commit DEFERRED;
    IF cardinality(mine) > 1 THEN
        mine := ARRAY(SELECT s FROM unnest(mine) s ORDER BY s COLLATE "C");
    END IF;
    FOREACH stamp IN ARRAY coalesce(mine, '{}') LOOP
        done := holdfast_join(stamp, wait_ms - holdfast_ms_since(began));
    END LOOP;
    IF hex_key <> '-' THEN
        state := holdfast_open_mark(nonce, holdfast_mark_name(hex_key), replace(digest, '-', ''), keep_ms,
                                    wait_ms - holdfast_ms_since(began));
    END IF;
    IF state = 'run' THEN
        done := set_config('holdfast.scopes', concat(nonce, hex_key, ';', current_setting('holdfast.scopes', true)), true);
    END IF;
    RETURN 'hf1:' || nonce || ':' || state;
END $$;

-- Completes the open mark that has this nonce. '-' stands for no result, which is stored as its tag.
CREATE OR REPLACE FUNCTION holdfast_close_mark(nonce text, job text, hex_result text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    prefix    text := '#holdfast-open-' || nonce;
    bytes     bytea;
    is_closed boolean;
    size      bigint;
    noted     text;
BEGIN
    BEGIN
        bytes := decode(nullif(hex_result, '-'), 'hex');
    EXCEPTION WHEN invalid_parameter_value THEN -- a regular expression would double the time of a large result
        NULL;
    END;
    IF (hex_result = '-' OR bytes <> '' AND octet_length(hex_result) = 2 * length(bytes)) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'pass the result in hexadecimal, or - for none');
    END IF;
    INSERT INTO holdfast_done AS d VALUES (job, '', NULL, '0', '-infinity')
    ON CONFLICT (name) DO UPDATE
        SET request = substr(d.request, octet_length(prefix) + 1), expires_at = clock_timestamp() + d.keep,
            result = coalesce(bytes, convert_to(E'\x1eholdfast:bytes\n', 'UTF8'))
        WHERE starts_with(d.request, prefix)
    RETURNING d.result IS NOT NULL INTO is_closed;
    IF is_closed IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK010', 'the work has changed or deleted its own mark; roll back');
    END IF;
    -- For pruning, each 256 bytes count as a further row. Beyond 2 KB they leave the table's pages, and each 2 KB do.
    size := octet_length(job) + coalesce(length(bytes), 0);
    IF size >= 256 THEN
        size := least(size, 2048) / 256 + size / 2048 + coalesce(nullif(current_setting('holdfast.large_marks', true), '')::bigint, 0);
        noted := set_config('holdfast.large_marks', size::text, true);
    END IF;
END $$;

-- Proves that this is still the transaction of holdfast_open, and its innermost scope, and completes the mark. In a
-- transaction that has failed, the server refuses the call itself.
CREATE OR REPLACE FUNCTION holdfast_close(nonce text, hex_key text, hex_result text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    scope  text := nonce || hex_key || ';';
    scopes text := current_setting('holdfast.scopes', true);
    done   text;
BEGIN
    IF starts_with(scopes, scope) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK010', 'not the transaction that was opened: the work has committed it, rolled it back or shared its connection');
    END IF;
    IF hex_key <> '-' THEN
        done := holdfast_close_mark(nonce, holdfast_mark_name(hex_key), hex_result);
    END IF;
    done := set_config('holdfast.scopes', substr(scopes, octet_length(scope) + 1), true);
    RETURN 'hf1:' || nonce || ':closed';
END $$;

-- Transaction locks. Whether this transaction has written a row that it can see, perhaps under a savepoint. `writer` is
-- the row's xmin, which has only the low 32 bits of an id.
CREATE OR REPLACE FUNCTION holdfast_is_own(writer xid, used_at timestamptz) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    RETURN CASE WHEN used_at < now() THEN false
                ELSE txid_status(txid_current() + (writer::text::bigint - txid_current())::bit(32)::int) = 'in progress' END IS TRUE;
END $$;

CREATE OR REPLACE FUNCTION holdfast_has_row(digest text) RETURNS boolean LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    RETURN (SELECT holdfast_is_own(xmin, used_at) FROM holdfast_guards WHERE name = digest) IS TRUE;
END $$;

-- Locks the rows in the order of a guarded transaction. The server grants the advisory lock of an announcement in the
-- order of arrival. A wait for the row alone would begin anew after each holder. A digest that ends with ':' is shared.
CREATE OR REPLACE FUNCTION holdfast_take_rows(digests text[], wait_ms bigint) RETURNS void LANGUAGE plpgsql SET lock_timeout = 0 AS $$
DECLARE
    began        timestamptz := clock_timestamp();
    alone        timestamptz := holdfast_alone_at();
    tcp          text := holdfast_keep_alive();
    digest       text;
    wait         text;
    is_announced boolean;
BEGIN
    SET CONSTRAINTS holdfast_at_commit DEFERRED;
    IF cardinality(digests) > 1 THEN
        digests := ARRAY(SELECT DISTINCT d COLLATE "C" FROM unnest(digests) d ORDER BY 1);
    END IF;
    FOREACH digest IN ARRAY digests LOOP
        IF octet_length(digest) > 32 THEN
            wait := holdfast_share(left(digest, 32), wait_ms - holdfast_ms_since(began), alone);
            CONTINUE;
        END IF;
        wait := holdfast_limit_wait(wait_ms - holdfast_ms_since(began));
        is_announced := holdfast_announce('hs1-' || digest || '-0000000000000000000');
        -- Even a free name may wait for the table to grow, or while its row is being pruned.
        wait := holdfast_limit_wait(greatest(wait_ms - holdfast_ms_since(began), 1000));
        -- The highest id with the same fence and time refuses the last holder from a store, and admits all later ones.
        INSERT INTO holdfast_guards AS g VALUES (digest, '', clock_timestamp(), alone)
        ON CONFLICT (name) DO UPDATE
            SET stamp = CASE g.stamp WHEN '' THEN '' ELSE left(g.stamp, 71) || 'ffffffffffffffff' END,
                used_at = clock_timestamp(), alone_at = alone
            WHERE g.used_at < now() OR NOT holdfast_is_own(g.xmin, g.used_at);
        IF current_setting('transaction_isolation') <> 'read committed' THEN
            wait := holdfast_check_readers(digest);
        END IF;
    END LOOP;
END $$;
GRANT EXECUTE ON FUNCTION holdfast_take_rows TO PUBLIC;

-- Locks one name until the transaction ends. Clients pass '#holdfast-digests:' and a list, which no encoding can change.
CREATE OR REPLACE FUNCTION holdfast_lock(name text, wait_ms bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    list    text := substr(name, 19);
    digests text[] := string_to_array(list, ',');
    done    text;
BEGIN
    IF starts_with(name, '#holdfast-digests:') IS NOT TRUE THEN
        IF name COLLATE "C" ~ '^[[{].*[]}]$' THEN -- some drivers send an array as a text
            PERFORM holdfast_refuse('LK003', 'this name looks like a list; write ARRAY[...], or cast the parameter to text[]');
        END IF;
        done := holdfast_lock(ARRAY[name], wait_ms);
    ELSIF (wait_ms >= 0 AND octet_length(list) = 33 * cardinality(digests) - 1 AND list COLLATE "C" !~ '[^0-9a-f,]') IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'pass names or their digests, and a wait_ms of 0 or more');
    ELSIF current_setting('transaction_isolation') = 'read committed' THEN -- a handler would cost a subtransaction
        done := holdfast_take_rows(digests, wait_ms);
    ELSE
        BEGIN
            done := holdfast_take_rows(digests, wait_ms);
        EXCEPTION WHEN serialization_failure THEN
            PERFORM holdfast_refuse('LK008', 'the snapshot of this transaction has missed a holder of the lock; retry the whole transaction');
        END;
    END IF;
END $$;

CREATE OR REPLACE FUNCTION holdfast_digests_of(names text[]) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    digests text;
BEGIN
    SELECT string_agg(left(encode(sha256(bytes), 'hex'), 32), ',') INTO digests FROM unnest(names) name, convert_to(name, 'UTF8') bytes
    HAVING bool_and((length(bytes) BETWEEN 1 AND 1024) IS TRUE);
    IF digests IS NULL THEN
        PERFORM holdfast_refuse('LK003', 'pass one or more names, each of 1 to 1024 bytes and none NULL');
    END IF;
    RETURN digests;
END $$;
GRANT EXECUTE ON FUNCTION holdfast_digests_of TO PUBLIC;

CREATE OR REPLACE FUNCTION holdfast_lock(names text[], wait_ms bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    done text;
BEGIN
    done := holdfast_lock('#holdfast-digests:' || holdfast_digests_of(names), wait_ms);
END $$;

-- The lock around a client's work. The setting holdfast.works lists the tags. It is local, so it ends with the transaction,
-- and with a rollback to an earlier savepoint.
CREATE OR REPLACE FUNCTION holdfast_begin_work(tag text, digests text, wait_ms bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    done text;
BEGIN
    done := holdfast_lock('#holdfast-digests:' || digests, wait_ms);
    done := set_config('holdfast.works', concat(current_setting('holdfast.works', true), '[', tag, ']'), true);
END $$;

-- The same in one request for a client that cannot send a savepoint with it. After an error, the transaction can go on. It
-- answers 'hf1:TAG:' and then 'locked', or the error's SQLSTATE and message. With the tag '-', it only locks.
CREATE OR REPLACE FUNCTION holdfast_try_work(tag text, digests text, wait_ms bigint) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    done text;
BEGIN
    IF tag = '-' THEN
        done := holdfast_lock('#holdfast-digests:' || digests, wait_ms);
    ELSE
        done := holdfast_begin_work(tag, digests, wait_ms);
    END IF;
    RETURN 'hf1:' || tag || ':locked';
EXCEPTION WHEN OTHERS OR query_canceled THEN
    RETURN 'hf1:' || tag || ':' || SQLSTATE || SQLERRM;
END $$;
GRANT EXECUTE ON FUNCTION holdfast_try_work TO PUBLIC;

CREATE OR REPLACE FUNCTION holdfast_end_work(tag text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    works text := current_setting('holdfast.works', true);
    entry text := concat('[', tag, ']');
BEGIN
    IF (strpos(works, entry) > 0) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK010', 'the work has lost the lock by a commit or a rollback; its writes may have committed');
    END IF;
    works := set_config('holdfast.works', replace(works, entry, ''), true);
END $$;

-- A writer above READ COMMITTED has its snapshot before it waits, so the readers for which it waits refuse it. It then reserves
-- the turn, and new readers give way to its next attempt: see src/transaction/shared-locks.md. No lock depends on the turn.
--
-- Only a sequence keeps a value through a rollback. Its low 48 bits stand for the reserved names, and the highest 15 for the
-- time of the last reservation.
CREATE SEQUENCE IF NOT EXISTS holdfast_turn MINVALUE 0;
GRANT SELECT, UPDATE ON SEQUENCE holdfast_turn TO PUBLIC;

-- Tenths of a second.
CREATE OR REPLACE FUNCTION holdfast_turn_time() RETURNS bigint LANGUAGE sql AS $$
    SELECT (10 * date_part('epoch', clock_timestamp()))::bigint & 32767
$$;

-- The bit that stands for a name. Names that have the same bit by chance share their turn.
CREATE OR REPLACE FUNCTION holdfast_turn_bit(digest text) RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
    SELECT 1::bigint << (('x' || left(digest, 6))::bit(24)::int % 48)
$$;

-- The bits of the names in a value of the sequence. They last for a second.
CREATE OR REPLACE FUNCTION holdfast_turn_names(turn bigint) RETURNS bigint LANGUAGE sql AS $$
    SELECT CASE WHEN (holdfast_turn_time() - (turn >> 48)) & 32767 <= 10 THEN turn & ((1::bigint << 48) - 1) ELSE 0 END
$$;

-- The sequence's value, or 0 if it was dropped or may not be read. During a change, all names count as reserved. A sequence
-- can only be scanned, and without enable_seqscan the server would find that so costly that it compiles the query.
CREATE OR REPLACE FUNCTION holdfast_read_turn() RETURNS bigint LANGUAGE plpgsql SET enable_seqscan = on AS $$
BEGIN
    IF has_sequence_privilege(to_regclass('holdfast_turn'), 'SELECT') THEN
        RETURN (SELECT last_value | CASE WHEN is_called THEN (1::bigint << 48) - 1 ELSE 0 END FROM holdfast_turn);
    END IF;
    RETURN 0;
END $$;

-- Adds and removes the bits of names. An advisory lock makes that atomic, and the rollback frees it. The first setval leaves
-- the session's own bits in its currval, which the second does not touch.
CREATE OR REPLACE FUNCTION holdfast_change_turn(added bigint, removed bigint) RETURNS void LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
DECLARE
    turn  bigint;
    names bigint;
    since bigint;
BEGIN
    IF NOT has_table_privilege('holdfast_guards', 'UPDATE') THEN -- PostgREST lets anybody call this function
        RETURN;
    END IF;
    PERFORM pg_advisory_xact_lock(hashtext('holdfast_turn'), 0);
    turn := holdfast_read_turn();
    since := CASE added WHEN 0 THEN turn >> 48 ELSE holdfast_turn_time() END;
    -- Each reservation renews all others. So they start afresh every 3.2 seconds, which drops those of writers that have left.
    names := CASE WHEN since >> 5 = turn >> 53 THEN holdfast_turn_names(turn) & ~removed ELSE 0 END | added;
    PERFORM setval('holdfast_turn', (since << 48) | added), setval('holdfast_turn', CASE names WHEN 0 THEN 0 ELSE (since << 48) | names END, false);
    RAISE raise_exception;
EXCEPTION WHEN raise_exception OR lock_not_available OR undefined_table OR insufficient_privilege THEN
    RETURN;
END $$;

-- Adds a name that has had readers to those that this transaction writes, and returns the bits of them all.
CREATE OR REPLACE FUNCTION holdfast_want_turn(digest text) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    earlier bigint := coalesce(nullif(current_setting('holdfast.wanted', true), '')::bigint, 0);
BEGIN
    RETURN set_config('holdfast.wanted', (earlier | holdfast_turn_bit(digest))::text, true);
END $$;

-- The turn covers the transaction's earlier names too, or its attempts could fail at each name by turns.
CREATE OR REPLACE FUNCTION holdfast_reserve_turn(digest text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM holdfast_change_turn(holdfast_want_turn(digest), 0);
END $$;

-- Reserves the turn of a writer that has waited, if the name has had readers. Another writer may have ended the turn, and
-- the name's row is about to refuse this one. The marker is probed as in holdfast_check_readers.
CREATE OR REPLACE FUNCTION holdfast_keep_turn(digest text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    has_marker boolean := true;
BEGIN
    INSERT INTO holdfast_guards VALUES (digest || ':', '', now()) ON CONFLICT DO NOTHING;
    has_marker := NOT FOUND;
    RAISE raise_exception;
EXCEPTION WHEN raise_exception OR serialization_failure OR lock_not_available THEN
    PERFORM holdfast_reserve_turn(digest) WHERE has_marker;
END $$;

-- Ends the turn for a name that a writer has got. Readers then queue behind its lock.
CREATE OR REPLACE FUNCTION holdfast_use_turn(digest text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    taken bigint := holdfast_want_turn(digest);
BEGIN
    IF holdfast_read_turn() & taken <> 0 THEN
        PERFORM holdfast_change_turn(0, holdfast_turn_bit(digest));
    END IF;
END $$;

-- The bits of the names that this session has reserved.
CREATE OR REPLACE FUNCTION holdfast_own_turn() RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
    RETURN holdfast_turn_names(currval('holdfast_turn'));
EXCEPTION WHEN object_not_in_prerequisite_state THEN
    RETURN 0;
END $$;

-- Whether one of these names is reserved. The writer's own session passes, so that a reader can upgrade, and so that paused
-- readers cannot keep the last connection of a pool from the writer.
CREATE OR REPLACE FUNCTION holdfast_is_reserved(digests text[]) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    turn  bigint := holdfast_read_turn();
    names bigint;
BEGIN
    IF turn = 0 THEN
        RETURN false;
    ELSIF holdfast_turn_names(turn) = 0 THEN
        PERFORM holdfast_change_turn(0, 0); -- or the turn would return when its time wraps around
        RETURN false;
    END IF;
    names := turn & (SELECT bit_or(holdfast_turn_bit(digest)) FROM unnest(digests) digest);
    RETURN CASE WHEN names <> 0 THEN names & ~holdfast_own_turn() <> 0 ELSE false END;
END $$;

-- Waits for the end of the turn, and returns false if the time is up first. The reader then goes ahead, because the
-- writer may never come, and because other writers may follow it.
CREATE OR REPLACE FUNCTION holdfast_give_way(digests text[], wait_ms bigint) RETURNS boolean LANGUAGE plpgsql SET lock_timeout = 0 AS $$
DECLARE
    deadline timestamptz := clock_timestamp() + holdfast_limit_wait(wait_ms)::interval;
BEGIN
    LOOP
        PERFORM pg_sleep(0.005);
        EXIT WHEN clock_timestamp() >= deadline OR NOT holdfast_is_reserved(digests);
    END LOOP;
    RETURN clock_timestamp() < deadline;
END $$;

-- An account that was granted the older routines one by one must not need these. They run with their caller's rights.
GRANT EXECUTE ON FUNCTION holdfast_turn_time, holdfast_turn_bit, holdfast_turn_names, holdfast_read_turn, holdfast_change_turn,
    holdfast_want_turn, holdfast_reserve_turn, holdfast_keep_turn, holdfast_use_turn, holdfast_own_turn, holdfast_is_reserved,
    holdfast_give_way TO PUBLIC;

-- Shared transaction locks: see src/transaction/shared-locks.md. The rows that readers leave in holdfast_guards are named
-- after the digest: 'DIGEST:SLOT' is a trace, and 'DIGEST:' is the marker, which says that the name may have traces.

-- Each open transaction can have a slot of its own. These settings change only at a restart, which ends all snapshots.
CREATE OR REPLACE FUNCTION holdfast_slots() RETURNS int LANGUAGE sql STABLE AS $$
    SELECT current_setting('max_connections')::int + current_setting('max_prepared_transactions')::int
$$;

-- Fails if the snapshot has missed a reader. Its caller has the name's row, at a level above READ COMMITTED. ON CONFLICT
-- fails for a row that the snapshot does not show. At SERIALIZABLE, a read of the marker would make other names conflict.
CREATE OR REPLACE FUNCTION holdfast_check_readers(digest text) RETURNS void LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    has_marker boolean;
BEGIN
    IF current_setting('transaction_isolation') <> 'serializable' THEN
        IF NOT EXISTS (SELECT FROM holdfast_guards WHERE name = digest || ':') THEN
            RETURN;
        END IF;
    END IF;
    BEGIN
        INSERT INTO holdfast_guards VALUES (digest || ':', '', now()) ON CONFLICT DO NOTHING;
        has_marker := NOT FOUND;
        IF has_marker THEN
            INSERT INTO holdfast_guards SELECT digest || ':' || slot, '', now() FROM generate_series(0, holdfast_slots() - 1) slot
            ON CONFLICT DO NOTHING;
        END IF;
        RAISE raise_exception;
    EXCEPTION WHEN raise_exception THEN
        IF has_marker THEN
            PERFORM holdfast_use_turn(digest);
        END IF;
    WHEN serialization_failure THEN
        PERFORM holdfast_reserve_turn(digest);
        RAISE;
    END;
END $$;

-- Runs at a reader's commit, so that no reader waits for another's work. A new marker comes with a new version of the
-- name's row, so a snapshot that lacks the marker has missed that row too. An age of two minutes keeps the row from counting
-- as this transaction's lock.
CREATE OR REPLACE FUNCTION holdfast_mark_shared(digest text) RETURNS void LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    is_new boolean;
BEGIN
    IF EXISTS (SELECT FROM holdfast_guards WHERE name = digest || ':' AND used_at > clock_timestamp() - interval '1 day') THEN
        RETURN;
    END IF;
    BEGIN
        INSERT INTO holdfast_guards VALUES (digest || ':', '', clock_timestamp())
        ON CONFLICT (name) DO UPDATE SET used_at = excluded.used_at RETURNING xmax = 0 INTO is_new;
    EXCEPTION WHEN serialization_failure THEN -- another reader has just written it
        RETURN;
    END;
    IF is_new THEN
        INSERT INTO holdfast_guards AS g VALUES (digest, '', now() - interval '2 minutes') ON CONFLICT (name) DO UPDATE
            SET used_at = greatest(excluded.used_at, CASE WHEN g.used_at < now() OR current_query() !~* E'set\\s+constraints' THEN g.used_at END);
    END IF;
END $$;

-- Whether a transaction may have rows without their advisory locks. The attempt also fails while another reader makes it.
CREATE OR REPLACE FUNCTION holdfast_has_unannounced() RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    key bigint := holdfast_unannounced_key(pg_backend_pid());
BEGIN
    IF pg_try_advisory_xact_lock(key) THEN
        RAISE raise_exception;
    END IF;
    RETURN EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND mode = 'ShareLock' AND classid::bigint << 32 | objid::bigint = key);
EXCEPTION WHEN raise_exception THEN
    RETURN false;
WHEN insufficient_privilege THEN
    RETURN true;
END $$;

-- Waits for the holder of the name's row, and fails if the snapshot has missed one. It keeps the row only if it `holds`,
-- because readers that all lock one row are slow, and because others would wait for a new row.
CREATE OR REPLACE FUNCTION holdfast_share_row(digest text, holds boolean) RETURNS void LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    LOOP
        INSERT INTO holdfast_guards VALUES (digest, '', now() - interval '2 minutes') ON CONFLICT DO NOTHING;
        IF holds THEN
            PERFORM FROM holdfast_guards WHERE name = digest FOR SHARE;
            EXIT WHEN FOUND; -- otherwise it has just been pruned
        ELSIF FOUND THEN
            RAISE raise_exception;
        ELSE
            RETURN;
        END IF;
    END LOOP;
EXCEPTION WHEN raise_exception THEN
    RETURN;
END $$;

-- Writes a trace, unless another open transaction has the slot.
CREATE OR REPLACE FUNCTION holdfast_try_slot(digest text, slot int, alone timestamptz) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO holdfast_guards SELECT digest || ':' || slot, '', clock_timestamp(), alone
    WHERE pg_try_advisory_xact_lock(hashtext('holdfast_slot'), slot)
    ON CONFLICT (name) DO UPDATE SET used_at = excluded.used_at, alone_at = excluded.alone_at;
    RETURN FOUND;
END $$;

-- Writes a trace into a slot that no other open transaction uses, and that the snapshot shows as it is.
CREATE OR REPLACE FUNCTION holdfast_leave_trace(digest text, alone timestamptz) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    slots int := holdfast_slots();
BEGIN
    FOR step IN 0 .. slots - 1 LOOP
        IF current_setting('transaction_isolation') = 'read committed' THEN -- a handler would cost a subtransaction
            CONTINUE WHEN NOT holdfast_try_slot(digest, (pg_backend_pid() + step) % slots, alone);
            RETURN;
        END IF;
        BEGIN
            CONTINUE WHEN NOT holdfast_try_slot(digest, (pg_backend_pid() + step) % slots, alone);
            RETURN;
        EXCEPTION WHEN serialization_failure THEN
            NULL;
        END;
    END LOOP;
    RAISE serialization_failure;
END $$;

-- Takes one name shared. The advisory lock's queue makes new readers wait behind a writer. The setting holdfast.shared counts
-- the names, as holdfast_announce does. Once the server has no room for their advisory locks, a reader has only the row.
CREATE OR REPLACE FUNCTION holdfast_share(digest text, wait_ms bigint, alone timestamptz) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    began     timestamptz := clock_timestamp();
    name_key  bigint := hashtextextended(digest COLLATE "C", 'holdfast_guards'::regclass::oid::bigint);
    earlier   int := coalesce(nullif(current_setting('holdfast.shared', true), '')::int, 0);
    announces boolean := earlier >= 0;
    done      text := holdfast_limit_wait(wait_ms);
BEGIN
    IF earlier >= 16 AND earlier & (earlier - 1) = 0 THEN
        announces := holdfast_has_room();
    END IF;
    done := set_config('holdfast.shared', CASE WHEN announces THEN earlier + 1 ELSE -1 END::text, true);
    IF announces THEN
        IF NOT pg_try_advisory_xact_lock_shared(name_key) THEN
            done := holdfast_await_name(name_key, 'hs1-' || digest || '-0000000000000000000-shared');
        END IF;
        done := pg_try_advisory_xact_lock_shared(holdfast_fence_base(name_key, 0)) AND pg_try_advisory_xact_lock_shared(holdfast_fence_base(name_key, 1));
    END IF;
    done := holdfast_limit_wait(greatest(wait_ms - holdfast_ms_since(began), 1000)); -- a row may be being pruned
    done := holdfast_share_row(digest, NOT announces OR holdfast_has_unannounced());
    done := holdfast_leave_trace(digest, alone);
END $$;

-- Takes both lists of digests. If the reader is `polite`, and a writer has the turn for a shared name, it frees them again, and
-- returns false. It looks for the turn last, because the writer for which it has waited may just have reserved it.
CREATE OR REPLACE FUNCTION holdfast_share_rows(digests text[], shared text[], wait_ms bigint, polite boolean) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    done text;
BEGIN
    done := holdfast_take_rows(digests || shared, wait_ms);
    IF polite AND holdfast_is_reserved(shared) THEN
        RAISE object_in_use;
    END IF;
    RETURN true;
EXCEPTION WHEN object_in_use THEN
    RETURN false;
WHEN serialization_failure THEN
    PERFORM holdfast_refuse('LK008', 'the snapshot of this transaction has missed a holder of the lock; retry the whole transaction');
END $$;

-- holdfast_begin_work with a second list, of the shared names. '-' stands for no tag, and for an empty first list.
CREATE OR REPLACE FUNCTION holdfast_begin_shared(tag text, digests text, shared text, wait_ms bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    began    timestamptz := clock_timestamp();
    list     text := concat_ws(',', nullif(digests, '-'), shared);
    to_write text[] := string_to_array(replace(digests, '-', ''), ',');
    to_read  text[] := string_to_array(shared, ',');
    polite   boolean := true;
    until_ms bigint; -- a reader gives way for a second in all
    done     text;
BEGIN
    IF (wait_ms >= 0 AND digests <> '' AND shared <> '' AND list COLLATE "C" !~ '[^0-9a-f,]'
        AND octet_length(list) = 33 * cardinality(to_write || to_read) - 1) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'pass names or their digests, and a wait_ms of 0 or more');
    END IF;
    to_read := ARRAY(SELECT unnest(to_read) || ':' EXCEPT SELECT unnest(to_write) || ':'); -- a name in both lists is exclusive
    WHILE NOT holdfast_share_rows(to_write, to_read, wait_ms - holdfast_ms_since(began), polite) LOOP
        until_ms := coalesce(until_ms, least(greatest(wait_ms, 100), holdfast_ms_since(began) + 1000));
        polite := holdfast_give_way(to_read, until_ms - holdfast_ms_since(began));
    END LOOP;
    IF tag <> '-' THEN
        done := set_config('holdfast.works', concat(current_setting('holdfast.works', true), '[', tag, ']'), true);
    END IF;
END $$;

-- The same in the form of holdfast_try_work.
CREATE OR REPLACE FUNCTION holdfast_try_shared(tag text, digests text, shared text, wait_ms bigint) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    done text;
BEGIN
    done := holdfast_begin_shared(tag, digests, shared, wait_ms);
    RETURN 'hf1:' || tag || ':locked';
EXCEPTION WHEN OTHERS OR query_canceled THEN
    RETURN 'hf1:' || tag || ':' || SQLSTATE || SQLERRM;
END $$;

-- Locks `names` exclusively and `shared` shared, until the transaction ends. Either list may be empty.
CREATE OR REPLACE FUNCTION holdfast_lock_shared(names text[], shared text[], wait_ms bigint) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF cardinality(shared) = 0 THEN
        PERFORM holdfast_lock(names, wait_ms);
    ELSE
        PERFORM holdfast_begin_shared('-', CASE cardinality(names) WHEN 0 THEN '-' ELSE holdfast_digests_of(names) END, holdfast_digests_of(shared), wait_ms);
    END IF;
END $$;

-- An account that was granted the older routines one by one must not need these. They run with their caller's rights.
GRANT EXECUTE ON FUNCTION holdfast_slots, holdfast_check_readers, holdfast_mark_shared, holdfast_has_unannounced, holdfast_share_row,
    holdfast_try_slot, holdfast_leave_trace, holdfast_share, holdfast_share_rows, holdfast_begin_shared, holdfast_try_shared,
    holdfast_lock_shared TO PUBLIC;

-- Prunes each table for what this transaction owes it, which holdfast_check_commit has noted in rows. It begins at a page that
-- it chooses by chance, so that it needs neither an index nor a note of its place. It waits for nothing. Only the trigger
-- of the commit may call it.
--
-- To keep up however busy the server is, it frees a quarter more than is owed, or looks at a page for each 8 rows. For 8 ms, it
-- then looks at four times as many pages, and goes on while it finds an old row on each page. Deleting 2 KB counts as a row.
--
-- It has its owner's rights, so that the application needs no DELETE. It therefore touches only that owner's tables, and
-- finds nothing through the caller's search_path. Before version 14, PostgreSQL would read the whole table.
CREATE OR REPLACE FUNCTION holdfast_sweep(place name) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_tidscan = on SET jit = off AS $$
DECLARE
    ends  CONSTANT timestamptz := clock_timestamp() + interval '8 ms';
    batch CONSTANT text := $b$
        WITH old AS (SELECT ctid, 1 + (%3$s) / 2048 AS cost FROM %1$s WHERE ctid > $1 AND ctid < $2 AND %2$s LIMIT 1000 FOR UPDATE SKIP LOCKED),
             chosen AS (SELECT * FROM (SELECT *, sum(cost) OVER (ROWS UNBOUNDED PRECEDING) AS total FROM old) sums WHERE total - cost < 1000),
             deleted AS (DELETE FROM %1$s WHERE ctid = ANY (ARRAY(SELECT ctid FROM chosen)))
        SELECT coalesce(max(total), 0), max(ctid) FROM chosen$b$;
    own       record;
    pages     bigint;
    page      bigint;
    last_row  tid;
    seen      bigint;
    freed     bigint;
    all_freed bigint;
BEGIN
    FOR own IN SELECT oid, coalesce(nullif(current_setting('holdfast.owed_' || oid, true), '')::bigint, 0) AS owed,
                      CASE relname WHEN 'holdfast_done' THEN 'expires_at < now()' ELSE $c$used_at < now() - interval '192 hours'$c$ END AS is_expired,
                      CASE relname WHEN 'holdfast_done' THEN 'octet_length(name) + coalesce(pg_column_size(result), 0)' ELSE '0' END AS size
        FROM pg_class
        WHERE relname IN ('holdfast_guards', 'holdfast_done') AND relnamespace = to_regnamespace(quote_ident(place)) AND relkind = 'r'
          AND pg_get_userbyid(relowner) = current_user AND pg_trigger_depth() > 0 AND current_setting('server_version_num')::int >= 140000
        ORDER BY owed DESC
    LOOP
        PERFORM set_config('holdfast.owed_' || own.oid, '', true);
        BEGIN
            EXECUTE format('LOCK TABLE %s IN ROW EXCLUSIVE MODE NOWAIT', own.oid::regclass);
        EXCEPTION WHEN lock_not_available THEN
            CONTINUE;
        END;
        pages := pg_relation_size(own.oid) / current_setting('block_size')::int;
        -- random() would disturb a session that has called setseed().
        page := 64 * abs(hashtextextended(clock_timestamp()::text, txid_current()) % ((pages - 1) / 64 + 1));
        SELECT 0, 0, NULL INTO seen, all_freed, last_row;
        WHILE seen < pages LOOP
            EXECUTE format(batch, own.oid::regclass, own.is_expired, own.size) INTO freed, last_row
                USING coalesce(last_row, format('(%s,0)', page)::tid), format('(%s,0)', page + 64)::tid;
            all_freed := all_freed + freed;
            IF freed < 1000 THEN -- these pages are done
                SELECT seen + least(pages - page, 64), CASE WHEN page + 64 < pages THEN page + 64 ELSE 0 END, NULL INTO seen, page, last_row;
            END IF;
            EXIT WHEN (all_freed >= 1.25 * own.owed OR seen >= own.owed / 8) AND (clock_timestamp() > ends OR seen >= own.owed / 2 AND freed < 64);
        END LOOP;
    END LOOP;
END $$;
GRANT EXECUTE ON FUNCTION holdfast_sweep TO PUBLIC;

-- An administrator may be upgrading the tables of another account.
BEGIN
    EXECUTE format('ALTER FUNCTION holdfast_sweep OWNER TO %s', (SELECT relowner::regrole FROM pg_class WHERE oid = to_regclass('holdfast_done')));
EXCEPTION WHEN insufficient_privilege THEN
    RAISE WARNING 'holdfast: nothing is pruned until the function holdfast_sweep has the same owner as the table holdfast_done';
END;

-- Prunes both tables whole. It commits after each batch, and passes over rows that are in use.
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

-- How a change of a rule waits for its tables without stopping the service.

-- Whether another transaction waits for a table that this one has locked, as in an earlier step of a migration.
CREATE OR REPLACE FUNCTION holdfast_blocks_others() RETURNS boolean LANGUAGE sql AS $$
    SELECT EXISTS (SELECT FROM pg_locks WHERE CASE WHEN locktype = 'relation' AND NOT granted THEN pg_backend_pid() = ANY (pg_blocking_pids(pid)) END)
$$;

-- Sleeps until the deadline, or until the transactions that are now in the way of this lock have ended. It returns early
-- if one of them waits for a lock, because the server finds a deadlock only if this transaction waits for one too. For
-- the same reason it does not sleep for autovacuum, which yields to a waiter.
CREATE OR REPLACE FUNCTION holdfast_await_blockers(tables regclass[], lock_mode text, deadline timestamptz) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    blockers text[];
    pids     text;
BEGIN
    SELECT array_agg(virtualtransaction), string_agg(DISTINCT pid::text, ', ') INTO blockers, pids FROM pg_locks
    WHERE (relation = ANY (tables) OR pg_partition_root(relation) = ANY (tables)) AND granted AND pid <> pg_backend_pid()
      AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
      AND (mode = 'RowExclusiveLock' OR lock_mode = 'ACCESS EXCLUSIVE' AND mode IN ('AccessShareLock', 'RowShareLock'));
    IF pids IS NOT NULL THEN
        RAISE NOTICE 'holdfast: waiting for the open transactions that use %; their processes are %', array_to_string(tables, ' or '), pids;
    END IF;
    WHILE (SELECT bool_and(granted) FROM pg_locks WHERE virtualtransaction = ANY (blockers)) LOOP
        EXIT WHEN clock_timestamp() >= deadline OR deadline IS NULL AND holdfast_blocks_others();
        PERFORM pg_sleep(0.1);
    END LOOP;
END $$;

-- Takes the locks for a change of triggers. New transactions queue behind a waiting change of a table, so this waits in
-- short turns, and lets them pass in between. The turns grow, or overlapping transactions could delay it for ever.
CREATE OR REPLACE FUNCTION holdfast_lock_tables(tables regclass[], lock_mode text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    own_wait text := current_setting('lock_timeout');
    deadline timestamptz := clock_timestamp() + nullif(own_wait::interval, '0');
    turn_ms  bigint := 200;
BEGIN
    LOOP
        BEGIN
            PERFORM holdfast_limit_wait(least(turn_ms, -holdfast_ms_since(deadline)));
            EXECUTE format('LOCK TABLE %s IN %s MODE', array_to_string(tables, ', '), lock_mode);
            PERFORM set_config('lock_timeout', own_wait, true);
            RETURN;
        EXCEPTION WHEN lock_not_available THEN
            IF clock_timestamp() >= deadline THEN
                RAISE lock_not_available USING MESSAGE =
                    format('lock timeout; an open transaction uses %s; end it, or try again later', array_to_string(tables, ' or '));
            END IF;
        END;
        PERFORM pg_sleep(least(turn_ms, -holdfast_ms_since(deadline)) / 1000.0);
        PERFORM holdfast_await_blockers(tables, lock_mode, deadline);
        IF deadline IS NULL AND holdfast_blocks_others() THEN -- no pause lets those pass
            deadline := clock_timestamp() + interval '5 s';
        END IF;
        turn_ms := turn_ms + 200;
    END LOOP;
END $$;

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

-- Changes if a routine or a trigger is dropped or altered.
CREATE OR REPLACE FUNCTION holdfast_schema_digest(place oid) RETURNS text LANGUAGE sql STABLE AS $$
    WITH routines AS (SELECT oid, proname, prosrc FROM pg_proc WHERE pronamespace = place AND proname IN (
        -- The routines of this schema and of earlier ones. A user may have others with the same prefix.
        SELECT 'holdfast_' || unnest('{
            add_check, add_checks, alone_at, announce, at_commit, await_blockers, await_name, before_commit,
            begin_shared, begin_work, blocks_others, broken, bypass, change_turn, check_commit, check_readers,
            check_rule, close, close_mark, complete, create_check, create_checks, digests_of, earlier_holder,
            end_if_silent, end_work, fence_base, give_way, go_unannounced, guard, has_columns, has_older_checks,
            has_read, has_room, has_row, has_unannounced, is_own, is_recent, is_reserved, join, keep_alive, keep_turn,
            leave_trace, limit_wait, lock, lock_of, lock_rows, lock_shared, lock_tables, lock_until, locks_for,
            mark_name, mark_shared, may_update, may_update_in, may_write, may_write_in, ms_since, note_bound_pass,
            note_pass, note_passes, once, open, open_mark, own_turn, pass_unannounced, pass_unwatched,
            prepare_first_rule, probes, protect, protect_bound, protected, prune, read_turn, record_rule, refuse,
            reserve_turn, schema_digest, set_note_triggers, set_rule, share, share_row, share_rows, silence, slots,
            sweep, take_over, take_rows, take_until, try_once, try_shared, try_slot, try_work, turn_bit, turn_names,
            turn_time, unannounced_key, unguarded, use_turn, want_turn
        }'::text[])
    )), triggers AS (SELECT proname FROM pg_trigger JOIN routines ON routines.oid = tgfoid)
    SELECT encode(sha256(convert_to(concat(
        (SELECT string_agg(proname || CASE proname WHEN 'holdfast_silence' THEN '' ELSE prosrc END, ',' ORDER BY proname, prosrc) FROM routines),
        count(*) FILTER (WHERE proname = 'holdfast_check_commit'),
        count(*) FILTER (WHERE proname = 'holdfast_note_pass') = 2 OR count(*) FILTER (WHERE proname = 'holdfast_unguarded') = 0
    ), 'UTF8')), 'hex') FROM triggers
$$;
EXECUTE format('COMMENT ON FUNCTION holdfast_schema_digest(oid) IS %L',
               format('revision %s, digest %s', revision, holdfast_schema_digest(here)));
END $schema$
