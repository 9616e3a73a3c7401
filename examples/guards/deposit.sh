#!/bin/sh
# SPDX-License-Identifier: MIT
#
# Adds 10 to a balance in PostgreSQL, once for each payment, however often this script is killed and run again.
#
#   holdfast run account:1 -- ./deposit.sh DATABASE PAYMENT
exec psql -Xq -o /dev/null -v ON_ERROR_STOP=1 -v stamp="${HOLDFAST_STAMP:?$HOLDFAST_NO_STAMP}" -v key="${2:?}" "$1" <<'SQL'
BEGIN;
SELECT holdfast_guard(:'stamp');
SELECT count(*) = 0 AS undone FROM holdfast_done
WHERE name = :'key' AND expires_at > now() AND request NOT LIKE '#holdfast-open-%' \gset
\if :undone
    SELECT holdfast_once(:'key', '', 100000000000000); -- for ever
    SELECT balance FROM account WHERE id = 1 \gset
    UPDATE account SET balance = :balance + 10 WHERE id = 1;
\endif
COMMIT;
SQL
