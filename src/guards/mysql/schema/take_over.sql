-- Take-over: its setting, and how a waiter ends a silent holder.

-- The setting of take-over. 0 is the default: 5 seconds for the holder of a store's lock, whose loss a higher fence proves,
-- and no take-over from the holder of a transaction lock, which may be healthy.
CREATE PROCEDURE IF NOT EXISTS holdfast_silence(OUT silence_s INT)
COMMENT 'revision 03'
BEGIN
    DECLARE EXIT HANDLER FOR 1142, 1146 SET silence_s = 0;
    SELECT COALESCE(MAX(seconds), 0) INTO silence_s FROM holdfast_take_over;
    SET @holdfast_snapshot = 'possible'; -- without the table, nothing was read
END
----
-- Raises the error for a transaction lock whose wait has ended. It reads no row, and so does not fix the transaction's snapshot.
CREATE PROCEDURE IF NOT EXISTS holdfast_refuse_timeout()
BEGIN
    DECLARE is_on BOOLEAN;
    DECLARE EXIT HANDLER FOR 1142, 1146
        SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = 'Lock wait timeout exceeded; another transaction has the lock';

    SELECT COUNT(*) INTO is_on FROM holdfast_take_over WHERE FALSE;
    SIGNAL SQLSTATE '45205' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT =
        'Lock wait timeout exceeded; take-over is on, but needs CALL holdfast_end_silent(...) outside this transaction';
END
----
-- Lets a waiter end any holder that has been silent for this many seconds, also that of a transaction lock.
CREATE PROCEDURE IF NOT EXISTS holdfast_take_over(silence_s DOUBLE)
SQL SECURITY INVOKER
COMMENT 'revision 02'
BEGIN
    DECLARE present_s INT;
    DECLARE own_wait BIGINT DEFAULT @@lock_wait_timeout;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET lock_wait_timeout = own_wait; RESIGNAL; END;

    IF (silence_s BETWEEN 0 AND 86400 AND silence_s = ROUND(silence_s)) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass the silence in whole seconds, from 1 to 86400, or 0 for the default');
    END IF;
    CALL holdfast_silence(present_s);
    IF silence_s = 0 AND present_s > 0 THEN
        DELETE FROM holdfast_take_over WHERE id = 1;
        BEGIN
            DECLARE CONTINUE HANDLER FOR 1205 BEGIN END; -- a transaction has the table in use, but an empty one means the default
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
-- Ends silent holders, with the rights of its caller. For a stamp in the list, those are the holders with a lower fence. For
-- a digest, it is the holder of that transaction lock. @holdfast_ended then says what it has ended, or is NULL, and
-- @holdfast_obstacle says why it has spared a transaction. For digests, both are NULL unless there is a setting.
CREATE PROCEDURE IF NOT EXISTS holdfast_end_silent(wanted LONGBLOB)
SQL SECURITY INVOKER
COMMENT 'revision 02'
BEGIN
    DECLARE width INT DEFAULT IF(LEFT(wanted, 4) = 'hs1-', 88, 33);
    DECLARE next_item INT DEFAULT 1;
    DECLARE digest VARBINARY(32);
    DECLARE silence_s, silent_s, first_read, pending, second_read, blocker BIGINT;
    DECLARE address VARCHAR(40) CHARACTER SET utf8mb4;
    DECLARE ends_transaction_locks BOOLEAN;
    DECLARE EXIT HANDLER FOR 1142, 1143, 1370 BEGIN
        ROLLBACK AND NO CHAIN NO RELEASE;
        SET @holdfast_ended = NULL, @holdfast_obstacle = 'this account lacks SELECT on holdfast_guards, or EXECUTE on holdfast_silence';
    END;
    DECLARE EXIT HANDLER FOR 1568 CALL holdfast_refuse('LK003', 'call holdfast_end_silent outside a transaction');

    IF ((LENGTH(wanted) + 1) MOD width = 0) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'not a stamp: pass stamps, or the digests of transaction locks, with commas between them');
    END IF;
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    START TRANSACTION;
    CALL holdfast_silence(silence_s);
    ROLLBACK AND NO CHAIN NO RELEASE;
    SET ends_transaction_locks = silence_s > 0, silence_s = IF(silence_s = 0 AND width = 88, 5, silence_s);
    SET @holdfast_ended = NULL, @holdfast_obstacle = CASE
        WHEN width = 88 THEN CONCAT('it has found no earlier holder ', IF(ends_transaction_locks, 'that has signed its guard', 'of a lock from a store'))
        WHEN ends_transaction_locks THEN 'the holder has the name from a store, or from a call that failed or was undone' END;
    WHILE silence_s > 0 AND next_item < LENGTH(wanted) DO
        -- It reads the committed row twice, because a commit between two reads would look like an open transaction.
        SET digest = SUBSTR(wanted, next_item + IF(width = 88, 4, 0), 32);
        SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        START TRANSACTION;
        SELECT COALESCE(MAX(uses), 0) INTO first_read FROM holdfast_guards WHERE name = digest;
        ROLLBACK AND NO CHAIN NO RELEASE;
        SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED;
        START TRANSACTION;
        SELECT MAX(uses) INTO pending FROM holdfast_guards WHERE name = digest
            AND IF(LENGTH(stamp) = 0 OR SUBSTR(stamp, 72) = _binary'ffffffffffffffff', ends_transaction_locks, width = 88)
            AND (width = 33 OR LEFT(stamp, 56) < SUBSTR(wanted, next_item, 56) AND uses >> 58 <> first_read >> 58);
        ROLLBACK AND NO CHAIN NO RELEASE;
        SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        START TRANSACTION;
        SELECT COALESCE(MAX(uses), 0) INTO second_read FROM holdfast_guards WHERE name = digest;
        SET blocker = ((pending >> 26) ^ CRC32(CONCAT(@@hostname, @@port))) & 4294967295, next_item = next_item + width;
        IF first_read = second_read AND pending <> first_read THEN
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
                    SET @holdfast_ended = CONCAT('take-over has ended connection ', blocker, ' (', address, '), ',
                                                 IF(width = 88, 'an earlier', 'a'), ' holder that was silent for ', silent_s, ' s');
                ELSE
                    SET @holdfast_obstacle = CONCAT('connection ', blocker, ' has not yet been silent for ', silence_s, ' s');
                END IF;
            END;
        END IF;
        ROLLBACK AND NO CHAIN NO RELEASE;
    END WHILE;
END
