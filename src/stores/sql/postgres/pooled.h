/* SPDX-License-Identifier: MIT */
/*
 * Rewrites a batch for its connection. Each transaction that writes or decides begins with the check of freeze.h.
 *
 * A direct connection gets the settings and the prepared statements once. Behind a pooler in transaction mode, other
 * programs share the sessions, so no setting or prepared statement may remain in them. Each transaction then starts
 * with local settings, and EXECUTE is expanded in place.
 */
#ifndef HF_STORES_POSTGRES_POOLED_H
#define HF_STORES_POSTGRES_POOLED_H

#include <stdbool.h>
#include <stddef.h>

#include "stores/sql/postgres/freeze.h"

typedef struct hf__pg_rewrite {
    bool                pooled;
    bool                prepares;    /* the PREPARE commands go first */
    bool                prepared;    /* the session has the prepared statements, or gets them now */
    const char         *search_path; /* may be NULL */
    const hf__pg_sight *sight;       /* unless it is known, its query goes first */
} hf__pg_rewrite;

/* Both return text that the caller frees, or NULL if out of memory. The first is SQL that overrides the defaults of
 * server, database and role for a whole session; `search_path` may be NULL. The second is the rewritten batch. */
char *hf__pg_session_settings(const char *search_path);
char *hf__pg_rewritten(const char *text, size_t len, const hf__pg_rewrite *how);

/* Whether a rewrite has inserted this statement. Its result is not passed on. */
bool hf__pg_is_added(const char *statement);

#endif
