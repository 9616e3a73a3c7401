-- Finds old rows without locks, and deletes them by key. A DELETE of a range would wait for every row that is in use.
CREATE PROCEDURE IF NOT EXISTS holdfast_prune()
BEGIN
    DECLARE unused_since BIGINT DEFAULT UNIX_TIMESTAMP() - 8 * 86400;
    DECLARE deleted BIGINT DEFAULT 0;
    DECLARE is_mark BOOLEAN;
    DECLARE old_name VARBINARY(2048);
    DECLARE old_rows CURSOR FOR
        SELECT FALSE, name FROM holdfast_guards WHERE used_s < unused_since
        UNION ALL SELECT TRUE, name FROM holdfast_done WHERE expires_at < UTC_TIMESTAMP(3);
    DECLARE EXIT HANDLER FOR NOT FOUND COMMIT;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;

    -- This fails inside a transaction, whose work the batches would otherwise commit.
    BEGIN
        DECLARE EXIT HANDLER FOR 1568 CALL holdfast_refuse('LK003', 'call holdfast_prune outside a transaction');
        SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;
    END;
    START TRANSACTION;
    OPEN old_rows;
    LOOP
        IF deleted MOD 500 = 0 THEN
            COMMIT AND CHAIN;
        END IF;
        FETCH old_rows INTO is_mark, old_name;
        IF is_mark THEN
            DELETE FROM holdfast_done WHERE name = old_name AND expires_at < UTC_TIMESTAMP(3);
        ELSE
            DELETE FROM holdfast_guards WHERE name = old_name AND used_s < unused_since;
        END IF;
        SET deleted = deleted + 1;
    END LOOP;
END
