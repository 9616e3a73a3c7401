-- Take-over: its setting, and how a waiter ends a silent holder.

-- The setting of take-over, or 0 if that is off.
CREATE PROCEDURE IF NOT EXISTS holdfast_silence(OUT silence_s INT)
BEGIN
    DECLARE EXIT HANDLER FOR 1142, 1146 SET silence_s = 0;
    SELECT COALESCE(MAX(seconds), 0) INTO silence_s FROM holdfast_take_over;
END
----
-- Whether the table of take-over exists. Unlike holdfast_silence, it reads no row, and so does not fix the transaction's snapshot.
CREATE PROCEDURE IF NOT EXISTS holdfast_takes_over(OUT is_on BOOLEAN)
BEGIN
    DECLARE EXIT HANDLER FOR 1142, 1146 SET is_on = FALSE;
    SELECT COUNT(*) = 0 INTO is_on FROM holdfast_take_over WHERE FALSE;
END
----
-- Lets a later holder end a transaction that has been silent for this many seconds. 0 turns that off.
CREATE PROCEDURE IF NOT EXISTS holdfast_take_over(silence_s DOUBLE)
SQL SECURITY INVOKER
BEGIN
    DECLARE `X''` INT;
    DECLARE present_s INT;
    DECLARE own_wait BIGINT DEFAULT @@lock_wait_timeout;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET lock_wait_timeout = own_wait; RESIGNAL; END;

    IF (silence_s BETWEEN 0 AND 86400 AND silence_s = ROUND(silence_s)) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass the silence in whole seconds, from 1 to 86400, or 0 to turn take-over off');
    END IF;
    CALL holdfast_silence(present_s);
    IF silence_s = 0 AND present_s > 0 THEN
        DELETE FROM holdfast_take_over WHERE id = 1;
        BEGIN
            DECLARE CONTINUE HANDLER FOR 1205 BEGIN END; -- a transaction has the table in use, but an empty one ends nothing
            SET lock_wait_timeout = 2;
            DROP TABLE IF EXISTS holdfast_take_over;
            SET lock_wait_timeout = own_wait;
        END;
    ELSEIF silence_s <> present_s THEN
        IF present_s = 0 THEN
            CREATE TABLE IF NOT EXISTS holdfast_take_over (id INT PRIMARY KEY, seconds INT NOT NULL) ENGINE = InnoDB;
        END IF;
        INSERT INTO holdfast_take_over VALUES (1, silence_s) ON DUPLICATE KEY UPDATE seconds = silence_s;
        CALL holdfast_silence(present_s);
    END IF;
    COMMIT;
    IF silence_s > 0 AND present_s = 0 THEN
        CALL holdfast_refuse('LK003', 'grant SELECT on the table holdfast_take_over to the account that has created the procedures');
    END IF;
END
----
-- The connection whose open transaction has signed this name's row with a lower fence, or NULL. It reads the committed
-- row twice, because a commit between two reads would look like an open transaction.
CREATE PROCEDURE IF NOT EXISTS holdfast_earlier_holder(mine VARBINARY(87), OUT blocker BIGINT)
BEGIN
    DECLARE digest VARBINARY(32) DEFAULT SUBSTR(mine, 5, 32);
    DECLARE first_read, pending, second_read BIGINT;

    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    START TRANSACTION;
    SELECT COALESCE(MAX(uses), 0) INTO first_read FROM holdfast_guards WHERE name = digest;
    ROLLBACK AND NO CHAIN NO RELEASE;
    SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED;
    START TRANSACTION;
    SELECT MAX(uses) INTO pending FROM holdfast_guards WHERE name = digest AND LEFT(stamp, 56) < LEFT(mine, 56);
    ROLLBACK AND NO CHAIN NO RELEASE;
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    START TRANSACTION;
    SELECT COALESCE(MAX(uses), 0) INTO second_read FROM holdfast_guards WHERE name = digest;
    ROLLBACK AND NO CHAIN NO RELEASE;
    SET blocker = IF(first_read = second_read AND (pending >> 58) <> (first_read >> 58),
                     ((pending >> 26) ^ CRC32(CONCAT(@@hostname, @@port))) & 4294967295, NULL);
END
----
-- Ends the silent transactions of earlier holders of these stamps, with the rights of its caller. @holdfast_ended then
-- says what it has ended, or is NULL. @holdfast_obstacle says why it has spared a transaction.
CREATE PROCEDURE IF NOT EXISTS holdfast_end_silent(stamps LONGBLOB)
SQL SECURITY INVOKER
BEGIN
    DECLARE next_stamp INT DEFAULT 1;
    DECLARE silence_s, silent_s, blocker BIGINT;
    DECLARE address VARCHAR(40) CHARACTER SET utf8mb4;
    DECLARE EXIT HANDLER FOR 1568 CALL holdfast_refuse('LK003', 'call holdfast_end_silent outside a transaction');

    IF (LENGTH(stamps) MOD 88 = 87 AND LEFT(stamps, 4) = 'hs1-') IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'not a stamp: pass the text of hf_stamp(), lock.stamp or HOLDFAST_STAMP');
    END IF;
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    START TRANSACTION;
    CALL holdfast_silence(silence_s);
    ROLLBACK AND NO CHAIN NO RELEASE;
    SET @holdfast_ended = NULL, @holdfast_obstacle = 'it has found no earlier holder that has signed its guard';
    WHILE silence_s > 0 AND next_stamp < LENGTH(stamps) DO
        CALL holdfast_earlier_holder(SUBSTR(stamps, next_stamp, 87), blocker);
        SET next_stamp = next_stamp + 88;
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
                    SET @holdfast_ended = CONCAT('take-over has ended connection ', blocker, ' (', address, '), an earlier holder that was silent for ', silent_s, ' s');
                ELSE
                    SET @holdfast_obstacle = CONCAT('connection ', blocker, ' has not yet been silent for ', silence_s, ' s');
                END IF;
            END;
            ROLLBACK AND NO CHAIN NO RELEASE;
        END IF;
    END WHILE;
END
