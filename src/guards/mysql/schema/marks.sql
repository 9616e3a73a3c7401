-- The mark of a key, for each procedure that opens a scope.

-- The name of a key's mark. A key that is not UTF-8, or has a NUL, is replaced by its digest, as on PostgreSQL. But
-- holdfast_once accepts a NUL, and a mark that it has written counts.
CREATE PROCEDURE IF NOT EXISTS holdfast_mark_name(hex_key TEXT CHARACTER SET ascii, OUT job VARBINARY(2048))
BEGIN
    DECLARE is_plain BOOLEAN DEFAULT FALSE;
    DECLARE CONTINUE HANDLER FOR 1300, 1366, 1977, 3854 BEGIN END; -- the servers' errors for bytes that are not UTF-8

    SET job = UNHEX(hex_key);
    SET is_plain = CAST(CONVERT(CONVERT(CONVERT(job USING utf8mb4) USING utf32) USING utf8mb4) AS BINARY) <=> job;
    IF is_plain AND LOCATE(X'00', job) THEN
        SELECT COUNT(*) INTO is_plain FROM holdfast_done WHERE name = job;
    END IF;
    IF is_plain IS NOT TRUE THEN
        SET job = CONCAT(_ascii'#holdfast-sha256-', CONVERT(SHA2(job, 256) USING ascii));
    END IF;
END
----
-- Writes an open mark and gives 'run', or describes the mark that is there. The request of an open mark begins with
-- '#holdfast-open-' and the nonce, so holdfast_once and holdfast_try_once take it for a mismatch, and never for done.
CREATE PROCEDURE IF NOT EXISTS holdfast_open_mark(nonce CHAR(32) CHARACTER SET ascii, job VARBINARY(2048), digest VARBINARY(128),
                                                  span_ms BIGINT, wait_ms BIGINT, OUT state LONGTEXT CHARACTER SET ascii)
BEGIN
    DECLARE called_at DATETIME(3) DEFAULT UTC_TIMESTAMP(3);
    -- In the UPDATE itself, this mix of character sets would stop a replica that replays statements.
    DECLARE open_request VARBINARY(255) DEFAULT CONCAT(_ascii'#holdfast-open-', nonce, digest);
    DECLARE own_wait BIGINT DEFAULT @@innodb_lock_wait_timeout;
    DECLARE wait_s BIGINT DEFAULT LEAST(GREATEST(CEIL(wait_ms / 1000), 1 /*M! - 1 */), 100000000);
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET innodb_lock_wait_timeout = own_wait; RESIGNAL; END;

    SET innodb_lock_wait_timeout = wait_s;
    INSERT INTO holdfast_done VALUES (job, LEFT(X'00', 0), NULL, 0, called_at) ON DUPLICATE KEY UPDATE keep_ms = keep_ms;
    SET innodb_lock_wait_timeout = own_wait;
    UPDATE holdfast_done
    SET request = open_request, result = LEFT(X'00', 0), keep_ms = span_ms,
        expires_at = UTC_TIMESTAMP(3) + INTERVAL span_ms * 1000 MICROSECOND
    WHERE name = job AND expires_at <= called_at;
    IF ROW_COUNT() = 1 THEN
        SET state = 'run';
    ELSE
        SELECT CASE WHEN LEFT(request, 15) = '#holdfast-open-' THEN 'unfinished'
                    WHEN request <> digest THEN 'mismatch'
                    WHEN result IS NULL THEN 'bare'
                    ELSE CONCAT('done:', LOWER(HEX(result))) END
        INTO state FROM holdfast_done WHERE name = job FOR UPDATE;
    END IF;
END
