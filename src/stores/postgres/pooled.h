/* SPDX-License-Identifier: MIT */
/*
 * Rewrites a batch for a pooler in transaction mode. Other programs share the sessions, so no setting or prepared
 * statement may remain in them. Each transaction starts with local settings, and EXECUTE is expanded in place.
 */
#ifndef HF_STORES_POSTGRES_POOLED_H
#define HF_STORES_POSTGRES_POOLED_H

#include <stdbool.h>
#include <stddef.h>

/* SQL that overrides the defaults of server, database and role, for the session or for one transaction. */
extern const char hf__pg_set_session[], hf__pg_set_local[];

/* Returns the rewritten batch, which the caller frees, or NULL if out of memory. */
char *hf__pg_pooled(const char *text, size_t len);

/* Whether the rewrite inserted this statement. Its result is not passed on. */
bool hf__pg_pooled_added(const char *statement);

#endif
