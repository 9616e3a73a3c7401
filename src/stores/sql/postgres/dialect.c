/* SPDX-License-Identifier: MIT */
/*
 * At READ COMMITTED each statement has its own snapshot. A read that must see the state after a lock wait is
 * therefore a later statement than the lock. The clock is clock_timestamp(), not the start of the transaction. The
 * driver splits batches at semicolons, so no statement may contain one.
 */
#include "stores/sql/postgres/dialect.h"

#include "stores/sql/postgres/anonymous.h"

#define NOW "(extract(epoch FROM clock_timestamp())*1000000)::bigint"
#define NO_CLIENT "'\\x00000000000000000000000000000000'::bytea"

#define MARK_TABLE                                                                                                     \
    "CREATE TABLE IF NOT EXISTS holdfast_mark (\n"                                                                     \
    "  name bytea PRIMARY KEY,\n"                                                                                      \
    "  id bytea NOT NULL,         -- of the claim that wrote the mark\n"                                               \
    "  digest bytea NOT NULL,     -- of the request\n"                                                                 \
    "  done smallint NOT NULL,\n"                                                                                      \
    "  tries bigint NOT NULL,\n"                                                                                       \
    "  fence bigint NOT NULL,\n"                                                                                       \
    "  expires_us bigint NOT NULL,\n"                                                                                  \
    "  written_us bigint NOT NULL,\n"                                                                                  \
    "  host text NOT NULL,\n"                                                                                          \
    "  program text NOT NULL,\n"                                                                                       \
    "  note text NOT NULL,\n"                                                                                          \
    "  pid bigint NOT NULL,\n"                                                                                         \
    "  result bytea NOT NULL\n"                                                                                        \
    ");\n"                                                                                                             \
    "CREATE INDEX IF NOT EXISTS holdfast_mark_expiry ON holdfast_mark (expires_us)"

/* The row of holdfast_meta is inserted last, so its presence proves that the tables of ordinary locks exist. */
static const char schema[] =
    "WITH own AS (SELECT relname::text FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace\n"
    "  WHERE nspname = current_schema() AND relname LIKE 'holdfast%')\n"
    "SELECT current_setting('" HF__DB_DROPPED "' || string_agg(relname, ', ')) AS dropped\n"
    "FROM own WHERE relname IN " HF__DB_TRACES "\n"
    "  AND NOT EXISTS (SELECT FROM own WHERE relname = 'holdfast_lock') HAVING count(*) > 0;\n"
    "CREATE TABLE IF NOT EXISTS holdfast_lock (\n"
    "  name bytea PRIMARY KEY,\n"
    "  tail bigint NOT NULL,      -- the last ticket, which only rises\n"
    "  idle smallint NOT NULL DEFAULT 0 -- 1 where the name has no row in holdfast_claim\n"
    ") WITH (fillfactor = 50);\n"
    "CREATE TABLE IF NOT EXISTS holdfast_claim (\n"
    "  name bytea NOT NULL,\n"
    "  ticket bigint NOT NULL,    -- the place in the queue, and the fence\n"
    "  id bytea NOT NULL,\n"
    "  kind smallint NOT NULL,    -- 1 mutex, 2 reader/writer, 3 semaphore\n"
    "  mode smallint NOT NULL,    -- 1 exclusive, 2 shared, 3 counted, 0 a released claim that may come late\n"
    "  capacity bigint NOT NULL,\n"
    "  weight bigint NOT NULL,    -- it holds while the weights up to its ticket fit into the capacity\n"
    "  expires_us bigint NOT NULL, -- microseconds since 1970, UTC, by this server\n"
    "  queued_us bigint NOT NULL,\n"
    "  entered_us bigint NOT NULL, -- 0 where it has not seen yet that it holds\n"
    "  client bytea NOT NULL,     -- zeros: released, ones: detached\n"
    "  host text NOT NULL,\n"
    "  program text NOT NULL,\n"
    "  note text NOT NULL,\n"
    "  pid bigint NOT NULL,\n"
    "  PRIMARY KEY (name, ticket)\n"
    ") WITH (fillfactor = 50);\n" MARK_TABLE ";\n"
    "CREATE TABLE IF NOT EXISTS holdfast_meta (\n"
    "  id integer PRIMARY KEY,\n"
    "  version integer NOT NULL,\n"
    "  floor bigint NOT NULL,     -- new tickets are above\n"
    "  swept_us bigint NOT NULL   -- the last sweep\n"
    ");\n"
    "INSERT INTO holdfast_meta (id, version, floor, swept_us) VALUES (1, 1, 0, 0) ON CONFLICT DO NOTHING";

/* Matches valid UTF-8 in hex (Unicode, table 3-7). convert_from() fails on anything else. */
#define NEXT "[89ab]."
#define UTF8_DIGITS                                                                                                    \
    "^([0-7].|(c[2-9a-f]|d.)" NEXT "|(e0[ab].|e[1-9a-cef]" NEXT "|ed[89].|f0[9ab]." NEXT "|f[1-3]" NEXT NEXT           \
    "|f48." NEXT ")" NEXT ")*$"

static const char view[] =
    "CREATE OR REPLACE VIEW holdfast_view AS\n"
    "SELECT CASE WHEN getdatabaseencoding() = 'UTF8'\n"
    "    AND encode(q.name, 'hex') ~ '" UTF8_DIGITS "'\n"
    "    THEN convert_from(q.name, 'UTF8') ELSE encode(q.name, 'escape') END AS key,\n"
    "  to_timestamp(q.queued_us / 1000000.0) AT TIME ZONE 'UTC' AS created_time,\n"
    "  to_timestamp(q.expires_us / 1000000.0) AT TIME ZONE 'UTC' AS expired_time,\n"
    "  q.host || ' ' || q.program || ' ' || q.pid AS lock_by,\n"
    "  CASE q.kind WHEN 1 THEN 'mutex' WHEN 2 THEN 'reader/writer' ELSE 'semaphore' END AS kind,\n"
    "  CASE q.mode WHEN 1 THEN 'exclusive' WHEN 2 THEN 'shared' ELSE q.weight || ' of ' || q.capacity END AS mode,\n"
    "  CASE WHEN q.taken <= q.capacity THEN 'holds' ELSE 'waits' END AS state,\n"
    "  q.place, q.host, q.pid, q.program, q.note, q.ticket AS fence, encode(q.id, 'hex') AS claim\n"
    "FROM (SELECT c.*, sum(c.weight) OVER (PARTITION BY c.name ORDER BY c.ticket) AS taken,\n"
    "    row_number() OVER (PARTITION BY c.name ORDER BY c.ticket) AS place\n"
    "  FROM holdfast_claim c WHERE c.mode <> 0\n"
    "    AND c.expires_us > (extract(epoch FROM clock_timestamp()) * 1000000)::bigint) q";

/* The documented rights stay. Unlike default privileges, they differ between holdfast_lock and holdfast_meta. */
const char hf__postgres_revoke[] =
    "DO $$ DECLARE web record; BEGIN\n"
    "  FOR web IN WITH given AS (\n"
    "    SELECT name, rolname, string_agg(DISTINCT privilege_type, ',' ORDER BY privilege_type) AS rights\n"
    "    FROM unnest('{" HF__PG_STORE_TABLES "}'::text[]) name\n"
    "      JOIN pg_class c ON c.oid = to_regclass(name), aclexplode(relacl) JOIN pg_roles r ON r.oid = grantee\n"
    "    WHERE rolname IN " HF__PG_WEB_ROLES " AND rolname <> current_user AND r.oid <> relowner\n"
    "    GROUP BY name, rolname)\n"
    "  SELECT name, rolname FROM given g\n"
    "  WHERE rights <> CASE name WHEN 'holdfast_meta' THEN 'SELECT,UPDATE' WHEN 'holdfast_view' THEN 'SELECT'\n"
    "      ELSE 'DELETE,INSERT,SELECT,UPDATE' END\n"
    "    OR (SELECT count(*) FROM given WHERE rolname = g.rolname AND rights = g.rights\n"
    "      AND name IN ('holdfast_lock', 'holdfast_meta')) = 2\n"
    "  LOOP\n"
    "    EXECUTE format('REVOKE ALL ON %I FROM %I', web.name, web.rolname);\n"
    "  END LOOP;\n"
    "END $$;\n";

#define PLACE "c.ticket,c.id,c.kind,c.mode,c.capacity,c.weight,c.expires_us,c.client,0,0"
#define HOLDER "c.host,c.program,c.note,c.pid,(CASE WHEN c.entered_us>0 THEN c.entered_us ELSE c.queued_us END)/1000"
#define QUEUE "SELECT " PLACE "," HOLDER "," NOW " FROM (SELECT 1) one LEFT JOIN holdfast_claim c ON c.name=$1"
#define THIS_CLAIM "name=?1 AND (?2=0 OR ticket=?2) AND id=?3"
/* A generic plan cannot look up "$2=0 OR ticket=$2" in the index, and would read the whole queue. */
#define THIS_CLAIM_PREPARED "name=$1 AND ticket BETWEEN $2 AND coalesce(nullif($2,0),9223372036854775807) AND id=$3"
#define IS_LIVE "expires_us>" NOW " AND mode<>0 AND client<>" NO_CLIENT
#define CLAIM_COLUMNS                                                                                                  \
    "(name,ticket,id,kind,mode,capacity,weight,expires_us,queued_us,entered_us,client,host,program,note,pid)"
#define JOIN_EMPTY_QUEUE                                                                                               \
    " INSERT INTO holdfast_claim " CLAIM_COLUMNS " SELECT $1,t.tail,$2,$3,$4,$5,$6," NOW "+$7,t.tail,t.tail"           \
    ",$8,$9,$10,$11,$12 FROM t WHERE t.tail<=$13 RETURNING ticket"

/* The holders and the first waiter, each with the weight up to its own. The server reads no further. */
#define RUNNING_TOTALS(name)                                                                                           \
    "SELECT id,client,entered_us,capacity,weight,sum(weight) OVER q AS taken,row_number() OVER q AS place"             \
    " FROM holdfast_claim WHERE name=" name " AND weight>0 WINDOW q AS (ORDER BY ticket ROWS UNBOUNDED PRECEDING)"     \
    " ORDER BY ticket"
#define HEAD(name)                                                                                                     \
    "(" RUNNING_TOTALS(name) " LIMIT (SELECT place FROM (" RUNNING_TOTALS(name) ") t WHERE taken>capacity LIMIT 1))"
#define HEAD_OF_NAME HEAD("$1")
#define HEAD_OF_MEMBER HEAD("v.name")

/* The statements of every acquire and release, planned once for a session. */
const char hf__postgres_prepare[] =
    "PREPARE hf_ticket(bytea) AS "
    "UPDATE holdfast_lock SET tail=greatest(tail+1," NOW "),idle=0 WHERE name=$1"
    ";"
    /* xmin proves that this transaction drew a ticket. If the name had no row then, the claim must not join, even if
     * another client has created the row since. */
    "PREPARE hf_join(bytea,bytea,int,int,bigint,bigint,bigint,bytea,text,text,text,bigint,bigint,int) AS "
    "INSERT INTO holdfast_claim " CLAIM_COLUMNS " SELECT $1,l.tail,$2,$3,$4,$5,$6," NOW "+$7," NOW
    ",CASE WHEN s.taken+$6<=$5 THEN " NOW " ELSE 0 END,$8,$9,$10,$11,$12 FROM holdfast_lock l,"
    "(SELECT coalesce(sum(weight),0) AS taken,count(*) FILTER (WHERE id=$2) AS mine,"
    "count(*) FILTER (WHERE weight>0 AND (kind<>$3 OR capacity<>$5)) AS others FROM holdfast_claim WHERE name=$1) s"
    " WHERE l.name=$1 AND l.xmin=pg_current_xact_id()::xid AND s.mine=0 AND s.others=0 AND " NOW
    "<=$13 AND ($14=1 OR s.taken+$6<=$5)"
    ";"
    /* Reads only the lock's row. UPDATE rechecks its newest version, so an old snapshot does no harm. */
    "PREPARE hf_sole_join(bytea,bytea,int,int,bigint,bigint,bigint,bytea,text,text,text,bigint,bigint) AS "
    "WITH t AS (UPDATE holdfast_lock SET tail=greatest(tail+1," NOW
    "),idle=0 WHERE name=$1 AND idle=1 RETURNING tail)" JOIN_EMPTY_QUEUE ";"
    "PREPARE hf_first_join(bytea,bytea,int,int,bigint,bigint,bigint,bytea,text,text,text,bigint,bigint) AS "
    "WITH t AS (INSERT INTO holdfast_lock (name,tail) SELECT $1,greatest(floor+1," NOW ") FROM holdfast_meta WHERE id=1"
    " AND (SELECT 1 FROM holdfast_claim WHERE name=$1 LIMIT 1) IS NULL FOR SHARE ON CONFLICT DO NOTHING RETURNING "
    "tail)" JOIN_EMPTY_QUEUE ";"
    "PREPARE hf_sole_leave(bytea,bigint,bytea) AS "
    "WITH d AS (DELETE FROM holdfast_claim WHERE name=$1 AND ticket=$2 AND id=$3 AND mode<>0 AND expires_us>" NOW
    " RETURNING 1), i AS (UPDATE holdfast_lock SET idle=1 FROM d WHERE name=$1 AND tail=$2 RETURNING 1)"
    " SELECT (SELECT count(*) FROM d),(SELECT count(*) FROM i)"
    ";"
    "PREPARE hf_queue(bytea) AS " QUEUE " ORDER BY c.ticket"
    ";"
    "PREPARE hf_ahead(bytea,bigint) AS " QUEUE " AND c.ticket<=$2 ORDER BY c.ticket"
    ";"
    "PREPARE hf_span(bytea,bigint,bytea,bigint,bigint,int) AS "
    "SELECT $6,sum(weight)::bigint,min(expires_us),(SELECT expires_us FROM holdfast_claim WHERE " THIS_CLAIM_PREPARED
    " AND " IS_LIVE ")," NOW " FROM holdfast_claim WHERE name=$1 AND ticket BETWEEN $4 AND $5 AND weight>0"
    ";"
    "PREPARE hf_renew(bytea,bigint,bytea,bigint,int) AS "
    "UPDATE holdfast_claim SET expires_us=greatest(expires_us," NOW "+$4),"
    "entered_us=CASE WHEN $5=1 AND entered_us=0 THEN " NOW " ELSE entered_us END"
    " WHERE " THIS_CLAIM_PREPARED " AND " IS_LIVE ";"
    "PREPARE hf_take(bytea,bigint,bytea,bigint) AS "
    "UPDATE holdfast_claim SET expires_us=greatest(expires_us," NOW "+$4),"
    "entered_us=CASE WHEN entered_us=0 THEN " NOW " ELSE entered_us END WHERE " THIS_CLAIM_PREPARED " AND " IS_LIVE
    " AND (SELECT s.taken FROM (SELECT coalesce(SUM(weight),0) AS taken FROM "
    "holdfast_claim"
    " WHERE name=$1 AND ticket<=$2) s)<=capacity"
    ";"
    "PREPARE hf_delete(bytea,bigint,bytea) AS "
    "DELETE FROM holdfast_claim WHERE " THIS_CLAIM_PREPARED " AND mode<>0 AND expires_us>" NOW ";"
    /* Notifies only if there is a waiter, because a commit with a notification takes a server-wide lock. */
    "PREPARE hf_ring(bytea,bytea,int) AS "
    "SELECT CASE WHEN w.client=$2 THEN w.id END,"
    "CASE WHEN w.client<>$2 THEN "
    "pg_notify('holdfast_'||encode(w.client,'hex'),encode(w.id,'hex')) END"
    " FROM " HEAD_OF_NAME " w WHERE w.entered_us=0 AND w.client<>" NO_CLIENT
    " AND (w.taken<=w.capacity OR ($3=1 AND w.taken-w.weight<=w.capacity))"
    ";";

/* The floor is read under a lock, so that no sweep raises it and removes the row in between. */
#define CREATE_ROW(condition)                                                                                          \
    "INSERT INTO holdfast_lock (name,tail) SELECT ?1,floor FROM holdfast_meta WHERE id=1" condition                    \
    " FOR SHARE ON CONFLICT DO NOTHING"

#define MARK "name,id,digest,done,tries,fence,expires_us-" NOW ",length(result),host,program,note,pid,written_us/1000"
#define NO_MARK(such)                                                                                                  \
    " AND NOT EXISTS (SELECT 1 FROM holdfast_mark m WHERE m.name=?1 AND m.expires_us>" NOW " AND (" such "))"
#define GIVEN_UP "?3>0 AND m.tries>=?3 AND m.id<>?4 AND NOT EXISTS (SELECT 1 FROM holdfast_claim a WHERE a.name=?1)"
#define UNMARKED NO_MARK("m.done=1 OR m.digest<>?2 OR (" GIVEN_UP ")")
#define IS_FIRST "NOT EXISTS (SELECT 1 FROM holdfast_claim a WHERE a.name=?1 AND a.ticket<c.ticket AND a.weight>0)"
#define OWN_TRY "name=?1 AND id=?2 AND done=0 AND expires_us>" NOW
#define JUST_ENTERED "c.name=?1 AND c.id=?2 AND c.entered_us>0 AND c.xmin=pg_current_xact_id()::xid"

/* Statements on holdfast_mark are not prepared, because the table may be added during the session. */
#define WRITE_MARK(from)                                                                                               \
    "INSERT INTO holdfast_mark (name,id,digest,done,tries,fence,expires_us,written_us,host,program,note,pid,result)"   \
    " SELECT c.name,c.id,?3,?4,1,c.ticket," NOW "+?5," NOW ",c.host,c.program,COALESCE(NULLIF(?8,''),c.note),c.pid,?6" \
    " FROM " from " ON CONFLICT (name) DO UPDATE SET"                                                                  \
    " tries=CASE WHEN holdfast_mark.expires_us>excluded.written_us"                                                    \
    " THEN holdfast_mark.tries+(holdfast_mark.id<>?2)::int ELSE 1 END,id=?2,digest=?3,done=?4,"                        \
    "fence=excluded.fence,expires_us=excluded.expires_us,written_us=excluded.written_us,host=excluded.host,"           \
    "program=excluded.program,note=excluded.note,pid=excluded.pid,result=excluded.result"

/* A privilege may cover only some columns. */
#define BLANK_MARK                                                                                                     \
    "id='',digest='',done=0,tries=0,fence=0,expires_us=0,written_us=0,host='',program='',note='',pid=0,result=''"

/* ---- Sets. LATERAL and ctid keep the planner to one index lookup for each member, whatever its statistics say. --- */

#define KEYS "(VALUES ?0) v(n,name,ticket,id,lease)"
#define TRIES "(VALUES ?0) v(n,ticket,tries,name,id,digest,done,lifetime,result)"
#define CLAIMS "(VALUES ?0) v(n,name,id,kind,mode,capacity,weight,lease,note,not_after,queue,named_lock)"
#define MEMBER "1::bigint<<v.n"
#define IS_NEW "xmin=pg_current_xact_id()::xid"
#define NONE(rows) "(SELECT 1 FROM " rows " LIMIT 1) IS NULL"
#define SET_NO_MARK(such) " AND " NONE("holdfast_mark m WHERE m.name=v.name AND m.expires_us>" NOW " AND (" such ")")
#define SET_UNCOUNTED SET_NO_MARK("m.done=1 OR m.digest<>v.digest OR m.id=v.id OR (v.tries>0 AND m.tries>=v.tries)")
#define SET_UNMARKED                                                                                                   \
    SET_NO_MARK("m.done=1 OR m.digest<>v.digest OR (v.tries>0 AND m.tries>=v.tries AND m.id<>v.id AND " NONE(          \
        "holdfast_claim a WHERE a.name=v.name") ")")

/* A new row starts with a ticket, because SET_JOIN takes any row of this transaction for one that has issued it. */
#define SET_CREATE_ROWS(set, condition)                                                                                \
    "INSERT INTO holdfast_lock (name,tail) SELECT v.name,greatest(1+(SELECT floor FROM holdfast_meta WHERE id=1"       \
    " FOR SHARE)," NOW ") FROM " set " WHERE " NONE("holdfast_lock l WHERE l.name=v.name") condition                   \
        " AND EXISTS (SELECT 1 FROM holdfast_meta WHERE id=1) ORDER BY v.name ON CONFLICT DO NOTHING"

/* A statement does not see a row that was changed after its start. It then skips the member. */
#define SET_TICKETS(set, condition)                                                                                    \
    "UPDATE holdfast_lock SET tail=greatest(tail+1," NOW "),idle=0 WHERE ctid=ANY(ARRAY(SELECT l.ctid FROM " set       \
    ",LATERAL (SELECT ctid FROM holdfast_lock WHERE name=v.name" condition " FOR UPDATE SKIP LOCKED) l))"
#define LOCK_CLAIMS(set, condition)                                                                                    \
    "WITH v AS MATERIALIZED (SELECT v.*,k.ctid AS at FROM " set ",LATERAL (SELECT ctid FROM holdfast_claim c"          \
    " WHERE c.name=v.name AND c.ticket=v.ticket AND c.id=v.id AND " condition " FOR UPDATE SKIP LOCKED) k)"
#define IS_LOCKED "c.ctid=ANY(ARRAY(SELECT at FROM v))"
#define FITS "(SELECT sum(a.weight) FROM holdfast_claim a WHERE a.name=v.name AND a.ticket<=v.ticket)<=c.capacity"
#define LOCK_UNEXPIRED_KEYS LOCK_CLAIMS(KEYS, "mode<>0 AND expires_us>" NOW)
#define LOCK_LIVE_KEYS LOCK_CLAIMS(KEYS, IS_LIVE)
#define LOCK_GRANTED_KEYS LOCK_CLAIMS(KEYS, IS_LIVE " AND " FITS)
#define LOCK_GRANTED_TRIES LOCK_CLAIMS(TRIES, IS_LIVE " AND " FITS)

#define SET_WRITE_MARKS(from)                                                                                          \
    "INSERT INTO holdfast_mark (name,id,digest,done,tries,fence,expires_us,written_us,host,program,note,pid,result)"   \
    " SELECT c.name,c.id,v.digest,v.done,1,c.ticket," NOW "+v.lifetime," NOW ",c.host,c.program,c.note,c.pid,v.result" \
    " FROM " from " ORDER BY c.name ON CONFLICT (name) DO UPDATE SET"                                                  \
    " tries=CASE WHEN holdfast_mark.expires_us>excluded.written_us"                                                    \
    " THEN holdfast_mark.tries+(holdfast_mark.id<>excluded.id)::int ELSE 1 END,id=excluded.id,"                        \
    "digest=excluded.digest,done=excluded.done,"                                                                       \
    "fence=excluded.fence,expires_us=excluded.expires_us,written_us=excluded.written_us,host=excluded.host,"           \
    "program=excluded.program,note=excluded.note,pid=excluded.pid,result=excluded.result"
#define MARK_DELETED SET_WRITE_MARKS("c JOIN v USING (id)")

static const char *const statements[HF__DB_STATEMENTS] = {
    [HF__DB_CLOCK] = "SELECT " NOW,
    [HF__DB_OPEN] = "SELECT version," NOW ",(swept_us=1)::int,getdatabaseencoding() FROM holdfast_meta WHERE id=1",
    [HF__DB_BEGIN] = "BEGIN READ WRITE",
    [HF__DB_COMMIT] = "COMMIT",
    [HF__DB_CREATE_ROW] = CREATE_ROW(""),
    [HF__DB_TICKET] = "EXECUTE hf_ticket(?1)",
    [HF__DB_JOIN] = "EXECUTE hf_join(?1,?2,?3,?4,?5,?6,?7,?8,?9,?10,?11,?12,?13,?14)",
    [HF__DB_JOIN_LOCKED] = "SELECT 0",
    [HF__DB_FAST_TICKET] = "SELECT 0",
    [HF__DB_FAST_JOIN] = "EXECUTE hf_sole_join(?1,?2,?3,?4,?5,?6,?7,?8,?9,?10,?11,?12,?13)",
    [HF__DB_FAST_JOIN_LOCKED] = "SELECT 0",
    [HF__DB_FIRST_TICKET] = "SELECT 0",
    [HF__DB_FIRST_JOIN] = "EXECUTE hf_first_join(?1,?2,?3,?4,?5,?6,?7,?8,?9,?10,?11,?12,?13)",
    [HF__DB_FIRST_JOIN_LOCKED] = "SELECT 0",
    [HF__DB_FAST_LEAVE] = "EXECUTE hf_sole_leave(?1,?2,?3)",
    [HF__DB_QUEUE] = "EXECUTE hf_queue(?1)",
    [HF__DB_AHEAD] = "EXECUTE hf_ahead(?1,?2)",
    [HF__DB_SPAN] = "EXECUTE hf_span(?1,?2,?3,?4,?5,?6)",
    [HF__DB_POLL] = "SELECT name,id,weight,capacity FROM holdfast_claim"
                    " WHERE mode<>0 AND expires_us>" NOW " AND ticket<=?1 AND name IN ?0 ORDER BY name,ticket",
    [HF__DB_SCAN] = "SELECT id AS first_id FROM (SELECT DISTINCT ON (name) id,client,entered_us FROM holdfast_claim"
                    " WHERE weight>0 AND expires_us>(SELECT " NOW ") ORDER BY name,ticket) c"
                    " WHERE client=?1 AND entered_us=0",
    [HF__DB_REAP] = "DELETE FROM holdfast_claim WHERE name=?1 AND expires_us<=" NOW,
    [HF__DB_RENEW] = "EXECUTE hf_renew(?1,?2,?3,?4,?5)",
    [HF__DB_RENEW_ALL] = "UPDATE holdfast_claim SET expires_us=greatest(expires_us," NOW "+?1)"
                         " WHERE " IS_LIVE " AND id||ticket::text::bytea IN ?0 AND name IN ",
    [HF__DB_ENTER] = "EXECUTE hf_take(?1,?2,?3,?4)",
    [HF__DB_INSPECT] = "SELECT ?4 FROM holdfast_claim WHERE " THIS_CLAIM " AND " IS_LIVE,
    [HF__DB_LOCK_NOW] = "SELECT 0,0 FROM holdfast_claim WHERE " THIS_CLAIM " FOR UPDATE NOWAIT",
    [HF__DB_DELETE] = "EXECUTE hf_delete(?1,?2,?3)",
    [HF__DB_CLEAR] = "DELETE FROM holdfast_claim WHERE " THIS_CLAIM " AND mode<>0",
    [HF__DB_KEEP] = "UPDATE holdfast_claim SET expires_us=" NOW "+?4,client=" NO_CLIENT " WHERE " THIS_CLAIM
                    " AND mode<>0 AND expires_us>" NOW,
    [HF__DB_SHARE] = "UPDATE holdfast_claim SET mode=2,weight=1 WHERE " THIS_CLAIM " AND mode<>0 AND expires_us>" NOW,
    [HF__DB_TOMBSTONE] =
        "INSERT INTO holdfast_claim " CLAIM_COLUMNS " SELECT ?1,l.tail,?2,0,0,1,0,?3," NOW "," NOW "," NO_CLIENT
        ",'','','',0 FROM holdfast_lock l WHERE l.name=?1 AND l.xmin=pg_current_xact_id()::xid"
        " AND NOT EXISTS (SELECT 1 FROM holdfast_claim WHERE name=?1 AND id=?2)",
    [HF__DB_NOTIFY] = "EXECUTE hf_ring(?1,?2,?3)",
    [HF__DB_UNLOCK] = "SELECT 0",
    [HF__DB_NAME] = "SELECT " PLACE "," HOLDER ",c.name FROM holdfast_claim c WHERE c.name=?1 AND c.mode<>0"
                    " AND c.expires_us>" NOW " ORDER BY c.ticket",
    [HF__DB_CLAIMS_END] = "SELECT name FROM holdfast_claim WHERE name>=?1 AND name<?2 ORDER BY name LIMIT 1 OFFSET ?3",
    [HF__DB_CLAIMS] = "SELECT " PLACE "," HOLDER ",c.name FROM holdfast_claim c WHERE c.name>=?1 AND c.name<?2"
                      " AND c.mode<>0 AND c.expires_us>" NOW " ORDER BY c.name,c.ticket",
    [HF__DB_EXPIRED] = "SELECT name,ticket FROM holdfast_claim WHERE expires_us<=" NOW " LIMIT ?1",
    [HF__DB_DROP] = "DELETE FROM holdfast_claim WHERE name=?1 AND ticket=?2 AND expires_us<=" NOW,
    [HF__DB_BEGIN_SWEEP] =
        "UPDATE holdfast_meta SET swept_us=?1,floor=greatest(floor,?2) WHERE id=1 AND swept_us<=?1-?3",
    [HF__DB_IDLE] = "SELECT name FROM holdfast_lock WHERE tail<?1 LIMIT ?2",
    [HF__DB_DELETE_ROWS] = "DELETE FROM holdfast_lock WHERE tail<?1 AND name IN ",
    [HF__DB_DETACH] = "UPDATE holdfast_claim c SET client='\\x" HF__SQL_DETACHED_HEX "'::bytea WHERE " JUST_ENTERED,
    [HF__DB_COUNT_TRY] = WRITE_MARK("holdfast_claim c WHERE " JUST_ENTERED NO_MARK(
        "m.done=1 OR m.digest<>?3 OR m.id=?2 OR (?7>0 AND m.tries>=?7)")),
    [HF__DB_FIRST_TRY] = WRITE_MARK("holdfast_claim c WHERE " JUST_ENTERED NO_MARK("TRUE")),
    [HF__DB_MARK_DONE] =
        "WITH c AS (DELETE FROM holdfast_claim WHERE name=?1 AND id=?2 AND mode<>0 RETURNING *) " WRITE_MARK(
            "c WHERE " IS_LIVE " AND " IS_FIRST),
    [HF__DB_CREATE_ROW_ONCE] = CREATE_ROW(UNMARKED),
    [HF__DB_TICKET_ONCE] = "UPDATE holdfast_lock SET tail=greatest(tail+1," NOW "),idle=0 WHERE name=?1" UNMARKED,
    [HF__DB_MARK] = "SELECT " MARK ",result FROM holdfast_mark WHERE name=?1 AND expires_us>" NOW,
    [HF__DB_MARKS_END] = "SELECT name FROM holdfast_mark WHERE name>=?1 AND name<?2 ORDER BY name LIMIT 1 OFFSET ?3",
    [HF__DB_MARKS] = "SELECT " MARK " FROM holdfast_mark WHERE name>=?1 AND name<?2"
                     " AND expires_us>" NOW " ORDER BY name",
    [HF__DB_KEEP_TRY] =
        "UPDATE holdfast_mark SET expires_us=" NOW "+?5,note=COALESCE(NULLIF(?8,''),note) WHERE " OWN_TRY,
    [HF__DB_UNCOUNT_TRY] = "UPDATE holdfast_mark SET expires_us=CASE WHEN tries>1 THEN expires_us ELSE 0 END,"
                           "tries=tries-1,id=" NO_CLIENT " WHERE " OWN_TRY,
    [HF__DB_DELETE_MARK] = "DELETE FROM holdfast_mark WHERE name=?1 AND id IN (?2," NO_CLIENT ") AND done=?3"
                           " AND written_us/1000=?4",
    [HF__DB_EXPIRED_MARKS] = "SELECT name FROM holdfast_mark WHERE expires_us<=?1 LIMIT ?2",
    [HF__DB_DROP_MARKS] = "DELETE FROM holdfast_mark WHERE expires_us<=?1 AND name IN ",
    [HF__DB_ESTIMATE_MARKS] = "SELECT reltuples::bigint FROM pg_class WHERE oid='holdfast_mark'::regclass",
    [HF__DB_PROVE_RIGHTS] = "WITH i AS (INSERT INTO holdfast_mark SELECT * FROM holdfast_mark WHERE FALSE),"
                            "u AS (UPDATE holdfast_mark SET " BLANK_MARK " WHERE FALSE),"
                            "d AS (DELETE FROM holdfast_mark WHERE FALSE),"
                            "c AS (UPDATE holdfast_claim SET expires_us=0,entered_us=0 WHERE FALSE)"
                            " DELETE FROM holdfast_claim WHERE FALSE",
    [HF__DB_CREATE_MARKS] = "BEGIN;" MARK_TABLE ";COMMIT",

    [HF__DB_BEGIN_GROUP] = "BEGIN;SELECT " NOW ",set_config('lock_timeout','200ms',true),0",
    [HF__DB_SET_CREATE_ROWS] = SET_CREATE_ROWS(KEYS, ""),
    [HF__DB_SET_CREATE_ROWS_ONCE] = SET_CREATE_ROWS(TRIES, SET_UNMARKED),
    [HF__DB_SET_TICKETS] = SET_TICKETS(KEYS, ""),
    [HF__DB_SET_TICKETS_ONCE] = SET_TICKETS(TRIES, SET_UNMARKED),
    /* This transaction must have drawn the last ticket, and no earlier member may have used it. */
    [HF__DB_SET_JOIN] =
        "INSERT INTO holdfast_claim " CLAIM_COLUMNS " SELECT v.name,l.tail,v.id,v.kind,v.mode,v.capacity,v.weight," NOW
        "+v.lease," NOW ",CASE WHEN s.taken+v.weight<=v.capacity THEN " NOW
        " ELSE 0 END,?1,?2,?3,v.note,?4 FROM " CLAIMS
        ",LATERAL (SELECT tail FROM holdfast_lock WHERE name=v.name AND " IS_NEW " OFFSET 0) l,"
        "LATERAL (SELECT coalesce(sum(weight),0) AS taken,count(*) FILTER (WHERE id=v.id OR ticket=l.tail OR"
        " (weight>0 AND (kind<>v.kind OR capacity<>v.capacity))) AS against FROM holdfast_claim WHERE name=v.name) s"
        " WHERE s.against=0 AND " NOW "<=v.not_after AND (v.queue=1 OR s.taken+v.weight<=v.capacity)",
    [HF__DB_SET_RENEW] = LOCK_LIVE_KEYS " UPDATE holdfast_claim c SET expires_us=greatest(expires_us," NOW "+v.lease)"
                                        " FROM v WHERE " IS_LOCKED " AND c.id=v.id",
    [HF__DB_SET_ENTER] =
        LOCK_GRANTED_KEYS " UPDATE holdfast_claim c SET expires_us=greatest(expires_us," NOW "+v.lease),"
                          "entered_us=CASE WHEN entered_us=0 THEN " NOW " ELSE entered_us END FROM v WHERE " IS_LOCKED
                          " AND c.id=v.id RETURNING " MEMBER,
    [HF__DB_SET_COUNT_TRIES] = SET_WRITE_MARKS(
        TRIES ",LATERAL (SELECT * FROM holdfast_claim WHERE name=v.name AND id=v.id AND " IS_NEW " OFFSET 0) c"
              " WHERE c.entered_us>0" SET_UNCOUNTED),
    [HF__DB_SET_ENTERED] = "SELECT 0",
    [HF__DB_SET_QUEUES] = "SELECT v.n," PLACE "," HOLDER "," NOW " FROM " KEYS " LEFT JOIN LATERAL"
                          " (SELECT * FROM holdfast_claim WHERE name=v.name OFFSET 0) c ON TRUE ORDER BY v.n,c.ticket",
    [HF__DB_SET_MARKS] = "SELECT v.n,m.* FROM " KEYS ",LATERAL (SELECT " MARK ",result FROM holdfast_mark"
                         " WHERE name=v.name AND expires_us>" NOW " OFFSET 0) m",
    [HF__DB_SET_DELETE] =
        LOCK_UNEXPIRED_KEYS " DELETE FROM holdfast_claim c USING v WHERE " IS_LOCKED " AND c.id=v.id RETURNING " MEMBER,
    [HF__DB_SET_COMPLETE] = LOCK_GRANTED_TRIES ",c AS (DELETE FROM holdfast_claim c WHERE " IS_LOCKED " RETURNING *),"
                                               "m AS (" MARK_DELETED ") SELECT " MEMBER " FROM c JOIN v USING (id)",
    [HF__DB_SET_NOTIFY] =
        "SELECT CASE WHEN w.client=?1 THEN w.id END,CASE WHEN w.client<>?1 THEN"
        " pg_notify('holdfast_'||encode(w.client,'hex'),encode(w.id,'hex')) END FROM (SELECT DISTINCT name FROM " KEYS
        ") v,LATERAL " HEAD_OF_MEMBER " w WHERE w.entered_us=0 AND w.client<>" NO_CLIENT " AND w.taken<=w.capacity",
    [HF__DB_SET_UNLOCK] = "SELECT 0",
};

const hf__dialect hf__postgres_dialect = {
    .statements = statements,
    .schema = schema,
    .has_idle_column = true,
    .has_writable_cte = true,
    .view = view,
    .rollback = "ROLLBACK",
    .bytes_before = "'\\x",
    .bytes_after = "'::bytea",
    .text_before = "convert_from('\\x",
    .text_after = "'::bytea,'UTF8')",
    .row_before = "(",
    .row_after = ")",
    .row_between = ",",
};
