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
