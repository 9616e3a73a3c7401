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
