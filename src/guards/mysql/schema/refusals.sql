-- How the other procedures refuse a call.

CREATE PROCEDURE IF NOT EXISTS holdfast_refuse(code CHAR(5), reason VARCHAR(112))
BEGIN
    DECLARE message VARCHAR(128) DEFAULT CONCAT('holdfast ', code, ': ', reason);
    DECLARE errno INT DEFAULT 31000 + RIGHT(code, 3); -- some drivers read it as a signed 16-bit number
    IF code = 'LK008' THEN
        SIGNAL SQLSTATE '40001' SET MESSAGE_TEXT = message, MYSQL_ERRNO = errno;
    END IF;
    SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = message, MYSQL_ERRNO = errno;
END
----
-- Outside a transaction, a savepoint is gone at once.
CREATE PROCEDURE IF NOT EXISTS holdfast_need_transaction()
BEGIN
    DECLARE EXIT HANDLER FOR 1305 CALL holdfast_refuse('LK004', 'no transaction: turn autocommit off, or send BEGIN first');
    SAVEPOINT holdfast_probe;
    RELEASE SAVEPOINT holdfast_probe;
END
----
-- Rolls back, and begins a transaction in which a caller that ignores an error cannot write. In autocommit it does
-- nothing, since nobody would end that transaction.
CREATE PROCEDURE IF NOT EXISTS holdfast_abort()
COMMENT 'revision 02'
BEGIN
    DECLARE EXIT HANDLER FOR 31004 BEGIN END;
    DECLARE CONTINUE HANDLER FOR 1178 BEGIN END; -- MariaDB refuses savepoints in a transaction that has read an Aria table

    CALL holdfast_need_transaction();
    ROLLBACK AND NO CHAIN NO RELEASE;
    START TRANSACTION READ ONLY;
END
