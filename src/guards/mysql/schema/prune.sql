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
