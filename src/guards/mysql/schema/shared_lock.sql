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
