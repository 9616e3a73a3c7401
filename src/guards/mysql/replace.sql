-- A procedure runs with the rights of the account that has created it. This changes nothing, but fails for another account.
SET sql_notes = (
    SELECT COALESCE(MIN(CONCAT('install the schema as ', r.definer, ', the DEFINER of ', r.routine_name)), IF(@@sql_notes, 'ON', 'OFF'))
    FROM information_schema.routines r
    WHERE r.routine_schema = DATABASE() AND r.routine_type = 'PROCEDURE' AND r.routine_name = 'NAME'
      AND CAST(r.definer AS BINARY) <> CAST(CURRENT_USER() AS BINARY))
----
CALL holdfast_await_table(IF(LOCATE('MariaDB', VERSION()), NULL, 'holdfast_guards'))
----
CALL holdfast_await_table(IF(LOCATE('MariaDB', VERSION()), NULL, 'holdfast_done'))
----
SET @holdfast_own_wait = @@lock_wait_timeout,
    lock_wait_timeout = IF(@@lock_wait_timeout = @@global.lock_wait_timeout AND @@lock_wait_timeout > 5, CAST(5 AS UNSIGNED), @@lock_wait_timeout)
----
/*!80000 DROP PROCEDURE IF EXISTS NAME */ /*M! DO 0 */
----
-- On MySQL, a transaction that has just missed the procedure blocks its CREATE. To give up would leave it missing.
SET lock_wait_timeout = CAST(GREATEST(@@lock_wait_timeout, 60) AS UNSIGNED)
----
CREATE /*M! OR REPLACE */ PROCEDURE /*!80000 IF NOT EXISTS */ DEFINITION
----
SET lock_wait_timeout = CAST(COALESCE(@holdfast_own_wait, @@lock_wait_timeout) AS UNSIGNED), @holdfast_own_wait = NULL
