-- Deletes the expired rows from 32 pages of each table, chosen by chance, so that it needs neither an index nor a note of its
-- place. It waits for nothing. Only the trigger of the commit may call it.
--
-- It has its owner's rights, so that the application needs no DELETE. It therefore touches only that owner's tables, and
-- finds nothing through the caller's search_path. Before version 14, PostgreSQL would read the whole table.
CREATE OR REPLACE FUNCTION holdfast_sweep(place name) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_tidscan = on SET jit = off AS $$
DECLARE
    own      record;
    deadline timestamptz;
    page     bigint;
    deleted  bigint;
BEGIN
    FOR own IN SELECT oid::regclass AS name,
                      CASE relname WHEN 'holdfast_done' THEN 'expires_at < now()' ELSE $c$used_at < now() - interval '192 hours'$c$ END AS is_expired
        FROM pg_class
        WHERE relname IN ('holdfast_guards', 'holdfast_done') AND relnamespace = to_regnamespace(quote_ident(place)) AND relkind = 'r'
          AND pg_get_userbyid(relowner) = current_user AND pg_trigger_depth() > 0 AND current_setting('server_version_num')::int >= 140000
    LOOP
        EXECUTE format('LOCK TABLE %s IN ROW EXCLUSIVE MODE NOWAIT', own.name);
        deadline := clock_timestamp() + interval '10 ms';
        -- random() would disturb a session that has called setseed().
        page := 32 * abs(hashtextextended(deadline::text, txid_current())
                         % ((pg_relation_size(own.name) - 1) / current_setting('block_size')::int / 32 + 1));
        LOOP
            EXECUTE format('DELETE FROM %s WHERE ctid = ANY (ARRAY(SELECT ctid FROM %1$s WHERE ctid >= $1 AND ctid < $2 AND %s LIMIT 200 FOR UPDATE SKIP LOCKED))',
                           own.name, own.is_expired) USING format('(%s,0)', page)::tid, format('(%s,0)', page + 32)::tid;
            GET DIAGNOSTICS deleted = ROW_COUNT;
            EXIT WHEN deleted < 200 OR clock_timestamp() > deadline;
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
