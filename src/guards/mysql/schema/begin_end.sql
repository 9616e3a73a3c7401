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
