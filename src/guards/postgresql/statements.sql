---- guard
SELECT holdfast_guard($1)
---- once
SELECT holdfast_once($1, $2, $3)
---- complete
SELECT holdfast_complete($1, $2)
---- result
SELECT request, coalesce(result, '') FROM holdfast_done WHERE name = $1 AND expires_at > clock_timestamp()
  AND left(request, 15) <> '#holdfast-open-'
---- mark
SELECT request, coalesce(result, '') FROM holdfast_done WHERE name = $1 AND expires_at > clock_timestamp()
---- join
SELECT holdfast_join($1, $2)
---- try_once
SELECT state, result FROM holdfast_try_once($1, $2, $3, $4)
---- open
SELECT holdfast_open($1, $2, $3, $4, $5, $6)
---- close
SELECT holdfast_close($1, $2, $3)
---- lock
SELECT holdfast_lock($1, $2)
