-- The scope of a guarded transaction. Clients call holdfast_open before the work, and holdfast_close after it.

-- The name of a key's mark. A key that this database's text cannot hold unchanged is replaced by its digest.
CREATE OR REPLACE FUNCTION holdfast_mark_name(hex_key text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    key     bytea := decode(hex_key, 'hex');
    escaped text := encode(key, 'escape');
BEGIN
    IF octet_length(escaped) = length(key) THEN -- it is ASCII, so it needs no handler, which costs a subtransaction
        RETURN escaped;
    END IF;
    BEGIN
        IF convert_to(convert_from(key, 'UTF8'), 'UTF8') = key THEN
            RETURN convert_from(key, 'UTF8');
        END IF;
    EXCEPTION WHEN character_not_in_repertoire OR untranslatable_character THEN
        NULL;
    END;
    RETURN '#holdfast-sha256-' || encode(sha256(key), 'hex');
END $$;

-- Writes an open mark and returns 'run', or describes the mark that is there. The request of an open mark begins with
-- '#holdfast-open-' and the nonce.
CREATE OR REPLACE FUNCTION holdfast_open_mark(nonce text, job text, digest text, keep_ms bigint, wait_ms bigint) RETURNS text
LANGUAGE plpgsql SET lock_timeout = 0 SET enable_seqscan = off AS $$
DECLARE
    wait text := holdfast_limit_wait(wait_ms);
    span interval := keep_ms * interval '1 ms';
    tcp  text;
BEGIN
    IF coalesce(current_setting('holdfast.announced', true), '') = '' THEN -- the transaction has no lock
        tcp := set_config('holdfast.announced', '0', true) || holdfast_keep_alive();
    END IF;
    -- The key may be free while its row is being pruned. At SERIALIZABLE, a read would make other keys conflict.
    IF wait_ms < 1000 THEN
        IF (CASE WHEN current_setting('transaction_isolation') = 'serializable' THEN true
                 ELSE EXISTS (SELECT FROM holdfast_done WHERE name = job AND expires_at < clock_timestamp()) END) THEN
            wait := holdfast_limit_wait(1000);
        END IF;
    END IF;
    INSERT INTO holdfast_done AS d
    VALUES (job, '#holdfast-open-' || nonce || digest, '', span, clock_timestamp() + span, holdfast_alone_at())
    ON CONFLICT (name) DO UPDATE
        SET request = excluded.request, result = '', keep = span, expires_at = clock_timestamp() + span, alone_at = excluded.alone_at
        WHERE d.expires_at <= statement_timestamp();
    IF FOUND THEN
        RETURN 'run';
    END IF;
    RETURN (SELECT CASE WHEN starts_with(request, '#holdfast-open-') THEN 'unfinished'
                        WHEN request <> digest THEN 'mismatch'
                        WHEN result IS NULL THEN 'bare'
                        ELSE 'done:' || encode(result, 'hex') END
            FROM holdfast_done WHERE name = job);
END $$;

-- Guards the stamps and opens the key's mark; '-' stands for none. It answers 'hf1:NONCE:' and a state of
-- holdfast_open_mark. Only 'run' opens a scope, which holdfast_close must close before the commit.
--
-- The setting holdfast.scopes lists the open scopes, innermost first. It is local, so it ends with the transaction, and
-- with a rollback to an earlier savepoint.
CREATE OR REPLACE FUNCTION holdfast_open(nonce text, stamps text, hex_key text, digest text, keep_ms bigint, wait_ms bigint)
RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    began timestamptz := clock_timestamp();
    mine  text[] := string_to_array(nullif(stamps, '-'), ',');
    stamp text;
    state text := 'run';
    done  text;
BEGIN
    IF (octet_length(nonce) = 32 AND nonce ~ '^[0-9a-f]+$' AND stamps <> '' AND (stamps <> '-' OR hex_key <> '-')
        AND hex_key ~ '^(-|[0-9a-f]+)$' AND (hex_key = '-' OR octet_length(hex_key) % 2 = 0) AND octet_length(hex_key) <= 4096
        AND digest ~ '^(-|[0-9a-f]+)$' AND octet_length(digest) <= 128 AND keep_ms BETWEEN 1 AND 1e14 AND wait_ms >= 0) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'pass a nonce, stamps or a key of 1 to 2048 bytes, a request, keep_ms from 1 to 10^14, and wait_ms');
    END IF;
    SET CONSTRAINTS holdfast_at_commit DEFERRED;
    IF cardinality(mine) > 1 THEN
        mine := ARRAY(SELECT s FROM unnest(mine) s ORDER BY s COLLATE "C");
    END IF;
    FOREACH stamp IN ARRAY coalesce(mine, '{}') LOOP
        done := holdfast_join(stamp, wait_ms - holdfast_ms_since(began));
    END LOOP;
    IF hex_key <> '-' THEN
        state := holdfast_open_mark(nonce, holdfast_mark_name(hex_key), replace(digest, '-', ''), keep_ms,
                                    wait_ms - holdfast_ms_since(began));
    END IF;
    IF state = 'run' THEN
        done := set_config('holdfast.scopes', concat(nonce, hex_key, ';', current_setting('holdfast.scopes', true)), true);
    END IF;
    RETURN 'hf1:' || nonce || ':' || state;
END $$;

-- Completes the open mark that has this nonce. '-' stands for no result, which is stored as its tag.
CREATE OR REPLACE FUNCTION holdfast_close_mark(nonce text, job text, hex_result text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    prefix    text := '#holdfast-open-' || nonce;
    bytes     bytea;
    is_closed boolean;
    size      bigint;
    noted     text;
BEGIN
    BEGIN
        bytes := decode(nullif(hex_result, '-'), 'hex');
    EXCEPTION WHEN invalid_parameter_value THEN -- a regular expression would double the time of a large result
        NULL;
    END;
    IF (hex_result = '-' OR bytes <> '' AND octet_length(hex_result) = 2 * length(bytes)) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'pass the result in hexadecimal, or - for none');
    END IF;
    INSERT INTO holdfast_done AS d VALUES (job, '', NULL, '0', '-infinity')
    ON CONFLICT (name) DO UPDATE
        SET request = substr(d.request, octet_length(prefix) + 1), expires_at = clock_timestamp() + d.keep,
            result = coalesce(bytes, convert_to(E'\x1eholdfast:bytes\n', 'UTF8'))
        WHERE starts_with(d.request, prefix)
    RETURNING d.result IS NOT NULL INTO is_closed;
    IF is_closed IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK010', 'the work has changed or deleted its own mark; roll back');
    END IF;
    -- For pruning, each 256 bytes count as a further row. Beyond 2 KB they leave the table's pages, and each 2 KB do.
    size := octet_length(job) + coalesce(length(bytes), 0);
    IF size >= 256 THEN
        size := least(size, 2048) / 256 + size / 2048 + coalesce(nullif(current_setting('holdfast.large_marks', true), '')::bigint, 0);
        noted := set_config('holdfast.large_marks', size::text, true);
    END IF;
END $$;

-- Proves that this is still the transaction of holdfast_open, and its innermost scope, and completes the mark. In a
-- transaction that has failed, the server refuses the call itself.
CREATE OR REPLACE FUNCTION holdfast_close(nonce text, hex_key text, hex_result text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    scope  text := nonce || hex_key || ';';
    scopes text := current_setting('holdfast.scopes', true);
    done   text;
BEGIN
    IF starts_with(scopes, scope) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK010', 'not the transaction that was opened: the work has committed it, rolled it back or shared its connection');
    END IF;
    IF hex_key <> '-' THEN
        done := holdfast_close_mark(nonce, holdfast_mark_name(hex_key), hex_result);
    END IF;
    done := set_config('holdfast.scopes', substr(scopes, octet_length(scope) + 1), true);
    RETURN 'hf1:' || nonce || ':closed';
END $$;
