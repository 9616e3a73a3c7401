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
