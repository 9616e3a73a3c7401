-- Transaction locks, which need no store: see src/transaction/transaction-locks.md.
--
-- A call with a tag has a record in @holdfast_works: the tag, its first digest, 19 digits of what it wrote into that row's
-- `uses`, and 10 of its database's checksum. Its permission is an entry [TAG,DIGESTS] in @holdfast_passed. @holdfast_saved
-- names the call that has set the savepoint, and the scopes that were open then.

-- Tells whether a record's row still has the write of its call, and perhaps those of later calls on this connection. A plain
-- read would open the snapshot. The row of a lost lock may have another holder, so this does not wait.
CREATE PROCEDURE IF NOT EXISTS holdfast_check_record(record VARBINARY(93), OUT is_kept BOOLEAN)
BEGIN
    DECLARE CONTINUE HANDLER FOR 1178, 1305 BEGIN END; -- MariaDB refuses savepoints after a read of an Aria table

    -- Debezium cannot parse SKIP LOCKED, so it is in a text. With a wait of 0, it would fail the transaction on MariaDB.
    SET @holdfast_check = CONCAT(/*M! 'SET STATEMENT innodb_snapshot_isolation = OFF, innodb_lock_wait_timeout = 1 FOR ', */
            'SELECT MAX(uses) INTO @holdfast_uses FROM holdfast_guards WHERE name = @holdfast_digest ',
            IF(LOCATE('MariaDB', VERSION()), 'LOCK IN SHARE MODE', 'FOR SHARE'), ' SKIP LOCKED'),
        @holdfast_digest = SUBSTR(record, 33, 32);
    SAVEPOINT holdfast_probe;
    PREPARE holdfast_check FROM @holdfast_check;
    EXECUTE holdfast_check;
    DEALLOCATE PREPARE holdfast_check;
    BEGIN
        DECLARE written BIGINT DEFAULT SUBSTR(record, 65, 19);
        SET is_kept = ((@holdfast_uses ^ written) >> 26 & 4294967295 = 0 AND (@holdfast_uses - written) & 25165824 = 0) IS TRUE;
    END;
    ROLLBACK TO holdfast_probe; -- it frees the row, if the transaction has done nothing else
END
----
-- Removes the records and the permissions of these tags.
CREATE PROCEDURE IF NOT EXISTS holdfast_drop_tags(tags LONGBLOB)
BEGIN
    DECLARE next_tag, of_entry INT DEFAULT 1;
    DECLARE tag VARBINARY(32);

    WHILE next_tag + 31 <= LENGTH(tags) DO
        SET tag = SUBSTR(tags, next_tag, 32), next_tag = next_tag + 33, of_entry = LOCATE(CONCAT(_binary'[', tag), @holdfast_passed),
            @holdfast_works = NULLIF(INSERT(@holdfast_works, LOCATE(tag, @holdfast_works), 93, LEFT(X'00', 0)), LEFT(X'00', 0));
        IF of_entry THEN
            IF @holdfast_is_indexed THEN
                CALL holdfast_index(tag, SUBSTRING_INDEX(SUBSTR(@holdfast_passed, of_entry + 34), _binary']', 1), FALSE);
            END IF;
            SET @holdfast_passed = NULLIF(CONCAT(LEFT(@holdfast_passed, of_entry - 1),
                SUBSTR(@holdfast_passed, LOCATE(_binary']', @holdfast_passed, of_entry) + 1)), LEFT(X'00', 0));
        END IF;
    END WHILE;
END
----
-- Takes the permissions of these tags back. If it `proves`, it fails unless the first tag has kept its lock.
CREATE PROCEDURE IF NOT EXISTS holdfast_end_work(tags LONGBLOB, proves INT)
COMMENT 'revision 03'
ending: BEGIN
    DECLARE record VARBINARY(93) DEFAULT SUBSTR(@holdfast_works, LOCATE(LEFT(tags, 32), @holdfast_works), 93);
    DECLARE is_kept BOOLEAN;

    IF record = @holdfast_works AND @holdfast_passed = CONCAT(_binary'[', tags, _binary',', SUBSTR(record, 33, 32), _binary']') THEN
        SET @holdfast_works = NULL, @holdfast_passed = NULL; -- the usual case: the session's only call, for one name
    ELSE
        CALL holdfast_drop_tags(tags);
    END IF;
    IF @holdfast_completion IS NOT NULL AND @holdfast_passed IS NULL THEN
        SET completion_type = @holdfast_completion, @holdfast_completion = NULL;
    END IF;
    -- No handler of holdfast_begin_work runs after KILL QUERY, so the session may still be as it was during the wait.
    IF @holdfast_session_wait IS NOT NULL THEN
        BEGIN
            DECLARE CONTINUE HANDLER FOR 1105, 1235 BEGIN END; -- Galera may refuse named locks
            DO RELEASE_LOCK(COALESCE(@holdfast_turnstile, 'holdfast'));
            SET innodb_lock_wait_timeout = CAST(@holdfast_session_wait AS UNSIGNED), @holdfast_session_wait = NULL;
        END;
    END IF;

    IF proves AND LENGTH(record) = 93 AND @holdfast_saved = CONCAT_WS(_binary',', LEFT(tags, 32), HEX(@holdfast_scopes)) THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 1305 SET is_kept = IF(proves = 2, FALSE, NULL);
            RELEASE SAVEPOINT holdfast_work;
            LEAVE ending;
        END;
    END IF;
    IF proves AND is_kept IS NULL AND SUBSTR(record, 84) = CRC32(DATABASE()) THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 1568 CALL holdfast_check_record(record, is_kept);
            SET TRANSACTION READ WRITE; -- it fails inside a transaction
            ROLLBACK AND NO CHAIN NO RELEASE;
        END;
    END IF;
    IF proves AND is_kept IS NOT TRUE THEN
        -- With autocommit on, a transaction that is open now was begun later, perhaps by the connection's next user.
        IF @@autocommit THEN
            CALL holdfast_refuse('LK010', 'the work has lost the lock by a caught deadlock, a commit or a rollback; its writes may have committed');
        END IF;
        ROLLBACK AND NO CHAIN NO RELEASE;
        START TRANSACTION READ ONLY;
        CALL holdfast_refuse('LK010', 'the work has lost the lock by a caught deadlock, a commit or a rollback; its later writes are rolled back');
    END IF;
END
----
-- Waits until the name's row is locked, or until this connection has the name's turnstile, a named lock.
--
-- If the transaction that has inserted a name's row rolls back, InnoDB gives gap locks to all that wait with an INSERT, and
-- they deadlock. So only the caller that has the turnstile waits in that way. The others wait here, with FOR UPDATE.
-- Unlike a wait for the turnstile, that shows them to InnoDB's search for deadlocks.
CREATE PROCEDURE IF NOT EXISTS holdfast_await_turn(digest VARBINARY(32), deadline DATETIME(3))
waiting: BEGIN
    DECLARE wait_ms, has_row, inserter, last_inserter, misses BIGINT DEFAULT 0;
    DECLARE CONTINUE HANDLER FOR 1178, 1305 BEGIN END; -- MariaDB refuses savepoints after a read of an Aria table

    IF @holdfast_snapshot = 'unknown' THEN -- the slower probe delays nobody now, but a check under the lock would
        CALL holdfast_probe(TRUE);
    END IF;
    SAVEPOINT holdfast_waiting;
    REPEAT
        -- The pause lets an INSERT finish, because FOR UPDATE would lock the gap of a missing row.
        SET wait_ms = SLEEP(0.005) + TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(3), deadline) DIV 1000,
            innodb_lock_wait_timeout = CAST(IF(wait_ms > 0, LEAST(CEIL(wait_ms / 1000), 100000000),
                                               1 /*M! - IS_FREE_LOCK(CONCAT('holdfast_prune_', CRC32(DATABASE()))) */) AS UNSIGNED);
        IF GET_LOCK(@holdfast_turnstile, 0) THEN
            LEAVE waiting;
        END IF;
        /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
        SELECT COUNT(*) INTO has_row FROM holdfast_guards WHERE name = digest FOR UPDATE;
        IF has_row THEN
            LEAVE waiting;
        END IF;
        -- READ COMMITTED has taken no gap lock. At a higher level this frees it, if the transaction has done nothing else.
        ROLLBACK TO holdfast_waiting;
        SET inserter = IS_USED_LOCK(@holdfast_turnstile), misses = IF(inserter = last_inserter, misses + 1, 0), last_inserter = inserter;
    UNTIL wait_ms <= 0 OR misses = 100 END REPEAT; -- the inserter may be waiting for this very transaction
END
----
-- Lets a call for several names undo its work after a timeout. That frees the names if the transaction has done nothing else.
CREATE PROCEDURE IF NOT EXISTS holdfast_begin_set(OUT can_undo BOOLEAN)
BEGIN
    DECLARE EXIT HANDLER FOR 1178 BEGIN END; -- MariaDB refuses savepoints after a read of an Aria table

    SAVEPOINT holdfast_set;
    SET can_undo = TRUE;
END
----
-- Repairs the session after an error of holdfast_begin_work, and raises a clearer one if there is any.
CREATE PROCEDURE IF NOT EXISTS holdfast_explain_lock(failure INT, can_undo BOOLEAN)
BEGIN
    IF failure = 1205 AND can_undo THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 1305 BEGIN END; -- the timeout has rolled the transaction back
            ROLLBACK TO holdfast_set;
        END;
    END IF;
    CALL holdfast_end_work('-', 0);
    IF failure = 1020 THEN
        CALL holdfast_refuse_snapshot();
    ELSEIF failure IN (1205, 1213) AND @@autocommit THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 31004 START TRANSACTION READ ONLY; -- so that a statement on its way cannot commit by itself
            DECLARE EXIT HANDLER FOR 1178 BEGIN END; -- the transaction is open, and has read an Aria table
            CALL holdfast_need_transaction();
        END;
    END IF;
    IF failure = 1205 AND @@innodb_rollback_on_timeout THEN
        CALL holdfast_refuse('LK008', 'the server has rolled this transaction back while it waited for another; retry it');
    ELSEIF failure = 1205 THEN
        CALL holdfast_refuse_timeout();
    END IF;
END
----
-- Locks the rows, and signs them as holdfast_join does. It makes their stamps stale, except for those of this transaction:
-- the highest id with the same fence and time refuses the last holder from a store, and admits all later ones.
-- holdfast_begin_shared adds 4 to `permits`, because it has already locked the rows and set @holdfast_snapshot.
CREATE PROCEDURE IF NOT EXISTS holdfast_begin_work(tag VARBINARY(255), digests LONGBLOB, stamps LONGBLOB, wait_ms BIGINT, permits INT)
COMMENT 'revision 03'
BEGIN
    DECLARE began DATETIME(3) DEFAULT UTC_TIMESTAMP(3);
    DECLARE signature BIGINT DEFAULT (CONNECTION_ID() ^ CRC32(CONCAT(@@hostname, @@port))) & 4294967295;
    DECLARE next_digest INT DEFAULT 1;
    DECLARE left_ms BIGINT DEFAULT wait_ms;
    DECLARE step, written, failure, can_undo BIGINT;
    DECLARE digest VARBINARY(32);
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN
        GET DIAGNOSTICS CONDITION 1 failure = MYSQL_ERRNO;
        CALL holdfast_explain_lock(failure, can_undo);
        RESIGNAL;
    END;

    IF ((tag = '-' OR LENGTH(tag) = 32 AND UNHEX(tag) IS NOT NULL) AND LENGTH(digests) MOD 33 = 32 AND wait_ms >= 0) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass - or a tag of 32 hexadecimal digits, the sorted digests of the names, and a wait_ms of 0 or more');
    ELSEIF @holdfast_session_wait IS NOT NULL THEN
        CALL holdfast_end_work('-', 0);
    END IF;
    IF permits & 4 THEN
        SET permits = permits - 4, stamps = CONCAT_WS(_binary',', stamps, digests);
    ELSEIF LENGTH(digests) = 32 THEN
        CALL holdfast_probe(FALSE);
    ELSE
        CALL holdfast_probe(TRUE);
        IF @holdfast_snapshot = 'none' /*M! OR TRUE */ THEN -- otherwise MySQL would turn the lock of a new row into one of its gap
            CALL holdfast_begin_set(can_undo);
        END IF;
    END IF;
    IF @holdfast_passed IS NOT NULL OR @holdfast_works IS NOT NULL THEN
        SET stamps = CONCAT_WS(_binary',', stamps, @holdfast_passed, @holdfast_works);
        -- A library may have rolled back under an earlier call, which then could not end.
        IF tag <> '-' AND SUBSTR(@holdfast_works, 84, 10) = CRC32(DATABASE()) THEN
            CALL holdfast_check_record(LEFT(@holdfast_works, 93), written);
            SET @holdfast_works = IF(written, @holdfast_works, NULL);
        END IF;
    END IF;
    -- A record's first lock adds half of the count's range. After a rollback, no later write then looks like its own.
    SET step = IF(tag = '-' OR LOCATE(LEFT(digests, 32), @holdfast_works), 1, 16777217), @holdfast_session_wait = @@innodb_lock_wait_timeout;

    -- All rows are locked before the check of the snapshot, which on MySQL may open one.
    locking: LOOP
        BEGIN
            DECLARE CONTINUE HANDLER FOR 1105, 1235 BEGIN END; -- Galera may refuse named locks
            SET digest = SUBSTR(digests, next_digest, 32), @holdfast_turnstile = CONCAT('holdfast_', CRC32(DATABASE()), '_', HEX(UNHEX(digest))),
                innodb_lock_wait_timeout = CAST(IF(left_ms > 0, LEAST(CEIL(left_ms / 1000), 100000000),
                                                   1 /*M! - IS_FREE_LOCK(CONCAT('holdfast_prune_', CRC32(DATABASE()))) */) AS UNSIGNED);
            IF NOT GET_LOCK(@holdfast_turnstile, 0) AND (LOCATE(digest, stamps) > 0) IS NOT TRUE THEN -- a holder that re-enters need not pause
                CALL holdfast_await_turn(digest, began + INTERVAL LEAST(wait_ms, 100000000000) * 1000 MICROSECOND);
            END IF;
            IF @holdfast_snapshot = 'none' AND LENGTH(digests) = 32 THEN -- nothing is left to check or to wait for
                /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
                INSERT INTO holdfast_guards VALUES (digest, LEFT(X'00', 0), UNIX_TIMESTAMP(), 1 << 58 | signature << 26 | step) ON DUPLICATE KEY UPDATE
                    stamp = IF(LENGTH(stamp) = 0 OR LOCATE(stamp, stamps) > 0, stamp, CONCAT(LEFT(stamp, 71), _binary'ffffffffffffffff')),
                    used_s = UNIX_TIMESTAMP(),
                    uses = (((uses >> 58) + 1) MOD 31) << 58 | signature << 26 | uses & 33554432 | ((uses + step) & 33554431);
                SELECT uses, 0 INTO written, next_digest FROM holdfast_guards WHERE name = digest FOR UPDATE;
            ELSE
                /*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */
                INSERT INTO holdfast_guards VALUES (digest, LEFT(X'00', 0), 0, 0) ON DUPLICATE KEY UPDATE uses = uses;
            END IF;
            DO RELEASE_LOCK(@holdfast_turnstile);
        END;
        IF next_digest + 33 > LENGTH(digests) THEN
            LEAVE locking;
        END IF;
        SET next_digest = next_digest + 33, left_ms = wait_ms - TIMESTAMPDIFF(MICROSECOND, began, UTC_TIMESTAMP(3)) DIV 1000;
        -- MySQL would wait up to a second for each further name. Free names pass, because each may take 3 ms.
        IF left_ms < -1000 - 3 * (next_digest DIV 33) THEN
            SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1205;
        END IF;
    END LOOP;
    signing: WHILE next_digest > 0 DO -- from the last name to the first
        /*M! SET STATEMENT innodb_snapshot_isolation = ON FOR */
        SELECT uses INTO written FROM holdfast_guards WHERE name = digest FOR UPDATE;
        IF (written & 33554432 OR /*M! FALSE AND */ written >> 26 & 4294967295 <> signature AND written > 0) AND @holdfast_snapshot <> 'none' THEN
            CALL holdfast_check_snapshot(digest, written, began, wait_ms);
        END IF;
        SET written = (((written >> 58) + 1) MOD 31) << 58 | signature << 26 | written & 33554432
                      | ((written + IF(next_digest = 1, step, 1)) & 33554431);
        UPDATE holdfast_guards
        SET stamp = IF(LENGTH(stamp) = 0 OR LOCATE(stamp, stamps) > 0, stamp, CONCAT(LEFT(stamp, 71), _binary'ffffffffffffffff')),
            used_s = UNIX_TIMESTAMP(), uses = written
        WHERE name = digest;
        IF next_digest = 1 THEN
            LEAVE signing;
        END IF;
        SET next_digest = next_digest - 33, digest = SUBSTR(digests, next_digest, 32);
    END WHILE;
    SET innodb_lock_wait_timeout = CAST(@holdfast_session_wait AS UNSIGNED), @holdfast_session_wait = NULL;

    IF tag <> '-' THEN
        IF @holdfast_works IS NULL THEN
            BEGIN
                DECLARE EXIT HANDLER FOR 1178 SET @holdfast_saved = NULL;
                SAVEPOINT holdfast_work;
                SET @holdfast_saved = CONCAT_WS(_binary',', tag, HEX(@holdfast_scopes));
            END;
        END IF;
        IF permits = 2 AND @holdfast_completion IS NULL THEN
            SET @holdfast_completion = @@completion_type, completion_type = 2;
        END IF;
        SET @holdfast_works = CONCAT(COALESCE(@holdfast_works, LEFT(X'00', 0)), tag, digest,
                                     CONVERT(CONCAT(LPAD(written, 19, 0), LPAD(CRC32(DATABASE()), 10, 0)) USING ascii));
        IF permits THEN
            SET @holdfast_is_indexed = IF(@holdfast_passed IS NULL, NULL, @holdfast_is_indexed),
                @holdfast_passed = CONCAT(COALESCE(@holdfast_passed, LEFT(X'00', 0)), _binary'[', tag, _binary',', digests, _binary']');
            IF LENGTH(@holdfast_passed) > 8192 THEN
                CALL holdfast_index(tag, digests, TRUE);
            END IF;
        END IF;
    END IF;
END
----
-- The sorted digests of one name, or of a JSON array of names.
CREATE PROCEDURE IF NOT EXISTS holdfast_digests_of(lock_names LONGTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, OUT digests LONGBLOB)
BEGIN
    IF LEFT(lock_names, 18) = '#holdfast-digests:' THEN
        SET digests = LOWER(SUBSTR(lock_names, 19));
    ELSEIF (REGEXP_SUBSTR(lock_names, '[^[:space:]]') = '[') IS NOT TRUE THEN
        SET digests = IF(LENGTH(lock_names) BETWEEN 1 AND 1024, LEFT(SHA2(lock_names, 256), 32), NULL);
    ELSEIF JSON_VALID(lock_names) THEN
        BEGIN
            DECLARE digest VARBINARY(32);
            -- MySQL puts a binary string into JSON as base64, which would be another name.
            DECLARE sorted CURSOR FOR
                SELECT IF(LENGTH(n.lock_name) BETWEEN 1 AND 1024 AND LEFT(CAST(n.lock_name AS BINARY), 11) <> _binary'base64:type',
                          CAST(LEFT(SHA2(n.lock_name, 256), 32) AS BINARY), NULL)
                FROM JSON_TABLE(lock_names, '$[*]' COLUMNS (lock_name VARCHAR(1025) CHARACTER SET utf8mb4 PATH '$')) n ORDER BY 1;
            DECLARE EXIT HANDLER FOR NOT FOUND SET digests = SUBSTR(digests, 2);
            SET digests = LEFT(X'00', 0);
            OPEN sorted;
            LOOP
                FETCH sorted INTO digest;
                SET digests = CONCAT(digests, _binary',', digest);
            END LOOP;
        END;
    END IF;
    IF (LENGTH(digests) MOD 33 = 32) IS NOT TRUE THEN
        CALL holdfast_refuse('LK003', 'pass a name that does not begin with [, or a JSON_ARRAY of names; each is a text of 1 to 1024 bytes');
    END IF;
END
----
-- Locks one name, or a JSON array of names, until the transaction ends. It gives no permission, because nothing would take that back.
CREATE PROCEDURE IF NOT EXISTS holdfast_lock(lock_names LONGTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, wait_ms BIGINT)
COMMENT 'revision 02'
BEGIN
    DECLARE digests LONGBLOB;

    CALL holdfast_digests_of(lock_names, digests);
    CALL holdfast_begin_work('-', digests, '-', wait_ms, 0);
END
