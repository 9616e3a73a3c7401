-- Code generated from src/guards/mysql/schema.sql by "go generate". DO NOT EDIT.
-- Holdfast's guards for MySQL and MariaDB: see holdfast-guards(7).
-- LEFT(X'00', 0) is an empty text. MariaDB has a mode in which the plain literal is NULL, and Debezium rejects the hexadecimal one.
--
-- MySQL locks a procedure before it sees that it exists, and has no other way to create one on a condition. That lock
-- waits for the transactions that have called the procedure, and blocks new calls. So installers leave out what is current.
-- Programs may run during an upgrade, so each procedure comes after those that it calls.

-- A script can neither leave a statement out nor repeat it. So it first calls this procedure, which must stay the first
-- of the schema. It waits for a moment in which no transaction uses the table. New transactions queue behind that wait, so
-- it waits in short turns, and lets them pass in between. A session with a lock_wait_timeout of its own takes no turns.
--
-- An older server quotes the remark after the name in its syntax error.
CREATE PROCEDURE IF NOT EXISTS holdfast_await_table /* needs MySQL 8.0.29 or later */ (target VARCHAR(64) CHARACTER SET utf8mb4)
SQL SECURITY INVOKER
BEGIN
    DECLARE own_wait BIGINT DEFAULT @@lock_wait_timeout;
    DECLARE quoted VARCHAR(130) CHARACTER SET utf8mb4 DEFAULT CONCAT('`', REPLACE(target, '`', '``'), '`');
    DECLARE message VARCHAR(128) CHARACTER SET utf8mb4 DEFAULT
        CONCAT('Lock wait timeout exceeded; an open transaction uses ', LEFT(target, 47), '; end it, or try again later');
    -- Several scripts share their pauses through this lock, or one's turn would fill another's pause.
    DECLARE turns VARCHAR(64) CHARACTER SET utf8mb4 DEFAULT CONCAT('holdfast_turns_', CRC32(DATABASE()));
    DECLARE began_s BIGINT DEFAULT UNIX_TIMESTAMP();
    DECLARE turn_s, has_turn, is_interrupted INT;
    DECLARE paused_at DATETIME(3);
    DECLARE must_wait BOOLEAN DEFAULT target IS NOT NULL AND own_wait = @@global.lock_wait_timeout;

    -- On Galera, a RENAME would not wait for the transactions, but end them.
    BEGIN
        DECLARE EXIT HANDLER FOR 1193 BEGIN END;
        PREPARE holdfast_turn FROM 'SELECT @@wsrep_on INTO @holdfast_is_galera';
        EXECUTE holdfast_turn;
        SET must_wait = must_wait AND NOT @holdfast_is_galera;
    END;
    -- A procedure may not use LOCK TABLES. This statement locks the table too, and then fails because the name is taken.
    SET @holdfast_turn = CONCAT('RENAME TABLE ', quoted, ' TO ', quoted);
    WHILE must_wait DO
        SET has_turn = GET_LOCK(turns, 1), is_interrupted = has_turn IS NULL;
        IF has_turn THEN
            SET turn_s = 1 + (UNIX_TIMESTAMP() - began_s) DIV 15, must_wait = FALSE;
            SET lock_wait_timeout = turn_s;
            BEGIN
                DECLARE EXIT HANDLER FOR 1205, 1213 SET must_wait = TRUE;
                DECLARE EXIT HANDLER FOR 1317 SET is_interrupted = TRUE;
                DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN END; -- also if the table or a right is missing
                PREPARE holdfast_turn FROM @holdfast_turn;
                EXECUTE holdfast_turn;
            END;
            SET lock_wait_timeout = own_wait;
            IF must_wait THEN
                -- Only in a DO does an interrupted SLEEP let the procedure go on, and release its lock.
                SET paused_at = UTC_TIMESTAMP(3);
                DO SLEEP(3 * turn_s + 0.05);
                SET is_interrupted = UTC_TIMESTAMP(3) < paused_at + INTERVAL 3 * turn_s SECOND;
            END IF;
            DO RELEASE_LOCK(turns);
        END IF;
        IF is_interrupted THEN
            SIGNAL SQLSTATE '70100' SET MYSQL_ERRNO = 1317, MESSAGE_TEXT = 'Query execution was interrupted';
        ELSEIF must_wait AND UNIX_TIMESTAMP() - began_s >= LEAST(own_wait, 60) THEN
            SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = message;
        END IF;
    END WHILE;
END
----
-- The tables, and the checks of an installation.

-- Fails if the tables were dropped, unless the table holdfast_afresh allows new ones. Once they exist, it drops that table.
-- The last call gets the list of existing.sql. It also fails for an outdated procedure, and for a missing definer: a dump
-- names the account that has created the procedures, which another server may lack. Finally it prunes a little.
CREATE PROCEDURE IF NOT EXISTS holdfast_check_schema(existing TEXT CHARACTER SET ascii)
SQL SECURITY INVOKER
COMMENT 'revision 02'
BEGIN
    DECLARE was_installed, is_afresh, has_tables BOOLEAN;
    DECLARE message VARCHAR(128) CHARACTER SET utf8mb4;
    DECLARE EXIT HANDLER FOR 1146 SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 31014, MESSAGE_TEXT =
        'holdfast LK014: one of its tables was dropped; restore it, or start afresh: CREATE TABLE holdfast_afresh (id int PRIMARY KEY)';
    DECLARE CONTINUE HANDLER FOR 31003, 1370 BEGIN END; -- the trial has run, or is not granted
    DECLARE EXIT HANDLER FOR 1045, 1449 BEGIN
        SELECT LEFT(CONCAT('holdfast LK015: the DEFINER is missing; CREATE USER, and GRANT it rights on this database: ', r.definer), 128)
        INTO message FROM information_schema.routines r WHERE routine_schema = DATABASE() AND routine_name = 'holdfast_refuse';
        SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 31015, MESSAGE_TEXT = message;
    END;

    -- In this order, another installer's steps between the queries do no harm.
    SELECT COUNT(*) > 0 INTO was_installed FROM information_schema.routines
    WHERE routine_schema = DATABASE() AND routine_name = 'holdfast_refuse';
    SELECT COUNT(*) > 0 INTO is_afresh FROM information_schema.tables
    WHERE table_schema = DATABASE() AND table_name = 'holdfast_afresh';
    SELECT COUNT(*) = 2 INTO has_tables FROM information_schema.tables
    WHERE table_schema = DATABASE() AND table_name IN ('holdfast_guards', 'holdfast_done');

    IF is_afresh AND has_tables THEN
        DROP TABLE IF EXISTS holdfast_afresh;
    ELSEIF was_installed AND NOT is_afresh AND NOT has_tables THEN
        -- The catalog also lacks the tables that this account may not use. For those, this gives another error.
        SELECT COUNT(*) INTO has_tables FROM holdfast_guards, holdfast_done WHERE FALSE;
    END IF;
    IF existing IS NOT NULL THEN
        CALL holdfast_refuse('LK003', 'a trial');
    END IF;
    IF LOCATE('(', existing) THEN
        SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 31017, MESSAGE_TEXT =
            'holdfast LK017: some procedures are outdated; apply the script of: holdfast schema --guards --replace mysql';
    END IF;
    COMMIT; -- as the schema's other statements do, if autocommit is off
    IF existing IS NOT NULL THEN
        BEGIN
            DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN END;
            CALL holdfast_sweep();
        END;
    END IF;
END
----
CALL holdfast_check_schema(NULL)
----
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
-- How the other procedures refuse a call.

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
-- Rolls back, and begins a transaction in which a caller that ignores an error cannot write. In autocommit it does
-- nothing, since nobody would end that transaction.
CREATE PROCEDURE IF NOT EXISTS holdfast_abort()
COMMENT 'revision 02'
BEGIN
    DECLARE EXIT HANDLER FOR 31004 BEGIN END;
    DECLARE CONTINUE HANDLER FOR 1178 BEGIN END; -- MariaDB refuses savepoints in a transaction that has read an Aria table

    CALL holdfast_need_transaction();
    ROLLBACK AND NO CHAIN NO RELEASE;
    START TRANSACTION READ ONLY;
END
----
-- Refuses a transaction whose snapshot has missed a holder, without opening a snapshot. src/guards/mysql/snapshots.md has the design.
--
-- If a tool strips the comments that only one server runs, what is left must still refuse an old snapshot.

-- MySQL counts a rollback to a savepoint once for each engine that had a part in the transaction. NULL means that it does not tell.
CREATE PROCEDURE IF NOT EXISTS holdfast_count_rollbacks(OUT rollbacks BIGINT)
BEGIN
    DECLARE EXIT HANDLER FOR 1142, 1146, NOT FOUND BEGIN END;
    SELECT variable_value INTO rollbacks FROM performance_schema.session_status WHERE variable_name = 'Handler_savepoint_rollback';
END
----
-- Call it before a lock uses any table. It refuses autocommit, and sets @holdfast_snapshot to 'none' if the transaction has
-- none for certain, to 'unknown' if a rollback to holdfast_probe may close a snapshot that this call opens, or else to
-- 'possible'. Only MySQL says 'unknown'. If it `must_decide`, it takes longer instead.
CREATE PROCEDURE IF NOT EXISTS holdfast_probe(must_decide BOOLEAN)
probing: BEGIN
    DECLARE EXIT HANDLER FOR 1305 CALL holdfast_need_transaction();

    IF TRUE /*!80000 AND FALSE */ THEN
        SET @holdfast_snapshot = IF(TRUE /*M! AND @@in_transaction */, 'possible', 'none');
        IF @@autocommit /*M! AND NOT @@in_transaction */ THEN
            CALL holdfast_need_transaction();
        END IF;
        LEAVE probing;
    ELSEIF NOT @@autocommit THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 1227, 1766 BEGIN END; -- the assignment changes nothing, but fails after BEGIN or the use of a table
            SET /*!80000 session_track_gtids = @@session_track_gtids, */ @holdfast_snapshot = 'none';
            LEAVE probing;
        END;
    END IF;
    SAVEPOINT holdfast_probe;
    ROLLBACK TO holdfast_probe;
    SET @holdfast_snapshot = IF(must_decide, 'possible', 'unknown');
    IF must_decide THEN
        BEGIN
            DECLARE earlier, later BIGINT DEFAULT 0;
            CALL holdfast_count_rollbacks(earlier);
            IF earlier > 0 THEN
                ROLLBACK TO holdfast_probe;
                CALL holdfast_count_rollbacks(later);
            END IF;
            SET @holdfast_snapshot = IF(later = earlier, 'none', 'possible');
        END;
    END IF;
END
----
-- Fails with the error 1020 if the snapshot has missed a reader of a name whose row the caller has locked. shared_lock.sql
-- describes the rows. The read stops at the gate, and so locks no gap of another name.
CREATE PROCEDURE IF NOT EXISTS holdfast_check_readers(digest VARBINARY(32))
BEGIN
    DECLARE lowest VARBINARY(51) DEFAULT CONCAT(_binary'#holdfast-readers-', digest);
    DECLARE gate VARBINARY(51) DEFAULT CONCAT(lowest, _binary'~');
    DECLARE newest, seen BIGINT;

    /*M! SET STATEMENT innodb_snapshot_isolation = ON FOR */
    SELECT SUM(CRC32(CONCAT(name, keep_ms, expires_at))) INTO newest FROM holdfast_done FORCE INDEX (PRIMARY)
    WHERE name > lowest AND name < gate LOCK IN SHARE MODE;
    IF TRUE /*M! AND FALSE */ THEN
        SELECT SUM(CRC32(CONCAT(name, keep_ms, expires_at))) INTO seen FROM holdfast_done WHERE name > lowest AND name < gate;
        IF NOT (seen <=> newest) THEN
            SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1020;
        END IF;
    END IF;
END
----
-- On MySQL, fails with the error 1020 if the snapshot does not show a row that the caller has locked, and whose `uses` is `newest`.
-- On both servers, it does so if the snapshot has missed a reader.
-- It may free the row and lock it again, within what is left of the wait. The caller restores innodb_lock_wait_timeout.
--
-- A row that has had no holder, or that this connection has signed, needs no such check, unless its name has had readers.
CREATE PROCEDURE IF NOT EXISTS holdfast_check_snapshot(digest VARBINARY(32), INOUT newest BIGINT, began DATETIME(3), wait_ms BIGINT)
checking: BEGIN
    DECLARE seen BIGINT;

    IF @holdfast_snapshot = 'unknown' AND UTC_TIMESTAMP(3) > began + INTERVAL 1000 MICROSECOND THEN
        -- The caller has waited, and would lose its place in the queue below.
        CALL holdfast_count_rollbacks(seen);
        IF seen = 0 THEN
            LEAVE checking;
        END IF;
    END IF;
    IF newest & 33554432 THEN
        CALL holdfast_check_readers(digest);
    END IF;
    IF FALSE /*M! OR TRUE */ THEN
        LEAVE checking;
    END IF;
    SELECT MAX(uses) INTO seen FROM holdfast_guards WHERE name = digest;
    IF (seen = newest) IS NOT TRUE THEN
        SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1020;
    ELSEIF @holdfast_snapshot = 'unknown' THEN
        ROLLBACK TO holdfast_probe;
        SET wait_ms = wait_ms - TIMESTAMPDIFF(MICROSECOND, began, UTC_TIMESTAMP(3)) DIV 1000,
            innodb_lock_wait_timeout = CAST(IF(wait_ms > 0, LEAST(CEIL(wait_ms / 1000), 100000000), 1) AS UNSIGNED);
        INSERT INTO holdfast_guards VALUES (digest, LEFT(X'00', 0), 0, 0) ON DUPLICATE KEY UPDATE uses = uses;
        SELECT uses INTO newest FROM holdfast_guards WHERE name = digest FOR UPDATE;
    END IF;
END
----
-- Follows the error 1020. MariaDB has rolled back with that error, so the caller's later writes must not commit alone.
CREATE PROCEDURE IF NOT EXISTS holdfast_refuse_snapshot()
BEGIN
    IF FALSE /*M! OR NOT @@in_transaction */ THEN
        START TRANSACTION READ ONLY;
    END IF;
    CALL holdfast_refuse('LK008', 'the snapshot has missed a holder of the lock; take all locks first in one call, retry, or use READ COMMITTED');
END
----
-- An index for @holdfast_passed, the permission to write. The triggers of protected tables would otherwise search that
-- whole list for each row. What they do not find in the index, they still seek in the list.
--
-- The index is valid while @holdfast_is_indexed is true and the list is not NULL. @holdfast_index_0 to @holdfast_index_f
-- have the digests that begin with that digit, as bytes. Each call's share of a variable follows the call's tag.

-- Adds or removes a call's digests or stamps, which are sorted.
CREATE PROCEDURE IF NOT EXISTS holdfast_index(tag VARBINARY(32), items LONGBLOB, adds BOOLEAN)
BEGIN
    DECLARE digits VARBINARY(16) DEFAULT _binary'fedcba9876543210';
    DECLARE digit CHAR(1) CHARACTER SET ascii;
    DECLARE first_item INT;
    DECLARE EXIT HANDLER FOR 1461 SET @holdfast_is_indexed = NULL; -- the server allows no further prepared statement

    SET items = CONCAT(_binary',', REPLACE(REPLACE(items, _binary'hs1', LEFT(X'00', 0)), _binary'-', LEFT(X'00', 0)));
    REPEAT
        SET digit = LEFT(digits, 1), digits = SUBSTR(digits, 2), first_item = LOCATE(CONCAT(_binary',', digit), items);
        IF first_item OR @holdfast_is_indexed IS NULL THEN
            SET @holdfast_share = UNHEX(CONCAT(tag, REPLACE(SUBSTR(items, first_item), _binary',', LEFT(X'00', 0)))),
                items = IF(first_item, LEFT(items, first_item - 1), items),
                @holdfast_change = REPLACE(CASE WHEN @holdfast_is_indexed IS NULL THEN 'SET @part = @holdfast_share'
                                                WHEN adds THEN 'SET @part = CONCAT(@part, @holdfast_share)'
                                                ELSE 'SET @part = REPLACE(@part, @holdfast_share, LEFT(X''00'', 0))' END,
                                           '@part', CONCAT('@holdfast_index_', digit));
            PREPARE holdfast_change FROM @holdfast_change;
            EXECUTE holdfast_change;
            DEALLOCATE PREPARE holdfast_change;
        END IF;
    UNTIL LENGTH(digits) = 0 END REPEAT;
    SET @holdfast_is_indexed = TRUE, @holdfast_share = NULL;
END
----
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
----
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
----
-- The mark of a key, for holdfast_open and holdfast_begin.

-- Writes an open mark and gives 'run', or describes the mark that is there. The request of an open mark begins with
-- '#holdfast-open-' and the nonce. `job` is the mark's name. For a key that is not UTF-8, or has a NUL, that is its digest,
-- as on PostgreSQL, unless a stored mark has the key itself.
CREATE PROCEDURE IF NOT EXISTS holdfast_write_mark(nonce CHAR(32) CHARACTER SET ascii, hex_key LONGBLOB, digest LONGBLOB, span_ms BIGINT,
                                                   wait_ms BIGINT, OUT job VARBINARY(2048), OUT state LONGTEXT CHARACTER SET ascii)
COMMENT 'revision 03'
BEGIN
    DECLARE called_at DATETIME(3) DEFAULT UTC_TIMESTAMP(3);
    DECLARE own_wait BIGINT DEFAULT @@innodb_lock_wait_timeout;
    DECLARE open_request VARBINARY(255);
    DECLARE is_plain BOOLEAN DEFAULT FALSE;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN SET innodb_lock_wait_timeout = own_wait; RESIGNAL; END;

    IF (LENGTH(hex_key) BETWEEN 2 AND 4096 AND LENGTH(UNHEX(hex_key)) * 2 = LENGTH(hex_key) AND span_ms BETWEEN 1 AND 1e14
        AND (digest = '-' OR LENGTH(digest) BETWEEN 1 AND 128 AND UNHEX(digest) IS NOT NULL)) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass a key of 1 to 2048 bytes and a request, both in hexadecimal, and keep_ms from 1 to 10^14');
    END IF;
    -- In the UPDATE itself, this mix of character sets would stop a replica that replays statements.
    SET job = UNHEX(hex_key), digest = IF(digest = '-', LEFT(X'00', 0), LOWER(CONVERT(digest USING ascii))),
        open_request = CONCAT(_ascii'#holdfast-open-', nonce, digest);
    BEGIN
        DECLARE CONTINUE HANDLER FOR 1300, 1366, 1977, 3854 BEGIN END; -- the servers' errors for bytes that are not UTF-8
        SET is_plain = CAST(CONVERT(CONVERT(CONVERT(job USING utf8mb4) USING utf32) USING utf8mb4) AS BINARY) <=> job;
    END;
    SET innodb_lock_wait_timeout = CAST(IF(wait_ms > 0, LEAST(CEIL(wait_ms / 1000), 100000000),
                                           1 /*M! - IS_FREE_LOCK(CONCAT('holdfast_prune_', CRC32(DATABASE()))) */) AS UNSIGNED);
    IF is_plain AND LOCATE(X'00', job) THEN
        -- A plain read would open the snapshot, and a locking one would lock the gap of a missing row.
        /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
        INSERT INTO holdfast_done VALUES (job, open_request, NULL, 0, called_at) ON DUPLICATE KEY UPDATE keep_ms = keep_ms;
        /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
        DELETE FROM holdfast_done WHERE name = job AND request = open_request;
        SET is_plain = ROW_COUNT() = 0;
    END IF;
    IF is_plain IS NOT TRUE THEN
        SET job = CONCAT(_ascii'#holdfast-sha256-', CONVERT(SHA2(job, 256) USING ascii));
    END IF;

    /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
    INSERT INTO holdfast_done VALUES (job, LEFT(X'00', 0), NULL, 0, called_at) ON DUPLICATE KEY UPDATE keep_ms = keep_ms;
    SET innodb_lock_wait_timeout = own_wait;
    /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
    UPDATE holdfast_done
    SET request = open_request, result = LEFT(X'00', 0), keep_ms = span_ms,
        expires_at = UTC_TIMESTAMP(3) + INTERVAL span_ms * 1000 MICROSECOND
    WHERE name = job AND expires_at <= called_at;
    IF ROW_COUNT() = 1 THEN
        SET state = 'run';
    ELSE
        /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
        SELECT CASE WHEN LEFT(request, 15) = '#holdfast-open-' THEN 'unfinished'
                    WHEN request <> digest THEN 'mismatch'
                    WHEN result IS NULL THEN 'bare'
                    ELSE CONCAT('done:', LOWER(HEX(result))) END
        INTO state FROM holdfast_done WHERE name = job FOR UPDATE;
    END IF;
END
----
-- Scopes inside a transaction that the user has begun. A client that begins the transaction uses begin_end.sql.

-- A savepoint that a procedure sets outlives the call, and ends with the transaction. So it proves that a later call is
-- in the same transaction. Its name cannot be computed, so there are eight slots. `verb` is set, release or undo.
CREATE PROCEDURE IF NOT EXISTS holdfast_savepoint(verb VARCHAR(7) CHARACTER SET ascii, slot INT)
BEGIN
    IF verb = 'undo' THEN
        CASE slot
            WHEN 0 THEN ROLLBACK TO holdfast_s0; WHEN 1 THEN ROLLBACK TO holdfast_s1;
            WHEN 2 THEN ROLLBACK TO holdfast_s2; WHEN 3 THEN ROLLBACK TO holdfast_s3;
            WHEN 4 THEN ROLLBACK TO holdfast_s4; WHEN 5 THEN ROLLBACK TO holdfast_s5;
            WHEN 6 THEN ROLLBACK TO holdfast_s6; WHEN 7 THEN ROLLBACK TO holdfast_s7;
        END CASE;
    END IF;
    IF verb = 'set' THEN
        CASE slot
            WHEN 0 THEN SAVEPOINT holdfast_s0; WHEN 1 THEN SAVEPOINT holdfast_s1;
            WHEN 2 THEN SAVEPOINT holdfast_s2; WHEN 3 THEN SAVEPOINT holdfast_s3;
            WHEN 4 THEN SAVEPOINT holdfast_s4; WHEN 5 THEN SAVEPOINT holdfast_s5;
            WHEN 6 THEN SAVEPOINT holdfast_s6; WHEN 7 THEN SAVEPOINT holdfast_s7;
        END CASE;
    ELSE
        CASE slot
            WHEN 0 THEN RELEASE SAVEPOINT holdfast_s0; WHEN 1 THEN RELEASE SAVEPOINT holdfast_s1;
            WHEN 2 THEN RELEASE SAVEPOINT holdfast_s2; WHEN 3 THEN RELEASE SAVEPOINT holdfast_s3;
            WHEN 4 THEN RELEASE SAVEPOINT holdfast_s4; WHEN 5 THEN RELEASE SAVEPOINT holdfast_s5;
            WHEN 6 THEN RELEASE SAVEPOINT holdfast_s6; WHEN 7 THEN RELEASE SAVEPOINT holdfast_s7;
        END CASE;
    END IF;
END
----
-- Proves that this is still the transaction of holdfast_open, and its innermost scope, and completes the mark. '-'
-- stands for no result, which is stored as its tag.
CREATE PROCEDURE IF NOT EXISTS holdfast_close(nonce LONGTEXT CHARACTER SET ascii, hex_key LONGTEXT CHARACTER SET ascii,
                                              hex_result LONGTEXT CHARACTER SET ascii)
COMMENT 'revision 02'
BEGIN
    DECLARE flags INT DEFAULT ASCII(@holdfast_scopes);
    DECLARE undoes BOOLEAN DEFAULT hex_result <=> '#holdfast-undo';
    DECLARE is_same BOOLEAN DEFAULT SUBSTR(@holdfast_scopes, 2, 64) <=> CAST(CONVERT(SHA2(CONCAT(nonce, hex_key), 256) USING ascii) AS BINARY) AND flags;
    DECLARE prefix VARBINARY(255) DEFAULT CONCAT(_ascii'#holdfast-open-', LEFT(nonce, 32));
    DECLARE job VARBINARY(2048);
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN CALL holdfast_abort(); RESIGNAL; END;
    DECLARE CONTINUE HANDLER FOR 1305 SET is_same = FALSE;

    SET @holdfast_answer = NULL;
    IF is_same THEN
        SET @holdfast_scopes = SUBSTR(@holdfast_scopes, 66);
        IF flags & 8 THEN
            SET is_same = NOT undoes /*M! AND @@in_transaction */; -- the open mark is the rest of the proof
        ELSE
            CALL holdfast_savepoint(IF(undoes, 'undo', 'release'), flags MOD 8);
        END IF;
    END IF;
    IF is_same IS NOT TRUE THEN
        CALL holdfast_refuse('LK010', 'not the transaction that was opened: the work has committed it, rolled it back or shared its connection');
    END IF;
    IF hex_key <> '-' AND NOT undoes THEN
        IF hex_result = '-' THEN
            SET hex_result = CONCAT('1e', HEX(_ascii'holdfast:bytes'), '0a');
        ELSEIF (LENGTH(hex_result) > 0 AND LENGTH(UNHEX(hex_result)) * 2 = LENGTH(hex_result)) IS NOT TRUE THEN
            CALL holdfast_refuse('LK003', 'pass the result in hexadecimal, or - for none');
        END IF;
        SET job = UNHEX(hex_key);
        IF flags & 64 THEN -- in one expression with its digest, MySQL 9 would convert the key to ASCII
            SET job = CONCAT(_ascii'#holdfast-sha256-', CONVERT(SHA2(job, 256) USING ascii));
        END IF;
        UPDATE holdfast_done
        SET request = SUBSTR(request, 48), result = UNHEX(hex_result), expires_at = UTC_TIMESTAMP(3) + INTERVAL keep_ms * 1000 MICROSECOND
        WHERE name = job AND LEFT(request, 47) = prefix;
        IF ROW_COUNT() <> 1 THEN
            CALL holdfast_refuse('LK010', 'the work has changed or deleted its own mark; roll back');
        END IF;
    END IF;
    SET @holdfast_answer = IF(undoes, NULL, CONCAT(_ascii'hf1:', nonce, _ascii':closed'));
END
----
-- Rolls the work and the mark of a scope back, in a transaction that goes on. It fails if more than that was lost, as
-- after a deadlock, or if the work has committed.
CREATE PROCEDURE IF NOT EXISTS holdfast_undo(nonce LONGTEXT CHARACTER SET ascii, hex_key LONGTEXT CHARACTER SET ascii)
COMMENT 'revision 01'
BEGIN
    CALL holdfast_close(nonce, hex_key, '#holdfast-undo');
END
----
-- Guards the stamps, in the given order, and opens the key's mark; '-' stands for none. It sets @holdfast_answer to
-- 'hf1:NONCE:' and a state of holdfast_write_mark. Only 'run' opens a scope, which holdfast_close must close before the
-- commit. A refusal leaves the transaction as it was, unless the server has rolled that back.
--
-- @holdfast_scopes lists the open scopes, innermost first. Each has one byte of flags, and 64 digits of a hash. The low three
-- bits are its savepoint's slot. 8 means that it has no savepoint, and 64 that its mark is named by the key's digest.
CREATE PROCEDURE IF NOT EXISTS holdfast_open(nonce LONGTEXT CHARACTER SET ascii, stamps LONGTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
    hex_key LONGTEXT CHARACTER SET ascii, digest LONGTEXT CHARACTER SET ascii, span_ms BIGINT, wait_ms BIGINT)
COMMENT 'revision 03'
BEGIN
    DECLARE began DATETIME(3) DEFAULT UTC_TIMESTAMP(3);
    DECLARE slot INT DEFAULT (COALESCE(ASCII(@holdfast_scopes), 0) + 1) MOD 8;
    DECLARE job VARBINARY(2048);
    DECLARE state LONGTEXT CHARACTER SET ascii DEFAULT 'run';

    SET @holdfast_answer = NULL;
    IF @@autocommit /*M! AND NOT @@in_transaction */ THEN
        CALL holdfast_need_transaction();
    END IF;
    IF (LENGTH(nonce) = 32 AND UNHEX(nonce) IS NOT NULL AND LENGTH(stamps) > 0 AND LENGTH(hex_key) > 0 AND (stamps <> '-' OR hex_key <> '-')
        AND wait_ms >= 0) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass a nonce of 32 hexadecimal digits, stamps or a key, and a wait_ms of 0 or more');
    END IF;

    BEGIN
        -- MariaDB refuses savepoints after a read of an Aria table.
        DECLARE EXIT HANDLER FOR 1178 BEGIN IF hex_key = '-' THEN RESIGNAL; ELSE SET slot = slot + 8; END IF; END;
        CALL holdfast_savepoint('set', slot);
    END;
    BEGIN
        DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN
            IF slot < 8 THEN
                BEGIN
                    -- A deadlock has ended the transaction, or a timeout on a server that rolls back after one.
                    DECLARE CONTINUE HANDLER FOR 1305 BEGIN
                        IF @@innodb_rollback_on_timeout THEN
                            CALL holdfast_refuse('LK008', 'the server has rolled this transaction back while it waited for another; retry it');
                        END IF;
                    END;
                    CALL holdfast_savepoint('undo', slot);
                END;
            END IF;
            RESIGNAL;
        END;
        IF stamps <> '-' THEN
            CALL holdfast_join(stamps, wait_ms);
            SET wait_ms = wait_ms - TIMESTAMPDIFF(MICROSECOND, began, UTC_TIMESTAMP(3)) DIV 1000;
        END IF;
        IF hex_key <> '-' THEN
            CALL holdfast_write_mark(nonce, hex_key, digest, span_ms, wait_ms, job, state);
        END IF;
    END;

    IF state = 'run' THEN
        SET @holdfast_scopes = LEFT(CONCAT_WS(LEFT(X'00', 0), CHAR(IF(hex_key <> '-' AND job <> UNHEX(hex_key), 64, 48) + slot),
                                              CONVERT(SHA2(CONCAT(nonce, hex_key), 256) USING ascii), @holdfast_scopes), 8 * 65);
    ELSEIF slot < 8 THEN
        CALL holdfast_savepoint('release', slot);
    END IF;
    SET @holdfast_answer = CONCAT(_ascii'hf1:', nonce, _ascii':', state);
END
----
-- How a client learns whether its commit has succeeded.

-- Fails unless the transaction that has left this witness has committed. Call it in a transaction of its own, and roll
-- that back. It rolls back first, so that a transaction which is still open cannot confirm itself.
--
-- This server may lag behind the one that has committed. So it gives LK013 only if that is certain: in the session that
-- has left the witness, or after it has caught up and asked again.
CREATE PROCEDURE IF NOT EXISTS holdfast_confirm(nonce VARBINARY(255))
COMMENT 'revision 01'
BEGIN
    DECLARE witness VARBINARY(300) DEFAULT CONCAT(_binary'#holdfast-witness-', nonce);
    DECLARE is_certain BOOLEAN DEFAULT @holdfast_answer <=> CONCAT(_binary'hf1:', nonce, _binary':closed');
    DECLARE sources, witnesses INT DEFAULT 0;

    CALL holdfast_need_transaction();
    asking: LOOP
        BEGIN
            -- Galera may refuse to delete a witness that has only just arrived. That row still proves the commit, and expires later.
            DECLARE EXIT HANDLER FOR 1213 BEGIN
                START TRANSACTION READ ONLY;
                SELECT COUNT(*) INTO witnesses FROM holdfast_done WHERE name = witness LOCK IN SHARE MODE;
                IF witnesses = 0 THEN
                    RESIGNAL;
                END IF;
            END;
            ROLLBACK AND NO CHAIN NO RELEASE;
            START TRANSACTION READ WRITE;
            DELETE FROM holdfast_done WHERE name = witness;
            SET witnesses = ROW_COUNT();
            COMMIT AND NO CHAIN NO RELEASE;
            START TRANSACTION READ ONLY;
        END;
        IF witnesses = 1 THEN
            LEAVE asking;
        ELSEIF is_certain THEN
            CALL holdfast_refuse('LK013', 'not committed: the transaction was rolled back after its work, or was a part of another one');
        END IF;

        BEGIN
            DECLARE CONTINUE HANDLER FOR 1142, 1146 SET sources = 0; -- the table is not granted, or does not exist
            SELECT COUNT(*) INTO sources FROM performance_schema.replication_connection_configuration
            WHERE channel_name NOT LIKE 'group_replication%';
        END;
        IF @@global.read_only OR @@global.innodb_read_only OR sources > 0 /*M! OR LENGTH(@@global.gtid_slave_pos) > 0 AND NOT EXISTS (
            SELECT 1 FROM information_schema.global_variables WHERE variable_name = 'WSREP_ON' AND variable_value = 'ON') */ THEN
            SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'holdfast: this server is or was a replica, so it may not know of the commit';
        END IF;
        -- A node of Galera commits a write only after all earlier ones of its cluster.
        START TRANSACTION READ WRITE;
        INSERT INTO holdfast_done VALUES (CONCAT(_binary'#holdfast-recheck-', nonce), '-', '-', 0, UTC_TIMESTAMP(3));
        DELETE FROM holdfast_done WHERE name = CONCAT(_binary'#holdfast-recheck-', nonce);
        COMMIT AND CHAIN NO RELEASE;
        -- Group Replication has no such order, but it refuses a write of a row that is still on its way.
        INSERT IGNORE INTO holdfast_done VALUES (witness, '-', '-', 1, UTC_TIMESTAMP(3));
        DELETE FROM holdfast_done WHERE name = witness AND keep_ms = 1;
        COMMIT AND CHAIN NO RELEASE;
        SET is_certain = TRUE;
    END LOOP;
    SET @holdfast_answer = CONCAT(_ascii'hf1:', CONVERT(nonce USING ascii), _ascii':committed');
END
----
-- The scope of a whole transaction.

-- The close for holdfast_begin. A witness is a row by which holdfast_confirm can tell that the commit has succeeded.
CREATE PROCEDURE IF NOT EXISTS holdfast_end(nonce VARBINARY(255), hex_result LONGBLOB, leaves_witness BOOLEAN)
COMMENT 'revision 01'
BEGIN
    DECLARE is_same BOOLEAN DEFAULT LEFT(@holdfast_passed, 32) = nonce AND LENGTH(@holdfast_scopes) = 0;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN CALL holdfast_abort(); RESIGNAL; END;
    DECLARE CONTINUE HANDLER FOR 1305 SET is_same = FALSE;

    SET @holdfast_passed = NULL, @holdfast_works = NULL, @holdfast_answer = NULL;
    IF @holdfast_completion IS NOT NULL THEN
        SET completion_type = @holdfast_completion, @holdfast_completion = NULL;
    END IF;
    RELEASE SAVEPOINT holdfast_begun;
    IF is_same IS NOT TRUE THEN
        CALL holdfast_refuse('LK010', 'not the transaction that was opened: the work has committed it, rolled it back or shared its connection');
    END IF;
    IF @holdfast_mark IS NOT NULL THEN
        IF hex_result = _binary'-' THEN
            SET hex_result = CONCAT('1e', HEX(_ascii'holdfast:bytes'), '0a');
        ELSEIF (LENGTH(hex_result) > 0 AND LENGTH(UNHEX(hex_result)) * 2 = LENGTH(hex_result)) IS NOT TRUE THEN
            CALL holdfast_refuse('LK003', 'pass the result in hexadecimal, or - for none');
        END IF;
        UPDATE holdfast_done
        SET request = SUBSTR(request, 48), result = UNHEX(hex_result), expires_at = UTC_TIMESTAMP(3) + INTERVAL keep_ms * 1000 MICROSECOND
        WHERE name = @holdfast_mark AND LEFT(request, 47) = CONCAT(_binary'#holdfast-open-', nonce);
        IF ROW_COUNT() <> 1 THEN
            CALL holdfast_refuse('LK010', 'the work has changed or deleted its own mark; roll back');
        END IF;
    END IF;
    IF leaves_witness THEN
        INSERT INTO holdfast_done VALUES (CONCAT(_binary'#holdfast-witness-', nonce), '-', '-', 0, UTC_TIMESTAMP(3) + INTERVAL 8 DAY);
    END IF;
    SET @holdfast_answer = CONCAT(_ascii'hf1:', CONVERT(nonce USING ascii), _ascii':closed');
END
----
-- Ends and commits in one step, so that no statement can come between. Until the caller's own COMMIT, a late write fails.
CREATE PROCEDURE IF NOT EXISTS holdfast_commit(nonce VARBINARY(255), hex_result LONGBLOB)
BEGIN
    CALL holdfast_end(nonce, hex_result, FALSE);
    COMMIT;
    START TRANSACTION READ ONLY;
END
----
-- A cheaper holdfast_open, for a transaction that the caller has just begun, and rolls back after a refusal. If it
-- `raises`, each answer but 'run' comes with the error LK006, so that only a repeated call needs to read the answer.
-- Adding 2 to `raises` makes the server close the connection at a COMMIT or ROLLBACK before holdfast_end, as with holdfast_begin_work.
-- Adding 4 says that the caller has sent BEGIN and no query since, and 8 that this call directly follows holdfast_begin_work.
-- Either spares the guard its probe for a snapshot.
--
-- The triggers of protected tables look for a lock in @holdfast_passed, which has the nonce and the stamps. No rollback
-- resets a variable, so a caller that does not reach holdfast_end must set it to NULL.
--
-- It runs with the rights of its caller, because those decide whom take-over may end.
CREATE PROCEDURE IF NOT EXISTS holdfast_begin(nonce VARBINARY(255), stamps LONGBLOB, hex_key LONGBLOB, digest VARBINARY(255),
                                              span_ms BIGINT, wait_ms BIGINT, raises BOOLEAN)
SQL SECURITY INVOKER
COMMENT 'revision 03'
BEGIN
    DECLARE deadline DATETIME(3) DEFAULT UTC_TIMESTAMP(3) + INTERVAL LEAST(wait_ms, 100000000000) * 1000 MICROSECOND;
    DECLARE job VARBINARY(2048);
    DECLARE state LONGTEXT CHARACTER SET ascii DEFAULT 'run';
    -- A refused guard has locked its row without signing it, so nobody could take over if the caller died now.
    DECLARE EXIT HANDLER FOR 31001, 31002, 31005, 31008 BEGIN ROLLBACK AND NO CHAIN NO RELEASE; START TRANSACTION READ ONLY; RESIGNAL; END;

    SET @holdfast_passed = NULL, @holdfast_works = NULL, @holdfast_answer = NULL, @holdfast_is_indexed = NULL;
    IF (LENGTH(nonce) = 32 AND UNHEX(nonce) IS NOT NULL AND LENGTH(stamps) > 0 AND LENGTH(hex_key) > 0 AND (stamps <> '-' OR hex_key <> '-')
        AND wait_ms >= 0) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass a nonce of 32 hexadecimal digits, stamps or a key, and a wait_ms of 0 or more');
    ELSEIF stamps = '-' AND @@autocommit /*M! AND NOT @@in_transaction */ THEN
        CALL holdfast_need_transaction();
    ELSEIF raises & 12 THEN
        SET @holdfast_snapshot = IF(raises & 4 OR @holdfast_snapshot = 'none', 'none', 'possible');
    END IF;

    IF stamps <> '-' THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 1205 waiting: BEGIN
                DECLARE ended, message VARCHAR(255) CHARACTER SET utf8mb4;
                -- A rollback loses the place in the queue, so by default this first waits for the rest of the silence.
                BEGIN
                    DECLARE silence_s INT;
                    DECLARE EXIT HANDLER FOR 1205, 1370 BEGIN END;
                    CALL holdfast_silence(silence_s);
                    IF silence_s = 0 AND UTC_TIMESTAMP(3) < deadline AND NOT @@innodb_rollback_on_timeout THEN
                        CALL holdfast_join(CONCAT(_binary'+', stamps), LEAST(TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(3), deadline) DIV 1000, 4000));
                        LEAVE waiting;
                    END IF;
                END;
                -- A transaction cannot see who blocks it. So this rolls back, and fails with LK008 once the guard is free.
                LOOP
                    ROLLBACK AND NO CHAIN NO RELEASE;
                    BEGIN
                        DECLARE EXIT HANDLER FOR 1370
                            SET @holdfast_ended = NULL, @holdfast_obstacle = 'this account lacks EXECUTE on holdfast_end_silent';
                        CALL holdfast_end_silent(stamps);
                    END;
                    SET ended = COALESCE(ended, @holdfast_ended);
                    IF @holdfast_ended IS NULL AND UTC_TIMESTAMP(3) >= deadline THEN
                        SET message = LEFT(CONCAT_WS('; ', 'Lock wait timeout', COALESCE(ended, CONCAT('take-over is on, but ', @holdfast_obstacle))), 128);
                        START TRANSACTION READ ONLY;
                        SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = message;
                    END IF;
                    BEGIN
                        DECLARE EXIT HANDLER FOR 1205 BEGIN END;
                        START TRANSACTION READ WRITE;
                        CALL holdfast_join(stamps, 1000);
                        CALL holdfast_refuse('LK008', LEFT(COALESCE(ended, 'this transaction has waited for another; begin it again'), 112));
                    END;
                END LOOP;
            END;
            CALL holdfast_join(IF(raises & 12, CONCAT(_binary'+', stamps), stamps), LEAST(wait_ms, 1000));
        END;
    END IF;
    IF hex_key <> '-' THEN
        CALL holdfast_write_mark(nonce, hex_key, digest, span_ms, TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(3), deadline) DIV 1000, job, state);
    END IF;

    SET @holdfast_answer = CONCAT(_ascii'hf1:', CONVERT(nonce USING ascii), _ascii':', state);
    IF state = 'run' THEN
        SAVEPOINT holdfast_begun;
        SET @holdfast_passed = CONCAT(nonce, stamps), @holdfast_mark = job, @holdfast_scopes = LEFT(X'00', 0);
        IF LENGTH(stamps) > 8192 THEN
            BEGIN
                DECLARE EXIT HANDLER FOR 1370 BEGIN END; -- the triggers do without the index
                CALL holdfast_index(nonce, stamps, TRUE);
            END;
        END IF;
        IF raises & 2 AND @holdfast_completion IS NULL THEN
            SET @holdfast_completion = @@completion_type, completion_type = 2;
        END IF;
    ELSEIF raises & 1 THEN
        CALL holdfast_refuse('LK006', 'this key has a mark: read @holdfast_answer');
    END IF;
END
----
-- Transaction locks, which need no store: see src/transaction/transaction-locks.md.
--
-- A call with a tag has a record in @holdfast_works: the tag, its first digest, 19 digits of what it wrote into that row's
-- `uses`, and 10 of its database's checksum. Its permission is an entry [TAG,DIGESTS] in @holdfast_passed. @holdfast_saved
-- names the call that has set the savepoint, and the scopes that were open then.

-- Tells whether a record's row still has the write of its call, and perhaps those of later calls on this connection. A plain
-- read would open the snapshot. The row of a lost lock may have another holder, so this does not wait.
CREATE PROCEDURE IF NOT EXISTS holdfast_check_record(record VARBINARY(93), OUT is_kept BOOLEAN)
BEGIN
    DECLARE CONTINUE HANDLER FOR 1178, 1305 BEGIN END; -- MariaDB refuses savepoints after a read of an Aria table

    -- Debezium cannot parse SKIP LOCKED, so it is in a text. With a wait of 0, it would fail the transaction on MariaDB.
    SET @holdfast_check = CONCAT(/*M! 'SET STATEMENT innodb_snapshot_isolation = OFF, innodb_lock_wait_timeout = 1 FOR ', */
            'SELECT MAX(uses) INTO @holdfast_uses FROM holdfast_guards WHERE name = @holdfast_digest ',
            IF(LOCATE('MariaDB', VERSION()), 'LOCK IN SHARE MODE', 'FOR SHARE'), ' SKIP LOCKED'),
        @holdfast_digest = SUBSTR(record, 33, 32);
    SAVEPOINT holdfast_probe;
    PREPARE holdfast_check FROM @holdfast_check;
    EXECUTE holdfast_check;
    DEALLOCATE PREPARE holdfast_check;
    BEGIN
        DECLARE written BIGINT DEFAULT SUBSTR(record, 65, 19);
        SET is_kept = ((@holdfast_uses ^ written) >> 26 & 4294967295 = 0 AND (@holdfast_uses - written) & 25165824 = 0) IS TRUE;
    END;
    ROLLBACK TO holdfast_probe; -- it frees the row, if the transaction has done nothing else
END
----
-- Removes the records and the permissions of these tags.
CREATE PROCEDURE IF NOT EXISTS holdfast_drop_tags(tags LONGBLOB)
BEGIN
    DECLARE next_tag, of_entry INT DEFAULT 1;
    DECLARE tag VARBINARY(32);

    WHILE next_tag + 31 <= LENGTH(tags) DO
        SET tag = SUBSTR(tags, next_tag, 32), next_tag = next_tag + 33, of_entry = LOCATE(CONCAT(_binary'[', tag), @holdfast_passed),
            @holdfast_works = NULLIF(INSERT(@holdfast_works, LOCATE(tag, @holdfast_works), 93, LEFT(X'00', 0)), LEFT(X'00', 0));
        IF of_entry THEN
            IF @holdfast_is_indexed THEN
                CALL holdfast_index(tag, SUBSTRING_INDEX(SUBSTR(@holdfast_passed, of_entry + 34), _binary']', 1), FALSE);
            END IF;
            SET @holdfast_passed = NULLIF(CONCAT(LEFT(@holdfast_passed, of_entry - 1),
                SUBSTR(@holdfast_passed, LOCATE(_binary']', @holdfast_passed, of_entry) + 1)), LEFT(X'00', 0));
        END IF;
    END WHILE;
END
----
-- Takes the permissions of these tags back. If it `proves`, it fails unless the first tag has kept its lock.
CREATE PROCEDURE IF NOT EXISTS holdfast_end_work(tags LONGBLOB, proves INT)
COMMENT 'revision 03'
ending: BEGIN
    DECLARE record VARBINARY(93) DEFAULT SUBSTR(@holdfast_works, LOCATE(LEFT(tags, 32), @holdfast_works), 93);
    DECLARE is_kept BOOLEAN;

    IF record = @holdfast_works AND @holdfast_passed = CONCAT(_binary'[', tags, _binary',', SUBSTR(record, 33, 32), _binary']') THEN
        SET @holdfast_works = NULL, @holdfast_passed = NULL; -- the usual case: the session's only call, for one name
    ELSE
        CALL holdfast_drop_tags(tags);
    END IF;
    IF @holdfast_completion IS NOT NULL AND @holdfast_passed IS NULL THEN
        SET completion_type = @holdfast_completion, @holdfast_completion = NULL;
    END IF;
    -- No handler of holdfast_begin_work runs after KILL QUERY, so the session may still be as it was during the wait.
    IF @holdfast_session_wait IS NOT NULL THEN
        BEGIN
            DECLARE CONTINUE HANDLER FOR 1105, 1235 BEGIN END; -- Galera may refuse named locks
            DO RELEASE_LOCK(COALESCE(@holdfast_turnstile, 'holdfast'));
            SET innodb_lock_wait_timeout = CAST(@holdfast_session_wait AS UNSIGNED), @holdfast_session_wait = NULL;
        END;
    END IF;

    IF proves AND LENGTH(record) = 93 AND @holdfast_saved = CONCAT_WS(_binary',', LEFT(tags, 32), HEX(@holdfast_scopes)) THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 1305 SET is_kept = IF(proves = 2, FALSE, NULL);
            RELEASE SAVEPOINT holdfast_work;
            LEAVE ending;
        END;
    END IF;
    IF proves AND is_kept IS NULL AND SUBSTR(record, 84) = CRC32(DATABASE()) THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 1568 CALL holdfast_check_record(record, is_kept);
            SET TRANSACTION READ WRITE; -- it fails inside a transaction
            ROLLBACK AND NO CHAIN NO RELEASE;
        END;
    END IF;
    IF proves AND is_kept IS NOT TRUE THEN
        -- With autocommit on, a transaction that is open now was begun later, perhaps by the connection's next user.
        IF @@autocommit THEN
            CALL holdfast_refuse('LK010', 'the work has lost the lock by a caught deadlock, a commit or a rollback; its writes may have committed');
        END IF;
        ROLLBACK AND NO CHAIN NO RELEASE;
        START TRANSACTION READ ONLY;
        CALL holdfast_refuse('LK010', 'the work has lost the lock by a caught deadlock, a commit or a rollback; its later writes are rolled back');
    END IF;
END
----
-- Waits until the name's row is locked, or until this connection has the name's turnstile, a named lock.
--
-- If the transaction that has inserted a name's row rolls back, InnoDB gives gap locks to all that wait with an INSERT, and
-- they deadlock. So only the caller that has the turnstile waits in that way. The others wait here, with FOR UPDATE.
-- Unlike a wait for the turnstile, that shows them to InnoDB's search for deadlocks.
CREATE PROCEDURE IF NOT EXISTS holdfast_await_turn(digest VARBINARY(32), deadline DATETIME(3))
waiting: BEGIN
    DECLARE wait_ms, has_row, inserter, last_inserter, misses BIGINT DEFAULT 0;
    DECLARE CONTINUE HANDLER FOR 1178, 1305 BEGIN END; -- MariaDB refuses savepoints after a read of an Aria table

    IF @holdfast_snapshot = 'unknown' THEN -- the slower probe delays nobody now, but a check under the lock would
        CALL holdfast_probe(TRUE);
    END IF;
    SAVEPOINT holdfast_waiting;
    REPEAT
        -- The pause lets an INSERT finish, because FOR UPDATE would lock the gap of a missing row.
        SET wait_ms = SLEEP(0.005) + TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(3), deadline) DIV 1000,
            innodb_lock_wait_timeout = CAST(IF(wait_ms > 0, LEAST(CEIL(wait_ms / 1000), 100000000),
                                               1 /*M! - IS_FREE_LOCK(CONCAT('holdfast_prune_', CRC32(DATABASE()))) */) AS UNSIGNED);
        IF GET_LOCK(@holdfast_turnstile, 0) THEN
            LEAVE waiting;
        END IF;
        /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
        SELECT COUNT(*) INTO has_row FROM holdfast_guards WHERE name = digest FOR UPDATE;
        IF has_row THEN
            LEAVE waiting;
        END IF;
        -- READ COMMITTED has taken no gap lock. At a higher level this frees it, if the transaction has done nothing else.
        ROLLBACK TO holdfast_waiting;
        SET inserter = IS_USED_LOCK(@holdfast_turnstile), misses = IF(inserter = last_inserter, misses + 1, 0), last_inserter = inserter;
    UNTIL wait_ms <= 0 OR misses = 100 END REPEAT; -- the inserter may be waiting for this very transaction
END
----
-- Lets a call for several names undo its work after a timeout. That frees the names if the transaction has done nothing else.
CREATE PROCEDURE IF NOT EXISTS holdfast_begin_set(OUT can_undo BOOLEAN)
BEGIN
    DECLARE EXIT HANDLER FOR 1178 BEGIN END; -- MariaDB refuses savepoints after a read of an Aria table

    SAVEPOINT holdfast_set;
    SET can_undo = TRUE;
END
----
-- Repairs the session after an error of holdfast_begin_work, and raises a clearer one if there is any.
CREATE PROCEDURE IF NOT EXISTS holdfast_explain_lock(failure INT, can_undo BOOLEAN)
BEGIN
    IF failure = 1205 AND can_undo THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 1305 BEGIN END; -- the timeout has rolled the transaction back
            ROLLBACK TO holdfast_set;
        END;
    END IF;
    CALL holdfast_end_work('-', 0);
    IF failure = 1020 THEN
        CALL holdfast_refuse_snapshot();
    ELSEIF failure IN (1205, 1213) AND @@autocommit THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 31004 START TRANSACTION READ ONLY; -- so that a statement on its way cannot commit by itself
            DECLARE EXIT HANDLER FOR 1178 BEGIN END; -- the transaction is open, and has read an Aria table
            CALL holdfast_need_transaction();
        END;
    END IF;
    IF failure = 1205 AND @@innodb_rollback_on_timeout THEN
        CALL holdfast_refuse('LK008', 'the server has rolled this transaction back while it waited for another; retry it');
    ELSEIF failure = 1205 THEN
        CALL holdfast_refuse_timeout();
    END IF;
END
----
-- Locks the rows, and signs them as holdfast_join does. It makes their stamps stale, except for those of this transaction:
-- the highest id with the same fence and time refuses the last holder from a store, and admits all later ones.
-- holdfast_begin_shared adds 4 to `permits`, because it has already locked the rows and set @holdfast_snapshot.
CREATE PROCEDURE IF NOT EXISTS holdfast_begin_work(tag VARBINARY(255), digests LONGBLOB, stamps LONGBLOB, wait_ms BIGINT, permits INT)
COMMENT 'revision 03'
BEGIN
    DECLARE began DATETIME(3) DEFAULT UTC_TIMESTAMP(3);
    DECLARE signature BIGINT DEFAULT (CONNECTION_ID() ^ CRC32(CONCAT(@@hostname, @@port))) & 4294967295;
    DECLARE next_digest INT DEFAULT 1;
    DECLARE left_ms BIGINT DEFAULT wait_ms;
    DECLARE step, written, failure, can_undo BIGINT;
    DECLARE digest VARBINARY(32);
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN
        GET DIAGNOSTICS CONDITION 1 failure = MYSQL_ERRNO;
        CALL holdfast_explain_lock(failure, can_undo);
        RESIGNAL;
    END;

    IF ((tag = '-' OR LENGTH(tag) = 32 AND UNHEX(tag) IS NOT NULL) AND LENGTH(digests) MOD 33 = 32 AND wait_ms >= 0) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass - or a tag of 32 hexadecimal digits, the sorted digests of the names, and a wait_ms of 0 or more');
    ELSEIF @holdfast_session_wait IS NOT NULL THEN
        CALL holdfast_end_work('-', 0);
    END IF;
    IF permits & 4 THEN
        SET permits = permits - 4, stamps = CONCAT_WS(_binary',', stamps, digests);
    ELSEIF LENGTH(digests) = 32 THEN
        CALL holdfast_probe(FALSE);
    ELSE
        CALL holdfast_probe(TRUE);
        IF @holdfast_snapshot = 'none' /*M! OR TRUE */ THEN -- otherwise MySQL would turn the lock of a new row into one of its gap
            CALL holdfast_begin_set(can_undo);
        END IF;
    END IF;
    IF @holdfast_passed IS NOT NULL OR @holdfast_works IS NOT NULL THEN
        SET stamps = CONCAT_WS(_binary',', stamps, @holdfast_passed, @holdfast_works);
        -- A library may have rolled back under an earlier call, which then could not end.
        IF tag <> '-' AND SUBSTR(@holdfast_works, 84, 10) = CRC32(DATABASE()) THEN
            CALL holdfast_check_record(LEFT(@holdfast_works, 93), written);
            SET @holdfast_works = IF(written, @holdfast_works, NULL);
        END IF;
    END IF;
    -- A record's first lock adds half of the count's range. After a rollback, no later write then looks like its own.
    SET step = IF(tag = '-' OR LOCATE(LEFT(digests, 32), @holdfast_works), 1, 16777217), @holdfast_session_wait = @@innodb_lock_wait_timeout;

    -- All rows are locked before the check of the snapshot, which on MySQL may open one.
    locking: LOOP
        BEGIN
            DECLARE CONTINUE HANDLER FOR 1105, 1235 BEGIN END; -- Galera may refuse named locks
            SET digest = SUBSTR(digests, next_digest, 32), @holdfast_turnstile = CONCAT('holdfast_', CRC32(DATABASE()), '_', HEX(UNHEX(digest))),
                innodb_lock_wait_timeout = CAST(IF(left_ms > 0, LEAST(CEIL(left_ms / 1000), 100000000),
                                                   1 /*M! - IS_FREE_LOCK(CONCAT('holdfast_prune_', CRC32(DATABASE()))) */) AS UNSIGNED);
            IF NOT GET_LOCK(@holdfast_turnstile, 0) AND (LOCATE(digest, stamps) > 0) IS NOT TRUE THEN -- a holder that re-enters need not pause
                CALL holdfast_await_turn(digest, began + INTERVAL LEAST(wait_ms, 100000000000) * 1000 MICROSECOND);
            END IF;
            IF @holdfast_snapshot = 'none' AND LENGTH(digests) = 32 THEN -- nothing is left to check or to wait for
                /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
                INSERT INTO holdfast_guards VALUES (digest, LEFT(X'00', 0), UNIX_TIMESTAMP(), 1 << 58 | signature << 26 | step) ON DUPLICATE KEY UPDATE
                    stamp = IF(LENGTH(stamp) = 0 OR LOCATE(stamp, stamps) > 0, stamp, CONCAT(LEFT(stamp, 71), _binary'ffffffffffffffff')),
                    used_s = UNIX_TIMESTAMP(),
                    uses = (((uses >> 58) + 1) MOD 31) << 58 | signature << 26 | uses & 33554432 | ((uses + step) & 33554431);
                SELECT uses, 0 INTO written, next_digest FROM holdfast_guards WHERE name = digest FOR UPDATE;
            ELSE
                /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
                INSERT INTO holdfast_guards VALUES (digest, LEFT(X'00', 0), 0, 0) ON DUPLICATE KEY UPDATE uses = uses;
            END IF;
            DO RELEASE_LOCK(@holdfast_turnstile);
        END;
        IF next_digest + 33 > LENGTH(digests) THEN
            LEAVE locking;
        END IF;
        SET next_digest = next_digest + 33, left_ms = wait_ms - TIMESTAMPDIFF(MICROSECOND, began, UTC_TIMESTAMP(3)) DIV 1000;
        -- MySQL would wait up to a second for each further name. Free names pass, because each may take 3 ms.
        IF left_ms < -1000 - 3 * (next_digest DIV 33) THEN
            SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1205;
        END IF;
    END LOOP;
    signing: WHILE next_digest > 0 DO -- from the last name to the first
        /*M! SET STATEMENT innodb_snapshot_isolation = ON FOR */
        SELECT uses INTO written FROM holdfast_guards WHERE name = digest FOR UPDATE;
        IF (written & 33554432 OR /*M! FALSE AND */ written >> 26 & 4294967295 <> signature AND written > 0) AND @holdfast_snapshot <> 'none' THEN
            CALL holdfast_check_snapshot(digest, written, began, wait_ms);
        END IF;
        SET written = (((written >> 58) + 1) MOD 31) << 58 | signature << 26 | written & 33554432
                      | ((written + IF(next_digest = 1, step, 1)) & 33554431);
        UPDATE holdfast_guards
        SET stamp = IF(LENGTH(stamp) = 0 OR LOCATE(stamp, stamps) > 0, stamp, CONCAT(LEFT(stamp, 71), _binary'ffffffffffffffff')),
            used_s = UNIX_TIMESTAMP(), uses = written
        WHERE name = digest;
        IF next_digest = 1 THEN
            LEAVE signing;
        END IF;
        SET next_digest = next_digest - 33, digest = SUBSTR(digests, next_digest, 32);
    END WHILE;
    SET innodb_lock_wait_timeout = CAST(@holdfast_session_wait AS UNSIGNED), @holdfast_session_wait = NULL;

    IF tag <> '-' THEN
        IF @holdfast_works IS NULL THEN
            BEGIN
                DECLARE EXIT HANDLER FOR 1178 SET @holdfast_saved = NULL;
                SAVEPOINT holdfast_work;
                SET @holdfast_saved = CONCAT_WS(_binary',', tag, HEX(@holdfast_scopes));
            END;
        END IF;
        IF permits = 2 AND @holdfast_completion IS NULL THEN
            SET @holdfast_completion = @@completion_type, completion_type = 2;
        END IF;
        SET @holdfast_works = CONCAT(COALESCE(@holdfast_works, LEFT(X'00', 0)), tag, digest,
                                     CONVERT(CONCAT(LPAD(written, 19, 0), LPAD(CRC32(DATABASE()), 10, 0)) USING ascii));
        IF permits THEN
            SET @holdfast_is_indexed = IF(@holdfast_passed IS NULL, NULL, @holdfast_is_indexed),
                @holdfast_passed = CONCAT(COALESCE(@holdfast_passed, LEFT(X'00', 0)), _binary'[', tag, _binary',', digests, _binary']');
            IF LENGTH(@holdfast_passed) > 8192 THEN
                CALL holdfast_index(tag, digests, TRUE);
            END IF;
        END IF;
    END IF;
END
----
-- The sorted digests of one name, or of a JSON array of names.
CREATE PROCEDURE IF NOT EXISTS holdfast_digests_of(lock_names LONGTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, OUT digests LONGBLOB)
BEGIN
    IF LEFT(lock_names, 18) = '#holdfast-digests:' THEN
        SET digests = LOWER(SUBSTR(lock_names, 19));
    ELSEIF (REGEXP_SUBSTR(lock_names, '[^[:space:]]') = '[') IS NOT TRUE THEN
        SET digests = IF(LENGTH(lock_names) BETWEEN 1 AND 1024, LEFT(SHA2(lock_names, 256), 32), NULL);
    ELSEIF JSON_VALID(lock_names) THEN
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
        END;
    END IF;
    IF (LENGTH(digests) MOD 33 = 32) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass a name that does not begin with [, or a JSON_ARRAY of names; each is a text of 1 to 1024 bytes');
    END IF;
END
----
-- Locks one name, or a JSON array of names, until the transaction ends. It gives no permission, because nothing would take that back.
CREATE PROCEDURE IF NOT EXISTS holdfast_lock(lock_names LONGTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, wait_ms BIGINT)
COMMENT 'revision 02'
BEGIN
    DECLARE digests LONGBLOB;

    CALL holdfast_digests_of(lock_names, digests);
    CALL holdfast_begin_work('-', digests, '-', wait_ms, 0);
END
----
-- Shared transaction locks: see src/transaction/shared-locks.md. Bit 25 of `uses` says that a name has had readers. It then
-- has rows in holdfast_done, whose names are '#holdfast-readers-' and the digest, followed by:
--
--   nothing   the lower bound, which keeps the gap locks of a writer's check away from other names
--   a slot    a trace, whose keep_ms counts the commits of the readers that had this slot
--   '~'       the gate, which is also the upper bound

-- Other nodes do not see a shared row lock, and a reader writes no row that would conflict with their writers.
CREATE PROCEDURE IF NOT EXISTS holdfast_refuse_cluster()
BEGIN
    DECLARE EXIT HANDLER FOR 1193 BEGIN END; -- the server lacks the variable, so it is no such node

    SET @holdfast_check = CONCAT('SELECT ', IF(LOCATE('MariaDB', VERSION()), '@@global.wsrep_on',
        IF(LOCATE('XtraDB', @@version_comment) OR LOCATE('wsrep', @@version_comment), 'TRUE', 'NOT @@group_replication_single_primary_mode')),
        ' INTO @holdfast_uses');
    PREPARE holdfast_check FROM @holdfast_check;
    EXECUTE holdfast_check;
    DEALLOCATE PREPARE holdfast_check;
    IF @holdfast_uses THEN
        CALL holdfast_refuse('LK003', 'a cluster with several primaries cannot share a lock; take these names exclusively');
    END IF;
END
----
-- Gives the session a number that no other session has, so that readers write different rows, and yet few rows in all.
CREATE PROCEDURE IF NOT EXISTS holdfast_take_slot()
BEGIN
    IF (IS_USED_LOCK(CONCAT('holdfast_slot_', COALESCE(@holdfast_slot, 0))) = CONNECTION_ID() AND @holdfast_slot >= 0) IS NOT TRUE THEN
        CALL holdfast_refuse_cluster();
        SET @holdfast_slot = 0;
        WHILE NOT GET_LOCK(CONCAT('holdfast_slot_', @holdfast_slot), 0) DO
            SET @holdfast_slot = @holdfast_slot + 1;
        END WHILE;
    END IF;
END
----
-- Sets the wait of the next row lock, as holdfast_begin_work does.
CREATE PROCEDURE IF NOT EXISTS holdfast_wait_until(deadline DATETIME(3))
BEGIN
    DECLARE left_ms BIGINT DEFAULT TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(3), deadline) DIV 1000;

    SET innodb_lock_wait_timeout = CAST(IF(left_ms > 0, LEAST(CEIL(left_ms / 1000), 100000000),
                                           1 /*M! - IS_FREE_LOCK(CONCAT('holdfast_prune_', CRC32(DATABASE()))) */) AS UNSIGNED);
END
----
-- Locks the name's row exclusively, and leaves it unchanged.
CREATE PROCEDURE IF NOT EXISTS holdfast_take_row(digest VARBINARY(32), is_own BOOLEAN, deadline DATETIME(3))
BEGIN
    CALL holdfast_wait_until(deadline);
    SET @holdfast_turnstile = CONCAT('holdfast_', CRC32(DATABASE()), '_', HEX(UNHEX(digest)));
    IF NOT GET_LOCK(@holdfast_turnstile, 0) AND NOT is_own THEN
        CALL holdfast_await_turn(digest, deadline);
    END IF;
    /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
    INSERT INTO holdfast_guards VALUES (digest, LEFT(X'00', 0), 0, 0) ON DUPLICATE KEY UPDATE uses = uses;
    DO RELEASE_LOCK(@holdfast_turnstile);
END
----
-- Locks the gate shared, or inserts it. As in holdfast_await_turn, only the caller that has the turnstile waits with an INSERT.
-- If the inserter rolls back, each shared wait for the gate leaves a gap lock, even at READ COMMITTED, and two of those deadlock.
-- So the others wait for the row only after a second, when the server must see their wait to find a real deadlock.
CREATE PROCEDURE IF NOT EXISTS holdfast_pass_gate(digest VARBINARY(32), deadline DATETIME(3), OUT had_gate BOOLEAN)
passing: BEGIN
    DECLARE gate VARBINARY(51) DEFAULT CONCAT(_binary'#holdfast-readers-', digest, _binary'~');
    DECLARE pauses, misses INT DEFAULT 0;
    DECLARE CONTINUE HANDLER FOR 1178, 1305 BEGIN END; -- MariaDB refuses savepoints after a read of an Aria table

    SET had_gate = FALSE, @holdfast_turnstile = CONCAT('holdfast_gate_', CRC32(DATABASE()), '_', HEX(UNHEX(digest)));
    waiting: WHILE misses < 100 AND NOT GET_LOCK(@holdfast_turnstile, 0) DO
        SET pauses = pauses + 1 + SLEEP(0.005);
        IF pauses < 200 AND UTC_TIMESTAMP(3) < deadline THEN
            ITERATE waiting;
        ELSEIF GET_LOCK(@holdfast_turnstile, 0) THEN
            LEAVE waiting;
        END IF;
        CALL holdfast_wait_until(deadline);
        SAVEPOINT holdfast_waiting;
        /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
        SELECT COUNT(*) INTO had_gate FROM holdfast_done WHERE name = gate LOCK IN SHARE MODE;
        IF had_gate THEN
            LEAVE passing;
        END IF;
        ROLLBACK TO holdfast_waiting;
        SET misses = misses + 1;
    END WHILE;
    CALL holdfast_wait_until(deadline);
    -- This locks an existing gate shared. A handler would let "Duplicate entry" escape from a call that MariaDB cancels.
    /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
    INSERT IGNORE INTO holdfast_done VALUES (gate, '-', '-', 0, '9999-01-01');
    SET had_gate = ROW_COUNT() = 0;
    DO RELEASE_LOCK(@holdfast_turnstile);
END
----
-- Locks the name's row shared. The first reader must write that row. If readers found that out under a shared lock, two of
-- them would deadlock, so the one that inserts the gate locks the row exclusively at once. The others wait at the gate.
CREATE PROCEDURE IF NOT EXISTS holdfast_share_row(digest VARBINARY(32), deadline DATETIME(3))
BEGIN
    DECLARE had_gate, has_row BOOLEAN DEFAULT FALSE;

    CALL holdfast_pass_gate(digest, deadline, had_gate);
    IF had_gate THEN
        CALL holdfast_wait_until(deadline);
        /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
        SELECT COUNT(*) INTO has_row FROM holdfast_guards WHERE name = digest LOCK IN SHARE MODE;
    END IF;
    IF NOT has_row THEN
        CALL holdfast_take_row(digest, FALSE, deadline);
    END IF;
END
----
-- For a reader that has the row: fails if the snapshot has missed a writer, and leaves a trace.
CREATE PROCEDURE IF NOT EXISTS holdfast_leave_trace(digest VARBINARY(32))
BEGIN
    DECLARE signature BIGINT DEFAULT (CONNECTION_ID() ^ CRC32(CONCAT(@@hostname, @@port))) & 4294967295;
    DECLARE prefix VARBINARY(50) DEFAULT CONCAT(_binary'#holdfast-readers-', digest);
    DECLARE newest, seen BIGINT;

    /*M! SET STATEMENT innodb_snapshot_isolation = ON FOR */
    SELECT uses INTO newest FROM holdfast_guards WHERE name = digest LOCK IN SHARE MODE;
    IF /*M! FALSE AND */ @holdfast_snapshot <> 'none' AND newest >> 26 & 4294967295 <> signature AND newest > 0 THEN
        SELECT MAX(uses) INTO seen FROM holdfast_guards WHERE name = digest;
        IF (seen = newest) IS NOT TRUE THEN
            SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1020;
        END IF;
    END IF;
    IF newest & 33554432 = 0 THEN
        UPDATE holdfast_guards
        SET used_s = UNIX_TIMESTAMP(), uses = (((uses >> 58) + 1) MOD 31) << 58 | signature << 26 | 33554432 | ((uses + 1) & 33554431)
        WHERE name = digest;
        /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
        INSERT INTO holdfast_done VALUES (prefix, '-', '-', 0, '9999-01-01') ON DUPLICATE KEY UPDATE keep_ms = 0;
    END IF;
    /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
    INSERT INTO holdfast_done VALUES (CONCAT(prefix, CONVERT(@holdfast_slot USING ascii)), '-', '-', 1, UTC_TIMESTAMP(3) + INTERVAL 8 DAY)
    ON DUPLICATE KEY UPDATE keep_ms = keep_ms + 1, expires_at = UTC_TIMESTAMP(3) + INTERVAL 8 DAY;
END
----
-- Locks the rows of both lists in their common order. It removes from `shared` what it has locked for a writer.
CREATE PROCEDURE IF NOT EXISTS holdfast_take_rows(digests LONGBLOB, INOUT shared LONGBLOB, owned LONGBLOB, deadline DATETIME(3))
BEGIN
    DECLARE next_digest, next_shared INT DEFAULT 1;
    DECLARE taken INT DEFAULT 0;
    DECLARE to_write, to_read VARBINARY(32);

    taking: LOOP
        SET to_write = NULLIF(SUBSTR(digests, next_digest, 32), LEFT(X'00', 0)), to_read = NULLIF(SUBSTR(shared, next_shared, 32), LEFT(X'00', 0));
        IF to_write IS NULL AND to_read IS NULL THEN
            LEAVE taking;
        ELSEIF UTC_TIMESTAMP(3) > deadline + INTERVAL 1000000 + 3000 * taken MICROSECOND THEN -- as in holdfast_begin_work
            SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1205;
        ELSEIF to_read = to_write THEN
            SET shared = CONCAT(LEFT(shared, next_shared - 1), SUBSTR(shared, next_shared + 33));
        ELSEIF to_read IS NULL OR to_write < to_read THEN
            CALL holdfast_take_row(to_write, (LOCATE(to_write, owned) > 0) IS TRUE, deadline);
            SET next_digest = next_digest + 33;
        ELSE
            CALL holdfast_share_row(to_read, deadline);
            SET next_shared = next_shared + 33;
        END IF;
        SET taken = taken + 1;
    END LOOP;
END
----
-- holdfast_begin_work with a second list, of the shared names. '-' stands for an empty first list. The proof needs a row that
-- the call has written, so a call without an exclusive name locks one that only its connection uses.
CREATE PROCEDURE IF NOT EXISTS holdfast_begin_shared(tag VARBINARY(255), digests LONGBLOB, shared LONGBLOB, stamps LONGBLOB, wait_ms BIGINT, permits INT)
BEGIN
    DECLARE next_shared INT DEFAULT 1;
    DECLARE failure, can_undo BIGINT;

    IF ((tag = '-' OR LENGTH(tag) = 32 AND UNHEX(tag) IS NOT NULL) AND (digests = '-' OR LENGTH(digests) MOD 33 = 32)
        AND LENGTH(shared) MOD 33 = 32 AND wait_ms >= 0) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass - or a tag of 32 hexadecimal digits, the sorted digests of the names, and a wait_ms of 0 or more');
    ELSEIF @holdfast_session_wait IS NOT NULL THEN
        CALL holdfast_end_work('-', 0);
    END IF;
    BEGIN
        DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN
            GET DIAGNOSTICS CONDITION 1 failure = MYSQL_ERRNO;
            CALL holdfast_explain_lock(failure, can_undo);
            RESIGNAL;
        END;
        CALL holdfast_take_slot();
        CALL holdfast_probe(TRUE);
        CALL holdfast_begin_set(can_undo); -- a gate must not commit without its name's bit
        SET @holdfast_session_wait = @@innodb_lock_wait_timeout;
        -- All rows are locked before the checks of the snapshot, which on MySQL may open one.
        CALL holdfast_take_rows(NULLIF(digests, '-'), shared, CONCAT_WS(_binary',', stamps, @holdfast_passed, @holdfast_works),
                                UTC_TIMESTAMP(3) + INTERVAL LEAST(wait_ms, 100000000000) * 1000 MICROSECOND);
        SET innodb_lock_wait_timeout = 1; -- a trace may be being pruned
        WHILE next_shared < LENGTH(shared) DO
            CALL holdfast_leave_trace(SUBSTR(shared, next_shared, 32));
            SET next_shared = next_shared + 33;
        END WHILE;
        SET innodb_lock_wait_timeout = CAST(@holdfast_session_wait AS UNSIGNED), @holdfast_session_wait = NULL;
    END;
    IF digests <> '-' THEN
        CALL holdfast_begin_work(tag, digests, stamps, wait_ms, permits + 4);
    ELSEIF tag <> '-' THEN
        CALL holdfast_begin_work(tag, LEFT(SHA2(CONCAT('#holdfast-connection-', CONNECTION_ID()), 256), 32), '-', wait_ms, 4);
    END IF;
END
----
-- Locks `lock_names` exclusively and `shared_names` shared. Each is a name, or a JSON array of names, which may be empty.
CREATE PROCEDURE IF NOT EXISTS holdfast_lock_shared(lock_names LONGTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
                                                    shared_names LONGTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, wait_ms BIGINT)
BEGIN
    DECLARE digests, shared LONGBLOB DEFAULT '-';

    IF (lock_names = '[]' AND shared_names <> '[]') IS NOT TRUE THEN
        CALL holdfast_digests_of(lock_names, digests);
    END IF;
    IF shared_names = '[]' THEN
        CALL holdfast_begin_work('-', digests, '-', wait_ms, 0);
    ELSE
        CALL holdfast_digests_of(shared_names, shared);
        CALL holdfast_begin_shared('-', digests, shared, '-', wait_ms, 0);
    END IF;
END
----
-- Protected tables. Their triggers come from src/guards/triggers.c.

-- The script that protects a table calls this first. The names of its triggers have 16 characters, and then the suffix.
CREATE PROCEDURE IF NOT EXISTS holdfast_check_table(target VARCHAR(64) CHARACTER SET utf8mb4, suffix VARCHAR(64) CHARACTER SET utf8mb4)
SQL SECURITY INVOKER
BEGIN
    DECLARE stray VARCHAR(64) CHARACTER SET utf8mb4;

    IF EXISTS (SELECT 1 FROM information_schema.tables t JOIN information_schema.engines e ON e.engine = t.engine
               WHERE t.table_schema = DATABASE() AND t.table_name = target AND e.transactions = 'NO') THEN
        CALL holdfast_refuse('LK003', 'the engine of this table cannot undo a refused write; convert the table to InnoDB');
    END IF;
    SELECT MIN(trigger_name) INTO stray FROM information_schema.triggers
    WHERE trigger_schema = DATABASE() AND LEFT(trigger_name, 16) IN ('holdfast_insert_', 'holdfast_update_', 'holdfast_delete_')
      AND (event_object_table = target) <> (SUBSTR(trigger_name, 17) = suffix);
    IF stray IS NOT NULL THEN
        CALL holdfast_refuse('LK003', CONCAT('a protected table was renamed; drop its trigger ', stray));
    END IF;
END
----
-- Lets this connection write to protected tables for some seconds. 0 ends that.
CREATE PROCEDURE IF NOT EXISTS holdfast_bypass(seconds BIGINT)
BEGIN
    IF (seconds BETWEEN 0 AND 86400) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass the length of the bypass in seconds, from 0 to 86400');
    END IF;
    SET @holdfast_bypass_until = UNIX_TIMESTAMP() + seconds + SIGN(seconds); -- the clock counts whole seconds
END
----
-- Pruning. A named lock lets only one batch run at a time. It also tells MariaDB's guards that a row may be locked although
-- its name is free.

-- Deletes the old rows after `place`, up to `last_old`, unless they are in use. A DELETE would wait for such a row, and keep its
-- other rows locked meanwhile. So a SELECT first locks those that are free. Both statements go by single keys, which locks
-- no gap. The LIMIT keeps the search for those keys from locking, and the DELETE's settings and hints keep it from scanning.
CREATE PROCEDURE IF NOT EXISTS holdfast_prune_between(of_marks BOOLEAN, place VARBINARY(2048), last_old VARBINARY(2048))
BEGIN
    DECLARE is_mariadb BOOLEAN DEFAULT LOCATE('MariaDB', VERSION()) > 0;
    DECLARE own_table VARCHAR(20) CHARACTER SET ascii DEFAULT IF(of_marks, 'holdfast_done', 'holdfast_guards');
    DECLARE is_old VARCHAR(80) CHARACTER SET ascii DEFAULT IF(of_marks, 'expires_at < UTC_TIMESTAMP(3)', 'used_s < UNIX_TIMESTAMP() - 8 * 86400 AND uses & 33554432 = 0');

    -- Debezium cannot parse SKIP LOCKED, so it is in a text.
    SET @holdfast_step = CONCAT(
        'SELECT GROUP_CONCAT(HEX(t.name) SEPARATOR '',0x'') INTO @holdfast_old FROM (SELECT name FROM ', own_table,
        ' WHERE name > X''', CONVERT(HEX(place) USING ascii), ''' AND name <= 0x', CONVERT(HEX(last_old) USING ascii), ' AND ', is_old,
        ' ORDER BY name LIMIT 2000) old_rows STRAIGHT_JOIN ', own_table, ' t FORCE INDEX (PRIMARY) ON t.name = old_rows.name WHERE ', is_old,
        ' FOR UPDATE', IF(is_mariadb, ' ', ' OF t '), 'SKIP LOCKED');
    PREPARE holdfast_step FROM @holdfast_step;
    EXECUTE holdfast_step;
    IF @holdfast_old IS NOT NULL THEN
        SET @holdfast_step = CONCAT(
            IF(is_mariadb, 'SET STATEMENT sql_safe_updates = 1, in_predicate_conversion_threshold = 0 FOR DELETE',
               CONCAT('DELETE /*+ INDEX(', own_table, ' PRIMARY) SET_VAR(range_optimizer_max_mem_size = 0) */')),
            ' FROM ', own_table, ' WHERE name IN (0x', @holdfast_old, ')');
        PREPARE holdfast_step FROM @holdfast_step;
        EXECUTE holdfast_step;
    END IF;
    DEALLOCATE PREPARE holdfast_step;
    SET @holdfast_step = NULL, @holdfast_old = NULL;
END
----
-- Readers do not renew their name's row. If the name has traces, this renews it. Otherwise it makes it a name without readers,
-- which is pruned 8 days later. That counts as a holder, because the batch's snapshot may have missed a last reader.
CREATE PROCEDURE IF NOT EXISTS holdfast_prune_shared(place VARBINARY(2048), last_old VARBINARY(2048))
BEGIN
    DECLARE digest VARBINARY(32);
    DECLARE lowest, gate VARBINARY(51);
    DECLARE has_traces BOOLEAN;
    DECLARE shared CURSOR FOR
        SELECT name FROM holdfast_guards WHERE name > place AND name <= last_old AND used_s < UNIX_TIMESTAMP() - 8 * 86400 AND uses & 33554432;
    DECLARE EXIT HANDLER FOR NOT FOUND BEGIN END;

    OPEN shared;
    LOOP
        FETCH shared INTO digest;
        SET lowest = CONCAT(_binary'#holdfast-readers-', digest), gate = CONCAT(lowest, _binary'~'), @holdfast_step = CONCAT(
            'SELECT COUNT(*) INTO @holdfast_old FROM holdfast_done d STRAIGHT_JOIN holdfast_guards g WHERE d.name = 0x', CONVERT(HEX(gate) USING ascii),
            ' AND g.name = 0x', CONVERT(HEX(digest) USING ascii), ' FOR UPDATE SKIP LOCKED');
        PREPARE holdfast_step FROM @holdfast_step;
        EXECUTE holdfast_step;
        DEALLOCATE PREPARE holdfast_step;
        SELECT COUNT(*) > 0 INTO has_traces FROM holdfast_done WHERE name > lowest AND name < gate AND expires_at > UTC_TIMESTAMP(3);
        IF @holdfast_old AND has_traces THEN
            UPDATE holdfast_guards SET used_s = UNIX_TIMESTAMP() WHERE name = digest;
        ELSEIF @holdfast_old THEN
            UPDATE holdfast_guards SET used_s = UNIX_TIMESTAMP(), uses = (((uses >> 58) + 1) MOD 31) << 58 | ((uses + 1) & 33554431) WHERE name = digest;
            DELETE FROM holdfast_done WHERE name = lowest;
            DELETE FROM holdfast_done WHERE name = gate;
        END IF;
    END LOOP;
END
----
-- Looks at the next `span` rows after `place`, deletes at most `most` old ones, and moves `place` on. At the table's end,
-- `place` becomes empty. `seen` is the least number of rows that it has passed. `freed` counts each old row, and each 4 KB of
-- their results. The caller has no transaction.
CREATE PROCEDURE IF NOT EXISTS holdfast_prune_next(of_marks BOOLEAN, span INT, most INT, INOUT place VARBINARY(2048),
                                                   OUT seen BIGINT, OUT freed BIGINT)
BEGIN
    DECLARE last_name, bound, first_old, last_old VARBINARY(2048);
    DECLARE skipped INT DEFAULT span - 1;
    DECLARE chosen, unread, bytes BIGINT DEFAULT 0;
    DECLARE reading_ends DATETIME(6);

    SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; -- a binary log of statements allows no lower level
    START TRANSACTION;
    IF of_marks THEN
        SELECT MAX(name) INTO last_name FROM (SELECT name FROM holdfast_done WHERE name > place ORDER BY name LIMIT skipped, 1) last_row;
        SET bound = COALESCE(last_name, REPEAT(X'ff', 2048));
        SELECT MAX(name) INTO first_old
        FROM (SELECT name FROM holdfast_done WHERE name > place AND name <= bound AND expires_at < UTC_TIMESTAMP(3) ORDER BY name LIMIT 1) first_row;
    ELSE
        SELECT MAX(name) INTO last_name FROM (SELECT name FROM holdfast_guards WHERE name > place ORDER BY name LIMIT skipped, 1) last_row;
        SET bound = COALESCE(last_name, X'ff');
        SELECT COUNT(*), MAX(name) INTO chosen, last_old
        FROM (SELECT name FROM holdfast_guards WHERE name > place AND name <= bound AND used_s < UNIX_TIMESTAMP() - 8 * 86400
              ORDER BY name LIMIT most) old_rows;
    END IF;
    -- A deletion copies the whole result into the binary log, and only reading a result tells its size. So the batch ends
    -- with the marks that can be read in 2 ms. Long keys make long statements.
    IF first_old IS NOT NULL THEN
        SET reading_ends = SYSDATE(6) + INTERVAL 2000 MICROSECOND, most = LEAST(most, IF(LENGTH(first_old) > 200, 80, 1000));
        SELECT COUNT(size), COUNT(*) - COUNT(size), SUM(size), MAX(IF(size IS NULL, NULL, name)) INTO chosen, unread, bytes, last_old
        FROM (SELECT d.name, IF(d.name = first_old OR SYSDATE(6) < reading_ends,
                                (SELECT COALESCE(LENGTH(r.result), 0) FROM holdfast_done r WHERE r.name = d.name), NULL) AS size
              FROM holdfast_done d WHERE d.name >= first_old AND d.name <= bound AND d.expires_at < UTC_TIMESTAMP(3)
              ORDER BY d.name LIMIT most) old_rows;
    END IF;
    IF chosen > 0 THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 1020 BEGIN END; -- MariaDB may undo the batch if a row has just been used
            IF NOT of_marks THEN
                CALL holdfast_prune_shared(place, last_old);
            END IF;
            CALL holdfast_prune_between(of_marks, place, last_old);
        END;
    END IF;
    COMMIT AND NO CHAIN NO RELEASE;
    SET freed = chosen + COALESCE(bytes, 0) DIV 4096;
    IF chosen = most OR unread > 0 THEN
        SET place = COALESCE(last_old, first_old), seen = chosen;
    ELSE
        SET place = COALESCE(last_name, LEFT(X'00', 0)), seen = IF(last_name IS NULL, chosen, span);
    END IF;
END
----
-- Prunes a table from `place` on. To keep up however busy the server is, it frees an eighth more than was `added`, or looks at
-- three times as many rows. Until `ends`, it then looks at seven times as many, and goes on while one row in eight is old.
CREATE PROCEDURE IF NOT EXISTS holdfast_prune_table(of_marks BOOLEAN, added BIGINT, ends DATETIME(6), INOUT place VARBINARY(2048))
BEGIN
    DECLARE span INT DEFAULT LEAST(GREATEST(added, 500), 2000);
    DECLARE laps INT DEFAULT 1 + (LENGTH(place) > 0);
    DECLARE owed BIGINT DEFAULT added + added DIV 8;
    DECLARE all_seen, seen, freed BIGINT DEFAULT 0;

    REPEAT
        CALL holdfast_prune_next(of_marks, span, LEAST(GREATEST(owed, 400), span), place, seen, freed);
        SET all_seen = all_seen + seen, owed = owed - freed, laps = laps - (LENGTH(place) = 0);
    UNTIL laps = 0 OR (owed <= 0 OR all_seen >= 3 * added) AND (UTC_TIMESTAMP(6) >= ends OR all_seen >= 7 * added AND 8 * freed < seen)
    END REPEAT;
END
----
-- Prunes a part of each table. It goes on where the last call has stopped, whose places are in a row of holdfast_done. Small
-- tables need no such row.
CREATE PROCEDURE IF NOT EXISTS holdfast_prune_part(added BIGINT)
BEGIN
    DECLARE ends DATETIME(6) DEFAULT UTC_TIMESTAMP(6) + INTERVAL 8000 MICROSECOND;
    DECLARE in_guards, in_marks VARBINARY(2048) DEFAULT LEFT(X'00', 0);
    DECLARE has_places BOOLEAN;

    SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;
    START TRANSACTION;
    SELECT COUNT(*), COALESCE(MAX(request), in_guards), COALESCE(MAX(result), in_marks) INTO has_places, in_guards, in_marks
    FROM holdfast_done WHERE name = _binary'#holdfast-sweep';
    ROLLBACK AND NO CHAIN NO RELEASE;
    CALL holdfast_prune_table(FALSE, added, ends, in_guards);
    CALL holdfast_prune_table(TRUE, added, ends, in_marks);
    SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;
    START TRANSACTION;
    IF LENGTH(in_guards) + LENGTH(in_marks) > 0 THEN
        INSERT INTO holdfast_done VALUES (_binary'#holdfast-sweep', in_guards, in_marks, 0, '9999-01-01')
        ON DUPLICATE KEY UPDATE request = in_guards, result = in_marks;
    ELSEIF has_places THEN
        DELETE FROM holdfast_done WHERE name = _binary'#holdfast-sweep';
    END IF;
    COMMIT AND NO CHAIN NO RELEASE;
END
----
-- Takes the turn, and prunes for what was `added`. With NULL, it prunes both tables whole.
CREATE PROCEDURE IF NOT EXISTS holdfast_prune_in_turn(added BIGINT)
pruning: BEGIN
    DECLARE turn VARCHAR(64) CHARACTER SET utf8mb4 DEFAULT CONCAT('holdfast_prune_', CRC32(DATABASE()));
    DECLARE own_wait BIGINT DEFAULT @@innodb_lock_wait_timeout;
    DECLARE own_table_wait BIGINT DEFAULT @@lock_wait_timeout;
    DECLARE own_length BIGINT UNSIGNED DEFAULT @@group_concat_max_len;
    DECLARE pauses INT DEFAULT LEAST(added DIV 250, 40);
    DECLARE place VARBINARY(2048) DEFAULT LEFT(X'00', 0);
    DECLARE seen, freed BIGINT;
    DECLARE has_turn BOOLEAN;
    DECLARE CONTINUE HANDLER FOR 1105, 1235 BEGIN END; -- Galera may refuse named locks
    DECLARE EXIT HANDLER FOR 1568 CALL holdfast_refuse('LK003', 'prune outside a transaction');

    SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; -- it fails inside a transaction, whose work the batches would commit
    ROLLBACK AND NO CHAIN NO RELEASE;
    SET has_turn = GET_LOCK(turn, added IS NULL);
    -- Later calls make up for a small part that is left out, but not for a large one. MySQL's own wait is a whole second.
    WHILE NOT has_turn AND pauses > 0 DO
        SET pauses = pauses - 1 + SLEEP(0.005), has_turn = GET_LOCK(turn, 0);
    END WHILE;
    IF NOT has_turn AND added IS NOT NULL THEN
        LEAVE pruning;
    END IF;
    BEGIN
        DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN
            SET innodb_lock_wait_timeout = own_wait, lock_wait_timeout = own_table_wait, group_concat_max_len = own_length;
            ROLLBACK AND NO CHAIN NO RELEASE;
            WHILE has_turn DO SET has_turn = RELEASE_LOCK(turn); END WHILE;
            RESIGNAL;
        END;
        SET innodb_lock_wait_timeout = 1, group_concat_max_len = 16777216; -- with no wait, SKIP LOCKED fails the transaction on MariaDB
        IF added IS NULL THEN
            REPEAT CALL holdfast_prune_next(FALSE, 1000, 1000, place, seen, freed); UNTIL LENGTH(place) = 0 END REPEAT;
            REPEAT CALL holdfast_prune_next(TRUE, 1000, 1000, place, seen, freed); UNTIL LENGTH(place) = 0 END REPEAT;
        ELSE
            SET lock_wait_timeout = 1 /*M! - 1 */;
            CALL holdfast_prune_part(added);
        END IF;
    END;
    SET innodb_lock_wait_timeout = own_wait, lock_wait_timeout = own_table_wait, group_concat_max_len = own_length;
    WHILE has_turn DO SET has_turn = RELEASE_LOCK(turn); END WHILE; -- an interrupted call may have left it too
END
----
-- Clients call this outside a transaction, with the number of rows that they may have added. 4 KB of results count as a row.
CREATE PROCEDURE IF NOT EXISTS holdfast_sweep_for(added BIGINT)
BEGIN
    CALL holdfast_prune_in_turn(LEAST(GREATEST(COALESCE(added, 0), 64), 1000000000));
END
----
-- For a caller that does not count its rows, after one call in 64.
CREATE PROCEDURE IF NOT EXISTS holdfast_sweep()
COMMENT 'revision 01'
BEGIN
    CALL holdfast_sweep_for(64);
END
----
CREATE PROCEDURE IF NOT EXISTS holdfast_prune()
COMMENT 'revision 03'
BEGIN
    CALL holdfast_prune_in_turn(NULL);
END
----
CALL holdfast_check_schema((
SELECT COALESCE(REGEXP_REPLACE(CAST(JSON_ARRAYAGG(IF(is_outdated, CONCAT('(', name, ')'), CONCAT('<', name, '>'))) AS CHAR),
                               '[^<>(),a-z0-9_]', LEFT('-', 0)), '-')
FROM (SELECT CONVERT(routine_name USING ascii) AS name,
             CONCAT(routine_comment, '.') < 'revision 01' AND SUBSTR(routine_name, 10) IN (
                 'undo', 'confirm', 'end', 'sweep')
             OR CONCAT(routine_comment, '.') < 'revision 02' AND SUBSTR(routine_name, 10) IN (
                 'check_schema', 'abort', 'take_over', 'end_silent', 'close', 'lock')
             OR CONCAT(routine_comment, '.') < 'revision 03' AND SUBSTR(routine_name, 10) IN (
                 'silence', 'join', 'guard', 'write_mark', 'open', 'begin', 'end_work', 'begin_work', 'prune') AS is_outdated
      FROM information_schema.routines
      WHERE routine_schema = DATABASE() AND routine_type = 'PROCEDURE' AND LEFT(routine_name, 9) = 'holdfast_'
      UNION ALL
      SELECT CONVERT(table_name USING ascii), FALSE FROM information_schema.tables
      WHERE table_schema = DATABASE() AND table_name IN ('holdfast_guards', 'holdfast_done')) existing
))
