-- Code generated from src/guards/mysql/existing.sql by "go generate". DO NOT EDIT.
SELECT COALESCE(REGEXP_REPLACE(CAST(JSON_ARRAYAGG(IF(is_outdated, CONCAT('(', name, ')'), CONCAT('<', name, '>'))) AS CHAR),
                               '[^<>(),a-z0-9_]', LEFT('-', 0)), '-')
FROM (SELECT CONVERT(routine_name USING ascii) AS name,
             CONCAT(routine_comment, '.') < 'revision 01' AND SUBSTR(routine_name, 10) IN (
                 'undo', 'confirm', 'end', 'sweep')
             OR CONCAT(routine_comment, '.') < 'revision 02' AND SUBSTR(routine_name, 10) IN (
                 'check_schema', 'abort', 'take_over', 'end_silent', 'close', 'lock')
             OR CONCAT(routine_comment, '.') < 'revision 03' AND SUBSTR(routine_name, 10) IN (
                 'silence', 'join', 'guard', 'write_mark', 'open', 'begin', 'end_work', 'begin_work', 'prune') AS is_outdated
      FROM information_schema.routines
      WHERE routine_schema = DATABASE() AND routine_type = 'PROCEDURE' AND LEFT(routine_name, 9) = 'holdfast_'
      UNION ALL
      SELECT CONVERT(table_name USING ascii), FALSE FROM information_schema.tables
      WHERE table_schema = DATABASE() AND table_name IN ('holdfast_guards', 'holdfast_done')) existing
