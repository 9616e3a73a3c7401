-- The simpler routines for a mark, which plain SQL calls. Unlike those of open_close.sql, they miss a commit inside the work.
-- They are installed early, because holdfast_check_marks takes holdfast_once as proof of an earlier installation.

CREATE PROCEDURE IF NOT EXISTS holdfast_once(job TEXT CHARACTER SET utf8mb4, digest TEXT CHARACTER SET utf8mb4, span_ms BIGINT)
BEGIN
    DECLARE called_at DATETIME(3) DEFAULT UTC_TIMESTAMP(3);
    DECLARE same BOOLEAN;
    DECLARE EXIT HANDLER FOR 31004 RESIGNAL;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; START TRANSACTION READ ONLY; RESIGNAL; END;

    IF @@autocommit /*M! AND NOT @@in_transaction */ THEN
        CALL holdfast_need_transaction();
    END IF;
    IF (LENGTH(job) BETWEEN 1 AND 2048 AND LENGTH(digest) <= 255 AND span_ms BETWEEN 1 AND 1e14) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass a key of 1 to 2048 bytes, a request of 0 to 255 bytes, and keep_ms from 1 to 10^14');
    END IF;

    INSERT INTO holdfast_done VALUES (job, '', NULL, 0, called_at) ON DUPLICATE KEY UPDATE keep_ms = keep_ms;
    UPDATE holdfast_done
    SET request = digest, result = NULL, keep_ms = span_ms, expires_at = UTC_TIMESTAMP(3) + INTERVAL span_ms * 1000 MICROSECOND
    WHERE name = CAST(job AS BINARY) AND expires_at <= called_at;
    IF ROW_COUNT() <> 1 THEN
        SELECT request = CAST(digest AS BINARY) INTO same FROM holdfast_done WHERE name = CAST(job AS BINARY) FOR UPDATE;
        IF same THEN
            CALL holdfast_refuse('LK006', 'already done: roll back, and use the stored result');
        END IF;
        CALL holdfast_refuse('LK007', 'mismatch: this key was done for another request; use a new key');
    END IF;
END
----
CREATE PROCEDURE IF NOT EXISTS holdfast_complete(job TEXT CHARACTER SET utf8mb4, outcome LONGBLOB)
BEGIN
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; START TRANSACTION READ ONLY; RESIGNAL; END;

    UPDATE holdfast_done SET result = COALESCE(outcome, ''), expires_at = UTC_TIMESTAMP(3) + INTERVAL keep_ms * 1000 MICROSECOND
    WHERE name = CAST(job AS BINARY) AND result IS NULL;
    IF ROW_COUNT() <> 1 THEN
        CALL holdfast_refuse('LK003', 'this key has no open mark: call holdfast_once first, in the same transaction');
    END IF;
END
----
-- Like holdfast_once, but it answers 'run', 'done' or 'mismatch', so the transaction can go on.
CREATE PROCEDURE IF NOT EXISTS holdfast_try_once(job TEXT CHARACTER SET utf8mb4, digest TEXT CHARACTER SET utf8mb4, span_ms BIGINT,
                                                 wait_ms BIGINT)
BEGIN
    DECLARE called_at DATETIME(3) DEFAULT UTC_TIMESTAMP(3);
    DECLARE own_wait BIGINT DEFAULT @@innodb_lock_wait_timeout;
    DECLARE wait_s BIGINT DEFAULT LEAST(GREATEST(CEIL(COALESCE(wait_ms, 0) / 1000), 1 /*M! - 1 */), 100000000);
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET innodb_lock_wait_timeout = own_wait; RESIGNAL; END;

    IF @@autocommit /*M! AND NOT @@in_transaction */ THEN
        CALL holdfast_need_transaction();
    END IF;
    IF (LENGTH(job) BETWEEN 1 AND 2048 AND LENGTH(digest) <= 255 AND span_ms BETWEEN 1 AND 1e14) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass a key of 1 to 2048 bytes, a request of 0 to 255 bytes, and keep_ms from 1 to 10^14');
    END IF;

    SET innodb_lock_wait_timeout = wait_s;
    INSERT INTO holdfast_done VALUES (job, '', NULL, 0, called_at) ON DUPLICATE KEY UPDATE keep_ms = keep_ms;
    SET innodb_lock_wait_timeout = own_wait;
    UPDATE holdfast_done
    SET request = digest, result = NULL, keep_ms = span_ms, expires_at = UTC_TIMESTAMP(3) + INTERVAL span_ms * 1000 MICROSECOND
    WHERE name = CAST(job AS BINARY) AND expires_at <= called_at;
    IF ROW_COUNT() = 1 THEN
        SELECT 'run' AS state, NULL AS result;
    ELSE
        SELECT IF(request = CAST(digest AS BINARY), 'done', 'mismatch') AS state,
               IF(request = CAST(digest AS BINARY), COALESCE(result, ''), NULL) AS result
        FROM holdfast_done WHERE name = CAST(job AS BINARY) FOR UPDATE;
    END IF;
END
