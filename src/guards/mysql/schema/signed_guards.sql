-- The guards that clients try first. They sign their row, so that take-over can find its holder.

-- Locks the name's row for holdfast_join_v2, which restores the session's timeout.
CREATE PROCEDURE IF NOT EXISTS holdfast_await_row(digest VARBINARY(128), wait_s BIGINT, waited_s INT, yields BOOLEAN)
BEGIN
    DECLARE is_on BOOLEAN;
    DECLARE left_s BIGINT;
    DECLARE has_row BOOLEAN DEFAULT FALSE;

    CALL holdfast_takes_over(is_on);
    SET left_s = IF(is_on AND yields, LEAST(wait_s, 1), wait_s) - waited_s;
    IF left_s > 0 OR waited_s = 0 THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 1205 BEGIN END;
            SET innodb_lock_wait_timeout = left_s;
            INSERT INTO holdfast_guards VALUES (digest, LEFT(X'00', 0), 0, 0) ON DUPLICATE KEY UPDATE uses = uses;
            SET has_row = TRUE;
        END;
    END IF;
    IF NOT has_row AND is_on THEN
        SIGNAL SQLSTATE '45205' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT =
            'Lock wait timeout exceeded; take-over is on, but needs CALL holdfast_end_silent(stamp) outside this transaction';
    ELSEIF NOT has_row THEN
        SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = 'Lock wait timeout exceeded; try restarting transaction';
    END IF;
END
----
-- Like holdfast_join, but it signs the row with its connection, so that a later holder can end the transaction. If it
-- `yields` and take-over is on, it waits at most a second, so that its caller can look at the blocker.
--
-- The signature is in `uses`, because a new column would have to wait for all guarded transactions. From the highest bit
-- down, 5 bits count the signatures, 32 are the connection, and 26 count the guards. The older routines only add 1. The
-- server's name is mixed in, so that a row which is being replicated names no connection here.
CREATE PROCEDURE IF NOT EXISTS holdfast_join_v2(mine VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, wait_ms BIGINT, yields BOOLEAN)
BEGIN
    DECLARE digest VARBINARY(128) DEFAULT SUBSTR(mine, 5, 32);
    DECLARE own_wait BIGINT DEFAULT @@innodb_lock_wait_timeout;
    DECLARE wait_s BIGINT DEFAULT LEAST(GREATEST(CEIL(COALESCE(wait_ms, 0) / 1000), 1 /*M! - 1 */), 100000000);
    DECLARE signature BIGINT DEFAULT (CONNECTION_ID() ^ CRC32(CONCAT(@@hostname, @@port))) & 4294967295;
    DECLARE seen BIGINT;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET innodb_lock_wait_timeout = own_wait; RESIGNAL; END;

    IF @@autocommit /*M! AND NOT @@in_transaction */ THEN
        CALL holdfast_need_transaction();
    END IF;
    IF (LENGTH(mine) = 87 AND mine REGEXP '^hs1-[0-9a-f]{32}-(?!0{19})[0-9]{19}-[0-9]{13}-[0-9a-f]{16}') IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'not a stamp: pass the text of hf_stamp(), lock.stamp or HOLDFAST_STAMP');
    END IF;

    -- Only a guard that has waited for a second reads the setting, unless that timeout would end the transaction.
    IF @@innodb_rollback_on_timeout THEN
        CALL holdfast_await_row(digest, wait_s, 0, yields);
    ELSE
        BEGIN
            DECLARE EXIT HANDLER FOR 1205 CALL holdfast_await_row(digest, wait_s, 1, yields);
            SET innodb_lock_wait_timeout = LEAST(wait_s, 1);
            INSERT INTO holdfast_guards VALUES (digest, LEFT(X'00', 0), 0, 0) ON DUPLICATE KEY UPDATE uses = uses;
        END;
    END IF;
    SET innodb_lock_wait_timeout = own_wait;
    SELECT uses INTO seen FROM holdfast_guards WHERE name = digest;
    UPDATE holdfast_guards
    SET stamp = mine, used_s = UNIX_TIMESTAMP(), uses = (((uses >> 58) + 1) MOD 31) << 58 | signature << 26 | ((uses + 1) & 33554431)
    WHERE name = digest AND uses = seen
      AND (stamp = mine OR stamp < mine AND UNIX_TIMESTAMP() - SUBSTR(mine, 58, 10) BETWEEN -86400 AND 604799);
    IF ROW_COUNT() <> 1 THEN
        CALL holdfast_refuse_stamp(mine);
    END IF;
END
----
-- Like holdfast_open, but it signs the guards as holdfast_join_v2 does.
CREATE PROCEDURE IF NOT EXISTS holdfast_open_v2(nonce LONGTEXT CHARACTER SET ascii, stamps LONGTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
    hex_key LONGTEXT CHARACTER SET ascii, digest LONGTEXT CHARACTER SET ascii, span_ms BIGINT, wait_ms BIGINT)
BEGIN
    DECLARE signature BIGINT DEFAULT (CONNECTION_ID() ^ CRC32(CONCAT(@@hostname, @@port))) & 4294967295;
    DECLARE next_stamp INT DEFAULT 1;

    CALL holdfast_open(nonce, stamps, hex_key, digest, span_ms, wait_ms);
    WHILE next_stamp < LENGTH(stamps) DO
        UPDATE holdfast_guards SET uses = (((uses >> 58) + 1) MOD 31) << 58 | signature << 26 | (uses & 33554431)
        WHERE name = CAST(SUBSTR(stamps, next_stamp + 4, 32) AS BINARY);
        SET next_stamp = next_stamp + 88;
    END WHILE;
END
----
-- Waits for the guard of `blocked`, which is one of the stamps, and ends silent holders meanwhile. A transaction cannot
-- see who blocks it, so this rolls back first. It always fails: with LK008 once the guard is free, or with a timeout.
CREATE PROCEDURE IF NOT EXISTS holdfast_await_outside(stamps LONGBLOB, blocked VARBINARY(88), began DATETIME(3), wait_ms BIGINT)
SQL SECURITY INVOKER
BEGIN
    DECLARE ended, message VARCHAR(255) CHARACTER SET utf8mb4;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK AND NO CHAIN NO RELEASE; START TRANSACTION READ ONLY; RESIGNAL; END;

    LOOP
        ROLLBACK AND NO CHAIN NO RELEASE;
        CALL holdfast_end_silent(stamps);
        SET ended = COALESCE(ended, @holdfast_ended);
        IF @holdfast_ended IS NULL AND TIMESTAMPDIFF(MICROSECOND, began, UTC_TIMESTAMP(3)) DIV 1000 >= wait_ms THEN
            SET message = LEFT(CONCAT('Lock wait timeout; ', COALESCE(ended, CONCAT('take-over is on, but ', @holdfast_obstacle))), 128);
            SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = message;
        END IF;
        BEGIN
            DECLARE EXIT HANDLER FOR 1205 BEGIN END;
            START TRANSACTION READ WRITE;
            CALL holdfast_join_v2(blocked, 1000, FALSE);
            SET message = LEFT(CONCAT('holdfast LK008: ', COALESCE(ended, 'this transaction has waited for another; begin it again')), 128);
            SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 31008, MESSAGE_TEXT = message;
        END;
    END LOOP;
END
----
-- holdfast_begin with take-over. It runs with the rights of its caller, because those decide whom it may end. It
-- repeats the steps for the key, because a call of holdfast_begin would cost a tenth more.
CREATE PROCEDURE IF NOT EXISTS holdfast_begin_v2(nonce VARBINARY(255), stamps LONGBLOB, hex_key LONGBLOB, digest VARBINARY(255),
                                                 span_ms BIGINT, wait_ms BIGINT, raises BOOLEAN)
SQL SECURITY INVOKER
BEGIN
    DECLARE began DATETIME(3) DEFAULT UTC_TIMESTAMP(3);
    DECLARE left_ms BIGINT DEFAULT wait_ms;
    DECLARE next_stamp INT DEFAULT 1;
    DECLARE job VARBINARY(2048);
    DECLARE state LONGTEXT CHARACTER SET ascii DEFAULT 'run';
    DECLARE EXIT HANDLER FOR SQLSTATE '45205' CALL holdfast_await_outside(stamps, SUBSTR(stamps, next_stamp, 87), began, wait_ms);
    -- A refused guard has locked its row without signing it, so nobody could take over if the caller died now.
    DECLARE EXIT HANDLER FOR 31001, 31002, 31005, 31008 BEGIN
        DECLARE silence_s INT;
        CALL holdfast_silence(silence_s);
        IF silence_s > 0 THEN
            ROLLBACK AND NO CHAIN NO RELEASE;
            START TRANSACTION READ ONLY;
        END IF;
        RESIGNAL;
    END;

    SET @holdfast_passed = NULL, @holdfast_answer = NULL;
    IF (LENGTH(nonce) = 32 AND UNHEX(nonce) IS NOT NULL
        AND (hex_key = '-' OR LENGTH(hex_key) BETWEEN 2 AND 4096 AND LENGTH(UNHEX(hex_key)) * 2 = LENGTH(hex_key))
        AND (digest = '-' OR LENGTH(digest) BETWEEN 1 AND 128 AND UNHEX(digest) IS NOT NULL)
        AND span_ms BETWEEN 1 AND 1e14 AND wait_ms >= 0) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass a nonce, stamps, - or a key of 1 to 2048 bytes, a request, keep_ms from 1 to 10^14, and wait_ms');
    END IF;

    REPEAT
        CALL holdfast_join_v2(SUBSTRING_INDEX(SUBSTR(stamps, next_stamp, 88), ',', 1), left_ms, TRUE);
        SET next_stamp = next_stamp + 88;
        SET left_ms = wait_ms - TIMESTAMPDIFF(MICROSECOND, began, UTC_TIMESTAMP(3)) DIV 1000;
    UNTIL next_stamp > LENGTH(stamps) END REPEAT;

    IF hex_key <> '-' THEN
        CALL holdfast_mark_name(hex_key, job);
        CALL holdfast_open_mark(nonce, job, IF(digest = '-', LEFT(X'00', 0), LOWER(CONVERT(digest USING ascii))), span_ms, left_ms, state);
    END IF;

    SET @holdfast_answer = CONCAT(_ascii'hf1:', CONVERT(nonce USING ascii), _ascii':', state);
    IF state = 'run' THEN
        SAVEPOINT holdfast_begun;
        SET @holdfast_passed = CONCAT(nonce, stamps), @holdfast_mark = job, @holdfast_scopes = LEFT(X'00', 0);
    ELSEIF raises THEN
        CALL holdfast_refuse('LK006', 'this key has a mark: read @holdfast_answer');
    END IF;
END
