-- Transaction locks. Whether this transaction has written a row that it can see, perhaps under a savepoint. `writer` is
-- the row's xmin, which has only the low 32 bits of an id.
CREATE OR REPLACE FUNCTION holdfast_is_own(writer xid, used_at timestamptz) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    RETURN CASE WHEN used_at < now() THEN false
                ELSE txid_status(txid_current() + (writer::text::bigint - txid_current())::bit(32)::int) = 'in progress' END IS TRUE;
END $$;

CREATE OR REPLACE FUNCTION holdfast_has_row(digest text) RETURNS boolean LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    RETURN (SELECT holdfast_is_own(xmin, used_at) FROM holdfast_guards WHERE name = digest) IS TRUE;
END $$;

-- Locks the rows in the order of a guarded transaction. The server grants the advisory lock of an announcement in the
-- order of arrival. A wait for the row alone would begin anew after each holder. A digest that ends with ':' is shared.
CREATE OR REPLACE FUNCTION holdfast_take_rows(digests text[], wait_ms bigint) RETURNS void LANGUAGE plpgsql SET lock_timeout = 0 AS $$
DECLARE
    began        timestamptz := clock_timestamp();
    alone        timestamptz := holdfast_alone_at();
    tcp          text := holdfast_keep_alive();
    digest       text;
    wait         text;
    is_announced boolean;
BEGIN
    SET CONSTRAINTS holdfast_at_commit DEFERRED;
    IF cardinality(digests) > 1 THEN
        digests := ARRAY(SELECT DISTINCT d COLLATE "C" FROM unnest(digests) d ORDER BY 1);
    END IF;
    FOREACH digest IN ARRAY digests LOOP
        IF octet_length(digest) > 32 THEN
            wait := holdfast_share(left(digest, 32), wait_ms - holdfast_ms_since(began), alone);
            CONTINUE;
        END IF;
        wait := holdfast_limit_wait(wait_ms - holdfast_ms_since(began));
        is_announced := holdfast_announce('hs1-' || digest || '-0000000000000000000');
        -- Even a free name may wait for the table to grow, or while its row is being pruned.
        wait := holdfast_limit_wait(greatest(wait_ms - holdfast_ms_since(began), 1000));
        -- The highest id with the same fence and time refuses the last holder from a store, and admits all later ones.
        INSERT INTO holdfast_guards AS g VALUES (digest, '', clock_timestamp(), alone)
        ON CONFLICT (name) DO UPDATE
            SET stamp = CASE g.stamp WHEN '' THEN '' ELSE left(g.stamp, 71) || 'ffffffffffffffff' END,
                used_at = clock_timestamp(), alone_at = alone
            WHERE g.used_at < now() OR NOT holdfast_is_own(g.xmin, g.used_at);
        IF current_setting('transaction_isolation') <> 'read committed' THEN
            wait := holdfast_check_readers(digest);
        END IF;
    END LOOP;
END $$;
GRANT EXECUTE ON FUNCTION holdfast_take_rows TO PUBLIC;

-- Locks one name until the transaction ends. Clients pass '#holdfast-digests:' and a list, which no encoding can change.
CREATE OR REPLACE FUNCTION holdfast_lock(name text, wait_ms bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    list    text := substr(name, 19);
    digests text[] := string_to_array(list, ',');
    done    text;
BEGIN
    IF starts_with(name, '#holdfast-digests:') IS NOT TRUE THEN
        IF name COLLATE "C" ~ '^[[{].*[]}]$' THEN -- some drivers send an array as a text
            PERFORM holdfast_refuse('LK003', 'this name looks like a list; write ARRAY[...], or cast the parameter to text[]');
        END IF;
        done := holdfast_lock(ARRAY[name], wait_ms);
    ELSIF (wait_ms >= 0 AND octet_length(list) = 33 * cardinality(digests) - 1 AND list COLLATE "C" !~ '[^0-9a-f,]') IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK003', 'pass names or their digests, and a wait_ms of 0 or more');
    ELSIF current_setting('transaction_isolation') = 'read committed' THEN -- a handler would cost a subtransaction
        done := holdfast_take_rows(digests, wait_ms);
    ELSE
        BEGIN
            done := holdfast_take_rows(digests, wait_ms);
        EXCEPTION WHEN serialization_failure THEN
            PERFORM holdfast_refuse('LK008', 'the snapshot of this transaction has missed a holder of the lock; retry the whole transaction');
        END;
    END IF;
END $$;

CREATE OR REPLACE FUNCTION holdfast_digests_of(names text[]) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    digests text;
BEGIN
    SELECT string_agg(left(encode(sha256(bytes), 'hex'), 32), ',') INTO digests FROM unnest(names) name, convert_to(name, 'UTF8') bytes
    HAVING bool_and((length(bytes) BETWEEN 1 AND 1024) IS TRUE);
    IF digests IS NULL THEN
        PERFORM holdfast_refuse('LK003', 'pass one or more names, each of 1 to 1024 bytes and none NULL');
    END IF;
    RETURN digests;
END $$;
GRANT EXECUTE ON FUNCTION holdfast_digests_of TO PUBLIC;

CREATE OR REPLACE FUNCTION holdfast_lock(names text[], wait_ms bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    done text;
BEGIN
    done := holdfast_lock('#holdfast-digests:' || holdfast_digests_of(names), wait_ms);
END $$;

-- The lock around a client's work. The setting holdfast.works lists the tags. It is local, so it ends with the transaction,
-- and with a rollback to an earlier savepoint.
CREATE OR REPLACE FUNCTION holdfast_begin_work(tag text, digests text, wait_ms bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    done text;
BEGIN
    done := holdfast_lock('#holdfast-digests:' || digests, wait_ms);
    done := set_config('holdfast.works', concat(current_setting('holdfast.works', true), '[', tag, ']'), true);
END $$;

-- The same in one request for a client that cannot send a savepoint with it. After an error, the transaction can go on. It
-- answers 'hf1:TAG:' and then 'locked', or the error's SQLSTATE and message. With the tag '-', it only locks.
CREATE OR REPLACE FUNCTION holdfast_try_work(tag text, digests text, wait_ms bigint) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    done text;
BEGIN
    IF tag = '-' THEN
        done := holdfast_lock('#holdfast-digests:' || digests, wait_ms);
    ELSE
        done := holdfast_begin_work(tag, digests, wait_ms);
    END IF;
    RETURN 'hf1:' || tag || ':locked';
EXCEPTION WHEN OTHERS OR query_canceled THEN
    RETURN 'hf1:' || tag || ':' || SQLSTATE || SQLERRM;
END $$;
GRANT EXECUTE ON FUNCTION holdfast_try_work TO PUBLIC;

CREATE OR REPLACE FUNCTION holdfast_end_work(tag text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    works text := current_setting('holdfast.works', true);
    entry text := concat('[', tag, ']');
BEGIN
    IF (strpos(works, entry) > 0) IS NOT TRUE THEN
        PERFORM holdfast_refuse('LK010', 'the work has lost the lock by a commit or a rollback; its writes may have committed');
    END IF;
    works := set_config('holdfast.works', replace(works, entry, ''), true);
END $$;
