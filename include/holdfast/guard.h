/* SPDX-License-Identifier: MIT */
#ifndef HOLDFAST_GUARD_H
#define HOLDFAST_GUARD_H

/*
 * Guards: a database, a Redis server or a file refuses a holder that has lost its lock.
 *
 * Once a holder has committed a guard at a resource, no earlier holder of that name commits guarded work there. A guard
 * compares stamps (hf_stamp) and never asks the lock's store, so the two may be on different servers. If fences repeat
 * or fall, the guard may refuse the later holder instead. No update is lost either way.
 *
 * For a database, hf_transact() of <holdfast/transaction.h> takes all the steps for you.
 *
 * The order is: acquire, begin, guard, read and write, commit, release. Guard before the first read, and commit even
 * if the transaction only reads. Roll back after any error. holdfast-guards(7) has the details.
 *
 * These functions need no client. Any thread may call them, also after fork().
 */

#include <holdfast.h>

#ifdef __cplusplus
extern "C" {
#endif

/*
 * Returns statement number `index`, from 0, of the SQL that creates the guards in a database. Returns NULL after the
 * last, or if `dialect` is not "postgresql", "mysql" or "sqlite". The string is static. The SQL may be applied again.
 *
 * On MySQL, a statement with "IF NOT EXISTS name" waits for open transactions even if the name exists. So leave it out
 * if the answer to hf_guard_statement("mysql", "existing"), a query for one text, contains "<name>". If the answer
 * contains "(name)", that procedure is outdated, and the statements of hf_guard_replacement() take this one's place.
 */
HF_API const char *hf_guard_schema(const char *dialect, size_t index);

/*
 * Returns statement number `index`, from 0, of those that replace a procedure of MySQL, or NULL after the last. Put the
 * procedure's name in place of "NAME", and its text from that name on in place of "DEFINITION". Send them on one
 * connection. If one fails, send the last one too, which restores the session. The string is static.
 */
HF_API const char *hf_guard_replacement(size_t index);

/*
 * Returns a statement to run on your own connection, or NULL if there is no such statement. The string is static.
 *
 *  name        parameters
 *  "guard"     stamp                   the first statement of a transaction
 *  "join"      stamp, wait_ms          the same in an open transaction; reads before it are not protected
 *  "result"    key                     a query: one row (request, result) if the work is done
 *  "mark"      key                     the same, but also for unfinished work, whose request begins "#holdfast-open-"
 *
 * On MySQL and SQLite, a refusal of "join" leaves the transaction open; on PostgreSQL, set a savepoint first. SQLite
 * takes no wait_ms, and marks work with these:
 *
 *  "once"      key, request, keep_ms   writes a mark that commits with the work; fails if the work is done
 *  "try_once"  key, request, keep_ms   like "once", but its refusal leaves the transaction open
 *  "complete"  key, result             optional: adds a result to that mark, and restarts keep_ms
 *
 * On PostgreSQL and MySQL, two statements enclose the work, and also notice a commit or a rollback inside it. Their
 * arguments and answers are ASCII, and src/transaction/statements.md describes them.
 *
 *  "open"      nonce, stamps, key, request, keep_ms, wait_ms   guards, marks, or both; says whether the work is to run
 *  "close"     nonce, key, result                              just before the commit
 *  "answer"                                                    MySQL: a query for the answer of "open"
 *  "undo"      nonce, key                                      MySQL: rolls back the work and its mark, and no more
 *  "forget"                                                    MySQL: instead, after a rollback to your own savepoint
 *
 * On MySQL, a caller that owns its transaction has a cheaper pair. Unlike "open", it satisfies a protected table.
 *
 *  "begin"     those of "open", raises          like "open"; `raises` makes each answer but "run" an error, LK006
 *  "end"       nonce, result, leaves_witness    like "close"
 *  "clear"                                      instead of "end", before a rollback
 *  "confirm"   nonce                            fails unless the transaction that left this witness has committed
 *
 * A transaction lock (docs/guide/transaction-lock.md) needs no store. On SQLite, "lock" takes a digest and stamps.
 *
 *  "lock"                    names, wait_ms   locks one name, or a list, until the transaction ends
 *  "begin_work", "begin_shared", "end_work"   a lock with a proof; see src/transaction/transaction-locks.md
 *
 * On MySQL, take-over (docs/operation/take-over.md) needs these:
 *
 *  "end_silent"  stamps or digests   outside a transaction: ends the transactions of holders that are silent
 *  "ended"                           a query for what "end_silent" has ended, or NULL
 *
 * The dialect "redis" has only "guard", a script: EVAL script 1 KEY STAMP COMMAND ARGUMENT...
 *
 * A refusal is an error whose message contains "holdfast " and a code:
 *
 *  LK001  stale            LK004  no transaction       LK007  done for another request
 *  LK002  fences fell      LK005  the grant is too old LK008  read before the guard; retry
 *  LK003  bad argument     LK006  already done         LK009  Redis may evict the guard
 *  LK010  not the transaction that was opened          LK011  a commit before "close"
 *  LK012  a write to a protected table lacks its lock  LK013  not committed
 *  LK014  the schema would replace or hide marks       LK015  the procedures' definer is missing
 *  LK017  a procedure is outdated
 *
 * SQLite cannot raise LK004. Check that sqlite3_get_autocommit() returns 0.
 */
HF_API const char *hf_guard_statement(const char *dialect, const char *name);

/* Which writes to a protected table need which lock. docs/guide/protect.md explains the options. */
typedef struct hf_rule {
    uint32_t           size;       /* sizeof(hf_rule) */
    const char        *table;      /* without quotes, as are the columns */
    const char        *lock;       /* an SQL expression over ROW; NULL: any lock or key will do */
    const char        *operations; /* with commas between them; NULL: "insert,update,delete" */
    const char *const *columns;    /* ends with NULL; checks only the updates that change one. NULL: all updates */
    const char        *mode;       /* "refuse", "warn" or "off"; NULL: "refuse" */
} hf_rule;

/* The statement is valid during the call. Return false to stop. */
typedef bool hf_statement_fn(const char *statement, void *arg);

/*
 * Calls `each` with the statements that give a table of MySQL or MariaDB this rule, in place of its earlier one. Run
 * them on one connection, and send UNLOCK TABLES if one fails. PostgreSQL has the routine holdfast_protect() instead.
 *
 * Returns HF_OK, or before the first call HF_EINVALID or HF_EEXHAUSTED.
 */
HF_API int hf_guard_triggers(const hf_rule *rule, hf_statement_fn *each, void *arg, hf_error *err);

/*
 * Examines the guards in the database that has your data, and calls `each` for every finding on the calling thread. It
 * connects by itself, with a URL like that of a store, and commits nothing. timeout_ms is for each reply; 0: 30,000.
 *
 * Returns HF_OK, whatever was found, or a failure of hf_open().
 */
HF_API int hf_check_guards(const char *url, int64_t timeout_ms, hf_finding_fn *each, void *arg, hf_error *err);

/*
 * Like hf_check_guards(), but it also locks the name "holdfast-doctor" in the client's store for a moment. It passes
 * that grant through the guard, rolls back, and compares its fence with the highest that the guards have seen. If `url`
 * is NULL, it only takes the grant. If `client` is NULL, it takes none. A failure of the store is a finding.
 */
HF_API int hf_check_with_grant(hf_client *client, const char *url, int64_t timeout_ms, hf_finding_fn *each, void *arg,
                               hf_error *err);

/*
 * Shuts earlier holders out of a file, which need not exist. Call it before you open the file for reading. The stamps
 * are kept in the folder ".<file>.guard" beside it. Symbolic links are followed.
 *
 * Returns HF_OK; HF_STALE; HF_EINVALID (not a stamp, or not a regular file); HF_EREFUSED or HF_EEXHAUSTED, with errno
 * in err->sys.
 */
HF_API int hf_guard_file(const char *path, const char *stamp, hf_error *err);

/*
 * Replaces or creates a file, atomically and durably, unless a later holder has guarded it. The file keeps its mode,
 * ACL and group, and its owner if the caller may set that. Returns what hf_guard_file() returns.
 */
HF_API int hf_guard_replace(const char *path, const char *stamp, const void *data, size_t size, hf_error *err);

#ifdef __cplusplus
}
#endif

#endif
