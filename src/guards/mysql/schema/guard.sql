-- The guard. It writes the name's row, and so locks it until the transaction ends.

-- Raises the error for a stamp that the locked row has not admitted.
CREATE PROCEDURE IF NOT EXISTS holdfast_explain_stamp(mine VARBINARY(87))
BEGIN
    DECLARE highest VARBINARY(87);

    /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
    SELECT stamp INTO highest FROM holdfast_guards WHERE name = SUBSTR(mine, 5, 32) FOR UPDATE;
    IF highest > mine AND SUBSTR(highest, 58, 13) < SUBSTR(mine, 58, 13) THEN
        CALL holdfast_refuse('LK002', CONCAT('fences fell: if the store is restored or new, set epoch=',
            SUBSTR(highest, 38, 3) + 1, ' or more in its URL; see docs/operation/restore.md'));
    ELSEIF highest > mine THEN
        CALL holdfast_refuse('LK001', 'stale: a later holder of the lock has been here; acquire it again and start over');
    END IF;
    CALL holdfast_refuse('LK005', 'the grant is over 7 days old, or the clocks differ by over a day; acquire the lock again');
END
----
-- Guards one stamp, or several with commas between them. A refusal leaves the transaction open, except that MariaDB rolls
-- back for an old snapshot. It waits at most wait_ms for other transactions, rounded up to whole seconds. MySQL's shortest
-- wait is one. MariaDB's is none, except during pruning, which locks the rows of free names.
--
-- holdfast_begin puts a + before the stamps if @holdfast_snapshot is already set for this transaction.
-- A client puts a = there if it checks the holders since the snapshot itself: see src/guards/mysql/snapshots.md.
--
-- It signs the row with its connection, so that take-over can find the holder. The signature is in `uses`: from the
-- highest bit down, 5 bits count the signatures, 32 are the connection, and 1 tells of readers, and 25 count the guards. The server's
-- name is mixed in, so that a row which is being replicated names no connection here.
CREATE PROCEDURE IF NOT EXISTS holdfast_join(stamps LONGTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, wait_ms BIGINT)
COMMENT 'revision 03'
BEGIN
    DECLARE began DATETIME(3) DEFAULT UTC_TIMESTAMP(3);
    DECLARE own_wait BIGINT DEFAULT @@innodb_lock_wait_timeout;
    DECLARE signature BIGINT DEFAULT (CONNECTION_ID() ^ CRC32(CONCAT(@@hostname, @@port))) & 4294967295;
    DECLARE bytes LONGBLOB DEFAULT stamps; -- in a text, SUBSTR would count the characters for each stamp
    DECLARE next_stamp INT DEFAULT 1;
    DECLARE EXIT HANDLER FOR 1020 BEGIN SET innodb_lock_wait_timeout = own_wait; CALL holdfast_refuse_snapshot(); END;
    DECLARE EXIT HANDLER FOR 1205 BEGIN
        SET innodb_lock_wait_timeout = own_wait;
        SIGNAL SQLSTATE '45205' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT =
            'Lock wait timeout exceeded; take-over is on, but needs CALL holdfast_end_silent(...) outside this transaction';
    END;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET innodb_lock_wait_timeout = own_wait; RESIGNAL; END;

    IF LEFT(bytes, 1) = _binary'+' THEN
        SET next_stamp = 2;
    ELSEIF LEFT(bytes, 1) = _binary'=' THEN
        SET next_stamp = 2, @holdfast_snapshot = 'waived';
    ELSE
        CALL holdfast_probe(LENGTH(bytes) > 87);
    END IF;
    guarding: LOOP
        BEGIN
            DECLARE mine VARBINARY(88) DEFAULT SUBSTRING_INDEX(SUBSTR(bytes, next_stamp, 88), _binary',', 1);
            DECLARE digest VARBINARY(32) DEFAULT SUBSTR(mine, 5, 32);

            -- It parses each field and prints it again, because MySQL would compile a regular expression at each call.
            IF (LENGTH(mine) = 87 AND mine = CONCAT_WS('-', 'hs1', LOWER(HEX(UNHEX(digest))), LPAD(NULLIF(CONV(SUBSTR(mine, 38, 19), 10, 10), '0'), 19, '0'),
                                                       LPAD(CONV(SUBSTR(mine, 58, 13), 10, 10), 13, '0'), LOWER(HEX(UNHEX(RIGHT(mine, 16)))))) IS NOT TRUE THEN
                CALL holdfast_refuse('LK003', 'not a stamp: pass the text of hf_stamp(), lock.stamp or HOLDFAST_STAMP');
            END IF;
            -- This locks the row and leaves it unchanged. FOR UPDATE would lock the gap of a missing row, and so other names.
            SET innodb_lock_wait_timeout = CAST(IF(wait_ms > 0, LEAST(CEIL(wait_ms / 1000), 100000000),
                                                   1 /*M! - IS_FREE_LOCK(CONCAT('holdfast_prune_', CRC32(DATABASE()))) */) AS UNSIGNED);
            /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
            INSERT INTO holdfast_guards VALUES (digest, LEFT(X'00', 0), 0, 0) ON DUPLICATE KEY UPDATE uses = uses;
            IF (@holdfast_snapshot = 'none') IS NOT TRUE THEN
                BEGIN
                    DECLARE newest BIGINT;
                    /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
                    SELECT IF(stamp > mine, NULL, uses) INTO newest FROM holdfast_guards WHERE name = digest FOR UPDATE;
                    IF newest IS NULL THEN -- this refusal keeps the transaction, so it comes first
                        CALL holdfast_explain_stamp(mine);
                    ELSEIF @holdfast_snapshot = 'waived' THEN -- a snapshot shows each row that its own transaction has changed
                        /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
                        UPDATE holdfast_guards SET used_s = used_s + 1 WHERE name = digest;
                        IF newest & 33554432 THEN
                            CALL holdfast_check_readers(digest);
                        END IF;
                    ELSEIF newest & 33554432 OR /*M! FALSE AND */ newest >> 26 & 4294967295 <> signature AND newest > 0 THEN
                        CALL holdfast_check_snapshot(digest, newest, began, wait_ms);
                    END IF;
                END;
            END IF;
            -- It admits the same stamp, or a higher one that is recent. MariaDB pays for each mention of a variable here.
            /*M! SET STATEMENT innodb_snapshot_isolation = ON FOR */
            UPDATE holdfast_guards
            SET stamp = mine, used_s = UNIX_TIMESTAMP(),
                uses = (((uses >> 58) + 1) MOD 31) << 58 | signature << 26 | uses & 33554432 | ((uses + 1) & 33554431)
            WHERE name = digest AND STRCMP(mine, stamp) IN (0, UNIX_TIMESTAMP() - SUBSTR(mine, 58, 10) BETWEEN -86400 AND 604799);
            IF ROW_COUNT() <> 1 THEN
                CALL holdfast_explain_stamp(mine);
            END IF;
        END;
        IF next_stamp + 87 > LENGTH(bytes) THEN
            LEAVE guarding;
        END IF;
        -- A stamp has 87 characters, and then its comma.
        SET next_stamp = next_stamp + 88, wait_ms = wait_ms - TIMESTAMPDIFF(MICROSECOND, began, UTC_TIMESTAMP(3)) DIV 1000, began = UTC_TIMESTAMP(3);
    END LOOP;
    SET innodb_lock_wait_timeout = own_wait;
END
----
-- The same for the first statement of a transaction. After a refusal, a caller that ignores the error cannot write.
CREATE PROCEDURE IF NOT EXISTS holdfast_guard(stamps LONGTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin)
COMMENT 'revision 03'
BEGIN
    DECLARE EXIT HANDLER FOR 31004 RESIGNAL;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK AND NO CHAIN NO RELEASE; START TRANSACTION READ ONLY; RESIGNAL; END;

    CALL holdfast_join(stamps, 1000 * @@innodb_lock_wait_timeout);
END
