-- A dump names the account that has created the procedures, which another server may lack. Only a call can tell.
CREATE PROCEDURE IF NOT EXISTS holdfast_check_definer()
SQL SECURITY INVOKER
BEGIN
    DECLARE message VARCHAR(128) CHARACTER SET utf8mb4;
    DECLARE EXIT HANDLER FOR 31003, 1370 COMMIT; -- the call has run, or is not granted
    DECLARE EXIT HANDLER FOR 1045, 1449 BEGIN
        SELECT LEFT(CONCAT('holdfast LK015: the DEFINER is missing; CREATE USER, and GRANT it rights on this database: ', r.definer), 128)
        INTO message FROM information_schema.routines r WHERE routine_schema = DATABASE() AND routine_name = 'holdfast_refuse';
        SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 31015, MESSAGE_TEXT = message;
    END;

    CALL holdfast_refuse('LK003', 'a trial');
END
----
CALL holdfast_check_definer()
