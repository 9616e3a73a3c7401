-- The simpler routines for a mark, which plain SQL calls. Unlike those of open_close.sql, they miss a commit inside the work.

CREATE OR REPLACE FUNCTION holdfast_once(job text, digest text, keep_ms bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    span interval := keep_ms * interval '1 ms';
    tcp  text := holdfast_keep_alive();
BEGIN
    IF (octet_length(job) BETWEEN 1 AND 2048 AND octet_length(digest) <= 255 AND keep_ms BETWEEN 1 AND 1e14) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'pass a key of 1 to 2048 bytes, a request of 0 to 255 bytes, and keep_ms from 1 to 10^14');
    END IF;
    INSERT INTO holdfast_done AS d VALUES (job, digest, NULL, span, clock_timestamp() + span, holdfast_alone_at())
    ON CONFLICT (name) DO UPDATE
        SET request = digest, result = NULL, keep = span, expires_at = clock_timestamp() + span, alone_at = excluded.alone_at
        WHERE d.expires_at <= statement_timestamp();
    IF FOUND THEN
        RETURN;
    ELSIF (SELECT request <> digest FROM holdfast_done WHERE name = job) THEN
        PERFORM holdfast_refuse('LK007', 'mismatch: this key was done for another request; use a new key');
    END IF;
    PERFORM holdfast_refuse('LK006', 'already done: roll back, and use the stored result');
END $$;

-- Like holdfast_once, but it answers 'run', 'done' or 'mismatch', so the transaction can go on.
CREATE OR REPLACE FUNCTION holdfast_try_once(job text, digest text, keep_ms bigint, wait_ms bigint, OUT state text, OUT result bytea)
LANGUAGE plpgsql SET lock_timeout = 0 SET enable_seqscan = off AS $$
DECLARE
    wait text := holdfast_limit_wait(wait_ms);
    span interval := keep_ms * interval '1 ms';
    tcp  text := holdfast_keep_alive();
BEGIN
    IF (octet_length(job) BETWEEN 1 AND 2048 AND octet_length(digest) <= 255 AND keep_ms BETWEEN 1 AND 1e14) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'pass a key of 1 to 2048 bytes, a request of 0 to 255 bytes, and keep_ms from 1 to 10^14');
    END IF;
    INSERT INTO holdfast_done AS d VALUES (job, digest, NULL, span, clock_timestamp() + span, holdfast_alone_at())
    ON CONFLICT (name) DO UPDATE
        SET request = digest, result = NULL, keep = span, expires_at = clock_timestamp() + span, alone_at = excluded.alone_at
        WHERE d.expires_at <= statement_timestamp();
    IF FOUND THEN
        state := 'run';
    ELSE
        SELECT CASE d.request WHEN digest THEN 'done' ELSE 'mismatch' END, CASE d.request WHEN digest THEN coalesce(d.result, '') END
        INTO state, result FROM holdfast_done d WHERE d.name = job;
    END IF;
END $$;

CREATE OR REPLACE FUNCTION holdfast_complete(job text, outcome bytea) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    is_open boolean;
BEGIN
    INSERT INTO holdfast_done AS d VALUES (coalesce(job, ''), '', NULL, '0', '-infinity')
    ON CONFLICT (name) DO UPDATE SET result = coalesce(outcome, ''), expires_at = clock_timestamp() + d.keep
        WHERE d.result IS NULL
    RETURNING d.result IS NOT NULL INTO is_open;
    IF is_open IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'this key has no open mark: call holdfast_once first, in the same transaction');
    END IF;
END $$;
