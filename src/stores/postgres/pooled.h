/* SPDX-License-Identifier: MIT */
/*
 * Rewrites a batch for a pooler in transaction mode. Other programs share the sessions, so no setting or prepared
 * statement may remain in them. Each transaction starts with local settings, and EXECUTE is expanded in place.
 * A direct connection gets the settings and the prepared statements once.
 */
#ifndef HF_STORES_POSTGRES_POOLED_H
#define HF_STORES_POSTGRES_POOLED_H

#include <stdbool.h>
#include <stddef.h>

/* Both return text that the caller frees, or NULL if out of memory. `search_path` may be NULL. The first is SQL that
 * overrides the defaults of server, database and role for a whole session. The second is the rewritten batch. */
char *hf__pg_session_settings(const char *search_path);
char *hf__pg_pooled(const char *text, size_t len, const char *search_path);

/* For a session of the client's own: the batch, preceded by the PREPARE commands. The result is as above. */
char *hf__pg_with_prepare(const char *text, size_t len);

/* Whether a rewrite has inserted this statement. Its result is not passed on. */
bool hf__pg_is_added(const char *statement);

#endif
