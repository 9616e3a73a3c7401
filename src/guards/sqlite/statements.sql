---- guard
INSERT INTO holdfast_guard VALUES (?)
---- once
INSERT INTO holdfast_once VALUES (?, ?, ?)
---- complete
INSERT INTO holdfast_complete VALUES (?, ?)
---- result
SELECT request, coalesce(result, x'') FROM holdfast_done WHERE name = CAST(? AS TEXT) AND expires_at > julianday()
  AND substr(request, 1, 15) <> '#holdfast-open-'
---- mark
SELECT request, coalesce(result, x'') FROM holdfast_done WHERE name = CAST(? AS TEXT) AND expires_at > julianday()
---- join
INSERT INTO holdfast_join VALUES (?)
---- try_once
INSERT INTO holdfast_try_once VALUES (?, ?, ?)
---- lock
INSERT INTO holdfast_lock VALUES (?, ?)
