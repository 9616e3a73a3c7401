/* SPDX-License-Identifier: MIT */
/*
 * Tells whether an operator has frozen the database with default_transaction_read_only, as before a switchover.
 *
 * The setting of the database counts, or else that of all roles (ALTER ROLE ALL), or else that of the server. The
 * setting of one role or one client is only a default, which the store overrides. A session applies ALTER DATABASE and
 * ALTER ROLE only when it starts, so each transaction reads those from the catalog.
 *
 * A session that has a setting of its own does not keep the server's value. Only the configuration files have it then,
 * and reading them needs a privilege.
 */
#ifndef HF_STORES_POSTGRES_FREEZE_H
#define HF_STORES_POSTGRES_FREEZE_H

#include <libpq-fe.h>
#include <stdbool.h>

#define HF__PG_FREEZE_SQL_SIZE 1024

/* Where a connection can see a freeze. */
typedef struct hf__pg_sight {
    bool known;        /* the server has answered hf__pg_sight_query */
    bool own_default;  /* the role or the client has made this session read-only, whatever the server's setting is */
    bool reads_files;  /* the role may read the configuration files, and needs to */
    char database[16]; /* its oid, or "" if the role may not read the settings of databases */
} hf__pg_sight;

/* Must run before the session changes its settings. */
extern const char hf__pg_sight_query[];

/* These say whether the database is set to stay writable on a frozen server, and whether a setting of the role or the
 * client hides the server's. The first reads the settings of databases. */
extern const char hf__pg_exempt_query[], hf__pg_hidden_query[];

/* Fills `sight` in if `result` is that of hf__pg_sight_query. */
void hf__pg_sight_read(hf__pg_sight *sight, const PGresult *result);

/* Writes a query that says whether the database is frozen. */
void hf__pg_freeze_query(char sql[HF__PG_FREEZE_SQL_SIZE], const hf__pg_sight *sight, bool pooled);

/* Writes a statement that makes the rest of its transaction read-only if the database is frozen. */
void hf__pg_freeze_check(char sql[HF__PG_FREEZE_SQL_SIZE], const hf__pg_sight *sight, bool pooled);

/* Whether `result` is that of such a statement, which has found the database frozen. */
bool hf__pg_is_frozen(const PGresult *result);

#endif
