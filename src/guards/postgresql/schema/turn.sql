-- A writer above READ COMMITTED has its snapshot before it waits, so the readers for which it waits refuse it. It then reserves
-- the turn, and new readers give way to its next attempt: see src/transaction/shared-locks.md. No lock depends on the turn.
--
-- Only a sequence keeps a value through a rollback. Its low 32 bits stand for the names, the next 16 for the writer's process,
-- and the highest 15 for the time. 0 means that nobody has the turn.
CREATE SEQUENCE IF NOT EXISTS holdfast_turn MINVALUE 0;
GRANT SELECT, UPDATE ON SEQUENCE holdfast_turn TO PUBLIC;

-- Tenths of a second.
CREATE OR REPLACE FUNCTION holdfast_turn_time() RETURNS bigint LANGUAGE sql AS $$
    SELECT (10 * date_part('epoch', clock_timestamp()))::bigint & 32767
$$;

-- The three bits that stand for a name. A reader whose name has the same bits by chance only pauses.
CREATE OR REPLACE FUNCTION holdfast_turn_bits(digest text) RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
    SELECT bit_or(1::bigint << (byte & 31)) FROM generate_series(0, 2) place, get_byte(decode(left(digest, 6), 'hex'), place) byte
$$;

-- Adds a name that has had readers to those that this transaction writes, and returns the bits of them all.
CREATE OR REPLACE FUNCTION holdfast_want_turn(digest text) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    earlier bigint := coalesce(nullif(current_setting('holdfast.wanted', true), '')::bigint, 0);
BEGIN
    RETURN set_config('holdfast.wanted', (earlier | holdfast_turn_bits(digest))::text, true);
END $$;

-- The turn covers the transaction's earlier names too, or its attempts could fail at each name by turns.
CREATE OR REPLACE FUNCTION holdfast_reserve_turn(digest text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM setval('holdfast_turn', (holdfast_turn_time() << 48) | ((pg_backend_pid() & 65535)::bigint << 32) | holdfast_want_turn(digest))
    WHERE has_table_privilege('holdfast_guards', 'UPDATE'); -- PostgREST lets anybody call this function
END $$;

-- Ends the turn once a writer has all its names. Readers then queue behind its locks. A sequence can only be scanned,
-- and without enable_seqscan the server would find that so costly that it compiles the query.
CREATE OR REPLACE FUNCTION holdfast_use_turn(digest text) RETURNS void LANGUAGE plpgsql SET enable_seqscan = on AS $$
DECLARE
    taken bigint := holdfast_want_turn(digest);
BEGIN
    PERFORM setval('holdfast_turn', 0) FROM holdfast_turn WHERE last_value <> 0 AND last_value & 4294967295 & ~taken = 0;
END $$;

-- Whether another process has the turn for one of these names. A turn lasts for a second. The writer's own process passes, so
-- that a reader can upgrade, and so that paused readers cannot keep the last connection of a pool from the writer.
CREATE OR REPLACE FUNCTION holdfast_is_reserved(digests text[]) RETURNS boolean LANGUAGE plpgsql SET enable_seqscan = on AS $$
DECLARE
    turn bigint := (SELECT last_value FROM holdfast_turn);
BEGIN
    IF turn = 0 THEN
        RETURN false;
    ELSIF (holdfast_turn_time() - (turn >> 48)) & 32767 > 10 THEN
        PERFORM setval('holdfast_turn', 0);
        RETURN false;
    END IF;
    RETURN (turn >> 32) & 65535 <> pg_backend_pid() & 65535
        AND EXISTS (SELECT FROM unnest(digests) digest WHERE holdfast_turn_bits(digest) & ~turn = 0);
END $$;

-- Waits for the end of the turn, and returns false if the time is up first. The reader then goes ahead, because the
-- writer may never come.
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
GRANT EXECUTE ON FUNCTION holdfast_turn_time, holdfast_turn_bits, holdfast_want_turn, holdfast_reserve_turn, holdfast_use_turn,
    holdfast_is_reserved, holdfast_give_way TO PUBLIC;
