-- Holdfast's guards for MySQL and MariaDB: see holdfast-guards(7).
-- The highest stamp of each name. `uses` counts the guards, and so reveals an old snapshot.
CREATE TABLE IF NOT EXISTS holdfast_guards (
    name   VARBINARY(32) PRIMARY KEY,
    stamp  VARBINARY(87) NOT NULL,
    used_s BIGINT NOT NULL,
    uses   BIGINT NOT NULL
) ENGINE = InnoDB
----
-- expires_at is in UTC.
CREATE TABLE IF NOT EXISTS holdfast_done (
    name       VARBINARY(2048) PRIMARY KEY,
    request    VARBINARY(255) NOT NULL,
    result     LONGBLOB,
    keep_ms    BIGINT NOT NULL,
    expires_at DATETIME(3) NOT NULL
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC
----
CREATE PROCEDURE IF NOT EXISTS holdfast_refuse(code CHAR(5), reason VARCHAR(112))
BEGIN
    DECLARE message VARCHAR(128) DEFAULT CONCAT('holdfast ', code, ': ', reason);
    DECLARE errno INT DEFAULT 31000 + RIGHT(code, 3); -- some drivers read it as a signed 16-bit number
    IF code = 'LK008' THEN
        SIGNAL SQLSTATE '40001' SET MESSAGE_TEXT = message, MYSQL_ERRNO = errno;
    END IF;
    SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = message, MYSQL_ERRNO = errno;
END
----
-- Outside a transaction, a savepoint is gone at once.
CREATE PROCEDURE IF NOT EXISTS holdfast_need_transaction()
BEGIN
    DECLARE EXIT HANDLER FOR 1305 CALL holdfast_refuse('LK004', 'no transaction: turn autocommit off, or send BEGIN first');
    SAVEPOINT holdfast_probe;
    RELEASE SAVEPOINT holdfast_probe;
END
----
-- Raises the reason why holdfast_guard could not store a stamp.
CREATE PROCEDURE IF NOT EXISTS holdfast_refuse_stamp(mine VARBINARY(87))
BEGIN
    DECLARE highest VARBINARY(87);
    SELECT stamp INTO highest FROM holdfast_guards WHERE name = SUBSTR(mine, 5, 32) FOR UPDATE;
    IF highest > mine AND SUBSTR(highest, 58, 13) < SUBSTR(mine, 58, 13) THEN
        CALL holdfast_refuse('LK002', 'fences fell: if the lock store was restored or replaced, raise epoch= in its URL; see docs/restore.md');
    ELSEIF highest > mine THEN
        CALL holdfast_refuse('LK001', 'stale: a later holder of the lock has been here; acquire it again and start over');
    ELSEIF highest < mine AND UNIX_TIMESTAMP() - SUBSTR(mine, 58, 10) NOT BETWEEN -86400 AND 604799 THEN
        CALL holdfast_refuse('LK005', 'the grant is over 7 days old, or the clocks differ by over a day; acquire the lock again');
    END IF;
    CALL holdfast_refuse('LK008', 'this transaction has read before its guard, and may have missed a write; retry with the guard first');
END
----
-- Writes the name's row, and so locks it until the transaction ends. An error does not end a MySQL transaction. So
-- the handler does, and begins one in which a caller that ignores the error cannot write.
CREATE PROCEDURE IF NOT EXISTS holdfast_guard(mine VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin)
BEGIN
    DECLARE digest VARBINARY(128) DEFAULT SUBSTR(mine, 5, 32);
    DECLARE seen BIGINT;
    DECLARE EXIT HANDLER FOR 31004 RESIGNAL;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; START TRANSACTION READ ONLY; RESIGNAL; END;

    IF @@autocommit /*M! AND NOT @@in_transaction */ THEN
        CALL holdfast_need_transaction();
    END IF;
    IF (LENGTH(mine) = 87 AND mine REGEXP '^hs1-[0-9a-f]{32}-(?!0{19})[0-9]{19}-[0-9]{13}-[0-9a-f]{16}') IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'not a stamp: pass the text of hf_stamp(), lock.stamp or HOLDFAST_STAMP');
    END IF;

    -- This locks the row and leaves it unchanged. FOR UPDATE would lock the gap of a missing row, and so other names.
    INSERT INTO holdfast_guards VALUES (digest, '', 0, 0) ON DUPLICATE KEY UPDATE uses = uses;
    -- The SELECT reads the transaction's snapshot. The UPDATE reads the newest row.
    SELECT uses INTO seen FROM holdfast_guards WHERE name = digest;
    UPDATE holdfast_guards SET stamp = mine, used_s = UNIX_TIMESTAMP(), uses = uses + 1
    WHERE name = digest AND uses = seen
      AND (stamp = mine OR stamp < mine AND UNIX_TIMESTAMP() - SUBSTR(mine, 58, 10) BETWEEN -86400 AND 604799);
    IF ROW_COUNT() <> 1 THEN
        CALL holdfast_refuse_stamp(mine);
    END IF;
END
----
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
-- Like holdfast_guard, but a refusal leaves the transaction open. It waits at most wait_ms for another transaction,
-- rounded up to whole seconds. MySQL's shortest wait is one, and MariaDB's none.
CREATE PROCEDURE IF NOT EXISTS holdfast_join(mine VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, wait_ms BIGINT)
BEGIN
    DECLARE digest VARBINARY(128) DEFAULT SUBSTR(mine, 5, 32);
    DECLARE own_wait BIGINT DEFAULT @@innodb_lock_wait_timeout;
    DECLARE wait_s BIGINT DEFAULT LEAST(GREATEST(CEIL(COALESCE(wait_ms, 0) / 1000), 1 /*M! - 1 */), 100000000);
    DECLARE seen BIGINT;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET innodb_lock_wait_timeout = own_wait; RESIGNAL; END;

    IF @@autocommit /*M! AND NOT @@in_transaction */ THEN
        CALL holdfast_need_transaction();
    END IF;
    IF (LENGTH(mine) = 87 AND mine REGEXP '^hs1-[0-9a-f]{32}-(?!0{19})[0-9]{19}-[0-9]{13}-[0-9a-f]{16}') IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'not a stamp: pass the text of hf_stamp(), lock.stamp or HOLDFAST_STAMP');
    END IF;

    SET innodb_lock_wait_timeout = wait_s;
    INSERT INTO holdfast_guards VALUES (digest, '', 0, 0) ON DUPLICATE KEY UPDATE uses = uses;
    SET innodb_lock_wait_timeout = own_wait;
    SELECT uses INTO seen FROM holdfast_guards WHERE name = digest;
    UPDATE holdfast_guards SET stamp = mine, used_s = UNIX_TIMESTAMP(), uses = uses + 1
    WHERE name = digest AND uses = seen
      AND (stamp = mine OR stamp < mine AND UNIX_TIMESTAMP() - SUBSTR(mine, 58, 10) BETWEEN -86400 AND 604799);
    IF ROW_COUNT() <> 1 THEN
        CALL holdfast_refuse_stamp(mine);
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
----
-- Finds old rows without locks, and deletes them by key. A DELETE of a range would wait for every row that is in use.
CREATE PROCEDURE IF NOT EXISTS holdfast_prune()
BEGIN
    DECLARE unused_since BIGINT DEFAULT UNIX_TIMESTAMP() - 8 * 86400;
    DECLARE deleted BIGINT DEFAULT 0;
    DECLARE is_mark BOOLEAN;
    DECLARE old_name VARBINARY(2048);
    DECLARE old_rows CURSOR FOR
        SELECT FALSE, name FROM holdfast_guards WHERE used_s < unused_since
        UNION ALL SELECT TRUE, name FROM holdfast_done WHERE expires_at < UTC_TIMESTAMP(3);
    DECLARE EXIT HANDLER FOR NOT FOUND COMMIT;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;

    -- This fails inside a transaction, whose work the batches would otherwise commit.
    BEGIN
        DECLARE EXIT HANDLER FOR 1568 CALL holdfast_refuse('LK003', 'call holdfast_prune outside a transaction');
        SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;
    END;
    START TRANSACTION;
    OPEN old_rows;
    LOOP
        IF deleted MOD 500 = 0 THEN
            COMMIT AND CHAIN;
        END IF;
        FETCH old_rows INTO is_mark, old_name;
        IF is_mark THEN
            DELETE FROM holdfast_done WHERE name = old_name AND expires_at < UTC_TIMESTAMP(3);
        ELSE
            DELETE FROM holdfast_guards WHERE name = old_name AND used_s < unused_since;
        END IF;
        SET deleted = deleted + 1;
    END LOOP;
END
