---- tables
SELECT 'danger', CONCAT(name, ' was altered: ', fault), 'undo that change'
FROM (SELECT name, CASE
          WHEN ours.layout <> (SELECT GROUP_CONCAT(column_name, ' ', data_type ORDER BY ordinal_position SEPARATOR ', ') FROM information_schema.columns
                               WHERE table_schema = DATABASE() AND table_name = name) THEN CONCAT('its columns must be ', ours.layout)
          WHEN (SELECT COALESCE(GROUP_CONCAT(column_name), '-') FROM information_schema.columns
                WHERE table_schema = DATABASE() AND table_name = name AND column_key = 'PRI') <> 'name' THEN 'name is not its primary key'
          WHEN t.engine <> 'InnoDB' THEN 'its engine must be InnoDB' END AS fault
      FROM (SELECT 'holdfast_guards' AS name, 'name varbinary, stamp varbinary, used_s bigint, uses bigint' AS layout
            UNION ALL SELECT 'holdfast_done', 'name varbinary, request varbinary, result longblob, keep_ms bigint, expires_at datetime') ours
      JOIN information_schema.tables t ON t.table_schema = DATABASE() AND t.table_name = name) faults
WHERE fault IS NOT NULL
---- rules
-- This reads the texts that guards/triggers.c writes, and those of 0.6.0, which have no label. The condition of a
-- trigger names each of its columns after OLD or NEW, and `uses` has one row for each such name. MySQL's catalog
-- garbles a name that contains a backtick, so any column with a backtick counts as a match for a garbled name.
SELECT * FROM (
    WITH RECURSIVE checks AS (
        SELECT CONVERT(event_object_table USING utf8mb4) COLLATE utf8mb4_bin AS target, LOWER(CONVERT(event_manipulation USING utf8mb4)) AS operation,
               CONVERT(action_statement USING utf8mb4) COLLATE utf8mb4_bin AS body, SUBSTR(CONVERT(trigger_name USING utf8mb4), 17) COLLATE utf8mb4_bin AS made_for
        FROM information_schema.triggers
        WHERE trigger_schema = DATABASE() AND LEFT(trigger_name, 16) IN ('holdfast_insert_', 'holdfast_update_', 'holdfast_delete_')
    ), uses (target, name, rest) AS (
        SELECT target, CAST(NULL AS CHAR(200)) COLLATE utf8mb4_bin, SUBSTRING_INDEX(SUBSTRING_INDEX(body, '\nIF (', -1), '\nTHEN', 1) FROM checks
        UNION ALL
        SELECT target, SUBSTR(REGEXP_SUBSTR(rest, '\\b(OLD|NEW)\\.((`[^`]*`)+|"[^"]+"|[\\w$]+)'), 5), SUBSTR(rest, REGEXP_INSTR(rest, '\\b(OLD|NEW)\\.[`"\\w$]') + 4)
        FROM uses WHERE rest REGEXP '\\b(OLD|NEW)\\.[`"\\w$]'
    ), present AS (
        SELECT DISTINCT CONVERT(table_name USING utf8mb4) COLLATE utf8mb4_bin AS target, LOWER(CONVERT(column_name USING utf8mb4)) COLLATE utf8mb4_bin AS name
        FROM information_schema.columns WHERE table_schema = DATABASE()
    ), used AS (
        SELECT u.target, GROUP_CONCAT(DISTINCT REPLACE(u.name, '`', '') SEPARATOR ', ') AS names, MIN(IF(p.name IS NULL, u.name, NULL)) AS lost
        FROM uses u LEFT JOIN present p
            ON p.target = u.target AND (LOWER(u.name) IN (p.name, CONCAT('`', REPLACE(p.name, '`', '``'), '`'), CONCAT('"', p.name, '"'))
                                        OR p.name LIKE '%`%' AND u.rest REGEXP '^`[^`]*`\\w')
        GROUP BY u.target
    ), rules AS (
        SELECT target, MAX(COALESCE(body, '') = '') AS is_hidden, MAX(body LIKE '%INTO holdfast_warnings%') AS warns, MIN(made_for) AS made_for,
               MAX(IF(body LIKE 'checks%', LOCATE(':', body) - LENGTH('checks_:'), 0)) > COUNT(*) AS lacks_trigger,
               GROUP_CONCAT(IF(operation = 'insert' AND body LIKE '%SHA2(%', 'locked_insert', operation) ORDER BY operation SEPARATOR ', ') AS operations,
               MAX(IF(body LIKE '%SHA2(%', SUBSTRING_INDEX(SUBSTRING_INDEX(body, 'SHA2(CAST(CONVERT((', -1), ') USING utf8mb4) AS BINARY), 256)', 1), NULL)) AS lock_sql
        FROM checks GROUP BY target
    ), unprotected AS (
        SELECT CONVERT(table_name USING utf8mb4) COLLATE utf8mb4_bin AS target FROM information_schema.tables
        WHERE table_schema = DATABASE() AND table_type <> 'VIEW' HAVING target NOT IN (SELECT checks.target FROM checks)
    ), verdicts AS (
        SELECT rules.*, names, CASE
            WHEN made_for IN (SELECT target FROM unprotected) THEN CONCAT('it was made for ', made_for, ', which is now another table without a rule')
            WHEN lost IS NOT NULL THEN CONCAT('it has lost the column ', lost)
            WHEN lacks_trigger THEN 'it has lost a trigger'
            WHEN warns AND 'holdfast_warnings' NOT IN (SELECT target FROM present) THEN 'the table holdfast_warnings is missing'
            WHEN target IN (SELECT CONVERT(t.table_name USING utf8mb4) COLLATE utf8mb4_bin
                            FROM information_schema.tables t JOIN information_schema.engines e ON e.engine = t.engine
                            WHERE t.table_schema = DATABASE() AND e.transactions = 'NO') THEN 'the engine of the table cannot undo a write' END AS fault
        FROM rules JOIN used USING (target)
    )
    SELECT IF(fault IS NOT NULL, 'danger', IF(warns, 'note', 'fine')) AS state,
           CONCAT(target, ': the rule ', COALESCE(CONCAT('is broken, because ', fault), IF(warns, 'only warns', 'is in force')),
                  ' (', operations, COALESCE(CONCAT(', using ', LEFT(names, 50)), ''), ', with ',
                  COALESCE(CONCAT('the lock ', LEFT(REGEXP_REPLACE(lock_sql, '\\b(OLD|NEW)\\.', 'ROW.'), 60)), 'any lock or key'), ')') AS fact,
           CASE WHEN made_for IN (SELECT target FROM unprotected) THEN 'drop its triggers, and protect that table'
                WHEN fault IS NOT NULL THEN 'protect the table again' WHEN warns THEN 'holdfast_warnings has its warnings' ELSE '' END AS remedy
    FROM verdicts WHERE NOT is_hidden
    UNION ALL
    SELECT 'note', CONCAT(target, ': this account may not read the rule'), 'to check it, use an account with the right TRIGGER' FROM rules WHERE is_hidden
    UNION ALL
    SELECT 'note', 'no table is protected, or this account lacks the right TRIGGER to see that', 'see docs/guide/protect.md'
    FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM checks)
) findings ORDER BY fact
---- marks
SELECT IF(COUNT(*), 'danger', 'fine'),
       IF(COUNT(*), CONCAT(COUNT(*), ' unfinished, such as ', QUOTE(LEFT(CONVERT(MIN(name) USING utf8mb4), 100))), 'no mark is unfinished'),
       IF(COUNT(*), 'such work has committed halfway, so repair its data, and delete its row from holdfast_done', '')
FROM holdfast_done WHERE LEFT(request, 15) = '#holdfast-open-' AND expires_at > UTC_TIMESTAMP(3)
---- pruning
-- Pruning follows the calls, so a quiet database always has some old rows.
SELECT IF(is_behind, 'note', 'fine'), IF(is_behind, CONCAT('marks that are overdue by more than 2 days: ', overdue), 'pruning keeps up with the marks'),
       IF(is_behind, 'send CALL holdfast_prune() now, and daily if your programs use plain SQL', '')
FROM (SELECT SUM(is_overdue) AS overdue, SUM(is_overdue) > GREATEST(10000, COUNT(*) / 2) AS is_behind
      FROM (SELECT expires_at < UTC_TIMESTAMP() - INTERVAL 2 DAY AS is_overdue FROM holdfast_done) marks) counts
---- pruning_guards
-- This is a query of its own, because an application needs no right to this table. A refused guard can leave a row without a time.
SELECT 'note', CONCAT('guards that are overdue by more than 2 days: ', SUM(is_overdue)),
       'send CALL holdfast_prune() now, and daily if your programs use plain SQL'
FROM (SELECT used_s BETWEEN 1 AND UNIX_TIMESTAMP() - 10 * 86400 AS is_overdue FROM holdfast_guards) guards
HAVING SUM(is_overdue) > GREATEST(10000, COUNT(*) / 2)
---- holders
SELECT IF(@silence >= 0, 'fine', 'note'),
       CASE WHEN @silence > 0 THEN CONCAT('take-over also ends the holder of a transaction lock, once it has been silent for ', @silence, ' s')
            WHEN @silence = 0 THEN 'take-over ends a holder that has lost a store''s lock, once it has been silent for 5 s'
            ELSE CONCAT('this account cannot take over, so a dead or frozen holder can block a name for ',
                        COALESCE(/*M! NULLIF(@@global.idle_write_transaction_timeout, 0), NULLIF(@@global.idle_transaction_timeout, 0), */ @@global.wait_timeout), ' s') END,
       IF(@silence >= 0, '', 'grant it EXECUTE on holdfast_silence')
---- engines
SELECT 'note', CONCAT('tables that cannot roll back, so that a retry would repeat their writes: ', COUNT(*), ', such as ', MIN(t.table_name)),
       'convert those that your work writes with ALTER TABLE ... ENGINE = InnoDB'
FROM information_schema.tables t JOIN information_schema.engines e ON e.engine = t.engine
WHERE t.table_schema = DATABASE() AND e.transactions = 'NO' HAVING COUNT(*) > 0
---- anonymous
-- An application's account sees only its own rights here.
SELECT DISTINCT 'note', CONCAT('the anonymous account ', grantee, ' can read or change marks'), 'revoke its rights on this database'
FROM (SELECT grantee, privilege_type FROM information_schema.user_privileges
      UNION ALL SELECT grantee, privilege_type FROM information_schema.schema_privileges WHERE DATABASE() LIKE table_schema
      UNION ALL SELECT grantee, privilege_type FROM information_schema.table_privileges WHERE table_schema = DATABASE() AND table_name = 'holdfast_done') grants
WHERE SUBSTRING_INDEX(grantee, '@', 1) IN (QUOTE(''), QUOTE('PUBLIC')) AND privilege_type IN ('SELECT', 'INSERT', 'UPDATE', 'DELETE')
---- rules_definers
-- Only a write of the user's rows could try a trigger. The catalog leaves out the rights that come from a role.
SELECT DISTINCT IF(is_there AND has_roles, 'note', 'danger'),
       CONCAT(target, ': the DEFINER of the rule, ', definer, ', ',
              IF(is_there, IF(has_roles, 'needs the right TRIGGER from a role, or', 'lacks the right TRIGGER, so'), 'is missing, so'), ' each write fails'),
       'restore that account and its rights, or protect the table again with another'
FROM (SELECT t.*,
             EXISTS (SELECT 1 FROM mysql.user WHERE CAST(CONCAT(user, '@', host) AS BINARY) IN (CAST(definer AS BINARY), CONCAT(account, '@'))) AS is_there,
             RIGHT(definer, 1) = '@'
                 /*M! OR EXISTS (SELECT 1 FROM mysql.roles_mapping WHERE CAST(user AS BINARY) IN (account, 'PUBLIC')) */
                 /*!80000 OR EXISTS (SELECT 1 FROM mysql.role_edges WHERE CAST(to_user AS BINARY) = account) OR @@mandatory_roles <> '' */ AS has_roles
      FROM (SELECT CONVERT(event_object_table USING utf8mb4) AS target, CONVERT(definer USING utf8mb4) AS definer,
                   CAST(REGEXP_REPLACE(definer, '@[^@]*$', '') AS BINARY) AS account
            FROM information_schema.triggers
            WHERE trigger_schema = DATABASE() AND LEFT(trigger_name, 16) IN ('holdfast_insert_', 'holdfast_update_', 'holdfast_delete_') AND definer <> '') t) definers
WHERE NOT is_there
   OR NOT EXISTS (SELECT 1 FROM mysql.user WHERE CAST(user AS BINARY) IN (account, 'PUBLIC') AND CAST(trigger_priv AS BINARY) = 'Y')
      AND NOT EXISTS (SELECT 1 FROM mysql.db WHERE CAST(user AS BINARY) IN (account, 'PUBLIC', '') AND DATABASE() LIKE db AND trigger_priv = 'Y')
      AND NOT EXISTS (SELECT 1 FROM mysql.tables_priv WHERE CAST(user AS BINARY) IN (account, 'PUBLIC') AND db = DATABASE()
                                                        AND CAST(table_name AS BINARY) = CAST(target AS BINARY) AND FIND_IN_SET('Trigger', table_priv))
---- rules_hidden_definers
SELECT 'note', 'this account cannot see whether the DEFINER of each rule still has its rights', 'to check that, use an administrator''s account'
FROM information_schema.triggers
WHERE trigger_schema = DATABASE() AND LEFT(trigger_name, 16) IN ('holdfast_insert_', 'holdfast_update_', 'holdfast_delete_')
  AND NOT CAST(definer AS BINARY) <=> CAST(CURRENT_USER() AS BINARY) LIMIT 1
