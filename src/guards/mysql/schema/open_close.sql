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
