-- The scope of a whole transaction. With a lock, clients begin it with holdfast_begin_v2 of signed_guards.sql.

-- The close for holdfast_begin. A witness is a row by which holdfast_confirm can tell that the commit has succeeded.
CREATE PROCEDURE IF NOT EXISTS holdfast_end(nonce VARBINARY(255), hex_result LONGBLOB, leaves_witness BOOLEAN)
BEGIN
    DECLARE is_same BOOLEAN DEFAULT FALSE;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN CALL holdfast_abort(); RESIGNAL; END;
    DECLARE CONTINUE HANDLER FOR 1305 SET is_same = FALSE;

    SET is_same = LEFT(@holdfast_passed, 32) = nonce AND LENGTH(@holdfast_scopes) = 0;
    SET @holdfast_passed = NULL, @holdfast_answer = NULL;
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
--
-- The triggers of protected tables look for a lock in @holdfast_passed, which has the nonce and the stamps. No rollback
-- resets a variable, so a caller that does not reach holdfast_end must set it to NULL.
CREATE PROCEDURE IF NOT EXISTS holdfast_begin(nonce VARBINARY(255), stamps LONGBLOB, hex_key LONGBLOB, digest VARBINARY(255),
                                              span_ms BIGINT, wait_ms BIGINT, raises BOOLEAN)
BEGIN
    DECLARE began DATETIME(3) DEFAULT UTC_TIMESTAMP(3);
    DECLARE left_ms BIGINT DEFAULT wait_ms;
    DECLARE next_stamp INT DEFAULT 1;
    DECLARE job VARBINARY(2048);
    DECLARE state LONGTEXT CHARACTER SET ascii DEFAULT 'run';

    SET @holdfast_passed = NULL, @holdfast_answer = NULL;
    IF (LENGTH(nonce) = 32 AND UNHEX(nonce) IS NOT NULL AND LENGTH(stamps) > 0 AND (stamps <> '-' OR hex_key <> '-')
        AND (hex_key = '-' OR LENGTH(hex_key) BETWEEN 2 AND 4096 AND LENGTH(UNHEX(hex_key)) * 2 = LENGTH(hex_key))
        AND (digest = '-' OR LENGTH(digest) BETWEEN 1 AND 128 AND UNHEX(digest) IS NOT NULL)
        AND span_ms BETWEEN 1 AND 1e14 AND wait_ms >= 0) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass a nonce, stamps or a key of 1 to 2048 bytes, a request, keep_ms from 1 to 10^14, and wait_ms');
    END IF;

    IF stamps <> '-' THEN
        REPEAT
            CALL holdfast_join(SUBSTRING_INDEX(SUBSTR(stamps, next_stamp, 88), ',', 1), left_ms);
            SET next_stamp = next_stamp + 88; -- after a stamp of 87 characters, and its comma
            SET left_ms = wait_ms - TIMESTAMPDIFF(MICROSECOND, began, UTC_TIMESTAMP(3)) DIV 1000;
        UNTIL next_stamp > LENGTH(stamps) END REPEAT;
    ELSEIF @@autocommit /*M! AND NOT @@in_transaction */ THEN
        CALL holdfast_need_transaction();
    END IF;
    IF hex_key <> '-' THEN
        CALL holdfast_mark_name(hex_key, job);
        CALL holdfast_open_mark(nonce, job, IF(digest = '-', LEFT(X'00', 0), LOWER(CONVERT(digest USING ascii))), span_ms, left_ms, state);
    END IF;

    SET @holdfast_answer = CONCAT(_ascii'hf1:', CONVERT(nonce USING ascii), _ascii':', state);
    IF state = 'run' THEN
        SAVEPOINT holdfast_begun;
        SET @holdfast_passed = CONCAT(nonce, stamps), @holdfast_mark = job, @holdfast_scopes = LEFT(X'00', 0);
    ELSEIF raises THEN
        CALL holdfast_refuse('LK006', 'this key has a mark: read @holdfast_answer');
    END IF;
END
