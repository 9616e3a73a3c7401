---- guard
CALL holdfast_guard(?)
---- once
CALL holdfast_once(?, ?, ?)
---- complete
CALL holdfast_complete(?, ?)
---- result
SELECT CONVERT(request USING utf8mb4), COALESCE(result, '') FROM holdfast_done
WHERE name = CAST(CONVERT(? USING utf8mb4) AS BINARY) AND expires_at > UTC_TIMESTAMP(3)
  AND LEFT(request, 15) <> '#holdfast-open-'
---- mark
SELECT CONVERT(request USING utf8mb4), COALESCE(result, '') FROM holdfast_done
WHERE name = CAST(CONVERT(? USING utf8mb4) AS BINARY) AND expires_at > UTC_TIMESTAMP(3)
---- join
CALL holdfast_join(?, ?)
---- try_once
CALL holdfast_try_once(?, ?, ?, ?)
---- open
CALL holdfast_open(?, ?, ?, ?, ?, ?)
---- answer
SELECT @holdfast_answer
---- close
CALL holdfast_close(?, ?, ?)
---- undo
CALL holdfast_undo(?, ?)
---- forget
SELECT SUBSTR(@holdfast_scopes, 66) INTO @holdfast_scopes
---- begin
CALL holdfast_begin(?, ?, ?, ?, ?, ?, ?)
---- end
CALL holdfast_end(?, ?, ?)
---- clear
SELECT NULL INTO @holdfast_passed
---- confirm
CALL holdfast_confirm(?)
---- recheck
CALL holdfast_recheck(?)
---- join_v2
CALL holdfast_join_v2(?, ?, ?)
---- begin_v2
CALL holdfast_begin_v2(?, ?, ?, ?, ?, ?, ?)
---- end_silent
CALL holdfast_end_silent(?)
---- ended
SELECT @holdfast_ended
---- lock
CALL holdfast_lock(?, ?)
---- enter
CALL holdfast_enter(?, ?, ?, ?)
---- leave
CALL holdfast_leave(?, ?)
---- passed
SELECT LENGTH(@holdfast_passed)
---- restore
SELECT LEFT(@holdfast_passed, ?) INTO @holdfast_passed
---- end_silent_holders
CALL holdfast_end_silent_holders(?)
