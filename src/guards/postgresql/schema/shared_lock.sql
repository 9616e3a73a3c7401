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
