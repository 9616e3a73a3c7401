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
