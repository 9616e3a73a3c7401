-- Protected tables. Their triggers come from src/guards/triggers.c.

-- The script that protects a table calls this first. The names of its triggers have 16 characters, and then the suffix.
CREATE PROCEDURE IF NOT EXISTS holdfast_check_table(target VARCHAR(64) CHARACTER SET utf8mb4, suffix VARCHAR(64) CHARACTER SET utf8mb4)
SQL SECURITY INVOKER
BEGIN
    DECLARE stray VARCHAR(64) CHARACTER SET utf8mb4;

    IF EXISTS (SELECT 1 FROM information_schema.tables t JOIN information_schema.engines e ON e.engine = t.engine
               WHERE t.table_schema = DATABASE() AND t.table_name = target AND e.transactions = 'NO') THEN
        CALL holdfast_refuse('LK003', 'the engine of this table cannot undo a refused write; convert the table to InnoDB');
    END IF;
    SELECT MIN(trigger_name) INTO stray FROM information_schema.triggers
    WHERE trigger_schema = DATABASE() AND LEFT(trigger_name, 16) IN ('holdfast_insert_', 'holdfast_update_', 'holdfast_delete_')
      AND (event_object_table = target) <> (SUBSTR(trigger_name, 17) = suffix);
    IF stray IS NOT NULL THEN
        CALL holdfast_refuse('LK003', CONCAT('a protected table was renamed; drop its trigger ', stray));
    END IF;
END
----
-- Lets this connection write to protected tables for some seconds. 0 ends that.
CREATE PROCEDURE IF NOT EXISTS holdfast_bypass(seconds BIGINT)
BEGIN
    IF (seconds BETWEEN 0 AND 86400) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass the length of the bypass in seconds, from 0 to 86400');
    END IF;
    SET @holdfast_bypass_until = UNIX_TIMESTAMP() + seconds + SIGN(seconds); -- the clock counts whole seconds
END
