-- The tables, and the checks of an installation.

-- Fails if the tables were dropped, unless the table holdfast_afresh allows new ones. Once they exist, it drops that table.
-- The last call gets the list of existing.sql. It also fails for an outdated procedure, and for a missing definer: a dump
-- names the account that has created the procedures, which another server may lack. Finally it prunes a little.
CREATE PROCEDURE IF NOT EXISTS holdfast_check_schema(existing TEXT CHARACTER SET ascii)
SQL SECURITY INVOKER
COMMENT 'revision 02'
BEGIN
    DECLARE was_installed, is_afresh, has_tables BOOLEAN;
    DECLARE message VARCHAR(128) CHARACTER SET utf8mb4;
    DECLARE EXIT HANDLER FOR 1146 SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 31014, MESSAGE_TEXT =
        'holdfast LK014: one of its tables was dropped; restore it, or start afresh: CREATE TABLE holdfast_afresh (id int PRIMARY KEY)';
    DECLARE CONTINUE HANDLER FOR 31003, 1370 BEGIN END; -- the trial has run, or is not granted
    DECLARE EXIT HANDLER FOR 1045, 1449 BEGIN
        SELECT LEFT(CONCAT('holdfast LK015: the DEFINER is missing; CREATE USER, and GRANT it rights on this database: ', r.definer), 128)
        INTO message FROM information_schema.routines r WHERE routine_schema = DATABASE() AND routine_name = 'holdfast_refuse';
        SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 31015, MESSAGE_TEXT = message;
    END;

    -- In this order, another installer's steps between the queries do no harm.
    SELECT COUNT(*) > 0 INTO was_installed FROM information_schema.routines
    WHERE routine_schema = DATABASE() AND routine_name = 'holdfast_refuse';
    SELECT COUNT(*) > 0 INTO is_afresh FROM information_schema.tables
    WHERE table_schema = DATABASE() AND table_name = 'holdfast_afresh';
    SELECT COUNT(*) = 2 INTO has_tables FROM information_schema.tables
    WHERE table_schema = DATABASE() AND table_name IN ('holdfast_guards', 'holdfast_done');

    IF is_afresh AND has_tables THEN
        DROP TABLE IF EXISTS holdfast_afresh;
    ELSEIF was_installed AND NOT is_afresh AND NOT has_tables THEN
        -- The catalog also lacks the tables that this account may not use. For those, this gives another error.
        SELECT COUNT(*) INTO has_tables FROM holdfast_guards, holdfast_done WHERE FALSE;
    END IF;
    IF existing IS NOT NULL THEN
        CALL holdfast_refuse('LK003', 'a trial');
    END IF;
    IF LOCATE('(', existing) THEN
        SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 31017, MESSAGE_TEXT =
            'holdfast LK017: some procedures are outdated; apply the script of: holdfast schema --guards --replace mysql';
    END IF;
    COMMIT; -- as the schema's other statements do, if autocommit is off
    IF existing IS NOT NULL THEN
        BEGIN
            DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN END;
            CALL holdfast_sweep();
        END;
    END IF;
END
----
CALL holdfast_check_schema(NULL)
----
-- The highest stamp of each name. `uses` counts the guards, and so reveals an old snapshot.
CREATE TABLE IF NOT EXISTS holdfast_guards (
    name   VARBINARY(32) PRIMARY KEY,
    stamp  VARBINARY(87) NOT NULL,
    used_s BIGINT NOT NULL,
    uses   BIGINT NOT NULL
) ENGINE = InnoDB
----
-- expires_at is in UTC.
CREATE TABLE IF NOT EXISTS holdfast_done (
    name       VARBINARY(2048) PRIMARY KEY,
    request    VARBINARY(255) NOT NULL,
    result     LONGBLOB,
    keep_ms    BIGINT NOT NULL,
    expires_at DATETIME(3) NOT NULL
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC
