---- try_open
BEGIN;
SELECT holdfast_close(id, id, '-')
    FROM lower('RANDOM_RANDOM_RANDOM_RANDOM_RAND') id, floor(date_part('epoch', now())) now_s,
         holdfast_open(id, coalesce(THE_STAMP, format('hs1-%s-0000000000000000001-%s000-0000000000000000', id, now_s::bigint)), id, '-', 60000, 1000);
ROLLBACK
---- try_lock
BEGIN;
SELECT holdfast_lock('RANDOM_RANDOM_RANDOM_RANDOM_RAND', 1000);
ROLLBACK
