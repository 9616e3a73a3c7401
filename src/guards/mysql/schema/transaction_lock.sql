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
-- Undoes what holdfast_lock_rows does to the session for a wait. No handler runs after KILL QUERY, so later calls do it then.
CREATE PROCEDURE IF NOT EXISTS holdfast_end_wait()
BEGIN
    DECLARE CONTINUE HANDLER FOR 1105, 1235 BEGIN END; -- Galera may refuse named locks

    DO RELEASE_LOCK(COALESCE(@holdfast_turnstile, 'holdfast'));
    SET innodb_lock_wait_timeout = CAST(COALESCE(@holdfast_session_wait, @@innodb_lock_wait_timeout) AS UNSIGNED);
    SET @holdfast_session_wait = NULL, @holdfast_turnstile = NULL;
END
----
-- If the transaction that has inserted a name's row rolls back, InnoDB gives gap locks to all that wait with an INSERT,
-- and they deadlock. So only the caller that has the name's turnstile, a named lock, waits in that way. The others wait
-- here, with FOR UPDATE. Unlike a wait for the turnstile, that shows them to InnoDB's search for deadlocks.
CREATE PROCEDURE IF NOT EXISTS holdfast_await_name(digest VARBINARY(32), deadline DATETIME(3), OUT has_row BOOLEAN)
waiting: BEGIN
    DECLARE left_ms, inserter, last_inserter, misses BIGINT DEFAULT 0;

    SET has_row = FALSE;
    SAVEPOINT holdfast_waiting;
    REPEAT
        -- The pause lets an INSERT finish, because FOR UPDATE would lock the gap of a missing row.
        SET left_ms = SLEEP(0.005) + TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(3), deadline) DIV 1000;
        SET innodb_lock_wait_timeout = CAST(LEAST(GREATEST(CEIL(left_ms / 1000), 1 /*M! - 1 */), 100000000) AS UNSIGNED);
        IF GET_LOCK(@holdfast_turnstile, 0) THEN
            LEAVE waiting;
        END IF;
        SELECT COUNT(*) INTO has_row FROM holdfast_guards WHERE name = digest FOR UPDATE;
        IF has_row THEN
            LEAVE waiting;
        END IF;
        -- READ COMMITTED has taken no gap lock. At a higher level this frees it, if the transaction has done nothing else.
        ROLLBACK TO holdfast_waiting;
        SET inserter = IS_USED_LOCK(@holdfast_turnstile), misses = IF(inserter = last_inserter, misses + 1, 0), last_inserter = inserter;
    UNTIL left_ms <= 0 OR misses = 100 END REPEAT; -- the inserter may be waiting for this very transaction
END
----
-- Locks the rows, and signs them as holdfast_join_v2 does. It makes their stamps stale, except for those in `spared`.
-- The first row's count of guards rises by `step`, and `written` is that row's new value of `uses`.
CREATE PROCEDURE IF NOT EXISTS holdfast_lock_rows(digests LONGBLOB, spared LONGBLOB, wait_ms BIGINT, step INT, OUT written BIGINT)
BEGIN
    DECLARE deadline DATETIME(3) DEFAULT UTC_TIMESTAMP(3) + INTERVAL LEAST(wait_ms, 100000000000) * 1000 MICROSECOND;
    DECLARE next_digest INT DEFAULT 1;
    DECLARE digest VARBINARY(32);
    DECLARE left_ms, seen BIGINT;
    DECLARE has_turn, has_row BOOLEAN;
    DECLARE EXIT HANDLER FOR 1205 BEGIN CALL holdfast_end_wait(); CALL holdfast_refuse_wait(); END;
    DECLARE EXIT HANDLER FOR 1020 BEGIN -- MariaDB may notice an old snapshot by itself
        CALL holdfast_end_wait();
        CALL holdfast_refuse('LK008', 'the snapshot of this transaction has missed a holder of the lock; use READ COMMITTED, or retry');
    END;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN CALL holdfast_end_wait(); RESIGNAL; END;

    IF @holdfast_session_wait IS NOT NULL THEN
        CALL holdfast_end_wait();
    END IF;
    IF @@autocommit /*M! AND NOT @@in_transaction */ THEN
        CALL holdfast_need_transaction();
    END IF;
    IF (wait_ms >= 0) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass a wait_ms of 0 or more');
    END IF;

    -- All rows are locked before the first read, which may fix the snapshot.
    REPEAT
        SET digest = SUBSTR(digests, next_digest, 32), next_digest = next_digest + 33, has_row = FALSE,
            left_ms = TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(3), deadline) DIV 1000;
        -- MySQL would wait up to a second for each further name. Free names pass, because each may take 3 ms.
        IF left_ms < -1000 - 3 * (next_digest DIV 33) THEN
            SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1205;
        END IF;
        SET @holdfast_session_wait = COALESCE(@holdfast_session_wait, @@innodb_lock_wait_timeout),
            @holdfast_turnstile = CONCAT('holdfast_', CRC32(DATABASE()), '_', HEX(UNHEX(digest))),
            innodb_lock_wait_timeout = CAST(LEAST(GREATEST(CEIL(left_ms / 1000), 1 /*M! - 1 */), 100000000) AS UNSIGNED);
        BEGIN
            DECLARE EXIT HANDLER FOR 1105, 1235 SET has_turn = NULL;
            SET has_turn = GET_LOCK(@holdfast_turnstile, 0);
        END;
        IF NOT has_turn AND (LOCATE(digest, spared) > 0) IS NOT TRUE THEN -- a holder that re-enters need not pause
            CALL holdfast_await_name(digest, deadline, has_row);
        END IF;
        IF NOT has_row THEN
            INSERT INTO holdfast_guards VALUES (digest, LEFT(X'00', 0), 0, 0) ON DUPLICATE KEY UPDATE uses = uses;
            SET has_turn = IF(has_turn IS NULL, NULL, RELEASE_LOCK(@holdfast_turnstile));
        END IF;
    UNTIL next_digest > LENGTH(digests) END REPEAT;
    SET innodb_lock_wait_timeout = CAST(@holdfast_session_wait AS UNSIGNED), @holdfast_session_wait = NULL;

    REPEAT
        SET next_digest = next_digest - 33, digest = SUBSTR(digests, next_digest, 32), seen = NULL;
        SELECT uses INTO seen FROM holdfast_guards WHERE name = digest;
        SET written = (((seen >> 58) + 1) MOD 31) << 58 | ((CONNECTION_ID() ^ CRC32(CONCAT(@@hostname, @@port))) & 4294967295) << 26
                      | ((seen + IF(next_digest = 1, step, 1)) & 33554431);
        -- The highest id with the same fence and time refuses the last holder from a store, and admits all later ones.
        UPDATE holdfast_guards
        SET stamp = IF(LENGTH(stamp) = 0 OR LOCATE(stamp, spared) > 0, stamp, CONCAT(LEFT(stamp, 71), _binary'ffffffffffffffff')),
            used_s = UNIX_TIMESTAMP(), uses = written
        WHERE name = digest AND uses = seen;
        IF ROW_COUNT() <> 1 THEN
            SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1020;
        END IF;
    UNTIL next_digest = 1 END REPEAT;
END
----
-- Locks one name, or a JSON array of names, until the transaction ends. It appends their digests to @holdfast_passed, which
-- the caller must restore. Some clients put them there first, so it adds none twice, and never takes one there as proof of a lock.
CREATE PROCEDURE IF NOT EXISTS holdfast_lock(lock_names LONGTEXT CHARACTER SET utf8mb4, wait_ms BIGINT)
BEGIN
    DECLARE `X''1` INT;
    DECLARE passed LONGBLOB DEFAULT @holdfast_passed;
    DECLARE next_digest INT DEFAULT 1;
    DECLARE digests, added LONGBLOB;
    DECLARE written BIGINT;

    CALL holdfast_digests(lock_names, digests);
    CALL holdfast_lock_rows(digests, passed, wait_ms, 1, written);
    WHILE passed IS NOT NULL AND next_digest < LENGTH(digests) DO
        IF LOCATE(SUBSTR(digests, next_digest, 32), passed) = 0 THEN
            SET added = CONCAT_WS(_binary',', added, SUBSTR(digests, next_digest, 32));
        END IF;
        SET next_digest = next_digest + 33;
    END WHILE;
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
