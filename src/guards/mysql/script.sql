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
---- earlier_names
await_name await_outside await_row begin_v2 check_definer check_marks complete digests earlier_holder end_scope
end_silent_holders end_wait enter has_write is_in_transaction join_v2 leave list_digests lock_holder lock_rows mark_name
once open_mark open_v2 prune_batch prune_tables recheck refuse_stamp refuse_wait takes_over try_once
