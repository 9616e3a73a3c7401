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
