/* SPDX-License-Identifier: MIT */
/*
 * Turns a batch into messages of the protocol. Each statement of `sql` ends with a semicolon.
 *
 * The server starts a simple query only when it has all of it. A pipeline costs it less, but it runs a pipeline as that
 * arrives, and no timeout ends its wait for the rest. A client whose last packet never came would keep its rows locked.
 * So a pipeline that writes must fit into one packet, which arrives whole or not at all.
 */
#ifndef HF_STORES_POSTGRES_MESSAGES_H
#define HF_STORES_POSTGRES_MESSAGES_H

#include <libpq-fe.h>
#include <stdbool.h>

bool hf__pg_fits_one_packet(const char *sql);

/* Sends the statements as one simple query. Returns whether libpq has taken it. */
bool hf__pg_send_simple(PGconn *pg, const char *sql);

/*
 * The same for a pipeline. Its only sync is at the end, so it has the effect of the simple query.
 *
 * With `binds`, PREPARE and EXECUTE become the protocol's Parse and Bind, so that the server need not parse each
 * EXECUTE. Pgpool-II refuses a Bind unless it has seen the Parse, so these statements have names of their own.
 */
bool hf__pg_send_pipeline(PGconn *pg, const char *sql, bool binds);

#endif
