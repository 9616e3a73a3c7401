-- The mark of a key, for holdfast_open and holdfast_begin.

-- Writes an open mark and gives 'run', or describes the mark that is there. The request of an open mark begins with
-- '#holdfast-open-' and the nonce. `job` is the mark's name. For a key that is not UTF-8, or has a NUL, that is its digest,
-- as on PostgreSQL, unless a stored mark has the key itself.
CREATE PROCEDURE IF NOT EXISTS holdfast_write_mark(nonce CHAR(32) CHARACTER SET ascii, hex_key LONGBLOB, digest LONGBLOB, span_ms BIGINT,
                                                   wait_ms BIGINT, OUT job VARBINARY(2048), OUT state LONGTEXT CHARACTER SET ascii)
COMMENT 'revision 03'
BEGIN
    DECLARE called_at DATETIME(3) DEFAULT UTC_TIMESTAMP(3);
    DECLARE own_wait BIGINT DEFAULT @@innodb_lock_wait_timeout;
    DECLARE open_request VARBINARY(255);
    DECLARE is_plain BOOLEAN DEFAULT FALSE;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET innodb_lock_wait_timeout = own_wait; RESIGNAL; END;

    IF (LENGTH(hex_key) BETWEEN 2 AND 4096 AND LENGTH(UNHEX(hex_key)) * 2 = LENGTH(hex_key) AND span_ms BETWEEN 1 AND 1e14
        AND (digest = '-' OR LENGTH(digest) BETWEEN 1 AND 128 AND UNHEX(digest) IS NOT NULL)) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass a key of 1 to 2048 bytes and a request, both in hexadecimal, and keep_ms from 1 to 10^14');
    END IF;
    -- In the UPDATE itself, this mix of character sets would stop a replica that replays statements.
    SET job = UNHEX(hex_key), digest = IF(digest = '-', LEFT(X'00', 0), LOWER(CONVERT(digest USING ascii))),
        open_request = CONCAT(_ascii'#holdfast-open-', nonce, digest);
    BEGIN
        DECLARE CONTINUE HANDLER FOR 1300, 1366, 1977, 3854 BEGIN END; -- the servers' errors for bytes that are not UTF-8
        SET is_plain = CAST(CONVERT(CONVERT(CONVERT(job USING utf8mb4) USING utf32) USING utf8mb4) AS BINARY) <=> job;
    END;
    SET innodb_lock_wait_timeout = CAST(IF(wait_ms > 0, LEAST(CEIL(wait_ms / 1000), 100000000),
                                           1 /*M! - IS_FREE_LOCK(CONCAT('holdfast_prune_', CRC32(DATABASE()))) */) AS UNSIGNED);
    IF is_plain AND LOCATE(X'00', job) THEN
        -- A plain read would open the snapshot, and a locking one would lock the gap of a missing row.
        /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
        INSERT INTO holdfast_done VALUES (job, open_request, NULL, 0, called_at) ON DUPLICATE KEY UPDATE keep_ms = keep_ms;
        /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
        DELETE FROM holdfast_done WHERE name = job AND request = open_request;
        SET is_plain = ROW_COUNT() = 0;
    END IF;
    IF is_plain IS NOT TRUE THEN
        SET job = CONCAT(_ascii'#holdfast-sha256-', CONVERT(SHA2(job, 256) USING ascii));
    END IF;

    /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
    INSERT INTO holdfast_done VALUES (job, LEFT(X'00', 0), NULL, 0, called_at) ON DUPLICATE KEY UPDATE keep_ms = keep_ms;
    SET innodb_lock_wait_timeout = own_wait;
    /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
    UPDATE holdfast_done
    SET request = open_request, result = LEFT(X'00', 0), keep_ms = span_ms,
        expires_at = UTC_TIMESTAMP(3) + INTERVAL span_ms * 1000 MICROSECOND
    WHERE name = job AND expires_at <= called_at;
    IF ROW_COUNT() = 1 THEN
        SET state = 'run';
    ELSE
        /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
        SELECT CASE WHEN LEFT(request, 15) = '#holdfast-open-' THEN 'unfinished'
                    WHEN request <> digest THEN 'mismatch'
                    WHEN result IS NULL THEN 'bare'
                    ELSE CONCAT('done:', LOWER(HEX(result))) END
        INTO state FROM holdfast_done WHERE name = job FOR UPDATE;
    END IF;
END
