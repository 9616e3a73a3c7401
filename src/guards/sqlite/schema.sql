-- Holdfast's guards for SQLite: see holdfast-guards(7). A view with a trigger stands for a procedure.
--
-- Fails if the tables were dropped. Only a trigger can RAISE, and needs a write, so the message poses as a database's name.
SELECT 1 FROM pragma_table_info('holdfast_none', (
    SELECT CASE WHEN sum(name = 'holdfast_once') AND sum(name IN ('holdfast_guards', 'holdfast_done')) < 2
                 AND NOT sum(name = 'holdfast_afresh')
        THEN 'holdfast LK014: holdfast_done or holdfast_guards was dropped; restore it, or start afresh: CREATE TABLE holdfast_afresh (id int)'
        ELSE 'main' END
    FROM sqlite_master))
----
-- The highest stamp of each name. Times are Julian days.
CREATE TABLE IF NOT EXISTS holdfast_guards (
    name    TEXT PRIMARY KEY,
    stamp   TEXT NOT NULL,
    used_at REAL NOT NULL
) WITHOUT ROWID
----
CREATE TABLE IF NOT EXISTS holdfast_done (
    name       TEXT PRIMARY KEY,
    request    TEXT NOT NULL,
    keep_ms    INTEGER NOT NULL,
    expires_at REAL NOT NULL,
    result     BLOB
) WITHOUT ROWID
----
DROP TABLE IF EXISTS main.holdfast_afresh
----
CREATE INDEX IF NOT EXISTS holdfast_done_expiry ON holdfast_done (expires_at)
----
CREATE VIEW IF NOT EXISTS holdfast_guard (stamp) AS SELECT NULL WHERE 0
----
-- The statement takes the file's write lock even if it changes no row. So used_at may lag, by an hour at most.
CREATE TRIGGER IF NOT EXISTS holdfast_guard INSTEAD OF INSERT ON holdfast_guard
BEGIN
    SELECT RAISE(ROLLBACK, 'holdfast LK003: not a stamp: pass the text of hf_stamp(), lock.stamp or HOLDFAST_STAMP')
    WHERE typeof(NEW.stamp) <> 'text'
       OR NEW.stamp NOT GLOB 'hs1-????????????????????????????????-???????????????????-?????????????-????????????????'
       OR ltrim(substr(NEW.stamp, 5, 32) || substr(NEW.stamp, 72), '0123456789abcdef') <> ''
       OR ltrim(substr(NEW.stamp, 38, 19) || substr(NEW.stamp, 58, 13), '0123456789') <> ''
       OR substr(NEW.stamp, 38, 19) = '0000000000000000000';

    SELECT CASE
        WHEN g.stamp = NEW.stamp THEN NULL
        WHEN g.stamp > NEW.stamp AND substr(g.stamp, 58, 13) < substr(NEW.stamp, 58, 13) THEN
            RAISE(ROLLBACK, 'holdfast LK002: fences fell: if the lock store was restored or replaced, set epoch= in its URL to SELECT max(substr(stamp, 38, 3)) + 1 FROM holdfast_guards; see docs/operation/restore.md')
        WHEN g.stamp > NEW.stamp THEN
            RAISE(ROLLBACK, 'holdfast LK001: stale: a later holder of the lock has been here; acquire it again and start over')
        WHEN julianday() - julianday(substr(NEW.stamp, 58, 10), 'unixepoch') NOT BETWEEN -1 AND 7 THEN
            RAISE(ROLLBACK, 'holdfast LK005: the grant is over 7 days old, or the clocks differ by over a day; acquire the lock again')
        END
    FROM (SELECT 1) LEFT JOIN holdfast_guards g ON g.name = substr(NEW.stamp, 5, 32);

    INSERT INTO holdfast_guards VALUES (substr(NEW.stamp, 5, 32), NEW.stamp, julianday())
    ON CONFLICT (name) DO UPDATE SET stamp = excluded.stamp, used_at = excluded.used_at
    WHERE stamp <> excluded.stamp OR used_at < excluded.used_at - 1.0 / 24;
END
----
-- Each new name prunes its neighbours, which are mostly in the same page. Names are digests, so all rows get their turn.
CREATE TRIGGER IF NOT EXISTS holdfast_prune AFTER INSERT ON holdfast_guards
BEGIN
    DELETE FROM holdfast_guards
    WHERE name > NEW.name AND used_at < julianday() - 8
      AND name <= coalesce((SELECT name FROM holdfast_guards WHERE name > NEW.name ORDER BY name LIMIT 1 OFFSET 7), 'g');
END
----
CREATE VIEW IF NOT EXISTS holdfast_once (name, request, keep_ms) AS SELECT NULL, NULL, NULL WHERE 0
----
-- Each new mark prunes up to four expired ones.
CREATE TRIGGER IF NOT EXISTS holdfast_once INSTEAD OF INSERT ON holdfast_once
BEGIN
    SELECT RAISE(ROLLBACK, 'holdfast LK003: pass a key of 1 to 2048 bytes, a request of 0 to 255 bytes, and keep_ms from 1 to 10^14')
    WHERE (length(CAST(NEW.name AS BLOB)) BETWEEN 1 AND 2048 AND length(CAST(NEW.request AS BLOB)) <= 255
           AND CAST(NEW.keep_ms AS INTEGER) = NEW.keep_ms AND NEW.keep_ms + 0 BETWEEN 1 AND 1e14) IS NOT 1;

    SELECT CASE request WHEN CAST(NEW.request AS TEXT)
        THEN RAISE(ROLLBACK, 'holdfast LK006: already done: roll back, and use the stored result')
        ELSE RAISE(ROLLBACK, 'holdfast LK007: mismatch: this key was done for another request; use a new key')
        END
    FROM holdfast_done WHERE name = CAST(NEW.name AS TEXT) AND expires_at > julianday();

    DELETE FROM holdfast_done WHERE name = CAST(NEW.name AS TEXT);
    DELETE FROM holdfast_done WHERE name IN (SELECT name FROM holdfast_done WHERE expires_at < julianday() - 1 LIMIT 4);
    INSERT INTO holdfast_done
    VALUES (CAST(NEW.name AS TEXT), CAST(NEW.request AS TEXT), NEW.keep_ms, julianday() + NEW.keep_ms / 864e5, NULL);
END
----
CREATE VIEW IF NOT EXISTS holdfast_complete (name, result) AS SELECT NULL, NULL WHERE 0
----
CREATE TRIGGER IF NOT EXISTS holdfast_complete INSTEAD OF INSERT ON holdfast_complete
BEGIN
    SELECT RAISE(ROLLBACK, 'holdfast LK003: this key has no open mark: call holdfast_once first, in the same transaction')
    WHERE NOT EXISTS (SELECT 1 FROM holdfast_done WHERE name = CAST(NEW.name AS TEXT) AND result IS NULL);

    UPDATE holdfast_done SET result = CAST(coalesce(NEW.result, '') AS BLOB), expires_at = julianday() + keep_ms / 864e5
    WHERE name = CAST(NEW.name AS TEXT);
END
----
CREATE VIEW IF NOT EXISTS holdfast_join (stamp) AS SELECT NULL WHERE 0
----
-- This and the next trigger refuse first, and in a way that leaves the transaction open.
CREATE TRIGGER IF NOT EXISTS holdfast_join INSTEAD OF INSERT ON holdfast_join
BEGIN
    SELECT RAISE(ABORT, 'holdfast LK003: not a stamp: pass the text of hf_stamp(), lock.stamp or HOLDFAST_STAMP')
    WHERE typeof(NEW.stamp) <> 'text'
       OR NEW.stamp NOT GLOB 'hs1-????????????????????????????????-???????????????????-?????????????-????????????????'
       OR ltrim(substr(NEW.stamp, 5, 32) || substr(NEW.stamp, 72), '0123456789abcdef') <> ''
       OR ltrim(substr(NEW.stamp, 38, 19) || substr(NEW.stamp, 58, 13), '0123456789') <> ''
       OR substr(NEW.stamp, 38, 19) = '0000000000000000000';

    SELECT CASE
        WHEN g.stamp = NEW.stamp THEN NULL
        WHEN g.stamp > NEW.stamp AND substr(g.stamp, 58, 13) < substr(NEW.stamp, 58, 13) THEN
            RAISE(ABORT, 'holdfast LK002: fences fell: if the lock store was restored or replaced, set epoch= in its URL to SELECT max(substr(stamp, 38, 3)) + 1 FROM holdfast_guards; see docs/operation/restore.md')
        WHEN g.stamp > NEW.stamp THEN
            RAISE(ABORT, 'holdfast LK001: stale: a later holder of the lock has been here; acquire it again and start over')
        WHEN julianday() - julianday(substr(NEW.stamp, 58, 10), 'unixepoch') NOT BETWEEN -1 AND 7 THEN
            RAISE(ABORT, 'holdfast LK005: the grant is over 7 days old, or the clocks differ by over a day; acquire the lock again')
        END
    FROM (SELECT 1) LEFT JOIN holdfast_guards g ON g.name = substr(NEW.stamp, 5, 32);

    INSERT INTO holdfast_guard VALUES (NEW.stamp);
END
----
CREATE VIEW IF NOT EXISTS holdfast_try_once (name, request, keep_ms) AS SELECT NULL, NULL, NULL WHERE 0
----
CREATE TRIGGER IF NOT EXISTS holdfast_try_once INSTEAD OF INSERT ON holdfast_try_once
BEGIN
    SELECT RAISE(ABORT, 'holdfast LK003: pass a key of 1 to 2048 bytes, a request of 0 to 255 bytes, and keep_ms from 1 to 10^14')
    WHERE (length(CAST(NEW.name AS BLOB)) BETWEEN 1 AND 2048 AND length(CAST(NEW.request AS BLOB)) <= 255
           AND CAST(NEW.keep_ms AS INTEGER) = NEW.keep_ms AND NEW.keep_ms + 0 BETWEEN 1 AND 1e14) IS NOT 1;

    SELECT CASE request WHEN CAST(NEW.request AS TEXT)
        THEN RAISE(ABORT, 'holdfast LK006: already done: use the stored result')
        ELSE RAISE(ABORT, 'holdfast LK007: mismatch: this key was done for another request; use a new key')
        END
    FROM holdfast_done WHERE name = CAST(NEW.name AS TEXT) AND expires_at > julianday();

    INSERT INTO holdfast_once VALUES (NEW.name, NEW.request, NEW.keep_ms);
END
----
CREATE VIEW IF NOT EXISTS holdfast_lock (digest, stamps) AS SELECT NULL, NULL WHERE 0
----
-- A transaction lock is the file's write lock, which the statement takes. The highest id with the same fence and time
-- refuses the name's last holder from a store, unless this transaction has guarded that stamp.
CREATE TRIGGER IF NOT EXISTS holdfast_lock INSTEAD OF INSERT ON holdfast_lock
BEGIN
    SELECT RAISE(ABORT, 'holdfast LK003: pass the digest of a name, and a text with the stamps that this transaction has guarded')
    WHERE typeof(NEW.digest) <> 'text' OR length(NEW.digest) <> 32 OR ltrim(NEW.digest, '0123456789abcdef') <> '' OR typeof(NEW.stamps) <> 'text';

    UPDATE holdfast_guards SET stamp = substr(stamp, 1, 71) || 'ffffffffffffffff' WHERE name = NEW.digest AND instr(NEW.stamps, stamp) = 0;
END
