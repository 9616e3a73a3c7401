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
