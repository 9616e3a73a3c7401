---- guard
CALL holdfast_guard(?)
---- result
SELECT CONVERT(request USING utf8mb4), COALESCE(result, '') FROM holdfast_done
WHERE name = CAST(CONVERT(? USING utf8mb4) AS BINARY) AND expires_at > UTC_TIMESTAMP(3)
  AND LEFT(request, 15) <> '#holdfast-open-'
---- mark
SELECT CONVERT(request USING utf8mb4), COALESCE(result, '') FROM holdfast_done
WHERE name = CAST(CONVERT(? USING utf8mb4) AS BINARY) AND expires_at > UTC_TIMESTAMP(3)
---- join
CALL holdfast_join(?, ?)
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
---- end_silent
CALL holdfast_end_silent(?)
---- ended
SELECT @holdfast_ended
---- lock
CALL holdfast_lock(?, ?)
---- begin_work
CALL holdfast_begin_work(?, ?, ?, ?, ?)
---- begin_shared
CALL holdfast_begin_shared(?, ?, ?, ?, ?, ?)
---- end_work
CALL holdfast_end_work(?, ?)
