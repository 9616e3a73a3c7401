-- Pruning. A named lock lets only one batch run at a time. It also tells MariaDB's guards that a row may be locked although
-- its name is free.

-- Looks at the next 500 rows after `place`, deletes the old ones, and moves `place` on. At the table's end, `place` becomes
-- empty. It stops after 10 ms, but not before 100 rows, so that a busy server keeps up. The caller has no transaction.
--
-- It finds old rows without locks, and deletes them by key. It passes over rows that are in use, because during a wait it
-- would keep the other rows and gaps of its batch locked. A DELETE cannot do that by itself.
CREATE PROCEDURE IF NOT EXISTS holdfast_prune_batch(of_marks BOOLEAN, INOUT place VARBINARY(2048))
BEGIN
    DECLARE unused_since BIGINT DEFAULT UNIX_TIMESTAMP() - 8 * 86400;
    DECLARE batch_ends DATETIME(3);
    DECLARE tried INT DEFAULT 0;
    DECLARE last_name VARBINARY(2048);
    DECLARE old_rows CURSOR FOR
        SELECT name FROM holdfast_guards WHERE NOT of_marks AND name > place AND name <= COALESCE(last_name, X'ff') AND used_s < unused_since
        UNION ALL
        SELECT name FROM holdfast_done WHERE of_marks AND name > place AND (name <= last_name OR last_name IS NULL) AND expires_at < UTC_TIMESTAMP(3)
        ORDER BY name;

    SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; -- a binary log of statements allows no lower level
    START TRANSACTION;
    IF of_marks THEN
        SELECT MAX(name) INTO last_name FROM (SELECT name FROM holdfast_done WHERE name > place ORDER BY name LIMIT 499, 1) last_row;
    ELSE
        SELECT MAX(name) INTO last_name FROM (SELECT name FROM holdfast_guards WHERE name > place ORDER BY name LIMIT 499, 1) last_row;
    END IF;
    -- Debezium cannot parse SKIP LOCKED, so it is in a text.
    SET @holdfast_try = CONCAT('SELECT COUNT(*) INTO @holdfast_is_free FROM holdfast_', IF(of_marks, 'done', 'guards'),
                               ' WHERE name = @holdfast_old_name FOR UPDATE SKIP LOCKED'), @holdfast_old_name = place;
    PREPARE holdfast_try FROM @holdfast_try;
    BEGIN
        DECLARE EXIT HANDLER FOR NOT FOUND SET place = COALESCE(last_name, LEFT(X'00', 0));
        DECLARE EXIT HANDLER FOR 1020 BEGIN END; -- MariaDB may undo the batch if a row has just been used
        OPEN old_rows;
        SET batch_ends = UTC_TIMESTAMP(3) + INTERVAL 10000 MICROSECOND;
        REPEAT
            FETCH old_rows INTO place;
            SET @holdfast_old_name = place, tried = tried + 1;
            EXECUTE holdfast_try;
            IF @holdfast_is_free AND of_marks THEN
                DELETE FROM holdfast_done WHERE name = place AND expires_at < UTC_TIMESTAMP(3);
            ELSEIF @holdfast_is_free THEN
                DELETE FROM holdfast_guards WHERE name = place AND used_s < unused_since;
            END IF;
        UNTIL tried >= 100 AND UTC_TIMESTAMP(3) >= batch_ends END REPEAT;
    END;
    DEALLOCATE PREPARE holdfast_try;
    COMMIT AND NO CHAIN NO RELEASE;
END
----
-- Prunes both tables whole, or else one batch of each. That batch follows the last one, whose places are in a row of
-- holdfast_done. Small tables need no such row.
CREATE PROCEDURE IF NOT EXISTS holdfast_prune_tables(is_whole BOOLEAN)
pruning: BEGIN
    DECLARE turn VARCHAR(64) CHARACTER SET utf8mb4 DEFAULT CONCAT('holdfast_prune_', CRC32(DATABASE()));
    DECLARE own_wait BIGINT DEFAULT @@innodb_lock_wait_timeout;
    DECLARE own_table_wait BIGINT DEFAULT @@lock_wait_timeout;
    DECLARE in_guards, in_marks VARBINARY(2048) DEFAULT LEFT(X'00', 0);
    DECLARE has_places, has_turn BOOLEAN;
    DECLARE CONTINUE HANDLER FOR 1105, 1235 BEGIN END; -- Galera may refuse named locks
    DECLARE EXIT HANDLER FOR 1568 CALL holdfast_refuse('LK003', 'prune outside a transaction');

    SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; -- it fails inside a transaction, whose work the batches would commit
    ROLLBACK AND NO CHAIN NO RELEASE;
    SET has_turn = GET_LOCK(turn, is_whole);
    IF NOT has_turn AND NOT is_whole THEN
        LEAVE pruning;
    END IF;
    BEGIN
        DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN
            SET innodb_lock_wait_timeout = own_wait, lock_wait_timeout = own_table_wait;
            ROLLBACK AND NO CHAIN NO RELEASE;
            WHILE has_turn DO SET has_turn = RELEASE_LOCK(turn); END WHILE;
            RESIGNAL;
        END;
        SET innodb_lock_wait_timeout = 1; -- with 0, SKIP LOCKED fails the transaction on MariaDB
        IF is_whole THEN
            REPEAT CALL holdfast_prune_batch(FALSE, in_guards); UNTIL LENGTH(in_guards) = 0 END REPEAT;
            REPEAT CALL holdfast_prune_batch(TRUE, in_marks); UNTIL LENGTH(in_marks) = 0 END REPEAT;
        ELSE
            SET lock_wait_timeout = 1 /*M! - 1 */;
            SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;
            START TRANSACTION;
            SELECT COUNT(*), COALESCE(MAX(request), in_guards), COALESCE(MAX(result), in_marks) INTO has_places, in_guards, in_marks
            FROM holdfast_done WHERE name = _binary'#holdfast-sweep';
            ROLLBACK AND NO CHAIN NO RELEASE;
            CALL holdfast_prune_batch(FALSE, in_guards);
            CALL holdfast_prune_batch(TRUE, in_marks);
            SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;
            START TRANSACTION;
            IF LENGTH(in_guards) + LENGTH(in_marks) > 0 THEN
                INSERT INTO holdfast_done VALUES (_binary'#holdfast-sweep', in_guards, in_marks, 0, '9999-01-01')
                ON DUPLICATE KEY UPDATE request = in_guards, result = in_marks;
            ELSEIF has_places THEN
                DELETE FROM holdfast_done WHERE name = _binary'#holdfast-sweep';
            END IF;
            COMMIT AND NO CHAIN NO RELEASE;
        END IF;
    END;
    SET innodb_lock_wait_timeout = own_wait, lock_wait_timeout = own_table_wait;
    WHILE has_turn DO SET has_turn = RELEASE_LOCK(turn); END WHILE; -- an interrupted call may have left it too
END
----
-- Clients call this now and then, outside a transaction.
CREATE PROCEDURE IF NOT EXISTS holdfast_sweep()
BEGIN
    CALL holdfast_prune_tables(FALSE);
END
----
CREATE PROCEDURE IF NOT EXISTS holdfast_prune()
COMMENT 'revision 02'
BEGIN
    CALL holdfast_prune_tables(TRUE);
END
