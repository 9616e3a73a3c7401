-- Refusals and waits, for all other routines.

CREATE OR REPLACE FUNCTION holdfast_refuse(code text, reason text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    RAISE USING ERRCODE = replace(code, 'LK008', '40001'), MESSAGE = 'holdfast ' || code || ': ' || reason;
END $$;

CREATE OR REPLACE FUNCTION holdfast_ms_since(began timestamptz) RETURNS bigint LANGUAGE sql AS $$
    SELECT (1000 * date_part('epoch', clock_timestamp() - began))::bigint
$$;

-- The SET clause of the calling function restores the session's own timeout, in which 0 means for ever. The wait ends
-- before statement_timeout does, because that error looks like a cancellation.
CREATE OR REPLACE FUNCTION holdfast_limit_wait(wait_ms bigint) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    IF current_setting('statement_timeout') <> '0' THEN
        wait_ms := least(greatest(wait_ms, 1),
            (900 * date_part('epoch', current_setting('statement_timeout')::interval))::bigint - holdfast_ms_since(statement_timestamp()));
    END IF;
    RETURN set_config('lock_timeout', least(greatest(wait_ms, 1), 2147483647)::text, true);
END $$;
