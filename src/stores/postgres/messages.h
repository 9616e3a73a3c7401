/* SPDX-License-Identifier: MIT */
/* Turns the statements of a batch into messages of the protocol. Each function returns whether libpq has taken them. */
#ifndef HF_STORES_POSTGRES_MESSAGES_H
#define HF_STORES_POSTGRES_MESSAGES_H

#include <libpq-fe.h>
#include <stdbool.h>

/* Sends any number of statements as one simple query. The connection must not be in pipeline mode. */
bool hf__pg_send_simple(PGconn *pg, const char *sql);

/*
 * Puts one statement into the pipeline, and may overwrite `sql`. With `binds`, PREPARE and EXECUTE become the
 * protocol's Parse and Bind, so that the server need not parse each EXECUTE. Pgpool-II refuses a Bind unless it has
 * seen the Parse, so `binds` must be false if the session has got its PREPARE commands as text.
 */
bool hf__pg_send_statement(PGconn *pg, char *sql, bool binds);

#endif
