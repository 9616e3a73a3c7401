-- Transaction locks, which need no store.

-- The sorted digests of a JSON array of names, with commas between them. It gives NULL if a name is not valid.
CREATE PROCEDURE IF NOT EXISTS holdfast_list_digests(lock_names LONGTEXT CHARACTER SET utf8mb4, OUT digests LONGBLOB)
BEGIN
    DECLARE digest VARBINARY(32);
    -- MySQL puts a binary string into JSON as base64, which would be another name.
    DECLARE sorted CURSOR FOR
        SELECT IF(LENGTH(n.lock_name) BETWEEN 1 AND 1024 AND LEFT(CAST(n.lock_name AS BINARY), 11) <> _binary'base64:type',
                  CAST(LEFT(SHA2(n.lock_name, 256), 32) AS BINARY), NULL)
        FROM JSON_TABLE(lock_names, '$[*]' COLUMNS (lock_name VARCHAR(1025) CHARACTER SET utf8mb4 PATH '$')) n ORDER BY 1;
    DECLARE EXIT HANDLER FOR NOT FOUND SET digests = SUBSTR(digests, 2);

    SET digests = LEFT(X'00', 0);
    OPEN sorted;
    LOOP
        FETCH sorted INTO digest;
        SET digests = CONCAT(digests, _binary',', digest);
    END LOOP;
END
----
-- The same for each form of holdfast_lock's argument. Clients pass their digests, which no character set can change.
CREATE PROCEDURE IF NOT EXISTS holdfast_digests(lock_names LONGTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, OUT digests LONGBLOB)
BEGIN
    IF LEFT(lock_names, 18) = '#holdfast-digests:' THEN
        SET digests = LOWER(SUBSTR(lock_names, 19));
    ELSEIF (REGEXP_SUBSTR(lock_names, '[^[:space:]]') = '[') IS NOT TRUE THEN
        SET digests = IF(LENGTH(lock_names) BETWEEN 1 AND 1024, LEFT(SHA2(lock_names, 256), 32), NULL);
    ELSEIF JSON_VALID(lock_names) THEN
        CALL holdfast_list_digests(lock_names, digests);
    END IF;
    IF (LENGTH(digests) MOD 33 = 32) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass a name that does not begin with [, or a JSON_ARRAY of names; each is a text of 1 to 1024 bytes');
    END IF;
END
----
-- Raises the error for a transaction lock whose wait has ended.
CREATE PROCEDURE IF NOT EXISTS holdfast_refuse_wait()
BEGIN
    DECLARE is_on BOOLEAN;

    IF @@innodb_rollback_on_timeout THEN
        CALL holdfast_refuse('LK008', 'the server has rolled this transaction back while it waited for another; retry it');
    END IF;
    CALL holdfast_takes_over(is_on);
    IF is_on THEN
        SIGNAL SQLSTATE '45205' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT =
            'Lock wait timeout exceeded; take-over is on, but needs CALL holdfast_end_silent_holders(names) outside this transaction';
    END IF;
    SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = 'Lock wait timeout exceeded; another transaction has the lock';
END
----
-- Locks one name, or a JSON array of names, until the transaction ends. It signs their rows as holdfast_join_v2 does, and
-- appends their digests to @holdfast_passed, which the caller must restore. Some clients put them there first, so it adds
-- none twice, and never takes one there as proof of a lock.
CREATE PROCEDURE IF NOT EXISTS holdfast_lock(lock_names LONGTEXT CHARACTER SET utf8mb4, wait_ms BIGINT)
BEGIN
    DECLARE began DATETIME(3) DEFAULT UTC_TIMESTAMP(3);
    DECLARE own_wait BIGINT DEFAULT @@innodb_lock_wait_timeout;
    DECLARE signature BIGINT DEFAULT (CONNECTION_ID() ^ CRC32(CONCAT(@@hostname, @@port))) & 4294967295;
    DECLARE passed LONGBLOB DEFAULT @holdfast_passed;
    DECLARE next_digest INT DEFAULT 1;
    DECLARE digests, added LONGBLOB;
    DECLARE digest VARBINARY(32);
    DECLARE left_ms, wait_s, seen BIGINT;
    DECLARE EXIT HANDLER FOR 1205 BEGIN SET innodb_lock_wait_timeout = own_wait; CALL holdfast_refuse_wait(); END;
    DECLARE EXIT HANDLER FOR 1020 BEGIN -- MariaDB may notice an old snapshot by itself
        SET innodb_lock_wait_timeout = own_wait;
        CALL holdfast_refuse('LK008', 'the snapshot of this transaction has missed a holder of the lock; use READ COMMITTED, or retry');
    END;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET innodb_lock_wait_timeout = own_wait; RESIGNAL; END;

    IF @@autocommit /*M! AND NOT @@in_transaction */ THEN
        CALL holdfast_need_transaction();
    END IF;
    IF (wait_ms >= 0) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass a wait_ms of 0 or more');
    END IF;
    CALL holdfast_digests(lock_names, digests);

    -- All rows are locked before the first read, which may fix the snapshot.
    REPEAT
        SET digest = SUBSTR(digests, next_digest, 32), next_digest = next_digest + 33,
            left_ms = wait_ms - TIMESTAMPDIFF(MICROSECOND, began, UTC_TIMESTAMP(3)) DIV 1000,
            wait_s = LEAST(GREATEST(CEIL(left_ms / 1000), 1 /*M! - 1 */), 100000000);
        -- MySQL would wait up to a second for each further name. Free names pass, because each may take 3 ms.
        IF left_ms < -1000 - 3 * (next_digest DIV 33) THEN
            SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1205;
        END IF;
        SET innodb_lock_wait_timeout = wait_s;
        INSERT INTO holdfast_guards VALUES (digest, LEFT(X'00', 0), 0, 0) ON DUPLICATE KEY UPDATE uses = uses;
    UNTIL next_digest > LENGTH(digests) END REPEAT;
    SET innodb_lock_wait_timeout = own_wait;

    REPEAT
        SET next_digest = next_digest - 33, digest = SUBSTR(digests, next_digest, 32), seen = NULL;
        SELECT uses INTO seen FROM holdfast_guards WHERE name = digest;
        -- The highest id with the same fence and time refuses the last holder from a store, and admits all later ones.
        UPDATE holdfast_guards
        SET stamp = IF(LENGTH(stamp) = 0 OR LOCATE(stamp, passed) > 0, stamp, CONCAT(LEFT(stamp, 71), _binary'ffffffffffffffff')),
            used_s = UNIX_TIMESTAMP(), uses = (((uses >> 58) + 1) MOD 31) << 58 | signature << 26 | ((uses + 1) & 33554431)
        WHERE name = digest AND uses = seen;
        IF ROW_COUNT() <> 1 THEN
            SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1020;
        ELSEIF LOCATE(digest, passed) = 0 THEN
            SET added = CONCAT_WS(_binary',', added, digest);
        END IF;
    UNTIL next_digest = 1 END REPEAT;
    SET @holdfast_passed = IF(passed IS NULL, digests, CONCAT_WS(_binary',', passed, added));
END
----
-- The connection that has this name as a transaction lock, and not from a store, or NULL. Unlike holdfast_earlier_holder,
-- it compares all of `uses`, because a holder that re-enters can bring the count of signatures back to its old value.
CREATE PROCEDURE IF NOT EXISTS holdfast_lock_holder(digest VARBINARY(32), OUT blocker BIGINT)
BEGIN
    DECLARE first_read, pending, second_read BIGINT;

    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    START TRANSACTION;
    SELECT COALESCE(MAX(uses), 0) INTO first_read FROM holdfast_guards WHERE name = digest;
    ROLLBACK AND NO CHAIN NO RELEASE;
    SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED;
    START TRANSACTION;
    SELECT MAX(uses) INTO pending FROM holdfast_guards WHERE name = digest AND (LENGTH(stamp) = 0 OR SUBSTR(stamp, 72) = _binary'ffffffffffffffff');
    ROLLBACK AND NO CHAIN NO RELEASE;
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    START TRANSACTION;
    SELECT COALESCE(MAX(uses), 0) INTO second_read FROM holdfast_guards WHERE name = digest;
    ROLLBACK AND NO CHAIN NO RELEASE;
    SET blocker = IF(first_read = second_read AND pending <> first_read, ((pending >> 26) ^ CRC32(CONCAT(@@hostname, @@port))) & 4294967295, NULL);
END
----
-- Like holdfast_end_silent, for the holders of these transaction locks. If take-over is off, both variables are NULL.
CREATE PROCEDURE IF NOT EXISTS holdfast_end_silent_holders(lock_names LONGTEXT CHARACTER SET utf8mb4)
SQL SECURITY INVOKER
BEGIN
    DECLARE digests LONGBLOB;
    DECLARE next_digest INT DEFAULT 1;
    DECLARE silence_s, silent_s, blocker BIGINT;
    DECLARE address VARCHAR(40) CHARACTER SET utf8mb4;
    DECLARE EXIT HANDLER FOR 1568 CALL holdfast_refuse('LK003', 'call holdfast_end_silent_holders outside a transaction');

    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    START TRANSACTION;
    CALL holdfast_silence(silence_s);
    ROLLBACK AND NO CHAIN NO RELEASE;
    CALL holdfast_digests(lock_names, digests);
    ROLLBACK AND NO CHAIN NO RELEASE;
    SET @holdfast_ended = NULL, @holdfast_obstacle = IF(silence_s > 0, 'the holder has the name from a store, or from a call that failed or was undone', NULL);
    WHILE silence_s > 0 AND next_digest < LENGTH(digests) DO
        CALL holdfast_lock_holder(SUBSTR(digests, next_digest, 32), blocker);
        SET next_digest = next_digest + 33;
        IF blocker IS NOT NULL THEN
            BEGIN
                DECLARE EXIT HANDLER FOR 1094 BEGIN END; -- it has just ended
                DECLARE EXIT HANDLER FOR NOT FOUND, 1095, 1227
                    SET @holdfast_obstacle = CONCAT('connection ', blocker, ' belongs to an account whose sessions this one may not end');
                SELECT IF(p.command = 'Sleep' OR p.command <> 'Killed' AND p.state IN ('Sending to client', 'Writing to net'), p.time, NULL), LEFT(p.host, 40)
                INTO silent_s, address FROM information_schema.processlist p WHERE p.id = blocker;
                -- MySQL counts that time from the start of the last statement, however long that has run.
                IF silent_s IS NULL THEN
                    SET @holdfast_worker = blocker, @holdfast_worked_s = UNIX_TIMESTAMP() + 1;
                ELSEIF blocker = @holdfast_worker THEN
                    SET silent_s = LEAST(silent_s, UNIX_TIMESTAMP() - @holdfast_worked_s);
                END IF;
                IF silent_s > silence_s THEN -- the clock counts whole seconds
                    KILL CONNECTION blocker;
                    SET @holdfast_ended = CONCAT('take-over has ended connection ', blocker, ' (', address, '), a holder that was silent for ', silent_s, ' s');
                ELSE
                    SET @holdfast_obstacle = CONCAT('connection ', blocker, ' has not yet been silent for ', silence_s, ' s');
                END IF;
            END;
            ROLLBACK AND NO CHAIN NO RELEASE;
        END IF;
    END WHILE;
END
