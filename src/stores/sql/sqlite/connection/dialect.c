/* SPDX-License-Identifier: MIT */
/*
 * The SQL of SQLite. One table holds the claims, keyed by name and ticket. A name's claims are thus adjacent, and an
 * acquire or a release writes one page. There is no row per name: the file's write lock orders all writers, and
 * tickets come from a monotonic clock (meta.h). An idle name leaves nothing behind.
 */
#include "stores/sql/sqlite/connection/dialect.h"

const char *const hf__sqlite_schema =
    "CREATE TABLE IF NOT EXISTS holdfast_meta ("
    " key TEXT NOT NULL PRIMARY KEY,"
    " value NOT NULL"
    ") WITHOUT ROWID;"
    "CREATE TABLE IF NOT EXISTS holdfast_claim ("
    " name BLOB NOT NULL,"
    " ticket INTEGER NOT NULL,"      /* place in the queue, and the fence */
    " id BLOB NOT NULL,"             /* of the claim, 16 bytes */
    " kind INTEGER NOT NULL,"        /* 1 mutex, 2 reader/writer, 3 semaphore */
    " mode INTEGER NOT NULL,"        /* 1 exclusive, 2 shared, 3 counted */
    " capacity INTEGER NOT NULL,"    /* of the name */
    " weight INTEGER NOT NULL,"      /* granted: the weights up to this ticket fit into the capacity */
    " expires_us INTEGER NOT NULL,"  /* CLOCK_BOOTTIME of the boot in holdfast_meta */
    " client BLOB NOT NULL,"         /* 16 bytes; zeros once released, ones once detached */
    " life_device INTEGER NOT NULL," /* if detached: the wall clock at CLOCK_BOOTTIME 0 */
    " life_inode INTEGER NOT NULL,"  /* of the client's FIFO; 0: only the lease decides */
    " host TEXT NOT NULL,"
    " program TEXT NOT NULL,"
    " note TEXT NOT NULL,"
    " pid INTEGER NOT NULL,"
    " since_ms INTEGER NOT NULL," /* wall clock, for display */
    " PRIMARY KEY (name, ticket)"
    ") WITHOUT ROWID;"
    "CREATE TABLE IF NOT EXISTS holdfast_mark ("
    " name BLOB NOT NULL PRIMARY KEY,"
    " id BLOB NOT NULL,"     /* of the claim that wrote the mark */
    " digest BLOB NOT NULL," /* of the request, 32 bytes */
    " done INTEGER NOT NULL,"
    " tries INTEGER NOT NULL,"
    " fence INTEGER NOT NULL,"
    " expires_us INTEGER NOT NULL," /* wall clock */
    " host TEXT NOT NULL,"
    " program TEXT NOT NULL,"
    " note TEXT NOT NULL,"
    " pid INTEGER NOT NULL,"
    " since_ms INTEGER NOT NULL,"
    " result BLOB NOT NULL"
    ");"
    "CREATE INDEX IF NOT EXISTS holdfast_mark_expiry ON holdfast_mark (expires_us);";

#define PLACE_COLUMNS "ticket, id, kind, mode, capacity, weight, expires_us, client, life_device, life_inode"
#define HOLDER_COLUMNS "host, program, note, pid, since_ms"
#define MARK_COLUMNS "name, id, digest, done, tries, fence, expires_us - ?1, length(result), " HOLDER_COLUMNS
#define OWN_TRY "name = ?1 AND id = ?2 AND done = 0 AND expires_us > ?7"
#define PAGE_END(table) "SELECT name FROM " table " WHERE name >= ?1 AND name < ?2 ORDER BY name LIMIT 1 OFFSET ?3"
#define IN_RANGE "name >= ?2 AND name < ?3"

const char *const hf__sqlite_statements[HF__SQL_STATEMENTS] = {
    [HF__SQL_QUEUE] = "SELECT " PLACE_COLUMNS " FROM holdfast_claim WHERE name = ?1 ORDER BY ticket",
    [HF__SQL_HOLDER] = "SELECT " HOLDER_COLUMNS " FROM holdfast_claim WHERE name = ?1 AND ticket = ?2",
    [HF__SQL_INSERT] = "INSERT INTO holdfast_claim (name, " PLACE_COLUMNS ", " HOLDER_COLUMNS ")"
                       " VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15, ?16)",
    [HF__SQL_DELETE] = "DELETE FROM holdfast_claim WHERE name = ?1 AND ticket = ?2",
    [HF__SQL_EXTEND] = "UPDATE holdfast_claim SET expires_us = max(expires_us, ?3) WHERE name = ?1 AND ticket = ?2",
    [HF__SQL_KEEP] = "UPDATE holdfast_claim SET expires_us = ?3, client = ?4, life_device = 0, life_inode = 0"
                     " WHERE name = ?1 AND ticket = ?2",
    [HF__SQL_SHARE] = "UPDATE holdfast_claim SET mode = ?3, weight = ?4 WHERE name = ?1 AND ticket = ?2",
    [HF__SQL_RENEW] = "UPDATE holdfast_claim SET expires_us = max(expires_us, ?4)"
                      " WHERE name = ?1 AND ticket = ?2 AND id = ?3 AND expires_us > ?5 AND client <> zeroblob(16)",
    [HF__SQL_INSPECT] = "SELECT 1 FROM holdfast_claim WHERE name = ?1 AND ticket = ?2 AND id = ?3 AND expires_us > ?4"
                        " AND client <> zeroblob(16)",
    [HF__SQL_FIND] = "SELECT ticket FROM holdfast_claim WHERE name = ?1 AND id = ?2",
    [HF__SQL_NAME] = "SELECT " PLACE_COLUMNS ", " HOLDER_COLUMNS ", name FROM holdfast_claim"
                     " WHERE name = ?1 AND expires_us > ?2 ORDER BY ticket",
    [HF__SQL_OWNERS] = "SELECT name, client, life_inode FROM holdfast_claim ORDER BY name",
    [HF__SQL_DETACH] = "UPDATE holdfast_claim SET expires_us = max(expires_us, ?3), client = " HF__SQLITE_DETACHED
                       ", life_device = ?4, life_inode = 0 WHERE name = ?1 AND ticket = ?2",
    [HF__SQL_NEIGHBOURS] = "SELECT " PLACE_COLUMNS " FROM holdfast_claim WHERE name = ?1 AND ticket >="
                           " max(?2 + 1, (SELECT max(ticket) FROM holdfast_claim WHERE name = ?1 AND ticket < ?3))"
                           " ORDER BY ticket LIMIT 3",
    [HF__SQL_COUNT_BETWEEN] =
        "SELECT count(*) FROM (SELECT 1 FROM holdfast_claim WHERE name = ?1 AND ticket > ?2 AND ticket < ?3 LIMIT ?4)",
    [HF__SQL_MARK] = "SELECT " MARK_COLUMNS ", result FROM holdfast_mark WHERE name = ?2 AND expires_us > ?1",
    [HF__SQL_CLAIMS_END] = PAGE_END("holdfast_claim"),
    [HF__SQL_CLAIMS] = "SELECT " PLACE_COLUMNS ", " HOLDER_COLUMNS ", name FROM holdfast_claim"
                       " WHERE " IN_RANGE " AND expires_us > ?1 ORDER BY name, ticket",
    [HF__SQL_MARKS_END] = PAGE_END("holdfast_mark"),
    /* The + keeps the planner off the expiry index. */
    [HF__SQL_MARKS] =
        "SELECT " MARK_COLUMNS " FROM holdfast_mark WHERE " IN_RANGE " AND +expires_us > ?1 ORDER BY name",
    [HF__SQL_WRITE_MARK] =
        "REPLACE INTO holdfast_mark (name, id, digest, done, tries, fence, expires_us, " HOLDER_COLUMNS ", result)"
        " SELECT name, id, ?3, ?4,"
        " coalesce((SELECT tries + (id <> ?2) FROM holdfast_mark WHERE name = ?1 AND expires_us > ?7), 1),"
        " ticket, ?7 + ?5, host, program, coalesce(nullif(?8, ''), note), pid, ?7 / 1000, ?6"
        " FROM holdfast_claim WHERE name = ?1 AND id = ?2",
    [HF__SQL_KEEP_TRY] =
        "UPDATE holdfast_mark SET expires_us = ?7 + ?5, note = coalesce(nullif(?8, ''), note) WHERE " OWN_TRY,
    [HF__SQL_UNCOUNT_TRY] = "UPDATE holdfast_mark SET expires_us = CASE WHEN tries > 1 THEN expires_us ELSE 0 END,"
                            " tries = tries - 1, id = zeroblob(16) WHERE " OWN_TRY,
    [HF__SQL_DELETE_MARK] = "DELETE FROM holdfast_mark WHERE name = ?2 AND expires_us > ?1",
    [HF__SQL_SWEEP_MARKS] = "DELETE FROM holdfast_mark"
                            " WHERE rowid IN (SELECT rowid FROM holdfast_mark WHERE expires_us <= ?1 LIMIT 64)",
};
