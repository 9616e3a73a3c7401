---- check_version
-- A script cannot raise an error on a condition. This changes nothing, but fails with its reason on a server that is too old.
SET sql_notes = REPLACE((
\ir too_old.sql
), '-', IF(@@sql_notes, 'ON', 'OFF'))
---- await_guards
-- Unlike MariaDB, MySQL waits for the guarded transactions before it sees that a procedure exists.
CALL holdfast_await_table(IF(LOCATE('MariaDB', VERSION()), NULL, 'holdfast_guards'))
---- await_marks
CALL holdfast_await_table(IF(LOCATE('MariaDB', VERSION()), NULL, 'holdfast_done'))
---- limit_wait
SET @holdfast_own_wait = @@lock_wait_timeout,
    lock_wait_timeout = IF(@@lock_wait_timeout = @@global.lock_wait_timeout AND @@lock_wait_timeout > 5, CAST(5 AS UNSIGNED), @@lock_wait_timeout)
---- restore_wait
SET lock_wait_timeout = @holdfast_own_wait
---- check_replacer
-- A procedure runs with the rights of the account that has created it, and a script cannot pass that account on to the new one.
SET sql_notes = (
    SELECT COALESCE(MIN(CONCAT('run this script as ', r.definer, ', the DEFINER of ', r.routine_name)), IF(@@sql_notes, 'ON', 'OFF'))
    FROM information_schema.routines r
    WHERE r.routine_schema = DATABASE() AND r.routine_type = 'PROCEDURE'
      AND FIND_IN_SET(CAST(r.routine_name AS BINARY), CAST(@holdfast_replaced AS BINARY))
      AND CAST(r.definer AS BINARY) <> CAST(CURRENT_USER() AS BINARY))
---- extend_wait
-- On MySQL, a transaction that has just missed the procedure blocks its CREATE. To give up would leave it missing.
SET lock_wait_timeout = CAST(GREATEST(@@lock_wait_timeout, 60) AS UNSIGNED)
---- repaired
-- The bodies that releases have shipped and that differ from today's: the procedure, a fingerprint, and the last such release.
-- A body with code for MariaDB has two fingerprints. `doctor` calls these bodies outdated, and `schema --replace` replaces
-- these procedures. tests/guards/sql/upgrade.py prints a line that is missing here.
--
-- A repair also raises the number in the procedure's unused variable `X''1`, or adds that variable. The doctor of the last
-- release then takes the body for that of a later release, and not for a damaged one.
holdfast_open 4d88a2051bafe731 0.5.0
holdfast_open ca66d09acf8b5877 0.5.0
holdfast_open_mark 5b3dc7574290537f 0.5.0
holdfast_open_mark 8a220e9080216155 0.5.0
holdfast_refuse_stamp 363e1dcd883124fd 0.6.0
holdfast_check_marks e7f7e9cb2c12ea50 0.7.0
holdfast_take_over 1f07ccda6ad90386 0.7.0
holdfast_lock 98277024160328cf 0.8.0
holdfast_lock b79d1a40a7ae6b6f 0.8.0
holdfast_prune 19e073efb3a7ecd0 0.8.0
holdfast_refuse_stamp 1e9206279b8187ce 0.9.0
