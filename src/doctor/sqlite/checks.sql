---- tables
SELECT 'danger', column1 || ' is missing',
       iif(EXISTS (SELECT 1 FROM sqlite_master WHERE name = 'holdfast_once'), 'restore it, as docs/operation/schema.md says', 'install the schema')
FROM (VALUES ('holdfast_done'), ('holdfast_guards')) WHERE column1 NOT IN (SELECT name FROM sqlite_master)
---- marks
SELECT iif(count(*), 'danger', 'fine'),
       iif(count(*), count(*) || ' unfinished, such as ' || quote(substr(min(name), 1, 100)), 'no mark is unfinished'),
       iif(count(*), 'such work has committed halfway, so repair its data, and delete its row from holdfast_done', '')
FROM holdfast_done WHERE request LIKE '#holdfast-open-%' AND expires_at > julianday('now')
---- holders
SELECT 'fine', 'a dead holder blocks nobody, but a frozen one blocks all writers until its process is ended', ''
