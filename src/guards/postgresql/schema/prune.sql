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
