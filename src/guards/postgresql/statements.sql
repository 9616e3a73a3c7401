---- guard
SELECT holdfast_guard($1)
---- result
SELECT request, coalesce(result, '') FROM holdfast_done WHERE name = $1 AND expires_at > clock_timestamp()
  AND left(request, 15) <> '#holdfast-open-'
---- mark
SELECT request, coalesce(result, '') FROM holdfast_done WHERE name = $1 AND expires_at > clock_timestamp()
---- join
SELECT holdfast_join($1, $2)
---- open
SELECT holdfast_open($1, $2, $3, $4, $5, $6)
---- close
SELECT holdfast_close($1, $2, $3)
---- lock
SELECT holdfast_lock($1, $2)
---- begin_work
SELECT holdfast_begin_work($1, $2, $3)
---- begin_shared
SELECT holdfast_begin_shared($1, $2, $3, $4)
---- end_work
SELECT holdfast_end_work($1)
