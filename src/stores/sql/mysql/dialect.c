/* SPDX-License-Identifier: MIT */
/*
 * All statements run at READ COMMITTED. There InnoDB takes no gap locks, and subqueries of INSERT and UPDATE read
 * the newest committed data. The clock is SYSDATE(6), the time of evaluation, because a statement may have waited
 * for a lock since it began. The session's time zone is UTC.
 */
#include "stores/sql/mysql/dialect.h"

#define NOW "TIMESTAMPDIFF(MICROSECOND,'1970-01-01 00:00:00',SYSDATE(6))"
#define STATEMENT_NOW "TIMESTAMPDIFF(MICROSECOND,'1970-01-01 00:00:00',UTC_TIMESTAMP(6))"
#define NO_CLIENT "X'00000000000000000000000000000000'"

#define MARK_TABLE                                                                                                     \
    "CREATE TABLE IF NOT EXISTS holdfast_mark (\n"                                                                     \
    "  name VARBINARY(1024) NOT NULL PRIMARY KEY,\n"                                                                   \
    "  id BINARY(16) NOT NULL COMMENT 'of the claim that wrote the mark',\n"                                           \
    "  digest BINARY(32) NOT NULL COMMENT 'of the request',\n"                                                         \
    "  done TINYINT NOT NULL,\n"                                                                                       \
    "  tries BIGINT NOT NULL,\n"                                                                                       \
    "  fence BIGINT NOT NULL,\n"                                                                                       \
    "  expires_us BIGINT NOT NULL,\n"                                                                                  \
    "  written_us BIGINT NOT NULL,\n"                                                                                  \
    "  host VARCHAR(255) CHARACTER SET utf8mb4 NOT NULL,\n"                                                            \
    "  program VARCHAR(255) CHARACTER SET utf8mb4 NOT NULL,\n"                                                         \
    "  note VARCHAR(255) CHARACTER SET utf8mb4 NOT NULL,\n"                                                            \
    "  pid BIGINT NOT NULL,\n"                                                                                         \
    "  result MEDIUMBLOB NOT NULL,\n"                                                                                  \
    "  KEY holdfast_mark_expiry (expires_us)\n"                                                                        \
    ") ENGINE=InnoDB ROW_FORMAT=DYNAMIC"

#define OWN_TABLES "FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name"

/* The row of holdfast_meta is inserted last, so its presence proves that the tables of ordinary locks exist. The traces
 * are read first, because another client may be creating the tables. A wrong value of sql_notes raises the error. */
static const char schema[] =
    "SET @holdfast_traces = (SELECT GROUP_CONCAT(table_name SEPARATOR ', ') " OWN_TABLES "\n"
    "  IN " HF__DB_TRACES ");\n"
    "SET sql_notes = IF(@holdfast_traces IS NULL OR EXISTS (SELECT 1 " OWN_TABLES " = 'holdfast_lock'),\n"
    "  IF(@@sql_notes, 'ON', 'OFF'), CONCAT('" HF__DB_DROPPED "', @holdfast_traces));\n"
    "CREATE TABLE IF NOT EXISTS holdfast_lock (\n"
    "  name VARBINARY(1024) NOT NULL PRIMARY KEY COMMENT 'bytes, compared as such',\n"
    "  tail BIGINT NOT NULL COMMENT 'the last ticket: it only rises'\n"
    ") ENGINE=InnoDB ROW_FORMAT=DYNAMIC;\n"
    "CREATE TABLE IF NOT EXISTS holdfast_claim (\n"
    "  name VARBINARY(1024) NOT NULL,\n"
    "  ticket BIGINT NOT NULL COMMENT 'the place in the queue, and the fence',\n"
    "  id BINARY(16) NOT NULL,\n"
    "  kind TINYINT NOT NULL COMMENT '1 mutex, 2 reader/writer, 3 semaphore',\n"
    "  mode TINYINT NOT NULL COMMENT '1 exclusive, 2 shared, 3 counted; 0 a released claim that may come late',\n"
    "  capacity BIGINT NOT NULL,\n"
    "  weight BIGINT NOT NULL COMMENT 'it holds while the weights up to its ticket fit into the capacity',\n"
    "  expires_us BIGINT NOT NULL COMMENT 'microseconds since 1970, UTC, by this server',\n"
    "  queued_us BIGINT NOT NULL,\n"
    "  entered_us BIGINT NOT NULL COMMENT '0: it has not seen yet that it holds',\n"
    "  client BINARY(16) NOT NULL COMMENT 'zeros: released, ones: detached',\n"
    "  bell TINYINT NOT NULL COMMENT '1: waiters may wait for the named lock holdfast:<id>',\n"
    "  host VARCHAR(255) CHARACTER SET utf8mb4 NOT NULL,\n"
    "  program VARCHAR(255) CHARACTER SET utf8mb4 NOT NULL,\n"
    "  note VARCHAR(255) CHARACTER SET utf8mb4 NOT NULL,\n"
    "  pid BIGINT NOT NULL,\n"
    "  PRIMARY KEY (name, ticket)\n"
    ") ENGINE=InnoDB ROW_FORMAT=DYNAMIC;\n" MARK_TABLE ";\n"
    "CREATE TABLE IF NOT EXISTS holdfast_meta (\n"
    "  id INT NOT NULL PRIMARY KEY,\n"
    "  version INT NOT NULL,\n"
    "  floor BIGINT NOT NULL COMMENT 'new tickets are above',\n"
    "  swept_us BIGINT NOT NULL COMMENT 'the last sweep'\n"
    ") ENGINE=InnoDB;\n"
    "INSERT IGNORE INTO holdfast_meta (id, version, floor, swept_us) VALUES (1, 1, 0, 0)";

/* The comment on holdfast_claim.client has mentioned detached grants for as long as the schema has had marks. */
static const char create_marks[] =
    "SET sql_notes = IF(EXISTS (SELECT 1 " OWN_TABLES " = 'holdfast_mark') OR NOT EXISTS (SELECT 1"
    " FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = 'holdfast_claim'"
    " AND column_comment LIKE '%detached'), IF(@@sql_notes, 'ON', 'OFF'), '" HF__DB_OWN_ERROR
    "the table holdfast_mark was"
    " dropped. Restore it, or to let finished work run again, apply the output of `holdfast schema "
    "mysql`');" MARK_TABLE;

static const char view[] =
    "CREATE OR REPLACE VIEW holdfast_view AS\n"
    "SELECT COALESCE(CONVERT(q.name USING utf8mb4), HEX(q.name)) COLLATE utf8mb4_bin AS `key`,\n"
    "  TIMESTAMP('1970-01-01 00:00:00') + INTERVAL q.queued_us MICROSECOND AS created_time,\n"
    "  TIMESTAMP('1970-01-01 00:00:00') + INTERVAL q.expires_us MICROSECOND AS expired_time,\n"
    "  CONCAT(q.host, ' ', q.program, ' ', q.pid) AS lock_by,\n"
    "  CASE q.kind WHEN 1 THEN 'mutex' WHEN 2 THEN 'reader/writer' ELSE 'semaphore' END AS kind,\n"
    "  CASE q.mode WHEN 1 THEN 'exclusive' WHEN 2 THEN 'shared' ELSE CONCAT(q.weight, ' of ', q.capacity) END AS "
    "mode,\n"
    "  CASE WHEN q.taken <= q.capacity THEN 'holds' ELSE 'waits' END AS state,\n"
    "  q.place, q.host, q.pid, q.program, q.note, q.ticket AS fence, HEX(q.id) AS claim\n"
    "FROM (SELECT c.*, SUM(c.weight) OVER (PARTITION BY c.name ORDER BY c.ticket) AS taken,\n"
    "    ROW_NUMBER() OVER (PARTITION BY c.name ORDER BY c.ticket) AS place\n"
    "  FROM holdfast_claim c WHERE c.mode <> 0\n"
    "    AND c.expires_us > " STATEMENT_NOW ") q";

#define PLACE "c.ticket,c.id,c.kind,c.mode,c.capacity,c.weight,c.expires_us,c.client,c.bell,0"
#define HOLDER                                                                                                         \
    "c.host,c.program,c.note,c.pid,(CASE WHEN c.entered_us>0 THEN c.entered_us ELSE c.queued_us END) DIV 1000"
#define QUEUE(more)                                                                                                    \
    "SELECT " PLACE "," HOLDER "," NOW " FROM (SELECT 1) one LEFT JOIN holdfast_claim c ON c.name=?1" more             \
    " ORDER BY c.ticket"
#define THIS_CLAIM "name=?1 AND (?2=0 OR ticket=?2) AND id=?3"
#define IS_LIVE "expires_us>" NOW " AND mode<>0 AND client<>" NO_CLIENT

#define CLAIM_COLUMNS                                                                                                  \
    "(name,ticket,id,kind,mode,capacity,weight,expires_us,queued_us,entered_us,client,bell,host,program,note,pid)"

/* ROW_COUNT()=1 proves that the previous statement drew a ticket. If the name had no row then, the claim must not
 * join, even if another client has created the row since. */
#define JOIN(named_lock)                                                                                               \
    "INSERT INTO holdfast_claim " CLAIM_COLUMNS " SELECT ?1,l.tail,?2,?3,?4,?5,?6," NOW "+?7," NOW                     \
    ",CASE WHEN s.taken+?6<=?5 THEN " NOW " ELSE 0 END,?8," named_lock                                                 \
    ",?9,?10,?11,?12 FROM holdfast_lock l,(SELECT COALESCE(SUM(weight),0) AS taken,COALESCE(SUM(id=?2),0) AS mine,"    \
    "COALESCE(SUM(weight>0 AND (kind<>?3 OR capacity<>?5)),0) AS others FROM holdfast_claim WHERE name=?1) s"          \
    " WHERE l.name=?1 AND ROW_COUNT()=1 AND s.mine=0 AND s.others=0 AND " NOW "<=?13 AND (?14=1 OR s.taken+?6<=?5)"

/* LAST_INSERT_ID() is the ticket. If none was drawn, or the attempt is late, the name becomes NULL and the insert
 * fails. This costs the server 10% less than INSERT ... SELECT with a condition. */
#define FAST_JOIN(named_lock)                                                                                          \
    "INSERT INTO holdfast_claim " CLAIM_COLUMNS                                                                        \
    " VALUES (IF(ROW_COUNT()=1 AND LAST_INSERT_ID()<=?13,?1,NULL),LAST_INSERT_ID(),?2,?3,?4,?5,?6," NOW                \
    "+?7,LAST_INSERT_ID(),LAST_INSERT_ID(),?8," named_lock ",?9,?10,?11,?12)"

/* This must not fail. FIRST_TICKET locks rows even if it draws no ticket, and they would await a ROLLBACK. */
#define FIRST_JOIN(named_lock)                                                                                         \
    "INSERT INTO holdfast_claim " CLAIM_COLUMNS " SELECT ?1,LAST_INSERT_ID(),?2,?3,?4,?5,?6," NOW                      \
    "+?7,LAST_INSERT_ID(),LAST_INSERT_ID(),?8," named_lock                                                             \
    ",?9,?10,?11,?12 FROM DUAL WHERE ROW_COUNT()=1 AND LAST_INSERT_ID()<=?13"

/* The floor is read under a lock, so that no sweep raises it and removes the row in between. */
#define CREATE_ROW(condition)                                                                                          \
    "INSERT IGNORE INTO holdfast_lock (name,tail) SELECT ?1,floor FROM holdfast_meta WHERE id=1" condition             \
    " LOCK IN SHARE MODE"

#define MARK                                                                                                           \
    "name,id,digest,done,tries,fence,expires_us-" NOW ",LENGTH(result),host,program,note,pid,written_us DIV 1000"
#define NO_MARK(such)                                                                                                  \
    " AND NOT EXISTS (SELECT 1 FROM holdfast_mark m WHERE m.name=?1 AND m.expires_us>" NOW " AND (" such "))"
#define GIVEN_UP "?3>0 AND m.tries>=?3 AND m.id<>?4 AND NOT EXISTS (SELECT 1 FROM holdfast_claim a WHERE a.name=?1)"
#define UNMARKED NO_MARK("m.done=1 OR m.digest<>?2 OR (" GIVEN_UP ")")
#define OWN_TRY "name=?1 AND id=?2 AND done=0 AND expires_us>" NOW
#define JUST_ENTERED "c.name=?1 AND c.id=?2 AND c.entered_us>0 AND ROW_COUNT()=1"
/* If the client has gone, MariaDB runs the rest of its batch with a ROW_COUNT() of -1. Other writes may be skipped
 * then, but a completion goes on to delete its claim. */
#define COMPLETES "c.name=?1 AND c.id=?2 AND c.entered_us>0 AND ROW_COUNT()<>0 AND c." IS_LIVE

/* The assignments run from left to right, so `tries` sees the old row. */
#define WRITE_MARK(condition)                                                                                          \
    "INSERT INTO holdfast_mark (name,id,digest,done,tries,fence,expires_us,written_us,host,program,note,pid,result)"   \
    " SELECT c.name,c.id,?3,?4,1,c.ticket," NOW "+?5," NOW ",c.host,c.program,COALESCE(NULLIF(?8,''),c.note),c.pid,?6" \
    " FROM holdfast_claim c WHERE " condition " ON DUPLICATE KEY UPDATE"                                               \
    " tries=IF(holdfast_mark.expires_us>VALUES(written_us),tries+(holdfast_mark.id<>?2),1),id=?2,digest=?3,done=?4,"   \
    "fence=VALUES(fence),expires_us=VALUES(expires_us),written_us=VALUES(written_us),host=VALUES(host),"               \
    "program=VALUES(program),note=VALUES(note),pid=VALUES(pid),result=VALUES(result)"

/* A privilege may cover only some columns. */
#define BLANK_MARK                                                                                                     \
    "id='',digest='',done=0,tries=0,fence=0,expires_us=0,written_us=0,host='',program='',note='',pid=0,result=''"

/* ---- Sets -------------------------------------------------------------------------------------------------------- */

/*
 * A set begins with an empty SELECT that names its columns. A scan would wait for the locked rows of other names, so
 * each join is forced to look rows up by their key.
 *
 * An UPDATE or a DELETE cannot skip locked rows. So a SELECT locks them first, and leaves their members in @holdfast.
 * The writing statement then looks up no other row: it leaves a skipped member out, or its name becomes NULL.
 */
#define SET(columns) "(SELECT " columns " FROM DUAL WHERE FALSE?0) v"
#define KEYS SET("0 n,X'' name,0 ticket,X'' id,0 lease")
#define TRIES SET("0 n,0 ticket,0 tries,X'' name,X'' id,X'' digest,0 done,0 lifetime,X'' result")
#define CLAIMS                                                                                                         \
    SET("0 n,X'' name,X'' id,0 kind,0 mode,0 capacity,0 weight,0 lease,_utf8mb4'' COLLATE utf8mb4_bin note,"           \
        "0 not_after,0 queue,'' named_lock")
#define LOCKED_NAME "IF(@holdfast>>v.n&1,v.name,NULL)"
#define WITH_LOCK(key) " STRAIGHT_JOIN holdfast_lock l FORCE INDEX (PRIMARY) ON l.name=" key
#define WITH_CLAIM(key) " STRAIGHT_JOIN holdfast_claim c FORCE INDEX (PRIMARY) ON c.name=" key " AND c.ticket=v.ticket"
#define LOCK_ROWS(from, condition)                                                                                     \
    "SELECT BIT_OR(1<<v.n) INTO @holdfast FROM " from " WHERE " condition " FOR UPDATE SKIP LOCKED;"
#define LOCK_CLAIMS(set, condition) LOCK_ROWS(set WITH_CLAIM("v.name"), "c.id=v.id AND " condition)
#define LOCKED_LOCK WITH_LOCK(LOCKED_NAME)
#define LOCKED_CLAIM WITH_CLAIM(LOCKED_NAME)
#define MEMBERS "SELECT @holdfast"

/* The server would scan a table that it believes to be nearly empty, and so pass all rows that await their purge. */
#define QUEUE_ROWS "holdfast_claim a FORCE INDEX (PRIMARY) WHERE a.name=v.name"
#define NONE(rows) "(SELECT 1 FROM " rows " LIMIT 1) IS NULL"
#define OF_QUEUE(value) "(SELECT " value " FROM " QUEUE_ROWS ")"
#define HAS_ROOM "COALESCE(SUM(a.weight),0)+v.weight<=v.capacity"
#define ROOM OF_QUEUE(HAS_ROOM)
#define OBJECTS "a.id=v.id OR (a.weight>0 AND (a.kind<>v.kind OR a.capacity<>v.capacity))"
#define MAY_JOIN OF_QUEUE("COALESCE(SUM(" OBJECTS "),0)=0 AND (v.queue=1 OR " HAS_ROOM ")")
#define FITS "(SELECT SUM(a.weight) FROM " QUEUE_ROWS " AND a.ticket<=v.ticket)<=c.capacity"
#define SET_NO_MARK(such) " AND " NONE("holdfast_mark m WHERE m.name=v.name AND m.expires_us>" NOW " AND (" such ")")
#define SET_UNCOUNTED SET_NO_MARK("m.done=1 OR m.digest<>v.digest OR m.id=v.id OR (v.tries>0 AND m.tries>=v.tries)")
#define SET_UNMARKED                                                                                                   \
    SET_NO_MARK(                                                                                                       \
        "m.done=1 OR m.digest<>v.digest OR (v.tries>0 AND m.tries>=v.tries AND m.id<>v.id AND " NONE(QUEUE_ROWS) ")")

#define SET_CREATE_ROWS(set, condition)                                                                                \
    "INSERT IGNORE INTO holdfast_lock (name,tail) SELECT v.name,f.floor FROM " set                                     \
    ",holdfast_meta f WHERE f.id=1 AND " NONE("holdfast_lock l WHERE l.name=v.name") condition                         \
        " ORDER BY v.name LOCK IN SHARE MODE"
/* These INSERTs only update, since their rows exist and are locked. An UPDATE with a join would use a table on disk. */
#define SET_TICKETS(set, condition)                                                                                    \
    LOCK_ROWS(set WITH_LOCK("v.name"), "TRUE" condition)                                                               \
    "INSERT INTO holdfast_lock (name,tail) SELECT v.name,0 FROM " set " WHERE @holdfast>>v.n&1"                        \
    " ON DUPLICATE KEY UPDATE tail=GREATEST(tail+1," NOW ")"
#define LOCK_GRANTS(set) LOCK_CLAIMS(set, IS_LIVE " AND " FITS)
#define LOCK_LIVE_KEYS LOCK_CLAIMS(KEYS, IS_LIVE)
#define LOCK_GRANTED_KEYS LOCK_GRANTS(KEYS)
#define EXTEND_LOCKED_KEYS                                                                                             \
    "INSERT INTO holdfast_claim " CLAIM_COLUMNS " SELECT v.name,v.ticket,v.id,0,0,1,0," NOW "+v.lease,0,0," NO_CLIENT  \
    ",0,'','','',0 FROM " KEYS " WHERE @holdfast>>v.n&1"                                                               \
    " ON DUPLICATE KEY UPDATE expires_us=GREATEST(expires_us,VALUES(expires_us))"
#define ENTER_GRANTED_KEYS                                                                                             \
    LOCK_GRANTED_KEYS EXTEND_LOCKED_KEYS ",bell=IF(kind=3,0,bell),entered_us=IF(entered_us=0," NOW ",entered_us)"
#define SET_DELETE(set) "DELETE c FROM " set LOCKED_CLAIM ";" MEMBERS

#define SET_WRITE_MARKS(from)                                                                                          \
    "INSERT INTO holdfast_mark (name,id,digest,done,tries,fence,expires_us,written_us,host,program,note,pid,result)"   \
    " SELECT c.name,c.id,v.digest,v.done,1,c.ticket," NOW "+v.lifetime," NOW ",c.host,c.program,c.note,c.pid,v.result" \
    " FROM " from " ORDER BY v.name ON DUPLICATE KEY UPDATE tries=IF(holdfast_mark.expires_us>VALUES(written_us),"     \
    "holdfast_mark.tries+(holdfast_mark.id<>VALUES(id)),1),id=VALUES(id),digest=VALUES(digest),done=VALUES(done),"     \
    "fence=VALUES(fence),expires_us=VALUES(expires_us),written_us=VALUES(written_us),host=VALUES(host),"               \
    "program=VALUES(program),note=VALUES(note),pid=VALUES(pid),result=VALUES(result)"

static const char *const statements[HF__DB_STATEMENTS] = {
    [HF__DB_CLOCK] = "SELECT " NOW,
    /* Without the limits, MariaDB reads both tables to their ends. */
    [HF__DB_OPEN] = "SELECT m.version," NOW ",m.swept_us=1,"
                    "CONCAT(CONNECTION_ID(),' ',COLLATION(c.name),',',COLLATION(l.name)) FROM holdfast_meta m"
                    " LEFT JOIN (SELECT name FROM holdfast_claim LIMIT 1) c ON FALSE"
                    " LEFT JOIN (SELECT name FROM holdfast_lock LIMIT 1) l ON FALSE WHERE m.id=1",
    [HF__DB_BEGIN] = "START TRANSACTION READ WRITE",
    [HF__DB_COMMIT] = "COMMIT",
    [HF__DB_CREATE_ROW] = CREATE_ROW(""),
    [HF__DB_TICKET] = "UPDATE holdfast_lock SET tail=GREATEST(tail+1," NOW ") WHERE name=?1",
    [HF__DB_JOIN] = JOIN("0"),
    [HF__DB_JOIN_LOCKED] = JOIN("COALESCE(GET_LOCK(?15,0),0)"),
    [HF__DB_FAST_TICKET] = "UPDATE holdfast_lock SET tail=LAST_INSERT_ID(GREATEST(tail+1," NOW "))"
                           " WHERE name=?1 AND tail=?2",
    [HF__DB_FAST_JOIN] = FAST_JOIN("0"),
    [HF__DB_FAST_JOIN_LOCKED] = FAST_JOIN("COALESCE(GET_LOCK(?15,0),0)"),
    [HF__DB_FIRST_TICKET] =
        "INSERT IGNORE INTO holdfast_lock (name,tail) SELECT ?1,LAST_INSERT_ID(GREATEST(floor+1," NOW "))"
        " FROM holdfast_meta WHERE id=1 AND " NONE(
            "holdfast_claim FORCE INDEX (PRIMARY) WHERE name=?1") " LOCK IN SHARE MODE",
    [HF__DB_FIRST_JOIN] = FIRST_JOIN("0"),
    [HF__DB_FIRST_JOIN_LOCKED] = FIRST_JOIN("COALESCE(GET_LOCK(?15,0),0)"),
    [HF__DB_FAST_LEAVE] =
        "DELETE FROM holdfast_claim WHERE name=?1 AND ticket=?2 AND id=?3 AND mode<>0 AND expires_us>" NOW,
    [HF__DB_QUEUE] = QUEUE(""),
    [HF__DB_AHEAD] = QUEUE(" AND c.ticket<=?2"),
    [HF__DB_SPAN] = "SELECT ?6,CAST(SUM(weight) AS SIGNED),MIN(expires_us),(SELECT expires_us FROM holdfast_claim"
                    " WHERE " THIS_CLAIM " AND " IS_LIVE ")," NOW
                    " FROM holdfast_claim WHERE name=?1 AND ticket BETWEEN ?4 AND ?5 AND weight>0",
    [HF__DB_POLL] =
        "SELECT name,id,weight,capacity FROM holdfast_claim FORCE INDEX (PRIMARY)"
        " WHERE mode<>0 AND expires_us>" STATEMENT_NOW " AND ticket<=?1 AND name IN ?0 ORDER BY name,ticket",
    /* Without ONLY_FULL_GROUP_BY, the columns are those of each name's first row in the index. Aggregates that promise
     * this take twice as long, and another row would only delay a waiter or cost an attempt. */
    [HF__DB_SCAN] = "SELECT id AS first_id,client,entered_us FROM holdfast_claim FORCE INDEX (PRIMARY) WHERE weight>0"
                    " AND expires_us>" STATEMENT_NOW " GROUP BY name HAVING entered_us=0 AND client=?1",
    [HF__DB_REAP] = "DELETE FROM holdfast_claim WHERE name=?1 AND expires_us<=" NOW,
    /* The successor of a semaphore's waiter waits for it to enter, so entering clears its named lock (`bell`). */
    [HF__DB_RENEW] = "UPDATE holdfast_claim SET expires_us=GREATEST(expires_us," NOW "+?4),"
                     "bell=CASE WHEN ?5=1 AND kind=3 THEN 0 ELSE bell END,"
                     "entered_us=CASE WHEN ?5=1 AND entered_us=0 THEN " NOW " ELSE entered_us END"
                     " WHERE " THIS_CLAIM " AND " IS_LIVE,
    [HF__DB_RENEW_ALL] = "UPDATE holdfast_claim FORCE INDEX (PRIMARY) SET expires_us=GREATEST(expires_us," NOW "+?1)"
                         " WHERE " IS_LIVE " AND CONCAT(id,ticket) IN ?0 AND name IN ",
    [HF__DB_ENTER] =
        "UPDATE holdfast_claim SET expires_us=GREATEST(expires_us," NOW "+?4),"
        "entered_us=CASE WHEN entered_us=0 THEN " NOW " ELSE entered_us END WHERE " THIS_CLAIM " AND " IS_LIVE
        " AND (SELECT s.taken FROM (SELECT COALESCE(SUM(weight),0) AS taken FROM holdfast_claim"
        " WHERE name=?1 AND ticket<=?2) s)<=capacity",
    [HF__DB_INSPECT] = "SELECT ?4 FROM holdfast_claim WHERE " THIS_CLAIM " AND " IS_LIVE,
    [HF__DB_LOCK_NOW] = "SELECT 0,0 FROM holdfast_claim WHERE " THIS_CLAIM " FOR UPDATE NOWAIT",
    [HF__DB_DELETE] = "DELETE FROM holdfast_claim WHERE " THIS_CLAIM " AND mode<>0 AND expires_us>" NOW,
    [HF__DB_CLEAR] = "DELETE FROM holdfast_claim WHERE " THIS_CLAIM " AND mode<>0",
    [HF__DB_KEEP] = "UPDATE holdfast_claim SET expires_us=" NOW "+?4,client=" NO_CLIENT ",bell=0 WHERE " THIS_CLAIM
                    " AND mode<>0 AND expires_us>" NOW,
    [HF__DB_SHARE] =
        "UPDATE holdfast_claim SET mode=2,weight=1,bell=0 WHERE " THIS_CLAIM " AND mode<>0 AND expires_us>" NOW,
    [HF__DB_TOMBSTONE] =
        "INSERT INTO holdfast_claim " CLAIM_COLUMNS " SELECT ?1,l.tail,?2,0,0,1,0,?3," NOW "," NOW "," NO_CLIENT
        ",0,'','','',0"
        " FROM holdfast_lock l WHERE l.name=?1 AND NOT EXISTS (SELECT 1 FROM holdfast_claim WHERE name=?1 AND id=?2)",
    [HF__DB_NOTIFY] = "DO 0",
    [HF__DB_UNLOCK] = "DO RELEASE_LOCK(?1)",
    [HF__DB_NAME] =
        "SELECT " PLACE "," HOLDER ",c.name FROM holdfast_claim c WHERE c.name=?1 AND c.mode<>0 AND c.expires_us>" NOW
        " ORDER BY c.ticket",
    [HF__DB_CLAIMS_END] = "SELECT name FROM holdfast_claim WHERE name>=?1 AND name<?2 ORDER BY name LIMIT 1 OFFSET ?3",
    [HF__DB_CLAIMS] = "SELECT " PLACE "," HOLDER ",c.name FROM holdfast_claim c WHERE c.name>=?1 AND c.name<?2"
                      " AND c.mode<>0 AND c.expires_us>" NOW " ORDER BY c.name,c.ticket",
    [HF__DB_EXPIRED] = "SELECT name,ticket FROM holdfast_claim WHERE expires_us<=" NOW " LIMIT ?1",
    [HF__DB_DROP] = "DELETE FROM holdfast_claim WHERE name=?1 AND ticket=?2 AND expires_us<=" NOW,
    [HF__DB_BEGIN_SWEEP] =
        "UPDATE holdfast_meta SET swept_us=?1,floor=GREATEST(floor,?2) WHERE id=1 AND swept_us<=?1-?3",
    [HF__DB_IDLE] = "SELECT name FROM holdfast_lock WHERE tail<?1 LIMIT ?2",
    [HF__DB_DELETE_ROWS] = "DELETE FROM holdfast_lock WHERE tail<?1 AND name IN ",
    [HF__DB_DETACH] = "UPDATE holdfast_claim c SET client=X'" HF__SQL_DETACHED_HEX "',bell=0 WHERE " JUST_ENTERED,
    [HF__DB_COUNT_TRY] =
        WRITE_MARK(JUST_ENTERED NO_MARK("m.done=1 OR m.digest<>?3 OR m.id=?2 OR (?7>0 AND m.tries>=?7)")),
    [HF__DB_FIRST_TRY] = WRITE_MARK(JUST_ENTERED NO_MARK("TRUE")),
    [HF__DB_MARK_DONE] = WRITE_MARK(COMPLETES),
    [HF__DB_CREATE_ROW_ONCE] = CREATE_ROW(UNMARKED),
    [HF__DB_TICKET_ONCE] = "UPDATE holdfast_lock SET tail=GREATEST(tail+1," NOW ") WHERE name=?1" UNMARKED,
    [HF__DB_MARK] = "SELECT " MARK ",result FROM holdfast_mark WHERE name=?1 AND expires_us>" NOW,
    [HF__DB_MARKS_END] = "SELECT name FROM holdfast_mark WHERE name>=?1 AND name<?2 ORDER BY name LIMIT 1 OFFSET ?3",
    [HF__DB_MARKS] = "SELECT " MARK " FROM holdfast_mark WHERE name>=?1 AND name<?2"
                     " AND expires_us>" NOW " ORDER BY name",
    [HF__DB_KEEP_TRY] =
        "UPDATE holdfast_mark SET expires_us=" NOW "+?5,note=COALESCE(NULLIF(?8,''),note) WHERE " OWN_TRY,
    [HF__DB_UNCOUNT_TRY] = "UPDATE holdfast_mark SET expires_us=CASE WHEN tries>1 THEN expires_us ELSE 0 END,"
                           "tries=tries-1,id=" NO_CLIENT " WHERE " OWN_TRY,
    [HF__DB_DELETE_MARK] = "DELETE FROM holdfast_mark WHERE name=?1 AND id IN (?2," NO_CLIENT ") AND done=?3"
                           " AND written_us DIV 1000=?4",
    [HF__DB_EXPIRED_MARKS] = "SELECT name FROM holdfast_mark WHERE expires_us<=?1 LIMIT ?2",
    /* The +0 keeps InnoDB off the expiry index, which a writer of a mark locks after the row. */
    [HF__DB_DROP_MARKS] = "DELETE FROM holdfast_mark WHERE expires_us+0<=?1 AND name IN ",
    [HF__DB_ESTIMATE_MARKS] = "SELECT table_rows FROM information_schema.tables"
                              " WHERE table_schema=DATABASE() AND table_name='holdfast_mark'",
    [HF__DB_PROVE_RIGHTS] = "INSERT INTO holdfast_mark SELECT * FROM holdfast_mark WHERE FALSE;"
                            "UPDATE holdfast_mark SET " BLANK_MARK " WHERE FALSE;DELETE FROM holdfast_mark WHERE FALSE;"
                            "UPDATE holdfast_claim SET expires_us=0,entered_us=0 WHERE FALSE;"
                            "DELETE FROM holdfast_claim WHERE FALSE",
    [HF__DB_CREATE_MARKS] = create_marks,

    [HF__DB_BEGIN_GROUP] = "START TRANSACTION;SELECT " NOW ",0,0",
    [HF__DB_SET_CREATE_ROWS] = SET_CREATE_ROWS(KEYS, ""),
    [HF__DB_SET_CREATE_ROWS_ONCE] = SET_CREATE_ROWS(TRIES, SET_UNMARKED),
    [HF__DB_SET_TICKETS] = SET_TICKETS(KEYS, ""),
    [HF__DB_SET_TICKETS_ONCE] = SET_TICKETS(TRIES, SET_UNMARKED),
    [HF__DB_SET_JOIN] =
        "INSERT INTO holdfast_claim " CLAIM_COLUMNS " SELECT v.name,l.tail,v.id,v.kind,v.mode,v.capacity,v.weight," NOW
        "+v.lease," NOW ",IF(" ROOM "," NOW ",0),?1,IF(v.named_lock='',0,COALESCE(GET_LOCK(v.named_lock,0),0)),"
        "?2,?3,v.note,?4 FROM " CLAIMS LOCKED_LOCK " WHERE " NOW "<=v.not_after AND " MAY_JOIN,
    [HF__DB_SET_RENEW] = LOCK_LIVE_KEYS EXTEND_LOCKED_KEYS,
    [HF__DB_SET_ENTER] = ENTER_GRANTED_KEYS ";" MEMBERS,
    /* A claim that has just joined has the last ticket. */
    [HF__DB_SET_COUNT_TRIES] = SET_WRITE_MARKS(
        TRIES " STRAIGHT_JOIN holdfast_claim c FORCE INDEX (PRIMARY) ON c.name=" LOCKED_NAME " AND c.id=v.id"
              " WHERE c.entered_us>0 AND (v.ticket>0 OR"
              " c.ticket=(SELECT l.tail FROM holdfast_lock l WHERE l.name=v.name))" SET_UNCOUNTED),
    [HF__DB_SET_ENTERED] = "SELECT 1<<v.n FROM " KEYS " STRAIGHT_JOIN holdfast_claim c FORCE INDEX (PRIMARY)"
                           " ON c.name=v.name AND c.id=v.id WHERE c.entered_us>0",
    [HF__DB_SET_QUEUES] = "SELECT v.n," PLACE "," HOLDER "," NOW " FROM " KEYS
                          " LEFT JOIN holdfast_claim c FORCE INDEX (PRIMARY) ON c.name=v.name ORDER BY v.n,c.ticket",
    [HF__DB_SET_MARKS] = "SELECT v.n," MARK ",result FROM (SELECT n,name AS wanted FROM " KEYS ") v"
                         " STRAIGHT_JOIN holdfast_mark FORCE INDEX (PRIMARY) ON name=wanted WHERE expires_us>" NOW,
    [HF__DB_SET_DELETE] = LOCK_CLAIMS(KEYS, "mode<>0 AND expires_us>" NOW) SET_DELETE(KEYS),
    [HF__DB_SET_COMPLETE] = LOCK_GRANTS(TRIES) SET_WRITE_MARKS(TRIES LOCKED_CLAIM) ";" SET_DELETE(TRIES),
    [HF__DB_SET_NOTIFY] = "DO 0",
    [HF__DB_SET_UNLOCK] = "DO (SELECT SUM(RELEASE_LOCK(named_lock)) FROM " SET("'' named_lock") ")",
};

const hf__dialect hf__mysql_dialect = {
    .statements = statements,
    .schema = schema,
    .view = view,
    .rollback = "ROLLBACK;SET wait_timeout=" HF__MY_IDLE_S,
    .bytes_before = "X'",
    .bytes_after = "'",
    .text_before = "_utf8mb4 X'",
    .text_after = "'",
    .row_before = " UNION ALL SELECT ",
    .row_after = "",
    .row_between = "",
};
