#!/bin/sh
# SPDX-License-Identifier: MIT
#
# Adds 10 to a balance in PostgreSQL, once for each payment, however often this script is killed and run again.
#
#   holdfast run account:1 -- ./deposit.sh DATABASE PAYMENT
exec psql -Xq -o /dev/null -v ON_ERROR_STOP=1 -v stamp="${HOLDFAST_STAMP:?$HOLDFAST_NO_STAMP}" -v key="${2:?}" "$1" <<'SQL'
SELECT md5(gen_random_uuid()::text) AS nonce, encode(convert_to(:'key', 'UTF8'), 'hex') AS hex_key \gset
BEGIN;
-- The key has no payload, and is kept for ever. The wait for another transaction lasts at most 10 seconds.
SELECT split_part(holdfast_open(:'nonce', :'stamp', :'hex_key', '-', 100000000000000, 10000), ':', 3) AS state \gset
SELECT :'state' = 'run' AS undone, :'state' NOT IN ('run', 'done', 'bare') AS refused \gset
\if :refused
    \warn the mark of :'key' has the state :'state'
    DO $$ BEGIN RAISE 'nothing was deposited; see docs/reference/guards.md'; END $$;
\elif :undone
    SELECT balance FROM account WHERE id = 1 \gset
    UPDATE account SET balance = :balance + 10 WHERE id = 1;
    SELECT holdfast_close(:'nonce', :'hex_key', '-');
\endif
COMMIT;
SQL
