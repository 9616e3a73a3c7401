-- A table that kept its rule would refuse every write, and no procedure can drop a trigger.
CREATE PROCEDURE IF NOT EXISTS holdfast_uninstall()
SQL SECURITY INVOKER
BEGIN
    DECLARE message VARCHAR(128) CHARACTER SET utf8mb4;

    SELECT CONCAT('holdfast LK003: first turn the rule of this table off: ', MIN(event_object_table))
    INTO message FROM information_schema.triggers
    WHERE trigger_schema = DATABASE() AND LEFT(trigger_name, 16) IN ('holdfast_insert_', 'holdfast_update_', 'holdfast_delete_');
    IF message IS NOT NULL THEN
        SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 31003, MESSAGE_TEXT = message;
    END IF;
    DROP TABLE IF EXISTS holdfast_guards, holdfast_done, holdfast_take_over, holdfast_warnings;
END
