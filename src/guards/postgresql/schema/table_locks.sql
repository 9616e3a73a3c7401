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
