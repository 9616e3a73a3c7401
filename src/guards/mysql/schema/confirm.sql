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
