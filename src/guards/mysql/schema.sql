-- Holdfast's guards for MySQL and MariaDB: see holdfast-guards(7).
-- LEFT(X'00', 0) is an empty text. MariaDB has a mode in which the plain literal is NULL, and Debezium rejects the hexadecimal one.
--
-- MySQL locks a procedure before it sees that it exists, and has no other way to create one on a condition. That lock
-- waits for the transactions that have called the procedure, and blocks new calls. So installers leave out what is current.
-- Programs may run during an upgrade, so each procedure comes after those that it calls.

\ir schema/await_table.sql
----
\ir schema/tables.sql
----
\ir schema/refusals.sql
----
\ir schema/snapshot.sql
----
\ir schema/permission.sql
----
\ir schema/take_over.sql
----
\ir schema/guard.sql
----
\ir schema/marks.sql
----
\ir schema/open_close.sql
----
\ir schema/confirm.sql
----
\ir schema/begin_end.sql
----
\ir schema/transaction_lock.sql
----
\ir schema/shared_lock.sql
----
\ir schema/protection.sql
----
\ir schema/prune.sql
----
CALL holdfast_check_schema((
\ir existing.sql
))
