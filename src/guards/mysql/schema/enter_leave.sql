-- A transaction lock around a client's work: see docs/internals/transaction-locks.md.
--
-- Each call has an entry in @holdfast_passed: [TAG, a state, 19 digits of what it wrote into `uses`, 10 digits of its
-- database's checksum, a comma, DIGESTS].
-- The state is = at first. It becomes ~ if another call's lock has lost the transaction. If the work has ended the
-- transaction by itself, it becomes + after a commit that the row shows, and ! otherwise.

CREATE PROCEDURE IF NOT EXISTS holdfast_is_in_transaction(OUT is_open BOOLEAN)
BEGIN
    DECLARE EXIT HANDLER FOR 1568 SET is_open = TRUE;

    SET is_open = FALSE /*M! OR @@in_transaction */;
    IF NOT is_open THEN
        SET TRANSACTION READ WRITE;
        ROLLBACK AND NO CHAIN NO RELEASE;
    END IF;
END
----
-- Whether the first row of this entry still has its write, and perhaps those of later calls on this connection. An entry
-- of another database passes, because its row is out of reach.
CREATE PROCEDURE IF NOT EXISTS holdfast_has_write(entry VARBINARY(96), OUT has_write BOOLEAN)
BEGIN
    DECLARE written BIGINT DEFAULT SUBSTR(entry, 35, 19);
    DECLARE database_crc BIGINT DEFAULT SUBSTR(entry, 54, 10);
    DECLARE digest VARBINARY(32) DEFAULT SUBSTR(entry, 65);

    SELECT COUNT(*) OR CRC32(DATABASE()) <> database_crc INTO has_write FROM holdfast_guards
    WHERE name = digest AND (uses ^ written) >> 26 & 4294967295 = 0 AND (uses - written) & 25165824 = 0;
END
----
-- Takes the permissions of these tags back. If it `proves`, it fails unless the first tag has kept its lock. The value 2
-- also refuses a commit inside the work, by the savepoint that holdfast_enter sets for the session's first entry.
CREATE PROCEDURE IF NOT EXISTS holdfast_leave(tags LONGBLOB, proves INT)
BEGIN
    DECLARE is_quiet BOOLEAN DEFAULT ROW_COUNT() = 0; -- as after COMMIT or ROLLBACK, and never after an error
    DECLARE passed LONGBLOB DEFAULT @holdfast_passed;
    DECLARE next_tag INT DEFAULT LENGTH(tags) - 31;
    DECLARE place INT;
    DECLARE entry VARBINARY(96);
    DECLARE state VARBINARY(1);
    DECLARE is_open, has_write BOOLEAN DEFAULT FALSE;

    WHILE next_tag > 0 DO
        SET place = LOCATE(CONCAT(_binary'[', SUBSTR(tags, next_tag, 32)), passed), next_tag = next_tag - 33;
        SET entry = IF(place > 0, SUBSTR(passed, place, 96), NULL),
            passed = IF(place > 0, CONCAT(LEFT(passed, place - 1), SUBSTR(passed, LOCATE(_binary']', passed, place) + 1)), passed);
    END WHILE;
    SET state = SUBSTR(entry, 34, 1), @holdfast_passed = IF(LENGTH(passed) > 0, passed, NULL);
    IF @holdfast_session_wait IS NOT NULL THEN
        CALL holdfast_end_wait();
    END IF;

    IF proves = 2 AND state = '=' AND LOCATE(_binary'[', LEFT(passed, place - 1)) = 0 THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 1305 SET is_quiet = FALSE;
            RELEASE SAVEPOINT holdfast_entered;
            SET has_write = TRUE;
        END;
    ELSEIF proves OR is_quiet AND LOCATE(_binary'[', passed) > 0 THEN
        CALL holdfast_is_in_transaction(is_open);
        IF state = '=' AND (proves OR NOT is_open) THEN
            CALL holdfast_has_write(entry, has_write);
        END IF;
        IF NOT is_open THEN
            ROLLBACK AND NO CHAIN NO RELEASE; -- without autocommit, that read has begun a transaction
        END IF;
        IF is_quiet AND NOT is_open THEN
            SET state = IF(has_write OR state = '+', '+', '!');
            SET @holdfast_passed = REPLACE(REPLACE(@holdfast_passed, _binary'=', state), _binary'~', state);
        END IF;
    END IF;

    IF proves AND (has_write OR state = '+') IS NOT TRUE THEN
        IF state = '!' OR state = '=' AND is_quiet AND @@autocommit THEN
            CALL holdfast_refuse('LK016', 'the work seems to have ended the transaction; if it has caught a deadlock instead, its writes are lost');
        END IF;
        -- With autocommit on, a transaction that is open now was begun later, perhaps by the connection's next user.
        IF NOT @@autocommit THEN
            CALL holdfast_abort();
        END IF;
        IF state = '~' THEN
            CALL holdfast_refuse('LK008', 'the server has rolled this transaction back while another of its locks waited; retry it');
        END IF;
        CALL holdfast_refuse('LK010', IF(@@autocommit,
            'the work has lost the lock, as by a deadlock that it caught; its later writes may have committed by themselves',
            'the work has lost the lock by a caught deadlock, a commit or a rollback; its later writes are rolled back'));
    END IF;
    SELECT TRUE INTO is_open; -- so that an enclosing call does not find ROW_COUNT() at 0
END
----
-- Locks the names, and gives the permission to write as its last step. It is created after holdfast_leave, so that a
-- program which runs during an upgrade can leave.
CREATE PROCEDURE IF NOT EXISTS holdfast_enter(tag VARBINARY(255), digests LONGBLOB, stamps LONGBLOB, wait_ms BIGINT)
BEGIN
    DECLARE passed LONGBLOB DEFAULT @holdfast_passed;
    DECLARE written BIGINT;
    DECLARE is_open, has_write BOOLEAN DEFAULT FALSE;
    DECLARE EXIT HANDLER FOR 1213, 31008 BEGIN
        CALL holdfast_is_in_transaction(is_open);
        IF NOT is_open THEN
            SET @holdfast_passed = REPLACE(passed, _binary'=', _binary'~');
            IF @@autocommit THEN
                START TRANSACTION READ ONLY;
            END IF;
        END IF;
        RESIGNAL;
    END;

    IF ((tag = '-' OR LENGTH(tag) = 32 AND UNHEX(tag) IS NOT NULL) AND LENGTH(digests) MOD 33 = 32) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass - or a tag of 32 hexadecimal digits, and the sorted digests of the names');
    END IF;
    -- The first lock of a name adds half of the count's range. After a rollback, no later write then looks like its own.
    CALL holdfast_lock_rows(digests, CONCAT_WS(_binary',', passed, stamps), wait_ms,
                            IF(tag = '-' OR LOCATE(LEFT(digests, 32), passed) > 0, 1, 16777217), written);

    -- A library may have taken the connection from an earlier call, which then could not leave.
    WHILE NOT has_write AND LEFT(passed, 1) = '[' AND SUBSTR(passed, 34, 1) IN ('=', '~') DO
        CALL holdfast_has_write(LEFT(passed, 96), has_write);
        SET passed = IF(has_write, passed, SUBSTR(passed, LOCATE(_binary']', passed) + 1));
    END WHILE;
    IF tag <> '-' AND (LOCATE(_binary'[', passed) > 0) IS NOT TRUE THEN
        SAVEPOINT holdfast_entered;
    END IF;
    SET @holdfast_passed = IF(tag = '-', IF(LENGTH(passed) > 0, passed, NULL),
                              CONCAT(COALESCE(passed, LEFT(X'00', 0)), _binary'[', tag, _binary'=',
                                     CONVERT(LPAD(written, 19, 0) USING ascii),
                                     CONVERT(LPAD(CRC32(DATABASE()), 10, 0) USING ascii), _binary',', digests, _binary']'));
END
