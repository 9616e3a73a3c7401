-- Finds old rows without locks, and deletes them by key. It passes over rows that are in use, because during a wait it
-- would keep the other rows and gaps of its batch locked. A DELETE cannot do that by itself.
CREATE PROCEDURE IF NOT EXISTS holdfast_prune()
COMMENT 'revision 01'
BEGIN
    DECLARE unused_since BIGINT DEFAULT UNIX_TIMESTAMP() - 8 * 86400;
    DECLARE own_wait BIGINT DEFAULT @@innodb_lock_wait_timeout;
    DECLARE batch_ends DATETIME(3);
    DECLARE is_mark BOOLEAN;
    DECLARE old_name VARBINARY(2048) DEFAULT '-';
    DECLARE old_rows CURSOR FOR
        SELECT FALSE, name FROM holdfast_guards WHERE used_s < unused_since
        UNION ALL SELECT TRUE, name FROM holdfast_done WHERE expires_at < UTC_TIMESTAMP(3);
    DECLARE EXIT HANDLER FOR NOT FOUND BEGIN
        SET innodb_lock_wait_timeout = own_wait;
        DEALLOCATE PREPARE holdfast_try_guard;
        DEALLOCATE PREPARE holdfast_try_mark;
        COMMIT AND NO CHAIN NO RELEASE;
    END;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET innodb_lock_wait_timeout = own_wait; ROLLBACK AND NO CHAIN NO RELEASE; RESIGNAL; END;

    -- This fails inside a transaction, whose work the batches would otherwise commit.
    BEGIN
        DECLARE EXIT HANDLER FOR 1568 CALL holdfast_refuse('LK003', 'call holdfast_prune outside a transaction');
        SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;
    END;
    START TRANSACTION;
    -- Debezium cannot parse SKIP LOCKED, so it is in a text. On MariaDB, it fails the transaction if the timeout is 0.
    SET @holdfast_old_name = old_name, innodb_lock_wait_timeout = 1;
    PREPARE holdfast_try_guard FROM
        'SELECT COUNT(*) INTO @holdfast_is_free FROM holdfast_guards WHERE name = @holdfast_old_name FOR UPDATE SKIP LOCKED';
    PREPARE holdfast_try_mark FROM
        'SELECT COUNT(*) INTO @holdfast_is_free FROM holdfast_done WHERE name = @holdfast_old_name FOR UPDATE SKIP LOCKED';
    OPEN old_rows;
    LOOP
        COMMIT AND NO CHAIN NO RELEASE;
        SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; -- a binary log of statements allows no lower level
        START TRANSACTION;
        SET batch_ends = UTC_TIMESTAMP(3) + INTERVAL 20000 MICROSECOND;
        BEGIN
            DECLARE EXIT HANDLER FOR 1020 BEGIN END; -- MariaDB may undo the batch if a row has just been used
            REPEAT
                FETCH old_rows INTO is_mark, old_name;
                SET @holdfast_old_name = old_name;
                IF is_mark THEN
                    EXECUTE holdfast_try_mark;
                ELSE
                    EXECUTE holdfast_try_guard;
                END IF;
                IF @holdfast_is_free AND is_mark THEN
                    DELETE FROM holdfast_done WHERE name = old_name AND expires_at < UTC_TIMESTAMP(3);
                ELSEIF @holdfast_is_free THEN
                    DELETE FROM holdfast_guards WHERE name = old_name AND used_s < unused_since;
                END IF;
            UNTIL UTC_TIMESTAMP(3) >= batch_ends END REPEAT;
        END;
    END LOOP;
END
